//! A slot that a session has claimed.
//!
//! A separate task renews the claim and stores the progress, so a consumer that blocks its session cannot stop either. After a
//! router's death the slot is up to one renewal behind, and its next reader gets those changes again.

use super::progress::Progress;
use super::refusal;
use crate::changes::is_history_lost;
use crate::pgoutput::Lsn;
use catalog::slot::Slot;
use kv::Timestamp;
use parking_lot::Mutex;
use router::session::shared::SessionShared;
use schema::claim::{Claim, Claimable};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use txn::Db;

const COLLECTED: &str = "garbage collection has removed changes that it needs";

/// Dropping it releases the slot in the background.
pub struct ActiveSlot {
    shared: Arc<Shared>,
    /// Closes when the slot or its claim is lost.
    renewing: watch::Receiver<()>,
    stop: oneshot::Sender<()>,
    task: JoinHandle<SqlResult<()>>,
}

struct Shared {
    db: Db,
    claim: Claim<Slot>,
    progress: Mutex<Progress>,
}

impl Shared {
    fn now(&self) -> Timestamp {
        self.db.clock().now().to_timestamp()
    }

    fn store(&self, slot: &mut Slot) {
        self.progress.lock().store(slot, self.now());
    }

    fn why_ended(&self) -> SqlError {
        let slot = self.claim.seen();
        match slot.loss(self.now()) {
            Some(reason) => refusal::lost(&slot.name, reason),
            None => refusal::claim_lost(&slot.name),
        }
    }

    async fn renew(
        self: Arc<Self>,
        stop: oneshot::Receiver<()>,
        renewing: watch::Sender<()>,
    ) -> SqlResult<()> {
        let is_valid = |slot: &Slot| slot.loss(self.now()).is_none();
        self.claim.hold(is_valid, |slot: &mut Slot| self.store(slot), stop).await;
        drop(renewing);

        let release = |slot: &mut Slot| {
            self.store(slot);
            slot.set_holder(0, Timestamp::ZERO);
            (slot.pid, slot.stream) = (0, None);
        };
        self.claim.update(release).await.map(drop)
    }
}

impl ActiveSlot {
    pub(super) async fn new(db: Db, claim: Claim<Slot>, pid: i32, region: &str) -> SqlResult<ActiveSlot> {
        let progress = Mutex::new(Progress::of(&claim.seen()));
        let shared = Arc::new(Shared { db, claim, progress });
        let ((stop, stopped), (is_renewing, renewing)) = (oneshot::channel(), watch::channel(()));
        let task = tokio::spawn(shared.clone().renew(stopped, is_renewing));

        let name = |slot: &mut Slot| (slot.pid, slot.stream, slot.region) = (pid, None, region.to_owned());
        let named = shared.claim.update(name).await?;
        named.ok_or_else(|| shared.why_ended())?;
        Ok(ActiveSlot { shared, renewing, stop, task })
    }

    pub fn plugin(&self) -> String {
        self.shared.claim.seen().plugin
    }

    /// Checks that a stream continues the initial copy, which `Slot::snapshot_region` may have limited. No `publications` means all tables.
    ///
    /// # Errors
    /// 55000: the copy lacks rows of the stream.
    pub fn check_publications(&self, session: &SessionShared, publications: &[String]) -> SqlResult<()> {
        let (slot, catalog) = (self.shared.claim.seen(), session.catalog());
        let mut existing = catalog.snapshot.publications(catalog.database_id).iter();
        let is_wider = publications.is_empty()
            || existing.any(|own| publications.contains(&own.name) && own.region != slot.snapshot_region);
        if is_wider && !slot.snapshot_region.is_empty() {
            return Err(refusal::wider_than_snapshot(&slot.name, &slot.snapshot_region));
        }
        Ok(())
    }

    pub fn confirmed(&self) -> Lsn {
        self.shared.progress.lock().confirmed()
    }

    /// Begins a stream, and returns the position from which to read. `publications` is empty if all tables are read.
    pub fn start(&self, requested: Lsn, publications: &[String]) -> Lsn {
        self.shared.progress.lock().start(requested, publications)
    }

    /// As `start`, for a reader that moves the slot only by `release_at`.
    pub(super) fn start_in_place(&self, publications: &[String]) -> Lsn {
        self.shared.progress.lock().start_in_place(publications)
    }

    /// Notes that a transaction was sent. Call it before `sent_through` passes that transaction.
    pub fn sent_commit(&self, end: Lsn) {
        self.shared.progress.lock().sent_commit(end);
    }

    /// Notes that all changes up to `position` were sent.
    pub fn sent_through(&self, position: Lsn) {
        self.shared.progress.lock().sent_through(position);
    }

    /// Takes a consumer's status update.
    pub fn feedback(&self, written: Lsn, flushed: Lsn, applied: Lsn) {
        self.shared.progress.lock().feedback([written, flushed, applied], self.shared.now());
    }

    /// Waits until the slot or its claim is lost. Cancel-safe.
    pub async fn ended(&self) -> SqlError {
        self.renewing.clone().changed().await.ok();
        self.shared.why_ended()
    }

    /// Returns the client's error for a failed stream, and marks the slot as lost if its history is gone.
    pub async fn failed(&self, error: SqlError) -> SqlError {
        if !is_history_lost(&error) {
            return error;
        }
        if self.shared.progress.lock().is_unprotected() {
            return error.with_hint(
                "The slot has kept history only for its earlier publications. Read those, or skip ahead with pg_replication_slot_advance.",
            );
        }

        // If this write fails, the next reader runs into the same error.
        self.shared
            .claim
            .update(|slot: &mut Slot| slot.recorded_loss = Some(COLLECTED.to_owned()))
            .await
            .ok();
        refusal::lost(&self.shared.claim.seen().name, COLLECTED)
    }

    /// Durably confirms all changes up to `position`, and frees the slot.
    pub(super) async fn release_at(self, position: Lsn) -> SqlResult<()> {
        self.shared.progress.lock().confirm(position);
        let stored = self.shared.claim.update(|slot: &mut Slot| self.shared.store(slot)).await?;
        if stored.is_none_or(|slot| slot.confirmed < position.0) {
            return Err(self.shared.why_ended());
        }

        // The changes are consumed now, so the caller must get them. A claim that stays expires by itself.
        self.release().await.ok();
        Ok(())
    }

    /// Stores the progress, and frees the slot.
    ///
    /// # Errors
    /// The system domicile cannot be written. The claim then expires by itself.
    pub async fn release(self) -> SqlResult<()> {
        drop(self.stop);
        self.task.await.map_err(SqlError::internal)?
    }
}
