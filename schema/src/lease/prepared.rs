//! Prepared transactions as users of objects. They have no router, so their uses lie in their entries (`txn::PreparedTxn`).
//!
//! Invariant: a transaction keeps its uses at its router until its entry is written, which it is below the end of the router's lease.
//! A round reads the entries after all answers, so it finds the transaction in one place or the other.
//!
//! That costs a round trip, which a cluster is spared until its first PREPARE has noted itself in the roster.

use super::holder::Lease;
use super::message::{Question, Use, User};
use super::roster;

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
}

impl PreparedDetails {
    pub(super) fn new(owner_id: u32, database_id: u32, mut uses: Vec<Use>, version: u64) -> PreparedDetails {
        uses.push(Use::read(database_id));
        PreparedDetails { owner_id, database_id, uses, version }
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
    pub async fn expect_prepared(&self) -> SqlResult<()> {
        if !self.state.lock().has_prepared {
            roster::note_prepared(&self.db).await?;
            self.state.lock().has_prepared = true;
        }
        Ok(())
    }
}

/// The transactions that a question asks for among those that are prepared, or about to be.
pub(super) async fn users(lease: &Lease, question: &Question) -> SqlResult<Vec<User>> {
    let (mut entries, mut users) = (Vec::new(), Vec::new());
    for entry in lease.db.prepared_txns().await? {
        if let Some(used) = PreparedDetails::of(&entry)?.use_asked_by(question) {
            let number = entry.id().0[..8].iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
            users.push(User { router_id: roster::PREPARED.router_id, number, pid: 0, object_id: used.id });
            entries.push(entry);
        }
    }

    let progress = lease.db.progress_of_all(&entries).await?;
    Ok(users
        .into_iter()
        .zip(progress)
        .filter(|(_, at)| *at != Progress::Ended)
        .map(|(user, _)| user)
        .collect())
}
