//! What of a table stands behind `Feature::RangeTypes`.

use crate::descriptor::{IndexDescriptor, TableDescriptor};
use datum::TypeId;

pub(crate) fn are_used_by(table: &TableDescriptor) -> bool {
    let converted = table.conversions().map(|assignment| &assignment.column);
    let mut columns = table.shapes().flat_map(|shape| &shape.columns).chain(converted);
    let is_new = |index: &IndexDescriptor| index.is_searched() || !index.method().tree_classes().is_empty();
    columns.any(|column| TypeId(column.type_oid).holds_range_values()) || table.occupied_indexes().any(is_new)
}
