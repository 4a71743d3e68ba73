//! Keeps the rows that cells return with index entries (`kv::prefetch`), and answers the reads of these rows.
//!
//! ```text
//! read of entries --> buffer, header, read set --> | send              | --> cell: entries and rows
//! read of rows    --> buffer, header, read set --> | answer from here  | --> cell: only the missing rows
//! ```
//! This is the last step before the sender, so the rest of the transaction treats a prefetched row like any other. A row that nobody
//! asks for never counts as read.
//!
//! Invariant: a prefetched row answers only a request to which its range could give the same answer. Both reads must have sequence
//! number 0, at which they see none of the transaction's intents. Flushes and savepoints therefore cannot outdate a row.

use kv::{
    BatchReply, BatchRequest, Bytes, Key, KvError, Reply, Request, Timestamp, Txn,
    prefetch::{BYTES_MAX, bytes_of},
    reply::{GetReply, ReplyUnion},
    request::WaitPolicy,
};
use std::collections::BTreeMap;

/// The prefetched rows that the current statement has not read yet. They were all read under the same conditions.
#[derive(Default)]
pub(crate) struct Prefetched {
    conditions: Conditions,
    rows: BTreeMap<Key, Bytes>,
    /// The size of all rows that were added since `rows` was last empty.
    bytes: usize,
}

#[derive(Default, PartialEq)]
struct Conditions {
    read_ts: Timestamp,
    uncertainty_limit: Timestamp,
    /// The columns that the rows were trimmed to.
    column_ids: Option<Vec<u32>>,
}

/// The work that remains for a batch when its reply arrives.
pub(crate) enum Pending {
    Nothing,
    /// The batch reads index entries, and its reply may contain rows.
    Keep {
        column_ids: Option<Vec<u32>>,
    },
    /// The batch reads rows. The replies are empty for the requests that are still in the batch.
    Merge(Vec<ReplyUnion>),
}

impl Prefetched {
    /// Removes the requests that prefetched rows answer from a batch. The caller passes the result to [`Prefetched::finish`].
    pub fn begin(&mut self, batch: &mut BatchRequest) -> Pending {
        if batch.header.prefetch.is_some() && plain_reader(batch).is_none() {
            batch.header.prefetch = None;
        }
        if let Some(asked) = &batch.header.prefetch {
            return Pending::Keep { column_ids: asked.is_trimmed.then(|| asked.column_ids.clone()) };
        }
        if self.rows.is_empty() || !self.may_answer(batch) {
            return Pending::Nothing;
        }

        let mut replies = Vec::with_capacity(batch.requests.len());
        batch.requests.retain(|union| {
            let value = match &union.request {
                Some(Request::Get(get)) => self.rows.remove(&get.key),
                _ => None,
            };
            let is_missing = value.is_none();
            let reply = (!is_missing).then(|| Reply::Get(GetReply { value, ..GetReply::default() }));
            replies.push(ReplyUnion { reply });
            is_missing
        });
        Pending::Merge(replies)
    }

    fn may_answer(&self, batch: &BatchRequest) -> bool {
        let (header, Conditions { read_ts, uncertainty_limit, column_ids }) =
            (&batch.header, &self.conditions);
        plain_reader(batch).is_some_and(|txn| txn.read_ts == *read_ts && txn.uncertainty_limit <= *uncertainty_limit)
            // The missing rows must not be read at a later timestamp.
            && !header.can_forward_read_ts
            && header.row_to_fill.is_none()
            && header.columns.as_ref().map(|columns| &columns.ids) == column_ids.as_ref()
            && batch.iter().all(|request| matches!(request, Request::Get(_)))
    }

    /// Turns the reply to the batch that was sent into the reply to the original batch.
    ///
    /// # Errors
    /// `Bug`: a request has no reply.
    pub fn finish(&mut self, pending: Pending, reply: &mut BatchReply) -> Result<(), KvError> {
        match pending {
            Pending::Nothing => {}
            Pending::Keep { column_ids } => self.keep(column_ids, reply),
            Pending::Merge(all) => {
                let mut sent = std::mem::replace(&mut reply.replies, all).into_iter();
                for missing in reply.replies.iter_mut().filter(|union| union.reply.is_none()) {
                    *missing = sent.next().ok_or_else(|| KvError::bug("no reply to a read"))?;
                }
            }
        }
        Ok(())
    }

    fn keep(&mut self, column_ids: Option<Vec<u32>>, reply: &mut BatchReply) {
        let rows = std::mem::take(&mut reply.prefetched);
        let Some(txn) = reply.txn.as_ref().filter(|_| !rows.is_empty()) else { return };

        let conditions =
            Conditions { read_ts: txn.read_ts, uncertainty_limit: txn.uncertainty_limit, column_ids };
        let bytes = bytes_of(&rows);
        if self.rows.is_empty() || conditions != self.conditions || self.bytes + bytes > BYTES_MAX {
            *self = Prefetched { conditions, ..Prefetched::default() };
        }
        self.bytes += bytes;
        self.rows.extend(rows.into_iter().map(|row| (row.key, row.value)));
    }
}

impl Pending {
    /// Whether prefetched rows have answered all requests, so that nothing is sent.
    pub fn is_answered(&self) -> bool {
        matches!(self, Pending::Merge(replies) if replies.iter().all(|union| union.reply.is_some()))
    }
}

/// The transaction of a batch whose answer depends only on committed values, and not on locks or its own intents.
fn plain_reader(batch: &BatchRequest) -> Option<&Txn> {
    let header = &batch.header;
    let is_plain =
        !batch.is_write() && header.shows_values() && header.wait_policy == WaitPolicy::Block as i32;
    header.txn.as_ref().filter(|txn| is_plain && txn.sequence == 0)
}
