//! A path is one way to make the rows of an operator, with its price.

use super::estimate::Price;
use super::goal::{Goal, Wanted};
use crate::plan::Rel;

#[derive(Clone)]
pub(super) struct Path<T = Rel> {
    pub plan: T,
    pub price: Price,
}

impl<T> Path<T> {
    pub fn time_ns(&self, wanted: Wanted) -> f64 {
        self.price.time_ns(wanted.share(self.price.rows, self.price.runs))
    }
}

/// Drops each path that another one matches in order, in total time and, where that counts, in the time for the first row. The
/// cheapest comes first. Of equally cheap ones that is one with least order, since keeping an order has a cost that no price shows.
pub(super) fn useful<T>(mut paths: Vec<Path<T>>, goal: &Goal) -> Vec<Path<T>> {
    paths.sort_by(|a, b| {
        a.price.total_ns.total_cmp(&b.price.total_ns).then(a.price.ordered.cmp(&b.price.ordered))
    });

    let mut kept: Vec<Path<T>> = Vec::with_capacity(paths.len());
    for path in paths {
        let Price { ordered, startup_ns, .. } = path.price;
        let is_awaited = goal.may_stop() && (ordered > 0 || goal.order.is_empty());
        let matches = |other: &Path<T>| {
            other.price.ordered >= ordered && (!is_awaited || other.price.startup_ns <= startup_ns)
        };
        if !kept.iter().any(matches) {
            kept.push(path);
        }
    }
    kept
}

/// The path that brings the wanted rows soonest.
///
/// # Panics
/// There is no path.
pub(super) fn quickest<T>(paths: impl IntoIterator<Item = Path<T>>, wanted: Wanted) -> Path<T> {
    let best = paths.into_iter().min_by(|a, b| a.time_ns(wanted).total_cmp(&b.time_ns(wanted)));
    best.expect("every operator has a path")
}
