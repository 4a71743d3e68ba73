//! Residency policies and super regions: the border at which a policy is asked, and the replicas that it cannot prevent.
//!
//! A module knows only regions. With RESIDENCY ... WITHIN SUPER REGION the host does not ask it about reads between members, so
//! the other members can read a `stay` column while its home region is down.

use catalog::{DatabaseDescriptor, PolicyModuleDescriptor, TableDescriptor};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// The border at which a table's policy is asked whether values may leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Border {
    Region,
    SuperRegion,
}

impl Border {
    pub fn of(table: &TableDescriptor) -> Border {
        if table.is_residency_within_super_region { Border::SuperRegion } else { Border::Region }
    }

    /// Whether it runs between two regions. Without a database it runs between all.
    pub fn separates(self, database: Option<&DatabaseDescriptor>, source: &str, destination: &str) -> bool {
        let around =
            database.filter(|_| self == Border::SuperRegion).and_then(|own| own.super_region_of(source));
        source != destination && around.is_none_or(|members| !members.contains(destination))
    }
}

/// Warnings for the built-in `deny-list`: one for each region that gets replicas of denied rows from another member.
pub fn denied_replicas(database: &DatabaseDescriptor, module: &PolicyModuleDescriptor) -> Vec<String> {
    let is_its_code = |code: &[u8]| Sha256::digest(code)[..] == module.sha256[..];
    if database.super_regions.is_empty() || !policies::builtin("deny-list").is_some_and(is_its_code) {
        return Vec::new();
    }

    let mut warnings = Vec::new();
    for super_region in &database.super_regions {
        for region in &super_region.regions {
            let denied = denied_in(module, region);
            if super_region.regions.iter().any(|other| !denied.is_subset(&denied_in(module, other))) {
                warnings.push(format!(
                    "region \"{region}\" stores replicas of rows that it is denied, because another member of super region \"{}\" may be their home",
                    super_region.name
                ));
            }
        }
    }
    warnings
}

fn denied_in<'m>(module: &'m PolicyModuleDescriptor, region: &str) -> BTreeSet<&'m str> {
    let lists =
        module.settings.iter().filter(|setting| setting.name == region || setting.name == "everywhere");
    lists.flat_map(|list| list.value.split([',', ' '])).filter(|value| !value.is_empty()).collect()
}
