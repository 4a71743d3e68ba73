//! Binds queries: select lists, VALUES, set operations, WITH, ORDER BY, LIMIT.

use super::collate::Purpose;
use super::group::check_equality;
use super::resolve::{can_coerce, common_type, mismatch};
use super::same::same;
use super::scope::Scope;
use super::{Binder, COLUMNS_MAX, CteEntry, error};
use crate::budget::bounded;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::*;
use crate::plan::{Column, LockStep, Rel, RelKind, RowLock, SetOpKind, SortKey};
use crate::scalar::Scalar;

use datum::{CastContext, TypeId};
use kv::mvcc::LockStrength;
use kv::request::WaitPolicy;

/// A bound item of a select list.
pub(super) struct Target {
    pub expr: Scalar,
    pub name: String,
    pub at: usize,
    /// Its position among the groups, if GROUP BY names it.
    pub group: Option<usize>,
}

impl Binder<'_> {
    pub(super) fn query(&mut self, q: &Query) -> Result<Rel> {
        self.query_depth += 1;
        let out = self.query_with_ctes(q);
        self.query_depth -= 1;
        out
    }

    fn query_with_ctes(&mut self, q: &Query) -> Result<Rel> {
        let named = self.cte_names.len();
        let untyped = std::mem::take(&mut self.untyped);
        if let Some(with) = &q.with {
            self.with(with)?;
        }
        self.untyped = untyped;
        let out = bounded(|| self.query_body(q));
        self.untyped = false;
        self.cte_names.truncate(named);
        out
    }
    pub(super) fn with(&mut self, with: &With) -> Result<()> {
        let mut names = std::collections::HashSet::new();
        for c in &with.ctes {
            if !names.insert(&c.name) {
                let what = format!("WITH query name \"{}\" specified more than once", c.name);
                return error(PlanErrorKind::DuplicateColumn(what), c.at);
            }
        }

        for (c, reads_itself) in super::recursive::in_order(with)? {
            if !reads_itself && (c.search.is_some() || c.cycle.is_some()) {
                return error(PlanErrorKind::SyntaxError("WITH query is not recursive".into()), c.at);
            }
            let rel = self.common_table(with, c, reads_itself)?;
            check_column_names(c, rel.columns.len())?;
            let mut columns = rel.columns.clone();
            for (column, name) in columns.iter_mut().zip(&c.columns) {
                column.name = name.as_str().into();
            }
            self.cte_names.push((c.name.clone(), self.ctes.len()));
            self.ctes.push(CteEntry {
                name: c.name.as_str().into(),
                rel: Some(rel),
                columns,
                references: 0,
                materialized: c.materialized,
                planned: false,
                working: false,
            });
        }
        Ok(())
    }
    fn query_body(&mut self, q: &Query) -> Result<Rel> {
        match &q.body {
            SetExpr::Select(s) => self.select(s, q),
            SetExpr::Write(_) => super::steps::misplaced_write(q.at),
            SetExpr::Values(rows) => {
                let rel = self.values(rows)?;
                self.finish(rel, q)
            }
            SetExpr::Query(inner) => {
                let rel = self.query(inner)?;
                self.finish(rel, q)
            }
            SetExpr::SetOp { .. } => {
                let rel = self.set_op(&q.body)?;
                if let Some(lock) = q.locks.first() {
                    let what =
                        format!("{} is not allowed with UNION/INTERSECT/EXCEPT", lock.strength.clause());
                    return error(PlanErrorKind::FeatureNotSupported(what), lock.at);
                }
                self.finish(rel, q)
            }
        }
    }
    /// ORDER BY and LIMIT over the output of a set operation or VALUES: by output name or position only.
    fn finish(&mut self, rel: Rel, q: &Query) -> Result<Rel> {
        let mut keys = Vec::new();
        for o in &q.order_by {
            let column = match &o.expr.kind {
                ExprKind::Number(n) => Some(ordinal(n, rel.columns.len(), "ORDER BY", o.expr.at)?),
                ExprKind::Column(parts) if parts.len() == 1 => {
                    if rel.columns.iter().filter(|c| *c.name == *parts[0]).count() > 1
                        && matches!(q.body, SetExpr::SetOp { .. })
                    {
                        self.refuse_if_new(PlanErrorKind::AmbiguousColumn(parts[0].clone()), o.expr.at)?;
                    }
                    rel.columns.iter().position(|c| *c.name == *parts[0])
                }
                _ => None,
            };
            let expr = match column {
                Some(i) => Scalar::column(rel.columns[i].id, rel.columns[i].ty),
                None if matches!(q.body, SetExpr::SetOp { .. }) => {
                    return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(
                        "invalid UNION/INTERSECT/EXCEPT ORDER BY clause".into(),
                    ))
                    .with_detail("Only result column names can be used, not expressions or functions.")
                    .at(o.expr.at));
                }
                None => {
                    self.scopes.push(output_scope(&rel));
                    let bound = self.plain_expr(&o.expr, "ORDER BY");
                    self.scopes.pop();
                    bound?
                }
            };
            self.check_sortable(&expr, o.expr.at)?;
            keys.push(sort_key(self.keyed(expr, Purpose::Compare, o.expr.at)?, o));
        }
        let rel = if keys.is_empty() { rel } else { sort(rel, keys.clone()) };

        // The counts see the enclosing queries, but this one has no columns of its own.
        self.scopes.push(Scope::default());
        let limited = self.limit(rel, q, keys);
        self.scopes.pop();
        limited
    }

    pub(super) fn limit(&mut self, rel: Rel, q: &Query, keys: Vec<SortKey>) -> Result<Rel> {
        if q.limit.is_none() && q.offset.is_none() {
            return Ok(rel);
        }
        let mut count = |e: &Option<Expr>, what: &'static str| -> Result<Option<Scalar>> {
            let Some(e) = e else { return Ok(None) };
            let bound = self.plain_expr(e, what)?;
            if self.names_own_column(&bound) {
                let what = format!("argument of {what} must not contain variables");
                return error(PlanErrorKind::InvalidColumnReference(what), e.at);
            }
            if !can_coerce(bound.ty().id, TypeId::INT8, CastContext::Assignment) {
                let what = format!("argument of {what} must be type bigint, not type {}", bound.ty().id);
                return error(PlanErrorKind::DatatypeMismatch(what), e.at);
            }
            Ok(Some(self.coerce(bound, TypeId::INT8.plain(), CastContext::Assignment, e.at)?))
        };
        let limit = count(&q.limit, "LIMIT")?;
        let offset = count(&q.offset, "OFFSET")?;
        if q.with_ties && keys.is_empty() {
            let what = "WITH TIES cannot be specified without ORDER BY clause".to_string();
            return error(PlanErrorKind::SyntaxError(what), q.at);
        }
        let is_null = q.limit.as_ref().is_some_and(|count| matches!(count.kind, ExprKind::Null));
        if q.with_ties && is_null && !self.views.is_inside() {
            let what = "row count cannot be null in FETCH FIRST ... WITH TIES clause";
            return Err(datum::DatumError::raised(*b"2201W", what).into());
        }
        let ties = if q.with_ties { keys } else { vec![] };
        let columns = rel.columns.clone();
        Ok(Rel::new(RelKind::Limit { input: Box::new(rel), limit, offset, ties }, columns))
    }

    fn values(&mut self, rows: &[Vec<Expr>]) -> Result<Rel> {
        let mut bound: Vec<Vec<Scalar>> = Vec::with_capacity(rows.len());
        let mut places = Vec::with_capacity(rows.len());
        for row in rows {
            let (mut values, mut ats) = (Vec::new(), Vec::new());
            for e in row {
                match self.spread(e)? {
                    Some(fields) => values.extend(fields),
                    None => values.push(self.plain_expr(e, "VALUES")?),
                }
                ats.resize(values.len(), e.location());
            }
            if bound.first().is_some_and(|first| first.len() != values.len()) {
                let what = "VALUES lists must all be the same length".to_string();
                return error(PlanErrorKind::SyntaxError(what), row[0].at);
            }
            bound.push(values);
            places.push(ats);
        }

        let width = bound.first().map_or(0, Vec::len);
        let mut columns = Vec::with_capacity(width);
        for i in 0..width {
            let column: Vec<Scalar> =
                bound.iter_mut().map(|r| std::mem::replace(&mut r[i], Scalar::bool(false))).collect();
            let ats: Vec<usize> = places.iter().map(|row| row[i]).collect();
            let (column, ty) = self.unify(column, "VALUES", &ats)?;
            let id = self.fresh();
            self.note_column(id, &column);
            for (row, value) in bound.iter_mut().zip(column) {
                row[i] = value;
            }
            columns.push(Column { id, name: format!("column{}", i + 1).into(), ty, source: None });
        }
        Ok(Rel::new(RelKind::Values(bound), columns))
    }

    pub(super) fn set_op(&mut self, e: &SetExpr) -> Result<Rel> {
        let SetExpr::SetOp { op, all, left, right, at } = e else {
            return match e {
                SetExpr::Select(s) => {
                    let q = Query {
                        with: None,
                        body: SetExpr::Values(vec![]),
                        order_by: vec![],
                        limit: None,
                        offset: None,
                        with_ties: false,
                        locks: vec![],
                        at: s.at,
                    };
                    self.untyped = true;
                    self.select(s, &q)
                }
                SetExpr::Values(rows) => self.values(rows),
                SetExpr::Query(q) => {
                    // In a view they stay text, as release 0.8 reads them.
                    self.untyped = matches!(q.body, SetExpr::Select(_)) && !self.views.binds_definition();
                    self.query(q)
                }
                SetExpr::SetOp { .. } | SetExpr::Write(_) => Err(PlanError::internal("set operation")),
            };
        };
        let (l, r) = (self.set_op(left)?, self.set_op(right)?);
        let what = match op {
            SetOperator::Union => "UNION",
            SetOperator::Intersect => "INTERSECT",
            SetOperator::Except => "EXCEPT",
        };
        if l.columns.len() != r.columns.len() {
            let what = format!("each {what} query must have the same number of columns");
            return error(PlanErrorKind::SyntaxError(what), set_at(right, *at));
        }
        let mut types = Vec::new();
        for (a, b) in l.columns.iter().zip(&r.columns) {
            let Some(common) = common_type(&[a.ty.id, b.ty.id]) else {
                return error(mismatch(what, &[a.ty.id, b.ty.id]).0, set_at(right, *at));
            };
            if !(*all && *op == SetOperator::Union) {
                check_equality(common.plain(), set_at(left, *at))?;
            }
            types.push(if a.ty == b.ty && a.ty.id != TypeId::UNKNOWN {
                a.ty
            } else {
                super::resolve::named_among(common, [a.ty, b.ty])
            });
        }
        let collations = self.common_collations(&l.columns, &r.columns, set_at(right, *at))?;
        let (l, r) =
            (self.give_types(l, &types, set_at(left, *at))?, self.give_types(r, &types, set_at(right, *at))?);
        let (l, r) = (self.cast_columns(l, &types, *at)?, self.cast_columns(r, &types, *at)?);
        let columns: Vec<Column> = l
            .columns
            .iter()
            .zip(&types)
            .map(|(c, ty)| Column { id: self.fresh(), name: c.name.clone(), ty: *ty, source: None })
            .collect();
        let op = match op {
            SetOperator::Union => SetOpKind::Union,
            SetOperator::Intersect => SetOpKind::Intersect,
            SetOperator::Except => SetOpKind::Except,
        };
        self.collations.copy(&l.columns, &columns);
        let kind = RelKind::SetOp { op, all: *all, left: Box::new(l), right: Box::new(r) };
        self.collate_set_op(Rel::new(kind, columns), &collations, set_at(right, *at))
    }
    /// Gives literals and parameters of a select list that have no type yet these.
    pub(super) fn give_types(&mut self, mut rel: Rel, types: &[datum::SqlType], at: usize) -> Result<Rel> {
        let RelKind::Project { exprs, .. } = &mut rel.kind else { return Ok(rel) };
        for ((e, c), ty) in exprs.iter_mut().zip(&mut rel.columns).zip(types) {
            if c.ty.id == TypeId::UNKNOWN {
                let value = std::mem::replace(e, Scalar::bool(true));
                *e = self.coerce(value, *ty, CastContext::Assignment, at)?;
                c.ty = e.ty();
            }
        }
        Ok(rel)
    }
    /// Projects so that the columns have exactly these types.
    pub(super) fn cast_columns(&mut self, rel: Rel, types: &[datum::SqlType], at: usize) -> Result<Rel> {
        if rel.columns.iter().zip(types).all(|(c, t)| c.ty == *t) {
            return Ok(rel);
        }
        let mut exprs = Vec::new();
        let mut columns: Vec<Column> = Vec::new();
        for (c, ty) in rel.columns.iter().zip(types) {
            let e = self.coerce(Scalar::column(c.id, c.ty), *ty, CastContext::Implicit, at)?;
            columns.push(self.output_column(&e, &c.name, &columns, &rel.columns));
            exprs.push(e);
        }
        Ok(Rel::new(RelKind::Project { input: Box::new(rel), exprs }, columns))
    }

    /// The select list: stars opened, literals settled.
    pub(super) fn targets(&mut self, items: &[SelectItem], untyped: bool) -> Result<Vec<Target>> {
        let mut out = Vec::new();
        for item in items {
            let at = item.expr.at;
            if let Some(fields) = self.expanded(&item.expr)? {
                out.extend(fields.into_iter().map(|(name, expr)| Target { expr, name, at, group: None }));
                continue;
            }
            match &item.expr.kind {
                ExprKind::Star(parts) => {
                    let columns = match parts.as_slice() {
                        [] => {
                            let scope = self.scopes.last().cloned().unwrap_or_default();
                            if scope.tables.is_empty() {
                                let what = "SELECT * with no tables specified is not valid".to_string();
                                return error(PlanErrorKind::SyntaxError(what), at);
                            }
                            scope.columns
                        }
                        [table] => self.scope_table(None, table, at)?.columns,
                        [.., schema, table] => self.scope_table(Some(schema), table, at)?.columns,
                    };
                    self.note_star(&columns);
                    out.extend(columns.iter().filter(|c| !c.hidden).map(|c| Target {
                        expr: c.scalar(),
                        name: c.column.name.to_string(),
                        at,
                        group: None,
                    }));
                }
                _ => {
                    let mut expr = self.expr(&item.expr)?;
                    if !untyped || !matches!(expr, Scalar::Const { .. } | Scalar::Param { .. }) {
                        expr = self.settle(expr, at)?;
                    }
                    let name = item.alias.clone().unwrap_or_else(|| self.name_of_target(&item.expr));
                    out.push(Target { expr, name, at, group: None });
                }
            }
        }
        if out.len() > COLUMNS_MAX {
            let what = format!("target lists can have at most {COLUMNS_MAX} entries");
            return error(PlanErrorKind::ProgramLimitExceeded(what), 0);
        }
        Ok(out)
    }

    /// Up to release 0.8 TRUE and FALSE were called `bool`. The queries of views may read them by that name, and so keep it.
    fn name_of_target(&self, e: &Expr) -> String {
        match e.kind {
            ExprKind::Bool(_) if self.views.binds_definition() => "bool".to_owned(),
            _ => column_name(e).0,
        }
    }

    /// FOR UPDATE and its weaker forms: locks the rows of this query's tables. Returns the step that must follow the query's sort,
    /// unless the scans can do without one.
    pub(super) fn lock(&mut self, rel: &mut Rel, q: &Query, from: &[TableExpr]) -> Result<Option<LockStep>> {
        let is_limited = q.limit.is_some();
        let may_stop = is_limited || self.query_depth > 1;
        let may_pass_rows = may_stop && !q.order_by.is_empty() || is_limited && q.offset.is_some();
        let has_step = may_pass_rows || !crate::rules::is_filtered_scan(rel);
        for c in &q.locks {
            let wait = if c.nowait {
                WaitPolicy::Error
            } else if c.skip_locked {
                WaitPolicy::Skip
            } else {
                WaitPolicy::Block
            };
            let strength = match c.strength {
                LockLevel::Update => LockStrength::Exclusive,
                LockLevel::NoKeyUpdate => LockStrength::NoKeyUpdate,
                LockLevel::Share => LockStrength::Share,
                LockLevel::KeyShare => LockStrength::KeyShare,
            };
            let lock = RowLock { has_step, ..RowLock::new(strength, wait) };
            let names: Vec<&str> = c.of.iter().map(|n| n.name.as_str()).collect();
            let mut found = Vec::new();
            self.lock_scans(rel, lock, &names, &mut found)?;
            for n in &c.of {
                // A subquery may have no table to lock.
                if !found.contains(&n.name) && !from.iter().any(|item| has_subquery(item, &n.name)) {
                    let what = format!(
                        "relation \"{}\" in {} clause not found in FROM clause",
                        n.name,
                        c.strength.clause()
                    );
                    return error(PlanErrorKind::MissingFromEntry(what), n.at);
                }
            }
        }
        Ok(has_step.then(|| LockStep { is_limited, ..LockStep::default() }))
    }

    /// Whether a locking clause with these names covers a table of the tree.
    fn names_scan(&self, rel: &Rel, of: &[&str]) -> bool {
        match &rel.kind {
            RelKind::Scan(scan) => of.is_empty() || of.contains(&&*self.locked_name(scan)),
            _ => rel.inputs().into_iter().any(|input| self.names_scan(input, of)),
        }
    }

    fn lock_scans(
        &mut self,
        rel: &mut Rel,
        lock: RowLock,
        of: &[&str],
        found: &mut Vec<String>,
    ) -> Result<()> {
        match &mut rel.kind {
            RelKind::Scan(s) => {
                let name = self.locked_name(s);
                if of.is_empty() || of.contains(&&*name) {
                    if s.table.descriptor.view.is_some() {
                        let what =
                            format!("cannot lock rows in materialized view \"{}\"", s.table.descriptor.name);
                        return Err(PlanErrorKind::WrongObjectType(what).into());
                    }
                    found.push(name.to_string());
                    s.lock = Some(s.lock.map_or(lock, |other| other.and(lock)));
                    let (table, role) = (s.table.clone(), self.need_to_lock(s));
                    self.restrict_locked(&table, role, rel)?;
                }
            }
            RelKind::Aggregate(_) | RelKind::SetOp { .. } => {
                if self.names_scan(rel, of) {
                    let what = "locking the rows of a subquery with aggregates, UNION, INTERSECT or EXCEPT";
                    return Err(PlanError::not_supported(what).with_hint("Name the tables to lock by OF."));
                }
            }
            RelKind::Distinct { .. }
            | RelKind::DistinctOn { .. }
            | RelKind::Window(_)
            | RelKind::ProjectSet { .. } => {
                if self.names_scan(rel, of) {
                    let what = "locking the input of DISTINCT, a window function or a set-returning function";
                    return Err(PlanError::not_supported(what)
                        .with_hint("Name the tables to lock by OF, or lock in a subquery."));
                }
            }
            RelKind::CteScan { .. } | RelKind::Recursive { .. } => {}
            // As in PostgreSQL, a subquery with a limit or an offset locks its own rows.
            RelKind::Limit { input, limit, offset, .. } if limit.is_some() || offset.is_some() => {
                self.lock_scans(input, RowLock { has_step: true, ..lock }, of, found)?;
                if input.locks_rows() {
                    let step = LockStep { is_limited: limit.is_some(), ..LockStep::default() };
                    **input = std::mem::replace(&mut **input, Rel::one_row()).with_lock_step(step);
                }
            }
            _ => {
                for input in rel.inputs_mut() {
                    self.lock_scans(input, lock, of, found)?;
                }
            }
        }
        Ok(())
    }
}

fn has_subquery(item: &TableExpr, name: &str) -> bool {
    match item {
        TableExpr::Subquery { alias, .. } => alias.as_ref().is_some_and(|alias| alias.name == name),
        TableExpr::Join { left, right, .. } => has_subquery(left, name) || has_subquery(right, name),
        _ => false,
    }
}

pub(super) fn filter(rel: Rel, predicate: Scalar) -> Rel {
    let columns = rel.columns.clone();
    Rel::new(RelKind::Filter { input: Box::new(rel), predicate }, columns)
}
pub(super) fn sort(rel: Rel, keys: Vec<SortKey>) -> Rel {
    let columns = rel.columns.clone();
    Rel::new(RelKind::Sort { input: Box::new(rel), keys, fetch: None, presorted: 0 }, columns)
}
pub(super) fn sort_key(expr: Scalar, o: &OrderItem) -> SortKey {
    SortKey { expr, descending: o.descending, nulls_first: o.nulls_first.unwrap_or(o.descending) }
}
pub(super) fn output_scope(rel: &Rel) -> Scope {
    let columns = rel
        .columns
        .iter()
        .map(|c| super::scope::ScopeColumn { column: c.clone(), hidden: false, expr: None })
        .collect();
    Scope { tables: vec![], columns, blocked: false }
}

/// The target that an item of `clause` names by position or by name.
pub(super) fn named_target(e: &Expr, targets: &[Target], clause: &str) -> Result<Option<usize>> {
    match &e.kind {
        ExprKind::Number(n) => ordinal(n, targets.len(), clause, e.at).map(Some),
        ExprKind::Column(parts) if parts.len() == 1 => {
            let mut hits = (0..targets.len()).filter(|i| targets[*i].name == parts[0]);
            let Some(first) = hits.next() else { return Ok(None) };
            if hits.any(|i| !same(&targets[i].expr, &targets[first].expr)) {
                return error(PlanErrorKind::AmbiguousColumn(parts[0].clone()), e.at);
            }
            Ok(Some(first))
        }
        ExprKind::String(_) | ExprKind::Null | ExprKind::Bool(_) => {
            error(PlanErrorKind::SyntaxError(format!("non-integer constant in {clause}")), e.at)
        }
        _ => Ok(None),
    }
}

fn ordinal(text: &str, width: usize, clause: &str, at: usize) -> Result<usize> {
    let Ok(n) = text.parse::<i64>() else {
        return error(PlanErrorKind::SyntaxError(format!("non-integer constant in {clause}")), at);
    };
    match usize::try_from(n) {
        Ok(i) if i >= 1 && i <= width => Ok(i - 1),
        _ => error(
            PlanErrorKind::InvalidColumnReference(format!("{clause} position {n} is not in select list")),
            at,
        ),
    }
}
pub(super) fn set_at(e: &SetExpr, default: usize) -> usize {
    match e {
        SetExpr::Select(s) => s.items.first().map_or(s.at, |i| i.expr.location()),
        SetExpr::Values(rows) => rows.first().and_then(|r| r.first()).map_or(default, |e| e.at),
        SetExpr::Query(q) => q.at,
        SetExpr::Write(_) => default,
        SetExpr::SetOp { left, .. } => set_at(left, default),
    }
}

/// What PostgreSQL's `FigureColname` calls an expression, and how sure it is (2: a real name).
pub(super) fn column_name(e: &Expr) -> (String, u8) {
    let strong = |s: &str| (s.to_string(), 2);
    match &e.kind {
        ExprKind::Column(parts) | ExprKind::Star(parts) => {
            strong(parts.last().map_or("?column?", String::as_str))
        }
        ExprKind::Field { name, .. } => strong(name),
        ExprKind::Call(c)
            if c.json
                .as_ref()
                .is_some_and(|json| matches!(json.form, crate::parse::ast::JsonForm::Predicate(_))) =>
        {
            ("?column?".into(), 0)
        }
        ExprKind::Call(c) => strong(c.name.last().map_or("?column?", String::as_str)),
        ExprKind::NullIf(..) => strong("nullif"),
        ExprKind::Subscript { expr, .. } | ExprKind::Slice { expr, .. } | ExprKind::Collate { expr, .. } => {
            column_name(expr)
        }
        ExprKind::Cast { expr, ty } => match column_name(expr) {
            (name, 2) => (name, 2),
            _ => (ty.name.clone(), 1),
        },
        ExprKind::Case { otherwise, .. } => match otherwise.as_ref().map(|o| column_name(o)) {
            Some((name, 2)) => (name, 2),
            _ => ("case".into(), 1),
        },
        ExprKind::Array(_) | ExprKind::ArrayQuery(_) => strong("array"),
        ExprKind::Row { .. } => strong("row"),
        ExprKind::Coalesce(_) => strong("coalesce"),
        ExprKind::MinMax { greatest, .. } => strong(if *greatest { "greatest" } else { "least" }),
        ExprKind::Exists(_) => strong("exists"),
        ExprKind::Grouping(_) => strong("grouping"),
        ExprKind::ValueFunction { name, .. } => strong(name),
        ExprKind::ScalarQuery(q) => match &q.body {
            SetExpr::Select(s) => match s.items.as_slice() {
                [item] => item.alias.clone().map_or_else(|| column_name(&item.expr), |a| (a, 2)),
                _ => ("?column?".into(), 0),
            },
            SetExpr::Values(_) => strong("column1"),
            SetExpr::Query(inner) => column_name(&Expr::new(e.at, ExprKind::ScalarQuery(inner.clone()))),
            _ => ("?column?".into(), 0),
        },
        _ => ("?column?".into(), 0),
    }
}

/// Checks that a WITH query has a column for each name that it is given.
pub(super) fn check_column_names(cte: &CommonTable, width: usize) -> Result<()> {
    let (name, given) = (&cte.name, cte.columns.len());
    if given <= width {
        return Ok(());
    }
    let what = format!("WITH query \"{name}\" has {width} columns available but {given} columns specified");
    error(PlanErrorKind::InvalidColumnReference(what), cte.at)
}
