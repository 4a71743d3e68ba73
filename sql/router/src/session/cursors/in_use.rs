//! Keeps a session's schema changes from altering what one of its own cursors has yet to read.

use crate::session::plans::prepared::{Portal, PortalState};
use planner::PlanKind;
use planner::parse::ddl::Ddl;
use std::collections::{BTreeMap, BTreeSet};
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

pub(crate) fn in_use(command: &str, table: &str) -> SqlError {
    let text =
        format!("cannot {command} \"{table}\" because it is being used by active queries in this session");
    SqlError::new(SqlState::OBJECT_IN_USE, text)
}

/// `emptied_ids` includes partitions and the tables that CASCADE reaches.
///
/// # Errors
/// 55006, as in PostgreSQL.
pub(crate) fn check_truncate(
    portals: &BTreeMap<String, Portal>,
    catalog: &SessionCatalog,
    ddl: &Ddl,
    emptied_ids: &BTreeSet<u32>,
) -> SqlResult<()> {
    if !matches!(ddl, Ddl::Truncate { .. }) {
        return Ok(());
    }

    // The next statement replaces the unnamed portal, so nobody can fetch from it again.
    for (name, portal) in portals.iter().filter(|(name, portal)| !name.is_empty() && is_reading(portal)) {
        let read = portal.compiled.plan.versions.iter().find(|(id, _)| emptied_ids.contains(id));
        if let Some(table) = read.and_then(|(id, _)| catalog.snapshot.table(*id)) {
            return Err(in_use("TRUNCATE", &table.descriptor.name)
                .with_hint(format!("Close cursor \"{name}\" first.")));
        }
    }
    Ok(())
}

/// Refuses to start a cursor over a view that its transaction has changed since DECLARE. It would read the new definition.
///
/// # Errors
/// 0A000.
pub(crate) fn check_views(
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
