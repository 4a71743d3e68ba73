//! CREATE, ALTER and DROP STATISTICS (`catalog::statistics_object`).

use crate::editor::{Editor, undefined_table};
use catalog::not_null::object_name;
use catalog::statistics_object::{KINDS, StatisticsObject};
use catalog::{IndexColumn, TableDescriptor};
use planner::bind::index::{Place, define};
use planner::parse::ddl::{IndexKey, ObjectName};
use planner::parse::statistics_object::{AlterStatistics, CreateStatistics, StatisticsStatement};
use tables::error::{SqlError, SqlResult, SqlState};

/// As in PostgreSQL.
const KEYS_MAX: usize = 8;

/// Returns the command's tag.
pub async fn execute(edit: &mut Editor<'_>, statement: &StatisticsStatement) -> SqlResult<&'static str> {
    match statement {
        StatisticsStatement::Create(statement) => create(edit, statement).await.map(|()| "CREATE STATISTICS"),
        StatisticsStatement::Alter { name, if_exists, action } => {
            if let Some((table_id, oid)) = find(edit, name, *if_exists)? {
                alter(edit, table_id, oid, action).await?;
            }
            Ok("ALTER STATISTICS")
        }
        StatisticsStatement::Drop { names, if_exists } => {
            for name in names {
                let Some((table_id, oid)) = find(edit, name, *if_exists)? else { continue };
                remove(edit, table_id, oid).await?;
            }
            Ok("DROP STATISTICS")
        }
    }
}

pub async fn remove(edit: &mut Editor<'_>, table_id: u32, oid: u32) -> SqlResult<()> {
    let mut table = edit.table_to_edit(table_id)?;
    table.defined_statistics.retain(|object| object.oid != oid);
    edit.put_table(table_id, table).await
}

fn find(edit: &mut Editor<'_>, name: &ObjectName, if_exists: bool) -> SqlResult<Option<(u32, u32)>> {
    let text = format!("statistics object \"{name}\" does not exist");
    let found = edit.catalog.find_statistics(name)?;
    match found {
        Some((table_id, _)) => edit.covered(table_id)?,
        None if if_exists => edit.notice(format!("{text}, skipping")),
        None => return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text)),
    }
    Ok(found)
}

/// COMMENT ON STATISTICS.
pub async fn comment(edit: &mut Editor<'_>, name: &ObjectName, text: Option<&str>) -> SqlResult<()> {
    let Some((table_id, oid)) = find(edit, name, false)? else { return Ok(()) };
    let mut table = edit.table_to_edit(table_id)?;
    for object in table.defined_statistics.iter_mut().filter(|object| object.oid == oid) {
        object.comment = text.filter(|text| !text.is_empty()).map(str::to_owned);
    }
    edit.put_table(table_id, table).await
}

fn taken(name: &str) -> SqlError {
    SqlError::new(SqlState::DUPLICATE_OBJECT, format!("statistics object \"{name}\" already exists"))
}

fn not_apart(table: &TableDescriptor, what: &str) -> SqlError {
    SqlError::unsupported(format!(
        "a statistics object with another {what} than table \"{}\" is not supported",
        table.name
    ))
    .with_hint(format!("Name the table's {what}. The object follows when ALTER TABLE changes that."))
}

async fn create(edit: &mut Editor<'_>, statement: &CreateStatistics) -> SqlResult<()> {
    let CreateStatistics { name, if_not_exists, .. } = statement;
    let (table_id, _) =
        edit.find_relation(&statement.table)?.ok_or_else(|| undefined_table(&statement.table))?;
    edit.covered(table_id)?;
    let mut table = edit.table_to_edit(table_id)?;
    if table.view_kind() == Some(catalog::view::ViewKind::Plain) {
        let text = format!("cannot define statistics for relation \"{}\"", table.name);
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text)
            .with_detail("This operation is not supported for views."));
    }
    let name = match name {
        Some(name) if edit.catalog.creation_schema(name)?.0 != table.schema_id => {
            return Err(not_apart(&table, "schema"));
        }
        Some(name) => name.name.clone(),
        None => free_name(edit, &table, &statement.keys),
    };
    if edit.catalog.statistics_in(table.schema_id, &name).is_some() {
        if !if_not_exists {
            return Err(taken(&name));
        }
        edit.notice_exists(SqlState::DUPLICATE_OBJECT, &format!("statistics object \"{name}\""));
        return Ok(());
    }

    let keys = keys(edit, &table, &statement.keys)?;
    let kinds = kinds(&statement.kinds, &keys)?;
    let new = StatisticsObject { oid: edit.new_id().await?, name, keys, kinds, target: -1, comment: None };
    table.defined_statistics = table.statistics_objects().cloned().chain([new]).collect();
    edit.put_table(table_id, table).await
}

/// The name that PostgreSQL chooses, such as `orders_customer_expr_stat`.
fn free_name(edit: &Editor<'_>, table: &TableDescriptor, keys: &[IndexKey]) -> String {
    let words: Vec<&str> = keys
        .iter()
        .map(|key| if let IndexKey::Column(name) = key { name.as_str() } else { "expr" })
        .collect();
    let suffixes = (0..u32::MAX).map(|n| if n == 0 { "stat".to_owned() } else { format!("stat{n}") });
    let mut names = suffixes.map(|suffix| object_name(&table.name, &words.join("_"), &suffix));
    names.find(|name| edit.catalog.statistics_in(table.schema_id, name).is_none()).unwrap_or_default()
}

fn keys(edit: &Editor<'_>, table: &TableDescriptor, written: &[IndexKey]) -> SqlResult<Vec<IndexColumn>> {
    if written.len() > KEYS_MAX {
        let text = format!("cannot have more than {KEYS_MAX} columns in statistics");
        return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, text));
    }

    let mut keys: Vec<IndexColumn> = Vec::new();
    for written in written {
        let mut key = IndexColumn::default();
        let (subject, repeated) = match written {
            IndexKey::Column(name) => {
                let undefined =
                    || SqlError::new(SqlState::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist"));
                key.column_id = table.column_by_name(name).ok_or_else(undefined)?.id;
                (format!("column \"{name}\" cannot be used in"), "column name")
            }
            IndexKey::Expression(expression) => {
                key.expression =
                    Some(define(&edit.catalog, table, expression, Place::Statistics, &edit.session.eval)?);
                ("expression cannot be used in multivariate".to_owned(), "expression")
            }
        };

        let ty = key.sql_type(table).id;
        if !ty.has_order() {
            let text =
                format!("{subject} statistics because its type {ty} has no default btree operator class");
            return Err(SqlError::unsupported(text));
        }
        if keys.contains(&key) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_COLUMN,
                format!("duplicate {repeated} in statistics definition"),
            ));
        }
        keys.push(key);
    }
    keys.sort_by_key(|key| (key.expression.is_some(), key.column_id));
    Ok(keys)
}

/// The letters of the named kinds, or of all. One expression alone has none.
fn kinds(named: &[String], keys: &[IndexColumn]) -> SqlResult<String> {
    if let Some(unknown) = named.iter().find(|name| KINDS.iter().all(|(known, _)| *known != name.as_str())) {
        return Err(SqlError::new(
            SqlState::SYNTAX_ERROR,
            format!("unrecognized statistics kind \"{unknown}\""),
        ));
    }
    match keys {
        [one] if one.expression.is_none() => Err(SqlError::new(
            SqlState::INVALID_OBJECT_DEFINITION,
            "extended statistics require at least 2 columns",
        )),
        [_] if named.is_empty() => Ok(String::new()),
        [_] => Err(SqlError::unsupported(
            "when building statistics on a single expression, statistics kinds may not be specified",
        )),
        _ => {
            let wanted = KINDS
                .into_iter()
                .filter(|(kind, _)| named.is_empty() || named.iter().any(|name| name.as_str() == *kind));
            Ok(wanted.map(|(_, letter)| letter).collect())
        }
    }
}

async fn alter(edit: &mut Editor<'_>, table_id: u32, oid: u32, action: &AlterStatistics) -> SqlResult<()> {
    let mut table = edit.table_to_edit(table_id)?;
    let Some(at) = table.defined_statistics.iter().position(|object| object.oid == oid) else {
        return Ok(());
    };
    match action {
        AlterStatistics::Owner(role) if edit.role(role)?.0 != table.owner => {
            return Err(not_apart(&table, "owner"));
        }
        AlterStatistics::SetSchema(to) if edit.schema(to)?.0 != table.schema_id => {
            return Err(not_apart(&table, "schema"));
        }
        AlterStatistics::Owner(_) | AlterStatistics::SetSchema(_) => return Ok(()),
        AlterStatistics::Rename(to) if edit.catalog.statistics_in(table.schema_id, to).is_some() => {
            return Err(taken(to));
        }
        AlterStatistics::Rename(to) => table.defined_statistics[at].name = to.clone(),
        AlterStatistics::SetTarget(target) => {
            table.defined_statistics[at].target =
                super::storage::statistics_target(edit, *target)?.unwrap_or(-1);
        }
    }
    edit.put_table(table_id, table).await
}
