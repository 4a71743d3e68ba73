//! Lets a batch wait for the admission controller, before it has touched anything.

use super::{Cell, Inner};
use kv::{BatchRequest, Header, KvError, RangeId, Request, TxnId};
use runtime::admission::{Admission, Class, Tenant, Ticket};
use std::{sync::Arc, time::Duration};
use tokio::{sync::OwnedSemaphorePermit, time::Instant};

impl Cell {
    pub fn admission(&self) -> &Arc<Admission> {
        &self.inner.config.admission
    }
}

pub(super) fn txn_of(header: &Header) -> Option<TxnId> {
    TxnId::from_slice(&header.txn.as_ref()?.id).ok()
}

impl Inner {
    /// Whether the batch may start without a call of `await_admission`.
    pub(super) fn passes(&self, batch: &BatchRequest) -> bool {
        !batch.header.is_background && self.config.admission.passes()
    }

    /// Takes the wait off the batch's timeout. One that names no range of this cell does not wait: it is a probe, goes astray, or
    /// is routed here and waits where it is evaluated.
    ///
    /// # Errors
    /// `DeadlineExceeded`: its turn would come too late. `Overloaded`: too many wait, and the sender tries again.
    pub(super) async fn await_admission(&self, batch: &mut BatchRequest) -> Result<(), KvError> {
        let Some(ticket) = self.ticket(batch) else { return Ok(()) };
        self.config.admission.admit(ticket).await.map_err(|refusal| refusal.by_cell(self.config.store_id))?;

        if let Some(deadline) = ticket.deadline {
            let left_ms = (deadline - Instant::now()).as_micros().div_ceil(1_000);
            batch.header.timeout_ms = (left_ms as u64).max(1);
        }
        Ok(())
    }

    /// Waits until a program of `txn` may compute, which it may until it drops the result.
    pub(super) async fn program_turn(&self, txn: Option<TxnId>) -> OwnedSemaphorePermit {
        let at_once = self.config.program_limits.turns();
        if let Some(turn) = self.program_turns.try_take(at_once) {
            return turn;
        }
        self.config.admission.show_scan_wait(txn, self.program_turns.take(at_once)).await
    }

    fn ticket(&self, batch: &BatchRequest) -> Option<Ticket> {
        let replica = self.slot(RangeId(batch.header.range_id))?.replica;
        let domicile = replica.descriptor().domicile();

        // Statements that meet the intents of a large write are slow until these are resolved.
        let is_in_the_way = |request: &Request| match request {
            Request::ResolveIntent(intents) => {
                TxnId::from_slice(&intents.txn_id).is_ok_and(|id| replica.concurrency().locks().was_met(id))
            }
            _ => false,
        };
        let class = match Class::of_batch(batch, domicile) {
            Class::Background if batch.iter().any(is_in_the_way) => Class::Awaited,
            class => class,
        };

        let timeout = Some(Duration::from_millis(batch.header.timeout_ms)).filter(|time| !time.is_zero());
        let deadline = timeout.and_then(|time| Instant::now().checked_add(time));
        Some(Ticket { class, tenant: Tenant::Domicile(domicile), deadline, txn: txn_of(&batch.header) })
    }
}
