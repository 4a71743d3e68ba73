//! The cluster as its registry shows it, and what follows: how well ranges are, which cells may stop, what should move.

use crate::error::ControlResult;
use crate::registry::{self, DomicilesById, KnownDomiciles, Order};
use cell::placement::{
    Advice, Budget, CHANGES_MAX, CellState, Damage, HeldLease, LeaseMove, Loads, Relief, Standing, Steering,
    Usage, advise_relief, advise_within, leaders_among, voters_granted,
};
use futures::StreamExt as _;
use kv::{
    CellDescriptor, DomicileDescriptor, DomicileId, RangeDescriptor, RangeId, Span, StoreId, Timestamp, key,
    load::CellLoad,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use txn::Db;

/// As the time after which a cell is lost: it is silent at most.
pub const NEVER: Duration = Duration::from_secs(u32::MAX as u64);

/// A lease moves only to a cell that has run for so long, and stays there for as long: one that fails again and again would
/// take the range with it each time.
pub const STEADY: Duration = Duration::from_secs(10);

/// How long a domicile may take to tell its ranges, and how many are asked at once.
pub const DOMICILE_WAIT: Duration = Duration::from_secs(2);
const READ_AT_ONCE: usize = 16;
/// How long any of its replicas may take for the same.
const LOOKUP_WAIT: Duration = Duration::from_secs(2);

/// What people are told of [`View::unknown_spans`].
pub const UNKNOWN_RANGES: &str = "no cell that knows these ranges answers";

/// Cells of this process, whose word needs no heartbeat. One that has a fault on request shows when it was last heard.
pub type LocalCells = Arc<dyn Fn() -> Vec<CellDescriptor> + Send + Sync>;

/// What was read at one moment. Addressing rows may be a little old.
#[derive(Clone)]
pub struct View {
    /// Those that were decommissioned and have ended are left out.
    pub descriptors: Vec<CellDescriptor>,
    /// The same cells, as placement sees them.
    pub cells: Vec<CellState>,
    pub ranges: Vec<RangeDescriptor>,
    /// The ranges that belong together, once `Groups` has looked.
    pub matching: Vec<Vec<RangeId>>,
    /// As `cells`, but only those are live that have caught up and run for a while: these may get leases.
    steady: Vec<CellState>,
    /// Domiciles that do not answer: of their ranges only the first is known.
    pub silent: Vec<DomicileId>,
    /// Of `advise`. The driver puts that of its cell here.
    pub budget: Budget,
    /// The steering that `advise` follows. Every view has the damage, and only the driver adds the rest.
    pub steering: Steering,
    /// Of each store in `descriptors`, `cells` and `steady`.
    positions: BTreeMap<StoreId, usize>,
    orders: BTreeMap<StoreId, Order>,
    domiciles: DomicilesById,
    /// What is wanted of ranges that wish for a number of voters, by their domicile and that number.
    granted: BTreeMap<(DomicileId, u32), DomicileDescriptor>,
    /// What is wanted of a range whose domicile has no row yet.
    unknown: DomicileDescriptor,
    now: Timestamp,
}

/// How well a range is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    Ok,
    /// A voter is down, a replica is damaged, or it has fewer than it should.
    UnderReplicated,
    /// No majority of its voters is live.
    Unavailable,
}

impl Health {
    pub const ALL: [Health; 3] = [Health::Ok, Health::UnderReplicated, Health::Unavailable];

    pub fn name(self) -> &'static str {
        match self {
            Health::Ok => "ok",
            Health::UnderReplicated => "under_replicated",
            Health::Unavailable => "unavailable",
        }
    }
}

impl View {
    /// Reads registry and addressing rows. `local`: the cells, where all are in this process and none is registered.
    /// `lost_after`: a cell that is silent for longer is replaced.
    ///
    /// # Errors
    /// The system domicile does not answer.
    pub async fn read(
        db: &Db,
        local: Option<Vec<CellDescriptor>>,
        lost_after: Duration,
    ) -> ControlResult<View> {
        let mut view = View::read_cells(db, &mut KnownDomiciles::default(), local, lost_after).await?;
        view.read_ranges(db).await?;
        Ok(view)
    }

    /// Adds the ranges to a view without them. A domicile may be down with its region, which is no reason to forget the
    /// others. If none of its replicas answers, the first range is shown, which the root knows, and `silent` names it.
    ///
    /// # Errors
    /// The system domicile does not answer.
    pub async fn read_ranges(&mut self, db: &Db) -> ControlResult<()> {
        self.read_ranges_waking(db, &BTreeSet::new()).await
    }

    /// As [`View::read_ranges`], but asks the leaseholders for the addressing rows of the `current` domiciles. That wakes their first
    /// ranges, and shows every change that has been published. The root and the nearest replica may not have it yet.
    ///
    /// # Errors
    /// The system domicile does not answer.
    pub async fn read_ranges_waking(&mut self, db: &Db, current: &BTreeSet<DomicileId>) -> ControlResult<()> {
        let mut firsts = registry::first_ranges(db).await?;
        let mut split = Vec::new();
        for (&id, domicile) in self.domiciles.iter() {
            match firsts.remove(&id) {
                Some(only) if only.span == key::domicile_span(id) && !current.contains(&id) => {
                    self.ranges.push(only);
                }
                first => {
                    db.sender().follow_restriction(domicile);
                    split.push((id, first));
                }
            }
        }

        let read = |(id, first): (DomicileId, Option<RangeDescriptor>)| async move {
            let ranges = match current.contains(&id) {
                true => current_ranges_of(db, id).await,
                false => ranges_of(db, id, first.as_ref()).await,
            };
            (id, ranges, first)
        };
        let reads = futures::stream::iter(split.into_iter().map(read)).buffered(READ_AT_ONCE);
        for (id, ranges, first) in reads.collect::<Vec<_>>().await {
            if ranges.is_none() {
                tracing::info!(domicile = %id, "a domicile does not answer");
                self.silent.push(id);
            }
            self.ranges.extend(ranges.map_or_else(|| first.into_iter().collect(), without_merged));
        }

        self.ranges.sort_by_key(RangeDescriptor::domicile);
        self.grant_voters();
        Ok(())
    }

    /// Decides how many voters the ranges get that wish for a number. Call it after a change of `ranges` or `cells`.
    pub(crate) fn grant_voters(&mut self) {
        let mut granted = BTreeMap::new();
        for range in self.ranges.iter().filter(|range| range.voters_wished() > 0) {
            let (row, wished) = (self.domicile_row(range), range.voters_wished());
            granted.entry((range.domicile(), wished)).or_insert_with(|| DomicileDescriptor {
                voters: voters_granted(&self.cells, row, wished),
                ..row.clone()
            });
        }
        self.granted = granted;
    }

    /// Changes the view as if domiciles had these rows.
    pub(crate) fn suppose_domiciles(&mut self, rows: &[DomicileDescriptor]) {
        Arc::make_mut(&mut self.domiciles).extend(rows.iter().map(|row| (row.id(), row.clone())));
        self.grant_voters();
    }

    /// Changes the view as if a store had the order to leave.
    pub(crate) fn suppose_leaving(&mut self, store: StoreId) {
        for cell in self.cells.iter_mut().filter(|cell| cell.store == store) {
            let is_silent = matches!(cell.standing, Standing::Waiting | Standing::Lost);
            cell.standing = if is_silent { Standing::Lost } else { Standing::Leaving };
        }
        self.grant_voters();
    }

    /// Whether cells and domiciles are as in an earlier view. A split or a move shows in the cells' counts of replicas.
    pub(crate) fn has_same_premises(&self, earlier: &View) -> bool {
        let counts = |view: &View| -> Vec<_> {
            view.descriptors
                .iter()
                .map(|cell| (cell.replica_count, view.is_up(StoreId(cell.store_id))))
                .collect()
        };
        self.cells == earlier.cells
            && self.steering.damage == earlier.steering.damage
            && self.domiciles == earlier.domiciles
            && counts(self) == counts(earlier)
    }

    /// As [`View::read`], without ranges: one read of the system domicile.
    ///
    /// # Errors
    /// It does not answer.
    pub async fn read_cells(
        db: &Db,
        known: &mut KnownDomiciles,
        local: Option<Vec<CellDescriptor>>,
        lost_after: Duration,
    ) -> ControlResult<View> {
        let now = db.clock().now().to_timestamp();
        let (mut descriptors, orders) = match local {
            Some(mut cells) => {
                cells.iter_mut().filter(|c| c.heartbeat.is_zero()).for_each(|c| c.heartbeat = now);
                (cells, BTreeMap::new())
            }
            None => futures::try_join!(registry::cells(db), registry::orders(db))?,
        };
        let domiciles = known.read(db).await?;
        descriptors.retain(|c| {
            orders.get(&StoreId(c.store_id)) != Some(&Order::Gone) || !registry::is_silent(c, now)
        });
        Ok(View::new(descriptors, orders, Vec::new(), domiciles, now, lost_after))
    }

    pub(crate) fn new(
        descriptors: Vec<CellDescriptor>,
        orders: BTreeMap<StoreId, Order>,
        ranges: Vec<RangeDescriptor>,
        domiciles: DomicilesById,
        now: Timestamp,
        lost_after: Duration,
    ) -> View {
        let mut last_starts: BTreeMap<&str, u64> = BTreeMap::new();
        for cell in &descriptors {
            let last = last_starts.entry(cell.address.as_str()).or_default();
            *last = cell.epoch.max(*last);
        }

        let standing = |cell: &CellDescriptor| {
            let silent = registry::is_silent(cell, now);
            let silent_ns = now.wall_ns.saturating_sub(cell.heartbeat.wall_ns);
            // Another store answers at its address: its disk was lost, and it will not come back.
            let is_replaced = last_starts.get(cell.address.as_str()).is_some_and(|last| *last > cell.epoch);
            let is_ordered = orders.contains_key(&StoreId(cell.store_id));
            match () {
                () if u128::from(silent_ns) > lost_after.as_nanos()
                    || silent && (is_replaced || is_ordered) =>
                {
                    Standing::Lost
                }
                () if is_ordered => Standing::Leaving,
                () if silent => Standing::Waiting,
                () if cell.disk_full => Standing::Full,
                () if cell.damage.as_ref().is_some_and(|damage| damage.blocks_new_replicas()) => {
                    Standing::Damaged
                }
                () => Standing::Live,
            }
        };
        let state = |c: &CellDescriptor| CellState {
            store: StoreId(c.store_id),
            region: c.region.clone(),
            zone: c.zone.clone(),
            standing: standing(c),
            is_witness: c.is_witness,
            class: c.class.clone(),
        };
        let cells: Vec<CellState> = descriptors.iter().map(state).collect();
        let is_steady = |c: &CellDescriptor| {
            !c.catching_up && u128::from(now.wall_ns / 1_000_000) >= u128::from(c.epoch) + STEADY.as_millis()
        };
        let steady = cells.iter().zip(&descriptors).map(|(cell, c)| CellState {
            standing: if is_steady(c) { cell.standing } else { Standing::Waiting },
            ..cell.clone()
        });
        let steady = steady.collect();
        let damage = Damage::new(descriptors.iter().filter(|cell| !registry::is_silent(cell, now)));
        let unknown = DomicileDescriptor { voters: crate::domiciles::VOTERS as u32, ..Default::default() };
        View {
            positions: cells.iter().enumerate().map(|(at, cell)| (cell.store, at)).collect(),
            budget: Budget::among(cells.len(), CHANGES_MAX),
            cells,
            steady,
            silent: Vec::new(),
            steering: Steering { damage, ..Default::default() },
            matching: Vec::new(),
            descriptors,
            ranges,
            orders,
            domiciles,
            granted: BTreeMap::new(),
            unknown,
            now,
        }
    }

    /// What should happen to each range, in their order.
    pub fn advise(&self) -> Vec<Advice> {
        advise_within(self.budget, &self.steering, &self.cells, &self.ranges, &self.matching, |r| {
            self.domicile(r)
        })
    }

    /// What would relieve the busy cells. `steering` must have the loads.
    pub(crate) fn relief(&self, leases: &[HeldLease], may_cut: impl Fn(RangeId) -> bool) -> Relief {
        advise_relief(&self.steady, &self.ranges, &self.steering.loads, leases, may_cut, |r| self.domicile(r))
    }

    /// What each cell carries.
    pub(crate) fn weigh(&self) -> Loads {
        Loads::new(self.heard(), &self.ranges, &self.matching)
    }

    /// The cells that answer and have told of their load.
    pub fn loads(&self) -> impl Iterator<Item = (&CellDescriptor, &CellLoad)> {
        self.heard().filter_map(|cell| Some((cell, cell.load.as_deref()?)))
    }

    /// The cost of a cell's leases outside the system domicile.
    pub(crate) fn lease_cost_us(&self, cell: &CellDescriptor) -> u64 {
        let Some(load) = &cell.load else { return 0 };
        let system = || self.ranges.iter().take_while(|range| range.domicile() == DomicileId::SYSTEM);
        let of_system = load.hot.iter().filter(|hot| system().any(|range| range.range_id == hot.range_id));
        load.cost_us.saturating_sub(of_system.map(|hot| hot.cost_us).sum())
    }

    pub(crate) fn heard(&self) -> impl Iterator<Item = &CellDescriptor> {
        self.descriptors.iter().filter(|cell| !registry::is_silent(cell, self.now))
    }

    /// The voters of a range that may get its lease now.
    fn leaders(&self, range: &RangeDescriptor) -> Vec<StoreId> {
        let mut positions: Vec<usize> = range
            .replicas
            .iter()
            .filter_map(|replica| self.positions.get(&replica.store()).copied())
            .collect();
        positions.sort_unstable();
        positions.retain(|at| self.steering.damage.of(range, self.cells[*at].store).is_none());
        leaders_among(positions.into_iter().map(|at| &self.steady[at]), range, self.domicile(range))
    }

    pub fn domiciles(&self) -> impl Iterator<Item = &DomicileDescriptor> {
        self.domiciles.values()
    }

    /// Views share them until they are read anew.
    pub(crate) fn domicile_rows(&self) -> &DomicilesById {
        &self.domiciles
    }

    /// What is wanted of a range: its domicile's row, with the number of voters that it was granted.
    pub fn domicile(&self, range: &RangeDescriptor) -> &DomicileDescriptor {
        self.granted
            .get(&(range.domicile(), range.voters_wished()))
            .unwrap_or_else(|| self.domicile_row(range))
    }

    /// The row as it is stored.
    pub(crate) fn domicile_row(&self, range: &RangeDescriptor) -> &DomicileDescriptor {
        self.domiciles.get(&range.domicile()).unwrap_or(&self.unknown)
    }

    /// Lost stores without replicas at whose addresses others answer.
    pub fn replaced(&self) -> Vec<StoreId> {
        let is_replaced = |cell: &&CellDescriptor| {
            let store = StoreId(cell.store_id);
            let newer = |c: &CellDescriptor| c.address == cell.address && c.epoch > cell.epoch;
            registry::is_silent(cell, self.now) && self.is_empty(store) && self.descriptors.iter().any(newer)
        };
        self.descriptors.iter().filter(is_replaced).map(|c| StoreId(c.store_id)).collect()
    }

    /// Stores in the home region of a range that should get its lease from `holder`; none: it may stay.
    pub fn homeward(&self, range: &RangeDescriptor, holder: StoreId) -> Vec<StoreId> {
        let home = &self.domicile(range).home_region;
        let is_home = |s: StoreId| self.positions.get(&s).is_some_and(|at| self.cells[*at].region == *home);
        if home.is_empty() || is_home(holder) {
            return Vec::new();
        }

        let heirs = self.leaders(range);
        if heirs.iter().all(|s| is_home(*s)) { heirs } else { Vec::new() }
    }

    /// The leases that live cells have reported, in the order of their keys.
    pub fn held_leases(&self, pin_of: impl Fn(RangeId) -> Option<StoreId>) -> Vec<HeldLease> {
        let mut holders: BTreeMap<RangeId, &CellDescriptor> = BTreeMap::new();
        for cell in self.heard() {
            let hot = cell.load.iter().flat_map(|load| &load.hot).map(|load| load.range_id);
            holders.extend(cell.leased_ranges.iter().copied().chain(hot).map(|range| (RangeId(range), cell)));
        }

        let root = key::domicile_span(DomicileId::SYSTEM).start;
        let held = |range: &RangeDescriptor| {
            let (id, cell) = (range.id(), *holders.get(&range.id())?);
            let holder = StoreId(cell.store_id);
            let mut candidates = self.leaders(range);

            // The driver stays where it is, because it has watched the cells for a while. A holder abroad sends its leases home itself.
            let is_settled = !range.is_changing() && self.health(range) == Health::Ok;
            if range.span.start == root || !is_settled || !candidates.contains(&holder) {
                candidates.clear();
            }

            let hot = cell.load.iter().flat_map(|load| &load.hot).find(|load| load.range_id == id.0);
            Some(HeldLease {
                range: id,
                domicile: range.domicile(),
                holder,
                candidates,
                pinned_to: pin_of(id),
                is_measured: cell.load.is_some(),
                cost_us: hot.map_or(0, |load| load.cost_us),
                usage: Usage::Idle,
            })
        };
        self.ranges.iter().filter_map(held).collect()
    }

    /// The moves that take leases from damaged replicas to sound ones, which then also send the snapshots.
    pub(crate) fn leases_to_sound_replicas(&self) -> Vec<LeaseMove> {
        let damage = &self.steering.damage;
        let lease_move = |range: &RangeDescriptor| {
            let holder = self.heard().find(|cell| {
                damage.of(range, StoreId(cell.store_id)).is_some()
                    && cell.leased_ranges.contains(&range.range_id)
            })?;
            let heirs = self.leaders(range);
            let to = heirs[(range.range_id as usize).checked_rem(heirs.len())?];
            Some(LeaseMove {
                range: range.id(),
                from: StoreId(holder.store_id),
                to,
                why: "the replica is damaged",
            })
        };
        self.ranges.iter().filter(|range| damage.affects(range)).filter_map(lease_move).collect()
    }

    pub fn cell(&self, store: StoreId) -> Option<&CellState> {
        self.positions.get(&store).map(|at| &self.cells[*at])
    }

    /// Ranges with a replica on a store.
    pub fn on(&self, store: StoreId) -> usize {
        self.ranges.iter().filter(|r| r.replica_on(store).is_some()).count()
    }

    /// Whether a store is known to hold no replica.
    pub fn is_empty(&self, store: StoreId) -> bool {
        self.on(store) == 0 && self.silent_on(store).next().is_none()
    }

    /// The silent domiciles that may have ranges on a store. A restricted one has none abroad once its first range has come home.
    pub fn silent_on(&self, store: StoreId) -> impl Iterator<Item = &DomicileDescriptor> {
        self.silent.iter().filter_map(|id| self.domiciles.get(id)).filter(move |domicile| {
            let is_abroad =
                |s: StoreId| self.cells.iter().any(|c| c.store == s && domicile.is_hidden_from(&c.region));
            let known = self.ranges.iter().filter(|range| range.domicile() == domicile.id());
            !is_abroad(store) || known.flat_map(|range| &range.replicas).any(|r| is_abroad(r.store()))
        })
    }

    /// For each silent domicile, the keys behind its first range, which has only the addressing rows. No row's value is in their ends.
    /// A domicile of which not even the root knows is being made or removed, and has no rows.
    pub fn unknown_spans(&self) -> impl Iterator<Item = (&DomicileDescriptor, Span)> {
        let has_first =
            |id: &&DomicileId| self.ranges.binary_search_by_key(*id, RangeDescriptor::domicile).is_ok();
        self.silent.iter().filter(has_first).filter_map(|id| {
            let start = key::index_span(*id, key::TABLE_META, 1).end;
            Some((self.domiciles.get(id)?, Span::new(start, key::domicile_span(*id).end)))
        })
    }

    /// The order that a store has.
    pub fn order(&self, store: StoreId) -> Option<Order> {
        self.orders.get(&store).copied()
    }

    /// A word for people: live, full, silent, leaving, decommissioned.
    pub fn state(&self, cell: &CellDescriptor) -> &'static str {
        match self.orders.get(&StoreId(cell.store_id)) {
            _ if registry::is_silent(cell, self.now) => "silent",
            Some(Order::Gone) => "decommissioned",
            Some(Order::Leave) => "leaving",
            None if cell.disk_full => "full",
            None => "live",
        }
    }

    /// It answers, and its replicas have all that is committed.
    pub fn is_up(&self, store: StoreId) -> bool {
        let cell = self.positions.get(&store).map(|at| &self.descriptors[*at]);
        cell.is_some_and(|c| !registry::is_silent(c, self.now) && !c.catching_up)
    }

    /// Whether the range's replica on a store takes part in its Raft group.
    fn runs(&self, range: &RangeDescriptor, store: StoreId) -> bool {
        self.is_up(store) && !self.steering.damage.has_stopped(range, store)
    }

    pub fn health(&self, range: &RangeDescriptor) -> Health {
        let (voters, up) = (voting(range).count(), voting(range).filter(|s| self.runs(range, *s)).count());
        match () {
            () if up * 2 <= voters => Health::Unavailable,
            () if up < voters.max(self.domicile(range).voters as usize) => Health::UnderReplicated,
            () if self.steering.damage.affects(range) => Health::UnderReplicated,
            () => Health::Ok,
        }
    }

    pub fn count(&self, health: Health) -> usize {
        self.ranges.iter().filter(|r| self.health(r) == health).count()
    }

    /// Explains why a range cannot leave a cell, and names the cells of that region that could take it once they have recovered.
    pub(crate) fn why_no_place(&self, range: &RangeDescriptor, advice: &Advice) -> String {
        let leaving = || advice.stuck.iter().filter_map(|store| self.cell(*store));
        let is_candidate = |cell: &&CellState| {
            range.replica_on(cell.store).is_none() && leaving().any(|other| other.region == cell.region)
        };
        let obstacle = |cell: &CellState| match cell.standing {
            Standing::Full => Some(format!("{} has a full disk", cell.store)),
            Standing::Damaged => Some(format!("{} has damaged rows", cell.store)),
            Standing::Waiting => Some(format!("{} does not answer", cell.store)),
            Standing::Live | Standing::Lost | Standing::Leaving => None,
        };
        let obstacles: Vec<String> = self.cells.iter().filter(is_candidate).filter_map(obstacle).collect();
        let remedy = match obstacles.is_empty() {
            true => "start another cell first".to_owned(),
            false => {
                format!("start another cell first, or wait for one to recover: {}", obstacles.join(", "))
            }
        };
        let domicile = &self.domicile_row(range).name;
        format!("range {} of {domicile} could not leave: {}; {remedy}", range.id(), advice.why)
    }

    /// Why a store may not stop now; `None`: every range keeps a majority without it.
    pub fn why_not_stop(&self, store: StoreId) -> Option<String> {
        if let Some(name) = self.silent_on(store).next().map(|d| &d.name) {
            return Some(format!("{name} does not answer, and some of its ranges may need this cell"));
        }
        for range in self.ranges.iter().filter(|r| r.replica_on(store).is_some()) {
            let voters: Vec<StoreId> = voting(range).collect();
            if !voters.contains(&store) {
                continue;
            }
            if range.is_changing() {
                return Some(format!("replicas of range {} are moving", range.id()));
            }
            let (up, down): (Vec<StoreId>, Vec<StoreId>) =
                voters.iter().copied().filter(|s| *s != store).partition(|s| self.runs(range, *s));
            if up.len() * 2 <= voters.len() {
                if down.is_empty() {
                    return Some(format!("range {} has too few replicas to keep a majority", range.id()));
                }
                let down: Vec<String> = down.iter().map(StoreId::to_string).collect();
                return Some(format!(
                    "range {} would keep {} of {} replicas: {} does not answer or is catching up",
                    range.id(),
                    up.len(),
                    voters.len(),
                    down.join(", ")
                ));
            }
        }
        None
    }
}

/// As [`View::read_ranges`] finds them, for one domicile. `None`: it does not answer.
///
/// # Errors
/// The system domicile does not answer.
pub async fn ranges_of_domicile(db: &Db, id: DomicileId) -> ControlResult<Option<Vec<RangeDescriptor>>> {
    Ok(match registry::first_range(db, id).await? {
        Some(only) if only.span == key::domicile_span(id) => Some(vec![only]),
        first => ranges_of(db, id, first.as_ref()).await.map(without_merged),
    })
}

/// The ranges of a domicile. Its first range is woken only if the nearest replica is silent, or knows less than the root.
async fn ranges_of(db: &Db, id: DomicileId, first: Option<&RangeDescriptor>) -> Option<Vec<RangeDescriptor>> {
    let near = ranges_at_nearest_replica(db, id).await;
    let generation = near.as_ref().and_then(|ranges| ranges.first()).map(|range| range.generation);
    if near.is_some() && generation >= first.map(|range| range.generation) {
        return near;
    }
    ranges_at_leaseholder(db, id).await.or(near)
}

/// As [`ranges_of`], but the nearest replica is asked only if the leaseholder is silent.
async fn current_ranges_of(db: &Db, id: DomicileId) -> Option<Vec<RangeDescriptor>> {
    match ranges_at_leaseholder(db, id).await {
        None => ranges_at_nearest_replica(db, id).await,
        ranges => ranges,
    }
}

async fn ranges_at_nearest_replica(db: &Db, id: DomicileId) -> Option<Vec<RangeDescriptor>> {
    timeout(LOOKUP_WAIT, registry::look_up_ranges(db, id)).await.ok()?.ok()
}

async fn ranges_at_leaseholder(db: &Db, id: DomicileId) -> Option<Vec<RangeDescriptor>> {
    timeout(DOMICILE_WAIT, registry::ranges(db, id)).await.ok()?.ok()
}

/// Leaves out the addressing rows that a merge has outdated. The row of the merged range comes after them.
fn without_merged(rows: Vec<RangeDescriptor>) -> Vec<RangeDescriptor> {
    // The name in an outline lies within the second range of its domicile, and says nothing of where its own range lies.
    let has_keys = |range: &RangeDescriptor| kv::outline::named(&range.span.start).is_none();
    let mut ranges: Vec<RangeDescriptor> = Vec::with_capacity(rows.len());
    for row in rows {
        let is_outdated = |earlier: &mut RangeDescriptor| {
            let overlaps = earlier.span.overlaps(&row.span) && has_keys(earlier) && has_keys(&row);
            earlier.generation < row.generation && (earlier.id() == row.id() || overlaps)
        };
        while ranges.pop_if(is_outdated).is_some() {}
        ranges.push(row);
    }
    ranges
}

fn voting(range: &RangeDescriptor) -> impl Iterator<Item = StoreId> {
    range.replicas.iter().filter(|r| r.votes()).map(|r| r.store())
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::ReplicaDescriptor;

    const NOW: Timestamp = Timestamp { wall_ns: 1_000_000_000_000, logical: 0 };

    fn cell(store_id: u64) -> CellDescriptor {
        let address = format!("cell-{store_id}");
        CellDescriptor { store_id, address, epoch: store_id, heartbeat: NOW, ..Default::default() }
    }

    fn silent(store_id: u64) -> CellDescriptor {
        CellDescriptor {
            heartbeat: Timestamp { wall_ns: NOW.wall_ns - 20_000_000_000, logical: 0 },
            ..cell(store_id)
        }
    }

    fn view(cells: Vec<CellDescriptor>) -> View {
        let replica = |n| ReplicaDescriptor { replica_id: n, store_id: n, kind: 0, is_witness: false };
        let range = RangeDescriptor {
            range_id: 7,
            generation: 1,
            span: Span::default(),
            replicas: (1..=3).map(replica).collect(),
            next_replica_id: 4,
            domicile_id: 1,
            wishes: None,
            end_made_at: 0,
            frozen: None,
        };
        View::new(
            cells,
            BTreeMap::new(),
            vec![range],
            DomicilesById::default(),
            NOW,
            Duration::from_secs(300),
        )
    }

    #[test]
    fn the_row_of_a_border_that_a_merge_has_removed_is_left_out() {
        let row = |range_id, generation, start: &'static str, end: &'static str| RangeDescriptor {
            range_id,
            generation,
            span: Span::new(start, end),
            ..Default::default()
        };
        let merged = vec![row(1, 2, "a", "c"), row(2, 3, "c", "f"), row(2, 5, "c", "z")];
        assert_eq!(without_merged(merged), [row(1, 2, "a", "c"), row(2, 5, "c", "z")]);

        let half_published = vec![row(1, 2, "a", "c"), row(1, 1, "a", "z")];
        assert_eq!(without_merged(half_published.clone()), half_published);
    }

    #[test]
    fn an_outline_outdates_no_other_range() {
        let domicile = DomicileId(16);
        let row = |range_id, start: kv::Key, end: kv::Key| {
            let (generation, span) = (range_id, Span::new(start, end));
            RangeDescriptor { range_id, generation, span, domicile_id: domicile.0, ..Default::default() }
                .outline()
        };
        let table = key::index_span(domicile, 100, 1);
        let rows = vec![
            row(1, key::index_span(domicile, key::TABLE_META, 1).end, table.start.clone()),
            row(2, table.start.clone(), key::next(&table.start)),
        ];
        assert!(rows[0].span.overlaps(&rows[1].span));
        assert_eq!(without_merged(rows.clone()), rows);
    }

    #[test]
    fn the_tables_of_a_silent_domicile_lie_in_its_unknown_span() {
        let (split, unborn) = (DomicileId(1), DomicileId(2));
        let row = |id: DomicileId| (id, DomicileDescriptor { domicile_id: id.0, ..Default::default() });
        let mut view = view(vec![cell(1)]);
        view.domiciles = Arc::new(BTreeMap::from([row(split), row(unborn)]));
        assert_eq!(view.unknown_spans().count(), 0);

        view.silent = vec![split, unborn];
        let spans: Vec<Span> = view.unknown_spans().map(|(_, span)| span).collect();
        assert_eq!(spans.len(), 1);
        assert!(spans[0].contains_span(&key::index_span(split, key::TABLE_FIRST_USER, 1)));
        assert!(!spans[0].overlaps(&key::index_span(split, key::TABLE_META, 1)));
        assert!(!spans[0].overlaps(&key::domicile_span(unborn)));
    }

    #[test]
    fn a_cell_may_stop_while_a_majority_stays() {
        let all = view((1..=4).map(cell).collect());
        assert_eq!((1..=4).find_map(|s| all.why_not_stop(StoreId(s))), None);
        let catching_up = CellDescriptor { catching_up: true, ..cell(2) };
        for second in [silent(2), catching_up] {
            let view = view(vec![cell(1), second, cell(3), cell(4)]);
            let why = view.why_not_stop(StoreId(1)).unwrap();
            assert_eq!(why, "range r7 would keep 1 of 3 replicas: s2 does not answer or is catching up");
            assert!(view.why_not_stop(StoreId(4)).is_none(), "it holds nothing");
            assert_eq!(view.health(&view.ranges[0]), Health::UnderReplicated);
        }
        let view = view(vec![cell(1), silent(2), silent(3)]);
        assert_eq!(view.health(&view.ranges[0]), Health::Unavailable);
    }

    #[test]
    fn a_damaged_replica_loses_its_lease_and_a_stopped_one_counts_as_down() {
        use kv::damage::{CellDamage, Condition, DamagedReplica};
        let damaged = |store: u64, condition: Condition| {
            let replicas =
                vec![DamagedReplica { range_id: 7, replica_id: store, condition: condition as i32 }];
            let damage = Some(Box::new(CellDamage { replicas, has_damaged_files: false }));
            CellDescriptor { damage, ..cell(store) }
        };
        let holder = CellDescriptor { leased_ranges: vec![7], ..damaged(1, Condition::Unreadable) };
        let view = view(vec![holder, damaged(2, Condition::Stopped), cell(3)]);

        assert_eq!(view.leases_to_sound_replicas()[0].to, StoreId(3));
        assert_eq!(view.health(&view.ranges[0]), Health::UnderReplicated);
        assert!(view.why_not_stop(StoreId(1)).is_some());
        assert!(view.why_not_stop(StoreId(2)).is_none());
    }

    #[test]
    fn a_cell_that_has_caught_up_changes_the_premises_and_a_heartbeat_does_not() {
        let with = |second| view(vec![cell(1), second, cell(3)]);
        let has_same = |second| with(cell(2)).has_same_premises(&with(second));
        assert!(has_same(CellDescriptor { heartbeat: NOW.prev(), cpu_percent: 3, ..cell(2) }));
        assert!(!has_same(CellDescriptor { catching_up: true, ..cell(2) }));
    }

    #[test]
    fn a_lease_moves_only_among_steady_cells_of_a_whole_range() {
        let candidates = |third: CellDescriptor| {
            let view = view(vec![CellDescriptor { leased_ranges: vec![7], ..cell(1) }, cell(2), third]);
            view.held_leases(|_| None).remove(0).candidates
        };
        assert_eq!(candidates(cell(3)), [1, 2, 3].map(StoreId));
        assert_eq!(candidates(silent(3)), [], "a voter does not answer");
        let just_started = CellDescriptor { epoch: NOW.wall_ns / 1_000_000 - 5_000, ..cell(3) };
        assert_eq!(candidates(just_started), [1, 2].map(StoreId), "it may fail again");
    }

    #[test]
    fn a_lease_lies_at_home_while_a_voter_there_can_have_it() {
        let cells = |second: CellDescriptor| {
            let mut all = vec![cell(1), second, cell(3)];
            for (cell, region) in all.iter_mut().zip(["eu", "us", "us"]) {
                cell.region = region.to_owned();
            }
            let mut view = view(all);
            let home_region = "us".to_owned();
            view.domiciles =
                BTreeMap::from([(DomicileId(1), DomicileDescriptor { home_region, ..Default::default() })])
                    .into();
            view
        };
        let both = cells(CellDescriptor { leased_ranges: vec![7], ..cell(2) });
        let range = &both.ranges[0];
        assert_eq!(both.homeward(range, StoreId(1)), [StoreId(2), StoreId(3)]);
        assert!(both.homeward(range, StoreId(2)).is_empty(), "it is there");
        assert_eq!(both.held_leases(|_| None)[0].candidates, [2, 3].map(StoreId), "it does not go abroad");
        assert_eq!(cells(silent(2)).homeward(range, StoreId(1)), [StoreId(3)]);
        let mut none = cells(silent(2));
        none.steady[2].standing = Standing::Waiting;
        assert!(none.homeward(range, StoreId(1)).is_empty(), "nobody at home answers");
    }

    #[test]
    fn a_store_whose_address_has_another_one_is_lost() {
        let replaced = silent(2);
        let new = CellDescriptor { address: replaced.address.clone(), ..cell(4) };
        let standing = |v: View| v.cells[1].standing;
        assert_eq!(standing(view(vec![cell(1), replaced.clone(), cell(3), new])), Standing::Lost);
        assert_eq!(standing(view(vec![cell(1), replaced, cell(3), cell(4)])), Standing::Waiting);
    }
}
