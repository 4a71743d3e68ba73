//! The job of BACKUP.

use crate::context::Context;
use crate::failure::not_now;
use crate::moment::{self, DAY_S};
use crate::order::{Step, Wanted};
use crate::records::{self, Subject};
use crate::sites::{Asker, Sites};
use crate::step::{self, Taken};
use catalog::backup::{Status, Work, WorkKind};
use catalog::job::JobState;
use kv::{DomicileId, Timestamp};
use layers::{Kind, Window};
use schema::ServiceWorker;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};

pub async fn run(cx: &Context, worker: &ServiceWorker, mut work: Work) -> SqlResult<()> {
    let sites = Sites::read(cx, worker, &work.location, Asker::Job).await?;
    if work.series.is_empty() {
        choose_moment(cx, worker, &mut work).await?;
    }
    cx.db.clock().reach(work.moment).await;
    let subject = Subject::named(&cx.db, &work.database, work.moment).await?;
    work.series = subject.series();
    records::save(worker, &work).await?;

    let mut taken = None;
    if work.kind() == WorkKind::Incremental {
        match incremental(&sites, subject, &work).await? {
            Ok(done) => taken = Some(done),
            Err(why) => {
                (work.kind, work.detail) =
                    (WorkKind::Full as i32, format!("it is a full backup, because {why}"))
            }
        }
    }
    let taken = match taken {
        Some(taken) => taken,
        None => full(&sites, subject, &mut work).await?,
    };

    (work.rows, work.bytes) = (taken.rows, taken.bytes);
    records::save(worker, &work).await?;
    let is_present = match Subject::present(&cx.db, &work.database).await {
        Err(error) if error.is_transient() => return Err(error),
        present => present.is_ok_and(|present| present == subject),
    };
    if is_present {
        records::update_status(&cx.db, &work.location, &work.database, |status| note_success(status, &work))
            .await?;
    }
    records::forget_positions(&cx.db, worker.job().id, &work.domicile_ids).await;
    Ok(())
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
) -> SqlResult<Result<Taken, &'static str>> {
    const COLLECTED: &str = "the changes since the last one are not kept any more";
    let Some(base) = sites.newest_common(&work.series, Wanted::Any, work.moment).await? else {
        return Ok(Err("not every site has an earlier one"));
    };
    let Some(earlier) = base.about else { return Ok(Err("the last one cannot be read")) };
    if base.moment == work.moment {
        return Ok(Ok(Taken::default()));
    }

    let window = Window::newest(base.moment, work.moment);
    let Some(step) = step::plan(sites, subject, &work.database, Kind::Incremental, window).await? else {
        return Ok(Err(COLLECTED));
    };
    if !step.about.continues(&earlier) {
        return Ok(Err("rows have moved to another site"));
    }
    hold(sites.worker, &step).await?;
    Ok(step::take(sites, &work.series, &step).await?.ok_or(COLLECTED))
}

async fn full(sites: &Sites<'_>, subject: Subject, work: &mut Work) -> SqlResult<Taken> {
    let at = work.moment;
    let step = step::plan(sites, subject, &work.database, Kind::Full, Window::copy(at))
        .await?
        .ok_or_else(|| gone(at))?;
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

fn note_success(status: &mut Status, work: &Work) {
    records::turn_to(status, &work.series);
    if status.first_restorable.is_zero() || work.moment < status.first_restorable {
        status.first_restorable = work.moment;
    }
    status.last_restorable.forward(work.moment);
    status.last_backup.forward(work.moment);
    status.backup_error.clear();

    let turns = &mut status.turns;
    if turns.incremental_due_since <= work.moment {
        turns.incremental_due_since = Timestamp::ZERO;
    }
    if work.kind() == WorkKind::Full {
        status.last_full.forward(work.moment);
        if turns.full_due_since <= work.moment {
            turns.full_due_since = Timestamp::ZERO;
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
