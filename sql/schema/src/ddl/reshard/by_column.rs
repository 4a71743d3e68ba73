//! The new shapes of `alter_distributed_table`: another distribution column, number of shards or group.
//!
//! Errors are worded as Citus words them. Tables that are interleaved in a distributed one have its buckets, and always follow it.

use super::group::{self, Tables};
use crate::ddl::distribution;
use crate::editor::{Editor, undefined_table};
use catalog::together::{Buckets, Role, Together};
use catalog::{ColumnDescriptor, TableDescriptor};
use planner::parse::distribute::{Colocation, NewDistribution};
use tables::error::{SqlError, SqlResult, SqlState};

/// # Errors
/// 22023.
pub fn check_arguments(wanted: &NewDistribution) -> SqlResult<()> {
    let cascades = wanted.cascades == Some(true);
    let text = match (&wanted.column, wanted.shard_count, &wanted.colocation) {
        (None, None, None) => {
            "you have to specify at least one of the distribution_column, shard_count or colocate_with parameters"
        }
        (Some(_), ..) if cascades => "distribution_column cannot be cascaded to colocated tables",
        (.., Some(Colocation::None)) if cascades => {
            "colocate_with := 'none' cannot be cascaded to colocated tables"
        }
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text))
}

/// The distribution of a shape, if it has one.
fn of(shape: &TableDescriptor) -> Option<(&ColumnDescriptor, Buckets, Together)> {
    Some((shape.column(shape.distribution_column()?)?, shape.primary.buckets?, shape.primary.together?))
}

/// # Errors
/// 42P01: the table of `colocate_with` does not exist.
pub fn is_met(
    edit: &Editor<'_>,
    (id, shape): (u32, &TableDescriptor),
    wanted: &NewDistribution,
) -> SqlResult<bool> {
    let Some((column, buckets, together)) = of(shape) else { return Ok(false) };
    let is_in_group = match &wanted.colocation {
        None => true,
        Some(Colocation::Default) => together.group == shape.owner,
        Some(Colocation::None) => {
            let is_other = |(other_id, other): &(u32, TableDescriptor)| {
                *other_id != id && other.role() == Some(Role::Distributed)
            };
            together.group != shape.owner && !group::members(edit, (id, shape)).iter().any(is_other)
        }
        Some(Colocation::With(name)) => {
            edit.find_table(name)?.ok_or_else(|| undefined_table(name))?.1.group() == shape.group()
        }
    };
    Ok(is_in_group
        && wanted.column.as_ref().is_none_or(|name| *name == column.name)
        && wanted.shard_count.is_none_or(|count| i64::from(count) == i64::from(buckets.count)))
}

/// Unless the call says otherwise, a new number of shards alone is given to the whole group, which thus stays one.
///
/// # Errors
/// 55000: the table is not distributed. Others as `create_distributed_table`.
pub async fn alter(
    edit: &mut Editor<'_>,
    (id, table): (u32, &TableDescriptor),
    wanted: &NewDistribution,
) -> SqlResult<Tables> {
    let Some((old_column, old_buckets, old_together)) = of(table) else {
        let text = "cannot alter table because the table is not distributed";
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    };
    let named = wanted.column.as_deref().map(|name| distribution::distribution_column(table, name));
    let column = named.transpose()?.unwrap_or(old_column);

    let colocation = wanted.colocation.as_ref().unwrap_or(&Colocation::Default);
    let (buckets, group) =
        distribution::join_group(edit, (table, column), colocation, wanted.shard_count).await?;
    let names_buckets = wanted.shard_count.is_some() || matches!(colocation, Colocation::With(_));
    let buckets = if names_buckets { buckets } else { old_buckets };
    let group = if wanted.colocation.is_some() { group } else { old_together.group };

    let mut shapes = group::members(edit, (id, table));
    if !wanted.cascades.unwrap_or(wanted.column.is_none() && wanted.colocation.is_none()) {
        shapes = with_descendants(id, shapes);
    }
    if let Some((_, child)) = shapes.iter().find(|(own, _)| *own != id && column.id != old_column.id) {
        let text = format!(
            "cannot change the distribution column of table \"{}\" because table \"{}\" is interleaved in it",
            table.name, child.name
        );
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text));
    }

    for (own, new) in &mut shapes {
        new.primary.buckets = Some(buckets);
        new.primary.together = new.primary.together.map(|old| Together { group, ..old });
        if *own == id {
            new.primary.shard_column_id = column.id;
            new.all_indexes().try_for_each(|index| distribution::check_unique(new, index))?;
        }
    }
    Ok(shapes)
}

/// One of the tables, and those that are interleaved in it however deeply.
fn with_descendants(root_id: u32, mut others: Tables) -> Tables {
    let mut family: Tables = others.extract_if(.., |(id, _)| *id == root_id).collect();
    let mut next = 0;
    while let Some(&(parent_id, _)) = family.get(next) {
        family.extend(others.extract_if(.., |(_, table)| group::parent_id(table) == parent_id));
        next += 1;
    }
    family
}
