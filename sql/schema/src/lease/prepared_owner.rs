//! A prepared transaction as the owner of claims. It is on no roster: its claims count until it has ended.
//!
//! Invariant: its entry is written before its claims. So a claim whose entry is missing belongs to a transaction that has ended.

use super::queue::Owner;
use super::roster::{self, Member};
use kv::TxnId;
use tables::error::SqlResult;
use txn::{Db, Progress};

/// The first half of the transaction's id, which is random.
pub fn number_of(id: TxnId) -> u64 {
    id.0[..8].iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

pub fn owner_of(id: TxnId) -> Owner {
    let member = Member { router_id: roster::PREPARED.router_id, incarnation: number_of(id) };
    Owner { member, number: 0, pid: 0 }
}

pub fn is_prepared(member: Member) -> bool {
    member.router_id == roster::PREPARED.router_id
}

/// Those of the owners of claims that are prepared transactions and have not ended. The claims must have been read before.
pub async fn live_among(db: &Db, members: &[Member]) -> SqlResult<Vec<Member>> {
    if !members.iter().copied().any(is_prepared) {
        return Ok(Vec::new());
    }
    let mut entries = db.prepared_txns().await?;
    entries.retain(|entry| members.contains(&owner_of(entry.id()).member));

    let progress = db.progress_of_all(&entries).await?;
    let live = entries.iter().zip(progress).filter(|(_, at)| *at != Progress::Ended);
    Ok(live.map(|(entry, _)| owner_of(entry.id()).member).collect())
}
