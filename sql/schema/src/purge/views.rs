//! Finds the materialized views that may still hold rows which were deleted from their tables before a purge.
//!
//! Only its owner may decide to refresh a view. A view counts as current if it was refreshed after the purge's start, or if it is
//! certain that its tables did not change between its last refresh and that start. A view that has read a stale one is stale too.

use crate::statistics::turn::lasting_table;
use catalog::TableDescriptor;
use kv::{Timestamp, key};
use std::collections::BTreeMap;
use txn::Db;

/// Names the stale views among `tables`, which are all tables and views of a database.
pub async fn stale_views(
    db: &Db,
    tables: &BTreeMap<u32, TableDescriptor>,
    started: Timestamp,
) -> BTreeMap<u32, String> {
    let (mut names, mut current) = (BTreeMap::new(), Vec::new());
    for (id, table) in tables {
        if table.is_plain_view() || !table.view.as_ref().is_some_and(|view| view.is_populated) {
            continue;
        }
        if is_current(db, tables, table, started).await {
            current.push((*id, table));
        } else {
            names.insert(*id, exception(table));
        }
    }

    while let Some(at) = current.iter().position(|(_, view)| has_read_any(view, &names)) {
        let (id, view) = current.swap_remove(at);
        names.insert(id, exception(view));
    }
    names
}

fn exception(view: &TableDescriptor) -> String {
    format!("materialized view \"{}\" may hold deleted rows; refresh it", view.name)
}

fn has_read_any(view: &TableDescriptor, stale: &BTreeMap<u32, String>) -> bool {
    let sources = view.view.as_ref().and_then(|view| view.filled_from.as_deref());
    sources.is_some_and(|sources| sources.table_ids.iter().any(|id| stale.contains_key(id)))
}

async fn is_current(
    db: &Db,
    tables: &BTreeMap<u32, TableDescriptor>,
    view: &TableDescriptor,
    started: Timestamp,
) -> bool {
    let Some(sources) = view.view.as_ref().and_then(|view| view.filled_from.as_deref()) else { return false };
    let Some(read_at) = sources.read_at else { return false };
    if read_at < started && !sources.system_views.is_empty() {
        return false;
    }

    // A deletion that was acknowledged before the start may have a later timestamp, by the offset between clocks.
    let deleted_until = started.add_ns(db.clock().max_offset_ns());
    for id in &sources.table_ids {
        let is_same = match tables.get(id) {
            Some(source) if source.is_plain_view() => true,
            // A later refresh of that view may have removed rows which this one has copied.
            Some(source) if source.view.is_some() => {
                is_unchanged(db, *id, source, read_at, db.clock().now().to_timestamp()).await
            }
            _ if read_at >= started => true,
            Some(source) => is_unchanged(db, *id, source, read_at, deleted_until).await,
            None => false,
        };
        if !is_same {
            return false;
        }
    }
    true
}

/// Whether it is certain that a table has lost no row, value or column in `(from, to]`.
async fn is_unchanged(db: &Db, id: u32, table: &TableDescriptor, from: Timestamp, to: Timestamp) -> bool {
    let Ok(Some((then, _))) = lasting_table(db, id, from).await else { return false };
    if then.primary.id != table.primary.id
        || then.columns.iter().any(|column| table.column(column.id).is_none())
    {
        return false;
    }

    for domicile in then.primary.domiciles() {
        if !db.is_unchanged(key::index_span(domicile, id, then.primary.id), from, to).await {
            return false;
        }
    }
    true
}
