//! What row-security policies demand of the rows of a write. The rows that it finds are filtered in its source.

use crate::plan::{Plan, PlanKind};
use crate::scalar::Scalar;
use std::sync::Arc;

/// A condition that a row must meet, or the statement fails. NULL fails it.
#[derive(Clone)]
pub struct RowCheck {
    pub row: CheckedRow,
    pub test: RowTest,
    /// The text of the error.
    pub violation: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CheckedRow {
    /// A row of INSERT, even if it then meets a conflict.
    Proposed,
    /// The stored row that ON CONFLICT or MERGE is about to change.
    Existing,
    Updated,
}

/// Over the row of the write's `columns`.
#[derive(Clone)]
pub enum RowTest {
    Condition(Scalar),
    /// A condition whose subqueries depend on the row, as a query for one boolean. Its parameters are the row's values, of which
    /// it reads those at `inputs`.
    Query {
        plan: Arc<Plan>,
        inputs: Vec<usize>,
    },
}

impl RowCheck {
    pub fn condition(&self) -> Option<&Scalar> {
        match &self.test {
            RowTest::Condition(condition) => Some(condition),
            RowTest::Query { .. } => None,
        }
    }

    pub fn condition_mut(&mut self) -> Option<&mut Scalar> {
        match &mut self.test {
            RowTest::Condition(condition) => Some(condition),
            RowTest::Query { .. } => None,
        }
    }
}

impl PlanKind {
    pub fn row_checks(&self) -> &[RowCheck] {
        match self {
            PlanKind::Insert(insert) => &insert.row_checks,
            PlanKind::Update(update) => &update.row_checks,
            PlanKind::Delete(delete) => &delete.row_checks,
            _ => &[],
        }
    }

    pub fn row_checks_mut(&mut self) -> &mut [RowCheck] {
        match self {
            PlanKind::Insert(insert) => &mut insert.row_checks,
            PlanKind::Update(update) => &mut update.row_checks,
            PlanKind::Delete(delete) => &mut delete.row_checks,
            _ => &mut [],
        }
    }
}
