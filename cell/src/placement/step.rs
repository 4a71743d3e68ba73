//! The next change on a range's way to where it should lie.
//!
//! ```text
//! a change goes on          wait; take it back if what comes cannot come, or may not any more
//! several copies missing    a lost voter is replaced first; else copies come as non-voters, as many as may be under way
//! at most one round left    all voters change together, by one step of joint consensus
//! voters as they should be  non-voters come and go; then one move that makes two cells more equal
//! ```
//! So there are never fewer voters than before or after, and what both survive is survived on the way. No step leads to voters
//! of which no majority answers, whatever the domicile wants.

use super::{
    Standing,
    loads::Loads,
    target::{Flaw, Map, Target, may_hold},
};
use kv::{
    DomicileDescriptor, RangeDescriptor, ReplicaChange, ReplicaDescriptor, ReplicaKind, StoreId, SurvivalGoal,
};

/// A replica moves for the balance only between cells whose counts differ by this much.
pub(super) const UNEQUAL: usize = 2;

/// A change, and why; without changes, why there is none.
pub(super) struct Step {
    pub changes: Vec<ReplicaChange>,
    pub why: String,
    /// It should change, and nothing can be done before a cell comes back.
    pub is_blocked: bool,
}

impl Step {
    fn stay(why: impl Into<String>) -> Step {
        Step::change(Vec::new(), why)
    }
    pub(super) fn change(changes: Vec<ReplicaChange>, why: impl Into<String>) -> Step {
        Step { changes, why: why.into(), is_blocked: false }
    }
    pub(super) fn blocked(why: impl Into<String>) -> Step {
        Step { is_blocked: true, ..Step::stay(why) }
    }
}

pub(super) fn to(store: StoreId, kind: ReplicaKind) -> ReplicaChange {
    ReplicaChange::new(store, kind)
}
pub(super) fn stores(range: &RangeDescriptor, kind: ReplicaKind) -> Vec<StoreId> {
    range.replicas.iter().filter(|r| r.is(kind)).map(|r| r.store()).collect()
}

fn stores_where(range: &RangeDescriptor, which: fn(&ReplicaDescriptor) -> bool) -> Vec<StoreId> {
    range.replicas.iter().filter(|r| which(r)).map(|r| r.store()).collect()
}

/// The changes that undo an order. The new replicas that are not `refused` stay as non-voters.
pub(super) fn take_back(range: &RangeDescriptor, refused: impl Fn(StoreId) -> bool) -> Vec<ReplicaChange> {
    let back = range.replicas.iter().filter_map(|r| match () {
        () if r.is_coming() && refused(r.store()) => Some(to(r.store(), ReplicaKind::Leaving)),
        () if r.is(ReplicaKind::Learner) => Some(to(r.store(), ReplicaKind::NonVoter)),
        () if r.votes() && !r.is(ReplicaKind::Voter) => Some(to(r.store(), ReplicaKind::Voter)),
        () => None,
    });
    back.collect()
}

impl Map<'_> {
    pub(super) fn all_answer(&self, range: &RangeDescriptor) -> bool {
        range.replicas.iter().all(|replica| self.answers(replica.store()))
    }

    /// Whether a majority of the voters answers: without it no change is ever decided.
    pub(super) fn can_decide(&self, range: &RangeDescriptor) -> bool {
        self.has_majority(&stores_where(range, ReplicaDescriptor::votes))
    }

    /// Adds to a text which of these stores do not answer.
    fn but_silent(&self, text: &str, stores: &[StoreId]) -> String {
        self.silence(stores).map_or_else(|| text.to_owned(), |silence| format!("{text}, but {silence}"))
    }

    fn without_majority(&self, range: &RangeDescriptor) -> Step {
        let silence = self.silence(&stores_where(range, ReplicaDescriptor::votes));
        Step::blocked(format!("it has no majority: {}", silence.unwrap_or_default()))
    }

    /// What should change next; at most `copies` new replicas.
    pub(super) fn next_step(
        &self,
        range: &RangeDescriptor,
        domicile: &DomicileDescriptor,
        copies: usize,
    ) -> Step {
        if range.is_changing() {
            return self.watch(range, domicile);
        }
        let voters = stores(range, ReplicaKind::Voter);
        let target = self.target(range, domicile);
        if !self.can_decide(range) {
            return self.without_majority(range);
        }
        if voters.len() == target.voters.len() && voters.iter().all(|s| target.voters.contains(s)) {
            return self.readers_step(range, &target, copies);
        }
        let why = self.reason(domicile, range.class(), &voters, &target.voters);
        let changes = self.voters_step(range, &voters, &target, copies);
        if self.has_majority(&target.voters) && !changes.is_empty() && self.keeps_majority(range, &changes) {
            return Step::change(changes, why);
        }

        // The voters stay. A non-voter on a cell that is given up need not wait for them.
        let mut readers = stores(range, ReplicaKind::NonVoter);
        readers.retain(|store| !matches!(self.standing(*store), Standing::Lost | Standing::Leaving));
        let step = self.readers_step(range, &Target { voters, readers }, copies);
        if step.changes.is_empty() { Step::blocked(self.but_silent(&why, &target.voters)) } else { step }
    }

    fn keeps_majority(&self, range: &RangeDescriptor, changes: &[ReplicaChange]) -> bool {
        let mut next = range.clone();
        next.order(changes).is_ok() && self.has_majority(&stores_where(&next, ReplicaDescriptor::will_vote))
    }

    /// Whether a change waits for a cell that is silent: one that gets a replica, or all that could take the lease over.
    pub(super) fn is_held_up(&self, range: &RangeDescriptor) -> bool {
        let answers = |r: &ReplicaDescriptor| self.answers(r.store());
        let mut coming = range.replicas.iter().filter(|r| r.is_coming());
        let mut heirs = range.replicas.iter().filter(|r| r.is_heir());
        coming.any(|r| !answers(r)) || !heirs.any(answers) || !self.can_decide(range)
    }
    /// Looks after a change that goes on. If it cannot be completed, or rows would go where they may not any more, everything
    /// is taken back: a part of the change might leave too few voters.
    fn watch(&self, range: &RangeDescriptor, domicile: &DomicileDescriptor) -> Step {
        let ordered = stores_where(range, ReplicaDescriptor::will_vote);
        let is_doomed = self.can_decide(range) && !self.has_majority(&ordered);
        let refusal = |s: StoreId| match self.standing(s) {
            _ if !may_hold(domicile, self.region(s)) => {
                Some(format!("{} may not hold it any more", self.region(s)))
            }
            Standing::Lost => Some(format!("{s} was lost before it had its replica")),
            Standing::Leaving => Some(format!("{s} is to be empty, and had not got its replica")),
            Standing::Full => Some(format!("{s} has no room for its replica")),
            Standing::Damaged => Some(format!("{s} has damaged rows, and takes no replica")),
            // A range neither splits nor purges its log while it waits for a new replica.
            Standing::Waiting => Some(format!("{s} fell silent before it had its replica")),
            Standing::Live => None,
        };
        let coming = || range.replicas.iter().filter(|r| r.is_coming());
        let mut heirs = range.replicas.iter().filter(|r| r.is_heir());
        let goes = range.replicas.iter().any(|r| r.votes() && !r.is(ReplicaKind::Voter));
        let why = match coming().find_map(|r| refusal(r.store())) {
            Some(why) => why,
            None if goes && heirs.all(|r| self.standing(r.store()) == Standing::Lost) => {
                "nobody is left who could take the lease over".to_owned()
            }
            None if is_doomed => self.but_silent("its new voters need a majority", &ordered),
            None if !self.can_decide(range) => return self.without_majority(range),
            None => {
                return Step::stay(
                    self.but_silent("its replicas are changing", &stores_where(range, |r| !r.goes())),
                );
            }
        };
        Step::change(take_back(range, |store| refusal(store).is_some()), why)
    }
    fn voters_step(
        &self,
        range: &RangeDescriptor,
        voters: &[StoreId],
        target: &Target,
        copies: usize,
    ) -> Vec<ReplicaChange> {
        let is_new = |s: &&StoreId| range.replica_on(**s).is_none();
        let missing: Vec<StoreId> = target.voters.iter().filter(is_new).copied().collect();
        let goes = |s: &&StoreId| !target.voters.contains(s);
        let lost = voters.iter().filter(goes).find(|s| self.standing(**s) == Standing::Lost);
        if let (Some(lost), Some(new)) = (lost, missing.first())
            && missing.len() > 1
        {
            // Whatever fails next, a live one in its place is no worse.
            return vec![to(*new, ReplicaKind::Voter), to(*lost, ReplicaKind::Leaving)];
        }
        if missing.len() > copies {
            return missing.iter().take(copies).map(|s| to(*s, ReplicaKind::NonVoter)).collect();
        }
        let next = self.with_an_heir(range, voters, &target.voters);
        let mut changes: Vec<ReplicaChange> =
            next.iter().filter(|s| !voters.contains(s)).map(|s| to(*s, ReplicaKind::Voter)).collect();
        for old in voters.iter().filter(|s| !next.contains(s)) {
            let reads = target.readers.contains(old) || target.voters.contains(old);
            changes.push(to(*old, if reads { ReplicaKind::NonVoter } else { ReplicaKind::Leaving }));
        }
        changes
    }
    /// The next voters on the way to `wanted`: one that votes now stays, for only such a one can take the lease over.
    fn with_an_heir(&self, range: &RangeDescriptor, voters: &[StoreId], wanted: &[StoreId]) -> Vec<StoreId> {
        let is_able = |s: &&StoreId| self.answers(**s) && range.replica_on(**s).is_some_and(|r| r.is_heir());
        let heirs: Vec<StoreId> = voters.iter().filter(is_able).copied().collect();
        if heirs.iter().any(|s| wanted.contains(s)) {
            return wanted.to_vec();
        }
        let with = |old: StoreId, instead: Option<usize>| {
            let kept = wanted.iter().enumerate().filter(|(n, _)| Some(*n) != instead).map(|(_, s)| *s);
            kept.chain([old]).collect::<Vec<StoreId>>()
        };
        // In the place of another; a single voter has company for a while.
        let places: Vec<Option<usize>> =
            if wanted.len() == 1 { vec![None] } else { (0..wanted.len()).map(Some).collect() };
        let sets = heirs.iter().flat_map(|old| places.iter().map(|place| with(*old, *place)));
        // The first of the best.
        sets.reduce(|best, s| if self.survives(&s) > self.survives(&best) { s } else { best })
            .unwrap_or_else(|| wanted.to_vec())
    }
    fn readers_step(&self, range: &RangeDescriptor, target: &Target, copies: usize) -> Step {
        let readers = stores(range, ReplicaKind::NonVoter);
        let surplus = || readers.iter().filter(|s| !target.readers.contains(s));
        let missing = target.readers.iter().filter(|s| range.replica_on(**s).is_none());
        let missing: Vec<StoreId> = missing.take(copies).copied().collect();
        if let Some(first) = missing.first() {
            let comes_for = |s: &&StoreId| missing.iter().any(|m| self.region(*m) == self.region(**s));
            let mut changes: Vec<ReplicaChange> =
                missing.iter().map(|s| to(*s, ReplicaKind::NonVoter)).collect();
            changes.extend(surplus().filter(comes_for).map(|s| to(*s, ReplicaKind::Leaving)));
            let why = match self.is_columnar(*first) {
                true => format!("{first} is to keep a columnar copy"),
                false => format!("{} has no replica for reads", self.region(*first)),
            };
            return Step::change(changes, why);
        }
        let changes: Vec<ReplicaChange> = surplus().map(|s| to(*s, ReplicaKind::Leaving)).collect();
        match changes.first() {
            Some(first) => {
                let why = match self.standing(first.store()) {
                    Standing::Leaving => format!("{} is to be empty", first.store()),
                    Standing::Lost => format!("{} is lost", first.store()),
                    _ => format!("the non-voting replica on {} is not needed", first.store()),
                };
                Step::change(changes, why)
            }
            None => Step::stay(self.but_silent("it lies where it should", &stores_where(range, |_| true))),
        }
    }
    /// One move that makes two cells more equal, where nothing else is to be done. A voter moves only if their counts differ by
    /// `voter_gap`, and without that not at all.
    pub(super) fn even_step(
        &self,
        loads: &Loads,
        range: &RangeDescriptor,
        domicile: &DomicileDescriptor,
        voter_gap: Option<usize>,
    ) -> Option<Step> {
        if range.is_changing() {
            return None;
        }
        let voters = stores(range, ReplicaKind::Voter);
        let free = self.emptiest(range, domicile, &voters);
        let evens = |old: StoreId, new: StoreId, gap: usize| self.count(old) >= self.count(new) + gap;
        let moves = range.replicas.iter().flat_map(|r| free.iter().map(move |new| (r, *new)));
        let moves = moves.filter(|(r, new)| match r.votes() {
            true => {
                voter_gap.is_some_and(|gap| evens(r.store(), *new, gap))
                    && self.may_swap(domicile, range.class(), &voters, r.store(), *new)
            }
            false => {
                evens(r.store(), *new, UNEQUAL)
                    && self.region(r.store()) == self.region(*new)
                    && !self.is_witness(domicile, *new)
                    && self.class(r.store()) == self.class(*new)
                    && !self.is_columnar(*new)
            }
        });
        let moves = moves.filter(|(r, new)| loads.lets_even(range, r.store(), *new));
        let (old, new) = moves.max_by_key(|(r, new)| self.count(r.store()) - self.count(*new))?;
        let kind = if old.votes() { ReplicaKind::Voter } else { ReplicaKind::NonVoter };
        let old = old.store();
        let why = format!("{old} has {} replicas, {new} has {}", self.count(old), self.count(new));
        Some(Step::change(vec![to(new, kind), to(old, ReplicaKind::Leaving)], why))
    }

    /// The cells to which a replica might move for the balance. Voters that belong at home and lie there stay there.
    fn emptiest(
        &self,
        range: &RangeDescriptor,
        domicile: &DomicileDescriptor,
        voters: &[StoreId],
    ) -> Vec<StoreId> {
        let home = domicile.home_region.as_str();
        let is_bound = !home.is_empty()
            && domicile.survival() != SurvivalGoal::Region
            && voters.iter().all(|voter| self.region(*voter) == home);
        let regions: Vec<&str> = range.replicas.iter().map(|replica| self.region(replica.store())).collect();

        let cells = self.kinds.candidates(range, 1, |cell| {
            let region = cell.region.as_str();
            cell.standing == Standing::Live
                && (regions.contains(&region) || !is_bound && may_hold(domicile, region))
        });
        cells.into_iter().map(|cell| cell.store).filter(|store| range.replica_on(*store).is_none()).collect()
    }

    /// Whether the voters are as good with `new` in the place of `old`.
    pub(super) fn may_swap(
        &self,
        domicile: &DomicileDescriptor,
        class: &str,
        voters: &[StoreId],
        old: StoreId,
        new: StoreId,
    ) -> bool {
        let others = voters.iter().copied().filter(|s| *s != old);
        let swapped: Vec<StoreId> = others.chain([new]).collect();
        // A single voter has nobody who could take its lease, and another region would want another non-voter.
        voters.len() > 1
            && (self.region(old) == self.region(new) || !domicile.non_voters)
            && !self.is_columnar(new)
            && self.flaws(domicile, class, &swapped) <= self.flaws(domicile, class, voters)
    }
    /// Why voters should lie elsewhere.
    fn reason(
        &self,
        domicile: &DomicileDescriptor,
        class: &str,
        voters: &[StoreId],
        wanted: &[StoreId],
    ) -> String {
        let cured = self.flaws(domicile, class, voters).cured_by(self.flaws(domicile, class, wanted));
        let gone = |bad: &dyn Fn(StoreId) -> bool| {
            voters.iter().copied().find(|s| !wanted.contains(s) && bad(*s)).unwrap_or_default()
        };
        let home = &domicile.home_region;
        let (has, needs) = (voters.len(), wanted.len());
        match cured {
            Some(Flaw::Lost) => format!("{} is lost", gone(&|s| self.standing(s) == Standing::Lost)),
            Some(Flaw::Leaving) => {
                format!("{} is to be empty", gone(&|s| self.standing(s) == Standing::Leaving))
            }
            Some(Flaw::Forbidden) => {
                let wrong = gone(&|s| !may_hold(domicile, self.region(s)));
                format!("{} may not hold it", self.region(wrong))
            }
            Some(Flaw::Crowded) if domicile.survival() == SurvivalGoal::Zone => {
                format!("its voters belong in {home}")
            }
            Some(Flaw::Crowded) if domicile.survival() == SurvivalGoal::ZoneAndNode => {
                "one zone holds too many of its voters, or they lie away from home".to_owned()
            }
            Some(Flaw::Crowded) => "one region holds too many of its voters".to_owned(),
            _ if has != needs => format!("it has {has} voters and needs {needs}"),
            Some(Flaw::Away) => format!("{home}, its home, may have more of its voters"),
            Some(Flaw::Class) if class.is_empty() => "its voters leave cells that have a class".to_owned(),
            Some(Flaw::Class) => format!("its voters belong on cells of the class {class}"),
            Some(Flaw::Region) => "its voters will lie in more regions".to_owned(),
            _ => "its voters will lie in more zones".to_owned(),
        }
    }
}
