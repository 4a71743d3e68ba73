//! Prepared statements, portals and the session's plans.

use super::dependencies::{Dependencies, Recorder};
use super::loading::{look_ahead, look_ahead_with};
use super::portal_view::PortalView;
use super::shortcut::Shortcut;
use super::source::Source;
use super::tracking::{Tracked, Unfinished};
use crate::wire::backend::RESULT_TYPE_CHANGED;
use crate::wire::row::RowWriter;
use datum::{Datum, SqlType};
use parking_lot::Mutex;
use planner::parse::Statement;
use planner::parse::ast::StatementKind;
use planner::plan::{Column, Plan, PlanKind};
use runtime::trace::Caller;
use std::cell::OnceCell;
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use tables::SessionCatalog;
use tables::activity::listing::{CursorRow, Listed, StatementRow};
use tables::compiled::Compiled;
use tables::compiled::Field;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::rights::Allowed;
use tokio_util::sync::DropGuard;

/// Statements that one session keeps planned by their text.
const PLANS_MAX: usize = 512;
/// What they may hold together. A short text may have a large constant.
const PLANS_BYTES_MAX: usize = 16 << 20;
/// Longest text that is kept.
const PLAN_TEXT_BYTES_MAX: usize = 16 << 10;

struct Planned {
    compiled: Arc<Compiled>,
    dependencies: Dependencies,
    /// The last catalog in which they were found to hold.
    checked: Weak<SessionCatalog>,
    /// For that catalog.
    shortcut: OnceCell<Option<Arc<Shortcut>>>,
    tracked: Option<Tracked>,
    size_bytes: usize,
}

/// A parsed statement, with its plan once it was planned.
pub struct Prepared {
    pub statement: Arc<Statement>,
    /// As declared by Parse or PREPARE; `None`: to be inferred.
    pub declared: Vec<Option<SqlType>>,
    is_cursor: bool,
    planned: Mutex<Option<Planned>>,
}

impl Prepared {
    pub fn new(statement: Arc<Statement>, declared: Vec<Option<SqlType>>) -> Arc<Prepared> {
        Arc::new(Prepared { statement, declared, is_cursor: false, planned: Mutex::new(None) })
    }

    /// As `new`, for the query of DECLARE.
    pub fn of_cursor(statement: Arc<Statement>, declared: Vec<Option<SqlType>>) -> Arc<Prepared> {
        Arc::new(Prepared { statement, declared, is_cursor: true, planned: Mutex::new(None) })
    }

    /// The plan for this catalog; made anew if the one at hand is stale. Says whether it was at hand.
    ///
    /// # Errors
    /// For the client; or the catalog lacks something that the plan needs.
    pub fn plan(&self, catalog: &Arc<SessionCatalog>) -> SqlResult<(Arc<Compiled>, bool)> {
        let mut kept = self.planned.lock();
        let is_valid = match &*kept {
            Some(planned) if planned.checked.as_ptr() == Arc::as_ptr(catalog) => {
                return Ok((planned.compiled.clone(), true));
            }
            Some(planned) => planned.dependencies.hold_in(catalog),
            None => false,
        };

        let planned = match &mut *kept {
            Some(planned) if is_valid => planned,
            stale => stale.insert(self.bind(catalog)?),
        };
        look_ahead(&planned.compiled.plan, catalog);
        catalog.snapshot.check_answered()?;
        planned.checked = Arc::downgrade(catalog);
        planned.shortcut.take();
        Ok((planned.compiled.clone(), is_valid))
    }

    /// The shortcut of the plan, if the plan is known to hold in `catalog`. Calls `make` once for each catalog.
    pub(super) fn shortcut(
        &self,
        catalog: &Arc<SessionCatalog>,
        make: impl FnOnce(&Arc<Compiled>) -> Option<Arc<Shortcut>>,
    ) -> Option<Arc<Shortcut>> {
        let kept = self.planned.lock();
        let planned = kept.as_ref().filter(|planned| planned.checked.as_ptr() == Arc::as_ptr(catalog))?;
        planned.shortcut.get_or_init(|| make(&planned.compiled)).clone()
    }

    /// Calls `count` with the plan, if there is one, and with the place where its executions are counted.
    pub(super) fn with_tracked(&self, count: impl FnOnce(&Plan, &mut Option<Tracked>)) {
        if let Some(planned) = &mut *self.planned.lock() {
            count(&planned.compiled.plan, &mut planned.tracked);
        }
    }

    fn bind(&self, catalog: &SessionCatalog) -> SqlResult<Planned> {
        let _span = runtime::trace::span("plan");
        let (recorder, before) = (Recorder::new(catalog), runtime::heap::of_thread());
        let plan = match self.is_cursor {
            true => super::planning::plan_cursor(&self.statement, &self.declared, &recorder)?,
            false => super::planning::plan(&self.statement, &self.declared, &recorder)?,
        };
        let fields = match &plan.kind {
            PlanKind::Session(command) => super::control::command_fields(command),
            _ => fields(&plan.columns[..plan.columns.len() - plan.cursor_keys.width()]),
        };
        let compiled = Arc::new(Compiled::new(Arc::new(plan), fields)?);
        Ok(Planned {
            compiled,
            dependencies: recorder.finish(),
            checked: Weak::new(),
            shortcut: OnceCell::new(),
            tracked: None,
            size_bytes: runtime::heap::of_thread().grown_since(before).try_into().unwrap_or(0),
        })
    }
}

/// A statement that the client prepared under a name.
pub struct Named {
    pub prepared: Arc<Prepared>,
    /// The columns that it had first: the client may read rows by them for as long as the name stands.
    shape: Option<Vec<(String, SqlType)>>,
    /// The unnamed statement is not listed.
    listed: Option<Listed<StatementRow>>,
    /// The application's span that its text names.
    pub caller: Option<Caller>,
}

impl Named {
    pub fn new(
        prepared: Arc<Prepared>,
        listed: Option<Listed<StatementRow>>,
        caller: Option<Caller>,
    ) -> Named {
        Named { prepared, shape: None, listed, caller }
    }

    pub fn count_execution(&self) {
        if let Some(listed) = &self.listed {
            listed.update(|row| row.executions += 1);
        }
    }

    /// Takes note of the columns that the client is told of, or will get.
    ///
    /// # Errors
    /// `FeatureNotSupported` where a schema change has made others of them: the client prepares anew.
    pub fn keep_shape(&mut self, fields: &[Field]) -> SqlResult<()> {
        // FETCH and EXECUTE have the columns of whatever has the name when they run.
        if matches!(self.prepared.statement.kind, StatementKind::Session(_)) {
            return Ok(());
        }
        let Some(shape) = &self.shape else {
            self.shape = Some(fields.iter().map(|f| (f.name.clone(), f.ty)).collect());
            return Ok(());
        };
        let same = shape.len() == fields.len()
            && shape.iter().zip(fields).all(|((name, ty), f)| *name == f.name && *ty == f.ty);
        if same { Ok(()) } else { Err(SqlError::unsupported(RESULT_TYPE_CHANGED)) }
    }
}

/// Plans by text, for clients that send the same text again and again.
#[derive(Default)]
pub struct PlanCache {
    by_text: HashMap<(Arc<str>, Vec<u32>), Arc<Prepared>>,
}

impl PlanCache {
    pub fn get(&self, text: &str, oids: &[u32]) -> Option<Arc<Prepared>> {
        // The key type needs an owned text only to insert.
        self.by_text.get(&(Arc::from(text), oids.to_vec())).cloned()
    }
    pub fn put(&mut self, text: &str, oids: &[u32], prepared: Arc<Prepared>) {
        if text.len() > PLAN_TEXT_BYTES_MAX {
            return;
        }
        if self.by_text.len() >= PLANS_MAX {
            self.by_text.clear();
        }
        self.by_text.insert((Arc::from(text), oids.to_vec()), prepared);
    }
    /// Forgets all plans if they hold too much. For the end of a statement that may have made a large one.
    pub fn trim(&mut self) {
        let size = |prepared: &Arc<Prepared>| {
            prepared.planned.lock().as_ref().map_or(0, |planned| planned.size_bytes)
        };
        if self.by_text.values().map(size).sum::<usize>() > PLANS_BYTES_MAX {
            self.clear();
        }
    }
    pub fn clear(&mut self) {
        self.by_text.clear();
    }
}

/// A bound statement.
pub struct Portal {
    pub prepared: Arc<Prepared>,
    /// The role and search path of DECLARE or Bind, and the plan that was made with them.
    pub catalog: Arc<SessionCatalog>,
    pub compiled: Allowed<Arc<Compiled>>,
    pub params: Arc<[Datum]>,
    pub formats: Vec<i16>,
    pub state: PortalState,
    /// Where FETCH and MOVE have taken it.
    pub place: super::cursor_place::Place,
    /// Of a query, until it has begun to give rows.
    pub view: Option<PortalView>,
    /// A cursor WITH HOLD: it stays when its transaction commits.
    pub hold: bool,
    /// How many of the transaction's savepoints are older than the portal; `None` once it has outlived its transaction.
    pub savepoints: Option<usize>,
    /// The application's span that its statement names.
    pub caller: Option<Caller>,
    /// The unnamed portal is not listed.
    pub _listed: Option<Listed<CursorRow>>,
}

impl Portal {
    /// Moves a portal that has not started yet to the catalog of `present`. It keeps its role and search path, and also its plan
    /// unless one of the plan's tables has changed.
    ///
    /// # Errors
    /// For the client: the query no longer binds, or it has other columns now.
    pub fn catch_up(&mut self, present: &SessionCatalog) -> SqlResult<()> {
        let snapshot = &present.snapshot;
        Arc::make_mut(&mut self.catalog).snapshot = snapshot.clone();
        look_ahead_with(&self.compiled.plan, &self.catalog, &self.params)?;

        let is_current =
            |&(id, version): &(u32, u64)| snapshot.entry(id).is_some_and(|e| e.version == version);
        if self.compiled.plan.versions.iter().all(is_current) {
            look_ahead(&self.compiled.plan, &self.catalog);
            return snapshot.check_answered();
        }

        let (compiled, _) = self.prepared.plan(&self.catalog)?;
        if compiled.fields != self.compiled.fields {
            return Err(SqlError::unsupported(RESULT_TYPE_CHANGED));
        }
        self.compiled = self.catalog.allow(compiled)?;
        Ok(())
    }

    /// # Errors
    /// 55000: an error has ended its rows.
    pub fn check_runnable(&self, name: &str) -> SqlResult<()> {
        if matches!(self.state, PortalState::Failed) {
            let text = format!("portal \"{name}\" cannot be run");
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
        }
        Ok(())
    }

    /// Whether it needs no transaction any more.
    pub fn is_held(&self) -> bool {
        self.hold
            && match &self.state {
                PortalState::Ready => false,
                PortalState::Suspended(rest) => matches!(rest.source, Source::Held(_)),
                PortalState::Done | PortalState::Failed => true,
            }
    }
}

pub enum PortalState {
    Ready,
    /// Some rows were given out.
    Suspended(Box<Suspended>),
    Done,
    /// An error has ended its rows. It can only be closed.
    Failed,
}

/// The rest of a portal's rows.
pub struct Suspended {
    /// The plan that produces the rows.
    pub compiled: Allowed<Arc<Compiled>>,
    pub source: Source,
    pub writer: RowWriter,
    /// Rows of the last batch that were not wanted yet, in reverse.
    pub left: Vec<Vec<Datum>>,
    pub count: u64,
    pub verb: Verb,
    /// Dropped with the rows: it ends the query behind them.
    pub guard: Option<DropGuard>,
    /// No row leaves once a look-up has gone unanswered.
    pub lacks: tables::snapshot::Lacks,
    /// Of a portal of the protocol. Each FETCH of a cursor counts by itself.
    pub execution: Option<Unfinished>,
}

/// What the tag of a statement that returns rows begins with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verb {
    Select,
    Fixed(String),
}

impl Verb {
    pub fn tag(&self, count: u64) -> String {
        match self {
            Verb::Select => format!("SELECT {count}"),
            Verb::Fixed(tag) => tag.clone(),
        }
    }
}

/// As RowDescription shows the columns of a plan.
fn fields(columns: &[Column]) -> Vec<Field> {
    columns
        .iter()
        .map(|c| Field {
            name: c.name.to_string(),
            table_oid: c.source.map_or(0, |s| s.0),
            column_id: c.source.map_or(0, |s| s.1 as u16),
            ty: c.ty,
        })
        .collect()
}
