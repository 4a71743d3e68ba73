//! Gives each write its `WriteGuard`.

use super::run::Bound;
use crate::session::Session;
use crate::session::config::identity;
use planner::Plan;
use planner::plan::Sources;
use std::sync::Arc;
use tables::compiled::modify::{Write, WriteContext};
use tables::compiled::write_guard::{Export, GuardContext, WriteGuard};
use tables::compiled::{confined, eval::Env};
use tables::host::Host;
use tables::origin::Origin;
use tables::reads::Reads;
use tables::residency::may_confine;

impl Session {
    /// Call it before a write reads. Returns the earlier reads whose values it may store.
    pub(crate) fn begin_guarding(&mut self, plan: &Plan, bound: &Bound) -> Reads {
        let sources = || plan.parts().filter_map(|part| part.sources());
        if sources().any(|own| !own.tables.is_empty()) {
            self.reads.returned.start();
        }

        let mut inherited = Reads::default();
        if !self.frames.is_nested() && !self.reads.has_computed_arguments {
            return inherited;
        }
        if self.frames.run_computed_text()
            || !bound.params.is_empty() && sources().any(|own| own.has_parameters)
        {
            inherited = self.reads.values();
        }
        if sources().any(|own| own.has_settings) {
            self.track_settings();
            inherited.merge(&self.reads.values_of_settings());
        }
        inherited
    }

    /// `None`: the write, which is a part of `plan`, can store no values of another region.
    pub(crate) fn write_guard(
        &self,
        plan: &Plan,
        write: &Write,
        cx: &WriteContext,
        inherited: Reads,
    ) -> Option<Arc<WriteGuard>> {
        let sources = &write.sources;
        let origin =
            self.shared.within().origin.filter(|own| own.confinement.is_some() || own.lifted.is_some());
        let has_sources =
            !sources.tables.is_empty() || !sources.system_views.is_empty() || sources.has_routines;
        if !has_sources && origin.is_none() && inherited.is_empty() && !plan.fires_triggers {
            return None;
        }
        // `ReadTracker::admit` judges the rows of a materialized view.
        let target = write.codec.descriptor();
        if target.view.is_some() && !target.is_plain_view() {
            return None;
        }

        let mut context = self.guard_context(origin)?;
        context.of_routines =
            Host::of(&cx.eval).filter(|_| sources.has_routines).map(|host| host.caller.values.clone());
        let env = Env { ctx: &cx.eval, params: &cx.params, slots: &[] };
        let reads = match sources.tables.is_empty() {
            true => Reads::default(),
            false => confined::reads_of(plan, plan.kind.source(), &context.catalog, env),
        };
        Some(Arc::new(WriteGuard::new(context, sources, &reads, inherited)))
    }

    /// A foreign key action has no sources but its triggers and defaults.
    pub(super) fn guard_of_actions(&self) -> Option<WriteGuard> {
        let context = self.guard_context(None)?;
        Some(WriteGuard::new(context, &Sources::default(), &Reads::default(), Reads::default()))
    }

    /// `None`: no rule can forbid a write.
    fn guard_context(&self, origin: Option<Arc<Origin>>) -> Option<GuardContext> {
        let catalog = self.shared.catalog();
        let database = catalog.snapshot.database_by_id(catalog.database_id)?.clone();
        if origin.is_none()
            && (database.regions.len() < 2 || !may_confine(&catalog.snapshot, catalog.database_id))
        {
            return None;
        }

        let may_export = identity::may_export(&self.shared.settings.lock(), &catalog);
        Some(GuardContext {
            db: self.services.db.clone(),
            catalog,
            database,
            origin,
            export: if may_export { Export::Declared } else { Export::Forbidden },
            returns: self.reads.returns(),
            of_routines: None,
        })
    }
}
