//! DROP of an object whose kind cannot be created here: it does not exist, which IF EXISTS makes a notice.

use crate::session::Session;
use planner::CatalogView;
use planner::parse::absent::DropAbsent;
use planner::parse::ddl::ObjectName;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

impl Session {
    /// Gives the tag.
    ///
    /// # Errors
    /// For the client: what is missing, without IF EXISTS.
    pub(crate) fn drop_absent(
        &mut self,
        catalog: &SessionCatalog,
        statement: &DropAbsent,
    ) -> SqlResult<String> {
        let mut notices = Vec::new();
        for name in &statement.objects {
            let (code, text) = missing(catalog, statement, name);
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

/// The first thing that is missing of the schema, the table and the object.
fn missing(catalog: &SessionCatalog, statement: &DropAbsent, name: &ObjectName) -> (SqlState, String) {
    let (kind, schema) = (statement.kind, statement.table.as_ref().unwrap_or(name).schema.as_deref());
    if let Some(schema) = schema.filter(|schema| !catalog.schema_exists(schema)) {
        return (SqlState::INVALID_SCHEMA_NAME, format!("schema \"{schema}\" does not exist"));
    }

    match &statement.table {
        Some(table) if catalog.relation(schema, &table.name).is_none() => {
            (SqlState::UNDEFINED_TABLE, format!("relation \"{table}\" does not exist"))
        }
        Some(table) => {
            (SqlState::UNDEFINED_OBJECT, format!("{kind} \"{name}\" for relation \"{table}\" does not exist"))
        }
        None => (SqlState::UNDEFINED_OBJECT, format!("{kind} \"{name}\" does not exist")),
    }
}
