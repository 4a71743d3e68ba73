//! The clock readings that a transaction has collected from leaseholders, which use them to narrow its uncertainty.
//!
//! A reading proves that later writes at its store came after the transaction began (`cell/src/execute/local_limit.rs`). It
//! therefore holds only for uncertainty limits that were chosen before it was taken. Limits rise with the coordinator's clock, so a
//! higher limit, such as that of the next statement under READ COMMITTED, discards all readings.

use kv::{
    Timestamp, Txn,
    transaction::{ObservedTimestamp, merge_observed},
};

#[derive(Default)]
pub(crate) struct ObservedClocks {
    /// The highest uncertainty limit so far. All readings were taken after it was chosen.
    limit: Timestamp,
    readings: Vec<ObservedTimestamp>,
}

impl ObservedClocks {
    /// Begins with readings that were taken no earlier than `limit` was chosen.
    pub fn new(limit: Timestamp, readings: Vec<ObservedTimestamp>) -> ObservedClocks {
        ObservedClocks { limit, readings }
    }

    pub fn readings(&self) -> &[ObservedTimestamp] {
        &self.readings
    }

    /// Gives a request the readings that hold for its limit.
    pub fn attach(&mut self, request: &mut Txn) {
        if !request.has_uncertainty() {
            return;
        }
        if self.limit.forward(request.uncertainty_limit) {
            self.readings.clear();
        }
        request.observed.clone_from(&self.readings);
    }

    /// Keeps the readings of a reply, unless its request may have left before the highest limit was chosen.
    pub fn absorb(&mut self, reply: &Txn) {
        if reply.uncertainty_limit == self.limit {
            merge_observed(&mut self.readings, &reply.observed);
        }
    }
}
