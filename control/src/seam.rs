//! What the control plane needs from the layers above it. The binary wires SQL behind these traits; the simulator has no SQL.

use crate::error::ControlResult;
use crate::view::View;
use async_trait::async_trait;
use cell::node::{Cell, CellConfig, QuarantinedRow, SurvivingIds};
use kv::DomicileId;
use proto::{admin::AdminError, wire};
use std::collections::BTreeSet;
use txn::Db;

/// The domiciles that the descriptors of existing databases name.
#[derive(Clone, Default)]
pub struct NamedDomiciles {
    pub present: BTreeSet<DomicileId>,
    /// Of dropped regions: only their past is read.
    pub former: BTreeSet<DomicileId>,
}

/// Says which domiciles are needed.
#[async_trait]
pub trait DomicileUsers: Send + Sync {
    /// Reads no descriptor of a table. `None`: the catalog cannot tell before it is seeded and upgraded.
    async fn named_domiciles(&self, db: &Db) -> ControlResult<Option<NamedDomiciles>>;

    /// The domiciles in which a database keeps, or may put, anything that was not dropped. Reads the whole catalog.
    async fn used_domiciles(&self, db: &Db) -> ControlResult<BTreeSet<DomicileId>>;
}

/// The catalog of SQL.
#[async_trait]
pub trait Catalog: Send + Sync {
    async fn exists(&self, db: &Db) -> ControlResult<bool>;

    /// Makes the first role, and the first database in `domicile`. Returns false if there is a catalog already.
    async fn seed(&self, db: &Db, request: &wire::InitRequest, domicile: DomicileId) -> ControlResult<bool>;

    fn domicile_users(&self) -> &dyn DomicileUsers;

    /// Decodes the rows of a quarantined replica to JSON objects.
    async fn export_rows(&self, _db: &Db, _rows: Vec<QuarantinedRow>) -> Result<Vec<String>, AdminError> {
        Err(AdminError::Refused("this cell has no SQL catalog".into()))
    }

    /// Returns false if there is no such role.
    async fn set_password(&self, db: &Db, role: &str, password: &str) -> ControlResult<bool>;

    /// Returns the rules that it has removed, if there were any.
    async fn remove_login_rules(&self, _db: &Db) -> ControlResult<Option<String>> {
        Ok(None)
    }

    /// The version whose features the catalog allows, and what keeps it from being raised.
    async fn upgrade_status(&self, db: &Db, view: &View) -> Result<wire::UpgradeStatus, AdminError>;

    /// Raises that version to the binary's.
    async fn finish_upgrade(&self, db: &Db) -> Result<(), AdminError>;

    /// Whether the process caches parts of the catalog. If so, it must restart when `Peers::superseded` is cancelled.
    fn is_cached(&self) -> bool {
        false
    }

    /// Advances the counters in the epoch's domiciles, once for each epoch. Returns the domiciles that are unavailable.
    async fn advance_counters(
        &self,
        _db: &Db,
        _epoch: &wire::Epoch,
        _surviving: &SurvivingIds,
    ) -> ControlResult<Vec<DomicileId>> {
        Ok(Vec::new())
    }
}

/// What a cell obeys beyond its ranges: limits, travel policies, the host of remote tasks.
pub trait CellPolicies: Send + Sync {
    /// Completes the configuration of a cell that is about to start. `db` is the cell's own client.
    fn apply(&self, config: CellConfig, db: &Db) -> CellConfig;
}

/// Answers for a cell in a residency report, and in a purge.
#[async_trait]
pub trait Attester: Send + Sync {
    async fn attest(
        &self,
        cell: &Cell,
        request: wire::AttestRequest,
    ) -> Result<wire::AttestReply, AdminError>;

    /// Passes the request to `Cell::purge`, and adds the cell's signed statement to the reply.
    fn purge(&self, cell: &Cell, request: &wire::PurgeRequest) -> Result<wire::PurgeReply, AdminError>;
}
