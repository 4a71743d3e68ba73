//! Views and materialised views.
//!
//! ```text
//! create       CREATE, and the lists by which a table knows its views
//! going        what a statement drops
//! dependents   what a drop or another type of a column does to the views that need the object
//! row_policies the same for row-security policies and triggers, whose expressions are kept like views
//! alter        ALTER, and the part of REFRESH that concerns the catalog
//! residency    which rows a materialised view may copy
//! ```
//! A new or replaced view writes the descriptor of each table and view that it names. So it waits for any other change of them, and
//! whoever changes them next finds it without loading the whole catalog.

mod create;
mod going;
mod row_policies;
mod dependents;
mod alter;
mod residency;

pub use alter::alter_as_table;
pub use create::{definition_of, with_oids};
pub use dependents::{check_new_types, release, views_of};
pub use going::{Going, described};
pub use residency::check_copies;

use super::defaults::{self, Dropped};
use super::{alter_statement, table};
use crate::editor::{Editor, undefined_table};
use catalog::TableDescriptor;
use catalog::rights::Dependents;
use catalog::view::ViewKind;
use planner::parse::ddl::{Ddl, ObjectName};
use planner::parse::view::ViewStatement;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};

/// Returns the command's tag.
pub async fn execute(edit: &mut Editor<'_>, statement: &ViewStatement) -> SqlResult<&'static str> {
    let tag = |kind: ViewKind, [plain, materialized]: [&'static str; 2]| match kind {
        ViewKind::Plain => plain,
        ViewKind::Materialized => materialized,
    };
    Ok(match statement {
        ViewStatement::Create(view) => {
            create::create(edit, view).await?;
            tag(view.kind, ["CREATE VIEW", "CREATE MATERIALIZED VIEW"])
        }
        ViewStatement::Drop { kind, names, if_exists, cascade } => {
            drop_all(edit, *kind, names, *if_exists, Dependents::of(*cascade)).await?;
            tag(*kind, ["DROP VIEW", "DROP MATERIALIZED VIEW"])
        }
        ViewStatement::Alter { kind, as_table } => {
            let Ddl::AlterTable { name, if_exists, actions } = &**as_table else {
                return Err(SqlError::internal("ALTER VIEW without actions"));
            };
            find(edit, name, Some(*kind))?;
            Box::pin(alter_statement::alter(edit, name, *if_exists, actions)).await?;
            tag(*kind, ["ALTER VIEW", "ALTER MATERIALIZED VIEW"])
        }
        ViewStatement::SetOptions { name, if_exists, changes } => {
            match find(edit, name, Some(ViewKind::Plain))? {
                Some((id, _)) => alter::set_options(edit, id, changes).await?,
                None if *if_exists => {
                    edit.notice(format!("relation \"{}\" does not exist, skipping", name.name))
                }
                None => return Err(undefined_table(name)),
            }
            "ALTER VIEW"
        }
        ViewStatement::Refresh { name, concurrently, with_data } => {
            let (id, view) = edit.find_relation(name)?.ok_or_else(|| undefined_table(name))?;
            if view.view_kind() != Some(ViewKind::Materialized) {
                return Err(SqlError::unsupported(format!("\"{}\" is not a materialized view", name.name)));
            }
            if *concurrently {
                alter::check_concurrent_refresh(edit, &view, *with_data)?;
            }
            alter::set_populated(edit, id, *with_data).await?;
            "REFRESH MATERIALIZED VIEW"
        }
    })
}

/// The view of that kind and name; without a kind, the table.
///
/// # Errors
/// 42809: the name is of something else.
pub fn find(
    edit: &Editor<'_>,
    name: &ObjectName,
    kind: Option<ViewKind>,
) -> SqlResult<Option<(u32, Arc<TableDescriptor>)>> {
    let wrong = || {
        let text = format!("\"{}\" is not a {}", name.name, kind.map_or("table", ViewKind::name));
        SqlError::new(SqlState::WRONG_OBJECT_TYPE, text)
    };
    match edit.find_relation(name) {
        Ok(Some((_, found))) if found.view_kind() != kind => Err(wrong()),
        Err(error) if error.code() == SqlState::WRONG_OBJECT_TYPE => Err(wrong()),
        other => other,
    }
}

/// As `find`, with the statement that would drop the relation as a hint.
pub fn find_to_drop(edit: &Editor<'_>, name: &ObjectName, kind: Option<ViewKind>) -> SqlResult<Option<u32>> {
    let found = find(edit, name, kind).map_err(|error| match edit.find_relation(name) {
        Ok(Some((_, other))) => {
            let other = other.kind_name();
            error.with_hint(format!("Use DROP {} to remove a {other}.", other.to_uppercase()))
        }
        _ => error,
    });
    Ok(found?.map(|(id, _)| id))
}

async fn drop_all(
    edit: &mut Editor<'_>,
    kind: ViewKind,
    names: &[ObjectName],
    if_exists: bool,
    dependents: Dependents,
) -> SqlResult<()> {
    let mut ids = Vec::new();
    for name in names {
        let missing = format!("{} \"{}\" does not exist", kind.name(), name.name);
        match find_to_drop(edit, name, Some(kind))? {
            Some(id) if ids.contains(&id) => {}
            Some(id) => ids.push(id),
            None if if_exists => edit.notice(format!("{missing}, skipping")),
            None => return Err(SqlError::new(SqlState::UNDEFINED_TABLE, missing)),
        }
    }

    release(edit, Going::Objects(&ids), dependents).await?;
    defaults::release(edit, Dropped::Relations(&ids), dependents).await?;
    for id in ids {
        table::forget(edit, id).await?;
    }
    Ok(())
}
