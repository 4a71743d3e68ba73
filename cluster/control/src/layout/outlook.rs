//! What goes on without some cells. It follows from where the replicas lie now, and not from what their domiciles promise.

use crate::view::View;
use catalog::losses::{Outlook, Service};
use cell::placement::Standing;
use kv::{DomicileId, RangeDescriptor, ReplicaDescriptor, ReplicaKind, StoreId};
use std::collections::{BTreeMap, BTreeSet};

pub fn without(view: &View, lost: &BTreeSet<StoreId>) -> Vec<Outlook> {
    let standing = |store: StoreId| view.cell(store).map_or(Standing::Lost, |cell| cell.standing);
    // A silent cell is of no use now, but may come back with its disk.
    let is_gone = |store: StoreId| lost.contains(&store) || standing(store) == Standing::Lost;
    let is_up = |store: StoreId| !is_gone(store) && standing(store) != Standing::Waiting;

    let mut all: BTreeMap<DomicileId, Outlook> = BTreeMap::new();
    for range in &view.ranges {
        // Until a restricted domicile has come home, its replicas abroad vote but serve nobody.
        let row = view.domicile_row(range);
        let may_serve =
            |store: StoreId| view.cell(store).is_some_and(|cell| !row.is_hidden_from(&cell.region));
        let service = match service(range, &is_up, &may_serve) {
            // Its cells may have failed so lately that their heartbeats are still good.
            _ if view.silent.contains(&range.domicile()) => Service::Stops,
            service => service,
        };
        let outlook = all.entry(range.domicile()).or_insert_with(|| Outlook {
            domicile: range.domicile(),
            name: row.name.clone(),
            service,
            loses_commits: false,
            ranges: 0,
            ranges_stopped: 0,
        });

        outlook.service = outlook.service.min(service);
        outlook.loses_commits |= is_majority(range, ReplicaDescriptor::votes, &is_gone);
        outlook.ranges += 1;
        outlook.ranges_stopped += u64::from(service != Service::GoesOn);
    }
    all.into_values().collect()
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
