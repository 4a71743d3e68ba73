//! Compares the replicas of a range, to find data that differs although every checksum matches.
//!
//! ```text
//! any cell --Locate, Lead--> leader --Announce-----------> each replica with rows
//!                                   --a command in the log--> it hashes its data at that index (`replica::digest`)
//!                                   --Collect------------> its digest
//!                                   --Quarantine---------> a replica that differs from a majority of the voters
//! ```
//! A replica that cannot take part is an omission, and never a difference. The result names cells, tables and indexes by their ids.

use super::{Cell, Inner};
use crate::{
    raft::codec::kind,
    replica::{
        Replica,
        digest::{Digest, Progress, Sections},
    },
    transport::TransportError,
};
use futures::future::{BoxFuture, join_all};
use kv::{Bytes, RangeDescriptor, RangeId, ReplicaDescriptor};
use prost::Message;
use proto::wire::{IndexDifference, RangeComparison, StoreGroup};
use std::{
    cmp::Reverse,
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};

/// The bound for the comparison of one range.
pub const COMPARISON_TIME_MAX: Duration = Duration::from_secs(1_800);
/// The bound for every other call.
const ANSWER_WAIT: Duration = Duration::from_secs(5);
/// A replica reports its progress after this time.
const COLLECT_WAIT: Duration = Duration::from_secs(1);
/// The time that a range gets to elect a leader, and a replica to apply the command.
const RANGE_WAIT: Duration = Duration::from_secs(15);
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(20);
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(500);
/// The rounds that a leader makes while a replica is missing for a passing reason.
const ROUNDS_MAX: usize = 3;
/// The indexes that a result names.
const DIFFERENCES_MAX: usize = 16;

/// The first pass begins no later, or a cell that restarts daily would never make one.
const FIRST_PASS_AFTER: Duration = Duration::from_secs(3_600);
/// The average rate of a pass. A cell also hashes for the passes of the other cells.
const PASS_BYTES_PER_SECOND: u64 = 4 << 20;
/// A comparison wakes an idle range, so small ranges are paced too.
const PASS_PAUSE_MIN: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
enum Step {
    /// Wakes the range. The answer says whether the replica leads.
    Locate = 0,
    Lead = 1,
    Announce = 2,
    Collect = 3,
    Quarantine = 4,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct Call {
    #[prost(enumeration = "Step", tag = "1")]
    step: i32,
    #[prost(uint64, tag = "2")]
    range_id: u64,
    #[prost(uint64, tag = "3")]
    replica_id: u64,
    #[prost(uint64, tag = "4")]
    comparison_id: u64,
    /// The command is at this index or before.
    #[prost(uint64, tag = "5")]
    index_max: u64,
}

/// Why a replica has no digest. The texts are fixed, because an error of the store might quote a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Omission {
    #[error("does not answer")]
    Silent,
    #[error("has no running replica")]
    Absent,
    #[error("has missed the command")]
    Missed,
    #[error("is too far behind")]
    Behind,
    #[error("is too busy")]
    Busy,
    #[error("cannot read its data")]
    Unreadable,
}

impl Cell {
    /// Lets cells compare the data and the histories of replicas from now on. Every cell of the cluster must be of release 0.10.
    pub fn allow_comparison(&self) {
        self.inner.shared.may_verify_replicas.store(true, Relaxed);
    }

    pub fn may_verify_replicas(&self) -> bool {
        self.inner.shared.may_verify_replicas.load(Relaxed)
    }

    /// Has the leader of any range compare its replicas. The descriptor serves only to find the leader.
    pub fn compare_replicas(&self, range: &RangeDescriptor) -> BoxFuture<'static, RangeComparison> {
        let (comparison, range) = (Comparison::new(self.inner.clone(), range.id()), range.clone());
        Box::pin(async move {
            comparison.request(&range).await.unwrap_or_else(|why| RangeComparison {
                range_id: range.range_id,
                omissions: vec![why.to_owned()],
                ..Default::default()
            })
        })
    }

    /// Slowly compares the ranges that this cell leads, with a pause of `every` between two passes. It never ends.
    pub fn compare_periodically(&self, every: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            sleep(every.min(FIRST_PASS_AFTER)).await;
            loop {
                // Each pass begins at another range, so that restarts do not always cut off the same ones.
                let mut ranges: Vec<RangeId> = self.inner.slots.read().keys().copied().collect();
                let now_ms = self.inner.config.clock.now().to_timestamp().wall_ns / 1_000_000;
                let first = now_ms as usize % ranges.len().max(1);
                ranges.rotate_left(first);

                for range in ranges {
                    let led = self.replica(range).filter(|replica| replica.is_in_charge());
                    let Some((range, bytes)) = led.map(|led| (led.descriptor(), led.applied().bytes)) else {
                        continue;
                    };
                    self.compare_replicas(&range).await;
                    sleep(PASS_PAUSE_MIN + Duration::from_secs(bytes / PASS_BYTES_PER_SECOND)).await;
                }
                sleep(every).await;
            }
        })
    }
}

/// Answers `kind::COMPARE`.
pub(super) fn answer(cell: Arc<Inner>, payload: Bytes) -> BoxFuture<'static, Result<Bytes, TransportError>> {
    let refused = |why: &str| TransportError::Refused(why.to_owned());
    Box::pin(async move {
        let call = Call::decode(payload).map_err(|error| refused(&error.to_string()))?;
        let replica = cell.slot(RangeId(call.range_id)).map(|slot| slot.replica);
        let replica = replica.filter(|own| own.replica_id().0 == call.replica_id && own.fault().is_none());
        let replica = replica.ok_or_else(|| refused("the replica does not run"))?;

        let reply = match call.step() {
            Step::Locate => {
                replica.note_need();
                replica.rouse();
                (replica.is_raft_leader() && cell.shared.may_verify_replicas.load(Relaxed)).encode_to_vec()
            }
            Step::Lead => {
                let mut stopping = cell.shared.stopping.subscribe();
                let result = tokio::select! {
                    biased;
                    () = async { drop(stopping.wait_for(|is_stopping| *is_stopping).await) } => None,
                    result = Comparison::new(cell, replica.range_id()).lead(&replica) => result,
                };
                result.ok_or_else(|| refused("the replica does not lead"))?.encode_to_vec()
            }
            Step::Announce => {
                replica.hashing.announce(call.comparison_id);
                Vec::new()
            }
            Step::Collect => {
                replica.digest(call.comparison_id, call.index_max, COLLECT_WAIT).await.encode_to_vec()
            }
            Step::Quarantine => {
                replica.quarantine("its data differs from that of a majority of the voters");
                Vec::new()
            }
        };
        Ok(reply.into())
    })
}

/// One cell's side of the comparison of one range.
struct Comparison {
    cell: Arc<Inner>,
    /// The fields that all calls of the current round share.
    call: Call,
}

type Digests = Vec<(ReplicaDescriptor, Result<Digest, Omission>)>;

impl Comparison {
    fn new(cell: Arc<Inner>, range: RangeId) -> Comparison {
        Comparison { cell, call: Call { range_id: range.0, ..Call::default() } }
    }

    async fn ask<R: Message + Default>(&self, to: &ReplicaDescriptor, step: Step) -> Result<R, Omission> {
        let call = Call { step: step.into(), replica_id: to.replica_id, ..self.call }.encode_to_vec();
        let reply = if to.store() == self.cell.config.store_id {
            answer(self.cell.clone(), call.into())
        } else {
            self.cell.ask_cell(to.store(), kind::COMPARE, call)
        };
        match timeout(if step == Step::Lead { COMPARISON_TIME_MAX } else { ANSWER_WAIT }, reply).await {
            Ok(Ok(reply)) => R::decode(reply).map_err(|_| Omission::Silent),
            Ok(Err(TransportError::Refused(_))) => Err(Omission::Absent),
            Ok(Err(_)) | Err(_) => Err(Omission::Silent),
        }
    }

    async fn request(&self, range: &RangeDescriptor) -> Result<RangeComparison, &'static str> {
        if !self.cell.shared.may_verify_replicas.load(Relaxed) {
            return Err("the upgrade to 0.10 is not finished");
        }

        let voters = range.replicas.iter().filter(|replica| replica.votes()).count();
        let (until, mut pause) = (Instant::now() + RANGE_WAIT, RETRY_PAUSE_MIN);
        while Instant::now() < until && !self.cell.is_stopping() {
            let leads = join_all(range.replicas.iter().map(|to| self.ask::<bool>(to, Step::Locate))).await;
            let answers = || range.replicas.iter().zip(&leads);
            if answers().filter(|(to, leads)| to.votes() && leads.is_ok()).count() * 2 <= voters {
                return Err("no majority of its voters answers");
            }

            for (leader, leads) in answers() {
                if *leads == Ok(true)
                    && let Ok(result) = self.ask(leader, Step::Lead).await
                {
                    return Ok(result);
                }
            }
            sleep(pause).await;
            pause = RETRY_PAUSE_MAX.min(2 * pause);
        }
        Err("no leader has completed the comparison")
    }

    /// Returns `None` if the command was not committed.
    async fn lead(mut self, leader: &Replica) -> Option<RangeComparison> {
        let _alone = leader.hashing.leading.lock().await;
        let mut digests = self.round(leader).await?;
        for _ in 1..ROUNDS_MAX {
            use Omission::{Absent, Busy, Missed};
            if !digests.iter().any(|(_, digest)| matches!(digest, Err(Absent | Missed | Busy))) {
                break;
            }
            sleep(RETRY_PAUSE_MAX).await;
            digests = self.round(leader).await?;
        }

        let mut result = summarize(leader.range_id(), &digests);
        for replica in outvoted(&leader.descriptor(), &digests) {
            if self.ask::<()>(&replica, Step::Quarantine).await.is_ok() {
                result.quarantined_store_ids.push(replica.store_id);
            }
        }

        let counters = &self.cell.shared.counters;
        counters.ranges_compared.fetch_add(1, Relaxed);
        counters.comparisons_incomplete.fetch_add(u64::from(!result.omissions.is_empty()), Relaxed);
        if result.groups.len() > 1 {
            counters.replica_differences.fetch_add(1, Relaxed);
            tracing::error!("{}", describe_comparison(&result));
        }
        Some(result)
    }

    async fn round(&mut self, leader: &Replica) -> Option<Digests> {
        // The seeds repeat after a restart, and the clock does not.
        let now_ns = self.cell.config.clock.now().to_timestamp().wall_ns;
        self.call.comparison_id = now_ns.wrapping_add(self.cell.shared.next_seed());
        let mut replicas = leader.descriptor().replicas.clone();
        replicas.retain(|replica| !replica.is_witness && !replica.is_coming());
        let announced = join_all(replicas.iter().map(|to| self.ask::<()>(to, Step::Announce))).await;

        leader.note_need();
        if timeout(RANGE_WAIT, leader.propose_comparison(self.call.comparison_id)).await != Ok(true) {
            return None;
        }
        self.call.index_max = leader.applied().log_id().index;

        let mut collecting = Vec::new();
        for (replica, announced) in replicas.iter().zip(announced) {
            collecting.push(self.collect(replica, announced));
        }
        let digests = join_all(collecting).await;
        Some(replicas.into_iter().zip(digests).collect())
    }

    async fn collect(
        &self,
        from: &ReplicaDescriptor,
        announced: Result<(), Omission>,
    ) -> Result<Digest, Omission> {
        announced?;
        let began = Instant::now();
        loop {
            let digest: Digest = self.ask(from, Step::Collect).await?;
            match digest.progress() {
                Progress::Done => return Ok(digest),
                Progress::AwaitsCommand if began.elapsed() < RANGE_WAIT => {}
                Progress::Hashing if began.elapsed() < COMPARISON_TIME_MAX => {}
                Progress::AwaitsCommand => return Err(Omission::Behind),
                Progress::Hashing | Progress::Busy => return Err(Omission::Busy),
                Progress::Missed => return Err(Omission::Missed),
                Progress::Unreadable => return Err(Omission::Unreadable),
            }
        }
    }
}

/// Groups the replicas by their data, with the largest group first.
fn groups_of(digests: &Digests) -> Vec<(&Sections, Vec<&ReplicaDescriptor>)> {
    let mut groups: Vec<(&Sections, Vec<_>)> = Vec::new();
    for (replica, digest) in digests {
        let Ok(digest) = digest else { continue };
        match groups.iter_mut().find(|(sections, _)| **sections == digest.sections) {
            Some((_, members)) => members.push(replica),
            None => groups.push((&digest.sections, vec![replica])),
        }
    }
    groups.sort_by_key(|(_, members)| Reverse(members.len()));
    groups
}

/// The replicas that differ from a majority of the present voters. The range keeps its quorum without them.
fn outvoted(range: &RangeDescriptor, digests: &Digests) -> Vec<ReplicaDescriptor> {
    let voters = || range.replicas.iter().filter(|replica| replica.votes());
    let (majority, others): (Vec<_>, Vec<_>) = groups_of(digests)
        .into_iter()
        .map(|(_, members)| members)
        .partition(|members| voters().filter(|voter| members.contains(voter)).count() * 2 > voters().count());
    assert!(majority.len() <= 1, "a replica belongs to one group");

    // While the members change, the quorum of the new voters may depend on any of them.
    if majority.is_empty() || range.is_changing() {
        return Vec::new();
    }
    others.into_iter().flatten().cloned().collect()
}

fn summarize(range: RangeId, digests: &Digests) -> RangeComparison {
    let mut result = RangeComparison { range_id: range.0, ..Default::default() };
    for (replica, digest) in digests {
        match digest {
            Ok(digest) => result.log_index = digest.log_index,
            Err(omission) => result.omissions.push(format!("cell {} {omission}", replica.store_id)),
        }
    }

    let groups = groups_of(digests);
    for (_, members) in &groups {
        result.groups.push(StoreGroup { store_ids: members.iter().map(|member| member.store_id).collect() });
    }

    let ids: BTreeSet<u64> = groups.iter().flat_map(|(sections, _)| sections.keys().copied()).collect();
    for id in ids {
        let found: Vec<_> = groups.iter().map(|(all, _)| all.get(&id).copied().unwrap_or_default()).collect();
        if found.iter().any(|section| *section != found[0]) && result.differences.len() < DIFFERENCES_MAX {
            let entries = found.iter().map(|section| section.entries).collect();
            result.differences.push(IndexDifference {
                table_id: (id >> 32) as u32,
                index_id: id as u32,
                entries,
            });
        }
    }
    result
}

/// One line for the log and for `meridian cell compare`.
pub fn describe_comparison(result: &RangeComparison) -> String {
    let list = |numbers: &[u64], separator: &str| {
        numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(separator)
    };
    let cells =
        |stores: &[u64]| format!("cell{} {}", if stores.len() == 1 { "" } else { "s" }, list(stores, ", "));

    let groups: Vec<_> = result.groups.iter().map(|group| cells(&group.store_ids)).collect();
    let mut parts = vec![match &result.groups[..] {
        [_, _, ..] => {
            format!("replicas differ at log index {}: {}", result.log_index, groups.join(" against "))
        }
        [group] if group.store_ids.len() > 1 => format!("{} agree", groups[0]),
        _ => "not compared".to_owned(),
    }];
    for IndexDifference { table_id, index_id, entries } in &result.differences {
        parts.push(format!(
            "table {table_id}, index {index_id} differs ({} entries)",
            list(entries, " against ")
        ));
    }
    if !result.quarantined_store_ids.is_empty() {
        parts.push(format!("quarantined on {}", cells(&result.quarantined_store_ids)));
    }
    parts.extend_from_slice(&result.omissions);
    format!("range {}: {}", result.range_id, parts.join("; "))
}
