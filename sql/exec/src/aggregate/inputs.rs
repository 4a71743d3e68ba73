//! What some rows give to an aggregate: the values of its groups, and the arguments of each call.

use crate::ExecError;
use crate::lean::Coded;
use crate::rows::Row;
use crate::vector::{Expr, Vector, all_rows, compact};
use arrow::array::Array;
use arrow::record_batch::RecordBatch;
use datum::{Datum, SqlType};
use planner::plan::AggregateCall;
use planner::rules::is_volatile;
use planner::{Env, Scalar};

/// Every vector here has a value of its own for each row.
pub(super) struct Inputs<'a> {
    pub len: usize,
    pub keys: Vec<Vector<'a>>,
    pub calls: Vec<CallInput<'a>>,
    /// The one grouping set for which each row counts; absent if every row counts for all sets.
    pub sets: Option<Vec<usize>>,
    /// A number below `len` for each row. Rows with equal numbers have equal keys.
    pub codes: Option<Vec<u32>>,
}

pub(super) struct CallInput<'a> {
    /// The rows that the call does not leave out, ascending.
    pub rows: Vec<u32>,
    /// For each of these, its arguments and then its sort keys, or else a partial state.
    pub values: Vec<Vector<'a>>,
}

impl Inputs<'_> {
    /// Takes apart rows of `key_count` values and then, for each call, so many more as `widths` says.
    pub fn from_rows(
        rows: Vec<Row>,
        key_count: usize,
        widths: &[usize],
    ) -> Result<Inputs<'static>, ExecError> {
        let (len, width) = (rows.len(), key_count + widths.iter().sum::<usize>());
        let mut columns: Vec<Vec<Datum>> = (0..width).map(|_| Vec::with_capacity(len)).collect();
        for row in rows {
            if row.len() < width {
                return Err(ExecError::Internal(format!("a group has {} of {width} values", row.len())));
            }
            columns.iter_mut().zip(row).for_each(|(column, value)| column.push(value));
        }
        Ok(Inputs::of_states(len, columns.into_iter().map(Vector::from_datums), key_count, widths))
    }

    /// As `from_rows`, for the columns of `len` such rows.
    pub fn of_states(
        len: usize,
        mut columns: impl Iterator<Item = Vector<'static>>,
        key_count: usize,
        widths: &[usize],
    ) -> Inputs<'static> {
        let keys = columns.by_ref().take(key_count).collect();
        let call = |width: &usize| CallInput {
            rows: all_rows(len),
            values: columns.by_ref().take(*width).collect(),
        };
        Inputs { len, keys, calls: widths.iter().map(call).collect(), sets: None, codes: None }
    }

    pub fn counts_for(&self, row: usize, set: usize) -> bool {
        self.sets.as_ref().is_none_or(|sets| sets[row] == set)
    }
}

/// Computes `Inputs` from batches.
pub(super) struct Evaluator {
    keys: Vec<Expr>,
    calls: Vec<CallExprs>,
    /// How many of the expressions call something volatile.
    volatile_count: usize,
}

struct CallExprs {
    filter: Option<Expr>,
    args: Vec<Expr>,
    sort_keys: Vec<Expr>,
    skips_null: bool,
}

impl Evaluator {
    pub fn new(groups: &[Scalar], calls: &[AggregateCall], input: &[SqlType]) -> Evaluator {
        let scalars = groups.iter().chain(calls.iter().flat_map(AggregateCall::scalars));
        let volatile_count = scalars.filter(|scalar| is_volatile(scalar)).count();

        // A batch with a volatile call gets no second attempt.
        let prepare = if volatile_count == 0 { Expr::bounded } else { Expr::new };
        let expr = |scalar: &Scalar| prepare(scalar, input);
        let call = |call: &AggregateCall| CallExprs {
            filter: call.filter.as_ref().map(expr),
            args: call.args.iter().map(expr).collect(),
            // An ordered set is sorted by its arguments, which may be volatile.
            sort_keys: match call.function.registered().and_then(|function| function.direct_args) {
                Some(_) => Vec::new(),
                None => call.order_by.iter().map(|key| expr(&key.expr)).collect(),
            },
            skips_null: call.function.skips_null(),
        };

        Evaluator {
            keys: groups.iter().map(expr).collect(),
            calls: calls.iter().map(call).collect(),
            volatile_count,
        }
    }

    /// Gives all rows of a batch to `take`: at once, or one by one where the order of evaluation would show.
    pub fn feed(
        &self,
        batch: &RecordBatch,
        env: &Env<'_>,
        mut take: impl FnMut(&Inputs<'_>) -> Result<(), ExecError>,
    ) -> Result<(), ExecError> {
        if self.volatile_count <= 1 {
            match self.evaluate(batch, env) {
                Ok(inputs) => return take(&inputs),
                Err(error) if self.volatile_count > 0 => return Err(error),
                // Another expression may fail in an earlier row, or the values were too large to hold at once.
                Err(_) => {}
            }
        }
        (0..batch.num_rows()).try_for_each(|row| take(&self.evaluate(&batch.slice(row, 1), env)?))
    }

    /// The values of the groups for all rows of a batch.
    pub fn keys<'a>(&self, batch: &'a RecordBatch, env: &Env<'_>) -> Result<Vec<Vector<'a>>, ExecError> {
        let rows = all_rows(batch.num_rows());
        self.keys.iter().map(|key| key.vector(batch, &rows, env)).collect()
    }

    fn evaluate<'a>(&self, batch: &'a RecordBatch, env: &Env<'_>) -> Result<Inputs<'a>, ExecError> {
        let keys = self.keys(batch, env)?;
        let calls = self.calls.iter().map(|call| call.evaluate(batch, env)).collect::<Result<_, _>>()?;
        Ok(Inputs { len: batch.num_rows(), keys, calls, sets: None, codes: self.codes(batch) })
    }

    /// As `Inputs::codes`, if all keys are columns with dictionaries, and these allow no more groups than there are rows.
    fn codes(&self, batch: &RecordBatch) -> Option<Vec<u32>> {
        let (mut codes, mut count) = (None, 1);
        for key in &self.keys {
            let coded = Coded::of(batch.column(key.as_column()?).as_ref())?;
            let null = coded.dictionary.len();
            count *= null + 1;
            if count > batch.num_rows() {
                return None;
            }

            let codes = codes.get_or_insert_with(|| vec![0u32; batch.num_rows()]);
            for (code, own) in codes.iter_mut().zip(coded.codes) {
                *code = *code * (null as u32 + 1) + own.map_or(null as u32, u32::from);
            }
        }
        codes
    }
}

impl CallExprs {
    fn evaluate<'a>(&self, batch: &'a RecordBatch, env: &Env<'_>) -> Result<CallInput<'a>, ExecError> {
        let mut rows = match &self.filter {
            Some(filter) => filter.select(batch, env)?,
            None => all_rows(batch.num_rows()),
        };
        let args = self.args.iter().map(|arg| arg.vector(batch, &rows, env));
        let mut values = args.collect::<Result<Vec<_>, _>>()?;

        if self.skips_null && values.iter().any(|arg| arg.nulls.is_some()) {
            let has_null = |row| values.iter().any(|arg| arg.is_null(row));
            let skipped: Vec<bool> = (0..rows.len()).map(has_null).collect();
            let kept = compact(&all_rows(rows.len()), &skipped, false);
            values = values.iter().map(|arg| arg.take(&kept)).collect();
            rows = compact(&rows, &skipped, false);
        }

        for key in &self.sort_keys {
            values.push(key.vector(batch, &rows, env)?);
        }
        Ok(CallInput { rows, values })
    }
}
