//! What a partitioned table or a partition may not do, since the others in its tree would no longer fit it.

use super::{invalid_table, table, wrong_type};
use crate::ddl::foreign_key::cannot_alter_derived;
use crate::ddl::inheritance::compatible;
use crate::editor::Editor;
use catalog::exclusion::Comparison;
use catalog::{Feature, IndexColumn, IndexDescriptor, TableDescriptor};
use planner::parse::ddl::{AlterTable, NotNullDef, TableConstraint};
use tables::error::{SqlError, SqlResult, SqlState};

fn for_partitions(what: &str, table: &TableDescriptor) -> SqlError {
    SqlError::unsupported(format!("{what} is not supported on partitioned table \"{}\"", table.name))
        .with_hint("It holds no rows. Each of its partitions can have that.")
}

/// Checks a partitioned table after a change.
///
/// # Errors
/// 0A000.
pub fn check_partitioned(table: &TableDescriptor) -> SqlResult<()> {
    if table.primary.shard_column_id != 0 || table.primary.together.is_some_and(|group| group.parent_id != 0)
    {
        return Err(for_partitions("SHARD BY or INTERLEAVE", table));
    }
    if table.columns.iter().any(|column| column.hidden && Some(column.id) != table.row_id()) {
        return Err(for_partitions("a column that is NOT VISIBLE", table));
    }
    if table.not_null_options.values().any(|options| options.not_inherited) {
        return Err(SqlError::unsupported("not-null constraints on partitioned tables cannot be NO INHERIT"));
    }
    if table.checks.iter().any(|check| check.not_inherited) {
        let text = format!("cannot add NO INHERIT constraint to partitioned table \"{}\"", table.name);
        return Err(invalid_table(text));
    }
    if table.column_by_name("tableoid").is_some() {
        let text = "column name \"tableoid\" conflicts with a system column name";
        return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, text));
    }
    table.all_indexes().filter(|index| index.is_named()).try_for_each(|index| check_index(table, index))
}

/// Each partition keeps only its own rows apart, so equal keys must mean the same partition.
fn check_index(table: &TableDescriptor, index: &IndexDescriptor) -> SqlResult<()> {
    let kind = match index.is_declared_exclusion() {
        true => "EXCLUDE",
        false if table.is_primary_key(index) => "PRIMARY KEY",
        false => "UNIQUE",
    };
    for (at, key) in table.partition_keys().iter().enumerate().filter(|_| index.keeps_rows_apart()) {
        let Some(column) = table.column(key.column_id) else {
            return Err(SqlError::unsupported(format!(
                "unsupported {kind} constraint with partition key definition"
            ))
            .with_detail(format!(
                "{kind} constraints cannot be used when partition keys include expressions."
            )));
        };

        // Values that only the index's collation makes equal may lie in two partitions.
        let is_key = |own: &IndexColumn| {
            own.declared_column_id() == column.id
                && own
                    .order()
                    .is_none_or(|order| order.is_exact() || Some(order) == table.partition_order(at))
        };
        let comparison = index.columns.iter().filter(|own| is_key(own)).map(IndexColumn::comparison);
        let Some(comparison) = comparison.min_by_key(|own| *own != Comparison::Equal) else {
            return Err(SqlError::unsupported(
                "unique constraint on partitioned table must include all partitioning columns",
            )
            .with_detail(format!(
                "{kind} constraint on table \"{}\" lacks column \"{}\" which is part of the partition key.",
                table.name, column.name
            )));
        };
        if comparison != Comparison::Equal {
            return Err(SqlError::unsupported(format!(
                "cannot match partition key to index on column \"{}\" using non-equal operator \"{}\"",
                column.name,
                comparison.operator()
            )));
        }
    }
    Ok(())
}

/// # Errors
/// 42P16: the column is part of the partition key.
pub fn check_dropped_column(table: &TableDescriptor, name: &str) -> SqlResult<()> {
    check_key_column(table, name, "drop")
}

fn check_key_column(table: &TableDescriptor, name: &str, verb: &str) -> SqlResult<()> {
    if !table.column_by_name(name).is_some_and(|column| table.is_partitioned_by(column.id)) {
        return Ok(());
    }
    let why = format!("it is part of the partition key of relation \"{}\"", table.name);
    Err(invalid_table(format!("cannot {verb} column \"{name}\" because {why}")))
}

/// # Errors
/// 2BP01: the index stands for one of its table's parent.
pub fn check_dropped_index(
    edit: &Editor<'_>,
    own: &TableDescriptor,
    index: &IndexDescriptor,
) -> SqlResult<()> {
    let Some((parent_id, oid)) = own.parent_id().zip(own.inherited_from(index.oid)) else { return Ok(()) };
    let parent = table(edit, parent_id)?.descriptor;
    let Some(above) = parent.all_indexes().find(|above| above.oid == oid) else { return Ok(()) };

    let text = format!("cannot drop index {} because index {} requires it", index.name, above.name);
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
        .with_hint(format!("You can drop index {} instead.", above.name)))
}

/// Checks an action on a partitioned table, be it named or a partition of the named one.
pub fn check_on_partitioned(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    action: &AlterTable,
) -> SqlResult<()> {
    Err(match action {
        AlterTable::DropColumn { name, .. } => return check_key_column(table, name, "drop"),
        AlterTable::AlterColumnType { name, .. } => return check_key_column(table, name, "alter"),
        AlterTable::AddColumn { column, .. } if column.identity.is_some() && !table.members().is_empty() => {
            let text = "cannot recursively add identity column to table that has child tables";
            if edit.catalog.postgres_version().is_18() {
                SqlError::unsupported(text)
            } else {
                invalid_table(text)
            }
        }
        AlterTable::AddConstraint(TableConstraint::UsingIndex { .. }) => SqlError::unsupported(
            "ALTER TABLE / ADD CONSTRAINT USING INDEX is not supported on partitioned tables",
        ),
        AlterTable::AddConstraint(TableConstraint::ForeignKey(key))
            if key.not_valid && edit.catalog.postgres_version().is_18() =>
        {
            return Ok(edit.snapshot().cluster_version.require(Feature::PartitionedConstraints)?);
        }
        AlterTable::AddConstraint(TableConstraint::ForeignKey(key)) if key.not_valid => wrong_type(format!(
            "cannot add NOT VALID foreign key on partitioned table \"{}\" referencing relation \"{}\"",
            table.name, key.parent.name
        ))
        .with_detail("This feature is not yet supported on partitioned tables."),
        AlterTable::SetResidency { monitor: true, .. } => for_partitions("MODE MONITOR", table),
        AlterTable::Distribute(_) => for_partitions("a distribution", table),
        _ => return Ok(()),
    })
}

/// Checks an action that ONLY keeps from the partitions of `parent`.
pub fn check_only(edit: &Editor<'_>, parent: &TableDescriptor, action: &AlterTable) -> SqlResult<()> {
    let is_check = |name: &str| parent.declared_checks().any(|check| check.name == name);
    let text = match action {
        AlterTable::SetNotNull { column }
        | AlterTable::AddConstraint(TableConstraint::NotNull(NotNullDef { column, .. })) => {
            return check_not_null_below(edit, parent, std::slice::from_ref(column));
        }
        AlterTable::AddConstraint(TableConstraint::PrimaryKey { columns, .. }) => {
            return check_not_null_below(edit, parent, columns);
        }
        AlterTable::AddConstraint(TableConstraint::ForeignKey(key)) => {
            return Err(wrong_type(format!(
                "cannot use ONLY for foreign key on partitioned table \"{}\" referencing relation \"{}\"",
                parent.name, key.parent.name
            )));
        }
        AlterTable::SetExpression { .. } => {
            return Err(SqlError::unsupported("expression must be set in child tables too"));
        }
        AlterTable::DropColumn { .. } => {
            "cannot drop column from only the partitioned table when partitions exist".to_owned()
        }
        AlterTable::DropConstraint { name, .. } if !is_check(name) => return Ok(()),
        AlterTable::DropConstraint { .. } | AlterTable::DropNotNull { .. } => {
            "cannot remove constraint from only the partitioned table when partitions exist".to_owned()
        }
        _ => return compatible::check_only(parent, action),
    };
    Err(invalid_table(text))
}

fn check_not_null_below(edit: &Editor<'_>, parent: &TableDescriptor, columns: &[String]) -> SqlResult<()> {
    for member in parent.members() {
        let own = table(edit, member.table_id)?.descriptor;
        if let Some(column) =
            columns.iter().filter_map(|name| own.column_by_name(name)).find(|column| !column.not_null)
        {
            return Err(invalid_table("constraint must be added to child tables too")
                .with_detail(format!(
                    "Column \"{}\" of relation \"{}\" is not already NOT NULL.",
                    column.name, own.name
                ))
                .with_hint("Do not specify the ONLY keyword."));
        }
    }
    Ok(())
}

/// Checks an action of a statement that names a partition.
pub fn check_on_partition(
    own: &TableDescriptor,
    parent: &TableDescriptor,
    action: &AlterTable,
) -> SqlResult<()> {
    let above = |name: &str| parent.column_by_name(name).filter(|column| !column.hidden);
    let inherited_from = |name: &str| {
        let (_, oid) = own.constraints().find(|(own, _)| *own == name)?;
        let oid = own.inherited_from(oid)?;
        parent.constraints().find(|(_, above)| *above == oid).map(|(above, _)| above.clone())
    };

    Err(invalid_table(match action {
        AlterTable::AddColumn { .. } => return Err(wrong_type("cannot add column to a partition")),
        AlterTable::AlterConstraint { name, .. } => {
            let refusal = |above: String| cannot_alter_derived((own, name), (parent, &above));
            return inherited_from(name).map(refusal).map_or(Ok(()), Err);
        }
        AlterTable::SetExpression { column, .. } if above(column).is_some() => {
            return Err(SqlError::unsupported("a partition cannot have a generation expression of its own")
                .with_hint("Set the expression of the partitioned table."));
        }
        AlterTable::DropNotNull { column }
            if above(column).is_some_and(|column| parent.refuses_null(column)) =>
        {
            format!("column \"{column}\" is marked NOT NULL in parent table")
        }
        AlterTable::DropConstraint { name, .. } if inherited_from(name).is_some() => {
            return Err(compatible::inherited_constraint(own, name));
        }
        _ => return compatible::check_on_child(own, parent, action),
    }))
}
