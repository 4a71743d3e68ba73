//! Functions of `LANGUAGE wasm`, on the host of the policy modules.

use super::modules::host;
use super::value;
use datum::{Datum, DatumError, EvalContext, SqlType, TypeId, budget, text_format};
use parking_lot::Mutex;
use planner::pure::{Body, WasmFunction};
use policies::{FunctionError, Functions, Value, ValueKind};
use sha2::{Digest, Sha256};
use std::collections::VecDeque;

/// Modules that stay loaded although no plan needs them.
const LOADED_MAX: usize = 32;

/// By the digests of their texts. The one that was used last comes last.
static LOADED: Mutex<VecDeque<([u8; 32], Functions)>> = Mutex::new(VecDeque::new());

/// A `planner::pure::LoadWasm`.
///
/// # Errors
/// 42P13.
pub fn load_function(function: &WasmFunction<'_>) -> Result<Box<dyn Body>, DatumError> {
    let unfit = |why: String| {
        DatumError::raised(
            *b"42P13",
            format!("the module of function {} cannot be used: {why}", function.name),
        )
    };
    let module = loaded(function.code).map_err(unfit)?;

    let arguments: Vec<TypeId> = function.arguments.iter().map(|ty| ty.id).collect();
    let kinds: Vec<ValueKind> = arguments.iter().copied().map(kind).collect();
    module
        .check(function.symbol, &kinds, kind(function.result.id))
        .map_err(|error| unfit(error.to_string()))?;

    let (name, symbol) = (function.name.to_owned(), function.symbol.to_owned());
    Ok(Box::new(Wasm { module, name, symbol, arguments, result: function.result }))
}

fn loaded(code: &str) -> Result<Functions, String> {
    let digest: [u8; 32] = Sha256::digest(code).into();
    let known = {
        let mut all = LOADED.lock();
        let known = all.iter().position(|(other, _)| *other == digest).and_then(|at| all.remove(at));
        all.extend(known.clone());
        known
    };
    if let Some((_, module)) = known {
        return Ok(module);
    }

    let bytes = datum::functions::decode_base64(code).map_err(|error| error.to_string())?;
    let compile = || {
        host().map_err(|error| error.to_string())?.load_functions(&bytes).map_err(|error| error.to_string())
    };
    let module = match tokio::runtime::Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(tokio::runtime::RuntimeFlavor::MultiThread) => tokio::task::block_in_place(compile),
        _ => compile(),
    }?;

    let mut all = LOADED.lock();
    if all.len() == LOADED_MAX {
        all.pop_front();
    }
    all.push_back((digest, module.clone()));
    Ok(module)
}

/// All other types travel as their text.
fn kind(ty: TypeId) -> ValueKind {
    value::kind(ty).unwrap_or(ValueKind::Text)
}

struct Wasm {
    module: Functions,
    name: String,
    symbol: String,
    arguments: Vec<TypeId>,
    result: SqlType,
}

impl Body for Wasm {
    fn call(&self, args: &[Datum], ctx: &EvalContext) -> Result<Datum, DatumError> {
        Ok(self.call_rows(&[args], ctx)?.pop().unwrap_or(Datum::Null))
    }

    fn is_batched(&self) -> bool {
        true
    }

    fn call_rows(&self, rows: &[&[Datum]], ctx: &EvalContext) -> Result<Vec<Datum>, DatumError> {
        // Texts are the same in every session.
        let ctx = EvalContext { enums: ctx.enums.clone(), ..EvalContext::default() };
        let mut lowered = Vec::with_capacity(rows.len());
        for args in rows {
            let values = args.iter().zip(&self.arguments).map(|(arg, ty)| lower(arg, *ty, &ctx));
            lowered.push(values.collect::<Result<Vec<_>, _>>()?);
        }

        let mut results = Vec::with_capacity(rows.len());
        for block in self.module.calls(&self.symbol, &lowered) {
            budget::check(0)?;
            for value in block.map_err(|error| self.in_context(self.failure(error)))? {
                results.push(self.lift(value, &ctx).map_err(|error| self.in_context(error))?);
            }
        }
        Ok(results)
    }
}

fn lower<'a>(arg: &'a Datum, ty: TypeId, ctx: &EvalContext) -> Result<Value<'a>, DatumError> {
    match arg {
        Datum::Null => Ok(Value::Null),
        Datum::Numeric(number) => Ok(Value::Decimal(number.to_string().into())),
        _ if value::kind(ty).is_some() => value::lower(arg),
        _ => Ok(Value::Text(text_format::try_output(arg, ty, ctx)?.into())),
    }
}

impl Wasm {
    /// A module may give any bits, so each value passes the checks of its type's input.
    fn lift(&self, value: Value<'_>, ctx: &EvalContext) -> Result<Datum, DatumError> {
        let ty = self.result.id.plain();
        let cast = |value: Datum, from: TypeId| match datum::cast::find_cast(from, ty.id) {
            Some(cast) if from != ty.id => datum::cast::apply(cast, ctx, &value, ty, false),
            _ => Ok(value),
        };
        let binary = |bytes: &[u8]| datum::binary_format::input(ty, bytes, ctx);

        match (value, kind(ty.id)) {
            (Value::Null, _) => Ok(Datum::Null),
            (Value::Boolean(value), ValueKind::Boolean) => Ok(Datum::Bool(value)),
            (Value::Int64(value), ValueKind::Int64) => cast(Datum::Int8(value), TypeId::INT8),
            (Value::Float64(value), ValueKind::Float64) => cast(Datum::Float8(value), TypeId::FLOAT8),
            (Value::Text(text), _) if text.contains('\0') => Err(self.broken("its text has a zero byte")),
            (Value::Decimal(text), ValueKind::Decimal) | (Value::Text(text), ValueKind::Text) => {
                text_format::input(ty, &text, ctx)
            }
            (Value::Bytes(bytes), ValueKind::Bytes) => binary(&bytes),
            (Value::Uuid(bytes), ValueKind::Uuid) => binary(&bytes),
            (Value::Date(days), ValueKind::Date) => binary(&days.to_be_bytes()),
            (Value::Timestamp(micros), ValueKind::Timestamp) => binary(&micros.to_be_bytes()),
            _ => Err(self.broken(format_args!("its result is no value of type {ty}"))),
        }
    }

    fn failure(&self, error: FunctionError) -> DatumError {
        match error {
            FunctionError::Raised { code, message } => {
                let is_state = |code: &[u8; 5]| {
                    code.iter().all(|c| c.is_ascii_digit() || c.is_ascii_uppercase())
                        && !code.starts_with(b"00")
                };
                let code = <[u8; 5]>::try_from(code.as_bytes()).ok().filter(is_state).unwrap_or(*b"38000");
                DatumError::raised(code, message.replace('\0', ""))
            }
            FunctionError::ArgumentsTooLarge(_) => {
                DatumError::ProgramLimitExceeded(format!("function {} cannot be called: {error}", self.name))
            }
            FunctionError::Unfit(_) | FunctionError::Failed(_) => self.broken(error),
        }
    }

    fn broken(&self, why: impl std::fmt::Display) -> DatumError {
        DatumError::ExternalRoutineException(format!("function {} failed: {why}", self.name))
    }

    fn in_context(&self, error: DatumError) -> DatumError {
        error.in_routine(format!("WebAssembly function \"{}\"", self.name))
    }
}
