//! Starts the backups and checks of a schedule, and holds the old versions that its next backup or its log will read.
//!
//! A backup stays due until one has succeeded. Only one runs at a time, and one that is stuck gives way to the next.

use super::following::Following;
use crate::history::domiciles_of;
use crate::moment::{self, MINUTE_S};
use crate::records::{self, Subject};
use crate::submit::new_job;
use catalog::backup::{Schedule, Status, Turns, Work, WorkKind};
use catalog::cron::Cron;
use catalog::job::{Job, JobState};
use kv::{DomicileId, Timestamp};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::Instant;

const TICK: Duration = Duration::from_secs(1);
/// A job without progress for so long is cancelled when the next one is due.
const STUCK_AFTER: Duration = Duration::from_secs(10 * MINUTE_S);
/// A failed backup is repeated after as long as it has been due, within these bounds.
const RETRY_MIN_S: u64 = 5;
const RETRY_MAX_S: u64 = 30 * MINUTE_S;
/// How often the hold is compared with the domiciles. An unused one is removed after a minute.
const HOLD_EVERY: Duration = Duration::from_secs(10);

pub async fn run(following: &Following<'_>) -> Infallible {
    let mut clerk = Clerk { following, progress: BTreeMap::new(), held: None, looked_at_hold: None };
    loop {
        if let Err(error) = clerk.tick().await {
            following.report(error.0.message, |status| &mut status.backup_error).await;
        }
        runtime::beat::pause(TICK).await;
    }
}

struct Clerk<'a> {
    following: &'a Following<'a>,
    /// Of each running job, its rows and since when it has had so many.
    progress: BTreeMap<u64, (u64, Instant)>,
    /// The moment of the hold, and when each of its domiciles was last seen in use.
    held: Option<(Timestamp, BTreeMap<DomicileId, Timestamp>)>,
    looked_at_hold: Option<Instant>,
}

/// Moves a turn on that has come, and returns it.
fn advance(next: &mut Timestamp, cron: &str, now: Timestamp) -> Option<Timestamp> {
    let cron = Cron::parse(cron)?;
    let came = Some(*next).filter(|next| !next.is_zero() && *next <= now);
    if next.is_zero() || came.is_some() {
        *next = cron.after(now);
    }
    came
}

/// Notes what has become due. A series without a sound full backup needs one at once.
fn come_due(status: &mut Status, schedule: &Schedule, series: &str, now: Timestamp) {
    records::turn_to(status, series);
    let turns = &mut status.turns;

    let needs_full = status.last_full.is_zero() || status.damage.is_some();
    let full = advance(&mut turns.next_full, &schedule.full_cron, now).or(needs_full.then_some(now));
    if turns.full_due_since.is_zero() {
        turns.full_due_since = full.unwrap_or_default();
    }
    let incremental = advance(&mut turns.next_incremental, &schedule.incremental_cron, now);
    if turns.incremental_due_since.is_zero() {
        turns.incremental_due_since = incremental.unwrap_or_default();
    }
    if turns.next_verify.is_zero() {
        advance(&mut turns.next_verify, &schedule.verify_cron, now);
    }
}

impl Clerk<'_> {
    async fn tick(&mut self) -> SqlResult<()> {
        let following = self.following;
        let (cx, schedule) = (following.cx, &following.schedule);
        let (series, now) = (Subject::named(cx, &schedule.database, cx.now()).await?.series(), cx.now());

        let mut status = following.status().await?;
        let seen = status.clone();
        come_due(&mut status, schedule, &series, now);
        if status != seen {
            following.update(|status| come_due(status, schedule, &series, now)).await?;
            status = following.status().await?;
        }

        self.progress.retain(|id, _| [status.turns.backup_job_id, status.turns.verify_job_id].contains(id));
        let running = self.tend_backups(&status, now).await?;
        self.tend_checks(&status, now).await?;
        self.hold(&status, running).await?;

        // While a backup is due, only its success ends an error.
        let is_over = |status: &Status| !status.backup_error.is_empty() && status.turns.due_since().is_none();
        if is_over(&status) {
            let clear = |status: &mut Status| {
                if is_over(status) {
                    status.backup_error.clear();
                }
            };
            following.update(clear).await?;
        }
        Ok(())
    }

    /// Returns the moment of the backup that runs, or zero.
    async fn tend_backups(&mut self, status: &Status, now: Timestamp) -> SqlResult<Timestamp> {
        let (following, turns) = (self.following, status.turns);
        let Some(due_since) = turns.due_since() else { return Ok(Timestamp::ZERO) };
        let schedule = &following.schedule;

        match following.cx.jobs.read(turns.backup_job_id).await? {
            Some(job) if is_at_work(&job) => {
                let crons = [&schedule.full_cron, &schedule.incremental_cron];
                let is_overtaken = crons
                    .iter()
                    .filter_map(|cron| Cron::parse(cron))
                    .any(|cron| cron.after(job.created) <= now);
                if self.is_stuck(&job) && is_overtaken {
                    self.give_up(&job, |status| &mut status.backup_error).await?;
                }
                return Ok(records::work_of(&job)?.moment);
            }
            Some(job) if job.state() != JobState::Succeeded && job.created >= due_since => {
                let rest_s = moment::seconds_between(due_since, job.created).clamp(RETRY_MIN_S, RETRY_MAX_S);
                if moment::seconds_between(job.finished.max(job.created), now) < rest_s {
                    return Ok(Timestamp::ZERO);
                }
            }
            _ => {}
        }

        let kind = if turns.full_due_since.is_zero() { WorkKind::Incremental } else { WorkKind::Full };
        let work = Work { kind: kind as i32, ..Default::default() };
        self.start(work, status, |turns, id| turns.backup_job_id = id).await?;
        Ok(Timestamp::ZERO)
    }

    async fn tend_checks(&mut self, status: &Status, now: Timestamp) -> SqlResult<()> {
        let (following, turns) = (self.following, status.turns);
        let Some(cron) = Cron::parse(&following.schedule.verify_cron) else { return Ok(()) };
        if turns.next_verify.is_zero() || turns.next_verify > now || status.last_restorable.is_zero() {
            return Ok(());
        }

        if let Some(job) = following.cx.jobs.read(turns.verify_job_id).await?.filter(is_at_work) {
            if self.is_stuck(&job) {
                self.give_up(&job, |status| &mut status.verify_error).await?;
            }
            return Ok(());
        }
        let (kind, level) = (WorkKind::Verify as i32, following.schedule.verify_level);
        let work = Work { kind, level, series: status.series.clone(), ..Default::default() };
        self.start(work, status, move |turns, id| {
            (turns.verify_job_id, turns.next_verify) = (id, cron.after(now))
        })
        .await
    }

    fn is_stuck(&mut self, job: &Job) -> bool {
        let (rows, since) = self.progress.entry(job.id).or_insert((job.rows_done, Instant::now()));
        if *rows != job.rows_done {
            (*rows, *since) = (job.rows_done, Instant::now());
        }
        since.elapsed() > STUCK_AFTER
    }

    async fn give_up(&self, job: &Job, field: fn(&mut Status) -> &mut String) -> SqlResult<()> {
        let why = [&job.error, &job.waiting_for]
            .into_iter()
            .find(|text| !text.is_empty())
            .map(|text| format!(": {text}"));
        let error = format!(
            "job {} was cancelled after {} s without progress{}",
            job.id,
            STUCK_AFTER.as_secs(),
            why.unwrap_or_default()
        );
        self.following.report(error, field).await;
        self.following.cx.jobs.cancel(job.id).await
    }

    /// Files a job and notes it by `note`, in one commit, unless the turns are not those that were `seen` any more.
    async fn start(
        &self,
        work: Work,
        seen: &Status,
        note: impl Fn(&mut Turns, u64) + Send + Sync,
    ) -> SqlResult<()> {
        let Following { cx, worker, schedule, .. } = self.following;
        let (location, database) = (schedule.location.clone(), schedule.database.clone());
        let work = Work { location, database, schedule: schedule.name.clone(), ..work };
        let what = if work.kind() == WorkKind::Verify { "VERIFY BACKUP" } else { "BACKUP" };
        let description = format!("{what} by schedule {}", schedule.name);
        let job = new_job(cx, &work, &description, worker.job().owner_role).await?;

        let (job, note) = (&job, &note);
        records::transact(&cx.db, |txn| {
            Box::pin(async move {
                worker.secure(&txn).await?;
                let key = records::status_key(&schedule.location, &schedule.database);
                let stored = records::get_in::<Status>(&txn, key).await?;
                if stored.is_some_and(|stored| stored.turns == seen.turns) {
                    let note_job = |status: &mut Status| note(&mut status.turns, job.id);
                    records::update_status_in(&txn, &schedule.location, &schedule.database, &note_job)
                        .await?;
                    cx.jobs.file(&txn, job).await?;
                }
                Ok(())
            })
        })
        .await?;
        cx.jobs.wake();
        Ok(())
    }

    /// Holds the oldest moment from which something will be read: by a wide piece of the log, by a copy of rows on standby, or by what
    /// builds on the last backup or on the `running` one.
    async fn hold(&mut self, status: &Status, running: Timestamp) -> SqlResult<()> {
        if self.looked_at_hold.is_some_and(|at| at.elapsed() < HOLD_EVERY) {
            return Ok(());
        }
        let following = self.following;
        let Following { cx, worker, schedule, .. } = following;
        let builds_on_past = schedule.is_continuous || !schedule.incremental_cron.is_empty();
        let copies = status.standby_copies.iter().filter(|copy| copy.is_under_way()).map(|copy| copy.at);
        let moments: Vec<Timestamp> =
            copies.chain([status.merged_until, status.last_restorable, running]).collect();
        let oldest = moments.into_iter().filter(|at| builds_on_past && following.may_hold(*at)).min();

        let before = match self.held.take() {
            Some(held) => held,
            None => self.stored_hold().await?,
        };
        let (at, mut domiciles) = (oldest.unwrap_or_default(), before.1.clone());
        let (present, now) = (self.domiciles().await?, cx.now());
        domiciles.extend(present.into_iter().map(|id| (id, now)));
        domiciles.retain(|_, seen| seen.add_ns(2 * HOLD_EVERY.as_nanos() as u64) >= at && !at.is_zero());

        if at != before.0 || !domiciles.keys().eq(before.1.keys()) {
            let ids: Vec<DomicileId> = domiciles.keys().copied().collect();
            match oldest {
                Some(at) => worker.hold(&ids, at, Duration::from_secs(schedule.hold_s)).await?,
                None => txn::history::release(&cx.db, &worker.job().hold_owner()).await?,
            }
        }
        (self.held, self.looked_at_hold) = (Some((at, domiciles)), Some(Instant::now()));
        Ok(())
    }

    /// The domiciles of an earlier worker's hold, which may include some that were dropped since. Its moment is given as one that no
    /// hold has, so that it is written anew with the schedule's present greatest age.
    async fn stored_hold(&self) -> SqlResult<(Timestamp, BTreeMap<DomicileId, Timestamp>)> {
        let Following { cx, worker, .. } = self.following;
        let (holds, owner, now) = (txn::history::all(&cx.db).await?, worker.job().hold_owner(), cx.now());
        let ids = holds.into_iter().filter(|hold| hold.owner == owner).flat_map(|hold| hold.domicile_ids);
        Ok((Timestamp::MAX, ids.map(|id| (DomicileId(id), now)).collect()))
    }

    async fn domiciles(&self) -> SqlResult<Vec<DomicileId>> {
        let Following { cx, schedule, .. } = self.following;
        let databases = match schedule.database.as_str() {
            "" => schema::domiciles::databases(&cx.db).await?,
            name => Vec::from_iter(
                records::database_named(&cx.db, name, cx.now()).await?.map(|(_, database)| database),
            ),
        };
        Ok(databases.iter().flat_map(domiciles_of).collect())
    }
}

/// One that is being taken back writes no more, so the next need not wait for it.
fn is_at_work(job: &Job) -> bool {
    !job.state().has_ended() && !matches!(job.state(), JobState::CancelRequested | JobState::Reverting)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::moment::SECOND_NS;

    fn t(seconds: u64) -> Timestamp {
        Timestamp::new(seconds * SECOND_NS, 0)
    }

    #[test]
    fn a_new_series_is_due_at_once_and_a_missed_turn_stays_due() {
        let schedule = Schedule {
            full_cron: "@every 100 s".into(),
            incremental_cron: "@every 10 s".into(),
            ..Default::default()
        };
        let mut status = Status::default();
        come_due(&mut status, &schedule, "a", t(1));
        assert_eq!((status.turns.full_due_since, status.turns.next_full), (t(1), t(101)));

        (status.last_full, status.turns.full_due_since) = (t(2), Timestamp::ZERO);
        for now in [12, 50] {
            come_due(&mut status, &schedule, "a", t(now));
            assert_eq!((status.turns.due_since(), status.turns.next_incremental), (Some(t(11)), t(now + 10)));
        }
        assert!(status.turns.full_due_since.is_zero());

        come_due(&mut status, &schedule, "b", t(51));
        assert_eq!(status.turns.full_due_since, t(51));
    }
}
