//! The leaseholder's assertion on timestamps, made before a write is proposed and again after it was applied.

use super::RangeReplica;
use kv::{Lease, Timestamp};

/// Checks that rows written `at` lie above the closed timestamp, up to which followers serve reads without them. The caller must
/// still hold the write's place in the tracker. `None`: the batch writes no rows.
pub(super) fn above_closed(
    replica: &dyn RangeReplica,
    lease: &Lease,
    at: Option<Timestamp>,
) -> Result<(), String> {
    let Some(at) = at else { return Ok(()) };
    let closed = replica.closed();
    // A later leaseholder may close anything: its lease is applied after this write or instead of it.
    if at <= closed && replica.check_lease(Timestamp::ZERO).is_ok_and(|now| now.sequence == lease.sequence) {
        return Err(format!("rows are written at {at}, and {closed} is closed"));
    }
    Ok(())
}
