//! The actions of ALTER TABLE. Each edits the descriptor, and declares what it needs of the stored rows.

use super::defaults::{self, Dropped};
use super::inheritance::links;
use super::views::{self, Going};
use super::{
    add_column, alter_column, alter_constraint, distribution, expiry, in_steps, index, keys, locality,
    moving, owner, policy_column, publication, references, row_security, storage, table as create_table,
    triggers, wishes,
};
use crate::editor::{Editor, rewrite_must_rest};
use catalog::expiry::{COLUMN, EXPIRE_AFTER, Expiry};
use catalog::rights::Dependents;
use catalog::{ColumnDescriptor, Feature, TableDescriptor};
use planner::parse::ddl::AlterTable;
use planner::parse::storage::{ParameterChange, StorageAction};
use planner::parse::stored::names_column;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy::{self, Purpose};

fn no_column(table: &TableDescriptor, column: &str) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_COLUMN,
        format!("column \"{column}\" of relation \"{}\" does not exist", table.name),
    )
}

/// Finds a column that a schema change may name. One that is being added counts, unless a job has yet to compute it.
pub fn position(table: &TableDescriptor, column: &str) -> SqlResult<usize> {
    let own = |id: u32| Some(id) == table.row_id() || id == table.primary.policy_column_id();
    let shown =
        |c: &ColumnDescriptor| (c.is_public() || !c.is_leaving() && c.generated_sql.is_none()) && !own(c.id);
    let found = table.columns.iter().position(|c| shown(c) && c.name == column);
    found.ok_or_else(|| no_column(table, column))
}

/// Runs one action: checks that no job is in its way, and hands the table to the function that edits and stores it.
pub async fn one(
    edit: &mut Editor<'_>,
    id: u32,
    table: TableDescriptor,
    action: &AlterTable,
) -> SqlResult<()> {
    check_no_job_conflicts(&table, action)?;
    apply(edit, id, table, action).await
}

fn check_no_job_conflicts(table: &TableDescriptor, action: &AlterTable) -> SqlResult<()> {
    let concerns_policy = match action {
        AlterTable::AddColumn { column, .. } => column.generated.is_some(),
        AlterTable::DropColumn { .. }
        | AlterTable::AlterColumnType { .. }
        | AlterTable::SetExpression { .. }
        | AlterTable::RenameColumn { .. }
        | AlterTable::SetResidency { monitor: false, .. }
        | AlterTable::DropResidency(_) => true,
        _ => false,
    };
    if concerns_policy {
        index::policy_must_rest(table)?;
    }

    if matches!(
        action,
        AlterTable::SetLocality(_) | AlterTable::SetResidency { .. } | AlterTable::DropResidency(_)
    ) {
        rewrite_must_rest(table)?;
    }
    Ok(())
}

#[rustfmt::skip]
async fn apply(edit: &mut Editor<'_>, id: u32, mut table: TableDescriptor, action: &AlterTable) -> SqlResult<()> {
    use AlterTable as A;
    match action {
        // `alter_statement` makes its constraints actions of their own.
        A::AddColumn { column, if_not_exists, .. } => match add_column::name_taken(&table, column) {
            None => add_column::add(edit, id, table, column).await,
            Some(taken) if *if_not_exists => {
                edit.notice(format!("{}, skipping", taken.0.message));
                Ok(())
            }
            Some(taken) => Err(taken),
        },
        A::DropColumn { name, if_exists, cascade } => drop_column(edit, id, table, name, *if_exists, *cascade).await,
        // `column_type` changes all types of a statement together.
        A::AlterColumnType { name, .. } => storage::follow_type(edit, id, table, name).await,
        A::SetDefault { column, sql } => alter_column::set_default(edit, id, table, column, sql).await,
        A::DropDefault { column } => alter_column::drop_default(edit, id, table, column).await,
        A::DropExpression { column, if_exists } => alter_column::drop_expression(edit, id, table, column, *if_exists).await,
        A::SetExpression { column, generation } => alter_column::set_expression(edit, id, table, column, &generation.sql).await,
        A::SetNotNull { column } => alter_column::set_not_null(edit, id, table, column).await,
        A::DropNotNull { column } => alter_column::drop_not_null(edit, id, table, column).await,
        A::AddIdentity { column, identity } => alter_column::add_identity(edit, id, table, column, identity).await,
        A::DropIdentity { column, if_exists } => alter_column::drop_identity(edit, id, table, column, *if_exists).await,
        A::AlterIdentity { column, always, options } =>
            alter_column::alter_identity(edit, id, table, column, *always, options).await,
        A::RenameColumn { from, to } => alter_column::rename(edit, id, table, from, to).await,

        A::AddConstraint(constraint) => alter_constraint::add(edit, id, table, constraint).await,
        A::DropConstraint { name, if_exists, cascade } =>
            alter_constraint::drop_one(edit, id, table, name, *if_exists, Dependents::of(*cascade)).await,
        A::ValidateConstraint { name } => alter_constraint::validate(edit, id, table, name).await,
        A::RenameConstraint { from, to } => alter_constraint::rename(edit, id, table, from, to).await,
        A::AlterConstraint { name, change } => alter_constraint::change(edit, id, table, name, *change).await,

        A::RenameTable { to } => rename_table(edit, id, table, to).await,
        A::Inherit { parent } => links::add(edit, id, table, parent).await,
        A::NoInherit { parent } => links::remove(edit, id, table, parent).await,

        A::SetSchema { to } => moving::move_table(edit, id, table, to).await,
        A::Owner { to } => owner::set_by_id(edit, id, to).await,
        A::RowSecurity(switch) => {
            row_security::switch(&mut table, *switch);
            edit.put_table(id, table).await
        }
        A::Triggers(switch) => triggers::switch::switch(edit, id, table, switch).await,
        A::Storage(StorageAction::Parameters(change)) => {
            let (of_expiry, rest) = expiry::split(change);
            storage::alter_table(edit, &mut table, &StorageAction::Parameters(rest))?;
            edit.put_table(id, table).await?;
            let Some(change) = of_expiry else { return Ok(()) };
            Box::pin(change_expiry(edit, id, &change)).await
        }
        A::Storage(action) => {
            storage::alter_table(edit, &mut table, action)?;
            edit.put_table(id, table).await
        }

        A::SetLocality(clause) => locality::set(edit, id, table, clause, locality::Move::of(edit)).await,
        A::Columnar(wish) => wishes::set_columnar(edit, id, table, *wish).await,
        A::CellClass(class) => wishes::set_class(edit, id, table, class.as_deref()).await,
        A::Copies(count) => wishes::set_copies(edit, id, table, *count).await,
        A::Distribute(wanted) => distribution::set(edit, id, table, wanted).await,
        A::SetResidency { call, monitor } => policy_column::set_residency(edit, id, table, call, *monitor).await,
        A::DropResidency(call) => policy_column::drop_residency(edit, id, table, call.as_ref()).await,
    }
}

/// Sets or resets options of expiry, and adds, changes or drops the column of `ttl_expire_after`.
pub async fn change_expiry(edit: &mut Editor<'_>, id: u32, change: &ParameterChange) -> SqlResult<()> {
    let mut table = edit.table_to_edit(id)?;
    let old = table.expiry().cloned();
    let new = expiry::changed(old.as_ref(), change)?;
    if new.is_some() {
        edit.snapshot().cluster_version.require(Feature::SCHEDULER)?;
        expiry::check_table(&edit.catalog, &table)?;
    }

    let interval = new.as_ref().and_then(|new| new.get(EXPIRE_AFTER)).map(str::to_owned);
    let loses_column = interval.is_none() && old.as_ref().is_some_and(Expiry::has_column);
    table.edit_storage(|storage| storage.expiry = new);
    match interval.as_deref().map(expiry::column) {
        // The output of SHOW CREATE TABLE, and a dump, define the column first.
        Some(column) => match table.columns.iter().position(|own| own.name == COLUMN) {
            Some(at) => {
                table.columns[at].default_sql = column.default_sql;
                edit.put_table(id, table).await?
            }
            None => add_column::add(edit, id, table, &column).await?,
        },
        None if loses_column => {
            edit.put_table(id, table.clone()).await?;
            drop_column(edit, id, table, COLUMN, true, false).await?
        }
        None => edit.put_table(id, table).await?,
    }
    expiry::check_expression(&edit.catalog, &edit.table_to_edit(id)?)
}

async fn rename_table(edit: &mut Editor<'_>, id: u32, mut table: TableDescriptor, to: &str) -> SqlResult<()> {
    if edit.name_taken(table.schema_id, to) {
        return Err(SqlError::new(SqlState::DUPLICATE_TABLE, format!("relation \"{to}\" already exists")));
    }
    table.name = to.to_owned();
    edit.put_table(id, table).await
}

/// Whether a column says where a row lives, or will when a new primary index is there.
pub fn says_region(table: &TableDescriptor, column_id: u32) -> bool {
    table.all_indexes().any(|i| !i.partitions.is_empty() && i.region_column_id == column_id)
        || table.partitions_by_row().is_some_and(|by_row| by_row.column_id == column_id)
}

/// Names of the generated columns that are computed from `column`.
pub fn generated_from(table: &TableDescriptor, column: &str) -> SqlResult<Vec<String>> {
    let mut out = Vec::new();
    for c in &table.columns {
        if let Some(sql) = &c.generated_sql
            && names_column(sql, column)?
        {
            out.push(c.name.clone());
        }
    }
    Ok(out)
}

pub async fn drop_column(
    edit: &mut Editor<'_>,
    id: u32,
    table: TableDescriptor,
    name: &str,
    if_exists: bool,
    cascade: bool,
) -> SqlResult<()> {
    if position(&table, name).is_err() {
        if if_exists {
            edit.notice(format!("column \"{name}\" of relation \"{}\" does not exist, skipping", table.name));
            return Ok(());
        }
        return Err(no_column(&table, name));
    }
    if !cascade {
        expiry::refuse_drop(&table, name)?;
    }
    references::release_column(edit, id, table.columns[position(&table, name)?].id, Dependents::of(cascade))
        .await?;
    let column = droppable(&table, name)?;
    Box::pin(publication::release_column(edit, id, &column, Dependents::of(cascade))).await?;
    let column = column.id;
    views::release(edit, Going::Column { table: id, column }, Dependents::of(cascade)).await?;
    defaults::release(edit, Dropped::Column { table: id, column }, Dependents::of(cascade)).await?;
    if let Some(attribute) = super::types::Attribute::of_column(id, &table, name) {
        Box::pin(attribute.release(edit, Dependents::of(cascade))).await?;
    }
    let (of_table, readers) = (&table.name, generated_from(&table, name)?);
    if !readers.is_empty() && !cascade {
        let depends = |r: &String| {
            format!("column {r} of table {of_table} depends on column {name} of table {of_table}")
        };
        let details: Vec<String> = readers.iter().map(depends).collect();
        return Err(SqlError::new(
            SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
            format!("cannot drop column {name} of table {of_table} because other objects depend on it"),
        )
        .with_detail(details.join("\n"))
        .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
    }
    // No generated column reads another: there are no readers of readers.
    for reader in &readers {
        if table.column_by_name(reader).is_none() {
            return Err(being_built(&table, &format!("generated column \"{reader}\"")));
        }
        edit.notice(format!("drop cascades to column {reader} of table {of_table}"));
        let column = &table.columns[position(&table, reader)?];
        Box::pin(publication::release_column(edit, id, column, Dependents::Cascade)).await?;
        let column = column.id;
        views::release(edit, Going::Column { table: id, column }, Dependents::Cascade).await?;
        references::release_column(edit, id, column, Dependents::Cascade).await?;
        drop_alone(edit, id, reader).await?;
    }
    drop_alone(edit, id, name).await
}

/// The column, if it can go.
fn droppable(table: &TableDescriptor, name: &str) -> SqlResult<ColumnDescriptor> {
    let column = table.columns[position(table, name)?].clone();
    super::partitions::check_dropped_column(table, name)?;
    let refuse = |why: &str, hint: &str| {
        let text = format!("cannot drop column \"{name}\": {why} of table \"{}\"", table.name);
        Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text).with_hint(hint))
    };
    if says_region(table, column.id) {
        return refuse(
            "it says the region of rows",
            "ALTER TABLE ... SET LOCALITY REGIONAL BY TABLE first; before that DROP RESIDENCY, if it has one.",
        );
    }
    if table.distribution_column() == Some(column.id) {
        return refuse("it is the distribution column", "SELECT undistribute_table(...) first.");
    }
    let says_where =
        |used: &policy::Use| used.purpose == Purpose::Region && used.columns.iter().any(|c| c == name);
    if policy::all_uses(table).any(|used| says_where(&used)) {
        return refuse("a policy is asked about it for rows", "ALTER TABLE ... DROP RESIDENCY first.");
    }
    Ok(column)
}

/// Drops a column that no generated one reads.
async fn drop_alone(edit: &mut Editor<'_>, id: u32, name: &str) -> SqlResult<()> {
    let mut table = (*edit.snapshot().table(id).expect("its column is being dropped").descriptor).clone();
    let column = droppable(&table, name)?;
    if expiry::needs_column(&table, name)? {
        edit.notice(format!("drop cascades to the expiry of the rows of table {}", table.name));
        table.edit_storage(|storage| storage.expiry = None);
    }
    // Constraints over the column go with it, as in PostgreSQL.
    if table.primary.holds_column(column.id) {
        keys::drop_primary_key(edit, &mut table)?;
    }
    let mut kept = Vec::new();
    for check in std::mem::take(&mut table.checks) {
        if !names_column(&check.check_sql, name)? {
            kept.push(check);
        }
    }
    table.checks = kept;
    let with_it: Vec<u32> =
        table.indexes.iter().filter(|i| i.holds_column(column.id)).map(|i| i.id).collect();
    edit.put_table(id, table).await?;
    for index_id in with_it {
        let table = edit.snapshot().table(id).expect("it was just written");
        index::remove(edit, id, (*table.descriptor).clone(), index_id).await?;
    }
    if column.owned_sequence != 0 {
        create_table::forget(edit, column.owned_sequence).await?;
    }
    super::grant::forget_column(edit, id, column.id).await?;
    let mut table = (*edit.snapshot().table(id).expect("it was just written").descriptor).clone();
    if in_steps::is_needed(edit, id, &table) {
        return in_steps::drop_column(edit, id, table, column.id).await;
    }
    table.columns.retain(|c| c.id != column.id);
    edit.put_table(id, table).await
}

/// 55000: a change that goes through all rows would miss what the job at work writes.
pub fn being_built(table: &TableDescriptor, what: &str) -> SqlError {
    let text = format!("{what} of table \"{}\" is being built", table.name);
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_hint("Wait for its job (SHOW JOBS), then try again.")
}
