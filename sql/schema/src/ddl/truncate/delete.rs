//! Empties tables inside the transaction, with a tombstone for each entry of each index.
//!
//! The scan that finds the rows also counts them, so a small table pays nothing for the choice between deleting and replacing.

use super::replace::deletion_limits;
use crate::seam::DdlSession;
use catalog::descriptor::ElementState;
use catalog::rewrite::RewriteStage;
use datum::Datum;
use kv::mvcc::LockStrength;
use planner::TableRef;
use std::collections::BTreeSet;
use tables::compiled::rewrite::draft::Pages;
use tables::compiled::table::TableCodec;
use tables::error::{SqlError, SqlResult};
use txn::{ScanOptions, Transaction, TxnError, Values};

/// Entries that are read at once.
const PAGE_ENTRIES: u64 = 5_000;

enum Deletion {
    Complete,
    TooManyRows,
}

/// Empties the tables whose rows are within their `deletion_limits`, and returns their ids.
///
/// # Errors
/// As writes of the transaction.
pub async fn empty_small_tables(
    txn: &Transaction,
    session: &DdlSession,
    tables: &[TableRef],
    rows_max: u64,
) -> SqlResult<BTreeSet<u32>> {
    let mut emptied_ids = BTreeSet::new();
    for (table, limit) in tables.iter().zip(deletion_limits(session, tables, rows_max)) {
        let Some(limit) = limit else { continue };
        let deleting = Box::pin(delete_entries(txn, table, limit));

        let start = txn.savepoint();
        let deletion = Box::pin(session.waiter.behind_writers(&table.descriptor.name, deleting)).await;
        if matches!(deletion, Ok(Deletion::TooManyRows)) {
            // The replacement waits for the table's writers, so they must not wait for these row locks.
            txn.rollback_to(start)?;
        }
        txn.release(start);

        if matches!(deletion?, Deletion::Complete) {
            emptied_ids.insert(table.id);
        }
    }

    // Writers of the deleted unique keys must find intents to wait for. One flush serves all tables.
    if let Some(first) = tables.iter().find(|table| emptied_ids.contains(&table.id)) {
        let flushing = Box::pin(async { SqlResult::Ok(txn.flush().await?) });
        Box::pin(session.waiter.behind_writers(&first.descriptor.name, flushing)).await?;
    }
    Ok(emptied_ids)
}

/// Whether a job may yet write entries for the rows that the table has now.
fn is_being_filled(table: &TableRef) -> bool {
    let table = &table.descriptor;
    table.rewritten_versions().any(|version| version.rewrite_stage() == Some(RewriteStage::WriteOnly))
        || table
            .written_indexes()
            .any(|index| index.element_state() == ElementState::WriteOnly && !index.is_leaving())
}

/// Deletes row by row, as DELETE does. That leaves a tombstone also where a job has yet to put the row's entry.
async fn delete_rows(txn: &Transaction, table: &TableRef) -> SqlResult<()> {
    let codec = TableCodec::new(table)?.without_log();
    let all = vec![true; codec.columns_len()];

    let mut pages = Pages::of_rows(codec.primary().spans()).locking();
    while let Some(page) = pages.next(txn).await? {
        for stored in page {
            let mut row = vec![Datum::Null; all.len()];
            codec.primary().decode(&stored.key, &stored.value, &all, &mut row)?;
            codec.delete(txn, &row).await?;
        }
    }
    Ok(())
}

async fn delete_entries(txn: &Transaction, table: &TableRef, rows_max: u64) -> SqlResult<Deletion> {
    if is_being_filled(table) {
        Box::pin(delete_rows(txn, table)).await?;
    }

    for index in table.descriptor.occupied_indexes() {
        // A write alone would pass the locks of a lease that has just moved. Only locking reads wait until their holders are known.
        let is_primary = index.id == table.descriptor.primary.id;
        let lock = if is_primary { LockStrength::Exclusive } else { LockStrength::None };
        let mut entries_left = if is_primary { rows_max } else { u64::MAX };

        for domicile in index.domiciles() {
            let mut span = Some(kv::key::index_span(domicile, table.id, index.id));
            while let Some(next) = span {
                let keys_max = entries_left.saturating_add(1).min(PAGE_ENTRIES);
                let options = ScanOptions { lock, keys_max, values: Values::None, ..Default::default() };
                let page = txn.scan(next, options).await.map_err(|error| match error {
                    // It looks into all regions, so no other one is a better place.
                    TxnError::TravelRefused(_) => SqlError::from(error).with_hint(
                        "TRUNCATE reads the keys of all regions. DELETE the rows of each region there instead.",
                    ),
                    other => other.into(),
                })?;

                match entries_left.checked_sub(page.rows.len() as u64) {
                    Some(left) => entries_left = left,
                    None => return Ok(Deletion::TooManyRows),
                }
                for row in page.rows {
                    txn.delete(row.key).await?;
                }
                span = page.resume;
            }
        }
    }
    Ok(Deletion::Complete)
}
