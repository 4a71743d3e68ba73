//! `BackupLocation`: where each region of a database keeps its backups.

use crate::status::ReadyStatus;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Buckets or volumes for backups.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "meridiandb.dev",
    version = "v1alpha1",
    kind = "BackupLocation",
    namespaced,
    status = "ReadyStatus",
    derive = "PartialEq",
    category = "meridian",
    doc = "Where each region of a Database keeps its backups. Its name in SQL is metadata.name with underscores for hyphens. Routers restart, one after the other, to mount the Secrets and volumes of their region. Deleting it deletes no backup.",
    printcolumn(name = "Database", type_ = "string", json_path = ".spec.databaseRef"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("self.metadata.name.matches('^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$')")
        .message("metadata.name is the location's name in SQL, with underscores for hyphens: it must begin with a letter, have at most 63 characters and no dot"),
)]
#[x_kube(validation = Rule::new("self.sites.all(a, has(a.superRegion) || self.sites.exists_one(b, has(a.region) ? has(b.region) && a.region == b.region : !has(b.region) && !has(b.superRegion)))")
    .message("a region has one site, and only one site may be without a region"))]
#[x_kube(validation = Rule::new("self.sites.all(a, !has(a.superRegion) || self.sites.exists_one(b, has(b.superRegion) && a.superRegion.name == b.superRegion.name))")
    .message("a super region has one site"))]
#[serde(rename_all = "camelCase")]
pub struct BackupLocationSpec {
    /// The Database, in the same namespace.
    #[schemars(length(min = 1, max = 20))]
    pub database_ref: String,
    /// A bucket or a volume for each region. A region of a database with `placement: Restricted` must have one of its own,
    /// unless its super region has one.
    #[schemars(length(min = 1, max = 17))]
    pub sites: Vec<Site>,
}

/// A bucket or a volume.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[x_kube(validation = Rule::new("has(self.url) != has(self.volume)").message("a site has either url or volume"))]
#[x_kube(validation = Rule::new("!has(self.url) || has(self.credentials) != self.ambientIdentity")
    .message("a bucket needs either credentials or ambientIdentity: true"))]
#[x_kube(validation = Rule::new("!has(self.volume) || !(has(self.credentials) || self.ambientIdentity || has(self.endpoint) || has(self.bucketRegion) || has(self.account) || has(self.ca))")
    .message("credentials, ambientIdentity, endpoint, bucketRegion, account and ca are for a url, not for a volume"))]
#[x_kube(validation = Rule::new("!has(self.region) || !has(self.superRegion)")
    .message("a site is for either a region or a superRegion"))]
#[serde(rename_all = "camelCase")]
pub struct Site {
    /// One of the Database's regions. Only its routers reach the site. Without it, the site takes the rows that have no site of
    /// their own and may leave their region, and all routers reach it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 30))]
    pub region: Option<String>,
    /// Instead of `region`: the routers of all members reach the site, so backups go on when one member is lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub super_region: Option<SiteSuperRegion>,
    /// `s3://bucket/prefix`, `gs://bucket/prefix` or `az://container/prefix`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self.matches('^(s3|gs|az)://[^ @?#]+$')").message("url begins with s3://, gs:// or az://, and has no user, password or query: those belong into the Secret of credentials"))]
    #[schemars(length(max = 500))]
    pub url: Option<String>,
    /// A folder on a volume, instead of a bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume: Option<SiteVolume>,
    /// The address of a server that is not the cloud's own, such as `https://minio.storage:9000`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 500), regex(pattern = "^https?://[^ @]+$"))]
    pub endpoint: Option<String>,
    /// The cloud's name for the region of the bucket, such as eu-west-1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub bucket_region: Option<String>,
    /// For Azure: the storage account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub account: Option<String>,
    /// For S3, the lines `aws_access_key_id = ...` and `aws_secret_access_key = ...`; for GCS, the JSON key of a service account;
    /// for Azure, a line `account_key = ...` or `sas_token = ...`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials: Option<SecretKey>,
    /// Uses the identity that the cloud gives to the routers' pods. Their ServiceAccount has the name of the Database.
    #[serde(default)]
    pub ambient_identity: bool,
    /// Certificates to trust for `endpoint`, as PEM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<SecretKey>,
    /// Keys of at least 32 characters, one on each line. The first encrypts, and all decrypt. Keep a copy outside of this cluster:
    /// without it nothing can be restored. Without this field, backups are not encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption_key: Option<SecretKey>,
}

/// The super region whose rows a site stores.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct SiteSuperRegion {
    /// Its name in SQL.
    #[schemars(length(min = 1, max = 30), regex(pattern = "^[a-z]([-_a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// The members whose routers serve the site. If the super region exists, a region gets the site's Secrets only while it is a member.
    #[x_kube(merge_strategy = ListMerge::Set)]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 30)))]
    pub regions: Vec<String>,
}

/// A folder on a volume.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct SiteVolume {
    /// A PersistentVolumeClaim of yours. All routers of the site mount it, so on several nodes it must be ReadWriteMany.
    #[schemars(length(max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub claim_name: String,
    /// Without it, the top of the volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200), regex(pattern = "^[-_a-zA-Z0-9]+(/[-_a-zA-Z0-9]+)*$"))]
    pub folder: Option<String>,
}

/// A key of a Secret in the same namespace. What changes in it is taken over without a restart.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct SecretKey {
    #[schemars(length(max = 253), regex(pattern = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    #[schemars(length(max = 253), regex(pattern = "^[-_a-zA-Z0-9][-._a-zA-Z0-9]*$"))]
    pub key: String,
}
