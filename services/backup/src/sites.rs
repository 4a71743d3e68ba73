//! How the worker of a job asks the sites of a location, and tells people what it waits for.

use crate::context::Context;
use crate::failure::malformed;
use crate::order::{Answer, Found, Order, Survey, Task, Wanted};
use crate::records;
use catalog::backup::Site;
use futures::future::{BoxFuture, try_join_all};
use kv::{Bytes, Timestamp};
use parking_lot::Mutex;
use prost::Message;
use schema::{Report, ServiceWorker};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::{Instant, sleep};

/// How long a job tries a task again that keeps failing.
const PATIENCE: Duration = Duration::from_secs(600);
/// An attempt that has made progress for so long begins that time anew.
const LONG_ATTEMPT: Duration = Duration::from_secs(300);
const PAUSE_FIRST: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(10);
const NOTE_EVERY: Duration = Duration::from_secs(1);
/// Surveys by which sites agree on a moment. They differ only by a step that is being committed, or whose commit was cut off.
pub const ROUNDS_MAX: usize = 8;
/// One slot for each `Asker`.
const SLOTS_PER_SITE: u32 = Asker::Standby as u32 + 1;

/// Who asks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Asker {
    /// A job that ends. It tries again after transient errors, and SHOW JOBS shows its progress and its waits.
    Job,
    /// The parts of a schedule, which work side by side and begin anew after every error.
    Log,
    Upkeep,
    Standby,
}

pub struct Sites<'a> {
    pub cx: &'a Context,
    pub worker: &'a ServiceWorker,
    /// The default site first.
    pub all: Vec<Site>,
    asker: Asker,
    /// What each errand waits for, by region and slot.
    notes: Mutex<BTreeMap<(String, u32), String>>,
}

impl<'a> Sites<'a> {
    /// # Errors
    /// 42704: there is no such location.
    pub async fn read(
        cx: &'a Context,
        worker: &'a ServiceWorker,
        location: &str,
        asker: Asker,
    ) -> SqlResult<Sites<'a>> {
        Ok(Sites { cx, worker, all: records::sites(&cx.db, location).await?, asker, notes: Mutex::default() })
    }

    /// For a job that uses no bucket, and only calls `ask_in`.
    pub fn without_location(cx: &'a Context, worker: &'a ServiceWorker) -> Sites<'a> {
        Sites { cx, worker, all: Vec::new(), asker: Asker::Job, notes: Mutex::default() }
    }

    /// Has a router of one of the site's regions do a task; this one, for the default site.
    pub async fn ask(&self, site: &Site, series: &str, task: Task) -> SqlResult<Answer> {
        let order = Order { site: site.clone(), series: series.to_owned(), task: Some(task) };
        self.ask_in(site.regions(), self.slot_of(site), order).await
    }

    /// A region may serve its own site and those of super regions at the same time, so each of these has its own slots.
    fn slot_of(&self, site: &Site) -> u32 {
        let position = self.all.iter().filter(|own| own.super_region.is_some()).position(|own| own == site);
        position.map_or(0, |position| (position as u32 + 1) * SLOTS_PER_SITE) + self.asker as u32
    }

    /// Asks all sites at once. `tasks` are in their order, and so are the answers.
    pub async fn ask_each(&self, series: &str, tasks: Vec<Task>) -> SqlResult<Vec<Answer>> {
        let asked: Vec<_> =
            self.all.iter().zip(tasks).map(|(site, task)| self.ask(site, series, task)).collect();
        try_join_all(asked).await
    }

    pub async fn ask_all(&self, series: &str, task: Task) -> SqlResult<Vec<Answer>> {
        self.ask_each(series, vec![task; self.all.len()]).await
    }

    /// Orders that run side by side in one region need different slots. Without regions, this router does the work.
    pub fn ask_in<'s>(
        &'s self,
        regions: &'s [String],
        slot: u32,
        order: Order,
    ) -> BoxFuture<'s, SqlResult<Answer>> {
        Box::pin(self.ask_patiently(regions, slot, order))
    }

    async fn ask_patiently(&self, regions: &[String], slot: u32, order: Order) -> SqlResult<Answer> {
        let reads_rows = matches!(
            order.task,
            Some(
                Task::Write(_)
                    | Task::Verify(_)
                    | Task::Fill(_)
                    | Task::Copy(_)
                    | Task::Check(_)
                    | Task::Compare(_)
            )
        );
        let report =
            if reads_rows && self.asker == Asker::Job { self.worker.new_report() } else { Report::default() };
        let (order, place) = (Bytes::from(order.encode_to_vec()), (regions.join(","), slot));

        let (mut failing_since, mut pause, mut setback) = (None::<Instant>, PAUSE_FIRST, String::new());
        loop {
            let (begun, rows_before) = (Instant::now(), report.rows_done());
            let done = tokio::select! {
                biased;
                done = Box::pin(self.worker.ask(regions, slot, order.clone(), &report)) => done,
                never = self.watch(&place, &report, &setback) => match never {},
            };
            self.note(&place, String::new());

            let error = match done {
                Ok(answer) => {
                    return Answer::decode(answer).map_err(|error| malformed("the answer of a site", error));
                }
                Err(error) if self.asker == Asker::Job && error.is_transient() => error,
                Err(error) => return Err(error),
            };
            if begun.elapsed() > LONG_ATTEMPT && report.rows_done() > rows_before {
                (failing_since, pause) = (None, PAUSE_FIRST);
            }
            if failing_since.get_or_insert_with(Instant::now).elapsed() > PATIENCE {
                let text = format!("{}; it was tried for {} s", error.0.message, PATIENCE.as_secs());
                return Err(SqlError::new(SqlState::IO_ERROR, text));
            }

            setback = format!("tries again: {}", error.0.message);
            self.note(&place, setback.clone());
            sleep(pause).await;
            pause = PAUSE_MAX.min(pause * 2);
        }
    }

    /// Shows what an attempt waits for, or else the `setback` before it until it gets further.
    async fn watch(&self, place: &(String, u32), report: &Report, setback: &str) -> Infallible {
        let rows_before = report.rows_done();
        loop {
            sleep(NOTE_EVERY).await;
            let note = report.note();
            let is_stuck = note.is_empty() && report.rows_done() == rows_before;
            self.note(place, if is_stuck { setback.to_owned() } else { note });
        }
    }

    fn note(&self, place: &(String, u32), text: String) {
        self.notes.lock().insert(place.clone(), text);
        if self.asker == Asker::Job {
            self.worker.set_trouble(self.waits());
        }
    }

    /// Adds to `waits` what the asker itself waits for; empty: that is over.
    pub fn note_own(&self, text: String) {
        self.note(&(String::new(), u32::MAX), text);
    }

    /// What its errands wait for; empty: nothing.
    pub fn waits(&self) -> String {
        let notes = self.notes.lock();
        let texts: BTreeSet<&str> =
            notes.values().map(String::as_str).filter(|text| !text.is_empty()).collect();
        Vec::from_iter(texts).join("; ")
    }

    pub fn urls(&self) -> Vec<String> {
        self.all.iter().map(|site| site.url.clone()).collect()
    }

    /// Returns the moment of the oldest full backup in `(after, up_to]` that any site has.
    pub async fn first_full_backup(
        &self,
        series: &str,
        after: Timestamp,
        mut up_to: Timestamp,
    ) -> SqlResult<Option<Timestamp>> {
        let mut first = None;
        loop {
            let survey = Survey { wanted: Wanted::OfFull as i32, up_to };
            let answers = self.ask_all(series, Task::Survey(survey)).await?;
            let newest = answers.iter().flat_map(|answer| &answer.found).map(|found| found.moment).max();
            let Some(full) = newest.filter(|at| *at > after) else { return Ok(first) };
            (first, up_to) = (Some(full), full.prev());
        }
    }

    /// Returns the newest wanted moment for which every site has roots. A site that was added after that moment does not count.
    pub async fn newest_common(
        &self,
        series: &str,
        wanted: Wanted,
        mut up_to: Timestamp,
    ) -> SqlResult<Option<Timestamp>> {
        for _ in 0..ROUNDS_MAX {
            let answers = self.ask_all(series, Task::Survey(Survey { wanted: wanted as i32, up_to })).await?;
            let found: Vec<Found> =
                answers.into_iter().map(|mut answer| answer.found.pop().unwrap_or_default()).collect();
            let Some(newest) = found.iter().max_by_key(|own| (own.moment, own.about.is_some())) else {
                break;
            };

            let counted = self.all.iter().zip(&found).filter(|(site, own)| {
                !own.moment.is_zero() || newest.about.as_ref().is_none_or(|about| about.needs(site))
            });
            up_to = counted.map(|(_, own)| own.moment).min().unwrap_or_default();
            if up_to.is_zero() {
                break;
            }
            if up_to == newest.moment {
                return Ok(Some(up_to));
            }
        }
        Ok(None)
    }
}
