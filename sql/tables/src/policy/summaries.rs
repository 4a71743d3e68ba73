//! Asks residency policies about aggregates over rows that they keep in their region (`planner::distribute::Summary`).
//!
//! The gateway asks to learn whether a summary is needed and would be allowed. The cell that computes it asks again, by its own
//! catalog, and only that answer counts.

use super::ask::{may_travel, residency};
use super::border::Border;
use super::modules::{PolicyModule, compute};
use super::travel::{TravelPolicies, named_columns};
use super::{Purpose, no_answer, uses};
use crate::snapshot::CatalogSnapshot;
use catalog::{DatabaseDescriptor, Feature, TableDescriptor};
use datum::DatumError;
use kv::{KvError, Timestamp, key::TableId};
use planner::distribute::{Gateway, Portion, Summary, Terms, portions, summarised_scans};
use planner::{Env, Plan, Rel};
use policies::{Aggregate, Grouping};
use std::collections::BTreeSet;

const SUMMARIES: Feature = Feature::Of0_9("aggregates of columns that stay in their region");

/// From where to where a summary goes.
#[derive(Clone, Copy)]
struct Way<'a> {
    database: Option<&'a DatabaseDescriptor>,
    source: &'a str,
    destination: &'a str,
}

/// The portions of `rel` with their terms, if a policy keeps some of its rows from the gateway and lets the aggregate go there.
/// `None`: it reads its rows as any query does, which may be refused. Blocks the thread while the modules compute.
pub fn summarise(
    catalog: &CatalogSnapshot,
    (plan, rel): (&Plan, &Rel),
    gateway: Gateway<'_>,
    env: &Env<'_>,
) -> Option<Vec<(Portion, Terms)>> {
    let are_guarded =
        summarised_scans(rel)?.iter().all(|scan| module_of(catalog, &scan.table.descriptor).is_some());
    if !are_guarded || !catalog.cluster_version.allows(SUMMARIES) {
        return None;
    }

    let (mut all, mut is_needed) = (Vec::new(), false);
    for portion in portions(plan, rel, gateway, env)? {
        let table = &portion.summary.table.descriptor;
        let way = Way {
            database: Some(gateway.database),
            source: &portion.home.region,
            destination: gateway.region,
        };
        let demanded = terms(module_of(catalog, table)?, table, &portion.summary, way).ok()?;
        is_needed |= demanded.is_some();
        all.push((portion, demanded.unwrap_or(Terms::FREE)));
    }
    is_needed.then_some(all)
}

/// For the planner: whether a policy keeps the rows in one of `sources` from `destination`, and lets the aggregate go there. Blocks the
/// thread while the module computes.
pub fn needs_summary(
    catalog: &CatalogSnapshot,
    summary: &Summary,
    sources: &[&str],
    destination: &str,
) -> bool {
    let table = &summary.table.descriptor;
    let Some(module) = module_of(catalog, table) else { return false };
    let database = catalog.database_by_id(table.database_id).map(|database| &**database);

    let has_terms = |source: &str| {
        matches!(terms(module, table, summary, Way { database, source, destination }), Ok(Some(_)))
    };
    catalog.cluster_version.allows(SUMMARIES) && sources.iter().copied().any(has_terms)
}

fn module_of<'c>(catalog: &'c CatalogSnapshot, table: &TableDescriptor) -> Option<&'c PolicyModule> {
    let (_, used) = uses(table).find(|(_, used)| used.purpose == Purpose::Region)?;
    catalog.policy_module(used.module).map(|module| &**module)
}

impl TravelPolicies {
    /// Whether `region` is inside the border that a table's policy draws around `home`, by a catalog that is at least as new as
    /// `catalog_version`. It is false if the table has no policy, or the catalog cannot be read.
    pub async fn is_within_border(
        &self,
        table: TableId,
        home: &str,
        region: &str,
        catalog_version: u64,
        read_ts: Timestamp,
    ) -> bool {
        let Ok(Some(guarded)) = self.guarded(table, catalog_version, read_ts).await else { return false };
        !Border::of(&guarded.table).separates(guarded.database.as_ref(), home, region)
    }

    /// On which terms a summary may go from one region to another, by a catalog that is at least as new as `catalog_version`.
    ///
    /// # Errors
    /// The outer one: the catalog could not be read. The inner one: why the summary stays, for the client.
    pub async fn terms(
        &self,
        summary: Summary,
        (source, destination): (String, String),
        catalog_version: u64,
        read_ts: Timestamp,
    ) -> Result<Result<Terms, String>, KvError> {
        if source == destination {
            return Ok(Ok(Terms::FREE));
        }
        let Some(guarded) = self.guarded(summary.table.id, catalog_version, read_ts).await? else {
            return Ok(Err("the table's policy has not been committed, or has just been dropped".to_owned()));
        };

        let decide = move || {
            let way = Way { database: guarded.database.as_ref(), source: &source, destination: &destination };
            let demanded = terms(&guarded.module, &guarded.table, &summary, way);
            demanded.map(|terms| terms.unwrap_or(Terms::FREE)).map_err(|error| error.to_string())
        };
        compute(decide)
            .await
            .map_err(|error| KvError::unavailable(format!("a policy could not be asked: {error}")))
    }
}

/// `None`: the rows may go themselves.
///
/// # Errors
/// `InsufficientPrivilege`: the summary may not. Any other: the module has no answer.
fn terms(
    module: &PolicyModule,
    table: &TableDescriptor,
    summary: &Summary,
    way: Way<'_>,
) -> Result<Option<Terms>, DatumError> {
    let Way { database, source, destination } = way;
    if !Border::of(table).separates(database, source, destination) {
        return Ok(None);
    }
    let refusal = |reason: &str| {
        let policy = &module.descriptor.name;
        DatumError::InsufficientPrivilege(format!("policy {policy} does not allow it: {reason}"))
    };

    // A column that is not known here may be computed from one that stays.
    if summary.carried.iter().any(|id| table.column(*id).is_none()) {
        return Err(refusal("it reads a column that has not been committed, or has just been dropped"));
    }
    let names = |ids: &BTreeSet<u32>| named_columns(table, |at| ids.contains(&table.columns[at].id));
    let travel = |names: &[String]| match may_travel(module, &borrowed(names), source, destination) {
        Ok(()) => Ok(true),
        Err(DatumError::InsufficientPrivilege(_)) => Ok(false),
        Err(error) => Err(error),
    };
    if travel(&names(&summary.carried))? {
        return Ok(None);
    }

    let (policy, keys) = (residency(module)?, names(&summary.keys));
    let rows_min = |function: &str, columns: &[String]| {
        let (columns, keys) = (borrowed(columns), borrowed(&keys));
        let aggregate = Aggregate { function, columns: &columns, keys: &keys };
        match policy.may_aggregate(aggregate, source, destination) {
            Ok(Grouping::AtLeast(rows)) => Ok(rows),
            Ok(Grouping::Deny(reason)) => Err(refusal(&reason)),
            Err(error) => Err(no_answer(&error)),
        }
    };

    let mut terms = Terms { rows_min: rows_min("count", &[])?, guarded_calls: Vec::new() };
    for (at, (function, arguments)) in summary.calls.iter().enumerate() {
        let columns = names(&arguments.column_ids);
        if columns.is_empty() || travel(&columns)? {
            continue;
        }
        if !arguments.is_arithmetic {
            return Err(refusal("a call has a condition, or more than sums and products of columns"));
        }
        terms.rows_min = terms.rows_min.max(rows_min(function, &columns)?);
        terms.guarded_calls.push(at);
    }
    Ok(Some(terms))
}

fn borrowed(names: &[String]) -> Vec<&str> {
    names.iter().map(String::as_str).collect()
}
