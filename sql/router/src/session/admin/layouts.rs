//! Reads where the replicas lie, for the functions and the plans that need it.

use super::context::AdminContext;
use crate::server::Services;
use crate::session::shared::SessionShared;
use catalog::layout::{Detail, Layout};
use catalog::moves::{MovePlan, Proposal};
use datum::context::SessionInfo;
use datum::{Datum, DatumError};
use planner::Plan;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::{SqlError, SqlResult};
use virtual_catalog::{layout_function, layout_needed_by};

/// # Errors
/// The system domicile cannot be read.
pub(crate) async fn layout(services: &Services, detail: Detail) -> SqlResult<Arc<dyn Layout>> {
    let layout = services.virtuals.layout(detail).await?;
    layout.ok_or_else(|| SqlError::unsupported("this router knows of no cells"))
}

/// Keeps what the functions of a plan will ask for.
///
/// # Errors
/// As `layout`.
pub(crate) async fn read_shown_layouts(
    services: &Services,
    shared: &SessionShared,
    plan: &Plan,
) -> SqlResult<()> {
    let needed: BTreeSet<Detail> =
        plan.lookups.views.iter().filter_map(|(_, name)| layout_needed_by(name)).collect();
    for detail in needed {
        let layout = layout(services, detail).await?;
        shared.others.lock().layouts.insert(detail, layout);
    }
    Ok(())
}

/// `None`: this router knows of no cells.
///
/// # Errors
/// As `layout`, or the statement is interrupted.
pub(crate) async fn plan_of(admin: &AdminContext<'_>, proposal: &Proposal) -> SqlResult<Option<MovePlan>> {
    if *proposal == Proposal::default() {
        return Ok(Some(MovePlan::default()));
    }
    let Some(layout) = admin.services.virtuals.layout(Detail::Sizes).await? else { return Ok(None) };
    let mut plan = None;
    admin.shared.compute_unless_interrupted(&mut || plan = Some(layout.plan(proposal)))?;
    Ok(plan)
}

impl SessionShared {
    pub(crate) fn call_with_layout(
        &self,
        detail: Detail,
        name: &str,
        args: &[Datum],
    ) -> Result<Datum, DatumError> {
        let Some(layout) = self.others.lock().layouts.get(&detail).cloned() else {
            return Err(DatumError::FeatureNotSupported(format!("{name} can only be called in a query")));
        };

        let (catalog, mut rows) = (self.catalog(), Ok(Datum::Null));
        self.compute(&mut || rows = layout_function(&catalog, &*layout, name, args))?;
        rows
    }
}
