//! The rows of a statement within a routine, which stay values.

use datum::Datum;
use tables::compiled::Field;
use tables::error::SqlResult;
use tables::query::{QueryError, RowBatch};

const KEPT_BYTES_MAX: usize = 256 << 20;

#[derive(Default)]
pub(super) struct Kept {
    /// `None`: the statement returns no rows.
    pub fields: Option<Vec<Field>>,
    pub rows: RowBatch,
    bytes: usize,
}

impl Kept {
    /// The row of a cursor may end with columns that are no fields, for WHERE CURRENT OF.
    pub fn push(&mut self, row: &[Datum]) -> SqlResult<()> {
        let row = self.fields.as_ref().and_then(|fields| row.get(..fields.len())).unwrap_or(row);
        self.bytes += datum::value::row_bytes(row);
        if self.bytes > KEPT_BYTES_MAX {
            return Err(QueryError::MemoryExceeded { limit_bytes: KEPT_BYTES_MAX }.into());
        }
        self.rows.push(row.to_vec());
        Ok(())
    }
}
