//! Delivers the pieces for one range or gateway: chooses a replica, sends, and follows refusals.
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
//! reading task              yes   to each cell of its region once
//! fetch of its findings     yes   to the cell that has them, until the deadline
//! ```

use super::{
    cache::CachedRange,
    detour::Patience,
    distributor::{Distributor, Sent, Target},
    outage,
    retry::Call,
    split::{self, Piece},
};
use kv::{
    BatchReply, BatchRequest, CellDescriptor, DomicileDescriptor, DomicileId, Header, KvError, Lease,
    RangeDescriptor, RangeId, Reply, Request, StoreId, SurvivalGoal, WIRE_VERSION,
    error::{ErrorKind, Message},
    task::{Task, TaskOrder},
};
use tokio::time::{Duration, Instant};

/// How long reads go past a replica near by that did not answer.
const AVOIDED_FOR: Duration = Duration::from_secs(5);

/// What to do after an attempt.
enum Next {
    Done(BatchReply),
    /// Who was asked cannot help now; somebody else may.
    Elsewhere(KvError),
    /// Who was asked will help later.
    Later(KvError),
    Failed(KvError),
}

/// What the search for a range's leaseholder has found so far.
#[derive(Default)]
struct Search {
    tried: Vec<StoreId>,
    lease: Option<Lease>,
    /// Where the present attempt asks to be forwarded.
    forward_to: Option<StoreId>,
    /// Replicas that got a second turn, to forward.
    asked_again: Vec<StoreId>,
}

impl Distributor {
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
        let is_stranded = self.lost_majority(range).is_some();
        // Addressing rows are hints, so any replica may tell them where no leaseholder can.
        let is_hint = pieces.iter().all(|p| matches!(p.request, Request::LookupRange(_)))
            && (is_stranded || self.outages.disabling(range).is_some());
        let follower_read = header.follower_read || present || is_hint;
        if is_stranded && !follower_read {
            self.cache.forget(range.id(), range.generation);
            self.check_majority(call, range)?;
            return Ok(Sent::Reroute);
        }

        let (mut search, mut last) = (Search { lease: cached.lease.clone(), ..Default::default() }, None);
        // The nearest replica is asked once. If it is not up to date, it names the leaseholder.
        // So is the keeper of a columnar copy, which does the same if it leaves the scan to the rows.
        let prefers_columns = header.program.as_ref().is_some_and(|program| program.prefers_columns);
        let keeper = if prefers_columns { self.keeper(range) } else { None };
        let mut near = keeper.or_else(|| follower_read.then(|| self.nearest(range)).flatten());
        while let Some(store) = near.or_else(|| self.choose(cached, search.lease.as_ref(), &search.tried)) {
            let was_near = near.take().is_some();
            if self.outages.missing_region(store).is_some()
                || self.passes_over(range, store)
                || is_stranded && self.silences.silent_for(store).is_some()
            {
                search.tried.push(store);
                continue;
            }

            let mut batch = batch_of(header, range.range_id, range.generation, pieces);
            batch.header.follower_read = follower_read;
            // Storing a lock later would take another round trip between regions, which costs more than its replication.
            batch.header.may_defer_locks = header.may_defer_locks && !self.is_abroad(store);
            let holder =
                search.lease.as_ref().map(Lease::store).filter(|holder| *holder != store && !was_near);
            search.forward_to = holder.filter(|holder| self.needs_detour(range, *holder));
            batch.header.forward_to = search.forward_to.map_or(0, |holder| holder.0);
            match self.attempt_among(call, store, range.replicas.len(), batch, pieces).await {
                Next::Done(reply) => {
                    self.learn(range.id(), &reply);
                    if let Some(holder) = search.forward_to {
                        if reply.lease.as_ref().is_some_and(|lease| lease.store() == holder) {
                            self.silences.note_way(holder, store);
                        } else {
                            self.cache.forget_lease(range.id(), holder);
                            search.lease = None;
                        }
                    }
                    if search.lease.as_ref().is_none_or(|l| l.store() != store) && !follower_read && !was_near
                    {
                        // A guess: whoever served it holds the lease. Any real lease has a higher sequence.
                        let guess = Lease { store_id: store.0, ..Default::default() };
                        self.cache.learn_lease(range.id(), search.lease.as_ref().unwrap_or(&guess));
                    }
                    return Ok(Sent::Reply(reply));
                }
                Next::Later(e) => {
                    call.waits_for(range.id().into());
                    call.backoff(&*self.entropy, &e).await?;
                }
                Next::Failed(e) => return Err(e),
                Next::Elsewhere(KvError::RangeMismatch(m)) => {
                    self.cache.forget(range.id(), range.generation);
                    let helps = m.ranges.iter().fold(false, |any, r| self.cache.learn(r.clone()) | any);
                    if !helps {
                        call.backoff(&*self.entropy, &KvError::RangeMismatch(m)).await?;
                    }
                    return Ok(Sent::Reroute);
                }
                Next::Elsewhere(e) => {
                    if was_near && !matches!(e, KvError::NotLeaseholder(_)) {
                        self.avoid(store);
                    }
                    self.follow_refusal(call, range, store, &e, &mut search).await?;
                    last = Some(Box::new(e));
                }
            }
        }

        call.waits_for(range.id().into());
        // While a replica holds a running lease, the descriptor names whom to wait for. A look-up would wait for the system's lease,
        // which is longer and may have been on the same cell.
        let now = self.clock.now().to_timestamp();
        let is_leased = search
            .lease
            .is_some_and(|lease| now < lease.expiration && range.replica_on(lease.store()).is_some());
        if !is_leased {
            self.cache.forget(range.id(), range.generation);
            // A read of the past may fail where a majority would serve the present.
            if !header.follower_read && !is_hint {
                self.note_unserved(range);
            }
        }
        self.check_majority(call, range)?;
        let last =
            last.map_or_else(|| KvError::unavailable("the range has no replica that can be asked"), |e| *e);
        call.backoff(&*self.entropy, &last).await?;
        Ok(Sent::Reroute)
    }

    /// Learns from the refusal of `store` whom to ask next.
    async fn follow_refusal(
        &self,
        call: &Call,
        range: &RangeDescriptor,
        store: StoreId,
        refusal: &KvError,
        search: &mut Search,
    ) -> Result<(), KvError> {
        search.tried.push(store);
        let (descriptor, lease) = match refusal {
            KvError::NotLeaseholder(hint) => (hint.range.as_ref(), hint.lease.as_ref()),
            _ => (None, None),
        };
        if let Some(newer) = descriptor.filter(|r| r.generation > range.generation) {
            self.cache.learn(newer.clone());
        }

        let Some(named) = lease.filter(|lease| lease.store() != store) else {
            self.cache.forget_lease(range.id(), store);
            search.lease.take_if(|lease| lease.store() == store);
            return Ok(());
        };
        self.cache.learn_lease(range.id(), named);
        if self.needs_detour(range, named.store()) {
            if search.forward_to != Some(named.store()) && !search.asked_again.contains(&store) {
                search.asked_again.push(store);
                search.tried.retain(|s| *s != store);
            }
        } else if search.tried.contains(&named.store()) {
            // The named store has just refused, so the lease is still on its way; or only this process cannot reach it.
            self.silences.watch(named.store());
            call.waits_for(range.id().into());
            call.backoff(&*self.entropy, refusal).await?;
            search.tried.retain(|s| *s != named.store());
        }
        search.lease = Some(named.clone());
        Ok(())
    }

    /// Ends a call whose range has lost its majority, once a look-up has brought the same descriptor again.
    fn check_majority(&self, call: &Call, range: &RangeDescriptor) -> Result<(), KvError> {
        let (regions, silent) = (self.outages.disabling(range), self.lost_majority(range));
        if regions.is_none() && silent.is_none() || !call.confirms_disabled(range) {
            return Ok(());
        }
        let Some(regions) = regions else {
            return Err(call.give_up(self.without_majority(range, &silent.unwrap_or_default())));
        };
        let name = self.domiciles.name(range.domicile());
        let consequence = format!(
            "range {} of {name} has no majority elsewhere; start those cells again, or read AS OF SYSTEM TIME before they failed",
            range.id()
        );
        Err(call.give_up(outage::missing(&regions, &consequence)))
    }

    /// Gives a batch whole to a cell inside a domicile that hides its keys; that cell routes it.
    /// Gateways are tried in a fixed order, so the first live cell of a region gets all such batches and remote tasks. The home
    /// region comes first, and the witnesses of a super region come last.
    async fn send_to_gateway(
        &self,
        call: &Call,
        domicile: &DomicileDescriptor,
        header: &Header,
        pieces: &[Piece],
    ) -> Result<BatchReply, KvError> {
        let mut last =
            KvError::unavailable(format!("no gateway cell of domicile {} is known", domicile.id()));
        loop {
            let mut gateways: Vec<_> =
                self.transport.cells().into_iter().filter(|c| domicile.regions.contains(&c.region)).collect();
            let is_silent =
                |cell: &CellDescriptor| self.silences.silent_for(StoreId(cell.store_id)).is_some();
            let is_shared = domicile.spans_super_region();
            let rank = |c: &CellDescriptor| {
                (is_silent(c), is_shared && c.is_witness, c.region != domicile.home_region, c.store_id)
            };
            gateways.sort_by_cached_key(rank);

            let missing = |cell: &CellDescriptor| self.outages.missing_region(StoreId(cell.store_id));
            if !gateways.is_empty()
                && let Some(regions) = gateways.iter().map(missing).collect()
            {
                let consequence =
                    format!("{} is served nowhere else; start those cells again", domicile.name);
                return Err(call.give_up(outage::missing(&regions, &consequence)));
            }
            gateways.retain(|cell| missing(cell).is_none());

            let count = gateways.len();
            while !gateways.is_empty() {
                let (cell, batch) = (gateways.remove(0), batch_of(header, 0, 0, pieces));
                let next = tokio::select! {
                    biased;
                    next = self.attempt_among(call, StoreId(cell.store_id), count, batch, pieces) => next,
                    never = self.probe_if_slow(&gateways, &cell.region), if is_shared => match never {},
                };
                match next {
                    Next::Done(reply) => return Ok(reply),
                    Next::Failed(e) => return Err(e),
                    Next::Elsewhere(e) | Next::Later(e) => last = e,
                }

                if is_shared {
                    // If this process misses a member too, the gateway is not just cut off, and the others would say the same.
                    if outage::names_missing_region(&last.to_string()) && self.misses_region_of(domicile) {
                        return Err(call.give_up(last));
                    }
                    gateways.sort_by_cached_key(rank);
                }
            }
            call.waits_for(runtime::watch::Subject::Domicile(domicile.id()));
            call.backoff(&*self.entropy, &last).await?;
        }
    }

    fn misses_region_of(&self, domicile: &DomicileDescriptor) -> bool {
        self.transport.cells().iter().any(|cell| {
            domicile.regions.contains(&cell.region)
                && self.outages.missing_region(StoreId(cell.store_id)).is_some()
        })
    }

    /// Gives a remote task to a cell at the home of a domicile, or else to one of another region that may hold its rows.
    pub(super) async fn send_task(
        &self,
        call: &Call,
        header: &Header,
        domicile: DomicileId,
        task: &[Piece],
    ) -> Result<BatchReply, KvError> {
        let order = match task {
            [Piece { request: Request::Task(Task { order, .. }), .. }] => order.as_ref(),
            _ => None,
        };
        if let Some(TaskOrder::Fetch(run)) = order {
            // Only this cell has the findings, and they can be read any number of times.
            loop {
                match self.attempt(call, StoreId(run.store_id), batch_of(header, 0, 0, task), task).await {
                    Next::Done(reply) => return Ok(reply),
                    Next::Failed(e) => return Err(e),
                    Next::Later(e) | Next::Elsewhere(e) => call.backoff(&*self.entropy, &e).await?,
                }
            }
        }

        let row = self.domicile(call, domicile).await?;
        let row = row.ok_or_else(|| KvError::unavailable(format!("domicile {domicile} is not known")))?;
        match order {
            Some(TaskOrder::Read(run)) => {
                self.offer_task(call, &row, header, task, StoreId(run.store_id)).await
            }
            Some(TaskOrder::Run(run)) if run.store_id != 0 => {
                match self.attempt(call, StoreId(run.store_id), batch_of(header, 0, 0, task), task).await {
                    Next::Done(reply) => Ok(reply),
                    Next::Failed(e) | Next::Later(e) | Next::Elsewhere(e) => Err(e),
                }
            }
            _ => self.send_to_gateway(call, &row, header, task).await,
        }
    }

    /// The cells at the home of a domicile that seem to be up. Without a home, those of this region stand in, and `wanted`.
    /// If a super region has survived the loss of the home, the cells of its other members do.
    pub(super) fn cells_for_tasks(&self, domicile: &DomicileDescriptor, wanted: StoreId) -> Vec<StoreId> {
        let has_home = !domicile.home_region.is_empty();
        let region = if has_home { &domicile.home_region } else { &self.options.region };
        let suits = |cell: &CellDescriptor| cell.region == *region || !has_home && cell.store_id == wanted.0;

        let at_home = self.available_cells(suits);
        let has_stand_ins = domicile.spans_super_region() && domicile.survival() == SurvivalGoal::Region;
        if has_stand_ins && at_home.iter().all(|store| self.silences.silent_for(*store).is_some()) {
            return self.available_cells(|cell| {
                cell.region != *region && domicile.regions.contains(&cell.region) && !cell.is_witness
            });
        }
        at_home
    }

    fn available_cells(&self, suits: impl Fn(&CellDescriptor) -> bool) -> Vec<StoreId> {
        let cells = self.transport.cells().into_iter().filter(suits);
        let mut stores: Vec<StoreId> = cells.map(|cell| StoreId(cell.store_id)).collect();
        stores.retain(|store| {
            let is_avoided = self.avoided.lock().get(store).is_some_and(|until| Instant::now() < *until);
            !is_avoided && self.outages.missing_region(*store).is_none()
        });
        stores
    }

    /// Offers a reading task once to each cell at the home of a domicile, from `wanted` or a random one on. It waits for none that is
    /// busy or down, because the sender can do the work itself.
    async fn offer_task(
        &self,
        call: &Call,
        domicile: &DomicileDescriptor,
        header: &Header,
        task: &[Piece],
        wanted: StoreId,
    ) -> Result<BatchReply, KvError> {
        let mut stores = self.cells_for_tasks(domicile, wanted);
        let first = stores.iter().position(|store| *store == wanted);
        let first = first.unwrap_or_else(|| self.entropy.below(stores.len().max(1) as u64) as usize);
        stores.rotate_left(first);

        let mut last =
            KvError::unavailable(format!("no cell at the home of domicile {} answers", domicile.id()));
        for store in stores {
            match self.attempt(call, store, batch_of(header, 0, 0, task), task).await {
                Next::Done(mut reply) => {
                    if let Some(Reply::Task(found)) = reply.replies.first_mut().and_then(|r| r.reply.as_mut())
                    {
                        found.store_id = store.0;
                    }
                    return Ok(reply);
                }
                Next::Failed(e) => return Err(e),
                Next::Later(e) => last = e,
                Next::Elsewhere(e) if call.is_over() => return Err(e),
                Next::Elsewhere(e) => {
                    self.avoid(store);
                    last = e;
                }
            }
        }
        Err(last)
    }

    /// An attempt at one of so many cells that could take the batch. If that one falls silent, it may end without the answer.
    async fn attempt_among(
        &self,
        call: &Call,
        store: StoreId,
        cells: usize,
        batch: BatchRequest,
        pieces: &[Piece],
    ) -> Next {
        let in_txn = batch.header.txn.is_some();
        let is_light = !batch.header.is_background && !pieces.iter().any(|piece| piece.request.is_admin());
        let may_leave = cells > 1 && is_light && split::resend_is_safe(in_txn, pieces);
        let patience = if may_leave { Patience::Leaves } else { Patience::Stays };
        tokio::select! {
            biased;
            next = self.attempt(call, store, batch, pieces) => return next,
            () = self.until_silent(call, store, patience) => {}
        }

        if split::fate_matters(in_txn, pieces) {
            call.doubt_commit();
        }
        let error = KvError::Ambiguous(Message::new(format!("store {store} has fallen silent")));
        self.outages.note_failure(store, &error);
        Next::Elsewhere(error)
    }

    /// Sends once, and reads the answer as what to do next.
    async fn attempt(&self, call: &Call, store: StoreId, mut batch: BatchRequest, pieces: &[Piece]) -> Next {
        batch.header.now = self.clock.now();
        batch.header.timeout_ms = call.timeout_ms();
        let in_txn = batch.header.txn.is_some();
        let prompt = split::is_prompt(pieces);
        let measured = call.cost.as_ref().map(|cost| (cost, Box::new(batch.clone())));
        let sent = runtime::trace::send(store, &mut batch).run(self.transport.send(store, batch));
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

    /// The next replica to ask: the leaseholder, one that has forwarded to it, the near ones, then the others.
    fn choose(&self, cached: &CachedRange, lease: Option<&Lease>, tried: &[StoreId]) -> Option<StoreId> {
        let holder =
            lease.map(Lease::store).filter(|s| cached.range.replica_on(*s).is_some() && !tried.contains(s));
        if holder.is_some() {
            return holder;
        }
        let cells = self.transport.cells();
        let near = |s: StoreId| cells.iter().any(|c| c.store_id == s.0 && c.region == self.options.region);
        let way = lease.and_then(|lease| self.silences.way_to(lease.store()));
        cached
            .range
            .replicas
            .iter()
            .filter(|r| !tried.contains(&r.store()))
            .min_by_key(|r| (Some(r.store()) != way, r.is_witness, !near(r.store()), r.kind, r.replica_id))
            .map(|r| r.store())
    }

    /// A replica in this region that has all of the log and can be reached, as far as is known. Each process has its own
    /// favourite, so that they spread.
    fn nearest(&self, range: &RangeDescriptor) -> Option<StoreId> {
        let cells = self.transport.cells();
        let near = |s: StoreId| cells.iter().any(|c| c.store_id == s.0 && c.region == self.options.region);
        let avoided = self.avoided.lock();
        let is_avoided = |s: StoreId| avoided.get(&s).is_some_and(|until| Instant::now() < *until);
        let able =
            range.replicas.iter().filter(|r| !r.is_coming() && !r.is_witness && !is_avoided(r.store()));
        let able: Vec<StoreId> = able.map(|r| r.store()).filter(|s| near(*s)).collect();
        able.get(self.favourite % able.len().max(1)).copied()
    }

    /// A keeper of the range's columnar copies that seems to be up, in this region if there is one. Ranges spread over several.
    fn keeper(&self, range: &RangeDescriptor) -> Option<StoreId> {
        let is_able = |store: &StoreId| {
            let is_avoided = self.avoided.lock().get(store).is_some_and(|until| Instant::now() < *until);
            !is_avoided && range.replica_on(*store).is_some_and(|r| !r.is_coming() && !r.goes())
        };
        let (abroad, near): (Vec<StoreId>, Vec<StoreId>) =
            range.columnar()?.keepers().filter(is_able).partition(|store| self.is_abroad(*store));

        let able = if near.is_empty() { abroad } else { near };
        able.get(range.range_id as usize % able.len().max(1)).copied()
    }

    /// Whether a store is known to lie in another region than this process.
    fn is_abroad(&self, store: StoreId) -> bool {
        let own = &self.options.region;
        !own.is_empty() && self.transport.is_outside(store, own)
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

/// The copy of the pieces that one attempt sends.
fn batch_of(header: &Header, range_id: u64, range_generation: u64, pieces: &[Piece]) -> BatchRequest {
    let header = Header { version: WIRE_VERSION, range_id, range_generation, ..header.clone() };
    BatchRequest::new(header, pieces.iter().map(|p| p.request.clone()))
}

/// Whether a transaction reads without locks, and nothing that it has written itself.
fn reads_as_others_do(header: &Header, pieces: &[Piece]) -> bool {
    header.txn.as_ref().is_some_and(|t| t.sequence == 0)
        && header.lock_generation == 0
        && pieces.iter().all(|p| p.request.suits_followers())
}
