//! Prints the defaults of a routine's parameters, and a body in the standard's form.

use super::query::Output;
use super::{Parentheses, Printer, print};
use crate::bind::steps::Declared;
use crate::bind::views::routine::{default_expression, writes_of};
use crate::bind::views::row_policy::as_view;
use crate::error::{PlanError, Result};
use crate::parse::ast::{ExprKind, SetExpr, Statement, StatementKind};
use crate::view::CatalogView;
use catalog::RoutineDescriptor;
use catalog::routine::{BodyForm, Parameter};
use datum::functions::string_any::quote_ident;

/// # Errors
/// It does not bind any more.
pub fn print_default(parameter: &Parameter, catalog: &dyn CatalogView) -> Result<Option<String>> {
    let Some(default) = &parameter.default else { return Ok(None) };
    let (stored, ty) = (default_expression(default)?, parameter.sql_type().id);
    // The cast to the parameter's type was not written.
    let written = match &stored.kind {
        ExprKind::Cast { expr, .. } if ty.category() != 'P' => &**expr,
        _ => &stored,
    };
    let text = |printer: &mut Printer<'_>| Ok(printer.literal_or_expr(written, Some(ty))?.sql);
    print(&as_view(0, default, None), catalog, Parentheses::Always, text).map(Some)
}

/// As `pg_get_function_sqlbody`. `None`: the body is quoted.
///
/// # Errors
/// It does not bind any more.
pub fn print_body(routine: &RoutineDescriptor, catalog: &dyn CatalogView) -> Result<Option<String>> {
    let statements = match routine.body_form() {
        BodyForm::Quoted => return Ok(None),
        BodyForm::Return | BodyForm::Atomic => crate::parse(&routine.body)?,
    };
    if let (BodyForm::Return, [Statement { kind: StatementKind::Query(query), .. }]) =
        (routine.body_form(), &statements[..])
        && let SetExpr::Select(select) = &query.body
        && let [value] = &select.items[..]
    {
        return in_body(routine, catalog, |printer| {
            printer.binder.selects.push(Default::default());
            Ok(format!("RETURN {}", printer.listed(&value.expr, Some(datum::TypeId::TEXT))?))
        })
        .map(Some);
    }

    let mut sql = "BEGIN ATOMIC\n".to_owned();
    for statement in &statements {
        sql += &(in_body(routine, catalog, |printer| printer.statement(statement))? + ";\n");
    }
    Ok(Some(sql + "END"))
}

/// The body of a new routine, in which the statements that write are as the printer spells them. `None`: it has none.
///
/// # Errors
/// A statement has what cannot be printed.
pub fn spelled_out_body(routine: &RoutineDescriptor, catalog: &dyn CatalogView) -> Result<Option<String>> {
    let statements = crate::parse(&routine.body)?;
    if statements.iter().all(|statement| writes_of(statement).is_empty()) {
        return Ok(None);
    }
    let text = |statement: &Statement| match writes_of(statement).is_empty() {
        true => Ok(statement.text.to_string()),
        false => in_body(routine, catalog, |printer| printer.statement(statement)),
    };
    Ok(Some(statements.iter().map(text).collect::<Result<Vec<_>>>()?.join(";\n")))
}

fn in_body(
    routine: &RoutineDescriptor,
    catalog: &dyn CatalogView,
    text: impl Fn(&mut Printer<'_>) -> Result<String>,
) -> Result<String> {
    let names = routine.body_names.as_ref().ok_or_else(|| PlanError::internal("a body without its names"))?;
    let inputs: Vec<&Parameter> = routine.inputs().collect();
    print(&as_view(0, names, None), catalog, Parentheses::Always, |printer| {
        printer.binder.views.has_body = true;
        for (position, field) in printer.binder.take_parameters(routine)? {
            let spellings = match inputs[position].name.as_str() {
                "" => [format!("${}", position + 1), format!("${}", position + 1)],
                name => [quote_ident(name), format!("{}.{}", quote_ident(&routine.name), quote_ident(name))],
            };
            printer.variables.push(spellings.map(|whole| match &field {
                Some(field) => format!("({whole}).{}", quote_ident(field)),
                None => whole,
            }));
        }
        text(printer)
    })
}

impl Printer<'_> {
    fn statement(&mut self, statement: &Statement) -> Result<String> {
        self.binder.declared = Declared::of(&statement.kind);
        match (&statement.kind, writes_of(statement).pop()) {
            (StatementKind::Query(query), _) => self.query(query, Output::UNNAMED),
            (_, Some(write)) => self.write(&write),
            (_, None) => Err(PlanError::internal("a statement that no body can hold")),
        }
    }
}
