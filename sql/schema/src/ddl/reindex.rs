//! REINDEX. An index gets a new id, and so an empty span, which is filled as that of a new index is. Other transactions use the old
//! entries until the commit. The index of a primary key holds the rows, so its table is rewritten, with all of its indexes.

use super::{draft, index};
use crate::editor::{Editor, undefined_table};
use catalog::{Feature, TableDescriptor};
use planner::parse::ddl::ObjectName;
use planner::parse::reindex::{Reindex, Reindexed};
use planner::{CatalogView, Relation};
use std::collections::BTreeMap;
use tables::error::{SqlError, SqlResult, SqlState};

/// A table, and the ids of some of its indexes.
type Chosen = (u32, Vec<u32>);

pub async fn execute(edit: &mut Editor<'_>, statement: &Reindex) -> SqlResult<()> {
    edit.snapshot().cluster_version.require(Feature::IndependentChanges)?;
    let named = choose(edit, statement)?;
    named.iter().try_for_each(|(id, _)| edit.covered(*id))?;
    let (chosen, parents) = stored_indexes(edit, named);
    for (id, indexes) in parents {
        let mut table = edit.table_to_edit(id)?;
        if table.all_routine_copies().next().is_some() {
            indexes.iter().try_for_each(|index_id| index::renew_routines(edit, &mut table, *index_id))?;
            edit.put_table(id, table).await?;
        }
    }

    // A lock that is taken after the first job would make the statement run again.
    for id in chosen.keys() {
        edit.let_jobs_end(*id)?;
        let table = edit.table_to_edit(*id)?;
        index::must_rest(&table)?;
        edit.put_table(*id, table).await?;
    }
    edit.lock(&chosen.keys().copied().collect::<Vec<_>>()).await?;

    for (id, indexes) in chosen {
        let table = edit.table_to_edit(id)?;
        if indexes.contains(&table.primary.id) {
            draft::begin(edit, id).await?;
            let mut draft = edit.table_to_edit(id)?;
            draft.indexes.iter_mut().for_each(|index| index::renew_key_form(edit, index));
            for index_id in draft.indexes.iter().map(|index| index.id).collect::<Vec<_>>() {
                index::renew_routines(edit, &mut draft, index_id)?;
            }
            edit.put_table(id, draft).await?;
            draft::end_statement(edit, id).await?;
        } else {
            for index_id in &indexes {
                let mut table = edit.table_to_edit(id)?;
                index::renew_routines(edit, &mut table, *index_id)?;
                index::refill(edit, id, table, *index_id).await?;
            }
        }

        let rebuilt = indexes.iter().filter_map(|id| table.index(*id)).filter(|_| statement.verbose);
        rebuilt.for_each(|index| edit.notice(format!("index \"{}\" was reindexed", index.name)));

        let renewed = edit.table_to_edit(id)?;
        for old in indexes.iter().filter_map(|id| table.index(*id)) {
            let is_invalid = renewed.indexes.iter().any(|index| index.oid == old.oid && index.is_invalid());
            edit.outcome.notices.extend(is_invalid.then(|| index::invalid_index(&old.name)));
        }
    }
    Ok(())
}

/// Puts the indexes of partitions in the place of their parent's, which have no entries, and which it lists apart.
fn stored_indexes(edit: &mut Editor<'_>, mut pending: Vec<Chosen>) -> (BTreeMap<u32, Vec<u32>>, Vec<Chosen>) {
    let (mut stored, mut parents) = (BTreeMap::new(), Vec::new());
    while let Some((id, indexes)) = pending.pop() {
        let Some(table) = edit.snapshot().table(id).filter(|_| !indexes.is_empty()) else { continue };
        if !table.descriptor.is_partitioned() {
            // A partition may be named itself, with all of its indexes.
            let own: &mut Vec<u32> = stored.entry(id).or_default();
            if own.len() < indexes.len() {
                *own = indexes;
            }
            continue;
        }

        let oids: Vec<u32> = indexes.iter().filter_map(|id| Some(table.descriptor.index(*id)?.oid)).collect();
        for partition in planner::partitions::below(&table, &edit.catalog) {
            let own = oids.iter().filter_map(|oid| Some(partition.descriptor.index_for(*oid)?.id));
            pending.push((partition.id, own.collect()));
            edit.cascade_to(partition.id);
        }
        parents.push((id, indexes));
    }
    (stored, parents)
}

fn all_of(id: u32, table: &TableDescriptor) -> Chosen {
    (id, table.all_indexes().filter(|index| index.is_named()).map(|index| index.id).collect())
}

fn choose(edit: &mut Editor<'_>, statement: &Reindex) -> SqlResult<Vec<Chosen>> {
    let schema_id = match &statement.object {
        Reindexed::Index(name) => return Ok(vec![of_index(edit, name)?]),
        Reindexed::Table(name) => return of_table(edit, name),
        Reindexed::System(_) if statement.concurrently => {
            return Err(SqlError::unsupported("cannot reindex system catalogs concurrently"));
        }
        Reindexed::Schema(name) if edit.catalog.schema_exists(name) && edit.schema(name).is_err() => {
            return of_system_schema(edit, statement, name);
        }
        Reindexed::Schema(name) => Some(edit.schema(name)?.0),
        Reindexed::Database(Some(name)) | Reindexed::System(Some(name))
            if *name != *edit.catalog.database =>
        {
            return Err(SqlError::unsupported("can only reindex the currently open database"));
        }
        Reindexed::Database(_) => None,
        // The catalogs are computed, and have no indexes.
        Reindexed::System(_) => return Ok(Vec::new()),
    };

    let snapshot = edit.snapshot();
    let is_meant = |table: &TableDescriptor| {
        let is_of_others = snapshot.is_temporary(table.schema_id)
            && snapshot.schema_name(table.schema_id).as_deref() != edit.catalog.temporary_schema.as_deref();
        !is_of_others && schema_id.is_none_or(|id| id == table.schema_id)
    };
    let is_due = |id: &u32| statement.table_ids.as_ref().is_none_or(|ids| ids.contains(id));
    let tables =
        snapshot.tables(edit.session.database_id).filter(|(id, table)| is_due(id) && is_meant(table));
    Ok(tables.map(|(id, table)| all_of(id, table)).collect())
}

/// Its tables are computed, so there is nothing to build.
fn of_system_schema(edit: &mut Editor<'_>, statement: &Reindex, name: &str) -> SqlResult<Vec<Chosen>> {
    if edit.catalog.may(catalog::rights::Need::Superuser).is_err() {
        return Err(SqlError::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!("must be owner of schema {name}"),
        ));
    }
    if statement.concurrently && name == "pg_catalog" {
        edit.warn(
            "cannot reindex system catalogs concurrently, skipping all".to_owned(),
            "They have no indexes.",
        );
    }
    Ok(Vec::new())
}

fn of_index(edit: &Editor<'_>, name: &ObjectName) -> SqlResult<Chosen> {
    match edit.find_index(name)? {
        Some((table_id, _, index_id)) => Ok((table_id, vec![index_id])),
        None if edit.catalog.relation(name.schema.as_deref(), &name.name).is_some() => {
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not an index", name.name)))
        }
        None => Err(undefined_table(name)),
    }
}

fn of_table(edit: &mut Editor<'_>, name: &ObjectName) -> SqlResult<Vec<Chosen>> {
    edit.catalog.use_schema_of(name)?;
    let chosen = match edit.catalog.relation(name.schema.as_deref(), &name.name) {
        Some(Relation::Table(table)) => vec![all_of(table.id, &table.descriptor)],
        Some(Relation::Virtual(_)) => Vec::new(),
        None if edit.find_index(name)?.is_none() => return Err(undefined_table(name)),
        _ => {
            let text = format!("\"{}\" is not a table or materialized view", name.name);
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, text));
        }
    };
    if chosen.iter().all(|(_, indexes)| indexes.is_empty()) {
        edit.notice(format!("table \"{}\" has no indexes to reindex", name.name));
    }
    Ok(chosen)
}
