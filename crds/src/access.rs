//! `spec.access` of a `Database`: who may log in, from where, and by which method.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// The rules for log-ins.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
#[serde(rename_all = "camelCase")]
pub struct Access {
    /// Rules in the syntax of pg_hba.conf. A log-in that matches none is refused. The rules of DatabaseRoles come first, or in place of
    /// the line `# DatabaseRoles`. Without this field, every role may use its password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 65_536))]
    pub rules: Option<String>,

    /// Maps from identities to roles, in the syntax of pg_ident.conf.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 65_536))]
    pub maps: Option<String>,

    /// Issuers of tokens, which rules name with `jwt provider=NAME`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    #[schemars(length(max = 16))]
    pub token_providers: Vec<TokenProvider>,

    /// A Secret whose key `ca.crt` has the CAs of clients' certificates. Its optional key `ca.crl` has their revocation lists, as PEM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub client_ca_secret_name: Option<String>,
}

/// An OpenID Connect issuer.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[x_kube(validation = Rule::new("!has(self.keys) || !has(self.keysUrl)").message("keys and keysUrl exclude each other: give one, or neither for discovery"))]
#[serde(rename_all = "camelCase")]
pub struct TokenProvider {
    /// Its name in rules.
    #[x_kube(validation = Rule::new("!self.startsWith('k8s_')").message("names that begin with k8s_ are reserved for the operator: choose another"))]
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[a-z][a-z0-9_]*$"))]
    pub name: String,

    /// The exact value of the claim `iss`.
    #[schemars(length(min = 1, max = 500))]
    pub issuer: String,

    /// The value that the claim `aud` must contain. Choose one that no other service accepts.
    #[schemars(length(min = 1, max = 500))]
    pub audience: String,

    /// The claim that identifies the client. Without it, `sub`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub identity_claim: Option<String>,

    /// The claim that lists the client's groups, which maps name as `group:NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub groups_claim: Option<String>,

    /// The HTTPS address of its keys. Without it and `keys`, routers discover the address from the issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 500))]
    pub keys_url: Option<String>,

    /// Its public keys as a JWKS, for routers that cannot reach the issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 32_768))]
    pub keys: Option<String>,

    /// A Secret whose key `ca.crt` has the CA of the issuer's HTTPS server. Without it, the CAs of the image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub ca_secret_name: Option<String>,

    /// Sessions end this long after their log-in: a number and one of s, m, h, d and w. Without it, they outlive their tokens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^[1-9][0-9]{0,5}[smhdw]$"))]
    pub session_max: Option<String>,
}
