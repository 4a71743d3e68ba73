//! What a router lists for a report: the rules of the tables, the copies of the ranges, the sites of backups, and the replication slots.

use super::premises::{present_domiciles, unavailable};
use backup::records;
use catalog::backup::Site;
use catalog::{DatabaseDescriptor, Locality, TableDescriptor};
use control::{registry, view};
use datum::functions::string_any::quote_ident;
use evidence::Time;
use evidence::subject::{
    Backup, CopyKind, Crossed, CrossedKind, Omission, Policy, Premises, Range, RangeCopy, Slot, Table,
    Unverified, settings_digest,
};
use futures::future::try_join_all;
use kv::{DomicileId, RangeDescriptor};
use std::collections::{BTreeMap, BTreeSet};
use tables::crossings::{Crossing, Marks, are_exports_acknowledged};
use tables::policy::{self, Purpose};
use tables::snapshot::CatalogSnapshot;
use tables::{SqlResult, SqlState, residency};
use txn::Db;

/// By name. `catalog` has all of the database.
pub fn tables(catalog: &CatalogSnapshot, database_id: u32, database: &DatabaseDescriptor) -> Vec<Table> {
    let listed = |table: &TableDescriptor| {
        let indexes = table.all_indexes().chain(table.other_indexes());
        let mut domiciles: Vec<u32> = indexes.flat_map(|index| index.domiciles()).map(u32::from).collect();
        domiciles.sort_unstable();
        domiciles.dedup();
        Table {
            name: qualified_name(catalog, table),
            locality: virtual_catalog::locality_in(database, table),
            domiciles,
            policy: policy_of(catalog, table),
            is_misplaced: residency::leak_of_view(catalog, table).is_some(),
        }
    };

    let mut all: Vec<Table> = catalog.tables(database_id).map(|(_, table)| listed(table)).collect();
    all.sort_by(|a, b| a.name.cmp(&b.name));
    all
}

/// Lists the gaps in a database's rules, sorted. `catalog` has all of the database.
///
/// # Errors
/// 54000: the names in a module's settings cannot be checked in time.
pub fn omissions(catalog: &CatalogSnapshot, database_id: u32) -> SqlResult<Vec<Omission>> {
    let (mut all, mut protected_roots, mut asked) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let root_id = |id: u32| {
        std::iter::successors(Some(id), |id| catalog.table(*id)?.descriptor.parent_id()).last().unwrap_or(id)
    };
    for (id, table) in catalog.tables(database_id) {
        let Some(used) = policy::residency(table) else { continue };
        protected_roots.insert(root_id(id));
        let Some(module) = catalog.policy_module(used.module).filter(|_| asked.insert(used.module)) else {
            continue;
        };
        let columns: Vec<_> = used.columns.iter().filter_map(|name| table.column_by_name(name)).collect();
        let unmatched = match policy::unmatched_names(catalog, module, table, &columns) {
            Err(error) if error.code() == SqlState::PROGRAM_LIMIT_EXCEEDED => return Err(error),
            // A module that cannot be loaded lets no row be written or leave.
            found => found.unwrap_or_default(),
        };
        if unmatched.iter().any(|name| name.is_unknown) {
            all.insert(Omission::Name { module: module.descriptor.name.clone() });
        }
    }

    for (id, table) in catalog.tables(database_id) {
        let is_unplaced = !table.is_partitioned() && table.locality == Locality::default();
        if is_unplaced && table.parent_id().is_some() && protected_roots.contains(&root_id(id)) {
            all.insert(Omission::Partition { table: qualified_name(catalog, table) });
        }
    }
    Ok(all.into_iter().collect())
}

fn qualified_name(catalog: &CatalogSnapshot, table: &TableDescriptor) -> String {
    let schema = catalog.schema_name(table.schema_id).unwrap_or_default();
    format!("{}.{}", quote_ident(&schema), quote_ident(&table.name))
}

/// The copies of earlier releases that may break a rule of the database, if there are any.
///
/// # Errors
/// The system domicile does not answer.
pub async fn unverified(
    db: &Db,
    catalog: &CatalogSnapshot,
    database_id: u32,
    database: &DatabaseDescriptor,
) -> SqlResult<Option<Unverified>> {
    let has_rules =
        database.confines_any() || catalog.tables(database_id).any(|(_, table)| residency::has_policy(table));
    if !has_rules || !catalog.cluster_version.allows(residency::CHECKED_COPIES) {
        return Ok(None);
    }

    let job_errors = schema::jobs_with_unverified_errors(db).await?;
    let mut views: Vec<String> = catalog
        .views(database_id)
        .filter(|(_, view)| database.regions.len() > 1 && residency::has_unknown_sources(catalog, view))
        .map(|(_, view)| qualified_name(catalog, view))
        .collect();
    views.sort();
    Ok(Some(Unverified { views, job_errors }).filter(|found| *found != Unverified::default()))
}

fn policy_of(catalog: &CatalogSnapshot, table: &TableDescriptor) -> Option<Policy> {
    let used = policy::uses(table).map(|(_, used)| used).find(|used| used.purpose == Purpose::Region)?;
    let module = &catalog.policy_module(used.module)?.descriptor;
    let settings = module.settings.iter().map(|setting| (setting.name.as_str(), setting.value.as_str()));
    Some(Policy {
        module: module.name.clone(),
        columns: used.columns,
        code_sha256: module.sha256.iter().map(|byte| format!("{byte:02x}")).collect(),
        settings_sha256: settings_digest(settings.collect()),
        is_placed: table.placed,
    })
}

/// The ranges of all domiciles, and the ids of those that do not tell theirs.
///
/// # Errors
/// The system domicile does not answer.
pub async fn ranges(db: &Db, premises: &Premises) -> SqlResult<(Vec<Range>, Vec<u32>)> {
    let asked: Vec<_> =
        premises.domiciles.iter().map(|domicile| ranges_of(db, DomicileId(domicile.id))).collect();
    let answers = try_join_all(asked).await?;

    let (mut ranges, mut unlisted) = (Vec::new(), Vec::new());
    for (domicile, answer) in premises.domiciles.iter().zip(answers) {
        match answer {
            Some(found) => ranges.extend(found.iter().map(|range| copies_of(range, premises))),
            None => unlisted.push(domicile.id),
        }
    }
    Ok((ranges, unlisted))
}

/// A domicile that was removed or given up has none.
pub async fn ranges_of(db: &Db, id: DomicileId) -> SqlResult<Option<Vec<RangeDescriptor>>> {
    if registry::domicile(db, id).await.map_err(unavailable)?.is_none_or(|row| row.abandoned) {
        return Ok(Some(Vec::new()));
    }
    view::ranges_of_domicile(db, id).await.map_err(unavailable)
}

fn copies_of(range: &RangeDescriptor, premises: &Premises) -> Range {
    let mut copies = Vec::new();
    for replica in &range.replicas {
        let (cell, region) =
            (replica.store_id, premises.cell(replica.store_id).map(|cell| cell.region.clone()));
        let kind = match (replica.is_witness, replica.votes()) {
            (true, _) => CopyKind::Witness,
            (false, true) => CopyKind::Voter,
            (false, false) => CopyKind::NonVoter,
        };
        if range.keeps_columns_on(replica.store()) {
            copies.push(RangeCopy { kind: CopyKind::Columns, region: region.clone(), cell });
        }
        copies.push(RangeCopy { kind, region, cell });
    }
    copies.sort();
    Range { id: range.range_id, domicile: range.domicile_id, copies }
}

/// The tables whose rows have crossed a border, by the marks in one domicile.
///
/// # Errors
/// The domicile does not answer.
pub async fn crossed(
    db: &Db,
    catalog: &CatalogSnapshot,
    database_id: u32,
    domicile: DomicileId,
) -> SqlResult<Vec<Crossed>> {
    let mut all = Vec::new();
    for kind in [Crossing::Move, Crossing::Export] {
        for id in (Marks { kind, database_id, domicile }).table_ids(&db.begin(Default::default())).await? {
            let table = catalog.table(id).map(|table| table.descriptor).filter(|table| !table.dropped);
            let kind = match table.as_deref().filter(|_| kind == Crossing::Export) {
                None => CrossedKind::Remains,
                Some(table) if are_exports_acknowledged(table) => CrossedKind::Acknowledged,
                Some(_) => CrossedKind::Exported,
            };
            let table = table.map(|table| qualified_name(catalog, &table));
            all.push(Crossed { table, domicile: domicile.0, kind });
        }
    }
    all.dedup();
    Ok(all)
}

/// Of every location that has, or is to get, backups of the database or of the whole cluster.
///
/// # Errors
/// The system domicile does not answer.
pub async fn backups(db: &Db, database: &DatabaseDescriptor) -> SqlResult<Vec<Backup>> {
    let (sites, schedules, statuses) =
        tokio::try_join!(records::all_sites(db), records::all_schedules(db), records::all_statuses(db))?;
    let covers = |name: &str| name.is_empty() || name == database.name;

    let mut newest: BTreeMap<String, Option<Time>> = BTreeMap::new();
    for schedule in schedules.into_iter().filter(|schedule| covers(&schedule.database)) {
        newest.insert(schedule.location, None);
    }
    for status in statuses.into_iter().filter(|status| covers(&status.database)) {
        let restorable =
            (!status.last_restorable.is_zero()).then(|| Time::of_ns(status.last_restorable.wall_ns));
        let known = newest.entry(status.location).or_default();
        *known = restorable.max(*known);
    }

    let (domiciles, mut backups) = (present_domiciles(database), Vec::new());
    for (location, restorable) in newest {
        let own: Vec<Site> = sites.iter().filter(|site| site.location == location).cloned().collect();
        for domicile in &domiciles {
            // Without a site its backups fail, and so make no copy.
            let Ok(site) = backup::site_for(&own, domicile) else { continue };
            let region = Some(site.region.clone()).filter(|region| !region.is_empty());
            backups.push(Backup {
                location: location.clone(),
                domicile: domicile.domicile_id,
                region,
                restorable,
                super_region: site.super_region.clone(),
            });
        }
    }
    Ok(backups)
}

/// The replication slots of a database, by name.
///
/// # Errors
/// The system domicile does not answer.
pub async fn slots(db: &Db, database_id: u32, database: &DatabaseDescriptor) -> SqlResult<Vec<Slot>> {
    let now = db.clock().now().to_timestamp();
    let all = schema::slots::all(db).await?;

    let may_export =
        |name: &String| database.publication(name).is_some_and(|publication| publication.may_export);
    let listed = all.into_iter().filter(|slot| slot.database_id == database_id).map(|slot| Slot {
        may_export: slot.publications.iter().any(may_export),
        is_lost: slot.loss(now).is_some(),
        name: slot.name,
        plugin: slot.plugin,
        region: slot.region,
        publications: slot.publications,
    });
    Ok(listed.collect())
}
