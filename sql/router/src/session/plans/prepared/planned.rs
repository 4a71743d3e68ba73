//! One plan of a statement, with what it depends on and what is kept for its executions.

use crate::session::catalog_access::loading::{look_ahead, relation_named};
use crate::session::config::parameter::{self, Parameter};
use crate::session::monitoring::tracking::Tracked;
use crate::session::plans::dependencies::{Dependencies, Recorder};
use crate::session::plans::shortcut::Shortcut;
use parking_lot::Mutex;
use planner::CatalogView;
use planner::parse::ddl::{Ddl, Session};
use planner::plan::{Column, Plan, PlanKind};
use std::sync::{Arc, Weak};
use tables::SessionCatalog;
use tables::compiled::{Compiled, Field};
use tables::error::SqlResult;

/// For which values a plan was made.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum MadeFor {
    AnyValues,
    SomeValues,
}

pub struct Planned {
    pub compiled: Arc<Compiled>,
    pub made_for: MadeFor,
    pub size_bytes: usize,
    /// Where its executions are counted.
    pub tracked: Mutex<Option<Tracked>>,
    pub tenant: Option<Box<planner::tenant::TenantOf>>,
    dependencies: Dependencies,
    checked: Mutex<Checked>,
}

#[derive(Default)]
struct Checked {
    /// The last catalog in which the dependencies were found to hold.
    catalog: Weak<SessionCatalog>,
    /// For that catalog, once it was asked for.
    shortcut: Option<Option<Arc<Shortcut>>>,
}

impl Planned {
    /// Keeps the plan that `make` gives, and passes on what else it gives.
    ///
    /// # Errors
    /// For the client; or the catalog lacks something that the plan needs.
    pub fn new<T>(
        catalog: &Arc<SessionCatalog>,
        made_for: MadeFor,
        make: impl FnOnce(&dyn CatalogView) -> SqlResult<(Plan, T)>,
    ) -> SqlResult<(Arc<Planned>, T)> {
        let _span = runtime::trace::span("plan");
        let (recorder, before) = (Recorder::new(catalog), runtime::heap::of_thread());
        let (plan, besides) = make(&recorder)?;

        let fields = match &plan.kind {
            PlanKind::Session(command) => crate::session::execution::control::command_fields(command),
            _ => fields(
                &plan.columns[..plan.columns.len() - plan.cursor_keys.width()],
                &plan.column_collations,
            ),
        };
        let planned = Planned {
            tenant: planner::tenant::tenant_of(&plan).map(Box::new),
            compiled: Arc::new(Compiled::new(Arc::new(plan), fields, Some(&recorder))?),
            made_for,
            size_bytes: runtime::heap::of_thread().grown_since(before).try_into().unwrap_or(0),
            tracked: Mutex::default(),
            dependencies: recorder.finish(),
            checked: Mutex::default(),
        };
        Ok((Arc::new(planned), besides))
    }

    /// Whether a change of one of these objects may change the plan or its result.
    pub fn may_depend_on(&self, ids: &[u32], catalog: &SessionCatalog) -> bool {
        let plan = &self.compiled.plan;
        ids.iter().any(|id| {
            may_use_any_object(plan)
                || plan.versions.iter().any(|(used, _)| used == id)
                || self.dependencies.relation_ids.contains(id)
                || plan.lookups.names.iter().any(|name| relation_named(catalog, name) == Some(*id))
        })
    }

    /// Whether `confirm` has passed for this very catalog.
    pub fn is_confirmed(&self, catalog: &Arc<SessionCatalog>) -> bool {
        self.checked.lock().catalog.as_ptr() == Arc::as_ptr(catalog)
    }

    pub fn holds_in(&self, catalog: &Arc<SessionCatalog>) -> bool {
        self.is_confirmed(catalog) || self.dependencies.hold_in(catalog)
    }

    /// Readies a plan that holds in the catalog for running.
    ///
    /// # Errors
    /// The catalog lacks something that the plan needs.
    pub fn confirm(&self, catalog: &Arc<SessionCatalog>) -> SqlResult<()> {
        if !self.is_confirmed(catalog) {
            look_ahead(&self.compiled.plan, catalog);
            catalog.snapshot.check_answered()?;
            *self.checked.lock() = Checked { catalog: Arc::downgrade(catalog), shortcut: None };
        }
        Ok(())
    }

    /// Calls `make` once for each catalog that the plan is confirmed for.
    pub(crate) fn shortcut(&self, make: impl FnOnce() -> Option<Arc<Shortcut>>) -> Option<Arc<Shortcut>> {
        self.checked.lock().shortcut.get_or_insert_with(make).clone()
    }
}

/// Whether the statement finds objects only when it runs: in the system views, by names in its rows, or in a query that it binds then.
fn may_use_any_object(plan: &Plan) -> bool {
    match &plan.kind {
        PlanKind::Ddl(ddl) if matches!(**ddl, Ddl::CreateTableAs(_)) => true,
        PlanKind::Session(command) if shows_database_option(command) => true,
        PlanKind::Session(_) | PlanKind::Ddl(_) | PlanKind::Empty => !plan.columns.is_empty(),
        _ => plan.versions.is_empty() || plan.lookups.by_rows,
    }
}

fn shows_database_option(command: &Session) -> bool {
    let Session::Show { name } = command else { return false };
    name.as_deref().is_none_or(|name| parameter::find(name).is_some_and(Parameter::is_of_database))
}

/// As RowDescription shows the columns of a plan.
fn fields(columns: &[Column], collations: &[u32]) -> Vec<Field> {
    columns
        .iter()
        .enumerate()
        .map(|(at, c)| Field {
            collation_id: collations.get(at).copied().unwrap_or(0),
            name: c.name.to_string(),
            table_oid: c.source.map_or(0, |s| s.0),
            column_id: c.source.map_or(0, |s| s.1 as u16),
            ty: c.ty,
        })
        .collect()
}
