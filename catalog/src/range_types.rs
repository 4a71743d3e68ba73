//! What of a table stands behind `Feature::RangeTypes`.

use crate::descriptor::TableDescriptor;
use datum::TypeId;

pub(crate) fn are_used_by(table: &TableDescriptor) -> bool {
    let converted = table.conversions().map(|assignment| &assignment.column);
    let mut columns = table.shapes().flat_map(|shape| &shape.columns).chain(converted);
    columns.any(|column| TypeId(column.type_oid).holds_range_values())
}
