//! Follows the replicas of a cell during a purge, until each has applied the collection of its range and has truncated its log there.
//!
//! A replica is *collected* at a log index if its rows hold nothing old from there on. It learns the index in one of three ways:
//!
//! - as the leaseholder, by collecting the range;
//! - from another replica with the same descriptor generation;
//! - from its span, if the cell has had that collected before. That covers splits and changes of members.
//!
//! A witness needs the indexes of all full voters, because it must keep the entries that one of them lacks.

use super::{
    collect::collect_range,
    step::{PurgeStep, Task},
};
use crate::{
    node::{Inner, Slot, persist},
    replica::{Replica, install, state},
    seam::StoreError,
};
use futures::future::join_all;
use kv::{Key, RangeDescriptor, RangeId, Span, StoreId};
use proto::wire::{CollectedReplica, PurgeOrders, PurgeReply};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::{Instant, timeout};

/// A pass begins no further collection after this time, so that it reports its progress.
const COLLECTING_TIME_MAX: Duration = Duration::from_secs(1);
/// How long a pass waits for a group to take the order to truncate its log.
const TRUNCATION_WAIT: Duration = Duration::from_secs(2);
/// Leaseholders wake their ranges one by one. If nothing advances for so long, one may be gone, and its followers wake the range.
const WAKE_AFTER: Duration = Duration::from_secs(5);
/// Sleeping replicas that one pass wakes.
const WOKEN_MAX: usize = 64;
/// Ranges that one message names.
const NAMED_MAX: usize = 5;

pub(super) struct Replicas {
    collected: BTreeMap<RangeId, CollectedReplica>,
    /// The end of each span whose rows have been collected in this cell, by its start.
    clean_spans: BTreeMap<Key, Key>,
    /// The next pass collects the ranges after this one first, so that a slow range holds up no other.
    last_tried: RangeId,
    advanced_at: Instant,
    logged_steps: Vec<PurgeStep>,
}

/// The outcome of a pass.
pub(super) struct Pass {
    /// Everything old is deleted from the cell's store and log, so only the files are left.
    pub is_ready: bool,
    /// Further ranges can be collected at once.
    pub has_more: bool,
}

impl Replicas {
    pub fn new() -> Replicas {
        Replicas {
            collected: BTreeMap::new(),
            clean_spans: BTreeMap::new(),
            last_tried: RangeId(0),
            advanced_at: Instant::now(),
            logged_steps: Vec::new(),
        }
    }

    /// Does what is due, and describes the result in `status`.
    pub async fn advance(
        &mut self,
        cell: &Inner,
        task: &Task,
        orders: &PurgeOrders,
        status: &mut PurgeReply,
    ) -> Pass {
        let due =
            task.horizon.add_ns(u64::try_from(cell.config.collect_after.as_nanos()).unwrap_or(u64::MAX));
        if !task.domiciles.is_empty() && cell.config.clock.now().to_timestamp() <= due {
            status.readable_until_ns = due.wall_ns;
            self.advanced_at = Instant::now();
            return Pass { is_ready: false, has_more: false };
        }

        // Rows pass from a snapshot or a split to a running replica, so these are looked at first.
        let has_unlisted = has_unlisted_rows(cell, task, status).await;
        let mut slots = cell.slots();
        slots.retain(|slot| task.covers(&slot.replica.descriptor().span));

        let mut told: BTreeMap<u64, Vec<&CollectedReplica>> = BTreeMap::new();
        orders.collected.iter().for_each(|other| told.entry(other.range_id).or_default().push(other));
        let mut open = Vec::new();
        for slot in &slots {
            let others = told.get(&slot.replica.range_id().0).map_or(&[][..], Vec::as_slice);
            if !self.learn(cell.config.store_id, &slot.replica, others) {
                open.push(slot.clone());
            }
        }

        let has_more = self.collect_led(cell, task, &open, status).await;
        open.retain(|slot| self.position(&slot.replica).is_none());
        self.describe_open(cell, &open, orders, status);
        status.collected = slots.iter().filter_map(|slot| self.position(&slot.replica)).cloned().collect();
        status.is_collected = !has_unlisted && open.iter().all(|slot| slot.replica.is_witness());

        let is_settled = !has_unlisted && open.is_empty();
        let is_ready = is_settled && orders.may_clean && self.truncate_logs(cell, task, &slots, status).await;
        Pass { is_ready, has_more }
    }

    /// Where a running replica is collected, as far as that holds for its present descriptor.
    fn position(&self, replica: &Replica) -> Option<&CollectedReplica> {
        let generation = replica.descriptor().generation;
        self.collected
            .get(&replica.range_id())
            .filter(|known| known.generation == generation && is_running(replica))
    }

    /// Returns whether the replica is collected, by what this cell knows and what `others` have told.
    fn learn(&mut self, store: StoreId, replica: &Replica, others: &[&CollectedReplica]) -> bool {
        if self.position(replica).is_some() {
            return true;
        }
        if !is_running(replica) {
            return false;
        }

        let range = replica.descriptor();
        let applied = replica.applied().log_id().index;
        let told = || others.iter().filter(|other| other.generation == range.generation);
        let index = if replica.is_witness() {
            let of_voter =
                |store: StoreId| told().find(|other| other.store_id == store.0).map(|other| other.index);
            // `None` is the least of all, so one missing voter leaves no index.
            full_voters(&range).map(of_voter).min().flatten()
        } else if self.is_clean(&range.span) {
            Some(applied)
        } else {
            told().map(|other| other.index).min()
        };

        let Some(index) = index.filter(|index| *index <= applied) else { return false };
        let (range_id, generation) = (range.range_id, range.generation);
        self.record(replica, &range, CollectedReplica { range_id, store_id: store.0, generation, index });
        true
    }

    fn is_clean(&self, span: &Span) -> bool {
        self.clean_spans.range(..=span.start.clone()).next_back().is_some_and(|(_, end)| span.end <= *end)
    }

    fn record(&mut self, replica: &Replica, range: &RangeDescriptor, position: CollectedReplica) {
        if !replica.is_witness() && !self.is_clean(&range.span) {
            self.clean_spans.insert(range.span.start.clone(), range.span.end.clone());
        }
        self.collected.insert(range.id(), position);
        self.advanced_at = Instant::now();
    }

    /// Collects some of the `open` ranges that this cell leads. Returns whether it has collected some and has run out of time.
    async fn collect_led(
        &mut self,
        cell: &Inner,
        task: &Task,
        open: &[Slot],
        status: &mut PurgeReply,
    ) -> bool {
        if open.is_empty() {
            return false;
        }
        let Ok(held) = cell.held().await else {
            status
                .waiting_for
                .push("the list of protected timestamps, which the system domicile keeps".to_owned());
            return false;
        };

        let holders: BTreeSet<&str> =
            task.domiciles.iter().flat_map(|domicile| held.holders_before(*domicile, task.horizon)).collect();
        if !holders.is_empty() {
            status
                .waiting_for
                .extend(holders.iter().map(|owner| format!("the protected timestamp of {owner}")));
            // The wait may take hours, and waking the ranges would not shorten it.
            self.advanced_at = Instant::now();
            return false;
        }

        let leads = |replica: &Replica| replica.is_in_charge() || replica.holds_lease();
        let mut led: Vec<&Slot> = open.iter().filter(|slot| !slot.replica.is_witness()).collect();
        led.retain(|slot| is_running(&slot.replica) && leads(&slot.replica));
        led.sort_by_key(|slot| slot.replica.range_id() <= self.last_tried);
        if led.is_empty() {
            return false;
        }

        self.log_once(cell, PurgeStep::Records);
        self.log_once(cell, PurgeStep::Collect);
        let (begun, mut has_collected, mut blocked, mut failed) =
            (Instant::now(), false, Vec::new(), Vec::new());
        for slot in led {
            if begun.elapsed() >= COLLECTING_TIME_MAX {
                break;
            }

            let range = slot.replica.descriptor();
            self.last_tried = range.id();
            match collect_range(cell, slot, task, &held).await {
                Ok(Some(position)) if position.generation == range.generation => {
                    self.record(&slot.replica, &range, position);
                    has_collected = true;
                }
                Ok(Some(_)) => {}
                Ok(None) => blocked.push(range.id()),
                Err(error) => {
                    tracing::debug!(range = %range.id(), %error, "a purge collects the range later");
                    failed.push(range.id());
                }
            }
        }

        if !blocked.is_empty() {
            status.waiting_for.push(format!("{}, in {}", PurgeStep::Records.activity(), named(&blocked)));
        }
        if !failed.is_empty() {
            status.waiting_for.push(format!("another attempt to collect {}", named(&failed)));
        }
        has_collected && begun.elapsed() >= COLLECTING_TIME_MAX
    }

    /// Asks for the indexes of the `open` replicas, says what they wait for, and wakes some if nothing advances.
    fn describe_open(&mut self, cell: &Inner, open: &[Slot], orders: &PurgeOrders, status: &mut PurgeReply) {
        status.wanted_range_ids = open.iter().map(|slot| slot.replica.range_id().0).collect();

        let (mut stopped, mut needed_by) = (Vec::new(), BTreeMap::<StoreId, Vec<RangeId>>::new());
        for Slot { replica, .. } in open {
            let range = replica.descriptor();
            if replica.fault().is_some() && !cell.shared.quarantine.holds(range.id()) {
                stopped.push(range.id());
            } else if replica.is_witness() {
                for store in full_voters(&range).filter(|store| orders.absent_stores.contains(&store.0)) {
                    needed_by.entry(store).or_default().push(range.id());
                }
            }
        }

        if !stopped.is_empty() {
            status
                .obstacles
                .push(format!("its replica of {} has stopped; its log says why", named(&stopped)));
        }
        for (store, ranges) in needed_by {
            status
                .obstacles
                .push(format!("as a witness it must keep the log of {} for {store}", named(&ranges)));
        }

        if !open.is_empty() && self.advanced_at.elapsed() >= WAKE_AFTER {
            let sleeping = open.iter().filter(|slot| slot.replica.is_asleep());
            sleeping.take(WOKEN_MAX).for_each(|slot| slot.replica.rouse());
            self.advanced_at = Instant::now();
        }
    }

    /// Returns whether every log begins after the index at which its replica is collected.
    async fn truncate_logs(
        &mut self,
        cell: &Inner,
        task: &Task,
        slots: &[Slot],
        status: &mut PurgeReply,
    ) -> bool {
        if !task.runs(PurgeStep::CutLog) {
            return true;
        }
        self.log_once(cell, PurgeStep::CutLog);

        let through =
            |replica: &Replica| self.collected.get(&replica.range_id()).map_or(u64::MAX, |at| at.index);
        let is_due =
            |replica: &Replica| replica.log().purged().map_or(0, |entry| entry.index) < through(replica);
        if !slots.iter().any(|slot| is_due(&slot.replica)) {
            return true;
        }

        if let Err(error) = persist::once(cell).await {
            tracing::warn!(%error, "a purge truncates the logs later");
        }
        let (sleeping, awake): (Vec<&Slot>, Vec<&Slot>) =
            slots.iter().filter(|slot| is_due(&slot.replica)).partition(|slot| slot.replica.is_asleep());
        sleeping.iter().take(WOKEN_MAX).for_each(|slot| slot.replica.rouse());

        let mut truncations = Vec::new();
        for slot in awake {
            truncations.push(timeout(TRUNCATION_WAIT, slot.replica.purge_through(through(&slot.replica))));
        }
        drop(join_all(truncations).await);
        status.waiting_for.push(PurgeStep::CutLog.activity().to_owned());
        false
    }

    fn log_once(&mut self, cell: &Inner, step: PurgeStep) {
        if !self.logged_steps.contains(&step) {
            self.logged_steps.push(step);
            step.log(cell.config.store_id);
        }
    }
}

fn is_running(replica: &Replica) -> bool {
    replica.fault().is_none() && !replica.has_ended()
}

fn full_voters(range: &RangeDescriptor) -> impl Iterator<Item = StoreId> {
    range.replicas.iter().filter(|member| member.votes() && !member.is_witness).map(|member| member.store())
}

/// Whether the store has rows of the purged domiciles outside its running replicas. It says which in `status`, which was empty.
async fn has_unlisted_rows(cell: &Inner, task: &Task, status: &mut PurgeReply) -> bool {
    if cell.arriving_spans().iter().any(|span| task.covers(span)) {
        status.waiting_for.push("a snapshot that is coming in".to_owned());
    }

    // A replica whose descriptor does not load may be of any domicile.
    let unstarted = cell.shared.unstarted.lock().clone();
    let is_purged = |range: &RangeId| match (cell.slot(*range), unstarted.get(range)) {
        (Some(slot), _) => task.covers(&slot.replica.descriptor().span),
        (None, Some(span)) => task.covers(span),
        (None, None) => !task.domiciles.is_empty(),
    };
    let quarantined: Vec<RangeId> = cell.shared.quarantine.reasons().into_keys().filter(is_purged).collect();
    let mut broken: Vec<RangeId> = cell.broken.lock().keys().copied().collect();
    broken.retain(|range| is_purged(range) && !quarantined.contains(range));

    if !quarantined.is_empty() {
        let ranges = named(&quarantined);
        status
            .obstacles
            .push(format!("its replica of {ranges} is quarantined; see `meridian cell quarantine`"));
    }
    if !broken.is_empty() {
        status.obstacles.push(format!("its replica of {} does not load; its log says why", named(&broken)));
    }
    let is_named = |range: &RangeId| quarantined.contains(range) || broken.contains(range);
    if unstarted.iter().any(|(range, span)| task.covers(span) && !is_named(range)) {
        status.waiting_for.push("a replica that is starting".to_owned());
    }

    let store = cell.config.state.clone();
    let removed = cell.config.blocking.run(move || {
        let tombstones = state::tombstones(&*store)?.into_iter();
        let spans = tombstones.filter_map(|(range, _)| install::uncleared(&*store, range).transpose());
        spans.collect::<Result<Vec<Span>, StoreError>>()
    });
    match removed.await {
        Ok(spans) if !spans.iter().any(|span| task.covers(span)) => {}
        Ok(_) => status.waiting_for.push("the deletion of a removed replica".to_owned()),
        Err(_) => status.obstacles.push("it cannot read its list of removed replicas".to_owned()),
    }
    !status.obstacles.is_empty() || !status.waiting_for.is_empty()
}

/// Such as `range 7` or `ranges 1, 2, 3, 4, 5 and 6 more`.
fn named(ranges: &[RangeId]) -> String {
    let mut ids: Vec<u64> = ranges.iter().map(|range| range.0).collect();
    ids.sort_unstable();
    let first = ids.iter().take(NAMED_MAX).map(u64::to_string).collect::<Vec<_>>().join(", ");
    match ids.len() {
        1 => format!("range {first}"),
        count if count <= NAMED_MAX => format!("ranges {first}"),
        count => format!("ranges {first} and {} more", count - NAMED_MAX),
    }
}
