//! Keeps a session's schema changes from altering what one of its own cursors has yet to read.

use crate::session::plans::prepared::{Portal, PortalState, Replan};
use planner::PlanKind;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

pub(crate) fn in_use(command: &str, table: &str) -> SqlError {
    let text =
        format!("cannot {command} \"{table}\" because it is being used by active queries in this session");
    SqlError::new(SqlState::OBJECT_IN_USE, text)
}

/// Refuses a command on tables that a cursor reads. `reached` gives the command's name and the tables, with their partitions.
///
/// # Errors
/// 55006, as in PostgreSQL.
pub(crate) fn check_unread(
    portals: &BTreeMap<String, Portal>,
    catalog: &SessionCatalog,
    reached: impl FnOnce() -> (&'static str, BTreeSet<u32>),
) -> SqlResult<()> {
    // The next statement replaces the unnamed portal, so nobody can fetch from it again.
    let mut open = portals.iter().filter(|(name, portal)| !name.is_empty() && is_reading(portal)).peekable();
    if open.peek().is_none() {
        return Ok(());
    }

    let (command, table_ids) = reached();
    for (name, portal) in open {
        let read = portal.compiled.plan.versions.iter().find(|(id, _)| table_ids.contains(id));
        if let Some(table) = read.and_then(|(id, _)| catalog.snapshot.table(*id)) {
            return Err(
                in_use(command, &table.descriptor.name).with_hint(format!("Close cursor \"{name}\" first."))
            );
        }
    }
    Ok(())
}

/// A cursor keeps the plan of DECLARE when its transaction renames a table or replaces a view, since its text may then mean
/// other objects. After a change of a type it needs a new plan, whose rows have the new labels.
///
/// # Errors
/// As `check_views`.
pub(crate) fn replanning(
    portal: &Portal,
    present: &SessionCatalog,
    has_changed: &dyn Fn(u32) -> bool,
) -> SqlResult<Replan> {
    let types_of =
        |catalog: &SessionCatalog| catalog.snapshot.enums_stamp(catalog.database_id).map(Arc::as_ptr);
    let keeps_plan = portal.prepared.is_of_cursor()
        && types_of(&portal.catalog) == types_of(present)
        && portal.compiled.plan.versions.iter().any(|(id, _)| has_changed(*id));
    if keeps_plan {
        Ok(Replan::Never)
    } else {
        check_views(portal, present, has_changed).map(|()| Replan::IfStale)
    }
}

/// Refuses to plan a portal anew over a view that its transaction has changed since DECLARE. It would read the new definition.
///
/// # Errors
/// 0A000.
fn check_views(
    portal: &Portal,
    present: &SessionCatalog,
    has_changed: &dyn Fn(u32) -> bool,
) -> SqlResult<()> {
    for (id, version) in portal.compiled.plan.versions.iter().filter(|(id, _)| has_changed(*id)) {
        let view = present
            .snapshot
            .table(*id)
            .filter(|own| own.descriptor.is_plain_view() && own.version != *version);
        if let Some(view) = view {
            let text = format!("view \"{}\" has changed since the cursor was declared", view.descriptor.name);
            return Err(SqlError::unsupported(text).with_hint("Declare the cursor again."));
        }
    }
    Ok(())
}

fn is_reading(portal: &Portal) -> bool {
    matches!(portal.compiled.plan.kind, PlanKind::Query(_))
        && matches!(portal.state, PortalState::Ready | PortalState::Suspended(_))
        && !portal.is_held()
}
