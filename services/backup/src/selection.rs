//! From what a restore has recorded to what `transplant` needs. The worker and each site go through here, and so agree.

use crate::transplant::{self, Selection, Target};
use catalog::Descriptor;
use catalog::backup::{Destination, RestoreOptions};
use std::collections::BTreeMap;
use tables::error::SqlResult;

pub fn select(all: &[Descriptor], database_id: u32, options: &RestoreOptions) -> SqlResult<Selection> {
    let tables: Vec<_> =
        options.tables.iter().map(|table| (table.schema.clone(), table.name.clone())).collect();
    transplant::select(all, database_id, &tables)
}

pub fn target(destination: &Destination, options: &RestoreOptions, roles: &BTreeMap<u32, u32>) -> Target {
    Target {
        name: destination.name.clone(),
        first_id: destination.first_id,
        roles: roles.clone(),
        domiciles: destination.domiciles.clone(),
        regions: options.regions.clone(),
    }
}

/// The name here of a region of the backup.
pub fn region_here<'a>(options: &'a RestoreOptions, region: &'a str) -> &'a str {
    options.regions.get(region).map_or(region, String::as_str)
}
