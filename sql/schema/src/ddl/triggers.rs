//! ENABLE and DISABLE TRIGGER. PostgreSQL keeps foreign keys by triggers, and a table has no others here.

use crate::editor::Editor;
use catalog::TableDescriptor;
use catalog::rights::Need;
use planner::parse::ddl::{TriggerSwitch, Triggers};
use tables::error::{SqlError, SqlResult, SqlState};

/// Turns the foreign keys that the table has now, as a child or as a parent, off or on for its writers.
///
/// # Errors
/// 42704 for a trigger's name; 42501 unless the role is a superuser, or the table has no foreign keys.
pub async fn switch(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    switch: &TriggerSwitch,
) -> SqlResult<()> {
    match &switch.triggers {
        Triggers::All => {}
        Triggers::User => return Ok(()),
        Triggers::Named(name) => {
            let text = format!("trigger \"{name}\" for table \"{}\" does not exist", table.name);
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
        }
    }

    let keys = foreign_keys_of(edit, id, &table);
    if let Some((_, name)) = keys.first()
        && edit.catalog.may(Need::Superuser).is_err()
    {
        let text = format!("permission denied: \"{name}\" is a system trigger");
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text)
            .with_hint("Only a superuser may turn foreign keys off or on."));
    }

    let disabled: Vec<u32> = keys.iter().filter(|_| !switch.enables).map(|(oid, _)| *oid).collect();
    if disabled == table.disabled_foreign_keys {
        return Ok(());
    }
    table.disabled_foreign_keys = disabled;
    edit.put_table(id, table).await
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
