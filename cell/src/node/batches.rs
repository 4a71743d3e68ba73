//! Leads a batch to the evaluator of its range. A split also needs the id of a new range.

use super::{Cell, Inner, RangeStatus, Slot, orders::order_of, prefetch::Prefetcher, tallies::Part};
use crate::transport::KvHandler;
use futures::future::BoxFuture;
use kv::{
    BatchReply, BatchRequest, KvError, RangeId, Reply, Request, StoreId, Timestamp,
    error::{Message, RangeNotFound},
    figures::FigureSource,
    report::{CellReport, ReplicaPosition},
    request::{Header, Increment},
};
use std::sync::Arc;

/// Range ids that a cell takes at once.
const RANGE_ID_BLOCK: i64 = 16;
/// A cell takes new ones when fewer are left.
const RANGE_ID_RESERVE: u64 = 4;

impl KvHandler for Cell {
    fn handle(&self, batch: BatchRequest) -> BoxFuture<'static, Result<BatchReply, KvError>> {
        let span = runtime::trace::serve(self.inner.config.store_id, &batch);
        runtime::boxed(|| span.run(self.inner.clone().handle(batch)))
    }
}

impl Cell {
    /// Says where the figures come from that surveys ask for. Only the first call counts.
    pub fn report_figures_from(&self, source: FigureSource) {
        self.inner.figures.get_or_init(|| source);
    }
}

impl Inner {
    pub(super) async fn handle(self: Arc<Self>, mut batch: BatchRequest) -> Result<BatchReply, KvError> {
        if !self.passes(&batch) {
            Box::pin(self.await_admission(&mut batch)).await?;
        }
        if self.unreachable_for().is_some() {
            return Err(KvError::unavailable(format!(
                "{} is down or cut off on request",
                self.config.store_id
            )));
        }
        if self.is_stopping() {
            return Err(KvError::NotServing(Message::new(format!("{} is stopping", self.config.store_id))));
        }
        if kv_client::time::asks_for_time(&batch) {
            return Ok(self.config.clock.tell_time(self.survey_report(&batch.header)));
        }
        self.check_clock(&batch)?;
        if batch.header.range_id == 0 {
            return self.serve_outsider(batch).await;
        }
        let range = RangeId(batch.header.range_id);
        let Some(slot) = self.slot(range) else {
            if let Some(fault) = self.broken.lock().get(&range) {
                return Err(KvError::NotServing(Message::new(fault.clone())));
            }
            let store_id = self.config.store_id.0;
            return Err(KvError::RangeNotFound(RangeNotFound { range_id: range.0, store_id }));
        };
        if let Some(fault) = slot.replica.fault() {
            return Err(KvError::NotServing(Message::new(fault)));
        }
        let holder = StoreId(std::mem::take(&mut batch.header.forward_to));
        if holder.0 != 0 && self.forwards(&slot.replica, holder) {
            return Box::pin(self.forward(&slot.replica, holder, batch)).await;
        }
        if slot.replica.is_witness() {
            return Err(slot.replica.not_leaseholder());
        }
        let run = self.start_program(&mut batch)?;
        if !batch.iter().any(Request::is_admin) {
            self.check_travel(&batch).await?;
            let prefetcher = Prefetcher::take_from(&mut batch);
            let blocks_of = batch.header.block_boundaries_of.take().filter(|_| !batch.header.is_for_client());
            let columns = batch.header.columns.clone().filter(|_| batch.header.shows_values());
            let reply = match (run, Part::of(&batch)) {
                (Some(run), _) => Box::pin(self.clone().run_program(slot.clone(), batch, run)).await,
                (None, Some(part)) => Box::pin(self.stage(&slot, batch, part)).await,
                (None, None) => slot.evaluate(batch).await,
            };
            return match reply.and_then(|reply| self.trim(reply, columns.as_ref())) {
                Err(KvError::Corrupt(m)) => {
                    // What does not read back here may do so elsewhere: the sender tries again while the lease moves on.
                    slot.replica.note_unreadable(&m.text);
                    Err(KvError::NotServing(m))
                }
                Ok(mut reply) => {
                    if let Some(prefetcher) = prefetcher {
                        Box::pin(prefetcher.add_rows(&self, &mut reply)).await;
                    }
                    if let Some(span) = blocks_of {
                        let (state, blocking) = (self.config.state.clone(), self.config.blocking);
                        Box::pin(super::boundaries::add_to(&mut reply, &span, state, blocking)).await;
                    }
                    Ok(reply)
                }
                other => other,
            };
        }
        // A task of its own: the latches of a split are held until its fate is known, whatever becomes of the caller.
        let task = tokio::spawn(async move {
            if let Some(reshape) = order_of(&batch) {
                return self.follow_order(&slot, &batch, reshape).await;
            }
            self.fill_range_ids().await?;
            self.cut_meta_first(&slot, &batch).await?;
            slot.administer(batch).await
        });
        let stopped =
            |_| Err(KvError::Ambiguous(Message::new("the cell stopped with the request in flight")));
        task.await.unwrap_or_else(stopped)
    }

    /// The parts of the cell's report that a survey asks for, except the clock.
    fn survey_report(&self, header: &Header) -> CellReport {
        let mut report = CellReport::default();
        if header.wants_positions {
            report.positions = self.positions();
            report.room_bytes = Some(self.room_bytes());
            report.is_compaction_behind = self.config.state.is_compaction_behind();
        }

        let wanted = header.wants_figures.zip(self.figures.get());
        CellReport { figures: wanted.map(|(topics, source)| Box::new(source(topics))), ..report }
    }

    fn positions(&self) -> Vec<ReplicaPosition> {
        let position = |range: RangeStatus| ReplicaPosition {
            range_id: range.descriptor.range_id,
            applied_index: range.applied_index,
            closed: range.closed,
            is_leaseholder: range.leaseholder,
            is_asleep: range.asleep,
            lease_store: if range.lease.sequence > 0 { range.lease.store_id } else { 0 },
            bytes: range.bytes,
            columnar: self.copy_report(&range),
        };
        self.ranges().into_iter().map(position).collect()
    }

    /// Evaluates one part of a staged commit, and counts its vote.
    async fn stage(&self, slot: &Slot, batch: BatchRequest, mut part: Part) -> Result<BatchReply, KvError> {
        if self.shared.faults.get().is_some_and(|faults| faults.tally_first_part()) {
            part.parts.truncate(1);
        }

        let tally = self.tallies.open(part.staged_id);
        let mut reply = slot.evaluate(batch).await?;

        if let Some(Reply::Vote(vote)) = reply.replies.last_mut().and_then(|last| last.reply.as_mut())
            && let Some(at) = vote.at
        {
            vote.is_announced = tally.count(part, at, slot.replica.concurrency().locks());
        }
        Ok(reply)
    }

    /// Takes range ids ahead of need: a split asks for one under latches that may cover their counter.
    pub(crate) async fn fill_range_ids(&self) -> Result<(), KvError> {
        self.check_epoch()?;
        let mut ids = self.range_ids.lock().await;
        if ids.end - ids.start >= RANGE_ID_RESERVE {
            return Ok(());
        }
        let sender = self.sender.get().ok_or_else(|| KvError::unavailable("the cell cannot route yet"))?;
        let ask = Increment { key: kv::key::range_id_counter(), by: RANGE_ID_BLOCK, sequence: 0 };
        let reply = sender.send(BatchRequest::new(self.header(), [Request::Increment(ask)])).await?;
        let end = match reply.replies.first().and_then(|r| r.reply.as_ref()) {
            Some(kv::Reply::Increment(r)) => u64::try_from(r.value).ok(),
            _ => None,
        };
        let end = end.ok_or_else(|| KvError::bug("the counter of range ids gave no number"))?;
        // The request may have waited for the repair that has set the counter back.
        self.check_epoch()?;
        let end = end + kv::key::RANGE_ID_FIRST;
        *ids = end - RANGE_ID_BLOCK.unsigned_abs()..end;
        Ok(())
    }

    /// A domicile's first range is cut at the end of its meta span before anywhere else.
    async fn cut_meta_first(&self, slot: &Slot, batch: &BatchRequest) -> Result<(), KvError> {
        let Some(wanted) = batch.iter().find_map(Request::cut_key) else { return Ok(()) };
        let cut = crate::replica::split::meta_cut(&slot.replica.descriptor());
        match cut {
            Some(cut) if cut != wanted => self.split(slot, cut, None).await,
            _ => Ok(()),
        }
    }

    /// Cuts a range through its evaluator, which holds the latches.
    pub(crate) async fn split(
        &self,
        slot: &Slot,
        key: kv::Key,
        kept_until: Option<Timestamp>,
    ) -> Result<(), KvError> {
        let range = slot.replica.descriptor();
        let header = Header { range_id: range.range_id, range_generation: range.generation, ..self.header() };
        slot.administer(BatchRequest::new(header, [Request::cut(key, kept_until)])).await.map(drop)
    }
}
