//! A DatabaseRole's Secret, with everything that its clients need to connect.

use super::declaration::Login;
use crate::apply::apply;
use crate::certificates::{RENEW_BEFORE, VALID};
use crate::error::OperatorError;
use crate::names::{Names, role_name};
use crate::secrets::{self, escape};
use base64::{Engine, engine::general_purpose::STANDARD};
use crds::{DatabaseRole, DatabaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{DeleteParams, ListParams};
use kube::{Client, ResourceExt};
use proto::certs::{self, CA_CERT, Pair};
use proto::identity::DECLARED_ROLE_SCHEME;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};
use std::time::SystemTime;

const COMPONENT: &str = "role";

pub struct Credentials<'a> {
    pub client: &'a Client,
    pub names: &'a Names,
    pub spec: &'a DatabaseSpec,
    /// The CAs by which clients verify the routers.
    pub server_ca: &'a str,
}

impl Credentials<'_> {
    /// The CA of roles' certificates. It is never the cluster's, whose certificates give access to the cells.
    ///
    /// # Errors
    /// `Missing`: a person must provide or repair it.
    pub async fn client_ca(&self) -> Result<Pair, OperatorError> {
        let name = self.names.client_ca_secret();
        if self.spec.clusters.is_none() {
            return secrets::own_ca(self.client, self.names, &name).await;
        }

        let field = "all clusters must sign certificates with one CA, which you provide";
        let read = |key| secrets::given_text(self.client, &self.names.namespace, field, &name, key);
        Ok(Pair { cert: read("tls.crt").await?, key: read("tls.key").await? })
    }

    /// The identity in a role's certificate. Unlike a common name, no other CA of the bundle issues it by coincidence.
    ///
    /// It changes with the role's name and the resource's uid, so a certificate does not outlive the resource that it was issued for.
    /// Several clusters must agree on it, and each has its own uid.
    pub fn certificate_uri(&self, role: &DatabaseRole) -> String {
        let uid = role.uid().filter(|_| self.spec.clusters.is_none()).unwrap_or_default();
        let digest = hex::encode(&Sha256::digest(format!("{uid}/{}", role_name(role)))[..16]);
        format!("{DECLARED_ROLE_SCHEME}{}/{}/{digest}", self.names.cluster(), role.name_any())
    }

    /// Writes the role's Secret, and returns its password if it has one.
    ///
    /// # Errors
    /// `Missing`: a Secret that it needs does not exist.
    pub async fn publish(&self, role: &DatabaseRole) -> Result<Option<String>, OperatorError> {
        let (name, api) = (self.names.role_secret(&role.name_any()), secrets::api(self.client, self.names));
        let there = api.get_opt(&name).await?;
        let Some(login) = Login::of(role) else {
            if there.is_some() {
                let own = ListParams::default().labels(&self.names.selector_text(COMPONENT));
                api.delete_collection(
                    &DeleteParams::default(),
                    &own.fields(&format!("metadata.name={name}")),
                )
                .await?;
            }
            return Ok(None);
        };

        // The Secret of an earlier resource of this name may not have been collected yet.
        let is_own = |owner: &OwnerReference| Some(&owner.uid) == role.metadata.uid.as_ref();
        let there = there.filter(|secret| secret.owner_references().iter().any(is_own));
        let mut password = None;
        let proof = match login {
            Login::Password => {
                let stored = there.and_then(|secret| secrets::text(&secret, "password"));
                let password = password.insert(self.password(role, stored).await?);
                // A copy of a given password would reveal any Secret of the namespace to those who can read this one.
                let is_generated = role.spec.password.as_ref().is_some_and(|it| it.secret_name.is_none());
                is_generated.then(|| ("password", password.clone())).into_iter().collect()
            }
            Login::Certificate => {
                let uri = self.certificate_uri(role);
                let there = there.filter(|secret| secrets::text(secret, "identity").as_ref() == Some(&uri));
                let stored = there.and_then(|secret| secrets::pair(&secret, "tls.crt", "tls.key"));
                let Pair { cert, key } =
                    certificate(&self.client_ca().await?, &role_name(role), &uri, stored)?;
                vec![("tls.crt", cert), ("tls.key", key), ("identity", uri)]
            }
            Login::ServiceAccounts(_) => vec![("audience", self.names.host())],
        };
        apply(self.client, &self.secret(role, proof)).await?;
        Ok(password)
    }

    async fn password(&self, role: &DatabaseRole, stored: Option<String>) -> Result<String, OperatorError> {
        const FIELD: &str = "spec.password.secretName";
        match role.spec.password.as_ref().and_then(|password| password.secret_name.as_ref()) {
            Some(name) => {
                secrets::given_text(self.client, &self.names.namespace, FIELD, name, "password").await
            }
            None if self.spec.clusters.is_some() => {
                let message = format!("all clusters must know the same password: set {FIELD}");
                Err(OperatorError::Missing { reason: "RoleRefused", message })
            }
            None => Ok(stored.filter(|it| !it.is_empty()).unwrap_or_else(secrets::generate_password)),
        }
    }

    fn secret(&self, role: &DatabaseRole, proof: Vec<(&str, String)>) -> Value {
        let password = proof.iter().find(|(key, _)| *key == "password").map(|(_, value)| value.as_str());
        let (names, user, port) = (self.names, role_name(role), crate::ports::CLIENT);
        let first = self.spec.databases.first().map(|database| &database.name);
        let database =
            role.spec.grants.first().map(|grant| &grant.database).or(first).cloned().unwrap_or_default();
        let data = [
            ("uri", uri(names, &user, password, &database)),
            ("host", names.host()),
            ("port", port.to_string()),
            ("user", user),
            ("dbname", database),
            (CA_CERT, self.server_ca.to_owned()),
        ];
        let data: Map<String, Value> = data
            .into_iter()
            .chain(proof)
            .map(|(key, value)| (key.to_owned(), STANDARD.encode(value).into()))
            .collect();

        json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {
                "name": names.role_secret(&role.name_any()),
                "namespace": names.namespace,
                "labels": names.labels(COMPONENT),
                "ownerReferences": [{
                    "apiVersion": "meridiandb.dev/v1alpha1",
                    "kind": "DatabaseRole",
                    "name": role.name_any(),
                    "uid": role.uid(),
                    "controller": true,
                }],
            },
            "type": "Opaque",
            "data": data,
        })
    }
}

/// SCRAM proves the server's identity too. Other methods do not, and a false server could replay a token.
fn uri(names: &Names, user: &str, password: Option<&str>, database: &str) -> String {
    let (proof, mode) = match password {
        Some(password) => (format!(":{}", escape(password)), "require"),
        None => (String::new(), "verify-full"),
    };
    let (host, port) = (names.host(), crate::ports::CLIENT);
    format!("postgresql://{}{proof}@{host}:{port}/{}?sslmode={mode}", escape(user), escape(database))
}

/// Keeps the stored certificate until it is due for renewal or the CA has changed.
fn certificate(ca: &Pair, role: &str, uri: &str, stored: Option<Pair>) -> Result<Pair, OperatorError> {
    let issuer = certs::facts(&ca.cert).and_then(|facts| facts.key_id);
    let serves =
        |facts: certs::Facts| facts.issuer_key_id == issuer && facts.until > SystemTime::now() + RENEW_BEFORE;
    match stored.filter(|pair| certs::facts(&pair.cert).is_some_and(serves)) {
        Some(pair) => Ok(pair),
        None => Ok(certs::client(ca, role, Some(uri), Some(VALID))?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names() -> Names {
        Names { database: "shop".to_owned(), namespace: "prod".to_owned() }
    }

    #[test]
    fn a_uri_without_a_password_verifies_the_server() {
        assert_eq!(
            uri(&names(), "a@b", None, "x?y"),
            "postgresql://a%40b@shop.prod.svc:5432/x%3Fy?sslmode=verify-full"
        );
        assert_eq!(
            uri(&names(), "a", Some("p/q"), "x"),
            "postgresql://a:p%2Fq@shop.prod.svc:5432/x?sslmode=require"
        );
    }

    #[test]
    fn a_certificate_stays_until_it_runs_out_or_its_ca_is_replaced() {
        let (ca, other) = (certs::ca(None).unwrap(), certs::ca(None).unwrap());
        let stays = |ca: &Pair, stored: &Pair| {
            certificate(ca, "etl", "a:b", Some(stored.clone())).unwrap().cert == stored.cert
        };

        let fresh = certificate(&ca, "etl", "a:b", None).unwrap();
        let old = certs::client(&ca, "etl", None, Some(RENEW_BEFORE / 2)).unwrap();
        assert_eq!([stays(&ca, &fresh), stays(&other, &fresh), stays(&ca, &old)], [true, false, false]);
    }
}
