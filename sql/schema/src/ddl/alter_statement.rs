//! ALTER TABLE as a whole: finds the table, decides whether the statement rewrites it, and runs its actions in order.

pub mod children;

use super::add_column::{Filling, needs_time_zone};
use super::alter::{self, position};
use super::column_type::{self, TypeChange};
use super::{distribution, draft, in_steps, index, keys, sequence, views};
use crate::attached;
use crate::editor::{Editor, undefined_table};
use catalog::foreign_key::Timing;
use catalog::{Feature, TableDescriptor};
use planner::parse::ddl::{AlterTable, ObjectName, TableConstraint};
use planner::{CatalogView, Relation};
use tables::error::{SqlError, SqlResult, SqlState};

/// The order of the actions in a statement, as in PostgreSQL.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Drop,
    ChangeType,
    AddColumn,
    SetExpression,
    SetNotNull,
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
        (Some(Relation::Table(view) | Relation::View(view)), _) if view.descriptor.view.is_some() => {
            return Box::pin(views::alter_as_table(edit, view.id, actions)).await;
        }
        (Some(Relation::Virtual(_)), _) => {
            let text = format!("permission denied: \"{}\" is a system catalog", name.name);
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text));
        }
        (Some(Relation::Sequence { .. }), [AlterTable::RenameTable { to }]) => {
            return sequence::rename(edit, name, if_exists, to).await;
        }
        (Some(Relation::Sequence { .. }), [AlterTable::SetSchema { to }]) => {
            return sequence::set_schema(edit, name, if_exists, to).await;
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
    edit.let_jobs_end(id)?;
    edit.run.has_several_actions = actions.len() > 1;
    let actions = &super::not_null::resolve(edit, &table, actions)?;
    if table.is_in_partition_tree() {
        return Box::pin(super::partitions::alter_table(edit, id, name, actions)).await;
    }
    if table.is_in_inheritance_tree() {
        return Box::pin(children::alter_table(edit, id, name, actions)).await;
    }
    change(edit, id, actions).await
}

/// Runs actions on one table, whatever partitions it has.
pub async fn change(edit: &mut Editor<'_>, id: u32, actions: &[AlterTable]) -> SqlResult<()> {
    let table = edit.table_to_edit(id)?;
    super::types::check_actions(&table, actions)?;
    views::check_new_types(edit, id, &table, actions)?;
    let actions = in_order(&table, actions);
    if !computes_in_place(edit, id, &actions)? {
        return run_together(edit, id, &actions).await;
    }

    // A lock that is taken after the first job could make the statement run again, so a rehearsal finds all of them first.
    let before = (edit.schema.clone(), edit.catalog.clone(), edit.outcome.notices.clone(), edit.run.is_dry);
    edit.run.is_dry = true;
    let rehearsed = Box::pin(run_holding(edit, id, &actions)).await;
    (edit.schema, edit.catalog, edit.outcome.notices, edit.run.is_dry) = before;
    edit.declared.clear();
    rehearsed?;

    Box::pin(run_holding(edit, id, &actions)).await
}

/// Runs actions while other writers wait. The new columns get their values between two rewrites at most.
async fn run_holding(edit: &mut Editor<'_>, id: u32, actions: &[AlterTable]) -> SqlResult<()> {
    attached::hold(edit, &[id]).await?;
    let (before, rest) = actions.split_at(actions.partition_point(precedes_new_columns));
    let (columns, after) = rest.split_at(rest.partition_point(|action| phase(action) == Phase::AddColumn));
    run_together(edit, id, before).await?;
    run(edit, id, columns).await?;
    run_together(edit, id, after).await
}

/// Sorts the actions by phase. The constraints of a new column become actions of their own.
fn in_order(table: &TableDescriptor, actions: &[AlterTable]) -> Vec<AlterTable> {
    let is_dropped = |column: &String| {
        actions.iter().any(|a| matches!(a, AlterTable::DropColumn { name, .. } if name == column))
    };
    let mut taken: Vec<&String> =
        table.columns.iter().map(|c| &c.name).filter(|name| !is_dropped(name)).collect();

    let mut sorted = Vec::new();
    for action in actions {
        let AlterTable::AddColumn { column, if_not_exists, constraints } = action else {
            sorted.push(action.clone());
            continue;
        };
        let mut new = column.clone();
        if taken.contains(&&column.name) {
            // It is skipped or refused, so nothing must be prepared for its values.
            (new.serial, new.identity, new.generated, new.default_sql) = (false, None, None, None);
        } else {
            sorted.extend(constraints.iter().cloned().map(AlterTable::AddConstraint));
        }
        sorted.push(AlterTable::AddColumn {
            column: new,
            if_not_exists: *if_not_exists,
            constraints: Vec::new(),
        });
        taken.push(&column.name);
    }
    sorted.sort_by_key(phase);
    sorted
}

/// Whether the transaction computes the new columns itself, while other writers wait. A rewrite lets them go on, but it cannot draw
/// from a sequence, nor keep an index over volatile values.
fn computes_in_place(edit: &Editor<'_>, id: u32, actions: &[AlterTable]) -> SqlResult<bool> {
    if !attached::is_allowed(edit) && !edit.schema.has_made(id) {
        return Ok(false);
    }

    let adds_key = actions.iter().any(|action| phase(action) == Phase::AddKey);
    for action in actions {
        let AlterTable::AddColumn { column, .. } = action else { continue };
        let is_better = match Filling::of(edit, column)? {
            Filling::Constant => false,
            Filling::Numbered => return Ok(true),
            Filling::PerRow => adds_key || attached::owns(edit, id),
            Filling::Generated => attached::owns(edit, id),
        };
        if is_better && attached::reads_all_rows(edit, id)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Runs actions, with one rewrite for all that need it.
pub async fn run_together(edit: &mut Editor<'_>, id: u32, actions: &[AlterTable]) -> SqlResult<()> {
    let table = edit.table_to_edit(id)?;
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
    for action in actions {
        let table = edit.table_to_edit(id)?;
        alter::one(edit, id, table, action).await?;
        if phase(action) == Phase::ChangeType && !changes.is_empty() {
            column_type::change(edit, id, &before.columns, &std::mem::take(&mut changes)).await?;
        }
    }
    if actions.iter().any(|action| phase(action) == Phase::ChangeType) {
        super::expiry::check_expression(&edit.catalog, &edit.table_to_edit(id)?)?;
    }
    Ok(())
}

/// Whether an action belongs to the drops and type changes with which a statement begins.
pub fn precedes_new_columns(action: &AlterTable) -> bool {
    phase(action) < Phase::AddColumn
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
        AlterTable::SetExpression { .. } => Phase::SetExpression,
        AlterTable::SetNotNull { .. } | AlterTable::AddConstraint(TableConstraint::NotNull(_)) => {
            Phase::SetNotNull
        }
        AlterTable::AddConstraint(
            TableConstraint::PrimaryKey { .. }
            | TableConstraint::Unique { .. }
            | TableConstraint::Exclude { .. }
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
    let keys = || std::iter::once(&table.primary).chain(table.new_primary.as_deref());
    let is_new_column = |name: &String| {
        let is_added =
            all.iter().any(|a| matches!(a, AlterTable::AddColumn { column, .. } if column.name == *name));
        is_added && !edit.schema.has_made(id)
            || table.columns.iter().any(|c| c.name == *name && !c.is_public())
    };
    Ok(match action {
        AlterTable::AlterColumnType { .. } => {
            TypeChange::of(action).is_some_and(|change| change.rewrites(edit, table))
        }
        AlterTable::SetExpression { column, .. } => {
            table.column_by_name(column).is_none_or(|own| !own.is_virtual)
        }
        AlterTable::Distribute(wanted) => distribution::rewrites(table, wanted),
        AlterTable::DropConstraint { name, .. } => keys().any(|key| key.name == *name),
        AlterTable::DropColumn { name, .. } => {
            let is_in_key = |name: &String| {
                position(table, name).is_ok_and(|at| keys().any(|key| key.holds_column(table.columns[at].id)))
            };
            is_in_key(name) || alter::generated_from(table, name)?.iter().any(is_in_key)
        }
        AlterTable::AddConstraint(TableConstraint::UsingIndex { primary, .. }) => *primary,
        AlterTable::AddConstraint(TableConstraint::PrimaryKey { layout, timing, .. })
            if *timing != Timing::NotDeferrable || layout.without_overlaps =>
        {
            true
        }
        AlterTable::AddConstraint(TableConstraint::PrimaryKey { columns, .. })
            if super::index_keys::need_sort_keys(edit, table, columns) =>
        {
            true
        }
        AlterTable::AddConstraint(TableConstraint::PrimaryKey { .. }) if attached::is_allowed(edit) => {
            all.len() > 1 || !keys::is_built_after_commit(edit, id)?
        }
        // A job would keep the transaction that made and filled the table from adding indexes to it.
        AlterTable::AddConstraint(TableConstraint::PrimaryKey { columns, .. })
            if edit.schema.has_made(id)
                && table.primary.partitions.is_empty()
                && edit.snapshot().cluster_version.allows(Feature::AlterColumnType) =>
        {
            let has_rows = !index::is_unfilled(edit, table, id).await?;
            has_rows || columns.iter().any(is_new_column)
        }
        AlterTable::AddConstraint(TableConstraint::Check { .. }) if attached::is_allowed(edit) => false,
        // Until an upgrade is finished, the check gets a job of its own after that of its column.
        AlterTable::AddConstraint(TableConstraint::Check { .. })
            if !edit.snapshot().cluster_version.allows(Feature::AlterColumnType) =>
        {
            false
        }
        AlterTable::AddConstraint(
            TableConstraint::PrimaryKey { columns, .. } | TableConstraint::Check { columns, .. },
        ) => columns.iter().any(is_new_column),
        AlterTable::AddColumn { column, .. } if !attached::is_allowed(edit) => {
            !edit.schema.has_made(id) && in_steps::column_needs_rewrite(edit, id, column, all).await?
        }
        AlterTable::AddColumn { column, .. } => match Filling::of(edit, column)? {
            Filling::Constant | Filling::Numbered => false,
            Filling::Generated => {
                all.len() > 1
                    || !attached::is_lone(edit)
                    || table.is_in_partition_tree()
                    || table.is_in_inheritance_tree()
                    || needs_time_zone(edit, table, column)
            }
            Filling::PerRow => true,
        },
        _ => false,
    })
}
