//! The columnar copies of tables, by SQL. As with localities, what somebody changes there is put back.
//!
//! Nothing waits for a copy to be built: queries read rows meanwhile, and `meridian_catalog.columnar_replicas` says how far it is.

use crate::error::Problem;
use crate::gate::{Measure, Move};
use crate::places::{Places, Refusals, attempt};
use crate::sql::{Server, SqlProblem, explain, passes, quoted};
use crds::{DatabaseSpec, LogicalDatabase};
use std::collections::BTreeMap;
use tokio_postgres::Client;

const REFUSED: &str = "ColumnarRefused";
const COPIES: &str = "select t.schema_name, t.table_name, coalesce(c.replicas, 0)
    from meridian_catalog.tables t left join meridian_catalog.columnar_replicas c
        on (c.database_name, c.schema_name, c.table_name) = (t.database, t.schema_name, t.table_name)
    where t.database = $1";

/// The number of copies of each table of a database, by schema and name.
type Found = BTreeMap<(String, String), i32>;

/// Gives tables their copies.
///
/// # Errors
/// `Busy`: to be tried again soon.
pub async fn copy_tables(
    server: &Server<'_>,
    admin: &Client,
    spec: &DatabaseSpec,
    refusals: &mut Refusals,
    places: &mut Places,
) -> Result<(), SqlProblem> {
    let not_now = |e: tokio_postgres::Error| SqlProblem::Busy(explain(&e));
    for database in &spec.databases {
        let is_said = database.tables.iter().flatten().any(|table| table.columnar_replicas.is_some());
        if !is_said || places.waiting.contains(&database.name) {
            continue;
        }

        let found: Found = match admin.query(COPIES, &[&database.name]).await {
            Ok(rows) => rows.iter().map(|row| ((row.get(0), row.get(1)), row.get(2))).collect(),
            Err(e) if passes(&e) => return Err(not_now(e)),
            Err(e) => {
                let message = format!("columnarReplicas needs release 0.9 or later: {}", explain(&e));
                places.problems.push(Problem { reason: REFUSED, message });
                return Ok(());
            }
        };

        for Change { table, relation, sql, adds_copies } in changes(database, &found) {
            let client = server.connect_as_operator(&database.name).await.map_err(not_now)?;
            let measure = if adds_copies { Measure::Copies(&relation) } else { Measure::Nothing };
            let step = Move { database: &database.name, table: Some(&table), sql: &sql, measure };
            if !places.gate.admits(&client, step).await? {
                continue;
            }
            if let Some(why) = attempt(&client, &database.name, &sql, refusals).await? {
                let message = format!("{sql} in database {}: {why}", database.name);
                places.problems.push(Problem { reason: REFUSED, message });
            }
        }
    }
    Ok(())
}

struct Change {
    /// The table's name in the manifest, and in SQL.
    table: String,
    relation: String,
    sql: String,
    adds_copies: bool,
}

/// The statements for the tables that exist and differ. `places` tells of those that are missing.
fn changes(database: &LogicalDatabase, found: &Found) -> Vec<Change> {
    let changes = database.tables.iter().flatten().filter_map(|table| {
        let (schema, name) = table.name.split_once('.').unwrap_or(("public", &table.name));
        let (wanted, there) = (table.columnar_replicas?, *found.get(&(schema.to_owned(), name.to_owned()))?);
        let relation = format!("{}.{}", quoted(schema), quoted(name));
        let sql = format!("ALTER TABLE {relation} SET COLUMNAR REPLICA {wanted}");
        (wanted != there).then(|| Change {
            table: table.name.clone(),
            relation,
            sql,
            adds_copies: wanted > there,
        })
    });
    changes.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_tables_that_exist_and_differ_are_changed() {
        let tables = json!([
            { "name": "right", "columnarReplicas": 1 },
            { "name": "sales.more", "columnarReplicas": 2 },
            { "name": "none", "columnarReplicas": 0 },
            { "name": "unsaid", "locality": "Global" },
            { "name": "missing", "columnarReplicas": 1 },
        ]);
        let database: LogicalDatabase =
            serde_json::from_value(json!({ "name": "app", "owner": "app", "tables": tables })).unwrap();
        let found = [("public", "right"), ("sales", "more"), ("public", "none"), ("public", "unsaid")];
        let found = found.map(|(schema, name)| ((schema.to_owned(), name.to_owned()), 1));

        let expected = [
            r#"ALTER TABLE "sales"."more" SET COLUMNAR REPLICA 2"#,
            r#"ALTER TABLE "public"."none" SET COLUMNAR REPLICA 0"#,
        ];
        let changes = changes(&database, &Found::from(found));
        assert_eq!(changes.iter().map(|change| change.sql.as_str()).collect::<Vec<_>>(), expected);
        assert!(changes[0].adds_copies && !changes[1].adds_copies);
    }
}
