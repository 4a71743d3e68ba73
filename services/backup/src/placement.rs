//! Which site takes the rows of a domicile. Pure: no other code decides where a row is backed up.

use crate::failure::not_now;
use catalog::backup::{SUPER_REGION_SITE_PREFIX, Site};
use catalog::super_region::quoted_list;
use kv::DomicileDescriptor;
use std::cmp::Reverse;
use tables::error::{SqlError, SqlResult};

pub fn site_of<'a>(sites: &'a [Site], id: &str) -> Option<&'a Site> {
    sites.iter().find(|site| site.id() == id)
}

/// The site with this id. A region without its own site has the site of its super region.
pub fn site_serving<'a>(sites: &'a [Site], id: &str) -> Option<&'a Site> {
    site_of(sites, id).or_else(|| sites.iter().find(|site| site.has_region(id)))
}

/// The site that a router of this region may touch itself.
pub fn site_near<'a>(sites: &'a [Site], region: &str) -> Option<&'a Site> {
    site_serving(sites, region).or_else(|| site_of(sites, ""))
}

/// Names the region or super region of the site with this id, for messages.
pub fn area_name(id: &str) -> String {
    match id.strip_prefix(SUPER_REGION_SITE_PREFIX) {
        Some(name) => format!("super region \"{name}\""),
        None => format!("region \"{id}\""),
    }
}

/// As messages call it.
pub fn site_name(site: &Site) -> String {
    match site.id().as_str() {
        "" => format!("backup location \"{}\"", site.location),
        id => format!("backup location \"{}\" for {}", site.location, area_name(id)),
    }
}

/// Chooses the site of a domicile.
///
/// Confined rows go to a site within their reach: the one with the most regions, which best survives the loss of one.
/// Other rows go to the site of their home region, the default site, or a site within the regions of their database.
///
/// # Errors
/// 55000: there is no such site.
pub fn site_for<'a>(sites: &'a [Site], domicile: &DomicileDescriptor) -> SqlResult<&'a Site> {
    let home = domicile.home_region.as_str();
    let chosen = if domicile.hides_keys {
        let inside = sites.iter().filter(|site| site.is_within(&domicile.regions));
        inside.min_by_key(|site| (Reverse(site.regions().len()), site.region != home))
    } else {
        let inside =
            sites.iter().filter(|site| domicile.regions.is_empty() || site.is_within(&domicile.regions));
        let own = site_of(sites, home).or_else(|| site_of(sites, ""));
        own.or_else(|| inside.min_by_key(|site| !site.has_region(home)))
    };
    chosen.ok_or_else(|| no_site(sites, domicile))
}

fn no_site(sites: &[Site], domicile: &DomicileDescriptor) -> SqlError {
    let location = sites.first().map_or("", |site| site.location.as_str());
    if domicile.spans_super_region() {
        return not_now(format!(
            "backup location \"{location}\" has no site within the regions {}, and the rows of {} may not leave them; \
             CREATE OR REPLACE BACKUP LOCATION ... FOR SUPER REGION adds one",
            quoted_list(&domicile.regions),
            domicile.name
        ));
    }

    let home = &domicile.home_region;
    let why = if domicile.hides_keys { "may not leave it" } else { "have no other" };
    not_now(format!(
        "backup location \"{location}\" has no site for region \"{home}\", and the rows of {} {why}; \
         CREATE BACKUP LOCATION ... FOR REGION \"{home}\" adds one",
        domicile.name
    ))
}

/// Chooses the site for the versions of an earlier time, at which the domicile was described by `then`.
///
/// They go to the site of that time, where a restore looks for them. If a border has been drawn between the rows and that
/// site since, or if the site is gone, they go to the present one.
///
/// # Errors
/// As `site_for`.
pub fn site_for_past<'a>(
    sites: &'a [Site],
    then: &DomicileDescriptor,
    now: &DomicileDescriptor,
) -> SqlResult<&'a Site> {
    // A new primary region beyond the border moves the rows, and changes no border.
    let has_moved = !then.regions.contains(&now.home_region);
    match site_for(sites, then) {
        Ok(site) if !now.hides_keys => Ok(site),
        Ok(site) if then.hides_keys && (has_moved || site.is_within(&now.regions)) => Ok(site),
        _ => site_for(sites, now),
    }
}

/// Whether a site that was chosen earlier is outside the present border of a domicile.
pub fn is_displaced(site: &Site, then: &DomicileDescriptor, now: &DomicileDescriptor) -> bool {
    now.hides_keys && site_for_past(std::slice::from_ref(site), then, now).is_err()
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub fn names(list: &str) -> Vec<String> {
        list.split_whitespace().map(str::to_owned).collect()
    }

    /// `eu: a b` is the site of a super region, and any other text is a region.
    pub fn sites(texts: &[&str]) -> Vec<Site> {
        let site = |text: &&str| match text.split_once(':') {
            Some((name, members)) => {
                Site { super_region: Some(name.to_owned()), members: names(members), ..Default::default() }
            }
            None => Site { region: text.to_string(), ..Default::default() },
        };
        texts.iter().map(site).collect()
    }

    fn chosen(all: &[&str], home: &str, regions: &[&str], hides_keys: bool) -> Option<String> {
        let regions = regions.iter().map(|region| region.to_string()).collect();
        let domicile =
            DomicileDescriptor { home_region: home.into(), regions, hides_keys, ..Default::default() };
        site_for(&sites(all), &domicile).ok().map(Site::id)
    }

    #[test]
    fn the_rows_of_a_member_go_to_the_widest_site_within_the_border() {
        let among = |all: &[&str]| chosen(all, "b", &["a", "b", "c"], true);
        assert_eq!(among(&["", "b", "de: a b", "eu: a b c"]).as_deref(), Some("super region eu"));
        assert_eq!(among(&["", "a", "b"]).as_deref(), Some("b"));
        assert_eq!(among(&["", "a", "us"]).as_deref(), Some("a"));
        assert_eq!(among(&["", "us", "eu: a b c us"]), None);
        assert_eq!(chosen(&["eu: a b"], "a", &["a"], true), None);
    }

    #[test]
    fn a_new_super_region_displaces_the_sites_outside() {
        let then =
            DomicileDescriptor { home_region: "a".into(), regions: names("a b us"), ..Default::default() };
        let now = DomicileDescriptor { regions: names("a b"), hides_keys: true, ..then.clone() };
        let displaced = ["", "us", "b", "eu: a b"].map(|site| is_displaced(&sites(&[site])[0], &then, &now));
        assert_eq!(displaced, [true, true, false, false]);
    }

    #[test]
    fn past_versions_do_not_cross_a_new_border() {
        let chosen = |all: &[&str], home: &str, then: &str, now: &str| {
            let [then, now] = [then, now].map(|reach| DomicileDescriptor {
                home_region: home.into(),
                regions: names(reach),
                hides_keys: true,
                ..Default::default()
            });
            site_for_past(&sites(all), &then, &now).ok().map(Site::id)
        };
        assert_eq!(chosen(&["c", "eu: a b"], "c", "a b c", "c").as_deref(), Some("c"));
        assert_eq!(chosen(&["c", "eu: a b"], "c", "c", "a b c").as_deref(), Some("c"));
        assert_eq!(chosen(&["c", "eu: a b c"], "a", "a b c", "a b"), None);
    }

    #[test]
    fn restricted_rows_go_to_their_own_site_or_nowhere() {
        assert_eq!(chosen(&["", "eu", "us"], "eu", &["eu"], true).as_deref(), Some("eu"));
        assert_eq!(chosen(&["", "us"], "eu", &["eu"], true), None);
    }

    #[test]
    fn past_versions_go_to_the_site_of_their_time_unless_they_have_become_restricted() {
        let sites = ["eu", "us"].map(|region| Site { region: region.to_owned(), ..Default::default() });
        let domicile = |(home, hides_keys): (&str, bool)| DomicileDescriptor {
            home_region: home.into(),
            regions: if hides_keys { names(home) } else { Vec::new() },
            hides_keys,
            ..Default::default()
        };
        for (then, now, wanted) in [
            (("eu", true), ("us", true), Some("eu")),
            (("eu", false), ("us", false), Some("eu")),
            (("eu", false), ("us", true), Some("us")),
            (("ap", true), ("us", true), Some("us")),
            (("ap", false), ("ap", true), None),
        ] {
            let site = site_for_past(&sites, &domicile(then), &domicile(now)).ok();
            assert_eq!(site.map(|site| site.region.as_str()), wanted, "{then:?} {now:?}");
        }
    }

    #[test]
    fn other_rows_stay_among_the_regions_of_their_database() {
        assert_eq!(chosen(&["", "us"], "eu", &["eu", "us"], false).as_deref(), Some(""));
        assert_eq!(chosen(&["ap", "us"], "eu", &["eu", "us"], false).as_deref(), Some("us"));
        assert_eq!(chosen(&["ap"], "eu", &["eu", "us"], false), None);
        assert_eq!(chosen(&["ap", "us"], "", &[], false).as_deref(), Some("ap"));
    }
}
