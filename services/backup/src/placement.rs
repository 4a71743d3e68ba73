//! Which site takes the rows of a domicile. Pure: no other code decides where a row is backed up.

use crate::failure::not_now;
use catalog::backup::Site;
use kv::DomicileDescriptor;
use tables::error::SqlResult;

pub fn site_of<'a>(sites: &'a [Site], region: &str) -> Option<&'a Site> {
    sites.iter().find(|site| site.region == region)
}

/// The site that a router of this region may touch itself.
pub fn site_near<'a>(sites: &'a [Site], region: &str) -> Option<&'a Site> {
    site_of(sites, region).or_else(|| site_of(sites, ""))
}

/// As messages call it.
pub fn site_name(site: &Site) -> String {
    match site.region.as_str() {
        "" => format!("backup location \"{}\"", site.location),
        region => format!("backup location \"{}\" for region \"{region}\"", site.location),
    }
}

/// That of its home region. Rows that may leave it go else to the default site, or to another region in which they may lie.
///
/// # Errors
/// 55000: there is no such site.
pub fn site_for<'a>(sites: &'a [Site], domicile: &DomicileDescriptor) -> SqlResult<&'a Site> {
    let home = domicile.home_region.as_str();
    let own = site_of(sites, home).filter(|_| !home.is_empty());
    let may_hold = |site: &&Site| domicile.regions.is_empty() || domicile.regions.contains(&site.region);
    let other = site_of(sites, "").or_else(|| sites.iter().find(may_hold)).filter(|_| !domicile.hides_keys);

    own.or(other).ok_or_else(|| {
        let location = sites.first().map_or("", |site| site.location.as_str());
        let why = if domicile.hides_keys { "may not leave it" } else { "have no other" };
        not_now(format!(
            "backup location \"{location}\" has no site for region \"{home}\", and the rows of {} {why}; \
             CREATE BACKUP LOCATION ... FOR REGION \"{home}\" adds one",
            domicile.name
        ))
    })
}

/// Chooses the site for the versions of an earlier time, at which the domicile was described by `then`.
///
/// They go to the site of that time, where a restore looks for them. If the rows have become restricted since, or if that site is
/// gone, they go to the present one.
///
/// # Errors
/// As `site_for`.
pub fn site_for_past<'a>(
    sites: &'a [Site],
    then: &DomicileDescriptor,
    now: &DomicileDescriptor,
) -> SqlResult<&'a Site> {
    match site_for(sites, then) {
        Ok(site) if then.hides_keys || !now.hides_keys => Ok(site),
        _ => site_for(sites, now),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(sites: &[&str], home: &str, regions: &[&str], hides_keys: bool) -> Option<String> {
        let sites: Vec<Site> =
            sites.iter().map(|region| Site { region: region.to_string(), ..Default::default() }).collect();
        let regions = regions.iter().map(|region| region.to_string()).collect();
        let domicile =
            DomicileDescriptor { home_region: home.into(), regions, hides_keys, ..Default::default() };
        site_for(&sites, &domicile).ok().map(|site| site.region.clone())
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
