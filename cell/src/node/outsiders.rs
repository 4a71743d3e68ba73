//! Batches from outside of a domicile that hides its keys: this cell routes them, and tells nothing of the boundaries of ranges,
//! which are values of rows (`kv::outline`). Remote tasks come this way too.

use super::Inner;
use kv::{
    BatchReply, BatchRequest, DomicileId, Key, KvError, RangeDescriptor, RangeId, Reply, Request, Span, key,
    outline,
    reply::Row,
    request::{ResolveIntent, Scan},
    reshape::{Order, Reshape},
};
use kv_client::Sender;
use prost::Message;

impl Inner {
    pub(super) async fn serve_outsider(&self, mut batch: BatchRequest) -> Result<BatchReply, KvError> {
        if let Some(Request::Task(task)) = batch.iter().next() {
            let host =
                self.config.task_host.as_ref().ok_or_else(|| KvError::invalid("this cell runs no tasks"))?;
            return host.serve(&batch.header, task.clone()).await;
        }

        batch.header.block_boundaries_of = None;
        let in_txn = batch.header.txn.is_some();
        for request in batch.requests.iter_mut().filter_map(|r| r.request.as_mut()) {
            if matches!(request, Request::RemoveTxnRecord(r) if !r.own) {
                // Who removes it must have resolved the intents, and is not told where they are.
                return Err(KvError::invalid("old records are collected by cells of their own domicile"));
            }
            if matches!(request, Request::Reshape(Reshape { order: Some(Order::Clear(_)), .. })) {
                // The reply would name a range boundary.
                return Err(KvError::invalid("dropped tables are cleared from within their domicile"));
            }
            if let Some(key) = addressed(request)
                && let Some((domicile, range, _)) = outline::named(key)
            {
                *key = self.first_key(domicile, range).await?;
            }
        }
        let in_meta: Vec<bool> = batch.iter().map(|r| may_be_meta(&r.span().start)).collect();
        if in_meta.contains(&true) && batch.changes().is_some() {
            return Err(KvError::invalid("the changes of addressing rows are read within their domicile"));
        }
        if in_meta.contains(&true) {
            // Addressing rows can be concealed, and what a program has made of them cannot.
            batch.header.program = None;
        }
        let is_announcement = batch.iter().all(gets_domicile_row);
        let mut reply = self.send_whole(batch).await.map_err(conceal_error)?;
        if is_announcement {
            self.follow_restrictions(&reply);
        }
        (reply.range, reply.lease) = (None, None);
        for (reply, in_meta) in reply.replies.iter_mut().zip(in_meta) {
            if let Some(reply) = &mut reply.reply {
                conceal(reply, in_meta, in_txn);
            }
        }
        Ok(reply)
    }

    /// A router announces PLACEMENT RESTRICTED by reading the domiciles' rows through each cell. The cell then drops the cached
    /// rows by which its own work would go on looking up their ranges.
    fn follow_restrictions(&self, rows: &BatchReply) {
        let Some(sender) = self.sender() else { return };
        for reply in &rows.replies {
            if let Some(Reply::Get(found)) = &reply.reply
                && let Some(Ok(domicile)) = found.value.clone().map(kv::DomicileDescriptor::decode)
            {
                sender.follow_restriction(&domicile);
            }
        }
    }

    /// Sends a batch and finishes its resolutions of intents: the key at which one stopped may be known only to a remote task.
    async fn send_whole(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let resolution = |(at, request): (usize, &Request)| match request {
            Request::ResolveIntent(r) => Some((at, r.clone())),
            _ => None,
        };
        let resolutions: Vec<_> = batch.iter().enumerate().filter_map(resolution).collect();
        let mut reply = self.sender.send(batch).await?;

        let mut rest = Vec::new();
        for (at, resolution) in resolutions {
            if let Some(Reply::Done(done)) = reply.replies.get_mut(at).and_then(|r| r.reply.as_mut()) {
                rest.extend(done.resume.take().map(|span| ResolveIntent { span, ..resolution }));
            }
        }
        kv_client::resolve_intents(&self.sender, rest).await?;
        Ok(reply)
    }

    /// Where a range begins that an outsider has named.
    async fn first_key(&self, domicile: DomicileId, range: RangeId) -> Result<Key, KvError> {
        if let Some(slot) = self.slot(range) {
            return Ok(slot.replica.descriptor().span.start.clone());
        }
        let span = key::index_span(domicile, key::TABLE_META, 1);
        let scan = Request::Scan(Scan { span, reverse: false, lock: 0 });
        let mut header = self.header();
        header.timestamp = header.now.to_timestamp();
        let reply = self.sender.send(BatchRequest::new(header, [scan])).await?;
        let Some(Some(Reply::Scan(found))) = reply.replies.into_iter().next().map(|r| r.reply) else {
            return Err(KvError::bug("a Scan was answered by something else"));
        };
        let mut ranges = found.rows.into_iter().filter_map(|r| RangeDescriptor::decode(r.value).ok());
        let found = ranges.find(|r| r.id() == range).map(|r| r.span.start);
        found.ok_or_else(|| KvError::unavailable(format!("range {range} is not published yet")))
    }
}

fn gets_domicile_row(request: &Request) -> bool {
    let Request::Get(get) = request else { return false };
    key::index_span(DomicileId::SYSTEM, key::TABLE_DOMICILE, 1).contains(&get.key)
}

/// The key by which a request names a range.
fn addressed(request: &mut Request) -> Option<&mut Key> {
    match request {
        Request::RangeInfo(r) => Some(&mut r.key),
        Request::AdminTransferLease(r) => Some(&mut r.key),
        Request::AdminChangeReplicas(r) => Some(&mut r.key),
        Request::AdminWish(r) => Some(&mut r.key),
        Request::Reshape(r) => Some(&mut r.key),
        _ => None,
    }
}

/// Whether addressing rows may lie at `start` or after it: they are the head of their domicile.
fn may_be_meta(start: &[u8]) -> bool {
    key::split_prefix(start).map_or(true, |(_, table, _, _)| table <= key::TABLE_META)
}

/// A failed refresh names the index, not the row that somebody else has written.
fn conceal_error(mut error: KvError) -> KvError {
    if let KvError::TxnRetry(retry) = &mut error {
        retry.key.truncate(key::INDEX_PREFIX_LEN);
    }
    error
}

fn conceal(reply: &mut Reply, in_meta: bool, in_txn: bool) {
    match reply {
        // Only a transaction itself hears where its locks are.
        Reply::Txn(r) if !in_txn => r.lock_spans.clear(),
        Reply::Vote(r) => (r.other_parts, r.other_keys) = Default::default(),
        Reply::RangeInfo(r) => r.range = std::mem::take(&mut r.range).outline(),
        Reply::LookupRange(r) => {
            r.ranges = std::mem::take(&mut r.ranges).into_iter().map(RangeDescriptor::outline).collect();
        }
        Reply::Scan(r) if in_meta => {
            r.rows.iter_mut().filter(|row| may_be_meta(&row.key)).for_each(conceal_row);
            r.resume = r.resume.take().and_then(beyond_meta);
        }
        Reply::Get(r) if in_meta => {
            let range = r.value.take().and_then(|v| RangeDescriptor::decode(v).ok());
            r.value = range.map(|r| r.outline().encode_to_vec().into());
        }
        _ => {}
    }
}

/// What a limit has left of a scan, without the addressing rows: the key at which it stopped there holds a boundary. So an outsider
/// cannot read these rows page by page.
fn beyond_meta(rest: Span) -> Option<Span> {
    let meta = key::table_span(key::domicile_of(&rest.start).ok()?, key::TABLE_META);
    let start = rest.start.max(meta.end);
    (start < rest.end).then(|| Span::new(start, rest.end))
}

/// An addressing row has a boundary in its key, too.
fn conceal_row(row: &mut Row) {
    let range = RangeDescriptor::decode(row.value.clone()).unwrap_or_default().outline();
    (row.key, row.value) = (range.meta_key(), range.encode_to_vec().into());
}
