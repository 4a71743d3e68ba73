//! CREATE AGGREGATE.

use super::clauses::Clauses;
use super::{create, invalid, signature};
use crate::editor::Editor;
use catalog::RoutineDescriptor;
use catalog::built_routines::{AggregateDefinition, AggregateSteps};
use catalog::routine::{Parallel, RoutineKind};
use datum::TypeId;
use planner::bind::resolve::is_binary_coercible;
use planner::bind::routines::{FoundSupport, listed_type};
use planner::parse::routine::{CreateAggregate, WrittenParameter};
use tables::error::{SqlError, SqlResult, SqlState};

const OTHERS: [&str; 8] = [
    "basetype",
    "combinefunc",
    "minvfunc",
    "serialfunc",
    "deserialfunc",
    "sortop",
    "parallel",
    "hypothetical",
];
/// Those that the moving steps have too, behind an `m`.
const OF_STEPS: [&str; 7] =
    ["sfunc", "stype", "sspace", "initcond", "finalfunc", "finalfunc_extra", "finalfunc_modify"];

pub async fn create(edit: &mut Editor<'_>, create: &CreateAggregate) -> SqlResult<()> {
    let is_known = |name: &str| {
        OTHERS.contains(&name)
            || OF_STEPS.contains(&name)
            || name.strip_prefix('m').is_some_and(|name| OF_STEPS.contains(&name))
    };
    // Early releases of PostgreSQL had two of each.
    let clauses = Clauses::new(
        edit,
        "aggregate",
        &create.clauses,
        |name| name.strip_suffix('1').unwrap_or(name),
        is_known,
    );
    if let Some(name) = ["stype", "sfunc"].into_iter().find(|name| !clauses.has(name)) {
        return Err(invalid(format!("aggregate {name} must be specified")));
    }
    if clauses.has("hypothetical") {
        return Err(invalid("only ordered-set aggregates can be hypothetical"));
    }
    if clauses.has("serialfunc") || clauses.has("deserialfunc") {
        return Err(invalid(
            "serialization functions may be specified only when the aggregate transition data type is internal",
        ));
    }

    let mut routine = create::built(edit, RoutineKind::Aggregate, Some(&create.name)).await?;
    signature::declare_parameters(edit, &inputs(create, &clauses)?, &mut routine)?;
    routine.set_parallel(match clauses.text("parallel")? {
        None | Some("unsafe") => Parallel::Unsafe,
        Some("restricted") => Parallel::Restricted,
        Some("safe") => Parallel::Safe,
        Some(_) => {
            return Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE",
            ));
        }
    });

    let (own, result) = steps(edit, &clauses, "", &mut routine)?;
    let moving = moving_steps(edit, &clauses, result, &mut routine)?;
    let sort_operator = sort_operator(&clauses, &routine.signature())?;
    routine.aggregate = Some(Box::new(AggregateDefinition { steps: own, moving, sort_operator }));
    create::store(edit, routine, create.or_replace).await.map(drop)
}

fn inputs(create: &CreateAggregate, clauses: &Clauses<'_>) -> SqlResult<Vec<WrittenParameter>> {
    let inputs = match (&create.parameters, clauses.text("basetype")?) {
        (Some(_), Some(_)) => {
            return Err(invalid("basetype is redundant with aggregate input type specification"));
        }
        (None, None) => return Err(invalid("aggregate input type must be specified")),
        (Some(written), None) => written.clone(),
        (None, Some(_)) if create.or_replace => {
            let refusal = SqlError::unsupported("OR REPLACE is not supported together with basetype");
            return Err(refusal.with_hint("Write the input type in parentheses behind the name."));
        }
        (None, Some(name)) if name.eq_ignore_ascii_case("any") => Vec::new(),
        (None, Some(_)) => {
            let ty = clauses.written_type("basetype")?.cloned();
            ty.map(|ty| WrittenParameter { name: String::new(), mode: None, ty, default: None })
                .into_iter()
                .collect()
        }
    };
    match inputs.iter().any(|input| input.mode().is_output()) {
        true => Err(SqlError::unsupported("aggregates cannot have output arguments")),
        false => Ok(inputs),
    }
}

/// The steps whose clauses begin with `prefix`, and the type of their result, which it also gives the routine.
fn steps(
    edit: &Editor<'_>,
    clauses: &Clauses<'_>,
    prefix: &str,
    routine: &mut RoutineDescriptor,
) -> SqlResult<(AggregateSteps, TypeId)> {
    let name = |clause: &str| format!("{prefix}{clause}");
    let (inputs, state) = (
        routine.signature(),
        clauses.ty(edit, &name("stype"))?.ok_or_else(|| invalid("aggregate mstype must be specified"))?,
    );
    if state.category() == 'P' && !state.is_polymorphic() {
        let text = format!("aggregate transition data type cannot be {state}");
        return Err(if state.to_string() == "internal" {
            SqlError::unsupported(text)
        } else {
            invalid(text)
        });
    }
    routine.result = listed_type(&edit.catalog, state)?.into();
    signature::check_polymorphism(routine).map_err(|mut error| {
        "cannot determine transition data type".clone_into(&mut error.0.message);
        error
    })?;

    let initial = clauses.text(&name("initcond"))?.map(str::to_owned);
    if let Some(text) = initial.as_ref().filter(|_| !state.is_polymorphic()) {
        datum::text_format::input(routine.result_type(), text, &edit.session.eval)?;
    }

    let with_inputs = [&[state], &inputs[..]].concat();
    let missing = || invalid("aggregate msfunc must be specified when mstype is specified");
    let transition =
        step(edit, clauses, (&name("sfunc"), "transition"), &with_inputs)?.ok_or_else(missing)?;
    if transition.is_strict
        && initial.is_none()
        && !inputs.first().is_some_and(|first| is_binary_coercible(*first, state))
    {
        return Err(invalid(
            "must not omit initial value when transition function is strict and transition type is not compatible with input type",
        ));
    }
    let further = match prefix {
        "" => step(edit, clauses, ("combinefunc", "combine"), &[state, state])?,
        _ => step(edit, clauses, ("minvfunc", "inverse transition"), &with_inputs)?,
    };
    if !prefix.is_empty() && further.as_ref().is_some_and(|inverse| inverse.is_strict != transition.is_strict)
    {
        return Err(invalid("strictness of aggregate's forward and inverse transition functions must match"));
    }

    let finish_takes_arguments = clauses.flag(&name("finalfunc_extra"))?;
    let finish = clauses.function(
        edit,
        &name("finalfunc"),
        &with_inputs[..if finish_takes_arguments { with_inputs.len() } else { 1 }],
    )?;
    if finish_takes_arguments && finish.as_ref().is_some_and(|finish| finish.is_strict) {
        return Err(invalid("final function with extra arguments must not be declared STRICT"));
    }
    let result = finish.as_ref().map_or(state, |finish| finish.result);
    routine.result = listed_type(&edit.catalog, result)?.into();
    signature::check_polymorphism(routine)?;

    let steps = AggregateSteps {
        transition: transition.support,
        state_type: state.0,
        initial,
        finish: finish.map(|finish| finish.support),
        finish_takes_arguments,
        finish_modify: finish_modify(clauses, &name("finalfunc_modify"))?.to_owned(),
        state_bytes: clauses.integer(&name("sspace"))?,
        further: further.map(|further| further.support),
    };
    Ok((steps, result))
}

/// A function that gives a state, which is the first of its `inputs`. `role`: what a message calls it.
fn step(
    edit: &Editor<'_>,
    clauses: &Clauses<'_>,
    (clause, role): (&str, &str),
    inputs: &[TypeId],
) -> SqlResult<Option<FoundSupport>> {
    match clauses.function(edit, clause, inputs)? {
        Some(found) if found.result != inputs[0] => {
            let name = clauses.text(clause)?.unwrap_or_default();
            let text = format!("return type of {role} function {name} is not {}", inputs[0]);
            Err(SqlError::new(SqlState::DATATYPE_MISMATCH, text))
        }
        found => Ok(found),
    }
}

fn moving_steps(
    edit: &Editor<'_>,
    clauses: &Clauses<'_>,
    result: TypeId,
    routine: &mut RoutineDescriptor,
) -> SqlResult<Option<AggregateSteps>> {
    if !clauses.has("mstype") {
        let stray = ["msfunc", "minvfunc", "mfinalfunc", "msspace", "minitcond"]
            .into_iter()
            .find(|name| clauses.has(name));
        return stray.map_or(Ok(None), |name| {
            Err(invalid(format!("aggregate {name} must not be specified without mstype")))
        });
    }

    let (steps, own) = steps(edit, clauses, "m", routine)?;
    if steps.further.is_none() {
        return Err(invalid("aggregate minvfunc must be specified when mstype is specified"));
    }
    if own != result {
        return Err(invalid(format!(
            "moving-aggregate implementation returns type {own}, but plain implementation returns type {result}"
        )));
    }
    Ok(Some(steps))
}

fn finish_modify(clauses: &Clauses<'_>, name: &str) -> SqlResult<&'static str> {
    match clauses.text(name)? {
        None | Some("read_only") => Ok("r"),
        Some("shareable") => Ok("s"),
        Some("read_write") => Ok("w"),
        Some(_) => {
            let text = format!("parameter \"{name}\" must be READ_ONLY, SHAREABLE, or READ_WRITE");
            Err(SqlError::new(SqlState::SYNTAX_ERROR, text))
        }
    }
}

/// 0 unless it is built in. It only says how an index could answer the aggregate, which none does.
fn sort_operator(clauses: &Clauses<'_>, inputs: &[TypeId]) -> SqlResult<u32> {
    match (clauses.name("sortop")?, inputs) {
        (None, _) => Ok(0),
        (Some(name), [ty]) => {
            Ok(planner::bind::resolve::operator_of_type(&name.name, *ty).map_or(0, |operator| operator.oid))
        }
        (Some(_), _) => Err(invalid("sort operator can only be specified for single-argument aggregates")),
    }
}
