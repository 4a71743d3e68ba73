//! A materialised view holds copies, and lives in the primary region. So it must not read rows that may not be stored there.
//!
//! The rule is checked whenever it could break: when the view gets rows, and when a table or view below it or the database changes.
//! A view that an earlier release has filled against the rule only warns, since no rows cross until its next refresh.

use super::dependents::views_of;
use crate::editor::Editor;
use crate::rows::locks::{Fact, Lock};
use catalog::{DatabaseDescriptor, TableDescriptor};
use datum::functions::string_any::quote_ident;
use planner::parse::ddl::{AlterTable, Ddl};
use planner::parse::view::ViewStatement;
use std::collections::BTreeSet;
use tables::error::SqlResult;
use tables::residency;
use tables::snapshot::Object;

/// Checks the materialised views at and above what the statement has changed.
///
/// # Errors
/// 42P16: one of them would take rows out of their region.
pub fn check_copies(edit: &mut Editor<'_>, ddl: &Ddl) -> SqlResult<()> {
    let catalog = edit.snapshot();
    let with_regions = |id| catalog.database_by_id(id).filter(|database| database.regions.len() > 1);
    let mut pending = Vec::new();
    for entry in edit.touched.iter().filter_map(|id| catalog.entry(*id)) {
        match &entry.object {
            Object::Database(_) if with_regions(entry.id).is_some() => {
                pending.extend(catalog.views(entry.id).map(|(id, _)| id));
            }
            Object::Table(table) if with_regions(table.database_id).is_some() => {
                pending.push(entry.id);
                if moves_rows(ddl) {
                    let views = catalog.views(table.database_id);
                    pending
                        .extend(views.filter(|(_, view)| was_filled_from(view, entry.id)).map(|(id, _)| id));
                }
            }
            _ => {}
        }
    }

    let is_refresh = matches!(ddl, Ddl::View(ViewStatement::Refresh { .. }));
    let (mut seen, mut locks, mut warnings) = (BTreeSet::new(), Vec::new(), Vec::new());
    while let Some(id) = pending.pop() {
        let Some(table) = catalog.table(id).filter(|_| seen.insert(id)).map(|table| table.descriptor) else {
            continue;
        };
        pending.extend(views_of(edit, id).iter().map(|view| view.id));
        // A view of a parent reads all its partitions or children.
        pending.extend(table.all_parent_ids());

        let has_rows = table.view.as_ref().is_some_and(|view| view.is_populated);
        let Some(database) = with_regions(table.database_id).filter(|_| has_rows) else { continue };
        let name = &table.name;
        match residency::sources_of_view(catalog, database, &table) {
            Ok(sources) => {
                locks.extend(sources.into_iter().map(Lock::Change));
                locks.push(Lock::Rely(Fact::Object(table.database_id)));
            }
            Err(leak)
                if !(is_refresh && edit.touched.contains(&id))
                    && has_leaked_before(edit, id, &leak.region)
                    && !gets_more_replicas(edit, table.database_id, database) =>
            {
                let hint =
                    format!("Drop it, or run REFRESH MATERIALIZED VIEW {} WITH NO DATA.", quote_ident(name));
                warnings.push((format!("materialized view \"{name}\" stores {leak}"), hint));
            }
            Err(leak) => return Err(leak.refusal(name)),
        }
    }

    // What was judged must not change before the commit.
    locks.into_iter().for_each(|lock| edit.require(lock));
    warnings.into_iter().for_each(|(text, hint)| edit.warn(text, &hint));
    Ok(())
}

/// These statements have loaded their whole database.
fn moves_rows(ddl: &Ddl) -> bool {
    let moves = |action: &AlterTable| {
        matches!(
            action,
            AlterTable::SetLocality(_) | AlterTable::Distribute(_) | AlterTable::SetResidency { .. }
        )
    };
    matches!(ddl, Ddl::AlterTable { actions, .. } if actions.iter().any(moves))
}

/// A table does not list the views that have read it only within a function.
fn was_filled_from(view: &TableDescriptor, table_id: u32) -> bool {
    view.view.iter().flat_map(|view| &view.filled_from).any(|sources| sources.table_ids.contains(&table_id))
}

/// Whether the view broke the rule in this region before the transaction began. A new primary region would get its rows too.
fn has_leaked_before(edit: &Editor<'_>, id: u32, region: &str) -> bool {
    let before = &edit.run.committed;
    let leak = before.table(id).and_then(|view| residency::leak_of_view(before, &view.descriptor));
    leak.is_some_and(|leak| leak.region == region)
}

/// Whether a change of super regions lets more regions store the rows of the primary region than before the transaction.
fn gets_more_replicas(edit: &Editor<'_>, database_id: u32, new: &DatabaseDescriptor) -> bool {
    let primary = &new.primary_region;
    edit.run.committed.database_by_id(database_id).is_some_and(|old| {
        old.super_regions != new.super_regions
            && !old.reach_of_region(primary).covers(new.reach_of_region(primary))
    })
}
