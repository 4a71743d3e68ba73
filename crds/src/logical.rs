//! A database within the cluster: its owner, and where its rows live.

use crate::backup_jobs::BackupSource;
use crate::migration::MigrationSource;
use crate::moves::ShardBy;
use crate::purge::Purge;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A database within the cluster.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[x_kube(validation = Rule::new("has(self.primaryRegion) || !(has(self.regions) || has(self.survive) || has(self.placement))")
    .message("regions, survive and placement need primaryRegion"))]
#[x_kube(validation = Rule::new("!(has(self.survive) && has(self.placement) && self.survive == 'Region' && self.placement == 'Restricted')")
    .message("survive: Region and placement: Restricted exclude each other, since rows that must not leave a region are lost with it: choose survive: Zone or placement: Default"))]
#[x_kube(validation = Rule::new("has(self.primaryRegion) || !has(self.superRegions)")
    .message("superRegions need primaryRegion"))]
#[x_kube(validation = Rule::new("!has(self.superRegions) || self.superRegions.all(a, a.regions.all(n, self.superRegions.exists_one(b, n in b.regions)))")
    .message("a region belongs to at most one super region"))]
#[x_kube(validation = Rule::new("!has(self.restoreFrom) || !has(self.migrateFrom)")
    .message("restoreFrom and migrateFrom exclude each other: take migrateFrom out when the migration is over"))]
#[serde(rename_all = "camelCase")]
pub struct LogicalDatabase {
    /// Its name in SQL. Applications find address and password in the Secret `NAME-` and this name.
    #[x_kube(validation = Rule::new("self.matches('^[a-z]([a-z0-9_]*[a-z0-9])?$') && !(self in ['postgres', 'template0', 'template1', 'ca', 'operator', 'operator_tls', 'cell_tls', 'router_tls']) && !self.startsWith('user_')").message("a database's name has small letters, digits and underscores, begins with a letter, does not end with an underscore or begin with user_, and is none of postgres, template0, template1, ca, operator, operator_tls, cell_tls, router_tls"))]
    #[schemars(length(min = 1, max = 40))]
    pub name: String,
    /// The role that owns it; made if there is none.
    #[x_kube(validation = Rule::new("self.matches('^[a-z]([a-z0-9_]*[a-z0-9])?$') && self != 'meridian'").message("a role's name has small letters, digits and underscores, begins with a letter, and is not meridian, which is the operator's"))]
    #[schemars(length(min = 1, max = 40))]
    pub owner: String,
    /// A Secret of yours whose key `password` is the owner's password. Without it, one is generated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_name: Option<String>,
    /// The version of PostgreSQL that it presents, 15 or 18. A change waits until the database has no sessions. Without it, SQL decides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self == 15 || self == 18").message("postgresVersion must be 15 or 18"))]
    pub postgres_version: Option<i32>,
    /// Where rows live that do not say otherwise, one of `spec.regions`. The database gets regions with it, and this and the fields
    /// below belong to this manifest: what somebody changes of them in SQL is put back. Those left out are SQL's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 30))]
    pub primary_region: Option<String>,
    /// The regions where its rows may live, beside the primary one. Without it, all of `spec.regions`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = ListMerge::Set)]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 30)))]
    pub regions: Option<Vec<String>>,
    /// What may be lost without losing rows, or the use of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub survive: Option<Survive>,
    /// Whether other regions have replicas of a region's rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// Sets of regions whose rows have no replica outside the set, under either placement. Without the field, SQL manages them.
    /// With it, those that it does not list are dropped. A change that lets rows into another region always waits for `approvedPlans`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    #[schemars(length(max = 16))]
    pub super_regions: Option<Vec<SuperRegion>>,
    /// Where the rows of tables live. Tables that are not named here are SQL's; one that does not exist yet is waited for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".to_owned()]))]
    #[schemars(length(max = 100))]
    pub tables: Option<Vec<Table>>,
    /// If the database does not exist, it is restored from this backup instead of being made empty; without `database` in it, from
    /// the backup of its own name. That happens once in the life of the cells' volumes, and never to a database that exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore_from: Option<BackupSource>,
    /// Fills the empty database from a running PostgreSQL, and follows that until `meridian migrate cutover`. Take it out after
    /// `meridian migrate cleanup`: the database's scripts and `tables` wait until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migrate_from: Option<MigrationSource>,
    /// Removes deleted and overwritten data from the files of all cells, once or on a schedule. `status.purges` has the result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purge: Option<Purge>,
}

/// A set of regions within which rows may be replicated.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct SuperRegion {
    /// Its name in SQL, such as eu.
    #[schemars(length(min = 1, max = 30), regex(pattern = "^[a-z]([-_a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Its members, which are regions of the database. A witness must be a member to vote, because its log holds rows.
    #[x_kube(merge_strategy = ListMerge::Set)]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 30)))]
    pub regions: Vec<String>,
    /// The survival goal of its rows. Without it, the goal of the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub survive: Option<Survive>,
}

/// What may be lost.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Survive {
    /// A zone: all copies that vote lie in the region of the rows, so that writes stay within it.
    Zone,
    /// A whole region: each write waits for the nearest other one.
    Region,
    /// A zone without a pause, and a zone and one more cell without the loss of a commit: six copies vote, two in each of three zones.
    ZoneAndNode,
}

/// Whether other regions have replicas.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placement {
    /// They have one each, to read from.
    Default,
    /// Nothing of a region's rows leaves it, except those of Global tables.
    Restricted,
}

/// Where the rows of a table live, its shard key, and how many columnar replicas it has.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[x_kube(validation = Rule::new("!has(self.region) || (has(self.locality) && self.locality == 'RegionalByTable')").message("tables[].region is for locality: RegionalByTable"))]
#[x_kube(validation = Rule::new("!has(self.__as__) || (has(self.locality) && self.locality == 'RegionalByRow')").message("tables[].as is for locality: RegionalByRow"))]
#[x_kube(validation = Rule::new("!has(self.residency) || (has(self.locality) && self.locality == 'RegionalByRow' && !has(self.__as__))").message("tables[].residency is for locality: RegionalByRow without as, since the policy says the region of each row"))]
#[x_kube(validation = Rule::new("has(self.locality) || has(self.columnarReplicas) || has(self.shardBy)").message("a table needs locality, columnarReplicas or shardBy"))]
#[serde(rename_all = "camelCase")]
pub struct Table {
    /// Its name as `pg_tables` shows it, with its schema in front unless that is public: `orders` or `sales.orders`.
    #[x_kube(validation = Rule::new("self.matches('^[^.\"]+([.][^.\"]+)?$') && !self.startsWith('public.')").message("a table's name is table or schema.table without quotes, and without public."))]
    #[schemars(length(min = 1, max = 127))]
    pub name: String,
    /// Without it, that is SQL's affair.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub locality: Option<Locality>,
    /// For RegionalByTable: the region. Without it, the database's primary one, whichever that is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 30))]
    pub region: Option<String>,
    /// For RegionalByRow: the column that says a row's region. Without it, the hidden column `meridian_region`, which by default holds
    /// the region where the row was inserted.
    #[serde(rename = "as", default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("!self.contains('\"')").message("tables[].as is the column's name without quotes"))]
    #[schemars(length(min = 1, max = 63))]
    pub column: Option<String>,
    /// For RegionalByRow: the policy that says in which region each row lives. Without it, that is SQL's affair.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub residency: Option<Residency>,

    /// Its columnar replicas, for analytics; 0 removes them. Without it, that is SQL's affair.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 8))]
    pub columnar_replicas: Option<i32>,

    /// Its shard key, or `{}` for none. A change reshards the table and its group while they are written. Without it, the key is SQL's
    /// affair; but taking the field out before its reshard is complete reverses that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard_by: Option<ShardBy>,
}

/// A policy module over columns of a table.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Residency {
    /// Its name in SQL: that of a PolicyModule, with underscores for hyphens. One that does not exist yet is waited for.
    #[schemars(length(min = 1, max = 63))]
    pub module: String,
    /// What it is asked about, in the module's order.
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 63)))]
    pub columns: Vec<String>,
    /// Columns that the policy keeps in a row's region may be read in all members of that region's super region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub within_super_region: Option<bool>,
}

/// Kinds of tables, by where their rows live.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Locality {
    /// Each row in a region of its own.
    RegionalByRow,
    /// All rows in one region.
    RegionalByTable,
    /// In the primary region, with a copy in every other one: for what is read everywhere and seldom written.
    Global,
}
