//! Prepared transactions as users of objects. They have no router, so their uses lie in their entries (`txn::PreparedTxn`).
//!
//! Invariant: a transaction keeps its uses at its router until its entry is written, which it is below the end of the router's lease.
//! A round reads the entries after all answers, so it finds the transaction in one place or the other.
//!
//! That costs a round trip, which a cluster is spared until its first PREPARE has noted itself in the roster.

use super::holder::Lease;
use super::message::{Question, Use, User};
use super::prepared_owner::number_of;
use super::roster;
use catalog::locks::LockTag;
use futures::future::BoxFuture;
use prost::Message;
use tables::error::{SqlError, SqlResult};
use txn::{PreparedTxn, Progress};

/// What the entry of a prepared transaction says for SQL.
#[derive(Clone, PartialEq, Message)]
pub struct PreparedDetails {
    #[prost(uint32, tag = 1)]
    pub owner_id: u32,
    #[prost(uint32, tag = 2)]
    pub database_id: u32,
    #[prost(message, repeated, tag = 3)]
    uses: Vec<Use>,
    /// The oldest version of the catalog by which it uses any of them.
    #[prost(uint64, tag = 4)]
    version: u64,
    /// The advisory and table locks on which it has claims.
    #[prost(message, repeated, tag = 142)]
    pub locks: Vec<LockTag>,
    #[prost(message, optional, tag = 143)]
    pub change: Option<PreparedChange>,
    /// It is a marked erasure, whose commit the routers must hear of.
    #[prost(bool, tag = 1150)]
    pub has_erased: bool,
}

/// What is left to do when a prepared transaction that has changed the schema ends.
#[derive(Clone, PartialEq, Message)]
pub struct PreparedChange {
    /// Its attached jobs, which are taken back after a rollback.
    #[prost(uint64, repeated, tag = 1)]
    pub job_ids: Vec<u64>,
    /// The tables that get the boundaries of their groups after the commit.
    #[prost(uint32, repeated, tag = 2)]
    pub grouped_ids: Vec<u32>,
}

impl PreparedDetails {
    pub(super) fn new(owner_id: u32, database_id: u32, mut uses: Vec<Use>, version: u64) -> PreparedDetails {
        uses.push(Use::read(database_id));
        PreparedDetails { owner_id, database_id, uses, version, ..Default::default() }
    }

    /// # Errors
    /// The entry is malformed.
    pub fn of(entry: &PreparedTxn) -> SqlResult<PreparedDetails> {
        PreparedDetails::decode(entry.details.clone())
            .map_err(|e| SqlError::internal(format!("the entry of a prepared transaction is malformed: {e}")))
    }

    pub fn to_bytes(&self) -> kv::Bytes {
        self.encode_to_vec().into()
    }

    fn use_asked_by(&self, question: &Question) -> Option<&Use> {
        let is_old = question.version == 0 || self.version < question.version;
        self.uses.iter().find(|used| is_old && question.uses.binary_search(used).is_ok())
    }
}

impl Lease {
    /// Call it before a transaction of this router is prepared.
    ///
    /// # Errors
    /// The system domicile cannot be reached.
    pub fn expect_prepared(&self) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async move {
            if !self.state.lock().has_prepared {
                roster::note_prepared(&self.db).await?;
                self.state.lock().has_prepared = true;
            }
            Ok(())
        })
    }

    /// Whether a PREPARE TRANSACTION has begun in this cluster before the call.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub fn has_prepared(&self) -> BoxFuture<'_, SqlResult<bool>> {
        Box::pin(async move {
            let is_known = self.state.lock().has_prepared;
            Ok(is_known || roster::read(&self.db).await?.contains(&roster::PREPARED))
        })
    }

    /// Whether this router is in use, and knows that there may be prepared transactions.
    pub(crate) fn is_beside_prepared(&self) -> bool {
        let state = self.state.lock();
        state.has_prepared && state.term.is_some()
    }

    /// The objects whose readers may have to wait for a lock, which may be that of a prepared change. `None`: the router has a newer
    /// catalog than `version`, so such a change may have ended already.
    pub fn marked_against_readers(&self, version: u64) -> Option<Vec<u32>> {
        let marks = &self.state.lock().registry.marks;
        let ids = marks.table_ids().into_iter().filter(|id| marks.stop(&Use::read(*id))).collect();
        self.cache.current().is_some_and(|current| current.version <= version).then_some(ids)
    }
}

/// The transactions that a question asks for among those that are prepared, or about to be.
pub async fn users(lease: &Lease, question: &Question) -> SqlResult<Vec<User>> {
    let (mut entries, mut users) = (Vec::new(), Vec::new());
    for entry in lease.db.prepared_txns().await? {
        if let Some(used) = PreparedDetails::of(&entry)?.use_asked_by(question) {
            let number = number_of(entry.id());
            users.push(User { router_id: roster::PREPARED.router_id, number, pid: 0, object_id: used.id });
            entries.push(entry);
        }
    }

    let progress = lease.db.progress_of_all(&entries).await?;
    let open = users.into_iter().zip(progress).filter(|(_, at)| *at != Progress::Ended);
    let users: Vec<User> = open.map(|(user, _)| user).collect();
    if question.is_of_step() {
        let now = lease.now();
        lease.state.lock().registry.note_awaited_prepared(&users, now);
    }
    Ok(users)
}
