//! The built-in names that an earlier release knows. Whatever this binary has beyond them is new, without a line of code that says so.
//!
//! A release lists them as words: `lower` for a function with all its overloads, `substr/3` for those with three arguments, `::int4`
//! for a type, and an operator as it is written.

use super::ast::{Call, ExprKind, OperatorName, TableExpr, TypeName};
use super::nodes::Node;
use datum::TypeId;

/// The words of one release, between white space.
pub(super) struct Vocabulary(pub &'static str);

impl Vocabulary {
    /// Whether one node, without what it contains, names a function, type or operator that the release lacks.
    pub fn lacks_name_in(&self, node: Node<'_>) -> bool {
        let lacks_type =
            |name: &TypeName| super::types::resolve_type(name).is_ok_and(|ty| self.lacks_type(ty.id));
        match node {
            Node::Expr(expr) => match &expr.kind {
                ExprKind::Cast { ty, .. } => lacks_type(ty),
                ExprKind::Call(call) => {
                    self.lacks_function(call) || type_called(call).is_some_and(|ty| self.lacks_type(ty))
                }
                ExprKind::Unary { op, .. }
                | ExprKind::Binary { op, .. }
                | ExprKind::Quantified { op, .. }
                | ExprKind::QuantifiedQuery { op, .. } => self.lacks_operator(op),
                _ => false,
            },
            Node::Query(query) => {
                query.order_by.iter().filter_map(|item| item.using.as_ref()).any(|op| self.lacks_operator(op))
            }
            Node::Table(TableExpr::Function { calls, .. }) => {
                calls.iter().flat_map(|call| &call.column_types).any(|(_, ty)| lacks_type(ty))
            }
            Node::Table(_) => false,
        }
    }

    /// Whether the call names a built-in function that the release lacks, or lacks with this number of arguments.
    pub fn lacks_function(&self, call: &Call) -> bool {
        let Some(name) = call.name.last() else { return false };
        let counts = argument_counts(name);
        if counts.is_empty() || self.has(name) {
            return false;
        }

        // Optional and variadic arguments let a call have a count that no overload declares.
        let has_overload = |count: &usize| self.has(&format!("{name}/{count}"));
        let written = call.args.len() + call.within_group.len();
        if counts.contains(&written) { !has_overload(&written) } else { !counts.iter().any(has_overload) }
    }

    pub fn lacks_type(&self, ty: TypeId) -> bool {
        datum::types::TYPES.iter().any(|info| info.id == ty && !self.has(&format!("::{}", info.name)))
    }

    pub fn lacks_operator(&self, operator: &OperatorName) -> bool {
        !datum::operators::by_name(&operator.name).is_empty() && !self.has(&operator.name)
    }

    fn has(&self, word: &str) -> bool {
        self.0.split_ascii_whitespace().any(|known| known == word)
    }
}

/// Whether the node calls a function with one of these names.
pub(super) fn calls_one_of(names: &[&str], node: Node<'_>) -> bool {
    let Node::Expr(expr) = node else { return false };
    matches!(&expr.kind, ExprKind::Call(call) if call.name.last().is_some_and(|name| names.contains(&name.as_str())))
}

/// The built-in type to which a call such as `int4(a)` casts.
pub(super) fn type_called(call: &Call) -> Option<TypeId> {
    let name = call.name.last()?;
    datum::types::TYPES.iter().find(|info| info.name == name.as_str()).map(|info| info.id)
}

/// Of each overload in this binary, of whatever kind.
fn argument_counts(name: &str) -> Vec<usize> {
    let scalars = datum::functions::by_name(name).iter().map(|function| function.args.len());
    let aggregates = datum::aggregates::by_name(name).iter().map(|function| function.args.len());
    let windows = datum::window::by_name(name).map(|function| function.args.len());
    let sets = datum::table_functions::by_name(name).iter().map(|function| function.args.len());
    scalars.chain(aggregates).chain(windows).chain(sets).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse::ast::ExprKind;

    const SMALL: Vocabulary = Vocabulary("lower substr/2 concat/1 count/0 ::int4 +");

    fn lacks(sql: &str) -> bool {
        let ExprKind::Call(call) = crate::parse::parse_expr(sql).unwrap().kind else { panic!("{sql}") };
        SMALL.lacks_function(&call)
    }

    #[test]
    fn a_function_is_known_by_its_name_and_the_number_of_its_arguments() {
        for sql in ["lower(a)", "substr(a, 1)", "concat(a, b, c)", "count(*)", "not_built_in(a)"] {
            assert!(!lacks(sql), "{sql}");
        }
        for sql in ["upper(a)", "substr(a, 1, 2)", "sum(a)", "ntile(2) over ()", "generate_series(1, 2)"] {
            assert!(lacks(sql), "{sql}");
        }
    }

    #[test]
    fn types_and_operators_are_known_by_name() {
        assert!(!SMALL.lacks_type(TypeId::INT4) && SMALL.lacks_type(TypeId::TEXT));
        assert!(!SMALL.lacks_operator(&OperatorName::plain("+")));
        assert!(SMALL.lacks_operator(&OperatorName::plain("-")));
    }
}
