//! Whether a batch is well formed, whether it belongs to this range, and what it latches.

use crate::{concurrency::latches::Access, prefixes};
use kv::{
    BatchRequest, KEY_BYTES_MAX, KvError, RangeDescriptor, Request, Span, VALUE_BYTES_MAX, WIRE_VERSION,
    changes::Changes,
    draw::{Draw, DrawKind},
    error::RangeMismatch,
    ingest::INGEST_BYTES_MAX,
    mvcc::LockStrength,
    request::{Ingest, WaitPolicy},
    staged::Step,
};

/// Requests of one batch at most.
pub const REQUESTS_MAX: usize = 100_000;

/// Checks the form of a batch, which came over a wire.
///
/// # Errors
/// `InvalidRequest`, which names what is wrong.
pub fn validate(batch: &BatchRequest) -> Result<(), KvError> {
    let header = &batch.header;
    if header.version != WIRE_VERSION {
        let text = format!("batch of wire version {}, this build speaks {WIRE_VERSION}", header.version);
        return Err(KvError::invalid(text));
    }
    if batch.requests.is_empty() || batch.requests.len() > REQUESTS_MAX {
        return Err(KvError::invalid(format!(
            "batch of {} requests, 1 to {REQUESTS_MAX} are allowed",
            batch.requests.len()
        )));
    }
    if WaitPolicy::try_from(header.wait_policy).is_err() {
        return Err(KvError::invalid(format!("wait policy {}", header.wait_policy)));
    }
    if let Some(txn) = &header.txn
        && txn.write_ts < txn.read_ts
    {
        return Err(KvError::invalid(format!(
            "transaction writes at {} below its reads at {}",
            txn.write_ts, txn.read_ts
        )));
    }
    if batch.iter().any(|request| matches!(request, Request::WriteBlock(_))) {
        validate_write_blocks(batch)?;
    }
    if let Some(since) = header.changed_since {
        validate_changed_rows(batch, since)?;
    }
    for request in &batch.requests {
        let Some(request) = &request.request else {
            return Err(KvError::invalid("a request of a kind that this build does not know"));
        };
        validate_request(request)?;
        if let Request::Ingest(block) = request {
            validate_block(batch, block)?;
        }
        if let Request::Draw(draw) = request {
            validate_draw(batch, draw)?;
        }
        if let Request::Update(_) = request {
            validate_update(batch)?;
        }
        if let Request::Changes(changes) = request {
            validate_changes(batch, changes)?;
        }
    }
    Ok(())
}

fn validate_changes(batch: &BatchRequest, changes: &Changes) -> Result<(), KvError> {
    let header = &batch.header;
    if batch.requests.len() != 1 || header.txn.is_some() || batch.is_write() || header.timestamp.is_zero() {
        return Err(KvError::invalid("changes are read alone, without a transaction and at a timestamp"));
    }
    if changes.span.start >= changes.span.end {
        return Err(KvError::invalid("changes are read of a span that is neither a point nor empty"));
    }
    if changes.from > header.timestamp {
        return Err(KvError::invalid(format!("changes from {} up to {}", changes.from, header.timestamp)));
    }
    Ok(())
}

fn validate_changed_rows(batch: &BatchRequest, since: kv::Timestamp) -> Result<(), KvError> {
    let header = &batch.header;
    let is_plain =
        kv::program::scan_of(batch).is_ok_and(|scan| !scan.reverse && scan.span.start < scan.span.end);
    if !is_plain
        || batch.is_write()
        || header.wait_policy == WaitPolicy::Skip as i32
        || !header.shows_values()
    {
        return Err(KvError::invalid(
            "changed rows are read by one forward scan that locks and skips nothing",
        ));
    }

    let read_ts = header.txn.as_ref().map_or(header.timestamp, |txn| txn.read_ts);
    if since.is_zero() || since > read_ts {
        return Err(KvError::invalid(format!("rows that have changed since {since} are read at {read_ts}")));
    }
    Ok(())
}

fn validate_update(batch: &BatchRequest) -> Result<(), KvError> {
    let header = &batch.header;
    let commits = batch.update().is_some_and(|(update, end)| {
        end.one_phase && end.status() == kv::TxnStatus::Committed && end.record_key == update.key
    });
    let is_first = header.txn.is_some() && header.can_forward_read_ts && header.lock_generation == 0;
    let reads_row = header.shows_values() && header.wait_policy() == WaitPolicy::Block;
    if !(commits && is_first && reads_row) {
        return Err(KvError::invalid("an update and its one-phase commit must be the whole transaction"));
    }
    Ok(())
}

fn validate_draw(batch: &BatchRequest, draw: &Draw) -> Result<(), KvError> {
    if batch.requests.len() != 1 || batch.header.txn.is_some() || !batch.header.timestamp.is_zero() {
        return Err(KvError::invalid("a draw goes alone, without a transaction and without a timestamp"));
    }
    match DrawKind::try_from(draw.kind) {
        Ok(DrawKind::Take | DrawKind::GiveBack) if draw.series.increment == 0 => {
            Err(KvError::invalid("a draw with the increment 0"))
        }
        Ok(_) => Ok(()),
        Err(_) => Err(KvError::invalid(format!("draw of kind {}", draw.kind))),
    }
}

fn validate_block(batch: &BatchRequest, block: &Ingest) -> Result<(), KvError> {
    let header = &batch.header;
    if batch.requests.len() != 1 || header.txn.is_some() || header.timestamp.is_zero() {
        return Err(KvError::invalid("a block is ingested alone, without a transaction and at a timestamp"));
    }
    if block.bytes() > INGEST_BYTES_MAX {
        let bytes = block.bytes();
        return Err(KvError::invalid(format!("block of {bytes} bytes exceeds {INGEST_BYTES_MAX}")));
    }
    let invalid = |error: kv::DecodeError| KvError::invalid(error.to_string());
    let versions = block.block_at(header.timestamp).map_err(invalid)?;
    versions.check(&block.span, runtime::background::step).map_err(invalid)?;
    prefixes::refuse(versions.iter().map(|(key, _)| key))
}

/// No request of the batch sees what a block writes, so none may need to.
fn validate_write_blocks(batch: &BatchRequest) -> Result<(), KvError> {
    let mut spans = Vec::new();
    for request in batch.iter() {
        match request {
            Request::WriteBlock(block) => {
                block.check().map_err(|e| KvError::invalid(e.to_string()))?;
                prefixes::refuse(block.iter().map(|write| write.key))?;
                spans.push(&block.span);
            }
            Request::Refresh(_) | Request::Presence(_) | Request::EndTxn(_) => {}
            _ => return Err(KvError::invalid("a block of writes goes with other blocks and a commit only")),
        }
    }

    spans.sort_unstable();
    if !spans.is_sorted_by(|a, b| a.end <= b.start) {
        return Err(KvError::invalid("blocks of writes overlap"));
    }
    Ok(())
}

fn validate_request(request: &Request) -> Result<(), KvError> {
    let value_bytes = match request {
        Request::Put(r) => r.value.len().max(r.log.len()),
        Request::ConditionalPut(r) => r.value.len().max(r.log.len()),
        Request::Delete(r) => r.log.len(),
        Request::Update(r) => r.if_absent.as_ref().map_or(0, |value| value.len()),
        _ => 0,
    };
    if value_bytes > VALUE_BYTES_MAX {
        return Err(KvError::invalid(format!("value of {value_bytes} bytes exceeds {VALUE_BYTES_MAX}")));
    }
    let check = |key: &[u8]| {
        if key.len() > KEY_BYTES_MAX {
            return Err(KvError::invalid(format!("key of {} bytes exceeds {KEY_BYTES_MAX}", key.len())));
        }
        Ok(())
    };
    let (start, end) = match request {
        Request::Get(r) => (&r.key, None),
        Request::Presence(r) => (&r.key, None),
        Request::Put(r) => (&r.key, None),
        Request::Delete(r) => (&r.key, None),
        Request::ConditionalPut(r) => (&r.key, None),
        Request::Increment(r) => (&r.key, None),
        Request::Draw(r) => (&r.key, None),
        Request::Update(r) => (&r.key, None),
        Request::Scan(r) => (&r.span.start, Some(&r.span.end)),
        Request::Changes(r) => (&r.span.start, Some(&r.span.end)),
        Request::Refresh(r) => (&r.span.start, Some(&r.span.end)),
        Request::ResolveIntent(r) => (&r.span.start, Some(&r.span.end)),
        Request::EndTxn(r) => (&r.record_key, None),
        Request::Stage(r) => (&r.key, None),
        Request::Conclude(r) => (&r.key, None),
        Request::HeartbeatTxn(r) => (&r.record_key, None),
        Request::PushTxn(r) => (&r.record_key, None),
        Request::RemoveTxnRecord(r) => (&r.record_key, None),
        Request::RegisterWait(r) => (&r.record_key, None),
        Request::AdminSplit(r) => (&r.key, None),
        Request::AdminTransferLease(r) => (&r.key, None),
        Request::AdminChangeReplicas(r) => (&r.key, None),
        Request::AdminWish(r) => (&r.key, None),
        Request::Reshape(r) => (&r.key, None),
        Request::RangeInfo(r) => (&r.key, None),
        Request::LookupRange(r) => (&r.key, None),
        Request::Ingest(r) => (&r.span.start, Some(&r.span.end)),
        Request::LockRows(r) => (&r.span.start, Some(&r.span.end)),
        Request::WriteBlock(r) => (&r.span.start, Some(&r.span.end)),
        Request::Collect(r) => (&r.span.start, Some(&r.span.end)),
        Request::Task(_) => return Err(KvError::invalid("a task is for a cell, not for a range")),
    };
    if start.is_empty() {
        return Err(KvError::invalid("a request without a key"));
    }
    check(start)?;
    if let Some(end) = end.filter(|e| !e.is_empty()) {
        check(end)?;
        if end < start {
            return Err(KvError::invalid("a span ends before it starts"));
        }
    }
    Ok(())
}

/// Checks that all spans lie in the range.
///
/// # Errors
/// `RangeMismatch` with the range's descriptor.
pub fn check_range(batch: &BatchRequest, range: &RangeDescriptor) -> Result<(), KvError> {
    let mismatch = || KvError::RangeMismatch(RangeMismatch { ranges: vec![range.clone()] });
    if batch.header.range_id != 0 && batch.header.range_id != range.range_id {
        return Err(mismatch());
    }
    for request in batch.iter() {
        let inside = match request {
            Request::Get(r) => range.contains(&r.key),
            Request::Put(r) => range.contains(&r.key),
            other => range.span.contains_span(&other.span()),
        };
        if !inside {
            return Err(mismatch());
        }
    }
    Ok(())
}

/// What the request latches; a split all from its key on, because a merge may widen the range while it waits.
pub fn latch(request: &Request, range: &RangeDescriptor) -> Option<(Span, Access)> {
    let access = match request {
        Request::Get(r) if r.lock == LockStrength::None as i32 => Access::Read,
        Request::Scan(r) if r.lock == LockStrength::None as i32 => Access::Read,
        Request::Refresh(_) | Request::Changes(_) => Access::Read,
        // Also with a lock: every request that conflicts with KEY SHARE has a write latch.
        Request::Presence(_) => Access::Read,
        Request::Conclude(r) if r.step() == Step::Announce => return None,
        // Only a split must wait for it; the row may be hot.
        Request::Conclude(r) if r.step() == Step::Forget => {
            return Some((Span::point(kv::key::next(&r.key)), Access::Read));
        }
        Request::RegisterWait(_)
        | Request::RangeInfo(_)
        | Request::LookupRange(_)
        | Request::AdminWish(_)
        | Request::AdminTransferLease(_)
        | Request::AdminChangeReplicas(_) => return None,
        Request::AdminSplit(_) | Request::Reshape(_) => {
            let end = kv::key::domicile_span(range.domicile()).end.max(range.span.end.clone());
            return Some((Span::new(request.cut_key()?.clone(), end), Access::Write));
        }
        _ => Access::Write,
    };
    Some((request.span(), access))
}
