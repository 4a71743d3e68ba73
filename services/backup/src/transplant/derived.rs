//! Stored values that are computed from values which a restore changes: OIDs, and region names of type text.
//!
//! The type of `r::oid` does not show that it holds an id, so such a value cannot be translated. A generated column is computed again as
//! its row passes, and an index is built from the restored rows.

use super::regions::text_region_column;
use super::selection::has_ids_in_keys;
use crate::failure::without_values;
use catalog::{ColumnDescriptor, IndexDescriptor, TableDescriptor};
use datum::{Datum, EvalContext, TypeId};
use planner::TableRef;
use planner::parse::literals::string_literals;
use planner::parse::stored::names_column;
use planner::plan::Generated;
use std::sync::Arc;
use tables::compiled::stored::bound_insert;
use tables::error::SqlResult;

/// Whether a region's name is stored as text in the table's rows, and changes.
pub fn renames_text_regions(old: &TableDescriptor, new: &TableDescriptor) -> bool {
    let mut parts = old.primary.partitions.iter().zip(&new.primary.partitions);
    text_region_column(old).is_some() && parts.any(|(old, new)| old.region != new.region)
}

/// The changing values of one table.
pub struct Derived<'t> {
    table: &'t TableDescriptor,
    inputs: Vec<&'t ColumnDescriptor>,
    /// The positions of the generated columns that are computed again.
    recomputed: Vec<usize>,
    /// The columns that may keep an old OID, each with its table.
    pub stale: Vec<String>,
}

impl<'t> Derived<'t> {
    pub fn of(old: &TableDescriptor, table: &'t TableDescriptor) -> Derived<'t> {
        let changes = |column: &&ColumnDescriptor| {
            has_ids_in_keys(table, TypeId(column.type_oid))
                || column.id == table.primary.region_column_id && renames_text_regions(old, table)
        };
        let inputs: Vec<_> = table.columns.iter().filter(changes).collect();

        let (mut recomputed, mut stale) = (Vec::new(), Vec::new());
        for (position, column) in table.columns.iter().enumerate() {
            let is_derived =
                column.generated_sql.as_ref().filter(|_| !column.is_virtual).is_some_and(|sql| {
                    has_oid_literal(sql)
                        || inputs.iter().any(|input| names_column(sql, &input.name).unwrap_or(false))
                });
            // A row cannot change its region here, and no policy module is loaded.
            let is_fixed = column.hidden || column.id == table.primary.region_column_id;
            if is_derived && !is_fixed {
                recomputed.push(position);
            } else if is_derived || TypeId(column.type_oid).innermost() == TypeId::OID {
                stale.push(format!("{}.{}", table.name, column.name));
            }
        }
        Derived { table, inputs, recomputed, stale }
    }

    /// Whether a secondary index must be built from the restored rows.
    pub fn rebuilds(&self, index: &IndexDescriptor) -> bool {
        let is_input = |id: &u32| self.inputs.iter().any(|input| input.id == *id);
        !self.recomputed.is_empty()
            || index.expressions().any(|own| has_oid_literal(&own.sql) || own.column_ids.iter().any(is_input))
            || index.is_inverted()
                && index.columns.iter().any(|key| has_ids_in_keys(self.table, key.sql_type(self.table).id))
    }

    /// `None`: no column is computed again.
    pub fn generator(&self, table_id: u32) -> SqlResult<Option<Generator>> {
        if self.recomputed.is_empty() {
            return Ok(None);
        }
        let table = TableRef { id: table_id, version: 0, descriptor: Arc::new(self.table.clone()) };
        let (insert, positions) = bound_insert(&table)?;
        let mut columns = insert.generated;
        columns.retain(|own| self.recomputed.contains(&positions[own.column]));
        let context = EvalContext { enums: self.table.used_types(), ..EvalContext::default() };
        Ok(Some(Generator { table_id, columns, positions, context }))
    }
}

/// A text search configuration gives the same results under any OID.
fn has_oid_literal(sql: &str) -> bool {
    string_literals(sql)
        .iter()
        .filter_map(|literal| literal.reg_type)
        .any(|ty| !ty.innermost().names_search_object())
}

/// Computes generated columns in the rows of a restored table.
pub struct Generator {
    table_id: u32,
    columns: Vec<Generated>,
    /// Where the inputs of the expressions are in a stored row.
    positions: Vec<usize>,
    context: EvalContext,
}

impl Generator {
    /// Computes all generated columns that do not determine a row's key. `None`: the table has none.
    pub fn outside_key(table_id: u32, table: &TableDescriptor) -> SqlResult<Option<Generator>> {
        let is_computed = |column: &ColumnDescriptor| {
            let is_in_key = column.id == table.primary.region_column_id
                || table.primary.columns.iter().any(|key| key.declared_column_id() == column.id);
            column.generated_sql.is_some() && !column.hidden && !is_in_key
        };
        let recomputed = (0..table.columns.len()).filter(|at| is_computed(&table.columns[*at])).collect();
        Derived { table, inputs: Vec::new(), recomputed, stale: Vec::new() }.generator(table_id)
    }

    pub fn apply(&self, row: &mut [Datum]) -> SqlResult<()> {
        let inputs: Vec<Datum> = self.positions.iter().map(|position| row[*position].clone()).collect();
        for generated in &self.columns {
            row[self.positions[generated.column]] =
                planner::eval(&generated.value, &inputs, &[], &[], &self.context)
                    .map_err(|error| without_values("a generated column", self.table_id, error.into()))?;
        }
        Ok(())
    }
}
