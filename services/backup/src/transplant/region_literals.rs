//! Finds the literals of stored SQL that name regions.
//!
//! The binder needs a session's catalog, so types are inferred from the syntax tree. A literal is a region if it is cast to the type of
//! regions, or if it must have the same type as a region: as an operand of one comparison, or as a result of one CASE, for example.

use datum::TypeId;
use planner::parse::ast::{Expr, ExprKind};
use planner::parse::lexer::{Tok, Token};
use planner::parse::parse_expr;
use planner::parse::stored::visit_expressions;
use planner::{REGION_COLUMN, REGION_COLUMN_ELSEWHERE, REGION_TYPE, REGION_TYPE_ELSEWHERE};
use std::collections::BTreeSet;

pub struct RegionLiterals {
    pub region_type: u32,
    /// The names by which the texts refer to columns that hold regions.
    pub columns: BTreeSet<String>,
}

impl RegionLiterals {
    /// The positions of such literals in a text, whose tokens are given.
    pub fn find(&self, sql: &str, tokens: &[Token]) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        visit_expressions(sql, &mut |expr| {
            for group in [operands(expr), vec![expr]] {
                if group.iter().any(|member| self.is_region(member)) {
                    group.into_iter().for_each(|member| self.collect(member, &mut found));
                }
            }
        });

        // Casts are recognised in any text, also in the statements of a routine.
        for three in tokens.windows(3) {
            if let (Tok::Op(op), Tok::Ident { name, .. }) = (&three[1].tok, &three[2].tok)
                && op == "::"
                && self.is_region_type(name)
            {
                found.insert(three[0].at);
            }
        }
        found
    }

    /// The positions of the literals that an expression for a column of regions can return.
    pub fn results_of(&self, sql: &str) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        if let Ok(expr) = parse_expr(sql) {
            self.collect(&expr, &mut found);
        }
        found
    }

    fn is_region_type(&self, name: &str) -> bool {
        [REGION_TYPE, REGION_TYPE_ELSEWHERE].contains(&name)
            || TypeId::from_mark(name).is_some_and(|ty| ty.0 == self.region_type)
    }

    fn is_region(&self, expr: &Expr) -> bool {
        match &expr.kind {
            ExprKind::Column(parts) => parts.last().is_some_and(|name| {
                self.columns.contains(name)
                    || [REGION_COLUMN, REGION_COLUMN_ELSEWHERE].contains(&name.as_str())
            }),
            ExprKind::Call(call) => call.name.last().is_some_and(|name| name == "gateway_region"),
            ExprKind::Cast { ty, .. } if self.is_region_type(&ty.name) => true,
            _ => results(expr).into_iter().any(|result| self.is_region(result)),
        }
    }

    fn collect(&self, expr: &Expr, found: &mut BTreeSet<usize>) {
        match &expr.kind {
            ExprKind::String(_) => found.extend([expr.at]),
            // The labels of another enum type stay.
            ExprKind::Cast { ty, .. }
                if TypeId::from_mark(&ty.name).is_some_and(|ty| ty.is_enum() && ty.0 != self.region_type) => {
            }
            _ => results(expr).into_iter().for_each(|result| self.collect(result, found)),
        }
    }
}

/// The parts of an expression that it compares with each other.
fn operands(expr: &Expr) -> Vec<&Expr> {
    match &expr.kind {
        ExprKind::Binary { left, right, .. }
        | ExprKind::IsDistinct { left, right, .. }
        | ExprKind::NullIf(left, right)
        | ExprKind::Quantified { expr: left, array: right, .. } => vec![&**left, &**right],
        ExprKind::Between { expr, low, high, .. } => vec![&**expr, &**low, &**high],
        ExprKind::InList { expr, list, .. } => list.iter().chain([&**expr]).collect(),
        ExprKind::Case { operand: Some(operand), whens, .. } => {
            whens.iter().map(|(when, _)| when).chain([&**operand]).collect()
        }
        _ => Vec::new(),
    }
}

/// The parts of an expression whose values it passes on.
fn results(expr: &Expr) -> Vec<&Expr> {
    match &expr.kind {
        ExprKind::Cast { expr, .. }
        | ExprKind::Collate { expr, .. }
        | ExprKind::Subscript { expr, .. }
        | ExprKind::NullIf(expr, _) => vec![&**expr],
        ExprKind::Array(items) | ExprKind::Coalesce(items) | ExprKind::MinMax { args: items, .. } => {
            items.iter().collect()
        }
        ExprKind::Case { whens, otherwise, .. } => {
            whens.iter().map(|(_, then)| then).chain(otherwise.as_deref()).collect()
        }
        _ => Vec::new(),
    }
}
