//! Why the control plane could not do something. `kind()` says what the caller should do next.

use cell::{node::CellError, seam::StoreError};
use kv::{KvError, RangeId, StoreId};
use proto::admin::AdminError;
use std::time::Duration;
use txn::TxnError;

pub type ControlResult<T> = Result<T, ControlError>;

/// What to do about an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ControlErrorKind {
    /// Another attempt may succeed.
    Retry,
    /// A person has to change something first. A process that gets this about itself must stop.
    Reject,
    /// Data on a disk or wire is damaged.
    Corrupt,
}

#[derive(Debug, thiserror::Error)]
pub enum ControlError {
    #[error(transparent)]
    Txn(#[from] TxnError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Cell(#[from] CellError),
    #[error("the catalog failed: {0}")]
    Catalog(Box<dyn std::error::Error + Send + Sync>),
    #[error("the cell at {address}: {error}")]
    Peer { address: String, error: AdminError },
    #[error("no address of store {0} is known")]
    UnknownAddress(StoreId),
    #[error("the system domicile did not answer within {} s", .0.as_secs())]
    SystemSilent(Duration),
    #[error("{0} is corrupt")]
    Corrupt(&'static str),

    #[error("this cell is not part of a cluster yet: run `meridian init`")]
    NotMember,
    #[error("the cluster is not complete yet: run `meridian init`")]
    InitIncomplete,
    #[error("an init is running here already")]
    InitRunning,
    #[error("initialised already as cluster {0}")]
    Initialised(String),
    #[error("cluster {0} is complete now; its catalog was made by an earlier init, whose password holds")]
    EarlierCatalog(String),
    #[error("its directory has an identity and no ranges: give all cells empty directories")]
    NoRootRange,
    #[error("{address} is of cluster {cluster} already")]
    FounderTaken { address: String, cluster: String },
    /// A version or the clock bound differs from the cluster's. The text names both values.
    #[error("{0}")]
    Incompatible(String),

    #[error("store of version {found}, this build reads up to {max}; start a newer build")]
    StoreTooNew { found: u32, max: u32 },
    #[error("the store is {store} of cluster {cluster} already")]
    HasIdentity { store: StoreId, cluster: String },
    #[error(
        "the store is of region {region:?}, zone {zone:?}; start it with these, or with an empty --store"
    )]
    WrongPlace { region: String, zone: String },
    #[error("store of cluster {theirs}, this cell is of cluster {ours}")]
    ForeignStore { theirs: String, ours: String },
    #[error("this directory is a store of cluster {ours}, and {address} (--join) is of cluster {theirs}")]
    ForeignCluster { address: String, theirs: String, ours: String },
    #[error(
        "this directory is an old copy of store {store}, such as a volume snapshot: a process has run on a newer one since, at {address}; start this cell on the newer one, or with an empty --store"
    )]
    OldCopy { store: StoreId, address: String },
    #[error(
        "this directory is a copy of store {store}, which runs at {address}; start this cell with an empty --store"
    )]
    LiveCopy { store: StoreId, address: String },
    #[error("{0} was decommissioned; start this cell with an empty --store")]
    Decommissioned(StoreId),
    #[error("{0} was given up by `meridian cell repair`; start this cell with an empty --store")]
    GivenUp(StoreId),
    #[error(
        "{0} took no part in a `meridian cell repair`, and the cluster has continued without its commits; start this cell with an empty --store"
    )]
    MissedRepair(StoreId),
    /// The text says what the administrator has to change.
    #[error("{0}")]
    CannotRepair(String),
    #[error("every replica has stopped; the first: {0}")]
    ReplicasStopped(String),

    /// The cells cannot hold what is wanted. The text says where cells are missing.
    #[error("{0}")]
    NoPlace(String),
    #[error(
        "{range} could not leave: {why}; start these cells again, or give its rows up by ALTER DATABASE ... DROP REGION or DROP DATABASE"
    )]
    NoMajority { range: String, why: String },
    #[error("there is no cell {}; the cells are {known}", .store.0)]
    UnknownCell { store: StoreId, known: String },
    #[error(
        "{0} is decommissioned already, and its store is not used again; start the cell with an empty --store"
    )]
    CancelTooLate(StoreId),
    #[error("{0} replicas: choose 3, 5 or 6")]
    InvalidVoters(u32),
    #[error("no database has the range {0}; SHOW RANGES lists them")]
    UnknownRange(RangeId),
    #[error("cell {} cannot lead range {}; choose a live voter in its home region: {candidates}", .store.0, .range.0)]
    CannotLead { range: RangeId, store: StoreId, candidates: String },
}

impl ControlError {
    pub fn kind(&self) -> ControlErrorKind {
        use ControlError::*;
        match self {
            Txn(_) | Store(_) | Cell(_) | Catalog(_) | Peer { .. } | UnknownAddress(_) | SystemSilent(_) => {
                ControlErrorKind::Retry
            }
            Corrupt(_) => ControlErrorKind::Corrupt,
            NotMember
            | InitIncomplete
            | InitRunning
            | Initialised(_)
            | EarlierCatalog(_)
            | NoRootRange
            | FounderTaken { .. }
            | Incompatible(_)
            | StoreTooNew { .. }
            | HasIdentity { .. }
            | WrongPlace { .. }
            | ForeignStore { .. }
            | ForeignCluster { .. }
            | OldCopy { .. }
            | LiveCopy { .. }
            | Decommissioned(_)
            | GivenUp(_)
            | MissedRepair(_)
            | CannotRepair(_)
            | ReplicasStopped(_)
            | NoPlace(_)
            | NoMajority { .. }
            | UnknownCell { .. }
            | CancelTooLate(_)
            | UnknownRange(_)
            | CannotLead { .. }
            | InvalidVoters(_) => ControlErrorKind::Reject,
        }
    }
}

impl From<KvError> for ControlError {
    fn from(error: KvError) -> ControlError {
        ControlError::Txn(error.into())
    }
}

impl From<ControlError> for AdminError {
    fn from(error: ControlError) -> AdminError {
        match error.kind() {
            ControlErrorKind::Reject => AdminError::Refused(error.to_string()),
            ControlErrorKind::Retry | ControlErrorKind::Corrupt => AdminError::Failed(error.to_string()),
        }
    }
}

/// Decodes a row or a part of a message; `what` names it in the error.
pub(crate) fn decode<M: prost::Message + Default>(bytes: &[u8], what: &'static str) -> ControlResult<M> {
    M::decode(bytes).map_err(|_| ControlError::Corrupt(what))
}
