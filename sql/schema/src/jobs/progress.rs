//! What a worker tells SHOW JOBS. It is counted in memory, and written with each renewal of the claim.

use catalog::job::{Job, JobState};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::time::Instant;

/// The rate is taken over this many reports.
const SAMPLES_MAX: usize = 10;
/// Only success shows as 1: the rows left are an estimate, and another pass may follow.
pub const UNFINISHED_MILLIONTHS_MAX: u128 = 990_000;

/// The rows of one domicile in one pass.
#[derive(Clone, Default)]
pub struct Count {
    pub done: u64,
    /// `None`: there is no estimate yet.
    pub left: Option<u64>,
    /// The obstacle that holds back the next write (`throttle`); empty: none.
    pub waiting_for: String,
}

impl Count {
    pub fn advance(&mut self, rows: u64) {
        self.done += rows;
        self.left = self.left.map(|left| left.saturating_sub(rows));
    }

    /// Takes over a count that was made elsewhere. It is lower if rows have to be done again.
    pub fn move_to(&mut self, done: u64) {
        self.left = self.left.map(|left| (left + self.done).saturating_sub(done));
        self.done = done;
    }
}

pub type Meter = Arc<Mutex<Count>>;

#[derive(Default)]
pub struct Progress {
    /// The rows of earlier passes and earlier workers.
    done_before: u64,
    meters: Vec<Meter>,
    samples: VecDeque<(Instant, u64)>,
    /// An ordinary wait; empty: none.
    pub waiting_for: String,
    /// A wait that an operator may have to end. It shows in the column `error` too.
    pub trouble: String,
}

impl Progress {
    pub fn of(job: &Job) -> Progress {
        let samples = VecDeque::from([(Instant::now(), job.rows_done)]);
        Progress { done_before: job.rows_done, samples, ..Default::default() }
    }

    pub fn begin_pass(&mut self) {
        self.done_before += self.meters.drain(..).map(|meter| meter.lock().done).sum::<u64>();
    }

    pub fn new_meter(&mut self) -> Meter {
        // A standing job takes meters without end, so those that nobody counts with any more are summed up.
        let unused = self.meters.extract_if(.., |meter| Arc::strong_count(meter) == 1);
        self.done_before += unused.map(|meter| meter.lock().done).sum::<u64>();

        let meter = Meter::default();
        self.meters.push(meter.clone());
        meter
    }

    /// The only meter of a job that finds out by itself how much all its workers have done.
    pub fn count_anew(&mut self) -> Meter {
        (self.done_before, self.meters) = (0, Vec::new());
        self.new_meter()
    }

    /// Forgets the ordinary waits of work that was dropped.
    pub fn clear_waits(&mut self) {
        self.waiting_for.clear();
        self.meters.iter().for_each(|meter| meter.lock().waiting_for.clear());
    }

    pub fn report(&mut self, job: &mut Job) {
        if job.state().has_ended() {
            return;
        }

        let counts: Vec<Count> = self.meters.iter().map(|meter| meter.lock().clone()).collect();
        job.rows_done = self.done_before + counts.iter().map(|count| count.done).sum::<u64>();
        job.rows_left =
            counts.iter().map(|count| count.left).sum::<Option<u64>>().filter(|_| !counts.is_empty());
        job.recent_rows_per_second = self.rate(job.rows_done);
        if let Some(left) = job.rows_left {
            let done = u128::from(job.rows_done);
            let share = (done * 1_000_000 / (done + u128::from(left)).max(1)).min(UNFINISHED_MILLIONTHS_MAX);
            job.progress_millionths = job.progress_millionths.max(share as u32);
        }

        let trouble = self.trouble.trim_start_matches("waits for ");
        let throttled = counts.iter().map(|count| count.waiting_for.as_str());
        let mut waits = [trouble, self.waiting_for.as_str()].into_iter().chain(throttled);
        job.waiting_for = waits.find(|wait| !wait.is_empty()).unwrap_or_default().to_owned();
        if job.state() != JobState::Reverting {
            job.error.clone_from(&self.trouble);
        }
    }

    fn rate(&mut self, done: u64) -> u64 {
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
        }
        self.samples.push_back((Instant::now(), done));

        let (since, done_then) = self.samples[0];
        done.saturating_sub(done_then) * 1_000 / (since.elapsed().as_millis() as u64).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn the_time_left_needs_an_estimate_from_every_domicile() {
        let mut job = Job { state: JobState::Running as i32, rows_done: 1_000, ..Default::default() };
        let mut progress = Progress::of(&job);
        let (here, there) = (progress.new_meter(), progress.new_meter());

        tokio::time::advance(Duration::from_secs(2)).await;
        *here.lock() = Count { done: 1_000, left: Some(2_000), ..Default::default() };
        progress.report(&mut job);
        assert_eq!((job.rows_done, job.rows_per_second(), job.seconds_left()), (2_000, Some(500.0), None));

        there.lock().left = Some(4_000);
        progress.report(&mut job);
        assert_eq!((job.progress_millionths, job.seconds_left()), (250_000, Some(12)));
    }
}
