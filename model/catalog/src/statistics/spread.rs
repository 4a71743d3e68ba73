//! How the values of a column are spread: the common ones, and a histogram of the others.

use super::stored::{ColumnValues, PartValues};
use crate::{ColumnDescriptor, TableDescriptor};
use datum::compare::{compare, equal};
use datum::{Datum, EnumType, TypeId, value_format};
use kv::Bytes;

const COMMON_MAX: usize = 100;
const BUCKETS_MAX: usize = 100;
/// A value that is stored in more bytes is neither common nor a bound.
const VALUE_BYTES_MAX: usize = 256;

/// The sampled values of one column that are not NULL.
pub(super) struct Sampled<'a> {
    column: &'a ColumnDescriptor,
    /// In order, each with the rows that hold it.
    groups: Vec<(Datum, u32)>,
}

impl<'a> Sampled<'a> {
    pub fn new(column: &'a ColumnDescriptor, mut values: Vec<Datum>) -> Sampled<'a> {
        let ty = TypeId(column.type_oid);
        values.sort_by(|a, b| compare(ty, a, b));
        let runs = values.chunk_by(|a, b| equal(ty, a, b));
        Sampled { column, groups: runs.map(|run| (run[0].clone(), run.len() as u32)).collect() }
    }

    pub fn distinct(&self) -> u64 {
        self.groups.len() as u64
    }

    /// Whether the column seems to have no values besides the sampled ones.
    pub fn is_closed(&self) -> bool {
        self.groups.len() <= COMMON_MAX && self.groups.iter().all(|(_, rows)| *rows > 1)
    }

    /// `distinct`: the values in all rows, or `None` if all rows were sampled. At most `common_max` of them count as common.
    pub fn into_values(self, distinct: Option<u64>, common_max: usize) -> ColumnValues {
        let sampled: u32 = self.groups.iter().map(|(_, rows)| rows).sum();
        let usual = distinct.filter(|_| !self.is_closed()).map(|all| f64::from(sampled) / all.max(1) as f64);
        // Chance alone lets some values come more often. Two standard deviations tell them from the common ones.
        let stands_out = |rows: f64| usual.is_none_or(|usual| rows > usual + 2.0 * rows.sqrt() + 0.5);

        let mut groups = self.groups;
        groups.retain(|(value, _)| {
            !matches!(value, Datum::Json(_) | Datum::JsonPath(_)) && pack([value]).len() <= VALUE_BYTES_MAX
        });
        let mut common: Vec<usize> =
            (0..groups.len()).filter(|at| groups[*at].1 > 1 && stands_out(groups[*at].1.into())).collect();
        common.sort_by_key(|at| std::cmp::Reverse(groups[*at].1));
        common.truncate(COMMON_MAX.min(common_max));
        let common_rows = common.iter().map(|at| std::mem::take(&mut groups[*at].1)).collect();

        let others = groups.iter().filter(|(_, rows)| *rows > 0);
        let others: Vec<_> = others.map(|(value, rows)| (value, f64::from(*rows))).collect();
        ColumnValues {
            id: self.column.id,
            type_oid: self.column.type_oid,
            typmod: self.column.typmod,
            common: pack(common.iter().map(|at| &groups[*at].0)),
            common_rows,
            histogram: pack(bounds(&others)),
            histogram_rows: groups.iter().map(|(_, rows)| rows).sum(),
        }
    }
}

/// The bounds of buckets of equal weight, from weighted values in order.
fn bounds<'v>(values: &[(&'v Datum, f64)]) -> Vec<&'v Datum> {
    let [first, .., last] = values else { return Vec::new() };
    let buckets = BUCKETS_MAX.min(values.len() - 1);
    let total: f64 = values.iter().map(|(_, weight)| weight).sum();

    let (mut out, mut below) = (vec![first.0], 0.0);
    for (value, weight) in values {
        below += weight;
        while out.len() < buckets && below > total * out.len() as f64 / buckets as f64 {
            out.push(*value);
        }
    }
    out.push(last.0);
    out
}

fn pack<'v>(values: impl IntoIterator<Item = &'v Datum>) -> Bytes {
    let mut out = Vec::new();
    values.into_iter().for_each(|value| value_format::encode(&mut out, value));
    out.into()
}

fn unpack(mut bytes: &[u8], labels: Option<&EnumType>) -> Option<Vec<Datum>> {
    let mut values = Vec::new();
    while !bytes.is_empty() {
        let mut value = value_format::decode(&mut bytes).ok()?;
        labels.map_or(Ok(()), |labels| labels.name(&mut value)).ok()?;
        values.push(value);
    }
    Some(values)
}

/// The values of a column over all parts of its table.
#[derive(Debug, Default)]
pub struct Spread {
    /// Each with its fraction of all rows, the most common first.
    pub common: Vec<(Datum, f64)>,
    pub histogram: Vec<Datum>,
}

impl Spread {
    /// Combines the parts, each given with its number of rows. `None`: one has no values that fit the column.
    pub fn of(
        table: &TableDescriptor,
        column: &ColumnDescriptor,
        parts: &[(u64, &PartValues)],
    ) -> Option<Spread> {
        let ty = TypeId(column.type_oid);
        let labels =
            table.enums.iter().find(|used| Some(used.type_id) == column.enum_id()).map(|e| e.enum_type());
        let all_rows: u64 = parts.iter().map(|(rows, _)| rows).sum();

        // Each value gets the fraction of the table that it stands for.
        let (mut common, mut others) = (Vec::new(), Vec::new());
        for (rows, part) in parts {
            let values = part.of(column)?;
            let per_row = *rows as f64 / all_rows.max(1) as f64 / f64::from(part.sampled_rows.max(1));
            let fractions = values.common_rows.iter().map(|rows| f64::from(*rows) * per_row);
            common.extend(unpack(&values.common, labels.as_ref())?.into_iter().zip(fractions));

            let histogram = unpack(&values.histogram, labels.as_ref())?;
            if parts.len() == 1 {
                return Some(Spread { common, histogram });
            }
            let per_bound = f64::from(values.histogram_rows) * per_row / histogram.len().max(1) as f64;
            others.extend(histogram.into_iter().map(|bound| (bound, per_bound)));
        }

        Some(Spread::of_weighted(ty, common, others))
    }

    /// Combines the common values and the bounds of several parts. Each has the fraction of all rows that it stands for.
    pub fn of_weighted(ty: TypeId, common: Vec<(Datum, f64)>, mut others: Vec<(Datum, f64)>) -> Spread {
        let mut common = add_up(ty, common);
        common.sort_by(|a, b| b.1.total_cmp(&a.1));
        others.extend(common.drain(COMMON_MAX.min(common.len())..));

        let others = add_up(ty, others);
        let others: Vec<_> = others.iter().map(|(value, weight)| (value, *weight)).collect();
        Spread { common, histogram: bounds(&others).into_iter().cloned().collect() }
    }
}

/// Sorts weighted values, and leaves one of each.
fn add_up(ty: TypeId, mut values: Vec<(Datum, f64)>) -> Vec<(Datum, f64)> {
    values.sort_by(|a, b| compare(ty, &a.0, &b.0));
    let runs = values.chunk_by(|a, b| equal(ty, &a.0, &b.0));
    runs.map(|run| (run[0].0.clone(), run.iter().map(|(_, weight)| weight).sum())).collect()
}
