//! The functions behind operators, such as `int4pl` and `booleq`: each is its operator under another name.

use crate::function::{Function, Operator};
use crate::{Release, TypeId as T, operators};
use std::collections::HashSet;
use std::sync::OnceLock;

const LINES: &str = include_str!("of_operators.txt");

/// Those whose OID none of `others` has.
pub(super) fn all(others: impl Iterator<Item = &'static Function>) -> &'static [Function] {
    static ALL: OnceLock<Vec<Function>> = OnceLock::new();
    ALL.get_or_init(|| {
        let mut oids: HashSet<u32> = others.map(|function| function.oid).collect();
        LINES.lines().filter_map(parse).filter(|function| oids.insert(function.oid)).collect()
    })
}

fn parse(line: &'static str) -> Option<Function> {
    let mut words = line.split(' ');
    let operator =
        operators::by_oid(words.next()?.parse().ok()?).filter(|operator| !is_polymorphic(operator))?;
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
        since: if obeys_collation(operator) { operator.since.max(Release::V0_10) } else { operator.since },
    })
}

/// The binder completes the operators of enums, rows and polymorphic types, so their functions cannot be called.
fn is_polymorphic(operator: &Operator) -> bool {
    operator.left.into_iter().chain([operator.right]).any(|ty| ty.category() == 'P')
}

fn obeys_collation(operator: &Operator) -> bool {
    operator.left.into_iter().chain([operator.right]).any(|ty| ty.category() == 'S')
        && !matches!(operator.name, "=" | "<>" | "||")
}

/// The string operator that a function such as `text_lt` implements. The binder applies the operator instead of calling the function,
/// because only operators are given their operands' collation.
pub fn string_operator(function: &Function) -> Option<&'static Operator> {
    if function.since < Release::V0_10 {
        return None;
    }
    let line = LINES.lines().find(|line| line.rsplit(' ').next() == Some(function.name))?;
    operators::by_oid(line.split(' ').next()?.parse().ok()?).filter(|operator| obeys_collation(operator))
}
