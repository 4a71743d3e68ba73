//! What a plan depends on: the questions that the binder put to the catalog, and their answers.
//!
//! A plan holds for every catalog that gives the same answers. That covers a table that shadows another on the search path, and the
//! right to use a schema. Rights on the objects themselves are checked at each execution.

use catalog::publication::RegionFilter;
use catalog::{ColumnDescriptor, RoleDescriptor};
use datum::{DatumError, EnumTypes, TypeId};
use planner::distribute::Summary;
use planner::{CatalogView, Relation, RoutineRef, TableRef};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::SessionCatalog;

/// Asks one question again, and says whether the answer is the same.
type Check = Box<dyn Fn(&SessionCatalog) -> bool + Send + Sync>;

/// A method of `CatalogView` with its arguments. The binder may ask the same for each of many rows.
type Question = (&'static str, Option<String>, String);

pub struct Dependencies {
    checks: Vec<Check>,
    /// The relations that the binder has found, including those of which the plan uses only the row type.
    pub relation_ids: BTreeSet<u32>,
}

impl Dependencies {
    pub fn hold_in(&self, catalog: &SessionCatalog) -> bool {
        self.checks.iter().all(|check| check(catalog))
    }
}

/// A catalog that remembers what it is asked.
pub struct Recorder<'a> {
    catalog: &'a SessionCatalog,
    checks: RefCell<BTreeMap<Question, Check>>,
    relation_ids: RefCell<BTreeSet<u32>>,
}

impl Recorder<'_> {
    pub fn new(catalog: &SessionCatalog) -> Recorder<'_> {
        Recorder { catalog, checks: RefCell::default(), relation_ids: RefCell::default() }
    }

    pub fn finish(self) -> Dependencies {
        let checks = self.checks.into_inner().into_values().collect();
        Dependencies { checks, relation_ids: self.relation_ids.into_inner() }
    }

    fn ask<T: Clone + Send + Sync + 'static>(
        &self,
        (method, scope, name): (&'static str, Option<&str>, &str),
        answer: impl Fn(&SessionCatalog, Option<&str>, &str) -> T + Send + Sync + 'static,
        is_same: fn(&T, &T) -> bool,
    ) -> T {
        let given = answer(self.catalog, scope, name);
        let question = (method, scope.map(str::to_owned), name.to_owned());
        self.checks.borrow_mut().entry(question).or_insert_with_key(|question| {
            let ((_, scope, name), given) = (question.clone(), given.clone());
            Box::new(move |catalog| is_same(&given, &answer(catalog, scope.as_deref(), &name)))
        });
        given
    }
}

/// Versions would not do: a transaction that rolls back leaves its version numbers to other descriptors.
fn is_same_relation(old: &Option<Relation>, new: &Option<Relation>) -> bool {
    use Relation::{Sequence, Table, View, Virtual};
    match (old, new) {
        (Some(Table(old)), Some(Table(new))) | (Some(View(old)), Some(View(new))) => {
            Arc::ptr_eq(&old.descriptor, &new.descriptor)
        }
        (Some(Sequence { descriptor: old, .. }), Some(Sequence { descriptor: new, .. })) => {
            Arc::ptr_eq(old, new)
        }
        (Some(Virtual(old)), Some(Virtual(new))) => old.oid == new.oid && old.columns == new.columns,
        (None, None) => true,
        _ => false,
    }
}

fn is_same_routine(old: &RoutineRef, new: &RoutineRef) -> bool {
    Arc::ptr_eq(&old.descriptor, &new.descriptor)
}

fn are_same_routines(old: &[RoutineRef], new: &[RoutineRef]) -> bool {
    old.len() == new.len() && old.iter().zip(new).all(|(old, new)| is_same_routine(old, new))
}

/// A statement that has failed leaves no plan, so errors need not be told apart.
fn is_same_result<T: PartialEq>(old: &Result<T, DatumError>, new: &Result<T, DatumError>) -> bool {
    old.as_ref().ok() == new.as_ref().ok()
}

impl CatalogView for Recorder<'_> {
    fn postgres_version(&self) -> datum::PostgresVersion {
        self.ask(("postgres_version", None, ""), |c, _, _| c.postgres_version(), PartialEq::eq)
    }

    fn cluster_version(&self) -> catalog::ClusterVersion {
        self.ask(("cluster_version", None, ""), |c, _, _| c.snapshot.cluster_version, PartialEq::eq)
    }

    fn current_database(&self) -> &str {
        self.catalog.current_database()
    }

    fn current_user(&self) -> &str {
        self.ask(("current_user", None, ""), |c, _, _| c.user.clone(), PartialEq::eq);
        self.catalog.current_user()
    }

    fn search_path(&self) -> Vec<String> {
        self.ask(("search_path", None, ""), |c, _, _| c.search_path(), PartialEq::eq)
    }

    fn creates_temporary_objects(&self) -> bool {
        self.ask(
            ("creates_temporary_objects", None, ""),
            |c, _, _| c.creates_temporary_objects(),
            PartialEq::eq,
        )
    }

    fn methods(&self) -> planner::Methods {
        self.ask(("methods", None, ""), |c, _, _| c.methods, PartialEq::eq)
    }

    fn is_of_past(&self) -> bool {
        self.ask(("is_of_past", None, ""), |c, _, _| c.is_of_past(), PartialEq::eq)
    }

    fn finds_all_extensions(&self) -> bool {
        self.ask(("finds_all_extensions", None, ""), |c, _, _| c.finds_all_extensions(), PartialEq::eq)
    }

    fn overrides_identities(&self) -> bool {
        self.ask(("overrides_identities", None, ""), |c, _, _| c.overrides_identities, PartialEq::eq)
    }

    fn restricts_views(&self) -> bool {
        self.ask(("restricts_views", None, ""), |c, _, _| c.restricts_views, PartialEq::eq)
    }

    fn time_zone(&self) -> Option<Arc<str>> {
        self.ask(("time_zone", None, ""), |c, _, _| c.time_zone.clone(), PartialEq::eq)
    }

    fn snapshot_region(&self, table: &TableRef) -> Result<Option<RegionFilter>, DatumError> {
        if self.ask(("snapshot_region", None, ""), |c, _, _| c.snapshot_region.is_none(), PartialEq::eq) {
            return Ok(None);
        }
        let (id, table) = (table.id.to_string(), table.clone());
        self.ask(("snapshot_region", None, &id), move |c, _, _| c.snapshot_region(&table), is_same_result)
    }

    fn row_rights(&self, table: &TableRef, role: Option<u32>) -> planner::view::RowRights {
        let (name, table) = (format!("{} {role:?}", table.id), table.clone());
        self.ask(("row_rights", None, &name), move |c, _, _| c.row_rights(&table, role), PartialEq::eq)
    }

    /// Only a statement that fails asks, and it leaves no plan.
    fn check_access(&self, access: &planner::plan::Access) -> Result<(), DatumError> {
        self.catalog.check_access(access)
    }

    fn is_remote(&self, table: &TableRef) -> bool {
        let (id, table) = (table.id.to_string(), table.clone());
        self.ask(("is_remote", None, &id), move |c, _, _| c.is_remote(&table), PartialEq::eq)
    }

    fn measured_round_trip_ms(&self, table: &TableRef) -> Option<u32> {
        let (id, table) = (table.id.to_string(), table.clone());
        self.ask(("round_trip", None, &id), move |c, _, _| c.measured_round_trip_ms(&table), PartialEq::eq)
    }

    fn needs_summary(&self, summary: &Summary) -> bool {
        let Summary { table, keys, calls, carried } = summary;
        let (name, summary) = (format!("{} {keys:?} {calls:?} {carried:?}", table.id), summary.clone());
        self.ask(("needs_summary", None, &name), move |c, _, _| c.needs_summary(&summary), PartialEq::eq)
    }

    fn schema_exists(&self, name: &str) -> bool {
        self.ask(("schema_exists", None, name), |c, _, name| c.schema_exists(name), PartialEq::eq)
    }

    fn use_schema(&self, name: &str) -> Result<(), DatumError> {
        self.ask(("use_schema", None, name), |c, _, name| c.use_schema(name), is_same_result)
    }

    fn use_schema_as(&self, role_id: u32, name: &str) -> Result<(), DatumError> {
        let role = role_id.to_string();
        self.ask(
            ("use_schema_as", Some(&role), name),
            move |c, _, name| c.use_schema_as(role_id, name),
            is_same_result,
        )
    }

    fn unfiltered_search_path(&self) -> Vec<String> {
        self.ask(("unfiltered_search_path", None, ""), |c, _, _| c.unfiltered_search_path(), PartialEq::eq)
    }

    fn role_name(&self, role_id: u32) -> Option<String> {
        self.ask(
            ("role_name", None, &role_id.to_string()),
            move |c, _, _| c.role_name(role_id),
            PartialEq::eq,
        )
    }

    fn relation(&self, schema: Option<&str>, name: &str) -> Option<Relation> {
        let found = self.ask(("relation", schema, name), SessionCatalog::relation, is_same_relation);
        if let Some(Relation::Table(table) | Relation::View(table)) = &found {
            self.relation_ids.borrow_mut().insert(table.id);
        }
        found
    }

    fn table_by_id(&self, id: u32) -> Option<TableRef> {
        let question = ("table_by_id", None, &*id.to_string());
        self.ask(question, move |c, _, _| c.table_by_id(id).map(Relation::Table), is_same_relation);
        self.relation_ids.borrow_mut().insert(id);
        self.catalog.table_by_id(id)
    }

    fn relation_by_id(&self, id: u32) -> Option<Relation> {
        self.ask(
            ("relation_by_id", None, &id.to_string()),
            move |c, _, _| c.relation_by_id(id),
            is_same_relation,
        )
    }
    fn schema_name(&self, id: u32) -> Option<String> {
        self.ask(("schema_name", None, &id.to_string()), move |c, _, _| c.schema_name(id), PartialEq::eq)
    }

    fn role(&self, name: &str) -> Option<Arc<RoleDescriptor>> {
        self.ask(("role", None, name), |c, _, name| c.role(name), PartialEq::eq)
    }

    fn enum_named(&self, schema: Option<&str>, name: &str) -> Option<TypeId> {
        self.ask(("enum_named", schema, name), SessionCatalog::enum_named, PartialEq::eq)
    }

    fn routines(&self, schema: Option<&str>, name: &str) -> Vec<RoutineRef> {
        self.ask(("routines", schema, name), SessionCatalog::routines, |old, new| are_same_routines(old, new))
    }

    fn has_operators(&self) -> bool {
        self.ask(("has_operators", None, ""), |c, _, _| c.has_operators(), PartialEq::eq)
    }

    fn casts(&self) -> Vec<RoutineRef> {
        self.ask(("casts", None, ""), |c, _, _| c.casts(), |old, new| are_same_routines(old, new))
    }

    fn routine_by_id(&self, id: u32) -> Option<RoutineRef> {
        self.ask(
            ("routine_by_id", None, &id.to_string()),
            move |c, _, _| c.routine_by_id(id),
            |old, new| match (old, new) {
                (Some(old), Some(new)) => is_same_routine(old, new),
                _ => old.is_none() && new.is_none(),
            },
        )
    }

    fn sequence_of_default(&self, column: &ColumnDescriptor, name: &str) -> Option<u32> {
        let (owned, column) = (column.owned_sequence.to_string(), column.clone());
        let question = ("sequence_of_default", Some(owned.as_str()), name);
        self.ask(question, move |c, _, name| c.sequence_of_default(&column, name), PartialEq::eq)
    }

    fn qualify_sequence(&self, name: &str) -> Result<Option<String>, DatumError> {
        self.ask(("qualify_sequence", None, name), |c, _, name| c.qualify_sequence(name), is_same_result)
    }

    fn kept_name(&self, ty: TypeId, name: &str) -> Result<Option<String>, DatumError> {
        self.ask(
            ("kept_name", Some(ty.0.to_string().as_str()), name),
            move |c, _, name| c.kept_name(ty, name),
            is_same_result,
        )
    }

    fn extension_schema(&self, extension: &str) -> Option<String> {
        self.ask(("extension_schema", None, extension), |c, _, name| c.extension_schema(name), PartialEq::eq)
    }

    /// It never changes.
    fn has_own_collation(&self) -> bool {
        self.catalog.has_own_collation()
    }

    fn collation(&self, oid: u32) -> Option<datum::collation::Collation> {
        self.ask(("collation", None, &oid.to_string()), move |c, _, _| c.collation(oid), PartialEq::eq)
    }

    fn collation_named(&self, schema: &str, name: &str) -> Option<u32> {
        self.ask(
            ("collation_named", Some(schema), name),
            |c, schema, name| c.collation_named(schema?, name),
            PartialEq::eq,
        )
    }

    fn collation_name(&self, oid: u32) -> Option<String> {
        self.ask(
            ("collation_name", None, &oid.to_string()),
            move |c, _, _| c.collation_name(oid),
            PartialEq::eq,
        )
    }

    fn statistics(&self, id: u32) -> Option<Arc<planner::statistics::TableStatistics>> {
        self.ask(
            ("statistics", None, &id.to_string()),
            move |c, _, _| c.statistics(id),
            |old, new| old.as_ref().map(Arc::as_ptr) == new.as_ref().map(Arc::as_ptr),
        )
    }

    /// A new type changes no plan, unless its name does.
    fn enums(&self) -> EnumTypes {
        self.ask(
            ("enums", None, ""),
            |c, _, _| c.snapshot.enums_stamp(c.database_id).cloned(),
            |old, new| old.is_none() || old.as_ref().map(Arc::as_ptr) == new.as_ref().map(Arc::as_ptr),
        );
        self.catalog.enums()
    }

    fn policy_module(&self, name: &str) -> Option<u32> {
        self.ask(("policy_module", None, name), |c, _, name| c.policy_module(name), PartialEq::eq)
    }
}
