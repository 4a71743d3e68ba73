//! Looks at a whole body without running it: for CREATE, and to learn whether it needs a session.

use crate::bind::{Bindings, Bound, Cast, Conversion, Evaluation, Layout, Shape, Surroundings, Typed};
use crate::code::{Code, Instruction, Item, Op, Source, VariableId};
use crate::error::{Error, FEATURE_NOT_SUPPORTED, INVALID_FUNCTION_DEFINITION, Result};
use crate::machine::{Compiled, refusal_in_sql, sql_result};
use datum::record::RowType;
use datum::{CastContext, SqlType, TypeId};
use planner::bind::variables::fields_of;
use planner::parse::ast::StatementKind;
use planner::routine::{Cause, Definition, Failure, Impure, Kind, Level, Prepare};
use planner::{CatalogView, Scalar};
use std::sync::Arc;

/// The epoch in which a body runs without a session.
const WITHOUT_SESSION: u64 = 0;

/// # Errors
/// PL/pgSQL cannot have such parameters, or such a result.
pub fn check_signature(definition: &Definition) -> Result<()> {
    let is_unusable =
        |ty: SqlType| ty.id.category() == 'P' && ty.id != TypeId::RECORD && !ty.id.is_polymorphic();
    let refusal = |verb: &str, ty: SqlType| {
        Err(Error::new(FEATURE_NOT_SUPPORTED, format!("PL/pgSQL functions cannot {verb} type {ty}")))
    };
    if definition.kind == Kind::Trigger && !definition.parameters.is_empty() {
        let hint = "The arguments of the trigger can be accessed through TG_NARGS and TG_ARGV instead.";
        return Err(Error::new(
            INVALID_FUNCTION_DEFINITION,
            "trigger functions cannot have declared arguments",
        )
        .with_hint(hint));
    }
    if definition.kind != Kind::Trigger
        && definition.result.id != TypeId::VOID
        && is_unusable(definition.result)
    {
        return refusal("return", definition.result);
    }
    definition
        .parameters
        .iter()
        .find(|own| is_unusable(own.ty))
        .map_or(Ok(()), |own| refusal("accept", own.ty))
}

/// Binds the statements of a body in SQL, and compares the last with the result. With polymorphic types that waits for a call.
///
/// # Errors
/// With a position in the body, if there is one.
pub fn check_sql(code: &Code, layout: &Layout, catalog: &dyn CatalogView) -> Result<()> {
    let definition = &code.definition;
    if definition.parameters.iter().any(|parameter| parameter.ty.id.is_polymorphic()) {
        return Ok(());
    }

    let mut columns = None;
    for site in &code.sites {
        // What such a statement needs may exist only when the body runs.
        if matches!(site.statement.kind, StatementKind::Ddl(_) | StatementKind::Session(_))
            || refusal_in_sql(&site.statement).is_some()
        {
            columns = None;
            continue;
        }
        let typed =
            Typed::of_site(site, code, layout, Surroundings { shapes: &layout.shapes, trigger: None });
        let plan = planner::bind(&typed.sql.statement, catalog, &typed.sql.types)?;
        let has_rows = !plan.columns.is_empty() || matches!(site.statement.kind, StatementKind::Query(_));
        columns = has_rows.then(|| RowType::unnamed(plan.columns.iter().map(|column| column.ty).collect()));
    }

    if definition.result.id != TypeId::VOID {
        sql_result(columns.as_ref(), &layout.result, definition.kind)?;
    }
    Ok(())
}

/// What an instruction does that takes a session, apart from its expressions.
fn session_use(op: &Op) -> Option<&'static str> {
    Some(match op {
        Op::Run(Source::Dynamic { .. }, _) => "runs a statement by EXECUTE",
        Op::EnterQuery(_) => "loops over a query",
        Op::EnterCursor { .. } | Op::Open { .. } | Op::Fetch(_) | Op::Close(_) => "uses a cursor",
        Op::Commit { .. } | Op::Rollback { .. } => "ends a transaction",
        Op::PushDiagnostic(Item::Context | Item::ErrorContext) => "asks who has called it",
        Op::Raise(raise) if raise.level != Level::Error => "sends a notice",
        _ => return None,
    })
}

/// Whether a host without a session can serve the instruction, if it runs queries and takes notices.
fn is_served_with_queries(op: &Op) -> bool {
    matches!(op, Op::EnterQuery(Source::Site(_)) | Op::Raise(_))
}

/// The variable of type `record` that takes a whole row of the last query, if the instruction has one.
fn record_target(op: &Op, layout: &Layout) -> Option<VariableId> {
    let (Op::Into { targets, .. } | Op::NextRow { targets, .. }) = op else { return None };
    let [only] = targets[..] else { return None };
    let target = &layout.targets[only];
    (target.field.is_none() && layout.is_row(target.variable) && layout.is_open(target.variable))
        .then_some(target.variable)
}

fn unbound(failure: &Failure) -> Impure {
    let text = format!("Its body does not bind: {}.", failure.report.message);
    match &failure.cause {
        Cause::Planner(error) => Impure::unbound(error, text),
        Cause::Raised | Cause::Host(_) => Impure::NeedsSession(text),
    }
}

/// See `Program::expressions`. With `prepare` it is `Program::expressions_with_queries`.
pub fn expressions(
    program: &Compiled,
    catalog: &dyn CatalogView,
    mut prepare: Option<Prepare<'_>>,
) -> Result<Vec<Scalar>, Impure> {
    let Compiled { code, cache, describe } = program;
    if code.definition.kind == Kind::Trigger {
        return Err("It is the function of a trigger.".into());
    }
    let layout = Layout::resolve(code, catalog, *describe).map_err(|failure| unbound(&failure))?;
    let bindings = cache.add(WITHOUT_SESSION, layout, code);
    let layout = bindings.layout();

    let (mut shapes, mut all) = (layout.shapes.clone(), Vec::<Scalar>::new());
    let (has_queries, mut last_columns) = (prepare.is_some(), None::<Arc<RowType>>);
    for Instruction { op, .. } in &code.instructions {
        if let Some(what) = session_use(op).filter(|_| !(has_queries && is_served_with_queries(op))) {
            return Err(format!("Its body {what}.").into());
        }
        if has_queries && let Some((variable, columns)) = record_target(op, layout).zip(last_columns.clone())
        {
            shapes[variable] = Shape::of_row(columns);
        }
        let site = match *op {
            Op::Evaluate(site) | Op::Assign(_, site) => site,
            Op::Run(Source::Site(site), _) | Op::EnterQuery(Source::Site(site)) => site,
            // The operand of CASE has just been evaluated.
            Op::Set(variable) if layout.shapes[variable].ty.id == TypeId::UNKNOWN => {
                let ty = last_columns.as_ref().and_then(|columns| columns.types.last().copied());
                shapes[variable] = Shape::plain(ty.unwrap_or(TypeId::TEXT.plain()));
                continue;
            }
            _ => continue,
        };

        let around = Surroundings { shapes: &shapes, trigger: None };
        let typed = bindings.typed(code, site, around);
        if typed.open_variables().any(|variable| layout.is_row(variable) && shapes[variable].row.is_none()) {
            return Err("Its body reads a variable of type record.".into());
        }
        let evaluation =
            Evaluation::of(&typed, catalog).map_err(|error| unbound(&error.described(*describe)))?;
        last_columns = Some(match (&evaluation, prepare.as_mut()) {
            // A loop always asks its host for the rows.
            (Evaluation::Simple { columns, values }, _) if !matches!(op, Op::EnterQuery(_)) => {
                all.extend(values.iter().cloned());
                columns.clone()
            }
            (_, Some(prepare)) => prepare(&typed.sql)?,
            (_, None) => {
                let text = &code.sites[site].statement.text;
                return Err(format!("Its body needs a session for \"{text}\".").into());
            }
        });
        bindings.of_sites[site].find_or_add(|_| false, || Ok::<_, String>(Bound { typed, evaluation }))?;
    }

    let checks = conversions(&bindings, catalog).map_err(|error| unbound(&error.described(*describe)))?;
    all.extend(
        checks.ok_or("Its body uses a domain whose constraint, or a type whose cast, needs a session.")?,
    );
    Ok(all)
}

/// Binds the checks of the domains that variables, their fields and the result have, and the functions of the casts that assign to
/// them. `None`: one needs a session.
fn conversions(bindings: &Bindings, catalog: &dyn CatalogView) -> Result<Option<Vec<Scalar>>> {
    let layout = bindings.layout();
    let mut pending: Vec<SqlType> =
        layout.shapes.iter().chain([&layout.result]).map(|shape| shape.ty).collect();
    let (mut seen, mut checks, casts) = (Vec::new(), Vec::new(), catalog.casts());
    while let Some(to) = pending.pop() {
        if seen.contains(&to) {
            continue;
        }
        seen.push(to);
        pending.extend(to.element());
        if to.id.is_composite() {
            pending.extend(&fields_of(to, catalog)?.types);
        }
        for routine in casts.iter().map(|cast| &cast.descriptor).filter(|own| own.result.declared() == to.id)
        {
            let is_assigned =
                routine.cast.as_ref().is_some_and(|cast| cast.context() <= CastContext::Assignment);
            let Some(from) = routine.parameters.first().filter(|_| is_assigned) else { continue };
            match Conversion::between(from.sql_type(), to.base(), catalog)?.cast {
                Cast::Simple(cast) => checks.push(cast),
                Cast::Statement(_) => return Ok(None),
                Cast::Fields(_) => {}
            }
        }
        if to.domain.0 != 0 {
            let conversion = bindings
                .conversions
                .find_or_add(|_| false, || Conversion::between(to.base(), to, catalog))?;
            let Cast::Simple(check) = &conversion.cast else { return Ok(None) };
            checks.push(check.clone());
        }
    }
    Ok(Some(checks))
}
