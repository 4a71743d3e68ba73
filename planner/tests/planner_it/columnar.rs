//! The choice between the rows of a table and its columnar copy.

use crate::first_rows::assert_plan;
use crate::warehouse::Warehouse;
use planner::plan::Store;

const SUM: &str = "select sum(l_extendedprice) from lineitem where l_quantity < 24";
const BY_COLUMNS: &str = "Columnar Scan";
const BY_ROWS: &str = "!Columnar Scan";

fn reading(store: Option<Store>) -> Warehouse {
    let mut view = Warehouse::new().with_columnar_copies();
    view.methods.read_from = store;
    view
}

/// A figure that EXPLAIN shows for the one scan of a query.
fn price(view: &Warehouse, sql: &str, name: &str) -> Option<f64> {
    let lines = view.nodes(sql).text();
    lines.iter().find_map(|line| line.trim().strip_prefix(name)?.strip_prefix(": ")?.parse().ok())
}

#[test]
fn scans_read_columns_and_few_rows_are_read_as_rows() {
    let view = reading(None);
    for (sql, part) in [
        (SUM, BY_COLUMNS),
        ("select sum(o_totalprice) from orders where o_orderkey > 1000", BY_COLUMNS),
        ("select sum(o_totalprice) from orders where o_custkey < 100000", BY_COLUMNS),
        (
            "select o_clerk, sum(l_tax) from orders join lineitem on l_orderkey = o_orderkey group by 1",
            BY_COLUMNS,
        ),
        ("select * from orders where o_orderkey = 7", BY_ROWS),
        ("select * from orders where o_orderkey in (7, 8, $1)", BY_ROWS),
        ("select sum(o_totalprice) from orders where o_orderkey between 7 and 90", BY_ROWS),
        ("select * from orders where o_custkey = 7", BY_ROWS),
        ("select * from orders order by o_orderkey limit 10", BY_ROWS),
        ("select * from orders join lineitem on l_orderkey = o_orderkey where o_orderkey = 7", BY_ROWS),
    ] {
        assert_plan(&view, sql, &[part]);
    }
    assert_plan(&Warehouse::new(), SUM, &[BY_ROWS]);
}

#[test]
fn without_statistics_only_whole_scans_read_columns() {
    let view = reading(None).with_statistics(|_, statistics| *statistics = None);
    assert_plan(&view, SUM, &[BY_COLUMNS]);
    assert_plan(&view, "select sum(o_totalprice) from orders where o_orderkey > 1000", &[BY_ROWS]);
}

#[test]
fn the_setting_overrules_the_cost_where_a_copy_can_answer() {
    assert_plan(&reading(Some(Store::Rows)), SUM, &[BY_ROWS]);

    let view = reading(Some(Store::Columns));
    assert_plan(&view, "select * from orders where o_orderkey = 7", &[BY_COLUMNS, "o_orderkey = 7"]);
    assert_plan(&view, "select * from orders where o_custkey = 7", &[BY_COLUMNS, "o_custkey = 7"]);
    assert_plan(&view, "select * from orders order by o_orderkey desc", &[BY_COLUMNS, "Sort"]);
    assert_plan(&view, "select * from orders for update", &[BY_ROWS]);
}

#[test]
fn explain_shows_both_prices_and_more_columns_cost_more() {
    let view = reading(None);
    let by_columns = |sql: &str| price(&view, sql, "Cost by Columns").unwrap();
    assert!(by_columns(SUM) < price(&view, SUM, "Cost by Rows").unwrap());
    assert!(by_columns(SUM) < by_columns("select * from lineitem where l_quantity < 24"));
    assert!(price(&Warehouse::new(), SUM, "Cost by Rows").is_none());
}
