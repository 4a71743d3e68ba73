//! `isolate_tenant_to_new_shard`, `meridian_place_tenant` and `meridian_release_tenant`. Like SPLIT AT, they act at once.

use super::context::AdminContext;
use super::distribute::{Arguments, relation_name};
use super::rebalance::check_transfer_mode;
use catalog::rights::{Need, Object};
use catalog::row::IndexCodec;
use catalog::{DatabaseDescriptor, Feature, TableDescriptor};
use datum::{Datum, TypeId};
use kv::DomicileId;
use planner::parse::distribute::TenantFunction;
use schema::tenants::{self, Change, Outcome, TenantValue, Verb};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::reads::Reads;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

/// One row of arguments, checked.
struct Call {
    change: Change,
    table: Arc<TableDescriptor>,
    domiciles: Vec<DomicileId>,
}

fn name_of(function: TenantFunction) -> &'static str {
    match function {
        TenantFunction::Isolate => "isolate_tenant_to_new_shard",
        TenantFunction::Place => "meridian_place_tenant",
        TenantFunction::Release => "meridian_release_tenant",
    }
}

/// Gives a result for each row of arguments, which is NULL if its table or tenant is. All rows are checked before the first acts.
///
/// # Errors
/// For the client.
pub(crate) async fn change_tenants(
    admin: &AdminContext<'_>,
    catalog: &Arc<SessionCatalog>,
    function: TenantFunction,
    Arguments { query, rows, reads }: &Arguments,
) -> SqlResult<Vec<Datum>> {
    admin.require_read_write(name_of(function))?;
    catalog.snapshot.cluster_version.require(Feature::TENANTS)?;
    let database = catalog.snapshot.database_by_id(catalog.database_id).cloned();
    let database = database.ok_or_else(|| SqlError::internal("the session's database is gone"))?;

    let tenant_type = query.fields.get(1).map_or(TypeId::TEXT, |field| field.ty.id);
    let mut calls: Vec<(usize, Call)> = Vec::new();
    for (at, row) in rows.iter().enumerate().filter(|(_, row)| !row.iter().take(2).any(Datum::is_null)) {
        calls.push((at, checked_call(admin, (catalog, &database), function, (row, tenant_type), reads)?));
    }
    catalog.snapshot.check_answered()?;

    let mut by_domicile: BTreeMap<DomicileId, Vec<usize>> = BTreeMap::new();
    for (position, (_, call)) in calls.iter().enumerate() {
        call.domiciles.iter().for_each(|domicile| by_domicile.entry(*domicile).or_default().push(position));
    }
    let mut outcomes: Vec<Vec<Outcome>> = vec![Vec::new(); calls.len()];
    for (domicile, positions) in by_domicile {
        let changes = positions.iter().map(|position| calls[*position].1.change.clone()).collect();
        let answers = tenants::change(&admin.services.db, &database, domicile, changes).await?;
        positions.into_iter().zip(answers).for_each(|(position, outcome)| outcomes[position].push(outcome));
    }

    let mut results = vec![Datum::Null; rows.len()];
    for ((at, call), outcomes) in calls.iter().zip(&outcomes) {
        results[*at] = result_of(call, outcomes)?;
    }
    Ok(results)
}

fn checked_call(
    admin: &AdminContext<'_>,
    (catalog, database): (&Arc<SessionCatalog>, &Arc<DatabaseDescriptor>),
    function: TenantFunction,
    (row, tenant_type): (&Vec<Datum>, TypeId),
    reads: &Reads,
) -> SqlResult<Call> {
    let text = |at: usize| row.get(at).and_then(Datum::as_str);
    let name = relation_name(text(0).unwrap_or_default())?;
    let found = catalog.find_relation(&name)?.and_then(|(_, id)| catalog.snapshot.table(id));
    let found = found
        .ok_or_else(|| SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is not a table")))?;
    let (id, table) = (found.id, found.descriptor);

    let members = owned_group(admin, catalog, &table)?;
    let is_superuser = catalog.may(Need::Superuser).is_ok();
    let (verb, class, voters) = match function {
        TenantFunction::Isolate => {
            check_transfer_mode(text(3))?;
            if members > 1 && !text(2).is_some_and(|option| option.eq_ignore_ascii_case("cascade")) {
                let text = format!("cannot isolate tenant because \"{}\" has colocated tables", table.name);
                return Err(SqlError::unsupported(text)
                    .with_hint("Give 'CASCADE' as the third argument, to isolate it in all of them."));
            }
            (Verb::Isolate, String::new(), 0)
        }
        TenantFunction::Place if is_superuser => (
            Verb::Place,
            schema::checked_class(text(2))?,
            schema::checked_copies(row.get(3).and_then(Datum::as_i64))?,
        ),
        TenantFunction::Place => {
            return Err(needs_superuser("choose the cells or the number of copies of a tenant"));
        }
        TenantFunction::Release => {
            (if is_superuser { Verb::Release } else { Verb::ReleaseUnlessPlaced }, String::new(), 0)
        }
    };

    reads.check_boundaries(catalog, &table.primary.domiciles(), name_of(function))?;
    let codec = IndexCodec::new(id, &table, &table.primary)?;
    if codec.key_columns.first().is_none_or(|column| column.position >= table.columns.len()) {
        return Err(SqlError::unsupported(format!(
            "cannot isolate tenant because the key of \"{}\" begins with a computed value",
            table.name
        )));
    }
    let value = TenantValue::new(&codec, &(row[1].clone(), tenant_type), &admin.eval)?;
    let change = Change { verb: verb as i32, table_id: id, value, class, voters };
    let domiciles = domiciles_of(database, &table, &admin.services.options.region)?;
    admin.check_trigger_write(&table.name, &domiciles)?;
    Ok(Call { change, domiciles, table })
}

/// The number of tables in the group of one.
///
/// # Errors
/// It has no tenants, or one of them is not the role's or not committed.
fn owned_group(
    admin: &AdminContext<'_>,
    catalog: &SessionCatalog,
    table: &TableDescriptor,
) -> SqlResult<usize> {
    catalog.may(Need::Own(Object::table(table)))?;
    schema::cuts::must_last(&catalog.snapshot, table, "an isolated tenant")?;
    let Some(group) = table.group().filter(|_| table.shared_columns().len() == 1) else {
        let text =
            format!("cannot isolate tenant because \"{}\" is not distributed by one column", table.name);
        return Err(SqlError::unsupported(text)
            .with_hint("Call create_distributed_table first, or cut its ranges by SPLIT AT."));
    };

    let mut count = 0;
    for (id, member) in
        catalog.snapshot.tables(table.database_id).filter(|(_, other)| other.group().as_ref() == Some(&group))
    {
        catalog.may(Need::Own(Object::table(member)))?;
        if admin.txn.schema.has_changed(id) {
            let text =
                format!("cannot isolate tenant because this transaction has changed \"{}\"", member.name);
            return Err(SqlError::unsupported(text).with_hint("Commit first."));
        }
        count += 1;
    }
    Ok(count)
}

/// The name of a tenant must not cross a border. So of a table in several regions, only the parts on the router's side are meant.
fn domiciles_of(
    database: &DatabaseDescriptor,
    table: &TableDescriptor,
    region: &str,
) -> SqlResult<Vec<DomicileId>> {
    let mut domiciles = table.primary.domiciles();
    if !table.primary.partitions.is_empty() {
        let own = database.super_region_of(region).map(|own| catalog::Reach::Within(&own.regions));
        domiciles.retain(|domicile| {
            let reach = database.reach(*domicile);
            reach.allows(region) && own.is_none_or(|own| own.covers(reach))
        });
    }
    if domiciles.is_empty() {
        let text = format!("table \"{}\" has no rows in this router's region \"{region}\"", table.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
            .with_hint("Connect to a router in the tenant's region."));
    }
    Ok(domiciles)
}

fn needs_superuser(what: &str) -> SqlError {
    SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("must be superuser to {what}"))
}

/// `outcomes`: one for each domicile.
fn result_of(call: &Call, outcomes: &[Outcome]) -> SqlResult<Datum> {
    match call.change.verb() {
        Verb::Isolate if outcomes.iter().all(|own| own.was_isolated && own.was_complete) => {
            let text = format!("table \"{}\" has already been isolated for the given value", call.table.name);
            Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text))
        }
        Verb::Isolate | Verb::Place => {
            Ok(outcomes.first().map_or(Datum::Null, |own| Datum::Int8(own.range_id.cast_signed())))
        }
        Verb::ReleaseUnlessPlaced if outcomes.iter().any(|own| own.was_placed) => {
            Err(needs_superuser("release a tenant that has a class of cells or a number of copies"))
        }
        Verb::Release | Verb::ReleaseUnlessPlaced => {
            Ok(Datum::Bool(outcomes.iter().any(|own| own.was_isolated)))
        }
    }
}
