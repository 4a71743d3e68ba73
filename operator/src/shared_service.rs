//! Chooses the region whose routers the Service of the Database's name selects.
//!
//! A `REGIONAL BY ROW` table stores a row in the region of the router that inserts it. So as soon as a database has regions, the
//! Service selects the routers of one region: the primary region, where rows are stored that name no other. While that has no ready
//! router, the Service fails over only if no database has a border. Otherwise it refuses connections, because a row must not be
//! stored abroad.

use crate::layout;
use crate::names::Names;
use crate::observe::Observed;
use crate::secrets::Keys;
use crate::sql::Server;
use crate::zones::has_routers_in_several_regions;
use crds::{DatabaseSpec, LogicalDatabase, Placement};
use std::collections::BTreeMap;
use std::time::Duration;

/// SQL must answer within this time, or the Service stays as it is.
const ANSWER: Duration = Duration::from_secs(8);

/// The placement of the databases in SQL, which may have more than the manifest, or await an approval.
#[derive(Default)]
struct Placed {
    /// By the name of each database that has regions.
    primary_regions: BTreeMap<String, String>,
    has_border: bool,
}

/// Returns the region, or `None` for all routers. `spec` has the regions of this Kubernetes cluster.
pub async fn region(spec: &DatabaseSpec, names: &Names, observed: &Observed, keys: &Keys) -> Option<String> {
    if !has_routers_in_several_regions(spec) {
        return None;
    }

    let placed = match observed.routers_ready() {
        0 => None,
        _ => tokio::time::timeout(ANSWER, ask(names, keys)).await.ok().flatten(),
    };
    choose(spec, names, observed, placed.as_ref()).map(str::to_owned)
}

/// Other steps report why SQL does not answer.
async fn ask(names: &Names, keys: &Keys) -> Option<Placed> {
    const SQL: &str = "select name, primary_region, placement from meridian_catalog.databases where primary_region is not null";
    let admin = Server::new(names, &keys.admin, &keys.password).admin().await.ok()?;
    let rows = admin.query(SQL, &[]).await.ok()?;
    let has_super_region = !layout::super_regions(&admin).await.ok()?.is_empty();

    Some(Placed {
        primary_regions: rows.iter().map(|row| (row.get(0), row.get(1))).collect(),
        has_border: has_super_region || rows.iter().any(|row| row.get::<_, &str>(2) == "restricted"),
    })
}

fn choose<'s>(
    spec: &'s DatabaseSpec,
    names: &Names,
    observed: &Observed,
    placed: Option<&Placed>,
) -> Option<&'s str> {
    let with_rows = spec.regions.iter().filter(|region| region.witness != Some(true));
    let regions: Vec<&str> = with_rows.map(|region| region.name.as_str()).collect();
    let find = |name: &String| regions.iter().copied().find(|region| *region == name.as_str());
    if let (None, Some(present)) = (placed, observed.shared_region.as_ref().and_then(find)) {
        return Some(present);
    }

    let in_sql = placed.map(|placed| &placed.primary_regions);
    let declared = spec.databases.iter().filter_map(|database| {
        in_sql.and_then(|all| all.get(&database.name)).or(database.primary_region.as_ref())
    });
    let primaries: Vec<&String> = declared.chain(in_sql.into_iter().flat_map(BTreeMap::values)).collect();
    if primaries.is_empty() {
        return None;
    }
    let home = primaries.into_iter().find_map(find).or(regions.first().copied())?;

    if placed.is_none_or(|placed| placed.has_border) || spec.databases.iter().any(has_border) {
        return Some(home);
    }
    let is_ready =
        |region: &&str| observed.routers.iter().any(|it| it.ready > 0 && it.name == names.routers_of(region));
    Some(std::iter::once(home).chain(regions.iter().copied()).find(is_ready).unwrap_or(home))
}

fn has_border(database: &LogicalDatabase) -> bool {
    database.placement == Some(Placement::Restricted)
        || database.super_regions.as_ref().is_some_and(|all| !all.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::RouterPods;
    use serde_json::json;

    /// The choice among eu, us and ap, for a manifest with this primary region, while the Service selects `present`.
    fn chosen(
        declared: Option<&str>,
        placed: Option<&Placed>,
        ready: &[&str],
        present: Option<&str>,
    ) -> String {
        let regions = ["eu", "us", "ap"].map(|name| json!({ "name": name, "cells": 3 }));
        let databases = [json!({ "name": "app", "owner": "app", "primaryRegion": declared })];
        let spec = serde_json::from_value(json!({ "regions": regions, "databases": databases })).unwrap();
        let names = Names { database: "shop".to_owned(), namespace: "default".to_owned() };
        let pods =
            |region: &&str| RouterPods { name: names.routers_of(region), ready: 1, ..Default::default() };
        let (routers, shared_region) = (ready.iter().map(pods).collect(), present.map(str::to_owned));

        let observed = Observed { routers, shared_region, ..Default::default() };
        choose(&spec, &names, &observed, placed).unwrap_or("all").to_owned()
    }

    fn primary(database: &str, region: &str) -> Placed {
        Placed { primary_regions: [(database.to_owned(), region.to_owned())].into(), has_border: false }
    }

    const ALL: &[&str] = &["eu", "us", "ap"];

    #[test]
    fn all_routers_serve_until_the_manifest_or_sql_gives_a_database_regions() {
        assert_eq!(chosen(None, Some(&Placed::default()), ALL, None), "all");
        assert_eq!(chosen(Some("us"), None, &[], None), "us");
        assert_eq!(chosen(None, Some(&primary("other", "ap")), ALL, None), "ap");
        assert_eq!(chosen(Some("of-another-cluster"), None, &[], None), "eu");
    }

    #[test]
    fn the_service_moves_only_when_sql_has_the_new_primary_region() {
        assert_eq!(chosen(Some("ap"), Some(&primary("app", "us")), ALL, Some("us")), "us");
        assert_eq!(chosen(Some("ap"), None, ALL, Some("us")), "us");
        assert_eq!(chosen(Some("ap"), Some(&primary("app", "ap")), ALL, Some("us")), "ap");
    }

    #[test]
    fn the_service_fails_over_and_back_only_without_a_border() {
        let (open, closed) = (primary("app", "us"), Placed { has_border: true, ..primary("app", "us") });
        assert_eq!(chosen(Some("us"), Some(&closed), &["ap"], Some("us")), "us");
        assert_eq!(chosen(Some("us"), Some(&open), &["ap"], Some("us")), "ap");
        assert_eq!(chosen(Some("us"), Some(&open), ALL, Some("ap")), "us");
    }
}
