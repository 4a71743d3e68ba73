//! The sender: splits a batch by range, finds who serves each part, and follows the cluster when it moves.
//!
//! What may be sent again when an answer was lost, and why (see `split::resend_is_safe`):
//!
//! ```text
//! write of a transaction    yes   intents are laid by (transaction id, sequence)
//! EndTxn                    yes   a record ends once, and one that committed stays until its coordinator knows
//! one-phase commit          yes   its version names the transaction; see `commit`
//! read, refresh, resolve    yes
//! write without transaction no    -> Ambiguous
//! remote task               no    -> Ambiguous
//! ```

use super::{
    cache::{CachedRange, RangeCache},
    domicile::DomicileCache,
    outage::{self, Outages},
    retry::Call,
    split::{self, Gathered, Piece},
};
use crate::{CellTransport, Clock, Cost, Entropy, Sender, clock::ClockFault};
use async_trait::async_trait;
use futures::{FutureExt, StreamExt, future::BoxFuture, stream};
use kv::{
    BatchReply, BatchRequest, CellDescriptor, DomicileDescriptor, DomicileId, Header, KvError, Lease,
    RangeDescriptor, RangeId, Reply, Request, Span, StoreId, Timestamp, WIRE_VERSION,
    error::{ErrorKind, Message},
    reply::ScanReply,
};
use parking_lot::Mutex;
use std::{borrow::Cow, collections::BTreeMap, sync::Arc};
use tokio::time::{Duration, Instant};

/// How long reads go past a replica near by that did not answer.
const AVOIDED_FOR: Duration = Duration::from_secs(5);

/// What a distributor must know of its process.
#[derive(Clone, Debug)]
pub struct RouteOptions {
    /// Region of this process: near replicas are preferred, and domiciles may hide their keys from it.
    pub region: String,
    /// Ranges in the cache at most.
    pub ranges_max: usize,
    /// Parts of one batch that are under way at once at most.
    pub parallel_max: usize,
}

impl Default for RouteOptions {
    fn default() -> Self {
        RouteOptions { region: String::new(), ranges_max: 20_000, parallel_max: 16 }
    }
}

/// Implements [`Sender`] over a [`CellTransport`].
pub struct Distributor {
    pub(super) transport: Arc<dyn CellTransport>,
    pub(super) clock: Arc<Clock>,
    pub(super) entropy: Arc<dyn Entropy>,
    pub(super) options: RouteOptions,
    pub(super) cache: RangeCache,
    pub(super) domiciles: DomicileCache,
    lookups: Mutex<BTreeMap<DomicileId, Arc<tokio::sync::Mutex<()>>>>,
    avoided: Mutex<BTreeMap<StoreId, Instant>>,
    outages: Arc<Outages>,
    /// Which of several replicas near by this process reads from.
    favourite: usize,
}

/// Who gets a part of a batch.
pub(super) enum Target {
    Range(CachedRange),
    /// A domicile that hides its keys from here.
    Gateway(DomicileDescriptor),
}

/// What became of a part.
pub(super) enum Sent {
    Reply(BatchReply),
    /// Nothing was done; something was learnt or forgotten: route it again.
    Reroute,
}

/// What to do after an attempt.
enum Next {
    Done(BatchReply),
    /// Who was asked cannot help now; somebody else may.
    Elsewhere(KvError),
    /// Who was asked will help later.
    Later(KvError),
    Failed(KvError),
}

impl Distributor {
    pub fn new(
        transport: Arc<dyn CellTransport>,
        clock: Arc<Clock>,
        entropy: Arc<dyn Entropy>,
        options: RouteOptions,
    ) -> Arc<Distributor> {
        clock.start_comparing(&transport);
        let favourite = usize::try_from(entropy.below(1 << 16)).unwrap_or_default();
        Arc::new(Distributor {
            favourite,
            outages: Outages::new(transport.clone()),
            transport,
            clock,
            entropy,
            cache: RangeCache::new(options.ranges_max),
            domiciles: DomicileCache::default(),
            options,
            lookups: Mutex::default(),
            avoided: Mutex::default(),
        })
    }
    pub fn cache(&self) -> &RangeCache {
        &self.cache
    }
    /// Cuts a span at the borders of ranges, with the store that is thought to hold each part's lease (0: not known):
    /// for placing scans. A domicile that hides its keys from here comes in one part.
    ///
    /// # Errors
    /// `Unavailable` or `DeadlineExceeded` if no range answers within `timeout_ms` (0: 30 s).
    pub async fn parts(&self, span: &Span, timeout_ms: u64) -> Result<Vec<(Span, StoreId)>, KvError> {
        let call = Call::new(&Header { timeout_ms, ..Default::default() });
        let (mut out, mut at, end) = (Vec::new(), span.start.clone(), span.end_key());
        while at < end {
            let (until, store) = match self.target(&call, &at).await? {
                Target::Gateway(_) => (end.clone(), StoreId(0)),
                Target::Range(r) => {
                    let until = r.range.span.end.min(end.clone());
                    (until, r.lease.map_or(StoreId(0), |l| l.store()))
                }
            };
            out.push((Span::new(at, until.clone()), store));
            at = until;
        }
        Ok(out)
    }
    pub(super) fn lookup_gate(&self, domicile: DomicileId) -> Arc<tokio::sync::Mutex<()>> {
        self.lookups.lock().entry(domicile).or_default().clone()
    }

    /// Sends pieces to their ranges, in parallel, until each has an answer.
    pub(super) async fn send_pieces(
        &self,
        call: &Call,
        header: &Header,
        mut queue: Vec<Piece>,
        gathered: &mut Gathered,
    ) -> Result<(), KvError> {
        let mut header = header.clone();
        while !queue.is_empty() {
            let mut groups = self.group(call, queue).await?;
            if groups.len() > 1 {
                header.can_forward_read_ts = false; // ranges would move it to different timestamps
                refuse_indivisible(&header, &mut groups, gathered)?;
            }
            let header = &header;
            let sends: Vec<BoxFuture<'_, (Vec<Piece>, Result<Sent, KvError>)>> = groups
                .into_iter()
                .map(|(target, pieces)| {
                    async move {
                        let result = self.send_to(call, &target, header, &pieces).await;
                        (pieces, result)
                    }
                    .boxed()
                })
                .collect();
            let results: Vec<_> =
                stream::iter(sends).buffered(self.options.parallel_max.max(1)).collect().await;
            queue = Vec::new();
            let mut error: Option<KvError> = None;
            for (pieces, result) in results {
                match result {
                    Ok(Sent::Reply(reply)) => {
                        call.reset();
                        gathered.add(&pieces, reply)?;
                    }
                    Ok(Sent::Reroute) => queue.extend(pieces),
                    Err(e) => error = Some(worse(error, at_original_index(e, &pieces))),
                }
            }
            if let Some(error) = error {
                let pushed_to = gathered.head.txn.as_ref().map_or(Timestamp::ZERO, |t| t.write_ts);
                return Err(raise(error, pushed_to));
            }
        }
        Ok(())
    }
    /// Sorts pieces by who gets them, cutting where they span ranges; the order of the pieces of one target is kept.
    pub(super) async fn group(
        &self,
        call: &Call,
        queue: Vec<Piece>,
    ) -> Result<Vec<(Target, Vec<Piece>)>, KvError> {
        let mut groups: Vec<(Target, Vec<Piece>)> = Vec::new();
        // By generation too: the cache may learn an older span of a range between two look-ups, and a piece that lies outside of
        // the span by which it is cut would never end.
        let mut of_range: BTreeMap<(RangeId, u64, DomicileId), usize> = BTreeMap::new();
        let mut last = 0;
        for piece in queue {
            let mut rest = Some(piece);
            while let Some(piece) = rest.take() {
                let key = split::routing_key(&piece.request);
                let known = matches!(groups.get(last), Some((Target::Range(r), _)) if r.range.contains(&key));
                if !known {
                    let target = self.target(call, &key).await?;
                    let id = match &target {
                        Target::Range(r) => (r.range.id(), r.range.generation, DomicileId(0)),
                        Target::Gateway(d) => (RangeId(0), 0, d.id()),
                    };
                    last = *of_range.entry(id).or_insert_with(|| {
                        groups.push((target, Vec::new()));
                        groups.len() - 1
                    });
                }
                let (target, pieces) = &mut groups[last];
                let span = match target {
                    Target::Range(r) => r.range.span.clone(),
                    Target::Gateway(d) => d.span(),
                };
                let (inside, outside) = split::cut(piece, &span);
                pieces.push(inside);
                rest = outside;
            }
        }
        Ok(groups)
    }
    /// Requests whose rows together are limited: one range after the other, in the scan's direction.
    async fn send_limited(
        &self,
        call: &Call,
        header: &Header,
        requests: &[Request],
        gathered: &mut Gathered,
    ) -> Result<(), KvError> {
        let pieces: Vec<Piece> = pieces_of(requests);
        if let [(target, whole)] = &self.group(call, pieces).await?[..]
            && let Sent::Reply(reply) = self.send_to(call, target, header, whole).await?
        {
            return gathered.add(whole, reply);
        }
        let header = &Header { can_forward_read_ts: false, ..header.clone() };
        let mut left = Limits { keys: header.keys_max, bytes: header.bytes_max, met: false };
        if requests.len() > 1 && requests.iter().all(|r| matches!(r, Request::Scan(s) if !s.reverse)) {
            return self.send_scans(call, header, requests, left, gathered).await;
        }
        for (index, request) in requests.iter().enumerate() {
            if !split::is_divisible(request) {
                if !left.met {
                    let piece = Piece { index, request: request.clone() };
                    self.send_pieces(call, &left.header(header), vec![piece], gathered).await?;
                } else {
                    return Err(KvError::invalid("a limit was met before a request that cannot be resumed"));
                }
                continue;
            }
            let whole = request.span();
            let reverse = matches!(request, Request::Scan(s) if s.reverse);
            let (mut rest, mut rows) = (Some(whole.clone()), Vec::new());
            while let Some(span) = rest.clone().filter(|_| !left.met) {
                let target = if reverse && !span.is_point() {
                    self.target_before(call, &span).await?
                } else {
                    self.target(call, &span.start).await?
                };
                let part = match &target {
                    Target::Range(r) => span.intersect(&r.range.span),
                    Target::Gateway(d) => span.intersect(&d.span()),
                };
                let Some(part) = part else { continue }; // the cache changed below us
                let piece = [Piece { index, request: split::with_span(request, part.clone()) }];
                let Sent::Reply(mut reply) =
                    self.send_to(call, &target, &left.header(header), &piece).await?
                else {
                    continue;
                };
                call.reset();
                let resume = match reply.replies.first_mut().and_then(|r| r.reply.as_mut()) {
                    Some(Reply::Scan(scan)) => {
                        left.take(&scan.rows);
                        rows.append(&mut scan.rows);
                        scan.resume.take()
                    }
                    Some(_) => None,
                    None => return Err(KvError::bug("no reply to a request")),
                };
                left.met |= resume.is_some();
                rest = split::resume_of(&span, reverse, resume.as_ref(), &part);
                gathered.add(&[], BatchReply { replies: Vec::new(), ..reply })?;
            }
            let reply = match request {
                Request::Scan(_) => Reply::Scan(ScanReply { rows, resume: rest }),
                _ => Reply::Done(kv::reply::DoneReply { count: 0, resume: rest }),
            };
            gathered.add_reply(index, reply);
        }
        Ok(())
    }
    pub(super) async fn send_to(
        &self,
        call: &Call,
        target: &Target,
        header: &Header,
        pieces: &[Piece],
    ) -> Result<Sent, KvError> {
        match target {
            Target::Range(range) => self.send_to_range(call, range, header, pieces).await,
            Target::Gateway(domicile) => {
                self.send_to_gateway(call, domicile, header, pieces).await.map(Sent::Reply)
            }
        }
    }
    /// Asks the leaseholder, or whoever may know it, until one answers or the range must be looked up anew.
    pub(super) async fn send_to_range(
        &self,
        call: &Call,
        cached: &CachedRange,
        header: &Header,
        pieces: &[Piece],
    ) -> Result<Sent, KvError> {
        let range = &cached.range;
        let present = !header.follower_read
            && self.domiciles.is_global(range.domicile())
            && reads_as_others_do(header, pieces);
        // Addressing rows are hints, so any replica may tell them where no leaseholder can.
        let is_hint = pieces.iter().all(|p| matches!(p.request, Request::LookupRange(_)))
            && self.outages.disabling(range).is_some();
        let header = &match present || is_hint {
            true => Cow::Owned(Header { follower_read: true, ..header.clone() }),
            false => Cow::Borrowed(header),
        };
        let batch = self.batch(header, range.range_id, range.generation, pieces);
        let mut tried: Vec<StoreId> = Vec::new();
        let mut lease = cached.lease.clone();
        let mut last = KvError::unavailable("the range has no replica that can be asked");
        // The nearest replica is asked once: who is not up to it names the leaseholder.
        let mut near = if header.follower_read { self.nearest(range) } else { None };
        while let Some(store) = near.or_else(|| self.choose(cached, lease.as_ref(), &tried)) {
            let was_near = near.take().is_some();
            if self.outages.missing_region(store).is_some() {
                tried.push(store);
                continue;
            }
            match self.attempt(call, store, &batch, pieces).await {
                Next::Done(reply) => {
                    self.learn(range.id(), &reply);
                    if lease.as_ref().is_none_or(|l| l.store() != store) && !header.follower_read {
                        // A guess: whoever served it holds the lease. Any real lease has a higher sequence.
                        let guess = Lease { store_id: store.0, ..Default::default() };
                        self.cache.learn_lease(range.id(), lease.as_ref().unwrap_or(&guess));
                    }
                    return Ok(Sent::Reply(reply));
                }
                Next::Later(e) => {
                    call.waits_for(range.id().into());
                    call.backoff(&*self.entropy, &e).await?;
                }
                Next::Failed(e) => return Err(e),
                Next::Elsewhere(e) => {
                    tried.push(store);
                    if was_near && !matches!(e, KvError::NotLeaseholder(_) | KvError::RangeMismatch(_)) {
                        self.avoid(store);
                    }
                    match &e {
                        KvError::RangeMismatch(m) => {
                            self.cache.forget(range.id(), range.generation);
                            let helps =
                                m.ranges.iter().fold(false, |any, r| self.cache.learn(r.clone()) | any);
                            if !helps {
                                call.backoff(&*self.entropy, &e).await?;
                            }
                            return Ok(Sent::Reroute);
                        }
                        KvError::NotLeaseholder(n) => {
                            if let Some(newer) = n.range.as_ref().filter(|r| r.generation > range.generation)
                            {
                                self.cache.learn(newer.clone());
                            }
                            match &n.lease {
                                Some(new) if new.store() != store => {
                                    self.cache.learn_lease(range.id(), new);
                                    if tried.contains(&new.store()) {
                                        // Who is named has just refused: the lease is on its way.
                                        call.waits_for(range.id().into());
                                        call.backoff(&*self.entropy, &e).await?;
                                        tried.retain(|s| *s != new.store());
                                    }
                                    lease = Some(new.clone());
                                }
                                _ => {
                                    self.cache.forget_lease(range.id(), store);
                                    lease = lease.filter(|l| l.store() != store);
                                }
                            }
                        }
                        _ => {
                            self.cache.forget_lease(range.id(), store);
                            lease = lease.filter(|l| l.store() != store);
                        }
                    }
                    last = e;
                }
            }
        }
        call.waits_for(range.id().into());
        self.cache.forget(range.id(), range.generation);
        self.check_majority(call, range)?;
        call.backoff(&*self.entropy, &last).await?;
        Ok(Sent::Reroute)
    }

    /// Ends a call whose range has lost its majority with a region, once a look-up has brought the same descriptor again.
    fn check_majority(&self, call: &Call, range: &RangeDescriptor) -> Result<(), KvError> {
        let Some(regions) = self.outages.disabling(range).filter(|_| call.confirms_disabled(range)) else {
            return Ok(());
        };
        let name = self.domiciles.name(range.domicile());
        let consequence = format!(
            "range {} of {name} has no majority elsewhere; start those cells again, or read AS OF SYSTEM TIME before they failed",
            range.id()
        );
        Err(call.give_up(outage::missing(&regions, &consequence)))
    }

    /// Gives a batch whole to a cell inside a domicile that hides its keys; that cell routes it.
    async fn send_to_gateway(
        &self,
        call: &Call,
        domicile: &DomicileDescriptor,
        header: &Header,
        pieces: &[Piece],
    ) -> Result<BatchReply, KvError> {
        let batch = self.batch(header, 0, 0, pieces);
        let mut last =
            KvError::unavailable(format!("no gateway cell of domicile {} is known", domicile.id()));
        loop {
            let mut gateways: Vec<_> =
                self.transport.cells().into_iter().filter(|c| domicile.regions.contains(&c.region)).collect();
            gateways.sort_by_key(|c| (c.region != domicile.home_region, c.store_id));

            let missing = |cell: &CellDescriptor| self.outages.missing_region(StoreId(cell.store_id));
            if !gateways.is_empty()
                && let Some(regions) = gateways.iter().map(missing).collect()
            {
                let consequence =
                    format!("{} is served nowhere else; start those cells again", domicile.name);
                return Err(call.give_up(outage::missing(&regions, &consequence)));
            }
            gateways.retain(|cell| missing(cell).is_none());

            for cell in gateways {
                match self.attempt(call, StoreId(cell.store_id), &batch, pieces).await {
                    Next::Done(reply) => return Ok(reply),
                    Next::Failed(e) => return Err(e),
                    Next::Elsewhere(e) | Next::Later(e) => last = e,
                }
            }
            call.waits_for(crate::watch::Subject::Domicile(domicile.id()));
            call.backoff(&*self.entropy, &last).await?;
        }
    }

    /// Gives a remote task to a cell at the home of a domicile, or else to one of another region that may hold its rows.
    async fn send_task(
        &self,
        call: &Call,
        header: &Header,
        domicile: DomicileId,
        task: &[Piece],
    ) -> Result<BatchReply, KvError> {
        let row = self.domicile(call, domicile).await?;
        let row = row.ok_or_else(|| KvError::unavailable(format!("domicile {domicile} is not known")))?;
        self.send_to_gateway(call, &row, header, task).await
    }

    fn batch(&self, header: &Header, range_id: u64, range_generation: u64, pieces: &[Piece]) -> BatchRequest {
        let header = Header { version: WIRE_VERSION, range_id, range_generation, ..header.clone() };
        BatchRequest::new(header, pieces.iter().map(|p| p.request.clone()))
    }
    /// Sends once, and reads the answer as what to do next.
    async fn attempt(&self, call: &Call, store: StoreId, batch: &BatchRequest, pieces: &[Piece]) -> Next {
        let mut batch = batch.clone();
        batch.header.now = self.clock.now();
        batch.header.timeout_ms = call.timeout_ms();
        let in_txn = batch.header.txn.is_some();
        let prompt = split::is_prompt(pieces);
        let measured = call.cost.as_ref().map(|cost| (cost, batch.clone()));
        let sent = self.transport.send(store, batch);
        let result = match call.attempt_timeout(prompt) {
            None => sent.await,
            Some(limit) => tokio::time::timeout(limit, sent).await.unwrap_or_else(|_| {
                let text = format!("no answer from store {store} within {} ms", limit.as_millis());
                Err(KvError::Ambiguous(Message::new(text)))
            }),
        };
        if let Some((cost, batch)) = measured {
            let cells = self.transport.cells();
            let region = cells.iter().find(|c| c.store_id == store.0).map_or("", |c| c.region.as_str());
            cost.note(region, &batch, result.as_ref().ok());
        }
        let error = match result {
            Ok(reply) => {
                if let Err(e) = self.clock.update(reply.now) {
                    tracing::warn!(%store, error = %e, "a cell's clock is out of bounds; this clock was not moved");
                    // If this clock is the wrong one, the read has missed commits. A write has happened either way.
                    if pieces.iter().all(|piece| !piece.request.is_write() && !piece.request.is_admin())
                        && split::resend_is_safe(in_txn, pieces)
                    {
                        return Next::Elsewhere(KvError::unavailable(format!("{store}: {e}")));
                    }
                }
                return Next::Done(reply);
            }
            Err(e) => e,
        };
        self.outages.note_failure(store, &error);
        match error.kind() {
            ErrorKind::Reroute => Next::Elsewhere(error),
            ErrorKind::Retry if matches!(error, KvError::Overloaded(_)) => Next::Later(error),
            ErrorKind::Retry => Next::Elsewhere(error),
            ErrorKind::Ambiguous if split::resend_is_safe(in_txn, pieces) => {
                if split::fate_matters(in_txn, pieces) {
                    call.doubt_commit();
                }
                Next::Elsewhere(error)
            }
            _ if call.in_doubt() && matches!(error, KvError::DeadlineExceeded(_)) => Next::Failed(
                KvError::Ambiguous(Message::new(format!("the answer to a commit was lost; then: {error}"))),
            ),
            _ => Next::Failed(error),
        }
    }
    /// The next replica to ask: the leaseholder, then the near ones, then the others.
    fn choose(&self, cached: &CachedRange, lease: Option<&Lease>, tried: &[StoreId]) -> Option<StoreId> {
        let holder =
            lease.map(Lease::store).filter(|s| cached.range.replica_on(*s).is_some() && !tried.contains(s));
        if holder.is_some() {
            return holder;
        }
        let cells = self.transport.cells();
        let near = |s: StoreId| cells.iter().any(|c| c.store_id == s.0 && c.region == self.options.region);
        cached
            .range
            .replicas
            .iter()
            .filter(|r| !tried.contains(&r.store()))
            .min_by_key(|r| (!near(r.store()), r.kind, r.replica_id))
            .map(|r| r.store())
    }
    /// A replica in this region that has all of the log and can be reached, as far as is known. Each process has its own
    /// favourite, so that they spread.
    fn nearest(&self, range: &RangeDescriptor) -> Option<StoreId> {
        let cells = self.transport.cells();
        let near = |s: StoreId| cells.iter().any(|c| c.store_id == s.0 && c.region == self.options.region);
        let avoided = self.avoided.lock();
        let is_avoided = |s: StoreId| avoided.get(&s).is_some_and(|until| Instant::now() < *until);
        let able = range.replicas.iter().filter(|r| !r.is_coming() && !is_avoided(r.store()));
        let able: Vec<StoreId> = able.map(|r| r.store()).filter(|s| near(*s)).collect();
        able.get(self.favourite % able.len().max(1)).copied()
    }
    /// Reads that any replica may serve go past `store` for a while: it did not answer, and each would wait for it anew.
    fn avoid(&self, store: StoreId) {
        self.avoided.lock().insert(store, Instant::now() + AVOIDED_FOR);
    }
    fn learn(&self, id: RangeId, reply: &BatchReply) {
        if let Some(range) = &reply.range {
            self.cache.learn(range.clone());
        }
        if let Some(lease) = &reply.lease {
            let of = reply.range.as_ref().map_or(id, |r| r.id());
            self.cache.learn_lease(of, lease);
        }
    }
}

#[async_trait]
impl Sender for Distributor {
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        self.distribute(Call::new(&batch.header), batch).await
    }

    async fn missing_regions(&self, among: &[String]) -> Vec<String> {
        self.outages.missing_among(among).await
    }

    async fn send_measured(&self, batch: BatchRequest, cost: &Arc<Cost>) -> Result<BatchReply, KvError> {
        let mut call = Call::new(&batch.header);
        call.cost = Some(cost.clone());
        self.distribute(call, batch).await
    }
}

impl Distributor {
    /// Waits while the cells are asked about this node's clock.
    ///
    /// # Errors
    /// The clock is wrong, or was when the batch was made. Nothing has been sent.
    async fn await_clock(&self, call: &Call, header: &Header) -> Result<(), KvError> {
        let mut made = None;
        while let Err(fault) = self.clock.check_for(header) {
            if matches!(fault, ClockFault::OutOfBounds { .. } | ClockFault::SetBack { .. }) {
                return Err(KvError::unavailable(fault.to_string()));
            }
            made.get_or_insert_with(|| self.clock.now().to_timestamp());
            call.backoff(&*self.entropy, &fault.into()).await?;
        }

        if made.is_some_and(|at| self.clock.has_revoked(at)) {
            return Err(KvError::unavailable("this node's clock was corrected meanwhile; try again"));
        }
        call.reset();
        Ok(())
    }

    async fn distribute(&self, call: Call, batch: BatchRequest) -> Result<BatchReply, KvError> {
        self.await_clock(&call, &batch.header).await?;
        let header = batch.header;
        let requests = batch
            .requests
            .into_iter()
            .map(|r| r.request.ok_or_else(|| KvError::invalid("a request of an unknown kind")))
            .collect::<Result<Vec<Request>, KvError>>()?;
        requests.iter().try_for_each(check_span)?;
        if let [Request::Task(task)] = &requests[..] {
            return self.send_task(&call, &header, DomicileId(task.domicile_id), &pieces_of(&requests)).await;
        }
        let mut gathered = Gathered::default();
        let limited = (header.keys_max | header.bytes_max) != 0 && requests.iter().any(split::is_divisible);
        if limited {
            self.send_limited(&call, &header, &requests, &mut gathered).await?;
            return gathered.finish(&requests);
        }
        if let Some(end) = requests.iter().find_map(split::one_phase_end) {
            return self.send_commit(&call, &header, &requests, end).await;
        }
        self.send_pieces(&call, &header, pieces_of(&requests), &mut gathered).await?;
        gathered.finish(&requests)
    }
}

pub(super) fn pieces_of(requests: &[Request]) -> Vec<Piece> {
    requests.iter().enumerate().map(|(index, r)| Piece { index, request: r.clone() }).collect()
}

/// Whether a transaction reads without locks, and nothing that it has written itself.
fn reads_as_others_do(header: &Header, pieces: &[Piece]) -> bool {
    header.txn.as_ref().is_some_and(|t| t.sequence == 0) && pieces.iter().all(|p| p.request.suits_followers())
}

/// A span must lie in one domicile: keys of two never go to one place.
fn check_span(request: &Request) -> Result<(), KvError> {
    let span = request.span();
    let start = kv::key::domicile_of(&span.start).map_err(|e| KvError::invalid(e.to_string()))?;
    if !span.is_point() && (span.start >= span.end || span.end > kv::key::domicile_span(start).end) {
        return Err(KvError::invalid(format!("span {span} is empty or leaves its domicile")));
    }
    Ok(())
}

/// Of a batch that goes to several ranges, takes out what only one range could do.
fn refuse_indivisible(
    header: &Header,
    groups: &mut Vec<(Target, Vec<Piece>)>,
    gathered: &mut Gathered,
) -> Result<(), KvError> {
    let all = || groups.iter().flat_map(|(_, p)| p);
    if header.txn.is_none() && all().any(|p| !split::resend_is_safe(false, std::slice::from_ref(p))) {
        return Err(KvError::invalid("writes without a transaction span several ranges"));
    }
    // Delegations and roll-backs of several domiciles may go together; a decision must not overtake its writes.
    for (_, pieces) in groups.iter_mut() {
        pieces.retain(|p| {
            let commits = split::is_commit(&p.request);
            if commits {
                gathered.add_reply(p.index, split::commit_refused());
            }
            !commits
        });
    }
    groups.retain(|(_, pieces)| !pieces.is_empty());
    Ok(())
}

/// What is left of a batch's limits.
pub(super) struct Limits {
    keys: u64,
    bytes: u64,
    pub met: bool,
}

impl Limits {
    pub fn header(&self, header: &Header) -> Header {
        Header { keys_max: self.keys, bytes_max: self.bytes, ..header.clone() }
    }
    pub fn take(&mut self, rows: &[kv::reply::Row]) {
        let bytes: usize = rows.iter().map(|r| r.key.len() + r.value.len()).sum();
        for (left, used) in [(&mut self.keys, rows.len() as u64), (&mut self.bytes, bytes as u64)] {
            if *left != 0 {
                *left = left.saturating_sub(used);
                self.met |= *left == 0;
            }
        }
    }
}

fn at_original_index(error: KvError, pieces: &[Piece]) -> KvError {
    match error {
        KvError::ConditionFailed(mut e) => {
            e.index = pieces.get(e.index as usize).map_or(e.index, |p| p.index as u32);
            KvError::ConditionFailed(e)
        }
        e => e,
    }
}
/// Of two errors of one batch, the one that the sender must hear.
fn worse(old: Option<KvError>, new: KvError) -> KvError {
    let rank = |e: &KvError| match e.kind() {
        ErrorKind::Corrupt | ErrorKind::Bug => 7,
        ErrorKind::Ambiguous => 6,
        ErrorKind::AbortTxn => 5,
        ErrorKind::RestartTxn => 4,
        ErrorKind::Reject => 3,
        ErrorKind::Retry => 2,
        ErrorKind::Reroute => 1,
    };
    match old {
        Some(old) if rank(&old) > rank(&new) => old,
        Some(old) if rank(&old) == rank(&new) => {
            raise(new, crate::error::refresh_target(&old).unwrap_or_default())
        }
        _ => new,
    }
}
/// Parts of the batch that succeeded may have been pushed to `at`: who goes on after this error must go there too, or it
/// would commit below its own intents.
fn raise(mut error: KvError, at: Timestamp) -> KvError {
    match &mut error {
        KvError::WriteTooOld(e) => e.actual.forward(at),
        KvError::UncertainRead(e) => e.value_ts.forward(at),
        KvError::TxnRetry(e) => e.retry_at.forward(at),
        _ => false,
    };
    error
}
