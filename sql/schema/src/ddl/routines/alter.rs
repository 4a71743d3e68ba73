//! ALTER and DROP of routines of all kinds.

use super::options;
use crate::ddl::{owner, table, views};
use crate::editor::Editor;
use catalog::rights::Dependents;
use catalog::routine::RoutineKind;
use catalog::{DescriptorKind, RoutineDescriptor};
use planner::RoutineRef;
use planner::parse::routine::{AlterRoutine, RoutineName, RoutineWord};
use tables::error::{SqlError, SqlResult, SqlState};

pub async fn alter(edit: &mut Editor<'_>, name: &RoutineName, action: &AlterRoutine) -> SqlResult<()> {
    let old = edit.catalog.find_routine(name)?;
    let mut routine = (*old.descriptor).clone();
    match action {
        AlterRoutine::Owner(heir) => return owner::set_by_id(edit, old.id, heir).await,
        AlterRoutine::Options(_) if routine.kind() == RoutineKind::Aggregate => {
            return Err(is_aggregate(name));
        }
        AlterRoutine::Options(written) => options::apply(edit, written, &mut routine)?,
        AlterRoutine::Rename(to) => {
            routine.name.clone_from(to);
            check_free(edit, &routine)?;
        }
        AlterRoutine::SetSchema(to) => {
            routine.schema_id = edit.schema(to)?.0;
            if routine.schema_id == old.descriptor.schema_id {
                return Ok(());
            }
            if [routine.schema_id, old.descriptor.schema_id]
                .iter()
                .any(|id| edit.snapshot().is_temporary(*id))
            {
                return Err(SqlError::unsupported("cannot move objects into or out of temporary schemas"));
            }
            check_free(edit, &routine)?;
        }
    }
    edit.put(old.id, DescriptorKind::Routine(routine)).await
}

fn check_free(edit: &Editor<'_>, routine: &RoutineDescriptor) -> SqlResult<()> {
    let (name, signature) = (&routine.name, routine.signature());
    if !edit.catalog.is_signature_taken(routine.schema_id, name, &signature) {
        return Ok(());
    }
    let types = edit.catalog.type_list(&signature, ", ");
    let schema = edit.snapshot().schema_name(routine.schema_id).unwrap_or_default();
    let text = format!("function {name}({types}) already exists in schema \"{schema}\"");
    Err(SqlError::new(SqlState::DUPLICATE_FUNCTION, text))
}

fn is_aggregate(name: &RoutineName) -> SqlError {
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is an aggregate function", name.name))
}

pub async fn drop_all(
    edit: &mut Editor<'_>,
    names: &[RoutineName],
    if_exists: bool,
    dependents: Dependents,
) -> SqlResult<()> {
    let mut ids = Vec::new();
    for name in names {
        match edit.catalog.find_routine(name) {
            Ok(RoutineRef { descriptor, .. })
                if descriptor.kind() == RoutineKind::Aggregate && name.word == RoutineWord::Function =>
            {
                return Err(is_aggregate(name).with_hint("Use DROP AGGREGATE to drop aggregate functions."));
            }
            Ok(RoutineRef { id, .. }) if ids.contains(&id) => {}
            Ok(RoutineRef { id, .. }) => ids.push(id),
            Err(error) if if_exists && error.is_undefined() => edit.notice(skipping(name, &error)),
            Err(error) => return Err(error),
        }
    }

    views::release(edit, views::Going::Objects(&ids), dependents).await?;
    for id in ids {
        table::forget(edit, id).await?;
    }
    Ok(())
}

/// The notice about a routine that is missing, or whose schema or type is.
fn skipping(name: &RoutineName, missing: &SqlError) -> String {
    if missing.code() != SqlState::UNDEFINED_FUNCTION {
        return format!("{}, skipping", missing.0.message);
    }
    if name.word == RoutineWord::Operator {
        return format!("operator {} does not exist, skipping", name.name);
    }
    let inputs = name.parameters.iter().flatten().filter(|parameter| parameter.mode().is_input());
    let types: Vec<String> = inputs.map(|parameter| parameter.ty.to_string()).collect();
    format!("{} {}({}) does not exist, skipping", name.word.noun(), name.name, types.join(","))
}
