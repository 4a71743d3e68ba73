//! What a session gives to the choice of a plan, and what it notes of the plan that runs.

use super::prepared::{Choice, Choosing, MadeFor, Prepared};
use crate::session::Session;
use crate::tenant_loads::name_tenant;
use datum::Datum;
use planner::PlanKind;
use planner::parse::ddl::Session as Command;

impl Session {
    pub(crate) fn choosing(&self, prepared: &Prepared) -> Choosing {
        let mode = self.shared.settings.lock().derived().plan_cache_mode;
        Choosing {
            mode,
            room: self.plans.room.clone(),
            eval: prepared.has_template().then(|| self.eval_context()),
        }
    }

    /// Comes before an attempt runs its plan.
    pub(crate) fn note_choice(&mut self, prepared: &Prepared, choice: &Choice, params: &[Datum]) {
        let (metrics, planned) = (&self.services.metrics, &choice.planned);
        if choice.was_at_hand {
            metrics.plan_cache_hits.inc()
        } else {
            metrics.plan_cache_misses.inc()
        }

        let counted_in = std::mem::take(&mut *prepared.counted_in.lock());
        if planned.made_for == MadeFor::SomeValues
            && let Some(listed) = counted_in.upgrade()
        {
            listed.update(|row| row.custom_plans += 1);
        }

        // EXECUTE counts as the statement that it names. Any other counts as itself, whatever it runs within.
        let is_own = self.ran.as_ref().is_none_or(|outer| {
            matches!(&outer.compiled.plan.kind, PlanKind::Session(command) if matches!(**command, Command::Execute { .. }))
        });
        if is_own && !self.frames.is_nested() {
            self.ran = Some(planned.clone());
            if let Some(tenant) = &planned.tenant {
                name_tenant(&mut self.tenant, tenant.value(choice.constants.as_deref().unwrap_or(params)));
            }
        }
        if let Some(watch) = self.watch.as_mut().filter(|_| planned.compiled.plan.kind.source().is_some()) {
            watch.ran = Some((planned.compiled.plan.clone(), self.shared.catalog()));
        }
    }
}
