//! Lets a table be altered while its reshard is paused, by repeating the edit in the shape that is not in force.
//!
//! A reshard can stay paused for days, and migrations should not have to wait for it. An edit qualifies if it needs nothing of the
//! stored rows: it changes names, defaults or settings of indexes, or drops an index or a constraint.

use crate::jobs::kinds::reshard::shard_key_of;
use catalog::reshard::Side;
use catalog::rewrite::RewriteStage;
use catalog::{IndexDescriptor, TableDescriptor};
use planner::parse::stored::rename_columns;
use std::collections::{BTreeMap, BTreeSet};
use tables::snapshot::CatalogSnapshot;

/// Returns `edited` with the same edit in its other shape. Returns `None` if no reshard is paused, or the edit does not qualify.
pub(super) fn edit_both_shapes(
    catalog: &CatalogSnapshot,
    before: &TableDescriptor,
    edited: &TableDescriptor,
) -> Option<TableDescriptor> {
    let is_paused = edited.reshard().is_some()
        && edited.running_rewrite().is_none()
        && edited.rewrite_stage() == Some(RewriteStage::Filled);
    // The edit qualifies exactly if `repeat_edit` reproduces all of it.
    if !is_paused || repeat_edit(before.shape(), edited)? != edited.shape() {
        return None;
    }

    let other = repeat_edit(before.rewrite.as_ref()?.other.clone(), edited)?;
    let mut table = edited.clone();
    table.rewrite.as_mut()?.other = other;

    // The descriptions of both keys name columns.
    let old_text = shard_key_of(catalog, &table.on_side(Side::Old)?).text;
    let new_text = shard_key_of(catalog, &table.on_side(Side::New)?).text;
    let reshard = table.reshard_mut()?;
    (reshard.old.text, reshard.new.text) = (old_text, new_text);
    Some(table)
}

/// Copies the qualifying changes from `edited` to a shape. Columns correspond by id, and indexes and constraints by OID.
fn repeat_edit(mut shape: TableDescriptor, edited: &TableDescriptor) -> Option<TableDescriptor> {
    let mut renamed = BTreeMap::new();
    for column in &mut shape.columns {
        let Some(new) = edited.column(column.id) else { continue };
        if column.name != new.name {
            renamed.insert(std::mem::replace(&mut column.name, new.name.clone()), new.name.clone());
        }
        column.default_sql.clone_from(&new.default_sql);
        (column.identity, column.owned_sequence) = (new.identity, new.owned_sequence);
        column.not_null &= new.not_null;
    }

    copy_index_settings(&mut shape.primary, &edited.primary);
    shape.indexes.retain_mut(|index| {
        let Some(new) = edited.indexes.iter().find(|new| new.oid == index.oid) else { return false };
        copy_index_settings(index, new);
        true
    });
    shape.checks.retain_mut(|check| {
        let Some(new) = edited.checks.iter().find(|new| new.oid == check.oid) else { return false };
        check.name.clone_from(&new.name);
        true
    });

    if !renamed.is_empty() {
        let checks = shape.checks.iter_mut().map(|check| &mut check.check_sql);
        let generated = shape.columns.iter_mut().filter_map(|column| column.generated_sql.as_mut());
        for sql in checks.chain(generated).chain(&mut shape.watched_residency) {
            *sql = rename_columns(sql, |name| renamed.get(name).cloned()).ok()?;
        }
    }

    // A column may have taken the name of the hidden shard key, which only one of the shapes has.
    let name_count = shape.columns.iter().map(|column| &column.name).collect::<BTreeSet<_>>().len();
    (name_count == shape.columns.len()).then_some(shape)
}

fn copy_index_settings(index: &mut IndexDescriptor, edited: &IndexDescriptor) {
    index.name.clone_from(&edited.name);
    index.parameters.clone_from(&edited.parameters);
    index.statistics_targets.clone_from(&edited.statistics_targets);
    index.wish.clone_from(&edited.wish);
}
