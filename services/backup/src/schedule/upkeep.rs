//! Keeps a series small: it writes one wide piece of the log for many small ones, and deletes what no kept moment needs.
//!
//! The wide piece is read from the ranges, like any other step, so nothing is ever merged from files. If that fails for long, the small
//! pieces simply stay.

use super::following::Following;
use crate::chain::Chain;
use crate::damage;
use crate::moment::{self, HOUR_S, MINUTE_S, SECOND_NS};
use crate::order::{Expire, Owner, Task, Wanted};
use crate::records;
use crate::sites::{Asker, Sites};
use crate::step;
use catalog::backup::{Schedule, Status, VerifyLevel, Work, WorkKind};
use catalog::job::ServiceKind;
use kv::Timestamp;
use layers::{Kind, Window};
use std::convert::Infallible;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::Instant;

/// A wide piece is worth its writing if it replaces so many.
const PIECES_MIN: u64 = 3;

pub async fn run(following: &Following<'_>) -> Infallible {
    let period = following.schedule.upkeep_period_s();
    let (tick, mut expired) = (Duration::from_secs((period / 4).clamp(1, MINUTE_S)), None::<Instant>);
    loop {
        runtime::beat::pause(tick).await;
        let is_due = expired.is_none_or(|at| at.elapsed().as_secs() >= period);

        // A full bucket takes no wide piece, and deleting must go on all the same.
        let merged = Box::pin(merge(following)).await;
        let deleted = if is_due { Box::pin(expire(following)).await } else { Ok(()) };
        let inspected = if is_due { Box::pin(inspect(following)).await } else { Ok(()) };
        if is_due && deleted.is_ok() && inspected.is_ok() {
            expired = Some(Instant::now());
        }

        let cleared = match deleted.and(merged).and(inspected) {
            Ok(()) => following.update(|status| status.retention_error.clear()).await,
            Err(error) => Err(error),
        };
        if let Err(error) = cleared {
            following.report(error.0.message, |status| &mut status.retention_error).await;
        }
    }
}

async fn sites<'a>(following: &Following<'a>) -> SqlResult<Sites<'a>> {
    Sites::read(following.cx, following.worker, &following.schedule.location, Asker::Upkeep).await
}

/// Writes the next wide piece, if the log has come far enough.
async fn merge(following: &Following<'_>) -> SqlResult<()> {
    let (schedule, period) = (&following.schedule, following.schedule.upkeep_period_s());
    let frontier = following.frontier.lock().clone();
    let Some(frontier) = frontier else { return Ok(()) };
    let (status, series) = (following.status().await?, frontier.subject.series());
    let from = status.merged_until;
    if status.series != series || from.is_zero() || moment::seconds_between(from, frontier.chain.at) < period
    {
        return Ok(());
    }

    let is_too_late = moment::seconds_between(from, following.cx.now()) > schedule.hold_s * 3 / 4;
    let mut to = frontier.chain.at;
    if period >= PIECES_MIN * schedule.log_every_s && !is_too_late {
        to = to.min(moment::rounded_down(from.add_ns(2 * period * SECOND_NS)));
        let sites = sites(following).await?;
        let step =
            step::plan(&sites, frontier.subject, &schedule.database, Kind::Log, Window::history(from, to))
                .await?;
        if let Some(step) = step.filter(|step| frontier.chain.is_continued_by(&step.about, &sites.all)) {
            step::take(&sites, &series, &step).await?;
        }
    }

    let move_on = |status: &mut Status| {
        if status.merged_until == from {
            status.merged_until = to;
        }
    };
    following.update_of(&series, move_on).await
}

async fn expire(following: &Following<'_>) -> SqlResult<()> {
    let (cx, schedule, status) = (following.cx, &following.schedule, following.status().await?);
    let (series, now) = (status.series.as_str(), cx.now());
    if series.is_empty() {
        return Ok(());
    }

    // A site may have a later full backup than another, whose commit was cut off. That replaces nothing.
    let sites = sites(following).await?;
    let Some(full) = sites.newest_common(series, Wanted::OfFull, Timestamp::MAX).await? else {
        return Ok(());
    };
    let log_base = log_base(following, &status).unwrap_or(full);
    let mut asked = Expire {
        keep_from: moment::seconds_before(now, schedule.retention_s).min(full).min(log_base),
        replace_before: moment::seconds_before(now, schedule.upkeep_period_s()),
        sweep_before: sweep_before(schedule, &status, now),
        spared_layer_ids: Vec::new(),
        owner: Some(Owner { schedule: schedule.name.clone(), created: schedule.created }),
    };

    // A backup that begins from here on sees this mark, and one that has begun is among the open jobs or the copies.
    let mark = asked.sweep_before;
    following.update(|status| status.swept_before = status.swept_before.max(mark)).await?;
    for job in cx.jobs.open(ServiceKind::Backup).await? {
        spare(&mut asked, schedule, series, &records::work_of(&job)?);
    }

    // Another series or another schedule forgets the copies, while a last step of the log may be naming one.
    let later = following.status().await?;
    if later.series != series || records::schedule(&cx.db, &schedule.name).await?.as_ref() != Some(schedule) {
        return Ok(());
    }
    asked.spare_copies(&later.standby_copies);
    let answers = sites.ask_all(series, Task::Expire(asked)).await?;

    let oldest = answers.iter().filter_map(|answer| answer.oldest_unexpiring).min();
    let note = |status: &mut Status| {
        // A manual backup that has ended meanwhile may be missing from the answers.
        if (status.last_backup, status.oldest_unexpiring) == (later.last_backup, later.oldest_unexpiring) {
            status.oldest_unexpiring = oldest;
        } else if let Some(at) = oldest {
            status.note_unexpiring(at);
        }
    };
    following.update_of(series, note).await?;
    Box::pin(crate::ledger::expire(&sites, series)).await
}

/// Returns the time whose chain the log still builds on. The log may lag behind the newest full backup by more than the retention.
fn log_base(following: &Following<'_>, status: &Status) -> Option<Timestamp> {
    match following.frontier.lock().as_ref().filter(|own| own.subject.series() == status.series) {
        Some(frontier) => frontier.chain.full_backups.values().copied().filter(|at| !at.is_zero()).min(),
        // The log is looking for its end, which is not before the end of its consolidated segments.
        None => {
            Some(status.merged_until).filter(|at| following.schedule.is_continuous && following.may_hold(*at))
        }
    }
}

/// Updates the oldest restorable moment. For a schedule without a log, nothing else looks at the buckets between two backups.
async fn inspect(following: &Following<'_>) -> SqlResult<()> {
    let seen = following.status().await?;
    if seen.last_restorable.is_zero() {
        return Ok(());
    }
    let inspected = Chain::inspect(&sites(following).await?, &seen.series, seen.last_restorable).await?;
    let note = |status: &mut Status| match &inspected {
        Ok(chain) => status.first_restorable = chain.first_restorable,
        Err(_) if following.schedule.is_continuous => {}
        Err(why) => damage::note(status, seen.last_restorable, VerifyLevel::Hashes as i32, why),
    };
    following.update_of(&seen.series, note).await
}

/// No step of the log writes a layer that ends before this, now or after it has looked for its base anew.
fn sweep_before(schedule: &Schedule, status: &Status, now: Timestamp) -> Timestamp {
    let of_log = if status.merged_until.is_zero() { status.last_backup } else { status.merged_until };
    let by_age = moment::seconds_before(now, schedule.retention_s.min(HOUR_S));
    if schedule.is_continuous { by_age.min(of_log) } else { by_age }
}

/// Keeps what an open job writes or reads.
fn spare(asked: &mut Expire, schedule: &Schedule, series: &str, work: &Work) {
    let at = [work.moment, work.asked_moment].into_iter().find(|at| !at.is_zero());
    let may_be_own = work.series == series || (work.series.is_empty() && work.location == schedule.location);
    let Some(at) = at.filter(|_| may_be_own) else { return };

    match work.kind() {
        // Its base must outlast the retention, and no root shows yet which one that is.
        WorkKind::Incremental if work.schedule != schedule.name => {
            (asked.keep_from, asked.sweep_before) = (Timestamp::ZERO, asked.sweep_before.min(at))
        }
        WorkKind::Full | WorkKind::Incremental => asked.sweep_before = asked.sweep_before.min(at),
        WorkKind::Restore | WorkKind::Verify | WorkKind::Explain => {
            (asked.keep_from, asked.replace_before) = (asked.keep_from.min(at), Timestamp::ZERO)
        }
        WorkKind::Schedule | WorkKind::Drop | WorkKind::Clone => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::backup::StandbyCopy;
    use layers::LayerRef;
    use prost::Message;

    #[test]
    fn copies_of_rows_on_standby_are_spared() {
        let t = |wall_ns: u64| Timestamp::new(wall_ns, 0);
        let layers = vec![LayerRef { id: 42, ..Default::default() }.encode_to_vec().into()];
        let copies = [
            StandbyCopy { job_id: 1, at: t(10), is_done: true, layers },
            StandbyCopy { job_id: 2, at: t(20), ..Default::default() },
            StandbyCopy { job_id: 3, ..Default::default() },
        ];
        let mut asked = Expire { sweep_before: t(70), ..Default::default() };
        asked.spare_copies(&copies);
        assert_eq!((asked.sweep_before, asked.spared_layer_ids), (t(20), vec![42]));
    }

    #[test]
    fn open_jobs_keep_their_files_and_their_moments() {
        let t = |seconds: u64| Timestamp::new(seconds * SECOND_NS, 0);
        let schedule = Schedule { name: "nightly".into(), location: "main".into(), ..Default::default() };
        let after = |kind: WorkKind, series: &str| {
            let mut asked =
                Expire { keep_from: t(50), replace_before: t(60), sweep_before: t(70), ..Default::default() };
            let work = Work {
                kind: kind as i32,
                location: "main".into(),
                series: series.into(),
                moment: t(10),
                ..Default::default()
            };
            spare(&mut asked, &schedule, "own", &work);
            (asked.keep_from, asked.replace_before, asked.sweep_before)
        };

        assert_eq!(after(WorkKind::Full, "own"), (t(50), t(60), t(10)));
        assert_eq!(after(WorkKind::Full, ""), (t(50), t(60), t(10)));
        assert_eq!(after(WorkKind::Incremental, "own"), (Timestamp::ZERO, t(60), t(10)));
        assert_eq!(after(WorkKind::Restore, "own"), (t(10), Timestamp::ZERO, t(70)));
        assert_eq!(after(WorkKind::Restore, "other"), (t(50), t(60), t(70)));
    }
}
