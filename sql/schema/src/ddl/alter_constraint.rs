//! ALTER TABLE ... ADD, ALTER, DROP, VALIDATE and RENAME CONSTRAINT. Keys and foreign keys are made by their own modules.

use super::foreign_key::{self, Occasion};
use super::views::{self, Going};
use super::{index, keys, not_null, references, table as create_table};
use crate::attached::{self, Need};
use crate::editor::Editor;
use catalog::{TableDescriptor, rights::Dependents};
use planner::parse::ddl::{ConstraintChange, TableConstraint};
use tables::error::{SqlError, SqlResult, SqlState};

pub async fn add(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    constraint: &TableConstraint,
) -> SqlResult<()> {
    match constraint {
        TableConstraint::PrimaryKey { name, columns, layout, include, timing } => {
            keys::add_primary_key(
                edit,
                id,
                table,
                keys::NewKey { name: name.as_deref(), columns, layout, include, timing: *timing },
            )
            .await
        }
        TableConstraint::UsingIndex { name, primary: true, index, timing } => {
            keys::primary_key_using(edit, id, table, name.as_deref().unwrap_or(index), index, *timing).await
        }
        TableConstraint::UsingIndex { name, primary: false, index, timing } => {
            keys::unique_using(edit, id, table, name.as_deref().unwrap_or(index), index, *timing).await
        }
        TableConstraint::Unique { name, columns, layout, include, nulls_not_distinct, timing } => {
            let key = keys::NewKey { name: name.as_deref(), columns, layout, include, timing: *timing };
            let index = index::unique(edit, &mut table, key, *nulls_not_distinct).await?;
            index::add(edit, id, table, index).await
        }
        TableConstraint::Exclude { index: written, timing } => {
            let index = index::exclusion(edit, &mut table, written, *timing).await?;
            index::add(edit, id, table, index).await
        }
        TableConstraint::ForeignKey(def) => foreign_key::add(edit, id, def).await,
        TableConstraint::NotNull(def) => not_null::add(edit, id, table, def).await,
        other => {
            let check = create_table::check_constraint(edit, &table, other).await?;
            let need = (!check.not_valid).then_some(Need::Check(check.oid));
            table.checks.push(check);
            match need {
                Some(need) => attached::declare(edit, id, table, need).await,
                None => edit.put_table(id, table).await,
            }
        }
    }
}

pub async fn drop_one(
    edit: &mut Editor<'_>,
    id: u32,
    table: TableDescriptor,
    name: &str,
    if_exists: bool,
    dependents: Dependents,
) -> SqlResult<()> {
    if let Some(key) = table.foreign_keys.iter().find(|key| key.name == name) {
        return references::remove(edit, id, key).await;
    }
    if table.foreign_keys.iter().any(|key| key.has_derived(name)) {
        let text = format!("cannot drop inherited constraint \"{name}\" of relation \"{}\"", table.name);
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text));
    }
    if let Some(trigger) =
        table.triggers.iter().find(|t| t.constraint.as_ref().is_some_and(|c| c.name == name))
    {
        let (on, trigger) = (views::described(edit, id), &trigger.name);
        let text =
            format!("cannot drop constraint {name} on {on} because trigger {trigger} on {on} requires it");
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_hint(format!("You can drop trigger {trigger} on {on} instead.")));
    }

    let index = table.all_indexes().find(|index| index.constraint && index.name == name);
    if let Some(index) = index {
        if index.id == table.primary.id {
            views::release(edit, Going::PrimaryKey { table: id }, dependents).await?;
        }
        references::release_index(edit, id, index.id, dependents).await?;
    }
    drop_released(edit, id, edit.table_to_edit(id)?, name, if_exists).await
}

/// Drops a constraint on which nothing depends any more.
async fn drop_released(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    name: &str,
    if_exists: bool,
) -> SqlResult<()> {
    if let Some(at) = table.checks.iter().position(|c| c.name == name) {
        table.checks.remove(at);
        return edit.put_table(id, table).await;
    }
    if let Some(index) = table.indexes.iter().find(|i| i.constraint && i.name == name) {
        let index_id = index.id;
        return index::remove(edit, id, table, index_id).await;
    }
    if table.primary.constraint && table.primary.name == name {
        keys::drop_primary_key(edit, &mut table)?;
        return edit.put_table(id, table).await;
    }
    if if_exists {
        edit.notice(format!("constraint \"{name}\" of relation \"{}\" does not exist, skipping", table.name));
        return Ok(());
    }
    Err(no_constraint(&table, name))
}

pub async fn validate(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    name: &str,
) -> SqlResult<()> {
    let key = table.foreign_keys.iter().find(|key| key.name == name || key.has_derived(name));
    let check = table.checks.iter().find(|check| check.name == name);
    if key.is_some_and(|key| key.not_enforced) || check.is_some_and(|check| check.not_enforced) {
        let text = "cannot validate NOT ENFORCED constraint";
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(
            "ALTER CONSTRAINT ... ENFORCED validates a foreign key. Drop a check and add it again.",
        ));
    }

    match key {
        Some(key) if key.not_valid => {
            return foreign_key::validate(edit, id, key.oid, Occasion::Validate).await;
        }
        Some(_) => return Ok(()),
        None => {}
    }
    if table.all_indexes().any(|index| index.constraint && index.name == name) {
        let what = format!("constraint \"{name}\" of relation \"{}\"", table.name);
        let text = format!("{what} is not a foreign key or check constraint");
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text));
    }

    let Some(check) = table.checks.iter_mut().find(|c| c.name == name) else {
        return Err(no_constraint(&table, name));
    };
    if std::mem::take(&mut check.not_valid) {
        let need = Need::Check(check.oid);
        return attached::declare(edit, id, table, need).await;
    }
    edit.put_table(id, table).await
}

pub async fn rename(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    from: &str,
    to: &str,
) -> SqlResult<()> {
    if let Some(column_id) = not_null::named(edit, &table, from).map(|own| own.column.id) {
        not_null::rename(&mut table, column_id, to)?;
        return edit.put_table(id, table).await;
    }
    keys::check_rename(edit, &table, from, to)?;

    let names = table.checks.iter_mut().map(|c| &mut c.name);
    let names = names.chain(table.foreign_keys.iter_mut().flat_map(|key| {
        std::iter::once(&mut key.name).chain(key.derived.iter_mut().map(|derived| &mut derived.name))
    }));
    let indexes = std::iter::once(&mut table.primary).chain(&mut table.indexes).filter(|i| i.constraint);
    let of_triggers = table.triggers.iter_mut().filter_map(|t| t.constraint.as_mut()).map(|c| &mut c.name);
    let found = names.chain(indexes.map(|i| &mut i.name)).chain(of_triggers).find(|n| *n == from);

    match found {
        Some(name) => *name = to.to_owned(),
        None => return Err(no_constraint(&table, from)),
    }
    edit.put_table(id, table).await
}

/// ALTER CONSTRAINT. A foreign key can change its timing and its enforcement, and a NOT NULL constraint its inheritance.
pub async fn change(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    name: &str,
    change: ConstraintChange,
) -> SqlResult<()> {
    if change.is_inherited.is_some() && !edit.catalog.postgres_version().is_18() {
        return Err(SqlError::unsupported("FOREIGN KEY constraints cannot be marked NO INHERIT"));
    }
    let is_of_key = change.timing.is_some() || change.is_enforced.is_some();
    let column_id = not_null::named(edit, &table, name).map(|own| own.column.id);
    if let (Some(column_id), false) = (column_id, is_of_key) {
        table.not_null_options_mut(column_id).not_inherited = change.is_inherited == Some(false);
        return edit.put_table(id, table).await;
    }

    if let Some(key) = table.foreign_keys.iter().find(|key| key.has_derived(name)) {
        return Err(foreign_key::cannot_alter_derived((&table, name), (&table, &key.name)));
    }
    match table.foreign_keys.iter().position(|key| key.name == name) {
        Some(at) if change.is_inherited.is_none() => foreign_key::alter(edit, id, table, at, change).await,
        None if column_id.is_none() && table.constraints().all(|(own, _)| own != name) => {
            Err(no_constraint(&table, name))
        }
        _ => {
            let kind = if change.is_inherited.is_some() { "not-null" } else { "foreign key" };
            let text =
                format!("constraint \"{name}\" of relation \"{}\" is not a {kind} constraint", table.name);
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text))
        }
    }
}

fn no_constraint(table: &TableDescriptor, name: &str) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_OBJECT,
        format!("constraint \"{name}\" of relation \"{}\" does not exist", table.name),
    )
}
