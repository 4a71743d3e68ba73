//! A BackupLocation's sites in SQL. A site is named there only when the routers that reach it have its files.

use super::kind::{Kind, Outcome, without_job};
use crate::backup_sql::{Session, With, location_name, not_now};
use crate::error::{OperatorError, Problem};
use crate::layout::{self, Regions, values_clause};
use crate::names::LABEL_REGION;
use crate::sql::{SqlProblem, literal, quoted};
use crate::{observe, sites};
use crds::{BackupLocation, JobStatus, Site};
use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::{Api, ResourceExt, api::ListParams};
use tokio_postgres::Row;

impl Kind for BackupLocation {
    const SPAN: &'static str = "reconcile BackupLocation";

    fn database_ref(&self) -> &str {
        &self.spec.database_ref
    }

    fn said(&self) -> JobStatus {
        without_job(self.status.as_ref())
    }

    fn keep<'a>(&'a self, session: &'a Session<'a>) -> BoxFuture<'a, Result<Outcome, SqlProblem>> {
        Box::pin(keep(self, session))
    }
}

/// A row of `meridian_catalog.backup_locations`.
#[derive(Debug, PartialEq, Eq)]
struct Stored {
    region: Option<String>,
    super_region: Option<String>,
    members: Regions,
    url: String,
    endpoint: Option<String>,
    bucket_region: Option<String>,
    account: Option<String>,
    credentials_file: Option<String>,
    ambient_identity: bool,
    ca_file: Option<String>,
    key_file: Option<String>,
}

impl Stored {
    fn wanted(site: &Site) -> Stored {
        Stored {
            region: site.region.clone(),
            super_region: site.super_region.as_ref().map(|it| it.name.clone()),
            members: site.super_region.iter().flat_map(|it| it.regions.clone()).collect(),
            url: sites::url(site),
            endpoint: site.endpoint.clone(),
            bucket_region: site.bucket_region.clone(),
            account: site.account.clone(),
            credentials_file: site.credentials.as_ref().map(sites::file),
            ambient_identity: site.ambient_identity,
            ca_file: site.ca.as_ref().map(sites::file),
            key_file: site.encryption_key.as_ref().map(sites::file),
        }
    }

    fn found(row: &Row) -> Result<Stored, tokio_postgres::Error> {
        Ok(Stored {
            region: row.try_get("region")?,
            // Releases before 0.10 lack these two columns.
            super_region: row.try_get::<_, String>("super_region").ok(),
            members: row.try_get::<_, Vec<String>>("members").unwrap_or_default().into_iter().collect(),
            url: row.try_get("url")?,
            endpoint: row.try_get("endpoint")?,
            bucket_region: row.try_get("bucket_region")?,
            account: row.try_get("account")?,
            credentials_file: row.try_get("credentials_file")?,
            ambient_identity: row.try_get("ambient_identity")?,
            ca_file: row.try_get("ca_file")?,
            key_file: row.try_get("key_file")?,
        })
    }

    /// The text after FOR, which identifies the site within its location. `None`: it is the default site.
    fn scope(&self) -> Option<String> {
        match &self.super_region {
            Some(name) => Some(format!("SUPER REGION {}", quoted(name))),
            None => self.region.as_ref().map(|name| format!("REGION {}", quoted(name))),
        }
    }

    fn create(&self, name: &str) -> String {
        let scope = match self.scope() {
            Some(scope) if self.super_region.is_some() => {
                format!(" FOR {scope} {}", values_clause(&self.members))
            }
            Some(scope) => format!(" FOR {scope}"),
            None => String::new(),
        };
        let with = With::default()
            .text("endpoint", self.endpoint.as_deref())
            .text("bucket_region", self.bucket_region.as_deref())
            .text("account", self.account.as_deref())
            .text("credentials_file", self.credentials_file.as_deref())
            .flag("ambient_identity", self.ambient_identity)
            .text("ca_file", self.ca_file.as_deref())
            .text("key_file", self.key_file.as_deref())
            .clause();
        format!("CREATE OR REPLACE BACKUP LOCATION {}{scope} AT {}{with}", quoted(name), literal(&self.url))
    }

    fn remove(&self, name: &str) -> String {
        let site = self.scope().unwrap_or_else(|| "DEFAULT".to_owned());
        format!("DROP BACKUP LOCATION IF EXISTS {} FOR {site}", quoted(name))
    }
}

/// New sites come first, so that a schedule never lacks its location.
fn changes(name: &str, sites: &[Site], found: &[Stored]) -> Vec<String> {
    let wanted: Vec<Stored> = sites.iter().map(Stored::wanted).collect();
    let new = wanted.iter().filter(|site| !found.contains(site));
    let surplus = found.iter().filter(|stored| wanted.iter().all(|site| site.scope() != stored.scope()));
    new.map(|site| site.create(name)).chain(surplus.map(|site| site.remove(name))).collect()
}

async fn keep(location: &BackupLocation, session: &Session<'_>) -> Result<Outcome, SqlProblem> {
    let (name, mut sites) = (location_name(&location.name_any()), location.spec.sites.clone());
    let in_force = layout::super_regions(session.admin).await.map_err(not_now)?;
    sites::keep_to_members(&mut sites, &in_force);
    if sites.iter().filter_map(sites::regions).any(<[String]>::is_empty) {
        return Ok(members_awaited());
    }

    let own = own_sites(&sites, session);
    for site in &own {
        if let Some(problem) = lack(site, session).await.map_err(OperatorError::from)? {
            return Ok(Outcome::Refused(problem));
        }
    }

    let pods = Api::<Pod>::namespaced(session.kubernetes.clone(), &session.names.namespace);
    let of_routers = ListParams::default().labels(&session.names.selector_text("router"));
    let routers = pods.list(&of_routers).await.map_err(OperatorError::from)?.items;
    if let Some(problem) = own.iter().find_map(|site| routers_awaited(site, &routers)) {
        return Ok(Outcome::Waits(problem));
    }

    let sql = "select * from meridian_catalog.backup_locations where name = $1";
    let rows = session.admin.query(sql, &[&name]).await.map_err(not_now)?;
    let found: Vec<Stored> = rows.iter().map(Stored::found).collect::<Result<_, _>>().map_err(not_now)?;

    let changes = changes(&name, &sites, &found);
    if !changes.is_empty() && !session.charge.converges() {
        return Ok(Outcome::awaits_steward());
    }

    // A later statement may make room for one that is refused: a bucket can go from one site to another.
    let mut refusal = None;
    for sql in changes {
        match session.admin.batch_execute(&sql).await {
            Ok(()) => tracing::info!(database = session.names.database, sql, "backup location"),
            Err(error) => refusal = refusal.or(Some(Outcome::of_error(&error))),
        }
    }
    Ok(match refusal {
        Some(refusal) => refusal,
        None if sites != location.spec.sites => members_awaited(),
        None => Outcome::Kept(format!("backup location {name}")),
    })
}

fn members_awaited() -> Outcome {
    let message = "a site names a region that is not a member of its super region: see status.superRegions and status.plans of the Database";
    Outcome::Waits(Problem { reason: "NotAMember", message: message.to_owned() })
}

/// Leaves out the sites of other Kubernetes clusters, whose Secrets and routers are there.
fn own_sites<'s>(sites: &'s [Site], session: &Session<'_>) -> Vec<&'s Site> {
    let is_elsewhere = |name: &String| {
        session.spec.regions.iter().any(|region| region.name == *name && !session.charge.runs(region))
    };
    sites.iter().filter(|site| sites::regions(site).is_none_or(|all| !all.iter().all(is_elsewhere))).collect()
}

/// What a site names that is not there.
async fn lack(site: &Site, session: &Session<'_>) -> kube::Result<Option<Problem>> {
    let regions = sites::regions(site).unwrap_or_default();
    let unknown = regions.iter().find(|name| session.spec.regions.iter().all(|it| it.name != **name));
    if let Some(region) = unknown {
        let message =
            format!("region {region} is not among spec.regions of Database {}", session.names.database);
        return Ok(Some(Problem { reason: "RegionMissing", message }));
    }
    if let Some(volume) = &site.volume
        && !sites::has_claim(session.kubernetes, session.names, &volume.claim_name).await?
    {
        let message = format!("PersistentVolumeClaim {} does not exist", volume.claim_name);
        return Ok(Some(Problem { reason: "ClaimMissing", message }));
    }

    let secrets = Api::<Secret>::namespaced(session.kubernetes.clone(), &session.names.namespace);
    let named: Vec<_> = sites::secrets(site).collect();
    for wanted in named {
        let data = secrets.get_opt(&wanted.name).await?.map(|secret| secret.data.unwrap_or_default());
        let message = match data {
            None => format!("Secret {} does not exist", wanted.name),
            Some(data) if !data.contains_key(&wanted.key) => {
                format!("Secret {} has no key {}", wanted.name, wanted.key)
            }
            Some(_) => continue,
        };
        return Ok(Some(Problem { reason: "SecretMissing", message }));
    }
    Ok(None)
}

/// Any router of a region may get its work, so all that are ready must have the files.
fn routers_awaited(site: &Site, routers: &[Pod]) -> Option<Problem> {
    let reaches =
        |pod: &Pod| pod.labels().get(LABEL_REGION).is_some_and(|it| sites::is_reached_from(site, it));
    let ready: Vec<&Pod> = routers
        .iter()
        .filter(|pod| reaches(pod) && observe::condition(pod, "Ready") == Some("True"))
        .collect();

    let whose = sites::regions(site).map_or_else(|| "the Database".to_owned(), |all| all.join(", "));
    if ready.is_empty() {
        let message =
            format!("no router of {whose} is ready, and only routers reach a site: see routers.replicas");
        return Some(Problem { reason: "RoutersMissing", message });
    }
    let is_mounted = |pod: &&Pod| pod.spec.as_ref().is_some_and(|spec| sites::is_mounted(site, spec));
    let message = format!("the routers of {whose} restart, to mount Secrets and volumes");
    (!ready.iter().all(is_mounted)).then_some(Problem { reason: "RollRouters", message })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, from_value, json};

    fn sites() -> Vec<Site> {
        let key = json!({ "name": "eu", "key": "key" });
        from_value(json!([
            { "region": "eu", "url": "s3://eu/b", "ambientIdentity": true, "encryptionKey": key },
            { "volume": { "claimName": "rest" } },
        ]))
        .unwrap()
    }

    #[test]
    fn only_sites_that_differ_are_changed() {
        let sites = sites();
        assert_eq!(
            changes("main", &sites, &[]),
            [
                "CREATE OR REPLACE BACKUP LOCATION \"main\" FOR REGION \"eu\" AT 's3://eu/b' \
                 WITH (ambient_identity, key_file = '/backup/secrets/eu/key')",
                "CREATE OR REPLACE BACKUP LOCATION \"main\" AT 'file:///backup/volumes/rest'",
            ]
        );

        let found: Vec<Stored> = sites.iter().map(Stored::wanted).collect();
        assert!(changes("main", &sites, &found).is_empty());
        assert_eq!(
            changes("main", &sites[..1], &found),
            [r#"DROP BACKUP LOCATION IF EXISTS "main" FOR DEFAULT"#]
        );
        assert_eq!(
            changes("main", &sites[1..], &found),
            [r#"DROP BACKUP LOCATION IF EXISTS "main" FOR REGION "eu""#]
        );
    }

    #[test]
    fn a_site_waits_until_every_ready_router_of_its_region_has_its_files() {
        let all = sites();
        let router = |region: &str, ready: &str, mounted: &[Site]| -> Pod {
            let volumes: Vec<Value> =
                sites::mounts(mounted, region).into_iter().map(|it| it.volume).collect();
            from_value(json!({
                "metadata": { "labels": { LABEL_REGION: region } },
                "spec": { "containers": [], "volumes": volumes },
                "status": { "conditions": [{ "type": "Ready", "status": ready }] },
            }))
            .unwrap()
        };
        let awaited = |routers: &[Pod]| routers_awaited(&all[0], routers).map(|problem| problem.reason);

        assert_eq!(
            awaited(&[router("us", "True", &all), router("eu", "False", &all)]),
            Some("RoutersMissing")
        );
        assert_eq!(awaited(&[router("eu", "True", &all), router("eu", "True", &[])]), Some("RollRouters"));
        assert_eq!(
            awaited(&[router("eu", "True", &all), router("eu", "False", &[]), router("us", "True", &[])]),
            None
        );
    }

    #[test]
    fn the_site_of_a_super_region_follows_its_members_and_is_not_the_default_site() {
        let eu = |members: &[&str]| -> Site {
            from_value(json!({ "superRegion": { "name": "eu", "regions": members }, "url": "s3://eu" }))
                .unwrap()
        };
        let found = [Stored::wanted(&eu(&["de", "fr", "uk"]))];

        assert!(changes("main", &[eu(&["uk", "fr", "de"])], &found).is_empty());
        assert_eq!(
            changes("main", &[eu(&["fr", "de"])], &found),
            [
                r#"CREATE OR REPLACE BACKUP LOCATION "main" FOR SUPER REGION "eu" VALUES "de", "fr" AT 's3://eu'"#
            ]
        );
        assert_eq!(
            changes("main", &sites()[1..], &found)[1],
            r#"DROP BACKUP LOCATION IF EXISTS "main" FOR SUPER REGION "eu""#
        );
    }
}
