//! CREATE TABLE with PARTITION BY or PARTITION OF: makes an ordinary table, and then gives it its keys or attaches it.

use super::{attach, bound, guard, inherit, invalid_object, invalid_table};
use crate::ddl::inheritance::placement::Placement;
use crate::ddl::{index_keys, like, locality, operator_class, policy_column, table as create_table};
use crate::editor::{Editor, undefined_table};
use catalog::index::Method;
use catalog::partitioning::{Partitioning, Strategy};
use catalog::{Feature, IndexColumn, TableDescriptor};
use planner::bind::collate::index::{Serves, stored};
use planner::bind::partitions::key_expression;
use planner::bind::system_columns::SYSTEM_COLUMNS;
use planner::parse::ddl::{
    ColumnDef, CreateTable, IndexColumnDef, IndexKey, LocalityClause, TableConstraint,
};
use planner::parse::partitions::PartitionBy;
use planner::parse::stored::column_names;
use std::collections::BTreeMap;
use tables::error::{SqlError, SqlResult, SqlState};

/// Keys of a partitioned table, as in PostgreSQL.
const KEYS_MAX: usize = 32;

pub async fn create_table(edit: &mut Editor<'_>, create: &CreateTable) -> SqlResult<()> {
    edit.snapshot().cluster_version.require(Feature::Partitions)?;
    let ((schema_id, _), name) = (edit.catalog.creation_schema(&create.name)?, &create.name.name);
    if edit.name_taken(schema_id, name) {
        // It skips the statement, or refuses it.
        return create_table::create(edit, create).await;
    }

    let excludes = create.constraints.iter().any(|c| matches!(c, TableConstraint::Exclude { .. }));
    if excludes && create.partitioning.by.is_some() {
        crate::ddl::gist::allow_partitioned_exclusion(edit)?;
    }

    let (mut complete, mut joins) = (create.clone(), None);
    if let Some(of) = &create.partitioning.of {
        let (parent_id, parent) = edit.find_table(&of.parent)?.ok_or_else(|| undefined_table(&of.parent))?;
        edit.covered(parent_id)?;
        if !parent.is_partitioned() {
            return Err(invalid_object(format!("\"{}\" is not partitioned", parent.name)));
        }
        attach::check_persistence(edit, &parent, schema_id, "create")?;
        joins = Some((parent_id, bound::resolve(edit, &parent, name, &of.bound).await?));

        // With the key from the start its rows need no rewrite.
        complete.constraints.splice(..0, inherit::primary_key(&parent));
        complete.layout.primary.descending.extend(inherit::descending_in_key(&parent));
        if complete.locality.is_none() && complete.residency.is_none() {
            Placement { locality: complete.locality, residency: complete.residency } =
                Placement::of_table(edit, &parent);
        }
    } else if let Some(model) = like::model_of_placement(create) {
        let source = like::source(edit, model)?;
        Placement { locality: complete.locality, residency: complete.residency } =
            Placement::without_hidden_columns(edit, &source);
    }

    // A partitioned table only passes these clauses on.
    let mut by_row = Placement::default();
    if create.partitioning.by.is_some() {
        by_row.residency = complete.residency.take();
        by_row.locality = complete
            .locality
            .take_if(|own| by_row.residency.is_some() || matches!(own, LocalityClause::ByRow { .. }));
    }
    create_table::create(edit, &complete).await?;

    let made = edit.snapshot().relation(edit.session.database_id, schema_id, name).map(|entry| entry.id);
    let id = made.ok_or_else(|| undefined_table(&create.name))?;
    let mut table = edit.table_to_edit(id)?;
    if let Some(of) = &create.partitioning.of {
        set_options(&mut table, &of.options)?;
    }
    if let Some(by) = &create.partitioning.by {
        table.partitioning = Some(Box::new(partitioning(edit, &table, by)?));
        guard::check_partitioned(&table)?;
        if let Some(clause) = &by_row.locality {
            locality::set_for_partitions(edit, &mut table, clause)?;
        }
        if let Some(call) = &by_row.residency {
            policy_column::set_for_partitions(edit, &mut table, call)?;
        }
    }
    edit.put_table(id, table).await?;

    let Some((parent_id, bound)) = joins else { return Ok(()) };
    Box::pin(attach::join(edit, parent_id, id, &bound)).await?;

    // Its key was made for the parent's.
    let mut own = edit.table_to_edit(id)?;
    let Some(of) = own.partition_of.as_mut().filter(|of| !of.adopted.is_empty()) else { return Ok(()) };
    of.adopted.clear();
    edit.put_table(id, own).await
}

fn set_options(table: &mut TableDescriptor, options: &[ColumnDef]) -> SqlResult<()> {
    for (at, option) in options.iter().enumerate() {
        let name = &option.name;
        if options[..at].iter().any(|earlier| earlier.name == *name) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_COLUMN,
                format!("column \"{name}\" specified more than once"),
            ));
        }
        let refused = [
            (option.identity.is_some(), "identity"),
            (option.generated.is_some(), "generated"),
            (option.hidden, "hidden"),
        ];
        if let Some((_, kind)) = refused.iter().find(|(is_it, _)| *is_it) {
            return Err(SqlError::unsupported(format!("{kind} columns are not supported on partitions")));
        }

        let Some(column) = table.columns.iter_mut().find(|column| column.name == *name && !column.hidden)
        else {
            return Err(SqlError::new(
                SqlState::UNDEFINED_COLUMN,
                format!("column \"{name}\" does not exist"),
            ));
        };
        if option.default_sql.is_some() && column.generated_sql.is_some() {
            let text = format!("column \"{name}\" inherits from generated column but specifies default");
            return Err(SqlError::new(SqlState::INVALID_COLUMN_DEFINITION, text));
        }
        column.not_null |= option.not_null;
        column.default_sql = option.default_sql.clone().or(column.default_sql.take());
    }
    Ok(())
}

fn partitioning(edit: &Editor<'_>, table: &TableDescriptor, by: &PartitionBy) -> SqlResult<Partitioning> {
    if by.keys.len() > KEYS_MAX {
        let text = format!("cannot partition using more than {KEYS_MAX} columns");
        return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, text));
    }
    if by.strategy == Strategy::List && by.keys.len() > 1 {
        return Err(invalid_object("cannot use \"list\" partition strategy with more than one column"));
    }

    let keys = (1..)
        .zip(&by.keys)
        .map(|(number, (written, at))| key(edit, table, by.strategy, number, written, *at));
    let keys = keys.collect::<SqlResult<Vec<_>>>()?;

    let serves = if by.strategy == Strategy::Range { Serves::Order } else { Serves::Equality };
    let mut sort_keys = BTreeMap::new();
    for (at, key) in (0u32..).zip(&keys) {
        let ty = key.sql_type(table).id;
        if let Some(own) = stored(&edit.catalog, table, key, serves)?.sort_keys() {
            sort_keys.insert(at, own.clone());
        } else if by.strategy == Strategy::Hash && !datum::partition_hash::is_hashable(ty) {
            return Err(SqlError::unsupported(format!("PARTITION BY HASH of type {ty} is not supported"))
                .with_hint("Partition by LIST, or hash an expression of a built-in type."));
        }
        if by.strategy == Strategy::Hash && ty.holds_range_values() {
            edit.snapshot().cluster_version.require(Feature::Of0_9("PARTITION BY HASH of a range type"))?;
        }
    }
    Ok(Partitioning { strategy: by.strategy as i32, keys, members: Vec::new(), sort_keys, by_row: None })
}

fn key(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    strategy: Strategy,
    number: usize,
    written: &IndexColumnDef,
    at: usize,
) -> SqlResult<IndexColumn> {
    let column_id = |name: &String| match table.column_by_name(name).filter(|column| !column.hidden) {
        Some(column) if column.generated_sql.is_some() => {
            Err(invalid_object("cannot use generated column in partition key")
                .with_detail(format!("Column \"{name}\" is a generated column.")))
        }
        Some(column) => Ok(column.id),
        None if SYSTEM_COLUMNS.contains(&name.as_str()) => {
            Err(invalid_object(format!("cannot use system column \"{name}\" in partition key")))
        }
        None if *name == table.name => {
            Err(SqlError::unsupported("a whole row in a partition key is not supported"))
        }
        None => Err(SqlError::new(
            SqlState::UNDEFINED_COLUMN,
            format!("column \"{name}\" named in partition key does not exist"),
        )),
    };

    let mut key = IndexColumn {
        collation_id: crate::ddl::collation::stored_id(edit, &written.collate),
        ..Default::default()
    };
    match &written.key {
        IndexKey::Column(name) => key.column_id = column_id(name).map_err(|error| error.with_position(at))?,
        IndexKey::Expression(written) => {
            column_names(&written.expr)
                .iter()
                .try_for_each(|name| column_id(name).map(drop))
                .map_err(|error| error.with_position(at))?;
            key.expression = Some(key_expression(&edit.catalog, table, written, &edit.session.eval)?);
        }
    }

    let ty = key.sql_type(table).id;
    if ty == datum::TypeId::RECORD {
        return Err(invalid_table(format!("partition key column {number} has pseudo-type {ty}")));
    }
    key.operator_class = operator_class::stored(written.operator_class, ty, edit.snapshot().cluster_version)?;
    index_keys::check_type(
        table,
        &key,
        if strategy == Strategy::Hash { Method::Hash } else { Method::Btree },
    )?;
    Ok(key)
}
