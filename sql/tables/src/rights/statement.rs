//! Allows a statement.

use super::requirement::Asking;
use super::{Allowed, Change};
use crate::SessionCatalog;
use crate::compiled::Compiled;
use crate::error::SqlResult;
use planner::needs::Requirement;
use planner::parse::ddl::Ddl;
use planner::plan::Plan;
use std::sync::Arc;

impl SessionCatalog {
    /// Allows a plan for as long as the session goes by this catalog. Plans outlive catalogs, and rights change.
    ///
    /// # Errors
    /// 42501; 55000 or 42P10 if a published table lacks a usable replica identity.
    pub fn allow(&self, compiled: Arc<Compiled>) -> SqlResult<Allowed<Arc<Compiled>>> {
        self.may_run(&compiled.plan)?;
        self.snapshot.check_published_writes(&compiled.plan)?;
        Ok(Allowed(compiled))
    }

    /// Asks for all that a plan needs.
    ///
    /// # Errors
    /// 42501.
    pub fn may_run(&self, plan: &Plan) -> SqlResult<()> {
        Asking::new(self).ask_all(planner::needs::of_plan(plan))?;
        // A refused transaction can still be ended.
        if matches!(plan.kind, planner::PlanKind::Session(_)) { Ok(()) } else { self.need_past_session() }
    }

    /// Allows a schema change. The catalog must be the one that the change then edits.
    ///
    /// # Errors
    /// 42501; others if the name of a role or a schema is wrong.
    pub fn allow_change(&self, ddl: &Ddl) -> SqlResult<Allowed<Change>> {
        // PostgreSQL points at the name of a table that cannot be created.
        if let Ddl::CreateTable(table) = ddl {
            let asked = Asking::new(self).ask_all([Requirement::Create(&table.name)]);
            asked.map_err(|error| error.with_position(table.name.at))?;
        }
        Asking::new(self).ask_all(planner::needs::of_change(ddl)).map(Allowed)
    }
}
