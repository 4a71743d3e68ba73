//! Policy modules as the catalog has them: who they are and how they are set. Their code is kept once for each digest, beside the
//! descriptors (`reserved::policy_code_key`).

use kv::Timestamp;
use prost::Message;
use std::collections::BTreeMap;

/// What a module decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, prost::Enumeration)]
#[repr(i32)]
pub enum PolicyKind {
    /// Where in its table's key space a row lies.
    ShardKey = 0,
    /// In which region a row lives.
    Residency = 1,
}

/// A module of one database, which its tables use by name.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct PolicyModuleDescriptor {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(uint32, tag = "3")]
    pub owner: u32,
    #[prost(string, optional, tag = "440")]
    pub comment: Option<String>,
    #[prost(enumeration = "PolicyKind", tag = "4")]
    pub kind: i32,
    /// Of the code, as it was given.
    #[prost(bytes = "vec", tag = "5")]
    pub sha256: Vec<u8>,
    #[prost(uint32, tag = "6")]
    pub code_bytes: u32,
    /// By name, each once.
    #[prost(message, repeated, tag = "7")]
    pub settings: Vec<PolicySetting>,
    /// Of a module that tables use: the version that is to take the place of this one, or whose place this one has just taken. A job
    /// sees to both.
    #[prost(message, optional, tag = "8")]
    pub other: Option<PolicyVersion>,
    /// A new row must get the same shard key from both, and be refused by neither.
    #[prost(bool, tag = "9")]
    pub must_agree: bool,
    /// The reshard that moves the rows of its tables from one version to the other; 0: none. No further table may use it meanwhile.
    #[prost(uint64, tag = "560")]
    pub reshard_id: u64,
    /// The member that each super region in the settings stands for. An entry stays while the settings name it, because rows
    /// are stored by it.
    #[prost(btree_map = "string, string", tag = "1100")]
    pub homes: BTreeMap<String, String>,
}

/// All that decides what a module computes.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct PolicyVersion {
    #[prost(bytes = "vec", tag = "1")]
    pub sha256: Vec<u8>,
    #[prost(uint32, tag = "2")]
    pub code_bytes: u32,
    #[prost(message, repeated, tag = "3")]
    pub settings: Vec<PolicySetting>,
}

#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Message)]
pub struct PolicySetting {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub value: String,
}

/// What the policy that a table only watches (MODE MONITOR) would have done with the rows that were written since. Numbers only: it
/// lies in the system domicile.
#[derive(Clone, PartialEq, Message)]
pub struct WatchedWrites {
    /// As `TableDescriptor::watched_residency` had it, and the version of its module's descriptor: others count anew.
    #[prost(string, tag = "1")]
    pub sql: String,
    #[prost(uint64, tag = "2")]
    pub module_version: u64,
    #[prost(message, required, tag = "3")]
    pub since: Timestamp,
    #[prost(uint64, tag = "4")]
    pub stays: u64,
    #[prost(uint64, tag = "5")]
    pub moves: u64,
    #[prost(uint64, tag = "6")]
    pub refused: u64,
    /// The module had no answer.
    #[prost(uint64, tag = "7")]
    pub failed: u64,
    /// It was not asked, because too many rows waited.
    #[prost(uint64, tag = "8")]
    pub skipped: u64,
}

/// How far a job is that puts a residency policy in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, prost::Enumeration)]
#[repr(i32)]
pub enum ResidencyStage {
    /// The new policy is asked about all rows.
    Ask = 0,
    /// It is in force, and rows move to where it wants them.
    Move = 1,
    /// What was in force before is so again, and rows go back.
    Return = 2,
    /// All rows do for the new policy. It comes into force when the table has become REGIONAL BY ROW.
    Asked = 3,
}

/// A job may move a table's rows: its residency policy is being changed, or the policy's module, or the regions that it chooses from.
/// It stands there one version before any row moves, for whoever goes by the policy to find rows would miss those.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct ResidencyChange {
    #[prost(uint64, tag = "1")]
    pub job_id: u64,
    #[prost(enumeration = "ResidencyStage", tag = "2")]
    pub stage: i32,
    /// What is to fill the region column, or did so before: an expression, or else a default. If it is a policy, each new row must do for
    /// that, too: so either of the two can be in force at the end.
    #[prost(string, optional, tag = "3")]
    pub generated_sql: Option<String>,
    #[prost(string, optional, tag = "4")]
    pub default_sql: Option<String>,
    /// The policy of `generated_sql` has WITHIN SUPER REGION.
    #[prost(bool, tag = "5")]
    pub is_within_super_region: bool,
}

impl PolicyModuleDescriptor {
    pub fn policy_kind(&self) -> Option<PolicyKind> {
        PolicyKind::try_from(self.kind).ok()
    }
    /// Whether both compute the same for every row.
    pub fn same_policy(&self, other: &PolicyModuleDescriptor) -> bool {
        self.sha256 == other.sha256 && self.settings == other.settings
    }

    /// The names of its settings, and the words of their values.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.settings.iter().flat_map(|own| own.value.split([',', ' ']).chain([own.name.as_str()]))
    }

    /// The entries of `homes` that the version in force names.
    pub fn named_homes(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.homes.iter().map(|(name, home)| (name.as_str(), home.as_str()));
        all.filter(|(name, _)| self.words().any(|word| word == *name))
    }

    /// The version that is in force.
    pub fn version(&self) -> PolicyVersion {
        let (sha256, settings) = (self.sha256.clone(), self.settings.clone());
        PolicyVersion { sha256, code_bytes: self.code_bytes, settings }
    }
    /// The module as it is with this version in force and no other beside it.
    pub fn with(&self, version: PolicyVersion) -> PolicyModuleDescriptor {
        let PolicyVersion { sha256, code_bytes, settings } = version;
        let (other, must_agree, reshard_id) = (None, false, 0);
        PolicyModuleDescriptor { sha256, code_bytes, settings, other, must_agree, reshard_id, ..self.clone() }
    }
    /// Puts the other version in force, and keeps the one before beside it. `false`: there is none.
    pub fn switch(&mut self) -> bool {
        let Some(new) = self.other.take() else { return false };
        let (other, must_agree, reshard_id) = (Some(self.version()), self.must_agree, self.reshard_id);
        *self = PolicyModuleDescriptor { other, must_agree, reshard_id, ..self.with(new) };
        true
    }
    /// Whether one of its versions is of the code with this digest.
    pub fn needs_code(&self, sha256: &[u8]) -> bool {
        self.sha256 == sha256 || self.other.as_ref().is_some_and(|other| other.sha256 == sha256)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_takes_the_place_of_another_which_stays_beside_it() {
        let version = |byte: u8| PolicyVersion { sha256: vec![byte], ..Default::default() };
        let module = PolicyModuleDescriptor { name: "m".into(), ..Default::default() };
        let mut module =
            PolicyModuleDescriptor { other: Some(version(2)), must_agree: true, ..module.with(version(1)) };
        assert!(module.switch());
        assert_eq!((module.version(), &module.other), (version(2), &Some(version(1))));
        assert!(module.must_agree, "routers before the switch still go by the old one");
        assert!(module.needs_code(&[1]) && module.needs_code(&[2]) && !module.needs_code(&[3]));
        let mut alone = module.with(version(3));
        assert!(alone.other.is_none() && !alone.must_agree && !alone.switch());
    }
}
