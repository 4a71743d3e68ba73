//! CREATE [OR REPLACE] FUNCTION and PROCEDURE.

use super::{body, invalid, options, signature};
use crate::ddl::types;
use crate::editor::Editor;
use catalog::built_routines::CAST_NAME;
use catalog::descriptor::privilege::{EXECUTE, USAGE};
use catalog::rights::{Acl, Need, Object};
use catalog::routine::{DeclaredVolatility, Language, RoutineKind};
use catalog::{DescriptorKind, Feature, RoutineDescriptor};
use planner::parse::ddl::ObjectName;
use planner::parse::routine::CreateRoutine;
use tables::error::{SqlError, SqlResult, SqlState};

pub async fn create(edit: &mut Editor<'_>, create: &CreateRoutine) -> SqlResult<()> {
    edit.snapshot().cluster_version.require(Feature::ROUTINES)?;
    let mut routine = RoutineDescriptor {
        binds_strictly: true,
        name: create.name.name.clone(),
        database_id: edit.session.database_id,
        schema_id: types::schema_for(edit, &create.name).await?,
        kind: create.kind.into(),
        language: language_of(edit, create)?.into(),
        cost: RoutineDescriptor::DEFAULT_COST,
        rows: if create.returns_set { RoutineDescriptor::DEFAULT_ROWS } else { 0.0 },
        ..Default::default()
    };
    signature::declare(edit, create, &mut routine)?;
    options::apply(edit, &create.options, &mut routine)?;
    body::set(edit, create, &mut routine)?;

    let id = store(edit, routine, create.or_replace).await?;
    // The body may call its own routine.
    body::check(edit, id, create)
}

/// The beginning of an aggregate, an operator, or without a name of a cast.
pub async fn built(
    edit: &mut Editor<'_>,
    kind: RoutineKind,
    name: Option<&ObjectName>,
) -> SqlResult<RoutineDescriptor> {
    edit.snapshot().cluster_version.require(Feature::ROUTINES)?;
    let (name, schema_id) = match name {
        Some(name) => (name.name.clone(), types::schema_for(edit, name).await?),
        None => (CAST_NAME.to_owned(), 0),
    };
    Ok(RoutineDescriptor {
        name,
        database_id: edit.session.database_id,
        schema_id,
        kind: kind.into(),
        language: Language::Internal.into(),
        declared_volatility: DeclaredVolatility::Immutable.into(),
        cost: 1.0,
        ..Default::default()
    })
}

/// Writes a routine that lacks only its owner and grants, and returns its id.
pub async fn store(
    edit: &mut Editor<'_>,
    mut routine: RoutineDescriptor,
    or_replace: bool,
) -> SqlResult<u32> {
    // As in PostgreSQL, a superuser's OR REPLACE may name the function of an extension.
    let may_override = or_replace && edit.catalog.may(Need::Superuser).is_ok();
    let (id, acl) = match edit.catalog.routine_in(routine.schema_id, &routine.name, &routine.signature()) {
        Some(old) if or_replace => {
            edit.catalog.may(Need::Own(Object::routine(&old.descriptor)))?;
            signature::check_replacement(edit, &old, &routine)?;
            routine.comment.clone_from(&old.descriptor.comment);
            (old.id, Acl::of(Object::routine(&old.descriptor)))
        }
        _ if !may_override
            && edit.catalog.is_signature_taken(routine.schema_id, &routine.name, &routine.signature()) =>
        {
            let text = format!("function \"{}\" already exists with same argument types", routine.name);
            return Err(SqlError::new(SqlState::DUPLICATE_FUNCTION, text));
        }
        _ => (edit.new_id().await?, Acl::initial(edit.session.role_id, EXECUTE)),
    };
    let (owner, grants) = acl.into_parts();
    let routine = RoutineDescriptor { owner, grants, ..routine };

    // Migrations repeat their definitions, and a change would wait for the routine's callers.
    if edit.snapshot().routine(id).is_none_or(|old| *old.descriptor != routine) {
        edit.put(id, DescriptorKind::Routine(routine)).await?;
    }
    Ok(id)
}

fn language_of(edit: &Editor<'_>, create: &CreateRoutine) -> SqlResult<Language> {
    let name = match (&create.language, &create.standard) {
        (Some(name), _) => name.as_str(),
        (None, Some(_)) => Language::Sql.name(),
        (None, None) => return Err(invalid("no language specified")),
    };
    let language = match Language::named(name) {
        Some(language @ (Language::Sql | Language::Plpgsql | Language::Wasm)) => language,
        None if name != "c" => {
            return Err(SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("language \"{name}\" does not exist"),
            ));
        }
        _ => {
            // PostgreSQL refuses other roles so, and scripts catch that error to fall back on SQL.
            let refusal = match edit.catalog.may(Need::Superuser) {
                Ok(_) => SqlError::unsupported(format!("LANGUAGE {name} is not supported")),
                Err(_) => SqlError::new(
                    SqlState::INSUFFICIENT_PRIVILEGE,
                    format!("permission denied for language {name}"),
                ),
            };
            return Err(
                refusal.with_hint("Write the routine in SQL or PL/pgSQL, or compile it to WebAssembly.")
            );
        }
    };
    edit.catalog.may(Need::All(Object::language(&*edit.database()?, language), USAGE))?;
    Ok(language)
}
