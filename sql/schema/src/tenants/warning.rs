//! Warns when a schema change ends the isolation of tenants, and with it their cell class and their number of replicas.
//!
//! A tenant is a value of a table's shared column in one domicile. Any change of that column or domicile therefore ends it: SET SHARD
//! BY, another distribution column, `undistribute_table`, or another locality.

use super::record;
use super::task::has_tenants;
use catalog::reshard::Side;
use catalog::{DatabaseDescriptor, TableDescriptor};
use kv::DomicileId;
use std::collections::BTreeSet;
use tables::policy::{self, Purpose};
use tables::{SqlError, SqlResult, SqlState};
use txn::Db;

/// A warning names at most this many tenants.
const TENANTS_NAMED_MAX: usize = 20;

/// Returns the warning for the owner of a table that changes from `before` to `after`, if one is due.
///
/// # Errors
/// A domicile in which the table loses its tenants does not answer.
pub async fn isolation_warning(
    db: &Db,
    database: &DatabaseDescriptor,
    table_id: u32,
    before: &TableDescriptor,
    after: &TableDescriptor,
) -> SqlResult<Option<SqlError>> {
    let ended = &tenant_columns(before) - &tenant_columns(after);
    let has_residency_policy = policy::uses(before).any(|(_, used)| used.purpose == Purpose::Region);

    let mut names = BTreeSet::new();
    for (domicile, column_id) in ended {
        // The records contain values of rows, which may have to stay in their region.
        let region = database.region_of(domicile).unwrap_or_default();
        if database.hides(domicile, db.gateway_region())
            || has_residency_policy && region != db.gateway_region()
        {
            if has_tenants(db, domicile).await? {
                names.insert(format!("any in region \"{region}\""));
            }
            continue;
        }

        for tenant in record::read(&db.begin(Default::default()), domicile).await?.into_values() {
            if tenant.columns.get(&table_id) == Some(&column_id) {
                names.insert(tenant.value.text);
            }
        }
    }
    if names.is_empty() {
        return Ok(None);
    }

    let mut names = Vec::from_iter(names);
    if names.len() > TENANTS_NAMED_MAX {
        let more = names.split_off(TENANTS_NAMED_MAX).len();
        names.push(format!("{more} more"));
    }
    let text = format!("tenants of table \"{}\" lose their isolation and placement constraints", after.name);
    let hint = "If the table is still distributed, call meridian_place_tenant again once the change is complete. \
        ALTER TABLE ... SET CELL CLASS and SET COPIES apply to the whole table.";
    let detail = format!("Affected tenants: {}.", names.join(", "));
    Ok(Some(SqlError::warning(SqlState::WARNING, text).with_detail(detail).with_hint(hint)))
}

/// Returns the domiciles in which a table can have tenants once its jobs have ended, each with the id of the shared column.
fn tenant_columns(table: &TableDescriptor) -> BTreeSet<(DomicileId, u32)> {
    let coming = table.on_side(Side::New).or_else(|| table.in_other_shape().filter(|_| !table.is_draft()));
    let table = coming.as_ref().unwrap_or(table);
    let primary =
        table.new_primary.as_deref().filter(|new| new.id > table.primary.id).unwrap_or(&table.primary);

    let shares_one_column = primary.together.is_some_and(|together| together.columns == 1);
    let Some(key) = primary.key_columns().next().filter(|_| shares_one_column) else {
        return BTreeSet::new();
    };
    primary.domiciles().into_iter().map(|domicile| (domicile, key.column_id)).collect()
}
