//! The rows that the steps of one statement have updated or deleted.
//!
//! All steps read the rows as they were before the statement. A second change of a row would start from that old version, and
//! leave the index entries of the first change behind.

use crate::error::{SqlError, SqlResult, SqlState};
use kv::Key;
use planner::plan::{Plan, PlanKind};
use std::collections::HashSet;

/// See the module.
#[derive(Default)]
pub struct ChangedRows {
    keys: HashSet<Key>,
    /// MERGE refuses a row that comes again. Other writes pass over it.
    pub refuses_repeats: bool,
    /// A step has ON CONFLICT, which meets the rows of earlier steps.
    pub(super) has_upserts: bool,
    /// Only then: the primary keys of the rows that the steps have inserted or updated.
    pub(super) written: HashSet<Key>,
}

impl ChangedRows {
    pub fn of(plan: &Plan) -> ChangedRows {
        let has_upserts =
            plan.parts().any(|part| matches!(part, PlanKind::Insert(insert) if insert.on_conflict.is_some()));
        ChangedRows { has_upserts, ..ChangedRows::default() }
    }

    /// Says whether the row with this primary key may be changed.
    ///
    /// # Errors
    /// 21000.
    pub fn claim(&mut self, key: Key) -> SqlResult<bool> {
        let is_first = self.keys.insert(key);
        if is_first || !self.refuses_repeats {
            return Ok(is_first);
        }
        Err(SqlError::new(SqlState::CARDINALITY_VIOLATION, "MERGE command cannot affect row a second time")
            .with_hint("Ensure that not more than one source row matches any one target row."))
    }
}
