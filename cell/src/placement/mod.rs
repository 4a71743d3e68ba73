//! The placement driver: says for every range which replicas should come, go or change their role, and why. Pure; whoever
//! holds the lease of the root range asks it now and then and passes the changes on (`control::driver`).
//!
//! ```text
//! leases.rs   which leases should move
//! busy.rs     how busy each cell is
//! together.rs which of them move together
//! history.rs  how they were used in earlier rounds
//! loads.rs    what each cell carries
//! kinds.rs    which few cells are worth a look
//! target.rs   where the replicas should lie
//! step.rs     the next change on the way there, such that no moment survives less than both its ends
//! rebuild.rs  how damaged replicas are replaced
//! sets.rs     the voters of matching ranges lie in the same cells
//! keepers.rs  which stores keep columnar copies
//! relief.rs   which leases and replicas leave a busy cell, and which range is cut
//! steering.rs the moves of replicas for that, and for merges
//! granted.rs  how many voters a range gets that wishes for a number of its own
//! forecast.rs all the steps until nothing is left to do, without taking one
//! here        who comes first: lost replicas, then wrong places, then the balance; who should lead
//! ```

mod leases;
mod busy;
mod together;
mod history;
mod loads;
mod kinds;
mod step;
mod target;
mod rebuild;
mod sets;
mod keepers;
mod relief;
mod steering;
mod granted;
mod forecast;

pub use busy::busy_percents;
pub use forecast::{Forecast, NewReplica, forecast};
pub use granted::voters_granted;
pub use history::LeaseHistory;
pub use keepers::Keepers;
pub use leases::{HeldLease, LeaseMove, Usage, advise_leases};
pub use loads::Loads;
pub use rebuild::Damage;
pub use relief::{Relief, Swap, advise_relief};
pub use steering::Steering;
pub use target::Survival;
pub use together::{advise_leases_together, matching_ranges};

use kv::{DomicileDescriptor, RangeDescriptor, RangeId, ReplicaChange, ReplicaKind, StoreId, SurvivalGoal};
use rebuild::Rebuild;
use sets::Sets;
use std::collections::BTreeMap;
use step::Step;
use target::{Flaw, Map, may_hold, room, voters_wanted};

/// Changes at a time in a small cluster. A replica that is copied counts as one: each is a snapshot.
pub const CHANGES_MAX: usize = 4;
/// A larger cluster has as many again for each such number of cells.
const CELLS_FOR_CHANGES: usize = 16;

/// How many changes may be under way in the whole cluster when another begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    pub changes_max: usize,
    /// For a range that lacks a voter or has lost a replica.
    pub rebuilds_max: usize,
}

impl Budget {
    /// A range that is short of a copy is one failure nearer to a standstill, so many more of those move at once.
    pub fn of(changes_max: usize) -> Budget {
        Budget { changes_max, rebuilds_max: changes_max.saturating_mul(8) }
    }

    /// Grows with the cluster, so that a share of new cells fills in the same time at any size.
    pub fn among(cells: usize, changes_max: usize) -> Budget {
        Budget::of(changes_max.saturating_mul((cells / CELLS_FOR_CHANGES).max(1)))
    }
}

/// What may be expected of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// It answers and has room.
    Live,
    /// It answers, and its disk is full: it keeps what it has and gets nothing.
    Full,
    /// The cell answers, and has a damaged file or a quarantined replica. It keeps its sound replicas, and gets no new ones.
    Damaged,
    /// It has not been heard for a while, and may come back: as one that is full.
    Waiting,
    /// Silent for too long, or silent and to be emptied: its replicas are made anew elsewhere.
    Lost,
    /// Somebody wants it empty.
    Leaving,
}

/// A cell, as the registry knows it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CellState {
    pub store: StoreId,
    pub region: String,
    pub zone: String,
    pub standing: Standing,
    /// It takes only witnesses, and replicas of the system domicile.
    pub is_witness: bool,
    /// See `CellDescriptor::class`.
    pub class: String,
}

impl CellState {
    pub fn is_columnar(&self) -> bool {
        self.class == kv::wishes::COLUMNAR_CLASS
    }
}

/// What should happen to a range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice {
    pub range: RangeId,
    /// Decided by the range's descriptor at this generation.
    pub generation: u64,
    /// Empty: it stays as it is for now.
    pub changes: Vec<ReplicaChange>,
    /// Voters that should go, and stay because no other cell can take them.
    pub stuck: Vec<StoreId>,
    /// What its domicile wants cannot be had with the cells that answer.
    pub has_no_place: bool,
    /// A majority of its voters answers. Without one, the range takes no change.
    pub has_majority: bool,
    /// For people.
    pub why: String,
}

impl Advice {
    pub fn is_change(&self) -> bool {
        !self.changes.is_empty()
    }
}

/// Advice for every range, in their order; at most [`CHANGES_MAX`] changes, those that go on included. `domicile`: what is
/// wanted of a range. `matching`: the sets that [`matching_ranges`] has found.
pub fn advise<'a>(
    cells: &[CellState],
    ranges: &[RangeDescriptor],
    matching: &[Vec<RangeId>],
    domicile: impl Fn(&RangeDescriptor) -> &'a DomicileDescriptor,
) -> Vec<Advice> {
    advise_within(
        Budget { changes_max: CHANGES_MAX, rebuilds_max: CHANGES_MAX },
        &Steering::default(),
        cells,
        ranges,
        matching,
        domicile,
    )
}

/// As [`advise`], with other bounds, and with moves for the load and for merges. `ranges` ascend.
pub fn advise_within<'a>(
    budget: Budget,
    steering: &Steering,
    cells: &[CellState],
    ranges: &[RangeDescriptor],
    matching: &[Vec<RangeId>],
    domicile: impl Fn(&RangeDescriptor) -> &'a DomicileDescriptor,
) -> Vec<Advice> {
    let mut replicas: BTreeMap<StoreId, usize> = BTreeMap::new();
    for store in ranges.iter().flat_map(|r| &r.replicas).map(|r| r.store()) {
        *replicas.entry(store).or_default() += 1;
    }
    let mut map = Map::new(cells, replicas);
    let mut sets = Sets::new(&map, ranges, matching, &domicile);
    // A change that waits for a silent cell must not hold up the others.
    let moves = ranges.iter().filter(|r| r.is_changing() && !map.is_held_up(r));
    let copies = |r: &RangeDescriptor| r.replicas.iter().filter(|r| r.is_coming()).count().max(1);
    let mut under_way: usize = moves.map(copies).sum();
    let mut all: Vec<Option<Advice>> = vec![None; ranges.len()];
    // First who has lost something, then who lies wrong. When nothing of this is left to do, the balance.
    let (damage, turn) = (&steering.damage, steering.damage.turn(&map, ranges, &domicile));
    let has_lost = |r: &RangeDescriptor| r.replicas.iter().any(|r| map.standing(r.store()) == Standing::Lost);
    let is_hurt: Vec<bool> = ranges.iter().map(|range| has_lost(range) || damage.affects(range)).collect();
    let (mut order, rest): (Vec<usize>, Vec<usize>) = (0..ranges.len()).partition(|n| is_hurt[*n]);
    order.extend(rest);
    for balance in [false, true] {
        if balance {
            // What is steered gets the budget first. The sort is stable.
            order.sort_by_cached_key(|n| !steering.holds(ranges, *n));
        }
        for n in order.iter().copied() {
            let (range, wanted) = (&ranges[n], domicile(&ranges[n]));
            let voters = range.replicas.iter().filter(|r| r.votes()).count();
            let is_short = voters < voters_wanted(wanted) || is_hurt[n];
            let changes_max = if is_short && !balance { budget.rebuilds_max } else { budget.changes_max };
            let free = changes_max.saturating_sub(under_way);
            if balance && all[n].as_ref().is_some_and(|a| a.is_change() || a.has_no_place || free == 0) {
                continue;
            }
            let step = match balance {
                false if damage.affects(range) => {
                    let rebuild = Rebuild { map: &map, damage, range, domicile: wanted };
                    Some(rebuild.step(map.next_step(range, wanted, free.max(1)), turn))
                }
                false => Some(map.next_step(range, wanted, free.max(1))),
                // Optional moves wait until the range is whole: a silent cell may come back, or its replica may need the place.
                true if is_hurt[n] || !map.all_answer(range) => None,
                true if steering.holds(ranges, n) => steering.step(&map, ranges, n, wanted),
                true => sets.step(&map, &steering.loads, range, wanted),
            };
            let Some(step) = step else { continue };
            let mut advice = map.advice(range, wanted, step);
            if advice.is_change() && !range.is_changing() {
                if free == 0 {
                    advice.why = format!("waits for {changes_max} other changes; then: {}", advice.why);
                    advice.changes.clear();
                } else {
                    under_way += map.note(range, &advice.changes);
                }
            }
            all[n] = Some(advice);
        }
    }
    all.into_iter().flatten().collect()
}

impl Map<'_> {
    fn advice(&self, range: &RangeDescriptor, domicile: &DomicileDescriptor, step: Step) -> Advice {
        let Step { mut changes, why, is_blocked } = step;
        for change in changes.iter_mut().filter(|change| range.replica_on(change.store()).is_none()) {
            change.is_witness = self.is_witness(domicile, change.store());
        }
        let mut advice = Advice {
            range: range.id(),
            generation: range.generation,
            changes,
            stuck: Vec::new(),
            has_no_place: is_blocked,
            has_majority: self.can_decide(range),
            why,
        };
        if !range.is_changing() {
            let voters = self.target(range, domicile).voters;
            let should_go = |s: &StoreId| {
                matches!(self.standing(*s), Standing::Lost | Standing::Leaving)
                    || !may_hold(domicile, self.region(*s))
            };
            advice.stuck = voters.iter().copied().filter(should_go).collect();
            if let Some(lack) = self.lack(domicile, &voters).filter(|_| !is_blocked) {
                advice.has_no_place = true;
                advice.why = match advice.is_change() {
                    true => format!("{}; even so, {lack}", advice.why),
                    false => lack,
                };
            }
        }
        advice
    }
    /// Counts a change as done for the ranges that come next; returns how many it counts for.
    fn note(&mut self, range: &RangeDescriptor, changes: &[ReplicaChange]) -> usize {
        let mut copies = 0;
        for change in changes {
            let (store, count) = (change.store(), self.count(change.store()));
            if range.replica_on(store).is_none() {
                self.set_count(store, count + 1);
                copies += 1;
            } else if change.is_to(ReplicaKind::Leaving) {
                self.set_count(store, count.saturating_sub(1));
            }
        }
        copies.max(1)
    }
    /// What the best set of voters lacks, in words.
    fn lack(&self, domicile: &DomicileDescriptor, voters: &[StoreId]) -> Option<String> {
        let (flaws, wanted) = (self.flaws(domicile, "", voters), voters_wanted(domicile));
        let is_home = domicile.survival() != SurvivalGoal::Region && !domicile.home_region.is_empty();
        let place = match () {
            () if is_home => format!(" in {}", domicile.home_region),
            () if domicile.regions.is_empty() => String::new(),
            () => format!(" in {}", domicile.regions.join(" or ")),
        };
        let first = |bad: &dyn Fn(StoreId) -> bool| voters.iter().copied().find(|s| bad(*s));
        let no_other = format!("no other live cell{place} can take its replica");
        if let Some(lost) = first(&|s| self.standing(s) == Standing::Lost) {
            return Some(format!("{lost} is lost, and {no_other}"));
        }
        if let Some(wrong) = first(&|s| !may_hold(domicile, self.region(s))) {
            return Some(format!("{} may not hold it, and {no_other}", self.region(wrong)));
        }
        if let Some(leaving) = first(&|s| self.standing(s) == Standing::Leaving) {
            return Some(format!("{leaving} is to be empty, and {no_other}"));
        }
        if voters.len() < wanted {
            let has = voters.len();
            return Some(format!(
                "it has {has} of {wanted} voters, and no other live cell{place} can take one"
            ));
        }
        if flaws.of(Flaw::Crowded) == 0 {
            return None;
        }
        if domicile.survival() == SurvivalGoal::ZoneAndNode {
            return Some(format!(
                "a zone may hold two of its {wanted} voters, and too few zones{place} have live cells"
            ));
        }
        if is_home {
            let (out, home) = (flaws.of(Flaw::Away), &domicile.home_region);
            return Some(format!(
                "{out} of its {wanted} voters lie outside {home}, which has no other live cell"
            ));
        }
        let held = |region: &str| voters.iter().filter(|s| self.region(**s) == region).count();
        let crowded = first(&|s| held(self.region(s)) > room(domicile, self.region(s)))?;
        let region = self.region(crowded);
        Some(format!(
            "{region} holds {} of its {wanted} voters, too many to lose, and no other region has a live cell for one",
            held(region)
        ))
    }
}

/// Cells for the voters of a new range, of which the first should lead first. `replicas`: how many each cell has.
///
/// # Errors
/// The cells that are live cannot do what is wanted: the text says where how many are missing.
pub fn place(
    cells: &[CellState],
    replicas: BTreeMap<StoreId, usize>,
    wanted: &DomicileDescriptor,
) -> Result<Vec<StoreId>, String> {
    let map = Map::new(cells, replicas);
    let mut voters = map.target(&RangeDescriptor::default(), wanted).voters;
    voters.sort_by_key(|store| map.is_witness(wanted, *store));
    let (count, home) = (voters_wanted(wanted), &wanted.home_region);
    let takes_one = |c: &&CellState| c.standing == Standing::Live && map.may_vote(wanted, c.store);
    let live = |region: &str| cells.iter().filter(takes_one).filter(|c| c.region == region).count();
    let flaws = map.flaws(wanted, "", &voters);
    if voters.len() == count && flaws.of(Flaw::Crowded) == 0 {
        return Ok(voters);
    }
    if wanted.survival() == SurvivalGoal::Zone && !home.is_empty() {
        let (has, lacks) = (live(home), count.saturating_sub(live(home)));
        return Err(format!(
            "{count} voters must lie in region \"{home}\", where {has} cells have room and answer; start {lacks} more there, or choose another home region"
        ));
    }
    let mut regions: Vec<&str> = match wanted.regions.is_empty() {
        true => cells.iter().map(|c| c.region.as_str()).collect(),
        false => wanted.regions.iter().map(String::as_str).collect(),
    };
    regions.sort_unstable();
    regions.dedup();
    let found: Vec<String> = regions.iter().map(|r| format!("{} in \"{r}\"", live(r))).collect();
    let found = if found.is_empty() { "none".to_owned() } else { found.join(", ") };
    Err(match wanted.survival() {
        SurvivalGoal::Region => format!(
            "to survive the loss of a region, at most {} of {count} voters may lie in one, and the cells that have room and answer are {found}; start more cells, or add a region",
            room(wanted, home)
        ),
        SurvivalGoal::ZoneAndNode => format!(
            "to survive the loss of a zone and a node, at most two of {count} voters may lie in a zone, and the cells that have room and answer are {found}; start two cells in each of three zones"
        ),
        SurvivalGoal::Zone => format!(
            "a range needs {count} cells that have room and answer, and there are {found}; start more cells"
        ),
    })
}

/// The voters that should lead a range: those on live cells of its home region, or all on live cells if there is none.
pub fn leaders(cells: &[CellState], range: &RangeDescriptor, domicile: &DomicileDescriptor) -> Vec<StoreId> {
    leaders_among(cells.iter(), range, domicile)
}

/// As [`leaders`], for who has found the cells of the range already.
pub fn leaders_among<'a>(
    cells: impl Iterator<Item = &'a CellState>,
    range: &RangeDescriptor,
    domicile: &DomicileDescriptor,
) -> Vec<StoreId> {
    let votes = |c: &&CellState| range.replica_on(c.store).is_some_and(|r| r.is_heir());
    let mut live: Vec<&CellState> = cells.filter(|c| c.standing == Standing::Live).filter(votes).collect();
    if live.iter().any(|c| c.region == domicile.home_region) {
        live.retain(|c| c.region == domicile.home_region);
    }
    live.into_iter().map(|c| c.store).collect()
}

/// What a range survives with the voters that it has.
pub fn survives(cells: &[CellState], range: &RangeDescriptor) -> Survival {
    let voters: Vec<StoreId> = range.replicas.iter().filter(|r| r.votes()).map(|r| r.store()).collect();
    Map::new(cells, BTreeMap::new()).survives(&voters)
}
