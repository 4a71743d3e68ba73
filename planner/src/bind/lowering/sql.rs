//! The body of a SQL function that is one query.

use super::purity::Purity;
use super::rows;
use crate::bind::resolve::can_coerce;
use crate::bind::variables::{fields_of, give_variables};
use crate::bind::{BindAs, Binder, finished, unfinished};
use crate::callee::Callee;
use crate::error::{PlanError, Result};
use crate::eval::{Env, eval_in};
use crate::parse::ast::{Statement, StatementKind};
use crate::plan::{Column, OpenLiteral, Plan, PlanKind, Rel, RelKind};
use crate::pure::Body;
use crate::routine::Impure;
use crate::rules::fold;
use crate::scalar::Scalar;
use crate::variables::{Conflict, Variable, Variables};
use crate::view::CatalogView;
use datum::{CastContext, Datum, DatumError, EvalContext, SqlType, TypeId};
use std::sync::Arc;

/// A body as a statement with variables.
pub struct Query {
    pub statement: Statement,
    /// The values of its parameters over those of the call: the arguments, then the fields of those that are rows.
    pub parameters: Vec<Scalar>,
}

impl Query {
    /// `None`: the body is anything else than one query.
    pub fn of(callee: &Callee, view: &dyn CatalogView) -> Option<Query> {
        let routine = callee.descriptor();
        let mut statements = crate::parse::parse(&routine.body).ok()?;
        statements.retain(|statement| !matches!(statement.kind, StatementKind::Empty));
        let [mut statement] = <[Statement; 1]>::try_from(statements).ok()?;
        if !matches!(statement.kind, StatementKind::Query(_)) {
            return None;
        }

        let argument = |(index, ty)| Scalar::Param { index, ty };
        let mut parameters: Vec<Scalar> = callee.input_types().enumerate().map(argument).collect();
        let label = if routine.body_names.is_some() { &routine.body_label } else { &routine.name };
        let mut variables = Variables { conflict: Conflict::UseColumn, ..Variables::default() };
        let has_field_collations = routine.binds_strictly && !callee.ignores_collations;
        let mut declare = |name: Vec<String>, index, collation| {
            variables.named.push(Variable { name, parameter: Ok(index), fields: None, collation });
        };
        for (index, input) in routine.inputs().enumerate() {
            declare(vec![format!("${}", index + 1)], index, callee.collation);
            let names = [vec![label.clone(), input.name.clone()], vec![input.name.clone()]];
            names.iter().for_each(|name| declare(name.clone(), index, callee.collation));

            let row = parameters[index].clone();
            let Some(fields) = row.ty().id.is_composite().then(|| fields_of(row.ty(), view)) else {
                continue;
            };
            let fields = fields.ok()?;
            for (at, (field, ty)) in fields.names.iter().zip(&fields.types).enumerate() {
                let collation = fields.collation(at).filter(|_| has_field_collations).unwrap_or(0);
                for name in &names {
                    declare([&name[..], &[field.to_string()]].concat(), parameters.len(), collation);
                }
                parameters.push(Scalar::Field { arg: Box::new(row.clone()), index: at, ty: *ty });
            }
        }
        variables.names = routine.body_names.clone().map(Arc::new);
        variables.binds_strictly = routine.binds_strictly;

        give_variables(&mut statement, &Arc::new(variables), parameters.len() as u32);
        Some(Query { statement, parameters })
    }

    pub fn types(&self) -> Vec<Option<SqlType>> {
        self.parameters.iter().map(|parameter| Some(parameter.ty())).collect()
    }
}

/// Puts values in the place of the parameters of an expression without subqueries.
pub fn substitute(scalar: &mut Scalar, values: &[Scalar]) {
    scalar.transform(&mut |part| {
        if let Scalar::Param { index, .. } = part {
            *part = values[*index].clone();
        }
    });
}

impl Binder<'_> {
    /// The columns of a body's query as the routine's result. `None`: they do not fit, which the session says when it is called.
    pub(super) fn result_of(&mut self, callee: &Callee, columns: &[Column]) -> Option<Scalar> {
        let mut assigned = |column: &Column, to: SqlType| {
            let fits = can_coerce(column.ty.id, to.id, CastContext::Assignment);
            fits.then(|| {
                self.coerce(Scalar::column(column.id, column.ty), to, CastContext::Assignment, 0).ok()
            })?
        };

        let to = callee.result;
        match columns {
            _ if to.id == TypeId::VOID => None,
            [column] if !to.id.is_row() || column.ty.id == to.id && to.id != TypeId::RECORD => {
                assigned(column, to)
            }
            [column] if column.ty.id.is_row() => None,
            _ => {
                let row_type = match &callee.fields {
                    None if to.id.is_composite() => fields_of(to, self.view).ok()?,
                    fields => fields.clone()?,
                };
                self.row_of(columns, row_type, to)
            }
        }
    }

    fn row_of(
        &mut self,
        columns: &[Column],
        row_type: Arc<datum::record::RowType>,
        to: SqlType,
    ) -> Option<Scalar> {
        let mut fields = Vec::with_capacity(columns.len());
        for (column, ty) in columns.iter().zip(&row_type.types) {
            let fits = can_coerce(column.ty.id, ty.id, CastContext::Assignment);
            let value = Scalar::column(column.id, column.ty);
            fields.push(fits.then(|| self.coerce(value, *ty, CastContext::Assignment, 0).ok())??);
        }
        let row = (columns.len() == row_type.types.len()).then_some(Scalar::WholeRow {
            row_type,
            fields,
            witness: None,
        })?;
        if to.domain.0 == 0 { Some(row) } else { self.checked(row, to).ok() }
    }
}

/// A body that needs no table.
pub enum Bound {
    /// Over the arguments as parameters.
    Expression(Scalar),
    /// Its one column is the result. The scalars are `Query::parameters`.
    Plan(Box<Plan>, Vec<Scalar>),
}

impl Bound {
    /// Binds a body, and lists its open literals.
    pub fn of(callee: &Callee, view: &dyn CatalogView) -> Result<(Bound, Vec<OpenLiteral>), Impure> {
        let query = Query::of(callee, view).ok_or("Its body is not a single query.")?;
        let unbound = |error: PlanError| Impure::unbound_body(&error);
        let (mut binder, kind) =
            unfinished(&query.statement, view, &query.types(), BindAs::Statement, &[]).map_err(unbound)?;
        let PlanKind::Query(rel) = kind else { return Err("Its body is not a single query.".into()) };
        for access in &binder.access {
            view.check_access(access).map_err(|error| format!("Its body is refused: {error}."))?;
        }

        let mut result =
            binder.result_of(callee, &rel.columns).ok_or("Its query does not give its result type.")?;
        if let Some(exprs) = select_list(&rel) {
            result.transform(&mut |part| {
                if let Scalar::Column { index, .. } = part
                    && let Some(at) = rel.columns.iter().position(|column| column.id == *index)
                {
                    *part = exprs[at].clone();
                }
            });
            substitute(&mut result, &query.parameters);
            binder.check_unfolded(&result);
            return Ok((Bound::Expression(result), binder.open_literals));
        }

        let column = Column { id: binder.fresh(), name: "result".into(), ty: result.ty(), source: None };
        let kind = PlanKind::Query(Box::new(rel.project(Vec::new(), vec![(column, result)])));
        let mut plan = Box::new(finished(binder, kind, None).map_err(unbound)?);
        let literals = std::mem::take(&mut plan.open_literals);
        Ok((Bound::Plan(plan, query.parameters), literals))
    }

    /// Says whether it can run within the evaluator.
    pub fn purity(&mut self, view: &dyn CatalogView) -> Result<Purity, Impure> {
        let mut purity = Purity::within(view);
        match self {
            Bound::Expression(value) => purity.add(value)?,
            Bound::Plan(plan, _) => rows::check_plan(plan, &mut purity)?,
        }
        Ok(purity)
    }

    /// `context`: the line for its errors. Each call reads the `checked` literals first, so that an invalid one fails in any branch.
    pub fn into_body(mut self, context: Option<String>, checked: Vec<OpenLiteral>) -> Box<dyn Body> {
        if let Bound::Expression(value) = &mut self {
            fold(value);
        }
        Box::new(SqlBody { bound: self, context, checked })
    }
}

/// The expressions of a query that has nothing else.
fn select_list(rel: &Rel) -> Option<&[Scalar]> {
    let RelKind::Project { input, exprs } = &rel.kind else { return None };
    let has_no_from = matches!(&input.kind, RelKind::Values(rows) if rows.len() == 1 && rows[0].is_empty());
    (has_no_from && !exprs.iter().any(Scalar::has_subquery)).then_some(exprs)
}

struct SqlBody {
    bound: Bound,
    context: Option<String>,
    checked: Vec<OpenLiteral>,
}

impl Body for SqlBody {
    fn call(&self, args: &[Datum], ctx: &EvalContext) -> Result<Datum, DatumError> {
        for literal in &self.checked {
            datum::text_format::input(literal.ty, &literal.text, ctx)?;
        }

        let value =
            |scalar| eval_in(scalar, &[], &Env { params: args, slots: &[], outer: &[], answers: None, ctx });
        let result = match &self.bound {
            Bound::Expression(body) => value(body),
            Bound::Plan(plan, parameters) => {
                let params = parameters.iter().map(value).collect::<Result<Vec<_>, _>>()?;
                rows::first_value(plan, &params, ctx)
            }
        };
        result.map_err(|error| match &self.context {
            Some(context) => error.in_routine(context),
            None => error,
        })
    }
}
