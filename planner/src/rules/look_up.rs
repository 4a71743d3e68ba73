//! Finds how a join can look up the rows of its right side for each row of its left one: by its keys, and by whatever else of its
//! condition makes spans or searches an inverted index.

use super::estimate::Access;
use super::joins::equality;
use super::spans::unguarded;
use super::split_or::conjuncts;
use super::{Rules, is_volatile, used_by};
use crate::partitions::{holders, spans_children};
use crate::plan::{Join, JoinKey, JoinStrategy, RelKind, Scan, Store};
use crate::scalar::Scalar;
use std::collections::HashSet;

pub(super) struct LookUp {
    /// With its index chosen. It tests the join's keys.
    pub scan: Scan,
    /// The parts of the join's residual that it tests too, by position.
    pub taken: Vec<usize>,
}

fn turned(key: &JoinKey) -> Scalar {
    equality(JoinKey { left: key.right.clone(), right: key.left.clone(), ..*key })
}

impl Rules<'_, '_> {
    /// `None`: no index is searched by values of the left row.
    pub(super) fn look_up(&mut self, scan: &Scan, on: &[JoinKey], residual: &[&Scalar]) -> Option<LookUp> {
        let mut conditions: Vec<Scalar> = on.iter().map(turned).collect();
        let by_keys = self.searched(scan, &conditions).map(|scan| LookUp { scan, taken: Vec::new() });

        let is_free = unguarded(residual, &scan.fetch_ids);
        let may_move = |at: &usize| {
            let named = used_by(residual[*at]);
            is_free[*at] && !is_volatile(residual[*at]) && scan.fetch_ids.iter().any(|id| named.contains(id))
        };
        let taken: Vec<usize> = (0..residual.len()).filter(may_move).collect();
        if taken.is_empty() {
            return by_keys;
        }
        conditions.extend(taken.iter().map(|at| residual[*at].clone()));
        let by_all = self.searched(scan, &conditions).map(|scan| LookUp { scan, taken });

        // Of equal ones the first counts.
        let mut entries = |found: &LookUp| Access::of(&found.scan, &self.facts(&found.scan.table)).rows;
        let all = by_keys.into_iter().chain(by_all).map(|found| (entries(&found), found));
        all.min_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, found)| found)
    }

    /// A search in the largest table below a parent, if all can be searched. Parents without statistics are taken to be empty.
    fn searched_in_children(&mut self, parent: &Scan, conditions: &[Scalar]) -> Option<Scan> {
        let mut largest: Option<(f64, Scan)> = None;
        for table in holders(&parent.table, self.binder.view) {
            let facts = self.facts(&table);
            if table.descriptor.has_children() && facts.statistics.is_none() {
                continue;
            }

            let RelKind::Project { input, .. } = self.leaf_rows(parent, &[], &table).ok()?.kind else {
                return None;
            };
            let RelKind::Scan(scan) = &input.kind else { return None };
            let found = self.searched(scan, conditions)?;
            if largest.as_ref().is_none_or(|(rows, _)| facts.rows > *rows) {
                largest = Some((facts.rows, found));
            }
        }
        largest.map(|(_, scan)| scan)
    }

    /// The scan with further conditions, if its spans name a column of the left side.
    fn searched(&mut self, scan: &Scan, conditions: &[Scalar]) -> Option<Scan> {
        if spans_children(&scan.table.descriptor) {
            return self.searched_in_children(scan, conditions);
        }

        let outer: HashSet<usize> = conditions.iter().flat_map(used_by).collect();
        if outer.is_empty() || self.methods.read_from == Some(Store::Columns) && self.may_read_columns(scan) {
            return None;
        }

        let trial = self.choose_index(scan, conditions);
        let names_outer = trial.bounds().any(|bound| !used_by(bound).is_disjoint(&outer));
        names_outer.then_some(trial)
    }

    /// Chooses the index of a lookup join's scan. If there is none, it gives the join another strategy and returns `false`.
    pub(super) fn choose_look_up(&mut self, join: &mut Join) -> bool {
        let Some(LookUp { scan, taken }) = self.look_up_for(join) else {
            join.strategy = if join.on.is_empty() {
                JoinStrategy::Nested
            } else {
                JoinStrategy::Hash { build_left: false }
            };
            return false;
        };
        join.right.kind = RelKind::Scan(Box::new(scan));
        take_conditions(join, &taken);
        true
    }

    /// Makes the conditions of a lookup join a filter of its scan, by which each look-up chooses its partitions and each of these its index.
    pub(super) fn look_up_in_partitions(&mut self, join: &mut Join) {
        let taken = self.look_up_for(join).map_or(Vec::new(), |found| found.taken);
        let (keys, others) = take_conditions(join, &taken);
        if let RelKind::Scan(scan) = &mut join.right.kind {
            let own = scan.filter.take().into_iter().flat_map(Scalar::conjuncts);
            scan.filter = Scalar::conjunction(keys.into_iter().chain(own).chain(others).collect());
        }
    }

    fn look_up_for(&mut self, join: &Join) -> Option<LookUp> {
        let RelKind::Scan(scan) = &join.right.kind else { return None };
        self.look_up(scan, &join.on, &join.residual.iter().flat_map(conjuncts).collect::<Vec<_>>())
    }
}

/// Takes its keys out of a join, and these parts of its residual.
fn take_conditions(join: &mut Join, taken: &[usize]) -> (Vec<Scalar>, Vec<Scalar>) {
    let (mut moved, mut kept) = (Vec::new(), Vec::new());
    for (at, condition) in join.residual.iter().flat_map(conjuncts).enumerate() {
        let side = if taken.binary_search(&at).is_ok() { &mut moved } else { &mut kept };
        side.push(condition.clone());
    }
    join.residual = Scalar::conjunction(kept);
    (join.on.drain(..).map(|key| turned(&key)).collect(), moved)
}
