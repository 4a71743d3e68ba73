//! Finds out whether the workers queue for a core while another is idle, and then gives them their [`Homes`] for a while.
//!
//! On a busy machine Linux stops looking for an idle core when a thread wakes (`SIS_UTIL` in kernel/sched/fair.c). The thread gets its
//! last core or that of its waker. Workers that wake each other, as those of cells on one machine do, thus gather on one core. They run too
//! briefly for the load balancer to part them.
//!
//! Beside long work a worker is better off if it can avoid that core, so there are no homes then.

use super::homes::Homes;
use crate::cpu::{self, TICK};
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

/// A window has so many looks of the lookout. One in which fewer find a worker awake is not measured.
const WINDOW_LOOKS: u32 = 16;
const BUSY_LOOKS_MIN: u32 = 3;
/// Homes are used for so long. A window without them then shows whether they are still needed.
const STAY: Duration = Duration::from_secs(10);
/// So many windows in a row that speak against homes end them sooner. The kernel counts idle time in ticks, so a single one says little.
const DOUBTS_MAX: u32 = 3;
/// Long work comes in bursts with rests between them, and at other times in each replica. One window of it is probably a flush.
const AFTER_LONG_WORK: Duration = Duration::from_secs(3);
/// `Homes::free` may miss a thread that is just being started, so it is called in so many windows.
const FREES: u32 = 2;

/// The workers queue if they wait for this part of the time that they run, while the cores are idle for this part of theirs.
const WAITED_PER_RUN_MIN: f64 = 0.5;
const IDLE_MIN: f64 = 0.05;
/// The other threads of the process do long work if they take this part of a core. The log and the flushes of short writes take half of it.
const OTHERS_MAX: f64 = 0.3;

/// What a window has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Finding {
    /// It was not measured, or the cores were nearly full.
    Unclear,
    /// The workers hardly waited.
    Calm,
    Queues,
    /// No core was idle. Perhaps another process does long work.
    Full,
    LongWork,
}

/// The kernel's counters at one moment.
struct Reading {
    at: Instant,
    /// By thread: the time on a core, and that in the queue for one.
    workers: BTreeMap<i32, [Duration; 2]>,
    process: Duration,
    /// The mean of the cores.
    idle: Duration,
}

impl Reading {
    fn take(homes: &Homes) -> Option<Reading> {
        let of_thread = |id| {
            let counters = std::fs::read_to_string(format!("/proc/self/task/{id}/schedstat")).ok()?;
            let mut times = counters.split(' ').map_while(|ns| ns.parse().ok().map(Duration::from_nanos));
            Some((id, [times.next()?, times.next()?]))
        };
        let cores = homes.cores()?;

        Some(Reading {
            at: Instant::now(),
            workers: homes.threads().into_iter().filter_map(of_thread).collect(),
            process: cpu::used(),
            idle: mean_idle(&std::fs::read_to_string("/proc/stat").ok()?, &cores)?,
        })
    }

    fn since(&self, before: &Reading) -> Finding {
        let share = |now: Duration, then| now.saturating_sub(then).div_duration_f64(self.at - before.at);
        let [ran, waited] = [0, 1].map(|which| -> f64 {
            let of_worker = |(id, now): (_, &[_; 2])| Some(share(now[which], before.workers.get(id)?[which]));
            self.workers.iter().filter_map(of_worker).sum()
        });

        if share(self.process, before.process) - ran > OTHERS_MAX {
            Finding::LongWork
        } else if self.idle == before.idle {
            Finding::Full
        } else if waited <= ran * WAITED_PER_RUN_MIN {
            Finding::Calm
        } else if share(self.idle, before.idle) >= IDLE_MIN {
            Finding::Queues
        } else {
            Finding::Unclear
        }
    }
}

/// Source: proc_stat(5). A core that waits for a disk is idle too.
fn mean_idle(stat: &str, cores: &[usize]) -> Option<Duration> {
    let of_core = |line: &str| {
        let mut fields = line.strip_prefix("cpu")?.split(' ');
        cores.binary_search(&fields.next()?.parse().ok()?).ok()?;
        fields.skip(3).take(2).map(|ticks| ticks.parse::<u64>().ok()).sum::<Option<u64>>()
    };
    let ticks: Vec<u64> = stat.lines().filter_map(of_core).collect();
    (!ticks.is_empty()).then(|| TICK.mul_f64(ticks.iter().sum::<u64>() as f64 / ticks.len() as f64))
}

/// When homes are used, by what the windows have shown.
#[derive(Default)]
struct Schedule {
    used_until: Option<Instant>,
    doubts: u32,
    /// When long work was last seen, and whether that was within `AFTER_LONG_WORK` of the time before.
    long_work: Option<(Instant, bool)>,
}

impl Schedule {
    /// Says whether they are used in the window that begins `now`.
    fn after(&mut self, finding: Finding, now: Instant) -> bool {
        let was_used = self.used_until.is_some();
        self.long_work.take_if(|(seen, _)| now >= *seen + AFTER_LONG_WORK);
        let speaks_against = matches!(finding, Finding::Calm | Finding::Full);
        self.doubts = if speaks_against { DOUBTS_MAX.min(self.doubts + 1) } else { 0 };
        self.used_until.take_if(|until| now >= *until || self.doubts >= DOUBTS_MAX);

        let goes_on = self.long_work.is_some_and(|(_, is_repeated)| is_repeated);
        match finding {
            Finding::LongWork => {
                (self.used_until, self.long_work) = (None, Some((now, self.long_work.is_some())));
            }
            Finding::Queues if !was_used && !goes_on => self.used_until = Some(now + STAY),
            Finding::Queues | Finding::Unclear | Finding::Calm | Finding::Full => {}
        }
        self.used_until.is_some()
    }
}

/// Follows the looks of the lookout.
pub(super) struct Queueing {
    homes: Arc<Homes>,
    schedule: Schedule,
    /// Those of this window.
    looks: u32,
    busy_looks: u32,
    /// From the end of the last window, if that was busy.
    reading: Option<Reading>,
    frees_owed: u32,
}

impl Queueing {
    pub fn new(homes: Arc<Homes>) -> Queueing {
        Queueing {
            homes,
            schedule: Schedule::default(),
            looks: 0,
            busy_looks: 0,
            reading: None,
            frees_owed: 0,
        }
    }

    /// Whether threads may be bound. Only further looks free them.
    pub fn needs_looks(&self) -> bool {
        self.frees_owed > 0
    }

    pub fn note_busy_look(&mut self) {
        self.busy_looks += 1;
        self.note_idle_look();
    }

    pub fn note_idle_look(&mut self) {
        self.looks += 1;
        if self.looks == WINDOW_LOOKS {
            self.end_window();
        }
    }

    fn end_window(&mut self) {
        let is_busy = self.busy_looks >= BUSY_LOOKS_MIN;
        (self.looks, self.busy_looks) = (0, 0);
        let before = self.reading.take();
        self.reading = if is_busy { Reading::take(&self.homes) } else { None };

        let finding = match (&self.reading, before) {
            // Patient work takes too little time to show in the counters.
            _ if runtime::background::is_crowded() => Finding::LongWork,
            (Some(reading), Some(before)) => reading.since(&before),
            _ => Finding::Unclear,
        };

        let changed = if self.schedule.after(finding, Instant::now()) {
            self.frees_owed = FREES;
            self.homes.bind()
        } else if self.frees_owed > 0 {
            // One that fails stays owed, or the workers would be bound for good.
            self.homes.free().map(|()| self.frees_owed -= 1)
        } else {
            Ok(())
        };
        if let Err(error) = changed {
            tracing::debug!(%error, "the cores of threads are not changed in this window");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_cores_of_the_process_count_as_idle() {
        let stat = "cpu  9 9 9 900 90 9\ncpu0 1 1 1 100 10 1\ncpu1 1 1 1 500 50 1\ncpu12 1 1 1 300 30 1\nintr 5 0 0\n";
        assert_eq!(mean_idle(stat, &[0, 12]), Some(TICK * 220));
        assert_eq!(mean_idle(stat, &[7]), None);
    }

    #[test]
    fn workers_queue_if_they_wait_beside_idle_cores_and_no_long_work() {
        let start = Instant::now();
        let reading = |at_ms, [ran, waited, process, idle]: [u64; 4]| Reading {
            at: start + Duration::from_millis(at_ms),
            workers: [(7, [ran, waited].map(Duration::from_millis))].into(),
            process: Duration::from_millis(process),
            idle: Duration::from_millis(idle),
        };
        let finding = |times_ms| reading(100, times_ms).since(&reading(0, [0; 4]));

        assert_eq!(finding([40, 40, 50, 20]), Finding::Queues);
        assert_eq!(finding([40, 10, 50, 20]), Finding::Calm);
        assert_eq!(finding([40, 40, 50, 2]), Finding::Unclear);
        assert_eq!(finding([40, 40, 50, 0]), Finding::Full);
        assert_eq!(finding([40, 40, 90, 20]), Finding::LongWork);
    }

    /// Takes a finding for each second by its first letter, and marks the windows in which homes are used.
    fn uses(findings: &str) -> String {
        let (mut schedule, start) = (Schedule::default(), Instant::now());
        let all = [Finding::Unclear, Finding::Calm, Finding::Queues, Finding::Full, Finding::LongWork];
        let mark = |(second, letter)| {
            let finding = all.into_iter().find(|finding| format!("{finding:?}").starts_with(letter)).unwrap();
            if schedule.after(finding, start + Duration::from_secs(second)) { '+' } else { '-' }
        };
        (0..).zip(findings.chars()).map(mark).collect()
    }

    #[test]
    fn homes_last_for_a_while_unless_several_windows_in_a_row_speak_against_them() {
        assert_eq!(uses("UCFQUUUQQQQQQQQ"), "---++++++++++-+");
        assert_eq!(uses("QFFQCFUFCFUQ"), "+++++++++--+");
    }

    #[test]
    fn long_work_ends_homes_at_once_and_keeps_them_off_if_it_comes_again() {
        assert_eq!(uses("QLQQQLQLQQQ"), "+-+++-+---+");
    }
}
