//! The sequences that the defaults of domains name. Such a default is text, as that of a column is (`tables::defaults`).

use super::shown;
use crate::ddl::enums;
use crate::editor::Editor;
use catalog::EnumDescriptor;
use catalog::rights::Dependents;
use datum::TypeId;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::{SessionCatalog, defaults};

/// The domains whose default names a sequence that `is_wanted`.
fn naming(catalog: &SessionCatalog, is_wanted: impl Fn(u32) -> bool) -> Vec<(u32, Arc<EnumDescriptor>)> {
    let names_it = |ty: &EnumDescriptor| {
        let values = ty.definition.iter().flat_map(|own| &own.columns);
        values.flat_map(|value| defaults::sequences(catalog, value)).any(&is_wanted)
    };
    let all = catalog.snapshot.enum_descriptors(catalog.database_id);
    all.filter(|(_, ty)| names_it(ty)).map(|(id, ty)| (id, ty.clone())).collect()
}

async fn set_default(
    edit: &mut Editor<'_>,
    id: u32,
    old: &EnumDescriptor,
    sql: Option<String>,
) -> SqlResult<()> {
    let mut ty = old.clone();
    if let Some(value) = ty.definition.as_mut().and_then(|own| own.columns.first_mut()) {
        value.default_sql = sql;
    }
    edit.cascade_to(id);
    enums::put(edit, id, ty).await
}

/// Drops, under CASCADE, the defaults that name a sequence. `going`: what the statement drops anyway; `what`: its name in messages.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release_sequence(
    edit: &mut Editor<'_>,
    sequence: u32,
    going: &[u32],
    what: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    let mut users = naming(&edit.catalog, |named| named == sequence);
    users.retain(|(id, _)| !going.contains(id));

    for (id, domain) in users {
        let user = format!("default value for type {}", shown(edit, TypeId(id)));
        if dependents == Dependents::Restrict {
            let name =
                edit.snapshot().sequence(sequence).map(|(_, own)| own.name.clone()).unwrap_or_default();
            let text = format!("cannot drop {what} because other objects depend on it");
            return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
                .with_detail(format!("{user} depends on sequence {name}"))
                .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
        }
        edit.notice(format!("drop cascades to {user}"));
        set_default(edit, id, &domain, None).await?;
    }
    Ok(())
}

/// Rewrites the defaults that name, in the catalog `before`, a sequence for which there is a `new_name`.
pub async fn rename_sequences(
    edit: &mut Editor<'_>,
    before: &SessionCatalog,
    new_name: &(dyn Fn(u32) -> Option<String> + Sync),
) -> SqlResult<()> {
    for (id, domain) in naming(before, |named| new_name(named).is_some()) {
        let value = domain.definition.as_ref().and_then(|own| own.columns.first());
        let sql = value.and_then(|value| defaults::renamed(before, value, new_name));
        set_default(edit, id, &domain, sql).await?;
    }
    Ok(())
}
