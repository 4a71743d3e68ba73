//! Our own plan: what the planner hands to the router (compiled road) and to exec (DataFusion).
//!
//! A `Plan` is complete: names are resolved, casts written out, spans chosen; parameters stay symbolic, so that one plan
//! serves every execution of a prepared statement. In a finished plan each scalar's columns are positions in the row of
//! the operator's input (joins: left columns, then right ones).

mod computed;
mod scan;
mod sources;
mod write;

pub use computed::{Probe, ProbeKind, Search, VirtualScan};
pub use scan::{ColumnConstraint, IndexRead, IndexSpan, Prices, RowLock, Scan, Store};
pub use sources::{Sources, TableSource};
pub use write::{
    Check, ConflictAction, CopyFormat, CopyFrom, CopyOptions, CopyTo, CopyVerbosity, Delete, Generated,
    Insert, OnConflict, Returning, Update,
};

use crate::budget::step;
use crate::callee::Callee;
use crate::parse::ddl::{Ddl, Session};
pub use crate::pins::{Key as VirtualKey, Pin, Pinned, Reach, Sought};
use crate::pure::OwnAggregate;
use crate::row_check::RowCheck;
use crate::row_query::ViewCheck;
use crate::scalar::Scalar;
use datum::table_functions::TableFunction;
use datum::{Aggregate, Operator, SqlType};
use std::sync::Arc;

/// A column of an operator's output.
#[derive(Clone, Debug)]
pub struct Column {
    /// Unique in the statement; of use to the planner only.
    pub id: usize,
    pub name: Arc<str>,
    pub ty: SqlType,
    /// Table and column that it shows unchanged (RowDescription).
    pub source: Option<(u32, u32)>,
}

/// A relational operator and the columns that it yields.
pub struct Rel {
    pub kind: RelKind,
    pub columns: Vec<Column>,
    /// An estimate, for one run of the operator.
    pub rows: f64,
    pub cost: Cost,
    /// Unique in a finished plan, so that EXPLAIN ANALYZE finds what was counted for a copy of it.
    pub number: u32,
}

impl Clone for Rel {
    fn clone(&self) -> Rel {
        step();
        Rel { kind: self.kind.clone(), columns: self.columns.clone(), ..*self }
    }
}

/// What the planner expects one run of an operator to take, with its inputs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Cost {
    /// Until the first row.
    pub startup_ns: f64,
    pub total_ns: f64,
    /// Of an average row.
    pub width_bytes: f64,
}

#[derive(Clone)]
pub enum RelKind {
    /// Rows of expressions over no input. One row without columns is `SELECT` without FROM.
    Values(Vec<Vec<Scalar>>),
    Scan(Box<Scan>),
    VirtualScan(VirtualScan),
    /// `FROM f(...)`: yields the function's columns, and the row's number if `ordinality`. Several functions: ROWS FROM.
    TableFunction {
        calls: Vec<SetCall>,
        ordinality: bool,
    },
    Filter {
        input: Box<Rel>,
        predicate: Scalar,
    },
    Project {
        input: Box<Rel>,
        exprs: Vec<Scalar>,
    },
    /// Projection with set-returning functions: for each input row as many rows as the longest set (shorter ones end in NULLs).
    ProjectSet {
        input: Box<Rel>,
        exprs: Vec<ProjectItem>,
    },
    Join(Box<Join>),
    Apply(Box<Apply>),
    Aggregate(Box<AggregateRel>),
    Window(Box<WindowRel>),
    Sort {
        input: Box<Rel>,
        keys: Vec<SortKey>,
        /** Only the first rows are wanted. */
        fetch: Option<Scalar>,
        /// The input is sorted by so many of the keys already. Each run of rows that are equal in them is sorted by itself.
        presorted: usize,
    },
    /// LIMIT and OFFSET, of type int8; a NULL limit is none. With ties: also rows equal to the last by the input's sort keys.
    Limit {
        input: Box<Rel>,
        limit: Option<Scalar>,
        offset: Option<Scalar>,
        ties: Vec<SortKey>,
    },
    /// DISTINCT over all columns.
    Distinct {
        input: Box<Rel>,
    },
    /// The first row for each value of the keys (positions); the input is sorted so that equal keys are neighbours.
    DistinctOn {
        input: Box<Rel>,
        keys: Vec<Scalar>,
    },
    SetOp {
        op: SetOpKind,
        all: bool,
        left: Box<Rel>,
        right: Box<Rel>,
    },
    /// The partitions of a table, or the branches of a UNION ALL that keep an order.
    Append(Box<crate::partitions::Append>),
    /// WITH RECURSIVE: the rows of `initial`, then those of `step`, which reads the round before it as `WorkingTable`, until a
    /// round yields none. Without `all`, each row comes once.
    Recursive {
        number: usize,
        initial: Box<Rel>,
        step: Box<Rel>,
        all: bool,
    },
    /// All columns of the last round's rows of the `Recursive` of that number.
    WorkingTable {
        number: usize,
    },
    /// Rows of a common table expression that is materialised once (`Plan::ctes`); `fetch[i]` is the column of it that column i shows.
    CteScan {
        cte: usize,
        fetch: Vec<usize>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetOpKind {
    Union,
    Intersect,
    Except,
}

/// A call of a set-returning function.
#[derive(Clone)]
pub struct SetCall {
    pub function: SetFunction,
    pub args: Vec<Scalar>,
    /// Types of its result columns.
    pub types: Vec<SqlType>,
}

impl SetCall {
    /// A routine in FROM, or a set-returning one in a select list. If `types` are not just its result, they are that row's fields.
    pub fn of_routine(callee: Arc<Callee>, args: Vec<Scalar>, types: Vec<SqlType>) -> SetCall {
        let call = Scalar::Routine { ty: callee.result, callee, args };
        SetCall { function: SetFunction::Routine, args: vec![call], types }
    }

    /// Its type in a select list, where several columns make a record.
    pub fn value_type(&self) -> SqlType {
        match self.types[..] {
            [only] => only,
            _ => datum::TypeId::RECORD.plain(),
        }
    }

    /// One of its rows as a value of `value_type`.
    pub fn value_of(&self, mut row: Vec<datum::Datum>) -> datum::Datum {
        match self.function {
            SetFunction::Table(function) if row.len() > 1 => {
                let names = function.columns.iter().map(|(name, _)| Arc::from(*name)).collect();
                let row_type = datum::record::RowType::anonymous(names, self.types.clone());
                datum::Datum::Record(datum::Record::typed(Arc::new(row_type), row))
            }
            _ => row.pop().unwrap_or(datum::Datum::Null),
        }
    }
}

/// What yields rows in FROM or in a select list.
#[derive(Clone, Copy)]
pub enum SetFunction {
    Table(&'static TableFunction),
    /// An ordinary function in FROM: one row (its arguments may be any expression, `SetCall::args[0]`).
    Scalar,
    /// `SetCall::args[0]` is a `Scalar::Routine`.
    Routine,
}

#[derive(Clone)]
pub enum ProjectItem {
    Scalar(Scalar),
    Set(SetCall),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    Inner,
    Left,
    Full,
    /// Left rows with a match.
    Semi,
    /// Left rows without one.
    Anti,
}

#[derive(Clone)]
pub struct Join {
    pub kind: JoinKind,
    pub left: Rel,
    pub right: Rel,
    /// Equal keys, over the left row and over the right row; NULLs never match.
    pub on: Vec<JoinKey>,
    /// Over left row ++ right row.
    pub residual: Option<Scalar>,
    pub strategy: JoinStrategy,
    /// Positions in left ++ right (semi and anti: left) that make the output.
    pub output: Vec<usize>,
    /// NOT IN: a NULL key on either side keeps a left row out, unless the right side is empty.
    pub null_aware: bool,
}

impl Join {
    pub fn looks_up_with_locks(&self) -> bool {
        self.strategy == JoinStrategy::Lookup && self.right.locks_rows()
    }

    /// The position of the side that is read only as far as the join's rows are asked for.
    pub fn streamed_side(&self) -> Option<usize> {
        match self.strategy {
            _ if self.null_aware || self.kind == JoinKind::Full => None,
            JoinStrategy::Lookup | JoinStrategy::Hash { build_left: false } => Some(0),
            JoinStrategy::Hash { build_left: true } if self.kind == JoinKind::Inner => Some(1),
            _ => None,
        }
    }
}

#[derive(Clone)]
pub struct JoinKey {
    pub left: Scalar,
    pub right: Scalar,
    pub equal: &'static Operator,
}

impl JoinKey {
    /// The equality as a condition over left row ++ right row.
    pub fn as_condition(&self, left_len: usize) -> Scalar {
        let mut right = self.right.clone();
        right.transform(&mut |s| {
            if let Scalar::Column { index, .. } = s {
                *index += left_len;
            }
        });
        let args = vec![self.left.clone(), right];
        Scalar::Operator { operator: self.equal, args, ty: datum::TypeId::BOOL.plain() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinStrategy {
    /// Builds a table of the left or right side.
    Hash { build_left: bool },
    /// Both sides are sorted by the keys.
    Merge,
    /// Every pair.
    Nested,
    /// Holds the right side sorted and searches it for each left row, by `on` and by what `interval::find` finds in `residual`.
    Interval,
    /// The right side is a `Scan` whose spans name the left row as `Outer { level: 1 }`; `on` is already proved by the spans.
    Lookup,
}

/// Runs a subplan for each row of the input; inside it, `Outer { level: 1 }` is that row.
#[derive(Clone)]
pub struct Apply {
    pub input: Rel,
    pub subplan: Rel,
    pub kind: ApplyKind,
    /// The subplan runs only for rows where this is true (it is in a branch of a CASE); for others its column is NULL.
    pub guard: Option<Scalar>,
}

/// Output: the input's columns, then what is said here.
#[derive(Clone)]
pub enum ApplyKind {
    /// LATERAL: one row for each row of the subplan, with its columns; `left`: and one with NULLs if there is none.
    Lateral { left: bool, on: Option<Scalar> },
    /// One column: the subplan's value, NULL without a row; an error (21000) for more than one.
    Scalar,
    /// One column: whether there is a row.
    Exists,
    /// One column: ARRAY(subplan).
    Array,
    /// One column, boolean: `test` over input row ++ subplan row, combined by OR (ANY) or AND (ALL) with NULLs as in SQL.
    Quantified { all: bool, test: Scalar },
    /// Marks the step at which rows are locked. No finished plan has it (`rules::lock_step`).
    Lock(LockStep),
}

/// The step above the joins and the sort of a query at which PostgreSQL locks rows.
#[derive(Clone, Default)]
pub struct LockStep {
    /// A LIMIT follows.
    pub is_limited: bool,
    /// A condition names a row by its `ctid`, which means the version that was read.
    pub is_by_version: bool,
    /// Empty until the recheck has been derived.
    pub tables: Vec<LockedTable>,
    /// The columns that the recheck computes again.
    pub values: Vec<Scalar>,
}

/// A scan whose rows a `LockStep` locks.
#[derive(Clone)]
pub struct LockedTable {
    /// As it was bound.
    pub scan: Scan,
    pub columns: Vec<Scalar>,
    /// `Left` if the step keeps a row whose part of this table is absent, and otherwise `Inner`.
    pub kind: JoinKind,
}

#[derive(Clone)]
pub struct AggregateRel {
    pub input: Rel,
    /// Output starts with these.
    pub groups: Vec<Scalar>,
    /// GROUPING SETS: positions in `groups`; absent: one set of all.
    pub sets: Option<Vec<Vec<usize>>>,
    /// Then these.
    pub calls: Vec<AggregateCall>,
    /// Positions in `groups` by which the input is sorted. The output then is, too, and a group comes as soon as its run has ended.
    pub presorted: Vec<usize>,
}

#[derive(Clone)]
pub struct AggregateCall {
    pub function: AggregateFunction,
    pub args: Vec<Scalar>,
    pub distinct: bool,
    pub filter: Option<Scalar>,
    pub order_by: Vec<SortKey>,
    pub ty: SqlType,
}

impl AggregateCall {
    /// Its arguments, filter and sort keys.
    pub fn scalars(&self) -> impl Iterator<Item = &Scalar> {
        self.args.iter().chain(&self.filter).chain(self.order_by.iter().map(|k| &k.expr))
    }

    pub fn scalars_mut(&mut self) -> impl Iterator<Item = &mut Scalar> {
        self.args.iter_mut().chain(&mut self.filter).chain(self.order_by.iter_mut().map(|k| &mut k.expr))
    }

    /// Whether parts of the input can be aggregated apart, into states of bounded size that merge in any order.
    ///
    /// Sums of floats count as such, as in PostgreSQL, though their last digits depend on the order.
    pub fn can_be_partial(&self) -> bool {
        let AggregateFunction::Registered(function) = self.function else { return false };
        !self.distinct && self.order_by.is_empty() && !function.keeps_values()
    }
}

#[derive(Clone)]
pub enum AggregateFunction {
    Registered(&'static Aggregate),
    Own(Arc<OwnAggregate>),
    /// GROUPING(a, b): the bit mask of the groups (positions) that this row's grouping set leaves out.
    Grouping(Vec<usize>),
}

impl AggregateFunction {
    pub fn registered(&self) -> Option<&'static Aggregate> {
        if let AggregateFunction::Registered(function) = self { Some(function) } else { None }
    }

    /// Whether rows with a NULL among their arguments are left out.
    pub fn skips_null(&self) -> bool {
        match self {
            AggregateFunction::Registered(function) => function.skips_null,
            AggregateFunction::Own(own) => own.is_strict,
            AggregateFunction::Grouping(_) => false,
        }
    }

    /// For arguments of these types.
    ///
    /// # Panics
    /// It is GROUPING, which takes no rows.
    pub fn accumulator(&self, types: &[datum::TypeId]) -> Box<dyn datum::function::Accumulator> {
        match self {
            AggregateFunction::Registered(function) => (function.create)(types),
            AggregateFunction::Own(own) => own.accumulator(),
            AggregateFunction::Grouping(_) => panic!("GROUPING has no accumulator"),
        }
    }
}

#[derive(Clone)]
pub struct WindowRel {
    pub input: Rel,
    pub partition: Vec<Scalar>,
    pub order: Vec<SortKey>,
    /// Output: the input's columns, then these.
    pub calls: Vec<WindowCall>,
    /// The input comes partition by partition, each in `order`. A row then comes out as soon as its values are known.
    pub is_sorted: bool,
}

/// The later rows of its partition on which a row's values depend.
#[derive(Clone, Copy, Default)]
pub struct Lookahead {
    pub rows: usize,
    /// All that are equal to it in the window's order.
    pub peers: bool,
}

impl WindowRel {
    /// `None`: a call may need the whole partition, or must not be computed twice.
    pub fn lookahead(&self) -> Option<Lookahead> {
        self.calls.iter().try_fold(Lookahead::default(), |all, call| {
            let own = call.lookahead()?;
            Some(Lookahead { rows: all.rows.max(own.rows), peers: all.peers || own.peers })
        })
    }
}

#[derive(Clone)]
pub struct WindowCall {
    pub function: WindowFunction,
    pub args: Vec<Scalar>,
    pub filter: Option<Scalar>,
    pub frame: WindowFrame,
    pub ty: SqlType,
}

impl WindowCall {
    fn lookahead(&self) -> Option<Lookahead> {
        use datum::window::WindowKind as Kind;

        if self.args.iter().chain(&self.filter).any(crate::rules::is_volatile) {
            return None;
        }
        let rows = |count: i64| Some(Lookahead { rows: usize::try_from(count).unwrap_or(0), peers: false });
        let offset = || self.args.get(1).map_or(Some(1), |offset| offset.as_const()?.as_i64());
        if let WindowFunction::Window(function) = self.function {
            match function.kind {
                Kind::RowNumber | Kind::Rank | Kind::DenseRank => return rows(0),
                Kind::Lag => return rows(offset()?.checked_neg()?),
                Kind::Lead => return rows(offset()?),
                Kind::PercentRank | Kind::CumeDist | Kind::Ntile => return None,
                Kind::FirstValue | Kind::LastValue | Kind::NthValue => {}
            }
        }

        match (&self.frame.end, self.frame.units) {
            (FrameBound::CurrentRow | FrameBound::Preceding(_), units) => {
                Some(Lookahead { rows: 0, peers: units != FrameUnits::Rows })
            }
            (FrameBound::Following(count), FrameUnits::Rows) => rows(count.as_const()?.as_i64()?),
            _ => None,
        }
    }
}

#[derive(Clone)]
pub enum WindowFunction {
    Window(&'static datum::window::WindowFunction),
    Aggregate(&'static Aggregate),
    Own(Arc<OwnAggregate>),
}

#[derive(Clone)]
pub struct WindowFrame {
    pub units: FrameUnits,
    pub start: FrameBound,
    pub end: FrameBound,
    pub exclude: FrameExclude,
}

impl WindowFrame {
    pub fn whole_partition() -> WindowFrame {
        let (start, end) = (FrameBound::UnboundedPreceding, FrameBound::UnboundedFollowing);
        WindowFrame { units: FrameUnits::Rows, start, end, exclude: FrameExclude::NoOthers }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameUnits {
    Rows,
    Range,
    Groups,
}

/// Offsets are over no columns; for RANGE of the type that the order key is moved by.
#[derive(Clone)]
pub enum FrameBound {
    UnboundedPreceding,
    Preceding(Scalar),
    CurrentRow,
    Following(Scalar),
    UnboundedFollowing,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameExclude {
    NoOthers,
    CurrentRow,
    Group,
    Ties,
}

#[derive(Clone)]
pub struct SortKey {
    pub expr: Scalar,
    pub descending: bool,
    pub nulls_first: bool,
}

/// A subquery that is evaluated once, before the rows that use it. Slots may use slots before them.
#[derive(Clone)]
pub struct Slot {
    pub kind: SlotKind,
    pub rel: Rel,
    pub ty: SqlType,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotKind {
    /// NULL without a row; an error (21000) for more than one.
    Scalar,
    Exists,
    /// All values of its one column as an array.
    Array,
}

/// A common table expression that is read more than once.
#[derive(Clone)]
pub struct Cte {
    pub name: Arc<str>,
    pub rel: Rel,
}

/// A privilege that the statement needs (42501 otherwise).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    pub object: AccessObject,
    /// Bits of `catalog::descriptor::privilege`.
    pub privileges: u32,
    /// The owner of the view that names the object; `None`: the current role.
    pub role: Option<u32>,
    /// Privileges with the ids of the columns on which they are enough. One that is not listed is needed on the whole object.
    pub columns: std::collections::BTreeSet<(u32, u32)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessObject {
    Table(u32),
    Sequence(u32),
    Routine(u32),
    /// By its OID. It has no descriptor.
    ExtensionFunction(u32),
}

impl AccessObject {
    pub fn descriptor_id(&self) -> Option<u32> {
        match *self {
            AccessObject::Table(id) | AccessObject::Sequence(id) | AccessObject::Routine(id) => Some(id),
            AccessObject::ExtensionFunction(_) => None,
        }
    }

    pub fn is_called(&self) -> bool {
        matches!(self, AccessObject::Routine(_) | AccessObject::ExtensionFunction(_))
    }
}

/// The data by which the row-security policies of a statement decide, besides the row at hand.
#[derive(Clone, Debug, Default)]
pub struct PolicyInputs {
    /// The relations that their subqueries read, and the routines that they call.
    pub ids: std::collections::BTreeSet<u32>,
    /// A policy reads the clock, or calls a routine that runs in the session and so may read any table.
    pub are_unknown: bool,
}

/// Which executor runs a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Road {
    /// Key-value requests straight from the router.
    Compiled,
    /// The router may first try the compiled executor's row operators, which give up if the rows are many.
    DataFusion,
    /// Neither: the router does it itself (DDL, session, transaction control).
    Router,
}

/// What a statement looks up in the catalog while it runs.
#[derive(Clone, Default)]
pub struct Lookups {
    /// Constant texts that it turns into `regclass`.
    pub names: std::collections::BTreeSet<String>,
    /// Its rows decide which relations it looks up.
    pub by_rows: bool,
    /// The computed tables that it reads, by schema and name.
    pub views: std::collections::BTreeSet<(String, String)>,
    /// For each of its scans of them, the table's name and the searches that constants and parameters decide.
    pub searches: Vec<(Arc<str>, Vec<Search>)>,
    /// It shows types by name, for which it looks for relations of the same name.
    pub prints_types: bool,
    /// It asks for the size of a relation or of a database.
    pub sizes: bool,
    /// Not all of these are relations of `names`.
    pub sizes_by_rows: bool,
    /// It may ask for the size of another database than its own.
    pub sizes_of_databases: bool,
}

/// A statement, ready to run.
#[derive(Clone)]
pub struct Plan {
    pub kind: PlanKind,
    /// Result columns; empty if it returns no rows.
    pub columns: Vec<Column>,
    /// The collation of each, or 0 for that of its type. Empty if the statement has met no other.
    pub column_collations: Vec<u32>,
    pub result_sources: Arc<Sources>,
    /// Types of `$1`, `$2`, ...
    pub parameters: Vec<SqlType>,
    pub slots: Vec<Slot>,
    pub ctes: Vec<Cte>,
    pub steps: crate::steps::Steps,
    /// Of each partitioned table that it writes.
    pub partitions: Vec<Arc<crate::partitions::Tree>>,
    /// Changes nothing and locks nothing.
    pub read_only: bool,
    /// May give another result when it is run again with the same snapshot and settings.
    pub volatile: bool,
    pub calls: crate::calls::Calls,
    /// A table or view that it writes has triggers for what it does.
    pub fires_triggers: bool,
    /// Looks at other sessions, or signals them.
    pub needs_backends: bool,
    pub lookups: Lookups,
    pub access: Vec<Access>,
    pub policy_inputs: PolicyInputs,
    /// Descriptors used: (id, version). The plan is stale once one has another version. Name look-ups that found nothing
    /// new are covered by the catalog's own version.
    pub versions: Vec<(u32, u64)>,
    pub road: Road,
    /// The error of a constant expression (`1 / 0`). Executing the statement raises it, even if there are no rows.
    pub failure: Option<datum::DatumError>,
    pub open_literals: Vec<OpenLiteral>,
    /// The statement's literals of enum and reg* types, which name something that can be renamed.
    pub labels: Vec<OpenLiteral>,
    /// It is the query of a cursor, whose client may fetch only a few rows.
    pub is_cursor: bool,
    /// Of the query of a cursor: the last of `columns`.
    pub cursor_keys: crate::cursor::CursorKeys,
}

/// A string constant that only a session can read, because its value depends on settings, the clock or the search path.
#[derive(Clone)]
pub struct OpenLiteral {
    pub text: Arc<str>,
    pub ty: SqlType,
    /// Its position in the statement.
    pub at: Option<usize>,
}

/// The value that a literal had when its statement was prepared or its cursor declared.
#[derive(Clone)]
pub struct FixedLiteral {
    pub text: Arc<str>,
    pub ty: SqlType,
    /// For rows, reg* values and their arrays, this is the text of the value.
    pub value: datum::Datum,
}

impl Plan {
    /// Whether the statement has a reg* literal.
    pub fn names_objects(&self) -> bool {
        self.labels.iter().any(|literal| literal.ty.id.innermost().is_reg())
    }

    /// Checks the constants of the statement before it runs.
    ///
    /// # Errors
    /// A literal is invalid in this session, or a constant expression fails.
    pub fn check_constants(&self, session: &datum::EvalContext) -> crate::error::Result<()> {
        for OpenLiteral { text, ty, at } in &self.open_literals {
            if let Err(error) = datum::text_format::input(*ty, text, session) {
                return Err(crate::error::PlanError::from(error).at(at.unwrap_or(0)));
            }
        }
        self.failure.clone().map_or(Ok(()), |failure| Err(failure.into()))
    }
}

#[derive(Clone)]
pub enum PlanKind {
    /// Nothing at all (`;`).
    Empty,
    Query(Box<Rel>),
    Insert(Box<Insert>),
    Update(Box<Update>),
    Delete(Box<Delete>),
    CopyFrom(Box<CopyFrom>),
    CopyTo(Box<CopyTo>),
    Call(Box<Procedure>),
    Explain(Box<Explain>),
    Ddl(Box<Ddl>),
    Session(Box<Session>),
}

/// CALL. Its outputs, if it has any, make one row.
#[derive(Clone)]
pub struct Procedure {
    pub callee: Arc<Callee>,
    /// Of its input parameters, over no row.
    pub args: Vec<Scalar>,
}

#[derive(Clone)]
pub struct Explain {
    pub analyze: bool,
    pub verbose: bool,
    pub costs: bool,
    /// EXPLAIN (DISTSQL).
    pub distsql: bool,
    /// EXPLAIN (CONSISTENCY).
    pub consistency: bool,
    /// FORMAT JSON.
    pub json: bool,
    pub timing: bool,
    pub statement: Plan,
}

impl PlanKind {
    /// What makes its rows, or those that it writes.
    pub fn source(&self) -> Option<&Rel> {
        match self {
            PlanKind::Query(rel) => Some(rel),
            PlanKind::Insert(i) => Some(&i.source),
            PlanKind::Update(u) => Some(&u.source),
            PlanKind::Delete(d) => Some(&d.source),
            PlanKind::CopyTo(c) => Some(&c.source),
            _ => None,
        }
    }

    pub fn source_mut(&mut self) -> Option<&mut Rel> {
        match self {
            PlanKind::Query(rel) => Some(rel),
            PlanKind::Insert(i) => Some(&mut i.source),
            PlanKind::Update(u) => Some(&mut u.source),
            PlanKind::Delete(d) => Some(&mut d.source),
            PlanKind::CopyTo(c) => Some(&mut c.source),
            _ => None,
        }
    }
}

impl PlanKind {
    /// Whether what a write does with each row (beyond its source) reads a slot.
    pub fn writes_by_slots(&self) -> bool {
        if self.row_checks().iter().filter_map(RowCheck::condition).any(reads_slot) {
            return true;
        }

        let returned = |r: &Option<Returning>| r.iter().flat_map(|r| &r.exprs).any(reads_slot);
        let checked =
            |checks: &Option<Vec<ViewCheck>>| checks.iter().flatten().any(|c| reads_slot(&c.condition));
        match self {
            PlanKind::Insert(i) => {
                let changed = match i.on_conflict.as_ref().map(|c| &c.action) {
                    Some(ConflictAction::Update { assignments, filter }) => {
                        assignments.iter().map(|(_, e)| e).chain(filter).any(reads_slot)
                    }
                    _ => false,
                };
                let mut visible = i.on_conflict.iter().flat_map(|conflict| &conflict.visible);
                changed
                    || visible.any(|check| reads_slot(&check.condition))
                    || returned(&i.returning)
                    || checked(&i.view_checks)
            }
            PlanKind::Update(u) => {
                u.assignments.iter().any(|(_, e)| reads_slot(e))
                    || returned(&u.returning)
                    || checked(&u.view_checks)
            }
            PlanKind::Delete(d) => returned(&d.returning),
            _ => false,
        }
    }
}

impl Plan {
    /// The statement's own part and its steps.
    pub fn parts(&self) -> impl Iterator<Item = &PlanKind> {
        self.steps.kinds().chain([&self.kind])
    }

    /// `None`: a write to this table of the statement reaches no partitions or children.
    pub fn written_partitions(&self, table: &crate::view::TableRef) -> Option<&Arc<crate::partitions::Tree>> {
        self.partitions.iter().find(|tree| tree.is_of(table))
    }

    pub fn road(&self) -> Road {
        self.road
    }
}

impl Rel {
    pub fn new(kind: RelKind, columns: Vec<Column>) -> Rel {
        step();
        Rel { kind, columns, rows: 0.0, cost: Cost::default(), number: 0 }
    }
    /// One row without columns.
    pub fn one_row() -> Rel {
        Rel { rows: 1.0, ..Rel::new(RelKind::Values(vec![Vec::new()]), Vec::new()) }
    }

    /// Whether a scan of the tree has a lock. It does not look into the subqueries of expressions.
    pub fn locks_rows(&self) -> bool {
        matches!(&self.kind, RelKind::Scan(scan) if scan.lock.is_some())
            || self.inputs().into_iter().any(Rel::locks_rows)
    }

    /// Puts a lock step on top.
    pub fn with_lock_step(self, step: LockStep) -> Rel {
        let columns = self.columns.clone();
        let apply = Apply { input: self, subplan: Rel::one_row(), kind: ApplyKind::Lock(step), guard: None };
        Rel::new(RelKind::Apply(Box::new(apply)), columns)
    }

    /// Puts a LIMIT on top.
    pub fn limited(self, rows: Scalar) -> Rel {
        let (columns, limit) = (self.columns.clone(), Some(rows));
        Rel::new(RelKind::Limit { input: Box::new(self), limit, offset: None, ties: Vec::new() }, columns)
    }

    pub fn first_row(self) -> Rel {
        self.limited(Scalar::constant(datum::Datum::Int8(1), datum::TypeId::INT8))
    }

    /// Yields these of its columns, followed by computed ones.
    pub fn project(self, mut columns: Vec<Column>, computed: Vec<(Column, Scalar)>) -> Rel {
        let mut exprs: Vec<Scalar> = columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
        for (column, expr) in computed {
            columns.push(column);
            exprs.push(expr);
        }
        Rel::new(RelKind::Project { input: Box::new(self), exprs }, columns)
    }

    /// Whether it is a sort, an aggregate or a window that relies on an order of its input, and yields rows before it has read all.
    pub fn works_on_sorted_input(&self) -> bool {
        match &self.kind {
            RelKind::Sort { presorted, .. } => *presorted > 0,
            RelKind::Aggregate(aggregate) => !aggregate.presorted.is_empty(),
            RelKind::Window(window) => window.is_sorted,
            _ => false,
        }
    }

    pub fn inputs(&self) -> Vec<&Rel> {
        step();
        match &self.kind {
            RelKind::Values(_)
            | RelKind::Scan(_)
            | RelKind::VirtualScan(_)
            | RelKind::TableFunction { .. }
            | RelKind::WorkingTable { .. }
            | RelKind::CteScan { .. } => Vec::new(),
            RelKind::Filter { input, .. }
            | RelKind::Project { input, .. }
            | RelKind::ProjectSet { input, .. }
            | RelKind::Sort { input, .. }
            | RelKind::Limit { input, .. }
            | RelKind::Distinct { input }
            | RelKind::DistinctOn { input, .. } => vec![input],
            RelKind::Aggregate(a) => vec![&a.input],
            RelKind::Window(w) => vec![&w.input],
            RelKind::Join(j) => vec![&j.left, &j.right],
            RelKind::Apply(a) => vec![&a.input, &a.subplan],
            RelKind::Append(append) => append.inputs.iter().collect(),
            RelKind::SetOp { left, right, .. } => vec![left, right],
            RelKind::Recursive { initial, step, .. } => vec![initial, step],
        }
    }
    pub fn inputs_mut(&mut self) -> Vec<&mut Rel> {
        step();
        match &mut self.kind {
            RelKind::Values(_)
            | RelKind::Scan(_)
            | RelKind::VirtualScan(_)
            | RelKind::TableFunction { .. }
            | RelKind::WorkingTable { .. }
            | RelKind::CteScan { .. } => Vec::new(),
            RelKind::Filter { input, .. }
            | RelKind::Project { input, .. }
            | RelKind::ProjectSet { input, .. }
            | RelKind::Sort { input, .. }
            | RelKind::Limit { input, .. }
            | RelKind::Distinct { input }
            | RelKind::DistinctOn { input, .. } => vec![input],
            RelKind::Aggregate(a) => vec![&mut a.input],
            RelKind::Window(w) => vec![&mut w.input],
            RelKind::Append(append) => append.inputs.iter_mut().collect(),
            RelKind::Join(j) => {
                let Join { left, right, .. } = j.as_mut();
                vec![left, right]
            }
            RelKind::Apply(a) => {
                let Apply { input, subplan, .. } = a.as_mut();
                vec![input, subplan]
            }
            RelKind::SetOp { left, right, .. } => vec![left, right],
            RelKind::Recursive { initial, step, .. } => vec![initial, step],
        }
    }
}

fn reads_slot(e: &Scalar) -> bool {
    e.any(&mut |s| matches!(s, Scalar::Slot { .. }))
}
