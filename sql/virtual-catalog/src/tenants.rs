//! `citus_stat_tenants` and `meridian_catalog.hot_tenants`: the tenants that the statements of all routers have worked for.

use super::audience;
use super::definition::{Rows, row};
use super::together::GroupIds;
use catalog::rights::Need;
use datum::Datum;
use std::collections::BTreeMap;
use tables::SessionCatalog;
use tables::activity::tenants::TenantLoad;

/// A tenant that has just begun has no rate yet.
const COUNTED_MICROS_MIN: u64 = 1_000_000;

/// A tenant is a value of its table, so only the table's owner and the roles that may read all of it see the value.
fn shown_tenant<'l>(catalog: &SessionCatalog, load: &'l TenantLoad) -> Option<&'l String> {
    let table = catalog.snapshot.table(load.table_id)?.descriptor;
    let may_read = catalog.may(Need::Inherit(table.owner)).is_ok()
        || catalog.snapshot.shows_values(catalog.user_id, &table, 0);
    load.tenant.as_ref().filter(|_| may_read && audience::sees_tenants_of(catalog, load.database_id))
}

/// A row for each router and each of its tenants in this database, the busiest first.
pub(super) fn citus_stat_tenants(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let (survey, groups) = ((catalog.survey)(), GroupIds::new(catalog, catalog.database_id));
    let mut loads: Vec<&TenantLoad> =
        survey.tenants.iter().filter(|load| load.database_id == catalog.database_id).collect();
    loads.sort_by_key(|load| std::cmp::Reverse((load.this_period + load.last_period).statements));

    let count = |number: u64| i32::try_from(number).unwrap_or(i32::MAX);
    let seconds = |micros: u64| Datum::Float8(micros as f64 / 1e6);
    for load in loads {
        let Some(group) =
            catalog.snapshot.table(load.table_id).and_then(|table| groups.of(&table.descriptor))
        else {
            continue;
        };
        let (this, last) = (load.this_period, load.last_period);
        row!(rows, {
            nodeid: count(load.router_id & u64::from(i32::MAX.unsigned_abs())), colocation_id: group.cast_signed(),
            tenant_attribute: shown_tenant(catalog, load), read_count_in_this_period: count(this.reads),
            read_count_in_last_period: count(last.reads), query_count_in_this_period: count(this.statements),
            query_count_in_last_period: count(last.statements), cpu_usage_in_this_period: seconds(this.busy_micros),
            cpu_usage_in_last_period: seconds(last.busy_micros),
        });
    }
}

/// A row for each tenant and each region whose routers work for it, the busiest first. One whose value is not shown cannot be
/// told from others, so it has a row for each router.
pub(super) fn hot_tenants(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let (survey, snapshot) = ((catalog.survey)(), &catalog.snapshot);
    let mut groups: BTreeMap<u32, GroupIds> = BTreeMap::new();
    let mut sums: BTreeMap<(u32, Option<&String>, &String, usize), [f64; 4]> = BTreeMap::new();
    for (position, load) in
        survey.tenants.iter().enumerate().filter(|(_, load)| audience::sees_into(catalog, load.database_id))
    {
        let of_database =
            groups.entry(load.database_id).or_insert_with(|| GroupIds::new(catalog, load.database_id));
        let Some(group) = snapshot.table(load.table_id).and_then(|table| of_database.of(&table.descriptor))
        else {
            continue;
        };

        let (all, seconds) =
            (load.this_period + load.last_period, load.counted_micros.max(COUNTED_MICROS_MIN) as f64 / 1e6);
        let tenant = shown_tenant(catalog, load);
        let apart = if tenant.is_some() { 0 } else { position };
        let rates = sums.entry((group, tenant, &load.router_region, apart)).or_default();
        for (rate, count) in rates.iter_mut().zip([all.statements, all.reads, all.rows, all.busy_micros]) {
            *rate += count as f64 / seconds;
        }
    }

    let mut sums: Vec<_> = sums.into_iter().collect();
    sums.sort_by(|(_, a), (_, b)| b[3].total_cmp(&a[3]));
    for ((group, tenant, region, _), [statements, reads, row_count, busy_micros]) in sums {
        let Some(table) = snapshot.table(group).map(|table| table.descriptor) else { continue };
        let Some(database) = snapshot.database_by_id(table.database_id) else { continue };
        row!(rows, {
            database: &database.name, schema_name: snapshot.schema_name(table.schema_id).unwrap_or_default(),
            table_name: &table.name, group_id: group, tenant: tenant, router_region: region,
            statements_per_second: Datum::Float8(statements), reads_per_second: Datum::Float8(reads),
            rows_per_second: Datum::Float8(row_count), busy_ms_per_second: Datum::Float8(busy_micros / 1e3),
        });
    }
}
