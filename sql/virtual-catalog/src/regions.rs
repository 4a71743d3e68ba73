//! Where databases and tables live: regions, goals, and the ranges that hold each part of each index.

use super::cluster::{RangeDetail, RangeRow};
use super::definition::{Rows, row, texts};
use super::locality::locality;
use super::range_index::RangeIndex;
use super::together::GroupIds;
use super::{audience, policies};
use catalog::IndexDescriptor;
use kv::key::index_span;
use kv::{DomicileDescriptor, DomicileId, SurvivalGoal};
use tables::SessionCatalog;
use tables::residency::{self, Rule};

fn survival_goal(goal: SurvivalGoal) -> &'static str {
    match goal {
        SurvivalGoal::Zone => "zone",
        SurvivalGoal::Region => "region",
        SurvivalGoal::ZoneAndNode => "zone and node",
    }
}

/// Databases; what is about regions is NULL where there are none.
pub fn databases(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, d) in catalog.snapshot.databases() {
        let has_regions = !d.regions.is_empty();
        let has_goal = has_regions || d.survival_goal() != SurvivalGoal::Zone;
        let placement = if d.is_placement_restricted { "restricted" } else { "default" };
        row!(rows, {
            name: &d.name, primary_region: has_regions.then_some(&d.primary_region),
            regions: texts(d.regions.iter().map(|r| r.name.clone())),
            survival_goal: has_goal.then(|| survival_goal(d.survival_goal())), placement: has_regions.then_some(placement),
            expires: d.expires_ns.map(super::time::time), is_backed_up: !d.is_excluded_from_backups,
            postgres_version: d.postgres_version().major().cast_signed(),
        });
    }
}

pub fn regions(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, d) in catalog.snapshot.databases() {
        for r in &d.regions {
            let state = if r.closed { "changing" } else { "public" };
            row!(rows, {
                database: &d.name, region: &r.name, is_primary: r.name == d.primary_region, state: state,
                domicile_id: i64::from(r.domicile_id),
            });
        }
    }
}

pub fn super_regions(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, database) in catalog.snapshot.databases() {
        for super_region in &database.super_regions {
            let has_own_goal = super_region.survival.is_some();
            let goal = if has_own_goal { super_region.survival() } else { database.survival_goal() };
            row!(rows, {
                database_name: &database.name, super_region_name: &super_region.name,
                regions: texts(super_region.regions.clone()), survival_goal: survival_goal(goal),
                has_own_goal: has_own_goal, leaving: texts(super_region.leaving.clone()),
            });
        }
    }
}

/// Where copies may lie, as the placement driver knows it. Without permitted regions they may lie anywhere.
pub fn domiciles(rows: &mut Rows<'_>, catalog: &SessionCatalog, domiciles: Vec<DomicileDescriptor>) {
    let sees = audience::sees_domicile(catalog);
    for d in domiciles.iter().filter(|d| sees(d.id())) {
        row!(rows, {
            domicile_id: i64::from(d.domicile_id), domicile: &d.name,
            permitted_regions: (!d.regions.is_empty()).then(|| texts(d.regions.clone())),
            home_region: (!d.home_region.is_empty()).then_some(&d.home_region), is_global: d.global,
            is_restricted: d.hides_keys, voters: d.voters.cast_signed(),
        });
    }
}

/// Tables of all databases. While one moves to another locality, it has the new one already and the state says so.
pub fn tables(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let snapshot = &catalog.snapshot;
    for (database_id, database) in snapshot.databases() {
        let groups = GroupIds::new(catalog, database_id);
        for (id, table) in snapshot.tables(database_id) {
            let shared =
                table.shared_columns().into_iter().filter_map(|id| Some(table.column(id)?.name.clone()));
            let schema = snapshot.schema_name(table.schema_id).unwrap_or_default();
            let state = if table.new_primary.is_some() { "changing" } else { "public" };
            let (residency, watched) = policies::residency(catalog, table);
            row!(rows, {
                database: &database.name, schema_name: &schema, table_name: &table.name, table_id: id,
                locality: locality(catalog, table), state: state,
                residency: residency, watched_residency: watched, shard_by: policies::shard_by(catalog, table),
                buckets: table.primary.buckets.map(|buckets| buckets.count.cast_signed()),
                group_id: groups.of(table), group_columns: groups.of(table).map(|_| texts(shared)),
            });
        }
    }
}

/// Materialized views that an earlier release has filled with rows which may not lie in the primary region.
pub fn misplaced_views(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let snapshot = &catalog.snapshot;
    for (database_id, database) in snapshot.databases() {
        for (_, view) in snapshot.views(database_id) {
            let Some(leak) = residency::leak_of_view(snapshot, view) else { continue };
            let schema = snapshot.schema_name(view.schema_id).unwrap_or_default();
            let rule = match leak.rule {
                Rule::Placement => "placement",
                Rule::Policy => "policy",
                Rule::SuperRegion => "super region",
            };
            row!(rows, {
                database: &database.name, schema_name: &schema, view_name: &view.name,
                source: leak.table.as_deref().unwrap_or(leak.view), region: &leak.region, rule: rule,
            });
        }
    }
}

/// The parts of an index: region, if it has one, and domicile.
fn parts(index: &IndexDescriptor) -> Vec<(Option<&str>, DomicileId)> {
    if index.partitions.is_empty() {
        return vec![(None, DomicileId(index.domicile_id))];
    }
    index.partitions.iter().map(|p| (Some(&*p.region), DomicileId(p.domicile_id))).collect()
}

/// A row for each range that holds a piece of a part of an index; small tables of a domicile share one.
pub fn table_ranges(rows: &mut Rows<'_>, catalog: &SessionCatalog, ranges: &[RangeRow], detail: RangeDetail) {
    let (snapshot, ranges) = (&catalog.snapshot, RangeIndex::new(ranges));
    for (database_id, database) in snapshot.databases() {
        for (id, table) in snapshot.tables(database_id) {
            let schema = snapshot.schema_name(table.schema_id).unwrap_or_default();
            for index in table.all_indexes().filter(|i| i.is_public() || i.id == table.primary.id) {
                for (region, domicile) in parts(index) {
                    let span = index_span(domicile, id, index.id);
                    for r in ranges.overlapping(&span) {
                        row!(rows, {
                            database: &database.name, schema_name: &schema, table_name: &table.name, table_id: id,
                            index_name: &index.name, index_id: index.oid, region: region,
                            range_id: i64::try_from(r.range_id).unwrap_or(i64::MAX), domicile: &r.domicile,
                            leaseholder: r.leaseholder.as_ref(), leaseholder_region: r.leaseholder_region.as_ref(),
                            replicas: texts(r.replicas.clone()), replica_regions: texts(r.replica_regions.clone()),
                            start_key: detail.key(&r.span.start), end_key: detail.key(&r.span.end),
                            bytes: i64::try_from(r.bytes).unwrap_or(i64::MAX), state: &r.state, placement: &r.placement,
                            witnesses: texts(r.witnesses.clone()), non_voters: texts(r.non_voters.clone()),
                        });
                    }
                }
            }
        }
    }
}
