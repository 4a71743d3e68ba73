//! Finds the tables and sequences that a TRUNCATE affects.

use crate::editor::undefined_table;
use crate::seam::DdlSession;
use catalog::SequenceDescriptor;
use catalog::rights::Dependents;
use planner::parse::ddl::{Ddl, ObjectName};
use planner::{CatalogView, Relation, TableRef};
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;

fn table(session: &DdlSession, name: &ObjectName) -> SqlResult<TableRef> {
    session.catalog.use_schema_of(name)?;
    match session.catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::Table(table)) if name.only && table.descriptor.is_partitioned() => {
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, "cannot truncate only a partitioned table")
                .with_hint(
                    "Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly.",
                ))
        }
        Some(Relation::Table(table)) if table.descriptor.view.is_none() => Ok(table),
        Some(Relation::Table(_) | Relation::View(_)) => {
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not a table", name.name)))
        }
        _ => Err(undefined_table(name)),
    }
}

/// The tables that a statement empties.
///
/// # Errors
/// 42P01, 42501, 0A000.
pub fn tables_of(
    session: &DdlSession,
    statement: &Ddl,
    notices: &mut Vec<SqlError>,
) -> SqlResult<Vec<TableRef>> {
    let Ddl::Truncate { names, cascade, .. } = statement else { return Ok(Vec::new()) };
    let allowed = session.catalog.allow_change(statement)?;
    let (mut named, mut seen) = (Vec::new(), std::collections::BTreeSet::new());
    for name in names {
        let table = table(session, name)?;
        let has_children = table.descriptor.has_children() && !name.only;
        let reached =
            if has_children { planner::partitions::holders(&table, &*session.catalog) } else { vec![table] };
        named.extend(reached.into_iter().filter(|table| seen.insert(table.id)));
    }
    let tables = with_children(session, named, Dependents::of(*cascade), notices)?;
    tables.iter().try_for_each(|table| allowed.covers(&session.catalog.snapshot, table.id))?;
    Ok(tables)
}

/// The tables with their partitions, and under CASCADE all that refer to them.
fn with_children(
    session: &DdlSession,
    named: Vec<TableRef>,
    children: Dependents,
    notices: &mut Vec<SqlError>,
) -> SqlResult<Vec<TableRef>> {
    let (mut tables, mut seen) = (Vec::<TableRef>::new(), std::collections::BTreeSet::new());
    for table in named {
        // As in PostgreSQL, partitions follow their table, and siblings come in the order of their creation.
        let mut partitions = planner::partitions::below(&table, &*session.catalog);
        for siblings in partitions.chunk_by_mut(|a, b| a.descriptor.parent_id() == b.descriptor.parent_id()) {
            siblings.sort_by_key(|partition| partition.id);
        }
        tables.extend(std::iter::once(table).chain(partitions).filter(|own| seen.insert(own.id)));
    }

    let mut next = 0;
    while let Some(parent) = tables.get(next).cloned() {
        next += 1;
        for (child, key) in session.catalog.snapshot.references_to_rows(parent.id) {
            let is_ignored = key.not_enforced && children == Dependents::Restrict;
            if is_ignored || tables.iter().any(|table| table.id == child.id) {
                continue;
            }
            let name = &child.descriptor.name;
            if children == Dependents::Restrict {
                return Err(SqlError::unsupported(
                    "cannot truncate a table referenced in a foreign key constraint",
                )
                .with_detail(format!("Table \"{name}\" references \"{}\".", parent.descriptor.name))
                .with_hint(format!(
                    "Truncate table \"{name}\" at the same time, or use TRUNCATE ... CASCADE."
                )));
            }
            notices.push(SqlError::notice(format!("truncate cascades to table \"{name}\"")));
            tables.push(child);
        }
    }
    Ok(tables)
}

/// The sequences of `tables`, if the statement says RESTART IDENTITY.
pub fn restarted_sequences(
    catalog: &CatalogSnapshot,
    statement: &Ddl,
    tables: &[TableRef],
) -> Vec<(u32, SequenceDescriptor)> {
    if !matches!(statement, Ddl::Truncate { restart_identity: true, .. }) {
        return Vec::new();
    }
    let ids = tables.iter().flat_map(|table| catalog.sequences_of(table.id));
    ids.filter_map(|id| Some((id, (**catalog.sequence(id)?.1).clone()))).collect()
}
