//! Declares operators by the functions that implement them.

use datum::operators::op;
use datum::{Function, Operator};

/// The operator of the function with this OID, which has one or two arguments.
///
/// # Panics
/// At compile time, if there is no such function.
pub const fn operator_of(functions: &[Function], oid: u32, name: &'static str) -> Operator {
    let mut at = 0;
    while functions[at].oid != oid {
        at += 1;
    }

    let function = &functions[at];
    let left = if function.args.len() == 2 { Some(function.args[0]) } else { None };
    let right = function.args[function.args.len() - 1];
    let plain = op(oid, name, left, right, function.result, function.eval);
    Operator { strict: function.strict, volatility: function.volatility, ..plain }
}
