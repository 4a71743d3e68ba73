//! Bound scalar expressions: every name resolved, every cast written out, every type known.
//!
//! Columns are named by number. While a statement is bound and rewritten, that number is a column's identity, unique in the
//! statement, so that rules move expressions freely; the last pass (`rules::number_columns`) turns it into the position in
//! the input row. Whoever executes a plan sees positions only.

use crate::budget::step;
use crate::callee::Callee;
use crate::checked::Rules;
use crate::plan::Rel;
use crate::pure::Pure;
use datum::record::RowType;
use datum::{Cast, Datum, Function, Operator, SqlType, TypeId};
use std::sync::Arc;

/// One bound expression. Clone is deep, and counts against the statement's budget; plans are built once and shared.
pub enum Scalar {
    Const {
        value: Datum,
        ty: SqlType,
    },
    /// A column of the input row.
    Column {
        index: usize,
        ty: SqlType,
    },
    /// A column of the row of an enclosing `Apply` or lookup join; `level` 1 is the nearest.
    Outer {
        level: usize,
        index: usize,
        ty: SqlType,
    },
    /// A statement's parameter; `index` counts from 0 (`$1` is 0).
    Param {
        index: usize,
        ty: SqlType,
    },
    /// The value of an uncorrelated subquery, evaluated once per execution (`Plan::slots`).
    Slot {
        index: usize,
        ty: SqlType,
    },
    /// A call; arguments have the types that the function declares (variadic ones are spelled out). `spread`: the last
    /// one is an array whose elements are the arguments (`VARIADIC array`).
    Call {
        function: &'static Function,
        args: Vec<Scalar>,
        spread: bool,
        ty: SqlType,
    },
    /// A call of a routine that runs in the client's session (`crate::calls`). That of a set-returning one stands only in a
    /// `SetCall`, and its value is a record of the set's members.
    Routine {
        callee: Arc<Callee>,
        args: Vec<Scalar>,
        ty: SqlType,
    },
    /// A call of a routine that runs within the evaluator.
    Pure {
        routine: Arc<Pure>,
        args: Vec<Scalar>,
        ty: SqlType,
    },
    /// An operator with one (prefix) or two arguments; strict.
    Operator {
        operator: &'static Operator,
        args: Vec<Scalar>,
        ty: SqlType,
    },
    /// A cast of the registry. `explicit`: written by the user (text is cut to length rather than refused).
    Cast {
        cast: &'static Cast,
        arg: Box<Scalar>,
        ty: SqlType,
        explicit: bool,
    },
    /// The same bits under another type (varchar to text, a domain of NULL).
    Relabel {
        arg: Box<Scalar>,
        ty: SqlType,
    },
    /// Through the text form: output of one type, input of another.
    CastViaText {
        arg: Box<Scalar>,
        ty: SqlType,
    },
    /// Element by element.
    CastArray {
        cast: &'static Cast,
        arg: Box<Scalar>,
        ty: SqlType,
        explicit: bool,
    },
    /// Applies the modifier of `ty` (length, precision); the type itself is already right.
    Typmod {
        arg: Box<Scalar>,
        ty: SqlType,
        explicit: bool,
    },
    /// A value that must meet the constraints of a domain: that of `ty`, or those of its elements or fields.
    Checked {
        arg: Box<Scalar>,
        rules: Arc<Rules>,
        ty: SqlType,
    },
    And(Vec<Scalar>),
    Or(Vec<Scalar>),
    Not(Box<Scalar>),
    /// `IS [NOT] NULL`. A record is NULL if all its fields are, NOT NULL if none is.
    IsNull {
        arg: Box<Scalar>,
        negated: bool,
    },
    /// `IS [NOT] TRUE/FALSE/UNKNOWN` (`None`: UNKNOWN).
    IsBool {
        arg: Box<Scalar>,
        value: Option<bool>,
        negated: bool,
    },
    /// `IS [NOT] DISTINCT FROM`, by the type's equality.
    IsDistinct {
        equal: &'static Operator,
        left: Box<Scalar>,
        right: Box<Scalar>,
        negated: bool,
    },
    /// The first branch whose condition is true. `CASE x WHEN y` is bound to conditions `x = y`.
    Case {
        whens: Vec<(Scalar, Scalar)>,
        otherwise: Box<Scalar>,
        ty: SqlType,
    },
    /// Evaluates `value` once, then `body`, in which `Operand` stands for it.
    Let {
        value: Box<Scalar>,
        body: Box<Scalar>,
    },
    /// The value of the nearest enclosing `Let`.
    Operand {
        ty: SqlType,
    },
    Coalesce {
        args: Vec<Scalar>,
        ty: SqlType,
    },
    NullIf {
        equal: &'static Operator,
        left: Box<Scalar>,
        right: Box<Scalar>,

        ty: SqlType,
    },
    /// GREATEST and LEAST: NULLs are left out.
    MinMax {
        greatest: bool,
        less: &'static Operator,
        args: Vec<Scalar>,
        ty: SqlType,
    },
    /// `arg op ANY/ALL (list)`, the list spelled out: IN is `= ANY`, NOT IN is `<> ALL`.
    InList {
        operator: &'static Operator,
        all: bool,
        arg: Box<Scalar>,
        list: Vec<Scalar>,
    },
    /// `arg op ANY/ALL (array)`.
    Quantified {
        operator: &'static Operator,
        all: bool,
        arg: Box<Scalar>,
        array: Box<Scalar>,
    },
    /// ARRAY[...].
    Array {
        element: TypeId,
        items: Vec<Scalar>,
        ty: SqlType,
    },
    /// One subscript. Several, and slices, are calls of `datum::functions::array_syntax`.
    Subscript {
        array: Box<Scalar>,
        index: Box<Scalar>,
        ty: SqlType,
    },
    /// ROW(...).
    Row(Vec<Scalar>),
    /// A row that knows its type: a table's, or one that was cast. It is NULL where `witness` is: an outer join found no row there.
    WholeRow {
        row_type: Arc<RowType>,
        fields: Vec<Scalar>,
        witness: Option<Box<Scalar>>,
    },
    /// One value out of a row value, by position.
    Field {
        arg: Box<Scalar>,
        index: usize,
        ty: SqlType,
    },
    /// Rows compared field by field. `operators[i]` compares field i; for an order they are the strict ones (`<`, `>`),
    /// `equal` tells whether to go on.
    RowCompare {
        comparison: RowComparison,
        equal: Vec<&'static Operator>,
        strict: Vec<&'static Operator>,
        left: Vec<Scalar>,
        right: Vec<Scalar>,
    },
    /// A subquery before `rules::unnest_subqueries` has made it a join, a slot or a column of an `Apply`. Never executed.
    Subquery(Box<Subquery>),
    /// A call of an aggregate or window function before its operator takes it out. Never executed.
    Placeholder {
        index: usize,
        ty: SqlType,
    },
}

impl Clone for Scalar {
    fn clone(&self) -> Scalar {
        use Scalar as S;

        step();
        match *self {
            S::Const { ref value, ty } => S::Const { value: value.clone(), ty },
            S::Column { index, ty } => S::Column { index, ty },
            S::Outer { level, index, ty } => S::Outer { level, index, ty },
            S::Param { index, ty } => S::Param { index, ty },
            S::Slot { index, ty } => S::Slot { index, ty },
            S::Call { function, ref args, spread, ty } => {
                S::Call { function, args: args.clone(), spread, ty }
            }
            S::Routine { ref callee, ref args, ty } => {
                S::Routine { callee: callee.clone(), args: args.clone(), ty }
            }
            S::Pure { ref routine, ref args, ty } => {
                S::Pure { routine: routine.clone(), args: args.clone(), ty }
            }
            S::Operator { operator, ref args, ty } => S::Operator { operator, args: args.clone(), ty },
            S::Cast { cast, ref arg, ty, explicit } => S::Cast { cast, arg: arg.clone(), ty, explicit },
            S::Relabel { ref arg, ty } => S::Relabel { arg: arg.clone(), ty },
            S::CastViaText { ref arg, ty } => S::CastViaText { arg: arg.clone(), ty },
            S::CastArray { cast, ref arg, ty, explicit } => {
                S::CastArray { cast, arg: arg.clone(), ty, explicit }
            }
            S::Typmod { ref arg, ty, explicit } => S::Typmod { arg: arg.clone(), ty, explicit },
            S::Checked { ref arg, ref rules, ty } => {
                S::Checked { arg: arg.clone(), rules: rules.clone(), ty }
            }
            S::And(ref args) => S::And(args.clone()),
            S::Or(ref args) => S::Or(args.clone()),
            S::Not(ref arg) => S::Not(arg.clone()),
            S::IsNull { ref arg, negated } => S::IsNull { arg: arg.clone(), negated },
            S::IsBool { ref arg, value, negated } => S::IsBool { arg: arg.clone(), value, negated },
            S::IsDistinct { equal, ref left, ref right, negated } => {
                S::IsDistinct { equal, left: left.clone(), right: right.clone(), negated }
            }
            S::Case { ref whens, ref otherwise, ty } => {
                S::Case { whens: whens.clone(), otherwise: otherwise.clone(), ty }
            }
            S::Let { ref value, ref body } => S::Let { value: value.clone(), body: body.clone() },
            S::Operand { ty } => S::Operand { ty },
            S::Coalesce { ref args, ty } => S::Coalesce { args: args.clone(), ty },
            S::NullIf { equal, ref left, ref right, ty } => {
                S::NullIf { equal, left: left.clone(), right: right.clone(), ty }
            }
            S::MinMax { greatest, less, ref args, ty } => {
                S::MinMax { greatest, less, args: args.clone(), ty }
            }
            S::InList { operator, all, ref arg, ref list } => {
                S::InList { operator, all, arg: arg.clone(), list: list.clone() }
            }
            S::Quantified { operator, all, ref arg, ref array } => {
                S::Quantified { operator, all, arg: arg.clone(), array: array.clone() }
            }
            S::Array { element, ref items, ty } => S::Array { element, items: items.clone(), ty },
            S::Subscript { ref array, ref index, ty } => {
                S::Subscript { array: array.clone(), index: index.clone(), ty }
            }
            S::Row(ref fields) => S::Row(fields.clone()),
            S::WholeRow { ref row_type, ref fields, ref witness } => {
                S::WholeRow { row_type: row_type.clone(), fields: fields.clone(), witness: witness.clone() }
            }
            S::Field { ref arg, index, ty } => S::Field { arg: arg.clone(), index, ty },
            S::RowCompare { comparison, ref equal, ref strict, ref left, ref right } => S::RowCompare {
                comparison,
                equal: equal.clone(),
                strict: strict.clone(),
                left: left.clone(),
                right: right.clone(),
            },
            S::Subquery(ref subquery) => S::Subquery(subquery.clone()),
            S::Placeholder { index, ty } => S::Placeholder { index, ty },
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowComparison {
    Equal,
    NotEqual,
    Less,
    LessEqual,
    Greater,
    GreaterEqual,
}

impl RowComparison {
    pub fn symbol(self) -> &'static str {
        match self {
            RowComparison::Equal => "=",
            RowComparison::NotEqual => "<>",
            RowComparison::Less => "<",
            RowComparison::LessEqual => "<=",
            RowComparison::Greater => ">",
            RowComparison::GreaterEqual => ">=",
        }
    }

    /// What an operator means between rows. The operators that order text by its bytes count as orders.
    pub fn of(operator: &str) -> Option<RowComparison> {
        Some(match operator {
            "=" => RowComparison::Equal,
            "<>" => RowComparison::NotEqual,
            "<" | "~<~" => RowComparison::Less,
            "<=" | "~<=~" => RowComparison::LessEqual,
            ">" | "~>~" => RowComparison::Greater,
            ">=" | "~>=~" => RowComparison::GreaterEqual,
            _ => return None,
        })
    }

    pub fn is_order(self) -> bool {
        !matches!(self, RowComparison::Equal | RowComparison::NotEqual)
    }
}

/// Orders two rows whose fields have the types of `tests`, which are operators of one name. `None`: these are no order.
pub fn row_order(tests: &[&'static Operator], left: &[Scalar], right: &[Scalar]) -> Option<Scalar> {
    let name = tests.first()?.name;
    let comparison = RowComparison::of(name).filter(|comparison| comparison.is_order())?;
    let siblings = |name: &str| -> Option<Vec<&'static Operator>> {
        let named = datum::operators::by_name(name);
        let sibling = |test: &&'static Operator| {
            named.iter().copied().find(|other| (other.left, other.right) == (test.left, test.right))
        };
        tests.iter().map(sibling).collect()
    };
    let (equal, strict) = (siblings("=")?, siblings(&name.replace('=', ""))?);
    Some(Scalar::RowCompare { comparison, equal, strict, left: left.to_vec(), right: right.to_vec() })
}

/// A subquery in an expression.
#[derive(Clone)]
pub struct Subquery {
    /// Copies of one subquery share this number, and are evaluated once for a row.
    pub id: usize,
    pub kind: SubqueryKind,
    pub rel: Rel,
    pub ty: SqlType,
}

#[derive(Clone)]
pub enum SubqueryKind {
    /// Its one value; NULL if it has no row; an error (21000) if more than one.
    Scalar,
    Exists,
    /// ARRAY(subquery).
    Array,
    /// `row op ANY/ALL (subquery)`: `tests[i]` compares `left[i]` with column i of the subquery, which `right[i]` names
    /// (with casts).
    Quantified {
        all: bool,
        negated: bool,
        tests: Vec<&'static Operator>,
        left: Vec<Scalar>,
        right: Vec<Scalar>,
    },
}

impl Scalar {
    /// The type of an operand before the binder replaced it with its sort key.
    pub(crate) fn unkeyed_type(&self) -> SqlType {
        match self {
            Scalar::Call { function, args, .. }
                if std::ptr::eq(*function, &datum::collation::functions::SORT_KEY) =>
            {
                args[0].ty()
            }
            _ => self.ty(),
        }
    }

    pub fn null(ty: impl Into<SqlType>) -> Scalar {
        Scalar::Const { value: Datum::Null, ty: ty.into() }
    }
    pub fn bool(value: bool) -> Scalar {
        Scalar::Const { value: Datum::Bool(value), ty: TypeId::BOOL.plain() }
    }
    pub fn constant(value: Datum, ty: impl Into<SqlType>) -> Scalar {
        Scalar::Const { value, ty: ty.into() }
    }
    pub fn column(index: usize, ty: impl Into<SqlType>) -> Scalar {
        Scalar::Column { index, ty: ty.into() }
    }
    /// Whether a value itself is NULL, or is not. Unlike IS NULL, this does not look at the fields of a row.
    pub fn is_absent(value: Scalar, negated: bool) -> Scalar {
        const RECORD_EQUAL: u32 = 2988;
        let (ty, left) = (value.ty(), Box::new(value));
        match ty.id.is_row().then(|| datum::operators::by_oid(RECORD_EQUAL)).flatten() {
            Some(equal) => {
                Scalar::IsDistinct { equal, left, right: Box::new(Scalar::null(ty)), negated: !negated }
            }
            None => Scalar::IsNull { arg: left, negated },
        }
    }
    /// The type of its value, with modifier.
    pub fn ty(&self) -> SqlType {
        match self {
            Scalar::Const { ty, .. }
            | Scalar::Column { ty, .. }
            | Scalar::Outer { ty, .. }
            | Scalar::Param { ty, .. }
            | Scalar::Slot { ty, .. }
            | Scalar::Call { ty, .. }
            | Scalar::Routine { ty, .. }
            | Scalar::Pure { ty, .. }
            | Scalar::Operator { ty, .. }
            | Scalar::Cast { ty, .. }
            | Scalar::Relabel { ty, .. }
            | Scalar::CastViaText { ty, .. }
            | Scalar::CastArray { ty, .. }
            | Scalar::Typmod { ty, .. }
            | Scalar::Checked { ty, .. }
            | Scalar::Case { ty, .. }
            | Scalar::Coalesce { ty, .. }
            | Scalar::NullIf { ty, .. }
            | Scalar::MinMax { ty, .. }
            | Scalar::Array { ty, .. }
            | Scalar::Subscript { ty, .. }
            | Scalar::Field { ty, .. }
            | Scalar::Operand { ty }
            | Scalar::Placeholder { ty, .. } => *ty,
            Scalar::Let { body, .. } => body.ty(),
            Scalar::Subquery(s) => s.ty,
            Scalar::Row(_) => TypeId::RECORD.plain(),
            Scalar::WholeRow { row_type, .. } => row_type.id.plain(),
            Scalar::And(_)
            | Scalar::Or(_)
            | Scalar::Not(_)
            | Scalar::IsNull { .. }
            | Scalar::IsBool { .. }
            | Scalar::IsDistinct { .. }
            | Scalar::InList { .. }
            | Scalar::Quantified { .. }
            | Scalar::RowCompare { .. } => TypeId::BOOL.plain(),
        }
    }
    /// The same value under another type.
    pub fn relabeled(self, ty: SqlType) -> Scalar {
        match self {
            _ if self.ty() == ty => self,
            Scalar::Const { value, .. } => Scalar::Const { value, ty },
            _ => Scalar::Relabel { arg: Box::new(self), ty },
        }
    }
    pub fn as_const(&self) -> Option<&Datum> {
        match self {
            Scalar::Const { value, .. } => Some(value),
            _ => None,
        }
    }
    pub fn is_true(&self) -> bool {
        matches!(self, Scalar::Const { value: Datum::Bool(true), .. })
    }
    /// Direct sub-expressions in order of evaluation (not the inside of a subquery).
    pub fn children(&self) -> Vec<&Scalar> {
        let mut out = Vec::new();
        self.any_child(|child| {
            out.push(child);
            false
        });
        out
    }
    /// Whether `f` holds for one of the `children`. It allocates nothing.
    pub fn any_child<'s>(&'s self, mut f: impl FnMut(&'s Scalar) -> bool) -> bool {
        step();
        // `for_each_child_mut` is the one place that knows the shape; this mirrors it without a mutable borrow.
        match self {
            Scalar::Const { .. }
            | Scalar::Column { .. }
            | Scalar::Outer { .. }
            | Scalar::Param { .. }
            | Scalar::Slot { .. }
            | Scalar::Operand { .. }
            | Scalar::Placeholder { .. } => false,
            Scalar::Call { args, .. }
            | Scalar::Routine { args, .. }
            | Scalar::Pure { args, .. }
            | Scalar::Operator { args, .. }
            | Scalar::And(args)
            | Scalar::Or(args)
            | Scalar::Coalesce { args, .. }
            | Scalar::MinMax { args, .. }
            | Scalar::Array { items: args, .. }
            | Scalar::Row(args) => args.iter().any(f),
            Scalar::Cast { arg, .. }
            | Scalar::Relabel { arg, .. }
            | Scalar::CastViaText { arg, .. }
            | Scalar::CastArray { arg, .. }
            | Scalar::Typmod { arg, .. }
            | Scalar::Checked { arg, .. }
            | Scalar::Not(arg)
            | Scalar::IsNull { arg, .. }
            | Scalar::Field { arg, .. }
            | Scalar::IsBool { arg, .. } => f(arg),
            Scalar::IsDistinct { left, right, .. }
            | Scalar::NullIf { left, right, .. }
            | Scalar::Let { value: left, body: right } => f(left) || f(right),
            Scalar::WholeRow { fields, witness, .. } => fields.iter().chain(witness.as_deref()).any(f),
            Scalar::Case { whens, otherwise, .. } => {
                whens.iter().any(|(condition, result)| f(condition) || f(result)) || f(otherwise)
            }
            Scalar::InList { arg, list, .. } => f(arg) || list.iter().any(f),
            Scalar::Quantified { arg, array, .. } => f(arg) || f(array),
            Scalar::Subscript { array, index, .. } => f(array) || f(index),
            Scalar::RowCompare { left, right, .. } => left.iter().chain(right).any(f),
            Scalar::Subquery(s) => match &s.kind {
                SubqueryKind::Quantified { left, .. } => left.iter().any(f),
                _ => false,
            },
        }
    }
    /// Calls `f` on each direct sub-expression (not the inside of a subquery).
    pub fn for_each_child_mut(&mut self, f: &mut dyn FnMut(&mut Scalar)) {
        step();
        match self {
            Scalar::Const { .. }
            | Scalar::Column { .. }
            | Scalar::Outer { .. }
            | Scalar::Param { .. }
            | Scalar::Slot { .. }
            | Scalar::Operand { .. }
            | Scalar::Placeholder { .. } => {}
            Scalar::Call { args, .. }
            | Scalar::Routine { args, .. }
            | Scalar::Pure { args, .. }
            | Scalar::Operator { args, .. }
            | Scalar::And(args)
            | Scalar::Or(args)
            | Scalar::Coalesce { args, .. }
            | Scalar::MinMax { args, .. }
            | Scalar::Array { items: args, .. }
            | Scalar::Row(args) => args.iter_mut().for_each(f),
            Scalar::Cast { arg, .. }
            | Scalar::Relabel { arg, .. }
            | Scalar::CastViaText { arg, .. }
            | Scalar::CastArray { arg, .. }
            | Scalar::Typmod { arg, .. }
            | Scalar::Checked { arg, .. }
            | Scalar::Not(arg)
            | Scalar::IsNull { arg, .. }
            | Scalar::Field { arg, .. }
            | Scalar::IsBool { arg, .. } => f(arg),
            Scalar::IsDistinct { left, right, .. }
            | Scalar::NullIf { left, right, .. }
            | Scalar::Let { value: left, body: right } => {
                f(left);
                f(right);
            }
            Scalar::WholeRow { fields, witness, .. } => {
                fields.iter_mut().chain(witness.as_deref_mut()).for_each(f)
            }
            Scalar::Case { whens, otherwise, .. } => {
                whens.iter_mut().for_each(|(c, r)| {
                    f(c);
                    f(r);
                });
                f(otherwise);
            }
            Scalar::InList { arg, list, .. } => {
                f(arg);
                list.iter_mut().for_each(f);
            }
            Scalar::Quantified { arg, array, .. } => {
                f(arg);
                f(array);
            }
            Scalar::Subscript { array, index, .. } => {
                f(array);
                f(index);
            }
            Scalar::RowCompare { left, right, .. } => {
                left.iter_mut().for_each(&mut *f);
                right.iter_mut().for_each(f);
            }
            Scalar::Subquery(s) => {
                if let SubqueryKind::Quantified { left, .. } = &mut s.kind {
                    left.iter_mut().for_each(f);
                }
            }
        }
    }
    /// Rewrites bottom-up.
    pub fn transform(&mut self, f: &mut dyn FnMut(&mut Scalar)) {
        self.for_each_child_mut(&mut |c| c.transform(f));
        f(self);
    }
    /// Whether `f` holds for it or any sub-expression (not inside subqueries).
    pub fn any(&self, f: &mut dyn FnMut(&Scalar) -> bool) -> bool {
        f(self) || self.any_child(|child| child.any(f))
    }

    /// The columns of which the expression is the system column `xmin`.
    pub fn columns_of_xmin(&self) -> Option<&[Scalar]> {
        let Scalar::Call { function, args, .. } = self else { return None };
        let [Scalar::WholeRow { fields, .. }, _] = &args[..] else { return None };
        std::ptr::eq(*function, &datum::functions::xmin::OF_ROW).then_some(&fields[..])
    }

    /// Whether the expression names one of these columns of its input row.
    pub fn reads_any(&self, columns: &[usize]) -> bool {
        self.any(&mut |part| matches!(part, Scalar::Column { index, .. } if columns.contains(index)))
    }

    pub fn has_subquery(&self) -> bool {
        self.any(&mut |s| matches!(s, Scalar::Subquery(_)))
    }

    /// The conjuncts of a condition.
    pub fn conjuncts(self) -> Vec<Scalar> {
        match self {
            Scalar::And(args) => args.into_iter().flat_map(Scalar::conjuncts).collect(),
            s if s.is_true() => Vec::new(),
            s => vec![s],
        }
    }
    /// The conjunction of conditions; `None` if there is none.
    pub fn conjunction(mut args: Vec<Scalar>) -> Option<Scalar> {
        match args.len() {
            0 => None,
            1 => args.pop(),
            _ => Some(Scalar::And(args)),
        }
    }
}
