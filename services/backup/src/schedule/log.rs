//! The continuous log: one step after the other, each with all versions of its window.
//!
//! It keeps no position of its own. After a start, an error or a change of the location it asks the buckets where they stand, so it
//! never builds on a root that is not there. If it has nothing to build on, it makes a full backup due and waits for that.
//!
//! A new site, or a domicile that moves to another site, has no base in its bucket. The log then takes a full backup itself, as of the
//! microsecond after its end, so that no moment is left out:
//!
//! ```text
//! old sites   full --- piece --- piece -|                           the last piece ends just before SET PRIMARY REGION
//! new sites                              full --- piece --- piece
//! ```

use super::copies;
use super::following::{Following, Frontier};
use crate::backup::note_success;
use crate::chain::Chain;
use crate::events;
use crate::failure::not_now;
use crate::moment::{self, MINUTE_S, SECOND_NS};
use crate::order::{Expected, Step, Wanted};
use crate::records::{self, Subject};
use crate::sites::{Asker, Sites};
use crate::step;
use catalog::backup::{Site, Status, WorkKind};
use kv::Timestamp;
use layers::{Kind, Window};
use std::convert::Infallible;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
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
    /// The end of the chain when it was last inspected. After a later full backup, restores use another chain.
    inspected_until: Timestamp,
}

pub async fn run(following: &Following<'_>) -> Infallible {
    let mut log = Log {
        following,
        subject: None,
        floor: Timestamp::ZERO,
        surveyed: None,
        inspected_until: Timestamp::ZERO,
    };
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
        let status = following.status().await?;
        let Some(base) = self.base(sites, &status).await? else { return Ok(Pace::Soon) };

        let present = moment::rounded_down(moment::seconds_before(cx.now(), LAG_S));
        let furthest = base.chain.at.add_ns(WINDOW_MAX_S.max(2 * schedule.log_every_s) * SECOND_NS);
        let wanted = present.min(moment::rounded_down(furthest));
        if wanted <= base.chain.at {
            return Ok(Pace::Soon);
        }

        let full = next_full_backup(sites, &base, &status, wanted).await?;
        let next = match self.plan(sites, &base, full.unwrap_or(wanted)).await? {
            Some(step) if base.chain.is_continued_by(&step.about, &sites.all) => {
                if full == Some(step.window.to) {
                    self.surveyed = None;
                }
                self.append(sites, &base, step, status).await?
            }
            Some(_) => Box::pin(self.rebase(sites, &base, status)).await?,
            None => None,
        };
        let Some(next) = next else {
            (self.floor, self.subject, self.surveyed) = (base.chain.at, None, None);
            return Ok(Pace::Soon);
        };

        assert!(next.chain.at > base.chain.at, "the log only moves forward");
        let pace = if next.chain.at < present { Pace::AtOnce } else { Pace::Regular };
        *following.frontier.lock() = Some(next);
        Ok(pace)
    }

    /// Plans the next piece. Returns `None` if the base's versions are gone, or the database has lost its name.
    async fn plan(&self, sites: &Sites<'_>, base: &Frontier, wanted: Timestamp) -> SqlResult<Option<Step>> {
        let (cx, name, from) = (self.following.cx, self.following.schedule.database.as_str(), base.chain.at);
        let history = match cx.histories.read(&cx.db, base.subject.database_id, from, wanted).await {
            Err(error) if error.is_collected() => return Ok(None),
            history => history?,
        };
        let to = history.last_moment_named(name).min(history.last_moment_in_same_regions());
        if to <= from {
            return Ok(None);
        }

        let step = step::plan(sites, base.subject, name, Kind::Log, Window::history(from, to)).await?;
        let Some(mut step) = step else { return Ok(None) };
        if to < wanted {
            // No piece follows a DROP DATABASE, so the one before records it.
            step.about.events = events::drops(&history);
            step.about.events.retain(|event| event.at <= moment::next(to));
        }
        let full_backups = base.chain.full_backups.clone();
        Ok(Some(Step { is_current: true, full_backups, previous: base.previous, ..step }))
    }

    /// Writes a piece. Returns `None` if its versions are gone.
    async fn append(
        &self,
        sites: &Sites<'_>,
        base: &Frontier,
        mut step: Step,
        seen: Status,
    ) -> SqlResult<Option<Frontier>> {
        assert_eq!(step.window.from, base.chain.at, "a piece begins where its chain ends");
        let (following, series, at) = (self.following, base.subject.series(), step.window.to);
        step.expected = Expected { site_urls: seen.site_urls };
        let spent = copies::provide(following, sites, &mut step, seen.standby_copies).await?;
        if step::take(sites, &series, &step).await?.is_none() {
            return Ok(None);
        }

        let note = |status: &mut Status| {
            status.last_restorable.forward(at);
            status.log_error.clear();
            status.held_back_by.clear();
            status.site_urls = sites.urls();
            status.standby_copies.retain(|copy| !spent.contains(&copy.job_id));
        };
        following.update_of(&series, note).await?;
        let chain = Chain { at, about: step.about, ..base.chain.clone() };
        Ok(Some(Frontier { subject: base.subject, chain, previous: Some(step.window) }))
    }

    /// Takes a full backup of the microsecond after the log's end. Returns `None` if the log cannot continue from it.
    async fn rebase(
        &mut self,
        sites: &Sites<'_>,
        base: &Frontier,
        seen: Status,
    ) -> SqlResult<Option<Frontier>> {
        let (following, series, at) = (self.following, base.subject.series(), moment::next(base.chain.at));
        *following.frontier.lock() = None;
        let step =
            step::plan(sites, base.subject, &following.schedule.database, Kind::Full, Window::copy(at));
        let Some(mut step) = step.await? else { return Ok(None) };
        step.expected = Expected { site_urls: seen.site_urls };

        // An earlier worker may have finished this backup.
        let is_base = |chain: &Chain| chain.is_continued_by(&step.about, &sites.all);
        let mut chain = Chain::inspect(sites, &series, at).await?.ok().filter(is_base);
        if chain.is_none() {
            sites.note_own("waits for a full backup after a change of regions or sites".to_owned());
            step::take(sites, &series, &step).await?;
            chain = Chain::inspect(sites, &series, at).await?.ok().filter(is_base);
        }
        let domicile_ids: Vec<u32> = step.about.homes.keys().copied().collect();
        records::forget_positions(&following.cx.db, step.job_id, &domicile_ids).await;
        let Some(chain) = chain else { return Ok(None) };

        let note = |status: &mut Status| {
            note_success(status, sites, WorkKind::Full, at);
            // No wide piece may span the change.
            status.merged_until = at;
        };
        following.update_of(&series, note).await?;
        self.inspected_until = at;
        Ok(Some(Frontier { subject: base.subject, chain, previous: None }))
    }

    /// Returns the frontier that the next step builds on.
    async fn base(&mut self, sites: &Sites<'_>, status: &Status) -> SqlResult<Option<Frontier>> {
        let following = self.following;
        let known = following.frontier.lock().clone();
        let since_survey = self
            .surveyed
            .as_ref()
            .filter(|(_, then, _)| *then == sites.all)
            .map(|(at, _, last)| (at.elapsed(), *last));
        let is_superseded =
            |chain: &Chain| self.inspected_until < status.last_full && status.last_full <= chain.at;
        if known.as_ref().is_some_and(|base| following.may_hold(base.chain.at) && !is_superseded(&base.chain))
            && since_survey.is_some_and(|(age, _)| age < SURVEY_EVERY)
        {
            return Ok(known);
        }

        if known.is_none()
            && since_survey.is_some_and(|(age, last)| age < SURVEY_EVERY_IDLE && last == status.last_backup)
        {
            return Ok(None);
        }

        *following.frontier.lock() = None;
        let base = self.survey(sites, status).await?;
        if base.as_ref().is_some_and(|base| base.subject.series() != status.series) {
            // Retention goes by the status, which does not know of this log yet, or not any more.
            (self.subject, self.surveyed) = (None, None);
            return Ok(None);
        }
        self.subject = base.as_ref().map(|base| base.subject);
        self.inspected_until = base.as_ref().map(|base| base.chain.at).unwrap_or_default();
        self.surveyed = Some((Instant::now(), sites.all.clone(), status.last_backup));
        following.frontier.lock().clone_from(&base);
        Ok(base)
    }

    /// Returns the database to follow. If it was dropped or renamed while no log was running, its last commits are still to be written.
    async fn subject(&self, seen: &Status) -> SqlResult<Subject> {
        if let Some(subject) = self.subject {
            return Ok(subject);
        }

        let (following, end) = (self.following, seen.last_restorable);
        let (cx, name) = (following.cx, following.schedule.database.as_str());
        let may_continue = end > self.floor && following.may_hold(end);
        match Subject::named(cx, name, cx.now()).await {
            Err(error) if may_continue && error.code() == SqlState::INVALID_CATALOG_NAME => {
                let former = Subject::named(cx, name, end).await?;
                if former.series() == seen.series { Ok(former) } else { Err(error) }
            }
            present => present,
        }
    }

    /// It prefers the end of the log to a later backup, so that no moment between them is lost. `seen` was read before.
    async fn survey(&self, sites: &Sites<'_>, seen: &Status) -> SqlResult<Option<Frontier>> {
        let following = self.following;
        let subject = self.subject(seen).await?;
        let series = subject.series();
        let is_usable = |at: &Timestamp| *at > self.floor && following.may_hold(*at);
        let newest = Chain::newest(sites, &series, Timestamp::MAX).await?;
        let in_log =
            match sites.newest_common(&series, Wanted::InLog, Timestamp::MAX).await?.filter(is_usable) {
                Some(end) if newest.as_ref().is_ok_and(|newest| newest.at == end) => newest.clone().ok(),
                Some(end) => Chain::inspect(sites, &series, end).await?.ok(),
                None => None,
            };

        let (goes_on, now) = (in_log.is_some(), following.cx.now());
        let restorable =
            newest.as_ref().ok().or(in_log.as_ref()).map(|chain| (chain.first_restorable, chain.at));
        let base = in_log.or_else(|| newest.clone().ok().filter(|chain| is_usable(&chain.at)));
        let at = base.as_ref().map(|chain| chain.at).unwrap_or_default();
        let note = |status: &mut Status| {
            if !goes_on || status.merged_until.is_zero() || status.merged_until > at {
                status.merged_until = at;
            }
            // A backup that has ended since the survey began knows better.
            if status.last_backup != seen.last_backup {
                return;
            }
            (status.first_restorable, status.last_restorable) = restorable.unwrap_or_default();
            if at.is_zero() && status.turns.full_due_since.is_zero() {
                status.turns.full_due_since = now;
            }
        };
        following.update_of(&series, note).await?;

        if base.is_none() && !seen.last_restorable.is_zero() && seen.series == series {
            let why = match newest {
                Err(why) => why,
                Ok(_) if following.may_hold(seen.last_restorable) => {
                    "the changes since its last piece are gone".to_owned()
                }
                Ok(_) => hold_has_ended(following),
            };
            following
                .report(format!("the log begins anew after a full backup, because {why}"), log_error)
                .await;
        }
        Ok(base.map(|chain| Frontier { subject, chain, previous: None }))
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

/// Returns the first full backup between the log's end and `up_to`.
///
/// Later pieces build on that backup, which may have been written to other sites. So the log stops there and inspects it.
async fn next_full_backup(
    sites: &Sites<'_>,
    base: &Frontier,
    status: &Status,
    up_to: Timestamp,
) -> SqlResult<Option<Timestamp>> {
    // Before the first piece, the status may lack a backup that an earlier worker has finished.
    if status.last_full <= base.chain.at && base.previous.is_some() {
        return Ok(None);
    }
    sites.first_full_backup(&base.subject.series(), base.chain.at, up_to).await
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
