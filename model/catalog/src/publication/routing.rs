//! Combines the publications of one stream into the name, columns and rules under which each table's changes are sent.

use super::{Lineage, ListedTable, Publication, Tables, lineage};
use crate::descriptor::{ColumnDescriptor, DatabaseDescriptor, TableDescriptor};
use crate::index::IndexExpression;
use crate::storage::ReplicaIdentity;
use crate::trigger::Operation;
use kv::DomicileId;

#[derive(Clone, Debug, PartialEq)]
pub struct PublishedTable {
    /// The table that stores the rows.
    pub table_id: u32,
    /// The table that consumers see: the same, or an ancestor under `publish_via_partition_root`.
    pub root_id: u32,
    /// In the root's order. Hidden columns need an option, and other generated ones are never published.
    pub columns: Vec<PublishedColumn>,
    /// The root's setting.
    pub identity: ReplicaIdentity,
    /// A change is sent if any rule takes it.
    pub rules: Vec<Rule>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PublishedColumn {
    /// The column's id in the table that stores the rows.
    pub id: u32,
    /// Its id in the root.
    pub root_id: u32,
    /// It is part of the replica identity.
    pub is_key: bool,
}

/// The changes of a table that one publication takes.
#[derive(Clone, Debug, PartialEq)]
pub struct Rule {
    /// The bits of `Operation`s.
    pub operations: u32,
    /// It names the root's columns, and does not apply to TRUNCATE.
    pub filter: Option<IndexExpression>,
    /// A region or a super region. Empty: all regions.
    pub region: String,
    pub may_export: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot use different column lists for table \"{table}\" in different publications")]
pub struct DifferentColumns {
    pub table: String,
}

impl Rule {
    fn new(publication: &Publication, operations: u32, filter: Option<IndexExpression>) -> Rule {
        Rule { operations, filter, region: publication.region.clone(), may_export: publication.may_export }
    }

    pub fn takes(&self, operation: Operation) -> bool {
        self.operations & operation as u32 != 0
    }

    pub fn takes_domicile(&self, database: &DatabaseDescriptor, domicile: DomicileId) -> bool {
        database.publishes_in(&self.region, domicile)
    }
}

/// All published tables that store rows, in the order of their ids.
///
/// # Errors
/// The publications disagree about the columns of a table.
pub fn published_tables(
    publications: &[&Publication],
    tables: &Tables<'_>,
) -> Result<Vec<PublishedTable>, DifferentColumns> {
    let mut published = Vec::new();
    for (id, _) in tables.iter().filter(|(_, table)| !table.is_partitioned()) {
        published.extend(published_table(publications, &lineage(*id, |id| tables.get(&id).copied()))?);
    }
    Ok(published)
}

/// As `published_tables`, for the first table of `lineage`.
///
/// # Errors
/// As `published_tables`.
pub fn published_table(
    publications: &[&Publication],
    lineage: &Lineage<'_>,
) -> Result<Option<PublishedTable>, DifferentColumns> {
    let covering = || publications.iter().filter_map(|own| Some((*own, own.level_in(lineage)?)));
    let Some(top) = covering().map(|(_, level)| level).max() else { return Ok(None) };
    let ((table_id, table), (root_id, root)) = (lineage[0], lineage[top]);

    // As in PostgreSQL, the publications that name the topmost table decide about columns and filters.
    let (mut columns, mut rules) = (Vec::new(), Vec::new());
    for (publication, _) in covering().filter(|(_, level)| *level == top) {
        let restriction = publication.restriction(root_id, root);
        let parent = lineage.get(top + 1).map(|(_, parent)| *parent);
        let own = published_columns(table, root, restriction, |column| {
            publication.has_hidden_columns && is_publishable_hidden(root, parent, column)
        });
        if !rules.is_empty() && own != columns {
            return Err(DifferentColumns { table: root.name.clone() });
        }
        columns = own;
        rules.push(Rule::new(publication, publication.operations, restriction.and_then(ListedTable::filter)));
    }

    // The other publications only add operations.
    let decided = rules.iter().fold(0, |all, rule| all | rule.operations);
    for (publication, _) in covering().filter(|(own, _)| own.operations & !decided != 0) {
        rules.push(Rule::new(publication, publication.operations & !decided, None));
    }
    Ok(Some(PublishedTable { table_id, root_id, columns, identity: root.replica_identity(), rules }))
}

/// Whether `publish_hidden_columns` sends this column. A subscriber has no policies, so it gets the region that one has computed.
///
/// A subscriber's partition cannot have a column that its `parent` lacks.
pub fn is_publishable_hidden(
    table: &TableDescriptor,
    parent: Option<&TableDescriptor>,
    column: &ColumnDescriptor,
) -> bool {
    column.hidden
        && column.is_public()
        && Some(column.id) != table.row_id()
        && column.generated_sql.as_ref().is_none_or(|sql| sql.starts_with("policy_region("))
        && parent.is_none_or(|parent| parent.column_by_name(&column.name).is_some())
}

fn published_columns(
    table: &TableDescriptor,
    root: &TableDescriptor,
    restriction: Option<&ListedTable>,
    sends_hidden: impl Fn(&ColumnDescriptor) -> bool,
) -> Vec<PublishedColumn> {
    let list = restriction.map_or(&[][..], |listed| &listed.column_ids[..]);
    let is_full = root.replica_identity() == ReplicaIdentity::Full;
    let is_ordinary =
        |column: &ColumnDescriptor| column.is_public() && !column.hidden && column.generated_sql.is_none();
    root.columns
        .iter()
        .filter(|column| is_ordinary(column) || sends_hidden(column))
        .filter(|column| list.is_empty() || list.contains(&column.id))
        .filter_map(|column| {
            let is_key = is_full || root.identity_columns().any(|key| key.id == column.id);
            Some(PublishedColumn { id: table.shared_column(column)?.id, root_id: column.id, is_key })
        })
        .collect()
}
