//! Reads one lane: exactly at its leaseholder, or as a look that any replica answers in its sleep.

use crate::notifications::lane::{self, Lane, Stored};
use kv::changes::Changes;
use kv::{Bytes, Timestamp};
use prost::Message;
use std::time::Duration;
use txn::{ChangesAt, ChangesOptions, DATED_WITHIN_NS, Db, TxnError};

/// A read that has found so many bytes ends at an earlier time than it was asked to.
const READ_BYTES_MAX: usize = 4 << 20;
/// A quiet lane's position is moved up at this age, long before the versions above it can be collected.
const POSITION_AGE_NS_MAX: u64 = 300_000_000_000;

/// A notifier's intents live for milliseconds. It is pushed only after they are outdated, when it must write them anew anyway.
const OPTIONS: ChangesOptions = ChangesOptions {
    versions_max: 0,
    bytes_max: 1 << 20,
    timeout_ms: 5_000,
    is_background: false,
    ask_after: Duration::from_millis(200),
    push_after: Duration::from_nanos(DATED_WITHIN_NS),
};

/// Where a row stands in the order of delivery: its commit's timestamp, then its transaction and its number there.
pub type Place = (Timestamp, Bytes);

/// All rows that have committed in a lane after the reader's position, up to `resolved`.
pub struct Read {
    pub resolved: Timestamp,
    pub rows: Vec<(Place, Stored)>,
}

/// Reads from `from` towards `wanted`. No commit can land below what it has read.
pub async fn read(db: &Db, lane: Lane, from: Timestamp, wanted: Timestamp) -> Result<Read, TxnError> {
    // A listener that looks for what it was told of must read at or above that commit.
    db.clock().reach(wanted).await;
    let mut to = wanted.min(db.clock().now().to_timestamp()).max(from);

    let (mut rows, mut bytes) = (Vec::new(), 0);
    let mut unread = Some(lane.span(from.wall_ns.saturating_sub(DATED_WITHIN_NS)..to.wall_ns + 1));
    while let Some(span) = unread.filter(|_| to > from) {
        let ask = Changes { span, from, ..Default::default() };
        let page = db.changes(&ask, ChangesAt::Exactly(to), OPTIONS).await?;
        (to, unread) = (page.resolved, page.resume);

        // Deletions are those of the eraser, or of rows that were dated anew.
        for version in page.versions {
            let Some(value) = version.value else { continue };
            bytes += value.len();
            match (lane::split_key(&version.key), Stored::decode(value)) {
                (Some((_, rest)), Ok(row)) => rows.push(((version.at, rest), row)),
                _ => tracing::error!(?lane, at = %version.at, "a row of notifications is malformed"),
            }
        }

        // No commit lies below its date, so all before the next date are known.
        if let Some((date_ns, _)) = unread.as_ref().and_then(|span| lane::split_key(&span.start))
            && bytes >= READ_BYTES_MAX
            && date_ns > from.wall_ns + 1
        {
            (to, unread) = (to.min(Timestamp::new(date_ns, 0).prev()), None);
        }
    }

    rows.retain(|((at, _), _)| *at <= to);
    Ok(Read { resolved: to, rows })
}

/// What a look has found.
pub enum Look {
    /// Nothing, and that is final up to this time.
    Quiet(Timestamp),
    /// Something may have committed, so the lane's range is awake anyway.
    Written,
}

/// Finds out whether a lane may have rows above `from` of which this router was not told.
pub async fn look(db: &Db, lane: Lane, from: Timestamp) -> Result<Look, TxnError> {
    let now = db.clock().now().to_timestamp();
    let mut to = if from.add_ns(POSITION_AGE_NS_MAX) < now { now } else { from };

    let mut unread = Some(lane.span(from.wall_ns.saturating_sub(DATED_WITHIN_NS)..u64::MAX));
    while let Some(span) = unread {
        let ask = Changes { span, from, ..Default::default() };
        let page = db
            .changes(&ask, ChangesAt::Closed(to), ChangesOptions { is_background: true, ..OPTIONS })
            .await?;
        if !page.is_quiet {
            return Ok(Look::Written);
        }
        (to, unread) = (page.resolved, page.resume);
    }
    Ok(Look::Quiet(to))
}
