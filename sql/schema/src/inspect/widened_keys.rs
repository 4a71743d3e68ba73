//! Compares unique keys between regions for PLACEMENT DEFAULT.
//!
//! A restricted database checks a client's UUID only in its own region, so two regions may hold the same one. The statement
//! compares the keys in its client's name, and fails on a duplicate. Writers go on until the commit, and a policy may hide keys
//! from the client, so a second comparison follows the commit. That one can only warn.

use super::check::repeated_keys;
use crate::change::DescriptorChange;
use catalog::row::IndexCodec;
use catalog::{Descriptor, IndexDescriptor, TableDescriptor};
use planner::TableRef;
use std::sync::Arc;
use tables::compiled::exclusion::count_conflicts;
use tables::compiled::table::IndexEntry;
use tables::{SqlError, SqlResult, SqlState};
use txn::{Db, Transaction, TxnOptions};

const REMEDY: &str =
    "Find duplicates with GROUP BY and HAVING count(*) > 1, and delete or change the rows that share a key.";

/// Checks the unique indexes that span regions in `new` but not in `old`. `outside` reads the present beside `txn`.
///
/// # Errors
/// 23505, or a read of `txn` has failed.
pub async fn refuse_widened_duplicates(
    db: &Db,
    (txn, outside): (&Transaction, &Transaction),
    id: u32,
    old: &TableDescriptor,
    new: &TableDescriptor,
) -> SqlResult<()> {
    for index in widened(old, new) {
        // A read by the transaction itself conflicts with every writer of the table, but only that one sees its own writes.
        let has_written = IndexCodec::new(id, new, index)?.spans().any(|span| txn.may_have_written(&span));
        let count = if has_written {
            count_duplicates(db, txn, id, new, index).await?
        } else {
            // An outage must not prevent the change. The second comparison reports it.
            count_duplicates(db, outside, id, new, index).await.unwrap_or(None)
        };

        if let Some(count @ 1..) = count {
            let text = format!(
                "unique index \"{}\" of table \"{}\" has duplicate keys in different regions ({count})",
                index.name, new.name
            );
            return Err(SqlError::new(SqlState::UNIQUE_VIOLATION, text)
                .with_detail("PLACEMENT DEFAULT makes the keys unique across regions.")
                .with_hint(REMEDY));
        }
    }
    Ok(())
}

/// Returns a warning that names the unique indexes which now span regions, and have duplicates or could not be read.
pub async fn check_widened_keys(db: &Db, committed: &[DescriptorChange]) -> Option<SqlError> {
    let mut problems = Vec::new();
    for change in committed {
        let (before, after) = (change.before.as_ref(), change.after.as_ref());
        let Some((old, new)) = before.and_then(Descriptor::table).zip(after.and_then(Descriptor::table))
        else {
            continue;
        };

        for index in widened(old, new) {
            let start = Some(db.clock().now().to_timestamp());
            let reader = db.begin(TxnOptions { name: "check".to_owned(), start, ..Default::default() });
            let problem = match Box::pin(count_duplicates(db, &reader, change.id, new, index)).await {
                Ok(Some(0)) => continue,
                Ok(Some(count)) => format!("has duplicate keys in different regions ({count})"),
                Ok(None) | Err(_) => "could not be compared between regions".to_owned(),
            };
            problems.push(format!("unique index \"{}\" of table \"{}\" {problem}", index.name, new.name));
        }
    }

    (!problems.is_empty())
        .then(|| SqlError::warning(SqlState::WARNING, problems.join("; ")).with_hint(REMEDY))
}

fn widened<'t>(old: &TableDescriptor, new: &'t TableDescriptor) -> Vec<&'t IndexDescriptor> {
    let was_regional = |index: &IndexDescriptor| old.index(index.id).is_some_and(|old| old.unique_by_region);
    new.all_indexes().filter(|index| index.is_unique_over_regions() && was_regional(index)).collect()
}

/// `None`: a policy keeps the keys in their regions.
async fn count_duplicates(
    db: &Db,
    reader: &Transaction,
    id: u32,
    table: &TableDescriptor,
    index: &IndexDescriptor,
) -> SqlResult<Option<u64>> {
    let table = TableRef { id, version: 0, descriptor: Arc::new(table.clone()) };
    let entry = IndexEntry::new(&table, index)?;
    let count = async {
        if !index.is_searched() {
            return repeated_keys(reader, &entry.codec).await;
        }
        match count_conflicts(reader, &table, &entry, None).await {
            Err(error) if error.code() == SqlState::INSUFFICIENT_PRIVILEGE => Ok(None),
            counted => counted.map(Some),
        }
    };
    txn::history::keep(db, reader.read_ts(), Box::pin(count)).await
}
