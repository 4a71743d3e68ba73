//! Answers `meridian cell compare`: lists the ranges, and has their leaders compare the replicas.
//!
//! Each call lists the ranges anew and works for a limited time, so the tool can show its progress and also meets the ranges that splits
//! have made meanwhile.

use crate::view::{NEVER, View};
use cell::node::Cell;
use futures::{StreamExt, stream::FuturesUnordered};
use kv::RangeDescriptor;
use proto::{admin::AdminError, wire};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;
use txn::Db;

const RANGES_AT_ONCE: usize = 4;
/// A call begins no further range after this time, or after so many ranges.
const CALL_TIME: Duration = Duration::from_secs(10);
const CALL_RANGES_MAX: usize = 4_096;

pub(crate) async fn compare(
    db: &Db,
    cell: &Cell,
    request: wire::CompareRequest,
) -> Result<wire::CompareReply, AdminError> {
    if !cell.may_verify_replicas() {
        let text =
            "replicas can be compared once the upgrade to 0.10 is finished: run `meridian upgrade finish`";
        return Err(AdminError::Refused(text.into()));
    }
    let mut done: BTreeSet<u64> = request.done_range_ids.into_iter().collect();
    let open = |view: &View, done: &BTreeSet<u64>| -> Vec<RangeDescriptor> {
        let is_open = |id: u64| request.range_id.is_none_or(|only| only == id) && !done.contains(&id);
        view.ranges.iter().filter(|range| is_open(range.range_id)).cloned().collect()
    };

    let before = open(&View::read(db, None, NEVER).await?, &done);
    let mut ranges = compare_some(cell, &before).await;

    // A range that could not be found may have been merged or removed meanwhile.
    let view = View::read(db, None, NEVER).await?;
    let present: BTreeSet<u64> = view.ranges.iter().map(|range| range.range_id).collect();
    ranges.retain(|result| result.groups.len() > 1 || present.contains(&result.range_id));
    done.extend(ranges.iter().map(|result| result.range_id));

    let silent = view.unknown_spans().filter(|_| request.range_id.is_none());
    let silent_domiciles = silent.map(|(domicile, _)| domicile.name.clone()).collect();
    Ok(wire::CompareReply { ranges, ranges_left: open(&view, &done).len() as u64, silent_domiciles })
}

async fn compare_some(cell: &Cell, ranges: &[RangeDescriptor]) -> Vec<wire::RangeComparison> {
    let (began, mut running, mut results) = (Instant::now(), FuturesUnordered::new(), Vec::new());
    for range in ranges.iter().take(CALL_RANGES_MAX) {
        running.push(cell.compare_replicas(range));
        if running.len() == RANGES_AT_ONCE {
            results.extend(running.next().await);
        }
        if began.elapsed() >= CALL_TIME {
            break;
        }
    }
    results.extend(running.collect::<Vec<_>>().await);
    results
}
