//! The sequences that the defaults and checks of domains name. These are text, as those of a table are (`tables::defaults`).

use super::shown;
use crate::ddl::defaults::cascade;
use crate::ddl::enums;
use crate::editor::Editor;
use catalog::EnumDescriptor;
use catalog::rights::Dependents;
use datum::TypeId;
use tables::error::SqlResult;
use tables::{SessionCatalog, defaults};

/// The domains whose default or checks name a sequence that `is_wanted`.
fn naming(catalog: &SessionCatalog, is_wanted: impl Fn(u32) -> bool) -> Vec<(u32, EnumDescriptor)> {
    let names_it = |ty: &EnumDescriptor| {
        let Some(own) = &ty.definition else { return false };
        let in_default = own.columns.iter().flat_map(|value| defaults::relations(catalog, value));
        let in_checks = own
            .checks
            .iter()
            .flat_map(|check| defaults::relations_in(catalog, ty.schema_id, &check.check_sql));
        in_default.chain(in_checks).any(&is_wanted)
    };
    let all = catalog.snapshot.enum_descriptors(catalog.database_id);
    all.filter(|(_, ty)| names_it(ty)).map(|(id, ty)| (id, (**ty).clone())).collect()
}

/// Drops, under CASCADE, the defaults and checks that name a sequence. `going`: what the statement drops anyway; `what`: its name in
/// messages.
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

    for (id, mut domain) in users {
        // An earlier one may have taken it along.
        let is_there = edit.snapshot().enum_by_id(id).is_some();
        let Some(own) = domain.definition.as_mut().filter(|_| is_there) else { continue };

        // As in PostgreSQL, a default is no object of its own.
        if own.columns.iter().any(|value| defaults::relations(&edit.catalog, value).contains(&sequence)) {
            let user = format!("type {}", shown(edit, TypeId(id)));
            cascade(edit, &user, sequence, what, dependents)?;
            edit.cascade_to(id);
            Box::pin(enums::drop_one(edit, id, Dependents::Cascade)).await?;
            continue;
        }

        for check in std::mem::take(&mut own.checks) {
            if defaults::relations_in(&edit.catalog, domain.schema_id, &check.check_sql).contains(&sequence) {
                cascade(edit, &format!("constraint {}", check.name), sequence, what, dependents)?;
            } else {
                own.checks.push(check);
            }
        }

        edit.cascade_to(id);
        enums::put(edit, id, domain).await?;
    }
    Ok(())
}

/// Rewrites the defaults and checks that name, in the catalog `before`, a sequence for which there is a `new_name`.
pub async fn rename_sequences(
    edit: &mut Editor<'_>,
    before: &SessionCatalog,
    new_name: &(dyn Fn(u32) -> Option<String> + Sync),
) -> SqlResult<()> {
    for (id, mut domain) in naming(before, |named| new_name(named).is_some()) {
        let Some(own) = &mut domain.definition else { continue };
        for value in &mut own.columns {
            value.default_sql = defaults::renamed(before, value, new_name);
        }
        for check in &mut own.checks {
            check.check_sql = defaults::renamed_in(before, domain.schema_id, &check.check_sql, new_name);
        }

        edit.cascade_to(id);
        enums::put(edit, id, domain).await?;
    }
    Ok(())
}
