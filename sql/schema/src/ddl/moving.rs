//! SET SCHEMA, and what follows when a sequence gets another name or schema.

use crate::editor::Editor;
use catalog::{DescriptorKind, SequenceDescriptor, TableDescriptor};
use planner::parse::ddl::TEMPORARY_SCHEMA;
use tables::SessionCatalog;
use tables::defaults;
use tables::error::{SqlError, SqlResult, SqlState};

/// The id of the schema `to`, if an object can move there from the schema `from`.
///
/// # Errors
/// 3F000; 0A000 if either schema is temporary.
pub fn destination(edit: &Editor<'_>, from: u32, to: &str) -> SqlResult<u32> {
    let temporary = || SqlError::unsupported("cannot move objects into or out of temporary schemas");
    if to == TEMPORARY_SCHEMA {
        return Err(temporary());
    }

    let (id, _) = edit.schema(to)?;
    if edit.snapshot().is_temporary(from) || edit.snapshot().is_temporary(id) {
        return Err(temporary());
    }
    Ok(id)
}

/// Moves a table with its indexes and the sequences of its columns. A move to its own schema fetches sequences that lie elsewhere.
pub async fn move_table(edit: &mut Editor<'_>, id: u32, table: TableDescriptor, to: &str) -> SqlResult<()> {
    let schema_id = destination(edit, table.schema_id, to)?;

    let before = edit.catalog.clone();
    let owned = before
        .snapshot
        .sequences_of(id)
        .into_iter()
        .filter_map(|id| Some((id, before.snapshot.sequence(id)?.1)));
    let sequences: Vec<_> = owned.filter(|(_, sequence)| sequence.schema_id != schema_id).collect();
    let own = std::iter::once(&table.name).chain(table.all_indexes().map(|index| &index.name));
    let arriving: Vec<&String> =
        own.filter(|_| schema_id != table.schema_id).chain(sequences.iter().map(|(_, s)| &s.name)).collect();
    if let Some(name) = arriving.iter().find(|name| edit.name_taken(schema_id, name)) {
        let text = format!("relation \"{name}\" already exists in schema \"{to}\"");
        return Err(SqlError::new(SqlState::DUPLICATE_TABLE, text));
    }

    edit.put_table(id, TableDescriptor { schema_id, ..table }).await?;
    for (id, sequence) in sequences {
        edit.put(id, DescriptorKind::Sequence(SequenceDescriptor { schema_id, ..(**sequence).clone() }))
            .await?;
    }
    follow_sequences(edit, &before).await
}

/// Rewrites the expressions that name a sequence whose name or schema has changed since the catalog `before`.
pub async fn follow_sequences(edit: &mut Editor<'_>, before: &SessionCatalog) -> SqlResult<()> {
    let after = edit.catalog.clone();
    let new_name = |id: u32| {
        defaults::qualified(&after, id).filter(|new| Some(new) != defaults::qualified(before, id).as_ref())
    };

    let mut moved: Vec<u32> = edit.touched.iter().copied().collect();
    for schema in edit.touched.iter().filter(|id| before.snapshot.schema_by_id(**id).is_some()) {
        moved.extend(before.snapshot.in_schema(*schema).map(|entry| entry.id));
    }

    for (id, earlier) in before.snapshot.tables_naming(&moved) {
        let Some(old) = &after.snapshot.table(id).map(|table| table.descriptor) else { continue };
        let mut table = (**old).clone();
        for column in &mut table.columns {
            column.default_sql = defaults::renamed(before, column, new_name);
        }
        for check in &mut table.checks {
            check.check_sql = defaults::renamed_in(before, earlier.schema_id, &check.check_sql, new_name);
        }
        for object in &mut table.defined_statistics {
            for expression in object.keys.iter_mut().filter_map(|key| key.expression.as_mut()) {
                expression.sql = defaults::renamed_in(before, earlier.schema_id, &expression.sql, new_name);
            }
        }

        if table != **old {
            edit.put_table(id, table).await?;
        }
    }
    super::types::rename_sequences(edit, before, &new_name).await
}
