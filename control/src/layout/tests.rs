//! Plans and outlooks of made-up clusters: `eu`, `us` and `ap` have four cells each, of which the first and the last share a zone.

use super::sizes::Size;
use super::*;
use crate::domiciles::first_range;
use crate::view::NEVER;
use catalog::descriptor::VoterWish;
use catalog::layout::WishState;
use catalog::moves::{Copying, RiskKind, SpanWish};
use kv::{DomicileDescriptor, DomicileId, RangeDescriptor, ReplicaKind, Span, SurvivalGoal, Timestamp, key};
use std::collections::BTreeMap;
use std::sync::Arc;

const NOW: Timestamp = Timestamp { wall_ns: 1_000_000_000_000, logical: 0 };
const SHOP: DomicileId = DomicileId(16);
const RANGE_BYTES: u64 = 100 << 20;

fn cells() -> Vec<CellDescriptor> {
    let cell = |store_id: u64| CellDescriptor {
        store_id,
        address: format!("cell-{store_id}"),
        region: ["eu", "us", "ap"][(store_id as usize - 1) / 4].to_owned(),
        zone: ((store_id - 1) % 4 % 3).to_string(),
        heartbeat: NOW,
        ..Default::default()
    };
    (1..=12).map(cell).collect()
}

fn shop(home: &str) -> DomicileDescriptor {
    DomicileDescriptor {
        domicile_id: SHOP.0,
        name: "shop".to_owned(),
        home_region: home.to_owned(),
        voters: 3,
        ..Default::default()
    }
}

fn table(id: u32) -> Span {
    Span::new(key::index_prefix(SHOP, id, 1), key::index_prefix(SHOP, id + 1, 1))
}

/// One range, which holds two tables.
fn range(stores: &[u64]) -> RangeDescriptor {
    let stores: Vec<StoreId> = stores.iter().copied().map(StoreId).collect();
    RangeDescriptor { span: Span::new(table(100).start, table(101).end), ..first_range(7, SHOP, &stores) }
}

fn layout(cells: Vec<CellDescriptor>, range: RangeDescriptor) -> ClusterLayout {
    let sizes = Sizes::from([(range.id(), Size { bytes: RANGE_BYTES, holder: Some(StoreId(1)) })]);
    let domiciles = Arc::new(BTreeMap::from([(SHOP, shop("eu"))]));
    let mut view = View::new(cells, BTreeMap::new(), vec![range], domiciles, NOW, NEVER);
    view.grant_voters();
    ClusterLayout { view, sizes, outlooks: OnceLock::new(), rebalance: None, region: "eu".to_owned() }
}

fn at_rest() -> ClusterLayout {
    layout(cells(), range(&[1, 2, 3]))
}

fn stores(ids: &[u64]) -> BTreeSet<StoreId> {
    ids.iter().copied().map(StoreId).collect()
}

fn outcome(layout: &ClusterLayout, lost: &[u64]) -> (Service, bool) {
    let outlook = layout.outlook(&stores(lost)).remove(0);
    (outlook.service, outlook.loses_commits)
}

fn kinds(plan: &MovePlan) -> Vec<RiskKind> {
    plan.risks.iter().map(|risk| risk.kind).collect()
}

fn bytes_into(plan: &MovePlan, region: &str) -> u64 {
    plan.flows.iter().filter(|((_, to), _)| to == region).map(|(_, bytes)| bytes).sum()
}

#[test]
fn a_majority_goes_on_and_a_non_voter_serves_the_past() {
    assert_eq!(outcome(&at_rest(), &[1, 4]), (Service::GoesOn, false));
    assert_eq!(outcome(&at_rest(), &[1, 2]), (Service::Stops, true));

    let mut read_abroad = range(&[1, 2, 3, 5]);
    read_abroad.replicas[3].kind = ReplicaKind::NonVoter as i32;
    assert_eq!(outcome(&layout(cells(), read_abroad), &[1, 2, 3, 4]), (Service::ReadOnly, true));
}

#[test]
fn replicas_abroad_do_not_serve_a_restricted_domicile() {
    let spread = || layout(cells(), range(&[1, 5, 9]));
    assert_eq!(outcome(&spread(), &[1, 2, 3, 4]), (Service::GoesOn, false));

    let mut on_its_way = spread();
    let restricted = DomicileDescriptor { regions: vec!["eu".to_owned()], hides_keys: true, ..shop("eu") };
    on_its_way.view.suppose_domiciles(&[restricted]);
    assert_eq!(outcome(&on_its_way, &[1, 2, 3, 4]), (Service::Stops, false));
    assert_eq!(outcome(&on_its_way, &[5]), (Service::GoesOn, false));
}

#[test]
fn half_of_six_voters_have_every_commit() {
    let six = layout(cells(), range(&[1, 2, 5, 6, 9, 10]));
    assert_eq!(outcome(&six, &[1, 2]), (Service::GoesOn, false));
    assert_eq!(outcome(&six, &[1, 2, 5]), (Service::ReadOnly, false));
    assert_eq!(outcome(&six, &[1, 2, 5, 6]), (Service::ReadOnly, true));
}

#[test]
fn a_silent_cell_does_not_vote_but_keeps_its_commits() {
    let mut all = cells();
    all[1].heartbeat = Timestamp { wall_ns: NOW.wall_ns - 20_000_000_000, logical: 0 };
    let limping = layout(all, range(&[1, 2, 3]));
    assert_eq!(outcome(&limping, &[]), (Service::GoesOn, false));
    assert_eq!(outcome(&limping, &[1]), (Service::Stops, false));
}

#[test]
fn each_stopped_range_counts_once_and_in_its_own_domicile() {
    let mut all = cells();
    for silent in &mut all[10..] {
        silent.heartbeat = Timestamp { wall_ns: NOW.wall_ns - 20_000_000_000, logical: 0 };
    }
    let mut reads_on_two = range(&[1, 2, 3]);
    reads_on_two.replicas[1].kind = ReplicaKind::NonVoter as i32;

    let mut many = layout(all, RangeDescriptor { domicile_id: SHOP.0 + 1, ..range(&[1, 2, 3]) });
    many.view.ranges.extend([[1, 2, 3], [2, 3, 4], [1, 2, 3], [1, 11, 12]].map(|stores| range(&stores)));
    many.view.ranges.push(reads_on_two);

    let stopped = |lost: &[u64]| -> Vec<_> {
        many.outlook(&stores(lost)).iter().map(|own| (own.ranges_stopped, own.ranges)).collect()
    };
    assert_eq!(stopped(&[1, 2, 3]), [(5, 5), (1, 1)]);
    assert_eq!(stopped(&[1, 2]), [(4, 5), (1, 1)]);
    assert_eq!(stopped(&[2, 4]), [(2, 5), (0, 1)]);
    assert_eq!(stopped(&[1]), [(2, 5), (0, 1)], "one has stopped already, and one has two voters");
    assert_eq!(stopped(&[7]), [(1, 5), (0, 1)]);
}

#[test]
fn another_home_gets_three_copies() {
    assert_eq!(at_rest().plan(&Proposal::default()).lines(), ["Moves nothing"]);

    let plan = at_rest().plan(&Proposal { domiciles: vec![shop("us")], ..Default::default() });
    assert_eq!(plan.ranges, BTreeMap::from([("shop".to_owned(), 1)]));
    assert_eq!(
        (bytes_into(&plan, "us"), plan.flows.values().sum::<u64>()),
        (3 * RANGE_BYTES, 3 * RANGE_BYTES)
    );
    assert!(plan.flows[&("eu".to_owned(), "us".to_owned())] >= RANGE_BYTES);
    assert!(plan.seconds > 0 && plan.risks.is_empty(), "{plan:?}");
}

#[test]
fn a_higher_goal_is_not_met_meanwhile() {
    let wanted = DomicileDescriptor { voters: 5, survival: SurvivalGoal::Region as i32, ..shop("eu") };
    let plan = at_rest().plan(&Proposal { domiciles: vec![wanted], ..Default::default() });
    assert_eq!(kinds(&plan), [RiskKind::WeakerMeanwhile]);
    assert_eq!(bytes_into(&plan, "us") + bytes_into(&plan, "ap"), 3 * RANGE_BYTES);
}

#[test]
fn a_decommission_needs_another_cell_and_may_cost_a_zone() {
    let plan = |leaving: &[u64]| at_rest().plan(&Proposal { leaving: stores(leaving), ..Default::default() });
    assert_eq!((bytes_into(&plan(&[1]), "eu"), kinds(&plan(&[1]))), (RANGE_BYTES, Vec::new()));
    assert_eq!(kinds(&plan(&[2])), [RiskKind::WeakerAfterwards]);

    let refused = plan(&[1, 4]);
    assert!(!refused.moves_data() && refused.refusals[0].contains("could not leave"), "{refused:?}");
}

#[test]
fn a_refused_decommission_names_the_cell_that_takes_no_replica_for_now() {
    let mut at_home = cells()[..4].to_vec();
    at_home[3].disk_full = true;
    let plan =
        layout(at_home, range(&[1, 2, 3])).plan(&Proposal { leaving: stores(&[1]), ..Default::default() });
    assert!(plan.refusals[0].ends_with("or wait for one to recover: s4 has a full disk"), "{plan:?}");
}

#[test]
fn a_wish_moves_only_the_piece_that_it_is_for() {
    let wish = VoterWish { cell_class: "gold".to_owned(), copies: 0 };
    let proposal =
        Proposal { wishes: vec![SpanWish { span: table(101), wish, bytes: 1_000 }], ..Default::default() };
    let three_at_home = cells().into_iter().filter(|cell| cell.store_id != 4).collect();
    let nowhere = layout(three_at_home, range(&[1, 2, 3])).plan(&proposal);
    assert_eq!((nowhere.moves_data(), kinds(&nowhere)), (false, vec![RiskKind::NoPlace]));

    let mut all = cells();
    all[3].class = "gold".to_owned();
    assert_eq!(bytes_into(&layout(all, range(&[1, 2, 3])).plan(&proposal), "eu"), 1_000);
}

#[test]
fn copied_rows_cross_the_border_once_for_a_new_domicile() {
    let new = DomicileDescriptor { domicile_id: 99, name: "shop/us".to_owned(), ..shop("us") };
    let copying =
        Copying { table_id: 100, table: "t".to_owned(), from: SHOP, to: new.id(), rows: 10, bytes: 500 };
    let plan =
        at_rest().plan(&Proposal { domiciles: vec![new], copyings: vec![copying], ..Default::default() });
    let lines = [
        "Copies 10 rows of \"t\" (500 bytes) from shop to shop/us",
        "Sends 500 bytes from eu to us",
        "Sends 1000 bytes within us",
    ];
    assert_eq!(plan.lines()[..3], lines);
}

#[test]
fn a_router_in_a_third_region_warns_of_the_detour_and_gives_the_same_digest() {
    let new = DomicileDescriptor { domicile_id: 99, name: "shop/us".to_owned(), ..shop("us") };
    let copying = Copying {
        table_id: 100,
        table: "t".to_owned(),
        from: SHOP,
        to: new.id(),
        rows: 10,
        bytes: RANGE_BYTES,
    };
    let proposal = Proposal { domiciles: vec![new], copyings: vec![copying], ..Default::default() };
    let plans = ["eu", "us", "ap"]
        .map(|region| ClusterLayout { region: region.to_owned(), ..at_rest() }.plan(&proposal));

    let warns =
        |plan: &MovePlan| plan.notes.iter().any(|note| note.starts_with("this router would take 10 rows"));
    assert_eq!(plans.each_ref().map(warns), [false, false, true]);
    assert_eq!(plans[0].digest(), plans[2].digest());
}

#[test]
fn a_wish_is_met_on_its_way_or_without_a_place() {
    let state = |gold: &[usize], voters: u32| {
        let (mut all, mut wishing) = (cells(), range(&[1, 2, 3]));
        gold.iter().for_each(|store| all[store - 1].class = "gold".to_owned());
        wishing.edit_wishes(|wishes| (wishes.class, wishes.voters) = ("gold".to_owned(), voters));
        let own = layout(all, wishing).fulfilments().remove(0);
        (own.state, own.why)
    };
    assert_eq!(state(&[1, 2, 3], 0), (WishState::Met, String::new()));
    assert_eq!(state(&[2, 3, 4], 0).0, WishState::Moving);
    let why = "2 of 3 copies lie on cells of the class \"gold\": 2 live cells in eu have that class";
    assert_eq!(state(&[1, 2], 0), (WishState::Unmet, why.to_owned()));
    let why = "it has 3 of 5 copies: more need further cells or zones in eu";
    assert_eq!(state(&[1, 2, 3], 5), (WishState::Unmet, why.to_owned()));
}

#[test]
fn a_range_in_the_wrong_place_has_pending_moves() {
    assert_eq!(at_rest().pending(Scope::All), []);

    let astray = layout(cells(), range(&[1, 2, 5]));
    let moves: Vec<_> =
        astray.pending(Scope::All).iter().map(|own| (own.from.0, own.to.0, own.bytes)).collect();
    assert_eq!(moves, [(5, 3, RANGE_BYTES)]);
    assert_eq!(astray.pending(Scope::Drain), []);
}
