//! Where a value that was read from a table may be stored.
//!
//! Writes, materialized views, statistics and spill files all copy values of rows, and all ask here. Views and partitioned tables
//! have no rows, so they are judged by the tables below them.
//!
//! Two confined reaches are equal or disjoint. So if a value may be stored in the home region of a copy, all replicas of that copy
//! may store it too, and the rules need to test only that one region.

use crate::error::{SqlError, SqlState};
use crate::policy::{self, Border, Purpose};
use crate::snapshot::CatalogSnapshot;
use catalog::{DatabaseDescriptor, Feature, TableDescriptor};
use datum::functions::string_any::quote_ident;
use kv::DomicileId;
use planner::plan::TableSource;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// Materialized views record their sources, jobs mark their errors as checked, and residency reports name those that do not.
pub const CHECKED_COPIES: Feature = Feature::Of0_10("checked materialized views and job errors");

/// What keeps values out of a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    Placement,
    /// Only `rule_against_copy` asks the policy. For all other rules, every value stays inside its border.
    Policy,
    SuperRegion,
}

impl Rule {
    /// The rules that confine replicas, whatever their table.
    pub const OF_DATABASE: [Rule; 2] = [Rule::Placement, Rule::SuperRegion];

    /// The rule to name for a database that confines rows.
    pub fn of(database: &DatabaseDescriptor) -> Rule {
        if database.is_placement_restricted { Rule::Placement } else { Rule::SuperRegion }
    }

    /// The rule that keeps the rows of some region out of another region of the database, if any does.
    pub fn between_regions(database: &DatabaseDescriptor) -> Option<Rule> {
        database.has_inner_border().then(|| Rule::of(database))
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Rule::Placement => "PLACEMENT RESTRICTED",
            Rule::Policy => "its residency policy",
            Rule::SuperRegion => "a super region",
        })
    }
}

/// What forbids storing in `region` the values of a table's rows that lie in `domicile`.
pub fn rule_against(
    database: &DatabaseDescriptor,
    table: &TableDescriptor,
    domicile: DomicileId,
    region: &str,
) -> Option<Rule> {
    let home = database.region_of(domicile);
    if !database.reach(domicile).allows(region) {
        let is_member = home.is_some_and(|home| database.super_region_of(home).is_some());
        return Some(if is_member { Rule::SuperRegion } else { Rule::Placement });
    }

    let crosses = home.is_none_or(|home| Border::of(table).separates(Some(database), home, region));
    (crosses && has_policy(table)).then_some(Rule::Policy)
}

/// As `rule_against`, for a copy of the named columns, or of all. Ids may cross a border, unless a policy protects them.
pub(crate) fn rule_against_copy(
    catalog: &CatalogSnapshot,
    database: &DatabaseDescriptor,
    (table, domicile): (&TableDescriptor, DomicileId),
    columns: Option<&[String]>,
    region: &str,
) -> Option<Rule> {
    let home = database.region_of(domicile).filter(|home| *home != region)?;
    let rule = rule_against(database, table, domicile, region)?;
    if rule != Rule::Policy && !columns.is_some_and(|columns| are_ids(table, columns)) {
        return Some(rule);
    }

    let (_, used) = policy::uses(table).find(|(_, used)| used.purpose == Purpose::Region)?;
    // A system column, which has no name here, may show the whole key.
    let is_copied =
        |name: &String| columns.is_none_or(|all| all.iter().any(|own| own == name || own.is_empty()));
    let names = policy::named_columns(table, |at| is_copied(&table.columns[at].name));
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let module = catalog.policy_module(used.module);
    module
        .is_none_or(|module| policy::may_travel(module, &names, home, region).is_err())
        .then_some(Rule::Policy)
}

fn are_ids(table: &TableDescriptor, columns: &[String]) -> bool {
    columns.iter().all(|name| {
        table.column_by_name(name).is_some_and(|column| planner::policy::is_id_column(table, column.id))
    })
}

/// Whether the columns are ids that every region may store.
pub(crate) fn are_open_ids(
    catalog: &CatalogSnapshot,
    rows: (&TableDescriptor, DomicileId),
    columns: &[String],
) -> bool {
    let is_open = |database: &Arc<DatabaseDescriptor>| {
        database
            .regions
            .iter()
            .all(|region| rule_against_copy(catalog, database, rows, Some(columns), &region.name).is_none())
    };
    are_ids(rows.0, columns) && catalog.database_by_id(rows.0.database_id).is_some_and(is_open)
}

/// Partitions and children have the columns of their parent under the same names. A system column gets the empty name.
pub(crate) fn column_names(source: &TableSource) -> Vec<String> {
    let name =
        |id: &u32| source.table.descriptor.column(*id).map(|column| column.name.clone()).unwrap_or_default();
    source.column_ids.iter().map(name).collect()
}

/// Whether a policy says where the table's rows live, or a job makes that change.
pub fn has_policy(table: &TableDescriptor) -> bool {
    table.residency_change.is_some() || policy::uses(table).any(|(_, used)| used.purpose == Purpose::Region)
}

/// Whether values that the statements of a database name may have to stay in their region. In doubt they do.
pub fn may_confine(catalog: &CatalogSnapshot, database_id: u32) -> bool {
    catalog.database_by_id(database_id).is_none_or(|database| database.confines_any())
        || catalog.superseded.databases.contains_key(&database_id)
        || !catalog.covers(&crate::snapshot::Lack::Outline(database_id))
        || catalog.loaded_modules().any(|(_, module)| module.descriptor.database_id == database_id)
}

/// The name of a computed table, if it shows values of its reader's region for every table of the database.
pub fn view_of_values(name: &str) -> Option<&'static str> {
    ["pg_stats", "citus_stat_tenants", "hot_tenants", "placement"].into_iter().find(|own| *own == name)
}

/// Values that a copy would take out of their region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leak {
    /// `None`: they are values of `view`.
    pub table: Option<String>,
    pub view: &'static str,
    pub region: String,
    pub rule: Rule,
}

impl Leak {
    /// Of a view that `view_of_values` has named.
    pub fn of_view(
        catalog: &CatalogSnapshot,
        view: &'static str,
        database_id: u32,
        region: &str,
    ) -> Option<Leak> {
        let rule = Rule::between_regions(catalog.database_by_id(database_id)?).or_else(|| {
            catalog.tables(database_id).any(|(_, table)| has_policy(table)).then_some(Rule::Policy)
        })?;
        Some(Leak { table: None, view, region: region.to_owned(), rule })
    }

    /// 42P16 for the materialized view that would store these values.
    pub fn refusal(&self, view: &str) -> SqlError {
        let text = format!("materialized view \"{view}\" would store {self}");
        let hint = format!("Use a view, which stores nothing, in place of {}.", quote_ident(view));
        SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text).with_hint(hint)
    }

    pub fn of_table(table: &TableDescriptor, region: &str, rule: Rule) -> Leak {
        Leak { table: Some(table.name.clone()), view: "", region: region.to_owned(), rule }
    }
}

impl fmt::Display for Leak {
    /// Completes a sentence such as "it would store".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.table {
            Some(table) => write!(f, "rows of table \"{table}\"")?,
            None => write!(f, "values of {}", self.view)?,
        }
        write!(f, " in region \"{}\", which {} forbids", self.region, self.rule)
    }
}

/// The relations that a materialized view names, however indirectly, and those that its functions read when it was filled.
///
/// # Errors
/// Its rows, which lie in the primary region, are or would be a leak.
pub fn sources_of_view(
    catalog: &CatalogSnapshot,
    database: &DatabaseDescriptor,
    view: &TableDescriptor,
) -> Result<BTreeSet<u32>, Leak> {
    let region = &database.primary_region;
    let read_by = |view: &TableDescriptor| {
        let sources = || view.view.iter().flat_map(|definition| &definition.sources);
        let filled_from = || view.view.iter().flat_map(|definition| &definition.filled_from);
        let named = sources().filter(|source| source.is_system).map(|source| &source.name);
        let mut system_views = named.chain(filled_from().flat_map(|read| &read.system_views));
        if let Some(name) = system_views.find_map(|name| view_of_values(name))
            && let Some(leak) = Leak::of_view(catalog, name, view.database_id, region)
        {
            return Err(leak);
        }
        let relations = sources().filter(|source| !source.is_system && !source.name.is_empty());
        let read = filled_from().flat_map(|read| read.table_ids.iter().copied());
        // A recorded source may have been dropped, and must not be searched for in other databases.
        let is_all_loaded = catalog.covers(&crate::snapshot::Lack::Database(view.database_id));
        let read = read.filter(|id| !is_all_loaded || catalog.loaded(*id).is_some());
        Ok(relations.map(|source| source.id).chain(read).collect::<Vec<u32>>())
    };

    let (mut pending, mut seen) = (read_by(view)?, BTreeSet::new());
    while let Some(id) = pending.pop() {
        let Some(table) = catalog.table(id).filter(|_| seen.insert(id)).map(|table| table.descriptor) else {
            continue;
        };
        pending.extend(table.all_child_ids());
        if table.is_plain_view() {
            pending.extend(read_by(&table)?);
        } else if let Some(rule) = rule_against_table(database, &table, region) {
            return Err(Leak::of_table(&table, region, rule));
        }
    }
    Ok(seen)
}

/// As `rule_against`, for all rows wherever a running job may put them.
pub(crate) fn rule_against_table(
    database: &DatabaseDescriptor,
    table: &TableDescriptor,
    region: &str,
) -> Option<Rule> {
    let mut domiciles = table.all_indexes().chain(table.other_indexes()).flat_map(|index| index.domiciles());
    let rule = domiciles.find_map(|domicile| rule_against(database, table, domicile, region));
    let is_coming = table.residency_change.as_ref().is_some_and(|change| change.generated_sql.is_some());
    rule.or(is_coming.then_some(Rule::Policy))
}

/// What a materialized view holds although it may not. Releases before 0.9 did not look into partitions.
pub fn leak_of_view(catalog: &CatalogSnapshot, view: &TableDescriptor) -> Option<Leak> {
    let has_rows = view.view.as_ref().is_some_and(|view| view.is_populated) && !view.is_plain_view();
    let database = catalog.database_by_id(view.database_id).filter(|d| has_rows && d.regions.len() > 1)?;
    sources_of_view(catalog, database, view).err()
}

/// Whether a materialized view was filled without a record of its sources, by a query that can read more than it names.
pub fn has_unknown_sources(catalog: &CatalogSnapshot, view: &TableDescriptor) -> bool {
    let Some(definition) = view.view.as_ref().filter(|_| !view.is_plain_view()) else { return false };
    if !definition.is_populated || definition.filled_from.is_some() {
        return false;
    }

    let (mut pending, mut seen) = (Vec::from_iter(definition.relation_ids()), BTreeSet::new());
    while let Some(id) = pending.pop() {
        let Some(source) = catalog.table(id).filter(|_| seen.insert(id)).map(|table| table.descriptor) else {
            continue;
        };
        if source.view.as_ref().is_some_and(|below| !below.routines.is_empty()) {
            return true;
        }
        pending.extend(source.view.iter().flat_map(|below| below.relation_ids()));
    }
    !definition.routines.is_empty()
}
