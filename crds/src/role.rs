//! `DatabaseRole`: a role with its log-in, memberships, settings and grants.

#![allow(clippy::duplicated_attributes, reason = "several printed columns have the same type")]

use crate::database::ReclaimPolicy;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A role of a Database.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "meridiandb.dev",
    version = "v1alpha1",
    kind = "DatabaseRole",
    namespaced,
    status = "DatabaseRoleStatus",
    derive = "PartialEq",
    category = "meridian",
    doc = "A role with its log-in, memberships, settings and grants. The operator restores whatever SQL removes of these, and revokes only what this resource has declared. Deleting the resource ends the role's log-in.",
    printcolumn(name = "Database", type_ = "string", json_path = ".spec.databaseRef"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason"),
    printcolumn(name = "Secret", type_ = "string", json_path = ".status.secretName"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.metadata.name.matches('^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$')")
        .message("metadata.name must begin with a letter, have at most 63 characters and no dot: give any other name in spec.name"),
)]
#[x_kube(validation = Rule::new("[has(self.password), has(self.certificate) && self.certificate, has(self.serviceAccounts)].filter(x, x).size() <= 1")
    .message("a role logs in by at most one of password, certificate and serviceAccounts: for another method, add a role with this one in its inRoles"))]
#[x_kube(validation = Rule::new("self.databaseRef == oldSelf.databaseRef && has(self.name) == has(oldSelf.name) && (!has(self.name) || self.name == oldSelf.name)")
    .message("databaseRef and name cannot change: make another DatabaseRole"))]
#[serde(rename_all = "camelCase")]
pub struct DatabaseRoleSpec {
    /// The Database, in the same namespace.
    #[schemars(length(min = 1, max = 20))]
    pub database_ref: String,

    /// The role's name in SQL. Without it, metadata.name with underscores for hyphens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[A-Za-z0-9_][-A-Za-z0-9_.@]*$"))]
    pub name: Option<String>,

    /// The role logs in with a password. `{}` generates one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<RolePassword>,

    /// The role logs in with a client certificate, which the operator issues and renews.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<bool>,

    /// Pods of these ServiceAccounts log in with their token as the password. The token's audience must be `DATABASE.NAMESPACE.svc`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub service_accounts: Option<Vec<ServiceAccountName>>,

    /// Whether it has the privileges of its roles without SET ROLE. Without it, true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inherit: Option<bool>,

    /// The attribute CREATEDB.
    #[serde(default)]
    pub create_db: bool,

    /// The attribute CREATEROLE.
    #[serde(default, rename = "createRole")]
    pub can_create_roles: bool,

    /// The attribute REPLICATION, which consumers of change streams need.
    #[serde(default)]
    pub replication: bool,

    /// The attribute BYPASSRLS.
    #[serde(default, rename = "bypassRls")]
    pub bypasses_rls: bool,

    /// The most sessions that it may have on each router. Without it, there is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 100_000))]
    pub connection_limit: Option<i32>,

    /// The roles that it is a member of. None may lead to a superuser. One that does not exist yet is waited for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Set)]
    #[schemars(length(max = 64), inner(length(min = 1, max = 63)))]
    pub in_roles: Vec<String>,

    /// Defaults for its sessions, such as `statement_timeout: 30s`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 64))]
    pub settings: BTreeMap<String, String>,

    /// Its privileges. Each grant includes CONNECT on the database and USAGE on the schema.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub grants: Vec<Grant>,

    /// Takes over a role that exists already. Its attributes and its log-in are replaced, and its other privileges stay.
    #[serde(default)]
    pub adopt: bool,

    /// Retain: when this resource is deleted, the role loses only its log-in. Delete: it is dropped too, unless it owns objects or has
    /// privileges that this resource has not declared.
    #[serde(default)]
    pub reclaim_policy: ReclaimPolicy,
}

/// The password of a role.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct RolePassword {
    /// A Secret of yours whose key `password` is the password, which is not copied to the role's Secret. A Database with `clusters` needs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: Option<String>,

    /// The password is refused after this time, such as 2027-06-30T00:00:00Z.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub valid_until: Option<Time>,
}

/// A ServiceAccount.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct ServiceAccountName {
    /// Its name.
    #[schemars(length(min = 1, max = 253), regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub name: String,

    /// Without it, the namespace of this resource.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub namespace: Option<String>,
}

/// Privileges in one schema.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[x_kube(validation = Rule::new("!has(self.tables) || !self.allTables").message("tables and allTables exclude each other"))]
#[x_kube(validation = Rule::new("has(self.privileges) == (has(self.tables) || self.allTables)")
    .message("privileges go with tables or allTables: give both, or neither for the schema alone"))]
#[serde(rename_all = "camelCase")]
pub struct Grant {
    /// The database's name in SQL.
    #[schemars(length(min = 1, max = 63))]
    pub database: String,

    /// The schema's name, without quotes.
    #[serde(default = "public")]
    #[x_kube(validation = Rule::new("!self.startsWith('pg_') && !(self in ['information_schema', 'meridian_catalog'])")
        .message("system schemas take no grants: put pg_monitor into inRoles instead"))]
    #[schemars(length(min = 1, max = 63))]
    pub schema: String,

    /// Tables and views, without quotes, with the sequences of their serial columns. One that does not exist yet is waited for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 100), inner(length(min = 1, max = 63)))]
    pub tables: Vec<String>,

    /// All tables, views and sequences of the schema. Those that the database's or the schema's owner creates are included at once,
    /// and others within a minute.
    #[serde(default)]
    pub all_tables: bool,

    /// The privileges on those tables. On their sequences, SELECT gives SELECT, and INSERT or UPDATE gives USAGE.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 7))]
    pub privileges: Vec<TablePrivilege>,

    /// The role may create objects in the schema.
    #[serde(default)]
    pub create: bool,
}

fn public() -> String {
    "public".to_owned()
}

/// A privilege on a table.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "UPPERCASE")]
pub enum TablePrivilege {
    Select,
    Insert,
    Update,
    Delete,
    Truncate,
    References,
    Trigger,
}

/// The state of the role, as the operator last saw it.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct DatabaseRoleStatus {
    /// The generation of the spec that the conditions are about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,

    /// Ready: the role is as the spec says. Stalled: it was refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".to_owned()]))]
    pub conditions: Vec<Condition>,

    /// The Secret with the address, the server's CA, and the password or certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,
}
