//! The indexes and constraints that a partition has because its parent does. One that it has already is taken for the parent's,
//! and any other is made as a statement would make it.

use super::{guard, member_ids, mismatch, table};
use crate::attached::{self, Need};
use crate::ddl::foreign_key::{self, Occasion};
use crate::ddl::{alter_statement, draft, index, like, referenced};
use crate::editor::Editor;
use catalog::{ConstraintDescriptor, ForeignKey, IndexColumn, IndexDescriptor, TableDescriptor};
use planner::bind::partitions::is_same_check;
use planner::bind::{Style, index::shown, index::shown_key};
use planner::parse::ddl::{AlterTable, TableConstraint};
use planner::parse::layout::KeyLayout;
use tables::error::{SqlError, SqlResult, SqlState};

/// Whether an index that was created ON ONLY a partition, and lacks its partitions, may stand for the parent's.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum InvalidIndexes {
    /// As in CREATE INDEX, whose new index is then invalid too.
    Adopt,
    /// As in ATTACH PARTITION, which must leave the parent's indexes valid.
    Skip,
}

/// Gives the partitions of a table, at all levels, what the table has got since it was `before`.
pub async fn pass_down(edit: &mut Editor<'_>, id: u32, before: TableDescriptor) -> SqlResult<()> {
    let mut pending = vec![(id, before)];
    while let Some((id, before)) = pending.pop() {
        let parent = table(edit, id)?.descriptor;
        guard::check_partitioned(&parent)?;
        for child_id in member_ids(&parent) {
            let child = edit.table_to_edit(child_id)?;
            take_over(edit, &parent, &before, child_id, InvalidIndexes::Adopt).await?;
            pending.extend(child.is_partitioned().then_some((child_id, child)));
        }
    }
    Ok(())
}

/// Gives one partition what its parent has got since it was `before`.
pub async fn take_over(
    edit: &mut Editor<'_>,
    parent: &TableDescriptor,
    before: &TableDescriptor,
    id: u32,
    invalid: InvalidIndexes,
) -> SqlResult<()> {
    // The primary index comes first, since its rewrite would build the other indexes again.
    for wanted in parent.all_indexes().filter(|index| index.is_named()) {
        if before.all_indexes().all(|old| old.oid != wanted.oid) {
            let oid = Box::pin(add_index(edit, parent, wanted, id, invalid)).await?;
            link(edit, id, oid, wanted.oid).await?;
        }
    }

    for column in parent.visible_columns().filter(|column| column.not_null) {
        let mut own = edit.table_to_edit(id)?;
        if let Some(nullable) = own.columns.iter_mut().find(|own| own.name == column.name && !own.not_null) {
            nullable.not_null = true;
            let need = Need::NotNull(nullable.id);
            attached::declare(edit, id, own, need).await?;
        }
    }

    for column in
        parent.visible_columns().filter(|column| !column.not_null && parent.guards_new_rows(column.id))
    {
        let mut own = edit.table_to_edit(id)?;
        if let Some(column_id) = own.shared_column(column).filter(|c| !own.refuses_null(c)).map(|c| c.id) {
            own.not_null_options_mut(column_id).guards_new_rows = true;
            edit.put_table(id, own).await?;
        }
    }

    for wanted in parent.declared_checks().filter(|check| !before.checks.contains(check)) {
        add_check(edit, wanted, id).await?;
    }
    for wanted in parent.foreign_keys.iter().filter(|key| before.foreign_key(key.oid).is_none()) {
        let oid = add_foreign_key(edit, parent, wanted, id).await?;
        link(edit, id, oid, wanted.oid).await?;
        referenced::derive(edit, id).await?;
    }
    Ok(())
}

/// Notes that an index or foreign key of a partition stands for one of its parent's.
pub async fn link(edit: &mut Editor<'_>, id: u32, oid: u32, parent_oid: u32) -> SqlResult<()> {
    let mut own = edit.table_to_edit(id)?;
    let present: Vec<u32> =
        own.all_indexes().map(|index| index.oid).chain(own.foreign_keys.iter().map(|key| key.oid)).collect();
    if let Some(of) = &mut own.partition_of {
        of.inherited.retain(|oid, _| present.contains(oid));
        of.adopted.retain(|oid| present.contains(oid));
        of.inherited.insert(oid, parent_oid);
    }
    edit.put_table(id, own).await
}

/// Notes that a partition had an index before that came to stand for its parent's.
pub async fn note_adopted(edit: &mut Editor<'_>, id: u32, oid: u32) -> SqlResult<()> {
    let mut own = edit.table_to_edit(id)?;
    own.partition_of.iter_mut().for_each(|of| of.adopted.push(oid));
    edit.put_table(id, own).await
}

fn names(table: &TableDescriptor, ids: &[u32]) -> Vec<String> {
    ids.iter().filter_map(|id| Some(table.column(*id)?.name.clone())).collect()
}

/// Whether two indexes hold the same entries for the same rows, and are checked at the same time.
pub fn is_alike(
    edit: &Editor<'_>,
    a: (&TableDescriptor, &IndexDescriptor),
    b: (&TableDescriptor, &IndexDescriptor),
) -> bool {
    let [a, b] = [a, b].map(|(table, index)| {
        let key = |key: &IndexColumn| {
            let order = IndexColumn { column_id: 0, expression: None, ..key.declared() };
            (shown_key(&edit.catalog, table, key, Style::Plain), order)
        };
        let keys: Vec<_> = index.columns.iter().map(key).collect();
        let predicate =
            index.predicate.as_ref().map(|stored| shown(&edit.catalog, table, stored, Style::Plain));
        let rule = (index.unique, index.nulls_not_distinct, index.is_exclusion, index.without_overlaps);
        let kind = (rule, index.method, index.timing);
        (keys, names(table, &index.stored_column_ids), predicate, kind)
    });
    a == b
}

/// The PRIMARY KEY constraint of a table, for another one.
pub fn primary_key(table: &TableDescriptor) -> Option<TableConstraint> {
    let key = table.primary_key()?;
    let columns = names(table, &key.columns.iter().map(IndexColumn::declared_column_id).collect::<Vec<_>>());
    let include = names(table, &key.stored_column_ids);
    let mut layout = KeyLayout::default();
    layout.descending = descending_in_key(table);
    layout.without_overlaps = key.without_overlaps;
    Some(TableConstraint::PrimaryKey { name: None, columns, layout, include, timing: key.timing() })
}

/// The positions of the descending columns in a table's primary key.
pub fn descending_in_key(table: &TableDescriptor) -> Vec<usize> {
    let columns = table.primary_key().into_iter().flat_map(|key| key.columns.iter().enumerate());
    columns.filter(|(_, column)| column.descending).map(|(at, _)| at).collect()
}

async fn add_index(
    edit: &mut Editor<'_>,
    parent: &TableDescriptor,
    wanted: &IndexDescriptor,
    id: u32,
    invalid: InvalidIndexes,
) -> SqlResult<u32> {
    let mut own = edit.table_to_edit(id)?;
    let is_free = |index: &&IndexDescriptor| {
        let is_taken = own
            .inherited_from(index.oid)
            .is_some_and(|oid| parent.all_indexes().any(|above| above.oid == oid));
        let is_usable = index.is_public()
            && (invalid == InvalidIndexes::Adopt || edit.snapshot().is_on_all_partitions(&own, index));
        index.is_named() && is_usable && !is_taken && (index.constraint || !wanted.constraint)
    };
    if let Some(found) =
        own.all_indexes().filter(is_free).find(|index| is_alike(edit, (parent, wanted), (&own, index)))
    {
        let oid = found.oid;
        return note_adopted(edit, id, oid).await.map(|()| oid);
    }

    if let Some(key) = primary_key(parent).filter(|_| parent.is_primary_key(wanted)) {
        alter_statement::change(edit, id, &[AlterTable::AddConstraint(key)]).await?;
        let made = edit.table_to_edit(id)?.primary_key().map(|key| key.oid);
        return made.ok_or_else(|| SqlError::internal(format!("partition {id} has not got its primary key")));
    }

    let made = like::copy_index(edit, parent, &mut own, wanted).await?;
    let oid = made.oid;
    index::add(edit, id, own, made).await?;
    draft::end_statement(edit, id).await.map(|()| oid)
}

async fn add_check(edit: &mut Editor<'_>, wanted: &ConstraintDescriptor, id: u32) -> SqlResult<()> {
    let mut own = edit.table_to_edit(id)?;
    let (name, taken) = (&wanted.name, own.constraints().any(|(name, _)| *name == wanted.name));
    let alike = own.checks.iter().position(|check| {
        check.name == *name && is_same_check(&edit.catalog, &own, &check.check_sql, &wanted.check_sql)
    });
    if alike.is_some_and(|at| own.checks[at].not_enforced && !wanted.not_enforced) {
        let text = format!(
            "constraint \"{name}\" conflicts with NOT ENFORCED constraint on relation \"{}\"",
            own.name
        );
        return Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, text));
    }
    let oid = match alike {
        Some(at) if wanted.not_valid || !own.checks[at].not_valid => return Ok(()),
        Some(at) => {
            own.checks[at].not_valid = false;
            own.checks[at].oid
        }
        None if taken => {
            let text = format!("constraint \"{name}\" for relation \"{}\" already exists", own.name);
            return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
        }
        None => {
            let oid = edit.new_id().await?;
            own.checks.push(ConstraintDescriptor {
                oid,
                not_valid: wanted.not_valid && !edit.schema.has_made(id),
                ..wanted.clone()
            });
            oid
        }
    };
    if wanted.not_valid {
        edit.put_table(id, own).await
    } else {
        attached::declare(edit, id, own, Need::Check(oid)).await
    }
}

async fn add_foreign_key(
    edit: &mut Editor<'_>,
    parent: &TableDescriptor,
    wanted: &ForeignKey,
    id: u32,
) -> SqlResult<u32> {
    let mut own = edit.table_to_edit(id)?;
    let shared = |ids: &[u32]| {
        let found: Option<Vec<u32>> =
            ids.iter().map(|id| Some(own.shared_column(parent.column(*id)?)?.id)).collect();
        found.ok_or_else(|| {
            mismatch(format!("partition \"{}\" lacks a column of foreign key \"{}\"", own.name, wanted.name))
        })
    };
    let (column_ids, delete_set_column_ids) =
        (shared(&wanted.column_ids)?, shared(&wanted.delete_set_column_ids)?);
    let mut key = ForeignKey {
        column_ids,
        delete_set_column_ids,
        not_valid: wanted.not_enforced,
        ..wanted.without_derived()
    };

    let is_free = |other: &&ForeignKey| {
        own.inherited_from(other.oid).is_none_or(|oid| parent.foreign_key(oid).is_none())
    };
    // PostgreSQL 15 has no NOT VALID keys in a partition tree.
    let is_18 = edit.catalog.postgres_version().is_18();
    let needs_proof = !(is_18 && wanted.not_valid);
    let is_alike = |other: &&ForeignKey| {
        let (name, parent_index_oid) = (other.name.clone(), other.parent_index_oid);
        let not_valid = if is_18 { other.not_valid } else { key.not_valid };
        other.without_derived()
            == ForeignKey { oid: other.oid, name, parent_index_oid, not_valid, ..key.clone() }
    };
    if let Some(found) = own.foreign_keys.iter().filter(is_free).find(is_alike) {
        if needs_proof && found.not_valid && !found.not_enforced {
            foreign_key::validate(edit, id, found.oid, Occasion::Validate).await?;
        }
        return Ok(found.oid);
    }

    let taken: Vec<String> = own.constraints().map(|(name, _)| name.clone()).collect();
    if taken.contains(&key.name) {
        key.name = edit.choose_name(
            own.schema_id,
            &own.name,
            &names(&own, &key.column_ids).join("_"),
            "fkey",
            &taken,
        );
    }
    let (oid, mut target) = (edit.new_id().await?, edit.table_to_edit(key.parent_id)?);
    own.foreign_keys.push(ForeignKey { oid, not_valid: true, ..key });
    edit.put_table(id, own).await?;

    if wanted.parent_id == id {
        target = edit.table_to_edit(id)?;
    }
    target.referenced_by.retain(|other| *other != id);
    target.referenced_by.push(id);
    edit.put_table(wanted.parent_id, target).await?;
    if needs_proof {
        foreign_key::validate(edit, id, oid, Occasion::Add).await?;
    }
    Ok(oid)
}

/// Drops the indexes of partitions that stand for one which their table has lost.
pub async fn drop_index_below(
    edit: &mut Editor<'_>,
    id: u32,
    oid: u32,
    dependents: catalog::rights::Dependents,
) -> SqlResult<()> {
    if !table(edit, id)?.descriptor.is_partitioned() {
        return Ok(());
    }
    super::lock_subtree(edit, id).await?;

    let mut pending = vec![(id, oid)];
    while let Some((id, oid)) = pending.pop() {
        for child_id in member_ids(&table(edit, id)?.descriptor) {
            let child = table(edit, child_id)?.descriptor;
            let Some(own) = child.index_for(oid) else { continue };
            pending.push((child_id, own.oid));
            if own.constraint {
                let cascade = dependents == catalog::rights::Dependents::Cascade;
                let action = AlterTable::DropConstraint { name: own.name.clone(), if_exists: false, cascade };
                Box::pin(alter_statement::change(edit, child_id, &[action])).await?;
            } else {
                crate::ddl::references::release_index(edit, child_id, own.id, dependents).await?;
                index::remove(edit, child_id, edit.table_to_edit(child_id)?, own.id).await?;
            }
        }
    }
    Ok(())
}
