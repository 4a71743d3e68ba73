//! Decides where a write may store its rows, and gives it its `WriteGuard`.

use super::run::Bound;
use crate::session::Session;
use crate::session::config::identity;
use planner::plan::Sources;
use planner::{Plan, TableRef};
use std::sync::Arc;
use tables::compiled::modify::{Write, WriteContext};
use tables::compiled::write_guard::{Export, GuardContext, WriteGuard};
use tables::compiled::{confined, eval::Env};
use tables::host::Host;
use tables::origin::Origin;
use tables::reads::Reads;
use tables::residency::may_confine;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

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

    /// A new row takes its router's region, which is a matter of chance behind an address that several regions share.
    ///
    /// # Errors
    /// 55000.
    pub(super) fn refuse_random_region(&self, catalog: &SessionCatalog, table: &TableRef) -> SqlResult<()> {
        if !self.services.options.has_shared_address {
            return Ok(());
        }

        let is_by_row = |own: &TableRef| !own.descriptor.primary.partitions.is_empty();
        let database = catalog.snapshot.database_by_id(catalog.database_id);
        let Some(primary) = database.map(|own| &own.primary_region) else { return Ok(()) };
        if **primary == *catalog.gateway_region || !catalog.snapshot.subtree(table.id).iter().any(is_by_row) {
            return Ok(());
        }

        let text = format!(
            "cannot write to REGIONAL BY ROW table \"{}\" in region \"{}\", because this router shares its address with other regions",
            table.descriptor.name, catalog.gateway_region
        );
        Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(format!(
            "Connect to a router in region \"{primary}\". On Kubernetes, wait until the operator has restarted the routers."
        )))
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
