//! Finds the indexes that SPLIT AT or UNSPLIT acts on.
//!
//! A partitioned table stores no rows, so its split points go to its partitions. A split point that includes the partition key goes
//! to the partition that would hold such a row. Any other goes to all partitions.

use catalog::IndexDescriptor;
use catalog::rights::{Need, Object};
use datum::{Datum, EvalContext, TypeId};
use planner::parse::distribute::Split;
use planner::partitions::Bounds;
use planner::{CatalogView, Relation, TableRef};
use schema::cuts::convert_key_value;
use tables::error::Severity;
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};

/// The leading values of an index key, with the types that the statement gave them.
pub(super) type SplitPoint = Vec<(Datum, TypeId)>;

pub(super) struct Target<'p> {
    pub table: TableRef,
    pub index: IndexDescriptor,
    pub points: Vec<&'p SplitPoint>,
}

impl<'p> Target<'p> {
    /// Resolves the index that the statement names.
    pub fn named(catalog: &SessionCatalog, split: &Split, points: &'p [SplitPoint]) -> SqlResult<Self> {
        let name = &split.relation;
        let refuse = |state, text: String| SqlError::new(state, text).with_position(name.at);
        let found = match catalog.relation(name.schema.as_deref(), &name.name) {
            Some(Relation::Table(table)) => Some((table.descriptor.primary.id, table)),
            Some(_) => {
                return Err(refuse(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("\"{name}\" is not a table or index"),
                ));
            }
            None => catalog
                .find_index(name)?
                .and_then(|(id, _, index_id)| Some((index_id, catalog.snapshot.table(id)?))),
        };
        let (index_id, table) = found.ok_or_else(|| {
            refuse(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"))
        })?;

        let index = match &split.index {
            Some(wanted) => {
                table.descriptor.all_indexes().find(|index| index.is_named() && index.name == *wanted)
            }
            None => table.descriptor.index(index_id),
        };
        let missing = || format!("index \"{}\" does not exist", split.index.as_deref().unwrap_or_default());
        let index = index.cloned().ok_or_else(|| refuse(SqlState::UNDEFINED_OBJECT, missing()))?;
        Ok(Target { table, index, points: points.iter().collect() })
    }

    /// Descends to the partitions that store rows. It warns about those that it must skip.
    pub fn leaves(
        self,
        catalog: &SessionCatalog,
        ctx: &EvalContext,
        warnings: &mut Vec<SqlError>,
    ) -> SqlResult<Vec<Self>> {
        let (mut leaves, mut pending) = (Vec::new(), vec![self]);
        while let Some(target) = pending.pop() {
            let table = &target.table.descriptor;
            if !table.is_partitioned() {
                leaves.push(target);
                continue;
            }

            for (member, points) in table.members().iter().zip(target.points_by_partition(ctx)?).rev() {
                let Some(partition) = catalog.snapshot.table(member.table_id) else { continue };
                match target.index_of_partition(catalog, &partition) {
                    Ok(index) => pending.push(Target { table: partition, index, points }),
                    Err(reason) => warnings
                        .push(reason.with_severity(Severity::Warning).with_hint("The partition is skipped.")),
                }
            }
        }
        Ok(leaves)
    }

    fn index_of_partition(
        &self,
        catalog: &SessionCatalog,
        partition: &TableRef,
    ) -> SqlResult<IndexDescriptor> {
        let table = &partition.descriptor;
        catalog.may(Need::Own(Object::table(table)))?;

        let both_use_row_ids = !self.index.is_named() && !table.primary.is_named();
        let index = if both_use_row_ids { Some(&table.primary) } else { table.index_for(self.index.oid) };
        index.cloned().ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("partition \"{}\" has no matching index", table.name),
            )
        })
    }

    fn points_by_partition(&self, ctx: &EvalContext) -> SqlResult<Vec<Vec<&'p SplitPoint>>> {
        let bounds = Bounds::of(&self.table.descriptor)?;
        let mut by_partition = vec![Vec::new(); self.table.descriptor.members().len()];
        for &point in &self.points {
            match self.partition_key(point, ctx)?.map(|key| bounds.find(&key)) {
                Some(Some(position)) => by_partition[position].push(point),
                Some(None) => {}
                None => by_partition.iter_mut().for_each(|points| points.push(point)),
            }
        }
        Ok(by_partition)
    }

    /// Returns `None` unless the partition key consists of plain columns that the split point includes.
    fn partition_key(&self, point: &SplitPoint, ctx: &EvalContext) -> SqlResult<Option<Vec<Datum>>> {
        let (table, mut key) = (&self.table.descriptor, Vec::new());
        for (at, (column, ty)) in table.partition_keys().iter().zip(table.partition_key_types()).enumerate() {
            let given =
                self.index.columns.iter().zip(point).find(|(own, _)| own.column_id == column.column_id);
            let is_plain = column.expression.is_none() && table.partition_order(at).is_none();
            let Some((_, (value, given_type))) = given.filter(|_| is_plain) else { return Ok(None) };
            key.push(convert_key_value(value, *given_type, ty, ctx)?);
        }
        Ok(Some(key))
    }
}
