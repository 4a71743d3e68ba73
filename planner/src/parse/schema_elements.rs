//! The statements that CREATE SCHEMA may hold.

use super::ast::{Statement, StatementKind};
use super::ddl::{Ddl, ObjectName};
use super::parser::Parser;
use super::view::ViewStatement;
use crate::error::{PlanError, PlanErrorKind, Result};

/// The words that may follow CREATE there.
const KINDS: [&str; 12] = [
    "sequence",
    "table",
    "view",
    "index",
    "unique",
    "unlogged",
    "temp",
    "temporary",
    "recursive",
    "or",
    "trigger",
    "constraint",
];

/// When an element runs, and the name that lies in the schema. `None`: the statement is no element.
fn rank_and_name(element: &Statement) -> Option<(u8, Option<&ObjectName>)> {
    let StatementKind::Ddl(ddl) = &element.kind else { return None };
    Some(match ddl.as_ref() {
        Ddl::CreateSequence { name, .. } => (0, Some(name)),
        Ddl::CreateTable(table) => (1, Some(&table.name)),
        Ddl::View(ViewStatement::Create(view)) => (2, Some(&view.name)),
        Ddl::CreateIndex(index) => (3, Some(&index.table)),
        Ddl::Trigger(trigger) => (4, Some(&trigger.table)),
        Ddl::Grant { .. } => (5, None),
        _ => return None,
    })
}

/// Refuses an element that names another schema. The parser cannot, since the schema may be named after the current role.
///
/// # Errors
/// 42P15, or 42P16 for a temporary one.
pub fn check_schema(elements: &[Statement], schema: &str) -> Result<()> {
    let mut named = elements.iter().filter_map(|element| rank_and_name(element)?.1?.schema.as_deref());
    let Some(other) = named.find(|other| *other != schema) else { return Ok(()) };
    if other == super::ddl::TEMPORARY_SCHEMA {
        return Err(super::table::temporary_elsewhere());
    }
    let what = format!("CREATE specifies a schema ({other}) different from the one being created ({schema})");
    Err(PlanError::new(PlanErrorKind::InvalidSchemaDefinition(what)))
}

impl Parser<'_> {
    /// In the order in which they must run: sequences, tables, views, indexes, triggers, grants.
    pub(super) fn schema_elements(&mut self) -> Result<Vec<Statement>> {
        let mut elements = Vec::new();
        while self.is_any(&["create", "grant"]) {
            if self.is("create") && !KINDS.iter().any(|kind| self.is_at(1, kind)) {
                return Err(self.unexpected_at(self.pos + 1));
            }

            let first = self.pos;
            let element = self.inner_statement()?;
            let Some((rank, _)) = rank_and_name(&element) else { return Err(self.unexpected_at(first)) };
            elements.push((rank, element));
        }

        elements.sort_by_key(|(rank, _)| *rank);
        Ok(elements.into_iter().map(|(_, element)| element).collect())
    }
}
