//! The contract between the languages of routines and whoever runs them.
//!
//! A body runs in a [`Machine`], which does no I/O and keeps its stack as data. The machine computes until it needs something, and
//! returns that as a [`Want`]. Its *host* serves the want, and passes the [`Answer`] to the next step.
//!
//! ```text
//! Definition --compile--> Program --start--> Machine --step--> Want ... Answer --step--> Done or Failed
//! ```
//! The crate `routines` implements the traits, and the binary installs it, so no crate below the binary depends on it.

use crate::error::{PlanError, PlanErrorKind};
use crate::parse::Statement;
use crate::parse::cursor::Scroll;
use crate::parse::ddl::FetchCount;
use crate::scalar::Scalar;
use crate::view::CatalogView;
use catalog::view::ViewDefinition;
use datum::record::RowType;
use datum::{Datum, DatumError, EvalContext, SqlType};
use std::any::Any;
use std::sync::{Arc, OnceLock};

static INSTALLED: OnceLock<Box<dyn Languages>> = OnceLock::new();

/// The first call in a process counts.
pub fn install(languages: Box<dyn Languages>) {
    INSTALLED.get_or_init(|| languages);
}

/// # Errors
/// `FeatureNotSupported`: this program has installed none.
pub fn languages() -> Result<&'static dyn Languages, PlanError> {
    let installed = INSTALLED.get().map(|languages| &**languages);
    installed.ok_or_else(|| PlanError::not_supported("running a routine in this program"))
}

pub trait Languages: Send + Sync {
    /// Checks a body for CREATE, and returns warnings. Polymorphic types may be unresolved. Of PL/pgSQL it checks the syntax and
    /// the declared types. SQL is also bound, and its result compared with the declared one. `settings` answers `plpgsql.*`.
    ///
    /// # Errors
    /// For the client. `Report::query` is the body where the error has a position; see `Report::place_in`.
    fn check(
        &self,
        definition: &Definition,
        catalog: &dyn CatalogView,
        settings: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Vec<Report>, Failure>;

    /// Parses a body. That asks no catalog, so the program holds for as long as the definition does.
    ///
    /// # Errors
    /// As `check`.
    fn compile(
        &self,
        definition: Definition,
        settings: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Arc<dyn Program>, Failure>;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// Statements between semicolons.
    Sql,
    PlPgSql,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Function,
    Procedure,
    /// A function that returns `trigger`.
    Trigger,
    /// DO.
    Block,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// VARIADIC too.
    In,
    /// The columns of RETURNS TABLE too.
    Out,
    InOut,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Parameter {
    /// Empty: it has none.
    pub name: String,
    pub mode: Mode,
    pub ty: SqlType,
}

/// A routine as its language sees it. Polymorphic types are resolved: each set of actual types has its own definition.
#[derive(Clone, Debug, PartialEq)]
pub struct Definition {
    /// Without a schema. The body may qualify parameters by it.
    pub name: String,
    /// As CONTEXT shows it, which is as `regprocedure` does: `f(integer,text)`.
    pub signature: String,
    pub language: Language,
    pub kind: Kind,
    /// Of all modes, as declared.
    pub parameters: Vec<Parameter>,
    /// As `prorettype`: `record` for several outputs and for any output of a procedure. That of a trigger is ignored.
    pub result: SqlType,
    pub returns_set: bool,
    /// The declared result is polymorphic, so PL/pgSQL has `$0`.
    pub has_polymorphic_result: bool,
    pub body: Arc<str>,
    /// What the names in a body of the standard's forms mean.
    pub names: Option<Arc<ViewDefinition>>,
    /// `Callee::collation`.
    pub collation: u32,
    /// `RoutineDescriptor::binds_strictly`.
    pub binds_strictly: bool,
    /// `Callee::ignores_collations`.
    pub ignores_collations: bool,
}

impl Definition {
    /// The collation of a field of a variable, or 0. Before 0.11 only the attributes of a composite type had theirs.
    pub fn field_collation(&self, row: &RowType, index: usize) -> u32 {
        let is_of_type = row.id.kind() == Some(datum::TypeKind::Composite);
        row.collation(index)
            .filter(|_| is_of_type || self.binds_strictly && !self.ignores_collations)
            .unwrap_or(0)
    }

    /// Of a routine in SQL or PL/pgSQL.
    pub fn of(callee: &crate::callee::Callee, signature: String) -> Definition {
        use catalog::routine as stored;

        let routine = callee.descriptor();
        let parameter = |(own, ty): (&stored::Parameter, &SqlType)| {
            let mode = match own.mode() {
                stored::Mode::In | stored::Mode::Variadic => Mode::In,
                stored::Mode::Out | stored::Mode::Table => Mode::Out,
                stored::Mode::InOut => Mode::InOut,
            };
            Parameter { name: own.name.clone(), mode, ty: *ty }
        };
        Definition {
            name: if routine.body_names.is_some() { &routine.body_label } else { &routine.name }.clone(),
            signature,
            language: if routine.language() == stored::Language::Plpgsql {
                Language::PlPgSql
            } else {
                Language::Sql
            },
            kind: match routine.kind() {
                stored::RoutineKind::Procedure => Kind::Procedure,
                _ if callee.result.id == datum::TypeId::TRIGGER => Kind::Trigger,
                _ => Kind::Function,
            },
            parameters: routine.parameters.iter().zip(&callee.parameter_types).map(parameter).collect(),
            result: callee.result,
            returns_set: routine.returns_set,
            has_polymorphic_result: routine.result_type().id.is_polymorphic(),
            body: routine.body.as_str().into(),
            names: routine.body_names.clone().map(Arc::new),
            collation: callee.collation,
            binds_strictly: routine.binds_strictly,
            ignores_collations: callee.ignores_collations,
        }
    }

    /// Of DO.
    pub fn block(body: Arc<str>) -> Definition {
        Definition {
            name: "inline_code_block".to_owned(),
            signature: "inline_code_block".to_owned(),
            language: Language::PlPgSql,
            kind: Kind::Block,
            parameters: Vec::new(),
            result: datum::TypeId::VOID.plain(),
            returns_set: false,
            has_polymorphic_result: false,
            body,
            names: None,
            collation: 0,
            binds_strictly: true,
            ignores_collations: false,
        }
    }
}

/// A parsed body. It keeps what its machines have bound, so a host keeps it between calls. Any number may run at once.
pub trait Program: Send + Sync {
    fn definition(&self) -> &Definition;

    /// STRICT, rights, the identity, SET and the depth of calls are the host's matter.
    fn start(self: Arc<Self>, call: Invocation) -> Box<dyn Machine>;

    /// Binds all that the body can evaluate, if it needs no statement, cursor, notice or commit. The program keeps that for the
    /// epoch 0, in which its machines then want only `Pause`, and ask the catalog only for `enums`.
    /// The caller judges the functions and routines that the expressions call.
    ///
    /// # Errors
    /// The body needs a session.
    fn expressions(&self, catalog: &dyn CatalogView) -> Result<Vec<Scalar>, Impure>;

    /// As `expressions`, for a host that also runs the body's statements and its loops over queries, and takes its notices.
    ///
    /// # Errors
    /// The body needs more than that, or `prepare` refuses one of its statements.
    fn expressions_with_queries(
        &self,
        catalog: &dyn CatalogView,
        prepare: Prepare<'_>,
    ) -> Result<Vec<Scalar>, Impure>;

    /// Gives an error the form in which a machine takes it as an answer.
    fn failure(&self, error: PlanError) -> Failure;

    /// `None`: the body uses OLD or NEW as a whole, other than by returning it, or returns another row.
    fn trigger_fields(&self) -> Option<TriggerFields>;
}

/// Plans a statement of a body, and returns its columns.
pub type Prepare<'a> = &'a mut dyn FnMut(&Sql) -> Result<Arc<RowType>, Impure>;

/// The fields of OLD and NEW that a trigger's function uses. It returns all others unchanged, without looking at them.
#[derive(Default)]
pub struct TriggerFields {
    /// The fields that it reads or assigns.
    pub named: Vec<String>,
    pub assigned: Vec<String>,
}

/// The reason why a body cannot run without a session. Each text is a sentence for a DETAIL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Impure {
    /// The body names an object that does not exist. Creating that object may make it pure.
    #[error("{0}")]
    MissingObject(String),
    #[error("{0}")]
    NeedsSession(String),
}

impl Impure {
    /// Classifies an error of binding the body. A missing table does not count, because a body that reads one is never pure.
    pub fn unbound(error: &PlanError, text: String) -> Impure {
        match error.kind() {
            PlanErrorKind::UndefinedFunction(_)
            | PlanErrorKind::UndefinedObject(_)
            | PlanErrorKind::InvalidSchemaName(_)
            | PlanErrorKind::Datum(
                DatumError::UndefinedFunction(_)
                | DatumError::UndefinedObject(_)
                | DatumError::UndefinedSchema(_),
            ) => Impure::MissingObject(text),
            _ => Impure::NeedsSession(text),
        }
    }

    /// As `unbound`, for a body that was bound without tables.
    pub fn unbound_body(error: &PlanError) -> Impure {
        let text = match error.kind() {
            PlanErrorKind::UndefinedTable(_) => "Its body reads a table.".to_owned(),
            _ => format!("Its body reads a table, or has an error: {error}."),
        };
        Impure::unbound(error, text)
    }
}

impl From<String> for Impure {
    fn from(text: String) -> Impure {
        Impure::NeedsSession(text)
    }
}

impl From<&str> for Impure {
    fn from(text: &str) -> Impure {
        Impure::NeedsSession(text.to_owned())
    }
}

#[derive(Clone, Default)]
pub struct Invocation {
    /// For the parameters of the modes `In` and `InOut`, in order, and of their types.
    pub arguments: Vec<Datum>,
    /// The column definition list, if a function that returns `record` is called in FROM.
    pub columns: Option<Arc<RowType>>,
    pub trigger: Option<Firing>,
    /// Only CALL and DO lead here from the client, outside of a transaction block.
    pub may_commit: bool,
}

/// One call of a trigger's function. It returns NULL, or a record of `Trigger::row_type`.
#[derive(Clone)]
pub struct Firing {
    pub trigger: Arc<Trigger>,
    /// Records of `Trigger::row_type`, or NULL.
    pub old: Datum,
    pub new: Datum,
    /// For each of `Trigger::tables`, an array of such records.
    pub tables: Vec<Datum>,
}

/// What the variables `TG_*` show.
pub struct Trigger {
    pub name: Arc<str>,
    /// BEFORE, AFTER or INSTEAD OF.
    pub when: &'static str,
    /// ROW or STATEMENT.
    pub level: &'static str,
    /// INSERT, UPDATE, DELETE or TRUNCATE.
    pub operation: &'static str,
    pub table_id: u32,
    pub table_name: Arc<str>,
    pub table_schema: Arc<str>,
    pub arguments: Vec<String>,
    /// The names of its transition tables.
    pub tables: Vec<String>,
    pub row_type: Arc<RowType>,
}

/// What a machine may ask without waiting. Nothing in it changes during a step.
#[derive(Clone, Copy)]
pub struct Host<'a> {
    pub catalog: &'a dyn CatalogView,
    /// Stands for all answers of `catalog`, rights included. A program keeps bound expressions by this number.
    pub epoch: u64,
    /// Whether the catalog has answered all look-ups so far. If not, the machine drops what it has made of them, and wants `Load`.
    pub has_answered: &'a dyn Fn() -> bool,
    pub eval: &'a EvalContext,
    /// `Machine::context` of the enclosing machines, the innermost first, for PG_CONTEXT.
    pub callers: &'a dyn Fn() -> Vec<String>,
}

/// One run of a body. It may be dropped between any two steps.
pub trait Machine: Send + Sync {
    /// The first step takes `Answer::Done`. None follows `Step::Done` or `Step::Failed`.
    fn step(&mut self, answer: Answer, host: Host<'_>) -> Step;

    /// Its lines of CONTEXT while it waits for an answer.
    fn context(&self) -> String;

    /// Whether it waits for an EXECUTE whose text is not written out in its body, and so may hold values of its variables.
    fn runs_computed_text(&self) -> bool;

    /// A copy that waits for the same answer. At `Want::Commit` and `Want::Rollback` it depends on no cursor and no checkpoint.
    fn fork(&self) -> Box<dyn Machine>;
}

pub enum Step {
    Want(Want),
    Done(Returned),
    /// Its checkpoints and cursors are left to the host.
    Failed(Failure),
}

/// Values have the declared type of the result. Several outputs, and any of a procedure, are one record.
#[derive(Clone, Debug)]
pub enum Returned {
    Value(Datum),
    Set(Vec<Datum>),
}

/// Each is answered by `Answer::Done` unless it says otherwise, or by `Answer::Failed`.
pub enum Want {
    /// Answered by `Rows`.
    Run(Run),
    /// Answered by `Opened`.
    Open(Open),
    /// Answered by `Rows`.
    Fetch {
        cursor: Arc<str>,
        count: FetchCount,
        is_move: bool,
    },
    Close {
        cursor: Arc<str>,
    },
    /// Sets a checkpoint above the machine's others. A block with handlers asks for it before its first statement or cursor.
    Checkpoint,
    /// Forgets the machine's last checkpoint.
    Release,
    /// Returns to the machine's checkpoint with this number, from 0, and forgets it and all later ones. That closes the cursors
    /// which were opened since.
    Undo {
        number: usize,
        /// The handler reads the text of the error, which may quote any row that the block has seen.
        reads_error: bool,
    },
    /// The host refuses these two unless `Invocation::may_commit` was set.
    Commit {
        chain: bool,
    },
    Rollback {
        chain: bool,
    },
    Notice(Box<Report>),
    /// Loads what the catalog has lacked.
    Load,
    /// The machine has computed for a while. The host may yield, look for a cancellation, or count fuel.
    Pause,
}

/// A statement of a body. Its variables are parameters (`Statement::variables`), so it is planned like a prepared statement.
pub struct Sql {
    pub statement: Arc<Statement>,
    /// All are known.
    pub types: Vec<Option<SqlType>>,
    /// For the host's plans. The machine sends the same `Sql` again for as long as the types stay.
    pub kept: OnceLock<Arc<dyn Any + Send + Sync>>,
}

/// The machine has refused statements that control the transaction, and COPY from or to the client.
pub struct Run {
    pub sql: Arc<Sql>,
    pub params: Vec<Datum>,
    pub rows: Wanted,
    /// It is a CALL or a DO that may end the transaction.
    pub may_commit: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// Only their number.
    Count,
    /// A query stops after so many. A write runs to its end, and the further rows of its RETURNING are dropped.
    First(usize),
    All,
}

pub struct Open {
    /// `None`: the host makes one up, as `<unnamed portal 1>`.
    pub name: Option<Arc<str>>,
    /// A query, or another statement that returns rows.
    pub sql: Arc<Sql>,
    pub params: Vec<Datum>,
    pub scroll: Scroll,
    /// It serves a FOR loop over a query. Only this machine reads it, forward, and WHERE CURRENT OF cannot name it.
    pub is_for_loop: bool,
}

pub enum Answer {
    Done,
    Rows(Rows),
    Opened(Arc<str>),
    /// The machine adds its lines of CONTEXT, and runs a handler or fails.
    Failed(Failure),
    /// As `Failed`, for a statement that had already produced these rows.
    FailedAfter(Rows, Failure),
}

#[derive(Clone, Debug, Default)]
pub struct Rows {
    /// `RowType::anonymous` of the result's columns. `None`: the statement is of a kind that returns no rows.
    pub columns: Option<Arc<RowType>>,
    pub rows: Vec<Vec<Datum>>,
    /// As in the command tag: the rows that were read, written or passed over.
    pub count: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Level {
    Debug,
    Log,
    Info,
    Notice,
    Warning,
    #[default]
    Error,
}

/// The fields of an error or a notice.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    pub level: Level,
    /// SQLSTATE: digits and capital letters.
    pub code: [u8; 5],
    pub message: String,
    pub detail: Option<String>,
    pub hint: Option<String>,
    /// In characters from 1: into `query` if there is one, else into the statement that has failed.
    pub position: Option<usize>,
    /// The text within a routine that `position` points into. Clients get both as the internal query and position.
    pub query: Option<String>,
    /// Lines, the innermost first.
    pub context: Option<String>,
    pub schema: Option<String>,
    pub table: Option<String>,
    pub column: Option<String>,
    pub data_type: Option<String>,
    pub constraint: Option<String>,
}

impl Report {
    pub fn add_context(&mut self, line: &str) {
        match &mut self.context {
            Some(context) => context.extend(["\n", line]),
            None => self.context = Some(line.to_owned()),
        }
    }

    /// Turns a position in a body into one in the CREATE or DO `statement`, if the body stands there once, as a string.
    pub fn place_in(&mut self, statement: &str) {
        let (Some(body), Some(position)) = (&self.query, self.position) else { return };
        let before: String = body.chars().take(position.saturating_sub(1)).collect();

        let quoted = |text: &str| text.replace('\'', "''");
        let spellings = [('$', body.clone(), before.clone()), ('\'', quoted(body), quoted(&before))];
        let mut places = spellings.into_iter().flat_map(|(quote, body, before)| {
            let found = statement.find(&format!("{quote}{body}{quote}"));
            let last = statement.rfind(&format!("{quote}{body}{quote}"));
            let start = found.filter(|_| found == last);
            start.map(|start| statement[..start].chars().count() + before.chars().count() + 2)
        });
        if let (Some(place), None) = (places.next(), places.next()) {
            (self.position, self.query) = (Some(place), None);
        }
    }
}

/// An error on its way through machines.
#[derive(Clone)]
pub struct Failure {
    /// What a handler may see. The host has left out what the role may not know.
    pub report: Box<Report>,
    pub cause: Cause,
    /// Not so a cancellation, or an error after which the statement is tried again.
    pub is_catchable: bool,
}

/// Machines pass it on unchanged. Of the report they change only `context`, `position` and `query`.
#[derive(Clone)]
pub enum Cause {
    /// RAISE, or a rule of the language. The report is all there is.
    Raised,
    /// The machine has met it while it parsed, bound or evaluated.
    Planner(PlanError),
    /// The host's own form of the error.
    Host(Arc<dyn Any + Send + Sync>),
}

impl std::fmt::Debug for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.report.fmt(f)
    }
}
