//! What the call of a routine becomes in an expression, in FROM and in CALL.

use super::candidates::{Calling, Notation, choose};
use super::resolution::{BoundCall, Resolved};
use crate::bind::{Binder, error};
use crate::callee::Callee;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Call, Expr, ExprKind, FunctionItem, Statement, StatementKind};
use crate::parse::ddl::Session;
use crate::plan::{Column, PlanKind, Procedure, SetCall};
use crate::scalar::Scalar;
use crate::view::CatalogView;
use datum::record::RowType;
use datum::{SqlType, TypeId};
use std::sync::Arc;

/// One item of ROWS FROM, or a function in FROM.
pub(in crate::bind) struct FunctionRows {
    /// As it is written, without its schema.
    pub name: String,
    pub call: SetCall,
    pub columns: Vec<Column>,
    /// It returns no row type, so its alias stands for its value.
    pub is_scalar: bool,
    /// The type whose fields the columns are.
    pub composite: Option<TypeId>,
}

/// The first clause of a call that only aggregates and window functions take.
fn aggregate_clause(call: &Call, name: &str) -> Option<String> {
    let clauses = [
        (call.distinct, "DISTINCT"),
        (!call.within_group.is_empty(), "WITHIN GROUP"),
        (!call.order_by.is_empty(), "ORDER BY"),
        (call.filter.is_some(), "FILTER"),
    ];
    let clause = clauses.into_iter().find(|(is_there, _)| *is_there).map(|(_, clause)| clause.to_owned());
    match call.star.then(|| format!("{name}(*)")).or(clause) {
        Some(clause) => Some(format!("{clause} specified, but {name} is not an aggregate function")),
        None if call.over.is_some() => {
            Some(format!("OVER specified, but {name} is not a window function nor an aggregate function"))
        }
        None => None,
    }
}

/// Refuses what no call of a function or a procedure can be.
fn check_call(call: &Call, callee: &Callee, at: usize) -> Result<()> {
    if let Some(what) = aggregate_clause(call, &call.name.join(".")) {
        return error(PlanErrorKind::WrongObjectType(what), at);
    }
    if callee.result.id == TypeId::TRIGGER {
        return error(
            PlanErrorKind::FeatureNotSupported("trigger functions can only be called as triggers".into()),
            0,
        );
    }
    Ok(())
}

impl Binder<'_> {
    /// Whether every built-in function of this name takes its arguments as they are bound.
    fn is_only_scalar(&self, name: &str) -> bool {
        self.aggregates_called(name).is_empty()
            && self.table_functions_called(name).is_empty()
            && datum::window::by_name(name).next().is_none()
            && !crate::bind::json::makes_rows(name)
    }

    /// A call in an expression. `None`: it means a built-in function, and is still to be bound.
    pub(in crate::bind) fn routine_call(&mut self, call: &Call, at: usize) -> Result<Option<Scalar>> {
        let name = call.name.last().map_or("", String::as_str);
        match self.resolve_call(call, Calling::Function, None, at)? {
            Resolved::Own(bound) if bound.callee.descriptor().aggregate.is_some() => {
                self.own_aggregate(call, &bound.callee, bound.args, at).map(Some)
            }
            Resolved::Own(bound) => {
                check_call(call, &bound.callee, at)?;
                self.value_of_routine(bound, at).map(Some)
            }
            Resolved::BuiltIn(Some(args))
                if self.is_only_scalar(name) && aggregate_clause(call, name).is_none() =>
            {
                let name = self.function_name(call, at)?;
                let written: Vec<&Expr> = call.args.iter().map(|argument| &argument.expr).collect();
                self.scalar_call(&name, args, call.variadic, &written, at).map(Some)
            }
            Resolved::BuiltIn(_) => Ok(None),
        }
    }

    /// `row.name` as `name(row)`, if a routine of that name takes the row. No definition has this notation.
    pub(in crate::bind) fn routine_of_row(
        &mut self,
        name: &str,
        row: impl FnOnce(&mut Self) -> Scalar,
        at: usize,
    ) -> Result<Option<Scalar>> {
        if self.is_stored || self.views.binds_definition() {
            return Ok(None);
        }
        let mut routines = self.routines_named(None, name, at)?;
        routines.retain(|routine| routine.descriptor.kind() == catalog::routine::RoutineKind::Function);
        if routines.is_empty() {
            return Ok(None);
        }

        let (mut row, notation) =
            (row(self), Notation { names: vec![None], passes_array: false, calling: Calling::Function });
        let candidates = self.candidates(&routines, (None, name), &notation);
        let fits = |_: &Self, types: &[SqlType]| candidates.iter().any(|candidate| candidate.takes(types));
        if !fits(self, &[row.ty()]) {
            let cast = self.after_own_casts(std::slice::from_ref(&row), fits, at)?;
            row = cast.and_then(|mut values| values.pop()).unwrap_or(row);
        }
        let Ok(chosen) = choose(candidates, &[row.ty()]) else { return Ok(None) };
        let Some(routine) = chosen.routine.clone() else { return Ok(None) };
        let bound = self.complete_call(routine, &chosen, vec![(row, at)])?;
        self.value_of_routine(bound, at).map(Some)
    }

    fn value_of_routine(&mut self, BoundCall { callee, args, .. }: BoundCall, at: usize) -> Result<Scalar> {
        match callee.descriptor().returns_set {
            true => self.routine_set(Arc::new(callee), args, at),
            false => self.lowered(Arc::new(callee), args, at),
        }
    }

    /// Stands for the rows of a routine in a select list.
    fn routine_set(&mut self, callee: Arc<Callee>, args: Vec<Scalar>, at: usize) -> Result<Scalar> {
        self.admit_set(at)?;
        let (id, ty) = (self.fresh(), callee.result);
        self.record_fields.extend(callee.fields.as_deref().map(|fields| (id, fields.clone())));
        self.note_result(id, &args);
        self.state().sets.push((id, SetCall::of_routine(callee, args, vec![ty])));
        Ok(Scalar::Placeholder { index: id, ty })
    }

    /// A function in FROM, if it is a routine. `label`: the alias, if it is the only function.
    pub(in crate::bind) fn routine_in_from(
        &mut self,
        item: &FunctionItem,
        label: Option<&str>,
    ) -> Result<Option<FunctionRows>> {
        let (ExprKind::Call(call), at) = (&item.expr.kind, item.expr.at) else { return Ok(None) };
        if self.json_syntax(call).is_some() {
            return Ok(None);
        }
        let resolved = self.resolve_call(call, Calling::Function, Some("functions in FROM"), at)?;
        let Resolved::Own(BoundCall { mut callee, args, .. }) = resolved else { return Ok(None) };
        if callee.descriptor().aggregate.is_some() {
            let what = "aggregate functions are not allowed in functions in FROM".to_owned();
            return error(PlanErrorKind::GroupingError(what), at);
        }
        check_call(call, &callee, at)?;
        self.lowering.has_sets = true;

        let name = call.name.last().cloned().unwrap_or_default();
        let row = self.row_in_from(&mut callee, item)?;
        let (names, types): (Vec<Arc<str>>, Vec<SqlType>) = match &row {
            Some(row) => (row.names.to_vec(), row.types.clone()),
            None => {
                let output =
                    callee.descriptor().outputs().map(|own| own.name.as_str()).find(|own| !own.is_empty());
                (vec![output.or(label).unwrap_or(&name).into()], vec![callee.result])
            }
        };

        let column =
            |(name, ty): (Arc<str>, &SqlType)| Column { id: self.fresh(), name, ty: *ty, source: None };
        let columns = names.into_iter().zip(&types).map(column).collect();
        let composite = Some(callee.result.id).filter(|ty| ty.is_composite());
        let call = SetCall::of_routine(Arc::new(callee), args, types);
        Ok(Some(FunctionRows { name, call, columns, is_scalar: row.is_none(), composite }))
    }

    /// The fields of a routine's rows. A callee that returns `record` gets those of the column definition list.
    fn row_in_from(&mut self, callee: &mut Callee, item: &FunctionItem) -> Result<Option<Arc<RowType>>> {
        let (ty, defined) = (callee.result.id, self.defined_row_type(&item.column_types)?);
        let why = match (defined, &callee.fields) {
            (Some(_), Some(_)) => "redundant for a function with OUT parameters",
            (Some(_), None) if ty.is_composite() => {
                "redundant for a function returning a named composite type"
            }
            (Some(defined), None) if ty == TypeId::RECORD => {
                callee.fields = Some(Arc::new(defined));
                return Ok(callee.fields.clone());
            }
            (Some(_), None) => "only allowed for functions returning \"record\"",
            (None, None) if ty == TypeId::RECORD => "required for functions returning \"record\"",
            (None, None) if ty.is_composite() => {
                self.meet_attributes(ty);
                return self.composite(ty).map(Some);
            }
            (None, fields) => return Ok(fields.clone()),
        };
        error(PlanErrorKind::SyntaxError(format!("a column definition list is {why}")), item.expr.at)
    }

    /// CALL.
    pub(in crate::bind) fn procedure(&mut self, call: &Call, at: usize) -> Result<PlanKind> {
        let BoundCall { callee, args, .. } = self.procedure_call(call, at)?;
        Ok(PlanKind::Call(Box::new(Procedure { callee: Arc::new(callee), args })))
    }

    fn procedure_call(&mut self, call: &Call, at: usize) -> Result<BoundCall> {
        let Resolved::Own(bound) = self.resolve_call(call, Calling::Procedure, Some("CALL arguments"), at)?
        else {
            return Err(PlanError::internal("a built-in procedure"));
        };
        check_call(call, &bound.callee, at)?;
        if bound.args.iter().any(Scalar::has_subquery) {
            return error(
                PlanErrorKind::FeatureNotSupported("cannot use subquery in CALL argument".into()),
                at,
            );
        }
        Ok(bound)
    }
}

/// For each output parameter of the procedure that a CALL means: its name, and the position of the argument that is written for it.
///
/// # Errors
/// As `bind`.
pub fn procedure_outputs(
    statement: &Statement,
    view: &dyn CatalogView,
    types: &[Option<SqlType>],
) -> Result<Vec<(String, Option<usize>)>> {
    let StatementKind::Session(session) = &statement.kind else { return Ok(Vec::new()) };
    let Session::Call(call, at) = &**session else { return Ok(Vec::new()) };
    let mut binder = Binder { variables: statement.variables.clone(), ..Binder::new(view, types.to_vec()) };
    let BoundCall { callee, written, .. } = binder.procedure_call(call, *at)?;

    let outputs = callee.descriptor().parameters.iter().enumerate().filter(|(_, own)| own.mode().is_output());
    let argument = |place: usize| written.iter().position(|(own, _)| *own == place);
    Ok(outputs.map(|(place, own)| (own.name.clone(), argument(place))).collect())
}
