//! Publishes range descriptors as hints in the meta span of their domicile, and the first range's in the root.
//!
//! Meta rows go before the root's: without them a router does not find the range that holds the root.
//! A row is replaced only by one of a higher generation. A failure is tried again later. Every new leaseholder publishes
//! anew, and so does every new leader of a group: a range whose row was lost with the cell that split it is asked for by
//! nobody, so it gets no leaseholder. A range sleeps only when it is published, so waking it wakes no other.
//!
//! A merge leaves the row of a border that is gone, and the range that covers it deletes it. Readers must not count on that, because a
//! late request may put it back. A frozen range is not published: it may have been absorbed already.

use super::Inner;
use kv::{
    BatchRequest, Bytes, Key, KvError, RangeDescriptor, Reply, Request, Span, key,
    reply::Row,
    request::{ConditionalPut, Delete, Get, Header, Scan},
};
use kv_client::Sender;
use prost::Message;
use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
    time::Duration,
};

/// After a failure, and between two looks without one.
const RETRY: Duration = Duration::from_millis(500);
/// How long one request may take: others wait behind it.
const REQUEST_MS: u64 = 2_000;
/// Tries to replace one row before it is left to the next round.
const TRIES_MAX: usize = 5;

pub(super) async fn run(cell: Weak<Inner>) {
    loop {
        let Some(inner) = cell.upgrade() else { return };
        let failed = match inner.sender() {
            Some(sender) => !inner.publish_all(&sender).await,
            None => false,
        };
        if failed {
            drop(inner);
            tokio::time::sleep(RETRY).await;
        } else {
            // The cell owns this task and ends it, so holding the cell here is no cycle that lasts.
            inner.publish_now.notified().await;
        }
    }
}

impl Inner {
    /// Says whether all ranges that waited are published.
    async fn publish_all(&self, sender: &Arc<dyn Sender>) -> bool {
        let ranges = std::mem::take(&mut *self.to_publish.lock());
        let replicas = ranges.into_iter().filter_map(|range| Some(self.slot(range)?.replica));
        // Any replica's descriptor was true once, and the generation keeps it from replacing a newer one.
        let mut due: Vec<_> = replicas.filter(|r| !r.is_published()).map(|r| (r.descriptor(), r)).collect();
        due.retain(|(range, _)| range.frozen.is_none());

        let mut rows: Vec<_> = due.iter().map(|(range, _)| (range.meta_key(), range)).collect();
        for (range, _) in &due {
            if range.span.start == key::domicile_span(range.domicile()).start {
                rows.push((key::root(range.domicile()), range));
            }
        }

        let mut failed = BTreeSet::new();
        for (row, range) in rows {
            if let Err(error) = self.replace(sender, row, range).await {
                tracing::debug!(range = %range.id(), %error, "range is published later");
                failed.insert(range.id());
            }
        }

        for (range, _) in &due {
            if self.may_reshape()
                && !range.is_first()
                && !failed.contains(&range.id())
                && let Err(error) = self.remove_covered_rows(sender, range).await
            {
                tracing::debug!(range = %range.id(), %error, "old addressing rows are deleted later");
                failed.insert(range.id());
            }
        }

        for (range, replica) in due.iter().filter(|(range, _)| !failed.contains(&range.id())) {
            replica.note_published(range.generation);
        }
        self.to_publish.lock().extend(&failed);
        failed.is_empty()
    }

    /// Deletes the rows of older ranges that end inside `range`.
    async fn remove_covered_rows(
        &self,
        sender: &Arc<dyn Sender>,
        range: &RangeDescriptor,
    ) -> Result<(), KvError> {
        let header = || Header { timeout_ms: REQUEST_MS, ..self.header() };
        let span = Span::new(key::next(&key::meta(range.domicile(), &range.span.start)), range.meta_key());
        let scan = Request::Scan(Scan { span, reverse: false, lock: 0 });
        let reply = sender.send(BatchRequest::new(header(), [scan])).await?;
        let Some(Some(Reply::Scan(found))) = reply.replies.into_iter().next().map(|r| r.reply) else {
            return Err(KvError::bug("a Scan was answered by something else"));
        };

        for Row { key, value } in found.rows {
            if !RangeDescriptor::decode(value.clone()).is_ok_and(|other| other.generation < range.generation)
            {
                continue;
            }
            // A new split may have the same border by now. The first request keeps the second from deleting its row.
            let is_same = ConditionalPut {
                key: key.clone(),
                value: value.clone(),
                expected: Some(value),
                sequence: 0,
                ..Default::default()
            };
            let requests = [
                Request::ConditionalPut(is_same),
                Request::Delete(Delete { key, sequence: 0, ..Default::default() }),
            ];
            match sender.send(BatchRequest::new(header(), requests)).await {
                Ok(_) | Err(KvError::ConditionFailed(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Puts the row unless one of the same or a higher generation is there.
    async fn replace(
        &self,
        sender: &Arc<dyn Sender>,
        row: Key,
        new: &RangeDescriptor,
    ) -> Result<(), KvError> {
        let header = || Header { timeout_ms: REQUEST_MS, ..self.header() };
        for _ in 0..TRIES_MAX {
            let get = Request::Get(Get { key: row.clone(), lock: 0 });
            let reply = sender.send(BatchRequest::new(header(), [get])).await?;
            let there: Option<Bytes> = match reply.replies.into_iter().next().and_then(|r| r.reply) {
                Some(Reply::Get(g)) => g.value,
                _ => return Err(KvError::bug("a Get was answered by something else")),
            };
            let newer = there.as_ref().and_then(|b| RangeDescriptor::decode(b.clone()).ok());
            if newer.is_some_and(|d| d.generation >= new.generation) {
                return Ok(());
            }
            let put = ConditionalPut {
                key: row.clone(),
                value: new.encode_to_vec().into(),
                expected: there,
                sequence: 0,
                ..Default::default()
            };
            match sender.send(BatchRequest::new(header(), [Request::ConditionalPut(put)])).await {
                Err(KvError::ConditionFailed(_)) => {}
                other => return other.map(drop),
            }
        }
        Err(KvError::unavailable("the row changes all the time"))
    }
}
