//! Detects a source that was restored from a cold copy or a disk snapshot.
//!
//! Such a source keeps its identifier and timeline, and writes other changes at positions that the subscription has passed. Its slot
//! is then behind the position, but so is that of a source which has merely restarted. Only the log tells them apart, so the worker
//! reads the end of it again. The last transaction must return with its position and time, and no other may follow it below the position.

use super::context::Context;
use super::feed::{Feed, RESTORED};
use super::publisher::Publisher;
use super::table::mismatch;
use crate::pgoutput::{Frame, Lsn, Message};
use crate::subscription::source::IS_MERIDIAN;
use crate::subscription::state::Segment;
use tables::error::SqlResult;

/// How the source's log compares with a segment.
enum Outcome {
    Equal,
    /// The segment's transaction has not returned.
    Missing,
    /// A transaction commits at this position, and has never been read.
    Unread(Lsn),
}

/// Connects to a source whose slot and log continue at the stored position.
///
/// # Errors
/// 55000: they do not.
pub async fn connect_checked(cx: &Context) -> SqlResult<Publisher> {
    let mut publisher = Publisher::connect(cx).await?;
    let mut confirmed = publisher.check_slot(cx).await?;
    let state = cx.state().await?;
    // Meridian's positions are times, which a restore does not use again.
    if confirmed >= state.position || publisher.row(IS_MERIDIAN).await?.is_true(0) {
        return Ok(publisher);
    }

    for (index, segment) in state.tail.iter().enumerate() {
        let start = Lsn(segment.start);
        let end = state.tail.get(index + 1).map_or(state.position, |next| Lsn(next.start));
        if end <= confirmed.max(start) {
            continue;
        }
        let outcome = Box::pin(compare(cx, publisher, segment, confirmed, end)).await?;

        // The stream omits what is below the slot, which an earlier worker's last message may have moved meanwhile.
        publisher = Publisher::connect(cx).await?;
        confirmed = publisher.check_slot(cx).await?;
        let evidence = match outcome {
            Outcome::Missing if confirmed <= start => format!("it lacks the applied transaction at {start}"),
            Outcome::Unread(commit) => format!("its transaction at {commit} has never arrived"),
            Outcome::Equal | Outcome::Missing => continue,
        };
        let text = format!("the source's log has been rewritten below {}: {evidence}", state.position);
        return Err(mismatch(text, RESTORED));
    }
    Ok(publisher)
}

/// Reads the segment again. If it is equal, the slot moves from `confirmed` to `end`.
async fn compare(
    cx: &Context,
    publisher: Publisher,
    segment: &Segment,
    confirmed: Lsn,
    end: Lsn,
) -> SqlResult<Outcome> {
    let start = Lsn(segment.start);
    let mut feed = Feed::open_at(cx, publisher, &segment.publications, start, end).await?;
    let mut awaited = segment.commit_micros.filter(|_| confirmed <= start);
    loop {
        match feed.receive(None).await {
            Ok(Some(Frame::Data { data, .. })) => match Message::decode(data)? {
                Message::Begin { commit, .. } if commit >= end => break,
                Message::Begin { commit, commit_micros, .. }
                    if commit == start && awaited == Some(commit_micros) =>
                {
                    awaited = None;
                }
                Message::Begin { commit, .. } => return Ok(Outcome::Unread(commit)),
                _ => {}
            },
            Ok(Some(Frame::Keepalive { end: sent, .. })) if sent >= end => break,
            Ok(_) => {}
            Err(error) if error.is_transient() || awaited.is_some() => return Err(error),
            // The segment was decoded once, so the cause is beyond it: one of its publications may have been dropped there.
            Err(_) => return Ok(Outcome::Equal),
        }
    }

    if awaited.is_some() {
        return Ok(Outcome::Missing);
    }
    // This only spares the next connection the comparison, so the stream may have ended.
    feed.confirm(end).await.ok();
    Ok(Outcome::Equal)
}
