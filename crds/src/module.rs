//! `PolicyModule`: a policy in WebAssembly that tables of a database can use.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A policy module of a database.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "meridiandb.dev",
    version = "v1alpha1",
    kind = "PolicyModule",
    namespaced,
    status = "PolicyModuleStatus",
    derive = "PartialEq",
    category = "meridian",
    doc = "A policy in WebAssembly: it says in which region the rows of a table live, or where in the table they lie. The database tests it first; one that is refused changes nothing. Its name in SQL is metadata.name with underscores for hyphens. Deleted, it stays in the database, since tables may need it: DROP POLICY MODULE takes it out.",
    printcolumn(name = "Database", type_ = "string", json_path = ".spec.databaseRef"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason"),
    printcolumn(name = "Kind", type_ = "string", json_path = ".status.kind"),
    printcolumn(name = "Size", type_ = "integer", json_path = ".status.size", description = "bytes of its code"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.metadata.name.matches('^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$')")
        .message("metadata.name is the module's name in SQL, with underscores for hyphens: it must begin with a letter, have at most 63 characters and no dot"),
)]
#[x_kube(validation = Rule::new("[has(self.bytes), has(self.configMapRef), has(self.builtin), has(self.oci)].filter(x, x).size() == 1")
    .message("the module's code comes from exactly one of bytes, configMapRef and builtin, or from oci alone"))]
#[x_kube(validation = Rule::new("self.databaseRef == oldSelf.databaseRef && self.database == oldSelf.database")
    .message("databaseRef and database cannot change, since tables there use the module: make another PolicyModule"))]
#[x_kube(validation = Rule::new("self.mode == 'Enforce' || !has(self.kind) || self.kind == 'Residency'")
    .message("mode: Monitor is for kind: Residency, since a shard key says where a row is found again"))]
#[serde(rename_all = "camelCase")]
pub struct PolicyModuleSpec {
    /// The Database, in the same namespace.
    #[schemars(length(min = 1, max = 20))]
    pub database_ref: String,
    /// The database in it whose tables can use the module.
    #[serde(default = "app")]
    #[schemars(length(min = 1, max = 40))]
    pub database: String,
    /// The code, in base64: WebAssembly as a compiler leaves it, or a component.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("format" = "byte"))]
    pub bytes: Option<String>,
    /// The code is there. What changes in it is taken over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_map_ref: Option<ConfigMapKey>,
    /// The code comes with the database: by-country, by-column, deny-list, hash, hash-buckets, geo or tenant. An upgrade does not
    /// change what is in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub builtin: Option<String>,
    /// The code is an artifact in an OCI registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oci: Option<OciArtifact>,
    /// What the module asks for. It refuses what it does not know.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, String>,
    /// What the module must be for. One of the other kind is refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<PolicyKind>,
    /// Whether the tables that name it in the Database follow it.
    #[serde(default)]
    pub mode: Mode,
}

fn app() -> String {
    "app".to_owned()
}

/// A key of a ConfigMap in the same namespace.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct ConfigMapKey {
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// As `kubectl create configmap NAME --from-file=KEY=FILE` makes it.
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// An artifact with one layer of WebAssembly, as `oras push` and `kwctl push` make it.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct OciArtifact {
    /// `REGISTRY/REPOSITORY@sha256:DIGEST`, with the digest of the manifest. A tag before the `@` is ignored.
    #[x_kube(validation = Rule::new("self.matches('^[-a-zA-Z0-9.]+(:[0-9]+)?(/[a-z0-9][-a-z0-9._]*)+(:[-a-zA-Z0-9._]+)?@sha256:[0-9a-f]{64}$')")
        .message("reference must be REGISTRY/REPOSITORY@sha256:DIGEST, because a tag can move: `oras resolve` prints the digest"))]
    #[schemars(length(max = 500))]
    pub reference: String,

    /// A Secret of type kubernetes.io/dockerconfigjson with the credentials for the registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub pull_secret_name: Option<String>,

    /// A Secret whose key `ca.crt` has the registry's CA. It is trusted beside the CAs of the operator's image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub ca_secret_name: Option<String>,

    /// Connects without TLS. The digest still protects the code, but credentials travel in clear text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plain_http: Option<bool>,
}

/// What a module is for.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PolicyKind {
    /// It says where in a table's key space a row lies.
    ShardKey,
    /// It says in which region a row lives.
    Residency,
}

/// Whether rows follow a policy.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Mode {
    /// Rows live where it says, and one that it refuses is not written.
    #[default]
    Enforce,
    /// Nothing changes; `EXPLAIN RESIDENCY` counts what would.
    Monitor,
}

/// Tables use the module, and what its settings name is there. No reason to refuse it: a table that has it may come later.
pub const CONDITION_SETTINGS_KNOWN: &str = "SettingsKnown";

/// What the operator last saw.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct PolicyModuleStatus {
    /// The generation of the spec that all of this is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Ready: the database has the module as the spec says. SettingsKnown: columns and regions have the names in its settings; it is
    /// there while tables use the module. With a reason for programs and the database's own words for people.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,
    /// Digest of the code that is in force, which is that of before if the spec's is refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
    /// What the module in force is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<PolicyKind>,
    /// Bytes of the code in force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<i64>,
}
