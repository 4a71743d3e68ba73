//! Whether rows that are written now lie only where the manifest allows. Scripts wait for that, and so does the first `Ready`.
//!
//! The catalog says `restricted` as soon as the statement commits, while copies are still leaving, and the statement that waits for
//! them may be cut off. So this looks at the copies themselves. It changes nothing.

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
    if database.placement != Some(Placement::Restricted) {
        return Ok(None);
    }
    if !places::is_restricted(admin, database).await? {
        return Ok(Some("it is not PLACEMENT RESTRICTED with its primary region yet".to_owned()));
    }

    let sql = include_str!("restricted_homes.sql");
    let homes: Homes = admin.query(sql, &[]).await?.iter().map(|row| (row.get(0), row.get(1))).collect();
    let sql = "select domicile, replica_regions from meridian_catalog.ranges";
    let ranges: Vec<Range> =
        admin.query(sql, &[]).await?.iter().map(|row| (row.get(0), row.get(1))).collect();
    Ok(why_not_home(&database.name, &homes, &ranges, was_ready))
}

/// The region of each restricted domicile, by its name: `DATABASE/PART`.
type Homes = BTreeMap<String, Option<String>>;
/// A range's domicile, and the regions of its replicas. It has none if only silent cells know it.
type Range = (String, Vec<String>);

/// A silent domicile takes no rows, so the outage of a region holds up no script of a Database that has been ready.
fn why_not_home(database: &str, homes: &Homes, ranges: &[Range], was_ready: bool) -> Option<String> {
    let prefix = format!("{database}/");
    ranges.iter().filter(|(domicile, _)| domicile.starts_with(&prefix)).find_map(|(domicile, regions)| {
        let home = homes.get(domicile)?.as_ref()?;
        if regions.iter().any(|region| region != home) {
            return Some(format!(
                "{domicile} still has copies outside of {home}: see meridian_catalog.ranges"
            ));
        }
        (regions.is_empty() && !was_ready)
            .then(|| format!("no cell that knows the copies of {domicile} answers"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_abroad_hold_up_their_own_database_and_an_outage_only_a_new_one() {
        let homes = Homes::from(
            ["app/primary", "apple/primary"].map(|name| (name.to_owned(), Some("eu".to_owned()))),
        );
        let range = |domicile: &str, regions: &[&str]| -> Range {
            (domicile.to_owned(), regions.iter().map(|region| (*region).to_owned()).collect())
        };
        let waits = |domicile: &str, regions: &[&str]| {
            let ranges = [range("app/primary", &["eu"]), range(domicile, regions)];
            [false, true].map(|was_ready| why_not_home("app", &homes, &ranges, was_ready).is_some())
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
}
