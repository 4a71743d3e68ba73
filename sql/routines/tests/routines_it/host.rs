//! A host without a database. It notes each want, and answers every query with the rows 1 to 25.

use catalog::RoleDescriptor;
use datum::record::RowType;
use datum::{Datum, DatumError, EvalContext, TypeId};
use planner::parse::ddl::FetchCount;
use planner::routine::{
    Answer, Cause, Definition, Failure, Host, Invocation, Kind, Languages, Machine, Mode, Parameter, Program,
    Report, Returned, Rows, Step, Want, Wanted,
};
use planner::{CatalogView, PlanError, PlanErrorKind, Relation, TableRef};
use routines::Interpreter;
use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

pub const LANGUAGES: Interpreter = Interpreter { describe };
const ROWS: Range<i32> = 1..26;

fn failure(code: &[u8; 5], message: &str) -> Failure {
    let report = Report { code: *code, message: message.to_owned(), ..Report::default() };
    Failure { report: Box::new(report), cause: Cause::Raised, is_catchable: code != b"40001" }
}

fn describe(error: PlanError) -> Failure {
    let is_division = *error.kind() == PlanErrorKind::Datum(DatumError::DivisionByZero);
    let mut failure = failure(if is_division { b"22012" } else { b"42000" }, &error.to_string());
    failure.report.position = error.0.position;
    failure
}

pub struct Empty;

impl CatalogView for Empty {
    fn current_database(&self) -> &str {
        "test"
    }
    fn current_user(&self) -> &str {
        "test"
    }
    fn search_path(&self) -> Vec<String> {
        vec!["pg_catalog".to_owned()]
    }
    fn schema_exists(&self, name: &str) -> bool {
        name == "pg_catalog"
    }
    fn relation(&self, _: Option<&str>, _: &str) -> Option<Relation> {
        None
    }
    fn table_by_id(&self, _: u32) -> Option<TableRef> {
        None
    }
    fn schema_name(&self, _: u32) -> Option<String> {
        None
    }
    fn role(&self, _: &str) -> Option<Arc<RoleDescriptor>> {
        None
    }
}

/// `f(n integer) RETURNS text`
pub fn function(body: &str) -> Definition {
    Definition {
        name: "f".to_owned(),
        signature: "f(integer)".to_owned(),
        kind: Kind::Function,
        parameters: vec![Parameter { name: "n".to_owned(), mode: Mode::In, ty: TypeId::INT4.plain() }],
        result: TypeId::TEXT.plain(),
        ..Definition::block(body.into())
    }
}

pub fn compile(definition: Definition) -> Arc<dyn Program> {
    LANGUAGES.compile(definition, &|_| None).unwrap()
}

/// Starts a `function` with the argument 3.
pub fn start(body: &str) -> Box<dyn Machine> {
    compile(function(body)).start(Invocation {
        arguments: vec![Datum::Int4(3)],
        may_commit: true,
        ..Invocation::default()
    })
}

#[derive(Default)]
pub struct Fake {
    /// Each want but `Pause`.
    pub log: Vec<String>,
    pub pauses: usize,
    /// It cancels a machine that pauses more often.
    pub pauses_max: Option<usize>,
    /// Wants whose entry in the log has this text fail with this code.
    pub fails: Option<(&'static str, &'static [u8; 5])>,
    /// The catalog lacks something until it is loaded.
    pub lacks: Cell<bool>,
    /// The machine at its last COMMIT.
    pub forked: Option<Box<dyn Machine>>,
    /// The rest of the only cursor.
    pub cursor: Range<i32>,
}

fn rows(numbers: impl Iterator<Item = i32>) -> Rows {
    let rows: Vec<_> = numbers.map(|number| vec![Datum::Int4(number)]).collect();
    let columns = RowType::anonymous(["a".into()].into(), vec![TypeId::INT4.plain()]);
    Rows { columns: Some(Arc::new(columns)), count: rows.len() as u64, rows }
}

impl Fake {
    /// The result as text, or the error.
    pub fn run(&mut self, mut machine: Box<dyn Machine>) -> Result<String, Box<Report>> {
        let (eval, mut answer) = (EvalContext::default(), Answer::Done);
        let text = |value: &Datum| match value {
            Datum::Null => "NULL".to_owned(),
            _ => datum::text_format::output(value, value.natural_type(), &eval),
        };
        loop {
            let has_answered = || !self.lacks.get();
            let host = Host {
                catalog: &Empty,
                epoch: 1,
                has_answered: &has_answered,
                eval: &eval,
                callers: &Vec::new,
            };
            answer = match machine.step(answer, host) {
                Step::Done(Returned::Value(value)) => return Ok(text(&value)),
                Step::Done(Returned::Set(values)) => {
                    return Ok(values.iter().map(text).collect::<Vec<_>>().join(" "));
                }
                Step::Failed(failure) => return Err(failure.report),
                Step::Want(want) => {
                    if matches!(want, Want::Commit { .. }) {
                        self.forked = Some(machine.fork());
                    }
                    self.serve(want)
                }
            };
        }
    }

    fn serve(&mut self, want: Want) -> Answer {
        let (entry, answer) = match want {
            Want::Pause => {
                self.pauses += 1;
                let is_over = self.pauses_max.is_some_and(|most| self.pauses > most);
                return if is_over { Answer::Failed(failure(b"40001", "canceled")) } else { Answer::Done };
            }
            Want::Run(run) => {
                let text = &run.sql.statement.text;
                let result = match run.rows {
                    _ if !text.to_lowercase().starts_with("select") => Rows { count: 1, ..Rows::default() },
                    Wanted::First(count) => rows(ROWS.take(count)),
                    Wanted::All | Wanted::Count => rows(ROWS),
                };
                (format!("{text} {:?}", run.params), Answer::Rows(result))
            }
            Want::Open(open) => {
                self.cursor = ROWS;
                ("open".to_owned(), Answer::Opened(open.name.unwrap_or_else(|| "made up".into())))
            }
            Want::Fetch { count, .. } => {
                let most = if let FetchCount::Forward(most) = count { most as usize } else { usize::MAX };
                (format!("fetch {count:?}"), Answer::Rows(rows(self.cursor.by_ref().take(most))))
            }
            Want::Load => {
                self.lacks.set(false);
                ("load".to_owned(), Answer::Done)
            }
            Want::Close { .. } => ("close".to_owned(), Answer::Done),
            Want::Checkpoint => ("checkpoint".to_owned(), Answer::Done),
            Want::Release => ("release".to_owned(), Answer::Done),
            Want::Undo { number, .. } => (format!("undo {number}"), Answer::Done),
            Want::Commit { .. } => ("commit".to_owned(), Answer::Done),
            Want::Rollback { .. } => ("rollback".to_owned(), Answer::Done),
            Want::Notice(report) => (format!("notice {}", report.message), Answer::Done),
        };

        let fails = self.fails.filter(|(text, _)| entry.contains(text));
        self.log.push(entry);
        fails.map_or(answer, |(text, code)| Answer::Failed(failure(code, text)))
    }
}
