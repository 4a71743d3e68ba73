//! The statements about routines of all kinds.

use super::{ObjectName, SetValue};
use crate::parse::ast::{Expr, Statement, TypeName};
use catalog::built_routines::CastUse;
use catalog::routine::{BodyForm, DeclaredVolatility, Mode, Parallel, RoutineKind};

/// The word by which a statement names a routine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoutineWord {
    Function,
    Procedure,
    Routine,
    Aggregate,
    Operator,
    Cast,
}

#[derive(Clone, Debug)]
pub enum WrittenType {
    Named(TypeName),
    /// `table.column%TYPE`.
    OfColumn {
        table: ObjectName,
        column: String,
    },
}

#[derive(Clone, Debug)]
pub struct WrittenParameter {
    /// Empty: it has none.
    pub name: String,
    pub mode: Option<Mode>,
    pub ty: WrittenType,
    /// With its text.
    pub default: Option<(Expr, String)>,
}

/// An existing routine as a statement names it.
#[derive(Clone, Debug)]
pub struct RoutineName {
    pub word: RoutineWord,
    pub name: ObjectName,
    /// `None`: the name alone must tell.
    pub parameters: Option<Vec<WrittenParameter>>,
}

/// The clauses that CREATE and ALTER share.
#[derive(Clone, Debug, Default)]
pub struct RoutineOptions {
    pub volatility: Option<DeclaredVolatility>,
    pub is_strict: Option<bool>,
    pub is_security_definer: Option<bool>,
    pub is_leakproof: Option<bool>,
    pub parallel: Option<Parallel>,
    pub cost: Option<f32>,
    pub rows: Option<f32>,
    /// SET, and without a value RESET.
    pub settings: Vec<(String, Option<SetValue>)>,
    /// The position of the first clause that no procedure may have.
    pub of_function_at: Option<usize>,
}

/// `RETURN expression`, or `BEGIN ATOMIC ... END`.
#[derive(Clone, Debug)]
pub struct StandardBody {
    pub form: BodyForm,
    /// Each `RETURN x` is a `SELECT x` of the same length.
    pub statements: Vec<Statement>,
}

#[derive(Clone, Debug)]
pub struct CreateRoutine {
    pub kind: RoutineKind,
    pub or_replace: bool,
    pub name: ObjectName,
    /// With the columns of RETURNS TABLE.
    pub parameters: Vec<WrittenParameter>,
    pub returns: Option<WrittenType>,
    pub returns_set: bool,
    pub language: Option<String>,
    /// The strings behind AS.
    pub quoted: Vec<String>,
    pub standard: Option<StandardBody>,
    pub options: RoutineOptions,
    /// Where the statement begins.
    pub at: usize,
}

/// `name [= value]` in CREATE AGGREGATE and CREATE OPERATOR.
#[derive(Clone, Debug)]
pub struct Clause {
    pub name: String,
    pub value: ClauseValue,
}

/// Each way in which the value can be read.
#[derive(Clone, Debug, Default)]
pub struct ClauseValue {
    pub text: Option<String>,
    /// Of a function or an operator.
    pub name: Option<ObjectName>,
    pub ty: Option<WrittenType>,
}

#[derive(Clone, Debug)]
pub struct CreateAggregate {
    pub or_replace: bool,
    pub name: ObjectName,
    /// `None`: the clause BASETYPE tells.
    pub parameters: Option<Vec<WrittenParameter>>,
    pub clauses: Vec<Clause>,
}

#[derive(Clone, Debug)]
pub struct CreateOperator {
    pub name: ObjectName,
    pub clauses: Vec<Clause>,
}

#[derive(Clone, Debug)]
pub enum CastMethod {
    InOut,
    Function(RoutineName),
}

#[derive(Clone, Debug)]
pub struct CreateCast {
    /// Its parameters are the two types.
    pub name: RoutineName,
    pub method: CastMethod,
    pub used: CastUse,
}

#[derive(Clone, Debug)]
pub enum AlterRoutine {
    Options(RoutineOptions),
    Rename(String),
    Owner(String),
    SetSchema(String),
}

#[derive(Clone, Debug)]
pub enum RoutineStatement {
    Create(CreateRoutine),
    CreateAggregate(CreateAggregate),
    CreateOperator(CreateOperator),
    CreateCast(CreateCast),
    Alter { routine: RoutineName, action: AlterRoutine },
    Drop { word: RoutineWord, routines: Vec<RoutineName>, if_exists: bool, cascade: bool },
}

impl RoutineWord {
    pub fn noun(self) -> &'static str {
        match self {
            RoutineWord::Function => "function",
            RoutineWord::Procedure => "procedure",
            RoutineWord::Routine => "routine",
            RoutineWord::Aggregate => "aggregate",
            RoutineWord::Operator => "operator",
            RoutineWord::Cast => "cast",
        }
    }

    /// Whether it can mean a routine of this kind.
    pub fn admits(self, kind: RoutineKind) -> bool {
        match self {
            RoutineWord::Function => kind.is_called() && kind != RoutineKind::Procedure,
            RoutineWord::Procedure => kind == RoutineKind::Procedure,
            RoutineWord::Routine => kind.is_called(),
            RoutineWord::Aggregate => kind == RoutineKind::Aggregate,
            RoutineWord::Operator => kind == RoutineKind::Operator,
            RoutineWord::Cast => kind == RoutineKind::Cast,
        }
    }
}

impl WrittenParameter {
    pub fn mode(&self) -> Mode {
        self.mode.unwrap_or(Mode::In)
    }
}

impl RoutineStatement {
    pub fn options_mut(&mut self) -> Option<&mut RoutineOptions> {
        match self {
            RoutineStatement::Create(CreateRoutine { options, .. })
            | RoutineStatement::Alter { action: AlterRoutine::Options(options), .. } => Some(options),
            _ => None,
        }
    }
}

/// As a message about a missing type shows it.
impl std::fmt::Display for WrittenType {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            WrittenType::OfColumn { table, column } => write!(f, "{table}.{column}%TYPE"),
            WrittenType::Named(TypeName { schema, name, array, .. }) => {
                schema.iter().try_for_each(|schema| write!(f, "{schema}."))?;
                write!(f, "{name}{}", if *array { "[]" } else { "" })
            }
        }
    }
}
