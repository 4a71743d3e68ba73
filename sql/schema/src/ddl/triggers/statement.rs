//! CREATE, ALTER and DROP TRIGGER, and COMMENT ON TRIGGER.

use super::define;
use super::store::{self, Namesake};
use crate::ddl::views;
use crate::editor::{Editor, undefined_table};
use catalog::TableDescriptor;
use catalog::descriptor::privilege;
use catalog::trigger::{Level, Trigger};
use planner::parse::ddl::ObjectName;
use planner::parse::triggers::{CreateTrigger, TriggerAction, TriggerStatement};
use planner::{CatalogView, Relation, TableRef};
use tables::error::{SqlError, SqlResult, SqlState};

/// Returns the command's tag.
pub async fn execute(edit: &mut Editor<'_>, statement: &TriggerStatement) -> SqlResult<&'static str> {
    let TriggerStatement { name, table, action } = statement;
    match action {
        TriggerAction::Create(written) => create(edit, name, table, written).await.map(|()| "CREATE TRIGGER"),
        TriggerAction::Rename { to } => rename(edit, name, table, to).await.map(|()| "ALTER TRIGGER"),
        TriggerAction::Drop { if_exists } => {
            match absence(edit, name, table).filter(|_| *if_exists) {
                Some(what) => edit.notice(format!("{what} does not exist, skipping")),
                None => drop_one(edit, name, table).await?,
            }
            Ok("DROP TRIGGER")
        }
    }
}

/// The table or view of that name, if it may have triggers.
fn holder(edit: &Editor<'_>, name: &ObjectName) -> SqlResult<TableRef> {
    edit.catalog.use_schema_of(name)?;
    let kind = match edit.catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::View(view)) => return Ok(view),
        Some(Relation::Table(table)) if table.descriptor.view.is_none() => return Ok(table),
        Some(Relation::Table(_)) => "materialized views",
        Some(Relation::Sequence { .. }) => "sequences",
        Some(Relation::Virtual(_)) => {
            let text = format!("permission denied: \"{}\" is a system catalog", name.name);
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text));
        }
        None if edit.find_index(name)?.is_some() => "indexes",
        None => {
            name.schema.as_deref().map(|schema| edit.schema(edit.catalog.real_schema(schema))).transpose()?;
            let mut error = undefined_table(name);
            error.0.position = None;
            return Err(error);
        }
    };
    Err(SqlError::new(
        SqlState::WRONG_OBJECT_TYPE,
        format!("relation \"{}\" cannot have triggers", name.name),
    )
    .with_detail(format!("This operation is not supported for {kind}.")))
}

/// As `holder`, for a statement that only the owner may make.
fn owned(edit: &mut Editor<'_>, name: &ObjectName) -> SqlResult<TableRef> {
    let table = holder(edit, name)?;
    edit.covered(table.id)?;
    edit.let_jobs_end(table.id)?;
    Ok(table)
}

async fn create(
    edit: &mut Editor<'_>,
    name: &str,
    table_name: &ObjectName,
    create: &CreateTrigger,
) -> SqlResult<()> {
    let table = holder(edit, table_name)?;
    edit.let_jobs_end(table.id)?;
    let trigger = define::trigger(edit, name, (table_name, &table.descriptor), create)?;

    if create.level == Level::Row {
        let partitions = planner::partitions::below(&table, &edit.catalog);
        edit.check_answered()?;
        partitions.iter().try_for_each(|partition| edit.catalog.need(partition.id, privilege::TRIGGER))?;
    }
    let namesake = if create.or_replace { Namesake::IsReplaced } else { Namesake::Refuses };
    store::add(edit, table.id, trigger, namesake).await
}

async fn rename(edit: &mut Editor<'_>, name: &str, table_name: &ObjectName, to: &str) -> SqlResult<()> {
    let table = owned(edit, table_name)?;
    let trigger = store::named(&table.descriptor, name)?;
    if let Some(parent) = parent_of(edit, &table.descriptor).filter(|_| trigger.is_inherited()) {
        let text = format!("cannot rename trigger \"{name}\" on table \"{}\"", table.descriptor.name);
        return Err(SqlError::new(SqlState::INTERNAL_ERROR, text).with_hint(format!(
            "Rename the trigger on the partitioned table \"{}\" instead.",
            parent.descriptor.name
        )));
    }

    for (id, trigger) in store::with_copies(edit, table.id, trigger.oid) {
        let own = edit.table_to_edit(id)?;
        if own.triggers.iter().any(|other| other.name == to && other.oid != trigger.oid) {
            return Err(store::taken(&own, to, "already exists"));
        }
        store::put(edit, id, Trigger { name: to.to_owned(), ..trigger }).await?;
    }
    Ok(())
}

fn parent_of(edit: &Editor<'_>, partition: &TableDescriptor) -> Option<TableRef> {
    edit.snapshot().table(partition.parent_id()?)
}

/// The first that is missing of the schema, the table and the trigger.
fn absence(edit: &Editor<'_>, name: &str, table: &ObjectName) -> Option<String> {
    let schema = table.schema.as_deref();
    match edit.catalog.relation(schema, &table.name) {
        Some(Relation::Table(own) | Relation::View(own)) if store::named(&own.descriptor, name).is_ok() => {
            None
        }
        Some(_) => Some(format!("trigger \"{name}\" for relation \"{table}\"")),
        None => Some(match schema.filter(|schema| !edit.catalog.schema_exists(schema)) {
            Some(schema) => format!("schema \"{schema}\""),
            None => format!("relation \"{table}\""),
        }),
    }
}

async fn drop_one(edit: &mut Editor<'_>, name: &str, table_name: &ObjectName) -> SqlResult<()> {
    let table = owned(edit, table_name)?;
    let trigger = store::named(&table.descriptor, name)?;
    if let Some(parent) = parent_of(edit, &table.descriptor).filter(|_| trigger.is_inherited()) {
        let [own, above] =
            [table.id, parent.id].map(|id| format!("trigger {name} on {}", views::described(edit, id)));
        let text = format!("cannot drop {own} because {above} requires it");
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
            .with_hint(format!("You can drop {above} instead.")));
    }
    store::remove(edit, table.id, trigger.oid).await
}

pub async fn comment(
    edit: &mut Editor<'_>,
    table_name: &ObjectName,
    name: &str,
    text: Option<&str>,
) -> SqlResult<()> {
    let table = owned(edit, table_name)?;
    let comment = text.filter(|text| !text.is_empty()).map(str::to_owned);
    store::put(edit, table.id, Trigger { comment, ..store::named(&table.descriptor, name)? }).await
}
