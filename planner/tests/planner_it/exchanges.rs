//! How a subtree is cut into slices, and which rows may be broadcast or shuffled.

use crate::fragments::{US, database, gateway, plan, with_super_region};
use catalog::DatabaseDescriptor;
use datum::{Datum, EvalContext, TypeId};
use kv::{DomicileId, Span, StoreId, key};
use planner::distribute::{Claim, Delivery, Exchanges, Fragment, Gateway, Output, Part, parts};
use planner::explain::{Costs, Figures, Fragments, Timing, place, tree};
use planner::plan::{ColumnConstraint, PlanKind};
use planner::wire::fragment::{self as wire, Answer, Request};
use planner::{Env, RelKind, Scalar};

fn explained(sql: &str, exchanges: Exchanges, database: &DatabaseDescriptor) -> String {
    let plan = plan(sql);
    let fragments = Fragments::of(&plan, Gateway { exchanges, ..gateway("eu", database) });
    let root = tree(&plan, Costs::Hidden, &mut |rel, node| {
        place(plan.road, rel, node);
        fragments.place(rel, node);
    });
    root.text().join("\n")
}

/// From the top.
fn methods(sql: &str, exchanges: Exchanges, database: &DatabaseDescriptor) -> String {
    let text = explained(sql, exchanges, database);
    let methods: Vec<&str> =
        text.lines().filter_map(|line| line.trim().strip_prefix("Distribution: ")).collect();
    methods.join(" ")
}

#[test]
fn rows_meet_by_the_cheapest_method_that_is_right() {
    for (from, by_broadcast, by_shuffle) in [
        ("u x full join u y on x.id = y.id", "co-located", "co-located"),
        ("s x full join s y on x.tenant = y.tenant", "co-located", "co-located"),
        ("r x full join r y on x.region = y.region", "co-located", "co-located"),
        ("r left join h on r.id = h.x", "co-located", "co-located"),
        ("u x join u y on x.v = y.v", "broadcast", "shuffle"),
        ("r left join u on r.v = u.v::text", "broadcast", "shuffle"),
        ("s x full join s y on x.id = y.id", "", "shuffle"),
        ("r full join h on r.id = h.x", "", ""),
        ("h left join r on r.id + 1 = h.x + 1", "", ""),
        ("r join (select x from h limit 5) l on r.id + 1 = l.x + 1", "broadcast", "broadcast"),
        ("r where id not in (select a from u)", "broadcast", "broadcast"),
    ] {
        let of = |exchanges| methods(&format!("select count(*) from {from}"), exchanges, &database());
        assert_eq!([of(Exchanges::Broadcast), of(Exchanges::Shuffle)], [by_broadcast, by_shuffle], "{from}");
        assert_eq!([of(Exchanges::ByCost), of(Exchanges::Off)], ["", ""], "{from} is small");
    }
}

#[test]
fn a_column_that_an_outer_join_fills_with_null_decides_no_slice() {
    for (kind, group, expected) in [
        ("left", "x.region", "co-located co-located"),
        ("left", "y.region", "shuffle co-located"),
        ("full", "x.region", "shuffle co-located"),
    ] {
        let sql = format!(
            "select count(distinct x.v) from r x {kind} join r y on x.region = y.region group by {group}"
        );
        assert_eq!(methods(&sql, Exchanges::Shuffle, &database()), expected, "{sql}");
    }
}

#[test]
fn one_fragment_does_not_swallow_a_join_whose_groups_it_would_only_sort() {
    let sql = "select x.a, count(*) from u x full join u y on x.id = y.id group by 1 order by 2";
    assert_eq!(methods(sql, Exchanges::Broadcast, &database()), "co-located");
}

#[test]
fn a_large_result_streams_through_the_gateway() {
    for (rows, spreads) in [(1e5, 1), (1e8, 0)] {
        let mut plan = plan("select x.id, random() from r x full join r y on x.region = y.region");
        let PlanKind::Query(top) = &mut plan.kind else { panic!("no query") };
        planner::rules::for_each_rel_mut(top, &mut |rel| rel.rows = rows);
        assert_eq!(parts(&plan, gateway("eu", &database())).len(), spreads, "{rows} rows");
    }
}

#[test]
fn a_statement_with_steps_stays_at_the_gateway() {
    let query = "select count(*) from u x full join u y on x.id = y.id";
    for (with, expected) in [("", 1), ("with gone as (delete from t)", 0)] {
        let (plan, database) = (plan(&format!("{with} {query}")), database());
        let forced = Gateway { exchanges: Exchanges::Broadcast, ..gateway("eu", &database) };
        assert_eq!(parts(&plan, forced).len(), expected, "{with}");
    }
}

#[test]
fn no_exchange_takes_rows_where_they_must_not_go() {
    let restricted = DatabaseDescriptor { is_placement_restricted: true, ..database() };
    for (from, database, expected) in [
        ("u x join u y on x.v = y.v", &restricted, "shuffle"),
        ("r x join r y on x.region = y.region", &restricted, "co-located"),
        ("r x full join r y on x.v = y.v", &restricted, ""),
        ("t join u on t.c + 1 = u.a + 1", &restricted, ""),
        ("p x join p y on x.region = y.region", &database(), "co-located"),
        ("p join u on p.id + 1 = u.a + 1", &database(), "broadcast"),
        ("u left join p on p.id + 1 = u.a + 1", &database(), ""),
    ] {
        assert_eq!(
            methods(&format!("select count(*) from {from}"), Exchanges::Shuffle, database),
            expected,
            "{from}"
        );
    }
}

#[test]
fn explain_names_both_regions_and_the_columns_of_each_exchange() {
    let text = explained(
        "select count(*) from r left join t on r.id + 1 = t.c + 1",
        Exchanges::Broadcast,
        &database(),
    );
    for line in [
        "Computed By: fragment in eu and us, then gateway",
        "Slices: by region",
        "Exchange: gather from eu and us to eu: states of groups",
        "Crosses: from us to eu: states of groups",
        "Exchange: broadcast from eu to eu and us: c",
        "Crosses: from eu to us: c",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
}

/// The fragments of a query over `u` alone, whose ranges begin at these ids.
fn cut_at(sql: &str, borders: &[i32]) -> Vec<Fragment> {
    let (plan, database, ctx) = (plan(sql), database(), EvalContext::default());
    let found = parts(&plan, Gateway { exchanges: Exchanges::Broadcast, ..gateway("eu", &database) });
    let [(top, Part::Spread(spread))] = &found[..] else { panic!("not one spread: {sql}") };

    let index = key::index_span(DomicileId(US), 101, 1);
    let range = |id: &i32| {
        let mut start = index.start.to_vec();
        datum::key::encode(&mut start, TypeId::INT4, &Datum::Int4(*id));
        Span::new(start, index.end.clone())
    };
    let ranges = std::iter::once(index.clone()).chain(borders.iter().map(range));
    let ranges: Vec<_> = ranges.map(|range| (range, StoreId(1))).collect();

    let env = Env { params: &[], slots: &[], outer: &[], answers: None, ctx: &ctx };
    let fragment = |slice| {
        let (ctes, rel) = spread.stage.tree(top, &slice, &Vec::new(), &env).unwrap();
        Fragment {
            region: "us".into(),
            may_spill: true,
            ctes,
            rel,
            settings: ctx.clone(),
            delivery: Delivery::default(),
        }
    };
    spread.stage.cut.slices(&ranges, &[]).into_iter().map(fragment).collect()
}

fn admits(fragment: &Fragment, id: i64) -> bool {
    let mut rel = &fragment.rel;
    while let [input] = rel.inputs()[..] {
        rel = input;
    }
    let RelKind::Scan(scan) = &rel.kind else { panic!("no scan") };
    let value = |value: &Scalar| value.as_const().and_then(Datum::as_i64).unwrap();
    scan.spans.iter().any(|span| match &span.columns[0] {
        ColumnConstraint::Range { low, high } => {
            low.as_ref().is_none_or(|(low, is_in)| value(low) < id + i64::from(*is_in))
                && high.as_ref().is_none_or(|(high, is_in)| id < value(high) + i64::from(*is_in))
        }
        listed => listed.scalars().into_iter().any(|listed| value(listed) == id),
    })
}

#[test]
fn each_wanted_key_lies_in_exactly_one_slice() {
    let many: Vec<i32> = (0..100).collect();
    let conditions: [(&str, fn(i64) -> bool); 4] = [
        ("true", |_| true),
        ("id > 10 and id <= 30", |id| id > 10 && id <= 30),
        ("id >= 20 and id < 30", |id| (20..30).contains(&id)),
        ("id in (5, 20, 29, 30)", |id| [5, 20, 29, 30].contains(&id)),
    ];
    for (borders, slices) in [(&[][..], 1), (&[10, 20, 20, 30][..], 4), (&many[..], 26)] {
        for (condition, is_wanted) in conditions {
            let sql = format!("select rank() over (partition by id order by v) from u where {condition}");
            let fragments = cut_at(&sql, borders);
            assert_eq!(fragments.len(), slices);
            for id in -1..=101 {
                let admitting = fragments.iter().filter(|fragment| admits(fragment, id)).count();
                assert_eq!(admitting, usize::from(is_wanted(id)), "{id} where {condition}");
            }
        }
    }
}

#[test]
fn a_cell_learns_what_a_shuffle_would_take_out_of_its_region() {
    let mut fragment = cut_at("select rank() over (partition by id order by v) from u", &[]).remove(0);
    let claim =
        Claim { domicile: DomicileId(US), store: StoreId(2), outbox: u64::MAX, partition: 1, pages: 3 };
    fragment.delivery = Delivery {
        output: Output::Shuffle { keys: vec![Scalar::column(0, fragment.rel.columns[0].ty)], partitions: 3 },
        destination: "us".into(),
        timing: Some(Timing::Off),
        received: vec![vec![claim]],
        ..Delivery::default()
    };
    let mut arrived = wire::decode(&wire::encode(&fragment).unwrap()).unwrap();
    assert_eq!((&arrived.delivery.received, arrived.rel.number), (&vec![vec![claim]], fragment.rel.number));

    assert_eq!(arrived.exported(), Some(Vec::new()));
    arrived.delivery.destination = "eu".into();
    assert_eq!(arrived.exported(), Some(vec![DomicileId(US)]));
    arrived.rel = plan("select land from p").kind.source().unwrap().clone();
    assert_eq!(arrived.exported(), None);
}

#[test]
fn answers_and_requests_read_back_and_are_refused_when_cut_off() {
    let figures = Figures { loops: 1, rows: 2, startup_ns: 3, total_ns: 4, peak_bytes: 5, spilled_bytes: 6 };
    let answer = Answer {
        figures: vec![(7, figures)],
        keys_read: [((100, 1), 300)].into(),
        outbox: 8,
        pages: vec![9, 0],
        bytes: 10,
        first_page: vec![1],
        refusal: None,
    };
    let refused = Answer { refusal: Some("too few".into()), ..Answer::default() };
    assert_eq!(Answer::decode(&refused.encode()), Some(refused));

    let bytes = answer.encode();
    assert_eq!(Answer::decode(&bytes), Some(answer));
    assert!((0..bytes.len()).all(|len| Answer::decode(&bytes[..len]).is_none()));

    for request in [Request::Page { partition: 1, number: 300 }, Request::Keep, Request::Release] {
        let bytes = request.encode(u64::MAX);
        assert_eq!(Request::decode(&bytes), Some((u64::MAX, request)));
        assert!((0..bytes.len()).all(|len| Request::decode(&bytes[..len]).is_none()));
    }
}

#[test]
fn a_shuffle_stays_within_the_super_region() {
    // The rows of both regions meet in "eu".
    let sql = "select count(*) from t full join u on t.c + 1 = u.a + 1";
    let of = |members: &[&str]| with_super_region(members).map(|own| methods(sql, Exchanges::Shuffle, &own));
    assert_eq!(of(&["eu", "us"]), ["shuffle", "shuffle"]);
    assert_eq!(of(&["us"]), ["", ""]);
    assert_eq!(of(&["eu"]), ["shuffle", ""]);
}
