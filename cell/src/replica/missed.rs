//! When a follower misses its leader.

use super::Replica;
use crate::raft::HEARTBEAT_MS;
use kv::{DomicileId, StoreId};
use std::time::Duration;

const HEARTBEAT: Duration = Duration::from_millis(HEARTBEAT_MS);
/// A leader is missed when its heartbeat is so late.
const MISSED: Duration = Duration::from_millis(250);

impl Replica {
    /// How late the leader's heartbeat is. A leader of the system may be in a quiet cell, which leaves out every other one.
    fn overdue(&self) -> Duration {
        let is_system = self.descriptor().domicile() == DomicileId::SYSTEM;
        self.silent_for().saturating_sub(if is_system { 2 * HEARTBEAT } else { HEARTBEAT })
    }

    /// Whether the group's leader is on that store, and is not missed.
    pub(crate) fn hears(&self, store: StoreId) -> bool {
        self.raft_leader_store() == Some(store) && self.overdue() < MISSED
    }
}
