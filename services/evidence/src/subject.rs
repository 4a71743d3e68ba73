//! What a report is about: the cells, the rules, and where the database believes its copies to be.

use crate::signing::digest;
use crate::time::Time;
use crate::traffic::{Baseline, Counters};
use serde::{Deserialize, Serialize};

/// Who must answer, and what each may hold. Every cell reads it for itself, so a router can neither leave out a cell nor loosen a rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Premises {
    /// The moment of which the catalog and the registry were read.
    pub at: Time,
    pub database: String,
    pub database_id: u32,
    pub regions: Vec<String>,
    /// PLACEMENT RESTRICTED.
    pub is_restricted: bool,
    pub domiciles: Vec<Domicile>,
    pub cells: Vec<Cell>,
    /// Decommissioned, or given up by a repair. Nobody has looked at their disks.
    pub retired_cells: Vec<Cell>,
    /// Needs format 2.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub super_regions: Vec<SuperRegion>,
    /// Needs format 2.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub separated_members: Vec<SeparatedMember>,
}

/// A former member of a dropped super region. Its border now excludes another one, whose disks may still hold bytes of its rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeparatedMember {
    pub super_region: String,
    pub region: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SuperRegion {
    pub name: String,
    /// The members.
    pub regions: Vec<String>,
    /// Former members, whose disks may still hold bytes of removed replicas.
    pub leaving: Vec<String>,
    /// The ids of the domiciles that it confines.
    pub domiciles: Vec<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Domicile {
    pub id: u32,
    pub name: String,
    /// The regions that may hold its keys; `None`: all.
    pub regions: Option<Vec<String>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cell {
    /// Of its store.
    pub id: u64,
    pub region: String,
    pub zone: String,
}

impl Domicile {
    pub fn permits(&self, region: &str) -> bool {
        self.regions.as_ref().is_none_or(|regions| regions.iter().any(|own| own == region))
    }
}

impl Premises {
    pub fn digest(&self) -> String {
        digest(self)
    }

    pub fn cell(&self, id: u64) -> Option<&Cell> {
        self.cells.iter().find(|cell| cell.id == id)
    }

    pub fn domicile(&self, id: u32) -> Option<&Domicile> {
        self.domiciles.iter().find(|domicile| domicile.id == id)
    }

    /// The ids of the domiciles that a cell of this region may not hold.
    pub fn forbidden_in(&self, region: &str) -> Vec<u32> {
        let forbidden = self.domiciles.iter().filter(|domicile| !domicile.permits(region));
        forbidden.map(|domicile| domicile.id).collect()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Subject {
    /// Random, so that no attestation fits two reports.
    pub nonce: String,
    /// Of the router that has made the report.
    pub release: String,
    pub premises: Premises,
    pub tables: Vec<Table>,
    pub ranges: Vec<Range>,
    /// The domiciles that have not told their ranges.
    pub unlisted_domiciles: Vec<u32>,
    pub backups: Vec<Backup>,
    pub earlier: Option<Baseline>,
    /// What the routers have counted. Those of the cells are in their attestations.
    pub routers: Vec<Counters>,
    /// Routers, and cells at which some may listen, that have not answered for `routers`.
    pub silent_routers: u64,
    /// Needs format 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unverified: Option<Unverified>,
    /// Needs format 2.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub slots: Vec<Slot>,
    /// Needs format 3.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub crossed: Vec<Crossed>,
    /// Needs format 3.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omissions: Vec<Omission>,
}

/// A gap in the rules that leaves rows unprotected. Releases before 0.11 made such gaps without an error.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Omission {
    /// The partition has neither a policy nor a locality of its own, although another one of its table has a policy.
    Partition { table: String },
    /// The module's settings name a column or a region that does not exist.
    Name { module: String },
}

/// Rows of a table, or values of them, have crossed a border. Cells search for keys, and cannot recognize those.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Crossed {
    /// `None`: it has been dropped.
    pub table: Option<String>,
    /// Where the values lie that do not belong there.
    pub domicile: u32,
    pub kind: CrossedKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CrossedKind {
    /// Old versions remain until a purge.
    Remains,
    Exported,
    /// Exported, and accepted by the table's owner.
    Acknowledged,
}

/// A replication slot, through which a consumer outside the cluster gets the changes of rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Slot {
    pub name: String,
    pub plugin: String,
    /// The region whose routers serve it.
    pub region: String,
    /// The publications that were last read through it.
    pub publications: Vec<String>,
    /// One of these may send rows out of their region.
    pub may_export: bool,
    pub is_lost: bool,
}

/// Places to which a release before 0.10 may have copied values of rows. Cells search for keys, and cannot recognize such copies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Unverified {
    /// Materialized views that were filled through functions.
    pub views: Vec<String>,
    /// The ids of failed jobs, of any database, whose errors may quote a row.
    pub job_errors: Vec<u64>,
}

impl Subject {
    /// Whether it has a field that format 1 lacks.
    pub(crate) fn needs_format_2(&self) -> bool {
        self.unverified.is_some()
            || !self.slots.is_empty()
            || !self.premises.super_regions.is_empty()
            || !self.premises.separated_members.is_empty()
            || self.backups.iter().any(|backup| backup.super_region.is_some())
    }

    /// It names the report.
    pub fn digest(&self) -> String {
        digest(self)
    }
}

/// A table, a partition or a materialized view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Table {
    /// With its schema.
    pub name: String,
    /// What follows LOCALITY; `None`: the database has no regions.
    pub locality: Option<String>,
    pub domiciles: Vec<u32>,
    pub policy: Option<Policy>,
    /// It is a materialized view, and holds rows that must stay in another region.
    pub is_misplaced: bool,
}

/// The residency policy that a table follows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    pub module: String,
    pub columns: Vec<String>,
    /// Of the module's code.
    pub code_sha256: String,
    /// Its settings may name customers, so they stand here only as `settings_digest` has them.
    pub settings_sha256: String,
    /// Every stored row is known to lie where this policy wants it.
    pub is_placed: bool,
}

/// The SHA-256 of `[["name","value"],...]`, in the order of the names.
pub fn settings_digest(mut settings: Vec<(&str, &str)>) -> String {
    settings.sort_unstable();
    digest(&settings)
}

/// Its boundaries are values of rows, and are deliberately absent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Range {
    pub id: u64,
    pub domicile: u32,
    pub copies: Vec<RangeCopy>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RangeCopy {
    pub kind: CopyKind,
    /// `None`: the registry does not know the cell.
    pub region: Option<String>,
    pub cell: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CopyKind {
    Voter,
    NonVoter,
    /// It keeps the log, which holds rows.
    Witness,
    /// The files of a columnar copy, beside a replica of another kind.
    Columns,
}

/// Where one backup location gets the rows of all ranges of a domicile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Backup {
    pub location: String,
    pub domicile: u32,
    /// That of the site; `None`: the default site, or the site of a super region.
    pub region: Option<String>,
    /// The newest moment that can be restored.
    pub restorable: Option<Time>,
    /// The super region of the site. Needs format 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub super_region: Option<String>,
}
