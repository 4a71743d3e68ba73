//! What a cell does while its clock is not trusted (`runtime::clock`): it serves nothing, and lets others lead its groups.
//!
//! Its replicas go on voting and appending, because Raft needs no wall clock.

use super::{Inner, Slot};
use kv::{BatchRequest, KvError, error::Message};
use runtime::clock::Role;

impl Inner {
    /// # Errors
    /// The clock is not trusted; the sender asks another cell.
    pub(super) fn check_clock(&self, batch: &BatchRequest) -> Result<(), KvError> {
        let refusal = |fault| KvError::NotServing(Message::new(format!("{}: {fault}", self.config.store_id)));
        self.config.clock.check_for(&batch.header).map_err(refusal)
    }

    /// Tells the clock whether this cell needs others. For the start and the maintenance of the cell.
    pub(super) fn look_at_clock(&self) {
        let (clock, store, slots) = (&self.config.clock, self.config.store_id, self.awake_slots());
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
    }
}
