//! Decides how the apply of a large run of entries competes with statements. Nothing here changes what is applied.

use super::Replica;
use crate::raft::{Entry, EntryPayload, WatchReceiver};
use kv::{Bytes, Lease, Timestamp, command::Command};
use prost::Message;
use runtime::background::{Priority, Urgency};
use std::time::Duration;

/// Entries of so many bytes, which may be compressed, take too long for a worker of the runtime.
const LARGE_RUN_BYTES_MIN: usize = 128 << 10;
/// A transaction has two clean-ups under way. With more entries than this behind a run, writers wait or the replica lags.
const PATIENT_BACKLOG_MAX: u64 = 8;
/// Time for some large commands at full speed. With the default offset of clocks, a run is due only after the extension was proposed.
const LEASE_MARGIN_NS: u64 = 500_000_000;

impl Replica {
    /// `None`: the run is small.
    pub(super) fn pace_of_run(&self, entries: &[Entry]) -> Option<(Priority, Urgency)> {
        let (priority, urgency) = classify(entries, || self.entries_behind(entries))?;
        Some((priority, if self.is_raft_leader() { self.before_lease_ends(urgency) } else { urgency }))
    }

    /// For work that holds up the leader's apply. The next change of the lease is applied behind it, and if that came late, all reads
    /// of the range would wait.
    pub(super) fn before_lease_ends(&self, urgency: Urgency) -> Urgency {
        self.tenure.lock().note_large_command();
        let clock = &self.shared.clock;
        urgency.due_in(spare_time(&self.lease(), clock.now().to_timestamp(), clock.max_offset_ns()))
    }

    fn entries_behind(&self, run: &[Entry]) -> u64 {
        let logged = self.raft().and_then(|raft| raft.metrics().borrow_watched().last_log_index);
        logged.zip(run.last()).map_or(0, |(logged, last)| logged.saturating_sub(last.log_id.index))
    }
}

fn classify(entries: &[Entry], backlog: impl FnOnce() -> u64) -> Option<(Priority, Urgency)> {
    let commands = entries.iter().filter_map(|entry| match &entry.payload {
        EntryPayload::Normal(data) => Some(&data.0),
        _ => None,
    });
    if commands.clone().map(Bytes::len).sum::<usize>() < LARGE_RUN_BYTES_MIN {
        return None;
    }

    let (mut is_low, mut awaited_bytes) = (true, 0);
    for bytes in commands {
        // The apply reports a command that does not decode.
        let command = Command::decode(bytes.clone()).unwrap_or_default();
        is_low &= command.has_low_priority;
        awaited_bytes += if command.is_clean_up { 0 } else { bytes.len() };
    }

    let priority = if is_low { Priority::Low } else { Priority::Usual };
    let is_patient = awaited_bytes < LARGE_RUN_BYTES_MIN && backlog() <= PATIENT_BACKLOG_MAX;
    Some((priority, if is_patient { Urgency::PATIENT } else { Urgency::default() }))
}

/// A lease stops serving one offset before its end, and must cover the uncertainty of a read, which is another.
fn spare_time(lease: &Lease, now: Timestamp, max_offset_ns: u64) -> Duration {
    let due = lease.expiration.saturating_sub_ns(2 * max_offset_ns + LEASE_MARGIN_NS);
    Duration::from_nanos(due.wall_ns.saturating_sub(now.wall_ns))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::{Data, log_id};
    use kv::command::Change;

    fn entry(command: &Command) -> Entry {
        Entry { log_id: log_id(1, 1, 1), payload: EntryPayload::Normal(Data(command.encode_to_vec().into())) }
    }

    fn pace(run: [&Command; 2]) -> Option<(Priority, Urgency)> {
        classify(&run.map(entry), || PATIENT_BACKLOG_MAX)
    }

    fn write(bytes: usize) -> Command {
        Command { writes: vec![0; bytes].into(), ..Default::default() }
    }

    #[test]
    fn a_large_run_has_a_low_priority_only_if_all_its_commands_have() {
        let (small, large) = (write(9), write(LARGE_RUN_BYTES_MIN));
        let ingested = Command { has_low_priority: true, ..large.clone() };
        let extension = Command { change: Some(Change::Lease(Default::default())), ..write(0) };

        assert_eq!(pace([&small, &extension]), None);
        assert_eq!(pace([&ingested, &ingested]), Some((Priority::Low, Urgency::default())));
        for other in [&large, &small, &extension] {
            assert_eq!(pace([&ingested, other]), Some((Priority::Usual, Urgency::default())));
        }
    }

    #[test]
    fn a_run_is_patient_if_only_its_clean_up_makes_it_large_and_few_entries_wait() {
        let (small, large) = (write(9), write(LARGE_RUN_BYTES_MIN));
        let clean_up = Command { is_clean_up: true, ..large.clone() };

        assert_eq!(pace([&clean_up, &small]), Some((Priority::Usual, Urgency::PATIENT)));
        assert_eq!(
            classify(&[entry(&clean_up)], || PATIENT_BACKLOG_MAX + 1),
            Some((Priority::Usual, Urgency::default()))
        );
        assert_eq!(pace([&clean_up, &large]), Some((Priority::Usual, Urgency::default())));
    }

    #[test]
    fn a_run_is_due_before_the_lease_stops_serving() {
        let at = |ms: u64| Timestamp::new(ms * 1_000_000, 0);
        let lease = Lease { expiration: at(3_000), ..Default::default() };
        let spare_ms = |now_ms| spare_time(&lease, at(now_ms), 250_000_000).as_millis();
        assert_eq!([0, 1_750, 2_000, 9_000].map(spare_ms), [2_000, 250, 0, 0]);
    }
}
