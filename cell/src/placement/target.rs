//! Where the replicas of a range should lie, by its domicile, the cells there are, and where they lie now.
//!
//! Voters are chosen one after the other, each time the cell that the fewest and smallest [`Flaws`] speak against. These
//! are sums over the voters that grow faster the more of them share a region or a zone; for such sums the greedy choice is
//! the best one, and what lies as well as it can stays where it is.

use super::{CellState, Standing, kinds::Kinds};
use kv::{DomicileDescriptor, DomicileId, RangeDescriptor, StoreId, SurvivalGoal};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// Sets of voters whose flaws a [`Map`] remembers.
const JUDGED_MAX: usize = 65_536;

/// What speaks against a set of voters, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flaw {
    /// On a lost cell.
    Lost,
    /// In a region that may not hold it.
    Forbidden,
    /// Beyond what the survival goal lets its region or its zone hold, or a witness too many.
    Crowded,
    /// On a cell that is to be empty.
    Leaving,
    /// Not in the home region.
    Away,
    /// On a cell of another class than the range wishes for.
    Class,
    /// In a region with others.
    Region,
    /// In a zone with others.
    Zone,
}

impl Flaw {
    const ALL: [Flaw; 8] = [
        Flaw::Lost,
        Flaw::Forbidden,
        Flaw::Crowded,
        Flaw::Leaving,
        Flaw::Away,
        Flaw::Class,
        Flaw::Region,
        Flaw::Zone,
    ];
}

/// How much of each [`Flaw`] there is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Flaws([usize; Flaw::ALL.len()]);

impl Flaws {
    pub(super) fn of(self, flaw: Flaw) -> usize {
        self.0[flaw as usize]
    }
    /// The worst thing that is better in `other`.
    pub(super) fn cured_by(self, other: Flaws) -> Option<Flaw> {
        Flaw::ALL.into_iter().find(|f| self.of(*f) > other.of(*f))
    }
}

/// Where a range should lie.
#[derive(Clone, Debug, Default)]
pub(super) struct Target {
    pub voters: Vec<StoreId>,
    /// Non-voting replicas.
    pub readers: Vec<StoreId>,
}

/// All that decides whether the voters of a range stay: its domicile, the number of voters that it is to have, its class, and for each
/// replica the kind of its cell and whether it votes.
type Layout = (DomicileId, u32, String, Vec<(Option<usize>, bool)>);

/// All that decides the flaws of a set of voters: the domicile, the number of voters that is wanted, the kind of each voter's cell, and the
/// class.
type Voting = (DomicileId, u32, Vec<Option<usize>>, String);

/// The cells, and how many replicas each has.
pub(super) struct Map<'a> {
    /// Equally good cells are chosen in the order in which they were given.
    pub kinds: Kinds<'a>,
    by_store: BTreeMap<StoreId, &'a CellState>,
    replicas: BTreeMap<StoreId, usize>,
    /// The layouts whose voters were found to lie as well as they can. Most ranges share theirs with many others.
    settled: RefCell<BTreeSet<Layout>>,
    /// The balance asks about the same few sets for every range.
    judged: RefCell<BTreeMap<Voting, Flaws>>,
    /// The regions that have only witness cells.
    without_rows: BTreeSet<&'a str>,
}

pub(super) fn may_hold(domicile: &DomicileDescriptor, region: &str) -> bool {
    domicile.regions.is_empty() || domicile.regions.iter().any(|r| r == region)
}
/// How many voters a range of the domicile has.
pub(super) fn voters_wanted(domicile: &DomicileDescriptor) -> usize {
    (domicile.voters as usize).max(1)
}
/// How many of them a region may hold.
pub(super) fn room(domicile: &DomicileDescriptor, region: &str) -> usize {
    let voters = voters_wanted(domicile);
    match domicile.survival() {
        SurvivalGoal::Region => ((voters - 1) / 2).max(1),
        _ if domicile.home_region.is_empty() || domicile.home_region == region => voters,
        SurvivalGoal::Zone | SurvivalGoal::ZoneAndNode => 0,
    }
}

impl<'a> Map<'a> {
    pub(super) fn new(cells: &'a [CellState], replicas: BTreeMap<StoreId, usize>) -> Map<'a> {
        let regions = |is_witness: bool| -> BTreeSet<&'a str> {
            cells.iter().filter(|c| c.is_witness == is_witness).map(|c| c.region.as_str()).collect()
        };
        let without_rows = &regions(true) - &regions(false);
        let (kinds, by_store) = (Kinds::new(cells, &replicas), cells.iter().map(|c| (c.store, c)).collect());
        Map {
            kinds,
            by_store,
            replicas,
            settled: RefCell::default(),
            judged: RefCell::default(),
            without_rows,
        }
    }
    pub(super) fn cell(&self, store: StoreId) -> Option<&'a CellState> {
        self.by_store.get(&store).copied()
    }
    pub(super) fn region(&self, store: StoreId) -> &'a str {
        self.cell(store).map_or("", |c| &c.region)
    }
    pub(super) fn standing(&self, store: StoreId) -> Standing {
        self.cell(store).map_or(Standing::Lost, |c| c.standing)
    }

    /// Whether a new replica on the store would be a witness. The catalog is small, and every cell may need it.
    pub(super) fn is_witness(&self, domicile: &DomicileDescriptor, store: StoreId) -> bool {
        domicile.id() != DomicileId::SYSTEM && self.cell(store).is_some_and(|cell| cell.is_witness)
    }

    /// A witness is of use only to survive a region, and a columnar cell never votes.
    pub(super) fn may_vote(&self, domicile: &DomicileDescriptor, store: StoreId) -> bool {
        (domicile.survival() == SurvivalGoal::Region || !self.is_witness(domicile, store))
            && !self.is_columnar(store)
    }

    pub(super) fn class(&self, store: StoreId) -> &'a str {
        self.cell(store).map_or("", |c| &c.class)
    }

    pub(super) fn is_columnar(&self, store: StoreId) -> bool {
        self.cell(store).is_some_and(CellState::is_columnar)
    }

    pub(super) fn answers(&self, store: StoreId) -> bool {
        !matches!(self.standing(store), Standing::Waiting | Standing::Lost)
    }

    pub(super) fn has_majority(&self, voters: &[StoreId]) -> bool {
        voters.iter().filter(|store| self.answers(**store)).count() * 2 > voters.len()
    }

    /// Names the stores among these that do not answer: `s7, s8 in ap-south do not answer`.
    pub(super) fn silence(&self, stores: &[StoreId]) -> Option<String> {
        let silent: BTreeSet<StoreId> =
            stores.iter().copied().filter(|store| !self.answers(*store)).collect();
        let mut regions: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for store in &silent {
            regions.entry(self.region(*store)).or_default().push(store.to_string());
        }

        let name = |(region, stores): (&str, Vec<String>)| match region {
            "" => stores.join(", "),
            _ => format!("{} in {region}", stores.join(", ")),
        };
        let names = regions.into_iter().map(name).collect::<Vec<_>>().join(" and ");
        let verb = if silent.len() == 1 { "does" } else { "do" };
        (!silent.is_empty()).then(|| format!("{names} {verb} not answer"))
    }

    pub(super) fn count(&self, store: StoreId) -> usize {
        self.replicas.get(&store).copied().unwrap_or(0)
    }
    pub(super) fn set_count(&mut self, store: StoreId, count: usize) {
        let before = self.replicas.insert(store, count).unwrap_or(0);
        self.kinds.recount(store, before, count);
    }
    /// What a further voter adds to those that are chosen.
    fn adds(&self, domicile: &DomicileDescriptor, class: &str, chosen: &[StoreId], store: StoreId) -> Flaws {
        let (region, standing) = (self.region(store), self.standing(store));
        let zone = self.cell(store).map(|c| &c.zone);
        let here = || chosen.iter().filter(|s| self.region(**s) == region);
        let in_region = here().count();
        let in_zone = here().filter(|s| self.cell(**s).map(|c| &c.zone) == zone).count();
        let is_zone_full = domicile.survival().voters_in_zone_max().is_some_and(|max| in_zone >= max);
        let is_witness_too_many = self.is_witness(domicile, store)
            && (!self.may_vote(domicile, store) || chosen.iter().any(|s| self.is_witness(domicile, *s)));
        // A database gets the region of its witness before it can ask to survive a region. That region's rows lie in the others.
        let home = domicile.home_region.as_str();
        let room = room(domicile, if self.without_rows.contains(home) { home } else { region });
        let is = usize::from;
        Flaws([
            is(standing == Standing::Lost),
            is(!may_hold(domicile, region)),
            is(in_region >= room || is_zone_full || is_witness_too_many),
            is(standing == Standing::Leaving),
            is(!domicile.home_region.is_empty() && domicile.home_region != region),
            is(self.class(store) != class) + is(self.is_columnar(store)),
            in_region,
            in_zone,
        ])
    }
    /// What speaks against a set of voters of a range that wishes for `class`.
    pub(super) fn flaws(&self, domicile: &DomicileDescriptor, class: &str, voters: &[StoreId]) -> Flaws {
        let kinds = voters.iter().map(|store| self.kinds.of(*store)).collect();
        let voting: Voting = (domicile.id(), domicile.voters, kinds, class.to_owned());
        let mut judged = self.judged.borrow_mut();
        if let Some(known) = judged.get(&voting) {
            return *known;
        }

        let mut sum = Flaws::default();
        for (n, store) in voters.iter().enumerate() {
            let more = self.adds(domicile, class, &voters[..n], *store);
            sum.0.iter_mut().zip(more.0).for_each(|(s, m)| *s += m);
        }
        if judged.len() < JUDGED_MAX {
            judged.insert(voting, sum);
        }
        sum
    }
    pub(super) fn target(&self, range: &RangeDescriptor, domicile: &DomicileDescriptor) -> Target {
        let voters = self.voters(range, domicile);
        let mut readers =
            if domicile.non_voters { self.readers(range, domicile, &voters) } else { Vec::new() };
        let keepers = range.columnar().into_iter().flat_map(|wish| wish.keepers());
        readers.extend(keepers.filter(|s| !voters.contains(s) && self.may_keep_apart(range, domicile, *s)));
        Target { voters, readers }
    }

    /// Whether a cell may have a replica only for its columns. One whose disk is full gives it up, so that it holds up no write.
    pub(super) fn may_keep_apart(
        &self,
        range: &RangeDescriptor,
        domicile: &DomicileDescriptor,
        store: StoreId,
    ) -> bool {
        let is_able = match self.standing(store) {
            Standing::Live => true,
            Standing::Waiting | Standing::Damaged => range.replica_on(store).is_some(),
            Standing::Full | Standing::Lost | Standing::Leaving => false,
        };
        is_able && self.is_columnar(store) && may_hold(domicile, self.region(store))
    }

    fn voters(&self, range: &RangeDescriptor, domicile: &DomicileDescriptor) -> Vec<StoreId> {
        let own: Vec<StoreId> = range.replicas.iter().filter(|r| r.votes()).map(|r| r.store()).collect();
        let mut kinds: Vec<_> =
            range.replicas.iter().map(|r| (self.kinds.of(r.store()), r.votes())).collect();
        kinds.sort_unstable();
        let layout = (range.domicile(), domicile.voters, range.class().to_owned(), kinds);
        if self.settled.borrow().contains(&layout) {
            return own;
        }

        let chosen = self.choose_voters(range, domicile);
        let flaws = self.flaws(domicile, range.class(), &chosen);
        let is_sound =
            [Flaw::Lost, Flaw::Forbidden, Flaw::Crowded, Flaw::Leaving].iter().all(|f| flaws.of(*f) == 0);
        if is_sound && chosen.len() == own.len() && chosen.iter().all(|store| own.contains(store)) {
            self.settled.borrow_mut().insert(layout);
        }
        chosen
    }

    fn choose_voters(&self, range: &RangeDescriptor, domicile: &DomicileDescriptor) -> Vec<StoreId> {
        let votes = |s: StoreId| range.replica_on(s).is_some_and(|r| r.votes());
        let suits = |c: &CellState| c.standing == Standing::Live && may_hold(domicile, &c.region);
        let others = self.kinds.candidates(range, voters_wanted(domicile), suits);
        // A voter is a candidate wherever it lies: it goes only when there is something better.
        let mut free: Vec<StoreId> = range.replicas.iter().filter(|r| r.votes()).map(|r| r.store()).collect();
        free.extend(others.iter().map(|c| c.store).filter(|s| !votes(*s) && self.may_vote(domicile, *s)));
        let mut chosen = Vec::new();
        while chosen.len() < voters_wanted(domicile) {
            // To copy costs more than to change a role, and that more than to change nothing.
            let change = |s: StoreId| match range.replica_on(s) {
                Some(r) if r.votes() => 0,
                Some(_) => 1,
                None => 2,
            };
            let waits = |s: StoreId| {
                matches!(self.standing(s), Standing::Waiting | Standing::Full | Standing::Damaged)
            };
            let against = |s: &StoreId| {
                (self.adds(domicile, range.class(), &chosen, *s), change(*s), waits(*s), self.count(*s))
            };
            let Some(best) = free.iter().copied().min_by_key(against) else { break };
            let is_second_witness =
                |s: StoreId| self.is_witness(domicile, best) && self.is_witness(domicile, s);
            free.retain(|s| *s != best && !is_second_witness(*s));
            chosen.push(best);
        }
        chosen
    }
    /// One in each permitted region without a voter.
    fn readers(
        &self,
        range: &RangeDescriptor,
        domicile: &DomicileDescriptor,
        voters: &[StoreId],
    ) -> Vec<StoreId> {
        let cells = self.kinds.candidates(range, 1, |c| may_hold(domicile, &c.region));
        let regions: BTreeSet<&str> = cells.iter().map(|c| c.region.as_str()).collect();
        let without =
            |r: &&str| may_hold(domicile, r) && !r.is_empty() && voters.iter().all(|s| self.region(*s) != *r);
        let best = |region: &str| {
            let here = cells.iter().filter(|c| c.region == region && !c.is_witness && !c.is_columnar());
            let may = here.filter(|c| match c.standing {
                Standing::Live => true,
                // It is still there when the cell comes back.
                Standing::Full | Standing::Damaged | Standing::Waiting => range.replica_on(c.store).is_some(),
                Standing::Lost | Standing::Leaving => false,
            });
            let is_new = |s| range.replica_on(s).is_none();
            may.map(|c| c.store).min_by_key(|s| (is_new(*s), self.class(*s) != range.class(), self.count(*s)))
        };
        regions.into_iter().filter(without).filter_map(best).collect()
    }
    /// What may fail while a majority of these voters goes on.
    pub(super) fn survives(&self, voters: &[StoreId]) -> Survival {
        let majority = voters.len() / 2 + 1;
        let alive = || voters.iter().copied().filter(|s| self.standing(*s) != Standing::Lost);
        let zone = |s| self.cell(s).map(|c| (&c.region, &c.zone));
        let without = |gone: &dyn Fn(StoreId) -> bool| alive().filter(|s| !gone(*s)).count() >= majority;
        Survival {
            a_region: voters.iter().all(|v| without(&|s| self.region(s) == self.region(*v))),
            a_zone: voters.iter().all(|v| without(&|s| zone(s) == zone(*v))),
            cells: alive().count().saturating_sub(majority),
        }
    }
}

/// What may fail at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Survival {
    pub a_region: bool,
    pub a_zone: bool,
    pub cells: usize,
}
