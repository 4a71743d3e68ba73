//! Binds INSERT, UPDATE and DELETE.

use super::generated::retain_changed;
use super::query::filter;
use super::row_security::Writing;
use super::scope::{Scope, ScopeColumn, ScopeTable, column_named};
use super::sets::{add_sets, fill_placeholders};
use super::views::WriteTarget;
use super::whole_row::Presence;
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{self, ConflictTarget, Expr, ExprKind, SetExpr};
use crate::parse::ddl::ObjectName;
use crate::plan::*;
use crate::row_query::ConflictQueries;
use crate::rules::number_scalar;
use crate::scalar::Scalar;
use crate::view::{Relation, TableRef};
use catalog::ColumnDescriptor;
use catalog::descriptor::{ElementState, privilege};
use catalog::row_security::Command;
use catalog::trigger::Operation;
use datum::{CastContext, Datum, SqlType, TypeId};
use kv::mvcc::LockStrength;

/// The columns that writes touch, in the descriptor's order.
pub(super) fn written(table: &TableRef) -> Vec<ColumnDescriptor> {
    table
        .descriptor
        .columns
        .iter()
        .filter(|c| c.element_state() != ElementState::DeleteOnly)
        .cloned()
        .collect()
}

impl Binder<'_> {
    pub(super) fn target_table(&mut self, name: &ObjectName, verb: &str) -> Result<TableRef> {
        match self.relation(name)? {
            Relation::Table(t) if t.descriptor.view.is_none() => {
                self.uses(t.id, t.version);
                let mut table = self.as_written(t, verb);
                self.share_identities(&mut table);
                Ok(table)
            }
            Relation::Table(_) => error(
                PlanErrorKind::WrongObjectType(format!("cannot change materialized view \"{}\"", name.name)),
                0,
            ),
            Relation::View(_) => {
                error(PlanErrorKind::WrongObjectType(format!("cannot {verb} view \"{}\"", name.name)), 0)
            }
            Relation::Virtual(v) => {
                let what = format!("cannot {verb} \"{}\": it is a system table", v.name);
                error(PlanErrorKind::WrongObjectType(what), name.at)
            }
            Relation::Sequence { .. } => error(
                PlanErrorKind::WrongObjectType(format!("cannot change sequence \"{}\"", name.name)),
                name.at,
            ),
        }
    }
    /// The value of a column that the statement does not give.
    pub(super) fn default_value(&mut self, c: &ColumnDescriptor) -> Result<Scalar> {
        let ty = c.sql_type();
        if c.identity != 0 && c.owned_sequence != 0 {
            let args = vec![Scalar::constant(Datum::Oid(c.owned_sequence), TypeId::REGCLASS)];
            let function = &datum::functions::session::NEXT_IDENTITY;
            let next = Scalar::Call { function, args, spread: false, ty: TypeId::INT8.plain() };
            return self.coerce(next, ty, CastContext::Assignment, 0);
        }
        if let Some(sql) = &self.default_of(c)? {
            let by_id = |name: &str| self.view.sequence_of_default(c, name).map(|id| id.to_string());
            let sql = &crate::parse::stored::rename_relations(sql, by_id);
            let scopes = std::mem::take(&mut self.scopes);
            let bound = self.stored_sql(sql, "DEFAULT expressions");
            self.scopes = scopes;
            return self.fit_default(bound?, &c.name, ty);
        }

        // A row that is written before the column is public gets the value of the older rows.
        let missing = c.missing_value.as_ref().filter(|_| !c.is_public() && !c.is_leaving());
        let missing = missing.and_then(|bytes| datum::value_format::decode(&mut &bytes[..]).ok());
        Ok(missing.map_or(Scalar::null(ty), |value| Scalar::constant(value, ty.id)))
    }
    /// Casts a value for storing it in a column.
    pub(super) fn assign(&mut self, value: Scalar, c: &ColumnDescriptor, at: usize) -> Result<Scalar> {
        let (from, to) = (value.ty().id, c.sql_type());
        if !self.can_cast(from, to.id, CastContext::Assignment) && !self.is_typed_by(from, to.id) {
            return Err(PlanError::new(PlanErrorKind::DatatypeMismatch(format!(
                "column \"{}\" is of type {} but expression is of type {}",
                c.name,
                to.declared().id,
                value.ty().declared().id
            )))
            .with_hint("You will need to rewrite or cast the expression.")
            .at(at));
        }
        self.coerce(value, to, CastContext::Assignment, at)
    }
    pub(super) fn writable<'c>(
        &self,
        table: &'c TableRef,
        name: &str,
        at: usize,
    ) -> Result<&'c ColumnDescriptor> {
        match column_named(&table.descriptor, name) {
            Some(c) => Ok(c),
            None => {
                let what =
                    format!("column \"{name}\" of relation \"{}\" does not exist", table.descriptor.name);
                error(PlanErrorKind::UndefinedColumn(what), at)
            }
        }
    }
    /// A scope over a row laid out as `columns`, with identities of its own.
    pub(super) fn row_scope(
        &mut self,
        table: &TableRef,
        alias: &str,
        columns: &[ColumnDescriptor],
    ) -> Result<(Scope, Vec<usize>)> {
        let (mut scope, ids) = self.stored_row_scope(table, alias, columns);
        self.expand_virtual_in((&table.descriptor.name, columns), &mut scope)?;
        Ok((scope, ids))
    }

    /// As `row_scope`, but a virtual column stands for its place in the row.
    pub(super) fn stored_row_scope(
        &mut self,
        table: &TableRef,
        alias: &str,
        columns: &[ColumnDescriptor],
    ) -> (Scope, Vec<usize>) {
        let mut ids = Vec::new();
        let mut shown = Vec::new();
        for c in columns {
            let id = self.fresh();
            self.collations.declare(id, c.collation_id);
            ids.push(id);
            if c.is_public() {
                let column = Column {
                    id,
                    name: c.name.as_str().into(),
                    ty: c.sql_type(),
                    source: Some((table.id, c.id)),
                };
                shown.push(ScopeColumn { column, hidden: c.hidden, expr: None });
            }
        }
        let schema =
            self.view.schema_name(table.descriptor.schema_id).filter(|_| alias == table.descriptor.name);
        let t = ScopeTable {
            alias: alias.into(),
            schema: schema.map(Into::into),
            presence: Presence::Always,
            oid: table.id,
            columns: shown,
        };
        (Scope::of_table(t), ids)
    }
    pub(super) fn checks(&mut self, table: &TableRef, columns: &[ColumnDescriptor]) -> Result<Vec<Check>> {
        let mut out = Vec::new();
        // As in PostgreSQL, a row that violates several is refused by the first name, and by a partition's bound last.
        let mut checks: Vec<_> = table.descriptor.enforced_checks().collect();
        checks.sort_by_key(|&c| (catalog::partitioning::is_bound_check(&c.name), &c.name));
        let checks = checks.into_iter().map(|c| (c.name.clone(), c.check_sql.clone()));
        let checks = Self::virtual_not_nulls(&table.descriptor).chain(checks);
        // What a policy refuses that is about to be in force, or may be so again, is not written. (It says so itself.)
        let change = table.descriptor.residency_change.as_ref();
        let policy = change.and_then(|c| c.generated_sql.as_ref()).map(|sql| format!("{sql} IS NOT NULL"));
        for (name, sql) in checks.chain(policy.map(|sql| (String::new(), sql))) {
            let (scope, ids) = self.row_scope(table, &table.descriptor.name, columns)?;
            let scopes = std::mem::replace(&mut self.scopes, vec![scope]);
            let bound = self.stored_sql(&sql, "check constraints");
            self.scopes = scopes;
            let mut condition = self.coerce_bool(bound?, "CHECK", 0)?;
            number_scalar(&mut condition, &ids)?;
            out.push(Check { name, condition });
        }
        Ok(out)
    }

    /// Binds the RETURNING of an UPDATE or DELETE, and adds the columns that it needs to the source.
    fn returning_over(
        &mut self,
        clause: (&[ast::SelectItem], &ast::RowNames),
        operation: Operation,
        scope: Scope,
        source: &mut Rel,
    ) -> Result<Option<Returning>> {
        let (ids, mut extras): (Vec<usize>, _) = (source.columns.iter().map(|c| c.id).collect(), Vec::new());
        let returning = self.returning(clause, operation, scope, &ids, &mut extras)?;
        if !extras.is_empty() {
            let columns = source.columns.clone();
            *source = std::mem::replace(source, Rel::one_row()).project(columns, extras);
        }
        Ok(returning)
    }

    fn returning_of_insert(
        &mut self,
        s: &ast::Insert,
        into: &WriteTarget,
        columns: &[ColumnDescriptor],
    ) -> Result<Option<Returning>> {
        let (table, clause) = (&into.table, (&s.returning[..], &s.row_names));
        let row = |binder: &mut Self| -> Result<(Scope, Vec<usize>)> {
            let (scope, ids) =
                binder.row_scope(table, s.alias.as_ref().unwrap_or(&table.descriptor.name), columns)?;
            binder.mark_target(table, &scope.columns);
            Ok((binder.target_scope(into, scope)?, ids))
        };
        let (mut scope, mut ids) = row(self)?;
        self.add_xmax(s, &mut scope, &mut ids)?;

        let is_upsert = s.on_conflict.as_ref().is_some_and(|conflict| conflict.update.is_some());
        if !is_upsert || s.row_names.old.is_none() {
            return self.returning(clause, Operation::Insert, scope, &ids, &mut Vec::new());
        }
        let (old_scope, old_ids) = row(self)?;
        self.returning_of_upsert(clause, (scope, &ids), (old_scope, &old_ids))
    }

    pub(super) fn insert(&mut self, s: &ast::Insert) -> Result<Insert> {
        let named = self.cte_names.len();
        if let Some(with) = &s.with {
            self.with(with)?;
        }
        let into = self.write_target(&s.table, "insert into")?;
        let (s, table) = (&*self.insert_into(&into, s)?, into.table.clone());

        let columns = written(&into.with_defaults);
        let mut targets: Vec<(ColumnDescriptor, usize)> = Vec::new();
        if s.columns.is_empty() {
            targets.extend(table.descriptor.visible_columns().map(|c| (c.clone(), s.at)));
        }
        for (name, at) in &s.columns {
            let c = self.writable(&table, name, *at)?;
            let are_parts = |earlier: usize| s.part(earlier).is_some() && s.part(targets.len()).is_some();
            if targets.iter().enumerate().any(|(earlier, (t, _))| t.id == c.id && !are_parts(earlier)) {
                let what = format!("column \"{name}\" specified more than once");
                return error(PlanErrorKind::DuplicateColumn(what), *at);
            }
            targets.push((c.clone(), *at));
        }
        let mut given = 0;
        let source = match &s.source {
            None => {
                let row = columns.iter().map(|c| self.default_value(c)).collect::<Result<Vec<_>>>()?;
                self.values_rel(vec![row], &columns)
            }
            Some(q) => {
                let simple =
                    q.with.is_none() && q.order_by.is_empty() && q.limit.is_none() && q.offset.is_none();
                match &q.body {
                    SetExpr::Values(rows) if simple => {
                        given = rows.iter().map(Vec::len).max().unwrap_or(0);
                        self.insert_values(s, rows, &columns, &targets)?
                    }
                    _ => {
                        let rel = self.insert_query(s, q, &columns, &targets)?;
                        given = rel.inputs().first().map_or(targets.len(), |query| query.columns.len());
                        rel
                    }
                }
            }
        };
        self.need_on_target(&into, privilege::INSERT, targets.iter().take(given).map(|(c, _)| c.id));
        let generated = self.generated(&table, &columns)?;
        let checks = self.checks(&table, &columns)?;
        let on_conflict = match &s.on_conflict {
            Some(c) => Some(self.on_conflict(s, c, &into, &columns)?),
            None => None,
        };
        let returning = self.returning_of_insert(s, &into, &columns)?;
        let view_checks = self.view_checks(&into, &columns)?;
        let is_upsert = s.on_conflict.as_ref().is_some_and(|conflict| conflict.update.is_some());
        let writing = if is_upsert { Writing::Upsert } else { Writing::Insert };
        let row_checks = self.row_checks(&table, into.role(), writing, &columns)?;
        self.pass_reads_down(&into);
        self.cte_names.truncate(named);
        let is_given_at = |place: usize| match s.source.as_ref().map(|query| &query.body) {
            Some(SetExpr::Values(rows)) => rows.iter().any(|row| {
                // `x.*` stands for several values, so only a row without one says which is at the place.
                let has_places =
                    !row.iter().any(|value| matches!(value.kind, ExprKind::Star(_) | ExprKind::Field { .. }));
                !has_places || row.get(place).is_some_and(|value| !matches!(value.kind, ExprKind::Default))
            }),
            query => query.is_some(),
        };
        let is_given =
            |c: &ColumnDescriptor| targets.iter().position(|(t, _)| t.id == c.id).is_some_and(is_given_at);
        let made_unique = columns.iter().filter(|c| !is_given(c) && c.makes_unique_values()).map(|c| c.id);
        let made_unique = made_unique.collect();
        let columns = columns.iter().map(|c| c.id).collect();
        Ok(Insert {
            table,
            source,
            columns,
            generated,
            checks,
            view_checks,
            row_checks,
            on_conflict,
            returning,
            made_unique,
            sources: Default::default(),
        })
    }
    fn values_rel(&mut self, rows: Vec<Vec<Scalar>>, columns: &[ColumnDescriptor]) -> Rel {
        let out = columns
            .iter()
            .map(|c| Column {
                id: self.fresh(),
                name: c.name.as_str().into(),
                ty: c.sql_type(),
                source: None,
            })
            .collect();
        Rel::new(RelKind::Values(rows), out)
    }
    fn too_many(
        given: usize,
        targets: &[(ColumnDescriptor, usize)],
        s: &ast::Insert,
        at: usize,
    ) -> Result<()> {
        if given > targets.len() {
            let what = "INSERT has more expressions than target columns".to_string();
            return error(PlanErrorKind::SyntaxError(what), at);
        }
        if given < targets.len() && !s.columns.is_empty() {
            let what = "INSERT has more target columns than expressions".to_string();
            return error(PlanErrorKind::SyntaxError(what), targets[given].1);
        }
        Ok(())
    }
    /// Whether a statement may give the column a value.
    pub(super) fn check_insertable(c: &ColumnDescriptor, s: &ast::Insert) -> Result<()> {
        if c.generated_sql.is_some() {
            let what = format!("cannot insert a non-DEFAULT value into column \"{}\"", c.name);
            return Err(PlanError::new(PlanErrorKind::GeneratedAlways(what))
                .with_detail(format!("Column \"{}\" is a generated column.", c.name)));
        }
        if c.identity == 1 && s.overriding != Some(true) {
            return Err(PlanError::new(PlanErrorKind::GeneratedAlways(format!(
                "cannot insert a non-DEFAULT value into column \"{}\"",
                c.name
            )))
            .with_detail(format!("Column \"{}\" is an identity column defined as GENERATED ALWAYS.", c.name))
            .with_hint("Use OVERRIDING SYSTEM VALUE to override."));
        }
        Ok(())
    }
    fn insert_values(
        &mut self,
        s: &ast::Insert,
        rows: &[Vec<Expr>],
        columns: &[ColumnDescriptor],
        targets: &[(ColumnDescriptor, usize)],
    ) -> Result<Rel> {
        let mut out = Vec::with_capacity(rows.len());
        for row in rows {
            let row = &*self.with_fields_listed(row)?;
            Self::too_many(row.len(), targets, s, row.get(targets.len()).map_or(0, |e| e.at))?;
            let mut given: Vec<Option<Scalar>> = vec![None; columns.len()];
            for (place, (e, (c, _))) in row.iter().zip(targets).enumerate() {
                if let Some(part) = s.part(place).filter(|_| matches!(e.kind, ExprKind::Default)) {
                    return Err(super::parts::no_default(part, e.at));
                }
                if matches!(e.kind, ExprKind::Default) || (c.identity != 0 && s.overriding == Some(false)) {
                    continue;
                }
                Self::check_insertable(c, s)?;
                let value = match rows {
                    [_] => self.expr_with_sets(e, "VALUES")?,
                    _ => self.plain_expr(e, "VALUES")?,
                };
                if let Some(i) = columns.iter().position(|x| x.id == c.id) {
                    given[i] =
                        Some(self.inserted(given[i].take(), s.part(place), (value, e.location()), c)?);
                }
            }
            let mut full = Vec::with_capacity(columns.len());
            for (value, c) in given.into_iter().zip(columns) {
                full.push(match value {
                    Some(v) => v,
                    None => self.default_value(c)?,
                });
            }
            out.push(full);
        }

        let (calls, mut rel) = (std::mem::take(&mut self.state().sets), self.values_rel(out, columns));
        if !calls.is_empty()
            && let RelKind::Values(rows) = &mut rel.kind
        {
            let mut exprs = rows.swap_remove(0);
            exprs.iter_mut().for_each(|expr| fill_placeholders(expr, &|_| true));
            rel.kind = RelKind::Project { input: Box::new(add_sets(Rel::one_row(), calls)), exprs };
        }
        Ok(rel)
    }

    fn insert_query(
        &mut self,
        s: &ast::Insert,
        q: &ast::Query,
        columns: &[ColumnDescriptor],
        targets: &[(ColumnDescriptor, usize)],
    ) -> Result<Rel> {
        self.untyped = true;
        let rel = self.query(q)?;
        Self::too_many(rel.columns.len(), targets, s, q.at)?;
        let types: Vec<SqlType> = targets
            .iter()
            .enumerate()
            .map(|(place, (c, _))| self.type_of_part(c.sql_type(), s.part(place)))
            .collect();
        let rel = self.give_types(rel, &types, q.at)?;
        let mut exprs = Vec::new();
        for c in columns {
            let mut given = None;
            let is_overridden = c.identity != 0 && s.overriding == Some(false);
            for (place, ((target, _), col)) in targets.iter().zip(&rel.columns).enumerate() {
                if target.id == c.id && !is_overridden {
                    Self::check_insertable(c, s)?;
                    given = Some(self.inserted(
                        given,
                        s.part(place),
                        (Scalar::column(col.id, col.ty), q.at),
                        c,
                    )?);
                }
            }
            exprs.push(given.map_or_else(|| self.default_value(c), Ok)?);
        }
        let mut out: Vec<Column> = Vec::new();
        for (e, c) in exprs.iter().zip(columns) {
            out.push(self.output_column(e, &c.name, &out, &[]));
        }
        Ok(Rel::new(RelKind::Project { input: Box::new(rel), exprs }, out))
    }
    fn on_conflict(
        &mut self,
        s: &ast::Insert,
        c: &ast::ConflictClause,
        into: &WriteTarget,
        columns: &[ColumnDescriptor],
    ) -> Result<OnConflict> {
        let table = &into.with_defaults;
        let descriptor = &table.descriptor;
        let unique = || descriptor.all_indexes().filter(|i| i.keeps_rows_apart() && i.is_public());
        let mut arbiters = Vec::new();
        match &c.target {
            ConflictTarget::None => {
                if c.update.is_some() {
                    return Err(PlanError::new(PlanErrorKind::SyntaxError(
                        "ON CONFLICT DO UPDATE requires inference specification or constraint name".into(),
                    ))
                    .with_hint("For example, ON CONFLICT (column_name).")
                    .at(c.at));
                }
            }
            ConflictTarget::Keys(keys, condition) => {
                let alias = s.alias.as_deref().unwrap_or(&descriptor.name);
                arbiters = self.arbiters(into, alias, keys, condition.as_deref())?;
            }
            ConflictTarget::Constraint(name) => match unique().find(|i| i.name == *name) {
                Some(i) if i.is_exclusion && c.update.is_some() => {
                    let what = "ON CONFLICT DO UPDATE not supported with exclusion constraints";
                    return Err(PlanError::new(PlanErrorKind::WrongObjectType(what.to_owned())));
                }
                Some(i) => arbiters.push(i.id),
                None => {
                    let what =
                        format!("constraint \"{name}\" for table \"{}\" does not exist", descriptor.name);
                    return error(PlanErrorKind::UndefinedObject(what), c.at);
                }
            },
        }
        if unique().any(|i| i.is_deferrable() && (arbiters.is_empty() || arbiters.contains(&i.id))) {
            let what = "ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters";
            return Err(datum::DatumError::ObjectNotInPrerequisiteState(what.to_owned()).into());
        }
        if !arbiters.is_empty() {
            let indexes = unique().filter(|index| arbiters.contains(&index.id));
            let read = indexes.flat_map(|index| {
                index.columns.iter().map(|key| key.column_id).chain(index.input_column_ids())
            });
            self.need_on_target(into, privilege::SELECT, read.filter(|id| *id != 0));
            self.reads.has_read_target = true;
        }
        let Some((assignments, condition)) = &c.update else {
            return Ok(OnConflict {
                arbiters,
                action: ConflictAction::Nothing,
                queries: ConflictQueries::default(),
                visible: Vec::new(),
            });
        };

        let visible =
            if into.is_view() { self.view_conditions(into, columns, |_| true)? } else { Vec::new() };
        let alias = s.alias.clone().unwrap_or_else(|| descriptor.name.clone());
        let (scope, mut ids) = self.row_scope(table, &alias, columns)?;
        let (excluded, excluded_ids) = self.row_scope(table, "excluded", columns)?;
        ids.extend(excluded_ids);
        [&scope, &excluded].into_iter().for_each(|row| self.mark_target(table, &row.columns));
        let (mut scope, excluded) = (self.target_scope(into, scope)?, self.target_scope(into, excluded)?);
        // unqualified names mean the table, as in PostgreSQL they would be ambiguous only if excluded shared the scope
        scope.tables.extend(excluded.tables);
        self.scopes.push(scope);
        let out = (|| {
            let mut bound = self.assignments(table, columns, assignments)?;
            self.need_on_target(into, privilege::UPDATE, bound.iter().map(|(at, _)| columns[*at].id));
            let mut filter = match condition {
                Some(f) => {
                    let b = self.plain_expr(f, "WHERE")?;
                    Some(self.coerce_bool(b, "WHERE", f.location())?)
                }
                None => None,
            };
            let queries = ConflictQueries {
                filter: self.over_row(filter.iter_mut().collect(), &ids)?,
                assignments: self.over_row(bound.iter_mut().map(|(_, e)| e).collect(), &ids)?,
            };
            Ok(OnConflict {
                arbiters,
                action: ConflictAction::Update { assignments: bound, filter },
                queries,
                visible,
            })
        })();
        self.scopes.pop();
        out
    }
    /// The target's scan, locked, of all columns that writes touch.
    pub(super) fn target_scan(
        &mut self,
        table: &TableRef,
        alias: &str,
        columns: &[ColumnDescriptor],
        strength: LockStrength,
    ) -> Result<(Rel, Scope)> {
        let (scope, ids) = self.row_scope(table, alias, columns)?;
        self.mark_target(table, &scope.columns);
        let out: Vec<Column> = columns
            .iter()
            .zip(&ids)
            .map(|(c, id)| Column {
                id: *id,
                name: c.name.as_str().into(),
                ty: c.sql_type(),
                source: Some((table.id, c.id)),
            })
            .collect();
        let lock = RowLock::of_write(strength);
        let (mut rel, _) = self.scan(table, alias, Some(lock));
        if let RelKind::Scan(s) = &mut rel.kind {
            s.fetch = columns.iter().map(|c| c.id).collect();
            s.fetch_ids = ids.clone();
            s.output = (0..columns.len()).collect();
        }
        rel.columns = out;
        Ok((rel, scope))
    }

    /// As `target_scan`, or the rows of a view for its INSTEAD OF triggers. Nothing locks those.
    fn changed_rows(
        &mut self,
        table: &TableRef,
        alias: &str,
        columns: &[ColumnDescriptor],
        strength: LockStrength,
    ) -> Result<(Rel, Scope)> {
        if !table.descriptor.is_plain_view() {
            return self.target_scan(table, alias, columns, strength);
        }

        let (rows, shown) = self.rows_of(table, alias)?;
        let (scope, _) = self.row_scope(table, alias, columns)?;
        self.mark_target(table, &scope.columns);
        let own = scope.columns.iter().map(|own| own.column.clone());
        Ok((rows.project(Vec::new(), own.zip(shown.iter().map(ScopeColumn::scalar)).collect()), scope))
    }

    fn with_from(
        &mut self,
        target: Rel,
        scope: Scope,
        from: &[ast::TableExpr],
        at: usize,
    ) -> Result<(Rel, Scope)> {
        if from.is_empty() {
            return Ok((target, scope));
        }
        let (other, other_scope) = self.table_list(from)?;
        scope.check_aliases(&other_scope, at)?;
        let columns: Vec<Column> = target.columns.iter().chain(&other.columns).cloned().collect();
        let output = (0..columns.len()).collect();
        let join = Join {
            kind: JoinKind::Inner,
            left: target,
            right: other,
            on: vec![],
            residual: None,
            strategy: JoinStrategy::Nested,
            output,
            null_aware: false,
        };
        let mut scope = scope;
        scope.merge(other_scope);
        Ok((Rel::new(RelKind::Join(Box::new(join)), columns), scope))
    }
    pub(super) fn update(&mut self, s: &ast::Update) -> Result<Update> {
        let named = self.cte_names.len();
        if let Some(with) = &s.with {
            self.with(with)?;
        }
        let into = self.write_target(&s.table, "update")?;
        let table = into.table.clone();

        let columns = written(&table);
        let alias = s.alias.clone().unwrap_or_else(|| s.table.name.clone());
        // Only the values tell whether a key changes: the executor then asks for the stronger lock.
        let (target, scope) = self.changed_rows(&table, &alias, &columns, LockStrength::NoKeyUpdate)?;
        let (target, scope) = self.target_rows(&into, target, scope)?;
        let target = self.at_cursor(s.current_of.as_ref(), &into, target)?;
        let (mut rel, scope) = self.with_from(target, scope, &s.from, s.at)?;
        self.scopes.push(scope.clone());
        let out: Result<(Option<Scalar>, Vec<(usize, Scalar)>)> = (|| {
            let mut predicate = None;
            if let Some(f) = &s.filter {
                let b = self.plain_expr(f, "WHERE")?;
                predicate = Some(self.coerce_bool(b, "WHERE", f.location())?);
            }
            Ok((
                predicate,
                self.assignments(&into.with_defaults, &columns, &into.assignments(&s.assignments)?)?,
            ))
        })();
        self.scopes.pop();
        let (predicate, mut assignments) = out?;
        self.need_on_target(&into, privilege::UPDATE, assignments.iter().map(|(at, _)| columns[*at].id));
        if let Some(p) = predicate {
            rel = filter(rel, p);
        }
        // Subqueries are computed below, as further columns of the source.
        let mut exprs: Vec<Scalar> = rel.columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
        let mut out_columns = rel.columns.clone();
        for (_, e) in &mut assignments {
            if e.any(&mut |s| matches!(s, Scalar::Subquery(_))) {
                let column = Column { id: self.fresh(), name: "value".into(), ty: e.ty(), source: None };
                let value = std::mem::replace(e, Scalar::column(column.id, column.ty));
                out_columns.push(column);
                exprs.push(value);
            }
        }
        if exprs.len() > rel.columns.len() {
            rel = Rel::new(RelKind::Project { input: Box::new(rel), exprs }, out_columns);
        }
        let ids: Vec<usize> = rel.columns.iter().map(|c| c.id).collect();
        for (_, e) in &mut assignments {
            number_scalar(e, &ids)?;
        }
        let mut generated = self.generated(&table, &columns)?;
        let assigned: Vec<usize> = assignments.iter().map(|(i, _)| *i).collect();
        retain_changed(&mut generated, (&table, &columns), &assigned);
        let fills_column = self.altered_table_id == Some(table.id);
        let mut checks = self.checks(&table, &columns)?;
        checks.retain(|check| !fills_column || check.is_of_residency());
        let returning =
            self.returning_over((&s.returning, &s.row_names), Operation::Update, scope, &mut rel)?;
        self.cte_names.truncate(named);
        let view_checks = self.view_checks(&into, &columns)?;
        self.restrict_target(&into, Command::Update, &mut rel)?;
        let row_checks = self.row_checks(&table, into.role(), Writing::Update, &columns)?;
        self.pass_reads_down(&into);
        let columns = columns.iter().map(|c| c.id).collect();
        Ok(Update {
            table,
            source: rel,
            columns,
            assignments,
            generated,
            checks,
            fills_column,
            view_checks,
            row_checks,
            returning,
            sources: Default::default(),
        })
    }
    pub(super) fn delete(&mut self, s: &ast::Delete) -> Result<Delete> {
        let named = self.cte_names.len();
        if let Some(with) = &s.with {
            self.with(with)?;
        }
        let into = self.write_target(&s.table, "delete from")?;
        let table = into.table.clone();
        self.need_on_target(&into, privilege::DELETE, std::iter::empty());
        let columns = written(&table);
        let alias = s.alias.clone().unwrap_or_else(|| s.table.name.clone());
        let (target, scope) = self.changed_rows(&table, &alias, &columns, LockStrength::Exclusive)?;
        let (target, scope) = self.target_rows(&into, target, scope)?;
        let target = self.at_cursor(s.current_of.as_ref(), &into, target)?;
        let (mut rel, scope) = self.with_from(target, scope, &s.using, s.at)?;
        if let Some(f) = &s.filter {
            self.scopes.push(scope.clone());
            let b = self.plain_expr(f, "WHERE");
            self.scopes.pop();
            rel = filter(rel, self.coerce_bool(b?, "WHERE", f.location())?);
        }
        let returning =
            self.returning_over((&s.returning, &s.row_names), Operation::Delete, scope, &mut rel)?;
        self.cte_names.truncate(named);
        self.restrict_target(&into, Command::Delete, &mut rel)?;
        self.pass_reads_down(&into);
        let columns = columns.iter().map(|c| c.id).collect();
        Ok(Delete {
            table,
            source: rel,
            columns,
            row_checks: Vec::new(),
            returning,
            sources: Default::default(),
        })
    }
}
