//! Whether sending a subtree is better than pulling its rows through programs, by the planner's estimates.

use super::survey::{domicile_of, repeats_second_input};
use crate::plan::{Plan, Rel, RelKind};
use crate::program::Chain;
use catalog::DatabaseDescriptor;

/// Bytes that the fragments of one subtree send unasked, all together. The rest of their results is fetched in pages.
pub const RESULT_BYTES_MAX: usize = 16 << 20;
/// How many times the bytes of its inputs a fragment may be expected to yield. It also saves round trips.
pub(super) const GROWTH_MAX: f64 = 2.0;

pub(super) fn is_worth_sending(plan: &Plan, rel: &Rel, database: &DatabaseDescriptor) -> bool {
    let result_bytes = bytes(rel);
    exceeds_programs(plan, rel)
        && result_bytes <= RESULT_BYTES_MAX as f64
        && result_bytes <= GROWTH_MAX * pulled_bytes(plan, rel, database)
}

/// Whether it does more than to compute, order and cut off what programs yield.
pub(super) fn exceeds_programs(plan: &Plan, rel: &Rel) -> bool {
    match &rel.kind {
        _ if Chain::ending_in(rel).is_some() => false,
        RelKind::Scan(scan) => scan.index_join,
        RelKind::CteScan { cte, .. } => exceeds_programs(plan, &plan.ctes[*cte].rel),
        RelKind::Project { input, .. } | RelKind::Sort { input, .. } | RelKind::Limit { input, .. } => {
            exceeds_programs(plan, input)
        }
        _ => true,
    }
}

/// What crosses the border if the gateway runs the subtree.
pub(super) fn pulled_bytes(plan: &Plan, rel: &Rel, database: &DatabaseDescriptor) -> f64 {
    let scan = match &rel.kind {
        RelKind::Scan(scan) => Some(&**scan),
        RelKind::CteScan { cte, .. } => return pulled_bytes(plan, &plan.ctes[*cte].rel, database),
        _ => Chain::ending_in(rel).map(|chain| chain.scan),
    };
    if let Some(scan) = scan {
        let is_global = domicile_of(scan).is_some_and(|domicile| domicile.0 == database.global_domicile_id);
        return if is_global { 0.0 } else { bytes(rel) };
    }

    let pulled = |input: &Rel| pulled_bytes(plan, input, database);
    match rel.inputs()[..] {
        [first, second] if repeats_second_input(rel) => pulled(first) + first.rows.max(1.0) * pulled(second),
        ref inputs => inputs.iter().map(|input| pulled(input)).sum(),
    }
}

/// A row takes a byte for itself and one for each value at least.
pub(super) fn bytes(rel: &Rel) -> f64 {
    rel.rows.max(1.0) * (1.0 + rel.cost.width_bytes.max(rel.columns.len() as f64))
}
