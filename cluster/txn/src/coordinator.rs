//! One transaction's coordinator: its state and what it needs to send. The other modules add its methods.

use crate::{
    TxnError, TxnOptions,
    observed_clocks::ObservedClocks,
    reads_count::ReadsTally,
    returned::ReturnedRows,
    served::ServedDomiciles,
    state::{Phase, State},
    weak::{Rechecks, RouterClocks},
};
use kv::{
    BatchReply, BatchRequest, Header, KvError, Request, Timestamp, TxnId, TxnStatus,
    request::{SYSTEM_PRINCIPAL, WaitPolicy},
    transaction::ObservedTimestamp,
};
use kv_client::{
    Cost, Sender,
    resolve::{Ended, Resolver},
};
use parking_lot::Mutex;
use runtime::{Clock, Entropy};
use std::sync::{Arc, OnceLock, atomic::Ordering};

/// What all transactions of a process share.
pub(crate) struct Services {
    pub sender: Arc<dyn Sender>,
    pub clock: Arc<Clock>,
    pub entropy: Arc<dyn Entropy>,
    pub resolver: Resolver,
    pub cleaner: Arc<kv_client::staged::clean::Cleaner>,
    pub young: crate::heartbeat::Young,
    /// Runs the heartbeats. A lock may be taken on another runtime, whose threads compute for long.
    pub runtime: tokio::runtime::Handle,
    pub gateway_region: String,
    /// See `Db::set_gateway_store`.
    pub gateway_store: OnceLock<kv::StoreId>,
    pub counts: Arc<crate::counts::TxnCounts>,
    /// Its clones count the transactions that keep locks alive.
    pub lock_holders: Arc<()>,
    pub block_limits: OnceLock<crate::BlockLimits>,
    /// A permit for each buffer that may grow to `BlockLimits::held_bytes`.
    pub large_buffers: Arc<tokio::sync::Semaphore>,
    /// See `Db::allow_fast_writes`.
    pub fast_writes: std::sync::atomic::AtomicBool,
    /// See `Db::allow_draws`.
    pub draws: std::sync::atomic::AtomicBool,
    /// See `Db::allow_unanimous_commits`.
    pub unanimous_commits: std::sync::atomic::AtomicBool,
}

/// How often one request may move the read timestamp before the transaction must restart.
pub(crate) const REFRESHES_MAX: usize = 10;

pub(crate) struct Coordinator {
    pub id: TxnId,
    /// The clock at BEGIN.
    pub start_ts: Timestamp,
    pub options: TxnOptions,
    pub services: Arc<Services>,
    pub state: Mutex<State>,
    pub rechecks: Rechecks,
    /// Reads share it; a refresh is alone, so that no read at the old timestamp is under way while it moves.
    pub read_gate: tokio::sync::RwLock<()>,
    /// One flush at a time: sequence numbers reach a key in order.
    pub flush_gate: tokio::sync::Mutex<()>,
    pub heartbeat_gate: Arc<tokio::sync::Mutex<()>>,
    /// Made when somebody begins to measure.
    pub cost: OnceLock<Arc<Cost>>,
    /// Made when somebody begins to count reads.
    pub reads_tally: OnceLock<Arc<ReadsTally>>,
    pub served: OnceLock<Arc<ServedDomiciles>>,
    pub returned: OnceLock<Arc<ReturnedRows>>,
    /// See `Transaction::keep_uncertainty`.
    pub router_clocks: OnceLock<Arc<dyn RouterClocks>>,
}

impl Coordinator {
    /// `None` unless the session wants to know which reads return rows.
    pub fn returned(&self) -> Option<&ReturnedRows> {
        self.returned.get().map(Arc::as_ref).filter(|returned| returned.is_started())
    }

    pub fn new(services: Arc<Services>, options: TxnOptions) -> Arc<Coordinator> {
        let now = services.clock.now();
        let (read_ts, limit) = match options.start {
            Some(at) => (at, at),
            None => {
                let mut at = now.to_timestamp().max(options.not_before);
                if options.is_external {
                    at.forward(services.clock.latest());
                }
                (at, services.clock.uncertainty_limit(now).max(at))
            }
        };
        let (id, mut state) = (services.entropy.txn_id(), State::new(read_ts, limit, &options));
        if read_ts < limit
            && let Some(store) = services.clock.store()
        {
            // A router within a cell has just read that cell's clock.
            let own = ObservedTimestamp { store_id: store.0, at: now.to_timestamp() };
            state.observed = ObservedClocks::new(limit, vec![own]);
        }
        Coordinator::with_state(services, options, id, now.to_timestamp(), state)
    }

    pub fn with_state(
        services: Arc<Services>,
        options: TxnOptions,
        id: TxnId,
        start_ts: Timestamp,
        state: State,
    ) -> Arc<Coordinator> {
        if !state.tasks.is_leaf() {
            services.counts.coordinators.fetch_add(1, Ordering::Relaxed);
        }
        Arc::new(Coordinator {
            id,
            start_ts,
            state: Mutex::new(state),
            rechecks: Rechecks::default(),
            options,
            services,
            read_gate: Default::default(),
            flush_gate: Default::default(),
            heartbeat_gate: Default::default(),
            cost: OnceLock::new(),
            reads_tally: OnceLock::new(),
            served: OnceLock::new(),
            returned: OnceLock::new(),
            router_clocks: OnceLock::new(),
        })
    }

    pub fn allows_fast_writes(&self) -> bool {
        self.services.fast_writes.load(Ordering::Relaxed)
    }

    pub fn is_read_only(&self) -> bool {
        self.options.read_only || self.options.start.is_some()
    }

    /// # Errors
    /// The transaction may have begun at a wrong time, and must restart.
    pub fn check_start(&self, state: &State) -> Result<(), KvError> {
        if state.tasks.is_leaf() || !self.services.clock.has_revoked(self.start_ts) {
            return Ok(());
        }
        let reason = "this node's clock was corrected after the transaction began".to_owned();
        Err(KvError::TxnAborted(kv::error::TxnAborted { txn_id: self.id.0.to_vec().into(), reason }))
    }

    /// The header of a batch of this transaction.
    ///
    /// # Errors
    /// The statement's deadline has passed, or the transaction may have begun at a wrong time.
    pub fn header(&self, state: &State, sequence: u32, wait: WaitPolicy) -> Result<Header, TxnError> {
        self.check_start(state)?;
        let timeout_ms = state.timeout_ms()?;
        Ok(Header { timeout_ms, ..self.header_without_deadline(state, sequence, wait) })
    }
    pub fn header_without_deadline(&self, state: &State, sequence: u32, wait: WaitPolicy) -> Header {
        Header {
            txn: Some(state.proto(self.id, self.start_ts, sequence)),
            wait_policy: wait as i32,
            lock_timeout_ms: state.lock_timeout_ms,
            principal: if self.options.principal.is_empty() {
                SYSTEM_PRINCIPAL.into()
            } else {
                self.options.principal.clone()
            },
            gateway_region: state.tasks.destination.as_ref().unwrap_or(&self.services.gateway_region).clone(),
            gateway_store: match self.services.gateway_store.get() {
                // A remote task runs here for a session elsewhere.
                Some(store) if !state.tasks.is_leaf() && state.tasks.destination.is_none() => store.0,
                _ => 0,
            },
            descriptor_version: state.catalog_version,
            is_background: self.options.is_background,
            is_awaited: state.is_awaited,
            follower_read: self.options.follower_read && self.options.start.is_some(),
            ..Default::default()
        }
    }
    /// Sends, and learns from the reply or the error what concerns the whole transaction.
    pub fn send(
        &self,
        header: Header,
        requests: Vec<Request>,
    ) -> impl Future<Output = Result<BatchReply, KvError>> {
        // A range that refuses a commit may have moved the reads without having looked at them.
        let has_reads = requests.iter().any(|r| matches!(r, Request::Refresh(_)));
        let forwarded = header.can_forward_read_ts && !has_reads;
        self.send_and_absorb(header, requests, forwarded)
    }

    /// As `send`, for reads at a timestamp of their own: where the range moves them, the read timestamp stays.
    pub async fn send_beside(&self, header: Header, requests: Vec<Request>) -> Result<BatchReply, KvError> {
        self.send_and_absorb(header, requests, false).await
    }

    async fn send_and_absorb(
        &self,
        header: Header,
        requests: Vec<Request>,
        forwarded: bool,
    ) -> Result<BatchReply, KvError> {
        let mut batch = BatchRequest::new(header, requests);
        let counted = self.reads_tally.get().map(|tally| (tally, ReadsTally::addressed_by(&batch)));
        let watched = self.served.get().map(|served| (served, ServedDomiciles::addressed_by(&batch)));
        let pending = {
            let state = &mut *self.state.lock();
            state.has_sent = true;
            if let Some(txn) = &mut batch.header.txn {
                state.observed.attach(txn);
            }
            // Without either it holds nothing that an abort could take from it.
            if state.heartbeats || state.footprint.has_intents() {
                state.footprint.note_needed_records(|| self.services.clock.now().to_timestamp());
            }
            state.ask_for_deletions(&mut batch);
            state.prefetched.begin(&mut batch)
        };

        let mut result = match self.cost.get() {
            _ if pending.is_answered() => {
                Ok(BatchReply { txn: batch.header.txn.take(), ..Default::default() })
            }
            None => self.services.sender.send(batch).await,
            Some(cost) => self.services.sender.send_measured(batch, cost).await,
        };

        let mut state = self.state.lock();
        match &mut result {
            Ok(reply) => {
                state.prefetched.finish(pending, reply)?;
                if let Some((tally, addressed)) = counted {
                    tally.note(addressed, reply);
                }
                if let Some((served, addressed)) = watched {
                    served.note(addressed, reply);
                }
                state.absorb(reply, forwarded);
                state.note_number(reply);
                state.note_deletions(reply);
            }
            Err(e @ (KvError::TxnAborted(_) | KvError::Deadlock(_))) => state.mark_aborted(e),
            Err(_) => {}
        }
        result
    }
    /// The gate for requests that may move the read timestamp: alone and allowed to, or with others and not.
    pub async fn enter(&self) -> Gate<'_> {
        let first = self.options.start.is_none() && {
            let state = self.state.lock();
            // The scan of one part would keep all others waiting, for as long as a program runs.
            state.may_forward() && state.scan_parts <= 1
        };
        if first && let Ok(alone) = self.read_gate.try_write() {
            return Gate::Alone(alone);
        }
        Gate::Shared(self.read_gate.read().await)
    }
    /// Ends the transaction as aborted and says what must be cleaned up, if anything.
    pub fn abandon(&self) -> Option<Ended> {
        let state = &mut *self.state.lock();
        let (gone, aborted) = match &state.phase {
            Phase::Ended | Phase::Deciding => (true, false),
            Phase::Aborted(_) => (false, true),
            Phase::Active | Phase::FlushIncomplete(_) => (false, false),
        };
        if gone || state.tasks.is_leaf() {
            return None;
        }
        state.phase = Phase::Ended;
        state.buffer.clear();
        let footprint = std::mem::take(&mut state.footprint);
        if footprint.is_empty() {
            return None;
        }
        // Whoever aborted this transaction may have written a record that no heartbeat has made, and so may a late copy of
        // an end that was sent.
        let may_have_record = |d: kv::DomicileId| aborted || footprint.end_sent || footprint.has_record(d);
        let local = |d: kv::DomicileId| footprint.domiciles.contains_key(&d);
        let system = kv::DomicileId::SYSTEM;
        let deciding = (!local(system)
            && may_have_record(system)
            && (footprint.has_deciding_record || footprint.written().count() > 1))
            .then(|| kv::key::txn_record(system, self.id));
        Some(Ended {
            id: self.id,
            status: TxnStatus::Aborted,
            commit_ts: state.write_ts,
            epoch: 0,
            ignored: Vec::new(),
            domiciles: footprint
                .domiciles
                .iter()
                .map(|(d, f)| (*d, f.locks.to_vec(), may_have_record(*d)))
                .collect(),
            deciding,
            keep_records: aborted || footprint.end_sent,
            txn: state.proto(self.id, self.start_ts, state.sequences.last()),
            heartbeat: self.heartbeat_gate.clone(),
        })
    }
}

/// Held while a read or a write is under way.
pub(crate) enum Gate<'a> {
    Alone(#[allow(dead_code)] tokio::sync::RwLockWriteGuard<'a, ()>),
    Shared(#[allow(dead_code)] tokio::sync::RwLockReadGuard<'a, ()>),
}

impl Gate<'_> {
    /// Whether the range may move the read timestamp.
    pub fn may_forward(&self, state: &State) -> bool {
        matches!(self, Gate::Alone(_)) && state.may_forward()
    }
}

/// A transaction whose last handle is dropped without an end is rolled back in the background.
impl Drop for Coordinator {
    fn drop(&mut self) {
        if !self.state.get_mut().tasks.is_leaf() {
            self.services.counts.coordinators.fetch_sub(1, Ordering::Relaxed);
        }
        if let Some(ended) = self.abandon() {
            tracing::debug!(txn = %self.id, name = %self.options.name, "dropped without an end: rolling back");
            self.services.resolver.submit_or_leave(ended);
        }
    }
}
