//! Locks of different strengths in one request, and locking reads that need none.

use crate::{
    TxnError,
    coordinator::Coordinator,
    locked_row::LockedRow,
    read::{BatchLimits, READS_MAX},
    state::State,
    view::{Owner, View},
    weak::Basis,
};
use kv::{
    BatchRequest, Bytes, Key, KvError, Reply, Request, Span, key,
    mvcc::LockStrength,
    reply::GetReply,
    request::{Get, LockRows, Scan, WaitPolicy},
};
use std::sync::Arc;

/// Fewer rows are locked one by one, so that a new leaseholder hears of their locks.
pub(crate) const UNCHANGED_ROWS_MIN: usize = 64;

/// About as many pages as a range remembers the locks of.
const PAGES_AHEAD_MAX: usize = 500;

/// A lock on one key, which may be absent, or on the rows of a span.
#[derive(Clone, Debug)]
pub struct LockRequest {
    pub span: Span,
    /// With `None` the key is only read, at the timestamp to which the locks have moved the transaction.
    pub strength: LockStrength,
    /// The span counts as read, so the commit fails if the lock was lost and somebody has written there. Without this the caller
    /// needs a condition of its own.
    pub is_read: bool,
}

impl State {
    /// Whether a read may use `locked_row`. Cursors, routines and checks read at other times, and own intents may have replaced the value.
    fn shares_locked_row(&self, view: View) -> bool {
        let is_of_query = match view.basis {
            Basis::Serial => self.weak.is_none(),
            Basis::Snapshot(_) => true,
            Basis::Check | Basis::Search => false,
        };
        is_of_query
            && !matches!(view.owner, Owner::Copy)
            && view.is_of_current_statement(self)
            && !self.nesting.is_nested()
            && !self.footprint.has_intents()
    }

    /// Only a transaction with explicit locks awaits their release. Any other has its locked rows in the buffer.
    pub fn remember_locked_row(&mut self, key: &Key, value: &Bytes, strength: LockStrength, view: View) {
        if self.release.is_awaited && self.shares_locked_row(view) {
            let (key, value) = (key.clone(), value.clone());
            self.locked_row = Some(LockedRow { key, value, strength, statement: self.statement });
        }
    }

    /// Answers a locking read of the row that an earlier statement has locked, unless the transaction has written it since.
    pub fn value_of_locked_row(&self, keys: &[Key], strength: LockStrength, view: View) -> Option<Bytes> {
        let row = self.locked_row.as_ref().filter(|row| row.answers(keys, strength, self.statement))?;
        let is_current = self.shares_locked_row(view) && self.buffer.value_at(&row.key, u32::MAX).is_none();
        is_current.then(|| row.value.clone())
    }
}

impl Coordinator {
    pub async fn lock_all(
        self: &Arc<Self>,
        mut locks: Vec<LockRequest>,
        wait: WaitPolicy,
        view: View,
    ) -> Result<Vec<GetReply>, TxnError> {
        locks.sort_by_key(|lock| !lock.is_read);

        let mut found = Vec::new();
        for lot in locks.chunks(READS_MAX) {
            let requests = lot.iter().map(|lock| self.request_for(lock)).collect();
            let untracked = lot.iter().filter(|lock| !lock.is_read).count();
            let limits = BatchLimits { untracked, ..BatchLimits::default() };
            let replies = self.read(requests, limits, true, wait, view).await?.replies;

            found.extend(replies.into_iter().filter_map(|r| match r.reply {
                Some(Reply::Get(got)) => Some(got),
                _ => None,
            }));
        }
        Ok(found)
    }

    pub async fn lock_unchanged(
        self: &Arc<Self>,
        mut keys: Vec<Key>,
        strength: LockStrength,
        view: View,
    ) -> Result<bool, TxnError> {
        if keys.len() < UNCHANGED_ROWS_MIN || !self.allows_fast_writes() {
            return Ok(false);
        }
        keys.sort_unstable();
        keys.dedup();
        // These locks count as no read of their own, so the statement's reads must cover the whole rows.
        view.read_set(&mut self.state.lock()).widen();

        let lock = self.state.lock().strength(strength) as i32;
        let of_domicile = |keys: &[Key]| {
            let span = Span::new(Key::copy_from_slice(&keys[0]), key::next(&keys[keys.len() - 1]));
            Request::LockRows(LockRows { span, keys: keys.to_vec(), lock })
        };
        let requests: Vec<_> =
            keys.chunk_by(|a, b| key::domicile_of(a) == key::domicile_of(b)).map(of_domicile).collect();

        let limits = BatchLimits { untracked: requests.len(), ..BatchLimits::default() };
        let replies = self.read(requests, limits, true, WaitPolicy::Block, view).await?.replies;
        let counts =
            replies.iter().map(|r| if let Some(Reply::Done(done)) = &r.reply { done.count } else { 0 });
        Ok(counts.sum::<u64>() == keys.len() as u64)
    }

    pub async fn lock_ahead(
        self: &Arc<Self>,
        span: Span,
        strength: LockStrength,
        page_rows: u64,
    ) -> Result<(), TxnError> {
        self.state.lock().footprint.lock_rows(span.clone(), strength, None);
        let mut rest = Some(span);
        for _ in 0..PAGES_AHEAD_MAX {
            let Some(span) = rest else { break };
            let now = self.services.clock.now().to_timestamp();
            let mut header = {
                let state = self.state.lock();
                state.usable()?;
                self.header(&state, state.sequences.read_at(), WaitPolicy::Block)?
            };
            // Nobody looks at the rows, so a range may read them at any time. The transaction does not learn at which.
            (header.keys_max, header.without_values, header.can_forward_read_ts) = (page_rows, true, true);
            if let Some(txn) = &mut header.txn {
                txn.write_ts.forward(now);
                txn.read_ts = txn.write_ts;
            }

            let scan = self.request_for(&LockRequest { span: span.clone(), strength, is_read: false });
            rest = match self.services.sender.send(BatchRequest::new(header, [scan])).await {
                Ok(mut reply) => match reply.replies.pop().and_then(|r| r.reply) {
                    Some(Reply::Scan(page)) => page.resume,
                    _ => None,
                },
                // A scan over several ranges is not moved. It has taken its locks, so the next one passes.
                Err(KvError::WriteTooOld(newer)) => {
                    self.services.clock.reach(newer.actual.next()).await;
                    Some(span)
                }
                Err(error) => {
                    self.undecided(&error);
                    return Err(error.into());
                }
            };
        }
        Ok(())
    }

    fn request_for(&self, wanted: &LockRequest) -> Request {
        let (span, lock) = (wanted.span.clone(), self.state.lock().strength(wanted.strength) as i32);
        if span.is_point() {
            Request::Get(Get { key: span.start, lock })
        } else {
            Request::Scan(Scan { span, reverse: false, lock })
        }
    }
}
