//! Wishes: how a range takes and passes them on, and where they put its replicas.

use crate::raft_cluster::key;
use crate::raft_executor::{Client, cluster};
use cell::placement::{CellState, Keepers, Standing, advise, place};
use kv::{
    DomicileDescriptor, KvError, RangeDescriptor, ReplicaChange, ReplicaDescriptor, ReplicaKind, Reply,
    Request, StoreId,
    request::{AdminSplit, AdminWish, RangeInfo},
    wishes::{COLUMNAR_CLASS, ColumnarWish},
};
use std::collections::BTreeMap;

pub async fn range_of(client: &Client, key: kv::Key) -> RangeDescriptor {
    match client.send(Request::RangeInfo(RangeInfo { key })).await.unwrap() {
        Reply::RangeInfo(info) => info.range,
        other => panic!("{other:?}"),
    }
}

fn kept_by(keeper_ids: &[u64]) -> ColumnarWish {
    ColumnarWish { table_id: 100, index_id: 1, copies: 1, keeper_ids: keeper_ids.to_vec() }
}

#[tokio::test(start_paused = true)]
async fn both_halves_of_a_split_have_the_wishes() {
    let (_cells, client) = cluster().await;
    let generation = range_of(&client, key(0)).await.generation;
    let wish = AdminWish {
        key: key(0),
        generation,
        class: "gold".to_owned(),
        columnar: Some(kept_by(&[2])),
        ..Default::default()
    };
    client.send(Request::AdminWish(wish.clone())).await.unwrap();

    let late = client.send(Request::AdminWish(AdminWish { columnar: None, ..wish })).await;
    assert!(matches!(late, Err(KvError::InvalidRequest(_))), "{late:?}");

    client.send(Request::AdminSplit(AdminSplit { key: key(5) })).await.unwrap();
    let (left, right) = (range_of(&client, key(0)).await, range_of(&client, key(5)).await);
    assert!(left.id() != right.id() && left.wishes_as(&right));
    assert_eq!((right.class(), right.columnar()), ("gold", Some(&kept_by(&[2]))));

    let none = AdminWish { key: key(5), generation: right.generation, ..Default::default() };
    client.send(Request::AdminWish(none)).await.unwrap();
    assert_eq!(range_of(&client, key(5)).await.wishes, None);
}

/// A cell for each letter: `c` is columnar, `g` is of the class gold, and a dot has no class.
pub fn cells(classes: &str) -> Vec<CellState> {
    let cell = |(store, letter): (u64, char)| CellState {
        store: StoreId(store),
        region: "a".to_owned(),
        zone: store.to_string(),
        standing: Standing::Live,
        is_witness: false,
        class: match letter {
            'c' => COLUMNAR_CLASS.to_owned(),
            'g' => "gold".to_owned(),
            _ => String::new(),
        },
    };
    (1..).zip(classes.chars()).map(cell).collect()
}

pub fn three_voters() -> DomicileDescriptor {
    DomicileDescriptor { domicile_id: 16, voters: 3, ..Default::default() }
}

pub fn range_on(stores: &[u64]) -> RangeDescriptor {
    let voter =
        |store: &u64| ReplicaDescriptor { replica_id: *store, store_id: *store, ..Default::default() };
    let replicas = stores.iter().map(voter).collect();
    RangeDescriptor { domicile_id: 16, next_replica_id: 100, replicas, ..Default::default() }
}

/// Follows the advice until there is none, and returns the stores of the voters and of the others.
fn settle(cells: &[CellState], range: &mut RangeDescriptor) -> (Vec<u64>, Vec<u64>) {
    let wanted = three_voters();
    for _ in 0..10 {
        let advice = advise(cells, std::slice::from_ref(range), &[], |_| &wanted).remove(0);
        if !advice.is_change() {
            let mut stores: Vec<u64> = range.replicas.iter().map(|r| r.store_id).collect();
            stores.sort_unstable();
            return stores.into_iter().partition(|store| range.replica_on(StoreId(*store)).unwrap().votes());
        }
        range.order(&advice.changes).unwrap();
        range.complete_change();
    }
    panic!("it keeps moving: {range:?}");
}

#[test]
fn voters_go_to_the_cells_of_their_class_and_avoid_all_others() {
    let (all, mut range) = (cells("...gggc"), range_on(&[1, 4, 7]));
    assert_eq!(settle(&all, &mut range).0, [1, 2, 3]);

    range.edit_wishes(|wishes| wishes.class = "gold".to_owned());
    assert_eq!(settle(&all, &mut range).0, [4, 5, 6]);

    let too_few = cells("...gg");
    let voters = settle(&too_few, &mut range).0;
    assert!(
        voters.len() == 3 && voters.ends_with(&[4, 5]),
        "a class is no reason to lack a voter: {voters:?}"
    );
}

#[test]
fn a_columnar_cell_never_gets_a_vote() {
    assert!(place(&cells("..c"), BTreeMap::new(), &three_voters()).is_err());
    assert_eq!(settle(&cells("..c"), &mut range_on(&[1, 2])), (vec![1, 2], vec![]));
}

#[test]
fn a_columnar_cell_has_a_replica_while_it_is_a_keeper_with_room() {
    let (mut all, mut range) = (cells("...cc"), range_on(&[1, 2, 3]));
    range.edit_wishes(|wishes| wishes.columnar = Some(kept_by(&[5])));
    assert_eq!(settle(&all, &mut range), (vec![1, 2, 3], vec![5]));

    all[4].standing = Standing::Waiting;
    assert_eq!(settle(&all, &mut range).1, [5]);
    all[4].standing = Standing::Full;
    assert!(settle(&all, &mut range).1.is_empty());

    range.order(&[ReplicaChange::new(StoreId(4), ReplicaKind::NonVoter)]).unwrap();
    range.complete_change();
    assert!(settle(&all, &mut range).1.is_empty(), "it is no keeper");
}

/// The keepers that a range on stores 1 to 3 gets, which has had `before` and replicas on all of them.
fn keepers(cells: &[CellState], domicile: &DomicileDescriptor, before: &[u64], copies: u32) -> Vec<u64> {
    let mut range =
        range_on(&Vec::from_iter((1..=3).chain(before.iter().copied().filter(|store| *store > 3))));
    range.edit_wishes(|wishes| wishes.columnar = Some(kept_by(before)));
    let chosen = Keepers::new(cells, std::slice::from_ref(&range)).choose(&range, domicile, copies);
    chosen.into_iter().map(|store| store.0).collect()
}

#[test]
fn copies_lie_on_columnar_cells_where_there_are_some_and_else_beside_the_rows() {
    let anywhere = three_voters();
    assert_eq!(keepers(&cells("...."), &anywhere, &[], 8), [1, 2, 3]);
    assert_eq!(keepers(&cells("..."), &anywhere, &[2], 1), [2], "a copy stays where it is");
    assert_eq!(keepers(&cells("...c"), &anywhere, &[2], 2), [4], "none is left beside the rows");

    let with = |standing| {
        let mut all = cells("...c");
        all[3].standing = standing;
        all
    };
    assert_eq!(keepers(&with(Standing::Waiting), &anywhere, &[4], 1), [4], "it may come back");
    assert_eq!(keepers(&with(Standing::Lost), &anywhere, &[4], 1), [1]);
    assert_eq!(
        keepers(&with(Standing::Full), &anywhere, &[4], 1),
        [4],
        "it is named until its replica has gone"
    );
    assert!(keepers(&with(Standing::Full), &anywhere, &[], 1).is_empty());
}

#[test]
fn copies_obey_the_domicile() {
    let mut all = cells("...cc");
    all[3].region = "b".to_owned();
    let at_home = DomicileDescriptor { home_region: "a".to_owned(), ..three_voters() };
    let confined = DomicileDescriptor { regions: vec!["a".to_owned()], ..at_home.clone() };

    assert_eq!(keepers(&all, &at_home, &[4], 1), [5]);
    assert_eq!(keepers(&all, &at_home, &[], 2), [4, 5]);
    assert_eq!(keepers(&all, &confined, &[4], 2), [5]);
    assert_eq!(keepers(&all[..4], &confined, &[], 1), [1], "its home has no columnar cell");
}

#[test]
fn a_new_columnar_cell_takes_its_share_one_copy_at_a_time() {
    let (cells, domicile) = (cells("...cc"), three_voters());
    let kept_on = |store: u64| {
        let mut range = range_on(&[1, 2, 3, store]);
        range.edit_wishes(|wishes| wishes.columnar = Some(kept_by(&[store])));
        range
    };

    let mut ranges = vec![kept_on(4); 6];
    for on_new in [1, 2, 3, 3] {
        let mut round = Keepers::new(&cells, &ranges);
        ranges = ranges.iter().map(|range| kept_on(round.choose(range, &domicile, 1)[0].0)).collect();
        assert_eq!(ranges.iter().filter(|range| range.keeps_columns_on(StoreId(5))).count(), on_new);
    }
}
