//! Whether a tree may be read again, or only in part, without anybody noticing.

use crate::plan::*;
use crate::rules::{for_each_rel_mut, is_volatile, node_scalars_mut};

pub fn reads_table(rel: &Rel) -> bool {
    matches!(rel.kind, RelKind::Scan(_) | RelKind::CteScan { .. })
        || rel.inputs().into_iter().any(reads_table)
}

/// Whether a tree locks nothing and calls nothing volatile.
pub fn is_plain_reading(rel: &Rel) -> bool {
    all_operators(rel, |_| true)
}

/// Whether reading a tree twice gives the same rows and has no effect.
pub fn is_repeatable(rel: &Rel) -> bool {
    all_operators(rel, repeats)
}

/// The same, where the tree may also list values.
pub fn may_ask(rel: &Rel) -> bool {
    all_operators(rel, |kind| {
        match kind {
        RelKind::TableFunction { calls, .. } => calls.iter().all(|call| {
            matches!(call.function, SetFunction::Table(own) if matches!(own.name, "unnest" | "generate_series"))
        }),
        other => repeats(other),
    }
    })
}

fn repeats(kind: &RelKind) -> bool {
    match kind {
        RelKind::Scan(_) | RelKind::Values(_) | RelKind::CteScan { .. } => true,
        RelKind::Filter { .. } | RelKind::Project { .. } | RelKind::Join(_) | RelKind::Sort { .. } => true,
        RelKind::Aggregate(aggregate) => aggregate.calls.is_empty(),
        _ => false,
    }
}

/// Whether all operators pass a test, lock nothing and call nothing volatile.
fn all_operators(rel: &Rel, test: fn(&RelKind) -> bool) -> bool {
    let mut all = true;
    for_each_rel_mut(&mut rel.clone(), &mut |rel| {
        all &= test(&rel.kind) && !matches!(&rel.kind, RelKind::Scan(scan) if scan.lock.is_some());
        all &= !node_scalars_mut(rel).into_iter().any(|scalar| is_volatile(scalar));
    });
    all
}
