//! Comparisons of arrays whose elements have no equality, such as `json[]`, and of rows with such fields.
//!
//! PostgreSQL binds them, and fails only when it needs the elements' operator. So `tags <> '{}'` works until it meets an empty array.
//! The built-in operators would compare bytes, so the binder replaces them with the ones below. No rule rewrites these, because they
//! have other names, and cells never get them.

use crate::scalar::{Scalar, SubqueryKind};
use datum::function::{Accumulator, Aggregate, EvalFn, Operator, Volatility};
use datum::{Datum, DatumError, EvalContext, Function, Release, TypeId};
use std::cmp::Ordering;

static EQUAL: Operator =
    operator("array_eq", |_, args| require_other_shape(args).map(|()| Datum::Bool(false)));
static NOT_EQUAL: Operator =
    operator("array_ne", |_, args| require_other_shape(args).map(|()| Datum::Bool(true)));
static COMPARE: Operator = operator("array_cmp", |_, args| Err(refusal(args)));

/// Each with the name of the built-in operator that it replaces.
static OF_ROWS: [(&str, Operator); 6] = [
    ("=", row_operator("record_eq", |_, args| test_rows(args, Ordering::is_eq))),
    ("<>", row_operator("record_ne", |_, args| test_rows(args, Ordering::is_ne))),
    ("<", row_operator("record_lt", |_, args| test_rows(args, Ordering::is_lt))),
    ("<=", row_operator("record_le", |_, args| test_rows(args, Ordering::is_le))),
    (">", row_operator("record_gt", |_, args| test_rows(args, Ordering::is_gt))),
    (">=", row_operator("record_ge", |_, args| test_rows(args, Ordering::is_ge))),
];

static FUNCTIONS: [Function; 5] = [
    function("array_position", |_, args| search(args, Datum::Null)),
    function("array_positions", |_, args| search(args, Datum::array(TypeId::INT4, Vec::new()))),
    function("array_remove", |_, args| replace(args)),
    function("array_replace", |_, args| replace(args)),
    Function { strict: true, ..function("width_bucket", |_, args| Err(refusal(args))) },
];

/// Replaces `min` and `max`, which need no comparison for a single value.
static EXTREME: Aggregate = Aggregate {
    oid: 0,
    name: "array_extreme",
    args: &[TypeId::ANYARRAY],
    result: TypeId::ANYARRAY,
    state: &[TypeId::ANYARRAY],
    skips_null: true,
    direct_args: None,
    create: |_| Box::new(OnlyValue(Datum::Null)),
    since: Release::Earlier,
};

struct OnlyValue(Datum);

impl Accumulator for OnlyValue {
    fn add(&mut self, _: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        match args.first().filter(|value| !value.is_null()) {
            Some(_) if !self.0.is_null() => return Err(refusal(args)),
            Some(value) => self.0 = value.clone(),
            None => {}
        }
        Ok(())
    }
    fn state(&self) -> Vec<Datum> {
        vec![self.0.clone()]
    }
    fn merge(&mut self, ctx: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        self.add(ctx, state)
    }
    fn result(&self, _: &EvalContext) -> Result<Datum, DatumError> {
        Ok(self.0.clone())
    }
    fn size(&self) -> usize {
        datum::value::row_bytes(std::slice::from_ref(&self.0))
    }
}

/// The aggregate to run for these arguments.
pub(crate) fn guarded_aggregate(function: &'static Aggregate, args: &[Scalar]) -> &'static Aggregate {
    if matches!(function.name, "min" | "max") && args.iter().any(is_incomparable) {
        &EXTREME
    } else {
        function
    }
}

/// Whether an aggregate is a replacement, which cells do not know.
pub(crate) fn is_guard(function: &Aggregate) -> bool {
    std::ptr::eq(function, &EXTREME)
}

const fn operator(name: &'static str, eval: EvalFn) -> Operator {
    let (left, right, result) = (Some(TypeId::ANYARRAY), TypeId::ANYARRAY, TypeId::BOOL);
    let (volatility, since) = (Volatility::Immutable, Release::Earlier);
    Operator { oid: 0, name, left, right, result, volatility, strict: true, eval, since }
}

const fn row_operator(name: &'static str, eval: EvalFn) -> Operator {
    Operator { left: Some(TypeId::RECORD), right: TypeId::RECORD, ..operator(name, eval) }
}

const fn function(name: &'static str, eval: EvalFn) -> Function {
    Function {
        oid: 0,
        name,
        args: &[TypeId::ANY],
        variadic: true,
        optional: 0,
        result: TypeId::ANYELEMENT,
        strict: false,
        volatility: Volatility::Immutable,
        eval,
        since: Release::Earlier,
    }
}

fn refusal(args: &[Datum]) -> DatumError {
    let element_of = |arg: &Datum| if let Datum::Array(array) = arg { Some(array.element) } else { None };
    no_equality(args.iter().find_map(element_of).unwrap_or(TypeId::UNKNOWN))
}

fn no_equality(ty: TypeId) -> DatumError {
    DatumError::UndefinedFunction(format!("could not identify an equality operator for type {ty}"))
}

fn test_rows(args: &[Datum], test: fn(Ordering) -> bool) -> Result<Datum, DatumError> {
    compare_values(TypeId::RECORD, &args[0], &args[1]).map(|order| Datum::Bool(test(order)))
}

/// The fields before the first one without an order may decide.
fn compare_values(ty: TypeId, left: &Datum, right: &Datum) -> Result<Ordering, DatumError> {
    let (Datum::Record(left), Datum::Record(right)) = (left, right) else {
        return if ty.has_order() {
            Ok(datum::compare::compare(ty, left, right))
        } else {
            Err(no_equality(ty))
        };
    };
    for (at, (own, other)) in left.iter().zip(right.iter()).enumerate() {
        let order = compare_values(left.field_type(at).id, own, other)?;
        if order.is_ne() {
            return Ok(order);
        }
    }
    Ok(Ordering::Equal)
}

/// Arrays of different shapes are unequal, whatever their elements are.
fn require_other_shape(args: &[Datum]) -> Result<(), DatumError> {
    match args {
        [Datum::Array(left), Datum::Array(right)] if left.dimensions().ne(right.dimensions()) => Ok(()),
        _ => Err(refusal(args)),
    }
}

fn search(args: &[Datum], not_found: Datum) -> Result<Datum, DatumError> {
    let [Datum::Array(array), wanted, ..] = args else { return Ok(Datum::Null) };
    let is_absent = array.values.iter().all(|value| wanted.is_null() && !value.is_null());
    if is_absent { Ok(not_found) } else { Err(refusal(args)) }
}

fn replace(args: &[Datum]) -> Result<Datum, DatumError> {
    match &args[0] {
        Datum::Array(array) if !array.values.is_empty() => Err(refusal(args)),
        unchanged => Ok(unchanged.clone()),
    }
}

fn is_incomparable(value: &Scalar) -> bool {
    let ty = value.ty().id;
    ty.element().is_some() && !ty.has_order()
}

fn compares(operator: &Operator, operand: &Scalar) -> bool {
    operator.left == Some(TypeId::ANYARRAY) && operator.result == TypeId::BOOL && is_incomparable(operand)
}

fn replacement(function: &Function, args: &[Scalar]) -> Option<&'static Function> {
    FUNCTIONS.iter().find(|own| own.name == function.name && args.iter().any(is_incomparable))
}

/// Whether this node compares such arrays.
pub(crate) fn is_comparison(node: &Scalar) -> bool {
    match node {
        Scalar::Call { function, args, .. } => replacement(function, args).is_some(),
        Scalar::Operator { operator, args, .. } | Scalar::MinMax { less: operator, args, .. } => {
            args.iter().any(|arg| compares(operator, arg))
        }
        Scalar::IsDistinct { equal: operator, left: arg, .. }
        | Scalar::NullIf { equal: operator, left: arg, .. }
        | Scalar::InList { operator, arg, .. } => compares(operator, arg),
        _ => false,
    }
}

/// Makes a node that compares such arrays or rows fail where it does in PostgreSQL. Any other node stays as it is.
pub(crate) fn guard(node: &mut Scalar, has_incomparable_field: impl Fn(&Scalar) -> bool) {
    let (operator, operand) = match node {
        Scalar::Call { function, args, .. } => {
            *function = replacement(function, args).unwrap_or(*function);
            return;
        }
        Scalar::Operator { operator, args, .. } | Scalar::MinMax { less: operator, args, .. } => {
            (operator, &args[0])
        }
        Scalar::IsDistinct { equal: operator, left: arg, .. }
        | Scalar::NullIf { equal: operator, left: arg, .. }
        | Scalar::InList { operator, arg, .. } => (operator, &**arg),
        Scalar::Subquery(subquery) => match &mut subquery.kind {
            SubqueryKind::Quantified { tests, left, .. } if tests.len() == 1 => (&mut tests[0], &left[0]),
            _ => return,
        },
        _ => return,
    };

    if compares(operator, operand) {
        *operator = match operator.name {
            "=" | "array_eq" => &EQUAL,
            "<>" | "array_ne" => &NOT_EQUAL,
            _ => &COMPARE,
        };
    } else if operator.left == Some(TypeId::RECORD) && has_incomparable_field(operand) {
        *operator = OF_ROWS.iter().find(|(name, _)| *name == operator.name).map_or(*operator, |(_, own)| own);
    }
}
