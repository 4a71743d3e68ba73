//! Binds one SELECT: its clauses become operators in the order in which SQL evaluates them.

use super::aggregate::SelectState;
use super::collate::Purpose;
use super::group::check_equality;
use super::query::{Target, filter, named_target, sort, sort_key};
use super::same::same;
use super::sets::{LateSets, add_sets, fill_placeholders, names_set, take_needed};
use super::{Binder, error};
use crate::error::{PlanErrorKind, Result};
use crate::parse::ast::*;
use crate::plan::{AggregateCall, Column, Rel, RelKind, SetCall, SortKey, WindowCall, WindowRel};
use crate::scalar::Scalar;
use datum::TypeId;
use std::collections::HashSet;

/// The id of its column, the call, PARTITION BY and ORDER BY.
type Window = (usize, WindowCall, Vec<Scalar>, Vec<SortKey>);

/// The expressions of a SELECT behind WHERE. Placeholders stand for the calls of windows and set-returning functions.
struct Clauses {
    targets: Vec<Target>,
    grouping: Option<Grouping>,
    order: Vec<OrderItem>,
    /// Each with the target that it names.
    distinct_on: Vec<(Scalar, Option<usize>)>,
    windows: Vec<Window>,
    set_calls: Vec<(usize, SetCall)>,
}

/// What makes a SELECT aggregate its rows.
struct Grouping {
    groups: Vec<Scalar>,
    sets: Option<Vec<Vec<usize>>>,
    aggregates: Vec<(usize, AggregateCall)>,
    /// Calls of GROUPING.
    groupings: Vec<(usize, Vec<Scalar>, usize)>,
    having: Option<(Scalar, usize)>,
}

struct OrderItem {
    key: SortKey,
    /// The target that it names by position or by name.
    target: Option<usize>,
    at: usize,
}

/// ORDER BY and DISTINCT ON, over the columns of the projection.
#[derive(Default)]
struct Output {
    order: Vec<SortKey>,
    /// The position of the column of each key of `order`.
    ordered: Vec<usize>,
    distinct_on: Vec<usize>,
}

impl Clauses {
    /// All other expressions above the aggregation, each with its place in the text, or 0.
    fn besides_targets(&mut self) -> impl Iterator<Item = (&mut Scalar, usize)> {
        let of_windows = self.windows.iter_mut().flat_map(|(_, call, partition, keys)| {
            let of_call = call.args.iter_mut().chain(&mut call.filter);
            of_call.chain(partition).chain(keys.iter_mut().map(|key| &mut key.expr))
        });
        let of_sets = self.set_calls.iter_mut().flat_map(|(_, call)| &mut call.args);
        let unplaced = self.distinct_on.iter_mut().map(|(e, _)| e).chain(of_windows).chain(of_sets);
        self.order.iter_mut().map(|item| (&mut item.key.expr, item.at)).chain(unplaced.map(|e| (e, 0)))
    }

    /// Takes out the targets that still have no type, each with its position.
    fn take_untyped(&mut self) -> Vec<(usize, Scalar)> {
        let untyped = self.targets.iter_mut().enumerate().filter(|(_, t)| t.expr.ty().id == TypeId::UNKNOWN);
        untyped
            .map(|(position, t)| (position, std::mem::replace(&mut t.expr, Scalar::null(TypeId::TEXT))))
            .collect()
    }

    /// Adds some of the set-returning functions to `rel`, and lets all clauses and `others` name their columns.
    fn expand<'e>(
        &mut self,
        rel: Rel,
        calls: Vec<(usize, SetCall)>,
        others: impl IntoIterator<Item = &'e mut Scalar>,
    ) -> Rel {
        let ids: HashSet<usize> = calls.iter().map(|(id, _)| *id).collect();
        let fill = |e: &mut Scalar| fill_placeholders(e, &|id| ids.contains(&id));
        self.targets.iter_mut().for_each(|t| fill(&mut t.expr));
        self.besides_targets().for_each(|(e, _)| fill(e));
        others.into_iter().for_each(fill);
        add_sets(rel, calls)
    }

    /// Replaces the placeholders by the columns that `rel` now has for them.
    fn fill_placeholders(&mut self, rel: &mut Rel) {
        let mut fill = |e: &mut Scalar| fill_placeholders(e, &|_| true);
        self.targets.iter_mut().for_each(|t| fill(&mut t.expr));
        self.besides_targets().for_each(|(e, _)| fill(e));
        crate::rules::for_each_scalar_mut(rel, &mut fill);
    }
}

impl LateSets {
    /// As in PostgreSQL, sets are expanded after a sort, unless a key of that or of DISTINCT needs one of them.
    fn take(clauses: &mut Clauses, s: &Select) -> LateSets {
        let keys =
            clauses.order.iter().map(|item| &item.key.expr).chain(clauses.distinct_on.iter().map(|(e, _)| e));
        let is_needed = keys.into_iter().any(|key| names_set(key, &clauses.set_calls));
        if is_needed || clauses.order.is_empty() || matches!(s.distinct, Some(Distinct::All)) {
            return LateSets::default();
        }
        LateSets::of(std::mem::take(&mut clauses.set_calls), clauses.targets.iter_mut().map(|t| &mut t.expr))
    }
}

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

        // DISTINCT compares all targets, and so makes them text.
        let untyped = std::mem::take(&mut self.untyped) && !matches!(s.distinct, Some(Distinct::All));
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
        let mut clauses = self.clauses(s, q, untyped)?;
        let mut known = rel.columns.clone();

        let mut grouping = clauses.grouping.take();
        let is_grouped = grouping.is_some();
        if let Some(grouping) = &mut grouping {
            let calls = take_needed(&mut clauses.set_calls, &grouping.groups);
            let having = grouping.having.iter_mut().map(|(condition, _)| condition);
            let of_groupings = grouping.groupings.iter_mut().flat_map(|(_, args, _)| args);
            rel = clauses.expand(rel, calls, grouping.groups.iter_mut().chain(having).chain(of_groupings));
        }
        if let Some(grouping) = grouping {
            rel = self.group_rows(rel, grouping, &mut clauses)?;
        }

        let of_windows = clauses
            .windows
            .iter()
            .flat_map(|(_, _, partition, order)| partition.iter().chain(order.iter().map(|key| &key.expr)));
        let calls = take_needed(&mut clauses.set_calls, of_windows);
        rel = clauses.expand(rel, calls, []);
        rel = add_windows(rel, std::mem::take(&mut clauses.windows));

        let late = LateSets::take(&mut clauses, s);
        rel = add_sets(rel, std::mem::take(&mut clauses.set_calls));
        clauses.fill_placeholders(&mut rel);

        let is_bare = s.distinct.is_none()
            && q.order_by.is_empty()
            && q.limit.is_none()
            && q.offset.is_none()
            && q.locks.is_empty();
        let literals = if is_bare { Vec::new() } else { clauses.take_untyped() };
        known.extend(rel.columns.iter().cloned());
        let (mut rel, output) = self.project_targets(rel, s, &clauses, &known)?;
        late.pass_inputs(&mut rel);
        let mut lock_step = None;
        if let Some(first) = q.locks.first() {
            check_lockable(s, first, is_grouped)?;
            lock_step = self.lock(&mut rel, q, &s.from)?;
        }

        rel = self.distinct_and_sort(rel, s, &output)?;
        if let Some(step) = lock_step {
            rel = rel.with_lock_step(step);
        }
        rel = self.add_late_sets(rel, late);
        rel = self.limit(rel, q, output.order)?;
        Ok(self.put_untyped(first_columns(rel, clauses.targets.len()), literals))
    }

    /// Puts what `take_untyped` took into a projection on top, where `give_types` finds it.
    fn put_untyped(&mut self, rel: Rel, literals: Vec<(usize, Scalar)>) -> Rel {
        if literals.is_empty() {
            return rel;
        }
        let mut columns = rel.columns.clone();
        let mut exprs: Vec<Scalar> = columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
        for (position, literal) in literals {
            (columns[position].id, columns[position].ty) = (self.fresh(), literal.ty());
            exprs[position] = literal;
        }
        Rel::new(RelKind::Project { input: Box::new(rel), exprs }, columns)
    }

    /// Binds the expressions of all clauses behind WHERE, over the columns of FROM.
    fn clauses(&mut self, s: &Select, q: &Query, untyped: bool) -> Result<Clauses> {
        let mut targets = self.targets(&s.items, untyped)?;
        let (groups, sets) = self.groups(&s.group_by, s.group_distinct, &mut targets)?;
        let having = match &s.having {
            Some(h) => {
                let bound = self.expr(h)?;
                Some((self.coerce_bool(bound, "HAVING", h.location())?, h.at))
            }
            None => None,
        };

        let mut order = Vec::new();
        for o in &q.order_by {
            let (expr, target) = self.key(&o.expr, &mut targets, "ORDER BY")?;
            self.check_sortable(&expr, o.expr.at)?;
            order.push(OrderItem { key: sort_key(expr, o), target, at: o.expr.at });
        }

        let mut distinct_on = Vec::new();
        match &s.distinct {
            Some(Distinct::On(list)) => {
                for e in list {
                    let (expr, target) = self.key(e, &mut targets, "DISTINCT ON")?;
                    check_equality(expr.ty(), e.at)?;
                    distinct_on.push((expr, target));
                }
            }
            Some(Distinct::All) => targets.iter().try_for_each(|t| check_equality(t.expr.ty(), t.at))?,
            None => {}
        }

        let SelectState { aggregates, groupings, windows, sets: set_calls, is_cursor, .. } =
            self.selects.last_mut().map(std::mem::take).unwrap_or_default();
        let is_grouped = !aggregates.is_empty()
            || !groups.is_empty()
            || sets.is_some()
            || having.is_some()
            || !groupings.is_empty();
        if is_cursor && !is_grouped && s.distinct.is_none() && windows.is_empty() {
            self.add_cursor_keys(s, q, &mut targets);
        }
        let grouping = is_grouped.then_some(Grouping { groups, sets, aggregates, groupings, having });
        Ok(Clauses { targets, grouping, order, distinct_on, windows, set_calls })
    }

    /// Adds the aggregation and HAVING, and lets all later expressions read their columns.
    fn group_rows(&mut self, rel: Rel, grouping: Grouping, clauses: &mut Clauses) -> Result<Rel> {
        let Grouping { groups, sets, aggregates, groupings, mut having } = grouping;
        let mut named = HashSet::new();
        let mut name = |e: &Scalar| crate::rules::used(e, &mut named);
        clauses.targets.iter().for_each(|t| name(&t.expr));
        having.iter().for_each(|(e, _)| name(e));
        clauses.besides_targets().for_each(|(e, _)| name(e));
        self.direct_arguments.values().for_each(|(e, _)| name(e));
        let (rel, rewrite) = self.aggregate(rel, groups, sets, aggregates, &groupings, &named)?;

        for t in &mut clauses.targets {
            match t.group.map(|group| &rewrite.groups[group].1) {
                Some(column) => t.expr = Scalar::column(column.id, column.ty),
                None => rewrite.apply(&mut t.expr, t.at)?,
            }
        }
        if let Some((condition, at)) = &mut having {
            rewrite.apply(condition, *at)?;
        }
        clauses.besides_targets().try_for_each(|(e, at)| rewrite.apply(e, at))?;

        Ok(match having {
            Some((condition, _)) => filter(rel, condition),
            None => rel,
        })
    }

    /// Computes the targets, and behind them what only ORDER BY and DISTINCT ON need. `known`: the columns that lend their sources.
    fn project_targets(
        &mut self,
        rel: Rel,
        s: &Select,
        clauses: &Clauses,
        known: &[Column],
    ) -> Result<(Rel, Output)> {
        let targets = &clauses.targets;
        let mut exprs: Vec<Scalar> = Vec::new();
        let mut columns: Vec<Column> = Vec::new();
        for t in targets {
            columns.push(self.output_column(&t.expr, &t.name, &columns, known));
            exprs.push(t.expr.clone());
        }

        let mut locate = |binder: &mut Self, e: &Scalar, target: Option<usize>| {
            let found = target
                .map(|i| first_equal_target(targets, i))
                .or_else(|| exprs.iter().position(|x| same(x, e)));
            let position = found.unwrap_or_else(|| {
                columns.push(binder.output_column(e, "?sort?", &columns, known));
                exprs.push(e.clone());
                exprs.len() - 1
            });
            (position, Scalar::column(columns[position].id, columns[position].ty))
        };

        let mut output = Output::default();
        for OrderItem { key, target, at } in &clauses.order {
            let (position, column) = locate(self, &key.expr, *target);
            if position >= targets.len() && matches!(s.distinct, Some(Distinct::All)) {
                let what = "for SELECT DISTINCT, ORDER BY expressions must appear in select list".to_string();
                return error(PlanErrorKind::InvalidColumnReference(what), *at);
            }
            output.ordered.push(position);
            output.order.push(SortKey { expr: self.keyed(column, Purpose::Sort, *at)?, ..key.clone() });
        }
        output.distinct_on =
            clauses.distinct_on.iter().map(|(e, target)| locate(self, e, *target).0).collect();
        Ok((Rel::new(RelKind::Project { input: Box::new(rel), exprs }, columns), output))
    }

    fn distinct_and_sort(&mut self, mut rel: Rel, s: &Select, output: &Output) -> Result<Rel> {
        match &s.distinct {
            Some(Distinct::On(_)) => return self.distinct_on(rel, output, s.at),
            Some(Distinct::All) => rel = self.distinct_rows(rel)?,
            None => {}
        }
        Ok(if output.order.is_empty() { rel } else { sort(rel, output.order.clone()) })
    }

    /// Sorts by the expressions of DISTINCT ON and then by the rest of ORDER BY, and keeps the first row of each group.
    fn distinct_on(&mut self, rel: Rel, output: &Output, at: usize) -> Result<Rel> {
        let Output { order, ordered, distinct_on: on } = output;
        let leading = &ordered[..ordered.iter().take_while(|p| on.contains(p)).count()];
        if leading.len() < ordered.len() && !on.iter().all(|p| leading.contains(p)) {
            let what = "SELECT DISTINCT ON expressions must match initial ORDER BY expressions".to_string();
            return error(PlanErrorKind::InvalidColumnReference(what), at);
        }

        let columns = rel.columns.clone();
        let key = |p: &usize, purpose: Purpose| {
            self.keyed(Scalar::column(columns[*p].id, columns[*p].ty), purpose, at)
        };
        let mut sort_keys = order[..leading.len()].to_vec();
        for p in on.iter().filter(|p| !ordered.contains(p)) {
            sort_keys.push(SortKey { expr: key(p, Purpose::Sort)?, descending: false, nulls_first: false });
        }
        sort_keys.extend_from_slice(&order[leading.len()..]);

        let input = Box::new(sort(rel, sort_keys));
        let keys = on.iter().map(|p| key(p, Purpose::Group)).collect::<Result<_>>()?;
        Ok(Rel::new(RelKind::DistinctOn { input, keys }, columns))
    }

    /// A key of ORDER BY or DISTINCT ON, with the target that it names by position or by name.
    fn key(&mut self, e: &Expr, targets: &mut [Target], clause: &str) -> Result<(Scalar, Option<usize>)> {
        if let Some(i) = named_target(e, targets, clause)? {
            targets[i].expr = self.settle(targets[i].expr.clone(), e.at)?;
            return Ok((targets[i].expr.clone(), Some(i)));
        }
        let bound = self.expr(e)?;
        Ok((self.settle(bound, e.at)?, None))
    }
}

/// Adds one operator for each partitioning and order.
fn add_windows(mut rel: Rel, mut windows: Vec<Window>) -> Rel {
    while !windows.is_empty() {
        let (id, call, partition, order) = windows.remove(0);
        let is_alike = |(_, _, p, k): &mut Window| {
            let same_key = |(a, b): (&SortKey, &SortKey)| {
                same(&a.expr, &b.expr) && a.descending == b.descending && a.nulls_first == b.nulls_first
            };
            p.len() == partition.len()
                && k.len() == order.len()
                && p.iter().zip(&partition).all(|(a, b)| same(a, b))
                && k.iter().zip(&order).all(same_key)
        };
        let mut calls = vec![(id, call)];
        calls.extend(windows.extract_if(.., is_alike).map(|(id, call, ..)| (id, call)));

        let mut columns = rel.columns.clone();
        columns.extend(calls.iter().map(|(id, c)| Column {
            id: *id,
            name: "window".into(),
            ty: c.ty,
            source: None,
        }));
        let calls = calls.into_iter().map(|(_, c)| c).collect();
        let window = WindowRel { input: rel, partition, order, calls, is_sorted: false };
        rel = Rel::new(RelKind::Window(Box::new(window)), columns);
    }
    rel
}

/// Of equal targets the first stands for all, but each volatile one has a value of its own.
fn first_equal_target(targets: &[Target], position: usize) -> usize {
    let e = &targets[position].expr;
    let is_equal = |t: &Target| same(&t.expr, e) && !crate::rules::calls_volatile(e);
    targets[..position].iter().position(is_equal).unwrap_or(position)
}

/// A locking clause needs output rows that each come from one stored row.
fn check_lockable(s: &Select, lock: &LockClause, is_grouped: bool) -> Result<()> {
    let part = match (&s.distinct, &s.group_by[..], &s.having) {
        (Some(_), ..) => "DISTINCT clause",
        _ if !is_grouped => return Ok(()),
        (_, [_, ..], _) => "GROUP BY clause",
        (.., Some(_)) => "HAVING clause",
        _ => "aggregate functions",
    };
    let what = format!("{} is not allowed with {part}", lock.strength.clause());
    error(PlanErrorKind::FeatureNotSupported(what), lock.at)
}

/// Leaves out the columns that only ORDER BY and DISTINCT ON have needed.
fn first_columns(rel: Rel, width: usize) -> Rel {
    if rel.columns.len() <= width {
        return rel;
    }
    let columns: Vec<Column> = rel.columns[..width].to_vec();
    let exprs = columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
    Rel::new(RelKind::Project { input: Box::new(rel), exprs }, columns)
}
