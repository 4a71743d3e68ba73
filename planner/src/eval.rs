//! Evaluates bound scalars over one row: the compiled road, constant folding and the router's small needs. Vectorised
//! evaluation is exec's; a test runs every expression down both roads.

pub mod calls;
pub mod failed_slot;
pub(crate) mod incomparable;
pub mod window;

use crate::pure::Pure;
use crate::scalar::{RowComparison, Scalar};
use calls::Answers;
use datum::function::Volatility;
use datum::value::reserve_call;
use datum::{Datum, DatumError, EvalContext, SqlType, TypeId, budget};
use std::cmp::Ordering;

/// What an expression sees beside its row.
#[derive(Clone, Copy)]
pub struct Env<'a> {
    pub params: &'a [Datum],
    pub slots: &'a [Datum],
    /// Rows of enclosing `Apply` and lookup joins, the nearest first.
    pub outer: &'a [&'a [Datum]],
    /// Present while an expression is evaluated that may wait for its session.
    pub answers: Option<&'a Answers>,
    pub ctx: &'a EvalContext,
}

/// What one comparison counts for in the statement's budget, beside its strings.
const PAIR_STEPS: usize = 16;

type Result<T> = std::result::Result<T, DatumError>;

/// Whether evaluating its argument raises an error. Only the row evaluator knows it, and no text can name it.
pub static FAILS: datum::Function = datum::Function {
    oid: 0,
    name: "fails",
    args: &[TypeId::BOOL],
    variadic: false,
    optional: 0,
    result: TypeId::BOOL,
    strict: false,
    volatility: Volatility::Stable,
    eval: |_, _| Ok(Datum::Bool(false)),
    since: datum::Release::V0_9,
};

/// The value of a bound expression over a row; `params` and `slots` by position.
///
/// # Errors
/// For the client (overflow, division by zero, ...); `SequenceEmpty`: fetch a block and evaluate again.
pub fn eval(
    scalar: &Scalar,
    row: &[Datum],
    params: &[Datum],
    slots: &[Datum],
    ctx: &EvalContext,
) -> Result<Datum> {
    budget::for_row(|| eval_in(scalar, row, &Env { params, slots, outer: &[], answers: None, ctx }))
}

/// What stands in `IndexSpan::region` if it is computed. A row that its policy refuses is in no region. `None`: rows may lie in any.
pub fn computed_regions(values: &[Scalar], env: &Env<'_>) -> Option<Vec<Datum>> {
    let mut regions = Vec::with_capacity(values.len());
    for value in values {
        match eval_in(value, &[], env) {
            Ok(region) => regions.push(region),
            Err(DatumError::CheckViolation(_)) => {}
            Err(_) => return None,
        }
    }
    Some(regions)
}

/// Whether a condition holds: NULL does not.
///
/// # Errors
/// As `eval`.
pub fn holds(scalar: &Scalar, row: &[Datum], env: &Env<'_>) -> Result<bool> {
    Ok(matches!(eval_in(scalar, row, env)?, Datum::Bool(true)))
}

fn missing(what: &str, index: usize) -> DatumError {
    DatumError::Internal(format!("{what} {index} is not there"))
}

/// As `eval`, with everything that an expression may see.
///
/// # Errors
/// As `eval`.
pub fn eval_in(scalar: &Scalar, row: &[Datum], env: &Env<'_>) -> Result<Datum> {
    let go = |s: &Scalar| eval_in(s, row, env);
    match scalar {
        Scalar::Const { value, .. } => Ok(value.clone()),
        Scalar::Column { index, .. } => row.get(*index).cloned().ok_or_else(|| missing("column", *index)),
        Scalar::Outer { level, index, .. } => {
            let outer = level
                .checked_sub(1)
                .and_then(|l| env.outer.get(l))
                .ok_or_else(|| missing("outer row", *level))?;
            outer.get(*index).cloned().ok_or_else(|| missing("outer column", *index))
        }
        Scalar::Param { index, .. } => {
            env.params.get(*index).cloned().ok_or_else(|| missing("parameter", *index))
        }
        Scalar::Slot { index, .. } => {
            failed_slot::read(env.slots.get(*index).ok_or_else(|| missing("slot", *index))?)
        }
        Scalar::Call { function, args, spread: true, .. } => {
            let mut values = args.iter().map(go).collect::<Result<Vec<_>>>()?;
            match values.pop() {
                Some(Datum::Array(a)) => {
                    budget::reserve(size_of_val(a.values.as_slice()))?;
                    values.extend(a.values.iter().cloned());
                }
                // Of no array only `format` makes something.
                _ if function.name == "format" => {}
                _ => return Ok(Datum::Null),
            }
            apply(function.eval, scalar, &values, env)
        }
        Scalar::Call { function, args, .. } if std::ptr::eq(*function, &FAILS) => match go(&args[0]) {
            Err(error) if error.is_of_budget() => Err(error),
            tried => Ok(Datum::Bool(tried.is_err())),
        },
        Scalar::Call { function, args, .. } => {
            let value = || call(function.eval, scalar, function.strict, args, row, env);
            match env.answers {
                Some(answers) if function.volatility != Volatility::Immutable => answers.once(scalar, &value),
                _ => value(),
            }
        }
        Scalar::Routine { callee, args, .. } => calls::answer(scalar, callee, args, row, env),
        Scalar::Pure { routine, args, .. } => call_pure(scalar, routine, args, row, env),
        Scalar::Operator { operator, args, .. } => {
            call(operator.eval, scalar, operator.strict, args, row, env)
        }
        Scalar::Cast { cast, arg, ty, explicit } => {
            let v = go(arg)?;
            if v.is_null() {
                return Ok(v);
            }
            if ty.typmod < 0 {
                apply(cast.eval, scalar, std::slice::from_ref(&v), env)
            } else {
                reserve_call(std::slice::from_ref(&v), &|| ty.id)?;
                datum::cast::apply(cast, env.ctx, &v, *ty, *explicit)?.bounded()
            }
        }
        Scalar::Relabel { arg, .. } => go(arg),
        Scalar::CastViaText { arg, ty } => match go(arg)? {
            Datum::Null => Ok(Datum::Null),
            v => {
                let text = datum::text_format::try_output(&v, arg.ty().id, env.ctx)?;
                datum::text_format::input(*ty, &text, env.ctx)?.bounded()
            }
        },
        Scalar::CastArray { cast, arg, ty, explicit } => match go(arg)? {
            Datum::Array(a) => {
                let element = ty.id.element().unwrap_or(ty.id);
                let values = a.values.iter().map(|v| {
                    if v.is_null() {
                        return Ok(Datum::Null);
                    }
                    datum::cast::apply(cast, env.ctx, v, SqlType::new(element, ty.typmod), *explicit)?
                        .bounded()
                });
                let values = values.collect::<Result<Vec<_>>>()?;
                Datum::from(a.with_values(element, values)).bounded()
            }
            v => Ok(v),
        },
        Scalar::Typmod { arg, ty, explicit } => match go(arg)? {
            Datum::Null => Ok(Datum::Null),
            v => datum::cast::coerce_typmod(v, *ty, *explicit)?.bounded(),
        },
        Scalar::Checked { arg, rules, .. } => {
            go(arg).and_then(|value| rules.check(&value, env).map(|()| value))
        }
        Scalar::And(args) => {
            let mut unknown = false;
            for a in args {
                match go(a)? {
                    Datum::Bool(false) => return Ok(Datum::Bool(false)),
                    Datum::Bool(true) => {}
                    _ => unknown = true,
                }
            }
            Ok(if unknown { Datum::Null } else { Datum::Bool(true) })
        }
        Scalar::Or(args) => {
            let mut unknown = false;
            for a in args {
                match go(a)? {
                    Datum::Bool(true) => return Ok(Datum::Bool(true)),
                    Datum::Bool(false) => {}
                    _ => unknown = true,
                }
            }
            Ok(if unknown { Datum::Null } else { Datum::Bool(false) })
        }
        Scalar::Not(arg) => Ok(match go(arg)? {
            Datum::Bool(b) => Datum::Bool(!b),
            _ => Datum::Null,
        }),
        Scalar::IsNull { arg, negated } => Ok(Datum::Bool(match go(arg)? {
            Datum::Record(fields) => fields.iter().all(|f| f.is_null() != *negated),
            v => v.is_null() != *negated,
        })),
        Scalar::IsBool { arg, value, negated } => {
            let v = go(arg)?.as_bool();
            Ok(Datum::Bool((v == *value) != *negated))
        }
        Scalar::IsDistinct { equal, left, right, negated } => {
            let pair = [go(left)?, go(right)?];
            let distinct = match (pair[0].is_null(), pair[1].is_null()) {
                (true, true) => false,
                (true, false) | (false, true) => true,
                _ => !matches!((equal.eval)(env.ctx, &pair)?, Datum::Bool(true)),
            };
            Ok(Datum::Bool(distinct != *negated))
        }
        Scalar::Case { whens, otherwise, .. } => {
            for (condition, result) in whens {
                if matches!(go(condition)?, Datum::Bool(true)) {
                    return go(result);
                }
            }
            go(otherwise)
        }
        Scalar::Coalesce { args, .. } => {
            for a in args {
                let v = go(a)?;
                if !v.is_null() {
                    return Ok(v);
                }
            }
            Ok(Datum::Null)
        }
        Scalar::NullIf { equal, left, right, .. } => {
            let pair = [go(left)?, go(right)?];
            let is_equal = strict_pair(equal.eval, &pair, env)?.as_bool() == Some(true);
            let [left, _] = pair;
            Ok(if is_equal { Datum::Null } else { left })
        }
        // The operand travels as one more column at the end of the row.
        Scalar::Let { value, body } => eval_in(body, &[row, &[go(value)?]].concat(), env),
        Scalar::Operand { .. } => row.last().cloned().ok_or_else(|| missing("operand", 0)),
        Scalar::MinMax { greatest, less, args, .. } => {
            let mut best = Datum::Null;
            for a in args {
                let v = go(a)?;
                if v.is_null() {
                    continue;
                }
                if best.is_null() {
                    best = v;
                    continue;
                }
                let pair = if *greatest { [best.clone(), v.clone()] } else { [v.clone(), best.clone()] };
                if matches!((less.eval)(env.ctx, &pair)?, Datum::Bool(true)) {
                    best = v;
                }
            }
            Ok(best)
        }
        Scalar::InList { operator, all, arg, list } => {
            let left = go(arg)?;
            let mut fold = Quantifier::new(*all);
            let mut pair = [left, Datum::Null];
            for item in list {
                pair[1] = go(item)?;
                let v = strict_pair(operator.eval, &pair, env)?;
                if let Some(done) = fold.add(&v) {
                    return Ok(done);
                }
            }
            Ok(fold.finish())
        }
        Scalar::Quantified { operator, all, arg, array } => {
            let left = go(arg)?;
            let array = match go(array)? {
                Datum::Array(a) => a,
                _ => return Ok(Datum::Null),
            };
            let mut fold = Quantifier::new(*all);
            let mut pair = [left, Datum::Null];
            for item in &array.values {
                pair[1] = item.clone();
                let v = strict_pair(operator.eval, &pair, env)?;
                if let Some(done) = fold.add(&v) {
                    return Ok(done);
                }
            }
            Ok(fold.finish())
        }
        Scalar::Array { element, items, .. } => {
            Datum::array(*element, items.iter().map(go).collect::<Result<Vec<_>>>()?).bounded()
        }
        Scalar::Subscript { array, index, .. } => {
            let (Datum::Array(a), Some(i)) = (go(array)?, go(index)?.as_i64()) else {
                return Ok(Datum::Null);
            };
            let at = i.checked_sub(i64::from(a.lower_bound)).and_then(|i| usize::try_from(i).ok());
            Ok(at
                .filter(|_| !a.is_multidimensional())
                .and_then(|i| a.values.get(i))
                .cloned()
                .unwrap_or(Datum::Null))
        }
        Scalar::Row(items) => {
            Datum::Record(anonymous_row(items, items.iter().map(go).collect::<Result<_>>()?)).bounded()
        }
        Scalar::WholeRow { witness: Some(witness), .. } if go(witness)?.is_null() => Ok(Datum::Null),
        Scalar::WholeRow { row_type, fields, .. } => {
            let values = fields.iter().map(go).collect::<Result<_>>()?;
            Datum::Record(datum::Record::typed(row_type.clone(), values)).bounded()
        }
        Scalar::Field { arg, index, .. } => Ok(match go(arg)? {
            Datum::Record(fields) => fields.get(*index).cloned().unwrap_or(Datum::Null),
            _ => Datum::Null,
        }),
        Scalar::RowCompare { comparison, equal, strict, left, right } => {
            let mut unknown = false;
            for i in 0..left.len().min(right.len()) {
                let pair = [go(&left[i])?, go(&right[i])?];
                let same = strict_pair(equal[i].eval, &pair, env)?.as_bool();
                match comparison {
                    RowComparison::Equal | RowComparison::NotEqual => match same {
                        Some(true) => {}
                        Some(false) => return Ok(Datum::Bool(*comparison == RowComparison::NotEqual)),
                        None => unknown = true,
                    },
                    _ => match same {
                        Some(true) => {}
                        Some(false) => return strict_pair(strict[i].eval, &pair, env),
                        None => return Ok(Datum::Null),
                    },
                }
            }
            if unknown {
                return Ok(Datum::Null);
            }
            Ok(Datum::Bool(matches!(
                comparison,
                RowComparison::Equal | RowComparison::LessEqual | RowComparison::GreaterEqual
            )))
        }
        Scalar::Subquery(_) | Scalar::Placeholder { .. } => {
            Err(DatumError::Internal("an expression of an unfinished plan".into()))
        }
    }
}

/// The row keeps the types of its fields only where a value alone would print or compare otherwise.
fn anonymous_row(items: &[Scalar], values: Vec<Datum>) -> datum::Record {
    if !items.iter().map(|item| item.ty().id).any(|ty| ty.is_reg() || ty == TypeId::BPCHAR) {
        return values.into();
    }
    let row_type = datum::record::RowType::unnamed(items.iter().map(Scalar::ty).collect());
    datum::Record::typed(row_type.into(), values)
}

/// Calls the function of `scalar` within the statement's budget.
fn apply(f: datum::function::EvalFn, scalar: &Scalar, args: &[Datum], env: &Env<'_>) -> Result<Datum> {
    reserve_call(args, &|| scalar.ty().id)?;
    f(env.ctx, args)?.bounded()
}

#[inline(never)]
fn call_pure(node: &Scalar, routine: &Pure, args: &[Scalar], row: &[Datum], env: &Env<'_>) -> Result<Datum> {
    let value = || {
        let args = args.iter().map(|arg| eval_in(arg, row, env)).collect::<Result<Vec<_>>>()?;
        routine.call(&args, env.ctx)
    };
    match env.answers {
        Some(answers) if routine.volatility == Volatility::Volatile => answers.once(node, &value),
        _ => value(),
    }
}

fn call(
    f: datum::function::EvalFn,
    scalar: &Scalar,
    strict: bool,
    args: &[Scalar],
    row: &[Datum],
    env: &Env<'_>,
) -> Result<Datum> {
    // Most calls have one or two arguments: no allocation for those.
    match args {
        [a] => {
            let v = eval_in(a, row, env)?;
            if strict && v.is_null() { Ok(Datum::Null) } else { apply(f, scalar, &[v], env) }
        }
        [a, b] => {
            let pair = [eval_in(a, row, env)?, eval_in(b, row, env)?];
            if strict && (pair[0].is_null() || pair[1].is_null()) {
                Ok(Datum::Null)
            } else {
                apply(f, scalar, &pair, env)
            }
        }
        _ => {
            let values = args.iter().map(|a| eval_in(a, row, env)).collect::<Result<Vec<_>>>()?;
            if strict && values.iter().any(Datum::is_null) {
                Ok(Datum::Null)
            } else {
                apply(f, scalar, &values, env)
            }
        }
    }
}

fn strict_pair(f: datum::function::EvalFn, pair: &[Datum; 2], env: &Env<'_>) -> Result<Datum> {
    if pair[0].is_null() || pair[1].is_null() {
        return Ok(Datum::Null);
    }
    budget::spend(pair[0].payload_bytes() + pair[1].payload_bytes() + PAIR_STEPS)?;
    f(env.ctx, pair)
}

/// Three-valued OR (ANY) or AND (ALL) over a list.
struct Quantifier {
    all: bool,
    unknown: bool,
}
impl Quantifier {
    fn new(all: bool) -> Self {
        Quantifier { all, unknown: false }
    }
    fn add(&mut self, v: &Datum) -> Option<Datum> {
        match v.as_bool() {
            Some(b) if b != self.all => return Some(Datum::Bool(b)),
            Some(_) => {}
            None => self.unknown = true,
        }
        None
    }
    fn finish(self) -> Datum {
        if self.unknown { Datum::Null } else { Datum::Bool(self.all) }
    }
}

/// Compares two rows by sort keys already evaluated.
pub fn compare_keys(keys: &[(TypeId, bool, bool)], a: &[Datum], b: &[Datum]) -> Ordering {
    keys.iter()
        .zip(a.iter().zip(b))
        .map(|((ty, descending, nulls_first), (a, b))| {
            datum::compare::compare_ordered(*ty, a, b, *descending, *nulls_first)
        })
        .find(|o| *o != Ordering::Equal)
        .unwrap_or(Ordering::Equal)
}

/// A stable sort that asks the statement's budget in between. It sorts short runs, and then ever longer ones, in which the library
/// finds the sorted runs and merges them.
///
/// # Errors
/// The budget has ended the statement.
pub fn sort_by<T>(items: &mut [T], order: impl Fn(&T, &T) -> Ordering) -> Result<()> {
    const FIRST_RUN_ITEMS: usize = 1 << 14;
    const RUNS_MERGED: usize = 4;

    let mut run_items = FIRST_RUN_ITEMS;
    loop {
        for run in items.chunks_mut(run_items) {
            budget::spend(run.len() * FIRST_RUN_ITEMS.ilog2() as usize)?;
            run.sort_by(&order);
        }
        if run_items >= items.len() {
            return Ok(());
        }
        run_items *= RUNS_MERGED;
    }
}
