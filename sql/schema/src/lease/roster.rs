//! The routers that may have transactions: one row lists them, and each has a row with the end of its lease.
//!
//! A switch reads the list in its transaction, and a router catches up after it has joined. So either the switch asks the router, or
//! the router sees the switch. Renewals leave the list alone.

use catalog::reserved::{TABLE_ROSTER, TABLE_ROUTER_MAIL};
use kv::{Bytes, DomicileId, Key, Timestamp, encoding, key, request::WaitPolicy};
use prost::Message;
use tables::error::{SqlError, SqlResult};
use txn::{Db, Transaction};

/// One process of a router.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Message)]
pub struct Member {
    #[prost(uint64, tag = 1)]
    pub router_id: u64,
    /// Random.
    #[prost(uint64, tag = 2)]
    pub incarnation: u64,
}

impl Member {
    fn key_in(self, table: u32, index: u32) -> Vec<u8> {
        let mut out = key::index_prefix(DomicileId::SYSTEM, table, index);
        encoding::put_u64(&mut out, self.router_id);
        encoding::put_u64(&mut out, self.incarnation);
        out
    }

    fn lease_key(self) -> Key {
        self.key_in(TABLE_ROSTER, 2).into()
    }

    pub fn mail_key(self, number: u64) -> Key {
        let mut out = self.key_in(TABLE_ROUTER_MAIL, 1);
        encoding::put_u64(&mut out, number);
        out.into()
    }

    pub fn mail_span(self) -> kv::Span {
        kv::Span::new(self.mail_key(0), self.mail_key(u64::MAX))
    }
}

#[derive(Message)]
struct Roster {
    #[prost(message, repeated, tag = 1)]
    members: Vec<Member>,
    /// A transaction has been prepared in this cluster.
    #[prost(bool, tag = 460)]
    has_prepared: bool,
}

/// Ends the list of members once there may be prepared transactions. It is no router.
pub const PREPARED: Member = Member { router_id: u64::MAX, incarnation: 0 };

#[derive(Message)]
struct LeaseRow {
    #[prost(message, required, tag = 1)]
    expiration: Timestamp,
}

pub fn key() -> Key {
    key::system_row(TABLE_ROSTER, 1)
}

fn decode<R: Message + Default>(row: Option<Bytes>) -> SqlResult<R> {
    R::decode(row.unwrap_or_default())
        .map_err(|e| SqlError::internal(format!("the roster of routers is malformed: {e}")))
}

pub async fn read(db: &Db) -> SqlResult<Vec<Member>> {
    members(db.get(key()).await?)
}

/// Decodes the row at `key`.
pub fn members(row: Option<Bytes>) -> SqlResult<Vec<Member>> {
    let Roster { mut members, has_prepared } = decode(row)?;
    members.extend(has_prepared.then_some(PREPARED));
    Ok(members)
}

pub async fn note_prepared(db: &Db) -> SqlResult<()> {
    let note = |txn: Transaction| async move {
        let roster = lock_without(&txn, PREPARED).await?;
        if !roster.has_prepared {
            txn.put(key(), Roster { has_prepared: true, ..roster }.encode_to_vec()).await?;
        }
        Ok(())
    };
    db.transact(Default::default(), note).await
}

pub async fn has(txn: &Transaction, member: Member) -> SqlResult<bool> {
    Ok(txn.get(member.lease_key()).await?.is_some())
}

async fn lock_without(txn: &Transaction, member: Member) -> SqlResult<Roster> {
    let mut roster: Roster = decode(txn.get_for_update(key(), WaitPolicy::Block).await?.value)?;
    roster.members.retain(|other| *other != member);
    Ok(roster)
}

pub async fn join(db: &Db, member: Member, expiration: Timestamp) -> SqlResult<()> {
    let add = |txn: Transaction| async move {
        let mut roster = lock_without(&txn, member).await?;
        roster.members.push(member);
        txn.put(key(), roster.encode_to_vec()).await?;
        Ok(txn.put(member.lease_key(), LeaseRow { expiration }.encode_to_vec()).await?)
    };
    db.transact(Default::default(), add).await
}

/// Says whether the member was still on the roster. Then it has missed nothing, even if its lease had ended.
pub async fn renew(db: &Db, member: Member, expiration: Timestamp) -> SqlResult<bool> {
    let renewed = db.run(Default::default(), |txn| async move {
        let is_member = txn.get(member.lease_key()).await?.is_some();
        if is_member {
            txn.put(member.lease_key(), LeaseRow { expiration }.encode_to_vec()).await?;
        }
        Ok(is_member)
    });
    Ok(renewed.await?)
}

/// Takes a member off if its lease ends below `limit`, and says whether it is off.
pub async fn remove(db: &Db, member: Member, limit: Timestamp) -> SqlResult<bool> {
    let remove = |txn: Transaction| async move {
        let Some(row) = txn.get(member.lease_key()).await? else { return Ok(true) };
        if decode::<LeaseRow>(Some(row))?.expiration >= limit {
            return Ok(false);
        }

        for letter in txn.scan(member.mail_span(), Default::default()).await?.rows {
            txn.delete(letter.key).await?;
        }
        txn.put(key(), lock_without(&txn, member).await?.encode_to_vec()).await?;
        txn.delete(member.lease_key()).await?;
        Ok(true)
    };
    db.transact(Default::default(), remove).await
}

/// Returns the id of a router that still has its lease, and is not among `known_ids`.
///
/// # Errors
/// The system domicile cannot be read.
pub async fn find_other_router(db: &Db, known_ids: &[u64]) -> SqlResult<Option<u64>> {
    for member in read(db).await? {
        if member != PREPARED
            && !known_ids.contains(&member.router_id)
            && !remove_if_lapsed(db, member).await?
        {
            return Ok(Some(member.router_id));
        }
    }
    Ok(None)
}

/// As `remove`, once the lease has ended by every clock.
pub async fn remove_if_lapsed(db: &Db, member: Member) -> SqlResult<bool> {
    let clock = db.clock();
    remove(db, member, clock.now().to_timestamp().saturating_sub_ns(clock.max_offset_ns())).await
}
