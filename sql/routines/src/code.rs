//! A parsed body: flat instructions over variables, a stack of operands, and a stack of open blocks and loops.
//!
//! No operand outlives the statement that has pushed it. An instruction waits for its host at most for one purpose, and is then
//! run again, so it takes its operands off the stack only when it is done.

use crate::conditions::Condition;
use crate::error::{Describe, Error, State};
use datum::SqlType;
use planner::bind::variables::Selector;
use planner::parse::Statement;
use planner::parse::ast::TypeName;
use planner::parse::cursor::Scroll;
use planner::parse::ddl::ObjectName;
use planner::parse::redact::{mentions_connection_string, without_literals};
use planner::routine::{Definition, Failure, Language, Level, Report};
use planner::variables::Conflict;
use std::sync::Arc;

/// Positions in the lists of `Code`.
pub type VariableId = usize;
pub type SiteId = usize;
pub type TargetId = usize;
pub type Address = usize;

pub struct Code {
    pub definition: Definition,
    pub instructions: Vec<Instruction>,
    /// The parameters come first, in their order.
    pub variables: Vec<Variable>,
    pub sites: Vec<Site>,
    pub targets: Vec<Target>,
    /// The variables that stand where a cursor must, each with its position in the body.
    pub cursors: Vec<(VariableId, usize)>,
    pub found: Option<VariableId>,
    pub conflict: Conflict,
    pub prints_strict_params: bool,
}

pub struct Variable {
    pub name: String,
    pub ty: Declared,
    pub collation: Option<ObjectName>,
    pub is_constant: bool,
    pub is_not_null: bool,
    /// What a trigger's call puts into it, if the body names it.
    pub of_trigger: Option<TriggerValue>,
    pub is_named: bool,
    pub line: u32,
}

impl Variable {
    pub fn new(name: impl Into<String>, ty: Declared) -> Variable {
        Variable {
            name: name.into(),
            ty,
            collation: None,
            is_constant: false,
            is_not_null: false,
            of_trigger: None,
            is_named: false,
            line: 1,
        }
    }
}

/// The type of a variable as it is written.
pub enum Declared {
    Known(SqlType),
    Named(TypeName),
    /// `%TYPE`, of a variable or else of a column.
    Like(Reference),
    /// `%ROWTYPE`
    RowOf(Vec<String>),
    /// `%TYPE[]` or `%ROWTYPE[]`
    ArrayOf(Box<Declared>),
    /// The operand of CASE has the type of whatever it holds.
    Operand,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TriggerValue {
    New,
    Old,
    Name,
    When,
    Level,
    Operation,
    TableId,
    TableName,
    TableSchema,
    ArgumentCount,
    Arguments,
}

/// A dotted name. Only the types can tell whether `a.b` is a field of the variable `a`, or a variable of an outer block `a`.
#[derive(Clone)]
pub struct Reference {
    pub name: Vec<String>,
    /// The first counts that names no field, or a field of a row.
    pub meanings: Vec<Meaning>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Meaning {
    pub variable: VariableId,
    pub field: Option<String>,
}

/// A name that is assigned to.
pub struct Target {
    pub reference: Reference,
    /// Others follow it in a list.
    pub heads_list: bool,
    /// In the body.
    pub at: usize,
}

/// A statement or an expression within the body. An expression is parsed as the select list of a query.
pub struct Site {
    pub statement: Statement,
    /// The names in its text that could mean a variable.
    pub references: Vec<Reference>,
    pub shown: Shown,
    /// The variable that WHERE CURRENT OF names.
    pub cursor: Option<VariableId>,
}

/// A piece of SQL as errors show it.
#[derive(Clone)]
pub struct Shown {
    pub text: Arc<str>,
    /// What CONTEXT calls it; `None`: it gets no line.
    pub label: Option<&'static str>,
    /// From a position in the parsed text to one in `text`.
    pub shift: isize,
}

impl Shown {
    pub const STATEMENT: &str = "SQL statement";
    pub const EXPRESSION: &str = "SQL expression";
    pub const ASSIGNMENT: &str = "PL/pgSQL assignment";

    pub fn statement(text: Arc<str>) -> Shown {
        Shown { text, label: Some(Shown::STATEMENT), shift: 0 }
    }

    pub fn line(&self) -> Option<String> {
        let label = self.label?;
        let redacted = mentions_connection_string(&self.text).then(|| without_literals(&self.text));
        Some(format!("{label} \"{}\"", redacted.as_deref().unwrap_or(&self.text)))
    }

    /// Says in an error that it comes from here: by its position if it has one in this text, or else by a line of context.
    pub fn locate(&self, report: &mut Report) {
        match report.position {
            Some(position) if report.query.is_none() => {
                report.position = Some(position.saturating_add_signed(self.shift).max(1));
                report.query = Some(self.text.to_string());
            }
            _ => self.line().into_iter().for_each(|line| report.add_context(&line)),
        }
    }
}

pub struct Instruction {
    pub op: Op,
    pub place: Place,
}

/// What CONTEXT says of an instruction.
#[derive(Clone, Copy, Default)]
pub struct Place {
    /// In SQL the number of the statement; 0: none.
    pub line: u32,
    /// `at RAISE`, `during function entry`, or nothing.
    pub what: &'static str,
}

/// Where a statement comes from.
#[derive(Clone, Copy)]
pub enum Source {
    Site(SiteId),
    /// Its text lies on the stack, below so many values of USING.
    Dynamic {
        using: usize,
    },
}

/// Why a statement is run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Its rows are an error.
    Effect,
    /// Its rows are only counted.
    Discard,
    Into {
        is_strict: bool,
    },
    FirstRow,
    AllRows,
    /// CALL or DO.
    Call,
}

#[derive(Clone, Copy)]
pub enum Direction {
    Forward,
    Backward,
    Absolute,
    Relative,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Distance {
    Rows(i64),
    All,
    OnStack,
}

pub struct Fetch {
    pub cursor: VariableId,
    pub direction: Direction,
    pub distance: Distance,
    pub is_move: bool,
}

pub struct Handlers {
    /// The conditions of each handler, and where it begins.
    pub list: Vec<(Vec<Condition>, Address)>,
    pub sqlstate: VariableId,
    pub sqlerrm: VariableId,
    /// A handler names SQLERRM or GET STACKED DIAGNOSTICS.
    pub reads_error: bool,
}

/// Its operands are the values for `format`, then those of `options`.
pub struct Raise {
    pub level: Level,
    /// With its name as it was written.
    pub condition: Option<(State, String)>,
    /// The pieces around the placeholders.
    pub format: Option<Vec<String>>,
    pub options: Vec<Item>,
}

/// An option of RAISE, or an item of GET DIAGNOSTICS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Item {
    Code,
    Message,
    Detail,
    Hint,
    Column,
    Constraint,
    DataType,
    Table,
    Schema,
    ErrorContext,
    Context,
    RowCount,
}

pub enum Op {
    /// Puts the arguments into their variables.
    Begin,
    /// Pushes the value of an expression.
    Evaluate(SiteId),
    /// Pushes NULL, or the name of a cursor.
    Push(Option<Arc<str>>),
    /// Pushes the routine's output parameters as one value.
    PushOutputs,
    PushDiagnostic(Item),
    Drop(usize),
    /// Pops a value into a variable, also a constant one.
    Set(VariableId),
    /// Evaluates an expression into a target.
    Assign(TargetId, SiteId),
    /// Pops a value into a target.
    Store(TargetId),
    /// Pops subscripts and a value into a part of a target.
    StorePart(TargetId, Vec<Selector>),

    Jump(Address),
    /// Pops a condition.
    JumpUnless(Address),
    JumpWithoutAsserts(Address),
    Fail(State, &'static str, Option<&'static str>),
    EnterBlock(Option<Box<Handlers>>),
    /// Leaves blocks and loops until so many are open.
    Unwind(usize),

    /// Pops the two bounds and the step, if there is one.
    EnterRange {
        is_reverse: bool,
        has_step: bool,
    },
    NextInteger {
        variable: VariableId,
        end: Address,
    },
    /// Pops an array. `target` is `None` for a list of targets.
    EnterArray {
        slice: usize,
        target: Option<TargetId>,
    },
    NextElement {
        targets: Vec<TargetId>,
        end: Address,
    },
    EnterQuery(Source),
    /// Opens a bound cursor, and loops over it.
    EnterCursor {
        cursor: VariableId,
        query: SiteId,
        scroll: Option<Scroll>,
    },
    NextRow {
        targets: Vec<TargetId>,
        end: Address,
    },

    /// Leaves the statement's result in the machine, for one of the next three.
    Run(Source, Purpose),
    /// `source` is `None` after FETCH.
    Into {
        targets: Vec<TargetId>,
        source: Option<Source>,
        is_strict: bool,
    },
    /// Assigns the outputs of the CALL at this site.
    TakeOutputs(SiteId),
    /// RETURN QUERY, or the last statement of an SQL function.
    ReturnRows,

    Open {
        cursor: VariableId,
        source: Source,
        scroll: Option<Scroll>,
    },
    Fetch(Box<Fetch>),
    Close(VariableId),
    Commit {
        chain: bool,
    },
    Rollback {
        chain: bool,
    },

    Raise(Box<Raise>),
    RaiseAgain,
    /// Pops the message.
    FailAssertion,

    /// Pops a value into the set.
    ReturnNext,
    /// Pops the result, unless it is a set or `void`.
    Return,
}

impl Code {
    pub fn new(definition: Definition, conflict: Conflict) -> Code {
        Code {
            definition,
            instructions: Vec::new(),
            variables: Vec::new(),
            sites: Vec::new(),
            targets: Vec::new(),
            cursors: Vec::new(),
            found: None,
            conflict,
            prints_strict_params: false,
        }
    }

    /// The line of CONTEXT for an instruction.
    pub fn context(&self, Place { line, what }: Place) -> String {
        let (mut text, unit) = match self.definition.language {
            Language::Sql => (format!("SQL function \"{}\"", self.definition.name), "statement"),
            Language::PlPgSql => (format!("PL/pgSQL function {}", self.definition.signature), "line"),
        };
        if line != 0 {
            text += &format!(" {unit} {line}");
        }
        if !what.is_empty() {
            text += &format!(" {what}");
        }
        text
    }

    /// An error of the body itself, whose position counts there. `line`: where it was met.
    pub fn faulted(&self, error: Error, line: u32, describe: Describe) -> Failure {
        let (mut failure, definition) = (error.described(describe), &self.definition);
        let (report, name) = (&mut failure.report, &definition.name);
        match (report.position, definition.language) {
            (Some(_), _) => report.query = Some(definition.body.to_string()),
            (None, Language::Sql) => report.add_context(&format!("SQL function \"{name}\"")),
            (None, Language::PlPgSql) => {
                report.add_context(&format!("compilation of PL/pgSQL function \"{name}\" near line {line}"));
            }
        }
        failure
    }
}
