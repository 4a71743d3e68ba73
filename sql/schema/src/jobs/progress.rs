//! What a worker tells SHOW JOBS. It is counted in memory, and written with each renewal of the claim.

use catalog::job::{Job, JobState};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::time::{Duration, Instant};

/// The rate is taken over this many reports.
const SAMPLES_MAX: usize = 10;
/// An attempt that lasts this long has got past the error before it. A request for a missing range fails in half the time.
const RETRY_SHOWN_FOR: Duration = Duration::from_secs(60);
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
    /// The waits that `waiting` names, the newest last.
    scoped_waits: Vec<String>,
    retry: Option<Retry>,
}

/// The transient error that has ended the last attempt. It is shown until the job gets further.
struct Retry {
    cause: String,
    rows_done: u64,
    since: Instant,
}

/// Lets SHOW JOBS name an ordinary wait while it lasts.
pub async fn waiting<T>(progress: &Mutex<Progress>, what: &str, wait: impl Future<Output = T>) -> T {
    progress.lock().scoped_waits.push(what.to_owned());
    let _shown = ScopedWait { progress, what };
    wait.await
}

struct ScopedWait<'a> {
    progress: &'a Mutex<Progress>,
    what: &'a str,
}

impl Drop for ScopedWait<'_> {
    fn drop(&mut self) {
        let waits = &mut self.progress.lock().scoped_waits;
        if let Some(position) = waits.iter().rposition(|own| own == self.what) {
            waits.remove(position);
        }
    }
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

    /// Records why the job is tried again. All regions store `cause`, so it must quote no row.
    pub fn note_retry(&mut self, cause: String) {
        self.retry = Some(Retry { cause, rows_done: self.rows_done(), since: Instant::now() });
    }

    /// Forgets the errors of a job that is no longer tried.
    pub fn clear_errors(&mut self) {
        (self.trouble, self.retry) = (String::new(), None);
    }

    fn rows_done(&self) -> u64 {
        self.done_before + self.meters.iter().map(|meter| meter.lock().done).sum::<u64>()
    }

    pub fn report(&mut self, job: &mut Job) {
        if job.state().has_ended() {
            return;
        }

        let counts: Vec<Count> = self.meters.iter().map(|meter| meter.lock().clone()).collect();
        job.rows_done = self.rows_done();
        job.rows_left =
            counts.iter().map(|count| count.left).sum::<Option<u64>>().filter(|_| !counts.is_empty());
        job.recent_rows_per_second = self.rate(job.rows_done);
        if let Some(left) = job.rows_left {
            let done = u128::from(job.rows_done);
            let share = (done * 1_000_000 / (done + u128::from(left)).max(1)).min(UNFINISHED_MILLIONTHS_MAX);
            job.progress_millionths = job.progress_millionths.max(share as u32);
        }

        self.retry
            .take_if(|retry| job.rows_done > retry.rows_done || retry.since.elapsed() > RETRY_SHOWN_FOR);
        let retry =
            self.retry.as_ref().map(|retry| format!("another attempt after an error: {}", retry.cause));

        let trouble = self.trouble.trim_start_matches("waits for ");
        let scoped = self.scoped_waits.last().map_or("", String::as_str);
        let throttled = counts.iter().map(|count| count.waiting_for.as_str());
        let mut waits =
            [trouble, scoped, self.waiting_for.as_str()].into_iter().chain(throttled).chain(retry.as_deref());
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

    #[tokio::test(start_paused = true)]
    async fn a_retry_is_shown_until_the_job_gets_further_and_yields_to_a_named_wait() {
        let progress = Mutex::new(Progress::of(&Job::default()));
        let meter = progress.lock().new_meter();
        let shown = || {
            let mut job = Job { state: JobState::Running as i32, ..Default::default() };
            progress.lock().report(&mut job);
            job.waiting_for
        };

        progress.lock().note_retry("store full".to_owned());
        let nested = async { [waiting(&progress, "inner", async { shown() }).await, shown()] };
        assert_eq!(waiting(&progress, "outer", nested).await, ["inner", "outer"]);
        assert_eq!(shown(), "another attempt after an error: store full");
        meter.lock().advance(1);
        assert_eq!(shown(), "");

        progress.lock().note_retry("a conflict".to_owned());
        tokio::time::advance(RETRY_SHOWN_FOR * 2).await;
        assert_eq!(shown(), "");
    }
}
