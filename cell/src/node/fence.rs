//! What a cell does while its clock is not trusted (`txn::clock`): it serves nothing, and lets others lead its groups.
//!
//! Its replicas go on voting and appending, because Raft needs no wall clock.

use super::{Inner, Slot};
use kv::{BatchRequest, KvError, error::Message};
use txn::clock::{ClockFault, Role};

impl Inner {
    /// # Errors
    /// The clock is not trusted; the sender asks another cell.
    pub(super) fn check_clock(&self, batch: &BatchRequest) -> Result<(), KvError> {
        let refusal = |fault| KvError::NotServing(Message::new(format!("{}: {fault}", self.config.store_id)));
        self.config.clock.check_for(&batch.header).map_err(refusal)
    }

    /// For the start and the maintenance of the cell.
    pub(super) fn look_at_clock(&self) {
        let (clock, store, slots) = (&self.config.clock, self.config.store_id, self.slots());
        let votes_alone = |slot: &Slot| {
            slot.replica
                .descriptor()
                .replicas
                .iter()
                .all(|replica| replica.votes() == (replica.store() == store))
        };
        clock.set_role(if slots.iter().any(votes_alone) {
            Role::SoleVoter(store)
        } else {
            Role::Cell(store)
        });

        // Only a leader can take a lease. A cell that has not heard the others yet keeps its groups: all cells start so.
        if clock.check().is_err_and(|fault| fault != ClockFault::Unchecked) {
            for slot in slots.into_iter().filter(|slot| slot.replica.is_raft_leader()) {
                tokio::spawn(async move { slot.replica.yield_leadership().await });
            }
        }
    }
}
