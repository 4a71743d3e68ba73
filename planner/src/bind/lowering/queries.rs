//! Makes a subquery of a call whose SQL function is one query that only reads. The rules then push conditions into it, and the
//! executor runs it without a statement of the session for each call.
//!
//! It follows binding, so that grouping and DISTINCT have compared calls with calls.

use super::sql::Query;
use crate::bind::Binder;
use crate::bind::views::Views;
use crate::callee::Callee;
use crate::eval::calls::Calls;
use crate::parse::ast::StatementKind;
use crate::plan::{Column, Rel, RelKind, SetFunction};
use crate::rules::{for_each_rel_mut, is_too_large_to_copy, is_volatile, node_scalars_mut};
use crate::scalar::{Scalar, Subquery, SubqueryKind};
use catalog::routine::Language;
use datum::function::Volatility;

/// Calls of one statement that become subqueries.
const QUERIES_MAX: usize = 64;

impl Binder<'_> {
    pub(crate) fn inline_queries(&mut self, rel: &mut Rel) {
        if self.lowering.has_hosted_calls() {
            self.inline_within(rel, &mut Vec::new(), &mut 0);
        }
    }

    /// `open`: the routines whose bodies lie around the tree.
    fn inline_within(&mut self, rel: &mut Rel, open: &mut Vec<u32>, count: &mut usize) {
        for_each_rel_mut(rel, &mut |rel| match &mut rel.kind {
            RelKind::TableFunction { calls, ordinality: false } => {
                if let [call] = &calls[..]
                    && let (SetFunction::Routine, [Scalar::Routine { callee, args, .. }]) =
                        (call.function, &call.args[..])
                    && callee.descriptor().returns_set
                    && let Some(rows) = self.body_as_tree(callee, args, open, count, |binder, body| {
                        binder.as_rows(callee, body, &rel.columns)
                    })
                {
                    *rel = rows;
                }
            }
            RelKind::Filter { predicate, .. } => self.inline_values(predicate, open, count),
            RelKind::Project { exprs, .. } => {
                exprs.iter_mut().for_each(|own| self.inline_values(own, open, count))
            }
            _ => {}
        });
    }

    fn inline_values(&mut self, scalar: &mut Scalar, open: &mut Vec<u32>, count: &mut usize) {
        // Under a condition it would be evaluated for rows that never reach the call.
        if matches!(
            scalar,
            Scalar::Case { .. } | Scalar::Coalesce { .. } | Scalar::Or(_) | Scalar::Let { .. }
        ) {
            return;
        }
        scalar.for_each_child_mut(&mut |child| self.inline_values(child, open, count));

        let Scalar::Routine { callee, args, ty } = &*scalar else { return };
        // Without a column the call is made once anyway.
        if !args.iter().any(|arg| arg.any(&mut |part| matches!(part, Scalar::Column { .. }))) {
            return;
        }
        if let Some(rel) =
            self.body_as_tree(callee, args, open, count, |binder, body| binder.as_value(callee, body))
        {
            *scalar = Scalar::Subquery(Box::new(Subquery {
                id: self.fresh(),
                kind: SubqueryKind::Scalar,
                rel,
                ty: *ty,
            }));
        }
    }

    /// The row of a body, as the routine's result. One that may have several would need a LIMIT, which no rule makes a join of.
    fn as_value(&mut self, callee: &Callee, body: Rel) -> Option<Rel> {
        let value = self.result_of(callee, &body.columns)?.relabeled(callee.result);
        let RelKind::Project { input, .. } = &body.kind else { return None };
        let has_one_row = match &input.kind {
            RelKind::Aggregate(own) => own.groups.is_empty() && own.sets.is_none(),
            RelKind::Values(rows) => rows.len() == 1,
            _ => false,
        };
        if !has_one_row || matches!(value, Scalar::Column { .. }) {
            return has_one_row.then_some(body);
        }
        let column = Column { id: self.fresh(), name: "result".into(), ty: value.ty(), source: None };
        Some(body.project(Vec::new(), vec![(column, value)]))
    }

    /// The rows of a body, as the columns of the call in FROM.
    fn as_rows(&mut self, callee: &Callee, body: Rel, columns: &[Column]) -> Option<Rel> {
        let values = match self.result_of(callee, &body.columns)? {
            Scalar::WholeRow { fields, .. } => fields,
            value if value.ty().id.is_row() => return None,
            value => vec![value],
        };
        let computed = |(column, value): (&Column, Scalar)| (column.clone(), value.relabeled(column.ty));
        (values.len() == columns.len())
            .then(|| body.project(Vec::new(), columns.iter().zip(values).map(computed).collect()))
    }

    /// Binds a body with the arguments in it. `None`, and no trace in the statement: the call stays.
    fn body_as_tree(
        &mut self,
        callee: &Callee,
        args: &[Scalar],
        open: &mut Vec<u32>,
        count: &mut usize,
        shape: impl FnOnce(&mut Self, Rel) -> Option<Rel>,
    ) -> Option<Rel> {
        let routine = callee.descriptor();
        let is_simple = routine.language() == Language::Sql
            && routine.volatility() != Volatility::Volatile
            && !routine.is_strict
            && !routine.is_security_definer
            && routine.settings.is_empty();
        let is_copied = |arg: &Scalar| !is_volatile(arg) && !is_too_large_to_copy(arg, QUERIES_MAX);
        if !is_simple
            || open.contains(&callee.routine.id)
            || *count >= QUERIES_MAX
            || !args.iter().all(is_copied)
        {
            return None;
        }
        *count += 1;

        let before = (self.access.clone(), self.versions.clone(), self.ctes.len(), self.markers);
        let query = Query::of(callee, self.view)?;
        let tree = self.bind_body(&query).and_then(|body| shape(self, body));

        // The session refuses a body only when it is called.
        let is_allowed = self
            .access
            .iter()
            .all(|access| before.0.contains(access) || self.view.check_access(access).is_ok());
        let is_whole = !self.stamps.take_missed() && self.ctes.len() == before.2 && self.markers == before.3;
        let Some(mut tree) =
            tree.filter(|_| is_allowed && is_whole).and_then(|tree| with_arguments(tree, &query, args))
        else {
            self.ctes.truncate(before.2);
            (self.access, self.versions, self.markers) = (before.0, before.1, before.3);
            return None;
        };

        open.push(callee.routine.id);
        self.inline_within(&mut tree, open, count);
        open.pop();
        Some(tree)
    }

    /// The body sees no name and no parameter of the statement.
    fn bind_body(&mut self, query: &Query) -> Option<Rel> {
        let StatementKind::Query(body) = &query.statement.kind else { return None };
        use std::mem::{replace, take};

        let parameters = replace(&mut self.parameters, query.types());
        let variables = replace(&mut self.variables, query.statement.variables.clone());
        let outer = (
            take(&mut self.scopes),
            take(&mut self.selects),
            take(&mut self.cte_names),
            take(&mut self.strings),
        );
        let views = replace(&mut self.views, Views::of_statement(&query.statement));
        let bound = self.query(body);
        (self.scopes, self.selects, self.cte_names, self.strings) = outer;
        (self.parameters, self.variables, self.views) = (parameters, variables, views);
        bound.ok()
    }
}

/// `None`: the body locks rows or has effects, which its routine forbids.
fn with_arguments(mut tree: Rel, query: &Query, args: &[Scalar]) -> Option<Rel> {
    let mut values = query.parameters.clone();
    values.iter_mut().for_each(|value| super::sql::substitute(value, args));

    let mut only_reads = true;
    for_each_rel_mut(&mut tree, &mut |rel| {
        only_reads &= !matches!(&rel.kind, RelKind::Scan(scan) if scan.lock.is_some());
        for scalar in node_scalars_mut(rel) {
            only_reads &= Calls::of(scalar) != Calls::Volatile && !crate::rules::calls_volatile(scalar);
            super::sql::substitute(scalar, &values);
        }
    });
    only_reads.then_some(tree)
}
