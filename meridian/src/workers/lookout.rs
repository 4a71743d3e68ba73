//! The thread that samples the workers, and decides when they stand by. It also notices a worker that is stuck in one poll.
//! It has no timer while all workers are parked and none is bound to a core.

use super::{queueing::Queueing, standby::Standby};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::runtime::Handle;

const LOOK_EVERY: Duration = Duration::from_millis(10);
/// The load is light if so many of the last 16 looks have found all workers parked.
const IDLE_LOOKS_MIN: u32 = 5;

/// Ends when `standby` is closed.
pub(super) fn run(runtime: &Handle, standby: &Arc<Standby>, mut queueing: Queueing) {
    let (metrics, mut lookout) = (runtime.metrics(), Lookout::default());
    while !standby.is_closed() {
        standby.forget_wakes();
        let turns = (0..metrics.num_workers()).map(|worker| metrics.worker_park_unpark_count(worker));
        match lookout.look(turns.collect(), standby.count()) {
            Some(Order::StandBy) => standby.recruit(runtime),
            Some(Order::Release) => standby.release(),
            None if lookout.was_idle() && !queueing.needs_looks() => {
                let parked = Instant::now();
                standby.await_wake();
                lookout.note_skipped(parked.elapsed());
            }
            None => {}
        }

        if lookout.was_idle() {
            queueing.note_idle_look();
        } else {
            queueing.note_busy_look();
        }
        std::thread::sleep(LOOK_EVERY);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    StandBy,
    Release,
}

#[derive(Default)]
struct Lookout {
    /// How often each worker had parked or woken at the last look. That is even while it runs or stands by.
    turns: Vec<u64>,
    /// A bit for each of the last looks, which is set if no worker ran.
    idle_looks: u16,
    /// Looks before the next order to stand by. That order wakes every worker, so many workers get it less often.
    looks_owed: usize,
}

impl Lookout {
    fn look(&mut self, turns: Vec<u64>, standing: usize) -> Option<Order> {
        let before = std::mem::replace(&mut self.turns, turns);
        let is_idle = self.turns.iter().filter(|now| now.is_multiple_of(2)).count() <= standing;
        let is_stuck = self
            .turns
            .iter()
            .zip(&before)
            .filter(|(now, before)| now == before && now.is_multiple_of(2))
            .count()
            > standing;

        self.idle_looks = self.idle_looks << 1 | u16::from(is_idle);
        self.looks_owed = self.looks_owed.saturating_sub(1);

        let is_light = is_idle && self.idle_looks.count_ones() >= IDLE_LOOKS_MIN;
        if is_stuck && standing > 0 {
            Some(Order::Release)
        } else if is_light && standing + 1 < self.turns.len() && self.looks_owed == 0 {
            self.looks_owed = self.turns.len();
            Some(Order::StandBy)
        } else {
            None
        }
    }

    fn note_skipped(&mut self, time: Duration) {
        self.looks_owed = self.looks_owed.saturating_sub(time.div_duration_f32(LOOK_EVERY) as usize);
    }

    /// Whether the last look has found no worker running.
    fn was_idle(&self) -> bool {
        self.idle_looks & 1 == 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The orders to stand by in 640 looks at workers that wake often. The first one is parked at one look in `idle_every`.
    fn orders(workers: usize, idle_every: u64) -> usize {
        let mut lookout = Lookout::default();
        let order_at = |look: u64| {
            let mut turns = vec![1; workers];
            turns[0] = look * 1_000 + u64::from(look.is_multiple_of(idle_every));
            lookout.look(turns, 0)
        };
        (1..=640).filter_map(order_at).inspect(|order| assert_eq!(*order, Order::StandBy)).count()
    }

    #[test]
    fn workers_stand_by_only_under_a_light_load_and_many_are_asked_seldom() {
        assert_eq!([orders(2, 5), orders(2, 2), orders(64, 2)], [0, 316, 10]);
    }

    #[test]
    fn a_worker_that_runs_is_looked_at_again_and_is_stuck_if_it_has_not_parked() {
        let mut lookout = Lookout::default();
        let looks = [1, 9, 10, 12, 12].map(|turns| (lookout.look(vec![4, turns], 1), lookout.was_idle()));
        assert_eq!(
            looks,
            [(None, true), (None, true), (None, false), (None, false), (Some(Order::Release), false)]
        );
    }
}
