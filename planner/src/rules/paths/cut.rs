//! Picks the path below a limit, and tells its scans and sorts how many rows can count.

use crate::partitions::AppendOrder;
use crate::plan::*;
use crate::rules::estimate::Price;
use crate::rules::goal::Goal;
use crate::rules::path::{Path, quickest};
use crate::scalar::Scalar;

/// The path for a reader that takes no more than the goal says, with the price of that part.
pub(super) fn first_rows(paths: Vec<Path>, goal: &Goal) -> Path {
    let mut path = quickest(paths, goal.wanted);
    if let Some(count) = &goal.cut {
        cut(&mut path.plan, count);
    }

    let rows = path.price.rows * goal.wanted.share(path.price.rows, path.price.runs);
    let cost =
        Cost { startup_ns: path.price.startup_ns, total_ns: path.time_ns(goal.wanted), width_bytes: 0.0 };
    Path { plan: path.plan, price: Price::new(rows, cost) }
}

fn cut(rel: &mut Rel, count: &Scalar) {
    match &mut rel.kind {
        RelKind::Scan(scan) => scan.limit = Some(count.clone()),
        RelKind::Sort { fetch, .. } => *fetch = Some(count.clone()),
        // It counts the rows of its first input.
        RelKind::Append(append) if matches!(append.order, AppendOrder::Fallback(_)) => {}
        RelKind::Project { .. }
        | RelKind::Limit { limit: None, offset: None, .. }
        | RelKind::Append(_)
        | RelKind::SetOp { op: SetOpKind::Union, all: true, .. } => {
            rel.inputs_mut().into_iter().for_each(|input| cut(input, count));
        }
        _ => {}
    }
}
