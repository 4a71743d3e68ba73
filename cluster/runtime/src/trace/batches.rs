//! The two spans of a batch, at its sender and at the cell. They name its range and its kinds of requests, and no key.

use super::current::Parent;
use super::record::{ErrorType, Kind};
use super::span::{REQUESTS_MAX, Span, follow};
use kv::{BatchRequest, KvError, Request, StoreId, error::ErrorKind};
use std::sync::atomic::Ordering;

/// Begins the span of a batch that is about to go to `store`, and names it in the batch's header.
#[inline]
pub fn send(store: StoreId, batch: &mut BatchRequest) -> Span {
    let current = Parent::current();
    if current.0.as_ref().is_none_or(|node| node.requests.fetch_add(1, Ordering::Relaxed) >= REQUESTS_MAX) {
        return Span::default();
    }

    let span = describe(current.child("send").of_kind(Kind::Client), "send", store, batch);
    batch.header.trace = span.as_parent().to_message();
    span
}

/// Begins the span of a batch that has come to `store`, if its sender records one.
#[inline]
pub fn serve(store: StoreId, batch: &BatchRequest) -> Span {
    let span = follow("serve", batch.header.trace.as_deref());
    if span.is_recorded() { describe(span.of_kind(Kind::Server), "serve", store, batch) } else { span }
}

#[cold]
fn describe(span: Span, verb: &str, store: StoreId, batch: &BatchRequest) -> Span {
    let mut names = Vec::new();
    for name in batch.iter().map(name_of) {
        if !names.contains(&name) {
            names.push(name);
        }
    }

    // A batch without a range goes to a cell that routes it.
    let span = match batch.header.range_id {
        0 => span,
        range_id => span.with("meridian.range.id", range_id),
    };
    span.named(format!("{verb} {}", names.first().copied().unwrap_or("Other")))
        .with("meridian.store.id", store.0)
        .with("meridian.batch.size", batch.requests.len() as u64)
        .with_text("meridian.batch.requests", || names.join(","))
}

/// Those that statements and jobs send have names.
fn name_of(request: &Request) -> &'static str {
    match request {
        Request::Get(_) => "Get",
        Request::Scan(_) => "Scan",
        Request::Changes(_) => "Changes",
        Request::Presence(_) => "Presence",
        Request::Put(_) => "Put",
        Request::Delete(_) => "Delete",
        Request::ConditionalPut(_) => "ConditionalPut",
        Request::Increment(_) => "Increment",
        Request::Draw(_) => "Draw",
        Request::Update(_) => "Update",
        Request::WriteBlock(_) => "WriteBlock",
        Request::LockRows(_) => "LockRows",
        Request::Ingest(_) => "Ingest",
        Request::Refresh(_) => "Refresh",
        Request::Stage(_) => "Stage",
        Request::Conclude(_) => "Conclude",
        Request::EndTxn(_) => "EndTxn",
        Request::HeartbeatTxn(_) => "HeartbeatTxn",
        Request::PushTxn(_) => "PushTxn",
        Request::RegisterWait(_) => "RegisterWait",
        Request::ResolveIntent(_) => "ResolveIntent",
        Request::LookupRange(_) => "LookupRange",
        Request::RangeInfo(_) => "RangeInfo",
        Request::AdminSplit(_) => "AdminSplit",
        Request::Task(_) => "Task",
        _ => "Other",
    }
}

impl ErrorType for KvError {
    fn error_type(&self) -> &'static str {
        match (self, self.kind()) {
            (KvError::NotLeaseholder(_), _) => "not_leaseholder",
            (KvError::WriteTooOld(_), _) => "write_too_old",
            (KvError::UncertainRead(_), _) => "uncertain_read",
            (KvError::LockConflict(_), _) => "lock_conflict",
            (KvError::ConditionFailed(_), _) => "condition_failed",
            (KvError::Deadlock(_), _) => "deadlock",
            (KvError::Overloaded(_), _) => "overloaded",
            (KvError::DeadlineExceeded(_), _) => "deadline_exceeded",
            (_, ErrorKind::Reroute) => "reroute",
            (_, ErrorKind::Retry) => "unavailable",
            (_, ErrorKind::RestartTxn) => "restart",
            (_, ErrorKind::AbortTxn) => "aborted",
            (_, ErrorKind::Reject) => "rejected",
            (_, ErrorKind::Ambiguous) => "ambiguous",
            (_, ErrorKind::Corrupt) => "corrupt",
            (_, ErrorKind::Bug) => "bug",
        }
    }
}
