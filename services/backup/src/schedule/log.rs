//! The continuous log: one step after the other, each with all versions of its window.
//!
//! It keeps no position of its own. After a start, an error or a change of the location it asks the buckets where they stand, so it
//! never builds on a root that is not there. If it has nothing to build on, it makes a full backup due and waits for that.

use super::copies;
use super::following::{Following, Frontier};
use crate::failure::{is_collected, not_now};
use crate::moment::{self, MINUTE_S, SECOND_NS};
use crate::order::{Found, Step, Wanted};
use crate::records::Subject;
use crate::sites::{Asker, Sites};
use crate::step;
use catalog::backup::{Site, Status};
use kv::Timestamp;
use layers::{Kind, Window};
use std::convert::Infallible;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use tokio::time::{Instant, sleep, sleep_until};

/// A window ends so far back that ranges in use have closed it.
const LAG_S: u64 = 5;
/// A log that is behind catches up in windows of at most this length, unless its own are longer.
const WINDOW_MAX_S: u64 = 10 * MINUTE_S;
/// How often it makes sure that the buckets still have what it builds on, and how often while it waits for a full backup.
const SURVEY_EVERY: Duration = Duration::from_secs(10 * MINUTE_S);
const SURVEY_EVERY_IDLE: Duration = Duration::from_secs(MINUTE_S);
const SOON: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(15);
/// A step that takes longer says what it waits for. Sleeping ranges take some seconds to close a window.
const HELD_BACK_AFTER: Duration = Duration::from_secs(10);

/// When the next round begins.
enum Pace {
    Regular,
    Soon,
    /// The log is behind.
    AtOnce,
}

struct Log<'a> {
    following: &'a Following<'a>,
    /// It stays until the database has lost its name, so that the series reaches to that moment.
    subject: Option<Subject>,
    /// No moment up to this one can be built on.
    floor: Timestamp,
    /// When the buckets were last asked, which they were, and the last backup by then.
    surveyed: Option<(Instant, Vec<Site>, Timestamp)>,
}

pub async fn run(following: &Following<'_>) -> Infallible {
    let mut log = Log { following, subject: None, floor: Timestamp::ZERO, surveyed: None };
    let mut backoff = SOON;
    loop {
        let begun = Instant::now();
        match log.watched_round().await {
            Ok(pace) => {
                backoff = SOON;
                match pace {
                    Pace::Regular => {
                        sleep_until(begun + Duration::from_secs(following.schedule.log_every_s)).await
                    }
                    Pace::Soon => sleep(SOON).await,
                    Pace::AtOnce => {}
                }
            }
            Err(error) => {
                log.surveyed = None;
                log.report(error).await;
                sleep(backoff).await;
                backoff = BACKOFF_MAX.min(backoff * 2);
            }
        }
    }
}

impl Log<'_> {
    async fn watched_round(&mut self) -> SqlResult<Pace> {
        let following = self.following;
        let sites =
            Sites::read(following.cx, following.worker, &following.schedule.location, Asker::Log).await?;
        tokio::select! {
            biased;
            pace = Box::pin(self.round(&sites)) => pace,
            error = held_back(following, &sites) => Err(error),
        }
    }

    async fn round(&mut self, sites: &Sites<'_>) -> SqlResult<Pace> {
        let following = self.following;
        let (cx, schedule) = (following.cx, &following.schedule);
        let Some(base) = self.base(sites).await? else { return Ok(Pace::Soon) };

        let present = moment::rounded_down(moment::seconds_before(cx.now(), LAG_S));
        let furthest = base.at.add_ns(WINDOW_MAX_S.max(2 * schedule.log_every_s) * SECOND_NS);
        let wanted = present.min(moment::rounded_down(furthest));
        if wanted <= base.at {
            return Ok(Pace::Soon);
        }

        let series = base.subject.series();
        let taken = match self.plan(sites, &base, wanted).await? {
            Some(mut step) => {
                let spent = copies::provide(following, sites, &mut step).await?;
                step::take(sites, &series, &step).await?.map(|_| (step, spent))
            }
            None => None,
        };
        let Some((step, spent)) = taken else {
            (self.floor, self.subject, self.surveyed) = (base.at, None, None);
            return Ok(Pace::Soon);
        };

        let at = step.window.to;
        *following.frontier.lock() = Some(Frontier { at, about: step.about, ..base });
        let note = |status: &mut Status| {
            status.last_restorable.forward(at);
            status.log_error.clear();
            status.held_back_by.clear();
            status.standby_copies.retain(|copy| !spent.contains(&copy.job_id));
        };
        following.update_of(&series, note).await?;
        Ok(if wanted < present { Pace::AtOnce } else { Pace::Regular })
    }

    /// `None`: nothing follows on the base, because its versions are gone, rows have moved to another site, or the database has lost
    /// its name.
    async fn plan(&self, sites: &Sites<'_>, base: &Frontier, wanted: Timestamp) -> SqlResult<Option<Step>> {
        let (cx, name) = (self.following.cx, self.following.schedule.database.as_str());
        let to = match cx.histories.read(&cx.db, base.subject.database_id, base.at, wanted).await {
            Err(error) if is_collected(&error) => return Ok(None),
            history => history?.last_moment_named(name),
        };
        if to <= base.at {
            return Ok(None);
        }

        let step = step::plan(sites, base.subject, name, Kind::Log, Window::history(base.at, to)).await?;
        Ok(step
            .filter(|step| step.about.continues(&base.about))
            .map(|step| Step { is_current: true, ..step }))
    }

    /// What the next step builds on.
    async fn base(&mut self, sites: &Sites<'_>) -> SqlResult<Option<Frontier>> {
        let following = self.following;
        let known = following.frontier.lock().clone();
        let since_survey = self
            .surveyed
            .as_ref()
            .filter(|(_, then, _)| *then == sites.all)
            .map(|(at, _, last)| (at.elapsed(), *last));
        if known.as_ref().is_some_and(|base| following.may_hold(base.at))
            && since_survey.is_some_and(|(age, _)| age < SURVEY_EVERY)
        {
            return Ok(known);
        }

        let status = following.status().await?;
        if known.is_none()
            && since_survey.is_some_and(|(age, last)| age < SURVEY_EVERY_IDLE && last == status.last_backup)
        {
            return Ok(None);
        }

        *following.frontier.lock() = None;
        let base = self.survey(sites, &status).await?;
        if base.as_ref().is_some_and(|base| base.subject.series() != status.series) {
            // Retention goes by the status, which does not know of this log yet, or not any more.
            (self.subject, self.surveyed) = (None, None);
            return Ok(None);
        }
        self.subject = base.as_ref().map(|base| base.subject);
        self.surveyed = Some((Instant::now(), sites.all.clone(), status.last_backup));
        following.frontier.lock().clone_from(&base);
        Ok(base)
    }

    /// It prefers the end of the log to a later backup, so that no moment between them is lost. `seen` was read before.
    async fn survey(&self, sites: &Sites<'_>, seen: &Status) -> SqlResult<Option<Frontier>> {
        let following = self.following;
        let subject = match self.subject {
            Some(subject) => subject,
            None => {
                Subject::named(&following.cx.db, &following.schedule.database, following.cx.now()).await?
            }
        };
        let series = subject.series();
        let newest = sites.newest_common(&series, Wanted::Any, Timestamp::MAX).await?.unwrap_or_default();
        let in_log = sites.newest_common(&series, Wanted::InLog, Timestamp::MAX).await?.unwrap_or_default();

        let usable = |found: &Found| {
            let about = found
                .about
                .clone()
                .filter(|_| found.moment > self.floor && following.may_hold(found.moment))?;
            Some(Frontier { subject, at: found.moment, about })
        };
        let goes_on = usable(&in_log).is_some();
        let (base, now) = (usable(&in_log).or_else(|| usable(&newest)), following.cx.now());

        let at = base.as_ref().map(|base| base.at).unwrap_or_default();
        let note = |status: &mut Status| {
            if !goes_on || status.merged_until.is_zero() || status.merged_until > at {
                status.merged_until = at;
            }
            // A backup that has ended since the survey began knows better.
            if status.last_backup != seen.last_backup {
                return;
            }
            (status.first_restorable, status.last_restorable) = (newest.first, newest.moment);
            if at.is_zero() && status.turns.full_due_since.is_zero() {
                status.turns.full_due_since = now;
            }
        };
        following.update_of(&series, note).await?;

        if base.is_none() && !seen.last_restorable.is_zero() && seen.series == series {
            let why = match following.may_hold(seen.last_restorable) {
                true => "the buckets lack its last piece, rows have moved to another site, or their changes are gone".to_owned(),
                false => hold_has_ended(following),
            };
            following
                .report(format!("the log begins anew after a full backup, because {why}"), log_error)
                .await;
        }
        Ok(base)
    }

    async fn report(&self, error: SqlError) {
        let following = self.following;
        let last = following.status().await.map(|status| status.last_restorable).unwrap_or_default();
        let text = match last.is_zero() || following.may_hold(last) {
            true => error.0.message,
            false => {
                format!("{}; {}, so a full backup must follow", error.0.message, hold_has_ended(following))
            }
        };
        following.report(text, log_error).await;
    }
}

fn log_error(status: &mut Status) -> &mut String {
    &mut status.log_error
}

fn hold_has_ended(following: &Following<'_>) -> String {
    format!(
        "the log is more than {} s behind, and the hold on old versions has ended",
        following.schedule.hold_s
    )
}

/// Writes into the status what a slow round waits for. It gives the round up when no hold can cover it any more.
async fn held_back(following: &Following<'_>, sites: &Sites<'_>) -> SqlError {
    let (begun, mut shown) = (Instant::now(), String::new());
    sleep(HELD_BACK_AFTER).await;
    while begun.elapsed().as_secs() < following.schedule.hold_s {
        let waits = sites.waits().replace("waits for ", "");
        if waits != shown && following.update(|status| status.held_back_by.clone_from(&waits)).await.is_ok() {
            shown = waits;
        }
        sleep(SOON).await;
    }

    let waited_for = if shown.is_empty() { "its buckets" } else { &shown };
    not_now(format!("the log has waited for {waited_for}"))
}
