//! Reads of a snapshot, and what a locking one does about a version above it.
//!
//! ```text
//!                  the snapshot lacks the row   the row has changed                 the row is gone
//! REPEATABLE READ  it is left out               SnapshotTooOld                      SnapshotTooOld
//! READ COMMITTED   the snapshot moves, or the statement restarts; either keeps the locks
//!   following      it is left out               the newest version takes its place  the statement restarts
//! ```
//! A row that is gone may live on under another key, where only a new attempt finds it.

use super::{
    Isolation, SnapshotView,
    proofs::{Kind, Origin},
};
use crate::{
    Findings, ReadingTask, TxnError,
    coordinator::{Coordinator, Gate},
    read::{BatchLimits, locked_keys, read_span},
    state::State,
    view::View,
};
use kv::{
    BatchReply, Key, KvError, Reply, Request, Timestamp,
    error::{UncertainRead, WriteTooOld},
    mvcc::LockStrength,
    reply::GetReply,
    request::{Get, Scan, WaitPolicy},
    task::TaskReply,
};
use std::sync::Arc;

/// How often one batch is sent. Each time but the last it has passed a newer version, and keeps its locks.
const SENDS_MAX: usize = 100;

/// A batch of reads.
#[derive(Clone, Copy)]
pub(crate) struct Reads<'a> {
    pub requests: &'a [Request],
    pub limits: &'a BatchLimits,
    pub wait: WaitPolicy,
    pub view: View,
}

impl Reads<'_> {
    fn are_locking(&self) -> bool {
        self.requests.iter().any(Request::is_write)
    }
}

/// Where a batch reads.
#[derive(Clone, Copy)]
enum Aim {
    /// The range may move an open snapshot of which nothing was read.
    First,
    Snapshot,
    /// At this timestamp or any later one; the snapshot stays where it is.
    Newest(Timestamp),
}

impl Coordinator {
    pub(crate) async fn read_snapshot(
        self: &Arc<Self>,
        reads: Reads<'_>,
        snapshot: SnapshotView,
    ) -> Result<BatchReply, TxnError> {
        self.catch_up(snapshot).await?;
        let level = self.state.lock().isolation();

        // Under REPEATABLE READ even a first statement must not pass a row for which it has waited.
        let is_strict = level == Isolation::RepeatableRead && reads.are_locking();
        let aim = if is_strict { Aim::Snapshot } else { Aim::First };
        for _ in 0..SENDS_MAX {
            let newer = match self.send_certain(reads, snapshot, aim).await? {
                Ok(reply) => return Ok(reply),
                Err(newer) => newer,
            };
            if is_strict || snapshot.follows {
                return Box::pin(self.read_then_lock(reads, snapshot, level)).await;
            }

            let at = self.above(&newer);
            Box::pin(self.move_snapshot(snapshot, at, KvError::WriteTooOld(newer))).await?;
        }
        Err(self.too_many_refreshes())
    }

    fn above(&self, newer: &WriteTooOld) -> Timestamp {
        self.services.clock.now().to_timestamp().max(newer.actual.next())
    }

    /// Reads the rows that the snapshot has, and then locks exactly these.
    async fn read_then_lock(
        self: &Arc<Self>,
        reads: Reads<'_>,
        snapshot: SnapshotView,
        level: Isolation,
    ) -> Result<BatchReply, TxnError> {
        let plain: Vec<Request> = reads.requests.iter().map(without_lock).collect();
        let wait = if reads.wait == WaitPolicy::Skip { WaitPolicy::Skip } else { WaitPolicy::Block };
        let seen =
            self.send_certain(Reads { requests: &plain, wait, ..reads }, snapshot, Aim::Snapshot).await?;
        let mut seen = seen.map_err(KvError::WriteTooOld)?;

        let locks = locks_of_rows(reads.requests, &seen);
        if locks.is_empty() {
            return Ok(seen);
        }
        let limits = BatchLimits { values: reads.limits.values.clone(), ..BatchLimits::default() };
        let locking = Reads { requests: &locks, limits: &limits, ..reads };
        let locked = self.lock_rows(locking, snapshot, level).await?;

        let gone = locks.iter().zip(&locked).find(|(_, got)| got.value.is_none() && !got.skipped);
        if let Some((lock, _)) = gone {
            let at = self.services.clock.now().to_timestamp();
            let cause = KvError::WriteTooOld(WriteTooOld { actual: at, key: lock.span().start });
            // A fixed snapshot cannot start over, so it takes the row for deleted.
            if let restart @ TxnError::Restart { .. } = self.give_up(snapshot, at, cause) {
                return Err(restart);
            }
        }

        replace_rows(&mut seen, locked);
        Ok(seen)
    }

    /// Locks rows that the snapshot has, and reads the versions that the level allows.
    async fn lock_rows(
        self: &Arc<Self>,
        locking: Reads<'_>,
        snapshot: SnapshotView,
        level: Isolation,
    ) -> Result<Vec<GetReply>, TxnError> {
        let mut aim = match level {
            Isolation::ReadCommitted => Aim::Newest(self.services.clock.now().to_timestamp()),
            _ => Aim::Snapshot,
        };
        for _ in 0..SENDS_MAX {
            match self.send_certain(locking, snapshot, aim).await? {
                Ok(reply) => return gets_of(reply, locking.requests.len()),
                Err(newer) if level == Isolation::ReadCommitted => aim = Aim::Newest(self.above(&newer)),
                Err(newer) => return Err(TxnError::SnapshotTooOld { source: KvError::WriteTooOld(newer) }),
            }
        }
        Err(self.too_many_refreshes())
    }

    /// Sends a batch until no uncertain value is in its way. The inner error is the newer version that a lock has met.
    async fn send_certain(
        self: &Arc<Self>,
        reads: Reads<'_>,
        snapshot: SnapshotView,
        aim: Aim,
    ) -> Result<Result<BatchReply, WriteTooOld>, TxnError> {
        for _ in 0..SENDS_MAX {
            match self.send_reads(reads, snapshot, aim).await? {
                Ok(reply) => return Ok(Ok(reply)),
                Err(KvError::WriteTooOld(newer)) => return Ok(Err(newer)),
                Err(KvError::UncertainRead(uncertain)) => {
                    let at = uncertain.value_ts;
                    Box::pin(self.pass_uncertain(snapshot, at, KvError::UncertainRead(uncertain))).await?;
                }
                Err(error) => return Err(error.into()),
            }
        }
        Err(self.too_many_refreshes())
    }

    /// Sends a batch once, and notes what it has read and locked. The inner error is the range's.
    async fn send_reads(
        self: &Arc<Self>,
        reads: Reads<'_>,
        snapshot: SnapshotView,
        aim: Aim,
    ) -> Result<Result<BatchReply, KvError>, TxnError> {
        let Reads { requests, limits, wait, view } = reads;
        let is_first = |state: &mut State| {
            let is_alone = matches!(aim, Aim::First) && state.scan_parts <= 1;
            let snapshot = state.snapshot(snapshot);
            is_alone && !snapshot.is_fixed && snapshot.reads.is_empty()
        };
        let wants_gate = is_first(&mut self.state.lock());
        let gate = match wants_gate.then(|| self.read_gate.try_write().ok()).flatten() {
            Some(alone) => Gate::Alone(alone),
            None => Gate::Shared(self.read_gate.read().await),
        };

        let (header, mut at) = {
            let state = &mut *self.state.lock();
            let mut header = self.read_header(state, requests, limits, wait, view)?;
            let mut at = state.aim_at(snapshot, &mut header);
            header.can_forward_read_ts = matches!(gate, Gate::Alone(_)) && is_first(state);
            if let (Aim::Newest(newest), Some(txn)) = (aim, &mut header.txn) {
                at.forward(newest);
                (txn.read_ts, txn.uncertainty_limit, header.can_forward_read_ts) = (at, at, true);
                txn.write_ts.forward(at);
            }
            (header, at)
        };

        let keys = || requests.iter().map(|request| request.span().start).collect::<Vec<Key>>();
        if reads.are_locking() {
            self.start_heartbeat();
            self.confirm_alive(keys).await?;
        }
        let generation = header.lock_generation;
        let reply = match self.send_beside(header, requests.to_vec()).await {
            Ok(reply) => reply,
            Err(error) => return Ok(Err(error)),
        };
        at.forward(reply.txn.as_ref().map_or(at, |txn| txn.read_ts));

        let has_intents = {
            let state = &mut *self.state.lock();
            if reads.are_locking() {
                state.note_granted(locked_keys(requests, &reply), generation);
                state.note_deferrals(requests, &reply);
                state.note_locks(requests, &reply, at);
            }
            if !matches!(aim, Aim::Newest(_)) {
                state.note_snapshot_reads(reads, &reply, snapshot, at);
            }
            state.footprint.has_intents()
        };
        if has_intents {
            self.confirm_alive(keys).await?;
        }
        Ok(Ok(reply))
    }

    /// Sends a task again while a fixed snapshot stays below the timestamp to which uncertain values have moved the task.
    async fn send_certain_task(
        &self,
        task: &ReadingTask,
        view: View,
        snapshot: SnapshotView,
    ) -> Result<Option<TaskReply>, TxnError> {
        let is_uncertain = || {
            let mut state = self.state.lock();
            let snapshot = state.snapshot(snapshot);
            snapshot.at < snapshot.uncertainty_limit
        };
        if is_uncertain() {
            // Beside busy writers, a task with the full uncertainty would run in vain.
            self.narrow_fixed(snapshot).await;
        }

        for _ in 0..SENDS_MAX {
            let was_uncertain = is_uncertain();
            let Some(reply) = self.send_reading(task, view).await? else { return Ok(None) };
            let at = reply.reads.read_ts;
            let has_moved = was_uncertain && self.state.lock().snapshot(snapshot).at < at;
            if !has_moved || self.narrow_fixed(snapshot).await.is_none() {
                return Ok(Some(reply));
            }

            // The task does not tell which values it has met, and may have moved further than these.
            let value_ts = at.min(self.state.lock().snapshot(snapshot).uncertainty_limit);
            let cause = KvError::UncertainRead(UncertainRead { value_ts, local_limit: at });
            self.pass_uncertain_fixed(snapshot, value_ts, cause).await?;
        }
        Err(self.too_many_refreshes())
    }

    /// As `read_by_task`, once the own writes are flushed.
    /// The two repeat much of each other, so a change usually belongs in both.
    pub(crate) async fn read_snapshot_by_task(
        self: &Arc<Self>,
        task: ReadingTask,
        view: View,
        snapshot: SnapshotView,
    ) -> Result<Option<(Findings, kv::StoreId)>, TxnError> {
        self.refuse_reinserted(task.spans.iter().map(|span| &span.start), view)?;
        self.catch_up(snapshot).await?;
        let Some(reply) = self.send_certain_task(&task, view, snapshot).await? else { return Ok(None) };

        let at = reply.reads.read_ts;
        let must_move = {
            let mut state = self.state.lock();
            let snapshot = state.snapshot(snapshot);
            snapshot.at < at && !snapshot.is_fixed
        };
        if must_move {
            let cause = KvError::UncertainRead(UncertainRead { value_ts: at, local_limit: at });
            if let Err(error) = self.move_past_uncertain(snapshot, at, cause).await {
                let limit = self.state.lock().snapshot(snapshot).uncertainty_limit;
                return Err(self.restart_beyond(limit, error).await);
            }
        }

        let has_intents = {
            let _reading = self.read_gate.read().await;
            let mut state = self.state.lock();
            let snapshot = state.snapshot(snapshot);
            if snapshot.at != at {
                return Ok(None);
            }
            reply.reads.indexes.into_iter().for_each(|span| snapshot.reads.insert(span));
            if self.options.is_external {
                // As the reply of a range does, so that the end waits out all that was seen.
                state.write_ts.forward(at);
            }
            state.footprint.has_intents()
        };
        if has_intents {
            self.confirm_alive(|| task.spans.iter().map(|span| span.start.clone()).collect()).await?;
        }
        Ok(Some((Findings { bytes: reply.answer, rows: reply.rows }, kv::StoreId(reply.store_id))))
    }
}

impl State {
    pub(crate) fn isolation(&self) -> Isolation {
        self.weak.as_ref().map_or(Isolation::Serializable, |weak| weak.level)
    }

    /// Has the commit prove the keys that a batch has locked and read at `at`.
    pub(crate) fn note_locks(&mut self, requests: &[Request], reply: &BatchReply, at: Timestamp) {
        let Some(weak) = &mut self.weak else { return };
        let mut locked = locked_keys(requests, reply);
        for (request, reply) in requests.iter().zip(&reply.replies) {
            if let (Request::LockRows(rows), Some(Reply::Done(done))) = (request, &reply.reply)
                && done.count == rows.keys.len() as u64
            {
                locked.extend(rows.keys.iter().map(|key| (key.clone(), rows.lock())));
            }
        }

        weak.locked_at.forward(at);
        let origin = Origin { at, statement: self.statement };
        for (key, strength) in locked {
            match strength {
                LockStrength::None => {}
                LockStrength::KeyShare => weak.proofs.add_key(Kind::Presence, &key, origin),
                _ => weak.proofs.add_key(Kind::Value, &key, origin),
            }
        }
    }

    fn note_snapshot_reads(
        &mut self,
        reads: Reads<'_>,
        reply: &BatchReply,
        view: SnapshotView,
        at: Timestamp,
    ) {
        let snapshot = self.snapshot(view);
        snapshot.at.forward(at);

        let tracked = &reads.requests[..reads.requests.len() - reads.limits.untracked];
        if reads.wait == WaitPolicy::Skip {
            let locked =
                locked_keys(tracked, reply).into_iter().filter(|(_, lock)| *lock != LockStrength::None);
            return locked.for_each(|(key, _)| snapshot.reads.insert(kv::Span::point(key)));
        }
        for (request, reply) in tracked.iter().zip(&reply.replies) {
            snapshot.reads.insert(read_span(request, reply));
        }
    }
}

fn without_lock(request: &Request) -> Request {
    let lock = LockStrength::None as i32;
    match request {
        Request::Get(get) => Request::Get(Get { lock, ..get.clone() }),
        Request::Scan(scan) => Request::Scan(Scan { lock, ..scan.clone() }),
        other => other.clone(),
    }
}

/// The requests that lock the rows of `seen` as `wanted` would have.
fn locks_of_rows(wanted: &[Request], seen: &BatchReply) -> Vec<Request> {
    let mut locks = Vec::new();
    for (request, reply) in wanted.iter().zip(&seen.replies) {
        match (request, &reply.reply) {
            (Request::Get(_), Some(Reply::Get(got))) if got.value.is_some() => locks.push(request.clone()),
            (Request::Scan(scan), Some(Reply::Scan(page))) => {
                let lock = |key: &Key| Request::Get(Get { key: key.clone(), lock: scan.lock });
                locks.extend(page.rows.iter().map(|row| lock(&row.key)));
            }
            _ => {}
        }
    }
    locks
}

/// Puts the answers to `locks_of_rows` in the place of those rows.
fn replace_rows(seen: &mut BatchReply, locked: Vec<GetReply>) {
    let mut locked = locked.into_iter();
    for reply in &mut seen.replies {
        match &mut reply.reply {
            Some(Reply::Get(got)) if got.value.is_some() => *got = locked.next().unwrap_or_default(),
            Some(Reply::Scan(page)) => page.rows.retain_mut(|row| {
                let newest = locked.next().and_then(|got| got.value);
                newest.map(|value| row.value = value).is_some()
            }),
            _ => {}
        }
    }
}

fn gets_of(reply: BatchReply, count: usize) -> Result<Vec<GetReply>, TxnError> {
    let get = |reply| if let Some(Reply::Get(got)) = reply { Some(got) } else { None };
    let gets: Vec<_> = reply.replies.into_iter().filter_map(|union| get(union.reply)).collect();
    if gets.len() != count {
        return Err(KvError::bug(format!("{} replies to {count} reads", gets.len())).into());
    }
    Ok(gets)
}
