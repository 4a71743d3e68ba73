//! `Database`: what a person asks for.

use crate::access::Access;
use crate::clusters::KubernetesCluster;
use crate::logical::LogicalDatabase;
use crate::moves::Approval;
use crate::status::DatabaseStatus;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A distributed SQL database that PostgreSQL clients use.
///
/// Names of pods and Services begin with its name, so that is short.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "meridiandb.dev",
    version = "v1alpha1",
    kind = "Database",
    namespaced,
    status = "DatabaseStatus",
    derive = "PartialEq",
    shortname = "mdb",
    category = "meridian",
    doc = "A distributed SQL database that PostgreSQL clients use. `kubectl get secret NAME-app` has the address and password for applications.",
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
    printcolumn(name = "Cells", type_ = "string", json_path = ".status.cells", description = "cells that are ready, of those wanted"),
    printcolumn(name = "Routers", type_ = "integer", json_path = ".status.routers"),
    printcolumn(name = "Doing", type_ = "string", json_path = ".status.operation.message"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    scale(
        spec_replicas_path = ".spec.routers.replicas",
        status_replicas_path = ".status.routers",
        label_selector_path = ".status.routerSelector"
    ),
    validation = Rule::new("self.metadata.name.size() <= 20 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')")
        .message("metadata.name must have at most 20 characters, begin with a letter and contain no dot: names of pods begin with it"),
)]
#[x_kube(validation = Rule::new("self.regions.map(r, has(r.witness) && r.witness ? 0 : r.cells).sum() >= self.replicas")
    .message("regions have fewer cells than replicas: each copy of a range needs a cell of its own; add cells"))]
#[x_kube(validation = Rule::new("self.regions.all(a, self.regions.all(b, a.name == b.name || !(has(a.zones) ? a.zones : [a.name]).exists(z, z in (has(b.zones) ? b.zones : [b.name]))))")
    .message("a zone belongs to one region: name each zone once (a region without zones is a zone of its own name)"))]
#[x_kube(validation = Rule::new("oldSelf.regions.all(a, self.regions.all(b, a.name == b.name || !(has(a.zones) ? a.zones : [a.name]).exists(z, z in (has(b.zones) ? b.zones : [b.name]))))")
    .message("a zone cannot move to another region while its cells hold rows: add the region with new zones, then remove the old one"))]
#[x_kube(validation = Rule::new("self.databases.all(d, (!has(d.primaryRegion) || self.regions.exists(r, r.name == d.primaryRegion)) && (!has(d.regions) || d.regions.all(n, self.regions.exists(r, r.name == n))))")
    .message("databases[].primaryRegion and databases[].regions must be among regions[].name: add the region with its cells first; a region that a database uses goes last"))]
#[x_kube(validation = Rule::new("self.databases.all(d, !has(d.tables) || d.tables.all(t, !has(t.region) || (has(d.regions) ? t.region in d.regions || (has(d.primaryRegion) && t.region == d.primaryRegion) : self.regions.exists(r, r.name == t.region))))")
    .message("databases[].tables[].region must be one of the database's regions"))]
#[x_kube(validation = Rule::new("self.databases.all(d, !has(d.primaryRegion) || (has(d.survive) && d.survive == 'Region') || self.regions.all(r, r.cells >= self.replicas || (has(d.superRegions) && d.superRegions.exists(s, has(s.survive) && r.name in s.regions)) || (has(d.regions) && !(r.name in d.regions) && r.name != d.primaryRegion)))")
    .message("each region of a database needs as many cells as there are replicas, because all that vote lie in the region of their rows: add cells, name fewer regions in databases[].regions, or choose survive: Region"))]
#[x_kube(validation = Rule::new("self.databases.all(d, !has(d.survive) || d.survive != 'Region' || self.regions.filter(r, !has(d.regions) || r.name in d.regions || (has(d.primaryRegion) && r.name == d.primaryRegion)).map(r, has(r.witness) && r.witness ? 1 : r.cells > 2 ? 2 : r.cells).sum() >= 5)")
    .message("survive: Region needs at least three regions, with room for five copies of which no region has more than two: add regions or cells, or choose survive: Zone"))]
#[x_kube(validation = Rule::new("self.databases.all(d, !has(d.survive) || d.survive != 'ZoneAndNode' || self.regions.all(r, (r.cells >= 6 && has(r.zones) && size(r.zones) >= 3) || (has(d.superRegions) && d.superRegions.exists(s, has(s.survive) && r.name in s.regions)) || (has(d.regions) && !(r.name in d.regions) && has(d.primaryRegion) && r.name != d.primaryRegion)))")
    .message("survive: ZoneAndNode needs six cells and three zones in each region of the database: add cells and zones, or choose survive: Zone"))]
#[x_kube(validation = Rule::new("self.databases.all(d, !has(d.superRegions) || d.superRegions.all(s, self.regions.filter(r, r.name in s.regions && (!has(d.regions) || r.name in d.regions || (has(d.primaryRegion) && r.name == d.primaryRegion))).size() == size(s.regions)))")
    .message("databases[].superRegions[].regions must be among the database's regions"))]
#[x_kube(validation = Rule::new("self.databases.all(d, !has(d.superRegions) || d.superRegions.all(s, !(has(s.survive) ? s.survive == 'Region' : has(d.survive) && d.survive == 'Region') || self.regions.map(r, !(r.name in s.regions) ? 0 : has(r.witness) && r.witness ? 1 : r.cells > 2 ? 2 : r.cells).sum() >= 5))")
    .message("a super region that survives a region needs at least three members, with room for five replicas of which no region has more than two: add members or cells, or give it survive: Zone"))]
#[x_kube(validation = Rule::new("self.databases.all(d, !has(d.superRegions) || d.superRegions.all(s, !has(s.survive) || s.survive == 'Region' || self.regions.all(r, !(r.name in s.regions) || (s.survive == 'Zone' ? r.cells >= self.replicas : r.cells >= 6 && has(r.zones) && size(r.zones) >= 3))))")
    .message("each member of a super region needs as many cells as there are replicas for survive: Zone, and six cells in three zones for survive: ZoneAndNode"))]
#[x_kube(validation = Rule::new("self.databases.all(d, !has(d.superRegions) || d.superRegions.all(s, self.regions.exists(r, r.name in s.regions && !(has(r.witness) && r.witness))))")
    .message("a super region needs a member that is not a witness"))]
#[x_kube(validation = Rule::new("self.regions.all(a, !has(a.columnar) || self.regions.all(b, !b.name.endsWith('-columnar') && (!has(b.zones) || b.zones.all(z, !z.endsWith('-columnar')))))")
    .message("beside regions[].columnar no region or zone may have a name that ends in -columnar: the pods of columnar cells are called so"))]
#[x_kube(validation = Rule::new("!has(self.schema) || self.schema.all(s, !has(s.database) || self.databases.exists(d, d.name == s.database))")
    .message("schema[].database must be one of databases[].name"))]
#[x_kube(validation = Rule::new("!has(self.users) || self.users.all(u, !self.databases.exists(d, d.owner == u.name))")
    .message("users[].name is the owner of a database already: remove it from users"))]
#[x_kube(validation = Rule::new("has(self.clusters) || ((has(self.tls) && has(self.tls.secretName)) == (has(oldSelf.tls) && has(oldSelf.tls.secretName)) && (!has(self.tls) || !has(self.tls.secretName) || self.tls.secretName == oldSelf.tls.secretName))")
    .message("tls.secretName cannot change: running cells would not trust new ones; put the new CA into the same Secret"))]
#[x_kube(validation = Rule::new("!has(self.tls) || !has(self.tls.secretName) || !has(self.tls.readyMade) || !self.tls.readyMade")
    .message("tls.secretName and tls.readyMade exclude each other: give either a CA or the certificates"))]
#[x_kube(validation = Rule::new("self.regions.all(r, has(self.clusters) ? has(r.cluster) && self.clusters.exists(c, c.name == r.cluster && !(has(c.lost) && c.lost)) : !has(r.cluster))")
    .message("with clusters, and only then, each region names one of them as its cluster: take the regions of a lost cluster out"))]
#[x_kube(validation = Rule::new("has(self.clusters) == has(self.revision)")
    .message("clusters and revision go together: begin with revision 1, and raise it with each change"))]
#[x_kube(validation = Rule::new("!has(oldSelf.revision) || (has(self.revision) && self.revision >= oldSelf.revision)")
    .message("revision cannot fall, and clusters cannot go: to undo a change, give the earlier manifest a higher revision"))]
#[x_kube(validation = Rule::new("!has(self.clusters) || (has(self.tls) && (has(self.tls.secretName) || (has(self.tls.readyMade) && self.tls.readyMade)))")
    .message("all clusters must trust one CA: set tls.secretName or tls.readyMade"))]
#[x_kube(validation = Rule::new("!has(self.clusters) || (has(self.operatorSecretName) && self.databases.all(d, has(d.secretName)) && (!has(self.users) || self.users.all(u, has(u.secretName))))")
    .message("all clusters must know the same passwords: set operatorSecretName, and secretName in each of databases and users"))]
#[x_kube(validation = Rule::new("!has(self.hibernate) || !self.hibernate || !has(self.clusters)")
    .message("hibernate is for a Database in one Kubernetes cluster, because all cells must stop together: leave it out"))]
#[x_kube(validation = Rule::new("!has(self.hibernate) || !self.hibernate || self.databases.all(d, !has(d.migrateFrom))")
    .message("hibernate and migrateFrom exclude each other, because the source would keep its log meanwhile: finish the migration first"))]
#[serde(rename_all = "camelCase")]
pub struct DatabaseSpec {
    /// Where rows may live, and how many cells (storage processes) each place has.
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    #[schemars(length(min = 1, max = 16))]
    pub regions: Vec<Region>,

    /// The Kubernetes clusters that the database spans. Apply the same manifest in each, in a namespace of the same name: each
    /// operator builds only its own regions. Adding or removing one restarts the cells, one after the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    #[x_kube(validation = Rule::new("self.all(a, self.all(b, a.name == b.name || a.domain != b.domain))").message("each cluster needs a domain of its own"))]
    #[x_kube(validation = Rule::new("self.all(a, self.all(b, a.name == b.name || !(has(a.founder) && a.founder && has(b.founder) && b.founder)))").message("only one cluster can be the founder"))]
    #[schemars(length(min = 1, max = 16))]
    pub clusters: Option<Vec<KubernetesCluster>>,

    /// With `clusters`: raise it with each change of the manifest, or of a Secret, ConfigMap or resource that goes with it. A cluster
    /// with a lower one leaves SQL to the others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub revision: Option<i64>,

    /// Replicas of each range of rows, each on another cell, spread over regions and zones: 3 survive the loss of one, 5 of two; 6 also keep every commit when three are lost.
    #[serde(default = "three")]
    #[x_kube(validation = Rule::new("self == 3 || self == 5 || self == 6").message("replicas must be 3, 5 or 6: four survive no more than three"))]
    pub replicas: i32,

    /// SQL processes. They have no state: change their number as you like.
    #[serde(default)]
    pub routers: Routers,

    /// Databases to create. One that is taken out of this list stays.
    #[serde(default = "app")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    #[schemars(length(min = 1, max = 32))]
    pub databases: Vec<LogicalDatabase>,

    /// Roles with a login, beside the owners of databases. What they may do is for GRANT to say. One that is taken out stays.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    #[schemars(length(max = 64))]
    pub users: Option<Vec<User>>,

    /// Who may log in, from where and how. With this field, the manifest owns all rules, maps, token providers and clients' CAs, and
    /// `{}` removes them. Without it, SQL manages them, and they stay as they are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access: Option<Access>,

    /// A Secret of yours whose key `password` is the password of the operator's own role. Without it, one is generated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub operator_secret_name: Option<String>,

    /// SQL from ConfigMaps, run in this order by the database's owner: each text once, and again when it changes. Nothing is ever
    /// dropped unless a text says so. `meridian_catalog.scripts` shows what has run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub schema: Option<Vec<Script>>,

    /// Manual: a change that moves data waits in `status.plans` until its hash is in `approvedPlans`. Without it, changes run at once,
    /// unless they widen a border.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<Approval>,

    /// Hashes from `status.plans`, in quotes. A plan that has changed has another hash. Take one out when its change is done, or it
    /// also approves the same plan at a later time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = ListMerge::Set)]
    #[schemars(length(max = 64), inner(length(max = 16), regex(pattern = "^[0-9a-f]{16}$")))]
    pub approved_plans: Option<Vec<String>>,

    /// The container image of cells and routers. Without it, the operator's own: then an upgrade of the operator upgrades the
    /// database too, one cell after the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self.matches('^[a-z0-9][^ ]*$')").message("image must be a container image such as registry/name:tag"))]
    #[schemars(length(max = 500))]
    pub image: Option<String>,

    /// Keeps the way back to the previous image open. While this is true, an upgrade is not finished and its new features are refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold_upgrade: Option<bool>,

    /// Secrets for pulling the image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    pub image_pull_secrets: Option<Vec<PullSecret>>,

    /// Annotations of the ServiceAccount, such as `eks.amazonaws.com/role-arn` for `ambientIdentity`. A change restarts the routers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_account_annotations: Option<BTreeMap<String, String>>,

    /// Certificates between the processes, and for SQL clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Tls>,

    /// Cells and routers send traces of statements to a collector of OpenTelemetry. A change restarts them, one after the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traces: Option<Traces>,

    /// Who tells cells and routers the error of their clocks, for external consistency. Without it, the node's kernel. A change
    /// restarts them, one after the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_source: Option<ClockSource>,

    /// What becomes of volumes, CA and passwords when this resource is deleted. Retain: they stay, and a Database of the same name
    /// takes them up again. Delete: nothing is left.
    #[serde(default)]
    pub reclaim_policy: ReclaimPolicy,

    /// The operator changes nothing while this is true. The database goes on.
    #[serde(default)]
    pub paused: bool,

    /// Stops all pods and keeps the volumes, once running backups have finished. Other changes of the spec wait until it has woken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hibernate: Option<bool>,
}

fn three() -> i32 {
    3
}
fn app() -> Vec<LogicalDatabase> {
    vec![LogicalDatabase { name: "app".to_owned(), owner: "app".to_owned(), ..Default::default() }]
}

/// A place where rows may live.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[x_kube(validation = Rule::new("!has(self.zones) || self.zones.size() <= self.cells")
    .message("a region needs at least as many cells as zones: add cells or name fewer zones"))]
#[x_kube(validation = Rule::new("(has(self.witness) && self.witness) == (has(oldSelf.witness) && oldSelf.witness)")
    .message("witness cannot change for cells that exist: add another region, then remove this one"))]
#[x_kube(validation = Rule::new("!has(self.columnar) || !has(self.witness) || !self.witness")
    .message("a witness region holds no rows, so it cannot have columnar cells"))]
#[x_kube(validation = Rule::new("!has(self.columnar) || self.name.size() <= 21")
    .message("a region with columnar cells has a name of at most 21 characters: the names of their pods contain it"))]
#[x_kube(validation = Rule::new("!has(oldSelf.cluster) || (has(self.cluster) && self.cluster == oldSelf.cluster)")
    .message("a region cannot move to another cluster: add another region there, then remove this one"))]
#[serde(rename_all = "camelCase")]
pub struct Region {
    /// As SQL names it, such as eu-west. Its cells and routers run on nodes whose label topology.kubernetes.io/region has this
    /// value, unless `nodeSelector` gives that label another.
    #[x_kube(validation = Rule::new("self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')").message("a region's name has small letters, digits and hyphens, and begins with a letter"))]
    #[schemars(length(min = 1, max = 30))]
    pub name: String,

    /// The one of `clusters` that runs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 30))]
    pub cluster: Option<String>,

    /// Storage processes, each with a volume of its own, spread over the zones. Fewer than before: their rows move to others first.
    #[schemars(range(min = 1, max = 100))]
    pub cells: i32,

    /// Its cells vote and keep the log, but no rows: one small cell lets databases of two other regions say `survive: Region`.
    /// The log holds rows, so for residency the region has a copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub witness: Option<bool>,

    /// Failure domains within the region: values of the nodes' label topology.kubernetes.io/zone. Without them the region is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = ListMerge::Set)]
    #[x_kube(validation = Rule::new("self.all(z, z.size() <= 30 && z.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$'))").message("a zone's name has at most 30 small letters, digits and hyphens, and begins with a letter"))]
    #[schemars(length(min = 1, max = 8), inner(length(max = 63)))]
    pub zones: Option<Vec<String>>,

    /// Further labels that its nodes must have. Set topology.kubernetes.io/region here if the nodes have another name for the region.
    /// If the only region is named local, its nodes need just these labels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_selector: Option<BTreeMap<String, String>>,

    /// The volume of each cell.
    #[serde(default)]
    pub storage: Storage,

    /// CPU and memory of each cell. A change restarts them one after the other.
    #[serde(default = "cell_amounts")]
    pub resources: Amounts,

    /// Further cells, which keep the columnar replicas of the region's tables, so that analytics take nothing from transactions.
    /// Without them, those replicas are stored beside the rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub columnar: Option<ColumnarCells>,
}

/// Cells that keep columnar replicas. They never vote, so no write waits for them.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ColumnarCells {
    /// How many. Each replica of a range needs a cell of its own.
    #[schemars(range(min = 1, max = 100))]
    pub cells: i32,

    /// Labels that their nodes have beside those of the region, such as that of a pool with more cores.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_selector: Option<BTreeMap<String, String>>,

    /// The volume of each. It holds the rows of the copied tables, and their columns.
    #[serde(default)]
    pub storage: Storage,

    /// CPU and memory of each. A change restarts them one after the other.
    #[serde(default = "cell_amounts")]
    pub resources: Amounts,
}

/// The volume of a cell.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[x_kube(validation = Rule::new("has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)")
    .message("storageClassName cannot change for volumes that exist: add a region or zone with the new class, then remove the old one"))]
#[serde(rename_all = "camelCase")]
pub struct Storage {
    /// How much, such as 100Gi. It can grow where the storage class allows it, and never shrink.
    #[serde(default = "ten_gib")]
    #[x_kube(validation = Rule::new("isQuantity(self) && quantity(self).compareTo(quantity('1Gi')) >= 0").message("storage.size must be an amount of at least 1Gi, such as 100Gi"))]
    #[x_kube(validation = Rule::new("!isQuantity(self) || !isQuantity(oldSelf) || quantity(self).compareTo(quantity(oldSelf)) >= 0").message("storage.size cannot shrink: add cells with smaller volumes in another zone, then remove these"))]
    #[schemars(length(max = 20))]
    pub size: String,

    /// Without it, the cluster's default class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage_class_name: Option<String>,
}

fn ten_gib() -> String {
    "10Gi".to_owned()
}
impl Default for Storage {
    fn default() -> Storage {
        Storage { size: ten_gib(), storage_class_name: None }
    }
}

/// CPU and memory, as Kubernetes counts them.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
pub struct Amounts {
    /// What a node must have left, such as cpu and memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requests: Option<BTreeMap<String, Quantity>>,
    /// What it gets at most.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<BTreeMap<String, Quantity>>,
}

fn requests(cpu: &str, memory: &str) -> Amounts {
    let amount = |name: &str, value: &str| (name.to_owned(), Quantity(value.to_owned()));
    Amounts { requests: Some([amount("cpu", cpu), amount("memory", memory)].into()), limits: None }
}
/// Enough to look at it on a laptop; for load, give cells whole cores.
fn cell_amounts() -> Amounts {
    requests("100m", "256Mi")
}
fn router_amounts() -> Amounts {
    requests("100m", "128Mi")
}

/// SQL processes.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[x_kube(validation = Rule::new("!has(self.externalTrafficPolicy) || self.serviceType != 'ClusterIP'")
    .message("externalTrafficPolicy needs the serviceType NodePort or LoadBalancer"))]
#[x_kube(validation = Rule::new("!has(self.loadBalancerSourceRanges) || self.serviceType == 'LoadBalancer'")
    .message("loadBalancerSourceRanges needs the serviceType LoadBalancer"))]
#[serde(rename_all = "camelCase")]
pub struct Routers {
    /// The number of routers, divided among the regions of this Kubernetes cluster. Every region except a witness gets at least one,
    /// and should have two. Leave it out under an autoscaler.
    #[serde(default = "two")]
    #[schemars(range(min = 1, max = 1000))]
    pub replicas: i32,
    /// How clients reach the Service of the database's name, or with `proxyProtocol` the Service `NAME-proxied`.
    #[serde(default)]
    pub service_type: ServiceType,
    /// Annotations of that Service, such as those that configure a cloud's load balancer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_annotations: Option<BTreeMap<String, String>>,
    /// With Local, that Service keeps the addresses of clients, so that access rules see them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external_traffic_policy: Option<ExternalTrafficPolicy>,
    /// The address ranges that its load balancer admits, such as 203.0.113.0/24.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64), inner(length(max = 50), regex(pattern = "^[0-9a-f:.]+/[0-9]+$")))]
    pub load_balancer_source_ranges: Option<Vec<String>>,
    /// Adds the Service `NAME-proxied`, whose connections must begin with a PROXY header. The Service of the database's name stays
    /// for clients within the cluster. A change restarts the routers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_protocol: Option<ProxyProtocol>,
    /// CPU and memory of each.
    #[serde(default = "router_amounts")]
    pub resources: Amounts,
    /// A router that is to go gets no new clients, and waits up to so many seconds for its present ones to disconnect. Choose more
    /// than the lifetime of a connection in your pools: then none is ever cut. Without it, sessions end after their transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 86_400))]
    pub linger_seconds: Option<i32>,
    /// Sessions that each router serves, 503 if not set. The last three are kept for superusers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 4, max = 100_000))]
    pub max_connections: Option<i32>,
    /// Refuses clients that do not use TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub require_tls: Option<bool>,
    /// A superuser must show the certificate of the Secret `NAME-operator-tls` besides the password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub require_superuser_certificate: Option<bool>,
    /// Logs each log-in. Refused ones are always logged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_connections: Option<bool>,
    /// Serves the console over TLS, on port 8443 of the Services `NAME-console-REGION`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub console: Option<bool>,
    /// Cells also serve SQL, and the Service `NAME-leaseholder-REGION` leads to the one with most load. A change restarts the cells.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_cells: Option<bool>,
    /// Gives each router a volume of this size, such as 20Gi, for the rows that large queries spill. It has the storage class of the
    /// region's cells, and is deleted with its pod. Without it, they spill to the node's disk. A change restarts the routers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = "^[1-9][0-9]{0,5}(Gi|Ti)$"))]
    pub spill_volume_size: Option<String>,
    /// Further labels of the pods, such as `azure.workload.identity/use`. They cannot replace the operator's own labels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_labels: Option<BTreeMap<String, String>>,
}

fn two() -> i32 {
    2
}
impl Default for Routers {
    fn default() -> Routers {
        Routers {
            replicas: two(),
            service_type: ServiceType::default(),
            service_annotations: None,
            external_traffic_policy: None,
            load_balancer_source_ranges: None,
            proxy_protocol: None,
            resources: router_amounts(),
            linger_seconds: None,
            max_connections: None,
            require_tls: None,
            require_superuser_certificate: None,
            log_connections: None,
            console: None,
            in_cells: None,
            spill_volume_size: None,
            pod_labels: None,
        }
    }
}

/// As of a Kubernetes Service.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ServiceType {
    #[default]
    ClusterIP,
    NodePort,
    LoadBalancer,
}

/// The field of the same name in a Kubernetes Service.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExternalTrafficPolicy {
    Cluster,
    Local,
}

/// Load balancers that send the client's address in a PROXY header, of version 1 or 2.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct ProxyProtocol {
    /// The address ranges from which they connect. Anybody in these ranges can claim any address.
    #[schemars(length(min = 1, max = 64), inner(length(max = 50), regex(pattern = "^[0-9a-f:.]+/[0-9]+$")))]
    pub proxies: Vec<String>,
}

/// A role with a login.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct User {
    #[x_kube(validation = Rule::new("self.matches('^[a-z]([a-z0-9_]*[a-z0-9])?$') && self != 'meridian'").message("a role's name has small letters, digits and underscores, begins with a letter, and is not meridian, which is the operator's"))]
    #[schemars(length(min = 1, max = 40))]
    pub name: String,
    /// A Secret of yours whose key `password` is the role's password. Without it, the Secret `NAME-user-` and this name is generated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,
}

/// SQL to run.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Script {
    /// In the same namespace. Its keys run in their alphabetical order, each in one transaction.
    #[schemars(length(min = 1, max = 253))]
    pub config_map_name: String,
    /// Only this key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Without it, the first of `databases`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40))]
    pub database: Option<String>,
}

/// A Secret of type kubernetes.io/dockerconfigjson.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
pub struct PullSecret {
    pub name: String,
}

/// Certificates.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct Tls {
    /// A Secret with the certificate and key of a CA (`tls.crt`, `tls.key`, as cert-manager makes them), which signs those of the
    /// processes. Without it, the operator makes a CA and keeps it in the Secret `NAME-ca`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,

    /// The certificates come ready-made, as from cert-manager, so the cluster holds no key that signs. They are in the Secrets
    /// `NAME-cert.operator`, `NAME-cert.cell.REGION` and `NAME-cert.router.REGION`, each with `tls.crt`, `tls.key` and `ca.crt`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready_made: Option<bool>,

    /// A Secret whose key `ca.crt` has further CAs to trust. Several clusters change their CA with it, each at its own pace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub trust_secret_name: Option<String>,
}

/// Where traces go.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Traces {
    /// The collector's OTLP port for gRPC, such as `http://collector.monitoring:4317`.
    #[schemars(length(max = 500), regex(pattern = "^https?://[^ ]+$"))]
    pub endpoint: String,
    /// The share of statements that are traced, from 0 to 1; without it, 0.01. A `traceparent` decides for its own statement.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1))]
    pub sample: Option<f64>,
}

/// `NodeChrony` asks the chronyd of the pod's node on UDP port 323, and the kernel while that does not answer.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockSource {
    Kernel,
    NodeChrony,
}

/// What becomes of data when the resource is deleted.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ReclaimPolicy {
    #[default]
    Retain,
    Delete,
}
