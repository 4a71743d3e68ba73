//! Prepared statements, portals and the session's plans.

mod planned;
mod plans;
mod statement;
mod cache;
mod literals;

pub use cache::PlanCache;
pub use literals::KeptLiterals;
pub use planned::{MadeFor, Planned};
pub use statement::{Choice, Choosing, PlanCacheMode, Prepared};

use crate::session::catalog_access::loading::{look_ahead, look_ahead_with};
use crate::session::cursors::portal_view::PortalView;
use crate::session::execution::source::Source;
use crate::session::explaining::auto_explain::Watch;
use crate::session::monitoring::tracking::Unfinished;
use crate::wire::backend::RESULT_TYPE_CHANGED;
use crate::wire::row::RowWriter;
use datum::{Datum, EvalContext, SqlType};
use planner::parse::ast::StatementKind;
use runtime::trace::Caller;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::activity::listing::{CursorRow, Listed, StatementRow};
use tables::compiled::Compiled;
use tables::compiled::Field;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::rights::Allowed;
use tokio_util::sync::DropGuard;

/// A statement that the client prepared under a name.
pub struct Named {
    pub prepared: Arc<Prepared>,
    literals: KeptLiterals,
    /// The columns that it had first: the client may read rows by them for as long as the name stands.
    shape: Option<Vec<(String, SqlType)>>,
    /// The unnamed statement is not listed.
    listed: Option<Arc<Listed<StatementRow>>>,
    /// The application's span that its text names.
    pub caller: Option<Caller>,
}

impl Named {
    pub fn new(
        prepared: Arc<Prepared>,
        literals: KeptLiterals,
        listed: Option<Listed<StatementRow>>,
        caller: Option<Caller>,
    ) -> Named {
        Named { prepared, literals, shape: None, listed: listed.map(Arc::new), caller }
    }

    /// Whether the time, or a change of settings or labels, could give its plans other values.
    pub fn has_open_literals(&self) -> bool {
        self.literals.may_change()
    }

    /// Makes constants of its literals if one of them would get another value in `ctx`.
    pub fn keep_literals(&mut self, ctx: &EvalContext, catalog: &SessionCatalog) {
        if let Some(literals) = self.literals.changed(ctx, catalog) {
            self.prepared = self.prepared.with_literals(literals);
        }
    }

    pub fn count_execution(&self) {
        if let Some(listed) = &self.listed {
            listed.update(|row| row.executions += 1);
            *self.prepared.counted_in.lock() = Arc::downgrade(listed);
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
    pub place: crate::session::cursors::position::Place,
    /// Of a query, until it has begun to give rows.
    pub view: Option<PortalView>,
    /// A cursor WITH HOLD: it stays when its transaction commits.
    pub hold: bool,
    /// How many of the transaction's savepoints are older than the portal; `None` once it has outlived its transaction.
    pub savepoints: Option<usize>,
    /// The application's span that its statement names.
    pub caller: Option<Caller>,
    /// The reads behind its parameters and the results of its routines. A portal of Bind has none until a FETCH.
    pub reads: Option<tables::reads::SharedReads>,
    /// `ReadTracker::scope_number` when it was made.
    pub scope_number: u64,
    /// The unnamed portal is not listed.
    pub _listed: Option<Listed<CursorRow>>,
}

/// When a portal that has not started yet gets a new plan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Replan {
    Never,
    /// One of the plan's tables has changed, or it is a template's.
    IfStale,
}

impl Portal {
    /// Moves a portal that has not started yet to the catalog of `present`. It keeps its role and search path. `how` must not
    /// allow a template's plan.
    ///
    /// # Errors
    /// For the client: the query no longer binds, or it has other columns now.
    pub fn catch_up(&mut self, present: &SessionCatalog, replan: Replan, how: &Choosing) -> SqlResult<()> {
        let snapshot = &present.snapshot;
        Arc::make_mut(&mut self.catalog).snapshot = snapshot.clone();
        look_ahead_with(&self.compiled.plan, &self.catalog, &self.params)?;

        let is_current =
            |&(id, version): &(u32, u64)| snapshot.entry(id).is_some_and(|e| e.version == version);
        if replan == Replan::Never
            || !self.prepared.has_template() && self.compiled.plan.versions.iter().all(is_current)
        {
            look_ahead(&self.compiled.plan, &self.catalog);
            return snapshot.check_answered();
        }

        let compiled = self.prepared.choose(&self.catalog, Some(&self.params), how)?.planned.compiled.clone();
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
    /// For `auto_explain`, of all portions together.
    pub watch: Option<Box<Watch>>,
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
