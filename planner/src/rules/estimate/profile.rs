//! What is known or assumed about the rows of a table or of an operator.

use super::values::Values;
use super::visible::visible_statistics;
use crate::bind::index::BoundIndex;
use crate::partitions::{below, holders, spans_children};
use crate::plan::Scan;
use crate::scalar::Scalar;
use crate::statistics::TableStatistics;
use crate::view::{CatalogView, TableRef};
use catalog::TableDescriptor;
use datum::{SqlType, TypeId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// To a region whose distance has not been measured.
const ASSUMED_ROUND_TRIP_MS: u32 = 50;
/// Rows of a table of which nothing is known.
const TABLE_ROWS: f64 = 1000.0;
/// Distinct values of a column of which nothing is known.
pub const DISTINCT: f64 = 200.0;
/// Estimates stop here, so that products of many stay finite.
const ROWS_MAX: f64 = 1e18;
const NULL_FRACTION: f64 = 0.005;
const VARIABLE_WIDTH_BYTES: f64 = 32.0;

/// The statistics of a smaller table choose no index: it may have grown manifold since.
const TRUSTED_ROWS_MIN: f64 = 1000.0;
/// What such a table is taken for instead. It is so large that each further column of a key narrows a search, and an equality narrows
/// it more than any other test.
const ASSUMED_ROWS: f64 = 1e12;
const ASSUMED_DISTINCT: f64 = 1000.0;
const ASSUMED_NULL_FRACTION: f64 = 0.05;

/// What the catalog says of a table.
#[derive(Clone)]
pub struct TableFacts {
    /// Absent also for a table that was empty, which says nothing about what it holds now.
    pub statistics: Option<Arc<TableStatistics>>,
    pub rows: f64,
    /// The round trip to its rows, if they lie in another region than the operator that reads them.
    pub far_ns: Option<f64>,
    /// They are `for_choice`, and say nothing of the table as it is.
    pub is_assumed: bool,
    computed_indexes: Vec<Arc<ComputedIndex>>,
}

pub struct ComputedIndex {
    id: u32,
    pub bound: BoundIndex,
}

impl TableFacts {
    /// `used`: ids and versions of the statement's descriptors. `round_trip_ms`: as `Methods::region_round_trip_ms`; `None`: the
    /// operators run near their rows.
    pub fn of(
        table: &TableRef,
        view: &dyn CatalogView,
        used: &[(u32, u64)],
        round_trip_ms: Option<u32>,
    ) -> TableFacts {
        let has_children = spans_children(&table.descriptor);
        let statistics =
            visible_statistics(view, table, used).filter(|known| known.rows >= 1.0 && !has_children);
        let of_partitions = || {
            let partitions = if has_children { holders(table, view) } else { below(table, view) };
            let rows: f64 = partitions.iter().filter_map(|leaf| Some(view.statistics(leaf.id)?.rows)).sum();
            if rows >= 1.0 { rows } else { TABLE_ROWS }
        };
        let rows = statistics.as_ref().map_or_else(of_partitions, |known| known.rows);

        // An index does not bind while a statement renames a label that it names. It is of no use then.
        let usable = table.descriptor.indexes.iter().filter(|index| index.is_public() && !index.is_invalid());
        let computed = usable.filter(|index| index.is_computed());
        let computed_indexes = computed.filter_map(|index| {
            let bound = BoundIndex::new(view, &table.descriptor, index).ok()?;
            bound.suits_time_zone(view, index).then(|| Arc::new(ComputedIndex { id: index.id, bound }))
        });

        let far_ms = round_trip_ms.filter(|_| view.is_remote(table)).map(|set_ms| match set_ms {
            0 => view.measured_round_trip_ms(table).unwrap_or(ASSUMED_ROUND_TRIP_MS),
            _ => set_ms,
        });
        TableFacts {
            statistics,
            rows,
            far_ns: far_ms.map(|ms| f64::from(ms) * 1e6),
            is_assumed: false,
            computed_indexes: computed_indexes.collect(),
        }
    }

    /// What indexes are chosen by. The plan for a very large table is good enough for a small one, but not the other way round.
    pub fn for_choice(self) -> TableFacts {
        if self.statistics.is_some() && self.rows >= TRUSTED_ROWS_MIN {
            return self;
        }
        TableFacts { statistics: None, rows: ASSUMED_ROWS, is_assumed: true, ..self }
    }

    pub fn computed_index(&self, id: u32) -> Option<&ComputedIndex> {
        self.computed_indexes.iter().map(|index| &**index).find(|index| index.id == id)
    }

    pub fn column(&self, table: &TableDescriptor, id: u32) -> ColumnProfile {
        let descriptor = table.column(id);
        let ty = descriptor.map_or(TypeId::UNKNOWN, |column| TypeId(column.type_oid));
        let mut column = ColumnProfile::unknown(ty, self.rows);
        if self.is_assumed && ty != TypeId::BOOL {
            (column.domain, column.null_fraction) = (ASSUMED_DISTINCT, ASSUMED_NULL_FRACTION);
        }
        if let Some(statistics) = &self.statistics
            && let Some(known) = statistics.columns.get(&id)
        {
            column.domain = known.distinct.max(1.0);
            column.null_fraction = known.null_fraction;
            column.origin = Origin::Stored(statistics.clone(), id, ty);
        }
        if descriptor.is_some_and(|column| column.not_null) {
            column.null_fraction = 0.0;
        }
        if unique_keys(table).any(|key| matches!(key, [only] if only.column_id == id)) {
            column.domain = (self.rows * (1.0 - column.null_fraction)).max(1.0);
        }
        column.distinct = column.domain;
        column
    }

    /// The average size of a column's values, if it is known.
    pub fn width_bytes(&self, column_id: u32) -> Option<f64> {
        Some(self.statistics.as_ref()?.columns.get(&column_id)?.width_bytes)
    }
}

fn unique_keys(table: &TableDescriptor) -> impl Iterator<Item = &[catalog::IndexColumn]> {
    let unique = table
        .indexes
        .iter()
        .filter(|index| index.is_always_unique() && index.is_public() && !index.is_computed());
    let covers_all_rows = !spans_children(table);
    std::iter::once(&table.primary)
        .chain(unique)
        .filter(move |_| covers_all_rows)
        .map(|index| &index.columns[..])
}

pub fn width_bytes(ty: SqlType) -> f64 {
    if ty.id.width() > 0 { f64::from(ty.id.width()) } else { VARIABLE_WIDTH_BYTES }
}

pub fn bounded(rows: f64) -> f64 {
    if rows.is_nan() { 1.0 } else { rows.clamp(1.0, ROWS_MAX) }
}

#[derive(Clone)]
pub enum Origin {
    /// The statistics of its table, and its id and type there.
    Stored(Arc<TableStatistics>, u32, TypeId),
    Aggregate,
    Other,
}

#[derive(Clone)]
pub struct ColumnProfile {
    /// The values among which its own are drawn. Only conditions on the column itself make them fewer.
    pub domain: f64,
    /// The values that are left.
    pub distinct: f64,
    pub null_fraction: f64,
    pub origin: Origin,
}

impl ColumnProfile {
    pub fn unknown(ty: TypeId, rows: f64) -> ColumnProfile {
        let distinct = if ty == TypeId::BOOL { 2.0 } else { DISTINCT }.min(rows);
        ColumnProfile { domain: distinct, distinct, null_fraction: NULL_FRACTION, origin: Origin::Other }
    }

    pub fn values(&self) -> Option<Values<'_>> {
        let Origin::Stored(table, id, ty) = &self.origin else { return None };
        Some(Values { statistics: table.columns.get(id)?, ty: *ty })
    }
}

/// Columns that are unique together.
#[derive(Clone)]
pub struct Key {
    pub columns: Vec<usize>,
    /// As `ColumnProfile::domain`, of their combinations.
    pub domain: f64,
}

#[derive(Clone, Default)]
pub struct Profile {
    pub rows: f64,
    /// By identity. A column that is absent belongs to an enclosing query.
    pub columns: BTreeMap<usize, ColumnProfile>,
    pub keys: Vec<Key>,
    /// There is at most one row, whatever the statistics say.
    pub is_single: bool,
}

impl Profile {
    /// All rows of a table.
    pub fn of_table(scan: &Scan, facts: &TableFacts) -> Profile {
        let table = &scan.table.descriptor;
        let columns =
            scan.fetch_ids.iter().zip(&scan.fetch).map(|(id, stored)| (*id, facts.column(table, *stored)));
        let identity = |key: &catalog::IndexColumn| {
            scan.fetch.iter().position(|stored| *stored == key.column_id).map(|at| scan.fetch_ids[at])
        };
        let keys = unique_keys(table).filter_map(|key| key.iter().map(identity).collect());
        let keys = keys.map(|columns| Key { columns, domain: facts.rows }).collect();
        Profile { rows: facts.rows, columns: columns.collect(), keys, is_single: false }
    }

    /// Rows of which only the number is known.
    pub fn unknown(rows: f64, columns: impl IntoIterator<Item = (usize, TypeId)>) -> Profile {
        let rows = bounded(rows);
        let columns = columns.into_iter().map(|(id, ty)| (id, ColumnProfile::unknown(ty, rows))).collect();
        Profile { rows, columns, ..Profile::default() }
    }

    /// The column that an expression shows, perhaps as another type with the same order.
    pub fn column(&self, expr: &Scalar) -> Option<(usize, &ColumnProfile)> {
        match expr {
            Scalar::Column { index, .. } => Some((*index, self.columns.get(index)?)),
            Scalar::Relabel { arg, .. } => self.column(arg),
            Scalar::Cast { cast, arg, .. } if cast.from.category() == cast.to.category() => self.column(arg),
            _ => None,
        }
    }

    /// An expression has as many values as the most varied of its columns.
    pub fn of_expression(&self, expr: &Scalar) -> ColumnProfile {
        if let Some((_, column)) = self.column(expr) {
            return column.clone();
        }
        let mut made = ColumnProfile::unknown(expr.ty().id, 1.0);
        expr.any(&mut |part| {
            if let Scalar::Column { index, .. } = part
                && let Some(column) = self.columns.get(index)
            {
                made.domain = made.domain.max(column.domain);
                made.distinct = made.distinct.max(column.distinct);
            }
            false
        });
        if expr.ty().id == TypeId::BOOL {
            (made.domain, made.distinct) = (made.domain.min(2.0), made.distinct.min(2.0));
        }
        made
    }

    /// Whether an expression names one of its columns.
    pub fn is_named_by(&self, expr: &Scalar) -> bool {
        expr.any(&mut |part| matches!(part, Scalar::Column { index, .. } if self.columns.contains_key(index)))
    }

    /// Changes the number of rows. If they become fewer, a value stays if any of its rows does.
    pub fn resize(&mut self, rows: f64) {
        let (before, after) = (self.rows, bounded(rows));
        if after < before {
            for column in self.columns.values_mut() {
                let lost = (1.0 - after / before).powf(before / column.distinct);
                column.distinct = (column.distinct * (1.0 - lost)).clamp(1.0, after);
            }
        }
        self.rows = after;
    }

    /// Notes that a condition leaves a column at most so many values.
    pub fn narrow(&mut self, id: usize, values: f64) {
        let Some(column) = self.columns.get_mut(&id) else { return };
        let share = (values.max(1.0) / column.domain).min(1.0);
        column.domain *= share;
        column.distinct = column.distinct.min(column.domain);
        column.null_fraction = 0.0;
        for key in self.keys.iter_mut().filter(|key| key.columns.contains(&id)) {
            key.domain = (key.domain * share).max(1.0);
        }
    }

    /// The domain of a unique key among these columns.
    pub fn key_domain(&self, columns: &[usize]) -> Option<f64> {
        let covered = self.keys.iter().filter(|key| key.columns.iter().all(|id| columns.contains(id)));
        covered.map(|key| key.domain).reduce(f64::max)
    }

    /// The distinct combinations of the values of expressions.
    pub fn groups(&self, exprs: &[&Scalar]) -> f64 {
        let plain: Vec<usize> = exprs.iter().filter_map(|expr| Some(self.column(expr)?.0)).collect();
        if self.key_domain(&plain).is_some() {
            return self.rows;
        }

        // Columns of one table have no more combinations than it has rows.
        let (mut tables, mut others): (Vec<(Arc<TableStatistics>, f64)>, f64) = (Vec::new(), 1.0);
        for column in exprs.iter().map(|expr| self.of_expression(expr)) {
            let Origin::Stored(table, ..) = column.origin else {
                others *= column.distinct;
                continue;
            };
            match tables.iter_mut().find(|(known, _)| Arc::ptr_eq(known, &table)) {
                Some((_, groups)) => *groups = (*groups * column.distinct).min(table.rows),
                None => tables.push((table, column.distinct)),
            }
        }
        bounded((others * tables.iter().map(|(_, groups)| groups).product::<f64>()).min(self.rows))
    }
}
