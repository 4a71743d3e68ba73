//! Holds on old versions, as stored. Cells read these rows before they collect.
//!
//! ```text
//! /system/60/1/ wall time  -> timestamp, expiry    of a pass: it holds every domicile
//! /system/60/2/ owner      -> Hold                 since release 0.9
//! ```

use crate::{Sender, resolve::system_header};
use kv::{
    BatchRequest, DomicileId, Key, KvError, Reply, Request, Span, Timestamp, encoding,
    error::Message,
    key,
    request::{Delete, Scan},
};
use prost::Message as _;

const READ_TIMEOUT_MS: u64 = 5_000;
const OF_PASSES: u32 = 1;
const OF_OWNERS: u32 = 2;

/// Keeps some domiciles readable from a timestamp on. It cannot be renewed, only moved up, so the garbage that it keeps is bounded.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Hold {
    /// For people, such as `job 17`. Each owner has one hold.
    #[prost(string, tag = "1")]
    pub owner: String,
    /// The system domicile is held too, because rows mean nothing without the catalog of their time.
    #[prost(uint32, repeated, tag = "2")]
    pub domicile_ids: Vec<u32>,
    #[prost(message, required, tag = "3")]
    pub at: Timestamp,
    /// The hold ends when `at` is this old.
    #[prost(uint64, tag = "4")]
    pub age_max_ns: u64,
}

impl Hold {
    pub fn key_of(owner: &str) -> Key {
        let mut out = key::index_prefix(DomicileId::SYSTEM, key::TABLE_HISTORY_HOLD, OF_OWNERS);
        encoding::put_bytes(&mut out, owner.as_bytes());
        out.into()
    }

    /// Where all of them lie.
    pub fn span() -> Span {
        key::index_span(DomicileId::SYSTEM, key::TABLE_HISTORY_HOLD, OF_OWNERS)
    }

    /// # Errors
    /// `Corrupt` if the value is no hold.
    pub fn of_row(value: &[u8]) -> Result<Hold, KvError> {
        Hold::decode(value).map_err(corrupt)
    }

    pub fn expiry(&self) -> Timestamp {
        self.at.add_ns(self.age_max_ns)
    }

    pub fn covers(&self, domicile: DomicileId) -> bool {
        domicile == DomicileId::SYSTEM || self.domicile_ids.contains(&domicile.0)
    }
}

/// The holds that are in force.
#[derive(Default)]
pub struct Held {
    oldest_pass: Option<Timestamp>,
    owned: Vec<Hold>,
}

impl Held {
    /// Reads them, and removes those of passes that have expired. An owner's expired hold stays for a while, so that people see it.
    ///
    /// # Errors
    /// The system domicile cannot be reached: collect nothing.
    pub async fn read(sender: &dyn Sender, now: Timestamp) -> Result<Held, KvError> {
        let span = key::table_span(DomicileId::SYSTEM, key::TABLE_HISTORY_HOLD);
        let scan = Request::Scan(Scan { span, ..Default::default() });
        let mut reply = sender.send(BatchRequest::new(system_header(READ_TIMEOUT_MS), [scan])).await?;
        let Some(Reply::Scan(holds)) = reply.replies.pop().and_then(|r| r.reply) else {
            return Err(KvError::bug("a scan was not answered by rows"));
        };

        let (mut held, of_owners) = (Held::default(), Hold::span());
        for row in holds.rows {
            if of_owners.contains(&row.key) {
                held.owned.extend(Some(Hold::of_row(&row.value)?).filter(|hold| hold.expiry() > now));
                continue;
            }

            let (at, expiry) = decode(&row.value)?;
            if expiry > now {
                held.oldest_pass = Some(held.oldest_pass.map_or(at, |oldest| oldest.min(at)));
            } else {
                remove(sender, row.key).await?;
            }
        }
        Ok(held)
    }

    /// The oldest timestamp that is held in a domicile, or `Timestamp::MAX`.
    pub fn oldest_in(&self, domicile: DomicileId) -> Timestamp {
        let owned = self.owned.iter().filter(|hold| hold.covers(domicile)).map(|hold| hold.at);
        owned.chain(self.oldest_pass).min().unwrap_or(Timestamp::MAX)
    }

    /// Names the owners that hold a timestamp before `at` in a domicile.
    pub fn holders_before(&self, domicile: DomicileId, at: Timestamp) -> Vec<&str> {
        let owned = self.owned.iter().filter(|hold| hold.covers(domicile) && hold.at < at);
        let pass = self.oldest_pass.filter(|held| *held < at).map(|_| "a job that reads a whole table");
        owned.map(|hold| hold.owner.as_str()).chain(pass).collect()
    }
}

/// The key of a pass's hold.
pub fn key_of(at: Timestamp) -> Key {
    let mut out = key::index_prefix(DomicileId::SYSTEM, key::TABLE_HISTORY_HOLD, OF_PASSES);
    encoding::put_u64(&mut out, at.wall_ns);
    out.into()
}

/// # Errors
/// The system domicile cannot be written.
pub async fn remove(sender: &dyn Sender, key: Key) -> Result<(), KvError> {
    let delete = Request::Delete(Delete { key, sequence: 0, ..Default::default() });
    sender.send(BatchRequest::new(system_header(READ_TIMEOUT_MS), [delete])).await.map(drop)
}

pub fn encode(at: Timestamp, expiry: Timestamp) -> Vec<u8> {
    [at.encode(), expiry.encode()].concat()
}

/// The timestamp that a pass holds, and the expiry.
///
/// # Errors
/// `Corrupt` if the value is no hold.
pub fn decode(value: &[u8]) -> Result<(Timestamp, Timestamp), KvError> {
    let half = |bytes| Timestamp::decode(bytes).map_err(corrupt);
    let (at, expiry) = value.split_at(value.len() / 2);
    Ok((half(at)?, half(expiry)?))
}

fn corrupt(error: impl std::fmt::Display) -> KvError {
    KvError::Corrupt(Message::new(format!("hold of old versions: {error}")))
}
