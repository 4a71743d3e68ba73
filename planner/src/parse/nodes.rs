//! A walk over all of a query or an expression as written. Unlike `Expr::walk`, it enters subqueries.

use super::ast::{
    Bound, Distinct, Expr, ExprKind, GroupItem, JoinConstraint, Over, Query, Select, SetExpr, TableExpr,
    WindowSpec,
};

/// What the walk meets.
#[derive(Clone, Copy)]
pub(super) enum Node<'a> {
    Expr(&'a Expr),
    Query(&'a Query),
    /// An item of FROM.
    Table(&'a TableExpr),
}

type Visit<'v> = dyn FnMut(Node<'_>) + 'v;

impl Node<'_> {
    /// Whether the node or anything in it passes the test. Writes in WITH are not entered: no stored query has one.
    pub fn any(self, test: impl Fn(Node<'_>) -> bool) -> bool {
        let mut is_found = false;
        let visit: &mut Visit<'_> = &mut |node| is_found |= test(node);
        match self {
            Node::Expr(expr) => in_expr(expr, visit),
            Node::Query(query) => in_query(query, visit),
            Node::Table(table) => in_table(table, visit),
        }
        is_found
    }
}

fn in_exprs<'a>(exprs: impl IntoIterator<Item = &'a Expr>, visit: &mut Visit<'_>) {
    exprs.into_iter().for_each(|expr| in_expr(expr, visit));
}

fn in_expr(expr: &Expr, visit: &mut Visit<'_>) {
    expr.walk(&mut |part| {
        visit(Node::Expr(part));
        match &part.kind {
            ExprKind::Exists(query)
            | ExprKind::ScalarQuery(query)
            | ExprKind::ArrayQuery(query)
            | ExprKind::QuantifiedQuery { query, .. } => in_query(query, visit),
            ExprKind::Call(call) => {
                if let Some(Over::Spec(window)) = &call.over {
                    in_frame(window, visit);
                }
            }
            _ => {}
        }
    });
}

fn in_frame(window: &WindowSpec, visit: &mut Visit<'_>) {
    for bound in window.frame.iter().flat_map(|frame| [&frame.start, &frame.end]) {
        if let Bound::Preceding(offset) | Bound::Following(offset) = bound {
            in_expr(offset, visit);
        }
    }
}

fn in_query(query: &Query, visit: &mut Visit<'_>) {
    visit(Node::Query(query));
    query.with.iter().flat_map(|with| &with.ctes).for_each(|cte| in_query(&cte.query, visit));
    in_body(&query.body, visit);
    in_exprs(query.order_by.iter().map(|item| &item.expr).chain(&query.limit).chain(&query.offset), visit);
}

fn in_body(body: &SetExpr, visit: &mut Visit<'_>) {
    match body {
        SetExpr::Select(select) => in_select(select, visit),
        SetExpr::Values(rows) => in_exprs(rows.iter().flatten(), visit),
        SetExpr::Query(query) => in_query(query, visit),
        SetExpr::SetOp { left, right, .. } => {
            in_body(left, visit);
            in_body(right, visit);
        }
        SetExpr::Write(_) => {}
    }
}

fn in_select(select: &Select, visit: &mut Visit<'_>) {
    if let Some(Distinct::On(keys)) = &select.distinct {
        in_exprs(keys, visit);
    }
    in_exprs(select.items.iter().map(|item| &item.expr).chain(&select.filter).chain(&select.having), visit);
    select.from.iter().for_each(|table| in_table(table, visit));
    select.group_by.iter().for_each(|item| in_group(item, visit));
    for (_, window) in &select.windows {
        in_exprs(window.order_by.iter().map(|item| &item.expr).chain(&window.partition_by), visit);
        in_frame(window, visit);
    }
}

fn in_group(item: &GroupItem, visit: &mut Visit<'_>) {
    match item {
        GroupItem::Expr(key) => in_expr(key, visit),
        GroupItem::Empty => {}
        GroupItem::Rollup(lists) | GroupItem::Cube(lists) => in_exprs(lists.iter().flatten(), visit),
        GroupItem::Sets(items) => items.iter().for_each(|item| in_group(item, visit)),
        GroupItem::List(keys) => in_exprs(keys, visit),
    }
}

fn in_table(table: &TableExpr, visit: &mut Visit<'_>) {
    visit(Node::Table(table));
    match table {
        TableExpr::Table { .. } => {}
        TableExpr::Sampled { table, sample } => {
            in_table(table, visit);
            in_exprs(sample.arguments.iter().chain(&sample.seed), visit);
        }
        TableExpr::Function { calls, .. } => in_exprs(calls.iter().map(|call| &call.expr), visit),
        TableExpr::Subquery { query, .. } => in_query(query, visit),
        TableExpr::Join { left, right, constraint, .. } => {
            in_table(left, visit);
            in_table(right, visit);
            if let JoinConstraint::On(condition) = constraint {
                in_expr(condition, visit);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_walk_reaches_every_clause() {
        let is_sought =
            |node: Node<'_>| matches!(node, Node::Expr(e) if e.kind == ExprKind::Number("7".into()));
        let finds = |sql: &str| Node::Query(&crate::parse::view::parse_query(sql).unwrap()).any(is_sought);
        for sql in [
            "with w as (values (7)) select 1",
            "select 1 union (select 2 limit 7)",
            "select distinct on (a + 7) a from t",
            "select from t where a in (select 7)",
            "select from t join (select 7) s on true",
            "select from t join u on exists (select 7)",
            "select from t tablesample system (7)",
            "select from generate_series(1, 7)",
            "select from t group by grouping sets (rollup (a + 7))",
            "select sum(a) over (rows 7 preceding) from t",
            "select from t window w as (partition by a + 7)",
        ] {
            assert!(finds(sql), "{sql}");
        }
        assert!(!finds("select 1 from t where a in (select 2)"));
    }
}
