//! How much of an index a span reads.

use super::profile::{Profile, TableFacts};
use super::selectivity::{elements, selectivity};
use crate::plan::{ColumnConstraint, IndexSpan, JoinKind, Scan, Store};
use crate::rules::spans::kindred::as_written;
use crate::rules::split_or::branches;
use crate::scalar::Scalar;
use catalog::{IndexColumn, IndexDescriptor, TableDescriptor};
use datum::Datum;

/// A table may have grown since it was counted, so a scan of all of it is taken to read at least so many rows.
pub const SCANNED_ROWS_MIN: f64 = 5000.0;
/// The share of a table in one shard of an unknown number, or behind an unknown prefix.
const SLICE: f64 = 0.005;
/// Without statistics a partial index is taken to hold this share of its table at least.
const INDEXED_SHARE_MIN: f64 = 0.01;
/// IS NOT NULL narrows a search if at least this share of a column is NULL.
const MOSTLY_NULL: f64 = 0.8;

/// What one run of a scan asks of the cells.
#[derive(Clone, Copy, Default)]
pub struct Access {
    /// Keys and spans that are sought.
    pub seeks: f64,
    /// Entries that are read, before the filter.
    pub rows: f64,
    /// Each entry of a secondary index leads to a look-up in the primary index.
    pub index_join: bool,
    /// The share of the entries that come from the primary index. Only a union of indexes has both kinds.
    pub primary_share: f64,
    pub is_whole: bool,
    /// As in `TableFacts`.
    pub far_ns: Option<f64>,
    pub is_locking: bool,
    /// As `rules::locks_singly`.
    pub locks_singly: bool,
    /// It reads several indexes or an inverted one, which a join does for one row at a time.
    pub is_unbatched: bool,
    /// No further condition rejects an entry of its spans.
    pub is_exact: bool,
    /// `rows` follows from constants and statistics, and not from a guess.
    pub is_known: bool,
    /// Statistics say nothing about some constraint, not even what it leaves for an average value.
    pub is_guessed: bool,
    /// A condition on its columns, or the index's own predicate, keeps it from some entries.
    pub narrows: bool,
    /// Present if it reads a columnar copy: as `Prices::column_row_ns`.
    pub column_row_ns: Option<f64>,
}

impl Access {
    /// Of a scan whose index has been chosen.
    pub fn of(scan: &Scan, facts: &TableFacts) -> Access {
        let table = &scan.table.descriptor;
        Access {
            index_join: scan.index_join,
            is_locking: scan.lock.is_some(),
            locks_singly: crate::rules::locks_singly(scan),
            column_row_ns: scan
                .prices
                .filter(|_| scan.store == Store::Columns)
                .map(|prices| prices.column_row_ns),
            is_unbatched: !scan.others.is_empty() || scan.is_inverted(),
            is_exact: has_exact_spans(scan),
            ..Access::of_reads(table, scan.reads(), facts)
        }
    }

    /// The access for one left row of a lookup join. A semi or anti join stops at its first match. That counts only if every entry
    /// matches, because a row without a match reads them all.
    pub fn in_join(self, kind: JoinKind) -> Access {
        let stops = self.is_exact && matches!(kind, JoinKind::Semi | JoinKind::Anti);
        Access { rows: if stops { self.rows.min(self.seeks) } else { self.rows }, ..self }
    }

    /// Of the spans of some indexes, each with its id.
    pub fn of_reads<'s>(
        table: &TableDescriptor,
        reads: impl Iterator<Item = (u32, &'s [IndexSpan])>,
        facts: &TableFacts,
    ) -> Access {
        let spans = reads.flat_map(|(id, spans)| spans.iter().map(move |span| (id, span)));
        let each = spans.map(|(id, span)| Access {
            primary_share: f64::from(id == table.primary.id),
            ..Access::of_span(table, table.index(id).unwrap_or(&table.primary), span, facts)
        });
        each.reduce(Access::and).unwrap_or_default()
    }

    /// Of reading both.
    fn and(self, other: Access) -> Access {
        Access {
            seeks: self.seeks + other.seeks,
            rows: self.rows + other.rows,
            primary_share: (self.primary_share * self.rows + other.primary_share * other.rows)
                / (self.rows + other.rows),
            is_known: self.is_known && other.is_known,
            is_guessed: self.is_guessed || other.is_guessed,
            narrows: self.narrows && other.narrows,
            ..self
        }
    }

    pub fn of_span(
        table: &TableDescriptor,
        index: &IndexDescriptor,
        span: &IndexSpan,
        facts: &TableFacts,
    ) -> Access {
        let is_idle = |constraint: &ColumnConstraint, key: &IndexColumn| {
            constraint.is_not_null() && facts.column(table, key.column_id).null_fraction < MOSTLY_NULL
        };
        let mut constraints = span.columns.iter().zip(index.key_columns());
        let is_whole = index.is_total() && constraints.all(|(constraint, key)| is_idle(constraint, &key));
        let far_ns = facts.far_ns.filter(|_| span.region.is_none());
        let mut access = Access { seeks: 1.0, is_whole, far_ns, is_known: true, ..Access::default() };
        if is_whole {
            return Access { rows: facts.rows.max(SCANNED_ROWS_MIN), ..access };
        }

        let mut share = indexed_share(table, index, facts);
        access.narrows = !index.is_total();
        for (constraint, key) in span.columns.iter().zip(index.key_columns()) {
            access.seeks *= match &constraint.parts()[0] {
                ColumnConstraint::In(list) => list.len() as f64,
                ColumnConstraint::InArray(array) => elements(as_written(array).0),
                _ => 1.0,
            };
            if key.column_id == index.policy_column_id() {
                // It follows from the columns behind it, if the span has any.
                share *= if span.columns.len() == 1 { SLICE } else { 1.0 };
                access.narrows = true;
            } else if index.partitions.is_empty() || key.column_id != index.region_column_id {
                let (of_column, basis) = column_share(constraint, table, key.column_id, facts);
                share *= of_column;
                access.is_known &= basis == Basis::Values;
                access.is_guessed |= basis == Basis::Guess;
                access.narrows |= !is_idle(constraint, &key);
            }
        }

        if let Some(buckets) = index.buckets.filter(|buckets| span.fixed_columns() < buckets.columns as usize)
        {
            access.seeks *= f64::from(buckets.count);
        }

        let is_point = span.is_point(table, index);
        let rows = facts.rows * share;
        Access { rows: if is_point { rows.min(access.seeks) } else { rows }.max(1.0), ..access }
    }
}

/// A union of indexes keeps its OR as a filter, although its spans cover each alternative that is a single condition.
fn has_exact_spans(scan: &Scan) -> bool {
    scan.filter.as_ref().is_none_or(|filter| {
        !scan.others.is_empty()
            && branches(filter).is_some_and(|all| all.iter().all(|parts| parts.len() == 1))
    })
}

/// The share of the rows that meet the predicate of an index.
fn indexed_share(table: &TableDescriptor, index: &IndexDescriptor, facts: &TableFacts) -> f64 {
    let Some(predicate) = facts.computed_index(index.id).and_then(|index| index.bound.predicate.clone())
    else {
        return 1.0;
    };
    let columns = table.columns.iter().map(|column| facts.column(table, column.id)).enumerate().collect();
    let share = selectivity(&[&predicate], &Profile { rows: facts.rows, columns, ..Profile::default() });
    if facts.is_assumed { share.max(INDEXED_SHARE_MIN) } else { share }
}

/// What an estimate rests on.
#[derive(Clone, Copy, PartialEq)]
enum Basis {
    /// Constants, and the values in the statistics.
    Values,
    /// The number of distinct values.
    Average,
    Guess,
}

/// The share of the rows that meet a constraint.
fn column_share(
    constraint: &ColumnConstraint,
    table: &TableDescriptor,
    id: u32,
    facts: &TableFacts,
) -> (f64, Basis) {
    fn bound(bound: &Option<(Scalar, bool)>) -> Option<(&Scalar, bool)> {
        bound.as_ref().map(|(value, is_inclusive)| (as_written(value).0, *is_inclusive))
    }
    let column = facts.column(table, id);
    let share = match constraint {
        ColumnConstraint::Equal(value) => column.equal(as_written(value).0),
        ColumnConstraint::In(list) => column.listed(list),
        ColumnConstraint::InArray(array) => column.in_array(as_written(array).0),
        ColumnConstraint::IsNull => column.null_fraction,
        ColumnConstraint::NotIn(list) => (1.0 - column.null_fraction - column.listed(list)).max(0.0),
        ColumnConstraint::All(parts) => {
            let each = parts.iter().map(|part| column_share(part, table, id, facts));
            return each.min_by(|a, b| a.0.total_cmp(&b.0)).unwrap_or((1.0, Basis::Guess));
        }
        ColumnConstraint::Search { .. } => return (SLICE, Basis::Guess),
        ColumnConstraint::Range { low, high } => column.range(bound(low), bound(high)),
        ColumnConstraint::Prefix(prefix) => {
            let known = prefix.as_const().and_then(Datum::as_str).zip(column.values());
            let share = known.and_then(|(prefix, values)| {
                values.passing(SLICE, &|value| Some(value.as_str()?.starts_with(prefix)))
            });
            share.unwrap_or(SLICE)
        }
    };

    let has_values = |values: super::values::Values<'_>| {
        !values.statistics.common.is_empty() || !values.statistics.histogram.is_empty()
    };
    let is_constant = constraint.scalars().iter().all(|value| as_written(value).0.as_const().is_some());
    let basis = match column.values() {
        Some(values) if is_constant && has_values(values) => Basis::Values,
        Some(_) if !constraint.is_range() => Basis::Average,
        _ => Basis::Guess,
    };
    (share, basis)
}
