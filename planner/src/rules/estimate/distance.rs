//! Whether a statement's joins are planned for the router's region or for that of their rows.
//!
//! A table that names the primary region and one that names no region count as lying apart, although they lie together.

use crate::plan::{PlanKind, Rel, RelKind};
use crate::rules::for_each_rel_mut;
use crate::view::CatalogView;
use catalog::LocalityKind;

/// Whether all that a statement joins lies in one other region. A fragment then runs the joins there, so no look-up crosses a border.
///
/// If an expression keeps a join in the router after all, its look-ups still travel in batches.
pub fn joins_run_near_rows<'r>(
    kind: &'r mut PlanKind,
    ctes: impl Iterator<Item = &'r mut Rel>,
    view: &dyn CatalogView,
) -> bool {
    if !matches!(kind, PlanKind::Query(_) | PlanKind::CopyTo(_) | PlanKind::Insert(_)) {
        return false;
    }

    let (mut home, mut scans, mut can_travel) = (None, 0, true);
    for tree in ctes.chain(kind.source_mut()) {
        for_each_rel_mut(tree, &mut |rel| match &rel.kind {
            RelKind::Scan(scan) => {
                let locality = &scan.table.descriptor.locality;
                scans += 1;
                can_travel = can_travel
                    && scan.lock.is_none()
                    && match locality.kind() {
                        LocalityKind::Global => true,
                        LocalityKind::ByRow => false,
                        LocalityKind::ByTable => {
                            view.is_remote(&scan.table)
                                && *home.get_or_insert_with(|| locality.region.clone()) == locality.region
                        }
                    };
            }
            RelKind::VirtualScan(_)
            | RelKind::Append(_)
            | RelKind::TableFunction { .. }
            | RelKind::ProjectSet { .. }
            | RelKind::Recursive { .. } => {
                can_travel = false;
            }
            _ => {}
        });
    }
    can_travel && scans > 1
}
