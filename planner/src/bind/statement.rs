//! From a parsed statement to a finished plan.

use super::Binder;
use super::generated::NamedColumn;
use super::steps::Declared;
use super::whole_row::Markers;
use crate::budget::bounded;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, Statement, StatementKind, TypeName};
use crate::parse::ddl::{
    AlterTable, ColumnDef, CreateTable, CreateTableAs, Ddl, PolicyCode, Session, TEMPORARY_SCHEMA,
    TableConstraint,
};
use crate::parse::view::ViewStatement;
use crate::plan::*;
use crate::rules;
use crate::scalar::Scalar;
use crate::view::{CatalogView, Relation};
use datum::{CastContext, SqlType, TypeId};

/// Binds, rewrites and finishes a statement. `types`: the declared types of its parameters as far as the client gave them
/// (`None` or missing: inferred).
///
/// # Errors
/// For the client, with the position in the text.
pub fn bind(statement: &Statement, view: &dyn CatalogView, types: &[Option<SqlType>]) -> Result<Plan> {
    bounded(|| {
        let (b, kind) = unfinished(statement, view, types, BindAs::Statement, &[])?;
        finished(b, kind, None)
    })
}

/// What a statement is bound as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BindAs {
    Statement,
    /// The query of DECLARE.
    Cursor,
    /// Its parameters stand for constants. Those of type `unknown` are strings.
    Template,
}

/// The first half of `bind`, which ends before the rules.
pub(crate) fn unfinished<'a>(
    statement: &Statement,
    view: &'a dyn CatalogView,
    types: &[Option<SqlType>],
    bind_as: BindAs,
    literals: &[crate::plan::FixedLiteral],
) -> Result<(Binder<'a>, PlanKind)> {
    let is_template = bind_as == BindAs::Template;
    let mut parameters: Vec<Option<SqlType>> =
        types.iter().map(|t| t.filter(|t| is_template || t.id.0 != 0 && t.id != TypeId::UNKNOWN)).collect();
    parameters.resize(parameters.len().max(statement.parameters as usize), None);

    let binder = || Binder {
        strings: is_template.then(Default::default),
        variables: statement.variables.clone(),
        altered_table_id: statement.altered_table_id,
        fixed_literals: literals.to_vec(),
        views: super::views::Views::of_statement(statement),
        ..Binder::new(view, parameters.clone())
    };
    let bind_kind = |b: &mut Binder<'a>| match bind_as {
        BindAs::Cursor => b.cursor_query(statement),
        BindAs::Statement | BindAs::Template => b.statement(statement, types),
    };
    let mut b = binder();
    let mut kind = bind_kind(&mut b)?;
    let stamps = b.stamps.for_second_pass();
    if b.markers == Markers::Missed || stamps.is_some() {
        let markers = if b.markers == Markers::Missed { Markers::On } else { Markers::Off };
        b = Binder { markers, stamps: stamps.unwrap_or_default(), ..binder() };
        kind = bind_kind(&mut b)?;
    }
    Ok((b, kind))
}

/// The second half.
pub(crate) fn finished(
    mut b: Binder<'_>,
    kind: PlanKind,
    probes: Option<&mut rules::Probes>,
) -> Result<Plan> {
    let parameters = std::mem::take(&mut b.parameters)
        .into_iter()
        .enumerate()
        .map(|(i, t)| t.ok_or_else(|| indeterminate(i)))
        .collect::<Result<Vec<_>>>()?;
    let mut plan = rules::finish(b, kind, parameters, probes)?;
    plan.number_operators();

    // Folding passes over the errors of constants, and so over one that the budget has caused.
    datum::budget::check(0)?;
    Ok(plan)
}

fn indeterminate(index: usize) -> PlanError {
    let what = format!("could not determine data type of parameter ${}", index + 1);
    PlanError::new(PlanErrorKind::IndeterminateDatatype(what))
}

/// The arguments of EXECUTE, cast to the prepared statement's parameter types.
///
/// # Errors
/// `SyntaxError`: their number is wrong; `DatatypeMismatch`; and others of expressions.
pub fn execute_arguments(
    arguments: &[Expr],
    types: &[SqlType],
    name: &str,
    view: &dyn CatalogView,
) -> Result<Vec<Scalar>> {
    if arguments.len() != types.len() {
        return Err(PlanError::new(PlanErrorKind::SyntaxError(format!(
            "wrong number of parameters for prepared statement \"{name}\""
        )))
        .with_detail(format!("Expected {} parameters but got {}.", types.len(), arguments.len())));
    }
    let mut b = Binder::new(view, vec![]);
    arguments
        .iter()
        .zip(types)
        .enumerate()
        .map(|(i, (e, ty))| {
            let s = b.plain_expr(e, "EXECUTE parameters")?;
            if s.any(&mut |s| matches!(s, Scalar::Subquery(_))) {
                let what = "cannot use subquery in EXECUTE parameter".to_string();
                return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)).at(e.at));
            }
            if !super::resolve::can_coerce(s.ty().id, ty.id, CastContext::Assignment) {
                return Err(PlanError::new(PlanErrorKind::DatatypeMismatch(format!(
                    "parameter ${} of type {} cannot be coerced to the expected type {}",
                    i + 1,
                    s.ty().id,
                    ty.id
                )))
                .with_hint("You will need to rewrite or cast the expression.")
                .at(e.at));
            }
            let value = b.coerce(s, *ty, CastContext::Assignment, e.at)?;
            b.check_calls().map(|()| value)
        })
        .collect()
}

/// An expression that stands for one value, outside of any query. `place`: what an error calls it.
///
/// # Errors
/// It names a column or a parameter, or is wrong in itself.
pub fn constant(expr: &Expr, place: &'static str, view: &dyn CatalogView) -> Result<Scalar> {
    let mut binder = Binder::new(view, vec![]);
    let scalar = binder.plain_expr(expr, place)?;
    binder.check_calls()?;
    if scalar.any(&mut |s| matches!(s, Scalar::Subquery(_))) {
        let what = format!("cannot use subquery in {place}");
        return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)).at(expr.at));
    }
    Ok(scalar)
}

impl Binder<'_> {
    pub(super) fn statement(&mut self, s: &Statement, types: &[Option<SqlType>]) -> Result<PlanKind> {
        self.declared = Declared::of(&s.kind);
        Ok(match &s.kind {
            StatementKind::Empty => PlanKind::Empty,
            StatementKind::Query(q) => {
                let rel = self.query(q)?;
                PlanKind::Query(Box::new(rel))
            }
            StatementKind::ExplainResidency(e) => PlanKind::Query(Box::new(self.explain_residency(e)?)),
            StatementKind::Insert(i) => PlanKind::Insert(Box::new(self.insert(i)?)),
            StatementKind::Update(u) => PlanKind::Update(Box::new(self.update(u)?)),
            StatementKind::Delete(d) => PlanKind::Delete(Box::new(self.delete(d)?)),
            StatementKind::Merge(m) => self.merge(m)?,
            StatementKind::Refill(view_id, half) => self.refill(*view_id, *half)?,
            StatementKind::Copy(c) => self.copy(c)?,
            StatementKind::Explain {
                analyze,
                verbose,
                costs,
                distsql,
                consistency,
                json,
                timing,
                generic,
                statement,
            } => {
                let inner = bind(statement, self.view, types)?;
                if !*generic || s.variables.is_some() {
                    self.parameters = inner.parameters.iter().map(|t| Some(*t)).collect();
                }
                PlanKind::Explain(Box::new(Explain {
                    analyze: *analyze,
                    verbose: *verbose,
                    costs: *costs,
                    distsql: *distsql,
                    consistency: *consistency,
                    json: *json,
                    timing: *timing,
                    statement: inner,
                }))
            }
            StatementKind::Ddl(d) => {
                let mut d = d.clone();
                if let Some(name) = d.created_name().filter(|_| self.view.creates_temporary_objects()) {
                    name.schema.get_or_insert_with(|| TEMPORARY_SCHEMA.to_owned());
                }
                check_persistence(&d)?;
                self.resolve_ddl(&mut d)?;
                self.check_ddl(&d)?;
                PlanKind::Ddl(d)
            }
            StatementKind::Session(session) => {
                let mut session = session.clone();
                match session.as_mut() {
                    Session::Prepare { types, type_names, statement, .. } => {
                        // The parameters of a PREPAREd statement are its own.
                        self.parameters.clear();
                        let resolve =
                            |t: &Option<TypeName>| t.as_ref().map(|t| self.resolve_type(t)).transpose();
                        *types = type_names.iter().map(resolve).collect::<Result<_>>()?;
                        self.require_types(statement, types)?;
                    }
                    // A name that fails here is looked up again in the newest catalog.
                    Session::LockTable { tables, .. } => {
                        for name in tables {
                            // Asking loads them. They are no uses of the plan, which would wait in spite of NOWAIT.
                            match self.relation(name)? {
                                Relation::View(view) => drop(super::views::locked_below(&view, self.view)),
                                Relation::Table(table) => {
                                    drop(crate::partitions::descendants(&table, self.view))
                                }
                                _ => {}
                            }
                        }
                    }
                    Session::Call(call, at) => return self.procedure(call, *at),
                    Session::DeclareCursor { query, .. } => self.parameters_of(query)?,
                    Session::Split(split) => split
                        .query
                        .iter()
                        .chain(&split.expiration)
                        .try_for_each(|query| self.parameters_of(query))?,
                    Session::Citus(call) => self.parameters_of(&call.query)?,
                    _ => {}
                }
                PlanKind::Session(session)
            }
        })
    }

    /// PREPARE refuses a parameter that only IS NULL asks about. In the protocol it is text: drivers send NULL without a type.
    fn require_types(&self, statement: &Statement, types: &[Option<SqlType>]) -> Result<()> {
        let mut parameters = types.to_vec();
        parameters.resize(types.len().max(statement.parameters as usize), None);
        let mut strict = Binder { null_tests_untyped: true, ..Binder::new(self.view, parameters) };

        // Other errors are reported when the statement is planned.
        let is_bound = strict.statement(statement, types).is_ok();
        match strict.parameters.iter().position(Option::is_none) {
            Some(index) if is_bound => Err(indeterminate(index)),
            _ => Ok(()),
        }
    }

    /// Defaults must fit their columns, and checks be conditions over them; what is wrong with them is said now.
    fn check_ddl(&mut self, d: &Ddl) -> Result<()> {
        self.lowering.takes_names = true;
        match d {
            Ddl::CreateTable(t) => {
                let mut columns: Vec<NamedColumn> = t.columns.iter().map(NamedColumn::from).collect();
                columns.extend(t.likes.iter().flat_map(|like| self.columns_like(like)));
                for parent in &t.inherits {
                    self.relation(parent)?;
                }
                let mut inherited = super::partitions::inherited_columns(self.view, t);
                inherited.retain(|above| columns.iter().all(|own| own.name != above.name));
                columns.extend(inherited.iter().map(NamedColumn::from));
                t.columns.iter().try_for_each(|c| self.check_column(&t.name.name, &columns, c))?;
                for option in t.partitioning.of.iter().flat_map(|of| &of.options) {
                    option
                        .default_sql
                        .iter()
                        .try_for_each(|sql| self.check_new_default(&columns, &option.name, sql))?;
                }
                self.check_constraints(&t.name.name, &columns, &t.constraints)
            }
            Ddl::AlterTable { name, actions, .. } => {
                let mut columns: Vec<NamedColumn> =
                    match self.view.relation(name.schema.as_deref(), &name.name) {
                        Some(Relation::Table(t) | Relation::View(t)) => {
                            t.descriptor.columns.iter().map(NamedColumn::from).collect()
                        }
                        // The router says what is wrong with the name.
                        _ => return Ok(()),
                    };
                // New types hold for the whole statement.
                for action in actions {
                    if let AlterTable::AlterColumnType { name, ty, collate, .. } = action {
                        columns
                            .iter_mut()
                            .filter(|c| c.name == *name)
                            .for_each(|c| (c.ty, c.collation_id) = (*ty, collate.id));
                    }
                }
                for action in actions {
                    match action {
                        AlterTable::AddColumn { column, constraints, .. } => {
                            columns.retain(|c| c.name != column.name);
                            columns.push(column.into());
                            self.check_column(&name.name, &columns, column)?;
                            self.check_constraints(&name.name, &columns, constraints)?;
                        }
                        AlterTable::AddConstraint(constraint) => {
                            self.check_constraints(&name.name, &columns, std::slice::from_ref(constraint))?;
                        }
                        AlterTable::SetDefault { column, sql } => {
                            self.check_new_default(&columns, column, sql)?;
                        }
                        AlterTable::AlterColumnType { using_sql: Some(sql), .. } => {
                            super::conversion::refuse_whole_row(&name.name, &columns, sql)?;
                        }
                        AlterTable::SetExpression { column, generation } => {
                            // The schema change says what is wrong with any other column.
                            if let Some(own) = columns.iter().find(|own| own.name == *column && own.generated)
                            {
                                let def = ColumnDef::plain(column, own.ty);
                                self.check_generation(&name.name, &columns, &def, generation)?;
                            }
                        }
                        _ => {}
                    }
                }
                Ok(())
            }
            Ddl::View(ViewStatement::Alter { as_table, .. }) => self.check_ddl(as_table),
            Ddl::Type(statement) => self.check_type_statement(statement),
            Ddl::CreateTableAs(CreateTableAs { query, .. }) => self.parameters_of(query),
            Ddl::CreatePolicyModule { source, .. } | Ddl::ReplacePolicyModule { source, .. } => {
                if let PolicyCode::Parameter(index) = source.code {
                    self.parameters[index] = Some(TypeId::BYTEA.plain());
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
    /// The types of a statement's parameters follow from the query in it.
    fn parameters_of(&mut self, query: &Statement) -> Result<()> {
        let types = std::mem::take(&mut self.parameters);
        self.parameters = bind(query, self.view, &types)?.parameters.into_iter().map(Some).collect();
        Ok(())
    }
    /// `table` is empty for a domain.
    pub(super) fn check_constraints(
        &mut self,
        table: &str,
        columns: &[NamedColumn],
        constraints: &[TableConstraint],
    ) -> Result<()> {
        for constraint in constraints {
            let TableConstraint::Check { expr, .. } = constraint else { continue };
            let (mut scope, _) = self.definition_scope(table, columns);
            if !table.is_empty() {
                self.admit_system_columns(&mut scope, expr)?;
            }
            self.scopes.push(scope);
            let bound = self.stored_expr(expr, "check constraints");
            self.scopes.pop();
            let bound = bound?;
            if bound.any(&mut |s| matches!(s, Scalar::Subquery(_))) {
                let what = "cannot use subquery in check constraint".to_string();
                return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)).at(expr.location()));
            }
            self.coerce_bool(bound, "CHECK", expr.location())?;
        }
        Ok(())
    }
    /// `columns`: all of the table's, `c` too.
    pub(super) fn check_column(&mut self, table: &str, columns: &[NamedColumn], c: &ColumnDef) -> Result<()> {
        if let Some(generation) = &c.generated {
            return self.check_generation(table, columns, c, generation);
        }
        let Some(sql) = &c.default_sql else { return Ok(()) };
        let e = crate::parse::parse_expr(sql)?;
        let bound = self.stored_expr(&e, "DEFAULT expressions").map_err(|mut e| {
            e.0.position = None;
            if let PlanErrorKind::UndefinedColumn(_) | PlanErrorKind::MissingFromEntry(_) = e.kind() {
                return PlanError::new(PlanErrorKind::FeatureNotSupported(
                    "cannot use column reference in DEFAULT expression".into(),
                ));
            }
            e
        })?;
        if bound.any(&mut |s| matches!(s, Scalar::Subquery(_))) {
            let what = "cannot use subquery in DEFAULT expression".to_string();
            return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)));
        }
        self.fit_column(bound, c).map(|_| ())
    }
    /// Casts the value that a definition gives a column.
    pub(super) fn fit_column(&mut self, bound: Scalar, c: &ColumnDef) -> Result<Scalar> {
        self.fit_default(bound, &c.name, c.ty)
    }

    pub(super) fn fit_default(&mut self, bound: Scalar, column: &str, ty: SqlType) -> Result<Scalar> {
        let from = bound.ty().id;
        if !self.can_cast(from, ty.id, CastContext::Assignment) {
            return Err(PlanError::new(PlanErrorKind::DatatypeMismatch(format!(
                "column \"{}\" is of type {} but default expression is of type {from}",
                column, ty.id
            )))
            .with_hint("You will need to rewrite or cast the expression."));
        }

        // A literal that stands alone gets its type only here.
        let before = std::mem::replace(&mut self.is_stored, true);
        let has_length = from == TypeId::UNKNOWN && ty.typmod >= 0 && ty.id.innermost() != TypeId::INTERVAL;
        let literal = has_length.then(|| bound.clone());
        let fitted = self.coerce(bound, ty, CastContext::Assignment, 0).or_else(|error| {
            // A literal that is merely too long for the column fails only the writes that use it.
            let value = self.coerce(literal.ok_or(error)?, ty.id.plain(), CastContext::Assignment, 0)?;
            self.coerce(value, ty, CastContext::Assignment, 0)
        });
        self.is_stored = before;
        fitted.map_err(|mut e| {
            e.0.position = None;
            e
        })
    }
}

/// Refuses an unlogged relation in the temporary schema, where it would end with the session.
fn check_persistence(ddl: &Ddl) -> Result<()> {
    let name = match ddl {
        Ddl::CreateTable(CreateTable { name, is_unlogged: true, .. })
        | Ddl::CreateTableAs(CreateTableAs { name, is_unlogged: true, .. })
        | Ddl::CreateSequence { name, is_unlogged: true, .. } => name,
        _ => return Ok(()),
    };
    if name.schema.as_deref() != Some(TEMPORARY_SCHEMA) {
        return Ok(());
    }

    let what = "only temporary relations may be created in temporary schemas".to_owned();
    let refusal = PlanError::new(PlanErrorKind::InvalidTableDefinition(what));
    Err(refusal.with_hint("Name another schema, or leave out UNLOGGED.").at(name.at))
}
