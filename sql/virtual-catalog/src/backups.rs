//! The views of backups in `meridian_catalog`. They show the system domicile's rows, and never ask a bucket.
//!
//! Their rows are for those who may observe a superuser. Erasures are also for the owner of their database.

use super::cluster::{BackupRows, micros};
use super::definition::{Rows, row, texts};
use catalog::backup::{Status, Work, WorkKind};
use catalog::job::Job;
use catalog::reserved::ROOT_ROLE_ID;
use datum::Datum;
use kv::Timestamp;

fn text(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

fn time(at: Timestamp) -> Option<Datum> {
    (!at.is_zero()).then(|| Datum::Timestamptz(micros(at)))
}

fn bigint(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

pub(super) fn locations(rows: &mut Rows<'_>, all: &BackupRows) {
    for site in &all.sites {
        let option = |name: &str| site.options.get(name);
        rows.owners.push(ROOT_ROLE_ID);
        row!(rows, {
            name: &site.location, region: text(&site.region), url: &site.url, endpoint: option("endpoint"),
            bucket_region: option("bucket_region"), account: option("account"), credentials_file: option("credentials_file"),
            ambient_identity: option("ambient_identity").is_some_and(|value| value == "true"), ca_file: option("ca_file"),
            key_file: option("key_file"), super_region: site.super_region.as_deref(),
            members: site.super_region.is_some().then(|| texts(site.members.clone())),
        });
    }
}

pub(super) fn schedules(rows: &mut Rows<'_>, all: &BackupRows) {
    for s in &all.schedules {
        let status = all.status_of(s);
        let turns = status.map(|status| status.turns).filter(|_| !s.is_paused).unwrap_or_default();
        let error = status.map(Status::error).unwrap_or_default();
        rows.owners.push(ROOT_ROLE_ID);
        row!(rows, {
            name: &s.name, database: text(&s.database), location: &s.location, full_cron: &s.full_cron,
            incremental_cron: text(&s.incremental_cron), verify_cron: text(&s.verify_cron), verify_level: s.verify_level().name(),
            continuous: s.is_continuous, log_every_seconds: bigint(s.log_every_s), retention_seconds: bigint(s.retention_s),
            hold_seconds: bigint(s.hold_s), paused: s.is_paused, job_id: bigint(s.job_id), next_full: time(turns.next_full),
            next_incremental: time(turns.next_incremental), due_since: turns.due_since().and_then(time), error: text(&error),
        });
    }
}

pub(super) fn statuses(rows: &mut Rows<'_>, all: &BackupRows) {
    for s in &all.statuses {
        let schedule = all.schedule_of(s);
        let (error, level) = (s.error(), (!s.verified_at.is_zero()).then(|| s.verified_level().name()));
        rows.owners.push(ROOT_ROLE_ID);
        row!(rows, {
            database: text(&s.database), location: &s.location, schedule: schedule.map(|schedule| &schedule.name),
            series: text(&s.series), first_restorable: time(s.first_restorable), last_restorable: time(s.restorable_until()),
            last_full: time(s.last_full), last_backup: time(s.last_backup), held_back_by: text(&s.held_back_by),
            error: text(&error), verified_at: time(s.verified_at), verified_moment: time(s.verified_moment), verify_level: level,
            verify_error: text(&s.verify_error),
        });
    }
}

/// `Timestamp::MAX` is shown as infinity.
fn deadline(at: Timestamp) -> Datum {
    Datum::Timestamptz(if at == Timestamp::MAX { i64::MAX } else { micros(at) })
}

pub(super) fn series(rows: &mut Rows<'_>, all: &BackupRows) {
    for s in &all.statuses {
        let until = s.series_holds_until(s.first_restorable.add_ns(1), all.schedule_of(s));
        let current = (!s.series.is_empty()).then_some((&s.series, true, s.first_restorable, until));
        let former = s.former_series.iter().map(|name| (name, false, Timestamp::ZERO, Some(Timestamp::MAX)));
        for (name, is_current, first, until) in former.chain(current) {
            rows.owners.push(ROOT_ROLE_ID);
            row!(rows, {
                database: text(&s.database), location: &s.location, series: name, is_current: is_current,
                first_restorable: time(first), oldest_backup_until: until.map(deadline),
            });
        }
    }
}

/// Gives each request a row for each series of backups, or one row if there is none.
pub(super) fn erasures(rows: &mut Rows<'_>, owner: u32, requests: &[(Timestamp, String)], all: &BackupRows) {
    for (at, request) in requests {
        for status in all.statuses.iter().map(Some).chain(all.statuses.is_empty().then_some(None)) {
            let is_backed_up = status.is_some_and(|s| s.restorable_until() >= *at);
            let until = status.and_then(|s| s.older_rows_until(*at, all.schedule_of(s)));
            rows.owners.push(owner);
            row!(rows, {
                request: request, committed: time(*at), location: status.map(|s| &s.location),
                series: status.map(|s| &s.series), backed_up: is_backed_up, older_backups_until: until.map(deadline),
            });
        }
    }
}

pub(super) fn jobs(rows: &mut Rows<'_>, jobs: &[(Job, Work)]) {
    for (job, work) in
        jobs.iter().filter(|(_, work)| !matches!(work.kind(), WorkKind::Schedule | WorkKind::Explain))
    {
        rows.owners.push(ROOT_ROLE_ID);
        row!(rows, {
            id: bigint(job.id), label: text(&work.label), kind: work.kind().name(), database: text(&work.database),
            location: &work.location, schedule: text(&work.schedule), state: job.state().name(),
            progress: Datum::Float8(f64::from(job.progress_millionths) / 1e6), series: text(&work.series), moment: time(work.moment),
            rows: bigint(work.rows), bytes: bigint(work.bytes), detail: text(&work.detail), error: text(&job.error),
            error_code: text(&job.error_code), created: time(job.created), finished: time(job.finished),
        });
    }
}
