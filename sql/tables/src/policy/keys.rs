//! The columns of a unique key that a residency policy must allow to travel before the key is looked up in other regions.

use super::travel::named_columns;
use catalog::{IndexDescriptor, TableDescriptor};
use planner::policy::{Purpose, uses};

/// The policy and the key columns of one index.
pub struct KeyPolicy {
    pub module: u32,
    pub columns: Vec<String>,
    /// The positions of the columns on which the key depends.
    pub positions: Vec<usize>,
}

impl KeyPolicy {
    /// `None`: the table has no policy, or no border runs between its regions.
    pub fn of(table: &TableDescriptor, index: &IndexDescriptor) -> Option<Box<KeyPolicy>> {
        let mut uses = uses(table).filter(|_| index.may_repeat_keys);
        let (_, used) = uses.find(|(_, used)| used.purpose == Purpose::Region)?;
        let is_in_key = |at: usize| {
            let id = table.columns[at].id;
            index.holds_column(id) && !index.stored_column_ids.contains(&id)
        };
        let positions = (0..table.columns.len()).filter(|at| is_in_key(*at)).collect();
        Some(Box::new(KeyPolicy { module: used.module, columns: named_columns(table, is_in_key), positions }))
    }
}
