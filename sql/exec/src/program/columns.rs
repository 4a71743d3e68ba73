//! What a program reads: a block of stored entries, or some rows of columns that are there already.

use super::block::Block;
use crate::{ExecError, column};
use arrow::array::{Array, ArrayRef, UInt32Array};
use arrow::compute::take;
use arrow::record_batch::RecordBatch;
use datum::SqlType;
use std::cell::OnceCell;

/// The columns of a segment of a columnar copy.
pub trait Columns {
    /// All rows of the column at this position of `Program::fetch`, in its plain form or a lean one (`lean`).
    ///
    /// # Errors
    /// It does not read back.
    fn column(&self, fetched: usize) -> Result<ArrayRef, ExecError>;
}

/// The fetched columns of a program. `rows` ascend.
pub(super) trait Source {
    fn column(&self, fetched: usize, rows: &[u32]) -> Result<ArrayRef, ExecError>;

    fn batch(&self, fetched: &[usize], rows: &[u32]) -> Result<RecordBatch, ExecError>;

    /// As `batch`, for rows that are kept: they hold no larger buffer alive.
    fn own_batch(&self, fetched: &[usize], rows: &[u32]) -> Result<RecordBatch, ExecError> {
        self.batch(fetched, rows)
    }
}

impl Source for Block<'_> {
    fn column(&self, fetched: usize, rows: &[u32]) -> Result<ArrayRef, ExecError> {
        Block::column(self, fetched, rows)
    }

    fn batch(&self, fetched: &[usize], rows: &[u32]) -> Result<RecordBatch, ExecError> {
        Block::batch(self, fetched, rows)
    }
}

/// Asks for each column once, when a row first needs it.
pub(super) struct Held<'c> {
    columns: &'c dyn Columns,
    types: &'c [SqlType],
    whole: Vec<OnceCell<ArrayRef>>,
}

impl<'c> Held<'c> {
    /// `types` are those of the fetched columns.
    pub fn new(columns: &'c dyn Columns, types: &'c [SqlType]) -> Held<'c> {
        Held { columns, types, whole: vec![OnceCell::new(); types.len()] }
    }

    /// A column that has all of `rows`.
    fn whole(&self, fetched: usize, rows: &[u32]) -> Result<&ArrayRef, ExecError> {
        let whole = match self.whole[fetched].get() {
            Some(whole) => whole,
            None => {
                let whole = self.columns.column(fetched)?;
                self.whole[fetched].get_or_init(|| whole)
            }
        };
        match rows.last() {
            Some(last) if *last as usize >= whole.len() => Err(ExecError::Internal(format!(
                "row {last} of a column of {} rows is asked for",
                whole.len()
            ))),
            _ => Ok(whole),
        }
    }

    fn copied(&self, fetched: usize, rows: &[u32]) -> Result<ArrayRef, ExecError> {
        Ok(take(self.whole(fetched, rows)?.as_ref(), &UInt32Array::from(rows.to_vec()), None)?)
    }

    fn batch_by(
        &self,
        fetched: &[usize],
        rows: &[u32],
        of_column: impl Fn(usize) -> Result<ArrayRef, ExecError>,
    ) -> Result<RecordBatch, ExecError> {
        let types: Vec<SqlType> = fetched.iter().map(|at| self.types[*at]).collect();
        let columns = fetched.iter().map(|at| of_column(*at)).collect::<Result<_, _>>()?;
        column::batch(&types, columns, rows.len())
    }
}

impl Source for Held<'_> {
    fn column(&self, fetched: usize, rows: &[u32]) -> Result<ArrayRef, ExecError> {
        match (rows.first(), rows.last()) {
            (Some(first), Some(last)) if (last - first) as usize + 1 == rows.len() => {
                Ok(self.whole(fetched, rows)?.slice(*first as usize, rows.len()))
            }
            _ => self.copied(fetched, rows),
        }
    }

    fn batch(&self, fetched: &[usize], rows: &[u32]) -> Result<RecordBatch, ExecError> {
        self.batch_by(fetched, rows, |at| self.column(at, rows))
    }

    fn own_batch(&self, fetched: &[usize], rows: &[u32]) -> Result<RecordBatch, ExecError> {
        self.batch_by(fetched, rows, |at| self.copied(at, rows))
    }
}
