//! What a subplan would read again for each outer row, though it does not depend on that row, is read once and held: it
//! becomes a common table expression. The conditions that name the outer row stay above it.

use super::search_catalogs::{awaits_keys, is_searched_by_outer};
use super::{Rules, free_columns, is_volatile, node_scalars_mut, used_by};
use crate::bind::CteEntry;
use crate::plan::*;
use crate::scalar::Scalar;
use std::collections::HashSet;

impl Rules<'_, '_> {
    /// Replaces what subplans read again. Runs when columns that nobody needs are gone.
    pub fn hold_repeated(&mut self, rel: &mut Rel) {
        for input in rel.inputs_mut() {
            self.hold_repeated(input);
        }
        if let Some(subplan) = repeated(rel) {
            self.hold(subplan);
        }
    }

    /// Replaces the largest independent parts of a subplan.
    fn hold(&mut self, rel: &mut Rel) {
        // The codes of a vector index stay in the cells.
        if !reads(rel) || matches!(&rel.kind, RelKind::Scan(scan) if scan.reads_codes()) {
            return;
        }
        if !free_columns(rel).is_empty() || changes(rel) || awaits_keys(rel) {
            for input in rel.inputs_mut() {
                self.hold(input);
            }
            return;
        }
        let columns = rel.columns.clone();
        *rel = self.held("materialize", std::mem::replace(rel, Rel::one_row()), columns);
    }

    /// Makes a planned tree a common table expression, and returns a scan that shows its columns as `columns`.
    pub(super) fn held(&mut self, name: &str, rel: Rel, columns: Vec<Column>) -> Rel {
        let kind = RelKind::CteScan { cte: self.binder.ctes.len(), fetch: (0..columns.len()).collect() };
        let scan = Rel { rows: rel.rows, cost: rel.cost, ..Rel::new(kind, columns) };
        self.binder.ctes.push(CteEntry {
            name: name.into(),
            columns: rel.columns.clone(),
            rel: Some(rel),
            references: 1,
            materialized: Some(true),
            planned: true,
            working: false,
        });
        scan
    }
}

/// The subplan that runs again and again.
fn repeated(rel: &mut Rel) -> Option<&mut Rel> {
    match &mut rel.kind {
        RelKind::Apply(a) if a.input.rows > 1.0 => Some(&mut a.subplan),
        _ => None,
    }
}

/// Whether a tree reads a table.
pub(super) fn reads(rel: &Rel) -> bool {
    matches!(rel.kind, RelKind::Scan(_) | RelKind::VirtualScan(_)) || rel.inputs().into_iter().any(reads)
}

/// Whether reading it once is not the same as reading it again.
fn changes(rel: &mut Rel) -> bool {
    matches!(&rel.kind, RelKind::Scan(s) if s.lock.is_some())
        || matches!(rel.kind, RelKind::WorkingTable { .. })
        || node_scalars_mut(rel).into_iter().any(|s| is_volatile(s))
        || rel.inputs_mut().into_iter().any(changes)
}

/// Moves the conditions that name an outer row out of the scans of subplans, unless an index answers them. Runs while scans
/// still yield every column.
pub fn lift_outer_conditions(rel: &mut Rel) {
    if let Some(subplan) = repeated(rel) {
        lift(subplan);
    }
    for input in rel.inputs_mut() {
        lift_outer_conditions(input);
    }
}

fn lift(rel: &mut Rel) {
    let (filter, own) = match &mut rel.kind {
        RelKind::Scan(s) => {
            let is_keyed = s.bounds().any(|e| !used_by(e).is_empty());
            if s.lock.is_some() || s.limit.is_some() || s.reads_codes() || is_keyed {
                return;
            }
            (&mut s.filter, &s.fetch_ids)
        }
        RelKind::VirtualScan(s) if is_searched_by_outer(s) => return,
        RelKind::VirtualScan(s) => (&mut s.filter, &s.fetch_ids),
        _ => return rel.inputs_mut().into_iter().for_each(lift),
    };
    let own: HashSet<usize> = own.iter().copied().collect();
    let (mine, outer): (Vec<_>, Vec<_>) = filter
        .take()
        .map_or(vec![], Scalar::conjuncts)
        .into_iter()
        .partition(|c| is_volatile(c) || used_by(c).is_subset(&own));
    *filter = Scalar::conjunction(mine);
    if let Some(predicate) = Scalar::conjunction(outer) {
        let (rows, columns) = (rel.rows, rel.columns.clone());
        let scan = std::mem::replace(rel, Rel::one_row());
        let kind = RelKind::Filter { input: Box::new(scan), predicate };
        *rel = Rel { rows, ..Rel::new(kind, columns) };
    }
}
