//! The rows that the steps of one statement have updated or deleted.
//!
//! All steps read the rows as they were before the statement. A second change of a row would start from that old version, and
//! leave the index entries of the first change behind.

use crate::error::{SqlError, SqlResult, SqlState};
use kv::Key;
use std::collections::HashSet;

/// See the module.
#[derive(Default)]
pub struct ChangedRows {
    keys: HashSet<Key>,
    /// MERGE refuses a row that comes again. Other writes pass over it.
    pub refuses_repeats: bool,
}

impl ChangedRows {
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
