//! Deals with live keys that outlast their purpose: the rows of dropped tables, the positions of jobs, and delivered notifications.

use super::task::{Answer, Task};
use crate::jobs::{ServiceJobs, claim, clear};
use crate::rows::{self, garbage, garbage::Garbage};
use catalog::purge::Purge;
use kv::clear::Clear;
use kv::{DomicileId, Key, Span, Timestamp, encoding, key};
use tables::error::SqlResult;
use txn::{Db, ScanOptions, Values};

/// Notifications that one transaction deletes.
const DELETED_TOGETHER: u64 = 1_000;
/// The indexes of `TABLE_NOTIFICATION`, one for each audience. Their keys continue with the database's id and a date.
const NOTIFICATION_INDEXES: [u32; 2] = [1, 2];

/// Names the tables and indexes that were dropped before this step, and that the eraser has not visited yet.
///
/// A drop since the start of the purge counts too. The earlier steps have passed over that table, so its rows may hold a dropped
/// column, and its statistics a deleted value.
pub async fn unvisited_drops(db: &Db, purge: &Purge) -> SqlResult<Vec<String>> {
    let mut names = Vec::new();
    for row in rows::scan_all(&rows::reader_at_present(db), garbage::span()).await? {
        let entry: Garbage = claim::decode(&row.value)?;
        let is_in_database = entry.anywhere_in_database == purge.database_id
            || entry.domicile_ids.iter().any(|id| purge.domicile_ids.contains(id));
        if is_in_database && entry.since <= purge.position.horizon {
            names.push(format!("the removal of a dropped table or index (OID {})", entry.id));
        }
    }
    Ok(names)
}

/// Names the large tables and indexes that the eraser has left to be cleared whole, up to the time `visited`.
pub async fn uncleared_drops(db: &Db, purge: &Purge, visited: Timestamp) -> SqlResult<Vec<String>> {
    let mut names = Vec::new();
    for row in rows::scan_all(&rows::reader_at_present(db), clear::due_at(Timestamp::MAX)).await? {
        let order: Clear = claim::decode(&row.value)?;
        let Some((domicile, id)) = order.table() else { continue };
        if purge.domicile_ids.contains(&domicile.0) && order.unused_since <= visited {
            names.push(format!("a large dropped table or index (OID {id}), which is kept like old versions"));
        }
    }
    Ok(names)
}

/// Deletes the positions that ended jobs have left, and names the older jobs that still have one. A position is a row's key.
pub async fn delete_positions(db: &Db, jobs: &ServiceJobs, task: &Task) -> SqlResult<Answer> {
    let (span, mut answer) =
        (key::table_span(DomicileId(task.domicile_id), key::TABLE_JOB), Answer::default());
    for row in rows::scan_all(&rows::reader_at_present(db), span).await? {
        let mut columns = &row.key[key::INDEX_PREFIX_LEN..];
        let Ok(id) = encoding::take_u64(&mut columns) else { continue };
        match jobs.read(id).await?.filter(|job| !job.state().has_ended()) {
            None => claim::delete_rows(db, std::slice::from_ref(&row.key)).await?,
            Some(job) if job.created <= task.started => {
                answer.waiting_for.push(format!("job {id}, which is {}", job.state().name()));
            }
            Some(_) => {}
        }
    }
    Ok(answer)
}

/// Deletes the notifications from before the purge. A listener that is behind loses none, because it reads their old versions.
pub async fn delete_notifications(db: &Db, task: &Task) -> SqlResult<Answer> {
    let end_ns = task.started.add_ns(db.clock().max_offset_ns()).wall_ns;
    for index in NOTIFICATION_INDEXES {
        let mut lane = key::index_prefix(DomicileId(task.domicile_id), key::TABLE_NOTIFICATION, index);
        encoding::put_u32(&mut lane, task.database_id);
        let end = [&lane[..], &end_ns.to_be_bytes()].concat();

        let mut unread = Some(Span::new(lane, end));
        while let Some(span) = unread {
            let options =
                ScanOptions { keys_max: DELETED_TOGETHER, values: Values::None, ..Default::default() };
            let page = db.scan(span, options).await?;
            let keys: Vec<Key> = page.rows.into_iter().map(|row| row.key).collect();
            claim::delete_rows(db, &keys).await?;
            unread = page.resume;
        }
    }
    Ok(Answer::default())
}
