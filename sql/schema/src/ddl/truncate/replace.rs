//! The catalog changes of TRUNCATE: new indexes for large tables, and RESTART IDENTITY.
//!
//! An index with a new id has an empty span. Its OID stays, and names, comments and constraints refer to that. The commit queues the
//! old ids for erasure (`rows::garbage`). Historical reads and backups find the old rows through the descriptor of their time.

use super::targets::{restarted_sequences, tables_of};
use crate::ddl::{index, locality, sequence};
use crate::editor::Editor;
use crate::seam::DdlSession;
use crate::{attached, cuts, jobs};
use catalog::{DescriptorKind, Feature, TableDescriptor};
use kv::Key;
use kv::key::index_prefix;
use planner::TableRef;
use planner::parse::ddl::{Ddl, SequenceOptions};
use std::collections::BTreeSet;
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;

/// Whether a table can get new indexes now. Unfinished schema changes refer to the present ones.
fn can_replace_indexes(catalog: &CatalogSnapshot, id: u32) -> bool {
    let Some(table) = catalog.table(id).map(|table| table.descriptor) else { return false };
    let is_idle = |table: &TableDescriptor| jobs::jobs_of(table).is_empty();
    let is_being_replaced =
        |module: u32| catalog.policy_module(module).is_some_and(|module| module.other.is_some());

    catalog.cluster_version.allows(Feature::Of0_10("TRUNCATE by new indexes"))
        && is_idle(&table)
        && index::must_rest(&table).is_ok()
        && catalog.references_to_rows(id).iter().all(|(child, _)| is_idle(&child.descriptor))
        && catalog
            .database_by_id(table.database_id)
            .is_some_and(|own| locality::regions_must_rest(own).is_ok())
        && !tables::policy::uses(&table).any(|(_, used)| is_being_replaced(used.module))
}

/// Returns, for each table, the most rows that TRUNCATE deletes one by one. `None`: it replaces the indexes of even an empty table.
///
/// Only new indexes tell a change stream of a truncation. A subscriber cannot truncate one side of a foreign key, so either all
/// published tables get new indexes, or none does.
pub fn deletion_limits(session: &DdlSession, tables: &[TableRef], small_rows_max: u64) -> Vec<Option<u64>> {
    let catalog = &session.catalog.snapshot;
    let is_replaceable = |table: &TableRef| {
        !session.pinned_table_ids.contains(&table.id) && can_replace_indexes(catalog, table.id)
    };
    let is_published = |table: &TableRef| !table.descriptor.is_partitioned() && catalog.is_published(table);

    let deletes_published = tables.iter().any(|table| is_published(table) && !is_replaceable(table));
    let limit = |table: &TableRef| match is_published(table) {
        true => deletes_published.then_some(u64::MAX),
        false => Some(if is_replaceable(table) { small_rows_max } else { u64::MAX }),
    };
    tables.iter().map(limit).collect()
}

/// Replaces the indexes of the statement's tables, except those of `DdlSession::pinned_table_ids`, and restarts their sequences.
///
/// # Errors
/// 55P03, 40P01; 40001, which asks for another attempt.
pub async fn edit_catalog(edit: &mut Editor<'_>, statement: &Ddl) -> SqlResult<()> {
    let session = edit.session;
    let tables = tables_of(session, statement, &mut edit.outcome.notices)?;
    let ids: BTreeSet<u32> = tables.iter().map(|table| table.id).collect();
    let replaced_ids: Vec<u32> = ids.difference(&session.pinned_table_ids).copied().collect();
    for &id in &replaced_ids {
        replace_indexes(edit, id).await?;
    }

    // A restart changes the descriptor, since every session has to give up the values that it holds.
    let restart = SequenceOptions { restart: Some(None), ..Default::default() };
    for (id, old) in restarted_sequences(edit.snapshot(), statement, &tables) {
        edit.covered(id)?;
        sequence::set_options(edit, id, old, &restart).await?;
    }

    // Rows that others wrote between now and the commit would vanish with the old indexes.
    Box::pin(attached::hold(edit, &replaced_ids)).await
}

async fn replace_indexes(edit: &mut Editor<'_>, id: u32) -> SqlResult<()> {
    if !can_replace_indexes(edit.snapshot(), id) {
        return Err(edit.txn.retry("a job changes the table").by_schema_change().into());
    }

    let old = edit.table_to_edit(id)?;
    let mut new = old.clone();
    new.next_index_id = new.renumber_indexes(old.next_index_id);
    new.truncations += 1;

    copy_split_points(edit, id, &old, &new).await?;
    edit.put(id, DescriptorKind::Table(new)).await
}

/// Has the commit split the new indexes where SPLIT AT has split the old ones, since a bulk load often follows.
async fn copy_split_points(
    edit: &mut Editor<'_>,
    id: u32,
    old: &TableDescriptor,
    new: &TableDescriptor,
) -> SqlResult<()> {
    let mut prefixes = Vec::new();
    for (old, new) in old.all_indexes().zip(new.all_indexes()) {
        for domicile in old.domiciles() {
            prefixes.push((index_prefix(domicile, id, old.id), index_prefix(domicile, id, new.id)));
        }
    }

    for (old_prefix, new_prefix) in prefixes {
        let mut keys = cuts::permanent_split_points(edit.db, &old_prefix).await?;
        keys.extend(edit.schema.cuts.iter().filter(|key| key.starts_with(&old_prefix)).cloned());
        for key in keys.iter().take(cuts::CUTS_MAX) {
            edit.schema.cuts.insert(Key::from([&new_prefix[..], &key[old_prefix.len()..]].concat()));
        }
    }
    Ok(())
}
