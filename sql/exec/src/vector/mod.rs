//! Evaluates bound scalars over batches of columns, with the values and the errors of the row evaluator.
//!
//! ```text
//! columns --read selected rows--> vectors --kernel, or the row evaluator for one node--> vector --> column
//! ```
//! Three rules keep the two evaluators alike. A kernel that meets an unusual value gives its node to the row evaluator. A
//! batch that fails is evaluated again row by row, so the error is that of its first failing row. An expression with a
//! volatile call runs row by row from the start.

mod values;
mod text;
mod compare;
mod members;
mod arithmetic;
mod kernel;
mod branches;
mod node;
#[cfg(test)]
pub(crate) mod random;
#[cfg(test)]
mod tests;

pub(crate) use branches::compact;
pub(crate) use node::over_used;
pub(crate) use text::unpadded;
pub(crate) use values::{Values, Vector, int_datum, int_parts, is_int};

use crate::ExecError;
use arrow::array::ArrayRef;
use arrow::record_batch::RecordBatch;
use datum::{SqlType, TypeId};
use node::{Node, VECTOR_BYTES_MAX};
use planner::rules::is_volatile;
use planner::{Env, Scalar};

/// A scalar that is ready for batches.
pub(crate) struct Expr {
    ty: TypeId,
    /// Absent if the scalar is volatile.
    by_columns: Option<Node>,
    by_rows: Node,
}

/// The numbers of all rows of a batch.
pub(crate) fn all_rows(len: usize) -> Vec<u32> {
    (0..len as u32).collect()
}

impl Expr {
    /// `input` has the types of the batches' columns.
    pub fn new(scalar: &Scalar, input: &[SqlType]) -> Expr {
        Expr::within(scalar, input, usize::MAX)
    }

    /// As `new`, for a caller that tries a failed batch again row by row: it also fails if its results for several rows are large.
    pub fn bounded(scalar: &Scalar, input: &[SqlType]) -> Expr {
        Expr::within(scalar, input, VECTOR_BYTES_MAX)
    }

    fn within(scalar: &Scalar, input: &[SqlType], bytes_max: usize) -> Expr {
        Expr {
            ty: scalar.ty().id,
            by_columns: (!is_volatile(scalar)).then(|| Node::new(scalar.clone(), input)),
            by_rows: Node::by_rows(scalar, input, bytes_max),
        }
    }

    /// The column that it shows unchanged.
    pub fn as_column(&self) -> Option<usize> {
        if let Some(Node::Column(index, _)) = self.by_columns { Some(index) } else { None }
    }

    /// Its value for each row.
    ///
    /// # Errors
    /// As `planner::eval_in`, of the first row that fails.
    pub fn evaluate(&self, batch: &RecordBatch, env: &Env<'_>) -> Result<ArrayRef, ExecError> {
        if let Some(Node::Column(index, _)) = self.by_columns {
            return Ok(batch.column(index).clone());
        }
        self.vector(batch, &all_rows(batch.num_rows()), env)?.to_array(self.ty)
    }

    /// As `evaluate`, if that takes no more than `room` bytes, which it lowers. `None` also if a row fails or a call is volatile.
    pub fn evaluate_within(&self, batch: &RecordBatch, env: &Env<'_>, room: &mut usize) -> Option<ArrayRef> {
        let node = self.by_columns.as_ref()?;
        if let Node::Column(index, _) = node {
            return Some(batch.column(*index).clone());
        }

        let rows = all_rows(batch.num_rows());
        let vector = node.evaluate(batch.columns(), &rows, env).ok()?.expand(rows.len());
        *room = room.checked_sub(vector.string_bytes())?;
        vector.to_array(self.ty).ok()
    }

    /// The rows for which it is true, ascending.
    ///
    /// # Errors
    /// As `evaluate`.
    pub fn select(&self, batch: &RecordBatch, env: &Env<'_>) -> Result<Vec<u32>, ExecError> {
        let rows = all_rows(batch.num_rows());
        Ok(compact(&rows, &self.vector(batch, &rows, env)?.equals(true, rows.len()), true))
    }

    /// One value for each of `rows`.
    ///
    /// # Errors
    /// As `evaluate`.
    pub fn vector<'a>(
        &self,
        batch: &'a RecordBatch,
        rows: &[u32],
        env: &Env<'_>,
    ) -> Result<Vector<'a>, ExecError> {
        if rows.is_empty() {
            return Ok(Vector::from_datums(Vec::new()));
        }
        match self.by_columns.as_ref().map(|node| node.evaluate(batch.columns(), rows, env)) {
            Some(Ok(vector)) => Ok(vector.expand(rows.len())),
            _ => self.by_rows.evaluate(batch.columns(), rows, env),
        }
    }
}
