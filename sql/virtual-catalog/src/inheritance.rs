//! Tells whether a table has declared a column or a constraint itself, and from how many parents it inherits that.

use super::definition::count;
use catalog::TableDescriptor;
use catalog::inheritance::{Part, inheritance_count};
use tables::SessionCatalog;

/// Where a column or a constraint comes from.
#[derive(Clone, Copy, Default)]
pub struct Origin {
    /// The table has not declared it itself.
    pub is_only_inherited: bool,
    /// The parents that pass it on.
    pub count: i32,
}

pub fn origin(catalog: &SessionCatalog, table: &TableDescriptor, part: Part<'_>) -> Origin {
    let parents = catalog.snapshot.parents_of(table);
    Origin {
        is_only_inherited: !table.is_local(part, &parents),
        count: i32::from(count(inheritance_count(part, &parents))),
    }
}
