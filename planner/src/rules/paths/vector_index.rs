//! The path by which a vector index yields rows in the approximate order of their distance (`rules::nearest`).
//!
//! ```text
//! Lookup Join
//!   Sort, the first entries      the cells run this and the operators below it as one program
//!     Project                    the row's key, and the distance that its code suggests
//!       Scan of the index        narrowed by its leading columns
//!   Scan of the row              with the conditions that an entry cannot answer
//! ```

use crate::bind::same::same;
use crate::plan::*;
use crate::program::is_portable;
use crate::rules::conditions::fails_by_row;
use crate::rules::estimate::{Access, Price, cost};
use crate::rules::goal::{Goal, Wanted, count};
use crate::rules::index_candidate::{by_identities, unlabelled};
use crate::rules::nearest::{NearestGoal, call, multiple};
use crate::rules::path::{Path, useful};
use crate::rules::spans::independent;
use crate::rules::{Rules, used_by};
use crate::scalar::Scalar;
use catalog::IndexDescriptor;
use catalog::vector_index::CODE_COLUMN;
use datum::extensions::Nearest;
use datum::{Datum, TypeId};

/// Under a filter the index yields so many times the entries that are expected to be enough. Unused ones cost no look-up.
const MARGIN: f64 = 4.0;
/// It yields at least so many for each candidate, in case the filter was expected to pass nearly all rows.
const ENTRIES_PER_CANDIDATE_MIN: f64 = 10.0;
/// The time for a code, as a share of that for its vector.
const CODE_SHARE: f64 = 0.2;
/// The time to rank and send each of the many entries that a search under a filter asks for.
const RANKED_ENTRY_NS: f64 = 8_000.0;

/// The two scans of a path.
struct Scans {
    /// It yields `columns`, of which the code is the last.
    entries: Scan,
    columns: Vec<Column>,
    /// It looks up the row of one entry.
    row: Scan,
}

impl Rules<'_, '_> {
    /// Adds to the paths of a scan those of its vector indexes, if the goal is an approximate order.
    pub(super) fn with_vector_paths(&mut self, rel: &Rel, goal: &Goal, mut paths: Vec<Path>) -> Vec<Path> {
        let (RelKind::Scan(scan), Some(nearest)) = (&rel.kind, NearestGoal::of(goal)) else { return paths };

        // Other prices ignore the width of rows, which is the whole difference here.
        let facts = self.facts(&scan.table).for_choice();
        for path in &mut paths {
            let RelKind::Scan(own) = &path.plan.kind else { continue };
            let access = Access::of(own, &facts);
            let disabled_ns = f64::from(access.is_whole && !self.methods.seq_scan) * cost::DISABLED_NS;
            path.price = path.price.after(access.rows * nearest.vector_ns() + disabled_ns);
        }

        for index in
            scan.table.descriptor.indexes.iter().filter(|index| index.is_vector() && index.is_public())
        {
            let path = self.vector_path(rel, index, goal, &paths[0]);
            paths.extend(path);
        }
        useful(paths, goal)
    }

    /// `exact`: the cheapest path for all rows that pass the scan's filter.
    fn vector_path(&mut self, rel: &Rel, index: &IndexDescriptor, goal: &Goal, exact: &Path) -> Option<Path> {
        let (RelKind::Scan(scan), Wanted::Rows(wanted)) = (&rel.kind, goal.wanted) else { return None };
        let (nearest, class) = (NearestGoal::of(goal)?, index.nearest_class(&scan.table.descriptor)?);
        let known = self.facts(&scan.table);
        let key = by_identities(scan, known.computed_index(index.id)?.bound.keys.last()?);

        let [left, right] = nearest.operands;
        let is_search = |(subject, query): &(&Scalar, &Scalar)| {
            same(unlabelled(subject), unlabelled(&key)) && independent(query, &scan.fetch_ids)
        };
        let (_, query) = [(left, right), (right, left)].into_iter().find(is_search)?;
        let scans = (class.operator == nearest.operator).then(|| self.scans(scan, index)).flatten()?;

        let facts = known.clone().for_choice();
        let access = Access::of(&scans.entries, &facts);
        let (rows, has_filter) = (exact.price.rows, scans.row.filter.is_some());
        let entries = if has_filter { access.rows.max(rows) } else { rows };
        let needed = wanted * entries / rows;
        let fetch = match &goal.cut {
            Some(cut) if !has_filter => cut.clone(),
            _ if !facts.is_assumed && needed > f64::from(self.methods.vector_entries_max) => return None,
            _ => self.entries_under_filter(&nearest, needed)?,
        };

        let vectors = access.rows * CODE_SHARE + needed.min(entries);
        let ranked = if has_filter { (needed * MARGIN).min(entries) } else { 0.0 };
        let startup_ns =
            cost::scan(&access, 0.0, 0.0).total_ns + vectors * nearest.vector_ns() + ranked * RANKED_ENTRY_NS;
        let price = Price::new(entries, Cost { startup_ns, total_ns: startup_ns, width_bytes: 0.0 });
        let price = price.looked_up(&Access::of(&scans.row, &facts), rows).in_order(1, rows);

        let scanned = Access::of(&scans.entries, &known).rows.min(known.rows);
        let entries =
            Rel { rows: scanned, ..Rel::new(RelKind::Scan(Box::new(scans.entries)), scans.columns) };
        let first = self.first_entries(entries, class, query, fetch)?;
        let plan = looked_up(first, scans.row, rel);
        let plan =
            if has_filter && goal.cut.is_some() { nearest.or_exact(plan, exact.plan.clone()) } else { plan };
        Some(Path { plan, price })
    }

    /// The number of entries whose rows may be tested before the exact search takes over. `None`: the session allows too few.
    fn entries_under_filter(&self, nearest: &NearestGoal<'_>, needed: f64) -> Option<Scalar> {
        let candidates = nearest.expected_candidates();
        let entries = (needed * MARGIN).max(candidates * ENTRIES_PER_CANDIDATE_MIN);
        let factor = (entries.min(self.methods.vector_entries_max.into()) / candidates) as i64;
        // `nearest::settle` takes a search that yields just its candidates for one without a filter.
        (factor > 1).then(|| multiple(nearest.candidates, None, factor, 0))
    }

    /// Divides a scan between the index and the rows. `None`: the index may lack some of them.
    fn scans(&mut self, scan: &Scan, index: &IndexDescriptor) -> Option<Scans> {
        let table = &*scan.table.descriptor;
        let conditions = scan.filter.clone().map_or_else(Vec::new, Scalar::conjuncts);
        let candidate = self.candidate(scan, index, &conditions)?;
        let found = self.match_index(scan, table, &candidate, &conditions, None);
        let mut read = scan.clone();
        self.read_by(&mut read, found, conditions.clone());

        let region_id = (!table.primary.partitions.is_empty()).then_some(table.primary.region_column_id);
        let key_ids: Vec<u32> = table.primary.key_columns().map(|key| key.column_id).collect();
        let leading = index.columns.iter().rev().skip(1).filter(|key| key.expression.is_none());
        let mut fetch: Vec<u32> =
            leading.map(|key| key.column_id).chain(region_id).chain(key_ids.clone()).collect();
        fetch.sort_unstable();
        fetch.dedup();

        let mut columns = Vec::new();
        for stored in fetch.iter().map(|id| table.column(*id)).chain([Some(&*CODE_COLUMN)]) {
            let (name, ty) = stored.map(|stored| (stored.name.as_str().into(), stored.sql_type()))?;
            columns.push(Column { id: self.binder.fresh(), name, ty, source: None });
        }
        fetch.push(CODE_COLUMN.id);
        let of_entry = |id: u32| {
            let column = &columns[fetch.iter().position(|fetched| *fetched == id)?];
            Some(Scalar::column(column.id, column.ty))
        };

        let (mut of_entries, mut of_rows) = (Vec::new(), Vec::new());
        for condition in read.filter.take().into_iter().flat_map(Scalar::conjuncts) {
            match over_entry(&condition, scan, &of_entry) {
                Some(restated) => of_entries.push(restated),
                None => of_rows.push(condition),
            }
        }

        // A region that the statement names stays visible to the checks of residency. A computed one may turn out to be unknown.
        let named = read.spans[0]
            .region
            .clone()
            .filter(|region| region.only_value().is_some() && !read.spans[0].is_computed);
        let equal = |id: u32| of_entry(id).map(ColumnConstraint::Equal);
        let span = IndexSpan {
            columns: key_ids.into_iter().map(equal).collect::<Option<_>>()?,
            region: named.or_else(|| region_id.and_then(equal)),
            ..IndexSpan::default()
        };
        let filter = Scalar::conjunction(of_rows);
        let row = Scan { index_id: table.primary.id, spans: vec![span], filter, ..scan.clone() };

        let entries = Scan {
            index_join: false,
            filter: Scalar::conjunction(of_entries),
            output: (0..fetch.len()).collect(),
            fetch_ids: columns.iter().map(|column| column.id).collect(),
            fetch,
            ..read
        };
        Some(Scans { entries, columns, row })
    }

    /// The `fetch` entries whose codes are nearest to the query, in that order.
    fn first_entries(&mut self, entries: Rel, class: &Nearest, query: &Scalar, fetch: Scalar) -> Option<Rel> {
        let mut passed = entries.columns.clone();
        let code = passed.pop()?;
        let operator = Scalar::constant(Datum::text(class.operator), TypeId::TEXT);
        let probe = call(class.probe, vec![query.clone(), operator]);
        let estimate = call(class.estimate, vec![Scalar::column(code.id, code.ty), probe]);

        let column =
            Column { id: self.binder.fresh(), name: "estimate".into(), ty: estimate.ty(), source: None };
        let expr = Scalar::column(column.id, column.ty);
        let keys = vec![SortKey { expr, descending: false, nulls_first: false }];
        let input = Box::new(Rel { rows: entries.rows, ..entries.project(passed, vec![(column, estimate)]) });
        let rows = count(Some(&fetch)).map_or(input.rows, |fetch| fetch.min(input.rows));
        let columns = input.columns.clone();
        Some(Rel {
            rows,
            ..Rel::new(RelKind::Sort { input, keys, fetch: Some(fetch), presorted: 0 }, columns)
        })
    }
}

/// Restates a condition of a scan over the columns of an entry, if the cells can test it there, ahead of all others.
fn over_entry(condition: &Scalar, scan: &Scan, of_entry: &dyn Fn(u32) -> Option<Scalar>) -> Option<Scalar> {
    let stored_id =
        |identity: usize| Some(scan.fetch[scan.fetch_ids.iter().position(|own| *own == identity)?]);
    let is_held = used_by(condition).into_iter().filter_map(stored_id).all(|id| of_entry(id).is_some());
    if !is_held || fails_by_row(condition) || !is_portable(condition) {
        return None;
    }

    let mut restated = condition.clone();
    restated.transform(&mut |part| {
        if let Scalar::Column { index, .. } = part
            && let Some(column) = stored_id(*index).and_then(of_entry)
        {
            *part = column;
        }
    });
    Some(restated)
}

/// Joins entries with their rows, and yields the columns of `scan`.
fn looked_up(entries: Rel, row: Scan, scan: &Rel) -> Rel {
    let (rows, first) = (scan.rows.min(entries.rows), entries.columns.len());
    let join = Join {
        kind: JoinKind::Inner,
        left: entries,
        right: Rel { rows: 1.0, ..Rel::new(RelKind::Scan(Box::new(row)), scan.columns.clone()) },
        on: Vec::new(),
        residual: None,
        strategy: JoinStrategy::Lookup,
        output: (first..first + scan.columns.len()).collect(),
        null_aware: false,
    };
    // Pruning would let the join yield the entry's columns too.
    let join = Rel { rows, ..Rel::new(RelKind::Join(Box::new(join)), scan.columns.clone()) };
    Rel { rows, ..join.project(scan.columns.clone(), Vec::new()) }
}
