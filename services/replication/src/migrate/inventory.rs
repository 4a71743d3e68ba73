//! Lists the tables, sequences and materialized views of a database. The same queries run on both servers.

use super::error::{READ_ONLY_ADVICE, Result, refuse_any};
use super::server::Server;
use crate::client::{Row, identifier};
use std::collections::BTreeMap;
use std::fmt;

/// The application's relations, as `c` and `n`. A query may append conditions.
pub(super) const RELATIONS: &str = "pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE n.nspname !~ '^(pg_.*|information_schema|meridian_catalog|meridian_migrate|meridian_compat)$'
    AND c.oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e')";

/// A condition on `pg_class c`: the replica identity has a generated column, which the stream omits. PostgreSQL 18 then refuses updates
/// of the published table, also under REPLICA IDENTITY FULL. Older releases send a partial key, which matches other rows too.
pub(super) const GENERATED_IDENTITY: &str = "c.relkind = 'r' AND c.oid IN (
    SELECT attrelid FROM pg_attribute JOIN pg_class t ON t.oid = attrelid LEFT JOIN pg_index ON indrelid = attrelid
        AND (indisreplident OR t.relreplident = 'd' AND indisprimary AND indimmediate)
    WHERE attgenerated <> '' AND NOT attisdropped
        AND coalesce(attnum = ANY (indkey), current_setting('server_version_num')::int >= 180000))";
pub(super) const GENERATED_IDENTITY_PROBLEM: &str =
    "the replica identity of these tables would include a generated column, which is not replicated";

/// A condition on `pg_class c`: a trigger fires for the rows that a subscription applies.
pub(super) const REPLICA_TRIGGERS: &str =
    "c.oid IN (SELECT tgrelid FROM pg_trigger WHERE tgenabled IN ('A', 'R'))";

/// The name of a relation. It displays without quotes, as `--skip-table` takes it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name {
    schema: String,
    relation: String,
}

impl Name {
    /// Reads a row's first two columns.
    pub fn of(row: &Row) -> Result<Name> {
        Ok(Name { schema: row.text(0)?.to_owned(), relation: row.text(1)?.to_owned() })
    }

    pub fn sql(&self) -> String {
        format!("{}.{}", identifier(&self.schema), identifier(&self.relation))
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.schema, self.relation)
    }
}

/// Lists the relations that meet a condition on `pg_class c`.
pub(super) async fn names(server: &mut Server, condition: &str) -> Result<Vec<Name>> {
    let sql = format!("SELECT n.nspname, c.relname FROM {RELATIONS} AND {condition} ORDER BY 1, 2");
    server.run(&sql).await?.iter().map(Name::of).collect()
}

/// A table that stores rows. A partitioned table is moved as its partitions.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Table {
    /// Tells a table from a later one of the same name.
    oid: u32,
    pub is_unlogged: bool,
    pub has_replica_identity: bool,
    /// The topmost partitioned table that contains this one.
    root: Option<String>,
    /// The type of each column, by its name. It says if the column is generated, since the stream has no values for such a one.
    pub columns: BTreeMap<String, String>,
    pub primary_key: Vec<String>,
}

/// The relations whose contents a migration moves.
#[derive(PartialEq, Eq)]
pub(super) struct Inventory {
    pub tables: BTreeMap<Name, Table>,
    pub sequences: Vec<Name>,
    pub skipped: Vec<String>,
}

impl Inventory {
    pub async fn read(server: &mut Server, skipped: &[String]) -> Result<Inventory> {
        let sql = format!(
            "SELECT t.*, a.attname, format_type(a.atttypid, a.atttypmod) || CASE a.attgenerated WHEN '' THEN '' ELSE ' generated' END,
                a.attnum = ANY (k.conkey)
            FROM (SELECT n.nspname, c.relname, c.oid, c.relpersistence = 'u' AS is_unlogged, CASE c.relreplident
                    WHEN 'd' THEN c.oid IN (SELECT indrelid FROM pg_index WHERE indisprimary AND indimmediate)
                    WHEN 'i' THEN c.oid IN (SELECT indrelid FROM pg_index WHERE indisreplident)
                    ELSE c.relreplident = 'f' END AS has_identity,
                    CASE WHEN c.relispartition THEN pg_partition_root(c.oid)::text END AS root
                FROM {RELATIONS} AND c.relkind = 'r') t
            LEFT JOIN pg_attribute a ON a.attrelid = t.oid AND a.attnum > 0 AND NOT a.attisdropped
            LEFT JOIN pg_constraint k ON k.conrelid = t.oid AND k.contype = 'p' ORDER BY a.attnum"
        );
        let mut tables = BTreeMap::<Name, Table>::new();
        for row in server.run(&sql).await? {
            let table = tables.entry(Name::of(&row)?).or_default();
            table.oid = row.parse(2)?;
            table.is_unlogged = row.is_true(3);
            table.has_replica_identity = row.is_true(4);
            // Which names need quotes depends on the server's version.
            table.root = row.get(5).map(|name| name.replace('"', ""));
            if let Some(column) = row.get(6) {
                table.columns.insert(column.to_owned(), row.text(7)?.to_owned());
                table.primary_key.extend(row.is_true(8).then(|| column.to_owned()));
            }
        }

        let mut sequences = names(server, "c.relkind = 'S'").await?;
        tables.retain(|name, _| !skipped.contains(&name.to_string()));
        sequences.retain(|name| !skipped.contains(&name.to_string()));
        Ok(Inventory { tables, sequences, skipped: skipped.to_vec() })
    }

    /// Names the tables that meet a condition.
    pub fn select(&self, condition: impl Fn(&Table) -> bool) -> Vec<String> {
        self.tables.iter().filter(|(_, table)| condition(table)).map(|(name, _)| name.to_string()).collect()
    }

    /// Fails unless the other server has all these relations and columns. Types count, because a narrower one would round values silently.
    ///
    /// Dropping a table or detaching a partition removes rows without any change in the stream, so the other server must have done it too.
    pub async fn require_at(&self, server: &mut Server) -> Result<()> {
        let other = Inventory::read(server, &self.skipped).await?;
        let (mut missing, mut moved) = (Vec::new(), Vec::new());
        for (name, table) in &self.tables {
            let Some(copy) = other.tables.get(name) else {
                missing.push(format!("table {name}"));
                continue;
            };
            let columns =
                table.columns.iter().filter(|(column, kind)| copy.columns.get(*column) != Some(*kind));
            missing.extend(columns.map(|(column, kind)| format!("column {name}.{column} {kind}")));
            moved.extend((table.root != copy.root).then(|| name.to_string()));
        }
        let sequences = self.sequences.iter().filter(|name| !other.sequences.contains(name));
        missing.extend(sequences.map(|name| format!("sequence {name}")));

        let advice = format!("Schema changes are not replicated. {READ_ONLY_ADVICE}");
        let remedy = format!("{advice}. Make the same change there, with the same values in old rows");
        refuse_any(&missing, &format!("the {} lacks", server.name()), &remedy)?;

        let remedy = &format!("{advice}. Make the same change on both servers");
        refuse_any(&moved, "these partitions are attached differently on the two servers", remedy)?;
        let surplus: Vec<&Name> =
            other.tables.keys().filter(|name| !self.tables.contains_key(*name)).collect();
        let problem = format!("only the {} has these tables, and they have rows", server.name());
        refuse_any(&with_rows(server, &surplus).await?, &problem, remedy)
    }
}

/// Names those of the tables that are not empty.
pub(super) async fn with_rows(server: &mut Server, tables: &[&Name]) -> Result<Vec<String>> {
    let mut filled = Vec::new();
    for name in tables {
        if server.is_true(&format!("SELECT true FROM ONLY {} LIMIT 1", name.sql())).await? {
            filled.push(name.to_string());
        }
    }
    Ok(filled)
}

/// Refreshes the materialized views that are populated in the original.
pub(super) async fn refresh_views(original: &mut Server, copy: &mut Server) -> Result<()> {
    let present = names(copy, "c.relkind = 'm'").await?;
    if present.is_empty() {
        return Ok(());
    }
    let mut views = populated_views(original).await?;
    views.retain(|name| present.contains(name));
    refresh(copy, &views).await
}

/// Lists the materialized views that have been refreshed, each after those that it reads.
pub(super) async fn populated_views(server: &mut Server) -> Result<Vec<Name>> {
    let sql = format!(
        "WITH RECURSIVE reads AS (
            SELECT DISTINCT r.ev_class AS reader, d.refobjid AS input FROM pg_rewrite r JOIN pg_depend d ON d.objid = r.oid
            WHERE d.classid = 'pg_rewrite'::regclass AND d.refclassid = 'pg_class'::regclass
        ), inputs AS (
            SELECT n.nspname, c.relname, c.oid AS input FROM {RELATIONS} AND c.relkind = 'm' AND c.relispopulated
            UNION SELECT i.nspname, i.relname, r.input FROM inputs i JOIN reads r ON r.reader = i.input
        ) SELECT nspname, relname FROM inputs GROUP BY 1, 2 ORDER BY count(*), 1, 2"
    );
    server.run(&sql).await?.iter().map(Name::of).collect()
}

pub(super) async fn refresh(server: &mut Server, views: &[Name]) -> Result<()> {
    for name in views {
        // The view's functions may rely on the usual search path.
        let refresh = format!("REFRESH MATERIALIZED VIEW {}", name.sql());
        server.say(&refresh);
        server.run(&format!("RESET search_path; {refresh}; SET search_path = ''")).await?;
    }
    Ok(())
}
