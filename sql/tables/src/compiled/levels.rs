//! Finds the partition of a row without a plan, as foreign keys must. Each level is prepared when its first row comes.

use super::eval::{Env, eval};
use super::stored::{OneTable, of_table};
use super::table::show;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::snapshot::CatalogSnapshot;
use catalog::ColumnDescriptor;
use datum::{Datum, EnumTypes, EvalContext};
use parking_lot::Mutex;
use planner::bind::collate::index::without_sort_keys;
use planner::bind::{Style, index::shown_key};
use planner::partitions::{Bounds, compared_keys};
use planner::{Scalar, TableRef};
use std::collections::HashMap;
use std::sync::Arc;

/// The partitioned tables of one catalog, by id.
#[derive(Default)]
pub struct Levels(Mutex<HashMap<u32, Arc<Level>>>);

struct Level {
    bounds: Bounds,
    /// Over a row that is laid out as the descriptor.
    keys: Vec<Scalar>,
    /// Present if a key holds rows.
    row_types: Option<EnumTypes>,
}

pub enum Routed {
    Leaf(TableRef),
    /// No partition of this table takes these keys.
    Nowhere(TableRef, Vec<Datum>),
}

impl Levels {
    /// Where a row belongs below `top`. `value_of` gives its value for a column of any level.
    ///
    /// # Errors
    /// A key's expression fails, or a partition is not loaded.
    pub fn route(
        &self,
        catalog: &CatalogSnapshot,
        top: &TableRef,
        value_of: &dyn Fn(&ColumnDescriptor) -> Option<Datum>,
        ctx: &EvalContext,
    ) -> SqlResult<Routed> {
        let env = Env { ctx, params: &[], slots: &[] };
        let mut table = top.clone();
        while table.descriptor.is_partitioned() {
            let (level, own) = (self.level(&table)?, table.descriptor.clone());
            let value = |column: &ColumnDescriptor| {
                if own.is_partitioned_by(column.id) { value_of(column) } else { None }
            };
            let row: Vec<Datum> = own.columns.iter().map(|c| value(c).unwrap_or(Datum::Null)).collect();
            let mut keys =
                level.keys.iter().map(|key| eval(key, &row, env)).collect::<Result<Vec<_>, _>>()?;
            // The keys that a foreign key has put aside are in their stored form.
            if let Some(row_types) = &level.row_types {
                keys.iter_mut()
                    .zip(&level.bounds.types)
                    .try_for_each(|(key, ty)| row_types.restore(*ty, key))?;
            }

            let Some(member) = level.bounds.find(&keys) else {
                let written = level.keys.iter().map(|key| eval(without_sort_keys(key), &row, env));
                return Ok(Routed::Nowhere(table, written.collect::<Result<_, _>>()?));
            };
            let id = own.members()[member].table_id;
            let Some(below) = catalog.table(id) else {
                catalog.check_answered()?;
                return Err(SqlError::internal(format!("partition {id} is gone")));
            };
            table = below;
        }
        Ok(Routed::Leaf(table))
    }

    fn level(&self, table: &TableRef) -> SqlResult<Arc<Level>> {
        let mut levels = self.0.lock();
        if let Some(level) = levels.get(&table.id) {
            return Ok(level.clone());
        }

        let own = &*table.descriptor;
        let keys = compared_keys(own, &OneTable(table))?;
        let row_types = own.has_composite_partition_key().then(|| own.used_types());
        let level = Arc::new(Level { bounds: Bounds::of(own)?, keys, row_types });
        levels.insert(table.id, level.clone());
        Ok(level)
    }
}

/// 23514 for a row whose keys no partition of a table takes.
pub fn no_partition(table: &TableRef, keys: &[Datum], ctx: &EvalContext) -> SqlError {
    let own = &*table.descriptor;
    let name = |key| shown_key(&OneTable(table), own, key, Style::Pretty);
    let names: Vec<String> = own.partition_keys().iter().map(name).collect();
    let values: Vec<String> =
        keys.iter().zip(own.partition_key_types()).map(|(value, ty)| show(value, ty, ctx)).collect();

    let text = format!("no partition of relation \"{}\" found for row", own.name);
    let detail = format!(
        "Partition key of the failing row contains ({}) = ({}).",
        names.join(", "),
        values.join(", ")
    );
    of_table(own, SqlError::new(SqlState::CHECK_VIOLATION, text).with_detail(detail))
}
