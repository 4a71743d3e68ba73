//! Puts the expression that is a function's body in the place of its call, where indexes, estimates and the cells see it.

use super::sql::substitute;
use crate::bind::index::goes_by_changing_text;
use crate::eval::calls::has_calls;
use crate::rules::{calls_volatile, is_immutable, is_too_large_to_copy, is_volatile};
use crate::scalar::Scalar;
use catalog::RoutineDescriptor;
use datum::function::Volatility;

/// Bodies that call one another twice would double at each level.
const BODY_NODES_MAX: usize = 1_000;

fn count(scalar: &Scalar, test: impl Fn(&Scalar) -> bool) -> usize {
    let mut found = 0;
    scalar.any(&mut |part| {
        found += usize::from(test(part));
        false
    });
    found
}

/// Whether a body means the same without its routine. One that varies more than the routine declares must keep that declaration.
pub fn is_simple(routine: &RoutineDescriptor, body: &Scalar) -> bool {
    let keeps_word = match routine.volatility() {
        Volatility::Immutable => is_immutable(body) && !body.any(&mut |part| goes_by_changing_text(part)),
        Volatility::Stable => !calls_volatile(body),
        Volatility::Volatile => true,
    };
    // Rows that are spelled out compare field by field, and other rows as values.
    let spells_row = matches!(body, Scalar::Row(_) | Scalar::WholeRow { .. });
    let has_frame = routine.is_security_definer || !routine.settings.is_empty();
    keeps_word && !spells_row && !has_frame && !has_calls(body) && count(body, |_| true) <= BODY_NODES_MAX
}

/// The body with the arguments in it. `None`: an argument would be evaluated too often, or would lose its effects.
pub fn inlined(routine: &RoutineDescriptor, body: &Scalar, args: &[Scalar]) -> Option<Scalar> {
    let mut value = if routine.is_strict { strictly(body, args) } else { body.clone() };
    let has_operand = count(&value, |part| matches!(part, Scalar::Let { .. })) > 0;

    for (at, arg) in args.iter().enumerate() {
        let uses = count(&value, |part| is_parameter(part, at));
        let is_costly = || is_volatile(arg) || arg.any(&mut |part| matches!(part, Scalar::Pure { .. }));
        let is_captured = has_operand && arg.any(&mut |part| matches!(part, Scalar::Operand { .. }));
        let may_be_skipped = calls_volatile(arg) && !is_always_evaluated(&value, at);
        if is_captured || may_be_skipped || uses > 1 && (is_costly() || is_too_large_to_copy(arg, uses)) {
            return None;
        }
    }
    substitute(&mut value, args);
    Some(value)
}

fn is_parameter(scalar: &Scalar, at: usize) -> bool {
    matches!(scalar, Scalar::Param { index, .. } if *index == at)
}

/// The body under a test for NULL of each argument that it does not pass on by itself.
fn strictly(body: &Scalar, args: &[Scalar]) -> Scalar {
    let unsure = args.iter().enumerate().filter(|(at, _)| !passes_null(body, *at));
    let test =
        |(index, arg): (usize, &Scalar)| Scalar::is_absent(Scalar::Param { index, ty: arg.ty() }, true);
    let Some(has_all) = Scalar::conjunction(unsure.map(test).collect()) else { return body.clone() };

    let ty = body.ty();
    Scalar::Case { whens: vec![(has_all, body.clone())], otherwise: Box::new(Scalar::null(ty)), ty }
}

/// Whether a NULL for a parameter makes the value NULL, with no other part that could make something of it or fail.
fn passes_null(scalar: &Scalar, at: usize) -> bool {
    let is_strict = match scalar {
        Scalar::Param { index, .. } => return *index == at,
        Scalar::Call { function, spread, .. } => function.strict && !spread,
        Scalar::Operator { operator, .. } => operator.strict,
        Scalar::Pure { routine, .. } => routine.is_strict,
        Scalar::Not(_) | Scalar::Field { .. } => true,
        other => is_cast(other),
    };
    is_strict && scalar.children().into_iter().any(|child| passes_null(child, at))
}

fn is_always_evaluated(scalar: &Scalar, at: usize) -> bool {
    use Scalar as S;
    let evaluates_all =
        is_cast(scalar) || matches!(scalar, S::Call { .. } | S::Operator { .. } | S::Pure { .. });
    is_parameter(scalar, at)
        || evaluates_all && scalar.children().into_iter().any(|child| is_always_evaluated(child, at))
}

fn is_cast(scalar: &Scalar) -> bool {
    use Scalar as S;
    matches!(
        scalar,
        S::Cast { .. } | S::Relabel { .. } | S::CastViaText { .. } | S::CastArray { .. } | S::Typmod { .. }
    )
}
