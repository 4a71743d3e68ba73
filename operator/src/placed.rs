//! Whether rows that are written now lie only where the manifest allows. Scripts wait for that, and so does the first `Ready`.
//!
//! The catalog shows a border as soon as the statement commits, while copies are still leaving, and the statement that waits for
//! them may be cut off. So this looks at the copies themselves. It changes nothing.

use crate::layout::{self, Layout, Regions, listed};
use crate::places;
use crate::residency;
use crate::sql::{SCRIPTS_DONE, Text, explain};
use crds::{DatabaseSpec, LogicalDatabase, Placement};
use std::collections::{BTreeMap, BTreeSet};
use tokio_postgres::{Client, Error};

/// The databases whose scripts must wait, with the reasons. `was_ready`: the Database has been ready before.
///
/// # Errors
/// It is not known which scripts have run.
pub async fn scripts_held(
    admin: &Client,
    spec: &DatabaseSpec,
    texts: &[Text],
    was_ready: bool,
) -> Result<BTreeMap<String, String>, Error> {
    let due = with_scripts_due(admin, texts).await?;
    let mut held = BTreeMap::new();
    for database in spec.databases.iter().filter(|database| due.contains(&database.name)) {
        let why =
            why_unplaced(admin, database, was_ready).await.unwrap_or_else(|error| Some(explain(&error)));
        held.extend(why.map(|why| (database.name.clone(), why)));
    }
    Ok(held)
}

/// Why the Database is not ready for the first time yet.
///
/// # Errors
/// As of the queries.
pub async fn first_ready_held(
    admin: &Client,
    spec: &DatabaseSpec,
    texts: &[Text],
) -> Result<Option<String>, Error> {
    let due = with_scripts_due(admin, texts).await?;
    for database in &spec.databases {
        // In this order: a policy is in the catalog before its job has ended.
        let why = match residency::why_unset(admin, database, due.contains(&database.name)).await? {
            None => why_unplaced(admin, database, false).await?,
            unset => unset,
        };
        if let Some(why) = why {
            return Ok(Some(format!("database {} waits for its placement: {why}", database.name)));
        }
    }
    Ok(None)
}

async fn with_scripts_due(admin: &Client, texts: &[Text]) -> Result<BTreeSet<String>, Error> {
    if texts.is_empty() {
        return Ok(BTreeSet::new());
    }
    let done = admin.query(SCRIPTS_DONE, &[]).await?;
    Ok(texts.iter().filter(|text| !text.has_run(&done)).map(|text| text.database.clone()).collect())
}

async fn why_unplaced(
    admin: &Client,
    database: &LogicalDatabase,
    was_ready: bool,
) -> Result<Option<String>, Error> {
    if residency::is_moving(admin, database).await? {
        return Ok(Some("rows are moving to where a residency policy says: see SHOW JOBS".to_owned()));
    }
    if !places::confines(database) {
        return Ok(None);
    }
    let layout = layout::read(admin, &database.name).await?;
    if let Some(why) = why_unconfined(database, &layout) {
        return Ok(Some(why));
    }

    let sql = "select domicile, replica_regions from meridian_catalog.ranges";
    let ranges: Vec<Range> =
        admin.query(sql, &[]).await?.iter().map(|row| (row.get(0), row.get(1))).collect();
    Ok(why_not_home(&database.name, &layout, &ranges, was_ready))
}

/// Names a border of the manifest that the catalog lacks.
fn why_unconfined(database: &LogicalDatabase, layout: &Layout) -> Option<String> {
    let has_primary = layout.primary == database.primary_region;
    if database.placement == Some(Placement::Restricted) && !(layout.restricted && has_primary) {
        return Some("it is not PLACEMENT RESTRICTED with its primary region yet".to_owned());
    }

    for wanted in database.super_regions.iter().flatten() {
        let members: Regions = wanted.regions.iter().cloned().collect();
        if layout.super_regions.get(&wanted.name).is_none_or(|border| border.members != members) {
            return Some(format!(
                "super region {} does not consist of {} yet",
                wanted.name,
                listed(&members)
            ));
        }
    }
    (!has_primary).then(|| "it does not have its primary region yet".to_owned())
}

/// A range's domicile, and the regions of its replicas. It has none if only silent cells know it.
type Range = (String, Vec<String>);

/// A silent domicile takes no rows, so the outage of a region holds up no script of a Database that has been ready.
fn why_not_home(database: &str, layout: &Layout, ranges: &[Range], was_ready: bool) -> Option<String> {
    let prefix = format!("{database}/");
    ranges.iter().find_map(|(domicile, regions)| {
        let home = match domicile.strip_prefix(&prefix)? {
            "primary" => layout.primary.as_ref()?,
            part => layout.regions.iter().find(|region| region.as_str() == part)?,
        };
        let reach = layout.reach(home)?;
        if regions.iter().any(|region| !reach.contains(region)) {
            let reach = listed(&reach);
            return Some(format!(
                "{domicile} still has copies outside of {reach}: see meridian_catalog.ranges"
            ));
        }
        (regions.is_empty() && !was_ready)
            .then(|| format!("no cell that knows the copies of {domicile} answers"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::Border;
    use serde_json::{from_value, json};

    fn range(domicile: &str, regions: &[&str]) -> Range {
        (domicile.to_owned(), regions.iter().map(|region| (*region).to_owned()).collect())
    }

    fn with_eu(members: &[&str]) -> Layout {
        let members = members.iter().map(|member| (*member).to_owned()).collect();
        Layout {
            primary: Some("de".to_owned()),
            regions: ["de", "fr", "us"].map(str::to_owned).to_vec(),
            super_regions: BTreeMap::from([("eu".to_owned(), Border { members, goal: None })]),
            ..Layout::default()
        }
    }

    #[test]
    fn copies_abroad_hold_up_their_own_database_and_an_outage_only_a_new_one() {
        let layout = Layout { primary: Some("eu".to_owned()), restricted: true, ..Layout::default() };
        let waits = |domicile: &str, regions: &[&str]| {
            let ranges = [range("app/primary", &["eu"]), range(domicile, regions)];
            [false, true].map(|was_ready| why_not_home("app", &layout, &ranges, was_ready).is_some())
        };

        assert_eq!(waits("app/primary", &["eu", "eu", "eu"]), [false, false]);
        assert_eq!(waits("app/primary", &["eu", "eu", "eu", "us"]), [true, true]);
        assert_eq!(
            waits("app/primary", &["eu", ""]),
            [true, true],
            "a cell that is not known may be anywhere"
        );
        assert_eq!(waits("app/primary", &[]), [true, false], "its region is down");
        assert_eq!(waits("app/global", &["eu", "us"]), [false, false], "GLOBAL tables are for all regions");
        assert_eq!(waits("apple/primary", &["us"]), [false, false], "that is another database");
    }

    #[test]
    fn replicas_in_other_members_hold_up_nothing() {
        let layout = with_eu(&["de", "fr"]);
        let waits = |domicile: &str, regions: &[&str]| {
            why_not_home("app", &layout, &[range(domicile, regions)], true).is_some()
        };

        assert!(!waits("app/primary", &["de", "fr"]));
        assert!(waits("app/primary", &["de", "us"]));
        assert!(waits("app/fr", &["fr", "us"]));
        assert!(!waits("app/us", &["us", "de"]), "the placement is the default one");
    }

    #[test]
    fn scripts_wait_for_the_members_of_the_manifest() {
        let eu = json!({ "name": "eu", "regions": ["fr", "de"] });
        let database: LogicalDatabase =
            from_value(json!({ "name": "app", "owner": "app", "primaryRegion": "de", "superRegions": [eu] }))
                .unwrap();

        assert_eq!(why_unconfined(&database, &with_eu(&["de", "fr"])), None);
        assert!(why_unconfined(&database, &with_eu(&["de", "fr", "us"])).is_some());
        assert!(why_unconfined(&database, &Layout::default()).is_some());
    }
}
