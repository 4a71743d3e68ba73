//! What people see of regions that lie far apart: EXPLAIN ANALYZE names who was asked, what crossed a border, and the time.

use super::demo::Demo;
use super::sql::table;
use tokio_postgres::Client;

const ROUND_TRIP_MS: f64 = 60.0;

/// What comes after the plan: rows, regions, milliseconds.
async fn analyze(client: &Client, sql: &str) -> (String, String, f64) {
    let lines: Vec<String> =
        table(client, &format!("EXPLAIN ANALYZE {sql}")).await.into_iter().flatten().collect();
    let after = |label: &str| {
        let found = lines.iter().find_map(|l| l.strip_prefix(label));
        found.unwrap_or_else(|| panic!("no line {label:?} in {lines:?}")).to_owned()
    };
    let time = after("Execution Time: ");
    let ms = time.strip_suffix(" ms").and_then(|ms| ms.parse().ok()).expect("a time");
    (after("rows: "), after("regions: "), ms)
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_analyze_tells_what_a_statement_cost() {
    let demo = Demo::start_with(&["--wan-ms", "60"]);
    let mut clients = Vec::new();
    for url in &demo.urls {
        clients.push(workload::postgres::connect(url).await.expect("a connection"));
    }
    clients[0].batch_execute("CREATE TABLE far (id int PRIMARY KEY, v text)").await.expect("a table");
    let (count, regions, _) = analyze(&clients[0], "INSERT INTO far VALUES (1, 'a'), (2, 'b')").await;
    assert_eq!(count, "2");
    assert!(regions.contains("request"), "the commit counts: {regions}");

    // The rows have one leaseholder, so most routers ask another region.
    let mut abroad = 0;
    for client in &clients {
        let (count, regions, ms) = analyze(client, "SELECT * FROM far WHERE id = 1").await;
        assert_eq!(count, "1", "EXPLAIN ANALYZE INSERT has committed");
        if regions.contains(" bytes out") {
            abroad += 1;
            assert!(regions.contains("1 row)"), "{regions}");
            assert!(ms >= ROUND_TRIP_MS, "{ms} ms to {regions}");

            let (_, regions, _) = analyze(client, "SELECT v, count(*) FROM far GROUP BY v").await;
            assert!(regions.contains("2 rows)"), "the groups of a program count: {regions}");
        } else {
            assert!(regions.ends_with("local)"), "{regions}");
        }
    }
    assert!(abroad > 0);

    let counted = "SELECT from_region, to_region, messages > 0, bytes > 0 FROM meridian_catalog.traffic
        WHERE class = 'statements' AND from_region <> to_region";
    let counted = table(&clients[0], counted).await;
    assert!(!counted.is_empty() && counted.iter().all(|r| r[2..] == ["t", "t"]), "{counted:?}");

    // In a block the writes are sent to be counted, and can still be undone.
    clients[0].batch_execute("BEGIN").await.expect("a block");
    let (count, regions, _) = analyze(&clients[0], "DELETE FROM far").await;
    assert_eq!(count, "2");
    assert_ne!(regions, "none");
    clients[0].batch_execute("ROLLBACK").await.expect("the end");
    assert_eq!(table(&clients[0], "SELECT count(*) FROM far").await, [["2"]]);
    let refused = clients[0].simple_query("EXPLAIN ANALYZE CREATE TABLE t (a int)").await;
    assert!(refused.is_err());
}
