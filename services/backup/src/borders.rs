//! Compares the sites of one backup location with a change of a database's regions or borders. Pure.

use crate::failure::not_now;
use crate::placement::{site_for, site_name};
use crate::remarks::listing;
use catalog::DatabaseDescriptor;
use catalog::backup::Site;
use catalog::super_region::quoted_list;
use kv::DomicileDescriptor;
use std::collections::BTreeMap;
use tables::error::SqlResult;

pub struct BorderChange<'a> {
    pub sites: &'a [Site],
    pub before: &'a DatabaseDescriptor,
    pub after: &'a DatabaseDescriptor,
}

impl BorderChange<'_> {
    /// The domiciles whose present site will be outside their border, each as it will be and with that site.
    fn displaced(&self) -> Vec<(DomicileDescriptor, &Site)> {
        let mut displaced = Vec::new();
        for home in self.before.homes() {
            let domicile = self.after.domicile(home, 0);
            if let Ok(site) = site_for(self.sites, &self.before.domicile(home, 0))
                && domicile.hides_keys
                && !site.is_within(&domicile.regions)
            {
                displaced.push((domicile, site));
            }
        }
        displaced
    }

    /// # Errors
    /// 55000: routers on both sides of the new border would have access to the backups in one site.
    pub fn require_undivided_sites(&self) -> SqlResult<()> {
        for (domicile, site) in self.displaced() {
            if domicile.regions.iter().any(|region| site.has_region(region)) {
                let text = format!(
                    "the new border would divide {}, which is served by {}",
                    site_name(site),
                    quoted_list(site.regions())
                );
                return Err(not_now(text).with_hint(
                    "First run CREATE OR REPLACE BACKUP LOCATION ... FOR SUPER REGION ... VALUES with the members that \
                     stay, and with a bucket in one of them.",
                ));
            }
        }
        Ok(())
    }

    /// Refuses a change that would stop a schedule. Rows that lack a site already do not count, so their repair is never refused.
    ///
    /// # Errors
    /// 55000: some rows would have no site.
    pub fn require_sites(&self, schedule: &str) -> SqlResult<()> {
        let old_homes = self.before.homes();
        for home in self.after.homes() {
            if old_homes.contains(&home) && site_for(self.sites, &self.before.domicile(home, 0)).is_err() {
                continue;
            }
            site_for(self.sites, &self.after.domicile(home, 0)).map_err(|error| {
                not_now(format!("backup schedule \"{schedule}\" would stop: {}", error.0.message))
            })?;
        }
        Ok(())
    }

    /// Returns a sentence for each site whose existing backups will be on the wrong side of a border.
    pub fn backups_outside(&self) -> Vec<String> {
        let mut by_site = BTreeMap::<String, Vec<String>>::new();
        for (domicile, site) in self.displaced() {
            by_site.entry(site_name(site)).or_default().push(domicile.name);
        }

        let sentence = |(site, domiciles): (String, Vec<String>)| {
            listing(
                &format!("{site} keeps earlier backups outside the new border until they are deleted"),
                domiciles,
            )
        };
        by_site.into_iter().filter_map(sentence).collect()
    }

    /// Returns a sentence if the rows of a super region will go to a site that only some of its members serve.
    pub fn partial_site(&self, name: &str) -> Option<String> {
        let members = &self.after.super_region(name)?.regions;
        let domicile = self.after.domicile(catalog::region::Home::Region(members.first()?), 0);
        let site =
            site_for(self.sites, &domicile).ok().filter(|site| site.regions().len() < members.len())?;
        Some(format!(
            "{} depends on {}; CREATE OR REPLACE BACKUP LOCATION ... FOR SUPER REGION \"{name}\" lets every member take backups",
            site_name(site),
            quoted_list(site.regions())
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::tests::database;
    use crate::placement::tests::{names, sites};
    use catalog::SuperRegion;

    fn without_c() -> DatabaseDescriptor {
        let mut database = database();
        database.super_regions[0].regions = names("a b");
        database
            .super_regions
            .insert(0, SuperRegion { name: "c".into(), regions: names("c"), ..Default::default() });
        database
    }

    #[test]
    fn a_member_leaves_only_when_both_sides_have_their_own_sites() {
        let (before, after) = (&database(), &without_c());
        let accepted = |all: &[&str]| {
            let change = BorderChange { sites: &sites(all), before, after };
            (change.require_undivided_sites().is_ok(), change.require_sites("nightly").is_ok())
        };
        assert_eq!(accepted(&["", "a", "c", "eu: a b c"]), (false, true));
        assert_eq!(accepted(&["", "eu: a b"]), (true, false));
        assert_eq!(accepted(&["", "c", "eu: a b"]), (true, true));
    }

    #[test]
    fn only_leaving_puts_backups_on_the_wrong_side() {
        let (all, wide, narrow) = (sites(&["", "c", "eu: a b"]), database(), without_c());
        let leaving = BorderChange { sites: &all, before: &wide, after: &narrow };
        let listed = leaving.backups_outside().join("\n");
        assert!(listed.contains("super region \"eu\"") && listed.ends_with(": \"shop/c\""), "{listed}");
        assert_eq!(leaving.partial_site("eu"), None);

        let joining = BorderChange { sites: &all, before: &narrow, after: &wide };
        assert!(joining.backups_outside().is_empty() && joining.partial_site("eu").is_some());
    }
}
