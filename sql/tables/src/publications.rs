//! Evaluates the row filters of publications. It needs only table descriptors, so it works for any past catalog version.

use crate::compiled::stored::OneTable;
use crate::error::{SqlError, SqlResult};
use catalog::index::IndexExpression;
use catalog::publication::DifferentColumns;
use catalog::{IndexDescriptor, TableDescriptor};
use datum::{Datum, EvalContext};
use planner::bind::index::{BoundIndex, with_aliases, with_names};
use planner::{Scalar, TableRef};

pub struct RowFilter {
    condition: Scalar,
    context: EvalContext,
}

impl RowFilter {
    /// Binds a filter of `root` to the rows of `table`, which is the same table or one of its partitions.
    ///
    /// # Errors
    /// The filter does not fit the table's columns.
    pub fn new(table: &TableRef, root: &TableDescriptor, filter: &IndexExpression) -> SqlResult<RowFilter> {
        let sql = with_aliases(&table.descriptor, &with_names(root, filter))?;
        let predicate = Some(Box::new(IndexExpression { sql, ..Default::default() }));
        let index = IndexDescriptor { predicate, ..Default::default() };

        let bound = BoundIndex::new(&OneTable(table), &table.descriptor, &index)?;
        Ok(RowFilter {
            condition: bound.predicate.expect("the index has a predicate"),
            context: EvalContext::default(),
        })
    }

    /// `row` is laid out as the table's columns.
    ///
    /// # Errors
    /// The filter fails for this row. The message may contain its values.
    pub fn accepts(&self, row: &[Datum]) -> SqlResult<bool> {
        Ok(planner::eval(&self.condition, row, &[], &[], &self.context)?.as_bool() == Some(true))
    }
}

impl From<DifferentColumns> for SqlError {
    fn from(error: DifferentColumns) -> SqlError {
        SqlError::unsupported(error.to_string()).with_hint("Read these publications in separate streams.")
    }
}
