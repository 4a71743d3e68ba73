//! What goes on without some cells. It follows from where the replicas lie now, and not from what their domiciles promise.

use crate::view::View;
use catalog::losses::{Outlook, Service};
use cell::placement::Standing;
use kv::{DomicileId, RangeDescriptor, ReplicaDescriptor, ReplicaKind, StoreId};
use std::collections::{BTreeMap, BTreeSet};

/// Ranges of one domicile whose replicas lie alike. Any loss does the same to all of them.
struct CopySet {
    /// The position of one of them in the view.
    range: usize,
    count: u64,
    /// The position of their domicile in `Outlooks::now`.
    domicile: usize,
    goes_on_now: bool,
}

/// Judges many losses in one view. Each looks only at the copy sets of its cells, so a list of all cells does not cost cells times ranges.
pub struct Outlooks {
    /// Without a loss, ascending by domicile.
    now: Vec<Outlook>,
    sets: Vec<CopySet>,
    /// Positions in `sets`.
    by_store: BTreeMap<StoreId, Vec<usize>>,
}

impl Outlooks {
    pub fn new(view: &View) -> Outlooks {
        let mut all = Outlooks { now: Vec::new(), sets: Vec::new(), by_store: BTreeMap::new() };
        for (at, count) in copy_sets(&view.ranges) {
            let range = &view.ranges[at];
            let (service, loses_commits) = judge(view, range, &BTreeSet::new());
            if all.now.last().is_none_or(|last| last.domicile != range.domicile()) {
                let (domicile, name) = (range.domicile(), view.domicile_row(range).name.clone());
                all.now.push(Outlook {
                    domicile,
                    name,
                    service,
                    loses_commits,
                    ranges: 0,
                    ranges_stopped: 0,
                });
            }

            let domicile = all.now.len() - 1;
            all.now[domicile].ranges += count;
            worsen(&mut all.now[domicile], (service, loses_commits), count);

            for replica in &range.replicas {
                all.by_store.entry(replica.store()).or_default().push(all.sets.len());
            }
            all.sets.push(CopySet { range: at, count, domicile, goes_on_now: service == Service::GoesOn });
        }
        all
    }

    /// `view` must be the one that `new` was given.
    pub fn without(&self, view: &View, lost: &BTreeSet<StoreId>) -> Vec<Outlook> {
        let touched: BTreeSet<usize> =
            lost.iter().filter_map(|store| self.by_store.get(store)).flatten().copied().collect();

        let mut outlooks = self.now.clone();
        for set in touched.into_iter().map(|at| &self.sets[at]) {
            let running = if set.goes_on_now { set.count } else { 0 };
            worsen(&mut outlooks[set.domicile], judge(view, &view.ranges[set.range], lost), running);
        }
        outlooks
    }
}

/// For each copy set, the position of one range and the number of all. They ascend by domicile.
fn copy_sets(ranges: &[RangeDescriptor]) -> impl Iterator<Item = (usize, u64)> {
    let mut sets: BTreeMap<(DomicileId, Vec<_>), (usize, u64)> = BTreeMap::new();
    for (at, range) in ranges.iter().enumerate() {
        let copies =
            range.replicas.iter().map(|replica| (replica.store_id, replica.kind, replica.is_witness));
        sets.entry((range.domicile(), copies.collect())).or_insert((at, 0)).1 += 1;
    }
    sets.into_values()
}

/// `running`: the ranges with this fate that `outlook` does not count as stopped yet.
fn worsen(outlook: &mut Outlook, (service, loses_commits): (Service, bool), running: u64) {
    outlook.service = outlook.service.min(service);
    outlook.loses_commits |= loses_commits;
    if service != Service::GoesOn {
        outlook.ranges_stopped += running;
    }
}

/// What is left of a range, and whether it may lose commits.
fn judge(view: &View, range: &RangeDescriptor, lost: &BTreeSet<StoreId>) -> (Service, bool) {
    let standing = |store: StoreId| view.cell(store).map_or(Standing::Lost, |cell| cell.standing);
    // A silent cell is of no use now, but may come back with its disk.
    let is_gone = |store: StoreId| lost.contains(&store) || standing(store) == Standing::Lost;
    let is_up = |store: StoreId| !is_gone(store) && standing(store) != Standing::Waiting;

    // Until a restricted domicile has come home, its replicas abroad vote but serve nobody.
    let row = view.domicile_row(range);
    let may_serve = |store: StoreId| view.cell(store).is_some_and(|cell| !row.is_hidden_from(&cell.region));

    // The cells of a silent domicile may have failed so lately that their heartbeats are still good.
    let is_silent = view.silent.contains(&range.domicile());
    let service = if is_silent { Service::Stops } else { service(range, &is_up, &may_serve) };
    (service, is_majority(range, ReplicaDescriptor::votes, &is_gone))
}

fn service(
    range: &RangeDescriptor,
    is_up: &dyn Fn(StoreId) -> bool,
    may_serve: &dyn Fn(StoreId) -> bool,
) -> Service {
    let up = || range.replicas.iter().filter(|replica| is_up(replica.store()));
    let serving = || up().filter(|replica| may_serve(replica.store()));
    let has_voter_with_rows = serving().any(|replica| replica.votes() && !replica.is_witness);
    // In the middle of a change, the old voters and the new ones may both have to agree.
    let decides = is_majority(range, ReplicaDescriptor::votes, is_up)
        && is_majority(range, ReplicaDescriptor::will_vote, is_up);
    if decides && has_voter_with_rows {
        return Service::GoesOn;
    }

    let serves_the_past = if range.domicile() == DomicileId::SYSTEM {
        // Routers go on with the last catalog only while half of the voters tell them that it stands still.
        let voters = range.replicas.iter().filter(|replica| replica.votes()).count();
        range.outlasts_its_majority() && up().filter(|replica| replica.votes()).count() * 2 == voters
    } else {
        serving().any(|replica| replica.is(ReplicaKind::NonVoter))
            || range.outlasts_its_majority() && has_voter_with_rows
    };
    if serves_the_past { Service::ReadOnly } else { Service::Stops }
}

/// Whether most of the replicas that count lie on such stores.
fn is_majority(
    range: &RangeDescriptor,
    counts: fn(&ReplicaDescriptor) -> bool,
    is_such: &dyn Fn(StoreId) -> bool,
) -> bool {
    let counting = || range.replicas.iter().filter(|replica| counts(replica));
    counting().filter(|replica| is_such(replica.store())).count() * 2 > counting().count()
}
