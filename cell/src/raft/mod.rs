//! The only home of openraft: one group's types, its log over the cell's log store, its state machine, its network.
//!
//! ```text
//! replica --proposer.rs--> openraft --log.rs--> LogStore (one sync for many groups)
//!                             |  \---appends.rs, network.rs --> PeerTransport --> the peer's network::receive --> openraft
//!                             \------machine.rs --> replica's Apply (one store write for a run of entries)
//! ```
//! `pace.rs` and `rounds.rs` time what the groups of one cell send, so that they share syncs and frames. `bundles.rs` combines
//! their heartbeats and lease renewals.
//!
//! Facts that lose data if ignored (DEPENDENCIES 1.5): a restarted leader never leads by the memory of its last vote
//! (`enable_leader_restore` is off); votes and appends of a group go through one queue; `shutdown` does not wait for
//! the state machine, so whoever starts a group again waits for [`machine::Alive`] first.

mod runtime;
pub mod codec;
mod traced;
pub mod memory;
mod outline;
pub mod log;
pub mod machine;
mod rounds;
pub mod pace;
mod proposer;
mod appends;
mod window;
pub mod bundles;
pub mod network;

pub(crate) use proposer::Proposer;

// What replicas need of openraft: its types are named in this module only.
pub(crate) use openraft::{
    ChangeMembers, EntryPayload, Instant, Snapshot, SnapshotMeta, async_runtime::WatchReceiver,
    entry::RaftEntry, error::ClientWriteError, impls::ProgressResponder, raft::ClientWriteResult,
};

use bytes::Bytes;
use futures::FutureExt;
use openraft::{
    AnyError, Config, ConfigError, SnapshotPolicy, alias,
    error::{RPCError, RaftError, Unreachable},
    impls::leader_id_adv,
    raft::TransferLeaderRequest,
    vote::RaftLeaderId,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, LazyLock},
};

/// The runtime of all groups: tokio, with randomness from a seed in a task-local.
pub type Runtime = openraft_rt::deterministic_rng::DeterministicRng<runtime::GroupRuntime>;

/// Runs `future`, and the tasks that openraft spawns in it, with randomness from `seed`.
pub async fn scope<F: Future>(seed: u64, future: F) -> F::Output {
    Runtime::scope(seed, future).await
}

/// Starts a group. It must run within [`scope`].
pub(crate) async fn start(
    network: network::Network,
    log: log::GroupLog,
    machine: machine::Machine,
) -> Result<(Raft, Proposer), RaftError<Types, ConfigError>> {
    log.forget_leader();
    runtime::in_one_task(
        network.pace.first_slot(),
        machine.loads.clone(),
        Box::pin(async {
            let pace = network.pace.clone();
            let raft = Raft::new(network.from_replica.0, CONFIG.clone(), network, log, machine).await?;
            Ok((raft.clone(), proposer::start(raft, pace)))
        }),
    )
    .await
}

/// Has a leader send heartbeats now, unless its queue is full.
pub(crate) fn send_heartbeat(raft: &Raft) {
    if raft.is_leader() {
        drop(tokio::task::unconstrained(raft.trigger().heartbeat()).now_or_never());
    }
}

/// Asks for votes as if the leader of the vote `of` had handed over, so that its followers grant them at once. That overrides
/// openraft's leader lease, on which no read depends. Nothing happens if the replica follows another leader by now.
pub(crate) async fn take_over(raft: &Raft, of: Vote, own_replica: u64) {
    drop(raft.handle_transfer_leader(TransferLeaderRequest::new(of, own_replica, None)).await);
}

/// Starts or stops a group's own heartbeats and elections.
pub(crate) fn set_timers(raft: &Raft, timers: Timers) {
    let (config, run) = (raft.runtime_config(), timers == Timers::Running);
    // Setting them wakes the group, also if nothing changes.
    if config.is_tick_enabled() != run {
        config.tick(run);
        config.elect(run);
    }
}

/// Starts or stops only a group's own elections.
pub(crate) fn set_election_timer(raft: &Raft, timers: Timers) {
    let config = raft.runtime_config();
    let run = timers == Timers::Running && config.is_tick_enabled();
    if config.is_elect_enabled() != run {
        config.elect(run);
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timers {
    Running,
    Stopped,
}

fn unreachable(why: impl std::fmt::Display) -> RPCError<Types> {
    RPCError::Unreachable(Unreachable::new(&AnyError::error(why)))
}

/// What a log entry carries: an encoded `kv::command::Command`.
#[derive(Clone, PartialEq, Eq)]
pub struct Data(pub Bytes);

impl fmt::Debug for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "command of {} bytes", self.0.len())
    }
}
impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}
impl serde::Serialize for Data {
    fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_bytes(&self.0)
    }
}
impl<'de> serde::Deserialize<'de> for Data {
    fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        Vec::<u8>::deserialize(d).map(|v| Data(v.into()))
    }
}

/// A member: on which store a replica lives.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Member {
    pub store_id: u64,
}

openraft::declare_raft_types!(
    /// Types of a range's group. A node id is a replica id.
    pub Types:
        D = Data,
        R = (),
        NodeId = u64,
        Node = Member,
        Term = u64,
        LeaderId = leader_id_adv::LeaderId<u64, u64>,
        AsyncRuntime = Runtime,
);

pub type Raft = openraft::Raft<Types, machine::Machine>;
pub type LogId = alias::LogIdOf<Types>;
pub type Vote = alias::VoteOf<Types>;
pub type Entry = alias::EntryOf<Types>;
pub type Membership = openraft::Membership<u64, Member>;
pub type StoredMembership = alias::StoredMembershipOf<Types>;
/// The last entry that a follower has accepted from an append, or why it has not.
pub type Appended = openraft::raft::AppendResult<Types>;
pub type Fatal = openraft::error::Fatal<Types>;
pub type Metrics = openraft::RaftMetrics<Types>;

/// The members of a group, as it says itself: replica ids, and the stores that they are on.
pub(crate) struct Group {
    /// Two sets while they change: a majority of each decides.
    pub voters: Vec<BTreeSet<u64>>,
    pub nodes: BTreeMap<u64, u64>,
}

impl Group {
    pub fn of(raft: &Raft) -> Group {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        Group {
            voters: membership.get_joint_config().clone(),
            nodes: membership.nodes().map(|(id, n)| (*id, n.store_id)).collect(),
        }
    }
    /// Whoever votes now, by the old members or the new.
    pub fn voters(&self) -> BTreeSet<u64> {
        self.voters.iter().flatten().copied().collect()
    }
    /// Whether a replica may ask for votes. A group that has just begun does not know its members yet.
    pub fn may_lead(&self, replica: u64) -> bool {
        let voters = self.voters();
        voters.is_empty() || voters.contains(&replica)
    }
}

/// The log id of `index`, written by the leader `replica` of `term`.
pub fn log_id(term: u64, replica: u64, index: u64) -> LogId {
    LogId::new(leader_id_adv::LeaderId::new(term, replica), index)
}
/// A vote for `replica` that no quorum has granted yet.
pub fn vote(term: u64, replica: u64) -> Vote {
    Vote::new(term, replica)
}

/// Index at which a group begins: what is below was never a log entry. `initialize` is not used (DEPENDENCIES 1.5).
pub const SEED_INDEX: u64 = 10;
/// Term of the seed; the first election is of a later one.
pub const SEED_TERM: u64 = 1;

/// Time between two heartbeats of a leader, milliseconds. A quiet cell leaves out every other one.
pub const HEARTBEAT_MS: u64 = 2 * runtime::TICK.as_millis() as u64;
/// A heartbeat is due this much earlier, so that it does not miss its tick after a late one.
const HEARTBEAT_SLACK_MS: u64 = 20;
/// A follower that hears nothing for a time between these two asks for votes, milliseconds.
pub const ELECTION_MIN_MS: u64 = 1_200;
pub const ELECTION_MAX_MS: u64 = 2_000;
/// Entries in one append message.
const PAYLOAD_ENTRIES_MAX: u64 = 128;

/// The configuration of every group.
static CONFIG: LazyLock<Arc<Config>> = LazyLock::new(|| {
    let config = Config {
        cluster_name: "meridian".to_owned(),
        heartbeat_interval: HEARTBEAT_MS - HEARTBEAT_SLACK_MS,
        election_timeout_min: ELECTION_MIN_MS,
        election_timeout_max: ELECTION_MAX_MS,
        max_payload_entries: PAYLOAD_ENTRIES_MAX,
        // A snapshot is metadata, built when the durable index has moved and before a purge (replica::truncate).
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        api_channel_size: Some(1024),
        state_machine_channel_size: Some(256),
        enable_pre_vote: Some(true),
        enable_leader_restore: Some(false),
        backoff: Some("20ms 50ms 100ms 200ms ...200ms".to_owned()),
        ..Config::default()
    };
    Arc::new(config.validate().expect("constants that fit together"))
});
