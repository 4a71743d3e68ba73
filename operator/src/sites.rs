//! The Secrets and volumes of backup locations, as files in the routers' pods. A region's routers get those of their own sites
//! alone, so no other region can read its bucket or decrypt its backups. The members of a super region may share a site.

use crate::names::Names;
use crds::{BackupLocation, SecretKey, Site, SiteVolume, SuperRegionStatus};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, PodSpec, Volume};
use kube::{Api, Client, api::ListParams};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

const SECRETS: &str = "/backup/secrets";
const VOLUMES: &str = "/backup/volumes";

pub fn file(secret: &SecretKey) -> String {
    format!("{SECRETS}/{}/{}", secret.name, secret.key)
}

pub fn url(site: &Site) -> String {
    match &site.volume {
        Some(SiteVolume { claim_name, folder: Some(folder) }) => {
            format!("file://{VOLUMES}/{claim_name}/{folder}")
        }
        Some(SiteVolume { claim_name, folder: None }) => format!("file://{VOLUMES}/{claim_name}"),
        None => site.url.clone().unwrap_or_default(),
    }
}

pub fn secrets(site: &Site) -> impl Iterator<Item = &SecretKey> {
    [&site.credentials, &site.ca, &site.encryption_key].into_iter().flatten()
}

/// The regions whose routers serve a site. `None`: all regions do.
pub fn regions(site: &Site) -> Option<&[String]> {
    match &site.super_region {
        Some(super_region) => Some(super_region.regions.as_slice()),
        None => site.region.as_ref().map(std::slice::from_ref),
    }
}

pub fn is_reached_from(site: &Site, region: &str) -> bool {
    regions(site).is_none_or(|all| all.iter().any(|own| own == region))
}

/// Takes a super region's site away from regions that are not its members now, so that no region gets the keys before its joining is
/// approved. A site keeps its regions while no such super region exists, as before a restore.
pub fn keep_to_members(sites: &mut [Site], in_force: &[SuperRegionStatus]) {
    for served in sites.iter_mut().filter_map(|site| site.super_region.as_mut()) {
        for found in in_force.iter().filter(|found| found.name == served.name) {
            served.regions.retain(|region| found.regions.contains(region));
        }
    }
}

/// A volume of a pod, and its entry in the container.
pub struct Mount {
    pub volume: Value,
    pub mount: Value,
}

/// What the routers of a region mount. A Secret that is missing keeps no router from starting.
pub fn mounts(sites: &[Site], region: &str) -> Vec<Mount> {
    let own = || sites.iter().filter(|site| is_reached_from(site, region));
    let claims: BTreeSet<&str> =
        own().filter_map(|site| Some(site.volume.as_ref()?.claim_name.as_str())).collect();
    let mut keys: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for secret in own().flat_map(secrets) {
        keys.entry(secret.name.as_str()).or_default().insert(secret.key.as_str());
    }

    // Only the named keys, because one Secret may hold those of all regions.
    let of_secrets = keys.into_iter().map(|(name, keys)| {
        let items: Vec<Value> = keys.into_iter().map(|key| json!({ "key": key, "path": key })).collect();
        let source = json!({ "secret": { "secretName": name, "items": items, "optional": true } });
        mount(&format!("{SECRETS}/{name}"), source)
    });
    let of_claims = claims.into_iter().map(|claim| {
        mount(&format!("{VOLUMES}/{claim}"), json!({ "persistentVolumeClaim": { "claimName": claim } }))
    });
    of_secrets.chain(of_claims).collect()
}

fn mount(path: &str, mut volume: Value) -> Mount {
    // The name of a Secret or a claim may be too long for a volume, and have dots.
    let name = format!("backup-{}", hex::encode(&Sha256::digest(path)[..6]));
    volume["name"] = name.clone().into();
    Mount { volume, mount: json!({ "name": name, "mountPath": path }) }
}

/// Whether a pod has all files of a site.
pub fn is_mounted(site: &Site, pod: &PodSpec) -> bool {
    let volumes = || pod.volumes.iter().flatten();
    let holds = |volume: &Volume, wanted: &SecretKey| {
        volume.secret.as_ref().is_some_and(|secret| {
            secret.secret_name.as_ref() == Some(&wanted.name)
                && secret.items.iter().flatten().any(|item| item.key == wanted.key)
        })
    };
    let has_claim = |wanted: &SiteVolume| {
        let mut claims = volumes().filter_map(|volume| volume.persistent_volume_claim.as_ref());
        claims.any(|claim| claim.claim_name == wanted.claim_name)
    };
    secrets(site).all(|secret| volumes().any(|volume| holds(volume, secret)))
        && site.volume.as_ref().is_none_or(has_claim)
}

/// The sites of all BackupLocations of a Database. A claim that is missing is left out, since no pod would start with it.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn read(client: &Client, names: &Names) -> kube::Result<Vec<Site>> {
    let api = Api::<BackupLocation>::namespaced(client.clone(), &names.namespace);
    let locations = api.list(&ListParams::default()).await?.items;
    let mut sites: Vec<Site> = locations
        .into_iter()
        .filter(|location| location.spec.database_ref == names.database)
        .flat_map(|location| location.spec.sites)
        .collect();

    for site in &mut sites {
        if let Some(volume) = &site.volume
            && !has_claim(client, names, &volume.claim_name).await?
        {
            site.volume = None;
        }
    }
    Ok(sites)
}

/// # Errors
/// Kubernetes does not answer.
pub async fn has_claim(client: &Client, names: &Names, name: &str) -> kube::Result<bool> {
    let claims = Api::<PersistentVolumeClaim>::namespaced(client.clone(), &names.namespace);
    Ok(claims.get_opt(name).await?.is_some_and(|claim| claim.metadata.deletion_timestamp.is_none()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routers_get_the_files_of_their_own_region_and_no_others() {
        let key = |key: &str| json!({ "name": "keys", "key": key });
        let sites: Vec<Site> = serde_json::from_value(json!([
            { "region": "eu", "url": "s3://eu", "credentials": key("eu-s3"), "encryptionKey": key("eu") },
            { "region": "us", "volume": { "claimName": "us", "folder": "a/b" }, "encryptionKey": key("us") },
            { "url": "s3://rest", "credentials": { "name": "rest", "key": "s3" } },
        ]))
        .unwrap();
        let has = |region: &str| {
            let volumes: Vec<Value> = mounts(&sites, region).into_iter().map(|mount| mount.volume).collect();
            let pod: PodSpec =
                serde_json::from_value(json!({ "containers": [], "volumes": volumes })).unwrap();
            sites.iter().map(|site| is_mounted(site, &pod)).collect::<Vec<_>>()
        };
        assert_eq!(has("eu"), [true, false, true]);
        assert_eq!(has("us"), [false, true, true]);
        assert_eq!(has("ap"), [false, false, true]);

        let of_us = mounts(&sites, "us");
        assert_eq!(of_us[0].volume["secret"]["items"], json!([{ "key": "us", "path": "us" }]));
        let paths: Vec<&str> = of_us.iter().filter_map(|mount| mount.mount["mountPath"].as_str()).collect();
        assert_eq!(paths, ["/backup/secrets/keys", "/backup/secrets/rest", "/backup/volumes/us"]);
        assert_eq!(secrets(&sites[1]).map(file).collect::<Vec<_>>(), ["/backup/secrets/keys/us"]);
        assert_eq!(url(&sites[1]), "file:///backup/volumes/us/a/b");
    }

    #[test]
    fn only_current_members_get_the_files_of_a_super_region() {
        let mounted = |in_force: Value| {
            let site = json!({ "superRegion": { "name": "eu", "regions": ["de", "uk"] }, "volume": { "claimName": "eu" } });
            let mut sites: Vec<Site> = serde_json::from_value(json!([site])).unwrap();
            keep_to_members(&mut sites, &serde_json::from_value::<Vec<SuperRegionStatus>>(in_force).unwrap());
            ["de", "uk", "us"].map(|region| mounts(&sites, region).len())
        };
        let one =
            |name: &str, member: &str| json!([{ "database": "app", "name": name, "regions": [member] }]);

        assert_eq!(mounted(one("america", "us")), [1, 1, 0]);
        assert_eq!(mounted(one("eu", "de")), [1, 0, 0]);
        assert_eq!(mounted(one("eu", "fr")), [0, 0, 0]);
    }
}
