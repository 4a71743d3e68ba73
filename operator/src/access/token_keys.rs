//! Copies this Kubernetes cluster's issuer and keys for ServiceAccounts' tokens into a ConfigMap.
//!
//! Routers have no access to Kubernetes, so they read the keys from a file. The keys of several clusters are never pooled, because their
//! issuers and subjects may be spelled alike.

use super::rules::KEYS_FILE;
use crate::apply::apply;
use crate::build;
use crate::error::{OperatorError, Problem};
use crds::Database;
use kube::Client;
use serde_json::{Value, json};

/// Returns the problem that kept it from copying. The previous keys then stay.
///
/// # Errors
/// Kubernetes does not answer.
pub async fn copy(client: &Client, database: &Database) -> Result<Option<Problem>, OperatorError> {
    let keys = match read(client).await {
        Ok(keys) => keys,
        Err(why) => {
            let message = format!(
                "the keys for ServiceAccounts' tokens cannot be read ({why}): the operator needs the ClusterRole \
                 system:service-account-issuer-discovery, and the API server an HTTPS issuer"
            );
            return Ok(Some(Problem { reason: "AccessWaits", message }));
        }
    };
    match apply(client, &build::token_keys(database, KEYS_FILE, &keys)).await {
        Ok(_) => Ok(None),
        Err(error) => error.into_problem().map(Some),
    }
}

async fn read(client: &Client) -> Result<String, String> {
    let get = |path: &'static str, member: &'static str| async move {
        let request = hyper::Request::get(path).body(Vec::new()).expect("the path is a valid URI");
        let mut document: Value =
            client.request(request).await.map_err(|error| format!("{path}: {error}"))?;
        document.get_mut(member).map(Value::take).ok_or_else(|| format!("{path} lacks `{member}`"))
    };
    let issuer = get("/.well-known/openid-configuration", "issuer").await?;
    let keys = get("/openid/v1/jwks", "keys").await?;
    Ok(json!({ "issuer": issuer, "keys": keys }).to_string())
}
