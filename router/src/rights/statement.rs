//! Allows a planned statement.

use super::Allowed;
use crate::compiled::Compiled;
use crate::error::SqlResult;
use crate::seam::SessionCatalog;
use planner::plan::{AccessObject, Plan};
use std::sync::Arc;

impl SessionCatalog {
    /// Allows one execution of a plan. Plans are cached and rights change, so every execution asks again.
    ///
    /// # Errors
    /// 42501.
    pub fn allow(&self, compiled: Arc<Compiled>) -> SqlResult<Allowed<Arc<Compiled>>> {
        self.may_run(&compiled.plan)?;
        Ok(Allowed(compiled))
    }

    /// Asks for all that a plan needs.
    ///
    /// # Errors
    /// 42501.
    pub fn may_run(&self, plan: &Plan) -> SqlResult<()> {
        plan.access.iter().try_for_each(|access| {
            let (AccessObject::Table(id) | AccessObject::Sequence(id)) = access.object;
            self.need(id, access.privileges)
        })
    }
}
