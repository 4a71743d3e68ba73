//! Reads, plain and locking: at the transaction's read timestamp, which moves up when it must and may.

use crate::{
    TxnError,
    coordinator::{Coordinator, Gate, REFRESHES_MAX},
    counts::FlushCause,
    state::State,
    view::View,
    weak::{Basis, Reads},
};
use futures::future::BoxFuture;
use kv::{
    BatchReply, Bytes, Header, Key, KvError, Reply, Request, Span,
    large::{self, UnusedColumns},
    mvcc::LockStrength,
    prefetch::Prefetch,
    program::Program,
    reply::{GetReply, ReplyUnion, Row},
    request::{ColumnIds, Get, Scan, WaitPolicy},
};
use std::sync::Arc;

/// Keys or spans that one batch of reads names at most.
pub(crate) const READS_MAX: usize = 50_000;
/// What one range answers to reads of several keys. It refuses more, and is then asked for fewer keys at a time.
const GET_BYTES_MAX: u64 = 16 << 20;

/// What such reads may bring together: an eighth of the process's memory, within bounds.
pub(crate) fn get_parts_bytes_max() -> usize {
    (runtime::heap::limit_bytes() / 8).clamp(128 << 20, 1 << 30)
}

/// How a span is read.
#[derive(Clone, Debug)]
pub struct ScanOptions {
    pub reverse: bool,
    /// The lock that is taken on each row that is returned.
    pub lock: LockStrength,
    /// With `Skip`, only the rows that are returned and locked count as read.
    pub wait: WaitPolicy,
    /// Replaces the transaction's lock timeout.
    pub lock_timeout_ms: Option<u64>,
    /// With `Skip` and a lock: rows that were written after the read timestamp may be left out too.
    pub skips_newer: bool,
    /// Rows at most; 0: no limit. A locking scan may return fewer although more follow.
    pub keys_max: u64,
    /// With `keys_max`, a hint that so many rows of each span are enough; 0: all are wanted. A page may have more.
    pub span_keys_max: u64,
    /// Bytes at most, about; the first row always comes. 0: no limit.
    pub bytes_max: u64,
    pub values: Values,
}

impl Default for ScanOptions {
    fn default() -> Self {
        ScanOptions {
            reverse: false,
            lock: LockStrength::None,
            wait: WaitPolicy::Block,
            lock_timeout_ms: None,
            skips_newer: false,
            keys_max: 0,
            span_keys_max: 0,
            bytes_max: 0,
            values: Values::All,
        }
    }
}

/// A part of a scan's rows, in the scan's order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ScanPage {
    pub rows: Vec<Row>,
    /// What is left; `None`: nothing.
    pub resume: Option<Span>,
    /// What the cell has made of the rows by `Values::Program`. Absent: the rows have come instead.
    pub output: Option<Bytes>,
}

/// What is wanted of the values that are read. What the transaction itself has written may come whole.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum Values {
    #[default]
    All,
    /// They are rows of a table, and the caller must use only these columns. A refresh compares no others, and their large values
    /// are not read.
    Using(Arc<ColumnIds>),
    /// They stay where they are, and empty ones say that there are some.
    None,
    /// They are rows of a table, and other columns stay where they are.
    Columns(ColumnIds),
    /// As `Columns`, and the cell may answer with the program's output instead. Only for one scan without a lock.
    Program(ColumnIds, Program),
    /// They are index entries, whose rows are read next. See [`Values::prefetching`].
    Prefetching(Arc<(Values, Prefetch)>),
    /// As `Using`, or as `Columns` if `is_trimmed`. But the caller only writes the `unused` columns back under the same key, so it
    /// gets references instead of their large values.
    Carrying { columns: Arc<ColumnIds>, unused: UnusedColumns, is_trimmed: bool },
}

impl Values {
    /// Whether the range answers with all columns.
    fn are_whole(&self) -> bool {
        matches!(self, Values::All | Values::Using(_) | Values::Carrying { is_trimmed: false, .. })
    }

    /// Whether the caller needs a large value in this column, and not just its reference.
    pub(crate) fn needs(&self, column: u32) -> bool {
        match self {
            Values::All => true,
            Values::None => false,
            Values::Using(columns) => columns.ids.contains(&column),
            Values::Columns(columns) | Values::Program(columns, _) => columns.ids.contains(&column),
            Values::Prefetching(both) => both.0.needs(column),
            Values::Carrying { unused, .. } => !unused.contains(column),
        }
    }

    /// Lets the cells return the rows of these index entries too. A following read of those rows without locks, which wants `of_rows`,
    /// may then need no call.
    pub fn prefetching(self, key_mapping: Bytes, of_rows: Values) -> Values {
        let mut asked = Header::default();
        of_rows.ask(&mut asked);
        let prefetch = match asked.columns {
            // A trimmed row must have all its values, because another read may take it and cannot find its references.
            Some(columns) => {
                Prefetch { key_mapping, is_trimmed: true, column_ids: columns.ids, unused_columns: 0 }
            }
            None => Prefetch { key_mapping, unused_columns: asked.unused_columns, ..Prefetch::default() },
        };
        Values::Prefetching(Arc::new((self, prefetch)))
    }

    /// The columns on which the result of a read depends, if they are known.
    pub(crate) fn used_columns(&self) -> Option<Arc<ColumnIds>> {
        match self {
            Values::All | Values::None | Values::Prefetching(_) => None,
            Values::Using(columns) | Values::Carrying { columns, .. } => Some(columns.clone()),
            Values::Columns(columns) | Values::Program(columns, _) => Some(Arc::new(columns.clone())),
        }
    }

    /// Has them asked for by a request.
    pub(crate) fn ask(&self, header: &mut Header) {
        match self {
            Values::All => {}
            Values::Using(columns) => header.unused_columns = UnusedColumns::all_except(&columns.ids).0,
            Values::Carrying { columns, unused, is_trimmed } => {
                header.unused_columns = unused.0;
                header.columns = is_trimmed.then(|| ColumnIds::clone(columns));
            }
            Values::None => header.without_values = true,
            Values::Columns(columns) => header.columns = Some(columns.clone()),
            Values::Program(columns, program) => {
                header.columns = Some(columns.clone());
                header.program = Some(program.clone());
            }
            Values::Prefetching(both) => {
                let (of_entries, prefetch) = &**both;
                of_entries.ask(header);
                header.prefetch = Some(Box::new(prefetch.clone()));
            }
        }
    }
}

/// What one batch brings at most; 0: no limit.
#[derive(Clone, Default)]
pub(crate) struct BatchLimits {
    pub skips_newer: bool,
    pub keys_max: u64,
    pub span_keys_max: u64,
    pub bytes_max: u64,
    pub values: Values,
    /// So many requests at its end only lock, and do not count as reads.
    pub untracked: usize,
    /// See `Header::locks_only_absent`.
    pub locks_only_absent: bool,
    /// Replaces the transaction's limit on the wait for a lock.
    pub lock_timeout_ms: Option<u64>,
}

/// The response to a range that refuses to return the values of all keys at once.
#[derive(Clone, Copy)]
pub(crate) enum TooLarge {
    /// It asks for fewer keys at a time, and collects the values.
    Divide,
    Fail,
}

impl Coordinator {
    pub fn get_many<'a>(
        self: &'a Arc<Self>,
        keys: &'a [Key],
        lock: LockStrength,
        wait: WaitPolicy,
        view: View,
        values: Values,
    ) -> BoxFuture<'a, Result<Vec<GetReply>, TxnError>> {
        self.get_filled(keys, lock, wait, view, values, TooLarge::Divide)
    }

    pub(crate) fn get_filled<'a>(
        self: &'a Arc<Self>,
        keys: &'a [Key],
        lock: LockStrength,
        wait: WaitPolicy,
        view: View,
        values: Values,
        too_large: TooLarge,
    ) -> BoxFuture<'a, Result<Vec<GetReply>, TxnError>> {
        runtime::boxed(move || async move {
            let mut replies = self.get_with_buffer(keys, lock, wait, view, values.clone(), too_large).await?;
            if let Some(returned) = self.returned() {
                returned.note_keys(keys.iter().zip(replies.iter().map(|reply| reply.value.is_some())));
            }

            let rows = with_references(keys.iter().zip(replies.iter_mut().map(|reply| reply.value.as_mut())));
            if !rows.is_empty() {
                Box::pin(self.fill_rows(rows, &values, view)).await?;
            }
            Ok(replies)
        })
    }

    async fn get_with_buffer(
        self: &Arc<Self>,
        keys: &[Key],
        lock: LockStrength,
        wait: WaitPolicy,
        mut view: View,
        values: Values,
        too_large: TooLarge,
    ) -> Result<Vec<GetReply>, TxnError> {
        if lock != LockStrength::None && self.is_read_only() {
            return Err(TxnError::ReadOnly);
        }
        self.refuse_reinserted(keys.iter(), view)?;

        // What this transaction has written and not sent yet is nobody else's business.
        let own = {
            let state = self.state.lock();
            state.usable()?;
            let sequence = view.fix(&state);
            if let Some(value) = state.value_of_locked_row(keys, lock, view) {
                return Ok(vec![GetReply { value: Some(value), ..Default::default() }]);
            }
            keys.iter().map(|k| state.buffer.value_at(k, sequence)).collect::<Vec<_>>()
        };
        if own.iter().all(Option::is_none) {
            return self.get_in_parts(keys, lock, wait, view, values, too_large).await;
        }

        let asked: Vec<usize> = {
            let state = self.state.lock();
            (0..keys.len()).filter(|at| own[*at].is_none() || state.needs_upgrade(&keys[*at], lock)).collect()
        };
        let asked_keys: Vec<Key> = asked.iter().map(|at| keys[*at].clone()).collect();
        let read = self.get_in_parts(&asked_keys, lock, wait, view, values, too_large).await?;

        let mut replies: Vec<_> = own
            .iter()
            .map(|own| GetReply { value: own.clone().flatten(), skipped: false, deferral: None })
            .collect();
        for (at, reply) in asked.into_iter().zip(read) {
            if own[at].is_none() || reply.skipped {
                replies[at] = reply;
            }
        }
        Ok(replies)
    }

    /// Reads keys at their ranges, past the buffer.
    pub async fn get_at_ranges(
        self: &Arc<Self>,
        keys: &[Key],
        lock: LockStrength,
        wait: WaitPolicy,
        view: View,
        values: Values,
    ) -> Result<Vec<GetReply>, TxnError> {
        self.get_in_parts(keys, lock, wait, view, values, TooLarge::Divide).await
    }

    async fn get_in_parts(
        self: &Arc<Self>,
        keys: &[Key],
        lock: LockStrength,
        wait: WaitPolicy,
        view: View,
        values: Values,
        too_large: TooLarge,
    ) -> Result<Vec<GetReply>, TxnError> {
        let (mut replies, mut got_bytes, mut part_keys) = (Vec::new(), 0, keys.len());
        while replies.len() < keys.len() {
            if got_bytes > get_parts_bytes_max() {
                let text = format!(
                    "the values of {} keys exceed {} bytes: read fewer rows at once",
                    keys.len(),
                    get_parts_bytes_max()
                );
                return Err(KvError::invalid(text).into());
            }

            let part = &keys[replies.len()..keys.len().min(replies.len() + part_keys)];
            match self.get_at_once(part, lock, wait, view, values.clone()).await {
                Ok(got) if got.len() == keys.len() => return Ok(got),
                Ok(got) => {
                    got_bytes += got.iter().flat_map(|reply| &reply.value).map(Bytes::len).sum::<usize>();
                    replies.extend(got);
                }
                Err(TxnError::InvalidRequest { .. })
                    if part.len() > 1 && matches!(too_large, TooLarge::Divide) =>
                {
                    part_keys = part.len().div_ceil(4)
                }
                Err(error) => return Err(error),
            }
        }
        Ok(replies)
    }

    async fn get_at_once(
        self: &Arc<Self>,
        keys: &[Key],
        lock: LockStrength,
        wait: WaitPolicy,
        view: View,
        values: Values,
    ) -> Result<Vec<GetReply>, TxnError> {
        let lock = self.state.lock().strength(lock);
        let requests = keys.iter().map(|k| Request::Get(Get { key: k.clone(), lock: lock as i32 })).collect();
        let locking = lock != LockStrength::None;
        let reads_newest_row = values.are_whole() && lock.covers(LockStrength::NoKeyUpdate);
        let bytes_max = if keys.len() > 1 { GET_BYTES_MAX } else { 0 };
        let limits = BatchLimits { values, bytes_max, ..BatchLimits::default() };
        let reply = self.read(requests, limits, locking, wait, view).await?;
        let replies: Vec<GetReply> = reply
            .replies
            .into_iter()
            .filter_map(|r| match r.reply {
                Some(Reply::Get(get)) => Some(get),
                _ => None,
            })
            .collect();
        if replies.len() != keys.len() {
            return Err(KvError::bug(format!("{} replies to {} reads", replies.len(), keys.len())).into());
        }
        if reads_newest_row && let [GetReply { value: Some(value), .. }] = &replies[..] {
            self.state.lock().remember_locked_row(&keys[0], value, lock, view);
        }
        Ok(replies)
    }

    pub async fn scan(
        self: &Arc<Self>,
        span: Span,
        options: ScanOptions,
        view: View,
    ) -> Result<ScanPage, TxnError> {
        let mut pages = self.scan_with_buffer(vec![span], options, view).await?;
        pages.pop().ok_or_else(|| KvError::bug("a scan was not answered").into())
    }

    pub async fn flush_for(self: &Arc<Self>, spans: &[Span], view: View) -> Result<(), TxnError> {
        let is_written = {
            let state = self.state.lock();
            let sequence = view.sequence(&state);
            spans.iter().any(|span| state.buffer.touches(span, sequence))
        };
        if is_written { self.flush(FlushCause::Scan).await } else { Ok(()) }
    }

    pub async fn parts(self: &Arc<Self>, span: Span, view: View) -> Result<Vec<Span>, TxnError> {
        let timeout_ms = {
            let state = self.state.lock();
            state.usable()?;
            if view.is_of_current_statement(&state) { state.timeout_ms()? } else { 0 }
        };
        self.prepare_scans(std::slice::from_ref(&span), view).await?;

        let parts = if span.is_point() {
            vec![span]
        } else {
            self.services.sender.cut_by_ranges(span, timeout_ms).await?
        };
        self.state.lock().scan_parts += parts.len();
        Ok(parts)
    }

    pub async fn scan_many(
        self: &Arc<Self>,
        spans: &[Span],
        options: ScanOptions,
        view: View,
    ) -> Result<Vec<ScanPage>, TxnError> {
        if spans.is_empty() {
            return Ok(Vec::new());
        }
        let (asked, unreached) = spans.split_at(spans.len().min(READS_MAX));

        // Only a span with an end can be resumed.
        let asked = asked.iter().map(|span| Span::new(span.start.clone(), span.end_key())).collect();
        let mut pages = self.scan_with_buffer(asked, options, view).await?;
        pages.extend(
            unreached.iter().map(|span| ScanPage { resume: Some(span.clone()), ..ScanPage::default() }),
        );
        Ok(pages)
    }

    /// Scans spans at their ranges, past the buffer.
    pub async fn scan_at_ranges(
        self: &Arc<Self>,
        spans: Vec<Span>,
        options: ScanOptions,
        view: View,
    ) -> Result<Vec<ScanPage>, TxnError> {
        let ScanOptions {
            reverse,
            lock,
            wait,
            lock_timeout_ms,
            skips_newer,
            keys_max,
            span_keys_max,
            bytes_max,
            values,
        } = options;
        let lock = self.state.lock().strength(lock);
        let requests = spans.into_iter().map(|span| Request::Scan(Scan { span, reverse, lock: lock as i32 }));
        let reads_newest_row = values.are_whole() && lock.covers(LockStrength::NoKeyUpdate);
        let limits = BatchLimits {
            lock_timeout_ms,
            skips_newer,
            keys_max,
            span_keys_max,
            bytes_max,
            values,
            ..BatchLimits::default()
        };

        let reply = self.read(requests.collect(), limits, lock != LockStrength::None, wait, view).await?;
        if reads_newest_row
            && let [ReplyUnion { reply: Some(Reply::Scan(page)) }] = &reply.replies[..]
            && let [row] = &page.rows[..]
        {
            self.state.lock().remember_locked_row(&row.key, &row.value, lock, view);
        }
        let pages = reply.replies.into_iter().map(|r| match r.reply {
            Some(Reply::Scan(scan)) => {
                Ok(ScanPage { rows: scan.rows, resume: scan.resume, output: scan.output })
            }
            _ => Err(KvError::bug("a scan was not answered by rows").into()),
        });
        pages.collect()
    }

    /// Sends reads until they are answered at the read timestamp, and notes what they have read and locked.
    pub async fn read(
        self: &Arc<Self>,
        mut requests: Vec<Request>,
        limits: BatchLimits,
        locking: bool,
        wait: WaitPolicy,
        view: View,
    ) -> Result<BatchReply, TxnError> {
        if locking && self.is_read_only() {
            return Err(TxnError::ReadOnly);
        }
        if locking {
            self.await_unlocking().await;
            if wait != WaitPolicy::Block {
                Box::pin(self.await_earlier_releases(&requests)).await;
            }
            if self.allows_fast_writes() {
                self.state.lock().defer_reads();
            }
        }

        if let Basis::Snapshot(snapshot) = view.basis {
            let reads = Reads { requests: &requests, limits: &limits, wait, view };
            return runtime::boxed(|| self.read_snapshot(reads, snapshot)).await;
        }

        for _ in 0..REFRESHES_MAX {
            let error = {
                // Checks go out side by side, and move the read timestamp without a refresh anyway.
                let gate = match view.basis {
                    Basis::Serial => self.enter().await,
                    _ => Gate::Shared(self.read_gate.read().await),
                };
                let header = {
                    let state = &mut *self.state.lock();
                    let mut header = self.read_header(state, &requests, &limits, wait, view)?;
                    header.can_forward_read_ts = gate.may_forward(state);
                    header
                };
                if locking {
                    self.start_heartbeat();
                    self.confirm_alive(|| start_keys(&requests)).await?;
                }
                let generation = header.lock_generation;
                match self.send(header, requests.clone()).await {
                    Ok(reply) => {
                        if limits.locks_only_absent {
                            drop_locks_of_present(&mut requests, &reply);
                        }
                        if locking {
                            let mut granted = locked_keys(&requests, &reply);
                            granted.retain(|(_, lock)| *lock != LockStrength::None);
                            let mut state = self.state.lock();
                            state.note_granted(granted, generation);
                            state.note_deferrals(&requests, &reply);
                        }
                        self.track(&requests, &limits, &reply, wait, view);
                        if self.state.lock().footprint.has_intents() {
                            self.confirm_alive(|| start_keys(&requests)).await?;
                        }
                        return Ok(reply);
                    }
                    Err(error) => error,
                }
            };
            Box::pin(self.react(error)).await?;
        }
        Err(self.too_many_refreshes())
    }

    /// Notes the locks that a batch of reads may take, and makes its header.
    pub fn read_header(
        &self,
        state: &mut State,
        requests: &[Request],
        limits: &BatchLimits,
        wait: WaitPolicy,
        view: View,
    ) -> Result<Header, TxnError> {
        state.usable()?;
        for request in requests.iter().filter(|request| request.is_write()) {
            state.footprint.lock_rows(request.span(), strength_of(request), view.lock_layer);
        }
        self.check_start(state)?;

        // A follower serves only reads of sequence 0. Leaves and readers from `Db::begin_as` may not know where the intents are.
        let knows_intents = self.options.start.is_none() && !state.tasks.is_leaf();
        let may_meet_own =
            |request: &Request| request.is_write() || state.has_intents_near(&request.span().start);
        let sequence = match view.sequence(state) {
            0 => 0,
            sequence if !knows_intents || requests.iter().any(may_meet_own) => sequence,
            _ => 0,
        };

        let mut header = self.header_without_deadline(state, sequence, wait);
        if view.is_of_current_statement(state) {
            header.timeout_ms = state.timeout_ms()?;
        }
        if let (Basis::Check | Basis::Search, Some(txn)) = (view.basis, &mut header.txn) {
            // Constraints hold by the order of timestamps, whatever the order in real time was.
            txn.uncertainty_limit = txn.read_ts;
        }

        header.lock_generation = state.store_locks_of(requests, view.basis);
        state.allow_deferral(&mut header, requests);
        header.locks_only_absent = limits.locks_only_absent;
        header.lock_timeout_ms = limits.lock_timeout_ms.unwrap_or(header.lock_timeout_ms);
        header.skips_newer = limits.skips_newer;
        header.keys_max = limits.keys_max;
        header.span_keys_max = limits.span_keys_max;
        header.bytes_max = limits.bytes_max;
        limits.values.ask(&mut header);
        Ok(header)
    }

    /// Keeps what was read, for a refresh.
    fn track(
        &self,
        requests: &[Request],
        limits: &BatchLimits,
        reply: &BatchReply,
        wait: WaitPolicy,
        view: View,
    ) {
        if self.options.start.is_some() {
            return;
        }
        let state = &mut *self.state.lock();
        let requests = &requests[..requests.len() - limits.untracked];
        if view.basis != Basis::Serial && limits.locks_only_absent {
            // The commit proves nothing of the keys that are there.
            return state.note_locks(requests, reply, state.read_ts);
        }
        if view.basis != Basis::Serial {
            return state.track_check(requests, reply, view.basis);
        }

        if wait == WaitPolicy::Skip {
            // Others are about to change the rows that were left out, so the answer promises nothing about them.
            let locked =
                locked_keys(requests, reply).into_iter().filter(|(_, lock)| *lock != LockStrength::None);
            return locked.for_each(|(key, _)| view.read_set(state).insert(Span::point(key)));
        }

        let is_serializable = state.weak.is_none() && state.tasks.rechecked.is_none();
        let columns = limits.values.used_columns().filter(|_| is_serializable);
        // The caller of `lock_absent` that wants no values depends only on the presence of the other keys.
        let wants_presence = limits.locks_only_absent && limits.values == Values::None;
        for (request, reply) in requests.iter().zip(&reply.replies) {
            let span = read_span(request, reply);
            let is_presence = wants_presence || matches!(request, Request::Presence(_));
            match &reply.reply {
                Some(Reply::Get(got)) if is_presence && got.value.is_some() => {
                    if let Some(leaf) = &mut state.tasks.rechecked {
                        leaf.proofs.note_presence(&span, state.read_ts);
                    }
                    state.statement_presences.insert(span);
                }
                _ => {
                    if let Some(leaf) = &mut state.tasks.rechecked {
                        leaf.proofs.note_read(&span, state.read_ts);
                    }
                    // A locked row may be written back, so all of its columns count.
                    view.read_set(state).insert_using(span, columns.as_ref().filter(|_| !request.is_write()));
                }
            }
        }
    }
}

/// Selects the rows that must pass through `Coordinator::fill_rows`.
pub(crate) fn with_references<'r>(
    rows: impl Iterator<Item = (&'r Key, Option<&'r mut Bytes>)>,
) -> Vec<(&'r Key, &'r mut Bytes)> {
    rows.filter_map(|(key, row)| Some((key, row.filter(|row| large::has_references(key, row))?))).collect()
}

/// The strength for which a locking read asks.
fn strength_of(request: &Request) -> LockStrength {
    match request {
        Request::Get(get) => get.lock(),
        Request::Scan(scan) => scan.lock(),
        Request::LockRows(rows) => rows.lock(),
        Request::Presence(_) => LockStrength::KeyShare,
        _ => LockStrength::Exclusive,
    }
}

fn start_keys(requests: &[Request]) -> Vec<Key> {
    requests.iter().map(|request| request.span().start).collect()
}

/// Makes the requests say which locks were granted under `Header::locks_only_absent`.
fn drop_locks_of_present(requests: &mut [Request], reply: &BatchReply) {
    for (request, reply) in requests.iter_mut().zip(&reply.replies) {
        if let (Request::Get(get), Some(Reply::Get(GetReply { value: Some(_), .. }))) =
            (request, &reply.reply)
        {
            get.lock = LockStrength::None as i32;
        }
    }
}

/// The part of its span that a request has read.
pub(crate) fn read_span(request: &Request, reply: &ReplyUnion) -> Span {
    let span = request.span();
    let (Request::Scan(scan), Some(Reply::Scan(page))) = (request, &reply.reply) else { return span };
    match &page.resume {
        None => span,
        Some(resume) if scan.reverse => Span::new(resume.end_key(), span.end_key()),
        Some(resume) => Span::new(span.start, resume.start.clone()),
    }
}

/// The keys that locking reads have locked.
pub(crate) fn locked_keys(requests: &[Request], reply: &BatchReply) -> Vec<(Key, LockStrength)> {
    let mut keys = Vec::with_capacity(requests.len());
    for (request, reply) in requests.iter().zip(&reply.replies) {
        match (request, &reply.reply) {
            (Request::Get(get), Some(Reply::Get(got))) if !got.skipped => {
                keys.push((get.key.clone(), get.lock()));
            }
            (Request::Presence(asked), Some(Reply::Get(got))) if got.value.is_some() => {
                keys.push((asked.key.clone(), LockStrength::KeyShare));
            }
            (Request::Scan(scan), Some(Reply::Scan(page))) => {
                keys.extend(page.rows.iter().map(|row| (row.key.clone(), scan.lock())));
            }
            _ => {}
        }
    }
    keys
}
