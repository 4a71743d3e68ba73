//! The parts of tables that use a collation or an object of text search, and that go with it under CASCADE.

pub mod search;

use super::extension::is_needed;
use super::{alter, index, references};
use crate::editor::{Editor, rewrite_must_rest};
use catalog::rights::Dependents;
use catalog::{ColumnDescriptor, IndexColumn, TableDescriptor};
use tables::error::SqlResult;

/// Says what uses the object.
pub struct Uses<'a> {
    pub text: &'a (dyn Fn(&str) -> bool + Sync),
    pub column: &'a (dyn Fn(&ColumnDescriptor) -> bool + Sync),
    pub key: &'a (dyn Fn(&IndexColumn) -> bool + Sync),
}

pub enum Part {
    Default(u32),
    Check(u32),
    Index(u32),
    Column(String),
}

impl Uses<'_> {
    /// Each with what messages call it. Columns come last, since other parts go with them.
    pub fn in_table(&self, table: &TableDescriptor) -> Vec<(Part, String)> {
        let uses = |sql: &Option<String>| sql.as_deref().is_some_and(self.text);
        let (columns, others): (Vec<_>, Vec<_>) = table
            .columns
            .iter()
            .filter(|c| !c.is_leaving())
            .partition(|c| (self.column)(c) || uses(&c.generated_sql));
        let of_table = &table.name;

        let mut parts = Vec::new();
        for c in others.into_iter().filter(|c| uses(&c.default_sql)) {
            parts.push((
                Part::Default(c.id),
                format!("default value for column {} of table {of_table}", c.name),
            ));
        }
        for check in table.checks.iter().filter(|check| (self.text)(&check.check_sql)) {
            parts.push((Part::Check(check.oid), format!("constraint {} on table {of_table}", check.name)));
        }
        for index in table.indexes.iter().filter(|index| index.is_named()) {
            if index.columns.iter().any(self.key) || index.expressions().any(|e| (self.text)(&e.sql)) {
                parts.push((Part::Index(index.id), format!("index {}", index.name)));
            }
        }
        for c in columns {
            parts.push((Part::Column(c.name.clone()), format!("column {} of table {of_table}", c.name)));
        }
        parts
    }
}

/// Drops parts of a table because `what` goes.
///
/// # Errors
/// 2BP01 without CASCADE.
pub async fn release(
    edit: &mut Editor<'_>,
    table_id: u32,
    parts: Vec<(Part, String)>,
    what: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    if dependents == Dependents::Restrict && !parts.is_empty() {
        let lines: Vec<String> = parts.iter().map(|(_, user)| format!("{user} depends on {what}")).collect();
        return Err(is_needed(what, lines.join("\n")));
    }

    for (part, user) in parts {
        edit.notice(format!("drop cascades to {user}"));
        let mut table = edit.table_to_edit(table_id)?;
        rewrite_must_rest(&table)?;
        match part {
            Part::Default(id) => {
                table.columns.iter_mut().filter(|c| c.id == id).for_each(|c| c.default_sql = None)
            }
            Part::Check(oid) => table.checks.retain(|check| check.oid != oid),
            Part::Index(id) => {
                references::release_index(edit, table_id, id, dependents).await?;
                let table = edit.table_to_edit(table_id)?;
                index::remove(edit, table_id, table, id).await?;
                continue;
            }
            Part::Column(name) => {
                Box::pin(alter::drop_column(edit, table_id, table, &name, true, true)).await?;
                continue;
            }
        }
        edit.put_table(table_id, table).await?;
    }
    Ok(())
}
