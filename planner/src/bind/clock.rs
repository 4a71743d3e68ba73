//! Finds the expressions whose values change with time.

use crate::pure::{OF_CHANCE, Reads};
use crate::scalar::Scalar;
use datum::Datum;
use datum::datetime::has_clock_word;

/// Whether this node itself reads the time at which the transaction or the statement began.
pub(super) fn reads_start_time(scalar: &Scalar) -> bool {
    match scalar {
        // With one argument it counts from today.
        Scalar::Call { function, .. } if function.name == "age" => function.args.len() == 1,
        Scalar::Call { function, .. } => {
            matches!(function.name, "now" | "statement_timestamp" | "transaction_timestamp")
        }
        // A date, a time or a range is made of a constant such as `'today'`.
        Scalar::Cast { arg, ty, .. } | Scalar::CastViaText { arg, ty } => {
            matches!(ty.id.innermost().category(), 'D' | 'R')
                && matches!(arg.ty().id.category(), 'S' | 'X')
                && arg.any(&mut |part| part.as_const().and_then(Datum::as_str).is_some_and(has_clock_word))
        }
        _ => false,
    }
}

/// Whether an expression can give another value later, with the same rows and the same session.
pub(super) fn changes_with_time(scalar: &Scalar) -> bool {
    scalar.any(&mut |part| match part {
        Scalar::Call { function, .. } if OF_CHANCE.contains(&function.name) => true,
        Scalar::Pure { routine, .. } => routine.reads >= Reads::StartTime,
        _ => reads_start_time(part),
    })
}
