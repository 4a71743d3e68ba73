//! The choices that make up a plan, by which plans of one statement for different values are compared.

use super::walk;
use crate::plan::{Plan, RelKind, Road, Scan};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::mem::discriminant;

/// Planning takes a hundredth of this, and the executor's own choices gain from constants too.
const COSTLY_NS: f64 = 1e7;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Form {
    /// A hash of the operators, indexes and methods. Plans with the same form do the same work for the same values.
    choices: u64,
    /// No plan for other values should stand in for it.
    pub is_worth_planning: bool,
}

impl Form {
    pub fn of(plan: &Plan) -> Form {
        let mut hasher = DefaultHasher::new();
        discriminant(&plan.road).hash(&mut hasher);
        for rel in walk::operators(plan) {
            match &rel.kind {
                // Folding alone makes these come and go.
                RelKind::Project { .. } | RelKind::Filter { .. } => continue,
                RelKind::Scan(scan) => add_scan(scan, &mut hasher),
                RelKind::Join(join) => format!("{:?}{:?}", join.kind, join.strategy).hash(&mut hasher),
                RelKind::Sort { keys, fetch, .. } => (keys.len(), fetch.is_some()).hash(&mut hasher),
                RelKind::Append(append) => discriminant(&append.order).hash(&mut hasher),
                _ => {}
            }
            (discriminant(&rel.kind), rel.inputs().len(), rel.works_on_sorted_input()).hash(&mut hasher);
        }

        let cost_ns: f64 = walk::trees(plan).map(|rel| rel.cost.total_ns).sum();
        Form { choices: hasher.finish(), is_worth_planning: cost_ns > COSTLY_NS || names_regions(plan) }
    }

    /// Whether a plan of this form may run in the place of one that was made for the values at hand.
    pub fn stands_in_for(self, tailored: Form) -> bool {
        self.choices == tailored.choices && !tailored.is_worth_planning
    }
}

fn add_scan(scan: &Scan, hasher: &mut DefaultHasher) {
    (scan.table.id, &scan.alias, scan.index_join).hash(hasher);
    (scan.ordered, scan.reverse, scan.limit.is_some()).hash(hasher);
    for (index_id, spans) in scan.reads() {
        let widest = spans.iter().map(|span| (span.columns.len(), span.region.is_some())).min();
        (index_id, widest).hash(hasher);
    }
}

/// Whether constants may decide in which region a part of the plan runs.
pub fn names_regions(plan: &Plan) -> bool {
    let names_region = |scan: &Scan| scan.all_spans().any(|span| span.region.is_some());
    plan.road == Road::DataFusion
        && walk::operators(plan).any(|rel| matches!(&rel.kind, RelKind::Scan(scan) if names_region(scan)))
}
