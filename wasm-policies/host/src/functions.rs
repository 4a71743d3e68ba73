//! SQL functions: arguments to results, many calls at once.
//!
//! A block of calls has the fuel and the memory of a single one. A block that meets a limit is cut and tried again, so whether a call
//! succeeds does not depend on its neighbours.

use std::sync::Arc;

use crate::contract::functions::{self, GuestIndices};
use crate::error::{Error, Fault};
use crate::limits::{
    BLOCK_BYTES_MAX, BLOCK_ROWS_MAX, FUEL_OF_FUNCTIONS, FUEL_SETUP, MODULE_BYTES_MAX, ROW_BYTES_MAX,
};
use crate::module::{Module, reason_of};
use crate::value::{Value, ValueKind};

/// A block that has failed is cut into so many.
const PIECES: usize = 8;

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum FunctionError {
    /// The module cannot be loaded, or has no such function.
    #[error("{0}")]
    Unfit(String),
    /// The function has answered with an error. `code` is meant as a SQLSTATE, and is not checked.
    #[error("{message}")]
    Raised { code: String, message: String },
    #[error("its arguments have {0} bytes, which exceeds {ROW_BYTES_MAX}")]
    ArgumentsTooLarge(usize),
    #[error(transparent)]
    Failed(#[from] Fault),
}

impl FunctionError {
    pub(crate) fn of_loading(error: Error) -> FunctionError {
        FunctionError::Unfit(match error {
            Error::ModuleTooLarge { bytes, .. } => {
                format!("it has {bytes} bytes, which exceeds {MODULE_BYTES_MAX}")
            }
            Error::ForeignImport { import, .. } => {
                format!("it imports {import}, but a function has only its arguments")
            }
            Error::Malformed { reason, .. } | Error::OutsideContract { reason, .. } => reason,
            other => other.to_string(),
        })
    }
}

/// A loaded module of functions. Cheap to clone.
#[derive(Clone)]
pub struct Functions {
    module: Arc<Module>,
    exports: Arc<GuestIndices>,
}

type Answer = Result<Vec<functions::Value>, functions::Failure>;

impl Functions {
    pub(crate) fn new(module: Arc<Module>, exports: GuestIndices) -> Functions {
        Functions { module, exports: Arc::new(exports) }
    }

    /// Asks the module whether it has this function.
    ///
    /// # Errors
    /// `Unfit`, with the module's words; `Failed`.
    pub fn check(&self, name: &str, arguments: &[ValueKind], result: ValueKind) -> Result<(), FunctionError> {
        let arguments: Vec<_> = arguments.iter().copied().map(lower_kind).collect();
        let mut instance = self.module.instantiate()?;
        let answer = self.module.call(&mut instance, FUEL_SETUP, |store, instance| {
            self.exports.load(&mut *store, instance)?.call_check(store, name, &arguments, lower_kind(result))
        })?;
        answer.map_err(|reason| FunctionError::Unfit(reason_of(reason)))
    }

    /// The calls of one function, with a row of arguments for each.
    pub fn calls<'a, 'v>(&'a self, name: &'a str, rows: &'a [Vec<Value<'v>>]) -> Calls<'a, 'v> {
        Calls { functions: self, name, rows, rows_max: BLOCK_ROWS_MAX }
    }

    fn ask<'r, 'v: 'r>(
        &self,
        name: &str,
        rows: impl ExactSizeIterator<Item = &'r Vec<Value<'v>>>,
    ) -> Result<Answer, Fault> {
        let calls = rows.len();
        let arguments: Vec<_> = rows.flatten().map(lower).collect();
        let answer = self.module.with_instance(|instance| {
            self.module.call(instance, FUEL_OF_FUNCTIONS, |store, instance| {
                self.exports.load(&mut *store, instance)?.call_call(store, name, calls as u32, &arguments)
            })
        })?;

        match &answer {
            Ok(values) if values.len() != calls => Err(Fault::RowCount { found: values.len(), rows: calls }),
            _ => Ok(answer),
        }
    }
}

/// Gives the results in order, block by block, and ends with the first error.
///
/// Each item blocks the thread for at most twice `limits::FUEL_OF_FUNCTIONS`. It is empty if its block had to be cut.
pub struct Calls<'a, 'v> {
    functions: &'a Functions,
    name: &'a str,
    rows: &'a [Vec<Value<'v>>],
    rows_max: usize,
}

impl<'a, 'v> Calls<'a, 'v> {
    /// As many rows from the front as one instance may take.
    fn block(&self) -> Result<&'a [Vec<Value<'v>>], FunctionError> {
        let (mut taken, mut total) = (0, 0);
        for row in self.rows.iter().take(self.rows_max) {
            let bytes: usize = row.iter().map(Value::bytes).sum();
            total += bytes;
            if taken > 0 && total > BLOCK_BYTES_MAX {
                break;
            }
            if bytes > ROW_BYTES_MAX {
                return Err(FunctionError::ArgumentsTooLarge(bytes));
            }
            taken += 1;
        }
        Ok(&self.rows[..taken])
    }

    fn next_block(&mut self) -> Result<Vec<Value<'static>>, FunctionError> {
        let block = self.block()?;
        let values: Vec<_> = match self.functions.ask(self.name, block.iter()) {
            Ok(Ok(values)) => values.into_iter().map(lift).collect(),
            Ok(Err(failure)) => {
                return Err(FunctionError::Raised {
                    code: failure.code,
                    message: reason_of(failure.message),
                });
            }
            Err(_) if block.len() > 1 => {
                self.rows_max = block.len().div_ceil(PIECES);
                return Ok(Vec::new());
            }
            Err(fault) => return Err(fault.into()),
        };

        if block.len() > 1 && self.functions.module.is_audit_due() {
            self.audit(block, &values)?;
        }
        self.rows = &self.rows[block.len()..];
        Ok(values)
    }

    /// Makes the same calls in reverse. That may meet a limit which the first order has just kept.
    fn audit(&self, block: &[Vec<Value<'v>>], ahead: &[Value<'static>]) -> Result<(), Fault> {
        let Ok(back) = self.functions.ask(self.name, block.iter().rev()) else { return Ok(()) };
        let same = |(a, b): (&Value<'_>, Value<'_>)| match (a, &b) {
            (Value::Float64(a), Value::Float64(b)) => a.total_cmp(b).is_eq(),
            _ => *a == b,
        };
        let agrees = back.is_ok_and(|back| ahead.iter().zip(back.into_iter().rev().map(lift)).all(same));
        if agrees { Ok(()) } else { Err(Fault::Unsteady) }
    }
}

impl Iterator for Calls<'_, '_> {
    type Item = Result<Vec<Value<'static>>, FunctionError>;

    fn next(&mut self) -> Option<Self::Item> {
        (!self.rows.is_empty()).then(|| self.next_block().inspect_err(|_| self.rows = &[]))
    }
}

fn one_nan(value: f64) -> f64 {
    if value.is_nan() { f64::NAN } else { value }
}

fn lower(value: &Value<'_>) -> functions::Value {
    use functions::Value as V;
    match value {
        Value::Null => V::Null,
        Value::Boolean(v) => V::Boolean(*v),
        Value::Int64(v) => V::Int64(*v),
        Value::Float64(v) => V::Float64(one_nan(*v)),
        Value::Decimal(v) => V::Decimal(v.to_string()),
        Value::Text(v) => V::Text(v.to_string()),
        Value::Bytes(v) => V::Bytes(v.to_vec()),
        Value::Uuid(v) => {
            let both = u128::from_be_bytes(*v);
            V::Uuid(((both >> 64) as u64, both as u64))
        }
        Value::Date(v) => V::Date(*v),
        Value::Timestamp(v) => V::Timestamp(*v),
    }
}

fn lift(value: functions::Value) -> Value<'static> {
    use functions::Value as V;
    match value {
        V::Null => Value::Null,
        V::Boolean(v) => Value::Boolean(v),
        V::Int64(v) => Value::Int64(v),
        V::Float64(v) => Value::Float64(one_nan(v)),
        V::Decimal(v) => Value::Decimal(v.into()),
        V::Text(v) => Value::Text(v.into()),
        V::Bytes(v) => Value::Bytes(v.into()),
        V::Uuid((high, low)) => Value::Uuid((u128::from(high) << 64 | u128::from(low)).to_be_bytes()),
        V::Date(v) => Value::Date(v),
        V::Timestamp(v) => Value::Timestamp(v),
    }
}

fn lower_kind(kind: ValueKind) -> functions::Kind {
    use functions::Kind as K;
    match kind {
        ValueKind::Boolean => K::Boolean,
        ValueKind::Int64 => K::Int64,
        ValueKind::Float64 => K::Float64,
        ValueKind::Decimal => K::Decimal,
        ValueKind::Text => K::Text,
        ValueKind::Bytes => K::Bytes,
        ValueKind::Uuid => K::Uuid,
        ValueKind::Date => K::Date,
        ValueKind::Timestamp => K::Timestamp,
    }
}
