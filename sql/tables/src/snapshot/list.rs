//! Lists of objects, in the order of their ids. Each costs what it returns, and is complete unless a lack was noted.

use super::CatalogSnapshot;
use super::entry::{Entry, Object};
use super::index::Key;
use super::lack::Lack;
use super::mention::{Mention, Subject};
use crate::policy::PolicyModule;
use catalog::{
    DatabaseDescriptor, EnumDescriptor, Feature, ForeignKey, RoleDescriptor, SchemaDescriptor,
    TableDescriptor, rights,
};
use datum::EnumTypes;
use planner::TableRef;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The ids and descriptors of the entries of one kind.
macro_rules! of_kind {
    ($kind:ident, $entries:expr) => {
        $entries.filter_map(|entry| match &entry.object {
            Object::$kind(descriptor) => Some((entry.id, descriptor)),
            _ => None,
        })
    };
}

impl CatalogSnapshot {
    /// Every object of the cluster. It needs all databases.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.databases().for_each(|(id, _)| self.need(Lack::Database(id)));
        self.all_loaded()
    }

    pub fn databases(&self) -> impl Iterator<Item = (u32, &Arc<DatabaseDescriptor>)> {
        of_kind!(Database, self.filed(Key::Databases))
    }

    pub fn roles(&self) -> impl Iterator<Item = (u32, &Arc<RoleDescriptor>)> {
        of_kind!(Role, self.filed(Key::Roles))
    }

    pub fn in_database(&self, database: u32) -> impl Iterator<Item = &Entry> {
        self.need(Lack::Database(database));
        self.filed(Key::InDatabase(database))
    }

    /// The tables, sequences, types and routines of a schema.
    pub fn in_schema(&self, schema: u32) -> impl Iterator<Item = &Entry> {
        self.need_schema(schema);
        self.filed(Key::InSchema(schema))
    }

    fn need_schema(&self, schema: u32) {
        let database = self.entry(schema).and_then(Entry::database_id);
        if database.is_some_and(|database| !self.covers_schema(database, schema)) {
            self.need_database_of(schema);
        }
    }

    fn need_database_of(&self, id: u32) {
        if let Some(database) = self.entry(id).and_then(Entry::database_id).or(self.home) {
            self.need(Lack::Database(database));
        }
    }

    pub fn schemas(&self, database: u32) -> impl Iterator<Item = (u32, &Arc<SchemaDescriptor>)> {
        self.need(Lack::Outline(database));
        of_kind!(Schema, self.filed(Key::SchemasOf(database)))
    }

    /// Those that store rows: tables and materialised views.
    pub fn tables(&self, database: u32) -> impl Iterator<Item = (u32, &Arc<TableDescriptor>)> {
        self.tables_and_views(database).filter(|(_, table)| !table.is_plain_view())
    }
    /// Materialised ones too.
    pub fn views(&self, database: u32) -> impl Iterator<Item = (u32, &Arc<TableDescriptor>)> {
        self.tables_and_views(database).filter(|(_, table)| table.view.is_some())
    }
    pub fn tables_and_views(&self, database: u32) -> impl Iterator<Item = (u32, &Arc<TableDescriptor>)> {
        of_kind!(Table, self.in_database(database))
    }

    /// Of the loaded tables, those that are being rewritten. A reshard, which may rest for days, does not count.
    pub fn rewritten_tables(&self) -> Vec<TableRef> {
        self.index.ids(Key::Rewritten).filter_map(|id| self.table(id)).collect()
    }

    pub fn tables_using_enum(&self, id: u32) -> impl Iterator<Item = (u32, &Arc<TableDescriptor>)> {
        self.need_database_of(id);
        of_kind!(Table, self.filed(Key::UsesEnum(id)))
    }

    /// Whether a table in memory uses a type.
    pub fn is_used_by_loaded(&self, type_id: u32) -> bool {
        self.index.ids(Key::UsesEnum(type_id)).next().is_some()
    }

    pub fn tables_with_constraint(
        &self,
        schema: u32,
        name: &str,
    ) -> impl Iterator<Item = (u32, &Arc<TableDescriptor>)> + use<'_> {
        let database = self.entry(schema).and_then(Entry::database_id);
        match database
            .filter(|database| !self.covers_schema(*database, schema))
            .zip(Subject::constraint(schema, name))
        {
            Some((database, subject)) => self.need_mention(Mention { database, subject }),
            None => self.need_schema(schema),
        }
        of_kind!(Table, self.filed(Key::HasConstraint(schema, name.into())))
    }

    fn need_mention(&self, mention: Mention) {
        let has_rows = self.cluster_version.allows(Feature::MentionRows);
        self.need(if has_rows { Lack::Mention(mention) } else { Lack::Database(mention.database) });
    }

    /// The ids of the objects with a mention.
    pub(super) fn mentioning(&self, database: u32, subject: Subject) -> Vec<u32> {
        let mention = Mention { database, subject };
        self.need_mention(mention.clone());
        self.index.ids(Key::Has(mention)).collect()
    }

    /// The ids of the views that name a sequence, and of the tables whose row-security policies do.
    pub fn queries_naming_sequence(&self, id: u32) -> Vec<u32> {
        let Some((_, sequence)) = self.sequence(id) else { return Vec::new() };
        self.mentioning(sequence.database_id, Subject::InQuery(id))
    }

    /// The tables that own one of these relations, or whose expressions may mean one.
    pub fn tables_naming(&self, ids: &[u32]) -> Vec<(u32, &Arc<TableDescriptor>)> {
        let mut tables = BTreeSet::new();
        // No expression holds an OID before that, and older clusters would load the whole database to learn so.
        let by_oid = ids.iter().filter(|_| self.cluster_version >= catalog::ClusterVersion::V0_9);
        for entry in by_oid.filter_map(|id| self.entry(*id)).filter(|entry| entry.is_relation()) {
            let subject = Subject::InExpression { schema: String::new(), name: entry.id.to_string() };
            tables.extend(
                entry.database_id().map(|database| self.mentioning(database, subject)).unwrap_or_default(),
            );
        }
        for (_, sequence) in ids.iter().filter_map(|id| self.sequence(*id)) {
            tables.extend(self.entry(sequence.owned_by_table).map(|table| table.id));
            for schema in self.schema_name(sequence.schema_id).into_iter().chain([String::new()]) {
                let subject = Subject::InExpression { schema, name: sequence.name.clone() };
                tables.extend(self.mentioning(sequence.database_id, subject));
            }
        }
        of_kind!(Table, tables.into_iter().filter_map(|id| self.loaded(id))).collect()
    }

    /// The sequences that columns of a table own.
    pub fn sequences_of(&self, table: u32) -> Vec<u32> {
        let Some(TableRef { descriptor, .. }) = self.table(table) else { return Vec::new() };
        let (database, subject) = (descriptor.database_id, Subject::OwningTable(table));
        if !self.is_temporary(descriptor.schema_id) {
            // Release 0.1 left them behind when their table moved to another schema.
            return self.mentioning(database, subject);
        }

        self.need_schema(descriptor.schema_id);
        self.index.ids(Key::Has(Mention { database, subject })).collect()
    }

    /// The foreign keys that refer to a table, each with its own table, in the order of their OIDs.
    pub fn references_to(&self, parent_id: u32) -> Vec<(TableRef, ForeignKey)> {
        let Some(parent) = self.table(parent_id) else { return Vec::new() };
        let mut found = Vec::new();
        for child in parent.descriptor.referenced_by.iter().filter_map(|id| self.table(*id)) {
            let keys = child.descriptor.foreign_keys.iter().filter(|key| key.parent_id == parent_id);
            found.extend(keys.map(|key| (child.clone(), key.clone())));
        }
        found.sort_by_key(|(_, key)| key.oid);
        found
    }

    /// Looks up all that a write to these tables may use: the children that its actions reach, and the parents and sequences of each.
    pub fn need_neighbours(&self, tables: impl IntoIterator<Item = u32>) {
        self.reached_by_writes(tables);
    }

    /// As `need_neighbours`. Returns these tables, and the partitions and children that it has reached.
    pub fn reached_by_writes(&self, tables: impl IntoIterator<Item = u32>) -> BTreeSet<u32> {
        let mut todo: Vec<u32> = tables.into_iter().collect();
        let (mut seen, mut parents, mut above) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        while let Some(id) = todo.pop() {
            let Some(TableRef { descriptor, .. }) = self.table(id).filter(|_| seen.insert(id)) else {
                continue;
            };
            for key in descriptor.enforced_foreign_keys().filter(|key| parents.insert(key.parent_id)) {
                self.subtree(key.parent_id);
            }
            for column in &descriptor.columns {
                self.entry(column.owned_sequence);
            }
            for id in descriptor.referenced_above().iter().filter(|id| above.insert(**id)) {
                todo.extend(self.table(*id).iter().flat_map(|table| &table.descriptor.referenced_by));
            }
            // A partition may be published through an ancestor.
            if descriptor.partition_of.is_some() && !self.publications(descriptor.database_id).is_empty() {
                self.lineage(id);
            }
            todo.extend(&descriptor.referenced_by);
            todo.extend(descriptor.members().iter().map(|member| member.table_id));
        }
        seen
    }

    pub fn enum_descriptors(&self, database: u32) -> impl Iterator<Item = (u32, &Arc<EnumDescriptor>)> {
        self.need(Lack::Outline(database));
        of_kind!(Enum, self.filed(Key::EnumsOf(database)))
    }

    /// The enum types that a session in this database knows. A client can name any type by its OID.
    pub fn enums_of(&self, database: u32) -> EnumTypes {
        self.need(Lack::Outline(database));
        self.with_row_types(self.enums.get(&database).map(|enums| enums.types.clone()).unwrap_or_default())
    }

    /// The enum types of the database in which the snapshot's user works; without one, all that are loaded.
    pub fn enums(&self) -> EnumTypes {
        if let Some(home) = self.home {
            return self.enums_of(home);
        }

        let mut all = EnumTypes::default();
        for (id, ty) in self.enums.keys().flat_map(|database| self.enum_descriptors(*database)) {
            all.define(datum::TypeId(id), ty.catalog_type(id));
        }
        self.with_row_types(all)
    }

    /// Adds the row types of the loaded tables.
    fn with_row_types(&self, types: EnumTypes) -> EnumTypes {
        let (entries, home) = (self.by_id.clone(), self.home);
        types.with_tables(Arc::new(move |id| match &entries.get(&id)?.object {
            Object::Table(table) if home.is_none_or(|home| home == table.database_id) => {
                Some(table.row_type(id))
            }
            _ => None,
        }))
    }

    /// Stays the same allocation until an enum type of the database changes or goes. `None`: it has none.
    pub fn enums_stamp(&self, database: u32) -> Option<&Arc<()>> {
        self.enums.get(&database).map(|enums| &enums.stamp)
    }

    /// The policy modules of all databases.
    pub fn policy_modules(&self) -> impl Iterator<Item = (u32, &Arc<PolicyModule>)> {
        self.databases().for_each(|(id, _)| self.need(Lack::Outline(id)));
        self.loaded_modules()
    }

    /// The policy modules of the databases whose outline is loaded.
    pub fn loaded_modules(&self) -> impl Iterator<Item = (u32, &Arc<PolicyModule>)> {
        of_kind!(PolicyModule, self.filed(Key::Modules))
    }

    /// All databases, and the objects in one of them, with their ids.
    pub fn guarded_from(&self, database: u32) -> impl Iterator<Item = (u32, rights::Object<'_>)> {
        let seen = self.filed(Key::Databases).chain(self.in_database(database));
        seen.filter_map(|e| Some((e.id, self.guarded(e.id)?)))
    }
}
