//! Decides how the apply of a large run of entries competes with statements. Nothing here changes what is applied.

use super::{Replica, apply::Decoded};
use kv::{Lease, Timestamp};
use runtime::background::Class;
use std::time::Duration;

/// Entries of so many bytes, which may be compressed, take too long for a worker of the runtime.
const LARGE_RUN_BYTES_MIN: usize = 128 << 10;
/// Time for some large commands at full speed. With the default offset of clocks, a run is due only after the extension was proposed.
const LEASE_MARGIN_NS: u64 = 500_000_000;

impl Replica {
    /// For work that holds up the leader's apply. The next change of the lease is applied behind it, and if that came late, all reads
    /// of the range would wait.
    pub(super) fn time_to_give_way(&self) -> Duration {
        self.tenure.lock().note_large_command();
        let clock = &self.shared.clock;
        spare_time(&self.lease(), clock.now().to_timestamp(), clock.max_offset_ns())
    }
}

/// `None`: the run is small. No apply waits for a turn, but one that only jobs and clean-ups make large is charged to their share.
pub(super) fn class_of(entries: &[Decoded]) -> Option<Class> {
    let commands = entries.iter().filter_map(Decoded::command);
    if commands.clone().map(|(_, bytes)| bytes).sum::<usize>() < LARGE_RUN_BYTES_MIN {
        return None;
    }

    let of_statements = commands.filter(|(command, _)| !command.is_ingested && !command.is_clean_up);
    let statement_bytes: usize = of_statements.map(|(_, bytes)| bytes).sum();
    Some(if statement_bytes < LARGE_RUN_BYTES_MIN { Class::Awaited } else { Class::Long })
}

/// A lease stops serving one offset before its end, and must cover the uncertainty of a read, which is another.
fn spare_time(lease: &Lease, now: Timestamp, max_offset_ns: u64) -> Duration {
    let due = lease.expiration.saturating_sub_ns(2 * max_offset_ns + LEASE_MARGIN_NS);
    Duration::from_nanos(due.wall_ns.saturating_sub(now.wall_ns))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::{Data, Entry, EntryPayload, log_id};
    use kv::command::{Change, Command};
    use prost::Message;

    fn entry(command: &Command) -> Entry {
        Entry { log_id: log_id(1, 1, 1), payload: EntryPayload::Normal(Data(command.encode_to_vec().into())) }
    }

    fn class(run: [&Command; 2]) -> Option<Class> {
        class_of(&run.map(entry).map(Decoded::new))
    }

    fn write(bytes: usize) -> Command {
        Command { writes: vec![0; bytes].into(), ..Default::default() }
    }

    #[test]
    fn a_run_is_charged_to_background_work_if_only_that_makes_it_large() {
        let (small, large) = (write(9), write(LARGE_RUN_BYTES_MIN));
        let extension = Command { change: Some(Change::Lease(Default::default())), ..write(0) };
        assert_eq!(class([&small, &extension]), None);

        let ingested = Command { is_ingested: true, ..large.clone() };
        let clean_up = Command { is_clean_up: true, ..large.clone() };
        for bulk in [&ingested, &clean_up] {
            assert_eq!([class([bulk, &small]), class([bulk, &extension])], [Some(Class::Awaited); 2]);
            assert_eq!(class([bulk, &large]), Some(Class::Long));
        }
    }

    #[test]
    fn a_run_is_due_before_the_lease_stops_serving() {
        let at = |ms: u64| Timestamp::new(ms * 1_000_000, 0);
        let lease = Lease { expiration: at(3_000), ..Default::default() };
        let spare_ms = |now_ms| spare_time(&lease, at(now_ms), 250_000_000).as_millis();
        assert_eq!([0, 1_750, 2_000, 9_000].map(spare_ms), [2_000, 250, 0, 0]);
    }
}
