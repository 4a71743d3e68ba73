//! Binds the FROM clause: tables, joins, subqueries, functions.

use super::call::in_position;
use super::composites::Finish;
use super::json::makes_rows;
use super::scope::{Scope, ScopeColumn, ScopeTable};
use super::sql_json::json_table_in;
use super::whole_row::{Presence, stand_for_value};
use super::{Binder, CteEntry, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Alias, ExprKind, FunctionItem, JoinConstraint, JoinType, OperatorName, TableExpr};
use crate::parse::ddl::ObjectName;
use crate::plan::{
    AccessObject, Column, IndexSpan, Join, JoinKind, JoinStrategy, Rel, RelKind, RowLock, Scan, SetCall,
    SetFunction, Store, VirtualScan,
};
use crate::scalar::Scalar;
use crate::view::{Relation, TableRef, VirtualTable};
use catalog::descriptor::privilege;
use datum::{CastContext, TypeId};
use std::sync::Arc;

impl Binder<'_> {
    /// The FROM list: comma-separated items are joined as they come.
    pub(super) fn table_list(&mut self, items: &[TableExpr]) -> Result<(Rel, Scope)> {
        let mut out: Option<(Rel, Scope)> = None;
        for item in items {
            out = Some(match out {
                None => self.table_expr(item, &Scope::default())?,
                Some((left, scope)) => {
                    let (right, right_scope) = self.table_expr(item, &scope)?;
                    scope.check_aliases(&right_scope, at_of(item))?;
                    let rel = self.join(left, right, JoinKind::Inner, None);
                    let mut scope = scope;
                    scope.merge(right_scope);
                    (rel, scope)
                }
            });
        }
        Ok(out.unwrap_or_else(|| (Rel::one_row(), Scope::default())))
    }
    pub(super) fn join(&mut self, left: Rel, right: Rel, kind: JoinKind, condition: Option<Scalar>) -> Rel {
        let columns: Vec<Column> = left.columns.iter().chain(&right.columns).cloned().collect();
        let output = (0..columns.len()).collect();
        let strategy = JoinStrategy::Nested;
        let join =
            Join { kind, left, right, on: vec![], residual: condition, strategy, output, null_aware: false };
        Rel::new(RelKind::Join(Box::new(join)), columns)
    }

    /// Binds the right side of a join. `earlier` has the FROM items before the join, and `left` its left side.
    fn right_side(
        &mut self,
        item: &TableExpr,
        kind: JoinType,
        earlier: &Scope,
        left: &Scope,
    ) -> Result<(Rel, Scope)> {
        if matches!(kind, JoinType::Inner | JoinType::Left) {
            let mut visible = earlier.clone();
            visible.merge(left.clone());
            return self.table_expr(item, &visible);
        }

        // The rows of this side appear without a partner too, so it cannot depend on one.
        self.scopes.push(Scope { blocked: true, ..left.clone() });
        let bound = self.table_expr(item, earlier);
        self.scopes.pop();
        bound
    }

    /// One item; `left` is what LATERAL may see.
    pub(super) fn table_expr(&mut self, item: &TableExpr, left: &Scope) -> Result<(Rel, Scope)> {
        match item {
            TableExpr::Table { name, alias, at } => self.table(name, alias.as_ref(), *at),
            TableExpr::Sampled { table, sample } => self.sampled(table, sample, left),
            TableExpr::Subquery { query, lateral, alias, at } => {
                self.scopes.push(Scope { blocked: !lateral, ..left.clone() });
                let rel = self.query(query);
                self.scopes.pop();
                let rel = rel?;
                alias.iter().for_each(|alias| self.note_subquery_alias(&rel, &alias.name));
                let scope = alias_scope(&rel.columns, alias.as_ref(), "", *at)?;
                Ok((rel, scope))
            }
            TableExpr::Function { calls, ordinality, alias, at, .. } => {
                // functions see what is left of them without LATERAL
                self.scopes.push(left.clone());
                let out = self.table_function(calls, *ordinality, alias.as_ref(), *at);
                self.scopes.pop();
                out
            }
            TableExpr::Join { left: l, right: r, kind, constraint, alias, at } => {
                let (lrel, lscope) = self.table_expr(l, left)?;
                let (rrel, rscope) = self.right_side(r, *kind, left, &lscope)?;
                lscope.check_aliases(&rscope, *at)?;

                let (mut l, mut r) = ((lrel, lscope), (rrel, rscope));
                if matches!(kind, JoinType::Right | JoinType::Full) {
                    l = self.nullable_side(l);
                }
                if matches!(kind, JoinType::Left | JoinType::Full) {
                    r = self.nullable_side(r);
                }
                let (rel, scope) = self.join_tables(l, r, *kind, constraint, *at)?;
                match alias {
                    None => Ok((rel, scope)),
                    Some(a) => {
                        let columns: Vec<ScopeColumn> = scope.columns;
                        let scope = rename(columns, Some(a), "", 0, *at)?;
                        Ok((rel, scope))
                    }
                }
            }
        }
    }

    pub(super) fn join_tables(
        &mut self,
        (left, lscope): (Rel, Scope),
        (right, rscope): (Rel, Scope),
        kind: JoinType,
        constraint: &JoinConstraint,
        at: usize,
    ) -> Result<(Rel, Scope)> {
        let mut scope =
            Scope { tables: [lscope.tables.clone(), rscope.tables.clone()].concat(), ..Scope::default() };
        let mut condition = None;
        if let Some(names) = using_names(constraint, &lscope, &rscope) {
            let mut equalities = Vec::new();
            for name in &names {
                let sides =
                    [using_column(&lscope, name, "left", at)?, using_column(&rscope, name, "right", at)?];
                sides.iter().for_each(|side| self.note_named(side));
                let (l, r) = (sides[0].scalar(), sides[1].scalar());
                equalities.push(self.operator(&OperatorName::plain("="), Some(l), r, at)?);
                scope.columns.push(self.merged_column(&sides, kind, at)?);
            }
            condition = Scalar::conjunction(equalities);

            if let JoinConstraint::Using { alias: Some(alias), .. } = constraint {
                add_using_alias(&mut scope, alias, at)?;
            }
            let all = lscope.columns.into_iter().chain(rscope.columns);
            scope.columns.extend(all.filter(|c| !names.iter().any(|n| **n == *c.column.name)));
        } else {
            scope.columns = [lscope.columns, rscope.columns].concat();
        }

        if let JoinConstraint::On(e) = constraint {
            self.scopes.push(scope.clone());
            let bound = self.plain_expr(e, "JOIN conditions");
            self.scopes.pop();
            condition = Some(self.coerce_bool(bound?, "JOIN/ON", e.location())?);
        }

        let rel = match kind {
            JoinType::Inner => self.join(left, right, JoinKind::Inner, condition),
            JoinType::Left => self.join(left, right, JoinKind::Left, condition),
            JoinType::Right => self.join(right, left, JoinKind::Left, condition),
            JoinType::Full => self.join(left, right, JoinKind::Full, condition),
        };
        Ok((rel, scope))
    }

    /// The one column that stands for a pair of USING columns, in their common type.
    fn merged_column(
        &mut self,
        [left, right]: &[ScopeColumn; 2],
        kind: JoinType,
        at: usize,
    ) -> Result<ScopeColumn> {
        let mut column = if kind == JoinType::Right { right.clone() } else { left.clone() };
        let types = [left.column.ty.id, right.column.ty.id];
        let common = super::resolve::common_type(&types).unwrap_or(left.column.ty.id);

        if kind == JoinType::Full {
            let (args, ty) = self.unify(vec![left.scalar(), right.scalar()], "JOIN/USING", &[at])?;
            column.expr = Some(Scalar::Coalesce { args, ty });
            column.column.ty = ty;
        } else if column.column.ty.id != common {
            let cast = self.coerce(column.scalar(), common.plain(), CastContext::Implicit, at)?;
            column.column.ty = common.plain();
            column.expr = Some(cast);
        }
        Ok(column)
    }

    fn table(&mut self, name: &ObjectName, alias: Option<&Alias>, at: usize) -> Result<(Rel, Scope)> {
        if name.schema.is_none()
            && let Some((_, cte)) = self.cte_names.iter().rev().find(|(n, _)| *n == name.name).cloned()
        {
            return self.cte_scan(cte, name, alias, at);
        }
        if self.views.binds_definition() {
            return self.source_of_view(name, alias, at);
        }
        if let Some(rows) = self.transition_parameter(name) {
            return self.transition_scan(rows, name, alias, at);
        }
        let relation = self.relation(name)?;
        self.relation_scan(relation, name, alias, at)
    }

    /// The array that holds the rows of a trigger's transition table, if the name is that of one.
    pub(super) fn transition_parameter(&self, name: &ObjectName) -> Option<Scalar> {
        let tables = &self.visible_variables().filter(|_| name.schema.is_none())?.tables;
        let (_, index) = tables.iter().find(|(own, _)| *own == name.name)?;
        Some(Scalar::Param { index: *index, ty: (*self.parameters.get(*index)?)? })
    }

    fn transition_scan(
        &mut self,
        rows: Scalar,
        name: &ObjectName,
        alias: Option<&Alias>,
        at: usize,
    ) -> Result<(Rel, Scope)> {
        let call = self.set_call("unnest", vec![rows], &[], at)?;
        let row = self.function_column(&name.name, call.types[0]);
        let todo = [(row.id, Finish::Open)];
        let rows = Rel::new(RelKind::TableFunction { calls: vec![call], ordinality: false }, vec![row]);

        let (rel, columns) = self.finish_functions(rows, &todo)?;
        Ok((rel, rename(columns, alias, &name.name, 0, at)?))
    }

    pub(super) fn relation_scan(
        &mut self,
        relation: Relation,
        name: &ObjectName,
        alias: Option<&Alias>,
        at: usize,
    ) -> Result<(Rel, Scope)> {
        match relation {
            Relation::Table(table) | Relation::View(table) => {
                self.uses(table.id, table.version);
                self.need_columns(self.views.role(), &table, privilege::SELECT, []);
                let label = alias.map_or(name.name.as_str(), |a| a.name.as_str());
                let (mut rel, columns) = self.rows_of(&table, label)?;
                rel = self.within_snapshot_region(&table, rel, at)?;
                self.restrict_read(&table, &mut rel)?;
                self.mark_source(&table, &columns);
                let schema =
                    if alias.is_none() { self.view.schema_name(table.descriptor.schema_id) } else { None };
                let mut scope = rename(columns, alias, &name.name, table.id, at)?;
                scope.tables[0].schema = schema.map(Into::into);
                Ok((rel, scope))
            }
            Relation::Virtual(v) => self.virtual_scan(&v, name, alias, at),
            Relation::Sequence { id, version, descriptor } => {
                self.uses(id, version);
                self.need(AccessObject::Sequence(id), privilege::SELECT);
                let (rel, mut scope) = self.virtual_scan(&VirtualTable::of_sequence(id), name, alias, at)?;
                let schema = self.view.schema_name(descriptor.schema_id).filter(|_| alias.is_none());
                scope.tables[0].schema = schema.map(Into::into);
                Ok((rel, scope))
            }
        }
    }

    fn virtual_scan(
        &mut self,
        v: &VirtualTable,
        name: &ObjectName,
        alias: Option<&Alias>,
        at: usize,
    ) -> Result<(Rel, Scope)> {
        let label = alias.map_or(name.name.as_str(), |a| a.name.as_str());
        let xmin = v.has_xmin().then(|| (Arc::from("xmin"), datum::TypeId::XID.plain()));
        let columns: Vec<Column> = v
            .columns
            .iter()
            .chain(&xmin)
            .map(|(n, ty)| Column { id: self.fresh(), name: n.clone(), ty: *ty, source: None })
            .collect();
        self.collations.declare_bytes(&columns);
        let all: Vec<usize> = (0..columns.len()).collect();
        let scan = VirtualScan {
            schema: v.schema.clone(),
            name: v.name.clone(),
            alias: label.into(),
            keys: v.keys.clone(),
            fetch: all.clone(),
            fetch_ids: columns.iter().map(|c| c.id).collect(),
            filter: None,
            output: all,
            awaited: Vec::new(),
            pinned: Default::default(),
        };
        let in_scope = |(i, c): (usize, &Column)| ScopeColumn {
            column: c.clone(),
            hidden: i >= v.columns.len(),
            expr: None,
        };
        let mut scope =
            rename(columns.iter().enumerate().map(in_scope).collect(), alias, &name.name, v.oid, at)?;
        scope.tables[0].schema = alias.is_none().then(|| v.schema.clone());
        Ok((Rel::new(RelKind::VirtualScan(scan), columns), scope))
    }

    /// Checks USAGE on the schema of a qualified name.
    pub(super) fn use_schema(&self, schema: Option<&str>, at: usize) -> Result<()> {
        schema.map_or(Ok(()), |s| self.view.use_schema(s)).map_err(|e| PlanError::from(e).at(at))
    }

    pub(super) fn relation(&mut self, name: &ObjectName) -> Result<Relation> {
        let relation = self.stored_relation(name)?;
        if let Relation::Table(table) = &relation {
            self.lowering.note_indexes(&table.descriptor);
        }
        Ok(self.stamps.add_to(relation))
    }

    fn stored_relation(&mut self, name: &ObjectName) -> Result<Relation> {
        if self.views.is_inside() {
            return self.relation_of_view(name).map(|relation| super::partitions::as_named(relation, name));
        }
        if let Some(d) = &name.database
            && d != self.view.current_database()
        {
            let what = format!("cross-database references are not implemented: \"{name}\"");
            return error(PlanErrorKind::FeatureNotSupported(what), name.at);
        }
        self.use_schema(name.schema.as_deref(), name.at)?;
        match self.view.relation(name.schema.as_deref(), &name.name) {
            Some(r) => Ok(super::partitions::as_named(r, name)),
            None => error(PlanErrorKind::UndefinedTable(name.to_string()), name.at),
        }
    }
    /// A scan of all readable columns by the primary index; rules choose better. Returns the scope's columns, too.
    pub(super) fn scan(
        &mut self,
        table: &TableRef,
        alias: &str,
        lock: Option<RowLock>,
    ) -> (Rel, Vec<ScopeColumn>) {
        self.uses_children(table);
        let readable: Vec<_> = table.descriptor.columns.iter().filter(|c| c.is_public()).cloned().collect();
        let mut columns = Vec::new();
        let mut scope = Vec::new();
        for c in &readable {
            let column = Column {
                id: self.fresh(),
                name: c.name.as_str().into(),
                ty: c.sql_type(),
                source: Some((table.id, c.id)),
            };
            self.collations.declare(column.id, c.collation_id);
            scope.push(ScopeColumn { column: column.clone(), hidden: c.hidden, expr: None });
            columns.push(column);
        }
        let scan = Scan {
            table: table.clone(),
            alias: alias.into(),
            index_id: table.descriptor.primary.id,
            index_join: false,
            spans: vec![IndexSpan::default()],
            others: Vec::new(),
            reverse: false,
            ordered: false,
            fetch: readable.iter().map(|c| c.id).collect(),
            fetch_ids: columns.iter().map(|c| c.id).collect(),
            filter: None,
            output: (0..columns.len()).collect(),
            limit: None,
            first_rows: None,
            store: Store::Rows,
            prices: None,
            carried_ids: Vec::new(),
            lock,
        };
        (Rel::new(RelKind::Scan(Box::new(scan)), columns), scope)
    }
    fn cte_scan(
        &mut self,
        cte: usize,
        name: &ObjectName,
        alias: Option<&Alias>,
        at: usize,
    ) -> Result<(Rel, Scope)> {
        self.check_readable(cte, at)?;
        let entry: &mut CteEntry = &mut self.ctes[cte];
        entry.references += 1;
        let base = entry.columns.clone();
        let columns: Vec<Column> = base.iter().map(|c| Column { id: self.fresh(), ..c.clone() }).collect();
        self.collations.copy(&base, &columns);
        self.copy_records(&base, &columns);
        let in_scope = |(column, base): (&Column, &Column)| ScopeColumn {
            column: column.clone(),
            hidden: self.unexpanded.contains(&base.id),
            expr: None,
        };
        let scope = rename(columns.iter().zip(&base).map(in_scope).collect(), alias, &name.name, 0, at)?;
        let kind = match self.ctes[cte].working {
            true => RelKind::WorkingTable { number: cte },
            false => RelKind::CteScan { cte, fetch: (0..columns.len()).collect() },
        };
        Ok((Rel::new(kind, columns), scope))
    }
    fn table_function(
        &mut self,
        items: &[FunctionItem],
        ordinality: bool,
        alias: Option<&Alias>,
        at: usize,
    ) -> Result<(Rel, Scope)> {
        if let Some((call, json)) = json_table_in(items).filter(|_| !ordinality) {
            let rel = self.in_plain_place("functions in FROM", |binder| binder.json_table(call, json, at))?;
            let scope = alias_scope(&rel.columns, alias, "json_table", at)?;
            return Ok((rel, scope));
        }

        let mut calls = Vec::new();
        let mut columns = Vec::new();
        let mut first_name = String::new();
        let mut is_scalar = false;
        let mut todo = Vec::new();
        for item in items {
            let label = alias.filter(|_| items.len() == 1).map(|alias| alias.name.as_str());
            if let Some(own) = self.routine_in_from(item, label)? {
                is_scalar = items.len() == 1 && !ordinality && own.is_scalar;
                if calls.is_empty() {
                    first_name = own.name;
                }
                todo.extend(
                    own.columns.first().zip(own.composite).map(|(first, ty)| (first.id, Finish::Opened(ty))),
                );
                columns.extend(own.columns);
                calls.push(own.call);
                continue;
            }

            let mut name = String::from("function");
            let mut call = None;
            if let ExprKind::Call(c) = &item.expr.kind
                && self.json_syntax(c).is_some()
            {
                name = c.name.concat();
            } else if let ExprKind::Call(c) = &item.expr.kind {
                name = self.function_name(c, item.expr.at)?;
                let has_names = c.args.iter().any(|a| a.name.is_some());
                let positional = has_names.then(|| in_position(&name, c, item.expr.at)).transpose()?;
                let c = positional.as_ref().unwrap_or(c);
                if makes_rows(&name) {
                    let (call, names) = self.rows_in_from(&name, c, &item.column_types, item.expr.at)?;
                    let first = columns.len();
                    columns.extend(names.iter().zip(&call.types).map(|(n, ty)| self.function_column(n, *ty)));
                    let finish =
                        if item.column_types.is_empty() { Finish::CheckAndOpen } else { Finish::Check };
                    todo.extend(columns[first..].iter().map(|column: &Column| (column.id, finish)));
                    if calls.is_empty() {
                        first_name = name;
                    }
                    calls.push(call);
                    continue;
                }
                if !self.table_functions_called(&name).is_empty() {
                    let exprs: Vec<_> = c.args.iter().map(|a| &a.expr).collect();
                    let args = exprs
                        .iter()
                        .map(|e| self.plain_expr(e, "functions in FROM"))
                        .collect::<Result<Vec<_>>>()?;
                    // unnest of several arrays is ROWS FROM of one each
                    if name == "unnest" && args.len() > 1 && item.column_types.is_empty() {
                        for (a, e) in args.into_iter().zip(&exprs) {
                            let one = self.set_call("unnest", vec![a], &[e], e.at)?;
                            columns.push(self.function_column("unnest", one.types[0]));
                            todo.extend(columns.last().map(|column| (column.id, Finish::Open)));
                            calls.push(one);
                        }
                        first_name = name;
                        continue;
                    }
                    call = Some(self.set_call(&name, args, &exprs, item.expr.at)?);
                }
            } else if let ExprKind::ValueFunction { name: n, .. } = &item.expr.kind {
                name = n.to_string();
            }
            let call = match call {
                Some(c) => c,
                None => {
                    let value = self.plain_expr(&item.expr, "functions in FROM")?;
                    let value = self.settle(value, item.expr.at)?;
                    let types = vec![value.ty()];
                    SetCall { function: SetFunction::Scalar, args: vec![value], types }
                }
            };
            if !item.column_types.is_empty() {
                if call.types != [TypeId::RECORD.plain()] {
                    return Err(needless_definitions(&call).at(at));
                }
                let column = self.defined_column(&name, &item.column_types)?;
                todo.push((column.id, Finish::Define));
                columns.push(column);
                if calls.is_empty() {
                    first_name = name;
                }
                calls.push(call);
                continue;
            }
            is_scalar =
                items.len() == 1 && call.types.len() == 1 && !ordinality && !call.types[0].id.is_composite();
            for (i, ty) in call.types.iter().enumerate() {
                let label = match call.function {
                    SetFunction::Table(f) if !f.columns.is_empty() => f.columns[i].0,
                    // a lone column takes the alias of the table, as PostgreSQL does
                    _ => match alias {
                        Some(a) if items.len() == 1 => a.name.as_str(),
                        _ => name.as_str(),
                    },
                };
                columns.push(self.function_column(label, *ty));
                todo.extend(
                    columns.last().filter(|_| call.types.len() == 1).map(|column| (column.id, Finish::Open)),
                );
            }
            if first_name.is_empty() {
                first_name = name;
            }
            calls.push(call);
        }
        let makers = calls.iter().flat_map(|call| call.types.iter().map(move |_| call));
        columns.iter().zip(makers).for_each(|(column, call)| self.note_column(column.id, &call.args));
        if ordinality {
            columns.push(self.function_column("ordinality", TypeId::INT8.plain()));
        }
        let (rel, columns) =
            self.finish_functions(Rel::new(RelKind::TableFunction { calls, ordinality }, columns), &todo)?;
        let mut scope = rename(columns, alias, &first_name, 0, at)?;
        super::views::forget_dropped(&mut scope);
        if is_scalar {
            stand_for_value(&mut scope.tables[0]);
        }
        Ok((rel, scope))
    }
    fn function_column(&mut self, name: &str, ty: datum::SqlType) -> Column {
        Column { id: self.fresh(), name: name.into(), ty, source: None }
    }
}

/// The error for a column definition list after a function that has columns of its own.
fn needless_definitions(call: &SetCall) -> PlanError {
    let why = match call.types[..] {
        [only] if only.id.is_composite() => "redundant for a function returning a named composite type",
        [_] => "only allowed for functions returning \"record\"",
        _ => "redundant for a function with OUT parameters",
    };
    PlanError::new(PlanErrorKind::SyntaxError(format!("a column definition list is {why}")))
}

/// The columns that USING or NATURAL compares. `None`: the join has neither.
fn using_names(constraint: &JoinConstraint, left: &Scope, right: &Scope) -> Option<Vec<String>> {
    match constraint {
        JoinConstraint::Using { columns, .. } => Some(columns.clone()),
        JoinConstraint::Natural => {
            let is_shared = |name: &str| right.columns.iter().any(|c| !c.hidden && *c.column.name == *name);
            let common = left.columns.iter().filter(|c| !c.hidden && is_shared(&c.column.name));
            Some(common.map(|c| c.column.name.to_string()).collect())
        }
        _ => None,
    }
}

/// Gives the merged columns, which are all that `scope` has so far, the name of `USING (...) AS alias`.
fn add_using_alias(scope: &mut Scope, alias: &str, at: usize) -> Result<()> {
    let shared = Scope::of_table(ScopeTable {
        alias: alias.into(),
        schema: None,
        presence: Presence::Always,
        oid: 0,
        columns: scope.columns.clone(),
    });
    scope.check_aliases(&shared, at)?;
    scope.tables.extend(shared.tables);
    Ok(())
}

fn using_column(scope: &Scope, name: &str, side: &str, at: usize) -> Result<ScopeColumn> {
    let mut hits = scope.columns.iter().filter(|c| *c.column.name == *name);
    let Some(first) = hits.next() else {
        let what = format!("column \"{name}\" specified in USING clause does not exist in {side} table");
        return error(PlanErrorKind::UndefinedColumn(what), at);
    };
    if hits.next().is_some() {
        let what = format!("common column name \"{name}\" appears more than once in {side} table");
        return error(PlanErrorKind::AmbiguousColumn(what), at);
    }
    Ok(first.clone())
}

fn alias_scope(columns: &[Column], alias: Option<&Alias>, default: &str, at: usize) -> Result<Scope> {
    let columns =
        columns.iter().map(|c| ScopeColumn { column: c.clone(), hidden: false, expr: None }).collect();
    rename(columns, alias, default, 0, at)
}
/// The scope of one table whose columns the alias may rename.
pub(super) fn rename(
    mut columns: Vec<ScopeColumn>,
    alias: Option<&Alias>,
    default: &str,
    oid: u32,
    at: usize,
) -> Result<Scope> {
    let mut label: Arc<str> = default.into();
    if let Some(a) = alias {
        label = a.name.as_str().into();
        let visible = columns.iter().filter(|c| !c.hidden).count();
        if a.columns.len() > visible {
            let what = format!(
                "table \"{}\" has {visible} columns available but {} columns specified",
                a.name,
                a.columns.len()
            );
            return error(PlanErrorKind::InvalidColumnReference(what), at);
        }
        for (c, name) in columns.iter_mut().filter(|c| !c.hidden).zip(&a.columns) {
            c.column.name = name.as_str().into();
        }
    }
    Ok(Scope::of_table(ScopeTable { alias: label, schema: None, presence: Presence::Always, oid, columns }))
}

fn at_of(item: &TableExpr) -> usize {
    match item {
        TableExpr::Table { at, .. }
        | TableExpr::Function { at, .. }
        | TableExpr::Subquery { at, .. }
        | TableExpr::Join { at, .. } => *at,
        TableExpr::Sampled { table, .. } => at_of(table),
    }
}
