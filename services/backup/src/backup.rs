//! The job of BACKUP.

use crate::chain::Chain;
use crate::context::Context;
use crate::drop_series::require_not_being_dropped;
use crate::failure::not_now;
use crate::moment::{self, DAY_S};
use crate::order::{Expected, Step};
use crate::records::{self, Subject};
use crate::sites::{Asker, Sites};
use crate::step::{self, Taken};
use catalog::backup::{Status, Work, WorkKind};
use catalog::job::JobState;
use catalog::reserved;
use kv::{DomicileId, Timestamp};
use layers::{Kind, Window};
use schema::ServiceWorker;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};

pub async fn run(cx: &Context, worker: &ServiceWorker, mut work: Work) -> SqlResult<()> {
    let sites = Sites::read(cx, worker, &work.location, Asker::Job).await?;
    if work.series.is_empty() || !is_in_this_epoch(cx, work.moment).await? {
        choose_moment(cx, worker, &mut work).await?;
    }
    cx.db.clock().reach(work.moment).await;
    require_this_epoch(cx, work.moment).await?;
    let subject = Subject::named(cx, &work.database, work.moment).await?;
    work.series = subject.series();
    records::save(worker, &work).await?;
    require_not_being_dropped(&sites, &work.series).await?;
    let mut status = records::status(&cx.db, &work.location, &work.database).await?.unwrap_or_default();
    records::turn_to(&mut status, &work.series);

    let mut taken = None;
    if work.kind() == WorkKind::Incremental {
        match incremental(&sites, subject, &work, &status).await? {
            Ok(done) => taken = Some(done),
            Err(why) => {
                (work.kind, work.detail) =
                    (WorkKind::Full as i32, format!("it is a full backup, because {why}"))
            }
        }
    }
    let taken = match taken {
        Some(taken) => taken,
        None => full(&sites, subject, &mut work, &status).await?,
    };

    (work.rows, work.bytes) = (taken.rows, taken.bytes);
    records::save(worker, &work).await?;
    let is_present = match Subject::present(cx, &work.database).await {
        Err(error) if error.is_transient() => return Err(error),
        present => present.is_ok_and(|present| present == subject),
    };
    if is_present {
        let note = |status: &mut Status| {
            records::turn_to(status, &work.series);
            note_success(status, &sites, work.kind(), work.moment);
            if work.schedule.is_empty() {
                // The next retention finds out exactly which backups an incremental one builds on.
                let is_full = work.kind() == WorkKind::Full;
                status.note_unexpiring(if is_full { work.moment } else { status.first_restorable });
            }
        };
        records::update_status(&cx.db, &work.location, &work.database, note).await?;
    }
    records::forget_positions(&cx.db, worker.job().id, &work.domicile_ids).await;
    Ok(())
}

/// Whether a moment lies after the last repair with data loss.
pub async fn is_in_this_epoch(cx: &Context, at: Timestamp) -> SqlResult<bool> {
    let epoch = cx.epoch().await?;
    if epoch == 0 {
        return Ok(true);
    }
    cx.db.clock().reach(at).await;
    let stored = records::reader(&cx.db, at).get(reserved::epoch_key()).await?;
    Ok(stored.is_some_and(|bytes| bytes[..] == epoch.to_be_bytes()))
}

/// The cells may have only a part of an earlier epoch's commits, and a backup of them would compete with the complete one.
pub async fn require_this_epoch(cx: &Context, at: Timestamp) -> SqlResult<()> {
    if is_in_this_epoch(cx, at).await? {
        return Ok(());
    }
    Err(not_now(format!("{} lies before a repair with data loss; back a later moment up", moment::text(at))))
}

/// The job records its moment and then reads how far retention sweeps, which does the same the other way round. So one of them sees
/// the other, and no file of a running backup is swept.
async fn choose_moment(cx: &Context, worker: &ServiceWorker, work: &mut Work) -> SqlResult<()> {
    // Another router's clock may be ahead, and all that it has acknowledged belongs into the backup.
    let present = moment::rounded_down(cx.now().add_ns(cx.db.clock().max_offset_ns() + 1_000));
    work.moment = if work.asked_moment.is_zero() { present } else { work.asked_moment };
    records::save(worker, work).await?;

    let swept =
        records::status(&cx.db, &work.location, &work.database).await?.unwrap_or_default().swept_before;
    if work.moment < swept {
        let (asked, least) = (moment::text(work.moment), moment::text(swept));
        return Err(not_now(format!(
            "a backup as of {asked} lies behind the schedule's retention; choose {least} or later"
        )));
    }
    Ok(())
}

/// The inner error says why there can be none.
async fn incremental(
    sites: &Sites<'_>,
    subject: Subject,
    work: &Work,
    status: &Status,
) -> SqlResult<Result<Taken, String>> {
    let collected = || "the changes since the last one are not kept any more".to_owned();
    if status.damage.is_some() {
        return Ok(Err("the earlier ones are damaged".to_owned()));
    }
    let base = match Chain::newest(sites, &work.series, work.moment).await? {
        Ok(base) if base.at == work.moment => {
            let would_expire = work.schedule.is_empty() && base.about.is_manual() == Some(false);
            let why = || "only a schedule's backups, which expire, have that time".to_owned();
            return Ok(if would_expire { Err(why()) } else { Ok(Taken::default()) });
        }
        Ok(base) => base,
        Err(why) => return Ok(Err(why)),
    };

    let window = Window::newest(base.at, work.moment);
    let Some(step) = step::plan(sites, subject, &work.database, Kind::Incremental, window).await? else {
        return Ok(Err(collected()));
    };
    if !base.is_continued_by(&step.about, &sites.all) {
        return Ok(Err("a site is new, or rows have moved to another site".to_owned()));
    }
    hold(sites.worker, &step).await?;
    Ok(step::take(sites, &work.series, &step).await?.ok_or_else(collected))
}

async fn full(sites: &Sites<'_>, subject: Subject, work: &mut Work, status: &Status) -> SqlResult<Taken> {
    let at = work.moment;
    let mut step = step::plan(sites, subject, &work.database, Kind::Full, Window::copy(at))
        .await?
        .ok_or_else(|| gone(at))?;
    step.expected = Expected { site_urls: status.site_urls.clone() };
    work.domicile_ids = step.about.homes.keys().copied().collect();
    records::save(sites.worker, work).await?;

    hold(sites.worker, &step).await?;
    step::take(sites, &work.series, &step).await?.ok_or_else(|| gone(at))
}

fn gone(at: Timestamp) -> SqlError {
    not_now(format!("the rows of {} are not kept any more; back a later moment up", moment::text(at)))
}

/// For a day after the job's start.
async fn hold(worker: &ServiceWorker, step: &Step) -> SqlResult<()> {
    let domiciles: Vec<DomicileId> = step.about.homes.keys().copied().map(DomicileId).collect();
    let age_max = Duration::from_secs(moment::seconds_between(step.start(), worker.job().created) + DAY_S);
    worker.hold(&domiciles, step.start(), age_max).await
}

/// Records a full or incremental backup of the status's series.
pub fn note_success(status: &mut Status, sites: &Sites<'_>, kind: WorkKind, at: Timestamp) {
    if status.first_restorable.is_zero() || at < status.first_restorable {
        status.first_restorable = at;
    }
    status.last_restorable.forward(at);
    status.last_backup.forward(at);
    status.backup_error.clear();
    status.site_urls = sites.urls();

    if status.turns.incremental_due_since <= at {
        status.turns.incremental_due_since = Timestamp::ZERO;
    }
    if kind == WorkKind::Full {
        status.note_full_backup(at);
        status.damage.take_if(|damage| damage.moment < at);
        if status.turns.full_due_since <= at {
            status.turns.full_due_since = Timestamp::ZERO;
        }
    }
}

/// The files of a backup without a root are garbage, which a schedule's retention deletes.
pub async fn take_back(cx: &Context, worker: &ServiceWorker, work: Work) -> SqlResult<()> {
    let job = worker.job();
    records::forget_positions(&cx.db, job.id, &work.domicile_ids).await;

    if job.state() == JobState::Reverting
        && records::status(&cx.db, &work.location, &work.database).await?.is_some()
    {
        let error = format!("job {} has failed: {}", job.id, job.error);
        records::update_status(&cx.db, &work.location, &work.database, |status| {
            status.backup_error.clone_from(&error)
        })
        .await?;
    }
    Ok(())
}
