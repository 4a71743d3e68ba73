//! Describes a local table, and maps the source's columns to its own by name.

use super::target::Target;
use crate::client::{Row, identifier};
use crate::pgoutput::{Identity, Relation};
use crate::subscription::state::{SourceColumn, SourceTable};
use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use tables::error::{SqlError, SqlResult, SqlState};

/// Lower OIDs name the same object on every server.
pub const FIRST_LOCAL_OID: u32 = 10_000;

pub const REFRESH: &str = "ALTER SUBSCRIPTION ... REFRESH PUBLICATION";
pub const ENABLE: &str = "ALTER SUBSCRIPTION ... ENABLE";

const TABLE: &str = "
    SELECT n.nspname, c.relname, EXISTS (
        SELECT FROM pg_trigger g WHERE g.tgenabled IN ('R', 'A')
        AND (g.tgrelid = $1::oid OR g.tgrelid IN (SELECT relid::oid FROM pg_partition_tree($1::oid)))), c.relkind = 'p'
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = $1::oid AND c.relkind IN ('r', 'p')";

const COLUMNS: &str = "
    SELECT a.attname, a.atttypid, a.atttypmod, format_type(a.atttypid, a.atttypmod),
        format_type(a.atttypid, -1), a.attgenerated <> '', a.attnotnull,
        EXISTS (SELECT FROM pg_constraint k WHERE k.conrelid = $1::oid AND k.contype = 'p' AND NOT k.condeferrable AND a.attnum = ANY (k.conkey))
    FROM pg_attribute a WHERE a.attrelid = $1::oid AND a.attnum > 0 AND NOT a.attisdropped
    ORDER BY a.attnum";

/// The partitions that store rows, with a row for each column of their primary keys.
const PARTITION_KEYS: &str = "
    SELECT t.relid::regclass::text, a.attname, k.condeferrable FROM pg_partition_tree($1::oid) t
    LEFT JOIN pg_constraint k ON k.conrelid = t.relid AND k.contype = 'p'
    LEFT JOIN pg_attribute a ON a.attrelid = k.conrelid AND a.attnum = ANY (k.conkey) WHERE t.isleaf";

/// The columns that choose a row's partition, and NULL for each expression.
const ROUTING_COLUMNS: &str = "
    SELECT a.attname FROM pg_partition_tree($1::oid) t JOIN pg_partitioned_table p ON p.partrelid = t.relid
    CROSS JOIN unnest(p.partattrs::int2[]) n LEFT JOIN pg_attribute a ON a.attrelid = p.partrelid AND a.attnum = n";

/// The type below a domain, or the array of the type below an array's domain. Other types give no row.
const BASE_TYPE: &str = "
    SELECT typbasetype, format_type(typbasetype, -1) FROM pg_type WHERE oid = $1::oid AND typtype = 'd'
    UNION ALL SELECT b.typarray, format_type(b.typarray, -1)
    FROM pg_type t JOIN pg_type e ON e.oid = t.typelem JOIN pg_type b ON b.oid = e.typbasetype
    WHERE t.oid = $1::oid AND t.typtype <> 'd' AND b.typarray <> 0";

#[derive(Clone, Debug, Default)]
pub struct Column {
    pub name: String,
    pub type_oid: u32,
    pub typmod: i32,
    pub declared_type: String,
    /// The type without its length and its domains. A cast to `varchar(5)` would truncate a value, whereas the assignment rejects it.
    pub base_type: String,
    pub is_generated: bool,
    pub is_required: bool,
    /// Part of a primary key that is not deferrable, or of the key that those of the partitions amount to.
    pub is_primary: bool,
}

impl Column {
    fn has_type_of(&self, source: &SourceColumn) -> bool {
        self.type_oid.min(FIRST_LOCAL_OID) == source.type_oid.min(FIRST_LOCAL_OID)
            && self.typmod == source.typmod
    }
}

#[derive(Clone, Debug, Default)]
pub struct Table {
    pub id: u32,
    pub schema: String,
    pub name: String,
    pub columns: Vec<Column>,
    /// The table or one of its partitions has a trigger that fires for replicated rows.
    pub has_triggers: bool,
    pub is_partitioned: bool,
    /// Set if partitions have keys that the table lacks, so that it has no `ctid`. Names the partitions that can have equal rows.
    pub keyless_partitions: Option<Vec<String>>,
}

impl Table {
    pub async fn named(target: &mut Target, schema: &str, name: &str) -> SqlResult<Option<Table>> {
        let rows = target.query("SELECT to_regclass($1)::oid", &[&qualified(schema, name)]).await?;
        let Some(row) = rows.first().filter(|row| row.get(0).is_some()) else { return Ok(None) };
        Table::with_id(target, field(row, 0)?).await
    }

    pub async fn with_id(target: &mut Target, id: u32) -> SqlResult<Option<Table>> {
        let oid = id.to_string();
        let Some(table) = target.query(TABLE, &[&oid]).await?.pop() else { return Ok(None) };

        let mut columns = Vec::new();
        for row in &target.query(COLUMNS, &[&oid]).await? {
            let mut base: (u32, String) = (field(row, 1)?, field(row, 4)?);
            while base.0 >= FIRST_LOCAL_OID {
                let type_oid = base.0.to_string();
                let Some(below) = target.query(BASE_TYPE, &[&type_oid]).await?.pop() else { break };
                base = (field(&below, 0)?, field(&below, 1)?);
            }
            columns.push(Column {
                name: field(row, 0)?,
                type_oid: field(row, 1)?,
                typmod: field(row, 2)?,
                declared_type: field(row, 3)?,
                base_type: base.1,
                is_generated: row.is_true(5),
                is_required: row.is_true(6),
                is_primary: row.is_true(7),
            });
        }
        let mut table = Table {
            id,
            schema: field(&table, 0)?,
            is_partitioned: table.is_true(3),
            name: field(&table, 1)?,
            columns,
            has_triggers: table.is_true(2),
            keyless_partitions: None,
        };
        if table.is_partitioned && !table.columns.iter().any(|column| column.is_primary) {
            table.read_partition_keys(target).await?;
        }
        Ok(Some(table))
    }

    /// If all partitions have the same key, it identifies a row of the table together with the columns that choose the partition.
    async fn read_partition_keys(&mut self, target: &mut Target) -> SqlResult<()> {
        let oid = self.id.to_string();
        let rows = target.query(PARTITION_KEYS, &[&oid]).await?;
        if rows.iter().all(|row| row.get(1).is_none()) {
            return Ok(());
        }
        let mut keys = BTreeMap::<String, BTreeSet<&str>>::new();
        for row in &rows {
            keys.entry(field(row, 0)?).or_default().extend(row.get(1).filter(|_| !row.is_true(2)));
        }
        let keyless = keys.iter().filter(|(_, key)| key.is_empty()).map(|(name, _)| name.clone());
        self.keyless_partitions = Some(keyless.collect());

        let is_shared = |key: &&BTreeSet<&str>| !key.is_empty() && keys.values().all(|other| other == *key);
        let Some(key) = keys.values().next().filter(is_shared) else { return Ok(()) };
        let routing = target.query(ROUTING_COLUMNS, &[&oid]).await?;
        let is_comparable =
            |name: &str| key.contains(name) || self.column(name).is_some_and(|column| column.is_required);
        if routing.iter().all(|row| row.get(0).is_some_and(is_comparable)) {
            for column in &mut self.columns {
                let name = column.name.as_str();
                column.is_primary = key.contains(name) || routing.iter().any(|row| row.get(0) == Some(name));
            }
        }
        Ok(())
    }

    /// The ids of the table, its partitions and its parents, which all share rows with it.
    pub async fn relatives(&self, target: &mut Target) -> SqlResult<Vec<u32>> {
        let sql = "SELECT $1::oid UNION SELECT relid::oid FROM pg_partition_tree($1::oid)
            UNION SELECT relid::oid FROM pg_partition_ancestors($1::oid)";
        target.query(sql, &[&self.id.to_string()]).await?.iter().map(|row| field(row, 0)).collect()
    }

    pub fn qualified(&self) -> String {
        qualified(&self.schema, &self.name)
    }

    /// Names the table without its children, which are replicated as tables of their own. Partitions hold its own rows.
    pub fn own_rows(&self) -> String {
        format!("{}{}", if self.is_partitioned { "" } else { "ONLY " }, self.qualified())
    }

    fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// The local column for each of the source's.
    ///
    /// # Errors
    /// 55000: one is missing or generated.
    pub fn columns_for(&self, source: &SourceTable) -> SqlResult<Vec<Column>> {
        let find = |SourceColumn { name, .. }: &SourceColumn| match self.column(name) {
            Some(column) if !column.is_generated => Ok(column.clone()),
            Some(_) => Err(mismatch(
                format!("the source publishes column \"{name}\", which is generated here"),
                format!("Run ALTER TABLE ... ALTER COLUMN ... DROP EXPRESSION here, and then {ENABLE}."),
            )),
            None => Err(mismatch(
                format!("the source publishes column \"{name}\", which does not exist here"),
                format!("Add or rename the column here, and then run {ENABLE}."),
            )),
        };
        source.columns.iter().map(find).collect()
    }

    /// Checks that this table has followed the source's change from `old` to `new`. Otherwise the two would silently diverge.
    ///
    /// # Errors
    /// 55000.
    pub fn check_follows(&self, old: &SourceTable, new: &SourceTable) -> SqlResult<()> {
        if old.oid != new.oid {
            let hint = format!(
                "Give this table the rows with which the source's has started, and then run {REFRESH}."
            );
            return Err(mismatch("the source has replaced the table by another of the same name", hint));
        }

        let hint =
            format!("Make the same change here and run {ENABLE}, or accept the difference with {REFRESH}.");
        for before in &old.columns {
            let Some(local) = self.column(&before.name) else { continue };
            let change = match new.columns.iter().find(|after| after.name == before.name) {
                None => "no longer publishes",
                Some(after) if after != before && !local.has_type_of(after) => "has changed the type of",
                Some(_) => continue,
            };
            return Err(mismatch(format!("the source {change} column \"{}\"", before.name), hint));
        }

        // Columns never change places. If their names do, a name now stands for another column, which has other values.
        let is_kept = |name: &str| {
            [old, new].iter().all(|table| table.columns.iter().any(|column| column.name == name))
        };
        let local = self.columns.iter().map(|column| column.name.as_str()).filter(|name| is_kept(name));
        let [before, after] = [old, new].map(|table| {
            let names = table.columns.iter().map(|column| column.name.as_str());
            names.filter(|name| is_kept(name)).collect::<Vec<_>>()
        });
        if before != after && after != local.collect::<Vec<_>>() {
            return Err(mismatch("the source has given the name of one column to another", hint));
        }
        Ok(())
    }
}

/// How an UPDATE or a DELETE finds its row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// By the source's replica identity, which is unique there at all times.
    SourceKey,
    /// By the local primary key, under REPLICA IDENTITY FULL. The source may have several rows with one key.
    LocalKey,
    /// By all columns. Only one of several equal rows changes.
    WholeRow,
}

/// How freely a table's changes may be rearranged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Only the net change of each key matters.
    Folded,
    /// They keep their order among themselves.
    WithinTable,
    /// Triggers see each change after all earlier ones, also those of other tables.
    Strict,
}

/// Says how to apply the tuples of one Relation message.
#[derive(Debug)]
pub struct Mapping {
    pub table_id: u32,
    /// Qualified and quoted.
    pub name: String,
    /// See `Table::own_rows`.
    pub own_rows: String,
    /// In the order of the tuples.
    pub columns: Vec<Column>,
    /// The positions of the columns that `lookup` compares.
    pub key: Vec<usize>,
    pub lookup: Lookup,
    pub order: Order,
    /// The columns that the source lacks, whose values a deletion and an insertion would reset.
    pub own_columns: Vec<String>,
    /// See `Table::keyless_partitions`.
    pub keyless_partitions: Option<Vec<String>>,
}

impl Mapping {
    /// `order` applies unless the table needs a stricter one.
    pub fn new(table: &Table, relation: &Relation, order: Order) -> SqlResult<Mapping> {
        let columns = table.columns_for(&definition(relation))?;
        let identity: Vec<usize> = (0..columns.len()).filter(|at| relation.columns[*at].is_key).collect();
        let primary: Vec<usize> = (0..columns.len()).filter(|at| columns[*at].is_primary).collect();
        let has_primary = !primary.is_empty()
            && primary.len() == table.columns.iter().filter(|column| column.is_primary).count();
        let (lookup, key) = match relation.identity {
            Identity::Default | Identity::Index if !identity.is_empty() => (Lookup::SourceKey, identity),
            _ if has_primary => (Lookup::LocalKey, primary),
            _ => (Lookup::WholeRow, (0..columns.len()).collect()),
        };

        // PostgreSQL before 18 omits the generated columns of a key. The others need not be unique, which only a statement can notice.
        let may_be_in_key = |column: &Column| column.is_primary || relation.identity == Identity::Index;
        let may_lack_key = table.columns.iter().any(|column| column.is_generated && may_be_in_key(column));
        let order = match lookup {
            _ if table.has_triggers => Order::Strict,
            Lookup::WholeRow => Order::WithinTable,
            Lookup::SourceKey if may_lack_key => Order::WithinTable,
            Lookup::SourceKey | Lookup::LocalKey => order,
        };
        let is_own =
            |column: &&Column| !column.is_generated && columns.iter().all(|sent| sent.name != column.name);
        let own_columns = table.columns.iter().filter(is_own).map(|column| column.name.clone()).collect();
        Ok(Mapping {
            table_id: table.id,
            name: table.qualified(),
            own_rows: table.own_rows(),
            columns,
            key,
            lookup,
            order,
            own_columns,
            keyless_partitions: table.keyless_partitions.clone(),
        })
    }
}

pub fn definition(relation: &Relation) -> SourceTable {
    let columns = relation.columns.iter().map(|column| SourceColumn {
        name: column.name.clone(),
        type_oid: column.type_oid,
        typmod: column.typmod,
    });
    SourceTable { oid: relation.id, columns: columns.collect() }
}

pub fn qualified(schema: &str, name: &str) -> String {
    format!("{}.{}", identifier(schema), identifier(name))
}

/// A difference between the two sides that only the user can resolve.
pub fn mismatch(text: impl Into<String>, remedy: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(remedy)
}

/// Parses a value of a catalog query or a replication command.
pub fn field<T: FromStr>(row: &Row, column: usize) -> SqlResult<T> {
    row.parse(column).map_err(|error| SqlError::protocol(error.to_string()))
}
