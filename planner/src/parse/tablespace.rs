//! TABLESPACE clauses. Only the default tablespace exists, and a statement that names another may rely on its disk or its encryption.

use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

/// # Errors
/// `UndefinedObject`: the name is not that of the default tablespace.
pub fn check(name: &str) -> Result<()> {
    if name == "pg_default" {
        return Ok(());
    }
    Err(PlanError::new(PlanErrorKind::UndefinedObject(format!("tablespace \"{name}\" does not exist"))).with_hint(
        "Omit the tablespace, or give pg_dump and pg_restore --no-tablespaces. A table's locality says where its rows are stored.",
    ))
}

impl Parser<'_> {
    /// Takes the name after TABLESPACE.
    pub(super) fn tablespace(&mut self) -> Result<()> {
        check(&self.name()?)
    }
}
