//! What LOCK TABLE of a view locks besides the view.

use super::role_of;
use crate::view::{CatalogView, TableRef};
use std::collections::BTreeSet;

/// The tables and plain views below a view, each with the role that needs the right to lock it; `None`: the current one.
/// A table has none.
pub fn locked_below(named: &TableRef, catalog: &dyn CatalogView) -> Vec<(Option<u32>, TableRef)> {
    let (mut found, mut seen, mut pending) = (Vec::new(), BTreeSet::new(), vec![named.clone()]);
    while let Some(view) = pending.pop() {
        let role = role_of(&view);
        let sources = view.descriptor.view.iter().flat_map(|definition| &definition.sources);
        for source in sources.filter(|source| !source.is_system && !source.name.is_empty()) {
            let Some(below) = catalog.table_by_id(source.id) else { continue };
            let is_materialized = below.descriptor.view.is_some() && !below.descriptor.is_plain_view();
            if !is_materialized && seen.insert((role, below.id)) {
                pending.push(below.clone());
                found.push((role, below));
            }
        }
    }
    found
}
