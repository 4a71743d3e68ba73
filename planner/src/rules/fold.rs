//! Folds constant expressions: immutable functions of constants, and the logic of known booleans.
//!
//! It runs on the thread that plans, whatever a call costs. `crypt` or `pgp_pub_decrypt` of constants can hold a worker for
//! seconds.

use crate::bind::collate::collate_clause;
use crate::bind::literals::is_open;
use crate::eval::eval;
use crate::scalar::Scalar;
use datum::function::Volatility;
use datum::functions::datetime::reads_time_zone;
use datum::{Datum, DatumError, EvalContext, TypeId};

/// Folds an expression in place. What would fail is left for execution, which may never reach it.
pub fn fold(s: &mut Scalar) {
    s.transform(&mut fold_one);
}

fn fold_one(s: &mut Scalar) {
    if let Some((value, _)) = collate_clause(s) {
        *s = value.clone();
        return;
    }
    // The sort key of a varchar is one expression, however it is reached.
    if let Scalar::Call { function, args, .. } = s
        && std::ptr::eq(*function, &datum::collation::functions::SORT_KEY)
        && let Scalar::Relabel { arg, .. } = &args[0]
    {
        args[0] = (**arg).clone();
    }

    match s {
        Scalar::And(args) => {
            if args.iter().any(|a| matches!(a, Scalar::Const { value: Datum::Bool(false), .. })) {
                *s = Scalar::bool(false);
                return;
            }
            args.retain(|a| !a.is_true());
            if args.len() < 2 {
                *s = args.pop().unwrap_or(Scalar::bool(true));
            }
        }
        Scalar::Or(args) => {
            if args.iter().any(Scalar::is_true) {
                *s = Scalar::bool(true);
                return;
            }
            args.retain(|a| !matches!(a, Scalar::Const { value: Datum::Bool(false), .. }));
            if args.len() < 2 {
                *s = args.pop().unwrap_or(Scalar::bool(false));
            }
        }
        Scalar::Case { whens, otherwise, ty } => {
            whens.retain(|(condition, _)| condition.is_true() || condition.as_const().is_none());
            if let Some(at) = whens.iter().position(|(condition, _)| condition.is_true()) {
                **otherwise = whens.swap_remove(at).1;
                whens.truncate(at);
            }
            if whens.is_empty() {
                *s = std::mem::replace(&mut **otherwise, Scalar::bool(false)).relabeled(*ty);
            }
        }
        Scalar::Coalesce { args, ty } => {
            let nulls = args.iter().take_while(|arg| arg.as_const().is_some_and(Datum::is_null)).count();
            args.drain(..nulls.min(args.len().saturating_sub(1)));
            if args.len() == 1
                || args.first().is_some_and(|first| first.as_const().is_some() || is_open_datetime(first))
            {
                *s = args.swap_remove(0).relabeled(*ty);
            }
        }
        Scalar::IsNull { arg, negated } if is_open_datetime(arg) => *s = Scalar::bool(*negated),
        _ => {
            if let Some(Ok(value)) = constant_value(s) {
                *s = Scalar::Const { value, ty: s.ty() };
            }
        }
    }
}

/// Whether it is a literal of dates, times or intervals whose value depends on the session. That value is never NULL, and
/// `Plan::check_constants` reports an invalid literal even if it is folded away.
fn is_open_datetime(s: &Scalar) -> bool {
    match s {
        Scalar::Typmod { arg, .. } | Scalar::Relabel { arg, .. } => is_open_datetime(arg),
        _ => is_open(s) && matches!(s.ty().id.innermost().category(), 'D' | 'T'),
    }
}

/// Whether a node becomes a constant if its operands are.
pub fn is_foldable(s: &Scalar) -> bool {
    match s {
        _ if crate::bind::locale::reads_locale(s) => false,
        Scalar::Call { function, .. } => {
            function.volatility == Volatility::Immutable && !reads_time_zone(function)
        }
        Scalar::Operator { operator, .. } => operator.volatility == Volatility::Immutable,
        Scalar::Cast { cast, .. } | Scalar::CastArray { cast, .. } => {
            cast.volatility == Volatility::Immutable
        }
        Scalar::CastViaText { arg, ty } => is_plain(arg.ty().id) && is_plain(ty.id),
        Scalar::Typmod { .. }
        | Scalar::Relabel { .. }
        | Scalar::Not(_)
        | Scalar::IsNull { .. }
        | Scalar::IsBool { .. }
        | Scalar::Coalesce { .. }
        | Scalar::Array { .. }
        | Scalar::Case { .. } => true,
        _ => false,
    }
}

/// Evaluates an immutable operation on constants.
fn constant_value(s: &Scalar) -> Option<Result<Datum, DatumError>> {
    let is_constant = is_foldable(s) && !s.any_child(|child| child.as_const().is_none());
    is_constant.then(|| eval(s, &[], &[], &[], &EvalContext::default()))
}

/// The error of a constant part of a folded expression, unless a condition may keep that part from being evaluated.
pub fn failure(s: &Scalar) -> Option<DatumError> {
    if let Some(Err(error)) = constant_value(s) {
        // Other errors may only mean that the function needs a session.
        return is_about_value(&error).then_some(error);
    }

    let children = s.children();
    let reached = match s {
        Scalar::Case { .. } | Scalar::Coalesce { .. } => 1,
        // An operand without columns, such as a parameter, may decide for all rows.
        Scalar::And(args) | Scalar::Or(args) => {
            1 + args.iter().take_while(|a| a.any(&mut |s| matches!(s, Scalar::Column { .. }))).count()
        }
        _ => children.len(),
    };
    children.into_iter().take(reached).find_map(failure)
}

fn is_about_value(error: &DatumError) -> bool {
    use DatumError as E;
    matches!(
        error,
        E::DivisionByZero
            | E::NumericValueOutOfRange(_)
            | E::NumericFieldOverflow { .. }
            | E::InvalidTextRepresentation { .. }
            | E::StringDataRightTruncation(_)
            | E::StringDataLengthMismatch(_)
            | E::BitStringTooLong(_)
            | E::DatetimeFieldOverflow(_)
            | E::SubstringError(_)
            | E::InvalidSampleArgument(_)
            | E::NullSampleSeed
            | E::InvalidArgumentForLogarithm(_)
            | E::InvalidArgumentForPowerFunction(_)
            | E::InvalidRegularExpression(_)
            | E::Json(_)
    )
}

/// Whether text input and output depend on nothing but the value.
fn is_plain(ty: TypeId) -> bool {
    matches!(
        ty,
        TypeId::BOOL
            | TypeId::INT2
            | TypeId::INT4
            | TypeId::INT8
            | TypeId::NUMERIC
            | TypeId::TEXT
            | TypeId::VARCHAR
            | TypeId::UUID
    )
}
