//! The latest release among the built-ins that a stored expression or query names, by the `since` in their tables.
//!
//! The text has no types, so a name stands for all its overloads that take so many arguments. An overload for a new type does not count
//! beside older ones: its argument comes from a column, a cast or a call that is itself new.

use super::ast::{Call, ExprKind, OperatorName, TableExpr, TypeName};
use super::nodes::Node;
use super::vocabulary::type_called;
use datum::{Release, TypeId};
use std::ops::RangeInclusive;

/// One row of a table of functions or operators.
struct Overload {
    /// How many arguments a call may have.
    counts: RangeInclusive<usize>,
    since: Release,
    /// The latest release among the types of its arguments.
    types_since: Release,
}

impl Overload {
    fn new(args: &[TypeId], since: Release) -> Overload {
        let types_since = latest(args.iter().map(|ty| ty.since()));
        Overload { counts: args.len()..=args.len(), since, types_since }
    }

    fn with_optional(self, optional: u8) -> Overload {
        Overload { counts: self.counts.start() - usize::from(optional)..=*self.counts.end(), ..self }
    }

    fn with_repeated_last(self) -> Overload {
        Overload { counts: *self.counts.start()..=usize::MAX, ..self }
    }
}

fn latest(releases: impl IntoIterator<Item = Release>) -> Release {
    releases.into_iter().max().unwrap_or(Release::Earlier)
}

/// Of one node, without what it contains.
pub(super) fn of_node(node: Node<'_>) -> Release {
    match node {
        Node::Expr(expr) => match &expr.kind {
            ExprKind::Cast { ty, .. } => of_type(ty),
            ExprKind::Call(call) => of_call(call),
            ExprKind::Unary { op, .. } => of_operator(op, 1),
            ExprKind::Binary { op, .. }
            | ExprKind::Quantified { op, .. }
            | ExprKind::QuantifiedQuery { op, .. } => of_operator(op, 2),
            _ => Release::Earlier,
        },
        Node::Query(query) => {
            latest(query.order_by.iter().filter_map(|item| item.using.as_ref()).map(|op| of_operator(op, 2)))
        }
        Node::Table(TableExpr::Function { calls, .. }) => {
            latest(calls.iter().flat_map(|call| &call.column_types).map(|(_, ty)| of_type(ty)))
        }
        Node::Table(_) => Release::Earlier,
    }
}

fn of_type(name: &TypeName) -> Release {
    if name.schema.as_deref() == Some("information_schema") {
        return Release::V0_10;
    }
    super::types::resolve_type(name).map_or(Release::Earlier, |ty| ty.id.since())
}

fn of_operator(name: &OperatorName, operands: usize) -> Release {
    // Those of extensions wait with their extensions.
    let own = datum::operators::by_name(&name.name)
        .iter()
        .filter(|own| datum::extensions::of_operator(own.oid).is_none());
    let overloads = own.map(|operator| {
        let args: Vec<TypeId> = operator.left.into_iter().chain([operator.right]).collect();
        Overload::new(&args, operator.since)
    });
    of_overloads(overloads, operands)
}

fn of_call(call: &Call) -> Release {
    if call.json.as_ref().is_some_and(|json| !json.is_plain_call) {
        return Release::V0_10;
    }
    let Some(name) = call.name.last() else { return Release::Earlier };
    let scalars = datum::functions::by_name(name).iter().map(|function| {
        let overload = Overload::new(function.args, function.since).with_optional(function.optional);
        if function.variadic { overload.with_repeated_last() } else { overload }
    });
    let aggregates = datum::aggregates::by_name(name).iter().map(|f| Overload::new(f.args, f.since));
    let windows = datum::window::by_name(name).map(|f| Overload::new(f.args, f.since));
    let sets = datum::table_functions::by_name(name).iter();
    let sets = sets.map(|function| {
        let overload = Overload::new(function.args, function.since).with_optional(function.optional);
        if function.is_variadic() { overload.with_repeated_last() } else { overload }
    });

    let count = call.args.len() + call.within_group.len();
    let of_function = of_overloads(scalars.chain(aggregates).chain(windows).chain(sets), count);
    of_function.max(type_called(call).map_or(Release::Earlier, TypeId::since))
}

/// The release that a call with `count` arguments may need.
fn of_overloads(overloads: impl Iterator<Item = Overload>, count: usize) -> Release {
    let fitting: Vec<Overload> = overloads.filter(|overload| overload.counts.contains(&count)).collect();
    let first = fitting.iter().map(|overload| overload.since).min();
    let for_older_types = fitting.iter().filter(|overload| overload.types_since < overload.since);
    latest(for_older_types.map(|overload| overload.since).chain(first))
}

#[cfg(test)]
mod tests {
    use super::*;
    use Release::{Earlier, V0_9};

    fn old(count: usize) -> Overload {
        Overload::new(&vec![TypeId::TEXT; count], Earlier)
    }

    fn new(count: usize) -> Overload {
        Overload { since: V0_9, ..old(count) }
    }

    fn for_new_type(count: usize) -> Overload {
        Overload { types_since: V0_9, ..new(count) }
    }

    fn needs<const N: usize>(overloads: [Overload; N], count: usize) -> Release {
        of_overloads(overloads.into_iter(), count)
    }

    #[test]
    fn a_new_name_or_number_of_arguments_needs_the_new_release() {
        assert_eq!(needs([new(1)], 1), V0_9);
        assert_eq!(needs([for_new_type(1)], 1), V0_9);
        assert_eq!(needs([old(1), new(2)], 2), V0_9);
        assert_eq!(needs([old(1), new(2)], 1), Earlier);
        assert_eq!(needs([old(1), new(3).with_optional(1)], 2), V0_9);
        assert_eq!(needs([old(1), new(2).with_repeated_last()], 5), V0_9);
        assert_eq!(needs([], 1), Earlier);
    }

    #[test]
    fn beside_an_old_overload_only_one_for_old_types_counts() {
        assert_eq!(needs([old(1), for_new_type(1)], 1), Earlier);
        assert_eq!(needs([old(1), new(1)], 1), V0_9);
    }

    #[test]
    fn what_earlier_releases_stored_passes() {
        let sql = "select -a::int, concat(a, b, c), count(*), ntile(2) over () from generate_series(1, 2) order by 1 using <";
        let query = crate::parse::view::parse_query(sql).unwrap();
        assert!(!Node::Query(&query).any(|node| of_node(node) > Earlier));
    }
}
