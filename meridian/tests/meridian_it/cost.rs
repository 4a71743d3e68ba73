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

#[tokio::test(flavor = "multi_thread")]
async fn explain_analyze_tells_what_the_cells_have_read() {
    let demo = Demo::start();
    let client = workload::postgres::connect(&demo.url).await.expect("a connection");
    let tables = "CREATE TABLE t (id int PRIMARY KEY, k int, v int); CREATE INDEX ON t (k);
        INSERT INTO t SELECT i, i % 100, i FROM generate_series(1, 1000) i";
    client.batch_execute(tables).await.expect("a table");
    let read = async |sql: &str| {
        let lines = table(&client, &format!("EXPLAIN ANALYZE {sql}")).await;
        let line = lines.iter().find_map(|line| line[0].strip_prefix("read: "));
        line.unwrap_or_else(|| panic!("{lines:?}")).to_owned()
    };

    // In a block each statement has a count of its own.
    client.batch_execute("BEGIN; DECLARE c CURSOR FOR SELECT v FROM t WHERE id <= 7").await.expect("a block");
    for (sql, expected) in [
        ("SELECT v FROM t WHERE id = 5", "1 row of t"),
        ("SELECT v FROM t WHERE id = -5", "nothing"),
        ("SELECT id FROM t WHERE k = 5", "10 entries of t_k_idx"),
        ("SELECT v FROM t WHERE k = 5", "10 rows of t, 10 entries of t_k_idx"),
        ("SELECT count(*) FROM t WHERE v = 5", "1000 rows of t"),
        ("SELECT id FROM t WHERE v = 5", "1000 rows of t"),
        ("FETCH ALL FROM c", "7 rows of t"),
        ("DELETE FROM t WHERE id BETWEEN 1 AND 3", "3 rows of t"),
    ] {
        assert_eq!(read(sql).await, expected, "{sql}");
    }
}
