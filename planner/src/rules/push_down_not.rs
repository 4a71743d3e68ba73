//! Moves NOT down through AND and OR, and into the tests that have an opposite. Estimates, joins and indexes then see the plain forms.
//!
//! The result is true, false and NULL where the condition is, and evaluates the same operands in the same order.

use crate::budget::step;
use crate::scalar::Scalar;
use datum::Operator;

pub(super) fn push_down_not(condition: Scalar) -> Scalar {
    step();
    match condition {
        Scalar::Not(arg) => opposite(*arg),
        Scalar::And(args) => Scalar::And(args.into_iter().map(push_down_not).collect()),
        Scalar::Or(args) => Scalar::Or(args.into_iter().map(push_down_not).collect()),
        other => other,
    }
}

fn opposite(mut condition: Scalar) -> Scalar {
    step();
    match condition {
        Scalar::Not(arg) => push_down_not(*arg),
        Scalar::And(args) => Scalar::Or(args.into_iter().map(opposite).collect()),
        Scalar::Or(args) => Scalar::And(args.into_iter().map(opposite).collect()),
        _ => match turn(&mut condition) {
            Some(()) => condition,
            None => Scalar::Not(Box::new(condition)),
        },
    }
}

/// Makes a test its opposite. `None`: it has none, and stays as it is.
fn turn(test: &mut Scalar) -> Option<()> {
    match test {
        // A record may be neither NULL nor NOT NULL.
        Scalar::IsNull { arg, negated } if !arg.ty().id.is_row() => *negated = !*negated,
        Scalar::IsBool { negated, .. } | Scalar::IsDistinct { negated, .. } => *negated = !*negated,
        Scalar::Operator { operator, .. } => *operator = negator(operator)?,
        Scalar::InList { operator, all, .. } | Scalar::Quantified { operator, all, .. } => {
            (*operator, *all) = (negator(operator)?, !*all);
        }
        _ => return None,
    }
    Some(())
}

fn negator(operator: &Operator) -> Option<&'static Operator> {
    let name = match operator.name {
        "=" => "<>",
        "<>" => "=",
        "<" => ">=",
        "<=" => ">",
        ">" => "<=",
        ">=" => "<",
        "!~~" => "~~",
        "!~" => "~",
        _ => return None,
    };
    let has_same_operands = |other: &&Operator| (other.left, other.right) == (operator.left, operator.right);
    datum::operators::by_name(name).iter().copied().find(has_same_operands)
}
