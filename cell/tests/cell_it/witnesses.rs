//! Witnesses: what they keep, when they lead, and where they lie.

use crate::raft_cluster::{Cluster, FIRST, key, until};
use cell::{
    placement::{CellState, Standing, advise, leaders, place},
    seam::StateReader,
    transport::Verdict,
};
use kv::{
    DomicileDescriptor, RangeDescriptor, ReplicaChange, ReplicaDescriptor, ReplicaKind, Request, StoreId,
    SurvivalGoal,
    command::Keyspace,
    request::{AdminChangeReplicas, AdminSplit, AdminTransferLease},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::sleep;

const WITNESS: u64 = 4;

fn witness_on(store: u64) -> ReplicaChange {
    ReplicaChange { is_witness: true, ..ReplicaChange::new(StoreId(store), ReplicaKind::Voter) }
}

/// One range with a row: full replicas on the stores 1 and 2, of which 1 leads, and a witness.
pub async fn started() -> Arc<Cluster> {
    let mut c = Cluster::new();
    c.purge_entries_min = 1;
    let c = Arc::new(c);
    c.begin().await;
    c.start(WITNESS).await;
    c.put(0, "before").await.unwrap();
    assert_eq!(c.leaseholder(FIRST), Some(1));

    let changes = vec![witness_on(WITNESS), ReplicaChange::new(StoreId(3), ReplicaKind::Leaving)];
    c.send(Request::AdminChangeReplicas(AdminChangeReplicas { key: key(0), generation: 0, changes }))
        .await
        .unwrap();
    until("the witness votes", 60, || !c.statuses(FIRST)[&1].descriptor.is_changing()).await;
    c
}

fn has_rows(c: &Cluster, store: u64) -> bool {
    c.disks[&store].state.range(Keyspace::Versions, &key(0), &key(u64::MAX), false).next().is_some()
}

#[tokio::test(start_paused = true)]
async fn a_witness_keeps_no_rows_and_gets_no_lease() {
    let c = started().await;
    c.send(Request::AdminSplit(AdminSplit { key: key(5) })).await.unwrap();
    c.put(1, "left").await.unwrap();
    c.put(9, "right").await.unwrap();
    sleep(Duration::from_secs(2)).await;

    let replicas = c.cell(WITNESS).replicas();
    assert!(replicas.len() > 1 && replicas.iter().all(|replica| replica.is_witness()));
    assert!(has_rows(&c, 2) && !has_rows(&c, WITNESS));

    let transfer = AdminTransferLease { key: key(9), target_store: WITNESS };
    let refusal = c.send(Request::AdminTransferLease(transfer)).await.unwrap_err();
    assert!(refusal.to_string().contains("is a witness"), "{refusal}");
}

#[tokio::test(start_paused = true)]
async fn a_witness_with_the_newest_log_hands_it_to_a_full_replica() {
    let c = started().await;
    let judge = |from: StoreId, to: StoreId| {
        if from.0 != 0 && (from.0 == 2 || to.0 == 2) { Verdict::Drop } else { Verdict::Deliver }
    };
    c.peers.set_hook(Some(Arc::new(judge)));
    *c.avoid.lock() = Some(2);

    // A full disk elsewhere is no reason for the witness to drop its log.
    c.cell(WITNESS).note_full_stores(BTreeMap::from([(StoreId(6), "full".to_owned())]));

    // For longer than a log is kept for a silent replica.
    for n in 1..=20 {
        c.put(n, "meanwhile").await.unwrap();
        sleep(Duration::from_secs(5)).await;
    }
    c.cell(1).persist().await.unwrap();
    c.cell(WITNESS).persist().await.unwrap();
    let statuses = c.statuses(FIRST);
    assert!(statuses[&1].purged_index > statuses[&2].applied_index, "only the witness can help");

    c.crash(1).await;
    c.peers.set_hook(None);
    *c.avoid.lock() = None;
    for n in 1..=20 {
        assert_eq!(c.get(n).await.unwrap(), "meanwhile");
    }
    c.put(21, "after").await.unwrap();
    assert_eq!(c.leaseholder(FIRST), Some(2));
    assert!(!has_rows(&c, WITNESS));
}

/// Three cells in each of two regions, and two witness cells in a third.
fn cells() -> Vec<CellState> {
    let cell = |(store, region): (u64, char)| CellState {
        store: StoreId(store),
        region: region.to_string(),
        zone: store.to_string(),
        standing: Standing::Live,
        is_witness: region == 'w',
        class: String::new(),
    };
    (1..).zip("aaabbbww".chars()).map(cell).collect()
}

fn domicile(home: &str, goal: SurvivalGoal) -> DomicileDescriptor {
    DomicileDescriptor {
        domicile_id: 16,
        home_region: home.to_owned(),
        voters: goal.voters().unwrap_or(3),
        survival: goal as i32,
        non_voters: true,
        ..Default::default()
    }
}

/// Follows the driver's advice until there is none.
fn settle(range: &mut RangeDescriptor, wanted: &DomicileDescriptor) {
    for _ in 0..10 {
        let advice = advise(&cells(), std::slice::from_ref(range), &[], |_| wanted).remove(0);
        if !advice.is_change() {
            return;
        }
        range.order(&advice.changes).unwrap();
        range.complete_change();
    }
    panic!("it keeps moving: {range:?}");
}

#[test]
fn a_range_has_one_witness_while_it_must_survive_a_region() {
    let voter = |n| ReplicaDescriptor { replica_id: n, store_id: n, ..Default::default() };
    let replicas = (1..=3).map(voter).collect();
    let mut range = RangeDescriptor { domicile_id: 16, next_replica_id: 4, replicas, ..Default::default() };
    let in_third = |range: &RangeDescriptor| -> Vec<bool> {
        range.replicas.iter().filter(|r| r.store_id > 6).map(|r| r.is_witness && r.votes()).collect()
    };

    for home in ["a", "w"] {
        let wanted = domicile(home, SurvivalGoal::Region);
        settle(&mut range, &wanted);
        assert_eq!((range.replicas.len(), in_third(&range)), (5, vec![true]));
        assert!(leaders(&cells(), &range, &wanted).iter().all(|store| store.0 <= 6));
        assert!(place(&cells(), BTreeMap::new(), &wanted).unwrap()[0].0 <= 6, "a full replica leads first");
    }

    settle(&mut range, &domicile("a", SurvivalGoal::Zone));
    assert!(in_third(&range).is_empty());

    let refusal = range.order(&[7, 8, 9, 10].map(witness_on)).unwrap_err();
    assert!(refusal.contains("witnesses"), "{refusal}");
}

#[test]
fn a_region_of_witnesses_is_added_before_the_goal_is_set() {
    let added = domicile("w", SurvivalGoal::Zone);
    let voters = place(&cells(), BTreeMap::new(), &added).unwrap();
    assert!(voters.len() == 3 && voters.iter().all(|store| store.0 <= 6), "{voters:?}");

    let restricted = DomicileDescriptor { regions: vec!["w".to_owned()], ..added };
    assert!(place(&cells(), BTreeMap::new(), &restricted).is_err());
}

#[test]
fn a_full_voter_and_a_witness_that_a_repair_has_left_take_copies() {
    let voter =
        |n| ReplicaDescriptor { replica_id: n, store_id: n, is_witness: n == 7, ..Default::default() };
    let replicas = vec![voter(1), voter(7)];
    let mut range = RangeDescriptor { domicile_id: 16, next_replica_id: 8, replicas, ..Default::default() };
    range.order(&[ReplicaChange::new(StoreId(2), ReplicaKind::NonVoter)]).unwrap();
}
