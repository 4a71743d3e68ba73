//! What a machine is between two steps. It is plain data, so a machine can be copied and dropped at any of them.

use crate::bind::{Script, Shape};
use crate::code::{Address, Shown, VariableId};
use crate::error::Error;
use datum::record::RowType;
use datum::{Array, Datum, DatumError, SqlType, TypeId};
use planner::PlanError;
use planner::routine::{Failure, Report, Returned, Rows, Run, Want};
use std::collections::VecDeque;
use std::sync::Arc;

#[derive(Clone)]
pub struct Value {
    pub datum: Datum,
    pub ty: SqlType,
}

impl Value {
    pub const NULL: Value = Value { datum: Datum::Null, ty: TypeId::UNKNOWN.plain() };

    pub fn new(datum: Datum, ty: TypeId) -> Value {
        Value { datum, ty: ty.plain() }
    }
}

/// A block or a loop that is open.
#[derive(Clone)]
pub enum Control {
    Block,
    /// A block whose handlers are those of the instruction at `entry`.
    Guard {
        entry: Address,
        has_checkpoint: bool,
    },
    /// A block one of whose handlers runs.
    Handling(Box<Failure>),
    Range {
        next: i64,
        last: i64,
        step: i64,
        has_run: bool,
    },
    Elements {
        array: Arc<Array>,
        ty: SqlType,
        slice: usize,
        next: usize,
    },
    Rows(Box<RowLoop>),
}

#[derive(Clone, Default)]
pub struct RowLoop {
    /// `None`: there is none to close.
    pub cursor: Option<Arc<str>>,
    /// Of a loop over a bound cursor. It reads no row ahead, because WHERE CURRENT OF may name it.
    pub is_bound: bool,
    /// The variable whose cursor got its name only for this loop.
    pub unnames: Option<VariableId>,
    pub columns: Option<Arc<RowType>>,
    pub rows: VecDeque<Vec<Datum>>,
    pub is_exhausted: bool,
    /// Its statement has written, so the transaction must not end within it.
    pub writes: bool,
    pub has_run: bool,
}

/// What the machine has asked for, where that matters for an error.
#[derive(Clone, Default)]
pub enum Awaited {
    #[default]
    Other,
    Statement(Shown),
    Cast,
    /// For the control at this depth.
    Checkpoint(usize),
    Cursor(Shown, Option<Arc<str>>),
}

#[derive(Clone, Default)]
pub struct State {
    /// The instruction that runs or waits, and the one after it.
    pub current: Address,
    pub next: Address,
    /// Of each variable.
    pub values: Vec<Datum>,
    pub shapes: Vec<Shape>,
    pub operands: Vec<Value>,
    pub controls: Vec<Control>,

    /// The catalog has changed since the variables got their types.
    pub has_new_catalog: bool,

    pub awaited: Awaited,
    /// Answers for the instruction at hand.
    pub received: Option<Rows>,
    pub opened: Option<Arc<str>>,
    /// The values of those of its casts that have taken a statement, in their order.
    pub casts: Vec<Datum>,
    /// The text of the EXECUTE at hand, and how many of its statements have run.
    pub script: Option<(Arc<Script>, usize)>,
    /// Of the last statement.
    pub result: Rows,
    pub row_count: u64,

    /// They go out before the next instruction.
    pub notices: VecDeque<Report>,
    pub set: Vec<Datum>,
    /// Instructions since the last pause.
    pub work: u32,
}

/// Why a step ends, or an instruction fails.
pub enum Stop {
    /// The instruction runs again after the answer.
    Retry(Box<Want>),
    /// As `Retry`, for a statement whose value goes to `State::casts`.
    Cast(Box<Run>),
    /// The instruction is done.
    After(Box<Want>),
    Done(Box<Returned>),
    Error(Error),
    /// An error that has its context already.
    Reraised(Box<Failure>),
}

pub type Flow<T = ()> = Result<T, Stop>;

pub fn retry<T>(want: Want) -> Flow<T> {
    Err(Stop::Retry(Box::new(want)))
}

pub fn after(want: Want) -> Flow {
    Err(Stop::After(Box::new(want)))
}

pub fn fail<T>(code: crate::error::State, message: impl Into<String>) -> Flow<T> {
    Err(Error::new(code, message).into())
}

impl From<Error> for Stop {
    fn from(error: Error) -> Stop {
        Stop::Error(error)
    }
}

impl From<PlanError> for Stop {
    fn from(error: PlanError) -> Stop {
        Stop::Error(error.into())
    }
}

impl From<DatumError> for Stop {
    fn from(error: DatumError) -> Stop {
        Stop::Error(error.into())
    }
}
