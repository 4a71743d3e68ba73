//! Text search and trigrams: an index changes no answer, whatever the condition. What PostgreSQL can answer too is in
//! `text_search.slt` and `trigrams.slt`.

use super::demo::Demo;
use super::sql::{refused, rows, run};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng};
use tokio_postgres::Client;
use workload::postgres::connect;

const EXTENSIONS: &str = "create extension pg_trgm; create extension btree_gin; create extension btree_gist";
const TABLE: &str = "create table t (id int primary key, n int, body varchar, \
    words tsvector generated always as (setweight(to_tsvector('simple', left(body, 4)), 'A') || to_tsvector('simple', body)) stored)";
const INDEXES: [&str; 2] = ["gin (n, words, body gin_trgm_ops)", "gist (n, words, body gist_trgm_ops)"];

fn pick<'a>(rng: &mut StdRng, items: &[&'a str]) -> &'a str {
    items[rng.random_range(0..items.len())]
}

/// Short words are common, and long ones rare.
fn word(rng: &mut StdRng) -> String {
    (0..rng.random_range(1..5)).map(|_| pick(rng, &["a", "a", "b", "c", "é"])).collect()
}

fn text(rng: &mut StdRng) -> String {
    (0..rng.random_range(0..7)).map(|_| word(rng) + pick(rng, &[" ", " ", ", ", "% ", " B"])).collect()
}

fn query(rng: &mut StdRng, depth: u32) -> String {
    match rng.random_range(0..if depth == 0 { 1 } else { 6 }) {
        0 => word(rng) + pick(rng, &["", "", "", ":*", ":*", ":A", ":*A"]),
        1 => format!("!{}", query(rng, depth - 1)),
        _ => format!(
            "({} {} {})",
            query(rng, depth - 1),
            pick(rng, &["&", "|", "|", "<->", "<2>"]),
            query(rng, depth - 1)
        ),
    }
}

fn test(rng: &mut StdRng) -> String {
    let pattern = |rng: &mut StdRng| word(rng) + pick(rng, &["%", "%", "_", " ", "\\% ", ""]);
    match rng.random_range(0..9) {
        0..3 => format!("words @@ '{}'", query(rng, 3)),
        3 => format!(
            "'{}'::tsquery @@ words",
            (0..20).map(|_| pick(rng, &["a", "b:*", "a:*", "c:*", "é:*"])).collect::<Vec<_>>().join("&")
        ),
        4 | 5 => format!(
            "body {} '{}{}{}%'",
            pick(rng, &["like", "ilike"]),
            pick(rng, &["%", "%", ""]),
            pattern(rng),
            pattern(rng)
        ),
        6 => format!("body {} '{}'", pick(rng, &["%", "%>", "%>>", "="]), text(rng)),
        7 => format!("'{}' {} body", word(rng), pick(rng, &["%", "<%", "<<%"])),
        _ => format!("n {} {}", pick(rng, &["=", "<", "<=", ">", ">="]), rng.random_range(-3..9)),
    }
}

fn condition(rng: &mut StdRng) -> String {
    match rng.random_range(0..4) {
        0 => format!("{} and {}", test(rng), test(rng)),
        1 => format!("({} or {}) and {}", test(rng), test(rng), test(rng)),
        _ => test(rng),
    }
}

async fn fill(client: &Client, rng: &mut StdRng, ids: std::ops::Range<u32>) {
    let row = |id| {
        let values = [rng.random_range(-2..8).to_string(), format!("'{}'", text(rng))];
        format!(
            "({id}, {})",
            values.map(|value| if rng.random_ratio(1, 20) { "null".to_owned() } else { value }).join(", ")
        )
    };
    run(
        client,
        &format!("insert into t (id, n, body) values {}", ids.map(row).collect::<Vec<_>>().join(", ")),
    )
    .await;
}

/// Gives the number of the rows that meet the condition.
async fn assert_index_changes_nothing(client: &Client, condition: &str) -> usize {
    let query = format!("select count(*), sum(id) from t where {condition}");
    run(client, "set enable_indexscan = on; set enable_seqscan = off").await;
    let plan = rows(client, &format!("explain {query}")).await;
    assert!(plan.contains("using by_terms"), "{condition}: {plan}");
    let by_index = rows(client, &query).await;

    run(client, "set enable_indexscan = off; set enable_seqscan = on").await;
    assert_eq!(by_index, rows(client, &query).await, "{condition}");
    by_index.split('|').next().and_then(|count| count.parse().ok()).expect("a count")
}

#[tokio::test(flavor = "multi_thread")]
async fn random_conditions_find_the_same_rows_with_an_index_and_without() {
    let demo = Demo::start();
    let root = connect(&demo.url).await.expect("a connection");
    run(&root, r#"create database wide primary region "eu-west" regions "us-east""#).await;
    let [here, there] = [0, 1].map(|at| demo.urls[at].replace("/app?", "/wide?"));
    let (client, far) =
        (connect(&here).await.expect("a connection"), connect(&there).await.expect("a connection"));
    run(&client, EXTENSIONS).await;
    run(&client, &format!("{TABLE} locality regional by row")).await;

    let (mut rng, mut with_rows) = (StdRng::seed_from_u64(1), 0);
    for (round, index) in (0..).zip(INDEXES) {
        fill(&client, &mut rng, round * 1_000..round * 1_000 + 300).await;
        run(&client, &format!("create index by_terms on t using {index}")).await;
        fill(&far, &mut rng, round * 1_000 + 300..round * 1_000 + 340).await;
        run(&client, &format!("update t set body = '{}' || body where words @@ 'ab:*'", text(&mut rng)))
            .await;
        run(&client, "delete from t where body like '%cc%' and n > 3").await;

        for _ in 0..50 {
            run(&client, &format!("select set_limit({})", pick(&mut rng, &["0", "0.1", "0.3", "0.6", "1"])))
                .await;
            with_rows += usize::from(assert_index_changes_nothing(&client, &condition(&mut rng)).await > 0);
        }
        let findings = rows(&client, "check table t").await;
        assert!(
            findings.lines().all(|line| line.ends_with("|0|") || line.ends_with("|0|NULL")),
            "{findings}"
        );
        run(&client, "drop index by_terms").await;
    }
    assert!(with_rows > 40, "only {with_rows} conditions hold for some row");
}

#[tokio::test(flavor = "multi_thread")]
async fn searches_with_very_many_terms_or_groups_find_each_row_once() {
    let demo = Demo::start();
    let client = connect(&demo.url).await.expect("a connection");
    run(
        &client,
        "create table t (id int primary key, words tsvector); create index by_terms on t using gin (words)",
    )
    .await;
    run(&client, "insert into t select n, array_to_tsvector(array(select 'w' || n || 'x' || m from generate_series(1, 35) m) \
        || array(select 'c' || m from generate_series(1, 20) m where n % 100 <> m) || ('z' || n % 7)) from generate_series(1, 300) n").await;

    let all_common = (1..=20).map(|number| format!("c{number} & ")).collect::<String>();
    for (query, count) in [
        ("w:*", 300),
        ("w:* | z1", 300),
        ("w:* & z1", 43),
        ("w1:*", 111),
        ("c:* & w30:*", 2),
        (&format!("{all_common} z0"), 34),
    ] {
        assert_eq!(
            assert_index_changes_nothing(&client, &format!("words @@ '{query}'")).await,
            count,
            "{query}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_configuration_changes_for_all_sessions_unless_an_index_needs_it() {
    let demo = Demo::start();
    let (client, other) = (
        connect(&demo.url).await.expect("a connection"),
        connect(&demo.urls[1]).await.expect("a connection"),
    );
    run(&client, "create text search configuration own (copy = simple); create table t (id int primary key, body text)").await;
    let read = other.prepare("select to_tsvector('own', $1)::text").await.expect("a statement");
    let lexemes = async || other.query_one(&read, &[&"cats"]).await.expect("a row").get::<_, String>(0);
    assert_eq!([lexemes().await, lexemes().await], ["'cats':1"; 2]);

    let change = "alter text search configuration own alter mapping for asciiword with english_stem";
    run(&client, "create index by_body on t using gin (to_tsvector('own', body))").await;
    refused(&client, change, "0A000", "while index by_body uses it").await;
    run(&client, &format!("drop index by_body; {change}")).await;
    assert_eq!(lexemes().await, "'cat':1");
    run(
        &client,
        "drop text search configuration own; create text search configuration own (parser = default)",
    )
    .await;
    assert_eq!(lexemes().await, "");

    refused(&client, &change.replace("own", "simple"), "0A000", "predefined").await;
    refused(&client, "create text search dictionary d (template = ispell)", "0A000", "reads files").await;
    // Dictionaries map a long text in pieces.
    let long = "select ts_lexize('english_stem', repeat('Éss', 40000) || 'ing') = array[repeat('éss', 40000) || 'ing']";
    assert_eq!(rows(&client, long).await, "t");
    refused(&client, "select * from ts_stat(current_user)", "0A000", "string constant").await;
    refused(&client, "select * from ts_stat('execute p')", "0A000", "other than a query").await;
    run(&client, "create role guest; set role guest").await;
    refused(&client, change, "42501", "must be owner of text search configuration own").await;
    refused(
        &client,
        "select * from ts_stat('select to_tsvector(body) from t')",
        "42501",
        "permission denied",
    )
    .await;
}
