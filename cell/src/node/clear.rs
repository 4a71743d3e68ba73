//! Decides at the leaseholder whether a dropped table or index may be cleared yet (`kv::clear`).
//!
//! The order takes no latch, so the range's other tables never wait for it. Nobody writes the span any more, and only the resolution
//! of an old intent could add a version. The order therefore waits until the span has no intent.

use super::{Inner, Slot};
use kv::{
    BatchRequest, KvError, Lease, Request, Span, Timestamp,
    clear::{Clear, ClearReply},
    command::Keyspace,
    request::{Header, Scan},
};
use std::time::Duration;

/// The sender asks at least this often, so that a lowered `collect_after` takes effect.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(600);
/// The scans by which one order resolves abandoned intents, the rows of each, and its wait for a live transaction.
const RESOLVING_SCANS_MAX: usize = 256;
const RESOLVING_ROWS_MAX: u64 = 1_000;
const LOCK_WAIT_MS_MAX: u64 = 2_000;

impl Inner {
    /// Clears the range that holds `key`, as far as it overlaps the order's span.
    pub(super) async fn clear_span(
        &self,
        slot: &Slot,
        lease: &Lease,
        key: &[u8],
        order: &Clear,
    ) -> Result<ClearReply, KvError> {
        if order.table().is_none() || !order.span.contains(key) {
            return Err(KvError::invalid("only a whole user table or index can be cleared"));
        }
        let range = slot.replica.descriptor();
        let part = order.span.intersect(&range.span).filter(|part| part.contains(key));
        let part = part.ok_or_else(|| KvError::unavailable(format!("range {} has split", range.id())))?;

        let now = self.config.clock.now().to_timestamp();
        let retry =
            |at: Timestamp| ClearReply { retry_at: Some(at.min(after(now, RETRY_AFTER_MAX))), resume: None };
        let due = after(order.unused_since, self.config.collect_after);
        if now < due {
            return Ok(retry(due));
        }
        let is_protected = self.held().await?.oldest_in(range.domicile()) < order.unused_since;
        if is_protected || !self.resolve_abandoned(slot, &part).await? {
            return Ok(retry(after(now, self.config.collect_every)));
        }

        let resume = (part.end < order.span.end).then(|| part.end.clone());
        slot.replica.clear(lease, &range, part, order.unused_since).await?;
        Ok(ClearReply { retry_at: None, resume })
    }

    /// Reads the rows that have intents, which resolves those of ended transactions. Returns whether no intent is left.
    async fn resolve_abandoned(&self, slot: &Slot, part: &Span) -> Result<bool, KvError> {
        let mut previous = None;
        for _ in 0..RESOLVING_SCANS_MAX {
            let (state, span) = (self.config.state.clone(), part.clone());
            let first =
                self.config.blocking.run(move || state.first(Keyspace::Locks, &span.start, &span.end)).await;
            let Some((start, _)) = first.map_err(|error| KvError::unavailable(error.to_string()))? else {
                return Ok(true);
            };
            if previous.replace(start.clone()).as_ref() == Some(&start) {
                break;
            }

            let header = Header {
                range_id: slot.replica.range_id().0,
                keys_max: RESOLVING_ROWS_MAX,
                lock_timeout_ms: LOCK_WAIT_MS_MAX,
                without_values: true,
                is_background: true,
                ..self.header()
            };
            let scan = Scan { span: Span::new(start, part.end.clone()), ..Default::default() };
            slot.evaluate(BatchRequest::new(header, [Request::Scan(scan)])).await?;
        }
        Ok(false)
    }
}

fn after(from: Timestamp, time: Duration) -> Timestamp {
    from.add_ns(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}
