//! Computes which changes publications cover. Everything here depends only on the descriptors of one catalog version.
//!
//! A publication covers a table if it lists the table, its schema, or an ancestor or its schema. Functions therefore take a table's
//! *lineage*: the table, its parent, and so on up to the root of its partition tree.

mod routing;
mod identity;
#[cfg(test)]
mod tests;

pub use crate::stored_publication::{EarlierPublications, ListedTable, Publication};
pub use identity::{IdentityFault, identity_fault};
pub use routing::{
    DifferentColumns, PublishedColumn, PublishedTable, Rule, is_publishable_hidden, published_table,
    published_tables,
};

use crate::descriptor::{DatabaseDescriptor, TableDescriptor};
use crate::index::IndexExpression;
use crate::partitioning::LEVELS_MAX;
use datum::TypeId;
use kv::DomicileId;
use std::collections::BTreeMap;

/// The tables of one database by id, without the temporary ones.
pub type Tables<'a> = BTreeMap<u32, &'a TableDescriptor>;

/// A table and its ancestors, each with its id.
pub type Lineage<'a> = [(u32, &'a TableDescriptor)];

pub fn lineage<'a>(
    table_id: u32,
    find: impl Fn(u32) -> Option<&'a TableDescriptor>,
) -> Vec<(u32, &'a TableDescriptor)> {
    let with_id = |id: u32| Some((id, find(id)?));
    std::iter::successors(with_id(table_id), |(_, table)| with_id(table.parent_id()?))
        .take(LEVELS_MAX + 1)
        .collect()
}

/// The rows of a table that belong to a publication's region or super region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegionFilter {
    All,
    Nothing,
    /// The rows in which the column with this id names one of the regions.
    Column(u32, Vec<String>),
}

impl DatabaseDescriptor {
    /// Whether a change stream may read the rows of a table, unless it is temporary.
    pub fn needs_log(&self, lineage: &Lineage<'_>) -> bool {
        let has_rows = |table: &TableDescriptor| table.view.is_none() && !table.is_partitioned();
        lineage.first().is_some_and(|(_, table)| has_rows(table) && !table.is_unlogged())
            && (self.logs_all_changes || self.publications.iter().any(|own| own.level_in(lineage).is_some()))
    }

    pub fn publication(&self, name: &str) -> Option<&Publication> {
        self.publications.iter().find(|publication| publication.name == name)
    }

    /// The region whose publications take the rows of a domicile. GLOBAL tables go with the primary region.
    pub fn publishing_region(&self, domicile: DomicileId) -> &str {
        self.region_of(domicile).unwrap_or(&self.primary_region)
    }

    /// Whether the rows of a domicile go to a publication that names this region or super region, or none.
    fn publishes_in(&self, name: &str, domicile: DomicileId) -> bool {
        let home = self.publishing_region(domicile);
        name.is_empty() || self.regions_named(name).iter().any(|region| region == home)
    }
}

impl Publication {
    /// The position in `lineage` of the table under whose name the first one's changes are published. `None`: they are not.
    pub fn level_in(&self, lineage: &Lineage<'_>) -> Option<usize> {
        lineage
            .first()
            .filter(|(_, table)| table.view.is_none() && !table.dropped && !table.is_unlogged())?;
        let topmost = lineage.iter().rposition(|(id, table)| {
            self.is_for_all_tables
                || self.tables.contains_key(id)
                || self.schemas.contains_key(&table.schema_id)
        })?;
        Some(if self.is_via_root { topmost } else { 0 })
    }

    /// The column list and row filter in force for a table. Publishing its whole schema overrides them.
    pub fn restriction(&self, table_id: u32, table: &TableDescriptor) -> Option<&ListedTable> {
        self.tables.get(&table_id).filter(|_| !self.schemas.contains_key(&table.schema_id))
    }

    /// The tables under whose names changes are published, which a subscriber must have.
    pub fn named_tables<'a>(&self, tables: &Tables<'a>) -> Vec<(u32, &'a TableDescriptor)> {
        let is_named = |(id, table): &(u32, &TableDescriptor)| {
            (self.is_via_root || !table.is_partitioned())
                && self.level_in(&lineage(*id, |id| tables.get(&id).copied())) == Some(0)
        };
        tables.iter().map(|(id, table)| (*id, *table)).filter(is_named).collect()
    }

    pub fn region_filter(&self, database: &DatabaseDescriptor, table: &TableDescriptor) -> RegionFilter {
        let rows = &table.primary;
        if self.region.is_empty() {
            RegionFilter::All
        } else if !rows.partitions.is_empty() {
            RegionFilter::Column(rows.region_column_id, database.regions_named(&self.region).to_vec())
        } else if database.publishes_in(&self.region, DomicileId(rows.domicile_id)) {
            RegionFilter::All
        } else {
            RegionFilter::Nothing
        }
    }
}

impl ListedTable {
    pub fn filter(&self) -> Option<IndexExpression> {
        Some(IndexExpression {
            sql: self.filter_sql.clone()?,
            column_ids: self.filter_column_ids.clone(),
            type_oid: TypeId::BOOL.0,
            ..Default::default()
        })
    }
}
