//! Marks the rows that SET LOCALITY leaves behind a border, for residency reports (`tables::crossings`).
//!
//! A move that succeeds leaves old rows in the table's former domiciles. One that fails or is cancelled leaves its copies in the new ones.

use crate::jobs::context::Context;
use catalog::job::BuildIndex;
use catalog::{DatabaseDescriptor, IndexDescriptor, TableDescriptor};
use kv::{DomicileId, key};
use tables::crossings::{Crossing, Marks};
use tables::error::SqlResult;
use txn::{ScanOptions, Values};

/// The marks of the domiciles on both sides of a move.
#[derive(Default)]
pub struct Sides {
    /// They may not keep all rows after the move.
    pub left: Vec<Marks>,
    /// They could not store all rows before it.
    pub entered: Vec<Marks>,
}

impl Sides {
    /// `old` and `new` are primary indexes of `table`.
    pub fn between(
        database: &DatabaseDescriptor,
        table: &TableDescriptor,
        old: &IndexDescriptor,
        new: &IndexDescriptor,
    ) -> Sides {
        let beyond = |own: &IndexDescriptor, other: &IndexDescriptor| -> Vec<Marks> {
            let is_beyond = |own: &DomicileId| {
                other.domiciles().into_iter().any(|other| !database.reach(other).covers(database.reach(*own)))
            };
            let marks = |domicile| Marks { kind: Crossing::Move, database_id: table.database_id, domicile };
            own.domiciles().into_iter().filter(is_beyond).map(marks).collect()
        };
        Sides { left: beyond(old, new), entered: beyond(new, old) }
    }

    /// Both are empty once the job has forgotten the old primary index.
    ///
    /// # Errors
    /// The catalog does not answer.
    pub async fn of_job(cx: &Context, build: &BuildIndex) -> SqlResult<Sides> {
        // A new region column leaves each row in its region.
        if build.old_locality.is_none() || build.added_column_id != 0 {
            return Ok(Sides::default());
        }
        let Some(table) = cx.table(build.table_id).await? else { return Ok(Sides::default()) };
        let (old, new) = match table.new_primary.as_deref() {
            Some(new) if new.id == build.index_id => (&table.primary, new),
            Some(old) if table.primary.id == build.index_id && old.id < build.index_id => {
                (old, &table.primary)
            }
            _ => return Ok(Sides::default()),
        };
        let database = cx.database(table.database_id).await?;
        Ok(database.map_or_else(Sides::default, |database| Sides::between(&database, &table, old, new)))
    }
}

/// Marks a left domicile if the replaced primary index has a row there. Call it where those rows may be read, once nobody writes them.
///
/// # Errors
/// The domicile does not answer.
pub async fn mark(cx: &Context, id: u32, table: &TableDescriptor, marks: Marks) -> SqlResult<()> {
    let Some(old) = &table.new_primary else { return Ok(()) };
    let mut unread = Some(key::index_span(marks.domicile, id, old.id));
    while let Some(span) = unread {
        let page =
            cx.db.scan(span, ScanOptions { keys_max: 1, values: Values::None, ..Default::default() }).await?;
        if !page.rows.is_empty() {
            return marks.commit(&cx.db, id).await;
        }
        unread = page.resume;
    }
    Ok(())
}
