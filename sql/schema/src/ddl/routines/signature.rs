//! The parameters and the result of a new routine, and which of them OR REPLACE may change.

use super::invalid;
use crate::ddl::views::definition_of;
use crate::editor::Editor;
use catalog::RoutineDescriptor;
use catalog::routine::{INPUTS_MAX, Language, Mode, Parameter, RoutineKind};
use datum::{SqlType, TypeId};
use planner::bind::routines::{default_query, written_type};
use planner::bind::views::describe_view;
use planner::callee::Callee;
use planner::parse::routine::{CreateRoutine, WrittenParameter, WrittenType};
use planner::parse::view::parse_query;
use planner::{PlanErrorKind, RoutineRef};
use tables::error::{SqlError, SqlResult, SqlState};

/// Gives a routine its parameters and its result.
pub fn declare(
    edit: &mut Editor<'_>,
    create: &CreateRoutine,
    routine: &mut RoutineDescriptor,
) -> SqlResult<()> {
    declare_parameters(edit, &create.parameters, routine)?;
    routine.result = result(edit, create, routine)?.into();
    routine.returns_set = create.returns_set;
    check_polymorphism(routine)?;
    check_pseudo_types(routine)
}

pub fn declare_parameters(
    edit: &mut Editor<'_>,
    all: &[WrittenParameter],
    routine: &mut RoutineDescriptor,
) -> SqlResult<()> {
    if all.len() > planner::bind::COLUMNS_MAX
        || all.iter().filter(|parameter| parameter.mode().is_input()).count() > INPUTS_MAX
    {
        let text = format!("functions cannot have more than {INPUTS_MAX} arguments");
        return Err(SqlError::new(SqlState::TOO_MANY_ARGUMENTS, text));
    }
    for written in all {
        let parameter = parameter(edit, written)?;
        check_place(routine.kind(), &routine.parameters, &parameter)?;
        routine.parameters.push(parameter);
    }
    Ok(())
}

fn find_type(edit: &mut Editor<'_>, written: &WrittenType) -> Result<SqlType, planner::PlanError> {
    let ty = written_type(&edit.catalog, written).map_err(planner::PlanError::without_position)?;
    if matches!(written, WrittenType::OfColumn { .. }) {
        let shown = edit.catalog.type_list(&[ty.declared().id], "");
        edit.notice(format!("type reference {written} converted to {shown}"));
    }
    Ok(ty)
}

fn parameter(edit: &mut Editor<'_>, written: &WrittenParameter) -> SqlResult<Parameter> {
    let ty = find_type(edit, &written.ty).map_err(|error| match error.kind() {
        PlanErrorKind::UndefinedObject(_) => {
            SqlError::new(SqlState::UNDEFINED_OBJECT, format!("type {} does not exist", written.ty))
        }
        _ => error.into(),
    })?;
    let is_array = matches!(ty.id, TypeId::ANYARRAY | TypeId::ANYCOMPATIBLEARRAY | TypeId::ANY)
        || ty.id.element().is_some() && !ty.domain.is_domain();
    if written.mode() == Mode::Variadic && !is_array {
        return Err(invalid("VARIADIC parameter must be an array"));
    }

    let mut parameter =
        Parameter { name: written.name.clone(), mode: written.mode().into(), ty: ty.into(), default: None };
    if let Some(default) = &written.default {
        if !written.mode().is_input() {
            return Err(invalid("only input parameters can have default values"));
        }
        let sql = default_query(&edit.catalog, default, ty)?;
        parameter.default =
            Some(definition_of(edit, &sql, describe_view(&parse_query(&sql)?, &edit.catalog)?)?);
    }
    Ok(parameter)
}

/// Checks that a parameter may follow these.
fn check_place(kind: RoutineKind, earlier: &[Parameter], new: &Parameter) -> SqlResult<()> {
    let (mode, is_procedure) = (new.mode(), kind == RoutineKind::Procedure);
    if earlier.iter().any(|other| other.mode() == Mode::Variadic) && (mode.is_input() || is_procedure) {
        let last = if mode.is_input() { "input parameter" } else { "parameter" };
        return Err(invalid(format!("VARIADIC parameter must be the last {last}")));
    }

    let shares_role =
        |other: Mode| other.is_input() && mode.is_input() || other.is_output() && mode.is_output();
    if !new.name.is_empty() && earlier.iter().any(|other| other.name == new.name && shares_role(other.mode()))
    {
        return Err(invalid(format!("parameter name \"{}\" used more than once", new.name)));
    }

    match new.default.is_none() && earlier.iter().any(|other| other.default.is_some()) {
        true if mode.is_input() => {
            Err(invalid("input parameters after one with a default value must also have defaults"))
        }
        true if is_procedure => {
            Err(invalid("procedure OUT parameters cannot appear after one with a default value"))
        }
        _ => Ok(()),
    }
}

fn result(edit: &mut Editor<'_>, create: &CreateRoutine, routine: &RoutineDescriptor) -> SqlResult<SqlType> {
    let implied = match routine.outputs().collect::<Vec<_>>()[..] {
        [] if create.kind == RoutineKind::Procedure => Some(TypeId::VOID.plain()),
        [] => None,
        [only] if create.kind == RoutineKind::Function => Some(only.sql_type()),
        _ => Some(TypeId::RECORD.plain()),
    };
    let written = create.returns.as_ref().map(|written| find_type(edit, written)).transpose()?;
    match (written, implied) {
        (Some(written), Some(implied)) if written != implied => Err(invalid(format!(
            "function result type must be {} because of OUT parameters",
            implied.declared().id
        ))),
        (Some(ty), _) | (None, Some(ty)) => Ok(ty),
        (None, None) => Err(invalid("function result type must be specified")),
    }
}

/// The inputs must tell each polymorphic type of the result.
pub fn check_polymorphism(routine: &RoutineDescriptor) -> SqlResult<()> {
    use TypeId as T;

    let (inputs, outputs) = (routine.signature(), routine.outputs().map(|output| output.ty));
    for result in [routine.result].into_iter().chain(outputs).map(|ty| ty.declared()) {
        let telling: &[TypeId] = match result {
            T::ANYRANGE | T::ANYMULTIRANGE => &[T::ANYRANGE, T::ANYMULTIRANGE],
            T::ANYCOMPATIBLERANGE | T::ANYCOMPATIBLEMULTIRANGE => {
                &[T::ANYCOMPATIBLERANGE, T::ANYCOMPATIBLEMULTIRANGE]
            }
            _ if result.is_of_compatible_family() => &[
                T::ANYCOMPATIBLE,
                T::ANYCOMPATIBLEARRAY,
                T::ANYCOMPATIBLENONARRAY,
                T::ANYCOMPATIBLERANGE,
                T::ANYCOMPATIBLEMULTIRANGE,
            ],
            _ if result.is_polymorphic() => {
                &[T::ANYELEMENT, T::ANYARRAY, T::ANYNONARRAY, T::ANYENUM, T::ANYRANGE, T::ANYMULTIRANGE]
            }
            _ => continue,
        };
        if !inputs.iter().any(|input| telling.contains(input)) {
            let mut names: Vec<String> = telling.iter().map(TypeId::to_string).collect();
            let (last, comma) = (names.pop().unwrap_or_default(), if telling.len() > 2 { "," } else { "" });
            let names = format!("{}{comma} or {last}", names.join(", "));
            return Err(invalid("cannot determine result data type").with_detail(format!(
                "A result of type {result} requires at least one input of type {names}."
            )));
        }
    }
    Ok(())
}

/// Refuses the pseudo-types that the routine's language cannot handle.
fn check_pseudo_types(routine: &RoutineDescriptor) -> SqlResult<()> {
    let is_pseudo = |ty: &TypeId| {
        (ty.category() == 'P' || *ty == TypeId::UNKNOWN)
            && !ty.is_polymorphic()
            && *ty != TypeId::RECORD_ARRAY
    };
    let result = Some(routine.result.declared())
        .filter(is_pseudo)
        .filter(|ty| ![TypeId::RECORD, TypeId::VOID].contains(ty));
    if result == Some(TypeId::EVENT_TRIGGER) {
        return Err(SqlError::unsupported("functions for event triggers are not supported"));
    }

    if routine.language() == Language::Plpgsql {
        let mut declared =
            routine.parameters.iter().map(|parameter| parameter.ty.declared()).filter(is_pseudo);
        return match (result.filter(|ty| *ty != TypeId::TRIGGER), declared.find(|ty| *ty != TypeId::RECORD)) {
            (Some(ty), _) => {
                Err(SqlError::unsupported(format!("PL/pgSQL functions cannot return type {ty}")))
            }
            (_, Some(ty)) => {
                Err(SqlError::unsupported(format!("PL/pgSQL functions cannot accept type {ty}")))
            }
            (None, None) => Ok(()),
        };
    }
    let language = routine.language().name().to_uppercase();
    match (result, routine.signature().into_iter().find(is_pseudo)) {
        (Some(ty), _) => Err(invalid(format!("{language} functions cannot return type {ty}"))),
        (_, Some(ty)) => Err(invalid(format!("{language} functions cannot have arguments of type {ty}"))),
        (None, None) => Ok(()),
    }
}

/// Views and other routines have bound their calls, so a new definition must fit all that the old one did.
pub fn check_replacement(edit: &Editor<'_>, old: &RoutineRef, new: &RoutineDescriptor) -> SqlResult<()> {
    let (before, kind) = (&*old.descriptor, old.descriptor.kind());
    if kind != new.kind() {
        let what = match kind {
            RoutineKind::Aggregate => "an aggregate function".to_owned(),
            _ => format!("a {}", kind.name()),
        };
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, "cannot change routine kind")
            .with_detail(format!("\"{}\" is {what}.", before.name)));
    }
    let refusal = |text: &str| {
        let (word, signature) = (kind.name().to_uppercase(), edit.catalog.routine_signature(old));
        invalid(text).with_hint(format!("Use DROP {word} {signature} first."))
    };

    if (before.result, before.returns_set) != (new.result, new.returns_set) {
        return Err(refusal(match kind {
            RoutineKind::Procedure => "cannot change whether a procedure has output parameters",
            _ => "cannot change return type of existing function",
        }));
    }
    let replacement = RoutineRef { descriptor: new.clone().into(), ..old.clone() };
    if Callee::declared(old.clone()).fields != Callee::declared(replacement).fields {
        return Err(refusal("cannot change return type of existing function")
            .with_detail("Row type defined by OUT parameters is different."));
    }

    for (old, new) in before.inputs().zip(new.inputs()) {
        if !old.name.is_empty() && old.name != new.name {
            return Err(refusal(&format!("cannot change name of input parameter \"{}\"", old.name)));
        }
        if old.default.is_some() && new.default.is_none() {
            return Err(refusal("cannot remove parameter defaults from existing function"));
        }
    }
    Ok(())
}
