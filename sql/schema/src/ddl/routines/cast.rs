//! CREATE CAST.

use super::create;
use crate::editor::Editor;
use catalog::built_routines::CastDefinition;
use catalog::rights::Need;
use catalog::routine::{Parameter, RoutineKind};
use datum::{SqlType, TypeId};
use planner::PlanError;
use planner::bind::resolve::is_binary_coercible;
use planner::bind::routines::{FoundSupport, functions_named, listed_type, written_type};
use planner::parse::routine::{CastMethod, CreateCast, RoutineName};
use tables::error::{SqlError, SqlResult, SqlState};

fn types_of(edit: &Editor<'_>, name: &RoutineName) -> SqlResult<Vec<SqlType>> {
    let types = name.parameters.iter().flatten().map(|parameter| written_type(&edit.catalog, &parameter.ty));
    Ok(types.collect::<Result<_, _>>().map_err(PlanError::without_position)?)
}

fn invalid(text: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, text)
}

pub async fn create(edit: &mut Editor<'_>, create: &CreateCast) -> SqlResult<()> {
    let [source, target] = types_of(edit, &create.name)?[..] else {
        return Err(SqlError::internal("a cast without two types"));
    };
    let (from, to) = (source.declared().id, target.declared().id);
    check_types(edit, from, to)?;

    let function = match &create.method {
        CastMethod::Function(name) => Some(function(edit, name, source, target)?),
        CastMethod::InOut => None,
    };
    let argument_count = function.as_ref().map_or(0, |function| function.inputs.len()) as u32;
    if from == to && argument_count < 2 {
        return Err(invalid("source data type and target data type are the same"));
    }

    let mut routine = create::built(edit, RoutineKind::Cast, None).await?;
    let is_built_in = datum::cast::casts()
        .iter()
        .chain(datum::extensions::casts())
        .any(|cast| (cast.from, cast.to) == (from, to));
    if is_built_in || edit.catalog.routine_in(routine.schema_id, &routine.name, &[from, to]).is_some() {
        return Err(SqlError::new(
            SqlState::DUPLICATE_OBJECT,
            format!("cast from type {from} to type {to} already exists"),
        ));
    }

    routine.parameters = [source, target].map(|ty| Parameter { ty: ty.into(), ..Default::default() }).into();
    routine.result = target.into();
    routine.cast = Some(Box::new(CastDefinition {
        function: function.map(|own| own.support),
        argument_count,
        used: create.used.into(),
    }));
    create::store(edit, routine, false).await.map(drop)
}

/// A cast changes what others' statements mean, so it takes the owner of one of its types.
fn check_types(edit: &mut Editor<'_>, from: TypeId, to: TypeId) -> SqlResult<()> {
    let both = [("source", from), ("target", to)];
    if let Some((side, ty)) = both.into_iter().find(|(_, ty)| ty.category() == 'P') {
        return Err(SqlError::new(
            SqlState::WRONG_OBJECT_TYPE,
            format!("{side} data type {ty} is a pseudo-type"),
        ));
    }

    let owns = |ty: TypeId| {
        let object = ty.catalog_type().and_then(|ty| edit.snapshot().guarded(ty.descriptor_id()));
        edit.catalog.may(object.map_or(Need::Superuser, Need::Own)).is_ok()
    };
    if !owns(from) && !owns(to) {
        return Err(SqlError::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!("must be owner of type {from} or type {to}"),
        ));
    }

    if let Some((side, _)) = both.into_iter().find(|(_, ty)| ty.is_domain()) {
        let text = format!("cast will be ignored because the {side} data type is a domain");
        edit.outcome.notices.push(SqlError::warning(SqlState::WRONG_OBJECT_TYPE, text));
    }
    Ok(())
}

fn function(
    edit: &Editor<'_>,
    name: &RoutineName,
    source: SqlType,
    target: SqlType,
) -> SqlResult<FoundSupport> {
    let inputs: Vec<TypeId> = types_of(edit, name)?.iter().map(|ty| ty.declared().id).collect();
    let mut found = functions_named(&edit.catalog, &name.name);
    found.retain(|function| name.parameters.is_none() || function.inputs == inputs);
    let is_unique = found.windows(2).all(|pair| pair[0].inputs == pair[1].inputs);
    let Some(function) = found.into_iter().next().filter(|_| is_unique) else {
        let refusal = edit.catalog.find_routine(name).err();
        return Err(refusal.unwrap_or_else(|| invalid("cast function must be a normal function")));
    };

    let fits = |from: TypeId, to: TypeId| {
        let base = |ty: TypeId| listed_type(&edit.catalog, ty).map_or(ty, |ty| ty.id);
        is_binary_coercible(base(from), base(to))
    };
    let takes_source = |input: TypeId| {
        fits(source.id, input)
            || input.is_polymorphic()
                && planner::bind::resolve::can_coerce(source.id, input, datum::CastContext::Implicit)
    };
    Err(invalid(match function.inputs[..] {
        [] | [_, _, _, _, ..] => "cast function must take one to three arguments",
        [first, ..] if !takes_source(first) => {
            "argument of cast function must match or be binary-coercible from source data type"
        }
        [_, second, ..] if second != TypeId::INT4 => "second argument of cast function must be type integer",
        [_, _, third] if third != TypeId::BOOL => "third argument of cast function must be type boolean",
        _ if !fits(function.result, target.id) => {
            "return data type of cast function must match or be binary-coercible to target data type"
        }
        _ if function.returns_set => "cast function must not return a set",
        _ => return Ok(function),
    }))
}
