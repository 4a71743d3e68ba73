//! The coordinator's last steps: it locks and proves what the transaction has read, and hands it over.
//!
//! Once a span is locked, nobody else has an intent there or can lay one, and `write_ts` lies above its versions. A proof up to
//! `write_ts` then holds for ever.

use super::directory::{PREPARED_MAX, PreparedTxn, Progress};
use crate::{
    Db, Transaction, TxnError,
    coordinator::{Coordinator, REFRESHES_MAX},
    counts::FlushCause,
    heartbeat::lock_request,
    refresh::REFRESH_SPANS_MAX,
    state::{Phase, State},
    task::whole_indexes,
};
use futures::future::{BoxFuture, try_join_all};
use kv::{
    Bytes, DomicileId, Key, KvError, Request, Span, Timestamp, TxnStatus,
    error::{Message, TxnRetry},
    key,
    request::{Refresh, WaitPolicy},
    transaction::MISSING_PROVES_NS,
};
use std::{collections::BTreeSet, sync::Arc};

/// Why a transaction was not prepared.
#[derive(Debug, thiserror::Error)]
pub enum PrepareError {
    #[error("the name is in use")]
    NameInUse,
    #[error("{PREPARED_MAX} transactions are prepared")]
    TooMany,
    /// Its locks would stop the catalog or jobs.
    #[error("the transaction depends on rows of the system")]
    ReadsSystem,
    /// After `Ambiguous` it may be prepared all the same.
    #[error(transparent)]
    Txn(#[from] TxnError),
}

impl From<KvError> for PrepareError {
    fn from(error: KvError) -> PrepareError {
        PrepareError::Txn(error.into())
    }
}

/// A span, and whether only the presence of its keys was read.
type Read = (Span, bool);

/// Says whether a span of the system's own tables may stay locked for as long as a transaction is prepared.
pub type MayHold = fn(&Span) -> bool;

impl Transaction {
    /// Lets a serializable commit lock the spans that it has scanned, if refreshing them is slow. The transaction must write in the
    /// system domicile, so that these locks cannot move its deciding record. All cells must be of release 0.6 or later.
    pub fn allow_held_scans(&self) {
        self.inner.state.lock().stored.may_hold_scans = true;
    }

    /// The first step to a prepared transaction, which may wait for locks and may be dropped. Only `enter` or `rollback` may follow.
    /// All cells must be of release 0.6 or later.
    ///
    /// # Errors
    /// As `commit`, and see [`PrepareError`].
    pub fn hold_for<'a>(
        &'a self,
        name: &'a str,
        may_hold: MayHold,
    ) -> BoxFuture<'a, Result<(), PrepareError>> {
        Box::pin(async move {
            self.inner.db().check_room_for(name).await?;
            self.inner.hold(may_hold).await
        })
    }

    /// After `hold_for`: writes the entry below the limit of `set_commit_below`. The commit may lie above it. Only `prepare` or
    /// `rollback` may follow, and it must not be dropped.
    ///
    /// # Errors
    /// The transaction is rolled back.
    pub fn enter<'a>(&'a self, name: &'a str, details: Bytes) -> BoxFuture<'a, Result<(), PrepareError>> {
        Box::pin(async move {
            let entered = self.inner.add_to_directory(name, details).await;
            if entered.is_err() {
                self.rollback().await;
            }
            entered
        })
    }

    /// After `enter`: ends this handle's part, whatever the outcome. It must not be dropped.
    ///
    /// # Errors
    /// The transaction is rolled back; after `Ambiguous` only if its record can be reached.
    pub fn prepare(&self) -> BoxFuture<'_, Result<(), PrepareError>> {
        Box::pin(async move {
            let prepared = self.inner.prepare().await;
            if prepared.is_err() {
                self.rollback().await;
            }
            prepared
        })
    }
}

impl Db {
    async fn check_room_for(&self, name: &str) -> Result<(), PrepareError> {
        let entries = self.prepared_txns().await?;
        if let Some(namesake) = entries.iter().find(|entry| entry.name == name)
            && self.progress(namesake).await? != Progress::Ended
        {
            return Err(PrepareError::NameInUse);
        }

        if entries.len() >= PREPARED_MAX {
            let all = self.progress_of_all(&entries).await?;
            if all.iter().filter(|progress| **progress != Progress::Ended).count() >= PREPARED_MAX {
                return Err(PrepareError::TooMany);
            }
        }
        Ok(())
    }
}

impl State {
    /// All that a commit would have to prove.
    fn reads_to_hold(&self) -> BTreeSet<Read> {
        let proofs = self.weak.iter().flat_map(|weak| weak.all_proofs());
        let own = self.refreshes().into_iter().chain(proofs).map(|read| (read.span, read.presence_only));
        own.chain(self.tasks.indexes_read().map(|span| (span, false))).collect()
    }

    /// The domiciles whose records leave the decision to the system domicile.
    fn local_domiciles(&self) -> Vec<u32> {
        self.footprint.domiciles.keys().filter(|id| **id != DomicileId::SYSTEM).map(|id| id.0).collect()
    }

    fn note_storing(&mut self, span: Span) {
        self.footprint.storing_batches += 1;
        self.footprint.with_stored_locks.extend(key::domicile_of(&span.start).ok());
        self.footprint.lock(span, false);
    }
}

fn is_of_system(span: &Span) -> bool {
    span.overlaps(&Span::new(
        key::domicile_span(DomicileId::SYSTEM).start,
        key::table_span(DomicileId::SYSTEM, key::TABLE_FIRST_USER).start,
    ))
}

impl Coordinator {
    fn db(&self) -> Db {
        Db { services: self.services.clone() }
    }

    async fn hold(self: &Arc<Self>, may_hold: MayHold) -> Result<(), PrepareError> {
        self.end_statement().await?;
        self.prepare_weak_commit().await?;
        self.store_remembered_locks().await?;
        // Its proofs may take more locks, and nobody would store those later.
        self.state.lock().stored.may_defer = false;
        self.store_all_deferred_locks().await?;

        // A key with a buffered write will be kept by its intent.
        let mut held = {
            let state = self.state.lock();
            state.usable()?;
            if state.buffer.is_empty() && !state.footprint.has_intents() {
                None
            } else {
                let is_written = |span: &Span| state.buffer.value_at(&span.start, u32::MAX).is_some();
                let mut reads = state.reads_to_hold();
                reads.retain(|(span, _)| span.is_point() && is_written(span));
                Some(reads)
            }
        };
        let Some(held) = &mut held else {
            // Without writes it takes its place in the serial order at its read timestamp.
            if self.state.lock().has_unproved_reads() {
                self.refresh_to_write_ts().await?;
            }
            return Ok(());
        };

        // Reads first: of two transactions that read what the other writes, the second fails here instead of waiting in its flush.
        self.hold_further_reads(held, may_hold).await?;
        self.flush(FlushCause::Commit).await?;
        for _ in 0..REFRESHES_MAX {
            if self.state.lock().weak.is_some() {
                self.prove_before_decision().await?;
            } else {
                self.refresh_to_write_ts().await?;
            }
            // A proof may have read more.
            if self.hold_further_reads(held, may_hold).await? == 0 {
                return Ok(());
            }
        }
        Err(self.too_many_refreshes().into())
    }

    /// Locks the scanned spans of a committing transaction, and refreshes them for the last time. Otherwise readers could push the
    /// commit during every refresh.
    pub(crate) async fn hold_scans(self: &Arc<Self>) -> Result<(), TxnError> {
        let mut scans = self.state.lock().read_spans();
        scans.retain(|span| !span.is_point() && !is_of_system(span));
        self.hold_and_refresh(&scans).await?;
        Transaction::new(self.clone()).forget_reads(scans);
        Ok(())
    }

    /// As `hold_scans`, for the reads of remote tasks. The coordinator knows only their indexes, so it locks those.
    pub(crate) async fn hold_task_reads(self: &Arc<Self>) -> Result<(), TxnError> {
        let indexes = whole_indexes(self.state.lock().tasks.indexes_read());
        if !indexes.iter().any(is_of_system) {
            self.hold_and_refresh(&indexes).await?;
            self.state.lock().tasks.keep_first(0);
        }
        Ok(())
    }

    /// Waits for the transactions that have locks in `spans`, since they need not change anything that was read.
    ///
    /// A local record that is delegated already does not list these locks. If the coordinator dies, the writers that meet them
    /// remove them, as they do for a pending record.
    async fn hold_and_refresh(self: &Arc<Self>, spans: &[Span]) -> Result<(), TxnError> {
        assert!(self.state.lock().stored.may_hold_scans, "the locks must not move the deciding record");
        if spans.is_empty() {
            return Ok(());
        }

        for batch in spans.chunks(REFRESH_SPANS_MAX) {
            let reads: Vec<Read> = batch.iter().map(|span| (span.clone(), false)).collect();
            self.hold_lot(&reads, WaitPolicy::Block).await?;
        }
        self.state.lock().footprint.decide_stored_locks();
        self.ensure_records().await?;
        self.refresh_to_write_ts().await
    }

    /// Stores the locks that only leaseholders remember, for nobody will take them again.
    async fn store_remembered_locks(self: &Arc<Self>) -> Result<(), TxnError> {
        let (header, requests) = {
            let state = &mut *self.state.lock();
            let mut locks = state.footprint.unreplicated().clone();
            let is_kept = |key: &Key, strength| {
                let written = state.buffer.value_at(key, u32::MAX);
                written.is_some_and(|value| kv::mvcc::LockStrength::of_write(value.as_ref()).covers(strength))
            };
            locks
                .retain(|key, strength| !is_kept(key, *strength) && !is_of_system(&Span::point(key.clone())));
            locks.keys().for_each(|key| state.note_storing(Span::point(key.clone())));

            // A lock that another has got meanwhile is left out: the proofs find out whether that matters.
            let mut header = self.header(state, state.sequences.last(), WaitPolicy::Skip)?;
            (header.locks_again, header.lock_generation) = (true, state.stored.generation());
            header.can_forward_read_ts = true;
            if let (Some(weak), Some(txn)) = (&state.weak, &mut header.txn) {
                txn.read_ts.forward(weak.locked_at);
                txn.write_ts.forward(weak.locked_at);
            }
            let requests: Vec<_> =
                locks.into_iter().map(|(key, strength)| lock_request(key, strength)).collect();
            (header, requests)
        };
        if !requests.is_empty() {
            self.send_beside(header, requests).await?;
        }
        Ok(())
    }

    /// Locks the reads that are not `held` yet, and says how many there were.
    async fn hold_further_reads(
        self: &Arc<Self>,
        held: &mut BTreeSet<Read>,
        may_hold: MayHold,
    ) -> Result<usize, PrepareError> {
        let reads: Vec<Read> = self.state.lock().reads_to_hold().difference(held).cloned().collect();
        if reads.iter().any(|(span, _)| is_of_system(span) && !may_hold(span)) {
            return Err(PrepareError::ReadsSystem);
        }

        // A weaker level searches again after the writer has ended. Under SERIALIZABLE the writer's commit would fail the proof.
        let wait = if self.state.lock().weak.is_some() { WaitPolicy::Block } else { WaitPolicy::Error };
        for lot in reads.chunks(REFRESH_SPANS_MAX) {
            self.hold_lot(lot, wait).await?;
        }
        held.extend(reads.iter().cloned());
        Ok(reads.len())
    }

    async fn hold_lot(self: &Arc<Self>, lot: &[Read], wait: WaitPolicy) -> Result<(), TxnError> {
        let (header, from) = {
            let state = &mut *self.state.lock();
            state.usable()?;
            lot.iter().for_each(|(span, _)| state.note_storing(span.clone()));

            let mut header = self.header(state, state.sequences.last(), wait)?;
            header.lock_generation = state.stored.generation();
            (header, state.read_ts)
        };
        self.start_heartbeat();
        self.confirm_alive(|| lot.iter().map(|(span, _)| span.start.clone()).collect()).await?;

        let hold = |(span, presence_only): &Read| {
            Request::Refresh(Refresh {
                span: span.clone(),
                from,
                presence_only: *presence_only,
                columns: None,
            })
        };
        match self.refresh_lot(&header, lot.iter().map(hold).collect()).await {
            Err(KvError::LockConflict(conflict)) if conflict.waited_ms == 0 => {
                let reason = "another transaction is writing what this one has read".to_owned();
                Err(KvError::TxnRetry(TxnRetry::new(from, reason)).into())
            }
            done => Ok(done?),
        }
    }

    async fn add_to_directory(self: &Arc<Self>, name: &str, details: Bytes) -> Result<(), PrepareError> {
        let (entry, local, limit) = self.begin_preparing(name, details)?;
        self.start_heartbeat();
        self.ensure_records().await?;

        // A local record is delegated only if nobody has aborted it, and so taken a lock or an intent away.
        let db = self.db();
        let delegations: Vec<_> =
            local.iter().map(|id| self.end(DomicileId(*id), TxnStatus::Delegated, &[])).collect();
        let (is_added, delegated) = tokio::join!(db.add_entry(&entry, limit), try_join_all(delegations));
        match is_added {
            Ok(true) => {}
            Ok(false) => return Err(PrepareError::NameInUse),
            Err(TxnError::Ambiguous { source }) => return Err(TxnError::Unavailable { source }.into()),
            Err(error) => return Err(error.into()),
        }
        for record in delegated? {
            self.state.lock().write_ts.forward(record.write_ts);
        }
        Ok(())
    }

    async fn prepare(self: &Arc<Self>) -> Result<(), PrepareError> {
        let local = self.state.lock().local_domiciles();
        let (clock, sent_at) = (&self.services.clock, self.services.clock.now().to_timestamp());
        match self.end(DomicileId::SYSTEM, TxnStatus::Prepared, &local).await {
            Ok(_) => {}
            // Later the record may be gone because another has committed the transaction.
            Err(aborted @ KvError::TxnAborted(_)) if clock.is_within(sent_at, MISSING_PROVES_NS) => {
                return Err(aborted.into());
            }
            Err(error) => {
                let text = format!("the transaction may be prepared or rolled back: {error}");
                return Err(KvError::Ambiguous(Message::new(text)).into());
            }
        }

        let state = &mut *self.state.lock();
        (state.phase, state.footprint) = (Phase::Ended, Default::default());
        Ok(())
    }

    /// Lets the system domicile decide for all others. Returns the entry, these domiciles, and the limit for the entry.
    fn begin_preparing(
        &self,
        name: &str,
        details: Bytes,
    ) -> Result<(PreparedTxn, Vec<u32>, Timestamp), TxnError> {
        let state = &mut *self.state.lock();
        state.usable()?;
        self.check_start(state)?;
        assert!(state.buffer.is_empty(), "a transaction holds before it prepares");

        state.footprint.lock(Span::point(key::txn_record(DomicileId::SYSTEM, self.id)), true);
        if let Some(counter) = state.counter.clone() {
            assert_eq!(
                key::domicile_of(&counter).ok(),
                Some(DomicileId::SYSTEM),
                "the deciding record frees the counter"
            );
            state.footprint.lock(Span::point(counter), true);
        }
        state.footprint.domiciles.values_mut().for_each(|domicile| domicile.has_intents = true);
        let local = state.footprint.domiciles.iter().filter(|(id, _)| **id != DomicileId::SYSTEM);
        let entry = PreparedTxn {
            name: name.to_owned(),
            txn_id: Bytes::copy_from_slice(&self.id.0),
            start_ts: self.start_ts,
            prepared_at: self.services.clock.now().to_timestamp(),
            details,
            indexes: local.flat_map(|(_, domicile)| whole_indexes(domicile.locks.iter())).collect(),
            counter: state.counter.clone().unwrap_or_default(),
            counter_sequence: state.sequences.last() + 1,
        };
        Ok((entry, state.local_domiciles(), state.commit_limit().unwrap_or_default()))
    }
}
