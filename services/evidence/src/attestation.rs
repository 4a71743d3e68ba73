//! What one cell has found on its own disk, under its signature.

use crate::signing::{Purpose, Signature, to_json};
use crate::time::Time;
use crate::traffic::Counters;
use proto::TlsFiles;
use proto::signature::SignatureError;
use serde::{Deserialize, Serialize};

/// Where on a disk keys lie, and what a `Find` counts there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Place {
    /// Replicas, with their rows and their logs.
    Replica,
    /// Replicas that are ordered to go, or are being deleted.
    DepartingReplica,
    /// Keys in the store that belong to no replica. The count has a bound.
    Store,
    /// Raft logs that belong to no replica.
    Log,
    /// Snapshots that have come, or are coming.
    Snapshot,
    /// Files of the cell's columnar copies, which go with their replicas.
    Columns,
    /// Files of the store and of the log. They keep what was deleted until they are rewritten.
    EngineFiles,
    /// Files that the cell does not use.
    LeftOverFiles,
}

/// Keys of a domicile that the cell may not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Find {
    pub domicile: u32,
    pub place: Place,
    pub count: u64,
}

/// A file that somebody should look at. Its name may be a value of a row, so `find STORE -inum N` has to tell it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OddFile {
    pub inode: u64,
    pub bytes: u64,
    /// The forbidden domiciles of which it holds keys; none: the cell cannot read it.
    pub domiciles: Vec<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scan {
    pub cell: u64,
    /// As the cell was started.
    pub region: String,
    /// The digest of the subject, which the router has sent.
    pub subject_sha256: String,
    /// The digest of the premises, as the cell has read them.
    pub premises_sha256: String,
    /// When it ended, by the cell's clock.
    pub at: Time,
    /// Those that it has looked at. A cell that may hold every domicile looks at none.
    pub files: u64,
    /// Temporary files of running queries. They hold no keys by which a domicile could be told.
    pub spill_files: u64,
    pub finds: Vec<Find>,
    /// Files that the cell neither uses nor can read.
    pub unexplained_files: u64,
    /// The first of these, and of the left-over files.
    pub odd_files: Vec<OddFile>,
    pub counters: Counters,
    /// The class of the cell's volume, as the cell was started. It is a claim that nothing checks, and needs format 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage_class: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Attestation {
    pub scan: Scan,
    pub signature: Signature,
}

impl Attestation {
    /// # Errors
    /// The key cannot sign.
    pub fn sign(scan: Scan, tls: &TlsFiles) -> Result<Attestation, SignatureError> {
        Ok(Attestation { signature: Signature::of(tls, Purpose::Attestation, &scan)?, scan })
    }

    pub fn to_json(&self) -> Vec<u8> {
        to_json(self)
    }
}
