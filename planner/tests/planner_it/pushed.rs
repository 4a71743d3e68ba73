//! Conditions and join keys below set operations, windows and DISTINCT ON.

use crate::warehouse::Warehouse;

const BOTH: &str =
    "(select 'order' as kind, o_orderkey as k from orders union all select 'part', p_partkey from part) v";
const RANKED: &str = "(select o_orderkey, o_custkey as k, rank() over (partition by o_custkey order by o_orderdate) from orders) v";
const LAST: &str =
    "(select distinct on (o_custkey) o_custkey as k, o_orderkey from orders order by 1, o_orderdate) v";

/// The tables that a statement reads whole.
fn read_whole(sql: &str) -> Vec<String> {
    let text = Warehouse::new().text(sql);
    let scans = text.lines().filter_map(|line| line.split_once("Seq Scan on ")?.1.split(' ').next());
    scans.filter(|table| *table != "region").map(str::to_owned).collect()
}

/// Whether the plan tests a condition with this part in a scan.
fn reaches_scan(sql: &str, part: &str) -> bool {
    let text = Warehouse::new().text(sql);
    let (_, from_first_scan) = text.split_once("Scan").unwrap();
    from_first_scan.contains(part)
}

#[test]
fn a_condition_on_a_key_reaches_the_indexes_below() {
    let sets = ["union", "intersect", "except", "except all"]
        .map(|op| format!("(select o_orderkey as k from orders {op} select p_partkey from part) v"));
    for from in sets.iter().map(String::as_str).chain([BOTH, RANKED, LAST]) {
        for sql in [
            format!("select * from {from} where k = $1"),
            format!("select * from region join {from} on k = r_regionkey"),
            format!("select * from region left join {from} on k = r_regionkey"),
            format!("select * from {from} where k in (select r_regionkey from region)"),
        ] {
            let text = Warehouse::new().text(&sql);
            assert!(read_whole(&sql).is_empty() && text.contains("Index Cond"), "{sql}:\n{text}");
        }
    }
}

#[test]
fn a_correlated_aggregate_looks_up_dates_by_instants_and_the_reverse() {
    for condition in ["v_day = h_start", "v_start = h_day"] {
        let sql = format!("select (select max(v_minutes) from visit where {condition}) from holiday");
        assert!(read_whole(&sql).iter().all(|table| table == "holiday"), "{}", Warehouse::new().text(&sql));
    }
}

#[test]
fn a_row_comparison_moves_like_the_comparisons_of_its_fields() {
    for op in ["union", "intersect", "except"] {
        let from = format!(
            "(select o_orderkey as k, o_totalprice as n from orders {op} select p_partkey, p_retailprice from part) v"
        );
        let moves = |condition: &str| reaches_scan(&format!("select * from {from} where {condition}"), "77");

        assert!(moves("(k, n) >= (77, 8) and (k, n) < (78, 10) or k = 5"), "{op}");
        assert!(!moves("(k, scale(n)) > (77, 1)"), "{op}");
        assert_eq!(moves("(77 / k, n) > (1, 1)"), op == "union", "{op}");
    }
}

#[test]
fn a_branch_whose_constant_fails_the_condition_is_not_read() {
    assert_eq!(read_whole(&format!("select * from {BOTH} where kind = 'part'")), ["part"]);
    assert_eq!(read_whole(&format!("select * from {BOTH} where kind in ('order', 'other')")), ["orders"]);

    let widened =
        "select 'order' as kind, o_orderkey from orders union all select 'part', p_partkey::bigint from part";
    assert_eq!(read_whole(&format!("select * from ({widened}) v where kind = 'part'")), ["part"]);
}

#[test]
fn a_condition_stays_above_if_it_could_split_a_group() {
    assert!(!reaches_scan(&format!("select * from {RANKED} where o_orderkey = 77"), "77"));
    assert!(!reaches_scan(&format!("select * from {LAST} where o_orderkey = 77"), "77"));
    assert!(!reaches_scan(&format!("select * from {RANKED} where k < random()"), "random"));

    // 1.0 and 1.00 are one key.
    for from in [
        "(select o_totalprice as n, count(*) over (partition by o_totalprice) from orders) v",
        "(select distinct on (o_totalprice) o_totalprice as n from orders) v",
        "(select o_totalprice as n from orders union select p_retailprice from part) v",
    ] {
        assert!(reaches_scan(&format!("select * from {from} where n > 77"), "77"));
        assert!(!reaches_scan(&format!("select * from {from} where scale(n) = 77"), "77"));
    }
}

#[test]
fn a_condition_that_can_fail_sees_no_rows_that_were_kept_from_it() {
    assert!(reaches_scan(&format!("select * from {RANKED} where 77 / k = 1"), "77"));
    assert!(!reaches_scan(&format!("select * from {RANKED} where rank = 9 and 77 / k = 1"), "77"));

    let rest = "(select o_orderkey as k from orders except select p_partkey from part) v";
    assert!(!reaches_scan(&format!("select * from {rest} where 77 / k = 1"), "77"));
}

#[test]
fn a_large_condition_is_not_copied_into_many_branches() {
    let branches = vec!["select o_custkey as k from orders"; 20].join(" union all ");
    let values: Vec<String> = (1000..3000).map(|n| format!("k + {n}")).collect();
    let sql = format!("select * from ({branches}) v where k in ({}) and k = 77", values.join(", "));
    assert!(reaches_scan(&sql, "77") && !reaches_scan(&sql, "2999"));
}
