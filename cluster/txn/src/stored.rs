//! Stored locks (`kv::stored_lock`): which requests ask for them, and why their holder never commits after it has lost one.
//!
//! A rival gets a stored lock only after it has aborted the holder's record in that domicile, which it may do once the heartbeats
//! have expired. All that the rival reads from then on lies above that time. So each way to commit excludes it:
//!
//! ```text
//! nothing written    the records are known to be alive at the end
//! one batch          the commit lies below the earliest expiry
//! two phases         the record of each such domicile takes part in the decision
//! ```

use crate::{TxnError, coordinator::Coordinator, state::State, upgrades::weaken, weak::Basis};
use kv::{
    BatchReply, DomicileId, Header, Key, Reply, Request, Span, Timestamp, key, mvcc::LockStrength,
    reply::ReplyUnion, stored_lock::Deferral, transaction::HEARTBEAT_EXPIRY_MS,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// A statement that has so many locks keeps further ones in memory, where the commit proves them.
const STATEMENT_LOCKS_MAX: usize = 10_000;
/// Locks of one transaction that wait to be stored. Further ones are stored at once.
pub(crate) const DEFERRED_LOCKS_MAX: usize = 256;

/// A lock that waits to be stored: see `store_later`.
#[derive(Clone, Copy)]
pub(crate) struct DeferredLock {
    pub strength: LockStrength,
    /// Of its first grant. A later one may follow a loss.
    pub deferral: Deferral,
}

/// What a coordinator knows of its stored locks.
#[derive(Default)]
pub(crate) struct Stored {
    /// See `Transaction::store_locks`.
    pub is_wanted: bool,
    /// See `Transaction::allow_held_scans`.
    pub may_hold_scans: bool,
    /// Rollbacks to savepoints so far.
    pub rollbacks: u32,
    /// The locks of the running statement.
    pub of_statement: usize,
    /// See `Transaction::store_locks_later`.
    pub may_defer: bool,
    /// See `Transaction::keep_short_locks_in_memory`.
    pub may_stay_in_memory: bool,
    /// A rollback to a savepoint has sent a release. A late copy of it would end any lock in memory, so no further lock is deferred.
    has_unlocked: bool,
    pub deferred: BTreeMap<Key, DeferredLock>,
    /// Held while deferred locks are stored. Made with the first of them.
    pub storing: Option<Arc<tokio::sync::Mutex<()>>>,
    /// A rival may have had a deferred lock.
    pub has_lost_one: bool,
    /// The commit has taken the deferred locks over from the reminders.
    pub is_committing: bool,
    /// The commit leaves locks in memory whose rows it does not write. See `Header::commits_at_present`.
    pub commits_at_present: bool,
}

impl Stored {
    /// For `Header::lock_generation`.
    pub fn generation(&self) -> u32 {
        self.rollbacks.saturating_add(1)
    }

    /// Forgets the deferred locks that a rollback to a savepoint frees, and lowers those that it weakens.
    pub fn give_up(&mut self, freed: &[Span], weakened: &[(Span, LockStrength)]) {
        self.has_unlocked = true;
        self.deferred.retain(|key, _| !freed.iter().any(|span| span.contains(key)));
        self.deferred.iter_mut().for_each(|(key, lock)| weaken(key, &mut lock.strength, weakened));
    }

    /// Notes the locks that a request has got in memory. Returns whether it has certainly stored none.
    fn note_reply(&mut self, request: &Request, union: &ReplyUnion) -> bool {
        match (request, &union.reply) {
            (_, Some(Reply::Get(got))) => {
                let Some(deferral) = got.deferral else { return false };
                match request {
                    _ if got.skipped || !request.is_write() => {}
                    // FOR KEY SHARE keeps nobody from inserting the key, so storing it could only meet that intent and fail.
                    Request::Get(get) if get.lock() == LockStrength::KeyShare && got.value.is_none() => {}
                    Request::Get(get) => self.defer(get.key.clone(), get.lock(), deferral),
                    Request::Presence(asked) if got.value.is_some() => {
                        self.defer(asked.key.clone(), LockStrength::KeyShare, deferral)
                    }
                    _ => {}
                }
                true
            }
            (Request::Scan(scan), Some(Reply::Scan(page))) => {
                for part in page.deferrals.iter().filter(|_| request.is_write()) {
                    for row in page.rows.iter().filter(|row| part.span.contains(&row.key)) {
                        // The key may be a slice of the whole page.
                        self.defer(Key::copy_from_slice(&row.key), scan.lock(), part.deferral);
                    }
                }
                page.deferrals.iter().any(|part| part.span.contains_span(&scan.span))
            }
            _ => false,
        }
    }

    fn defer(&mut self, key: Key, strength: LockStrength, deferral: Deferral) {
        self.storing.get_or_insert_default();
        let lock = self.deferred.entry(key).or_insert(DeferredLock { strength, deferral });
        lock.strength = lock.strength.strongest(strength);
    }
}

impl State {
    /// The `Header::lock_generation` of a batch of reads. Notes where it may store locks.
    pub fn store_locks_of(&mut self, requests: &[Request], basis: Basis) -> u32 {
        let is_due = self.stored.is_wanted && self.stored.of_statement < STATEMENT_LOCKS_MAX;
        if !is_due || basis == Basis::Serial || !requests.iter().any(Request::is_write) {
            return 0;
        }

        for request in requests.iter().filter(|request| request.is_write()) {
            self.footprint.with_stored_locks.extend(key::domicile_of(&request.span().start).ok());
            if let Request::LockRows(rows) = request {
                self.stored.of_statement += rows.keys.len();
            }
        }
        self.footprint.storing_batches += 1;
        self.stored.generation()
    }

    /// Says in the header of a batch which of the locks that it would store may stay in memory.
    pub fn allow_deferral(&self, header: &mut Header, requests: &[Request]) {
        let stored = &self.stored;
        let room = DEFERRED_LOCKS_MAX.saturating_sub(stored.deferred.len());
        header.may_defer_locks = header.lock_generation != 0
            && stored.may_defer
            && !(stored.is_committing || stored.has_unlocked)
            && (stored.may_stay_in_memory || self.footprint.layers.is_none())
            && requests.len() <= room;

        // A transaction with intents stores all its locks anyway, and its scans do that without another call.
        if header.may_defer_locks && stored.may_stay_in_memory && !self.footprint.has_intents() {
            header.deferred_rows_max = room as u32;
        }
    }

    /// Notes the locks that ranges have granted without storing them.
    pub fn note_deferrals(&mut self, requests: &[Request], reply: &BatchReply) {
        let mut has_stored_none = !reply.replies.is_empty();
        for (request, union) in requests.iter().zip(&reply.replies) {
            has_stored_none &= self.stored.note_reply(request, union);
        }
        if has_stored_none {
            // The transaction may have ended meanwhile, which resets its footprint.
            self.footprint.storing_batches = self.footprint.storing_batches.saturating_sub(1);
        }
    }

    /// Notes the locks that a batch with this `Header::lock_generation` has got.
    pub fn note_granted(&mut self, locks: Vec<(Key, LockStrength)>, generation: u32) {
        match generation {
            0 => self.footprint.granted(locks),
            _ => self.stored.of_statement += locks.len(),
        }
    }
}

impl Coordinator {
    /// Makes sure that the transaction has its stored locks now. Returns the time before which it cannot lose them; `None`: it
    /// has none.
    pub async fn confirm_stored_locks(self: &Arc<Self>) -> Result<Option<Timestamp>, TxnError> {
        let domiciles: BTreeSet<DomicileId> = self.state.lock().footprint.with_stored_locks.clone();
        if domiciles.is_empty() {
            return Ok(None);
        }
        self.confirm_alive(|| domiciles.iter().map(|id| key::domicile_span(*id).start).collect()).await?;

        let state = self.state.lock();
        let heard = domiciles.iter().map(|id| state.heard.get(id).copied().unwrap_or(self.start_ts));
        Ok(heard.min().map(|at| at.add_ns(HEARTBEAT_EXPIRY_MS * 1_000_000)))
    }
}
