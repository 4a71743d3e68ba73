//! What a plan needs checked only once for each catalog: its rights, the objects that it uses, and that none of them is being changed.
//!
//! A `SessionCatalog` stands for one snapshot, role and state of the settings. Any change of these makes another one, and with
//! that the shortcuts lapse. Each execution still asks whether the catalog is the newest, and registers its uses.

use super::prepared::{Choice, Prepared};
use crate::session::Session;
use crate::session::catalog_access::loading::shows_catalog;
use crate::session::catalog_access::uses;
use crate::session::ddl::held_tables;
use crate::session::execution::run;
use datum::{Datum, EvalContext};
use planner::PlanKind;
use planner::parse::ast::StatementKind;
use planner::parse::ddl::{Session as Command, TransactionModes};
use prometheus::IntCounter;
use schema::Use;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::compiled::modify::CellUpdate;
use tables::compiled::pipeline::{Pipeline, SingleRow};
use tables::compiled::{Compiled, CompiledKind, Reader};
use tables::rights::Allowed;

/// See the module.
pub(crate) struct Shortcut {
    pub compiled: Allowed<Arc<Compiled>>,
    pub work: Work,
    /// Replaces `work` when the statement is a transaction by itself.
    pub in_cell: Option<CellUpdate>,
    pub uses: Vec<Use>,
    /// The transaction must read at or above it.
    pub since: kv::Timestamp,
    /// Of the statements of this kind.
    pub counter: IntCounter,
    /// Its times are those of an earlier statement.
    pub eval: EvalContext,
}

/// What a short statement does.
pub(crate) enum Work {
    Begin,
    Commit,
    /// A query or a write of one row at most.
    Row(SingleRow),
    Rows(Arc<Pipeline>),
    /// A query that begins in the row operators of `Compiled::small`.
    Operators,
}

impl Work {
    fn of(compiled: &Compiled) -> Option<Work> {
        match (&compiled.plan.kind, &compiled.kind) {
            (PlanKind::Session(command), _) => match command.as_ref() {
                Command::Begin(modes) if *modes == TransactionModes::default() => Some(Work::Begin),
                Command::Commit { chain: false } => Some(Work::Commit),
                _ => None,
            },
            (
                _,
                CompiledKind::Query(Reader::Pipeline(rows))
                | CompiledKind::Write { source: Reader::Pipeline(rows), .. },
            ) => Some(SingleRow::of(rows).map_or_else(|| Work::Rows(rows.clone()), Work::Row)),
            _ => compiled.small.as_ref().map(|_| Work::Operators),
        }
    }
}

/// The program by which the leaseholder can run a statement.
fn cell_update(compiled: &Compiled, work: &Work, catalog: &SessionCatalog) -> Option<CellUpdate> {
    let (Work::Row(source), Some(write)) = (work, compiled.kind.write()) else { return None };
    let (plan, snapshot) = (&compiled.plan, &catalog.snapshot);
    let database = snapshot.database_by_id(catalog.database_id)?;

    let is_global = write.codec.descriptor().primary.domicile_id == database.global_domicile_id;
    let is_allowed = snapshot.cluster_version.allows(catalog::Feature::Of0_10("updates in the cell"));
    let needs_session = plan.fires_triggers || plan.calls != planner::calls::Calls::None;
    if is_allowed && !is_global && !needs_session { CellUpdate::of(write, source) } else { None }
}

impl Session {
    /// The shortcut of a statement, if it has one that holds now: for its `values`, if these are known.
    pub(crate) fn shortcut(
        &mut self,
        prepared: &Prepared,
        values: Option<&[Datum]>,
    ) -> Option<(Arc<Shortcut>, Choice)> {
        let (key, catalog) = self
            .catalog
            .as_ref()
            .filter(|_| self.goes_by_newest_catalog() && self.profile.strong_count() == 0)?;
        let mut fenced = Vec::new();
        if !self.loading.is_confirmed {
            // In this order: a fence is lifted only after the router has the change.
            fenced = self.services.catalog.lease().map(|lease| lease.fenced_ids()).unwrap_or_default();
            if !Arc::ptr_eq(&key.snapshot, &self.services.catalog.current()?)
                || key.settings_version != self.shared.settings.lock().version()
                || key.statistics_version != self.statistics_version()
            {
                return None;
            }
        }

        let choice = prepared.at_hand(catalog, values, &self.choosing(prepared))?;
        if choice.planned.compiled.small.is_some() {
            self.small_run(&choice.planned.compiled, prepared, catalog)?;
        }
        let shortcut =
            choice.planned.shortcut(|| self.make_shortcut(prepared, &choice.planned.compiled, catalog))?;
        self.loading.is_confirmed = fenced.is_empty();
        (!choice.planned.may_depend_on(&fenced, catalog)).then_some((shortcut, choice))
    }

    /// Whether the next statement goes by the router's catalog as it is.
    pub(crate) fn goes_by_newest_catalog(&self) -> bool {
        !self.txn.failed
            && self.txn.as_of.is_none()
            && !self.txn.schema.has_changes()
            && !self.txn.deferred.is_pending()
            && !self.is_long_read()
            && !self.is_deferred()
            && self.loading.wanted.parts().is_empty()
    }

    #[cold]
    fn make_shortcut(
        &self,
        prepared: &Prepared,
        compiled: &Arc<Compiled>,
        catalog: &SessionCatalog,
    ) -> Option<Arc<Shortcut>> {
        let (statement, plan, snapshot) = (&prepared.statement, &compiled.plan, &catalog.snapshot);
        let work = Work::of(compiled)?;
        let needs_more = statement.as_of.is_some()
            || matches!(statement.kind, StatementKind::ExplainResidency(_))
            || statement.kind.open_current_of().is_some()
            || plan.check_constants(&self.eval_context()).is_err()
            || plan.needs_backends
            || prepared.is_of_cursor() && (planner::needs::reads_current_role(plan) || plan.names_objects())
            || plan.calls.has_routines()
            || plan.fires_triggers && planner::triggers::precede_statement(&plan.kind)
            || !plan.slots.is_empty() && !matches!(work, Work::Operators)
            || !plan.steps.is_empty()
            || matches!(&compiled.kind, CompiledKind::Write { write, .. } if write.asks_queries())
            || shows_catalog(plan, catalog)
            || !snapshot.rewritten_tables().is_empty();
        if needs_more {
            return None;
        }

        let mut uses = uses::named_by(plan, snapshot);
        uses::add_dependencies(&mut uses, snapshot, self.database_id);
        if uses.iter().any(|used| held_tables::holder(used, snapshot).is_some()) {
            return None;
        }

        let shortcut = Shortcut {
            compiled: catalog.allow(compiled.clone()).ok()?,
            in_cell: cell_update(compiled, &work, catalog),
            work,
            since: uses::readable_since(&uses, snapshot),
            uses,
            counter: self.services.metrics.statements.with_label_values(&[
                run::kind(plan),
                run::road(compiled, self.small_run(compiled, prepared, catalog)),
            ]),
            eval: self.eval_context(),
        };
        self.loading.wanted.lacks.is_empty().then(|| Arc::new(shortcut))
    }

    /// As `eval_context`, for a statement that begins at `now`.
    pub(crate) fn eval_context_by(&self, shortcut: &Shortcut, now: i64) -> EvalContext {
        EvalContext {
            statement_micros: now,
            transaction_micros: self.transaction_micros(now),
            ..shortcut.eval.clone()
        }
    }
}
