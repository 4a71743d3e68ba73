//! Parents and their children (`catalog::inheritance`). `alter_statement::children` passes ALTER TABLE on to the children.
//!
//! ```text
//! compatible   what a child or a partition must have in common with its parent, and the actions that would break that
//! links        INHERIT, NO INHERIT and DROP: the lists of parents and children
//! merge        CREATE TABLE ... INHERITS: merges the definitions of the parents with the table's own
//! placement    the locality of a child or a partition that names none
//! ```

pub mod compatible;
pub mod links;
pub mod merge;
pub mod placement;

use crate::editor::Editor;
use catalog::TableDescriptor;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};

/// The tables from which a table inherits.
pub fn parents(edit: &Editor<'_>, table: &TableDescriptor) -> SqlResult<Vec<Arc<TableDescriptor>>> {
    let found = edit.snapshot().parents_of(table);
    edit.check_answered().map(|()| found)
}

pub fn invalid_table(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text)
}

pub fn invalid_object(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, text)
}

pub fn wrong_type(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, text)
}

pub fn mismatch(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::DATATYPE_MISMATCH, text)
}
