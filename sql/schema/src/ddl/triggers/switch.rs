//! ENABLE and DISABLE TRIGGER. PostgreSQL keeps foreign keys by triggers, so ALL means those too.

use super::store;
use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::rights::Need;
use catalog::trigger::Enabled;
use planner::parse::ddl::{TriggerSwitch, Triggers};
use tables::error::{SqlError, SqlResult, SqlState};

/// # Errors
/// 42704 for a trigger's name; 42501 for the foreign keys, unless the role is a superuser.
pub async fn switch(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    switch: &TriggerSwitch,
) -> SqlResult<()> {
    let before = table.clone();
    match &switch.triggers {
        Triggers::All => {
            table.disabled_foreign_keys = disabled_foreign_keys(edit, id, &table, switch.enabled)?
        }
        Triggers::Named(name) if !switch.is_inherited => drop(store::named(&table, name)?),
        Triggers::Named(_) | Triggers::User => {}
    }

    for trigger in table.triggers.iter_mut().filter(|trigger| trigger.is_inherited() || !switch.is_inherited)
    {
        if !matches!(&switch.triggers, Triggers::Named(name) if *name != trigger.name) {
            trigger.set_enabled(switch.enabled);
        }
    }
    if table == before { Ok(()) } else { edit.put_table(id, table).await }
}

/// All or none of the foreign keys that the table has now, as a child or as a parent.
fn disabled_foreign_keys(
    edit: &Editor<'_>,
    id: u32,
    table: &TableDescriptor,
    enabled: Enabled,
) -> SqlResult<Vec<u32>> {
    let keys = foreign_keys_of(edit, id, table);
    if let Some((_, name)) = keys.first()
        && edit.catalog.may(Need::Superuser).is_err()
    {
        let text = format!("permission denied: \"{name}\" is a system trigger");
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text)
            .with_hint("Only a superuser may turn foreign keys off or on."));
    }
    Ok(keys.iter().filter(|_| enabled == Enabled::Never).map(|(oid, _)| *oid).collect())
}

/// The OIDs and names of the table's own foreign keys, and of those that refer to it or to a table above it. Ascending.
fn foreign_keys_of(edit: &Editor<'_>, id: u32, table: &TableDescriptor) -> Vec<(u32, String)> {
    let catalog = edit.snapshot();
    let mut keys: Vec<_> = table.enforced_foreign_keys().map(|key| (key.oid, key.name.clone())).collect();

    for parent in table.referenced_above().iter().chain([&id]).filter_map(|id| catalog.table(*id)) {
        for child in parent.descriptor.referenced_by.iter().filter_map(|id| catalog.table(*id)) {
            let referring = child.descriptor.enforced_foreign_keys().filter(|key| key.parent_id == parent.id);
            keys.extend(referring.map(|key| (key.oid, key.name.clone())));
        }
    }
    keys.sort_unstable();
    keys.dedup();
    keys
}
