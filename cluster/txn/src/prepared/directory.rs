//! The directory of prepared transactions: their names, in a fixed number of rows of the system domicile.
//!
//! A row for each name would leave a tombstone for each, which every listing would have to pass.

use crate::{Db, Transaction, TxnError, TxnOptions};
use futures::future::BoxFuture;
use kv::{
    Bytes, DomicileId, Key, KvError, Reply, Request, Span, Timestamp, Txn, TxnId, TxnStatus, encoding,
    error::Message as Text,
    key,
    reply::TxnReply,
    request::{Get, PushKind, WaitPolicy},
};
use kv_client::recover::{self, Pushee};
use prost::Message;

/// Prepared transactions of a cluster. Those that are prepared at the same moment do not count each other.
pub const PREPARED_MAX: usize = 1_000;
const BUCKETS: u32 = 64;
/// The index of `key::TABLE_TXN` that holds the buckets.
const DIRECTORY_INDEX: u32 = 460;

/// The entry of a transaction that is prepared, is about to be, or has just ended.
#[derive(Clone, PartialEq, Message)]
pub struct PreparedTxn {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(bytes = "bytes", tag = "2")]
    pub(super) txn_id: Bytes,
    #[prost(message, required, tag = "3")]
    pub(super) start_ts: Timestamp,
    #[prost(message, required, tag = "4")]
    pub prepared_at: Timestamp,
    /// What the caller of `Transaction::prepare` wants to know again. Every region stores it.
    #[prost(bytes = "bytes", tag = "5")]
    pub details: Bytes,
    /// Whole indexes that cover its locks, for a process that is not told the keys.
    #[prost(message, repeated, tag = "6")]
    pub(super) indexes: Vec<Span>,
    /// The counter of a numbered commit; otherwise empty. Releases before 0.8 would not move it.
    #[prost(bytes = "bytes", tag = "140")]
    pub(super) counter: Key,
    /// A sequence number above those of all its writes.
    #[prost(uint32, tag = "141")]
    pub(super) counter_sequence: u32,
}

#[derive(Message)]
struct Bucket {
    #[prost(message, repeated, tag = "1")]
    entries: Vec<PreparedTxn>,
}

/// How far the transaction of an entry has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    Preparing,
    Prepared,
    Ended,
}

impl PreparedTxn {
    pub fn id(&self) -> TxnId {
        TxnId::from_slice(&self.txn_id).unwrap_or_default()
    }

    /// The transaction as the requests of another process name it.
    pub(super) fn txn_at(&self, now: Timestamp) -> Txn {
        Txn {
            id: self.txn_id.clone(),
            read_ts: now,
            write_ts: now,
            start_ts: self.start_ts,
            has_record: true,
            ..Default::default()
        }
    }

    pub(super) fn pushee(&self) -> Pushee {
        Pushee { id: self.id(), domicile: DomicileId::SYSTEM, start: self.start_ts, epoch: 0 }
    }
}

fn bucket_key(bucket: u32) -> Key {
    let mut out = key::index_prefix(DomicileId::SYSTEM, key::TABLE_TXN, DIRECTORY_INDEX);
    encoding::put_u32(&mut out, bucket);
    out.into()
}

/// The hash is part of the stored format. Source: FNV-1a.
fn bucket_of(name: &str) -> Key {
    let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, b| (hash ^ u32::from(b)).wrapping_mul(0x0100_0193));
    bucket_key((hash >> 16) % BUCKETS)
}

fn entries(row: Option<Bytes>) -> Result<Vec<PreparedTxn>, KvError> {
    let corrupt = |e| KvError::Corrupt(Text::new(format!("directory of prepared transactions: {e}")));
    Ok(Bucket::decode(row.unwrap_or_default()).map_err(corrupt)?.entries)
}

impl Db {
    /// All entries, whatever their `progress`. It has each that was there during the whole call.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn prepared_txns(&self) -> Result<Vec<PreparedTxn>, TxnError> {
        let gets = (0..BUCKETS).map(|bucket| Request::Get(Get { key: bucket_key(bucket), lock: 0 }));
        let mut all = Vec::new();
        for reply in self.send_single(self.header(), gets.collect()).await?.replies {
            let Some(Reply::Get(row)) = reply.reply else {
                return Err(KvError::bug("a read was not answered as such").into());
            };
            all.extend(entries(row.value)?);
        }
        Ok(all)
    }

    /// The entry of this name, whatever its `progress`.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub fn prepared_txn<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Option<PreparedTxn>, TxnError>> {
        Box::pin(async move {
            Ok(entries(self.get(bucket_of(name)).await?)?.into_iter().find(|entry| entry.name == name))
        })
    }

    /// Asks the record. If the transaction has ended, this clock has reached its commit, and its entry is gone.
    ///
    /// # Errors
    /// The system domicile cannot be reached.
    pub async fn progress(&self, entry: &PreparedTxn) -> Result<Progress, TxnError> {
        let record = self.record_of(entry).await?;
        match record.txn_status() {
            TxnStatus::Prepared => Ok(Progress::Prepared),
            TxnStatus::Committed | TxnStatus::Aborted => {
                self.remove_entry(entry, &record).await?;
                Ok(Progress::Ended)
            }
            TxnStatus::Pending | TxnStatus::Staging | TxnStatus::Delegated => Ok(Progress::Preparing),
        }
    }

    /// The `progress` of each entry.
    ///
    /// # Errors
    /// As `progress`.
    pub async fn progress_of_all(&self, entries: &[PreparedTxn]) -> Result<Vec<Progress>, TxnError> {
        let mut all = Vec::with_capacity(entries.len());
        for lot in entries.chunks(BUCKETS as usize) {
            let asking: Vec<_> = lot.iter().map(|entry| self.progress(entry)).collect();
            all.extend(futures::future::try_join_all(asking).await?);
        }
        Ok(all)
    }

    pub(super) async fn record_of(&self, entry: &PreparedTxn) -> Result<TxnReply, KvError> {
        recover::push(&**self.sender(), &entry.pushee(), PushKind::Query, Timestamp::ZERO, None).await
    }

    /// Adds an entry below `limit` (zero: no limit), and says whether its name was free.
    pub(super) async fn add_entry(&self, entry: &PreparedTxn, limit: Timestamp) -> Result<bool, TxnError> {
        let add = |txn: Transaction| async move {
            let key = bucket_of(&entry.name);
            let mut entries = entries(txn.get_for_update(key.clone(), WaitPolicy::Block).await?.value)?;
            if entries.iter().any(|other| other.name == entry.name) {
                return Ok(false);
            }

            entries.push(entry.clone());
            txn.set_commit_below(limit);
            txn.put(key, Bucket { entries }.encode_to_vec()).await?;
            Ok(true)
        };
        self.run(options(), add).await
    }

    /// Whoever then finds the entry gone has a clock above the commit.
    pub(super) async fn remove_entry(&self, entry: &PreparedTxn, ended: &TxnReply) -> Result<(), TxnError> {
        if ended.txn_status() == TxnStatus::Committed {
            self.clock().reach(ended.write_ts).await;
        }

        let remove = |txn: Transaction| async move {
            let key = bucket_of(&entry.name);
            let mut entries = entries(txn.get_for_update(key.clone(), WaitPolicy::Block).await?.value)?;
            let Some(at) = entries.iter().position(|other| other.txn_id == entry.txn_id) else {
                return Ok(());
            };
            entries.remove(at);
            txn.put(key, Bucket { entries }.encode_to_vec()).await
        };
        self.run(options(), remove).await
    }
}

fn options() -> TxnOptions {
    TxnOptions { name: "directory of prepared transactions".to_owned(), ..Default::default() }
}
