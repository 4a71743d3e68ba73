//! Loads the parts of the catalog that a statement lacks.
//!
//! The session's snapshots note what they cannot answer. Planning repeats until nothing is noted, and asks in advance for what the
//! plan will look up. A lack that arises later stops the statement before it sends a row or commits, and it runs again.

use super::known_objects::Asked;
use crate::session::Session;
use crate::session::transactions::as_of::ReadTime;
use datum::{Datum, TypeId};
use planner::parse::ddl::{Ddl, Session as Command, TEMPORARY_SCHEMA};
use planner::plan::Search;
use planner::{CatalogView, Plan, PlanKind};
use std::sync::Arc;
use std::time::Duration;
use tables::SessionCatalog;
use tables::error::SqlResult;
use tables::snapshot::{CatalogSnapshot, Lack, Object, Wanted};
use virtual_catalog::{Source, need_searched, source_of};

/// A session that creates more tables is a migration. It loads its database, which spares it a read for each new name.
const CREATED_LAZILY_MAX: u32 = 8;
/// How long a query of the catalog waits for the newest version. After that the lease vouches for the one at hand.
const NEWEST_WAIT_MAX: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Loading {
    /// Of the statement that runs.
    pub wanted: Wanted,
    /// An attempt is under way that can still be taken back.
    pub is_repeatable: bool,
    /// The session's catalog was the router's newest, and nothing was fenced, after the buffered messages had come.
    pub is_confirmed: bool,
    created_tables: u32,
}

impl Loading {
    /// # Errors
    /// The statement that wants to commit must run again first.
    pub fn before_commit(&mut self) -> SqlResult<()> {
        if self.is_repeatable {
            self.wanted.lacks.check()?;
        }
        self.is_repeatable = false;
        self.wanted.clear();
        Ok(())
    }
}

impl Session {
    /// What the catalog of the next statement must hold, whatever was evicted since the last.
    pub(crate) fn parts(&self) -> Vec<Lack> {
        let own = if self.is_long_read() { Lack::Database } else { Lack::Outline };
        let mut parts = vec![own(self.database_id)];
        parts.extend_from_slice(self.loading.wanted.parts());
        parts
    }

    /// The newest known catalog with these parts, and with the tables whose checks are deferred.
    pub(crate) async fn newest_snapshot(&self) -> SqlResult<Arc<CatalogSnapshot>> {
        let newest = match self.services.catalog.current() {
            Some(current) => current,
            None => self.services.catalog.refresh_or_last().await?,
        };

        let mut parts = self.parts();
        parts.extend(self.txn.deferred.tables().map(Lack::Object));
        match self.services.catalog.cache().filter(|_| !parts.iter().all(|part| newest.covers(part))) {
            Some(cache) => Box::pin(cache.provide(&parts)).await,
            None => Ok(newest),
        }
    }

    /// Calls `look` until the catalog has answered all its look-ups.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub(crate) async fn look_up<T>(
        &mut self,
        time: Option<ReadTime>,
        mut look: impl FnMut(&Arc<SessionCatalog>) -> T,
    ) -> SqlResult<(Arc<SessionCatalog>, T)> {
        // An enclosing statement, such as EXECUTE, must not lose its own lacks.
        self.loading.wanted.lacks.check()?;
        loop {
            let catalog = self.load_catalog(time).await?;
            let found = look(&catalog);
            if !self.loading.wanted.grow(self.database_id)? {
                return Ok((catalog, found));
            }
        }
    }

    /// Catches up before a statement that shows the catalog or misses a table, because another router may have changed it a moment
    /// ago. Says whether the statement must be planned again.
    pub(crate) async fn catch_up_for(
        &self,
        plan: &Plan,
        catalog: &SessionCatalog,
        parameters: &[Datum],
    ) -> bool {
        if self.txn.as_of.is_some() || self.txn.kept_catalog.is_some() {
            return false;
        }
        // A block binds some of its expressions without a plan.
        let is_block =
            matches!(&plan.kind, PlanKind::Session(command) if matches!(**command, Command::Do { .. }));
        if !is_block && !shows_catalog(plan, catalog) && !truncates_unknown_table(plan, catalog) {
            return false;
        }
        if self.needs_no_new_object(plan, catalog, parameters) {
            return false;
        }

        let newest = Box::pin(tokio::time::timeout(NEWEST_WAIT_MAX, self.services.catalog.refresh())).await;
        matches!(newest, Ok(Ok(newest)) if newest.version != catalog.snapshot.version)
    }

    fn needs_no_new_object(&self, plan: &Plan, catalog: &SessionCatalog, parameters: &[Datum]) -> bool {
        let asked = Asked { snapshot: &catalog.snapshot, parameters, ctx: &self.eval_context() };
        plan.lookups.names.iter().all(|name| relation_named(catalog, name).is_some())
            && asked.is_about_known_objects(plan)
    }

    pub(crate) fn notice_migration(&mut self, ddl: &Ddl, catalog: &SessionCatalog) {
        if matches!(ddl, Ddl::CreateTable(table) if table.name.schema.as_deref() != Some(TEMPORARY_SCHEMA)) {
            if self.loading.created_tables < CREATED_LAZILY_MAX {
                self.loading.created_tables += 1;
            } else {
                catalog.snapshot.need(Lack::Database(self.database_id));
            }
        }
    }
}

/// Catches up before a routine runs whose body may name a fenced table. Declarations such as `t%ROWTYPE` are bound without a plan, so
/// nothing else would notice the fence.
///
/// # Errors
/// The system domicile cannot be read.
pub(crate) async fn catch_up_for_body(store: &dyn schema::CatalogStore, body: &str) -> SqlResult<()> {
    let fenced = store.lease().map(|lease| lease.fenced_ids()).unwrap_or_default();
    if fenced.is_empty() {
        return Ok(());
    }

    let (catalog, body) = (store.current(), body.replace("\"\"", "\"").to_lowercase());
    let may_name = |id: &u32| match catalog.as_ref().and_then(|catalog| catalog.loaded(*id)) {
        Some(entry) => {
            matches!(&entry.object, Object::Table(table) if body.contains(&table.name.to_lowercase()))
        }
        None => true,
    };
    if fenced.iter().any(may_name) {
        store.refresh().await?;
    }
    Ok(())
}

fn source(plan: &Plan) -> Source {
    plan.lookups.views.iter().map(|(schema, name)| source_of(schema, name)).max().unwrap_or(Source::Nothing)
}

pub(crate) fn relation_named(catalog: &SessionCatalog, name: &str) -> Option<u32> {
    catalog.virtuals.reg_in(catalog, TypeId::REGCLASS.0, name).ok().flatten()
}

/// Planning looks up no names of a schema change. The others read the newest catalog when they lock it, but TRUNCATE does not.
fn truncates_unknown_table(plan: &Plan, catalog: &SessionCatalog) -> bool {
    let PlanKind::Ddl(ddl) = &plan.kind else { return false };
    let Ddl::Truncate { names, .. } = &**ddl else { return false };
    names.iter().any(|name| catalog.relation(name.schema.as_deref(), &name.name).is_none())
}

pub(crate) fn shows_catalog(plan: &Plan, catalog: &SessionCatalog) -> bool {
    source(plan) > Source::Nothing
        || matches!(&plan.kind, PlanKind::Explain(explain) if matches!(explain.statement.kind, PlanKind::Ddl(_)))
        || matches!(&plan.kind, PlanKind::Ddl(ddl) if matches!(**ddl, Ddl::Analyze(_)))
        || plan.lookups.by_rows && plan.read_only && plan.versions.is_empty()
        || plan.lookups.names.iter().any(|name| relation_named(catalog, name).is_none())
        || matches!(&plan.kind, PlanKind::Session(command) if matches!(**command, Command::ShowCreateTable { .. } | Command::CheckTable { .. }))
        || matches!(&plan.kind, PlanKind::Session(command) if matches!(**command, Command::Split(_) | Command::Citus(_) | Command::Subscription(_)))
}

/// Looks up what `look_ahead` has left out, because it depends on the parameters.
///
/// # Errors
/// The catalog lacks some of it.
pub(crate) fn look_ahead_with(plan: &Plan, catalog: &SessionCatalog, parameters: &[Datum]) -> SqlResult<()> {
    for (name, searches) in
        plan.lookups.searches.iter().filter(|(_, all)| all.iter().any(Search::has_parameters))
    {
        need_searched(catalog, name, searches, parameters);
        catalog.snapshot.check_answered()?;
    }
    Ok(())
}

/// Looks up what the plan will look up when it runs.
pub(crate) fn look_ahead(plan: &Plan, catalog: &SessionCatalog) {
    let (snapshot, database) = (&catalog.snapshot, Lack::Database(catalog.database_id));
    for id in plan.lookups.names.iter().filter_map(|name| relation_named(catalog, name)) {
        snapshot.entry(id);
    }
    for literal in
        plan.labels.iter().filter(|own| matches!(own.ty.id, TypeId::REGTYPE | TypeId::REGPROCEDURE))
    {
        // A type may be that of a table. The execution reports a wrong name.
        let _ = catalog.virtuals.reg_in(catalog, literal.ty.id.0, &literal.text);
    }
    match if plan.lookups.sizes_of_databases { Source::AllDatabases } else { source(plan) } {
        Source::AllDatabases => snapshot.databases().for_each(|(id, _)| snapshot.need(Lack::Database(id))),
        Source::Database => snapshot.need(database.clone()),
        Source::Outline | Source::Nothing => {}
    }
    for (name, searches) in
        plan.lookups.searches.iter().filter(|(_, all)| !all.iter().any(Search::has_parameters))
    {
        need_searched(catalog, name, searches, &[]);
    }

    let names_relation = |ty: TypeId| matches!(ty, TypeId::REGCLASS | TypeId::REGCLASS_ARRAY);
    snapshot.need_neighbours(plan.steps.kinds().filter_map(|step| Some(step.written_table()?.id)));
    let of_parents = plan.partitions.iter().filter(|tree| tree.levels.is_empty());
    snapshot.need_neighbours(of_parents.flat_map(|tree| tree.tables()).map(|table| table.id));
    let mut needs_all = plan.lookups.by_rows || plan.parameters.iter().any(|ty| names_relation(ty.id));
    match &plan.kind {
        PlanKind::Insert(insert) => snapshot.need_neighbours([insert.table.id]),
        PlanKind::Update(update) => snapshot.need_neighbours([update.table.id]),
        PlanKind::Delete(delete) => snapshot.need_neighbours([delete.table.id]),
        PlanKind::CopyFrom(copy) => {
            snapshot.need_neighbours([copy.table.id]);
            needs_all |= copy.table.descriptor.columns.iter().any(|c| names_relation(c.sql_type().id));
        }
        PlanKind::CopyTo(copy) => needs_all |= copy.source.columns.iter().any(|c| names_relation(c.ty.id)),
        PlanKind::Explain(explain) => look_ahead(&explain.statement, catalog),
        PlanKind::Ddl(ddl) => schema::look_ahead(ddl, catalog),
        PlanKind::Session(_) | PlanKind::Call(_) | PlanKind::Query(_) | PlanKind::Empty => {}
    }
    if needs_all {
        snapshot.need(database);
    }
}
