//! Citus's distributed and reference tables.
//!
//! A distributed table has buckets of its distribution column, and that column comes first in its keys. It gets them by a rewrite.
//! Its other indexes stay as they are. A reference table is GLOBAL where the database has regions.

use super::alter::position;
use super::{index, index_keys, locality};
use crate::cuts::must_last;
use crate::editor::{Editor, rewrite_must_rest, undefined_table};
use catalog::together::{BUCKETS_MAX, Buckets, Role, SHARDS_DEFAULT, Together};
use catalog::{ColumnDescriptor, Feature, IndexDescriptor, LocalityKind, TableDescriptor};
use planner::parse::ddl::{LocalityClause, ObjectName};
use planner::parse::distribute::{Colocation, Distribution};
use tables::error::{SqlError, SqlResult, SqlState};

/// Whether the change needs a draft.
pub fn rewrites(table: &TableDescriptor, wanted: &Distribution) -> bool {
    match wanted {
        Distribution::ByColumn { .. } => true,
        Distribution::Reference => false,
        Distribution::None => table.role() == Some(Role::Distributed),
    }
}

/// # Errors
/// For the client, as Citus words them.
pub async fn set(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    wanted: &Distribution,
) -> SqlResult<()> {
    edit.snapshot().cluster_version.require(Feature::TablesTogether)?;
    match wanted {
        Distribution::ByColumn { column, colocation, shard_count } => {
            must_be_plain(edit, &table)?;
            let column = distribution_column(&table, column)?;
            let (buckets, group) = join_group(edit, (&table, column), colocation, *shard_count).await?;
            let together =
                Together { role: Role::Distributed as i32, group, columns: 1, ..Default::default() };

            (table.primary.shard_column_id, table.primary.buckets) = (column.id, Some(buckets));
            table.primary.together = Some(together);
            table.all_indexes().try_for_each(|index| check_unique(&table, index))?;
            edit.put_table(id, table).await
        }
        Distribution::Reference => {
            must_be_plain(edit, &table)?;
            let together = Together { role: Role::Reference as i32, ..Default::default() };
            move_and_mark(edit, id, Some(LocalityClause::Global), Some(together)).await
        }
        Distribution::None => undistribute(edit, id, table).await,
    }
}

async fn undistribute(edit: &mut Editor<'_>, id: u32, mut table: TableDescriptor) -> SqlResult<()> {
    match table.role() {
        Some(Role::Distributed) => {
            (table.primary.shard_column_id, table.primary.buckets, table.primary.together) = (0, None, None);
            edit.put_table(id, table).await
        }
        Some(Role::Reference) => {
            let is_global = table.locality.kind == LocalityKind::Global as i32;
            move_and_mark(edit, id, is_global.then_some(LocalityClause::ByTable { region: None }), None).await
        }
        Some(Role::Interleaved) | None => Err(SqlError::new(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            "cannot undistribute table because the table is not distributed",
        )),
    }
}

/// In a database without regions the table stays where it is: all of its cells are equally near.
async fn move_and_mark(
    edit: &mut Editor<'_>,
    id: u32,
    clause: Option<LocalityClause>,
    together: Option<Together>,
) -> SqlResult<()> {
    let (table, has_regions) = (edit.table_to_edit(id)?, !edit.database()?.regions.is_empty());
    rewrite_must_rest(&table)?;
    if let Some(clause) = clause.filter(|_| has_regions) {
        locality::set(edit, id, table, &clause, locality::Move::WithStatement).await?;
    }

    let mut table = edit.table_to_edit(id)?;
    index::must_rest(&table)?;
    table.primary.together = together;
    edit.put_table(id, table).await
}

fn must_be_plain(edit: &Editor<'_>, table: &TableDescriptor) -> SqlResult<()> {
    must_last(edit.snapshot(), table, "distribution")?;

    let members =
        || edit.snapshot().tables(table.database_id).filter(|(_, other)| other.group() == table.group());
    let (name, primary) = (&table.name, &table.primary);
    let text = match table.role() {
        Some(Role::Distributed | Role::Reference) => format!("table \"{name}\" is already distributed"),
        Some(Role::Interleaved) if members().count() > 1 => {
            format!("table \"{name}\" is already interleaved with other tables")
        }
        _ if primary.buckets.is_some() || primary.shard_column_id != 0 => {
            format!("table \"{name}\" is already distributed by HASH or SHARD BY")
        }
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text))
}

pub fn distribution_column<'t>(table: &'t TableDescriptor, name: &str) -> SqlResult<&'t ColumnDescriptor> {
    let column = &table.columns[position(table, name)?];
    if column.generated_sql.is_some() {
        return Err(SqlError::unsupported(format!("cannot distribute relation: {}", table.name))
            .with_detail("Distribution column must not use GENERATED ALWAYS AS (...) STORED."));
    }
    let key = catalog::IndexColumn { column_id: column.id, ..Default::default() };
    index_keys::check_type(table, &key, catalog::index::Method::Hash).map(|()| column)
}

/// The buckets and the group of a table. Only a number of shards that somebody has named costs ranges at once.
pub async fn join_group(
    edit: &Editor<'_>,
    own: (&TableDescriptor, &ColumnDescriptor),
    colocation: &Colocation,
    shard_count: Option<i32>,
) -> SqlResult<(Buckets, u32)> {
    let buckets = match shard_count.map(|count| (count, u32::try_from(count))) {
        None => Buckets { count: SHARDS_DEFAULT, columns: 1, ranges: 1 },
        Some((_, Ok(count @ 1..=BUCKETS_MAX))) => Buckets::cut(count, 1),
        Some((count, _)) => {
            let text = format!(
                "{count} is outside the valid range for parameter \"shard_count\" (1 .. {BUCKETS_MAX})"
            );
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text));
        }
    };
    match colocation {
        Colocation::Default => Ok((buckets, own.0.owner)),
        Colocation::None => Ok((buckets, edit.new_id().await?)),
        Colocation::With(_) if shard_count.is_some() => Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "cannot use colocate_with with a table and shard_count at the same time",
        )),
        Colocation::With(other) => group_of(edit, own, other),
    }
}

fn group_of(
    edit: &Editor<'_>,
    (table, column): (&TableDescriptor, &ColumnDescriptor),
    name: &ObjectName,
) -> SqlResult<(Buckets, u32)> {
    let (_, other) = edit.find_table(name)?.ok_or_else(|| undefined_table(name))?;
    let theirs = other.distribution_column().and_then(|id| other.column(id));
    let (Some(theirs), Some(buckets), Some(together)) =
        (theirs, other.primary.buckets, other.primary.together)
    else {
        let text = format!("relation {} is not distributed by a column", other.name);
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
    };

    let names = format!("{} and {}", other.name, table.name);
    let refuse = |state, detail| {
        Err(SqlError::new(state, format!("cannot colocate tables {names}")).with_detail(detail))
    };
    if theirs.type_oid != column.type_oid {
        return refuse(
            SqlState::DATATYPE_MISMATCH,
            format!("Distribution column types don't match for {names}."),
        );
    }
    if other.primary.domiciles() != table.primary.domiciles() {
        return refuse(SqlState::INVALID_TABLE_DEFINITION, format!("Localities don't match for {names}."));
    }
    Ok((buckets, together.group))
}

/// # Errors
/// 0A000: the table is distributed, and the index is unique without the distribution column.
pub fn check_unique(table: &TableDescriptor, index: &IndexDescriptor) -> SqlResult<()> {
    let Some(column) = table.distribution_column().and_then(|id| table.column(id)) else { return Ok(()) };
    if !index.unique || index.over_row_ids || index.columns.iter().any(|key| key.column_id == column.id) {
        return Ok(());
    }

    let error = SqlError::unsupported(format!("cannot create constraint on \"{}\"", table.name));
    if index.columns.iter().any(|key| key.declared_column_id() == column.id) {
        let detail = format!(
            "\"{}\" compares the distribution column \"{}\" as citext or by a collation, but shards are chosen by its bytes.",
            index.name, column.name
        );
        return Err(error
            .with_detail(detail)
            .with_hint("Distribute the table by another column, or use text with the collation \"C\"."));
    }
    Err(error
        .with_detail(
            "Distributed relations cannot have UNIQUE or PRIMARY KEY constraints that do not include the partition column.",
        )
        .with_hint(format!("Add column \"{}\" to \"{}\".", column.name, index.name)))
}

/// A table stays distributed under the primary index that replaces its own. An interleaved one leaves its group.
///
/// # Errors
/// As `check_unique`.
pub fn pass_on(table: &TableDescriptor, mut new: IndexDescriptor) -> SqlResult<IndexDescriptor> {
    check_unique(table, &new)?;
    if let Some(column_id) = table.distribution_column() {
        (new.shard_column_id, new.buckets) = (column_id, table.primary.buckets);
    }
    new.together = table.primary.together.filter(|together| together.role() != Role::Interleaved);
    Ok(new)
}
