//! From what a restore has recorded to what `transplant` needs. The worker and each site go through here, and so agree.

use crate::transplant::{self, Selection, Target, Transplant};
use catalog::Descriptor;
use catalog::backup::{Destination, RestoreOptions};
use std::collections::BTreeMap;
use tables::error::SqlResult;

pub fn transplant(
    all: &[Descriptor],
    destination: &Destination,
    options: &RestoreOptions,
    roles: &BTreeMap<u32, u32>,
) -> SqlResult<(Selection, Transplant)> {
    let selection = transplant::select(all, destination, options)?;
    let target = Target {
        name: destination.name.clone(),
        first_id: destination.first_id,
        roles: roles.clone(),
        domiciles: destination.domiciles.clone(),
        regions: options.regions.clone(),
    };
    let transplant = transplant::transplant(&selection, &target)?;
    Ok((selection, transplant))
}

/// The name here of a region of the backup.
pub fn region_here<'a>(options: &'a RestoreOptions, region: &'a str) -> &'a str {
    options.regions.get(region).map_or(region, String::as_str)
}

/// The names here of the regions in `without_regions`.
pub fn omitted_regions(options: &RestoreOptions) -> Vec<String> {
    options.without_regions.iter().map(|region| region_here(options, region).to_owned()).collect()
}
