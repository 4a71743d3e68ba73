//! A digest of all that the steward brings to SQL: the shared part of the spec, and the Secrets, ConfigMaps and resources beside it.
//!
//! Clusters with one revision and one digest would do the same, so either may be the steward. What each cluster does by itself
//! is left out: routers, images and resources may differ.

use crate::names::Names;
use crate::observe::Observed;
use crds::{Approval, BackupLocation, BackupSchedule, DatabaseRole, DatabaseSpec, PolicyModule};
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use k8s_openapi::serde::de::DeserializeOwned;
use kube::{Api, Client, Resource, ResourceExt, api::ListParams, core::NamespaceResourceScope};
use proto::wire::StewardClaim;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

/// In hexadecimal. It covers the operator's own password, so the others cannot be guessed from it. What is missing counts as null.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn digest(client: &Client, names: &Names, spec: &DatabaseSpec) -> kube::Result<String> {
    let mut parts = BTreeMap::from([("spec".to_owned(), shared(spec))]);
    let mut maps = script_maps(spec);

    for module in list::<PolicyModule>(client, names).await? {
        if module.spec.database_ref == names.database {
            maps.extend(module.spec.config_map_ref.as_ref().map(|source| source.name.clone()));
            parts.insert(format!("module/{}", module.name_any()), json!(module.spec));
        }
    }
    for location in list::<BackupLocation>(client, names).await? {
        if location.spec.database_ref == names.database {
            parts.insert(format!("location/{}", location.name_any()), json!(location.spec));
        }
    }
    for schedule in list::<BackupSchedule>(client, names).await? {
        if schedule.spec.database_ref == names.database {
            parts.insert(format!("schedule/{}", schedule.name_any()), json!(schedule.spec));
        }
    }

    let (mut passwords, mut authorities) = (password_secrets(spec), authority_secrets(spec));
    for role in list::<DatabaseRole>(client, names).await? {
        if role.spec.database_ref == names.database {
            passwords.extend(role.spec.password.as_ref().and_then(|password| password.secret_name.clone()));
            authorities.extend((role.spec.certificate == Some(true)).then(|| names.client_ca_secret()));
            parts.insert(format!("role/{}", role.name_any()), json!(role.spec));
        }
    }
    parts.extend(spec.access.as_ref().map(|access| ("access".to_owned(), json!(access))));

    let config_maps = Api::<ConfigMap>::namespaced(client.clone(), &names.namespace);
    for name in maps {
        let content = config_maps.get_opt(&name).await?.map(|map| (map.data, map.binary_data));
        parts.insert(format!("map/{name}"), json!(content));
    }
    let secrets = Api::<Secret>::namespaced(client.clone(), &names.namespace);
    for name in authorities {
        let data = secrets.get_opt(&name).await?.and_then(|secret| secret.data).unwrap_or_default();
        parts.insert(
            format!("authority/{name}"),
            json!(["ca.crt", "ca.crl", "tls.crt"].map(|key| data.get(key))),
        );
    }
    for name in passwords {
        let password = secrets.get_opt(&name).await?.and_then(|secret| secret.data?.remove("password"));
        parts.insert(format!("secret/{name}"), json!(password));
    }
    Ok(hex::encode(Sha256::digest(json!(parts).to_string())))
}

/// A field of the spec that the steward acts on belongs here. Operators of two releases must agree, so a new one adds nothing
/// while it is not set.
pub(super) fn shared(spec: &DatabaseSpec) -> Value {
    let regions: Vec<_> = spec.regions.iter().map(|it| (&it.name, &it.cluster, it.cells)).collect();
    let clusters: Vec<_> = spec.clusters.iter().flatten().map(|it| (&it.name, it.is_lost())).collect();
    let shared =
        json!([regions, clusters, spec.replicas, spec.databases, spec.users, spec.schema, spec.hold_upgrade]);
    let has_super_regions = spec.databases.iter().any(|database| database.super_regions.is_some());
    match spec.approval == Some(Approval::Manual) || has_super_regions {
        true => json!([shared, spec.approved_plans]),
        false => shared,
    }
}

/// A cluster without cells only learns which manifest is the newest. One that was built again has the name of the manifest's author,
/// and would replace it by whatever part of it has arrived so far.
pub(super) fn as_sent(claim: &StewardClaim, observed: &Observed) -> StewardClaim {
    match observed.sets.is_empty() && observed.volumes.is_empty() {
        true => StewardClaim { revision: 0, is_wanted: false, ..claim.clone() },
        false => claim.clone(),
    }
}

fn script_maps(spec: &DatabaseSpec) -> BTreeSet<String> {
    spec.schema.iter().flatten().map(|script| script.config_map_name.clone()).collect()
}

fn password_secrets(spec: &DatabaseSpec) -> BTreeSet<String> {
    let of_owners = spec.databases.iter().map(|database| &database.secret_name);
    let of_users = spec.users.iter().flatten().map(|user| &user.secret_name);
    of_owners.chain(of_users).chain([&spec.operator_secret_name]).flatten().cloned().collect()
}

fn authority_secrets(spec: &DatabaseSpec) -> BTreeSet<String> {
    let Some(access) = &spec.access else { return BTreeSet::new() };
    let of_providers = access.token_providers.iter().map(|provider| &provider.ca_secret_name);
    of_providers.chain([&access.client_ca_secret_name]).flatten().cloned().collect()
}

async fn list<K>(client: &Client, names: &Names) -> kube::Result<Vec<K>>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned,
{
    match Api::<K>::namespaced(client.clone(), &names.namespace).list(&ListParams::default()).await {
        // The definition may come later than the operator.
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(Vec::new()),
        other => Ok(other?.items),
    }
}
