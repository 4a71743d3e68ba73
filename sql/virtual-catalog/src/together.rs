//! Buckets and groups of tables as people see them: `citus_tables`, and the clauses of SHOW CREATE TABLE.
//!
//! `pg_catalog` shows nothing else of them, so that pg_dump writes what PostgreSQL can restore.

use super::definition::{Rows, row};
use super::print::{self, column_name};
use catalog::foreign_key::Action;
use catalog::group::{Group, cut_alike};
use catalog::together::{Role, SHARDS_DEFAULT};
use catalog::{ForeignKey, IndexDescriptor, TableDescriptor};
use datum::functions::string_any::quote_literal;
use planner::bind::Style;
use planner::parse::layout::BUCKETS_DEFAULT;
use std::collections::BTreeMap;
use tables::SessionCatalog;

/// A group is known by the lowest id of its tables.
pub struct GroupIds(BTreeMap<Group, u32>);

impl GroupIds {
    pub fn new(catalog: &SessionCatalog, database_id: u32) -> GroupIds {
        let mut ids = BTreeMap::new();
        for (id, table) in catalog.snapshot.tables(database_id) {
            let Some(group) = table.group() else { continue };
            ids.entry(group).and_modify(|lowest: &mut u32| *lowest = id.min(*lowest)).or_insert(id);
        }
        GroupIds(ids)
    }

    pub fn of(&self, table: &TableDescriptor) -> Option<u32> {
        self.0.get(&table.group()?).copied()
    }
}

pub fn citus_tables(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let groups = GroupIds::new(catalog, catalog.database_id);
    for (id, table) in catalog.snapshot.tables(catalog.database_id) {
        let (kind, shards) = match (table.role(), table.primary.buckets) {
            (Some(Role::Distributed), Some(buckets)) => ("distributed", buckets.count),
            (Some(Role::Reference), _) => ("reference", 1),
            _ => continue,
        };
        let column = table.distribution_column().and_then(|id| table.column(id));
        row!(rows, {
            table_name: id, citus_table_type: kind, distribution_column: column.map_or("<none>", |c| c.name.as_str()),
            colocation_id: groups.of(table).unwrap_or(0).cast_signed(), shard_count: i64::from(shards),
            table_owner: catalog.snapshot.role_by_id(table.owner).map(|role| &role.name), access_method: "heap",
        });
    }
}

fn qualified(catalog: &SessionCatalog, table: &TableDescriptor) -> String {
    print::qualified(&catalog.snapshot.schema_name(table.schema_id).unwrap_or_default(), &table.name)
}

/// What SHOW CREATE TABLE says of one table's keys.
pub struct Clauses<'a> {
    catalog: &'a SessionCatalog,
    table: &'a TableDescriptor,
    /// The table that it is interleaved in, while the two are still cut alike.
    parent: Option<std::sync::Arc<TableDescriptor>>,
}

impl<'a> Clauses<'a> {
    pub fn new(catalog: &'a SessionCatalog, table: &'a TableDescriptor) -> Clauses<'a> {
        let parent_id = table.primary.together.map(|together| together.parent_id).filter(|id| *id != 0);
        let parent = parent_id.and_then(|id| catalog.snapshot.table(id)).map(|parent| parent.descriptor);
        Clauses { catalog, table, parent: parent.filter(|parent| cut_alike(parent, table).is_some()) }
    }

    /// Whether it takes its buckets or its shard key from a parent.
    pub fn is_interleaved(&self) -> bool {
        self.parent.is_some()
    }

    /// The list of a key's columns with what says its hash, and the clause that must follow the whole definition.
    fn key(&self, index: &IndexDescriptor) -> (String, String) {
        let columns = print::key_columns(self.catalog, self.table, index, Style::Plain);
        let is_implied = self.parent.is_some() || self.table.role() == Some(Role::Distributed);
        let Some(buckets) = index.buckets.filter(|_| index.id != self.table.primary.id || !is_implied) else {
            return (format!("({})", columns.join(", ")), String::new());
        };

        let (hashed, others) = columns.split_at(columns.len().min(buckets.columns as usize));
        if others.is_empty() && buckets.ranges > 1 && !index.over_row_ids {
            let list = format!("({}) USING HASH WITH (bucket_count = {})", hashed.join(", "), buckets.count);
            return (list, String::new());
        }
        let first = if let [only] = hashed {
            format!("{only} HASH")
        } else {
            format!("({}) HASH", hashed.join(", "))
        };
        let is_split = buckets.ranges > 1 || buckets.count != BUCKETS_DEFAULT;
        let split = if is_split { format!(" SPLIT INTO {} TABLETS", buckets.count) } else { String::new() };
        (format!("({})", [&[first], others].concat().join(", ")), split)
    }

    /// Puts buckets and directions into the definition of an index or a constraint as PostgreSQL prints it.
    pub fn definition(&self, index: &IndexDescriptor, plain: &str) -> String {
        let (list, split) = self.key(index);
        if index.constraint {
            let names: Vec<String> =
                index.columns.iter().map(|key| column_name(self.table, key.column_id)).collect();
            return plain.replacen(&format!("({})", names.join(", ")), &list, 1);
        }
        if index.buckets.is_none() {
            return plain.to_owned();
        }
        let old = format!(
            " USING btree ({})",
            print::key_columns(self.catalog, self.table, index, Style::Plain).join(", ")
        );
        let hashed = plain.replacen(&old, &format!(" USING btree {list}"), 1);
        match hashed.rfind(" WHERE ").filter(|_| index.predicate.is_some()) {
            Some(at) => format!("{}{split}{}", &hashed[..at], &hashed[at..]),
            None => hashed + &split,
        }
    }

    /// The foreign key that INTERLEAVE IN PARENT stands for.
    pub fn implied_key(&self) -> Option<&'a ForeignKey> {
        let together = self.table.primary.together.filter(|_| self.parent.is_some())?;
        self.table.foreign_key(together.foreign_key_oid)
    }

    /// SPLIT INTO or INTERLEAVE, with a space in front.
    pub fn of_table(&self, catalog: &SessionCatalog) -> String {
        let Some(parent) = &self.parent else { return self.key(&self.table.primary).1 };
        let names = |table: &TableDescriptor| -> Vec<String> {
            let keys = table.primary.columns.iter().take(parent.primary.columns.len());
            keys.map(|key| column_name(table, key.column_id)).collect()
        };
        let mut target = qualified(catalog, parent);
        if names(self.table) != names(parent) {
            target += &format!(" ({})", names(self.table).join(", "));
        }

        match self.implied_key().map(ForeignKey::on_delete) {
            None => format!(" INTERLEAVE IN {target}"),
            Some(Action::Cascade) => format!(" INTERLEAVE IN PARENT {target} ON DELETE CASCADE"),
            Some(_) => format!(" INTERLEAVE IN PARENT {target}"),
        }
    }

    /// The call that distributes the table, which `name` names.
    pub fn citus_call(&self, catalog: &SessionCatalog, name: &str) -> Option<String> {
        let (table, name) = (self.table, quote_literal(name));
        if table.role() == Some(Role::Reference) {
            return Some(format!("SELECT create_reference_table({name})"));
        }
        let column = quote_literal(&table.column(table.distribution_column()?)?.name);
        let (buckets, together) = table.primary.buckets.zip(table.primary.together)?;

        let first =
            GroupIds::new(catalog, table.database_id).of(table).and_then(|id| catalog.snapshot.table(id));
        let first = first.map(|first| qualified(catalog, &first.descriptor));
        let is_counted = buckets.ranges > 1 || buckets.count != SHARDS_DEFAULT;
        let count = if is_counted { format!(", shard_count => {}", buckets.count) } else { String::new() };
        let options = match first.filter(|first| *first != qualified(catalog, table)) {
            _ if together.group == table.owner => count,
            Some(first) => format!(", colocate_with => {}", quote_literal(&first)),
            None => format!(", colocate_with => 'none'{count}"),
        };
        Some(format!("SELECT create_distributed_table({name}, {column}{options})"))
    }
}
