//! Estimates, and the choices that follow from them.

use crate::warehouse::Warehouse;
use planner::explain::{Actual, Costs, Value, tree};
use planner::{Methods, Road};

fn tpch() -> Vec<&'static str> {
    let cases = include_str!("golden/tpch.txt").split("\n\n");
    cases.filter_map(|case| Some(case.split_once("\n----")?.0)).collect()
}

#[track_caller]
fn assert_has(view: &Warehouse, sql: &str, part: &str) {
    let text = view.text(sql);
    assert!(text.contains(part), "no {part} in {sql}:\n{text}");
}

#[track_caller]
fn assert_lacks(view: &Warehouse, sql: &str, part: &str) {
    let text = view.text(sql);
    assert!(!text.contains(part), "{part} in {sql}:\n{text}");
}

#[test]
fn estimates_are_near_the_true_counts() {
    let view = Warehouse::new();
    let cases = [
        ("orders where o_orderkey = $1", 1.0),
        ("orders where o_custkey = $1", 15.0),
        ("orders where o_orderstatus = 'F'", 750_000.0),
        (
            "orders where o_orderdate >= '1994-01-01' and o_orderdate < date '1994-01-01' + interval '1 year'",
            228_000.0,
        ),
        ("customer where c_mktsegment in ('BUILDING', 'MACHINERY')", 60_000.0),
        ("customer where c_mktsegment not in ('BUILDING', 'MACHINERY')", 90_000.0),
        ("customer where c_mktsegment like '%U%'", 120_000.0),
        ("customer where c_nationkey = 1 or c_nationkey = 2", 12_000.0),
        ("customer where c_name is null", 1.0),
        ("orders join customer on c_custkey = o_custkey where c_nationkey = 3", 60_000.0),
        ("lineitem join partsupp on ps_partkey = l_partkey and ps_suppkey = l_suppkey", 6_000_000.0),
        ("customer left join orders on c_custkey = o_custkey", 1_500_000.0),
        ("customer where exists (select from orders where c_custkey = o_custkey)", 100_000.0),
        ("customer where not exists (select from orders where c_custkey = o_custkey)", 50_000.0),
        ("(select l_returnflag, l_linestatus from lineitem group by 1, 2) g", 6.0),
        ("(select o_custkey as k from orders group by 1) g join customer on k = c_custkey", 100_000.0),
        ("generate_series(1, 500) g join part on p_partkey = g", 500.0),
    ];
    for (from, rows) in cases {
        let (_, estimate) = view.nodes(&format!("select 1 from {from}")).estimate.unwrap();
        assert!((estimate / rows - 1.0).abs() < 0.1, "{from}: {estimate} for {rows}");
    }
}

#[test]
fn an_index_is_left_only_if_statistics_say_that_it_reads_much() {
    let view = Warehouse::new();
    assert_has(&view, "select * from orders where o_custkey > 1000", "Seq Scan");
    for kept in [
        "select * from orders where o_custkey = 7",
        "select * from orders where o_custkey > 149900",
        "select * from orders where o_custkey > 900000",
        "select * from orders where o_custkey > $1",
        "select * from customer where c_nationkey = $1",
        "select * from orders where o_custkey > 1000 limit 5",
        "select * from orders where o_custkey > 1000 for update",
        "delete from orders where o_custkey > 1000",
        "select * from nation where n_regionkey > 0",
    ] {
        assert_has(&view, kept, "_idx");
        assert_eq!(view.plan(kept).road, Road::Compiled, "{kept}");
    }
    assert_has(&view, "select * from orders where o_custkey = 7 and o_orderkey in (1, 2)", "Index Scan");
    assert_has(
        &view,
        "select * from customer where c_nationkey = 7 and c_custkey between 1 and 9",
        "customer_pkey",
    );
}

#[test]
fn stale_or_missing_statistics_choose_no_quadratic_join() {
    for rows in [None, Some(0.0), Some(1.0), Some(3.0)] {
        let view = Warehouse::new().with_statistics(|_, statistics| {
            *statistics = statistics.take().zip(rows).map(|(mut known, rows)| {
                known.rows = rows;
                known.columns.values_mut().for_each(|column| column.distinct = rows);
                known
            });
        });
        assert_eq!(tpch().len(), 22);
        tpch().into_iter().for_each(|sql| assert_lacks(&view, sql, "Nested Loop"));
        assert_has(
            &view,
            "select * from orders join customer on c_custkey = o_custkey where o_orderkey = 1",
            "Lookup",
        );
    }
}

#[test]
fn the_same_statement_gets_the_same_plan() {
    for sql in tpch() {
        assert_eq!(Warehouse::new().nodes(sql).text(), Warehouse::new().nodes(sql).text());
    }
}

#[test]
fn long_chains_stars_and_cliques_are_planned_without_products() {
    type Shape = fn(usize) -> String;
    let shapes: [Shape; 4] = [
        |at| format!("join orders t{at} on t{at}.o_orderkey = t{}.o_custkey", at - 1),
        |at| format!("join orders t{at} on t{at}.o_orderkey = t0.o_custkey + {at}"),
        |at| format!("join orders t{at} on t{at}.o_orderkey = t0.o_orderkey"),
        |at| format!("left join orders t{at} on t{at}.o_orderkey = t0.o_custkey"),
    ];
    for (tables, shape) in [20, 60].into_iter().flat_map(|tables| shapes.map(|shape| (tables, shape))) {
        let joins: Vec<String> = (1..tables).map(shape).collect();
        let text = Warehouse::new()
            .text(&format!("select 1 from orders t0 {} where t0.o_custkey = 5", joins.join(" ")));
        assert_eq!(text.matches(" on orders t").count(), tables);
        assert!(!text.contains("Nested Loop") && !text.contains("Seq Scan"), "{text}");
    }
}

#[test]
fn settings_discourage_methods() {
    let (all, few) =
        ("select 1 from orders join lineitem on l_orderkey = o_orderkey", " where o_custkey = 1");
    let with = |methods| {
        let mut view = Warehouse::new();
        view.methods = methods;
        view
    };
    let on = Methods::default();
    assert_has(&with(on), all, "Hash Join");
    assert_has(&with(Methods { hash_join: false, ..on }), all, "Merge Join");
    assert_lacks(&with(Methods { hash_join: false, ..on }), all, "Sort");
    assert_has(&with(Methods { hash_join: false, merge_join: false, ..on }), all, "Lookup Join");
    assert_has(&with(Methods { seq_scan: false, ..on }), all, "Lookup Join");
    assert_has(&with(on), &format!("{all}{few}"), "Lookup Join");
    assert_has(&with(Methods { nested_loop: false, ..on }), &format!("{all}{few}"), "Hash Join");
    assert_has(&with(Methods { nested_loop: false, ..on }), "select 1 from nation, region", "Nested Loop");
    assert_has(
        &with(Methods { index_scan: false, ..on }),
        "select * from part where p_partkey = 1",
        "Seq Scan",
    );
    assert_has(
        &with(Methods { seq_scan: false, ..on }),
        "select * from orders where o_custkey > 9",
        "orders_idx",
    );
}

#[test]
fn a_look_up_that_ends_at_its_first_entry_is_cheap_however_many_match() {
    let view = Warehouse::new();
    for (test, join) in [("exists", "Lookup Semi Join"), ("not exists", "Lookup Anti Join")] {
        let sql = |more: &str| {
            format!(
                "select 1 from nation where {test} (select from customer where c_nationkey = n_nationkey {more})"
            )
        };
        assert_has(&view, &sql(""), join);
        assert_has(&view, &sql("or c_custkey = n_regionkey"), join);
        assert_lacks(&view, &sql("and c_comment = 'rare'"), join);
        assert_lacks(&view, &sql("and c_comment < n_comment"), join);
    }
}

#[test]
fn many_look_ups_in_another_region_give_way_to_a_scan() {
    let sql = "select o_clerk from generate_series(1, 30000) g join orders on o_orderkey = g";
    let mut view = Warehouse::new();
    assert_has(&view, sql, "Lookup Join");
    view.remote = "orders";
    assert_has(&view, sql, "Hash Join");
    assert_has(&view, &sql.replace("30000", "300"), "Lookup Join");
    view.methods.region_round_trip_ms = 1;
    assert_has(&view, sql, "Lookup Join");
}

#[test]
fn a_join_that_runs_in_the_region_of_its_rows_is_planned_as_there() {
    let sql = "select count(*) from orders a join orders b on b.o_orderkey = a.o_custkey where a.o_orderkey % 2 = 0 and a.o_orderkey < 120000";
    let mut view = Warehouse::new();
    view.remote = "orders";
    view.methods.region_round_trip_ms = 10_000;
    assert_has(&view, sql, "Lookup Join");
    view.methods.fragments = false;
    assert_lacks(&view, sql, "Lookup Join");
}

#[test]
fn a_write_of_some_keys_does_not_lock_all_of_a_table_in_another_region() {
    let mut view = Warehouse::new().with_statistics(|_, statistics| *statistics = None);
    view.remote = "orders";
    let sql = "update orders set o_clerk = '' from generate_series(1, 200) g where o_orderkey = g";
    assert_has(&view, sql, "Lookup Join");
}

#[test]
fn a_filter_over_many_rows_runs_in_the_cells_unless_a_limit_ends_it_soon() {
    let road = |sql: &str| Warehouse::new().plan(&format!("select o_clerk from orders where {sql}")).road;
    assert_eq!(road("o_comment = 'rare' limit 1"), Road::DataFusion);
    assert_eq!(road("o_orderkey > 100 and o_comment = 'rare'"), Road::DataFusion);

    assert_eq!(road("o_orderstatus = 'F' limit 10"), Road::Compiled);
    assert_eq!(road("o_orderkey between 100 and 200 and o_comment = 'rare'"), Road::Compiled);
    assert_eq!(road("o_orderkey > $1 and o_comment = 'rare'"), Road::Compiled);
}

#[test]
fn conditions_spread_over_equalities() {
    let view = Warehouse::new();
    let sql = "select 1 from orders, lineitem where l_orderkey = o_orderkey and o_orderkey = $1";
    assert_has(&view, sql, "Index Cond: l_orderkey = $1");
    let sql = "select 1 from part, partsupp, lineitem where p_partkey = ps_partkey and ps_partkey = l_partkey and p_name = ''";
    assert_lacks(&view, sql, "Seq Scan on lineitem");
}

#[test]
fn nothing_that_may_fail_is_taken_out_of_a_disjunction() {
    let view = Warehouse::new();
    let sql = "select 1 from nation, region where (r_regionkey = 1 and 9 / n_nationkey = 1) or (r_regionkey = 2 and 9 / n_nationkey = 1)";
    assert_eq!(view.text(sql).lines().filter(|line| line.contains("9 / n_nationkey")).count(), 1);
    assert_has(&view, sql, "Join Filter: (((r_regionkey = 1) AND ((9 / n_nationkey) = 1)) OR");
    assert_has(&view, sql, "Index Cond: r_regionkey IN (1, 2)");
}

#[test]
fn subqueries_become_joins() {
    let view = Warehouse::new();
    for condition in [
        "exists (select from part b where a.p_size = b.p_size and not exists (select from part c where c.p_type = a.p_type))",
        "not exists (select from part b where a.p_size = b.p_size and exists (select from part c where c.p_type = a.p_type))",
        "exists (select from part b where a.p_size = b.p_size and b.p_name = (select max(p_name) from part c where c.p_size = a.p_size))",
        "p_size = 1 or exists (select from lineitem where l_suppkey = a.p_partkey)",
    ] {
        assert_lacks(&view, &format!("select 1 from part a where {condition}"), "Apply");
    }
    assert_has(
        &view,
        "select 1 from part a join part b on a.p_size between b.p_size and b.p_size + 2",
        "Interval Join",
    );

    let queue = "update orders set o_clerk = '' where o_orderkey in (select o_orderkey from orders limit 1 for update skip locked)";
    assert_has(&view, queue, "Lookup Join");
    assert_has(&view, &queue.replace("limit 1", "limit $1"), "Lookup Join");
}

#[test]
fn an_aggregate_that_may_fail_is_computed_only_for_the_few_rows_that_ask() {
    let view = Warehouse::new();
    let sum = "(select sum(10 / o_shippriority) from orders where o_custkey = a.c_custkey)";
    let nested =
        format!("exists (select from nation where n_nationkey = a.c_nationkey and n_regionkey < {sum})");
    assert_has(&view, &format!("select {sum} from customer a where c_custkey in (1, 2)"), "Apply Scalar");
    assert_has(&view, &format!("select 1 from customer a where {nested}"), "Apply");
}

#[test]
fn a_computed_key_asks_only_for_its_groups() {
    let view = Warehouse::new();
    let highest = "(select max(o_totalprice) from orders where o_custkey = r_regionkey + 1)";
    assert_lacks(&view, &format!("select {highest} from region"), "Seq Scan on orders");
}

#[test]
fn a_null_test_of_a_zoned_literal_does_not_hide_an_index() {
    let (view, start) = (Warehouse::new(), "'2018-02-17 23:30'::timestamptz");
    for filter in [
        format!("v_day = '2018-01-01' or ({start} is null or v_start = {start})"),
        format!("v_start = coalesce({start}, v_start)"),
    ] {
        let sql = format!("select * from visit where {filter}");
        assert_lacks(&view, &sql, "Seq Scan");
        assert!(!view.plan(&sql).open_literals.is_empty(), "{sql}");
    }
}

#[test]
fn a_node_prints_estimates_and_what_a_hook_adds() {
    let plan = Warehouse::new().plan("select r_name from region where r_name <> 'a\"b'");
    let root = tree(&plan, Costs::Shown, &mut |rel, node| {
        node.actual = Some(Actual { times_ms: Some((0.5, 1.0)), rows: 4.0, loops: 1 });
        node.add("Inputs", Value::count(rel.inputs().len() as f64));
    });
    let title = "  ->  Seq Scan on region  (cost=20.00..120.44 rows=5 width=16) (actual time=0.500..1.000 rows=4 loops=1)";
    assert_eq!(root.text()[3..], [title, "        Filter: (r_name <> 'a\"b'::bpchar)", "        Inputs: 0"]);

    let json = root.json(&[("Execution Time".into(), Value::milliseconds(2.0))]);
    assert!(json.starts_with("[\n  {\n    \"Plan\": {\n      \"Node Type\": \"Project\",\n"), "{json}");
    assert!(json.ends_with("      ]\n    },\n    \"Execution Time\": 2.000\n  }\n]"), "{json}");
    for member in [r#""Relation Name": "region","#, r#""Plan Rows": 5,"#, r#""Filter": "(r_name <> 'a\"b'::"#]
    {
        assert!(json.contains(member), "{json}");
    }
}
