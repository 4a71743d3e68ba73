//! Proves at the commit what a weakly isolated transaction depends on.
//!
//! ```text
//! a few locked rows                    deferred reads, which the commit carries: if it writes them all, or all is in one range
//! little else                          proved up to the read timestamp, and ordinary reads from there on
//! much, or searches with a recheck     the writes become intents; what these do not keep is proved before each decision
//! ```

use super::{
    Basis,
    proofs::{Kind, Proofs, groups, overlapping},
};
use crate::{
    Transaction, TxnError,
    coordinator::Coordinator,
    counts::FlushCause,
    lock::UNCHANGED_ROWS_MIN,
    read::READS_MAX,
    refresh::REFRESH_SPANS_MAX,
    state::{DeferredRead, READ_SPANS_BYTES_MAX, State},
    stored::DEFERRED_LOCKS_MAX,
};
use kv::{
    Key, KvError, Reply, Request, Span, Timestamp,
    error::{ErrorKind, TxnRetry},
    key,
    mvcc::LockStrength,
    request::{LockRows, Refresh, WaitPolicy},
};
use std::sync::Arc;

/// Proofs of at most so many bytes become ordinary reads, which must not be condensed then.
const ADOPTED_BYTES_MAX: usize = READ_SPANS_BYTES_MAX / 2;
/// How often the proofs follow a commit timestamp that moves meanwhile.
const ROUNDS_MAX: usize = 20;
/// Tells the client how locks get lost. The coordinator cannot tell which way it was, since transactions share a range's limits.
const LOST_LOCK_ADVICE: &str = "row locks can be lost in a failover, and beyond about 500,000 in one range (100,000 if found by key) \
    or some millions in one transaction; lock fewer rows at a time, or run LOCK TABLE ... IN EXCLUSIVE MODE first";

impl State {
    pub(super) fn proofs(&mut self) -> &mut Proofs {
        &mut self.weak.as_mut().expect("only a weak transaction has proofs").proofs
    }

    /// Makes ordinary reads of proofs that hold up to the read timestamp.
    fn adopt_proofs(&mut self) {
        let proofs = std::mem::take(self.proofs());
        for proof in proofs.of_keys().chain(KINDS.iter().flat_map(|kind| proofs.of_spans(*kind))) {
            let reads = if proof.presence_only { &mut self.presences } else { self.reads.widen() };
            reads.insert(proof.span);
        }
    }
}

const KINDS: [Kind; 3] = [Kind::Value, Kind::Presence, Kind::Search];

impl super::WeakState {
    pub(crate) fn has_proofs(&self) -> bool {
        !self.proofs.is_empty()
    }

    pub(crate) fn all_proofs(&self) -> Vec<Refresh> {
        self.proofs
            .of_keys()
            .chain(self.proofs.of_blocks())
            .chain(KINDS.iter().flat_map(|kind| self.proofs.of_spans(*kind)))
            .collect()
    }
}

impl Coordinator {
    /// Comes before any way to commit. Afterwards the transaction has no proofs left, or only intents and `prove_before_decision`.
    pub(crate) async fn prepare_weak_commit(self: &Arc<Self>) -> Result<(), TxnError> {
        let (are_few, has_writes) = {
            let state = &mut *self.state.lock();
            let Some(weak) = &mut state.weak else { return Ok(()) };
            weak.looked.clear();
            weak.is_committing = true;
            if weak.proofs.has_lost_lock() {
                return Err(failure(
                    state.read_ts,
                    &format!(
                        "another transaction has taken a lock that this one had lost: {LOST_LOCK_ADVICE}"
                    ),
                ));
            }
            if weak.proofs.is_empty() && !state.tasks.have_read() {
                return Ok(());
            }
            (
                weak.proofs.fit_into(ADOPTED_BYTES_MAX),
                !state.buffer.is_empty() || state.footprint.has_intents(),
            )
        };
        if !are_few {
            return if has_writes { self.settle_written().await } else { self.prove_before_decision().await };
        }

        self.refresh_to_write_ts().await?;
        if self.allows_fast_writes() && self.defer_proofs() {
            return Ok(());
        }
        let at = self.state.lock().read_ts;
        self.prove(at).await?;
        self.state.lock().adopt_proofs();
        Ok(())
    }

    /// Makes deferred reads of all proofs, if the buffered writes can carry them; says whether it did.
    fn defer_proofs(&self) -> bool {
        let state = &mut *self.state.lock();
        let room = DEFERRED_LOCKS_MAX.saturating_sub(state.deferred.len());
        let proofs = state.proofs();
        let defer = |proof: Refresh| DeferredRead {
            key: proof.span.start,
            at: proof.from,
            presence_only: proof.presence_only,
        };
        let mut reads: Vec<DeferredRead> = proofs.of_keys().take(room + 1).map(defer).collect();
        let has_spans = KINDS.iter().any(|kind| proofs.of_spans(*kind).next().is_some());

        let is_deferred = |read: &DeferredRead| state.deferred.iter().any(|earlier| earlier.key == read.key);
        if has_spans || reads.len() > room || reads.iter().any(is_deferred) || !self.can_carry(state, &reads)
        {
            return false;
        }

        state.deferred.append(&mut reads);
        *state.proofs() = Proofs::default();
        true
    }

    /// Any commit proves the rows that it writes. A one-phase commit can prove the other rows of its range too.
    fn can_carry(&self, state: &State, reads: &[DeferredRead]) -> bool {
        let is_written =
            |read: &DeferredRead| !read.presence_only && state.buffer.value_at(&read.key, u32::MAX).is_some();
        if reads.iter().all(is_written) {
            return true;
        }

        let written = state.buffer.row_keys();
        state.stored.may_stay_in_memory
            && !(state.buffer.is_empty() || state.buffer.is_packed() || state.footprint.has_intents())
            && self.are_in_one_range(written.chain(reads.iter().map(|read| &read.key)))
    }

    /// Lays the intents. Many rows that were read together are then proved by one pass, and for good: the intents keep them.
    async fn settle_written(self: &Arc<Self>) -> Result<(), TxnError> {
        self.flush(FlushCause::Commit).await?;
        let written = {
            let mut state = self.state.lock();
            let ignored = state.sequences.ignored().to_vec();
            state.proofs().written(&ignored)
        };

        for ((_, read_at), keys) in written {
            for keys in keys.chunks(READS_MAX) {
                if keys.len() >= UNCHANGED_ROWS_MIN
                    && self.allows_fast_writes()
                    && self.are_newest(keys, read_at).await?
                {
                    self.state.lock().proofs().settle(keys);
                }
            }
        }
        Ok(())
    }

    /// Whether sorted keys of one domicile certainly have no version above `at`.
    async fn are_newest(&self, keys: &[Key], at: Timestamp) -> Result<bool, TxnError> {
        let span = Span::new(keys[0].clone(), key::next(&keys[keys.len() - 1]));
        let mut header = {
            let state = &mut *self.state.lock();
            state.usable()?;
            state.footprint.lock(span.clone(), false);
            self.header(state, state.sequences.last(), WaitPolicy::Block)?
        };
        if let Some(txn) = &mut header.txn {
            txn.read_ts = at;
        }

        let rows = LockRows { span, keys: keys.to_vec(), lock: LockStrength::NoKeyUpdate as i32 };
        let reply = self.send_beside(header, vec![Request::LockRows(rows)]).await?;
        let answer = reply.replies.first().and_then(|union| union.reply.as_ref());
        Ok(matches!(answer, Some(Reply::Done(done)) if done.count == keys.len() as u64))
    }

    /// Moves the read timestamp up to the write timestamp, and proves everything there.
    pub(crate) async fn prove_before_decision(self: &Arc<Self>) -> Result<(), TxnError> {
        for _ in 0..ROUNDS_MAX {
            self.refresh_to_write_ts().await?;
            let at = self.state.lock().read_ts;
            self.prove(at).await?;

            // A recheck may have met a newer version.
            if self.state.lock().read_ts == at {
                return Ok(());
            }
        }
        Err(self.too_many_refreshes())
    }

    async fn prove(self: &Arc<Self>, at: Timestamp) -> Result<(), TxnError> {
        if !self.are_locked_reads_unchanged(self, at).await? {
            return Err(failure(
                at,
                &format!("a row has changed whose lock the transaction has lost: {LOST_LOCK_ADVICE}"),
            ));
        }

        let (has_known_changes, searched) = {
            let mut state = self.state.lock();
            let has_remote_changes = std::mem::take(&mut state.tasks.needs_recheck);
            let proofs = state.proofs();
            let has_earlier_changes = std::mem::take(&mut proofs.has_changed_searches);
            (has_remote_changes || has_earlier_changes, proofs.of_spans(Kind::Search).collect::<Vec<_>>())
        };
        let needs_recheck = has_known_changes || !self.are_unchanged(&searched, at).await?;
        if needs_recheck && !self.recheck().await {
            return Err(failure(
                at,
                "another transaction may have written a row that a constraint forbids beside those of this one",
            ));
        }
        self.state.lock().proofs().proved_at.forward(at);
        Ok(())
    }

    /// Whether all proofs except the searches hold at `at`. `reader` sends the requests.
    pub(super) async fn are_locked_reads_unchanged(
        &self,
        reader: &Coordinator,
        at: Timestamp,
    ) -> Result<bool, TxnError> {
        let (keys, spans) = {
            let mut state = self.state.lock();
            let proofs = state.proofs();
            let keys: Vec<_> = proofs.of_keys().filter(|key| key.from < at).collect();
            let spans: Vec<_> = proofs.of_spans(Kind::Value).chain(proofs.of_spans(Kind::Presence)).collect();
            (keys, spans)
        };

        Ok(reader.are_keys_unchanged(&keys, at).await?
            && self.are_packed_keys_unchanged(reader, at).await?
            && reader.are_unchanged(&spans, at).await?)
    }

    /// Tries many keys by spans first, which mostly hold.
    async fn are_keys_unchanged(&self, keys: &[Refresh], at: Timestamp) -> Result<bool, TxnError> {
        if keys.len() <= REFRESH_SPANS_MAX {
            return self.are_unchanged(keys, at).await;
        }

        let groups: Vec<_> = groups(keys).collect();
        for (all, group) in groups {
            if !(self.are_unchanged(&[all], at).await? || self.are_unchanged(group, at).await?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Unpacks one block at a time, and only if something has changed around its keys.
    async fn are_packed_keys_unchanged(&self, reader: &Coordinator, at: Timestamp) -> Result<bool, TxnError> {
        let blocks: Vec<Refresh> = self.state.lock().proofs().of_blocks().collect();
        for (all, numbers) in overlapping(blocks) {
            if reader.are_unchanged(&[all], at).await? {
                continue;
            }
            for number in numbers {
                let keys = self.state.lock().proofs().of_keys_in_block(number);
                if !reader.are_unchanged(&keys, at).await? {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    async fn recheck(self: &Arc<Self>) -> bool {
        let Some(rechecks) = self.complete_rechecks() else { return false };
        self.state.lock().sequences.step();

        for recheck in rechecks {
            let mut txn = Transaction::new(self.clone()).on(Basis::Check);
            txn.isolation = self.state.lock().isolation();
            if !recheck.holds(txn).await {
                return false;
            }
            self.state.lock().weak.iter_mut().for_each(|weak| weak.looked.clear());
        }
        true
    }

    /// Whether these reads are the same at `at`. If so, they stay so.
    pub(crate) async fn are_unchanged(&self, reads: &[Refresh], at: Timestamp) -> Result<bool, TxnError> {
        let behind: Vec<&Refresh> = reads.iter().filter(|read| read.from < at).collect();
        for lot in behind.chunks(REFRESH_SPANS_MAX) {
            let mut header = {
                let state = self.state.lock();
                state.usable()?;
                self.header(&state, 0, WaitPolicy::Block)?
            };
            if let Some(txn) = &mut header.txn {
                txn.read_ts = at;
                txn.write_ts.forward(at);
            }

            let requests = lot.iter().copied().cloned().map(Request::Refresh).collect();
            match self.refresh_lot(&header, requests).await {
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::RestartTxn => return Ok(false),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(true)
    }
}

fn failure(retry_at: Timestamp, reason: &str) -> TxnError {
    KvError::TxnRetry(TxnRetry::new(retry_at, reason)).into()
}
