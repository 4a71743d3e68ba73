//! ALTER TABLE as a whole: finds the table, decides whether the statement rewrites it, and runs its actions in order.

use super::alter::{self, position};
use super::column_type::{self, TypeChange};
use super::index::{self, Rows};
use super::{draft, sequence};
use crate::editor::{Editor, undefined_table};
use catalog::{Feature, TableDescriptor};
use planner::parse::ddl::{AlterTable, ColumnDef, ObjectName, TableConstraint};
use planner::{CatalogView, Relation};
use tables::error::{SqlError, SqlResult, SqlState};

/// The order of the actions in a statement that changes types or rewrites, as in PostgreSQL.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Drop,
    ChangeType,
    AddColumn,
    AddKey,
    Rest,
}

pub async fn alter(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    if_exists: bool,
    actions: &[AlterTable],
) -> SqlResult<()> {
    edit.catalog.use_schema_of(name)?;
    match (edit.catalog.relation(name.schema.as_deref(), &name.name), actions) {
        (Some(Relation::Virtual(_)), _) => {
            let text = format!("permission denied: \"{}\" is a system catalog", name.name);
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text));
        }
        (Some(Relation::Sequence { .. }), [AlterTable::RenameTable { to }]) => {
            return sequence::rename(edit, name, if_exists, to).await;
        }
        (Some(Relation::Sequence { id, .. }), [AlterTable::Owner { to }]) => {
            return super::owner::set_by_id(edit, id, to).await;
        }
        (None, [AlterTable::RenameTable { to }]) if edit.find_index(name)?.is_some() => {
            return index::rename(edit, name, if_exists, to).await;
        }
        _ => {}
    }

    let Some((id, table)) = edit.find_table(name)? else {
        if if_exists {
            edit.notice(format!("relation \"{}\" does not exist, skipping", name.name));
            return Ok(());
        }
        return Err(undefined_table(name));
    };
    edit.covered(id)?;

    for action in actions {
        if needs_rewrite(edit, id, &table, action, actions).await? {
            draft::begin(edit, id).await?;
        }
    }
    run(edit, id, actions).await?;
    if table.is_draft() && actions.iter().all(fits_every_row) {
        return Ok(());
    }
    draft::end_statement(edit, id).await
}

async fn run(edit: &mut Editor<'_>, id: u32, actions: &[AlterTable]) -> SqlResult<()> {
    let before = edit.table_to_edit(id)?;
    let mut changes: Vec<TypeChange<'_>> = actions.iter().filter_map(TypeChange::of).collect();
    let mut actions: Vec<&AlterTable> = actions.iter().collect();
    if before.is_draft() || !changes.is_empty() {
        actions.sort_by_key(|action| phase(action));
    }

    for action in actions {
        let table = edit.table_to_edit(id)?;
        alter::one(edit, id, table, action).await?;
        if phase(action) == Phase::ChangeType && !changes.is_empty() {
            column_type::change(edit, id, &before.columns, &std::mem::take(&mut changes)).await?;
        }
    }
    Ok(())
}

/// Whether no stored row can stand in the way of an action.
fn fits_every_row(action: &AlterTable) -> bool {
    phase(action) == Phase::Drop
        || matches!(
            action,
            AlterTable::SetDefault { .. } | AlterTable::RenameColumn { .. } | AlterTable::RenameTable { .. }
        )
}

fn phase(action: &AlterTable) -> Phase {
    match action {
        AlterTable::DropColumn { .. }
        | AlterTable::DropConstraint { .. }
        | AlterTable::DropDefault { .. }
        | AlterTable::DropNotNull { .. }
        | AlterTable::DropIdentity { .. }
        | AlterTable::DropExpression { .. } => Phase::Drop,
        AlterTable::AlterColumnType { .. } => Phase::ChangeType,
        AlterTable::AddColumn { .. } => Phase::AddColumn,
        AlterTable::AddConstraint(
            TableConstraint::PrimaryKey { .. }
            | TableConstraint::Unique { .. }
            | TableConstraint::UsingIndex { .. },
        ) => Phase::AddKey,
        _ => Phase::Rest,
    }
}

/// Whether an action changes stored rows, or could not be taken back whole by the jobs for single columns and indexes.
async fn needs_rewrite(
    edit: &Editor<'_>,
    id: u32,
    table: &TableDescriptor,
    action: &AlterTable,
    all: &[AlterTable],
) -> SqlResult<bool> {
    let keys = || std::iter::once(&table.primary).chain(&table.new_primary);
    let is_new_column = |name: &String| {
        let is_added =
            all.iter().any(|a| matches!(a, AlterTable::AddColumn { column, .. } if column.name == *name));
        is_added && !edit.created.contains(&id)
            || table.columns.iter().any(|c| c.name == *name && !c.is_public())
    };
    Ok(match action {
        AlterTable::AlterColumnType { .. } => {
            TypeChange::of(action).is_some_and(|change| change.rewrites(edit, table))
        }
        AlterTable::DropConstraint { name, .. } => keys().any(|key| key.name == *name),
        AlterTable::DropColumn { name, .. } => {
            position(table, name).is_ok_and(|at| keys().any(|key| key.holds_column(table.columns[at].id)))
        }
        AlterTable::AddConstraint(TableConstraint::UsingIndex { primary, .. }) => *primary,
        // A job would keep the transaction that made and filled the table from adding indexes to it.
        AlterTable::AddConstraint(TableConstraint::PrimaryKey { columns, .. })
            if edit.created.contains(&id)
                && table.primary.partitions.is_empty()
                && edit.snapshot().cluster_version.allows(Feature::AlterColumnType) =>
        {
            let has_rows = !index::is_unfilled(edit, table, id).await?;
            has_rows || columns.iter().any(is_new_column)
        }
        // Until an upgrade is finished, the check gets a job of its own after that of its column.
        AlterTable::AddConstraint(TableConstraint::Check { .. })
            if !edit.snapshot().cluster_version.allows(Feature::AlterColumnType) =>
        {
            false
        }
        AlterTable::AddConstraint(
            TableConstraint::PrimaryKey { columns, .. } | TableConstraint::Check { columns, .. },
        ) => columns.iter().any(is_new_column),
        AlterTable::AddColumn { column, if_not_exists: true, .. }
            if position(table, &column.name).is_ok() =>
        {
            false
        }
        AlterTable::AddColumn { column, constraints, .. } => {
            column_needs_rewrite(edit, id, table, column, constraints).await?
        }
        _ => false,
    })
}

async fn column_needs_rewrite(
    edit: &Editor<'_>,
    id: u32,
    table: &TableDescriptor,
    column: &ColumnDef,
    constraints: &[TableConstraint],
) -> SqlResult<bool> {
    if index::is_unfilled(edit, table, id).await? {
        return Ok(false);
    }

    let may_fail = |constraint: &TableConstraint| match constraint {
        TableConstraint::PrimaryKey { .. } | TableConstraint::Check { .. } => true,
        TableConstraint::Unique { .. } => column.default_sql.is_some() || column.generated.is_some(),
        _ => false,
    };
    if constraints.iter().any(may_fail) || column.generated.is_some() && edit.created.contains(&id) {
        return Ok(true);
    }

    let differs_by_row =
        column.default_sql.as_ref().is_some_and(|sql| alter::default_value(edit, sql, column.ty).is_err());
    Ok(differs_by_row && index::stored_rows(edit, table, id).await? != Rows::None)
}
