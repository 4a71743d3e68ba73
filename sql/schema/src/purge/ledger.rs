//! Removes the new values of marked updates from the erasure ledger (`catalog::erasure`), since their rows may have lost them by now.
//!
//! Each entry keeps its hash, its columns and its time. A restore that finds the values in no bucket blanks these columns.

use super::task::Task;
use crate::jobs::claim;
use catalog::erasure::{Entry, entries_span};
use kv::{DomicileId, Key, Timestamp};
use prost::Message;
use tables::error::SqlResult;
use txn::{ChangesReader, Db, ReaderOptions};

/// Entries that one transaction rewrites.
const REWRITTEN_TOGETHER: usize = 500;

/// Rewrites the entries from before the purge in one domicile.
pub async fn remove_values(db: &Db, task: &Task) -> SqlResult<()> {
    let end = task.started.add_ns(db.clock().max_offset_ns());
    db.clock().reach(end).await;

    let (spans, now) = (vec![entries_span(DomicileId(task.domicile_id))], db.clock().now().to_timestamp());
    let options = ReaderOptions { newest_only: true, ..Default::default() };
    let mut reader = ChangesReader::new(db.clone(), spans, Timestamp::ZERO, now, options);
    while let Some(page) = reader.next_page().await? {
        let mut rewritten = Vec::new();
        for version in page {
            let Some(value) = version.value.filter(|_| version.at <= end) else { continue };
            if let Some(entry) = claim::decode::<Entry>(&value)?.without_values(version.at) {
                rewritten.push((version.key, entry.encode_to_vec()));
            }
        }
        for rows in rewritten.chunks(REWRITTEN_TOGETHER) {
            write(db, rows).await?;
        }
    }
    Ok(())
}

/// This may bring back an entry that retention has just deleted. Retention then deletes it again.
async fn write(db: &Db, rows: &[(Key, Vec<u8>)]) -> SqlResult<()> {
    let written = db.run(Default::default(), |txn| async move {
        for (key, value) in rows {
            txn.put(key.clone(), value.clone()).await?;
        }
        Ok(())
    });
    Ok(written.await?)
}
