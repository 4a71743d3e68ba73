//! The statements that CREATE SCHEMA may hold.

use super::ast::{Statement, StatementKind};
use super::ddl::Ddl;
use super::parser::Parser;
use super::view::ViewStatement;
use crate::error::{PlanError, PlanErrorKind, Result};

/// The words that may follow CREATE there.
const KINDS: [&str; 10] =
    ["sequence", "table", "view", "index", "unique", "unlogged", "recursive", "or", "trigger", "constraint"];

impl Parser<'_> {
    /// In the order in which they must run: sequences, tables, views, indexes, grants.
    pub(super) fn schema_elements(&mut self, schema: &str) -> Result<Vec<Statement>> {
        let mut elements = Vec::new();
        while self.is_any(&["create", "grant"]) {
            if self.is("create") && !KINDS.iter().any(|kind| self.is_at(1, kind)) {
                return Err(self.unexpected_at(self.pos + 1));
            }

            let first = self.pos;
            let element = self.inner_statement()?;
            let StatementKind::Ddl(ddl) = &element.kind else { return Err(self.unexpected_at(first)) };
            let (rank, name) = match ddl.as_ref() {
                Ddl::CreateSequence { name, .. } => (0, Some(name)),
                Ddl::CreateTable(table) => (1, Some(&table.name)),
                Ddl::View(ViewStatement::Create(view)) => (2, Some(&view.name)),
                Ddl::CreateIndex(index) => (3, Some(&index.table)),
                Ddl::Grant { .. } => (4, None),
                _ => return Err(self.unexpected_at(first)),
            };
            if let Some(other) = name.and_then(|name| name.schema.as_deref()).filter(|other| *other != schema)
            {
                let what = format!(
                    "CREATE specifies a schema ({other}) different from the one being created ({schema})"
                );
                return Err(PlanError::new(PlanErrorKind::InvalidSchemaDefinition(what)));
            }
            elements.push((rank, element));
        }

        elements.sort_by_key(|(rank, _)| *rank);
        Ok(elements.into_iter().map(|(_, element)| element).collect())
    }
}
