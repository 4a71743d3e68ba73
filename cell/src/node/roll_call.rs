//! Cells compare where their sleeping replicas have stopped, with one message for all ranges that two of them share.
//!
//! A replica is called until every other one has confirmed it, and then once a minute. A difference wakes the range: a replica
//! has missed entries, was never born, or was removed. After a restart a cell thus wakes only what has changed without it.
//!
//! Non-voters call every few seconds, because they must serve the recent past should the voters die with their region. So do voters
//! that are one of six, or whose changes somebody follows. If a majority of the voters still sleeps at the same entry, the next lease is applied later than
//! now, and its holder writes nothing more than `CLOSED_LAG_NS` before that (`Replica::lease_applied`).

use super::{Inner, quiet};
use crate::{
    raft::{LogId, codec::kind},
    replica::Replica,
    transport::TransportError,
};
use bytes::Bytes;
use futures::future::join_all;
use kv::{RangeId, StoreId, Timestamp, timestamp::CLOSED_LAG_NS};
use prost::Message;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};
use tokio::time::{Instant, timeout};

const EVERY: Duration = Duration::from_millis(500);
const NON_VOTERS_EVERY: Duration = Duration::from_secs(4);
const ALL_EVERY: Duration = Duration::from_secs(60);
const ANSWER_WAIT: Duration = Duration::from_secs(1);
/// Ranges in one message.
const CALLED_MAX: usize = 10_000;
/// Ranges that one round wakes.
const WAKES_MAX: usize = 16;

#[derive(Clone, PartialEq, Message)]
struct Call {
    #[prost(message, repeated, tag = "1")]
    ranges: Vec<Called>,
}

#[derive(Clone, PartialEq, Message)]
struct Called {
    #[prost(uint64, tag = "1")]
    range_id: u64,
    /// Of the caller's last entry. That is committed, so the index names it.
    #[prost(uint64, tag = "2")]
    index: u64,
    /// Of the caller.
    #[prost(uint64, tag = "3")]
    replica_id: u64,
}

/// The answer has one byte for each range.
mod answer {
    /// The replica is awake or has stopped: ask again.
    pub const OPEN: u8 = 0;
    pub const SAME: u8 = 1;
    pub const DIFFERENT: u8 = 2;
}

/// Whom a round calls, besides those of the variants before.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Unconfirmed,
    /// See `serves_the_past`.
    PastServers,
    All,
}

/// A sleeping replica, and what the others have answered in this round.
struct Sleeper {
    replica: Arc<Replica>,
    at: LogId,
    same: Vec<StoreId>,
    differs: bool,
}

pub(super) async fn run(cell: Weak<Inner>) {
    let (mut all_called, mut non_voters_called) = (Instant::now(), Instant::now());
    // Whether a round for the non-voters may find anybody to call.
    let mut has_callers = true;
    loop {
        quiet::pause(&cell, EVERY).await;
        let Some(inner) = cell.upgrade() else { return };

        let has_new = inner.shared.has_new_sleepers.swap(false, Ordering::AcqRel);
        has_callers |= has_new;
        if all_called.elapsed() >= ALL_EVERY {
            all_called = Instant::now();
            inner.call_roll(Scope::All).await;
        } else if has_callers && non_voters_called.elapsed() >= NON_VOTERS_EVERY {
            non_voters_called = Instant::now();
            has_callers = inner.call_roll(Scope::PastServers).await;
        } else if has_new {
            inner.call_roll(Scope::Unconfirmed).await;
        }
    }
}

impl Inner {
    /// Says whether any replica had another to call.
    async fn call_roll(&self, scope: Scope) -> bool {
        let (mut sleepers, by_store) = self.list_sleepers(scope);
        let clock = &self.config.clock;
        let began = clock.now().to_timestamp();
        let was_trusted = clock.check().is_ok();

        let calls: Vec<(StoreId, &[usize])> = by_store
            .iter()
            .flat_map(|(store, places)| places.chunks(CALLED_MAX).map(|lot| (*store, lot)))
            .collect();
        let asked: Vec<_> = calls.iter().map(|(store, lot)| self.call_cell(*store, lot, &sleepers)).collect();
        let answers = join_all(asked).await;
        for ((store, lot), answers) in calls.into_iter().zip(answers) {
            for (place, answer) in lot.iter().zip(answers) {
                let sleeper = &mut sleepers[*place];
                sleeper.differs |= answer == answer::DIFFERENT;
                if answer == answer::SAME {
                    sleeper.replica.confirm(store, sleeper.at);
                    sleeper.same.push(store);
                }
            }
        }

        self.wake_differing(&sleepers);
        if was_trusted && clock.check().is_ok() {
            let closed = began.saturating_sub_ns(CLOSED_LAG_NS + clock.max_offset_ns());
            close_sleepers(&sleepers, self.config.store_id, closed).await;
        }
        !sleepers.is_empty()
    }

    /// The replicas of a round, and for each other store the places of those about which it is asked.
    fn list_sleepers(&self, scope: Scope) -> (Vec<Sleeper>, BTreeMap<StoreId, Vec<usize>>) {
        let (mut sleepers, mut by_store) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for replica in self.slots.read().values().map(|slot| &slot.replica) {
            let Some(at) = replica.asleep_at() else { continue };
            let asks_all = scope == Scope::All || scope == Scope::PastServers && serves_the_past(replica);

            let mut is_called = false;
            for store in replica.descriptor().replicas.iter().map(|r| r.store()) {
                if store != self.config.store_id && (asks_all || !replica.is_confirmed_by(store)) {
                    by_store.entry(store).or_default().push(sleepers.len());
                    is_called = true;
                }
            }
            if is_called {
                sleepers.push(Sleeper { replica: replica.clone(), at, same: Vec::new(), differs: false });
            }
        }
        (sleepers, by_store)
    }

    /// The answers of a cell; none if it is silent.
    async fn call_cell(&self, store: StoreId, places: &[usize], sleepers: &[Sleeper]) -> Bytes {
        let called = |place: &usize| {
            let Sleeper { replica, at, .. } = &sleepers[*place];
            Called { range_id: replica.range_id().0, index: at.index, replica_id: replica.replica_id().0 }
        };
        let call = Call { ranges: places.iter().map(called).collect() };
        let answer = timeout(ANSWER_WAIT, self.ask_cell(store, kind::ROLL_CALL, call.encode_to_vec())).await;
        answer.ok().and_then(Result::ok).unwrap_or_default()
    }

    fn wake_differing(&self, sleepers: &[Sleeper]) {
        let differing = sleepers.iter().filter(|s| s.differs && s.replica.asleep_at() == Some(s.at));
        for (number, sleeper) in differing.enumerate() {
            if number < WAKES_MAX {
                sleeper.replica.rouse();
            } else {
                sleeper.replica.call_again();
            }
        }
    }

    pub(super) fn answer_roll_call(&self, payload: Bytes) -> Result<Bytes, TransportError> {
        if self.is_stopping() {
            return Err(TransportError::Refused("the cell is stopping".to_owned()));
        }
        let call = Call::decode(payload).map_err(|error| TransportError::Refused(error.to_string()))?;
        Ok(call.ranges.iter().map(|called| self.compare(called)).collect())
    }

    fn compare(&self, called: &Called) -> u8 {
        let range = RangeId(called.range_id);
        let Some(replica) = self.slot(range).map(|slot| slot.replica) else {
            return if self.broken.lock().contains_key(&range) { answer::OPEN } else { answer::DIFFERENT };
        };

        let is_member = || replica.descriptor().replicas.iter().any(|r| r.replica_id == called.replica_id);
        match replica.asleep_at() {
            Some(at) if at.index == called.index => answer::SAME,
            Some(_) => answer::DIFFERENT,
            None if replica.fault().is_some() => answer::OPEN,
            // A non-voter calls no election, and would wait for a leader for ever.
            None if !is_member() || replica.silent_for() >= NON_VOTERS_EVERY && !replica.votes() => {
                answer::DIFFERENT
            }
            None => answer::OPEN,
        }
    }
}

/// Whether a replica needs timestamps closed while it sleeps.
fn serves_the_past(replica: &Replica) -> bool {
    !replica.votes() || replica.has_changes_reader() || replica.descriptor().outlasts_its_majority()
}

/// A voter on the `own` store counts for its majority: `close_asleep` does nothing unless it still sleeps.
async fn close_sleepers(sleepers: &[Sleeper], own: StoreId, closed: Timestamp) {
    let proven = sleepers.iter().filter(|s| {
        serves_the_past(&s.replica) && s.replica.is_majority(|store| store == own || s.same.contains(&store))
    });
    let closings: Vec<_> = proven.map(|s| s.replica.close_asleep(s.at, closed)).collect();
    join_all(closings).await;
}
