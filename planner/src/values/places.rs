//! The constants of a statement as written, in the places where a parameter would mean the same.
//!
//! Left out are the clauses in which a number names a column, and those whose expressions the binder compares with one another:
//! GROUP BY, HAVING, ORDER BY, DISTINCT, windows, the select list beside any of these, and the target of ON CONFLICT.

use crate::parse::ast::{
    Assignment, Delete, Expr, ExprKind, Insert, JoinConstraint, Query, SelectItem, SetExpr, StatementKind,
    TableExpr, Update, With, Write,
};
use crate::parse::merge::{Merge, MergeAction};

/// Calls its function for each such number and string.
pub struct Places<'v>(pub &'v mut dyn FnMut(&mut Expr));

impl Places<'_> {
    pub fn statement(&mut self, kind: &mut StatementKind) {
        match kind {
            StatementKind::Query(query) => self.query(query),
            StatementKind::Insert(insert) => self.insert(insert),
            StatementKind::Update(update) => self.update(update),
            StatementKind::Delete(delete) => self.delete(delete),
            StatementKind::Merge(merge) => self.merge(merge),
            _ => {}
        }
    }

    fn insert(&mut self, insert: &mut Insert) {
        self.with(&mut insert.with);
        insert.source.iter_mut().for_each(|source| self.query(source));
        if let Some((assignments, filter)) = insert.on_conflict.as_mut().and_then(|c| c.update.as_mut()) {
            self.assignments(assignments);
            self.all(filter);
        }
        self.items(&mut insert.returning);
    }

    fn update(&mut self, update: &mut Update) {
        self.with(&mut update.with);
        self.assignments(&mut update.assignments);
        update.from.iter_mut().for_each(|table| self.table(table));
        self.all(&mut update.filter);
        self.items(&mut update.returning);
    }

    fn delete(&mut self, delete: &mut Delete) {
        self.with(&mut delete.with);
        delete.using.iter_mut().for_each(|table| self.table(table));
        self.all(&mut delete.filter);
        self.items(&mut delete.returning);
    }

    fn merge(&mut self, merge: &mut Merge) {
        self.with(&mut merge.with);
        self.table(&mut merge.source);
        self.expr(&mut merge.on);
        for clause in &mut merge.clauses {
            self.all(&mut clause.condition);
            match &mut clause.action {
                MergeAction::Insert(insert) => self.insert(insert),
                MergeAction::Update(assignments) => self.assignments(assignments),
                MergeAction::Delete | MergeAction::Nothing => {}
            }
        }
        self.items(&mut merge.returning);
    }

    fn with(&mut self, with: &mut Option<With>) {
        with.iter_mut().flat_map(|with| &mut with.ctes).for_each(|cte| self.query(&mut cte.query));
    }

    fn assignments(&mut self, assignments: &mut [Assignment]) {
        self.all(assignments.iter_mut().map(|assignment| &mut assignment.value));
    }

    fn items(&mut self, items: &mut [SelectItem]) {
        self.all(items.iter_mut().map(|item| &mut item.expr));
    }

    fn query(&mut self, query: &mut Query) {
        self.with(&mut query.with);
        match &mut query.body {
            SetExpr::Select(select) if !query.order_by.is_empty() => {
                self.rows(&mut select.from, &mut select.filter);
            }
            body => self.body(body),
        }
        self.all(query.limit.iter_mut().chain(&mut query.offset));
    }

    fn body(&mut self, body: &mut SetExpr) {
        match body {
            SetExpr::Select(select) => {
                if select.distinct.is_none() && select.group_by.is_empty() {
                    self.items(&mut select.items);
                }
                self.rows(&mut select.from, &mut select.filter);
            }
            SetExpr::Values(rows) => self.all(rows.iter_mut().flatten()),
            SetExpr::Query(query) => self.query(query),
            SetExpr::SetOp { left, right, .. } => {
                self.body(left);
                self.body(right);
            }
            SetExpr::Write(Write::Insert(insert)) => self.insert(insert),
            SetExpr::Write(Write::Update(update)) => self.update(update),
            SetExpr::Write(Write::Delete(delete)) => self.delete(delete),
            SetExpr::Write(Write::Merge(merge)) => self.merge(merge),
        }
    }

    fn rows(&mut self, from: &mut [TableExpr], filter: &mut Option<Expr>) {
        from.iter_mut().for_each(|table| self.table(table));
        self.all(filter);
    }

    fn table(&mut self, table: &mut TableExpr) {
        match table {
            TableExpr::Table { .. } | TableExpr::Sampled { .. } => {}
            TableExpr::Function { calls, .. } => self.all(calls.iter_mut().map(|call| &mut call.expr)),
            TableExpr::Subquery { query, .. } => self.query(query),
            TableExpr::Join { left, right, constraint, .. } => {
                self.table(left);
                self.table(right);
                if let JoinConstraint::On(condition) = constraint {
                    self.expr(condition);
                }
            }
        }
    }

    fn all<'e>(&mut self, exprs: impl IntoIterator<Item = &'e mut Expr>) {
        exprs.into_iter().for_each(|expr| self.expr(expr));
    }

    /// What it does not enter keeps its constants, which is always right.
    fn expr(&mut self, expr: &mut Expr) {
        use ExprKind as E;
        match &mut expr.kind {
            E::Number(_) | E::String(_) => (self.0)(expr),
            E::Cast { expr, .. }
            | E::Unary { expr, .. }
            | E::Not(expr)
            | E::IsNull { expr, .. }
            | E::IsBool { expr, .. } => self.expr(expr),
            E::Binary { left, right, .. }
            | E::IsDistinct { left, right, .. }
            | E::NullIf(left, right)
            | E::Quantified { expr: left, array: right, .. } => self.all([&mut **left, &mut **right]),
            E::And(list)
            | E::Or(list)
            | E::Coalesce(list)
            | E::MinMax { args: list, .. }
            | E::Array(list)
            | E::Row { items: list, .. } => self.all(list),
            E::Between { expr, low, high, .. } => self.all([&mut **expr, &mut **low, &mut **high]),
            E::InList { expr, list, .. } => self.all(std::iter::once(&mut **expr).chain(list)),
            E::Case { operand, whens, otherwise } => {
                let branches = whens.iter_mut().flat_map(|(condition, result)| [condition, result]);
                self.all(branches.chain(operand.as_deref_mut()).chain(otherwise.as_deref_mut()));
            }
            // The constants of SQL/JSON decide how it is bound.
            E::Call(call) if call.json.is_some() => {}
            E::Call(call) if call.order_by.is_empty() && call.within_group.is_empty() => {
                self.all(call.args.iter_mut().map(|argument| &mut argument.expr));
                self.all(&mut call.filter);
            }
            E::QuantifiedQuery { expr, query, .. } => {
                self.expr(expr);
                self.query(query);
            }
            E::Exists(query) | E::ScalarQuery(query) | E::ArrayQuery(query) => self.query(query),
            _ => {}
        }
    }
}
