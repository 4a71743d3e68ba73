//! The descriptor of a table or a view.

use super::{
    ColumnDescriptor, Comment, Grant, IndexColumn, IndexDescriptor, Locality, NotNullOptions, TableWishes,
    UsedEnum,
};
use crate::foreign_key::ForeignKey;
use crate::policy::ResidencyChange;
use crate::trigger::{self, Level, Moment, Operation, Trigger};
use crate::view::{ViewDefinition, ViewKind};
use kv::DomicileId;
use prost::Message;
use std::collections::BTreeMap;

#[derive(Clone, PartialEq, Message)]
pub struct ConstraintDescriptor {
    /// OID in pg_constraint.
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    /// SQL text of the CHECK expression.
    #[prost(string, tag = "3")]
    pub check_sql: String,
    #[prost(bool, tag = "4")]
    pub not_valid: bool,
    /// It says NO INHERIT, so its table cannot be partitioned.
    #[prost(bool, tag = "125")]
    pub not_inherited: bool,
    /// NOT ENFORCED: writers ignore it. It implies `not_valid`.
    #[prost(bool, tag = "1818")]
    pub not_enforced: bool,
}

#[derive(Clone, PartialEq, Message)]
pub struct TableDescriptor {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(uint32, tag = "3")]
    pub schema_id: u32,
    #[prost(uint32, tag = "4")]
    pub owner: u32,
    #[prost(message, repeated, tag = "5")]
    pub columns: Vec<ColumnDescriptor>,
    /// The primary index: its key columns are the primary key (or the hidden row id), its value holds all other columns.
    #[prost(message, required, tag = "6")]
    pub primary: IndexDescriptor,
    #[prost(message, repeated, tag = "7")]
    pub indexes: Vec<IndexDescriptor>,
    #[prost(message, repeated, tag = "8")]
    pub checks: Vec<ConstraintDescriptor>,
    #[prost(uint32, tag = "9")]
    pub next_column_id: u32,
    #[prost(uint32, tag = "10")]
    pub next_index_id: u32,
    /// New columns get no id below this, because a repair may have lost columns with such ids (`schema::epoch`).
    #[prost(uint32, tag = "1030")]
    pub column_id_min: u32,
    /// The first index id of the current epoch; 0: no repair has skipped any.
    #[prost(uint32, tag = "1031")]
    pub index_id_min: u32,
    /// How often TRUNCATE has replaced its indexes. Backups use it to tell a truncation from a rewrite.
    #[prost(uint32, tag = "1076")]
    pub truncations: u32,
    /// Writers commit a change log (`change_log`), because a change stream may read the table.
    #[prost(bool, tag = "1210")]
    pub logs_changes: bool,
    #[prost(message, repeated, tag = "11")]
    pub grants: Vec<Grant>,
    /// REGIONAL BY TABLE: the domicile of its rows.
    #[prost(uint32, tag = "12")]
    pub domicile_id: u32,
    /// See `statistics_objects`.
    #[prost(message, repeated, tag = "410")]
    pub defined_statistics: Vec<crate::statistics_object::StatisticsObject>,
    #[prost(message, optional, boxed, tag = "125")]
    pub storage: Option<Box<crate::storage::TableStorage>>,
    /// Absent while it has none.
    #[prost(message, optional, boxed, tag = "800")]
    pub wishes: Option<Box<TableWishes>>,
    /// Set by DROP; the rows are collected by a job.
    #[prost(bool, tag = "13")]
    pub dropped: bool,
    /// Jobs that change this table.
    #[prost(uint64, repeated, tag = "14")]
    pub job_ids: Vec<u64>,
    /// The columns that are NOT NULL only for writers, each with the job that still looks at the older rows. A restore has no rows of
    /// jobs, and goes by this. Release 0.8 drops it.
    #[prost(btree_map = "uint32, uint64", tag = "620")]
    pub unproven_not_null: BTreeMap<u32, u64>,
    /// By column id; see `not_null`.
    #[prost(btree_map = "uint32, message", tag = "1818")]
    pub not_null_options: BTreeMap<u32, NotNullOptions>,
    /// Set while its rows are converted into another shape.
    #[prost(message, optional, boxed, tag = "50")]
    pub rewrite: Option<Box<crate::rewrite::Rewrite>>,
    /// The other primary index while ADD PRIMARY KEY runs: the one that is built to replace `primary`, or then the one that
    /// was replaced, which writers keep right for readers at the version before.
    #[prost(message, optional, boxed, tag = "15")]
    pub new_primary: Option<Box<IndexDescriptor>>,
    /// The job that has filled `new_primary` and put it on standby; 0: none.
    #[prost(uint64, tag = "550")]
    pub standby_job_id: u64,
    /// Comment on it and its columns ((column id, text); column 0: the table).
    #[prost(message, repeated, tag = "16")]
    pub comments: Vec<Comment>,
    /// Comments on its indexes and on its constraints, by OID.
    #[prost(btree_map = "uint32, string", tag = "51")]
    pub index_comments: BTreeMap<u32, String>,
    #[prost(btree_map = "uint32, string", tag = "52")]
    pub constraint_comments: BTreeMap<u32, String>,
    #[prost(message, required, tag = "17")]
    pub locality: Locality,
    /// Those of its columns, and those that defaults and checks name. Whoever writes the descriptor or changes a type sees to it.
    #[prost(message, repeated, tag = "20")]
    pub enums: Vec<UsedEnum>,
    /// The collations of CREATE COLLATION that it names, and the database's if that has a locale.
    #[prost(message, repeated, tag = "430")]
    pub collations: Vec<crate::collation::Rules>,
    /// Copies of the database's own objects of text search that its expressions may need.
    #[prost(message, repeated, tag = "640")]
    pub search_objects: Vec<crate::search::SearchObject>,
    /// The routines that its defaults, generated columns, checks and domains call.
    #[prost(message, optional, boxed, tag = "545")]
    pub routines: Option<Box<crate::routine_copies::RoutineCopies>>,
    /// Another object has used its row type, and so may hold a copy of its columns.
    #[prost(bool, tag = "400")]
    pub lends_row_type: bool,
    /// CREATE TABLE ... OF: the composite type whose attributes are its columns; 0: none.
    #[prost(uint32, tag = "401")]
    pub of_type: u32,
    /// SET RESIDENCY ... MODE MONITOR: the call of a policy that is looked at and not followed.
    #[prost(string, optional, tag = "21")]
    pub watched_residency: Option<String>,
    #[prost(message, optional, boxed, tag = "22")]
    pub residency_change: Option<Box<ResidencyChange>>,
    /// The residency policy in force is not asked about reads between the members of a super region.
    #[prost(bool, tag = "1077")]
    pub is_residency_within_super_region: bool,
    /// The last job of SET or DROP RESIDENCY that has succeeded; 0: none is known.
    #[prost(uint64, tag = "150")]
    pub residency_job_id: u64,
    /// Each row lies where the residency policy in force wants it, unless `residency_change` says that this may end.
    #[prost(bool, tag = "23")]
    pub placed: bool,
    #[prost(message, repeated, tag = "24")]
    pub foreign_keys: Vec<ForeignKey>,
    /// The tables whose foreign keys refer to it. One whose constraint a job has taken back stays listed.
    #[prost(uint32, repeated, tag = "25")]
    pub referenced_by: Vec<u32>,
    /// The OIDs of the foreign keys that its writers do not keep, as a child or as a parent (DISABLE TRIGGER ALL). Ascending.
    #[prost(uint32, repeated, tag = "915")]
    pub disabled_foreign_keys: Vec<u32>,
    /// Set in a partitioned table.
    #[prost(message, optional, boxed, tag = "450")]
    pub partitioning: Option<Box<crate::partitioning::Partitioning>>,
    /// Set in a partition.
    #[prost(message, optional, boxed, tag = "451")]
    pub partition_of: Option<Box<crate::partitioning::PartitionOf>>,
    /// Its parents by INHERITS, in the order in which they were named (`crate::inheritance`).
    #[prost(uint32, repeated, tag = "1300")]
    pub inherits_from: Vec<u32>,
    /// The tables that inherit from it directly. Sorted.
    #[prost(uint32, repeated, tag = "1301")]
    pub inherited_by: Vec<u32>,
    /// The columns that it has only because a parent has them.
    #[prost(uint32, repeated, tag = "1302")]
    pub inherited_column_ids: Vec<u32>,
    /// The same for checks.
    #[prost(uint32, repeated, tag = "1303")]
    pub inherited_check_oids: Vec<u32>,
    /// The same for NOT NULL constraints, by the ids of their columns.
    #[prost(uint32, repeated, tag = "1304")]
    pub inherited_not_null_ids: Vec<u32>,
    /// Set in a view and in a materialised view.
    #[prost(message, optional, boxed, tag = "350")]
    pub view: Option<Box<ViewDefinition>>,
    /// The views whose queries name it. One that was dropped or replaced may stay listed.
    #[prost(uint32, repeated, tag = "351")]
    pub used_by_views: Vec<u32>,
    /// Absent while nothing of it is set.
    #[prost(message, optional, boxed, tag = "440")]
    pub row_security: Option<Box<crate::row_security::RowSecurity>>,
    /// The other tables whose row-security policies name it. One that no longer does may stay listed.
    #[prost(uint32, repeated, tag = "441")]
    pub used_by_row_policies: Vec<u32>,
    #[prost(message, repeated, tag = "140")]
    pub scaffolds: Vec<crate::scaffold::Scaffold>,
    /// Sorted by name, which is the order in which they fire.
    #[prost(message, repeated, tag = "930")]
    pub triggers: Vec<Trigger>,
    /// The other tables whose triggers name it. One that no longer does may stay listed.
    #[prost(uint32, repeated, tag = "931")]
    pub used_by_triggers: Vec<u32>,
}

impl TableDescriptor {
    /// Domiciles that hold anything of it.
    pub fn domiciles(&self) -> Vec<DomicileId> {
        let mut all: Vec<DomicileId> = self.all_indexes().flat_map(IndexDescriptor::domiciles).collect();
        all.push(DomicileId(self.domicile_id));
        all.sort_unstable();
        all.dedup();
        all
    }

    /// Allocates the id of a new column.
    pub fn take_column_id(&mut self) -> u32 {
        let id = self.next_column_id.max(self.column_id_min);
        self.next_column_id = id + 1;
        id
    }

    pub fn column(&self, id: u32) -> Option<&ColumnDescriptor> {
        self.columns.iter().find(|c| c.id == id)
    }
    pub fn column_by_name(&self, name: &str) -> Option<&ColumnDescriptor> {
        self.columns.iter().find(|c| c.is_public() && c.name == name)
    }
    /// A new generated column whose job has not computed it for all rows yet.
    pub fn filling_column(&self) -> Option<&ColumnDescriptor> {
        self.columns.iter().find(|c| c.generated_sql.is_some() && !c.is_public())
    }
    /// Columns that `*` shows, in order.
    pub fn visible_columns(&self) -> impl Iterator<Item = &ColumnDescriptor> {
        self.columns.iter().filter(|c| c.is_public() && !c.hidden)
    }
    /// The primary index and all others, whatever their state.
    pub fn all_indexes(&self) -> impl Iterator<Item = &IndexDescriptor> {
        std::iter::once(&self.primary).chain(self.new_primary.as_deref()).chain(self.indexes.iter())
    }
    /// The names and OIDs of its constraints.
    pub fn constraints(&self) -> impl Iterator<Item = (&String, u32)> {
        let keys = self.all_indexes().filter(|index| index.constraint).map(|index| (&index.name, index.oid));
        let derived = self.foreign_keys.iter().flat_map(|key| &key.derived);
        keys.chain(self.declared_checks().map(|check| (&check.name, check.oid)))
            .chain(self.foreign_keys.iter().map(|key| (&key.name, key.oid)))
            .chain(derived.map(|key| (&key.name, key.oid)))
            .chain(self.trigger_constraints().map(|constraint| (&constraint.name, constraint.oid)))
    }

    /// The primary index to whose key the entries of `index` refer.
    pub fn primary_of(&self, index: &IndexDescriptor) -> &IndexDescriptor {
        self.new_primary.as_deref().filter(|p| p.id == index.primary_id).unwrap_or(&self.primary)
    }
    pub fn index(&self, id: u32) -> Option<&IndexDescriptor> {
        self.all_indexes().find(|i| i.id == id)
    }
    /// Whether the index that one replaces keeps its keys apart until then. An index whose parts may repeat keys does not, if
    /// the new one merges them.
    pub fn is_kept_apart(&self, index: &IndexDescriptor) -> bool {
        self.index(index.replaces).is_some_and(|old| !old.may_repeat_keys || index.may_repeat_keys)
    }
    /// Whether it has no primary key: its rows have hidden ids, or it is a view.
    pub fn has_hidden_primary(&self) -> bool {
        self.row_id_of(&self.primary).is_some() || self.is_plain_view()
    }
    /// The column of hidden row ids, if the table has one: the only hidden column whose values no statement gives.
    pub fn row_id(&self) -> Option<u32> {
        self.row_id_of(&self.primary).or_else(|| self.row_id_of(self.new_primary.as_deref()?))
    }
    /// A primary index that no constraint made is over row ids.
    fn row_id_of(&self, primary: &IndexDescriptor) -> Option<u32> {
        let [key] = &primary.columns[..] else { return None };
        (!primary.constraint && self.column(key.column_id)?.hidden).then_some(key.column_id)
    }
}

/// Views.
impl TableDescriptor {
    /// `None` for a table.
    pub fn view_kind(&self) -> Option<ViewKind> {
        self.view.as_ref().map(|view| view.kind())
    }

    /// Whether it is a view that stores no rows.
    pub fn is_plain_view(&self) -> bool {
        self.view_kind() == Some(ViewKind::Plain)
    }

    /// What messages call it.
    pub fn kind_name(&self) -> &'static str {
        self.view_kind().map_or("table", ViewKind::name)
    }
}

/// Triggers.
impl TableDescriptor {
    /// Whether it has a row trigger of this kind, enabled or not.
    pub fn has_row_trigger(&self, moment: Moment, operation: Operation) -> bool {
        self.triggers.iter().any(|trigger| trigger.is(moment, Level::Row, operation))
    }

    pub fn trigger_constraints(&self) -> impl Iterator<Item = &trigger::Constraint> {
        self.triggers.iter().filter_map(|trigger| trigger.constraint.as_ref())
    }

    /// The expressions of its row-security policies and triggers, which are kept like views.
    pub fn kept_conditions(&self) -> impl Iterator<Item = &ViewDefinition> {
        let policies = self.row_security.iter().flat_map(|security| &security.policies);
        let of_triggers = self.triggers.iter().filter_map(|trigger| trigger.condition.as_ref());
        policies.flat_map(|policy| policy.expressions()).chain(of_triggers)
    }
}

/// Foreign keys, from the child's side and from the parent's.
impl TableDescriptor {
    pub fn foreign_key(&self, oid: u32) -> Option<&ForeignKey> {
        self.foreign_keys.iter().find(|key| key.oid == oid)
    }

    /// Whether the table is the child or the parent of a foreign key.
    pub fn has_references(&self) -> bool {
        self.enforced_foreign_keys().next().is_some()
            || !self.referenced_by.is_empty()
            || !self.referenced_above().is_empty()
    }

    /// The index to which a foreign key of another table belongs. If the key names none of them, it is the first that serves.
    pub fn index_of_key(&self, key: &crate::ForeignKey) -> Option<&IndexDescriptor> {
        let named = self.indexes_serving(key).find(|index| index.oid == key.parent_index_oid);
        named.or_else(|| self.indexes_serving(key).next())
    }

    /// The `key_indexes` to which a foreign key can belong. A key with PERIOD needs a temporal key with the same period.
    pub fn indexes_serving(&self, key: &ForeignKey) -> impl Iterator<Item = &IndexDescriptor> {
        let period_id = key.parent_column_ids.last().copied().filter(|_| key.has_period);
        self.key_indexes(&key.parent_column_ids).filter(move |index| index.period_column_id() == period_id)
    }

    /// The indexes that make these columns a key to refer to, those that are still being built included. The columns may come
    /// in any order, and may name the region of a REGIONAL BY ROW table beside those of the index.
    pub fn key_indexes(&self, column_ids: &[u32]) -> impl Iterator<Item = &IndexDescriptor> {
        self.all_indexes()
            .filter(|index| index.is_declared_unique() && !index.is_deferrable())
            .filter(|index| index.is_named() && index.is_total())
            .filter(|index| index.columns.iter().all(|key| self.has_column_equality(key)))
            .filter(move |index| {
                let declared = || index.columns.iter().map(IndexColumn::declared_column_id);
                declared().all(|id| column_ids.contains(&id))
                    && column_ids
                        .iter()
                        .all(|id| *id == index.region_column_id || declared().any(|d| d == *id))
            })
    }
}
