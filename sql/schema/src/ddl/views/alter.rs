//! Changes of a view that keep what its query means.

use crate::ddl::alter;
use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::view::{CheckOption, ViewDefinition};
use planner::bind::views::{updatable_columns, why_not_updatable};
use planner::parse::ddl::AlterTable;
use planner::parse::storage::StorageAction;
use planner::parse::view::{ViewOption, changed_options};
use tables::error::{SqlError, SqlResult, SqlState};

async fn change(edit: &mut Editor<'_>, id: u32, change: impl FnOnce(&mut ViewDefinition)) -> SqlResult<()> {
    edit.covered(id)?;
    let mut view = edit.table_to_edit(id)?;
    change(view.view.as_mut().ok_or_else(|| SqlError::internal(format!("relation {id} is not a view")))?);
    edit.put_table(id, view).await
}

/// Runs those actions of ALTER TABLE that apply to a view.
pub async fn alter_as_table(edit: &mut Editor<'_>, id: u32, actions: &[AlterTable]) -> SqlResult<()> {
    edit.covered(id)?;
    edit.let_jobs_end(id)?;
    for action in actions {
        let view = edit.table_to_edit(id)?;
        if let AlterTable::Storage(StorageAction::Parameters(parameters)) = action
            && view.is_plain_view()
        {
            set_options(edit, id, &changed_options(parameters)?).await?;
            continue;
        }

        let applies = match action {
            AlterTable::RenameTable { .. }
            | AlterTable::RenameColumn { .. }
            | AlterTable::SetSchema { .. }
            | AlterTable::Owner { .. } => true,
            AlterTable::SetDefault { .. } | AlterTable::DropDefault { .. } => view.is_plain_view(),
            AlterTable::Storage(_) => !view.is_plain_view(),
            _ => false,
        };
        if !applies {
            let text = format!("this ALTER action cannot be performed on relation \"{}\"", view.name);
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text)
                .with_detail(format!("This operation is not supported for {}s.", view.kind_name())));
        }
        alter::one(edit, id, view, action).await?;
    }
    Ok(())
}

pub async fn set_options(edit: &mut Editor<'_>, id: u32, changes: &[ViewOption]) -> SqlResult<()> {
    change(edit, id, |view| changes.iter().for_each(|option| option.apply(&mut view.options))).await?;
    check_options(edit, id)
}

/// # Errors
/// 0A000: the view has a CHECK OPTION, and nothing can be written through it.
pub fn check_options(edit: &Editor<'_>, id: u32) -> SqlResult<()> {
    let is_checked = |view: &ViewDefinition| view.options.check_option() != CheckOption::None;
    let Some(view) =
        edit.snapshot().table(id).filter(|view| view.descriptor.view.as_deref().is_some_and(is_checked))
    else {
        return Ok(());
    };
    let has_no_column =
        || updatable_columns(&view, &edit.catalog).is_some_and(|columns| !columns.contains(&true));
    let no_column = "Views that have no updatable columns are not automatically updatable.";
    match why_not_updatable(&view, &edit.catalog).or_else(|| has_no_column().then(|| no_column.into())) {
        Some(reason) => {
            Err(SqlError::unsupported("WITH CHECK OPTION is supported only on automatically updatable views")
                .with_hint(reason))
        }
        None => Ok(()),
    }
}

/// It writes the descriptor even if nothing changes: the lock makes two refreshes take turns.
pub async fn set_populated(edit: &mut Editor<'_>, id: u32, is_populated: bool) -> SqlResult<()> {
    change(edit, id, |view| (view.is_populated, view.filled_from) = (is_populated, None)).await
}

/// No refresh keeps readers out here, but scripts that work here are to work in PostgreSQL.
pub fn check_concurrent_refresh(edit: &Editor<'_>, view: &TableDescriptor, with_data: bool) -> SqlResult<()> {
    if !view.view.as_ref().is_some_and(|view| view.is_populated) {
        return Err(SqlError::unsupported(
            "CONCURRENTLY cannot be used when the materialized view is not populated",
        ));
    }
    if !with_data {
        let text = "CONCURRENTLY and WITH NO DATA options cannot be used together";
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, text));
    }
    let mut whole = view.indexes.iter().filter(|index| index.is_public() && index.predicate.is_none());
    if whole.any(|index| index.unique && index.columns.iter().all(|key| key.declared_column_id() != 0)) {
        return Ok(());
    }
    let schema = edit.snapshot().schema_name(view.schema_id).unwrap_or_default();
    let text = format!("cannot refresh materialized view \"{schema}.{}\" concurrently", view.name);
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(
        "Create a unique index with no WHERE clause on one or more columns of the materialized view.",
    ))
}
