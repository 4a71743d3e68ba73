//! Computes the shard key of a split point in a table with SHARD BY.
//!
//! The keys of such a table begin with a hidden column that a policy module computes. A split point gives either that column as
//! `bytea`, or the leading values of the primary key as in any other table.

use super::keys::convert_key_value;
use catalog::{IndexDescriptor, TableDescriptor};
use datum::{Datum, EvalContext, TypeId};
use tables::error::{SqlError, SqlState};
use tables::policy;
use tables::snapshot::CatalogSnapshot;

/// Returns the split point with the shard key in front, if the index has one and the split point lacks it.
///
/// Release 0.9 read any first value as the bytes of the shard key. That remains so, with a warning, if the values yield no key.
pub fn with_shard_key(
    catalog: &CatalogSnapshot,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    point: &[(Datum, TypeId)],
    ctx: &EvalContext,
    warnings: &mut Vec<SqlError>,
) -> Vec<(Datum, TypeId)> {
    let is_bytes = |(value, ty): &(Datum, TypeId)| {
        *ty == TypeId::BYTEA || value.as_str().is_some_and(|text| text.starts_with("\\x"))
    };
    let mut point = point.to_vec();
    if index.policy_column_id() == 0 || point.first().is_none_or(is_bytes) {
        return point;
    }
    if let Some(key) = compute(catalog, table, index, &point, ctx) {
        point.insert(0, (key, TypeId::BYTEA));
        return point;
    }

    let text = format!("a split point of table \"{}\" is taken as the bytes of its shard key", table.name);
    if !warnings.iter().any(|earlier| earlier.0.message == text) {
        let hint = "Give valid values of the primary key up to the last column of SHARD BY, or the shard key as bytea.";
        warnings.push(SqlError::warning(SqlState::WARNING, text).with_hint(hint));
    }
    point
}

fn compute(
    catalog: &CatalogSnapshot,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    point: &[(Datum, TypeId)],
    ctx: &EvalContext,
) -> Option<Datum> {
    let used = policy::shard_key(table).filter(|_| point.len() <= index.columns.len())?;
    let mut arguments = vec![Datum::Oid(used.module)];
    for name in &used.columns {
        let column = table.column_by_name(name)?;
        let (value, ty) = point.get(index.columns.iter().position(|key| key.column_id == column.id)?)?;
        arguments.push(match convert_key_value(value, *ty, TypeId(column.type_oid), ctx).ok()? {
            Datum::Text(text) if planner::policy::is_padded(column) => {
                Datum::text(text.trim_end_matches(' '))
            }
            value => value,
        });
    }
    policy::keys_by(catalog.policy_module(used.module)?, &[&arguments[..]]).ok()?.pop()
}
