//! Hands commands to the group and learns their fate.
//!
//! A proposal that the group refuses at its door (no leader here, or no quorum heard yet) was certainly not appended and
//! may be handed over again at a new lease index. Once appended, only apply decides; see `proposals`. Another leader may truncate
//! the entry while the lease goes on. An empty command at a later index then decides it, since its latches keep all others out.

use super::{Replica, fault::Suspect, invariants, proposals::Fate};
use crate::raft::{ClientWriteError, ClientWriteResult, ProgressResponder};
use crate::{
    compress,
    execute::{Applied, Proposal, ProposeError},
    raft::{Data, Types},
};
use kv::{
    KvError, Lease, Timestamp,
    command::{COMMAND_VERSION, Change, Command},
    error::Message,
};
use prost::Message as _;
use runtime::watch::{self, Kind};
use std::{sync::atomic::Ordering, time::Duration};
use tokio::{sync::oneshot, time::Instant};

/// How long a proposal waits for its replica to become leader (again) before the sender is sent elsewhere.
const LEADERSHIP_WAIT: Duration = Duration::from_millis(1_500);
/// A proposal without a fate is given up when its lease has long expired: after this long at least. That is safe for
/// the latches, because the next lease is applied after it or instead of it.
const FATE_WAIT: Duration = Duration::from_millis(6_000);
/// How often a proposal that the group has forgotten asks to be overtaken.
const OVERTAKE_EVERY: Duration = Duration::from_millis(250);
/// An empty command that has no fate after this time may be lost too, and the next one may go.
const OVERTAKE_WAIT: Duration = Duration::from_millis(2_000);
/// Time between two tries.
const RETRY: Duration = Duration::from_millis(10);

/// Why the group did not take a command. It is certainly not in the log.
#[derive(Debug)]
pub(super) enum Refused {
    /// Not the leader, or a leader that no quorum has answered yet.
    NotLeader,
    Stopped,
    /// It failed an assertion, which has stopped the replica.
    Broken(KvError),
}

/// What the group says of a command that it took.
pub(super) enum Taken {
    Applied,
    /// Refused at the door after all.
    NotLeader,
    /// The group forgot it; it may yet be applied.
    Forgotten,
}

/// Whether the next step waits until followers have applied the command.
fn is_urgent_for_followers(command: &Command) -> bool {
    match &command.change {
        Some(Change::Lease(change)) => change.transfer,
        Some(Change::Split(_) | Change::Descriptor(_) | Change::Repair(_)) => true,
        Some(Change::Freeze(_) | Change::Thaw(_) | Change::Merge(_) | Change::Compare(_)) => true,
        Some(Change::Clear(_)) | None => false,
    }
}

impl Replica {
    /// Hands one command to the group.
    pub(super) async fn hand_over(
        &self,
        command: &Command,
    ) -> Result<impl Future<Output = Taken> + Send + use<>, Refused> {
        let proposer = self.proposer.read().clone().ok_or(Refused::Stopped)?;
        if !self.is_raft_leader() {
            return Err(Refused::NotLeader);
        }
        self.check_proposal(command).map_err(Refused::Broken)?;
        if is_urgent_for_followers(command) {
            self.network.pace.hurry();
        }

        let bytes = command.encode_to_vec().into();
        let traced = self.log.traced.list(&bytes);
        let (responder, done) = ProgressResponder::<Types, ClientWriteResult<Types>>::complete_only();
        proposer.send((Data(bytes), responder)).await.map_err(|_| Refused::Stopped)?;
        Ok(async move {
            let _traced = traced;
            match done.await {
                Ok(Ok(_)) => Taken::Applied,
                Ok(Err(ClientWriteError::ForwardToLeader(_))) => Taken::NotLeader,
                Ok(Err(_)) | Err(_) => Taken::Forgotten,
            }
        })
    }

    fn check_proposal(&self, command: &Command) -> Result<(), KvError> {
        let (range, lease, applied) = {
            let shown = self.shown.read();
            (shown.descriptor.clone(), shown.lease.clone(), shown.applied)
        };
        invariants::before_propose(command, &range, &lease, &applied)
            .map_err(|why| KvError::bug(self.fail_assertion(Suspect::Memory, why)))
    }

    /// Replicates a command of the range's data order; see `RangeReplica::propose`.
    pub(super) async fn propose_command(
        &self,
        lease: &Lease,
        proposal: Proposal,
        change: Option<Change>,
    ) -> Result<Applied, ProposeError> {
        let Proposal { writes, blocks, bytes_delta, collect_below, is_ingested, is_clean_up } = proposal;
        let mut command = Command {
            version: COMMAND_VERSION,
            range_id: self.range_id.0,
            lease_sequence: lease.sequence,
            lease_index: 0,
            closed: Timestamp::ZERO,
            writes: writes.into_bytes(),
            change,
            bytes_delta,
            collect_below,
            blocks,
            is_compressed: false,
            is_ingested,
            is_clean_up,
        };
        let _wait = watch::begin(Kind::Proposal, self.range_id);
        let block_bytes: usize = command.blocks.iter().map(|block| block.entries.len()).sum();
        let _in_flight = self.proposals.begin(command.writes.len() + block_bytes);
        if compress::suits(&command) {
            // Later checks cannot look into it.
            self.check_proposal(&Command { lease_index: u64::MAX, ..command.clone() })
                .map_err(ProposeError::NotApplied)?;
            compress::compress_command(&mut command);
        }

        self.shared.counters.proposals.fetch_add(1, Ordering::Relaxed);
        let until = Instant::now() + LEADERSHIP_WAIT;
        loop {
            match runtime::trace::span("proposal").run(self.propose_once(lease, &mut command)).await? {
                Some(applied) => return Ok(applied),
                None if Instant::now() >= until => {
                    return Err(ProposeError::NotApplied(self.not_leaseholder()));
                }
                None => {
                    self.shared.counters.proposals_retried.fetch_add(1, Ordering::Relaxed);
                    tokio::time::sleep(RETRY).await;
                }
            }
        }
    }
    /// `None`: not taken, certainly not applied, try again.
    async fn propose_once(
        &self,
        lease: &Lease,
        command: &mut Command,
    ) -> Result<Option<Applied>, ProposeError> {
        if let Some(fault) = self.fault() {
            return Err(ProposeError::NotApplied(self.stopped(fault)));
        }
        let mut order = self.order.lock().await;
        if !self.may_propose_under(lease) {
            return Err(ProposeError::NotApplied(self.not_leaseholder()));
        }
        *order = (*order).max(self.order_floor.load(Ordering::Acquire));
        command.lease_index = *order;
        command.closed = self.closed_for(&self.lease());
        let place = (command.lease_sequence, command.lease_index);
        let mut fate = self.proposals.wait(place);
        let taken = match self.hand_over(command).await {
            Ok(taken) => taken,
            Err(refused) => {
                drop(order);
                self.proposals.forget(place);
                return match refused {
                    Refused::NotLeader => Ok(None),
                    Refused::Broken(error) => Err(ProposeError::NotApplied(error)),
                    Refused::Stopped => Err(ProposeError::NotApplied(KvError::NotServing(Message::new(
                        format!("range {} has stopped on {}", self.range_id, self.shared.store_id),
                    )))),
                };
            }
        };
        *order += 1;
        drop(order);
        tokio::pin!(taken);
        let fate = tokio::select! {
            biased;
            fate = &mut fate => fate,
            taken = &mut taken => match taken {
                Taken::NotLeader => {
                    self.proposals.forget(place);
                    return Ok(None);
                }
                Taken::Applied | Taken::Forgotten => self.await_fate(lease, &mut fate).await,
            },
            lapsed = self.lapsed(lease) => lapsed,
        };
        match fate {
            Ok(Fate::Applied) => Ok(Some(Applied { lease_index: place.1 })),
            Ok(Fate::Dropped) if self.granted.load(Ordering::Acquire) == lease.sequence => {
                Err(ProposeError::NotApplied(KvError::unavailable(
                    "a later command of the same lease came first",
                )))
            }
            Ok(Fate::Dropped) => Err(ProposeError::NotApplied(self.not_leaseholder())),
            Err(_) => Err(ProposeError::Unknown(format!(
                "range {} on {} lost its quorum or stopped with the proposal in flight",
                self.range_id, self.shared.store_id
            ))),
        }
    }

    /// Ends when the lease has long expired and was not extended. While it is extended, the command is overtaken.
    async fn lapsed(&self, lease: &Lease) -> Result<Fate, oneshot::error::RecvError> {
        loop {
            tokio::time::sleep(FATE_WAIT).await;
            let (now, current) = (self.shared.clock.now().to_timestamp(), self.lease());
            if current.sequence == lease.sequence && now > current.expiration {
                // As if the waiter had been abandoned.
                let (tx, rx) = oneshot::channel();
                drop(tx);
                return rx.await;
            }
            self.overtake();
        }
    }

    async fn await_fate(
        &self,
        lease: &Lease,
        fate: &mut oneshot::Receiver<Fate>,
    ) -> Result<Fate, oneshot::error::RecvError> {
        let overtaking = async {
            loop {
                tokio::time::sleep(OVERTAKE_EVERY).await;
                self.overtake();
            }
        };
        tokio::select! {
            biased;
            fate = fate => fate,
            lapsed = self.lapsed(lease) => lapsed,
            never = overtaking => never,
        }
    }

    /// Proposes an empty command, whose apply decides all earlier ones of the lease, and does not wait for it. A range has one
    /// under way at most, however many ask.
    pub(crate) fn overtake(&self) {
        let (Ok(only_one), Some(replica)) = (self.overtaking.clone().try_lock_owned(), self.this.upgrade())
        else {
            return;
        };

        self.shared.counters.proposals_overtaken.fetch_add(1, Ordering::Relaxed);
        self.shared.runtime.spawn(async move {
            let (_only_one, lease) = (only_one, replica.lease());
            let empty = Box::pin(replica.propose_command(&lease, Proposal::default(), None));
            if let Ok(Err(error)) = tokio::time::timeout(OVERTAKE_WAIT, empty).await {
                tracing::debug!(range = %replica.range_id, ?error, "an empty command was not applied");
            }
        });
    }

    /// The caller holds `order`.
    fn may_propose_under(&self, lease: &Lease) -> bool {
        // The successor's read summary is final, and may lack the reads that a command has proved.
        let is_given_over = self.giving.load(Ordering::Acquire) == lease.sequence;
        !is_given_over && self.granted.load(Ordering::Acquire) == lease.sequence
    }
}
