//! Plans for readers that want an order, or only the first rows.

use crate::warehouse::Warehouse;
use planner::plan::{Rel, RelKind};

/// Checks for parts of a plan. One that begins with `!` must not be there.
#[track_caller]
pub fn assert_plan(view: &Warehouse, sql: &str, parts: &[&str]) {
    let text = view.text(sql);
    for part in parts {
        let holds = part.strip_prefix('!').map_or(text.contains(part), |part| !text.contains(part));
        assert!(holds, "{part} in {sql}:\n{text}");
    }
}

fn without_statistics() -> Warehouse {
    Warehouse::new().with_statistics(|_, statistics| *statistics = None)
}

#[test]
fn the_first_rows_come_from_an_index_and_all_rows_from_a_sort() {
    for view in [Warehouse::new(), without_statistics()] {
        let sql = "select * from orders order by o_custkey desc";
        assert_plan(&view, sql, &["Sort", "Seq Scan"]);
        assert_plan(&view, &format!("{sql} limit 10"), &["Backward using orders_idx", "Limit: 10", "!Sort"]);
        assert_plan(&view, &format!("{sql} limit 10 offset 5"), &["Limit: 15", "!Sort"]);
        assert_plan(&view, &format!("{sql} limit $1 offset $2"), &["orders_idx", "!Sort"]);
        assert_plan(&view, &format!("{sql}, o_orderkey desc limit 10"), &["orders_idx", "!Sort"]);
        assert_plan(&view, &format!("{sql}, o_clerk limit 10"), &["orders_idx", "Incremental Sort"]);
    }
    assert_plan(&Warehouse::new(), "select * from orders order by o_custkey limit 1000000", &["Top-N Sort"]);
}

#[test]
fn a_limit_is_felt_below_other_operators() {
    let join = "from orders join customer on c_custkey = o_custkey";
    let cases: [(&str, &[&str]); 11] = [
        (&format!("select * {join} order by o_orderkey limit 10"), &["Lookup Join", "!Sort"]),
        (
            &format!("select * {join} order by c_custkey, o_clerk limit 10"),
            &["Lookup Join", "Incremental Sort"],
        ),
        (&format!("select exists (select {join})"), &["Lookup Join"]),
        (&format!("select max(o_orderkey) {join}"), &["Lookup Join", "!Aggregate"]),
        (
            &format!("select c_custkey, count(*) {join} group by 1 order by 1 limit 10"),
            &["GroupAggregate", "Lookup"],
        ),
        ("select o_custkey, count(*) from orders group by 1 limit 10", &["GroupAggregate"]),
        ("select distinct o_custkey, o_clerk from orders order by 1 limit 10", &["GroupAggregate", "!Sort"]),
        ("select sum(o_totalprice) over (order by o_orderkey) from orders limit 10", &["Input: sorted"]),
        (
            "select * from (select row_number() over (order by o_orderkey) r from orders) x where r <= 10",
            &["Limit 10", "Input: sorted"],
        ),
        (
            "select o_custkey from orders union all select p_partkey from part order by 1 desc limit 10",
            &["Merge Append", "!Seq Scan", "!Top-N"],
        ),
        (
            "select (select count(*) from orders where o_custkey = c_custkey) from customer order by c_name limit 10",
            &["Apply Scalar", "!HashAggregate", "!->  Sort"],
        ),
    ];
    for (sql, parts) in cases {
        assert_plan(&Warehouse::new(), sql, parts);
    }
}

#[test]
fn what_needs_all_rows_is_planned_for_all() {
    let join = "from orders join customer on c_custkey = o_custkey";
    for sql in [
        format!("select * {join} order by o_orderkey"),
        format!("select * {join} order by o_totalprice limit 10"),
        format!("select c_nationkey, count(*) {join} group by 1 order by 1 limit 20"),
        format!("select c_custkey, count(*) {join} group by 1 order by 2 limit 10"),
        format!("select cume_dist() over (order by o_orderkey) {join} limit 10"),
    ] {
        assert_plan(&Warehouse::new(), &sql, &["Hash Join", "!GroupAggregate", "!Input: sorted"]);
    }
}

#[test]
fn an_ordered_scan_under_a_filter_is_chosen_only_if_its_worst_case_is_bearable() {
    let view = Warehouse::new();
    let sql =
        |condition: &str| format!("select * from lineitem where {condition} order by l_orderkey limit 1");
    assert_plan(&view, &sql("l_returnflag = 'A'"), &["lineitem_pkey", "!Sort"]);
    assert_plan(&view, &sql("l_partkey < 100000"), &["lineitem_pkey", "!Sort"]);
    // Ten thousand entries would do if the rows lay evenly, but six million if they lie at the end.
    assert_plan(&view, &sql("l_partkey < 100"), &["lineitem_idx", "Sort"]);
    // Nothing is known of these.
    assert_plan(&view, &sql("l_partkey < $1"), &["lineitem_idx"]);
    assert_plan(&without_statistics(), &sql("l_partkey < 100000"), &["lineitem_idx"]);
}

#[test]
fn a_table_that_seems_small_keeps_its_most_exact_index() {
    let tiny = Warehouse::new().with_statistics(|_, statistics| {
        statistics.iter_mut().for_each(|known| known.rows = 2.0);
    });
    for view in [tiny, without_statistics()] {
        assert_plan(&view, "select * from orders where o_orderkey = 1 and o_custkey = 1", &["orders_pkey"]);
        assert_plan(&view, "select * from orders where o_orderkey > 1 and o_custkey = 1", &["orders_idx"]);
        assert_plan(&view, "select * from orders where o_custkey > 1", &["orders_idx"]);
        let sql = "select * from lineitem where l_orderkey = 1 and l_partkey = 1 and l_suppkey = 1";
        assert_plan(&view, sql, &["lineitem_idx"]);
    }
}

#[test]
fn a_first_page_has_about_the_entries_that_are_needed() {
    fn first_rows(rel: &Rel) -> Option<u64> {
        match &rel.kind {
            RelKind::Scan(scan) => scan.first_rows,
            _ => first_rows(rel.inputs()[0]),
        }
    }
    let of = |view: &Warehouse, sql: &str| first_rows(view.plan(sql).kind.source().unwrap());

    let mut view = Warehouse::new();
    let sql = "select * from orders where o_orderstatus = 'F' order by o_orderkey";
    assert_eq!(of(&view, sql), None);
    assert_eq!(of(&view, &format!("{sql} limit 10")), Some(40));
    assert_eq!(of(&view, &format!("{sql} limit 10 offset 5")), Some(60));
    assert_eq!(of(&view, &format!("{sql} limit 10 offset $1")), Some(40));
    assert_eq!(of(&view, &format!("{sql} limit 40")), Some(96));
    assert_eq!(of(&view, &format!("{sql} limit 100")), Some(128));
    view.remote = "orders";
    assert_eq!(of(&view, &format!("{sql} limit 10")), Some(40));
}
