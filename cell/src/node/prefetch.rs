//! Adds rows to a reply with index entries, which saves the router its second call (`kv::prefetch`).
//!
//! The cell evaluates the batch that the router would send next, at the timestamp at which it has read the entries. Residency
//! policies, leases, latches, intents, uncertainty and the timestamp cache therefore apply as they do to any read. If that batch fails
//! or has to wait for long, its rows are left out. The router then reads them itself, and handles the obstacle as usual.

use super::{Inner, Slot};
use crate::panics;
use kv::{
    BatchReply, BatchRequest, Header, Key, KvError, RangeId, Reply, Request, key,
    prefetch::{BYTES_MAX, ENTRIES_MAX, Prefetch, bytes_of},
    reply::{GetReply, Row},
    request::{ColumnIds, Get},
};
use parking_lot::RwLock;
use std::collections::BTreeMap;

/// How long the rows of one range wait for a latch, a lock or the lease. Most writers have finished by then.
const WAIT_MS: u64 = 10;
/// Ranges that one reply reads rows from. The cell reads them in turn, whereas the router would ask them in parallel.
const RANGES_MAX: usize = 8;

/// The cell's replicas by their start keys, which no split or merge changes.
#[derive(Default)]
pub(super) struct RangeStarts(RwLock<BTreeMap<Key, RangeId>>);

impl RangeStarts {
    pub fn insert(&self, start: Key, range: RangeId) {
        self.0.write().insert(start, range);
    }

    pub fn remove(&self, range: RangeId) {
        self.0.write().retain(|_, other| *other != range);
    }

    fn at_or_before(&self, key: &Key) -> Option<RangeId> {
        self.0.read().range::<Key, _>(..=key).next_back().map(|(_, range)| *range)
    }
}

/// The prefetch of one batch, which runs after its entries have been read.
pub(super) struct Prefetcher {
    asked: Box<Prefetch>,
    /// The header for the rows, without their range and the transaction.
    header: Header,
    /// The start key of each request, because the reply to a `Get` lacks it.
    starts: Vec<Key>,
}

impl Prefetcher {
    /// Takes the request for rows out of a batch. Only a transaction's reads without locks get any.
    pub fn take_from(batch: &mut BatchRequest) -> Option<Box<Prefetcher>> {
        let mut asked = batch.header.prefetch.take()?;
        if batch.header.txn.is_none() || batch.is_write() {
            return None;
        }

        let timeout_ms = batch.header.timeout_ms;
        let header = Header {
            columns: asked.is_trimmed.then(|| ColumnIds { ids: std::mem::take(&mut asked.column_ids) }),
            timeout_ms: if timeout_ms == 0 { WAIT_MS } else { timeout_ms.min(WAIT_MS) },
            unused_columns: asked.unused_columns,
            can_forward_read_ts: false,
            keys_max: 0,
            txn: None,
            ..batch.header.clone()
        };
        let starts = batch.iter().map(|request| request.span().start).collect();
        Some(Box::new(Prefetcher { asked, header, starts }))
    }

    /// Adds the rows that this cell can serve to `reply`.
    pub async fn add_rows(&self, cell: &Inner, reply: &mut BatchReply) {
        let Some(keys) = self.row_keys(cell, reply) else { return };
        let (mut rest, mut ranges, mut bytes) = (&keys[..], 0, 0);
        while !rest.is_empty() && ranges < RANGES_MAX && bytes < BYTES_MAX {
            let Some((slot, count)) = self.first_range(cell, rest) else {
                rest = &rest[1..];
                continue;
            };
            let Ok(read) = self.read(cell, &slot, &rest[..count], reply, BYTES_MAX - bytes).await else {
                return;
            };
            let read_ts = |reply: &BatchReply| reply.txn.as_ref().map(|txn| txn.read_ts);
            assert_eq!(read_ts(&read), read_ts(reply), "rows are read at the timestamp of their entries");

            let rows = found_rows(rest, &read);
            bytes += bytes_of(&rows);
            if bytes <= BYTES_MAX {
                reply.prefetched.extend(rows);
                reply.now = read.now;
            }
            (rest, ranges) = (&rest[count..], ranges + 1);
        }
    }

    /// The sorted primary keys of the entries in `reply`. All are in the user table and the domicile of the first entry.
    fn row_keys(&self, cell: &Inner, reply: &BatchReply) -> Option<Vec<Key>> {
        let row_keys = cell.config.row_keys?;
        let entries = found_rows(&self.starts, reply);
        let table_of = |key: &Key| key::split_prefix(key).ok().map(|(domicile, table, ..)| (domicile, table));
        let (domicile, table) = table_of(&entries.first()?.key)?;
        if entries.len() > ENTRIES_MAX || table < key::TABLE_FIRST_USER {
            return None;
        }

        let mut keys = panics::catch(|| row_keys(&self.asked.key_mapping, &entries)).ok()??;
        keys.retain(|key| table_of(key) == Some((domicile, table)));
        keys.sort_unstable();
        keys.dedup();
        Some(keys)
    }

    /// The replica that is likely to serve the first of the sorted `keys`, and how many of them it contains.
    fn first_range(&self, cell: &Inner, keys: &[Key]) -> Option<(Slot, usize)> {
        let slot = cell.slot(cell.range_starts.at_or_before(&keys[0])?)?;
        let (replica, range) = (&slot.replica, slot.replica.descriptor());
        let count = keys.iter().take_while(|key| range.contains(key)).count();

        let may_serve = self.header.follower_read || replica.lease().store() == cell.config.store_id;
        let is_usable = count > 0 && may_serve && !replica.is_witness() && replica.fault().is_none();
        is_usable.then_some((slot, count))
    }

    async fn read(
        &self,
        cell: &Inner,
        slot: &Slot,
        keys: &[Key],
        entries: &BatchReply,
        bytes_max: usize,
    ) -> Result<BatchReply, KvError> {
        let range = slot.replica.descriptor();
        let is_faulty = cell.shared.faults.get().is_some_and(|faults| faults.forget_prefetched_reads());
        let header = Header {
            range_id: range.range_id,
            range_generation: range.generation,
            txn: entries.txn.clone(),
            bytes_max: bytes_max as u64,
            // The executor recognises the batches of the planted fault by this field.
            prefetch: is_faulty.then(Box::default),
            ..self.header.clone()
        };
        let gets = keys.iter().map(|key| Request::Get(Get { key: key.clone(), ..Get::default() }));
        let batch = BatchRequest::new(header, gets);

        cell.check_travel(&batch).await?;
        cell.trim(slot.evaluate(batch).await?, self.header.columns.as_ref())
    }
}

/// The rows in a reply, given the start key of each request. It stops once it has more than `ENTRIES_MAX`.
fn found_rows(starts: &[Key], reply: &BatchReply) -> Vec<Row> {
    let rows = starts.iter().zip(&reply.replies).flat_map(|(start, union)| {
        let (got, scanned): (Option<Row>, &[Row]) = match &union.reply {
            Some(Reply::Get(GetReply { value: Some(value), .. })) => {
                (Some(Row { key: start.clone(), value: value.clone() }), &[])
            }
            Some(Reply::Scan(page)) => (None, &page.rows),
            _ => (None, &[]),
        };
        got.into_iter().chain(scanned.iter().cloned())
    });
    rows.take(ENTRIES_MAX + 1).collect()
}
