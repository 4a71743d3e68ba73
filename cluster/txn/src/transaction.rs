//! The handle of a transaction: cheap to clone, usable from several tasks at once.

use crate::returned::ReturnedRows;
use crate::{
    CommitInfo, Findings, Hold, ReadingTask, RemoteTask, Savepoint, ScanOptions, ScanPage, TaskCells, Ticket,
    TxnError, TxnErrorKind,
    buffer::{Check, WriteKind},
    coordinator::Coordinator,
    counts::FlushCause,
    read::Values,
    reads_count::{KeysRead, ReadsCount, ScannedFor},
    view::{KeptValues, Owner, View},
    weak::{Basis, Isolation, KeptSnapshot},
};
use futures::future::BoxFuture;
use kv::{
    Bytes, DomicileId, Key, KvError, Span, StoreId, Timestamp, TxnId, error::TxnRetry, mvcc::LockStrength,
    reply::GetReply, request::WaitPolicy,
};
use kv_client::Measure;
use std::sync::Arc;

/// A transaction, serializable unless `with_isolation` says otherwise. Clones are handles of the same one; when the last is dropped without an end, it is rolled
/// back in the background.
///
/// Cancellation: dropping the future of a read is harmless. Dropping a `flush` (or a write that flushes) leaves the
/// transaction usable for `rollback` and `rollback_to` only. After a dropped `commit`, `settle` finds the outcome.
#[derive(Clone)]
pub struct Transaction {
    pub(crate) inner: Arc<Coordinator>,
    pub(crate) view: View,
    pub(crate) isolation: Isolation,
    _kept: Option<Arc<KeptValues>>,
    pub(crate) kept_snapshot: Option<Arc<KeptSnapshot>>,
}

impl Transaction {
    pub(crate) fn new(inner: Arc<Coordinator>) -> Transaction {
        Transaction {
            inner,
            view: View::default(),
            isolation: Isolation::default(),
            _kept: None,
            kept_snapshot: None,
        }
    }

    /// A handle whose reads see what was written until now, and nothing later. No restart of a statement forgets them. It must
    /// not be used after a rollback to a savepoint from before this call.
    pub fn cursor(&self) -> Transaction {
        let (sequence, layer) = {
            let state = self.inner.state.lock();
            (state.sequences.last(), state.footprint.newest_layer())
        };
        let mut cursor = self.with_view(sequence, Owner::Nobody);
        cursor.view.lock_layer = Some(layer);
        cursor
    }

    /// A handle of the same statement whose reads see all that was written until now. Other handles go on seeing what they did.
    pub fn with_own_writes(&self) -> Transaction {
        let sequence = self.inner.state.lock().sequences.last();
        self.with_view(sequence, self.view.owner)
    }

    /// The handle with which the current statement begins to read a cursor: a restart of this statement forgets its reads, that
    /// of a later one does not. `declared` comes from `cursor`; a cursor that is older than this transaction sees none of its writes.
    pub fn open_cursor(&self, declared: Option<&Transaction>) -> Transaction {
        let declared = declared.filter(|cursor| cursor.id() == self.id()).map(|cursor| cursor.view);
        let sequence = declared.and_then(|view| view.sequence);
        let statement = self.inner.state.lock().statement;
        let mut cursor = self.with_view(sequence.unwrap_or(0), Owner::Statement(statement));
        cursor.view.lock_layer = declared.map_or(Some(0), |view| view.lock_layer);
        cursor
    }

    fn with_view(&self, sequence: u32, owner: Owner) -> Transaction {
        Transaction {
            inner: self.inner.clone(),
            view: View { sequence: Some(sequence), owner, ..self.view },
            isolation: self.isolation,
            kept_snapshot: self.kept_snapshot.clone(),
            _kept: (sequence > 0).then(|| Arc::new(KeptValues::new(self.inner.clone(), sequence))),
        }
    }

    /// Makes the commit add one to `counter`, which the transaction must not read or write itself. Returns the present time, and
    /// the commit will not lie below it.
    pub fn number_commit(&self, counter: Key) -> Timestamp {
        let now = self.inner.services.clock.now().to_timestamp();
        let mut state = self.inner.state.lock();
        state.counter = Some(counter);
        state.write_ts.forward(now);
        state.write_ts
    }

    /// The value that the commit has given its counter. `None` before the commit, or if the answer that held it was lost.
    pub fn commit_number(&self) -> Option<i64> {
        let state = self.inner.state.lock();
        state.committed.and(state.number)
    }

    /// Where it has committed its writes. `None` before that, or if it has written nothing.
    pub fn commit_ts(&self) -> Option<Timestamp> {
        self.inner.state.lock().committed.map(|info| info.commit_ts)
    }

    pub fn id(&self) -> TxnId {
        self.inner.id
    }

    /// The sequence number of its last write. Each write gets a greater one, also in a remote task.
    pub fn write_sequence(&self) -> u32 {
        self.inner.state.lock().sequences.last()
    }

    /// See `Db::allows_fast_writes`.
    pub fn allows_fast_writes(&self) -> bool {
        self.inner.allows_fast_writes()
    }

    pub fn observer(&self) -> crate::Observer {
        crate::Observer(Arc::downgrade(&self.inner))
    }

    /// The clock at BEGIN.
    pub fn start_ts(&self) -> Timestamp {
        self.inner.start_ts
    }
    /// The reads of this handle are as of this; it moves up when a refresh allows.
    pub fn read_ts(&self) -> Timestamp {
        self.snapshot_ts().unwrap_or_else(|| self.inner.state.lock().read_ts)
    }
    /// Where the transaction would commit now; after its commit, where it did.
    pub fn write_ts(&self) -> Timestamp {
        self.inner.state.lock().write_ts
    }
    pub fn is_read_only(&self) -> bool {
        self.inner.is_read_only()
    }
    /// Whether it reads at a timestamp that its client has chosen.
    pub fn reads_the_past(&self) -> bool {
        self.inner.options.start.is_some()
    }
    /// Whether anything was written (buffered or sent), and not rolled back for good.
    pub fn has_writes(&self) -> bool {
        let state = self.inner.state.lock();
        !state.buffer.is_empty() || state.footprint.has_intents()
    }
    /// Whether it may have written or locked something in a span.
    pub fn may_have_written(&self, span: &Span) -> bool {
        let state = self.inner.state.lock();
        let mut locks = state.footprint.domiciles.values().flat_map(|domicile| domicile.locks.iter());
        state.buffer.touches(span, u32::MAX) || locks.any(|locked| locked.overlaps(span))
    }
    /// Why the transaction can only be rolled back, if so: aborted by others, or ended.
    ///
    /// # Errors
    /// That reason.
    pub fn check(&self) -> Result<(), TxnError> {
        self.inner.state.lock().usable()
    }

    /// # Errors
    /// As every call: see [`TxnError`], whose `kind` says what to do.
    pub async fn get(&self, key: impl Into<Key>) -> Result<Option<Bytes>, TxnError> {
        let mut got = self
            .inner
            .get_many(&[key.into()], LockStrength::None, WaitPolicy::Block, self.view, Values::All)
            .await?;
        Ok(got.pop().and_then(|g| g.value))
    }

    /// A cheaper `get` for a transaction that reads, locks and writes nothing else.
    ///
    /// # Panics
    /// If it has read or written before.
    pub async fn get_sole(
        &self,
        key: &Key,
        unused: kv::large::UnusedColumns,
    ) -> Result<Option<Bytes>, TxnError> {
        self.inner.get_sole(key, unused).await
    }

    /// Replaces the references in a row by their values. This transaction must have read them at `key`.
    pub async fn fill_large_values(&self, key: &Key, mut row: Bytes) -> Result<Bytes, TxnError> {
        self.inner.fill_rows(vec![(key, &mut row)], &Values::All, self.view).await?;
        Ok(row)
    }

    /// A cheaper `commit` after `get_sole`. It sends nothing, and may be dropped.
    pub async fn commit_sole(&self) -> Result<(), TxnError> {
        self.inner.commit_sole().await
    }

    /// Locks the key (also if it is absent), then reads it.
    pub async fn get_for_update(&self, key: impl Into<Key>, wait: WaitPolicy) -> Result<GetReply, TxnError> {
        let mut got =
            self.inner.get_many(&[key.into()], LockStrength::Exclusive, wait, self.view, Values::All).await?;
        got.pop().ok_or_else(|| KvError::bug("no reply to a read").into())
    }
    /// The values of keys of any ranges and domiciles, in the order of the keys.
    pub async fn get_many(&self, keys: &[Key]) -> Result<Vec<Option<Bytes>>, TxnError> {
        let got =
            self.inner.get_many(keys, LockStrength::None, WaitPolicy::Block, self.view, Values::All).await?;
        Ok(got.into_iter().map(|g| g.value).collect())
    }
    /// Locks and reads; `skipped` tells what SKIP LOCKED left out.
    pub async fn get_many_for_update(
        &self,
        keys: &[Key],
        wait: WaitPolicy,
    ) -> Result<Vec<GetReply>, TxnError> {
        self.inner.get_many(keys, LockStrength::Exclusive, wait, self.view, Values::All).await
    }
    /// What is wanted of the values of keys; with `lock`, locks them first.
    pub async fn read_many(
        &self,
        keys: &[Key],
        values: Values,
        lock: Option<WaitPolicy>,
    ) -> Result<Vec<GetReply>, TxnError> {
        let strength = lock.map_or(LockStrength::None, |_| LockStrength::Exclusive);
        self.inner.get_many(keys, strength, lock.unwrap_or(WaitPolicy::Block), self.view, values).await
    }

    /// Locks the keys with `strength` (also those that are absent), then reads what is wanted of their values.
    pub async fn lock_many(
        &self,
        keys: &[Key],
        values: Values,
        strength: LockStrength,
        wait: WaitPolicy,
    ) -> Result<Vec<GetReply>, TxnError> {
        self.inner.get_many(keys, strength, wait, self.view, values).await
    }

    /// As `lock_many`, for a caller that works in pages. The values are read in one round trip, or not at all.
    ///
    /// # Errors
    /// `InvalidRequest` for several keys: their values are too large together, so the caller asks for fewer.
    pub fn lock_page<'a>(
        &'a self,
        keys: &'a [Key],
        values: Values,
        strength: LockStrength,
        wait: WaitPolicy,
    ) -> BoxFuture<'a, Result<Vec<GetReply>, TxnError>> {
        self.inner.get_filled(keys, strength, wait, self.view, values, crate::read::TooLarge::Fail)
    }

    /// Takes locks in one round trip for each range. Afterwards the read timestamp lies above all versions in their spans.
    /// Returns the stored values of the single keys in their order, first of those that count as read.
    pub fn lock_all(
        &self,
        locks: Vec<crate::LockRequest>,
        wait: WaitPolicy,
    ) -> BoxFuture<'_, Result<Vec<GetReply>, TxnError>> {
        Box::pin(async move { self.inner.lock_all(locks, wait, self.view).await })
    }

    /// Tries to lock many rows that the transaction has read, cheaply and without waiting. `true`: they are locked, and what was read
    /// is their newest value. Otherwise the caller goes on with `lock_many`.
    pub fn lock_unchanged(
        &self,
        keys: Vec<Key>,
        strength: LockStrength,
    ) -> BoxFuture<'_, Result<bool, TxnError>> {
        Box::pin(async move { Box::pin(self.inner.lock_unchanged(keys, strength, self.view)).await })
    }

    /// Locks the rows of the rest of a locking scan, and then moves the reads to the present. Beside busy writers, each page would
    /// otherwise meet a newer row and refresh all pages before it.
    pub fn lock_ahead(
        &self,
        rest: Span,
        strength: LockStrength,
        page_rows: u64,
    ) -> BoxFuture<'_, Result<(), TxnError>> {
        Box::pin(async move {
            if self.snapshot_ts().is_some() {
                return Ok(()); // a newer row costs a snapshot no refresh
            }
            self.inner.lock_ahead(rest, strength, page_rows).await?;
            self.refresh("others have written among the rows that it has read").await
        })
    }

    /// Says that all cells know the strengths below `Exclusive`. Until then every locking read locks exclusively.
    pub fn allow_weak_locks(&self) {
        self.inner.state.lock().has_weak_locks = true;
    }

    /// Says that all cells know `ResolveIntent::kept`. Until then a rollback to a savepoint undoes no upgrade of a lock.
    pub fn allow_weakening(&self) {
        self.inner.state.lock().may_weaken_locks = true;
    }

    /// Which keys have a value, after all own writes including those of the current statement. The transaction commits only
    /// where the answers still hold. It does not conflict with writers that overwrite a value.
    pub async fn hold_present(&self, keys: &[Key], hold: Hold) -> Result<Vec<bool>, TxnError> {
        self.inner.are_present(keys, hold.into(), self.view.basis).await
    }

    /// Which keys have a value; the values stay where they are. With `lock`, locks all of them against other writers first.
    pub async fn are_there(&self, keys: &[Key], lock: bool) -> Result<Vec<bool>, TxnError> {
        let strength = if lock { LockStrength::NoKeyUpdate } else { LockStrength::None };
        let got = self.inner.get_many(keys, strength, WaitPolicy::Block, self.view, Values::None).await?;
        Ok(got.into_iter().map(|g| g.value.is_some()).collect())
    }

    /// Waits for those who have locked the keys, reads what is wanted of their values, and locks the keys that have none. Below
    /// SERIALIZABLE the others may change at any time.
    pub fn lock_absent<'a>(
        &'a self,
        keys: &'a [Key],
        values: Values,
    ) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, TxnError>> {
        Box::pin(async move {
            let found = self.inner.lock_absent(keys, values, self.view).await?;
            if let Some(returned) = self.inner.returned() {
                returned.note_keys(keys.iter().zip(found.iter().map(Option::is_some)));
            }
            Ok(found)
        })
    }

    /// One page of a span of one domicile. Without limits all of it comes in one page (if the server agrees).
    pub fn scan(&self, span: Span, options: ScanOptions) -> BoxFuture<'_, Result<ScanPage, TxnError>> {
        runtime::boxed(move || async move { self.inner.scan(span, options, self.view).await })
    }

    /// One page for each of many disjoint spans, in their order; in one round trip for each range if they are sorted and not in reverse.
    /// The limits bound all pages together; a span that was not finished or not reached has `resume`.
    pub fn scan_many<'a>(
        &'a self,
        spans: &'a [Span],
        options: ScanOptions,
    ) -> BoxFuture<'a, Result<Vec<ScanPage>, TxnError>> {
        runtime::boxed(move || async move { self.inner.scan_many(spans, options, self.view).await })
    }

    /// Flushes if a scan of the spans without locks might. Such scans may then be dropped without harm to the transaction.
    pub async fn prepare_scans(&self, spans: &[Span]) -> Result<(), TxnError> {
        self.inner.prepare_scans(spans, self.view).await
    }

    /// Flushes if this handle sees a buffered write in one of the spans. No scan or remote task flushes for them afterwards.
    pub async fn flush_for(&self, spans: &[Span]) -> Result<(), TxnError> {
        self.inner.flush_for(spans, self.view).await
    }

    /// Cuts a span of one domicile at the borders of its ranges, for scans that run at the same time. The parts ascend, cover the span
    /// exactly and are bounded in number; the borders may be stale. A domicile that hides its keys from here comes in one part.
    ///
    /// It includes `prepare_scans`, so a scan of a part may be dropped. It must not be left unpolled: see `driven`.
    pub fn parts(&self, span: Span) -> BoxFuture<'_, Result<Vec<Span>, TxnError>> {
        Box::pin(async move { self.inner.parts(span, self.view).await })
    }

    /// Writes a value whatever is there. Buffered; sent when the buffer is full, at `flush`, or with the commit.
    pub async fn put(&self, key: impl Into<Key>, value: impl Into<Bytes>) -> Result<(), TxnError> {
        self.inner.write(key.into(), WriteKind::Put(value.into()), 0).await
    }
    pub async fn delete(&self, key: impl Into<Key>) -> Result<(), TxnError> {
        self.inner.write(key.into(), WriteKind::Delete, 0).await
    }
    /// Writes where nothing is; else `ConditionFailed` with `tag` comes from here, a later `flush`, or `commit`.
    pub async fn insert(
        &self,
        key: impl Into<Key>,
        value: impl Into<Bytes>,
        tag: u64,
    ) -> Result<(), TxnError> {
        self.cput(key, value, None, tag).await
    }
    /// Writes where `expected` is (`None`: nothing).
    pub async fn cput(
        &self,
        key: impl Into<Key>,
        value: impl Into<Bytes>,
        expected: Option<Bytes>,
        tag: u64,
    ) -> Result<(), TxnError> {
        let kind = WriteKind::Conditional { value: value.into(), expected, check: Check::AtStatementEnd };
        self.inner.write(key.into(), kind, tag).await
    }
    /// Writes at a key that was made to be new: as `insert`, but nobody looks before the write is sent.
    pub async fn insert_new(
        &self,
        key: impl Into<Key>,
        value: impl Into<Bytes>,
        tag: u64,
    ) -> Result<(), TxnError> {
        let kind = WriteKind::Conditional { value: value.into(), expected: None, check: Check::WhenSent };
        self.inner.write(key.into(), kind, tag).await
    }

    /// Copies a write into the buffer. In a large statement that costs no allocation.
    pub async fn write_entry(&self, key: &[u8], write: crate::EntryWrite<'_>) -> Result<(), TxnError> {
        let due = self.inner.buffer_entry(key, write)?;
        if matches!(due, crate::flush::Due::Nothing) { Ok(()) } else { self.inner.attend_to(due).await }
    }

    /// Says that writes may come without end, so that few are kept back for a commit in one phase.
    pub fn expect_stream(&self) {
        self.inner.state.lock().buffer.is_stream = true;
    }

    /// Demands that nothing is at `key` when the statement ends, as it has left things; nothing is written there. Else
    /// `ConditionFailed` with `tag` comes from `end_statement` or `commit`, or from here once there are many. For keys that are
    /// unique over several places.
    pub async fn require_absent(&self, key: impl Into<Key>, tag: u64) -> Result<(), TxnError> {
        self.inner.require_absent(key.into(), tag).await
    }

    /// Demands that `key` has a value when the statement ends. Else `ConditionFailed` with `tag` comes from `end_statement` or
    /// `commit`, or from here once there are many. It waits for a deleter and takes no lock, so it suits a statement that commits
    /// right away; it costs no round trip if the key lies in a range to which that commit writes.
    pub async fn require_present(&self, key: impl Into<Key>, tag: u64) -> Result<(), TxnError> {
        self.inner.require_present(key.into(), tag).await
    }

    /// The region of whoever runs this transaction; empty: not known.
    pub fn gateway_region(&self) -> &str {
        &self.inner.services.gateway_region
    }
    /// At the end of a statement of a transaction that goes on: a `ConditionFailed` of its `insert`s and `cput`s comes now. A
    /// transaction of one statement calls `commit` right away instead.
    pub async fn end_statement(&self) -> Result<(), TxnError> {
        self.inner.end_statement().await
    }
    /// Sends what is buffered, in parallel by range: only for writes that others must see as locks at once, or that are many.
    pub async fn flush(&self) -> Result<(), TxnError> {
        self.inner.flush(FlushCause::Statement).await
    }

    /// Whether many writes should be sent before the commit, because they may take longer than its deadlines allow. Those that
    /// one batch can commit stay, unless the transaction `is_repeated`: then they may have come too late before.
    pub fn must_flush_before_commit(&self, is_repeated: bool) -> bool {
        self.inner.must_flush_before_commit(is_repeated)
    }

    /// Flushes, and returns what `Db::begin_as` needs to see the writes so far, in any process.
    pub fn share_writes(&self) -> BoxFuture<'_, Result<kv::Txn, TxnError>> {
        Box::pin(async move {
            self.inner.flush(FlushCause::Task).await?;
            let state = self.inner.state.lock();
            Ok(state.proto(self.id(), self.start_ts(), state.sequences.last()))
        })
    }

    /// Flushes, has a cell of another region run a part of this transaction, and returns its answer. The task reads at the write
    /// timestamp, and sees the own writes that a read here would see.
    ///
    /// Tasks that write run one at a time; no savepoint may be set or used meanwhile.
    ///
    /// # Errors
    /// `Restart` if the answer was lost. After an error, or if the future is dropped, the transaction is as after a failed flush.
    pub fn run_task(&self, task: RemoteTask) -> BoxFuture<'_, Result<Bytes, TxnError>> {
        self.run_rechecked_task(task, |_| false)
    }

    /// As `run_task`. If `is_rechecked` accepts the answer, a change in the task's reads only makes the commit run its rechecks. The
    /// caller must add rechecks that cover these reads.
    pub fn run_rechecked_task(
        &self,
        task: RemoteTask,
        is_rechecked: fn(&[u8]) -> bool,
    ) -> BoxFuture<'_, Result<Bytes, TxnError>> {
        Box::pin(self.inner.run_task(task, is_rechecked))
    }

    /// Has a cell of another region read for this transaction, which then stands as if this handle had made those reads. The future
    /// may be dropped, and must not be left unpolled: see `driven`.
    ///
    /// `None`: no cell has completed the task, or the transaction reads the past, which near replicas serve. The caller reads by itself.
    pub fn read_by_task(
        &self,
        task: ReadingTask,
    ) -> BoxFuture<'_, Result<Option<(Findings, StoreId)>, TxnError>> {
        self.inner.returned().into_iter().for_each(ReturnedRows::note_unknown);
        Box::pin(self.inner.read_by_task(task, self.view))
    }

    /// Whether this is the leaf of a reading task whose findings leave the region.
    pub fn reads_for_other_region(&self) -> bool {
        self.inner
            .state
            .lock()
            .tasks
            .destination
            .as_ref()
            .is_some_and(|region| region != self.gateway_region())
    }

    /// Of the leaf of a reading task: the region to which its findings go, and the version of the catalog by which they were asked for.
    pub fn findings_go_to(&self) -> Option<(String, u64)> {
        let state = self.inner.state.lock();
        Some((state.tasks.destination.clone()?, state.catalog_version))
    }

    /// Lets the leaf of a reading task read what must stay in this region. The caller answers for what its findings show.
    pub fn keep_rows_here(&self) {
        let here = self.gateway_region().to_owned();
        self.inner.state.lock().tasks.destination = Some(here);
    }

    pub fn task_cells(&self) -> TaskCells {
        TaskCells(self.inner.clone())
    }

    /// Keeps bytes in a domicile until the transaction ends or rolls back to before this call. It counts as a write.
    pub fn park(&self, domicile: DomicileId, bytes: Bytes) -> BoxFuture<'_, Result<Ticket, TxnError>> {
        Box::pin(async move {
            if self.is_read_only() {
                return Err(TxnError::ReadOnly);
            }
            self.inner.park(domicile, bytes).await
        })
    }

    /// The bytes that any part of this transaction has parked.
    pub fn parked(&self, ticket: Ticket) -> BoxFuture<'_, Result<Bytes, TxnError>> {
        Box::pin(self.inner.parked(ticket))
    }

    /// Begins a statement: its reads see what earlier statements wrote, not its own writes; its deadline starts. Its writes
    /// commit at most `WRITE_LAG_MAX_NS` below the present.
    /// Never called: reads see all that was written.
    pub fn begin_statement(&self) {
        let mut state = self.inner.state.lock();
        if state.nesting.is_nested() {
            return state.begin_nested();
        }
        let clock = &self.inner.services.clock;
        let now = clock.now();
        state.seal_logs(self.inner.id, clock);
        state.begin_statement(now.to_timestamp());
        state.start_deadline();
        if self.is_weak() && !(self.isolation == Isolation::RepeatableRead && self.is_read_only()) {
            state.begin_weak_statement(now.to_timestamp(), clock.uncertainty_limit(now));
        }
    }
    /// Flushes; reads of the same statement then see all that was written until now (constraint checks at its end).
    pub async fn step(&self) -> Result<(), TxnError> {
        self.inner.flush(FlushCause::Statement).await?;
        self.inner.state.lock().sequences.step();
        Ok(())
    }

    /// Later reads of the current statement see all that was written until now. Unlike `step` it sends nothing.
    pub fn see_own_writes(&self) {
        self.inner.state.lock().sequences.step();
    }

    /// After a `Restart` error within a statement of which no row has reached the client: undoes the statement's writes,
    /// forgets its reads, and moves what earlier statements have read to where the new attempt must read.
    ///
    /// # Errors
    /// `Restart` if what earlier statements read has changed: only a new transaction helps. `error` itself if it is not
    /// of a kind that a new attempt of the statement can mend.
    pub fn restart_statement(&self, error: TxnError) -> BoxFuture<'_, Result<(), TxnError>> {
        Box::pin(async move {
            let TxnError::Restart { retry_at, source } = error else { return Err(error) };
            let statement = self.inner.state.lock().statement;
            self.inner.forget_statements(statement);
            {
                let state = &mut *self.inner.state.lock();
                let start = state.statement_start;
                state.tasks.forget_statement();
                state.rollback_to(start);
                state.statement_reads.clear();
                state.copy_reads.clear();
                state.statement_presences.clear();
                state.usable()?;
            }

            let mut at = retry_at.max(self.write_ts());
            if self.inner.options.start.is_none() && self.inner.state.lock().may_forward() {
                // That costs nothing, and at `retry_at` a distant session would read what has changed again already.
                at.forward(self.inner.services.clock.now().to_timestamp());
            }
            self.inner.refresh_to(at, source).await?;

            if self.is_weak() {
                let now = self.inner.services.clock.now().to_timestamp();
                self.inner.state.lock().renew_snapshot(now);
            }
            Ok(())
        })
    }
    /// Moves all reads up to the present if what was read is unchanged; without reads that costs nothing.
    ///
    /// # Errors
    /// `Restart` if something has changed.
    pub fn refresh<'a>(&'a self, reason: &'a str) -> BoxFuture<'a, Result<(), TxnError>> {
        Box::pin(async move {
            if self.inner.options.start.is_some() {
                return Ok(()); // it reads the past on purpose
            }
            if matches!(self.view.basis, Basis::Snapshot(_)) {
                // A statement's snapshot is its present, and that of a transaction must stay.
                return if self.isolation == Isolation::ReadCommitted {
                    Ok(())
                } else {
                    Err(self.retry(reason))
                };
            }
            let at = self.inner.services.clock.now().to_timestamp();
            let cause = TxnRetry::new(at, reason);
            self.inner.refresh_to(at, KvError::TxnRetry(cause)).await
        })
    }

    /// Waits until the transaction's uncertainty has passed, and reads at its end from then on: no value can move the read
    /// timestamp any more. Does nothing unless the transaction is read-only and has not read yet.
    pub fn outwait_uncertainty(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if self.is_read_only() && self.inner.outwait_snapshot().await {
                return;
            }
            let limit = self.inner.state.lock().uncertainty_limit;
            let may_move = || self.is_read_only() && self.inner.state.lock().read_spans().is_empty();
            if !may_move() {
                return;
            }
            self.inner.services.clock.reach(limit).await;

            let _alone = self.inner.read_gate.write().await;
            if may_move() {
                let mut state = self.inner.state.lock();
                state.read_ts.forward(limit);
                state.write_ts.forward(limit);
            }
        })
    }

    /// A point to roll back to, which frees the locks that are taken from now on.
    pub fn savepoint(&self) -> Savepoint {
        let savepoint = self.savepoint_keeping_locks();
        Savepoint { layer: Some(self.inner.state.lock().footprint.begin_layer()), ..savepoint }
    }

    /// A cheaper savepoint for work that is tried again, and wants the same rows then.
    pub fn savepoint_keeping_locks(&self) -> Savepoint {
        let mut state = self.inner.state.lock();
        state.seal_logs(self.inner.id, &self.inner.services.clock);
        let (statement, tasks) = (state.statement, state.tasks.count());
        let savepoint = Savepoint { statement, tasks, ..state.sequences.savepoint() };
        state.buffer.mark_savepoint(savepoint.sequence);
        savepoint
    }
    /// Undoes all writes since the savepoint, which stays. Locks are freed in the background. Mends a failed flush.
    ///
    /// # Errors
    /// The transaction was aborted or has ended.
    pub fn rollback_to(&self, savepoint: Savepoint) -> Result<(), TxnError> {
        self.inner.forget_statements(savepoint.statement + 1);
        let mut state = self.inner.state.lock();
        state.rollback_to(savepoint);
        if state.weak.is_some() && savepoint.statement < state.statement {
            state.tasks.keep_first(savepoint.tasks);
        }
        state.usable()?;
        if let Some(layer) = savepoint.layer {
            self.inner.unlock_since(&mut state, layer);
        }
        Ok(())
    }
    /// Forgets a savepoint of this transaction, once at most: values that only it could bring back need not be sent.
    pub fn release(&self, savepoint: Savepoint) {
        let mut state = self.inner.state.lock();
        state.buffer.release_savepoint(savepoint.sequence);
        if let (Some(layers), Some(layer)) = (&mut state.footprint.layers, savepoint.layer) {
            layers.release(layer);
        }
    }

    /// Whether a refresh would look into one of these spans.
    pub fn has_read_in(&self, spans: &[Span]) -> bool {
        let mut asked = kv_client::spans::SpanSet::new(usize::MAX);
        spans.iter().for_each(|span| asked.insert(span.clone()));

        let reads = self.inner.state.lock().refreshes();
        reads.into_iter().any(|read| match &asked.gaps(read.span.clone())[..] {
            [gap] => gap.start != read.span.start || gap.end_key() != read.span.end_key(),
            _ => true,
        })
    }

    /// Spares later refreshes what has been read in these spans. The caller guarantees that nobody else writes there between the read
    /// timestamp and the commit.
    pub fn forget_reads(&self, spans: Vec<Span>) {
        let mut exclusive = kv_client::spans::SpanSet::new(usize::MAX);
        spans.into_iter().for_each(|span| exclusive.insert(span));

        let state = &mut *self.inner.state.lock();
        for set in [&mut state.reads, &mut state.statement_reads, &mut state.finished_copy_reads] {
            set.subtract(&exclusive);
        }
        state.presences.subtract(&exclusive);
        state.statement_presences.subtract(&exclusive);
        if let Some(weak) = &mut state.weak {
            weak.forget_reads(&exclusive);
        }
    }

    /// The commit must lie at `at` or above, and what was read must be unchanged there.
    pub fn set_commit_from(&self, at: Timestamp) {
        self.inner.state.lock().write_ts.forward(at);
    }

    /// The commit must lie below the value that `deadline` has when the decision is sent.
    pub fn add_commit_deadline(&self, deadline: crate::Deadline) {
        self.inner.state.lock().commit_deadlines.push(deadline);
    }

    /// The commit must lie below `at`. The lowest of all calls counts.
    pub fn set_commit_below(&self, at: Timestamp) {
        let mut state = self.inner.state.lock();
        if state.commit_below.is_zero() || at < state.commit_below {
            state.commit_below = at;
        }
    }
    /// If the transaction writes nothing, it must have read below `at`: the expiry of the lease of the newest descriptors used. (The
    /// reads that went by older ones were refreshed since.)
    pub fn set_read_below(&self, at: Timestamp) {
        self.inner.state.lock().read_below = at;
    }
    /// The catalog by which a client's statements go from now on, if it is newer than the one before: who says whether rows may
    /// leave their region must not know an older one.
    pub fn set_catalog_version(&self, version: u64) {
        let mut state = self.inner.state.lock();
        state.catalog_version = state.catalog_version.max(version);
    }
    /// Says of a background transaction that statements wait for it, so cells serve it ahead of new ones.
    pub fn set_awaited(&self) {
        self.inner.state.lock().is_awaited = true;
    }
    /// Longest wait for one lock, milliseconds; 0: no limit.
    pub fn set_lock_timeout_ms(&self, ms: u64) {
        self.inner.state.lock().lock_timeout_ms = ms;
    }
    /// Longest time of one statement, milliseconds, from the next `begin_statement` on; 0: no limit.
    pub fn set_statement_timeout_ms(&self, ms: u64) {
        self.inner.state.lock().statement_timeout_ms = ms;
    }

    /// Counts from now on which regions are asked, and what that moves; a little slower until the transaction's end.
    pub fn measure(&self) -> Measure {
        Measure::new(self.inner.cost.get_or_init(Default::default).clone())
    }

    /// Tells a transaction that is being measured how to count the rows in the output of a program. The first call holds.
    pub fn count_outputs_by(&self, rows_in_output: fn(&[u8]) -> u64) {
        if let Some(cost) = self.inner.cost.get() {
            cost.count_outputs_by(rows_in_output);
        }
    }

    /// Adds to `served` each domicile that returns rows from now on. The first call holds.
    pub fn report_served(&self, served: &Arc<crate::served::ServedDomiciles>) {
        self.inner.served.get_or_init(|| served.clone());
    }

    /// Tells `returned` of the reads from now on. The first call holds.
    pub fn report_returned(&self, returned: &Arc<ReturnedRows>) {
        self.inner.returned.get_or_init(|| returned.clone());
    }

    /// Counts the keys that are read from now on; a little slower until the transaction's end.
    pub fn count_reads(&self) -> ReadsCount {
        ReadsCount::new(self.inner.reads_tally.get_or_init(Default::default).clone())
    }

    /// Tells a transaction that counts its reads how many keys lie behind the output of a program. The first call holds.
    pub fn count_scanned_by(&self, scanned_for: ScannedFor) {
        if let Some(tally) = self.inner.reads_tally.get() {
            tally.count_scanned_by(scanned_for);
        }
    }

    /// Adds what a leaf of this transaction has counted in another cell.
    pub fn add_reads(&self, read: &KeysRead) {
        if let Some(tally) = self.inner.reads_tally.get() {
            tally.add(read.iter().map(|(index, count)| (*index, *count)));
        }
    }

    /// Ends the transaction, whatever the outcome. After `Ambiguous` only its record knows.
    pub async fn commit(&self) -> Result<CommitInfo, TxnError> {
        self.inner.commit().await
    }

    /// As `commit`, but gives up when `interrupt` comes first. It still succeeds if that is too late.
    ///
    /// # Errors
    /// As `commit` and `settle`.
    pub async fn commit_unless(&self, interrupt: impl Future<Output = ()>) -> Result<CommitInfo, TxnError> {
        self.inner.commit_unless(interrupt).await
    }

    /// Ends the transaction after the future of `commit` was dropped, and tells whether it has committed.
    ///
    /// # Errors
    /// `Cancelled`: it has not, and never will. `Ambiguous`: the range that knows did not answer within seconds.
    pub fn settle(&self) -> BoxFuture<'_, Result<CommitInfo, TxnError>> {
        Box::pin(self.inner.settle())
    }

    /// Undoes everything; locks are let go in the background. Harmless after the end.
    pub async fn rollback(&self) {
        self.inner.rollback().await;
    }
    /// The error by which an attempt asks for another one, as `Db::run` understands it.
    pub fn retry(&self, reason: impl Into<String>) -> TxnError {
        let retry_at = self.inner.state.lock().write_ts;
        let source = KvError::TxnRetry(TxnRetry::new(retry_at, reason));
        let error = TxnError::Restart { retry_at, source };
        debug_assert_eq!(error.kind(), TxnErrorKind::Restart);
        error
    }
}

impl std::fmt::Debug for Transaction {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Transaction")
            .field("id", &self.inner.id)
            .field("name", &self.inner.options.name)
            .finish()
    }
}
