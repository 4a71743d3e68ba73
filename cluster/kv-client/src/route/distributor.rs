//! The sender: splits a batch by range, finds who serves each part, and follows the cluster when it moves.

use super::{
    cache::{CachedRange, RangeCache},
    domicile::DomicileCache,
    outage::Outages,
    retry::Call,
    silence::Silences,
    split::{self, Gathered, Piece},
};
use crate::{CellTransport, Cost, Sender};
use async_trait::async_trait;
use futures::{FutureExt, StreamExt, future::BoxFuture, stream};
use kv::{
    BatchReply, BatchRequest, DomicileDescriptor, DomicileId, Header, KvError, RangeId, Request, Span,
    StoreId, Timestamp, error::ErrorKind,
};
use parking_lot::Mutex;
use runtime::{Clock, Entropy, clock::ClockFault};
use std::{borrow::Cow, collections::BTreeMap, sync::Arc};
use tokio::time::Instant;

/// Parts into which a span is cut at most. The last one holds all further ranges.
const PARTS_MAX: usize = 256;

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
    pub(super) avoided: Mutex<BTreeMap<StoreId, Instant>>,
    pub(super) outages: Arc<Outages>,
    pub(super) silences: Arc<Silences>,
    /// When no replica of a range of six voters has last served a request, by range and generation.
    pub(super) unserved: Mutex<BTreeMap<(RangeId, u64), Instant>>,
    /// Which of several replicas near by this process reads from.
    pub(super) favourite: usize,
}

/// Who gets a part of a batch.
pub(super) enum Target {
    Range(CachedRange),
    /// A domicile that hides its keys from here.
    Gateway(Arc<DomicileDescriptor>),
}

/// What became of a part.
pub(super) enum Sent {
    Reply(BatchReply),
    /// Nothing was done; something was learnt or forgotten: route it again.
    Reroute,
}

impl Distributor {
    pub fn new(
        transport: Arc<dyn CellTransport>,
        clock: Arc<Clock>,
        entropy: Arc<dyn Entropy>,
        options: RouteOptions,
    ) -> Arc<Distributor> {
        crate::time::start_comparing(&clock, &transport);
        let favourite = usize::try_from(entropy.below(1 << 16)).unwrap_or_default();
        Arc::new(Distributor {
            favourite,
            outages: Outages::new(transport.clone()),
            silences: Silences::new(transport.clone()),
            unserved: Mutex::default(),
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
                _ if out.len() + 1 == PARTS_MAX => (end.clone(), StoreId(0)),
                Target::Gateway(_) => (end.clone(), StoreId(0)),
                Target::Range(r) => {
                    let until = r.range.span.end.clone().min(end.clone());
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
        let mut header = Cow::Borrowed(header);
        while !queue.is_empty() {
            let mut groups = self.group(call, queue).await?;
            if groups.len() > 1 {
                header.to_mut().can_forward_read_ts = false; // ranges would move it to different timestamps
                refuse_indivisible(&header, &mut groups, gathered)?;
            }
            let results = self.send_each(call, &header, groups).await;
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

    /// Sends each group once, and returns the outcomes in the order of the groups.
    async fn send_each(
        &self,
        call: &Call,
        header: &Header,
        mut groups: Vec<(Target, Vec<Piece>)>,
    ) -> Vec<(Vec<Piece>, Result<Sent, KvError>)> {
        let send = |(target, pieces): (Target, Vec<Piece>)| async move {
            let result = self.send_to(call, &target, header, &pieces).await;
            (pieces, result)
        };
        if groups.len() == 1 {
            return vec![send(groups.swap_remove(0)).await];
        }

        let sends: Vec<BoxFuture<'_, _>> = groups.into_iter().map(|group| send(group).boxed()).collect();
        stream::iter(sends).buffered(self.options.parallel_max.max(1)).collect().await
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
                    Target::Range(r) => Cow::Borrowed(&r.range.span),
                    Target::Gateway(d) => Cow::Owned(d.span()),
                };
                let (inside, outside) = split::cut(piece, &span);
                pieces.push(inside);
                rest = outside;
            }
        }
        Ok(groups)
    }

    /// Sends a batch straight to the cached range that holds all of it, or else distributes it.
    async fn route(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let call = Call::new(&batch.header);
        let Some(range) = self.only_range(&batch) else {
            return runtime::boxed(|| self.distribute(call, batch)).await;
        };

        let BatchRequest { header, requests } = batch;
        let requests = requests.into_iter().filter_map(|union| union.request);
        let pieces: Vec<Piece> =
            requests.enumerate().map(|(index, request)| Piece { index, request }).collect();
        match self.send_to_range(&call, &range, &header, &pieces).await? {
            Sent::Reply(reply) => {
                split::check_count(&pieces, &reply)?;
                // A gateway passes this reply on to regions that must not learn the borders of ranges.
                Ok(BatchReply { range: None, lease: None, ..reply })
            }
            Sent::Reroute => {
                let batch = BatchRequest::new(header, pieces.into_iter().map(|piece| piece.request));
                runtime::boxed(|| self.distribute(call, batch)).await
            }
        }
    }
}

#[async_trait]
impl Sender for Distributor {
    fn send<'a: 'f, 'f>(&'a self, batch: BatchRequest) -> BoxFuture<'f, Result<BatchReply, KvError>> {
        runtime::boxed(|| self.route(batch))
    }

    fn end_of_part(&self, key: &kv::Key) -> Option<kv::Key> {
        self.cached_end(key)
    }

    async fn cut_by_ranges(&self, span: Span, timeout_ms: u64) -> Result<Vec<Span>, KvError> {
        check_bounds(&span)?;
        Ok(self.parts(&span, timeout_ms).await?.into_iter().map(|(part, _)| part).collect())
    }

    async fn leaseholders(&self, span: &Span) -> Result<Vec<(Span, StoreId)>, KvError> {
        check_bounds(span)?;
        self.parts(span, 0).await
    }

    async fn task_cells(&self, domicile: DomicileId) -> Vec<StoreId> {
        let row = self.domicile(&Call::new(&Header::default()), domicile).await;
        row.ok().flatten().map(|row| self.cells_for_tasks(&row, StoreId(0))).unwrap_or_default()
    }

    async fn hides(&self, domicile: DomicileId, region: &str) -> bool {
        let row = self.domicile(&Call::new(&Header::default()), domicile).await;
        row.ok().flatten().is_none_or(|row| row.is_hidden_from(region))
    }

    fn follow_restriction(&self, current: &kv::DomicileDescriptor) {
        self.domiciles.follow_restriction(current);
        self.forget_hidden_ranges(current);
    }

    fn transport(&self) -> Option<&dyn CellTransport> {
        Some(&*self.transport)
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
    /// The cached range that can take the whole batch as it is, with nothing to look up, cut or put in order.
    fn only_range(&self, batch: &BatchRequest) -> Option<CachedRange> {
        let (first, _) = split::plain_bounds(batch.iter().next()?)?;
        let cached = self.cache.find(first)?;
        let span = &cached.range.span;
        let is_inside = |(start, end): (&[u8], &[u8])| {
            span.contains(start) && (end.is_empty() || (start < end && end <= &span.end[..]))
        };
        let holds = |request: Option<&Request>| request.and_then(split::plain_bounds).is_some_and(is_inside);

        let is_ready = batch.requests.iter().all(|union| holds(union.request.as_ref()))
            && self.domiciles.is_open_to(cached.range.domicile(), &self.options.region)
            && self.clock.check_for(&batch.header).is_ok();
        is_ready.then_some(cached)
    }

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
        if batch.header.program.is_some() {
            batch.iter().try_for_each(check_span)?;
            return self.send_program(&call, &batch.header, kv::program::scan_of(&batch)?).await;
        }

        if let Some(ask) = batch.changes() {
            check_bounds(&ask.span)?;
            return Box::pin(self.send_changes(&call, &batch.header, ask)).await;
        }

        let header = batch.header;
        let requests = batch
            .requests
            .into_iter()
            .map(|r| r.request.ok_or_else(|| KvError::invalid("a request of an unknown kind")))
            .collect::<Result<Vec<Request>, KvError>>()?;
        requests.iter().try_for_each(check_span)?;
        if let Some(Request::Stage(_)) = requests.last() {
            return self.send_stage(&call, &header, requests).await;
        }
        if let [Request::Task(task)] = &requests[..] {
            return self.send_task(&call, &header, DomicileId(task.domicile_id), &pieces_of(&requests)).await;
        }
        let mut gathered = Gathered::default();
        let limited = (header.keys_max | header.bytes_max) != 0 && requests.iter().any(split::is_divisible);
        if limited {
            self.send_limited(&call, &header, &requests, &mut gathered).await?;
            return gathered.finish(&requests);
        }
        if requests.iter().any(split::is_commit) {
            return self.send_decision(&call, &header, &requests).await;
        }
        self.send_pieces(&call, &header, pieces_of(&requests), &mut gathered).await?;
        gathered.finish(&requests)
    }
}

pub(super) fn pieces_of(requests: &[Request]) -> Vec<Piece> {
    requests.iter().enumerate().map(|(index, r)| Piece { index, request: r.clone() }).collect()
}

fn check_span(request: &Request) -> Result<(), KvError> {
    check_bounds(&request.span())
}

/// A span must lie in one domicile: keys of two never go to one place.
fn check_bounds(span: &Span) -> Result<(), KvError> {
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
        Some(old) if rank(&old) == rank(&new) => raise(new, old.refresh_target().unwrap_or_default()),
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
