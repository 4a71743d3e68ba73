//! Binds one SELECT: its clauses become operators in the order in which SQL evaluates them.

use super::aggregate::SelectState;
use super::collate::Purpose;
use super::group::check_equality;
use super::query::{Target, filter, named_target, sort, sort_key};
use super::same::same;
use super::{Binder, error};
use crate::error::{PlanErrorKind, Result};
use crate::parse::ast::*;
use crate::plan::{Column, ProjectItem, Rel, RelKind, SetCall, SortKey, WindowRel};
use crate::scalar::Scalar;
use std::collections::HashSet;

impl Binder<'_> {
    pub(super) fn select(&mut self, s: &Select, q: &Query) -> Result<Rel> {
        if let Some(name) = &s.into {
            return error(PlanErrorKind::SyntaxError("SELECT ... INTO is not allowed here".into()), name.at);
        }
        for (i, (name, window)) in s.windows.iter().enumerate() {
            if s.windows[..i].iter().any(|(earlier, _)| earlier == name) {
                let what = format!("window \"{name}\" is already defined");
                return error(PlanErrorKind::WindowingError(what), window.at);
            }
        }

        // Only a bare projection can still be given types.
        let bare = s.distinct.is_none() && q.order_by.is_empty() && q.limit.is_none() && q.offset.is_none();
        let untyped = std::mem::take(&mut self.untyped) && bare && s.group_by.is_empty();
        let is_cursor = std::mem::take(&mut self.is_cursor_next);
        let (rel, scope) = self.table_list(&s.from)?;
        self.scopes.push(scope);
        self.selects.push(SelectState {
            named_windows: s.windows.clone(),
            scope: self.scopes.len() - 1,
            is_cursor,
            ..SelectState::default()
        });
        let out = self.select_in_scope(s, q, rel, untyped);
        self.selects.pop();
        self.scopes.pop();
        out
    }

    fn select_in_scope(&mut self, s: &Select, q: &Query, mut rel: Rel, untyped: bool) -> Result<Rel> {
        if let Some(f) = &s.filter {
            let bound = self.plain_expr(f, "WHERE")?;
            let predicate = self.coerce_bool(bound, "WHERE", f.location())?;
            rel = filter(rel, predicate);
        }
        let mut targets = self.targets(&s.items, untyped)?;
        let (groups, sets) = self.groups(&s.group_by, s.group_distinct, &mut targets)?;
        let having = match &s.having {
            Some(h) => {
                let bound = self.expr(h)?;
                Some((self.coerce_bool(bound, "HAVING", h.location())?, h.at))
            }
            None => None,
        };
        let (mut order, mut order_targets) = (Vec::new(), Vec::new());
        for o in &q.order_by {
            let (expr, target) = self.key(&o.expr, &targets, "ORDER BY")?;
            self.check_sortable(&expr, o.expr.at)?;
            order.push((sort_key(expr, o), o.expr.at));
            order_targets.push(target);
        }
        let (mut distinct_on, mut distinct_targets) = (Vec::new(), Vec::new());
        match &s.distinct {
            Some(Distinct::On(list)) => {
                for e in list {
                    let (expr, target) = self.key(e, &targets, "DISTINCT ON")?;
                    check_equality(expr.ty(), e.at)?;
                    distinct_on.push(expr);
                    distinct_targets.push(target);
                }
            }
            Some(Distinct::All) => targets.iter().try_for_each(|t| check_equality(t.expr.ty(), t.at))?,
            None => {}
        }
        let state = match self.selects.last_mut() {
            Some(s) => std::mem::take(s),
            None => SelectState::default(),
        };
        let known: Vec<Column> = rel.columns.clone();

        // aggregation
        let grouped = !state.aggregates.is_empty()
            || !groups.is_empty()
            || sets.is_some()
            || having.is_some()
            || !state.groupings.is_empty();
        if state.is_cursor && !grouped && s.distinct.is_none() && state.windows.is_empty() {
            self.add_cursor_keys(s, q, &mut targets);
        }
        let mut windows = state.windows;
        let mut set_calls = state.sets;
        let mut having = having;
        if grouped {
            let mut named = HashSet::new();
            let mut name = |e: &Scalar| crate::rules::used(e, &mut named);
            targets.iter().for_each(|t| name(&t.expr));
            having.iter().for_each(|(e, _)| name(e));
            order.iter().for_each(|(k, _)| name(&k.expr));
            distinct_on.iter().for_each(&mut name);
            self.direct_arguments.values().for_each(|(e, _)| name(e));
            set_calls.iter().flat_map(|(_, c)| &c.args).for_each(&mut name);
            for (_, call, partition, keys) in &windows {
                let exprs = call.args.iter().chain(&call.filter).chain(partition);
                exprs.chain(keys.iter().map(|k| &k.expr)).for_each(&mut name);
            }
            let (aggregate, rewrite) =
                self.aggregate(rel, groups, sets, state.aggregates, &state.groupings, &named)?;
            rel = aggregate;
            let fix = |e: &mut Scalar, at: usize| rewrite.apply(e, at);
            for t in &mut targets {
                match t.group.map(|group| &rewrite.groups[group].1) {
                    Some(column) => t.expr = Scalar::column(column.id, column.ty),
                    None => fix(&mut t.expr, t.at)?,
                }
            }
            if let Some((h, at)) = &mut having {
                fix(h, *at)?;
            }
            for (k, at) in &mut order {
                fix(&mut k.expr, *at)?;
            }
            for e in &mut distinct_on {
                fix(e, 0)?;
            }
            for (_, w, partition, keys) in &mut windows {
                for e in w
                    .args
                    .iter_mut()
                    .chain(&mut w.filter)
                    .chain(partition.iter_mut())
                    .chain(keys.iter_mut().map(|k| &mut k.expr))
                {
                    fix(e, 0)?;
                }
            }
            for (_, c) in &mut set_calls {
                for e in &mut c.args {
                    fix(e, 0)?;
                }
            }
        }
        if let Some((h, _)) = having {
            rel = filter(rel, h);
        }
        // windows, one operator for each partitioning and order
        while let Some((id, call, partition, keys)) = windows.first().cloned() {
            let mut calls = vec![(id, call)];
            windows.remove(0);
            windows.retain(|(id, c, p, k)| {
                let alike = p.len() == partition.len()
                    && k.len() == keys.len()
                    && p.iter().zip(&partition).all(|(a, b)| same(a, b))
                    && k.iter().zip(&keys).all(|(a, b)| {
                        same(&a.expr, &b.expr)
                            && a.descending == b.descending
                            && a.nulls_first == b.nulls_first
                    });
                if alike {
                    calls.push((*id, c.clone()));
                }
                !alike
            });
            let mut columns = rel.columns.clone();
            columns.extend(calls.iter().map(|(id, c)| Column {
                id: *id,
                name: "window".into(),
                ty: c.ty,
                source: None,
            }));
            let calls = calls.into_iter().map(|(_, c)| c).collect();
            let window = WindowRel { input: rel, partition, order: keys, calls };
            rel = Rel::new(RelKind::Window(Box::new(window)), columns);
        }
        // Sets over the rows of other sets come after these.
        while !set_calls.is_empty() {
            let open: HashSet<usize> = set_calls.iter().map(|(id, _)| *id).collect();
            let nested = |c: &SetCall| {
                let inner =
                    |s: &Scalar| matches!(s, Scalar::Placeholder { index, .. } if open.contains(index));
                c.args.iter().any(|a| a.any(&mut |s| inner(s)))
            };
            let (later, ready): (Vec<_>, Vec<_>) = set_calls.into_iter().partition(|(_, c)| nested(c));
            set_calls = later;
            let mut columns = rel.columns.clone();
            let mut exprs: Vec<ProjectItem> =
                rel.columns.iter().map(|c| ProjectItem::Scalar(Scalar::column(c.id, c.ty))).collect();
            for (id, call) in ready {
                columns.push(Column { id, name: "set".into(), ty: call.value_type(), source: None });
                exprs.push(ProjectItem::Set(call));
            }
            rel = Rel::new(RelKind::ProjectSet { input: Box::new(rel), exprs }, columns);
        }
        let placeholders = |e: &mut Scalar| {
            e.transform(&mut |s| {
                if let Scalar::Placeholder { index, ty } = s {
                    *s = Scalar::Column { index: *index, ty: *ty };
                }
            });
        };
        targets.iter_mut().for_each(|t| placeholders(&mut t.expr));
        order.iter_mut().for_each(|(k, _)| placeholders(&mut k.expr));
        distinct_on.iter_mut().for_each(placeholders);
        crate::rules::for_each_scalar_mut(&mut rel, &mut |e| placeholders(e));

        // projection: the targets, then what ORDER BY and DISTINCT ON need beside them
        let mut known = known;
        known.extend(rel.columns.iter().cloned());
        let mut exprs: Vec<Scalar> = Vec::new();
        let mut columns: Vec<Column> = Vec::new();
        for t in &targets {
            columns.push(self.output_column(&t.expr, &t.name, &columns, &known));
            exprs.push(t.expr.clone());
        }
        let width = columns.len();
        let locate =
            |b: &mut Self, e: &Scalar, exprs: &mut Vec<Scalar>, columns: &mut Vec<Column>| -> usize {
                if let Some(i) = exprs.iter().position(|x| same(x, e)) {
                    return i;
                }
                columns.push(b.output_column(e, "?sort?", columns, &known));
                exprs.push(e.clone());
                exprs.len() - 1
            };
        // Of equal targets the first stands for all, but each volatile one has a value of its own.
        let position_of = |i: usize| {
            let e = &targets[i].expr;
            targets[..i]
                .iter()
                .position(|t| same(&t.expr, e) && !crate::rules::calls_volatile(e))
                .unwrap_or(i)
        };
        let mut keys = Vec::new();
        let mut key_positions = Vec::new();
        for ((k, at), target) in order.iter().zip(order_targets) {
            let i =
                target.map(position_of).unwrap_or_else(|| locate(self, &k.expr, &mut exprs, &mut columns));
            if i >= width && matches!(s.distinct, Some(Distinct::All)) {
                let what = "for SELECT DISTINCT, ORDER BY expressions must appear in select list".to_string();
                return error(PlanErrorKind::InvalidColumnReference(what), *at);
            }
            key_positions.push(i);
            let expr = self.keyed(Scalar::column(columns[i].id, columns[i].ty), Purpose::Sort, *at)?;
            keys.push(SortKey { expr, ..k.clone() });
        }
        let mut on = Vec::new();
        for (e, target) in distinct_on.iter().zip(distinct_targets) {
            on.push(target.map(position_of).unwrap_or_else(|| locate(self, e, &mut exprs, &mut columns)));
        }
        rel = Rel::new(RelKind::Project { input: Box::new(rel), exprs }, columns.clone());
        if !q.locks.is_empty() {
            if grouped || s.distinct.is_some() {
                let part = match (&s.distinct, &s.group_by[..], &s.having) {
                    (Some(_), ..) => "DISTINCT clause",
                    (_, [_, ..], _) => "GROUP BY clause",
                    (.., Some(_)) => "HAVING clause",
                    _ => "aggregate functions",
                };
                let what = format!("{} is not allowed with {part}", q.locks[0].strength.clause());
                return error(PlanErrorKind::FeatureNotSupported(what), q.locks[0].at);
            }
            self.lock(&mut rel, &q.locks)?;
        }
        match &s.distinct {
            Some(Distinct::All) => {
                rel = self.distinct_rows(rel)?;
            }
            Some(Distinct::On(_)) => {
                // The leading ORDER BY keys must be the DISTINCT ON expressions.
                let lead: Vec<usize> = key_positions.iter().copied().take_while(|p| on.contains(p)).collect();
                if key_positions.iter().any(|p| on.contains(p)) || !key_positions.is_empty() {
                    let all_led = on.iter().all(|p| lead.contains(p));
                    if !all_led && lead.len() < key_positions.len() {
                        let what = "SELECT DISTINCT ON expressions must match initial ORDER BY expressions"
                            .to_string();
                        return error(PlanErrorKind::InvalidColumnReference(what), s.at);
                    }
                }
                let mut all_keys = keys.clone();
                let mut at_front = lead.len();
                for p in &on {
                    if !key_positions.contains(p) {
                        let key = SortKey {
                            expr: self.keyed(
                                Scalar::column(columns[*p].id, columns[*p].ty),
                                Purpose::Sort,
                                s.at,
                            )?,
                            descending: false,
                            nulls_first: false,
                        };
                        all_keys.insert(at_front.min(all_keys.len()), key);
                        at_front += 1;
                    }
                }
                rel = sort(rel, all_keys);
                let on_key = |p: &usize| {
                    self.keyed(Scalar::column(columns[*p].id, columns[*p].ty), Purpose::Group, s.at)
                };
                let on_keys = on.iter().map(on_key).collect::<Result<_>>()?;
                rel = Rel::new(RelKind::DistinctOn { input: Box::new(rel), keys: on_keys }, columns.clone());
            }
            None => {}
        }
        if !keys.is_empty() && !matches!(s.distinct, Some(Distinct::On(_))) {
            rel = sort(rel, keys.clone());
        }
        rel = self.limit(rel, q, keys)?;
        if rel.columns.len() > width {
            let columns: Vec<Column> = rel.columns[..width].to_vec();
            let exprs = columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
            rel = Rel::new(RelKind::Project { input: Box::new(rel), exprs }, columns);
        }
        Ok(rel)
    }

    /// A key of ORDER BY or DISTINCT ON, with the target that it names by position or by name.
    fn key(&mut self, e: &Expr, targets: &[Target], clause: &str) -> Result<(Scalar, Option<usize>)> {
        if let Some(i) = named_target(e, targets, clause)? {
            return Ok((targets[i].expr.clone(), Some(i)));
        }
        let bound = self.expr(e)?;
        Ok((self.settle(bound, e.at)?, None))
    }
}
