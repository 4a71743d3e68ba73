//! Marks the rows that a table leaves behind when SET LOCALITY takes it across a border, for residency reports (`tables::crossings`).

use crate::jobs::context::Context;
use catalog::job::BuildIndex;
use catalog::{DatabaseDescriptor, IndexDescriptor, TableDescriptor};
use kv::{DomicileId, key};
use tables::crossings::{Crossing, Marks};
use tables::error::SqlResult;
use txn::{ScanOptions, Values};

/// The domiciles of the primary index `old` that may not keep all rows of the one that replaces it.
pub fn domiciles(database: &DatabaseDescriptor, old: &IndexDescriptor, new: &IndexDescriptor) -> Vec<DomicileId> {
    let mut left = old.domiciles();
    left.retain(|from| new.domiciles().into_iter().any(|to| !database.reach(to).covers(database.reach(*from))));
    left
}

/// As `domiciles`, from the time that a job has swapped the primary indexes until it forgets the old one.
///
/// # Errors
/// The catalog does not answer.
pub async fn of_job(cx: &Context, build: &BuildIndex) -> SqlResult<Vec<DomicileId>> {
    // A new region column leaves each row in its region.
    if build.old_locality.is_none() || build.added_column_id != 0 {
        return Ok(Vec::new());
    }
    let table = cx.table(build.table_id).await?.filter(|table| table.primary.id == build.index_id);
    let Some(table) = table else { return Ok(Vec::new()) };

    let old = table.new_primary.as_ref().filter(|old| old.id < build.index_id);
    let both = old.zip(cx.database(table.database_id).await?);
    Ok(both.map_or_else(Vec::new, |(old, database)| domiciles(&database, old, &table.primary)))
}

/// Marks a domicile if the replaced primary index has a row there. Call it where those rows may be read, once nobody writes them.
///
/// # Errors
/// The domicile does not answer.
pub async fn mark(cx: &Context, id: u32, table: &TableDescriptor, domicile: DomicileId) -> SqlResult<()> {
    let Some(old) = &table.new_primary else { return Ok(()) };
    let one = ScanOptions { keys_max: 1, values: Values::None, ..Default::default() };
    let (txn, mut unread) = (cx.db.begin(Default::default()), Some(key::index_span(domicile, id, old.id)));
    while let Some(span) = unread {
        let page = txn.scan(span, one.clone()).await?;
        if !page.rows.is_empty() {
            Marks { kind: Crossing::Move, database_id: table.database_id, domicile }.add(&txn, id).await?;
            break;
        }
        unread = page.resume;
    }
    txn.commit().await?;
    Ok(())
}
