//! The way in: transactions, and single requests without one.

use crate::{
    ScanOptions, ScanPage, Transaction, TxnError, TxnOptions, WorkError,
    coordinator::{Coordinator, Services},
    sequence::Sequences,
    state::State,
};
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, Bytes, Header, Key, KvError, Reply, Request, Span, Timestamp,
    error::ErrorKind,
    reply::Contested,
    request::{ConditionalPut, Get, Increment, Ingest, Put, RangeInfo, Refresh, Scan, WaitPolicy},
};
use kv_client::{Sender, resolve::Resolver};
use runtime::{Clock, Entropy};
use std::sync::atomic::Ordering;
use std::{future::Future, sync::Arc};
use tokio::time::{Duration, sleep};

/// What a process says of itself.
#[derive(Clone, Debug, Default)]
pub struct DbOptions {
    pub gateway_region: String,
}

/// Cheap to clone. Must be made within a tokio runtime, which then cleans up after ended transactions.
#[derive(Clone)]
pub struct Db {
    pub(crate) services: Arc<Services>,
}

/// How often an internal transaction is tried.
const RUN_ATTEMPTS_MAX: u32 = 40;
/// How often a request without transaction is tried when it meets newer values.
const SINGLE_ATTEMPTS_MAX: u32 = 20;
/// Ranges that are asked up to where they are closed, one after the other.
const CLOSED_RANGES_MAX: usize = 16;
/// How long each may take.
const CLOSED_TIMEOUT_MS: u64 = 1_000;
const BACKOFF_FIRST_MS: u64 = 2;
const BACKOFF_MAX_MS: u64 = 250;

impl Db {
    pub fn new(
        sender: Arc<dyn Sender>,
        clock: Arc<Clock>,
        entropy: Arc<dyn Entropy>,
        options: DbOptions,
    ) -> Db {
        let resolver = Resolver::start(sender.clone());
        let gateway_region = options.gateway_region;
        Db {
            services: Arc::new(Services {
                cleaner: kv_client::staged::clean::Cleaner::new(sender.clone()),
                young: Default::default(),
                runtime: tokio::runtime::Handle::current(),
                sender,
                clock,
                entropy,
                resolver,
                gateway_region,
                gateway_store: Default::default(),
                counts: Arc::default(),
                block_limits: Default::default(),
                large_buffers: Arc::new(tokio::sync::Semaphore::new(crate::flush::LARGE_BUFFERS_MAX)),
                lock_holders: Arc::default(),
                fast_writes: Default::default(),
                draws: Default::default(),
                unanimous_commits: Default::default(),
            }),
        }
    }

    /// Says that every process of the cluster understands the requests and records of release 0.5. There is no way back.
    pub fn allow_fast_writes(&self) {
        self.services.fast_writes.store(true, Ordering::Relaxed);
    }

    /// Whether `allow_fast_writes` has been called.
    pub fn allows_fast_writes(&self) -> bool {
        self.services.fast_writes.load(Ordering::Relaxed)
    }

    /// Lets a test send few writes as blocks. The first call counts.
    pub fn set_block_limits(&self, limits: crate::BlockLimits) {
        self.services.block_limits.get_or_init(|| limits);
    }

    /// Names the cell in which this process serves SQL, so that leases can follow its sessions. The first call counts.
    pub fn set_gateway_store(&self, store: kv::StoreId) {
        self.services.gateway_store.get_or_init(|| store);
    }

    /// The region of this process; empty: not known.
    pub fn gateway_region(&self) -> &str {
        &self.services.gateway_region
    }

    pub fn counts(&self) -> &Arc<crate::TxnCounts> {
        &self.services.counts
    }

    pub fn clock(&self) -> &Arc<Clock> {
        &self.services.clock
    }

    /// Random numbers that repeat in the simulator. Secrets must not come from here.
    pub fn entropy(&self) -> &Arc<dyn Entropy> {
        &self.services.entropy
    }

    pub fn sender(&self) -> &Arc<dyn Sender> {
        &self.services.sender
    }
    pub fn begin(&self, options: TxnOptions) -> Transaction {
        Transaction::new(Coordinator::new(self.services.clone(), options))
    }

    /// A reader at `at` that also sees the writes which `writer` has shared, and never waits for its locks. The writer need not refresh
    /// these reads. It must neither write nor roll back while their answers matter.
    pub fn begin_as(&self, writer: &kv::Txn, at: Timestamp) -> Transaction {
        let options = TxnOptions {
            name: "shared writes".to_owned(),
            start: Some(at),
            is_background: true,
            ..Default::default()
        };
        let mut state = State::new(at, at, &options);
        state.sequences = Sequences::after(writer, writer.sequence);

        let id = kv::TxnId::from_slice(&writer.id).unwrap_or_default();
        Transaction::new(Coordinator::with_state(self.services.clone(), options, id, writer.start_ts, state))
    }

    /// Runs `work` in a transaction and commits it; again from the beginning when it must restart.
    ///
    /// # Errors
    /// What `work` or the commit says, unless it asks for a restart; the last such after 40 attempts. `Ambiguous` is never
    /// tried again.
    pub fn run<T, F, Fut>(&self, options: TxnOptions, work: F) -> impl Future<Output = Result<T, TxnError>>
    where
        F: Fn(Transaction) -> Fut,
        Fut: Future<Output = Result<T, TxnError>>,
    {
        self.transact(options, work)
    }

    /// As [`Db::run`], for work with an error type of its own. Every error rolls the transaction back.
    ///
    /// # Errors
    /// As `run`.
    pub async fn transact<T, E, F, Fut>(&self, mut options: TxnOptions, work: F) -> Result<T, E>
    where
        E: WorkError,
        F: Fn(Transaction) -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        let mut attempt = 0;
        loop {
            let txn = self.begin(options.clone());
            let (restart_at, error) = match work(txn.clone()).await {
                Ok(value) => match txn.commit().await {
                    Ok(_) => return Ok(value),
                    Err(error) => (error.restart_at(), error.into()),
                },
                Err(error) => (error.restart_at(), error),
            };
            txn.rollback().await;

            let Some(restart_at) = restart_at.filter(|_| attempt < RUN_ATTEMPTS_MAX) else {
                return Err(error);
            };
            options.not_before.forward(restart_at);
            self.backoff(attempt).await;
            attempt += 1;
        }
    }

    /// The newest value, without a transaction.
    pub async fn get(&self, key: impl Into<Key>) -> Result<Option<Bytes>, TxnError> {
        match self.single(Request::Get(Get { key: key.into(), lock: 0 })).await? {
            Reply::Get(r) => Ok(r.value),
            _ => Err(wrong_reply()),
        }
    }

    /// The value of a key if it is certain that nobody has written it after `since`; `None` also if that cannot be found out.
    pub fn get_if_unchanged(&self, key: Key, since: Timestamp) -> BoxFuture<'_, Option<Bytes>> {
        Box::pin(async move {
            // The uncertainty reaches to the present, so any newer version fails the read.
            let uncertainty_limit = self.services.clock.uncertainty_limit(self.services.clock.now());
            let header = Header { timestamp: since, uncertainty_limit, ..self.header() };
            let get = Request::Get(Get { key, ..Default::default() });
            let mut reply = self.services.sender.send(BatchRequest::new(header, vec![get])).await.ok()?;
            match reply.replies.pop()?.reply? {
                Reply::Get(found) if reply.timestamp <= since => found.value,
                _ => None,
            }
        })
    }

    /// Whether it is certain that nobody has written in `span` in `(from, to]`. If nobody has written its table, the cost does not
    /// grow with the rows.
    pub fn is_unchanged(&self, span: Span, from: Timestamp, to: Timestamp) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let reader =
                Coordinator::new(self.services.clone(), TxnOptions { start: Some(to), ..Default::default() });
            // Any sequence but 0 keeps it from followers, which would have to look at the rows.
            let mut header = reader.header_without_deadline(&reader.state.lock(), 1, WaitPolicy::Error);
            if let Some(txn) = &mut header.txn {
                // The range learns from it how far clocks may differ.
                txn.uncertainty_limit = to.add_ns(self.services.clock.max_offset_ns());
            }

            let refresh = Request::Refresh(Refresh { span, from, presence_only: false, columns: None });
            from <= to && reader.refresh_lot(&header, vec![refresh]).await.is_ok()
        })
    }

    /// Writes one value, at once and by itself.
    pub async fn put(&self, key: impl Into<Key>, value: impl Into<Bytes>) -> Result<(), TxnError> {
        let put = Put { key: key.into(), value: value.into(), sequence: 0, ..Default::default() };
        self.single(Request::Put(put)).await.map(|_| ())
    }
    /// Writes one value if `expected` is there (`None`: nothing).
    pub async fn cput(
        &self,
        key: impl Into<Key>,
        value: impl Into<Bytes>,
        expected: Option<Bytes>,
    ) -> Result<(), TxnError> {
        let put = ConditionalPut {
            key: key.into(),
            value: value.into(),
            expected,
            sequence: 0,
            ..Default::default()
        };
        self.single(Request::ConditionalPut(put)).await.map(|_| ())
    }
    /// Adds to a counter and returns the new value. Final at once: not undone by any transaction.
    ///
    /// # Errors
    /// `Ambiguous` if the answer was lost: a gap in a sequence of ids is harmless, so the caller may try again.
    pub async fn increment(&self, key: impl Into<Key>, by: i64) -> Result<i64, TxnError> {
        match self.single(Request::Increment(Increment { key: key.into(), by, sequence: 0 })).await? {
            Reply::Increment(r) => Ok(r.value),
            _ => Err(wrong_reply()),
        }
    }
    /// One page of a span at one timestamp, the present one. Locks are not taken (`options.lock` is ignored).
    pub fn scan(&self, span: Span, options: ScanOptions) -> BoxFuture<'_, Result<ScanPage, TxnError>> {
        Box::pin(async move {
            let now = self.services.clock.now();
            let mut header = self.header();
            header.timestamp = now.to_timestamp();
            header.uncertainty_limit = self.services.clock.uncertainty_limit(now);
            header.keys_max = options.keys_max;
            header.bytes_max = options.bytes_max;
            options.values.ask(&mut header);
            let request = Request::Scan(Scan { span, reverse: options.reverse, lock: 0 });
            let mut reply = self.send_single(header, vec![request]).await?;
            match reply.replies.pop().and_then(|r| r.reply) {
                Some(Reply::Scan(r)) => Ok(ScanPage { rows: r.rows, resume: r.resume, output: r.output }),
                _ => Err(wrong_reply()),
            }
        })
    }
    /// Up to where replicas near by can serve reads of `spans` now, without their leaseholders.
    ///
    /// # Errors
    /// There are none near by that answer, the domicile hides its ranges from here, or the spans lie in more than
    /// `CLOSED_RANGES_MAX` of them.
    pub fn closed_near<'a>(&'a self, spans: &'a [Span]) -> BoxFuture<'a, Result<Timestamp, TxnError>> {
        Box::pin(async move {
            let (mut closed, mut left) = (Timestamp::MAX, CLOSED_RANGES_MAX);
            for span in spans {
                let (mut at, end) = (span.start.clone(), span.end_key());
                while at < end {
                    left = left.checked_sub(1).ok_or_else(|| {
                        KvError::invalid(format!("the spans lie in more than {CLOSED_RANGES_MAX} ranges"))
                    })?;
                    let header =
                        Header { follower_read: true, timeout_ms: CLOSED_TIMEOUT_MS, ..self.header() };
                    let ask = Request::RangeInfo(RangeInfo { key: at.clone() });
                    let reply = self.services.sender.send(BatchRequest::new(header, [ask])).await?;
                    let Some(Some(Reply::RangeInfo(info))) =
                        reply.replies.into_iter().next().map(|r| r.reply)
                    else {
                        return Err(wrong_reply());
                    };
                    if !info.range.contains(&at) {
                        return Err(KvError::unavailable("where the range ends is not told here").into());
                    }
                    closed = closed.min(info.closed);
                    at = info.range.span.end;
                }
            }
            Ok(closed)
        })
    }

    /// A reader of what the surviving replicas have closed of `spans`, if the text of a read's `failure` says that the system domicile
    /// stands still (`kv_client::route`). Nothing changes there meanwhile, but its last seconds may not be closed.
    pub async fn reader_of_standstill(&self, failure: &str, spans: &[Span]) -> Option<Transaction> {
        if !kv_client::route::names_system_standstill(failure) {
            return None;
        }
        let (name, start) = ("the last closed state".to_owned(), Some(self.closed_near(spans).await.ok()?));
        Some(self.begin(TxnOptions { name, start, follower_read: true, ..Default::default() }))
    }

    /// Adds committed versions at `at`, below whatever writers have written since: see `kv::request::Ingest`. Returns the keys
    /// at which others have written.
    ///
    /// # Errors
    /// A part may have been done; doing it again is harmless.
    pub fn ingest(&self, block: Ingest, at: Timestamp) -> BoxFuture<'_, Result<Vec<Contested>, TxnError>> {
        Box::pin(async move {
            let header = Header { timestamp: at, is_background: true, ..self.header() };
            let block = if self.allows_fast_writes() { block } else { block.flattened() };
            let batch = BatchRequest::new(header, [Request::Ingest(block)]);
            let mut reply = self.services.sender.send(batch).await?;
            match reply.replies.pop().and_then(|r| r.reply) {
                Some(Reply::Ingest(r)) => Ok(r.contested),
                _ => Err(wrong_reply()),
            }
        })
    }

    /// The regions among these of which no cell answers. Takes a round trip if all do, and some seconds otherwise.
    pub async fn missing_regions(&self, among: &[String]) -> Vec<String> {
        self.services.sender.missing_regions(among).await
    }

    /// Sends a batch of system requests (admin, look-up, heartbeat of something) as it is, with this process's header.
    pub fn send(
        &self,
        requests: Vec<Request>,
        timeout_ms: u64,
    ) -> BoxFuture<'_, Result<BatchReply, KvError>> {
        Box::pin(async move {
            let header = Header { timeout_ms, ..self.header() };
            self.services.sender.send(BatchRequest::new(header, requests)).await
        })
    }

    pub(crate) fn header(&self) -> Header {
        Header {
            principal: kv::request::SYSTEM_PRINCIPAL.into(),
            gateway_region: self.services.gateway_region.clone(),
            ..Default::default()
        }
    }
    pub(crate) async fn single(&self, request: Request) -> Result<Reply, TxnError> {
        let mut reply = self.send_single(self.header(), vec![request]).await?;
        reply.replies.pop().and_then(|r| r.reply).ok_or_else(wrong_reply)
    }
    /// Sends until no newer value stands in the way.
    pub(crate) async fn send_single(
        &self,
        mut header: Header,
        requests: Vec<Request>,
    ) -> Result<BatchReply, TxnError> {
        let mut attempt = 0;
        loop {
            match self.services.sender.send(BatchRequest::new(header.clone(), requests.clone())).await {
                Ok(reply) => {
                    // As with the commit of a transaction. A counter is read at its newest value, whenever that is.
                    if !requests.iter().all(|r| matches!(r, Request::Increment(_) | Request::Draw(_))) {
                        self.services.clock.reach(reply.timestamp).await;
                    }
                    return Ok(reply);
                }
                Err(error) if error.kind() == ErrorKind::RestartTxn && attempt < SINGLE_ATTEMPTS_MAX => {
                    let at = error.refresh_target().unwrap_or(Timestamp::ZERO);
                    if !header.timestamp.is_zero() {
                        header.timestamp.forward(at);
                    }
                    self.backoff(attempt / 4).await;
                    attempt += 1;
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
    async fn backoff(&self, attempt: u32) {
        let ms = (BACKOFF_FIRST_MS << attempt.min(10)).min(BACKOFF_MAX_MS);
        sleep(Duration::from_millis(self.services.entropy.below(ms + 1))).await;
    }
}

pub(crate) fn wrong_reply() -> TxnError {
    KvError::bug("the reply does not fit the request").into()
}
