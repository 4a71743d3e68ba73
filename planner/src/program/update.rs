//! The program by which a cell updates one row.
//!
//! Unlike a scan's program it is encoded once for a plan. The router computes every part that does not depend on the stored row, and
//! sends the values as arguments. For a table `(id, n, at)`:
//!
//! ```text
//! SET n = n + $2 * 10, at = now()      code: #1 = #1 + #3, #2 = #4      arguments: $2 * 10, now()
//! ```

use super::is_portable;
use crate::rules::is_volatile;
use crate::scalar::Scalar;
use catalog::row::Layout;

/// All expressions are over the table's columns, followed by the arguments.
pub struct RowUpdate {
    /// The layout of the primary index, with all columns.
    pub layout: Layout,
    pub columns: usize,
    pub arguments: usize,
    /// A row that does not meet it stays as it is.
    pub filter: Option<Scalar>,
    /// Each has a column's position, and its new value over the old row.
    pub assignments: Vec<(usize, Scalar)>,
    pub not_null: Vec<usize>,
    /// These must not be false for the new row.
    pub checks: Vec<Scalar>,
    /// These must not fail for the new row, because the router computes them after the commit.
    pub returning: Vec<Scalar>,
}

impl RowUpdate {
    /// Turns the parts of its expressions that read none of the table's columns into arguments, and returns these parts.
    /// `None`: an expression is volatile, or needs both the row and the session.
    pub fn extract_arguments(&mut self) -> Option<Vec<Scalar>> {
        let mut arguments = Vec::new();
        let assigned = self.assignments.iter_mut().map(|(_, value)| value);
        for scalar in assigned.chain(&mut self.filter).chain(&mut self.checks).chain(&mut self.returning) {
            if is_volatile(scalar) {
                return None;
            }
            extract(scalar, self.columns, &mut arguments);
            if !is_portable(scalar) {
                return None;
            }
        }
        self.arguments = arguments.len();
        Some(arguments)
    }
}

fn extract(scalar: &mut Scalar, columns: usize, arguments: &mut Vec<Scalar>) {
    let reads_row = scalar.any(&mut |part| match part {
        Scalar::Column { index, .. } => *index < columns,
        other => matches!(other, Scalar::Operand { .. }),
    });
    if reads_row {
        scalar.for_each_child_mut(&mut |child| extract(child, columns, arguments));
    } else if scalar.as_const().is_none() {
        let argument = Scalar::column(columns + arguments.len(), scalar.ty());
        arguments.push(std::mem::replace(scalar, argument));
    }
}
