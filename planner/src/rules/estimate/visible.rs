//! The statistics that may shape a statement's plan. Estimates would tell of the values in rows that are hidden from its role.

use crate::statistics::TableStatistics;
use crate::view::{CatalogView, RowRights, TableRef};
use std::collections::BTreeSet;
use std::sync::Arc;

/// `used`: ids and versions of all descriptors that the statement names, also through views.
pub(super) fn visible_statistics(
    view: &dyn CatalogView,
    table: &TableRef,
    used: &[(u32, u64)],
) -> Option<Arc<TableStatistics>> {
    let mut known = view.statistics(table.id)?;
    if hides_rows(view, table, used) {
        for column in Arc::make_mut(&mut known).columns.values_mut() {
            column.common.clear();
            column.histogram.clear();
        }
    }
    Some(known)
}

/// Whether a policy or a barrier lies between the statement and the table: on the table, its parents, or the views above them.
fn hides_rows(view: &dyn CatalogView, table: &TableRef, used: &[(u32, u64)]) -> bool {
    let is_used = |id: &u32| used.iter().any(|(used, _)| used == id);
    let (mut pending, mut seen) = (vec![table.clone()], BTreeSet::new());
    let (mut secured, mut roles) = (Vec::new(), vec![None]);
    while let Some(relation) = pending.pop() {
        let descriptor = &relation.descriptor;
        if let Some(definition) = descriptor.view.as_ref().filter(|_| descriptor.is_plain_view()) {
            if definition.options.security_barrier() {
                return true;
            }
            roles.extend((!definition.options.security_invoker()).then_some(Some(descriptor.owner)));
        }

        let above = descriptor.used_by_views.iter().copied().chain(descriptor.all_parent_ids());
        pending
            .extend(above.filter(|id| is_used(id) && seen.insert(*id)).filter_map(|id| view.table_by_id(id)));
        if descriptor.secures_rows() {
            secured.push(relation);
        }
    }

    secured.iter().any(|table| roles.iter().any(|role| view.row_rights(table, *role) != RowRights::All))
}
