//! Runs the steps of a purge. The record holds the step and the position within it, and each step may be repeated from there.

use super::task::{Answer, Task};
use super::{boundaries, columns, ledger, leftovers, records, views};
use crate::cell_purge::{CellPurge, CellPurgeStep, CellPurges};
use crate::jobs::{JobService, Report, ServiceJobs, ServiceWorker, claim, failure};
use crate::rows;
use crate::statistics::store::{BATCH_TABLES_MAX, Present, Updates, read_counts};
use crate::statistics::{Analyst, Request, Trigger};
use catalog::job::JobState;
use catalog::purge::{Purge, PurgeState, PurgeStep};
use catalog::{DescriptorKind, TableDescriptor};
use futures::future::BoxFuture;
use kv::{Bytes, DomicileDescriptor, DomicileId, Timestamp, key};
use kv_client::time::{self, Wanted};
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tables::crossings::{Crossing, Marks};
use tables::error::{SqlError, SqlResult};
use tokio::time::{Instant, sleep};
use txn::{Db, Transaction};

/// The pause between two looks at the cells' progress.
const POLL_CELLS_EVERY: Duration = Duration::from_millis(500);
/// The pause before a step that has to wait is tried again.
const RETRY_EVERY: Duration = Duration::from_secs(2);
/// Well below the default of `--merge-after`, which is the least time for which a new boundary exists.
const WATCH_BOUNDARIES_EVERY: Duration = Duration::from_secs(120);
/// Waits that `held_back_by` lists.
const WAITS_MAX: usize = 5;
/// Exceptions that a record lists. The next purge names further ones once these are removed.
const EXCEPTIONS_MAX: usize = 100;

/// Stores new statistics, and has all routers drop the old ones from their caches.
pub trait StatisticsPublisher: Send + Sync {
    /// # Errors
    /// The statistics cannot be stored.
    fn publish(&self, database_id: u32, at: Timestamp, updates: Updates) -> BoxFuture<'_, SqlResult<()>>;
}

/// Runs the jobs of PURGE DATABASE at one router.
pub struct PurgeService {
    pub db: Db,
    pub region: String,
    pub jobs: ServiceJobs,
    pub cells: Arc<dyn CellPurges>,
    pub statistics: Arc<dyn StatisticsPublisher>,
    /// The names of steps that a test leaves out. Such a purge ends incomplete.
    pub skipped_steps: Vec<String>,
}

impl JobService for PurgeService {
    fn run<'a>(&'a self, worker: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let purge = records::record_of(&self.db, &worker.job()).await?;
            let purge = purge.ok_or_else(|| SqlError::internal("the record of the purge is missing"))?;
            let mut run = Run::new(self, worker, purge);

            let outcome = Box::pin(run.take_steps()).await;
            if let Err(error) = &outcome
                && error.is_transient()
            {
                // The job is tried again. If the record cannot be written either, it keeps its earlier text.
                run.purge = run.saved.clone();
                run.show(vec![failure::of_service(error)], Vec::new()).await.ok();
            }
            outcome
        })
    }

    fn take_back<'a>(&'a self, worker: &'a ServiceWorker) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let job = worker.job();
            let purge = records::record_of(&self.db, &job).await?;
            let Some(purge) = purge.filter(|purge| purge.finished.is_none()) else { return Ok(()) };

            let mut run = Run::new(self, worker, purge);
            if job.state() != JobState::Reverting {
                return run.finish(PurgeState::Cancelled).await;
            }
            run.purge.obstacles = vec![job.error];
            run.finish(PurgeState::Failed).await
        })
    }

    fn work<'a>(&'a self, order: Bytes, report: &'a Report) -> BoxFuture<'a, SqlResult<Bytes>> {
        Box::pin(async move {
            let (db, task) = (&self.db, claim::decode::<Task>(&order)?);
            let mut answer = match task.step() {
                PurgeStep::DroppedColumns => Box::pin(columns::rewrite_rows(db, &task, report)).await?,
                PurgeStep::Positions => {
                    Box::pin(ledger::remove_values(db, &task)).await?;
                    Box::pin(leftovers::delete_positions(db, &self.jobs, &task)).await?
                }
                PurgeStep::Notifications => Box::pin(leftovers::delete_notifications(db, &task)).await?,
                PurgeStep::Boundaries => Box::pin(boundaries::move_boundaries(db, &task)).await?,
                step => return Err(SqlError::internal(format!("step {} has no remote task", step.name()))),
            };
            answer.exceptions.truncate(EXCEPTIONS_MAX);
            Ok(Bytes::from(answer.encode_to_vec()))
        })
    }
}

/// One worker's attempt at a purge.
struct Run<'a> {
    service: &'a PurgeService,
    worker: &'a ServiceWorker,
    purge: Purge,
    /// The record as it is stored.
    saved: Purge,
    /// When `watch_boundaries` looks again.
    next_watch: Instant,
}

impl<'a> Run<'a> {
    fn new(service: &'a PurgeService, worker: &'a ServiceWorker, purge: Purge) -> Run<'a> {
        Run { service, worker, saved: purge.clone(), purge, next_watch: Instant::now() }
    }
}

/// The steps.
impl Run<'_> {
    async fn take_steps(&mut self) -> SqlResult<()> {
        // A deletion that was acknowledged before the start may have a later timestamp, by the offset between clocks.
        let clock = self.service.db.clock().clone();
        clock.reach(self.purge.started.add_ns(clock.max_offset_ns())).await;

        while self.purge.finished.is_none() {
            let step = self.purge.step();
            if step >= PurgeStep::Collect {
                Box::pin(self.watch_boundaries()).await?;
                Box::pin(self.follow_cells()).await?;
                continue;
            }

            if self.skips(step) {
                self.add_exceptions(vec![format!("step {} was skipped", step.name())]);
            } else {
                tracing::info!(job = self.purge.job_id, step = step.name(), "purge step");
                Box::pin(self.prepare(step)).await?;
            }
            self.purge.position.horizon = clock.now().to_timestamp().add_ns(clock.max_offset_ns());
            self.begin_step(self.purge.step + 1).await?;
        }
        Ok(())
    }

    fn skips(&self, step: PurgeStep) -> bool {
        self.service.skipped_steps.iter().any(|name| name == step.name())
    }

    /// Takes one of the steps before `Collect`.
    async fn prepare(&mut self, step: PurgeStep) -> SqlResult<()> {
        match step {
            PurgeStep::DroppedColumns | PurgeStep::Statistics => Box::pin(self.visit_tables(step)).await,
            PurgeStep::DroppedTables => Box::pin(self.wait_for_drops()).await,
            PurgeStep::MaterializedViews => {
                let Purge { job_id, started, .. } = self.purge;
                for (marks, table_id) in Box::pin(self.removable_marks()).await? {
                    Box::pin(marks.assign(&self.service.db, table_id, job_id, started)).await?;
                }

                let tables = self.tables().await?;
                let stale = Box::pin(views::stale_views(&self.service.db, &tables, self.purge.started)).await;
                self.add_exceptions(stale.values().cloned().collect());
                self.purge.position.stale_views = stale;
                Ok(())
            }
            _ => {
                let domiciles = self.purge.domicile_ids.clone();
                (self.purge.done, self.purge.total) = (0, domiciles.len() as u64);
                for domicile_id in domiciles {
                    Box::pin(self.complete_task(self.task(step, domicile_id))).await?;
                    self.purge.done += 1;
                }
                Ok(())
            }
        }
    }

    async fn visit_tables(&mut self, step: PurgeStep) -> SqlResult<()> {
        let mut tables = self.tables().await?;
        tables.retain(|_, table| {
            !table.is_plain_view() && (step == PurgeStep::Statistics || columns::has_dropped_columns(table))
        });
        self.purge.total = tables.len() as u64;
        let left = tables.split_off(&self.purge.position.next_table_id);
        self.purge.done = tables.len() as u64;

        for (table_id, table) in left {
            if step == PurgeStep::Statistics {
                Box::pin(self.analyze(table_id)).await?;
            } else {
                for domicile in table.primary.domiciles() {
                    // Rows may have moved into a new region since the start, together with their dropped columns.
                    if !self.purge.domicile_ids.contains(&domicile.0) {
                        self.purge.domicile_ids.push(domicile.0);
                        self.save().await?;
                    }
                    let task = Task { table_id, ..self.task(step, domicile.0) };
                    Box::pin(self.complete_task(task)).await?;
                }
            }
            self.purge.position.next_table_id = table_id + 1;
            self.purge.done += 1;
            self.show(Vec::new(), Vec::new()).await?;
        }
        Ok(())
    }

    /// Replaces a table's statistics. A table without any gets none, but loses values that an interrupted ANALYZE has left.
    async fn analyze(&self, table_id: u32) -> SqlResult<()> {
        let (db, database_id) = (&self.service.db, self.purge.database_id);
        let at = db.clock().now().to_timestamp();
        let present = Present::read(db, database_id, &[table_id]).await?;
        let Some(stored) = present.tables.get(&table_id) else { return Ok(()) };

        let mut analysis = None;
        if stored.counts.is_some() {
            let analyst = Analyst {
                db,
                database: &present.database,
                region: &self.service.region,
                at,
                trigger: Trigger::Manual,
                long_passes: Default::default(),
            };
            let request = Request { table_id, table: &stored.table, column_ids: None, writer: None };
            analysis = Some(Arc::new(analyst.analyze(request).await?));
        }
        self.service.statistics.publish(database_id, at, Updates::from([(table_id, analysis)])).await
    }

    /// The eraser passes a large table on to its second queue, so the first must be empty before the second is read.
    async fn wait_for_drops(&mut self) -> SqlResult<()> {
        let (db, mut visited) = (self.service.db.clone(), None);
        loop {
            let waits = match visited {
                None => leftovers::unvisited_drops(&db, &self.purge).await?,
                Some(visited) => leftovers::uncleared_drops(&db, &self.purge, visited).await?,
            };
            if !waits.is_empty() {
                self.show(waits, Vec::new()).await?;
                sleep(RETRY_EVERY).await;
            } else if visited.is_some() {
                return Ok(());
            } else {
                visited = Some(db.clock().now().to_timestamp().add_ns(db.clock().max_offset_ns()));
            }
        }
    }

    /// Takes the cells' part one step further.
    async fn follow_cells(&mut self) -> SqlResult<()> {
        let order = CellPurge {
            database: self.purge.database.clone(),
            database_id: self.purge.database_id,
            domiciles: self.purge.domicile_ids.iter().copied().map(DomicileId).collect(),
            started: self.purge.started,
            horizon: self.purge.position.horizon,
            exceptions: self.purge.exceptions.clone(),
        };
        let progress = self.service.cells.advance(&order, self.purge.position.cells.clone()).await?;
        let is_stalled = !progress.obstacles.is_empty()
            && progress.obstacles == self.purge.obstacles
            && progress.state == self.purge.position.cells;
        self.purge.position.cells = progress.state;
        let is_collected = progress.step == CellPurgeStep::Clean;
        if is_collected && !self.purge.position.is_rechecked {
            return Box::pin(self.recheck()).await;
        }

        self.purge.set_step(if is_collected { PurgeStep::Clean } else { PurgeStep::Collect });
        (self.purge.done, self.purge.total) = (progress.done, progress.total);
        // Each seal has another time, so storing all would rewrite the record every few seconds for as long as a cell is silent.
        if !is_stalled || self.purge.attestation.is_none() || progress.attestation.is_none() {
            self.purge.attestation = progress.attestation;
        }
        if self.purge.attestation.is_some() && progress.obstacles.is_empty() {
            self.purge.obstacles.clear();
            if !progress.is_complete && self.purge.exceptions.is_empty() {
                self.add_exceptions(vec![
                    "the statement of a cell is incomplete; see the attestation".to_owned(),
                ]);
            }
            if progress.is_complete && !self.purge.former_members.is_empty() {
                let Purge { database_id, former_members, .. } = &self.purge;
                self.service.jobs.forget_former_members(self.worker, *database_id, former_members).await?;
            }
            if progress.is_complete {
                for (marks, table_id) in Box::pin(self.removable_marks()).await? {
                    Box::pin(marks.remove(&self.service.db, table_id, self.purge.job_id)).await?;
                }
            }
            let state = if progress.is_complete { PurgeState::Complete } else { PurgeState::Incomplete };
            return self.finish(state).await;
        }

        self.show(progress.waiting_for, progress.obstacles).await?;
        sleep(POLL_CELLS_EVERY).await;
        Ok(())
    }

    /// Decides after garbage collection whether the purge needs a second round, with a later horizon. There is no third.
    async fn recheck(&mut self) -> SqlResult<()> {
        let exceptions = Box::pin(self.look_at_boundaries()).await?;
        self.add_exceptions(exceptions);
        let are_views_refreshed = Box::pin(self.forget_refreshed_views()).await?;
        // The statistics of a refreshed view were taken from its stale rows.
        let are_statistics_stale = are_views_refreshed || Box::pin(self.has_older_statistics()).await?;

        self.purge.position.is_rechecked = true;
        if self.purge.position.has_seen_stale_boundary || are_statistics_stale {
            self.purge.position.cells = Bytes::new();
            let first = if are_statistics_stale { PurgeStep::Statistics } else { PurgeStep::Boundaries };
            return self.begin_step(first as i32).await;
        }
        self.purge.position.checked_range_ids.clear();
        self.save().await
    }

    /// Whether an ANALYZE that has read rows from before the start has stored a table's first statistics after the purge's own step.
    async fn has_older_statistics(&self) -> SqlResult<bool> {
        if self.skips(PurgeStep::Statistics) {
            return Ok(false);
        }

        let db = &self.service.db;
        let deleted_until = self.purge.started.add_ns(db.clock().max_offset_ns());
        let ids: Vec<u32> = self.tables().await?.into_keys().collect();
        for batch in ids.chunks(BATCH_TABLES_MAX) {
            let stored = read_counts(db, batch).await?;
            if stored.values().any(|counts| counts.rows() > 0 && counts.at < deleted_until) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A range may split at a deleted key until garbage collection has removed that key. It may also merge again before the recheck,
    /// and leave the key in an addressing row's old version above the horizon. So the job looks at the boundaries while it waits.
    async fn watch_boundaries(&mut self) -> SqlResult<()> {
        let position = &self.purge.position;
        if position.is_rechecked || position.has_seen_stale_boundary || Instant::now() < self.next_watch {
            return Ok(());
        }

        let outcome = self.look_at_boundaries().await;
        self.next_watch = Instant::now() + WATCH_BOUNDARIES_EVERY;
        match outcome {
            // The cells' part names a range that does not answer.
            Err(error) if !error.is_transient() => Err(error),
            _ => Ok(()),
        }
    }

    /// Notes whether a boundary is stale, without moving it. Returns the exceptions that it finds.
    async fn look_at_boundaries(&mut self) -> SqlResult<Vec<String>> {
        let (domiciles, mut exceptions) = (self.purge.domicile_ids.clone(), Vec::new());
        if self.skips(PurgeStep::Boundaries) {
            return Ok(exceptions);
        }

        for domicile_id in domiciles {
            let task = Task { is_dry_run: true, ..self.task(PurgeStep::Boundaries, domicile_id) };
            let answer = self.ask(&task).await?;
            self.purge.position.has_seen_stale_boundary |= !answer.waiting_for.is_empty();
            self.purge.position.checked_range_ids.extend(answer.checked_range_ids);
            exceptions.extend(answer.exceptions);
        }
        Ok(exceptions)
    }

    /// Withdraws the exceptions for materialized views if all of them have been refreshed meanwhile, and returns whether it has.
    async fn forget_refreshed_views(&mut self) -> SqlResult<bool> {
        let earlier = self.purge.position.stale_views.clone();
        if earlier.is_empty() {
            return Ok(false);
        }

        let tables = self.tables().await?;
        let stale = views::stale_views(&self.service.db, &tables, self.purge.started).await;
        let are_refreshed = earlier.keys().all(|id| tables.contains_key(id) && !stale.contains_key(id));
        if are_refreshed {
            self.purge.exceptions.retain(|name| !earlier.values().any(|view| view == name));
        }
        Ok(are_refreshed)
    }

    /// The marks of crossings that a purge ends, by table: all moves, and the exports into tables that have been dropped.
    async fn removable_marks(&self) -> SqlResult<Vec<(Marks, u32)>> {
        let (db, tables, mut all) = (&self.service.db, self.tables().await?, Vec::new());
        for domicile in self.purge.domicile_ids.iter().copied().map(DomicileId) {
            let row = claim::read_row::<DomicileDescriptor>(db, key::domicile_row(domicile)).await?;
            if row.is_none_or(|row| row.abandoned) {
                continue;
            }
            for kind in [Crossing::Move, Crossing::Export] {
                let marks = Marks { kind, database_id: self.purge.database_id, domicile };
                let ids = marks.table_ids(&db.begin(Default::default())).await?.into_iter();
                // A replaced primary index keeps its rows until its job has ended.
                let is_ended = |id: &u32| {
                    tables.get(id).is_none_or(|table| kind == Crossing::Move && table.new_primary.is_none())
                };
                all.extend(ids.filter(is_ended).map(|id| (marks, id)));
            }
        }
        Ok(all)
    }

    /// The database's tables and views.
    async fn tables(&self) -> SqlResult<BTreeMap<u32, TableDescriptor>> {
        let mut tables = BTreeMap::new();
        for descriptor in rows::read_all(&rows::reader_at_present(&self.service.db)).await? {
            if let Some(DescriptorKind::Table(table)) = descriptor.kind
                && table.database_id == self.purge.database_id
                && !table.dropped
            {
                tables.insert(descriptor.id, table);
            }
        }
        Ok(tables)
    }
}

/// Remote tasks.
impl Run<'_> {
    fn task(&self, step: PurgeStep, domicile_id: u32) -> Task {
        Task {
            step: step as i32,
            database_id: self.purge.database_id,
            domicile_id,
            started: self.purge.started,
            checked_range_ids: self.purge.position.checked_range_ids.clone(),
            ..Default::default()
        }
    }

    /// Repeats a task until it waits for nothing.
    async fn complete_task(&mut self, mut task: Task) -> SqlResult<()> {
        loop {
            let answer = self.ask(&task).await?;
            task.checked_range_ids.extend(answer.checked_range_ids);
            self.purge.position.checked_range_ids.clone_from(&task.checked_range_ids);
            if answer.waiting_for.is_empty() {
                self.add_exceptions(answer.exceptions);
                return Ok(());
            }

            if task.moving_range_ids.is_empty() {
                task.moving_range_ids = answer.moving_range_ids;
            }
            let obstacles = self.silent_cells(&answer.needed_store_ids).await;
            self.show(answer.waiting_for, obstacles).await?;
            sleep(RETRY_EVERY).await;
        }
    }

    /// Has a task done once, by a router that may read the keys of its domicile. A domicile that was removed has none.
    async fn ask(&mut self, task: &Task) -> SqlResult<Answer> {
        let row = key::domicile_row(DomicileId(task.domicile_id));
        let Some(domicile) = claim::read_row::<DomicileDescriptor>(&self.service.db, row).await? else {
            return Ok(Answer::default());
        };
        let regions = if domicile.hides_keys { domicile.regions } else { Vec::new() };

        let worker = self.worker;
        let report = worker.new_report();
        let asked = worker.ask(&regions, task.domicile_id, task.encode_to_vec().into(), &report);
        let answer = tokio::select! {
            biased;
            answer = asked => answer?,
            error = self.show_notes(&report) => return Err(error),
        };
        claim::decode(&answer)
    }

    /// Shows what a running task waits for, such as a router in its region. It ends only with an error.
    async fn show_notes(&mut self, report: &Report) -> SqlError {
        let mut shown = String::new();
        loop {
            sleep(RETRY_EVERY).await;
            let note = report.note();
            // A task that reads rows no longer waits for what has held it back before.
            if note != shown || report.rows_done() > 0 {
                let wait = note.trim_start_matches("waits for ").to_owned();
                let waits = if wait.is_empty() { Vec::new() } else { vec![wait] };
                if let Err(error) = self.show(waits, Vec::new()).await {
                    return error;
                }
                shown = note;
            }
        }
    }

    async fn silent_cells(&self, store_ids: &[u64]) -> Vec<String> {
        if store_ids.is_empty() {
            return Vec::new();
        }
        let cells = time::survey_living(&**self.service.db.sender(), Wanted::Clock).await;
        let silent =
            cells.iter().filter(|(cell, report)| report.is_none() && store_ids.contains(&cell.store_id));
        silent
            .map(|(cell, _)| format!("cell s{} in {}: it does not answer", cell.store_id, cell.region))
            .collect()
    }
}

/// The record.
impl Run<'_> {
    fn add_exceptions(&mut self, names: Vec<String>) {
        for name in names {
            if self.purge.exceptions.len() < EXCEPTIONS_MAX && !self.purge.exceptions.contains(&name) {
                self.purge.exceptions.push(name);
            }
        }
    }

    async fn begin_step(&mut self, step: i32) -> SqlResult<()> {
        (self.purge.step, self.purge.done, self.purge.total) = (step, 0, 0);
        self.purge.position.next_table_id = 0;
        self.show(Vec::new(), Vec::new()).await
    }

    /// Saves the record with what holds the purge back now.
    async fn show(&mut self, mut waits: Vec<String>, obstacles: Vec<String>) -> SqlResult<()> {
        waits.dedup();
        if waits.len() > WAITS_MAX {
            let further = waits.split_off(WAITS_MAX).len();
            waits.push(format!("{further} more"));
        }
        self.purge.held_back_by = [&obstacles[..], &waits[..]].concat().join("; ");
        self.purge.set_state(if obstacles.is_empty() { PurgeState::Running } else { PurgeState::Incomplete });

        self.worker.set_waiting_for(self.purge.held_back_by.clone());
        self.worker.set_trouble(obstacles.join("; "));
        self.purge.obstacles = obstacles;
        self.save().await
    }

    async fn finish(&mut self, state: PurgeState) -> SqlResult<()> {
        self.purge.set_state(state);
        self.purge.finished = Some(self.service.db.clock().now().to_timestamp());
        (self.purge.held_back_by, self.purge.position) = Default::default();
        self.worker.set_waiting_for(String::new());
        self.worker.set_trouble(String::new());
        self.save().await
    }

    async fn save(&mut self) -> SqlResult<()> {
        if self.purge == self.saved {
            return Ok(());
        }

        let (worker, purge) = (self.worker, &self.purge);
        let write = |txn: Transaction| async move { write_record(&txn, worker, purge).await };
        self.service.db.transact(Default::default(), write).await?;
        self.saved = self.purge.clone();
        Ok(())
    }
}

/// Only the job's present worker can commit this write. A finished record stays as it is, even if the commit's answer was lost.
async fn write_record(txn: &Transaction, worker: &ServiceWorker, purge: &Purge) -> SqlResult<()> {
    worker.secure(txn).await?;
    let key = Purge::newest_key(purge.database_id);
    let stored: Purge = claim::decode(&txn.get(key.clone()).await?.unwrap_or_default())?;
    if stored.job_id == purge.job_id && stored.finished.is_none() {
        txn.put(key, purge.encode_to_vec()).await?;
    }
    Ok(())
}
