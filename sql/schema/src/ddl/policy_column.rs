//! RESIDENCY and SHARD BY: hidden columns that a policy module fills. They are generated columns, so that every write computes them
//! and no statement can set them.

use super::policy::{check_names, undefined, version_must_rest};
use super::{index, locality};
use crate::domiciles::home_region_sql;
use crate::editor::Editor;
use catalog::job::{JobDetails, PlaceRows};
use catalog::partitioning::PartitionsByRow;
use catalog::{ColumnDescriptor, LocalityKind, ResidencyChange, TableDescriptor, reserved};
use datum::TypeId;
use planner::REGION_COLUMN;
use planner::parse::ddl::{LocalityClause, PolicyCall};
use planner::parse::stored::names_column;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy::{self, Purpose, Use};

/// The hidden column in front of the primary key's own in the keys of a table with SHARD BY.
const SHARD_COLUMN: &str = "meridian_shard";

/// Lets a module say where each row of a new REGIONAL BY ROW table lives.
///
/// # Errors
/// The module cannot be used; the table has no region column of its own.
pub fn residency(edit: &mut Editor<'_>, table: &mut TableDescriptor, call: &PolicyCall) -> SqlResult<()> {
    let sql = generation(edit, table, call, Purpose::Region)?;
    region_must_be_unread(table, call)?;
    follow(edit, table, call, &sql)
}
/// Of a table without rows.
fn follow(edit: &Editor<'_>, table: &mut TableDescriptor, call: &PolicyCall, sql: &str) -> SqlResult<()> {
    let region = region_column(table, call)?;
    region.default_sql = None;
    region.generated_sql = Some(format!("{sql}::{}", TypeId(region.type_oid)));
    table.watched_residency = None;
    table.is_residency_within_super_region = call.is_within_super_region;
    // A job that changes what the policy says has not announced itself to this table.
    let module = edit.snapshot().policy_module_named(table.database_id, &call.module);
    let rests = module.is_some_and(|(id, _)| version_must_rest(edit, id).is_ok());
    table.placed = rests && locality::regions_must_rest(&*edit.database()?).is_ok();
    Ok(())
}

/// Gives a residency policy to the new partitions of a table.
///
/// # Errors
/// As `residency`.
pub fn set_for_partitions(
    edit: &mut Editor<'_>,
    table: &mut TableDescriptor,
    call: &PolicyCall,
) -> SqlResult<()> {
    let sql = generation(edit, table, call, Purpose::Region)?;
    if table.partitions_by_row().is_none() {
        locality::set_for_partitions(edit, table, &LocalityClause::ByRow { column: None })?;
    }
    let Some(by_row) = by_row_mut(table).filter(|by_row| by_row.column_id == 0) else {
        return region_column(table, call).map(drop);
    };
    by_row.residency_sql = Some(sql);
    table.is_residency_within_super_region = call.is_within_super_region;
    Ok(())
}

fn by_row_mut(table: &mut TableDescriptor) -> Option<&mut PartitionsByRow> {
    table.partitioning.as_mut()?.by_row.as_mut()
}

/// The hidden column that a policy can fill, whatever it is called by now.
fn region_column<'t>(
    table: &'t mut TableDescriptor,
    call: &PolicyCall,
) -> SqlResult<&'t mut ColumnDescriptor> {
    let by_row = table.locality.kind == LocalityKind::ByRow as i32;
    let region = table.columns.iter_mut().find(|c| by_row && c.id == table.locality.column_id);
    region.filter(|c| c.hidden).ok_or_else(|| {
        let text = format!("RESIDENCY of table \"{}\" needs the region column that it fills", table.name);
        SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text)
            .with_hint("Use LOCALITY REGIONAL BY ROW without AS, or with a NOT VISIBLE column, or leave LOCALITY out.")
            .with_position(call.at)
    })
}

/// ALTER TABLE ... SET RESIDENCY: a job puts the policy in force, which first asks it about every stored row. A table that is not
/// REGIONAL BY ROW becomes so by a job before that, which then is the one that asks.
///
/// # Errors
/// As `residency`; 55000: the table is being rebuilt, or its regions change; 55006: a module is being replaced.
pub async fn set_residency(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    call: &PolicyCall,
    monitor: bool,
) -> SqlResult<()> {
    if table.is_partitioned() {
        set_for_partitions(edit, &mut table, call)?;
        return edit.put_table(id, table).await;
    }

    let sql = generation(edit, &table, call, Purpose::Region)?;
    if monitor {
        table.watched_residency = Some(sql);
        // Its writes are counted from now on.
        edit.txn.delete(reserved::watched_key(id)).await?;
        return edit.put_table(id, table).await;
    }
    region_must_be_unread(&table, call)?;
    if table.locality.kind == LocalityKind::ByRow as i32 {
        if table.new_primary.is_some() {
            index::must_rest(&table)?; // it tells why not
        }
        region_column(&mut table, call)?;
    } else {
        locality::set(edit, id, table, &LocalityClause::ByRow { column: None }, locality::Move::AfterCommit)
            .await?;
        let changed = edit.snapshot().table(id).ok_or_else(|| SqlError::internal("the table is gone"))?;
        table = (*changed.descriptor).clone();
    }
    if edit.schema.has_made(id) && index::is_empty(edit, &table, id).await? {
        follow(edit, &mut table, call, &sql)?;
        return edit.put_table(id, table).await;
    }
    locality::regions_must_rest(&*edit.database()?)?;
    // Either of two policies may be in force at the end, in the version that it has now.
    let old = policy::uses(&table).map(|(_, used)| used.module);
    let new = edit.snapshot().policy_module_named(table.database_id, &call.module).map(|(id, _)| id);
    old.chain(new).try_for_each(|module| version_must_rest(edit, module))?;
    let region = region_column(&mut table, call)?;
    let generated_sql = format!("{sql}::{}", TypeId(region.type_oid));
    let details = PlaceRows { table_id: id, generated_sql: generated_sql.clone() };
    let job_id = edit.add_job(JobDetails::PlaceRows(details)).await?;
    table.job_ids.push(job_id);
    let generated_sql = Some(generated_sql);
    table.residency_change = Some(Box::new(ResidencyChange {
        job_id,
        generated_sql,
        is_within_super_region: call.is_within_super_region,
        ..Default::default()
    }));
    edit.put_table(id, table).await
}

/// # Errors
/// 42P16: a generated column reads the region, which would be a generated one itself.
fn region_must_be_unread(table: &TableDescriptor, call: &PolicyCall) -> SqlResult<()> {
    let region = table.column(table.locality.column_id).map_or(REGION_COLUMN, |c| &c.name);
    let reads_it = |sql: &String| names_column(sql, region).unwrap_or(true);
    let Some(reader) = table.columns.iter().find(|c| c.generated_sql.as_ref().is_some_and(reads_it)) else {
        return Ok(());
    };
    let text = format!("generated column \"{}\" reads the region that RESIDENCY computes", reader.name);
    Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text).with_position(call.at))
}

/// ALTER TABLE ... DROP RESIDENCY: rows stay where they are, and say so when its job has ended.
///
/// # Errors
/// 42704: the table has no such policy.
pub async fn drop_residency(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    call: Option<&PolicyCall>,
) -> SqlResult<()> {
    let meant = |used: &Use| {
        let name = edit.snapshot().policy_module(used.module).map(|m| m.descriptor.name.clone());
        call.is_none_or(|call| Some(&call.module) == name.as_ref() && call.columns == used.columns)
    };
    if table.is_partitioned() && policy::residency(&table).is_some_and(|used| meant(&used)) {
        by_row_mut(&mut table).into_iter().for_each(|by_row| by_row.residency_sql = None);
        table.is_residency_within_super_region = false;
        return edit.put_table(id, table).await;
    }

    let in_force =
        policy::uses(&table).find(|(_, u)| u.purpose == Purpose::Region && meant(u)).map(|(c, _)| c.id);
    let is_watched = policy::watched(&table).is_some_and(|u| meant(&u));
    if in_force.is_none() && !is_watched {
        let text = format!("table \"{}\" has no such residency policy", table.name);
        let error = SqlError::new(SqlState::UNDEFINED_OBJECT, text);
        return Err(match call {
            Some(call) => error.with_position(call.at),
            None => error,
        });
    }
    if is_watched {
        table.watched_residency = None;
    }
    let Some(region) = table.columns.iter_mut().find(|c| Some(c.id) == in_force) else {
        return edit.put_table(id, table).await;
    };
    let default_sql = Some(home_region_sql(TypeId(region.type_oid)));
    if edit.schema.has_made(id) {
        (region.generated_sql, region.default_sql) = (None, default_sql);
        table.is_residency_within_super_region = false;
        return edit.put_table(id, table).await;
    }
    // Nobody may go by the policy to find rows any more when the first one is put elsewhere.
    let details = PlaceRows { table_id: id, generated_sql: String::new() };
    let job_id = edit.add_job(JobDetails::PlaceRows(details)).await?;
    table.job_ids.push(job_id);
    table.residency_change = Some(Box::new(ResidencyChange { job_id, default_sql, ..Default::default() }));
    edit.put_table(id, table).await
}

/// Lets a module say where in a new table's key space each row lies: puts its key in front of the primary key.
///
/// # Errors
/// The module cannot be used; the primary key does not have all of its columns.
pub fn shard_key(edit: &mut Editor<'_>, table: &mut TableDescriptor, call: &PolicyCall) -> SqlResult<()> {
    let sql = generation(edit, table, call, Purpose::ShardKey)?;
    if table.primary.buckets.is_some() {
        let text = format!("table \"{}\" cannot have both SHARD BY and a hashed primary key", table.name);
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text).with_position(call.at));
    }
    let in_key = |name: &String| {
        let id = table.column_by_name(name).map(|c| c.id);
        table.primary.constraint && table.primary.columns.iter().any(|k| Some(k.column_id) == id)
    };
    if let Some(name) = call.columns.iter().find(|name| !in_key(name)) {
        return Err(unusable_shard_column(table, name).with_position(call.at));
    }
    let module = edit.snapshot().policy_module_named(table.database_id, &call.module).map_or(0, |(id, _)| id);
    add_shard_column(edit, table, module, sql).map_err(|error| error.with_position(call.at))?;
    if let Some(shape) = policy::shard_shape(edit.snapshot(), table.database_id, &call.module)? {
        table.primary.shard_buckets = shape.buckets.unwrap_or(0);
        table.primary.shard_key_bytes = u32::try_from(shape.width).unwrap_or(0);
    }
    Ok(())
}

/// Explains why SHARD BY cannot use a column that is not in the keys of the table's rows.
fn unusable_shard_column(table: &TableDescriptor, name: &str) -> SqlError {
    let id = table.column_by_name(name).map(|column| column.id);
    let key = table
        .primary_key()
        .filter(|key| key.columns.iter().any(|part| Some(part.declared_column_id()) == id));
    let (problem, hint) = match key {
        None => (
            format!("needs column \"{name}\" in the primary key"),
            "Without it, rows with one primary key could lie in two places.",
        ),
        Some(key) if key.is_deferrable() => {
            ("cannot use a deferrable primary key".to_owned(), "Make the primary key NOT DEFERRABLE.")
        }
        Some(_) => (
            "cannot use a primary key with citext or a nondeterministic collation".to_owned(),
            "Use text with a deterministic collation in the primary key, and add a unique index on lower(...).",
        ),
    };
    let text = format!("SHARD BY of table \"{}\" {problem}", table.name);
    SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text).with_hint(hint)
}

/// Gives a new table the shard key of the one that it is interleaved in, if that has one. Its primary key begins with that of `parent`.
///
/// # Errors
/// As `add_shard_column`.
pub fn inherit_shard_key(
    edit: &Editor<'_>,
    table: &mut TableDescriptor,
    parent: &TableDescriptor,
) -> SqlResult<()> {
    let Some(used) = policy::shard_key(parent) else { return Ok(()) };
    let counterpart = |name: &String| {
        let id = parent.column_by_name(name)?.id;
        let at = parent.primary.columns.iter().position(|key| key.column_id == id)?;
        table.column(table.primary.columns.get(at)?.column_id).filter(|own| own.generated_sql.is_none())
    };
    let Some(columns) = used.columns.iter().map(counterpart).collect::<Option<Vec<_>>>() else {
        let text = format!(
            "table \"{}\" computes a column of the shard key of table \"{}\"",
            table.name, parent.name
        );
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text));
    };

    let sql = policy::call_sql(Purpose::ShardKey, used.module, &columns);
    add_shard_column(edit, table, used.module, sql)?;
    table.primary.shard_buckets = parent.primary.shard_buckets;
    table.primary.shard_key_bytes = parent.primary.shard_key_bytes;
    Ok(())
}

/// # Errors
/// 42701: the column's name is taken. 55006: the module's tables are being resharded, and this one would be missed.
fn add_shard_column(
    edit: &Editor<'_>,
    table: &mut TableDescriptor,
    module: u32,
    sql: String,
) -> SqlResult<()> {
    if table.columns.iter().any(|c| c.name == SHARD_COLUMN) {
        let text = format!("column name \"{SHARD_COLUMN}\" is what SHARD BY calls its own");
        return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, text));
    }
    if edit.snapshot().policy_module(module).is_some_and(|module| module.descriptor.reshard_id != 0) {
        version_must_rest(edit, module)?;
    }

    let id = table.take_column_id();
    table.columns.push(ColumnDescriptor {
        id,
        name: SHARD_COLUMN.to_owned(),
        type_oid: TypeId::BYTEA.0,
        typmod: -1,
        not_null: true,
        hidden: true,
        generated_sql: Some(sql),
        ..Default::default()
    });
    table.primary.shard_column_id = id;
    Ok(())
}

/// The expression that asks the module, after it has said that it takes the columns.
fn generation(
    edit: &mut Editor<'_>,
    table: &TableDescriptor,
    call: &PolicyCall,
    purpose: Purpose,
) -> SqlResult<String> {
    let module = edit.snapshot().policy_module_named(table.database_id, &call.module);
    let (module, _) = module.ok_or_else(|| undefined(&call.module).with_position(call.at))?;
    let refuse = |state, text: String| Err(SqlError::new(state, text).with_position(call.at));
    let is_filled = |c: &ColumnDescriptor| {
        c.generated_sql.is_some()
            || c.name == REGION_COLUMN
            || purpose == Purpose::Region && c.hidden && c.id == table.locality.column_id
    };
    let mut columns: Vec<&ColumnDescriptor> = Vec::with_capacity(call.columns.len());
    for name in &call.columns {
        match table.column_by_name(name) {
            None => return refuse(SqlState::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist")),
            Some(c) if is_filled(c) => {
                let text = format!("column \"{name}\" is computed, and so is what a policy says of it");
                return refuse(SqlState::INVALID_TABLE_DEFINITION, text);
            }
            Some(c) => columns.push(c),
        }
    }
    policy::check_columns(edit.snapshot(), module, purpose, &columns)
        .map_err(|e| e.with_position(call.at))?;
    check_names(edit, module, table, &columns)?;
    Ok(policy::call_sql(purpose, module, &columns))
}
