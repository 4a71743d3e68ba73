//! The state that the operators of one execution share, and the bounds on their work.

use crate::compiled::eval::{Env, eval};
use crate::error::{Retry, SqlError};
use crate::query::{QueryContext, RowBatch};
use datum::value::row_bytes;
use datum::{Datum, DatumError};
use futures::stream::BoxStream;
use planner::Scalar;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use txn::Transaction;

/// Rows that all scans and look-ups of one execution may yield together.
pub const ROWS_MAX: usize = 2_000;
/// Bytes of all rows and keys that its operators make, freed or not. `meridian.query_memory` is never less.
pub(super) const BYTES_MAX: usize = 1 << 20;
/// Pairs of rows that its joins may test.
const PAIRS_MAX: usize = 10 * ROWS_MAX;

/// The number of wanted rows of a reader that does not stop early.
pub(super) const ALL_ROWS: usize = usize::MAX;

/// The classes of SQLSTATE that report the state of the transaction or the cluster, and not a value.
const STATE_CLASSES: [&str; 9] = ["08", "25", "40", "53", "55", "57", "58", "72", "XX"];

pub(super) type Row = Vec<Datum>;
pub(super) type Outcome<T> = Result<T, Stop>;
/// The output of an operator. A batch may be empty. No read is under way between two batches, so a reader may stop there.
pub(super) type Batches<'a> = BoxStream<'a, Outcome<RowBatch>>;

/// Why an execution has no result.
pub(super) enum Stop {
    TooLarge,
    /// An expression has failed.
    BadValue,
    Failed(SqlError),
}

impl From<SqlError> for Stop {
    fn from(error: SqlError) -> Stop {
        let is_of_state = STATE_CLASSES.iter().any(|class| error.0.code.as_str().starts_with(class));
        if is_of_state || error.retry() != Retry::Never { Stop::Failed(error) } else { Stop::BadValue }
    }
}

impl From<DatumError> for Stop {
    fn from(error: DatumError) -> Stop {
        SqlError::from(error).into()
    }
}

/// The rest of a bound. It is atomic only so that the futures of its one task are `Send`.
pub(super) struct Quota(AtomicUsize);

impl Quota {
    pub fn left(&self) -> usize {
        self.0.load(Relaxed)
    }

    /// Every loop over rows calls this, so it also notices an interruption of the statement.
    pub fn take(&self, amount: usize) -> Outcome<()> {
        datum::budget::poll()?;
        self.0.store(self.left().checked_sub(amount).ok_or(Stop::TooLarge)?, Relaxed);
        Ok(())
    }
}

pub(super) struct Execution<'a> {
    pub query: &'a QueryContext,
    pub txn: &'a Transaction,
    /// The values of the slots that have been computed so far.
    pub slots: Arc<[Datum]>,
    pub rows: Quota,
    pub bytes: Quota,
    pub pairs: Quota,
}

impl<'a> Execution<'a> {
    pub fn new(query: &'a QueryContext, txn: &'a Transaction, rows_max: usize) -> Execution<'a> {
        assert!((1..=ROWS_MAX).contains(&rows_max), "a bound of {rows_max} rows");
        let [rows, bytes, pairs] = [rows_max, BYTES_MAX, PAIRS_MAX].map(|bound| Quota(bound.into()));
        Execution { query, txn, slots: Arc::default(), rows, bytes, pairs }
    }

    pub fn env(&self) -> Env<'_> {
        Env { ctx: &self.query.eval, params: &self.query.params, slots: &self.slots }
    }

    /// Counts rows that a scan or a look-up has yielded.
    pub fn count_read(&self, rows: &[Row]) -> Outcome<()> {
        self.rows.take(rows.len())?;
        self.bytes.take(rows.iter().map(|row| row_bytes(row)).sum())
    }

    /// Counts a row that an operator has made.
    pub fn counted(&self, row: Row) -> Outcome<Row> {
        self.bytes.take(row_bytes(&row)).map(|()| row)
    }

    pub fn project<'s>(&self, exprs: impl IntoIterator<Item = &'s Scalar>, row: &[Datum]) -> Outcome<Row> {
        self.counted(exprs.into_iter().map(|expr| eval(expr, row, self.env())).collect::<Result<_, _>>()?)
    }

    /// Encodes the values of `exprs`. Two rows have the same key if and only if these values are not distinct.
    pub fn key(&self, exprs: &[Scalar], row: &[Datum]) -> Outcome<Vec<u8>> {
        let mut key = Vec::new();
        for expr in exprs {
            datum::key::encode(&mut key, expr.ty().id, &eval(expr, row, self.env())?);
        }
        self.bytes.take(key.len()).map(|()| key)
    }

    /// Evaluates a LIMIT or an OFFSET; `None` if it is absent or NULL.
    pub fn row_count(&self, count: Option<&Scalar>) -> Outcome<Option<usize>> {
        let Some(count) = count else { return Ok(None) };
        match eval(count, &[], self.env())? {
            Datum::Null => Ok(None),
            value => value.as_i64().and_then(|n| usize::try_from(n).ok()).map(Some).ok_or(Stop::BadValue),
        }
    }
}
