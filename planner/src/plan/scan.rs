//! The leaves of a plan that read stored tables.

use crate::scalar::Scalar;
use crate::view::TableRef;
use kv::mvcc::LockStrength;
use kv::request::WaitPolicy;
use std::sync::Arc;

/// Reads rows of one table by one of its indexes, or by several that serve one OR together.
#[derive(Clone)]
pub struct Scan {
    pub table: TableRef,
    /// Name it goes by in the query.
    pub alias: Arc<str>,
    /// `IndexDescriptor::id`.
    pub index_id: u32,
    /// The index does not hold every fetched column: each entry leads to a look-up in the primary index.
    pub index_join: bool,
    /// Which keys; never empty; they may overlap if several (the executor removes doubles). One span without constraints: all.
    pub spans: Vec<IndexSpan>,
    /// What is read after these spans. Each row comes once. If there is any, `index_join` is set, `filter` has all conditions, and the rows
    /// have no order.
    pub others: Vec<IndexRead>,
    pub reverse: bool,
    /// Rows must come in the order of the index (else: as it suits the executor).
    pub ordered: bool,
    /// Column ids, in the order of the row that `filter` sees.
    pub fetch: Vec<u32>,
    /// Their identities, of use to the planner only.
    pub fetch_ids: Vec<usize>,
    /// What the spans do not prove.
    pub filter: Option<Scalar>,
    /// Positions in `fetch` that make the output columns.
    pub output: Vec<usize>,
    /// At most this many rows (after `filter`), int8.
    pub limit: Option<Scalar>,
    /// Its reader is expected to stop early, so the first request asks for only so many entries. It changes no result.
    pub first_rows: Option<u64>,
    /// Rows that pass `filter` are locked before they are yielded, and read at their newest version.
    pub lock: Option<RowLock>,
    /// Ids of the columns that a write only stores again, for which a reference may replace a large value. The executor fills it in.
    pub carried_ids: Vec<u32>,
    pub store: Store,
    /// Present if a columnar copy could serve it.
    pub prices: Option<Prices>,
}

/// What a scan reads. Both give the same rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    Rows,
    /// The table's columnar copy where that can answer, and else its rows. Such a scan reads the primary index forward, takes no
    /// lock, and runs as a program.
    Columns,
}

/// What the planner has expected all rows of a scan to take: by the best index, and from the columnar copy.
#[derive(Clone, Copy, Debug)]
pub struct Prices {
    pub rows_ns: f64,
    pub columns_ns: f64,
    /// Of one row of the copy, with the columns that the scan names.
    pub column_row_ns: f64,
}

/// Spans of one index.
#[derive(Clone)]
pub struct IndexRead {
    pub index_id: u32,
    pub spans: Vec<IndexSpan>,
}

impl Scan {
    /// The id of each index that it reads, with the spans.
    pub fn reads(&self) -> impl Iterator<Item = (u32, &[IndexSpan])> {
        let others = self.others.iter().map(|read| (read.index_id, &read.spans[..]));
        std::iter::once((self.index_id, &self.spans[..])).chain(others)
    }

    pub fn all_spans(&self) -> impl Iterator<Item = &IndexSpan> {
        self.reads().flat_map(|(_, spans)| spans)
    }

    pub fn all_spans_mut(&mut self) -> impl Iterator<Item = &mut IndexSpan> {
        self.spans.iter_mut().chain(self.others.iter_mut().flat_map(|read| &mut read.spans))
    }

    /// The expressions in its spans.
    pub fn bounds(&self) -> impl Iterator<Item = &Scalar> {
        self.all_spans().flat_map(IndexSpan::constraints).flat_map(ColumnConstraint::scalars)
    }

    /// Its bounds, filter and limit.
    pub fn scalars_mut(&mut self) -> Vec<&mut Scalar> {
        let spans = self.spans.iter_mut().chain(self.others.iter_mut().flat_map(|read| &mut read.spans));
        let bounds = spans.flat_map(IndexSpan::constraints_mut).flat_map(ColumnConstraint::scalars_mut);
        self.filter.iter_mut().chain(&mut self.limit).chain(bounds).collect()
    }

    /// The prefix that is the only reason to read a secondary index and look its rows up, if it is known only at execution.
    /// It may turn out to be empty (`LIKE $1` with `%a`), and then `over_primary` gives the same rows more cheaply.
    pub fn uncertain_prefix(&self) -> Option<&Scalar> {
        let [span] = &self.spans[..] else { return None };
        let [ColumnConstraint::Prefix(prefix)] = &span.columns[..] else { return None };
        (self.index_join && !self.ordered && self.others.is_empty() && prefix.as_const().is_none())
            .then_some(prefix)
    }

    /// Whether it searches an inverted index. Its operands may turn out to rule out no row: `over_primary` must then run instead.
    pub fn is_inverted(&self) -> bool {
        self.reads().filter_map(|(id, _)| self.table.descriptor.index(id)).any(|index| index.is_inverted())
    }

    /// Whether it fetches the codes of a vector index. Only a program can read those.
    pub fn reads_codes(&self) -> bool {
        self.fetch.last() == Some(&catalog::vector_index::CODE_COLUMN.id)
    }

    /// A scan of the whole primary index in the same regions, with the same filter.
    pub fn over_primary(&self) -> Scan {
        let whole = |span: &IndexSpan| IndexSpan {
            columns: Vec::new(),
            region: span.region.clone(),
            is_computed: span.is_computed,
            buckets: span.buckets.clone(),
        };
        let (index_id, spans) = (self.table.descriptor.primary.id, self.all_spans().map(whole).collect());
        Scan { index_id, index_join: false, spans, others: Vec::new(), ..self.clone() }
    }

    pub fn index(&self) -> Option<&catalog::IndexDescriptor> {
        self.table.descriptor.index(self.index_id)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowLock {
    pub strength: LockStrength,
    pub wait: WaitPolicy,
    /// The scan is the target of an UPDATE, DELETE or MERGE, so no LIMIT or cursor stops it early.
    pub is_of_write: bool,
    /// The nearest `ApplyKind::Lock` above the scan may take this lock over. False in a finished plan.
    pub has_step: bool,
    /// Nothing above the scan can test a newer version of its row, so READ COMMITTED restarts the statement instead of returning one.
    pub needs_same_version: bool,
}

impl RowLock {
    /// How the candidates of SKIP LOCKED are read: without a lock and past intents. The commit need not prove such a read.
    pub const SEARCH: RowLock = RowLock::new(LockStrength::None, WaitPolicy::Skip);

    pub const fn new(strength: LockStrength, wait: WaitPolicy) -> RowLock {
        RowLock { strength, wait, is_of_write: false, has_step: false, needs_same_version: false }
    }

    pub const fn of_write(strength: LockStrength) -> RowLock {
        RowLock { is_of_write: true, ..RowLock::new(strength, WaitPolicy::Block) }
    }

    /// Whether it skips the rows of every writer, so that its candidates may be found by `SEARCH`.
    pub fn skips_writers(self) -> bool {
        self.wait == WaitPolicy::Skip && self.strength.covers(LockStrength::Share)
    }

    /// The lock of a table that two clauses name: the stronger one, and NOWAIT before SKIP LOCKED before waiting.
    pub fn and(self, other: RowLock) -> RowLock {
        let wait = match (self.wait, other.wait) {
            (WaitPolicy::Error, _) | (_, WaitPolicy::Block) => self.wait,
            _ => other.wait,
        };
        RowLock { strength: self.strength.strongest(other.strength), wait, ..self }
    }
}

/// Constraints on a prefix of an index's columns. Each value has exactly the column's type and is over parameters, slots
/// and (in a lookup join or an `Apply`) the outer row. Only the last may be a range (`ColumnConstraint::is_range`).
#[derive(Clone, Default)]
pub struct IndexSpan {
    pub columns: Vec<ColumnConstraint>,
    /// Which parts of an index that has one for each region (`Equal`, `In` or `InArray`); absent: all.
    pub region: Option<ColumnConstraint>,
    /// `region` follows from conditions that stay in the filter (`eval::computed_regions`).
    pub is_computed: bool,
    /// Only these buckets of an index that has some. A fragment's slice sets the same for all spans of a scan.
    pub buckets: Option<std::ops::Range<u16>>,
}

impl IndexSpan {
    /// How many of the index's first columns have single values in each of its runs of keys.
    pub fn fixed_columns(&self) -> usize {
        self.columns.iter().take_while(|constraint| !constraint.is_range()).count()
    }
    /// Whether each of its keys names at most one row.
    pub fn is_point(&self, table: &catalog::TableDescriptor, index: &catalog::IndexDescriptor) -> bool {
        (index.unique || index.id == table.primary.id)
            && self.columns.len() == index.key_columns().count()
            && self.columns.iter().all(|constraint| !constraint.is_range() && !constraint.admits_null())
    }
    pub fn constraints(&self) -> impl Iterator<Item = &ColumnConstraint> {
        self.region.iter().chain(&self.columns)
    }
    pub fn constraints_mut(&mut self) -> impl Iterator<Item = &mut ColumnConstraint> {
        self.region.iter_mut().chain(&mut self.columns)
    }
}

#[derive(Clone)]
pub enum ColumnConstraint {
    /// No row if the value is NULL.
    Equal(Scalar),
    /// One of these; NULLs among them count for nothing.
    In(Vec<Scalar>),
    /// One of the elements of an array value; NULLs among them count for nothing.
    InArray(Scalar),
    IsNull,
    /// Neither NULL nor one of these; no row if one of them is NULL.
    NotIn(Vec<Scalar>),
    /// All of these, which are neither `All` nor `Search`. An `Equal` comes first, and ranges come last.
    All(Vec<ColumnConstraint>),
    /// Between two bounds (value, inclusive), never NULL itself; no row if a bound is NULL. Without any bound: IS NOT NULL.
    Range {
        low: Option<(Scalar, bool)>,
        high: Option<(Scalar, bool)>,
    },
    /// Begins with this text; no row if it is NULL. The condition that it follows from stays in the filter.
    Prefix(Scalar),
    /// Of an inverted index, whose span has only these: the rows that may meet `key operator operand`. `key` is a position in
    /// `IndexDescriptor::columns`. The condition stays in the filter.
    Search {
        /// Neighbours with the same number are joined by OR.
        condition: usize,
        key: usize,
        operator: &'static str,
        operand: Scalar,
    },
}

impl ColumnConstraint {
    /// Whether both are searches of which a row need meet only one.
    pub fn is_alternative_to(&self, other: &ColumnConstraint) -> bool {
        matches!(
            (self, other),
            (ColumnConstraint::Search { condition: a, .. }, ColumnConstraint::Search { condition: b, .. }) if a == b
        )
    }

    /// Whether it admits a run of values, so that later columns of the index cannot narrow the span.
    pub fn is_range(&self) -> bool {
        use ColumnConstraint::{NotIn, Prefix, Range, Search};
        matches!(self.parts()[0], Range { .. } | NotIn(_) | Prefix(_) | Search { .. })
    }

    /// The constraints of which it is the intersection.
    pub fn parts(&self) -> &[ColumnConstraint] {
        match self {
            ColumnConstraint::All(parts) if !parts.is_empty() => parts,
            _ => std::slice::from_ref(self),
        }
    }

    /// The only value that it may admit.
    pub fn only_value(&self) -> Option<&Scalar> {
        if let ColumnConstraint::Equal(value) = &self.parts()[0] { Some(value) } else { None }
    }

    pub fn admits_null(&self) -> bool {
        self.parts().iter().all(|part| matches!(part, ColumnConstraint::IsNull))
    }

    /// Whether it keeps out nothing but NULL.
    pub fn is_not_null(&self) -> bool {
        matches!(self, ColumnConstraint::Range { low: None, high: None })
    }
    /// The expressions that it compares a column with.
    pub fn scalars(&self) -> Vec<&Scalar> {
        match self {
            ColumnConstraint::Equal(e) | ColumnConstraint::InArray(e) | ColumnConstraint::Prefix(e) => {
                vec![e]
            }
            ColumnConstraint::Search { operand, .. } => vec![operand],
            ColumnConstraint::In(list) | ColumnConstraint::NotIn(list) => list.iter().collect(),
            ColumnConstraint::All(parts) => parts.iter().flat_map(ColumnConstraint::scalars).collect(),
            ColumnConstraint::IsNull => vec![],
            ColumnConstraint::Range { low, high } => low.iter().chain(high).map(|(e, _)| e).collect(),
        }
    }

    pub fn scalars_mut(&mut self) -> Vec<&mut Scalar> {
        match self {
            ColumnConstraint::Equal(e) | ColumnConstraint::InArray(e) | ColumnConstraint::Prefix(e) => {
                vec![e]
            }
            ColumnConstraint::Search { operand, .. } => vec![operand],
            ColumnConstraint::In(list) | ColumnConstraint::NotIn(list) => list.iter_mut().collect(),
            ColumnConstraint::All(parts) => {
                parts.iter_mut().flat_map(ColumnConstraint::scalars_mut).collect()
            }
            ColumnConstraint::IsNull => vec![],
            ColumnConstraint::Range { low, high } => low.iter_mut().chain(high).map(|(e, _)| e).collect(),
        }
    }
}
