//! DROP of an object whose kind cannot be created here: it does not exist, which IF EXISTS makes a notice.

use super::Session;
use planner::CatalogView;
use planner::parse::absent::{DropAbsent, Form};
use planner::parse::ddl::ObjectName;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

impl Session {
    /// Gives the tag.
    ///
    /// # Errors
    /// For the client: what is missing, without IF EXISTS; 0A000 for the name of a function that Meridian has.
    pub(super) fn drop_absent(
        &mut self,
        catalog: &SessionCatalog,
        statement: &DropAbsent,
    ) -> SqlResult<String> {
        let mut notices = Vec::new();
        for (name, arguments) in &statement.objects {
            if statement.form == Form::Routine && is_own_routine(catalog, name) {
                let text = format!("{} of \"{name}\" is not supported: it is built in", statement.tag);
                return Err(SqlError::unsupported(text));
            }
            let (code, text) = missing(catalog, statement, name, arguments.as_deref());
            catalog.snapshot.check_answered()?;
            if !statement.if_exists {
                return Err(SqlError::new(code, text));
            }
            notices.push(SqlError::notice(format!("{text}, skipping")));
        }

        notices.into_iter().for_each(|notice| self.notice(notice));
        Ok(statement.tag.clone())
    }
}

fn is_own_routine(catalog: &SessionCatalog, name: &ObjectName) -> bool {
    let function = name.name.as_str();
    if let Some(extension) = datum::extensions::of_function(function) {
        return catalog.extension(extension.name).is_some();
    }
    name.schema.as_deref().is_none_or(|schema| schema == "pg_catalog")
        && !(datum::functions::by_name(function).is_empty()
            && datum::table_functions::by_name(function).is_empty()
            && datum::aggregates::by_name(function).is_empty()
            && datum::window::by_name(function).next().is_none())
}

/// The first thing that is missing of the schema, the table and the object.
fn missing(
    catalog: &SessionCatalog,
    statement: &DropAbsent,
    name: &ObjectName,
    arguments: Option<&str>,
) -> (SqlState, String) {
    let (kind, schema) = (statement.kind, statement.table.as_ref().unwrap_or(name).schema.as_deref());
    if let Some(schema) = schema.filter(|schema| !catalog.schema_exists(schema)) {
        return (SqlState::INVALID_SCHEMA_NAME, format!("schema \"{schema}\" does not exist"));
    }

    match (&statement.table, statement.form, arguments) {
        (Some(table), ..) if catalog.relation(schema, &table.name).is_none() => {
            (SqlState::UNDEFINED_TABLE, format!("relation \"{table}\" does not exist"))
        }
        (Some(table), ..) => {
            let holder = if kind == "trigger" && !statement.if_exists { "table" } else { "relation" };
            (SqlState::UNDEFINED_OBJECT, format!("{kind} \"{name}\" for {holder} \"{table}\" does not exist"))
        }
        (None, Form::Routine, None) if !statement.if_exists => {
            (SqlState::UNDEFINED_FUNCTION, format!("could not find a {kind} named \"{name}\""))
        }
        (None, Form::Routine, _) => (
            SqlState::UNDEFINED_FUNCTION,
            format!("{kind} {name}{} does not exist", arguments.unwrap_or("()")),
        ),
        (None, ..) => (SqlState::UNDEFINED_OBJECT, format!("{kind} \"{name}\" does not exist")),
    }
}
