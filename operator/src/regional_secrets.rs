//! Gives each Secret for applications a copy for every region, whose address leads to that region's routers alone.
//!
//! The original owns its copies, so Kubernetes deletes them with it.

use crate::apply::apply;
use crate::error::{OperatorError, Problem};
use crate::names::{LABEL_REGION, Names};
use crate::secrets;
use crate::zones::routers;
use crds::{DatabaseRole, DatabaseSpec};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::{
    Client, ResourceExt,
    api::{DeleteParams, ListParams},
};
use serde_json::{Value, json};

const COMPONENT: &str = "regional-secret";

/// Writes the copies of the Secrets that exist. `spec` has the regions of this Kubernetes cluster. Returns why any was refused.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn publish(
    client: &Client,
    names: &Names,
    spec: &DatabaseSpec,
    roles: &[DatabaseRole],
) -> Result<Vec<Problem>, OperatorError> {
    let of_owners = spec.databases.iter().map(|database| names.database_secret(&database.name));
    let of_users = spec.users.iter().flatten().map(|user| names.user_secret(&user.name));
    let of_roles = roles.iter().map(|role| names.role_secret(&role.name_any()));
    let originals: Vec<String> = of_owners.chain(of_users).chain(of_roles).collect();

    let mut problems = Vec::new();
    for name in &originals {
        let Some(original) = secrets::api(client, names).get_opt(name).await? else { continue };
        if !names.owns(&original) {
            continue;
        }
        for (region, _) in routers(spec).into_iter().filter(|(region, _)| region.witness != Some(true)) {
            // A database named `role` or `clients` could take the name of another Secret.
            let name = Names::regional_secret(name, &region.name);
            if originals.contains(&name) || name == names.client_ca_secret() {
                let message = format!("Secret {name} has another use: rename the database or the role");
                problems.push(Problem { reason: "NameTaken", message });
            } else if let Err(error) = apply(client, &copy(names, &original, &region.name)).await {
                problems.push(error.into_problem()?);
            }
        }
    }
    Ok(problems)
}

/// Deletes the copies of a region that is gone.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn delete(client: &Client, names: &Names, region: &str) -> kube::Result<()> {
    let copies =
        ListParams::default().labels(&format!("{},{LABEL_REGION}={region}", names.selector_text(COMPONENT)));
    secrets::api(client, names).delete_collection(&DeleteParams::default(), &copies).await.map(drop)
}

fn copy(names: &Names, original: &Secret, region: &str) -> Value {
    let host = names.host_of(&names.routers_of(region));
    let uri = secrets::text(original, "uri").unwrap_or_default();
    // An `@` in the user's name or password is escaped.
    let uri = uri.replacen(&format!("@{}:", names.host()), &format!("@{host}:"), 1);
    let mut data = original.data.clone().unwrap_or_default();
    data.extend([("uri", uri), ("host", host)].map(|(key, text)| (key.to_owned(), ByteString(text.into()))));

    let mut labels = names.labels(COMPONENT);
    labels[LABEL_REGION] = region.into();
    let owner =
        json!({ "apiVersion": "v1", "kind": "Secret", "name": original.name_any(), "uid": original.uid() });
    json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {
            "name": Names::regional_secret(&original.name_any(), region),
            "namespace": names.namespace,
            "labels": labels,
            "ownerReferences": [owner],
        },
        "type": "Opaque",
        "data": data,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_differs_only_in_its_address() {
        let names = Names { database: "shop".to_owned(), namespace: "prod".to_owned() };
        let secret = |name: &str, host: &str| {
            let uri = format!("postgresql://app:shop.prod.svc@{host}:5432/app?sslmode=require");
            let data = [("uri", uri.as_str()), ("host", host), ("audience", "shop.prod.svc")];
            let data = data.map(|(key, text)| (key.to_owned(), ByteString(text.into())));
            let mut secret = Secret { data: Some(data.into()), ..Default::default() };
            secret.metadata.name = Some(name.to_owned());
            secret
        };

        let made = copy(&names, &secret("shop-app", "shop.prod.svc"), "eu");
        let made: Secret = serde_json::from_value(made).unwrap();
        let wanted = secret("shop-app.eu", "shop-router-eu.prod.svc");
        assert_eq!((made.metadata.name, made.data), (wanted.metadata.name, wanted.data));
    }
}
