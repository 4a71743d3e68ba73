//! Tells a coordinator which locks its one-phase commit has released, so that they need no clean-up call.
//!
//! The locks are released when the commit has been applied. A split before then would move some of them to another lock table, where
//! they would block others until their holder expires. The commit therefore takes a latch that makes such a split wait.

use crate::{concurrency::latches::Access, evaluate::end_txn::commit_of};
use kv::{BatchRequest, Reply, Span, key, reply::ReplyUnion};

/// The sorted spans in which a one-phase commit releases locks, besides the keys that it writes.
fn lock_spans(batch: &BatchRequest) -> &[Span] {
    match commit_of(batch) {
        Some(end) if end.one_phase => &end.lock_spans,
        _ => &[],
    }
}

/// A split latches everything from its key on, so one point behind the last lock is enough. No row has that key.
pub(super) fn latch_against_splits(batch: &BatchRequest) -> Option<(Span, Access)> {
    let last = lock_spans(batch).last()?;
    let behind = key::next(if last.is_point() { &last.start } else { &last.end });
    Some((Span::point(behind), Access::Read))
}

/// Adds to the reply of a one-phase commit the span that covers its locks within `range`.
pub(super) fn report_released(batch: &BatchRequest, range: &Span, replies: &mut [ReplyUnion]) {
    let Some(ReplyUnion { reply: Some(Reply::Txn(record)) }) = replies.last_mut() else { return };
    let mut released = lock_spans(batch).iter().filter(|span| range.contains_span(span));
    if let Some(first) = released.next() {
        let last = released.next_back().unwrap_or(first);
        record.lock_spans = vec![Span::new(first.start.clone(), last.end_key())];
    }
}
