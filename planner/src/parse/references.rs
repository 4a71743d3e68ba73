//! Finds where a query names the queries of a WITH around it. That orders WITH RECURSIVE, and tells where a recursion is misplaced.

use super::ast::{
    Assignment, Distinct, Expr, ExprKind, GroupItem, JoinConstraint, JoinType, Query, Select, SelectItem,
    SetExpr, SetOperator, TableExpr, With, Write,
};
use super::merge::MergeAction;

/// A name in FROM that has no schema, and that no WITH within the walked query declares.
pub struct Reference {
    pub name: String,
    /// What lies around it, if a recursion must not.
    pub within: Option<&'static str>,
    pub at: usize,
}

const SUBQUERY: Option<&str> = Some("a subquery");

/// Those of a query, in the order of its text.
pub fn of_query(query: &Query) -> Vec<Reference> {
    let mut walk = Walk::default();
    walk.query(query, None);
    walk.found
}

/// Those in the WITH of a recursive query and in its two terms. Only the second may name the query.
pub fn of_recursion(with: Option<&With>, initial: &SetExpr, step: &SetExpr) -> Vec<Reference> {
    let mut walk = Walk::default();
    walk.with(with, SUBQUERY);
    walk.body(initial, Some("its non-recursive term"));
    walk.body(step, None);
    walk.found
}

/// Whether a query of WITH RECURSIVE reads one that is declared after it.
pub fn reads_ahead(with: &With) -> bool {
    let is_later = |at: usize, name: &str| with.ctes[at + 1..].iter().any(|later| later.name == name);
    with.recursive
        && with
            .ctes
            .iter()
            .enumerate()
            .any(|(at, cte)| of_query(&cte.query).iter().any(|r| is_later(at, &r.name)))
}

type Within = Option<&'static str>;

#[derive(Default)]
struct Walk {
    /// The names that inner WITH clauses hide at the moment.
    hidden: Vec<String>,
    found: Vec<Reference>,
}

impl Walk {
    fn query(&mut self, query: &Query, within: Within) {
        let hidden = self.hidden.len();
        self.with(query.with.as_ref(), within);
        self.body(&query.body, within);
        self.exprs(query.order_by.iter().map(|item| &item.expr).chain(&query.limit).chain(&query.offset));
        self.hidden.truncate(hidden);
    }

    /// Leaves its names hidden.
    fn with(&mut self, with: Option<&With>, within: Within) {
        let Some(with) = with else { return };
        if with.recursive {
            self.hidden.extend(with.ctes.iter().map(|cte| cte.name.clone()));
        }
        for cte in &with.ctes {
            self.query(&cte.query, within);
            self.hidden.push(cte.name.clone());
        }
    }

    fn body(&mut self, body: &SetExpr, within: Within) {
        match body {
            SetExpr::Select(select) => self.select(select, within),
            SetExpr::Values(rows) => self.exprs(rows.iter().flatten()),
            SetExpr::Query(query) => self.query(query, within),
            SetExpr::SetOp { op, all, left, right, .. } => {
                let (of_left, of_right) = match (op, all) {
                    (SetOperator::Intersect, true) => (Some("INTERSECT"), Some("INTERSECT")),
                    (SetOperator::Except, true) => (Some("EXCEPT"), Some("EXCEPT")),
                    (SetOperator::Except, false) => (within, Some("EXCEPT")),
                    _ => (within, within),
                };
                self.body(left, of_left);
                self.body(right, of_right);
            }
            SetExpr::Write(write) => self.write(write),
        }
    }

    fn select(&mut self, select: &Select, within: Within) {
        if let Some(Distinct::On(keys)) = &select.distinct {
            self.exprs(keys);
        }
        self.items(&select.items);
        select.from.iter().for_each(|table| self.table(table, within));
        self.exprs(select.filter.iter().chain(&select.having));
        select.group_by.iter().for_each(|item| self.group(item));
        for (_, window) in &select.windows {
            self.exprs(window.order_by.iter().map(|item| &item.expr).chain(&window.partition_by));
        }
    }

    fn group(&mut self, item: &GroupItem) {
        match item {
            GroupItem::Expr(key) => self.exprs([key]),
            GroupItem::Empty => {}
            GroupItem::Rollup(lists) | GroupItem::Cube(lists) => self.exprs(lists.iter().flatten()),
            GroupItem::Sets(items) => items.iter().for_each(|item| self.group(item)),
            GroupItem::List(keys) => self.exprs(keys),
        }
    }

    fn write(&mut self, write: &Write) {
        let hidden = self.hidden.len();
        match write {
            Write::Insert(insert) => {
                self.with(insert.with.as_ref(), None);
                insert.source.iter().for_each(|source| self.query(source, None));
                if let Some((list, filter)) = insert.on_conflict.as_ref().and_then(|c| c.update.as_ref()) {
                    self.assignments(list);
                    self.exprs(filter);
                }
                self.items(&insert.returning);
            }
            Write::Update(update) => {
                self.with(update.with.as_ref(), None);
                self.assignments(&update.assignments);
                update.from.iter().for_each(|table| self.table(table, None));
                self.exprs(&update.filter);
                self.items(&update.returning);
            }
            Write::Delete(delete) => {
                self.with(delete.with.as_ref(), None);
                delete.using.iter().for_each(|table| self.table(table, None));
                self.exprs(&delete.filter);
                self.items(&delete.returning);
            }
            Write::Merge(merge) => {
                self.with(merge.with.as_ref(), None);
                self.table(&merge.source, None);
                self.exprs([&merge.on]);
                for clause in &merge.clauses {
                    self.exprs(&clause.condition);
                    match &clause.action {
                        MergeAction::Insert(insert) => {
                            insert.source.iter().for_each(|row| self.query(row, None))
                        }
                        MergeAction::Update(list) => self.assignments(list),
                        MergeAction::Delete | MergeAction::Nothing => {}
                    }
                }
                self.items(&merge.returning);
            }
        }
        self.hidden.truncate(hidden);
    }

    fn table(&mut self, table: &TableExpr, within: Within) {
        match table {
            TableExpr::Table { name, at, .. } => {
                if name.schema.is_none() && !self.hidden.contains(&name.name) {
                    self.found.push(Reference { name: name.name.clone(), within, at: *at });
                }
            }
            TableExpr::Sampled { table, sample } => {
                self.table(table, within);
                self.exprs(sample.arguments.iter().chain(&sample.seed));
            }
            TableExpr::Function { calls, .. } => self.exprs(calls.iter().map(|call| &call.expr)),
            TableExpr::Subquery { query, .. } => self.query(query, within),
            TableExpr::Join { left, right, kind, constraint, .. } => {
                let padded = within.or(Some("an outer join"));
                self.table(
                    left,
                    if matches!(kind, JoinType::Right | JoinType::Full) { padded } else { within },
                );
                self.table(
                    right,
                    if matches!(kind, JoinType::Left | JoinType::Full) { padded } else { within },
                );
                if let JoinConstraint::On(condition) = constraint {
                    self.exprs([condition]);
                }
            }
        }
    }

    fn items(&mut self, items: &[SelectItem]) {
        self.exprs(items.iter().map(|item| &item.expr));
    }

    fn assignments(&mut self, list: &[Assignment]) {
        self.exprs(
            list.iter().flat_map(|assignment| assignment.parts.iter().flatten().chain([&assignment.value])),
        );
    }

    fn exprs<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>) {
        exprs.into_iter().for_each(|expr| self.expr(expr));
    }

    fn expr(&mut self, expr: &Expr) {
        expr.walk(&mut |part| {
            if let ExprKind::Exists(query)
            | ExprKind::ScalarQuery(query)
            | ExprKind::ArrayQuery(query)
            | ExprKind::QuantifiedQuery { query, .. } = &part.kind
            {
                self.query(query, SUBQUERY);
            }
        });
    }
}
