//! Expressions over a written row whose subqueries depend on that row: in RETURNING, ON CONFLICT DO UPDATE and CHECK OPTION.
//!
//! No operator has such a row, so the write runs a query of one row for each. The query is a common table expression of the plan,
//! which lets it read the statement's WITH. Like every subquery it sees none of the statement's writes.

use crate::plan::{Insert, PlanKind, Returning};
use crate::scalar::Scalar;

/// Its values go in front of the row that the expressions of its clause see.
#[derive(Clone)]
pub struct RowQuery {
    /// A position in `Plan::ctes`.
    pub cte: usize,
    /// Positions in the row. These values follow the statement's own parameters.
    pub inputs: Vec<usize>,
}

/// Those of ON CONFLICT DO UPDATE. The assignments are not computed for a row that fails the filter.
#[derive(Clone, Default)]
pub struct ConflictQueries {
    pub filter: Option<RowQuery>,
    pub assignments: Option<RowQuery>,
}

/// The condition of a view, over a new row under CHECK OPTION or over the row that an upsert meets. NULL fails it.
#[derive(Clone)]
pub struct ViewCheck {
    pub view: String,
    pub condition: Scalar,
    pub query: Option<RowQuery>,
}

impl PlanKind {
    pub(crate) fn row_queries_mut(&mut self) -> Vec<&mut RowQuery> {
        let (returning, checks, conflict) = match self {
            PlanKind::Insert(insert) => {
                let Insert { returning, view_checks, on_conflict, .. } = &mut **insert;
                (returning, view_checks.as_mut(), on_conflict.as_mut())
            }
            PlanKind::Update(update) => (&mut update.returning, update.view_checks.as_mut(), None),
            PlanKind::Delete(delete) => (&mut delete.returning, None, None),
            _ => return Vec::new(),
        };

        let mut all: Vec<&mut RowQuery> = Vec::new();
        if let Some(Returning { query: Some(query), .. }) = returning {
            all.push(query);
        }
        all.extend(checks.into_iter().flatten().filter_map(|check| check.query.as_mut()));
        if let Some(conflict) = conflict {
            all.extend(conflict.queries.filter.iter_mut().chain(&mut conflict.queries.assignments));
            all.extend(conflict.visible.iter_mut().filter_map(|check| check.query.as_mut()));
        }
        all
    }
}
