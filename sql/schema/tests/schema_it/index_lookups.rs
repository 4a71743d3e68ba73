//! A read through a secondary index takes one request, whatever form the index and the primary key have.

use crate::world::{ONE_REGION, in_peace};

const COLUMNS: &str = "id int, name text, price numeric, mood mood, a int, b text, note text";
const ROWS: &str = "(1, 'x', 1.50, 'sad', 7, 'Q', 'one'), (2, 'y', 2, 'glad', 7, NULL, 'two'), (3, 'z', 3, 'sad', 8, 'R', 'three')";

/// The constraints of a table, the columns of a further index, a condition, and the notes of the rows that meet it.
const CASES: [(&str, &str, &str, &str); 9] = [
    ("UNIQUE (b)", "", "b IN ('Q', 'R', 'S')", "one three"),
    ("PRIMARY KEY (name, id), UNIQUE (a, b)", "", "a = 7", "one two"),
    ("PRIMARY KEY (name, id), UNIQUE (b, id)", "", "b = 'Q'", "one"),
    ("PRIMARY KEY (id, a), UNIQUE (a, b) DEFERRABLE", "", "a = 7", "one two"),
    ("PRIMARY KEY (price, mood)", "(a DESC NULLS LAST, mood DESC)", "a = 7", "one two"),
    ("PRIMARY KEY (id) USING HASH WITH (bucket_count = 4)", "(a) INCLUDE (b)", "a = 7", "one two"),
    ("PRIMARY KEY (id)", "(a) USING HASH WITH (bucket_count = 4)", "a = 7", "one two"),
    ("PRIMARY KEY (name)", "(lower(b))", "lower(b) = 'r'", "three"),
    ("PRIMARY KEY (id)", "(a)", "a = 7 ORDER BY id DESC LIMIT 1", "two"),
];

#[test]
fn entries_of_every_form_bring_their_rows() {
    in_peace(ONE_REGION, async |world| {
        let client = world.connect(0, "client").await;
        client.lines("CREATE TYPE mood AS ENUM ('sad', 'glad')").await;
        for (n, (constraints, index, condition, notes)) in CASES.into_iter().enumerate() {
            let index =
                if index.is_empty() { String::new() } else { format!("CREATE INDEX ON t{n} {index};") };
            client
                .lines(&format!("BEGIN; CREATE TABLE t{n} ({COLUMNS}, {constraints}); {index} COMMIT"))
                .await;
            client.lines(&format!("INSERT INTO t{n} VALUES {ROWS}")).await;

            let query = format!("SELECT note FROM t{n} WHERE {condition}");
            let mut found = client.lines(&query).await;
            found.sort();
            assert_eq!(found.join(" "), notes, "{query}");
            let plan = client.lines(&format!("EXPLAIN ANALYZE {query}")).await.join("\n");
            assert!(plan.contains(" entr") && plan.contains("(1 request"), "{query}\n{plan}");
        }
    });
}
