//! The functions behind operators, such as `int4pl` and `booleq`: each is its operator under another name.

use crate::function::{Function, Operator};
use crate::{TypeId as T, operators};
use std::collections::HashSet;
use std::sync::OnceLock;

/// Those whose OID none of `others` has.
pub(super) fn all(others: impl Iterator<Item = &'static Function>) -> &'static [Function] {
    static ALL: OnceLock<Vec<Function>> = OnceLock::new();
    ALL.get_or_init(|| {
        let mut oids: HashSet<u32> = others.map(|function| function.oid).collect();
        include_str!("of_operators.txt")
            .lines()
            .filter_map(parse)
            .filter(|function| oids.insert(function.oid))
            .collect()
    })
}

fn parse(line: &'static str) -> Option<Function> {
    let mut words = line.split(' ');
    let operator =
        operators::by_oid(words.next()?.parse().ok()?).filter(|operator| stands_alone(operator))?;
    let args: Vec<T> = operator.left.into_iter().chain([operator.right]).collect();
    Some(Function {
        oid: words.next()?.parse().ok()?,
        name: words.next()?,
        args: args.leak(),
        variadic: false,
        optional: 0,
        result: operator.result,
        strict: operator.strict,
        volatility: operator.volatility,
        eval: operator.eval,
        since: operator.since,
    })
}

/// The binder adds to the operators of enums, rows and polymorphic types, and gives comparisons of strings their collation.
fn stands_alone(operator: &Operator) -> bool {
    let mut operands = operator.left.into_iter().chain([operator.right]);
    operands.all(|ty| {
        ty.category() != 'P' && (ty.category() != 'S' || matches!(operator.name, "=" | "<>" | "||"))
    })
}
