//! Rewrites the rows that still hold the value of a dropped column.
//!
//! DROP COLUMN changes only the descriptor. Column ids are never reused, so a gap among them shows that a table has dropped a column,
//! under whichever release. Each purge scans such a table, and writes only the rows that need it. After a crash it therefore repeats
//! reads of one table, but no writes.

use super::task::{Answer, Task};
use crate::jobs::{Report, failure, jobs_of};
use crate::rows;
use catalog::row::without_columns;
use catalog::{Descriptor, TableDescriptor};
use futures::future::BoxFuture;
use kv::request::WaitPolicy;
use kv::{Bytes, DomicileId, Key, key};
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::timeout;
use txn::{Db, ScanOptions, Transaction, TxnOptions};

const PAGE_ROWS_MAX: u64 = 2_000;
const PAGE_BYTES_MAX: u64 = 1 << 20;
/// Rows that one transaction locks and writes.
const BATCH_ROWS_MAX: usize = 100;
const NOTE_WAIT_AFTER: Duration = Duration::from_secs(3);

/// The ids of the table's dropped columns, ascending.
fn dropped_ids(table: &TableDescriptor) -> Vec<u32> {
    let ids = 1..table.next_column_id.max(table.column_id_min).min(catalog::row::XMIN_STAMP_ID);
    ids.filter(|id| table.column(*id).is_none()).collect()
}

/// Whether the table's rows may hold a column that is dropped, or is being dropped.
pub fn has_dropped_columns(table: &TableDescriptor) -> bool {
    !dropped_ids(table).is_empty() || table.columns.iter().any(|column| column.is_leaving())
}

/// Whether a schema change keeps rows in a second shape, or in columns that the descriptor does not list.
fn is_changing(table: &TableDescriptor) -> bool {
    table.rewrite.is_some()
        || table.new_primary.is_some()
        || !table.scaffolds.is_empty()
        || table.columns.iter().any(|column| column.is_leaving())
}

async fn live_table(txn: &Transaction, id: u32) -> SqlResult<Option<TableDescriptor>> {
    let stored = rows::read(txn, &[id]).await?.pop().flatten();
    Ok(stored.as_ref().and_then(Descriptor::table).filter(|table| !table.dropped).cloned())
}

/// Rewrites the rows that a table has in one domicile.
pub async fn rewrite_rows(db: &Db, task: &Task, report: &Report) -> SqlResult<Answer> {
    let Some(table) = live_table(&rows::reader_at_present(db), task.table_id).await? else {
        return Ok(Answer::default());
    };
    if is_changing(&table) {
        let job = jobs_of(&table).first().map(|id| format!(" (job {id})")).unwrap_or_default();
        let wait = format!("the unfinished schema change of table \"{}\"{job}", table.name);
        return Ok(Answer { waiting_for: vec![wait], ..Default::default() });
    }

    let whole = key::index_span(DomicileId(task.domicile_id), task.table_id, table.primary.id);
    let rewriter = Rewriter { db, table_id: task.table_id, dropped_ids: dropped_ids(&table) };
    let (throttle, mut unread) = (report.throttle(db), Some(whole.clone()));
    while let Some(span) = unread {
        let options =
            ScanOptions { keys_max: PAGE_ROWS_MAX, bytes_max: PAGE_BYTES_MAX, ..Default::default() };
        let reader = rows::reader_at_present(db);
        let page = noting_wait(report, &table.name, reader.scan(span, options)).await?;
        let stale = page.rows.iter().filter(|row| rewriter.cleaned(&row.value).is_some());
        let keys: Vec<Key> = stale.map(|row| row.key.clone()).collect();

        for batch in keys.chunks(BATCH_ROWS_MAX) {
            throttle.admit(std::slice::from_ref(&whole)).await;
            noting_wait(report, &table.name, Box::pin(rewriter.rewrite(batch))).await?;
        }
        report.advance(page.rows.len() as u64);
        unread = page.resume;
    }

    // A schema change may have copied rows into another primary index before they were rewritten.
    match live_table(&rows::reader_at_present(db), task.table_id).await? {
        Some(now) if now.primary.id != table.primary.id || is_changing(&now) => Err(table_has_changed()),
        _ => Ok(Answer::default()),
    }
}

/// Runs a read or write of rows. If it takes long, the report says meanwhile what it probably waits for.
async fn noting_wait<T>(report: &Report, table: &str, mut work: BoxFuture<'_, T>) -> T {
    if let Ok(done) = timeout(NOTE_WAIT_AFTER, &mut work).await {
        return done;
    }
    report.set_note(format!("waits for rows of table \"{table}\" that are locked or unavailable"));
    let done = work.await;
    report.set_note(String::new());
    done
}

fn table_has_changed() -> tables::SqlError {
    failure::try_again("a schema change has begun while the table's rows were rewritten")
}

struct Rewriter<'a> {
    db: &'a Db,
    table_id: u32,
    dropped_ids: Vec<u32>,
}

impl Rewriter<'_> {
    fn cleaned(&self, value: &[u8]) -> Option<Bytes> {
        without_columns(value, &self.dropped_ids)
    }

    /// It waits for a lock only while it holds none, so it never makes a client's transaction the victim of a deadlock.
    async fn rewrite(&self, keys: &[Key]) -> SqlResult<()> {
        if self.commit(keys, WaitPolicy::Error).await.is_err() {
            for key in keys {
                self.commit(std::slice::from_ref(key), WaitPolicy::Block).await?;
            }
        }
        Ok(())
    }

    async fn commit(&self, keys: &[Key], wait: WaitPolicy) -> SqlResult<()> {
        let options = TxnOptions { name: "purge".to_owned(), ..Default::default() };
        let write = |txn: Transaction| async move { self.write(&txn, keys, wait).await };
        self.db.transact(options, write).await
    }

    async fn write(&self, txn: &Transaction, keys: &[Key], wait: WaitPolicy) -> SqlResult<()> {
        // This read orders the transaction against schema changes.
        let Some(table) = live_table(txn, self.table_id).await? else { return Ok(()) };
        if is_changing(&table) || self.dropped_ids.iter().any(|id| table.column(*id).is_some()) {
            return Err(table_has_changed());
        }

        let found = txn.get_many_for_update(keys, wait).await?;
        for (key, found) in keys.iter().zip(found) {
            if let Some(value) = found.value.and_then(|value| self.cleaned(&value)) {
                txn.put(key.clone(), value).await?;
            }
        }
        Ok(())
    }
}
