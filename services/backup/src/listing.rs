//! SHOW BACKUPS and SHOW BACKUP EVENTS. Every site has the roots of all backups, so the gateway asks only its own.

use crate::context::Context;
use crate::failure::{not_now, of_bucket};
use crate::moment;
use crate::order::{About, Event};
use crate::placement::site_near;
use crate::records;
use datum::Datum;
use futures::future::join_all;
use kv::Timestamp;
use layers::{ErrorKind, Kind, Repository, RootName, Series, Timeline};
use schema::DdlOutcome;
use std::collections::BTreeMap;
use tables::error::{SqlError, SqlResult, SqlState};

/// SHOW BACKUP EVENTS returns this many of the newest events.
const SHOWN_EVENTS_MAX: usize = 1_000;
const ROOTS_AT_ONCE: usize = 16;

async fn open_own_site(cx: &Context, location: &str) -> SqlResult<Repository> {
    let sites = records::sites(&cx.db, location).await?;
    let site = site_near(&sites, &cx.region).ok_or_else(|| {
        let regions: Vec<&str> = sites.iter().flat_map(|site| site.regions()).map(String::as_str).collect();
        not_now(format!("backup location \"{location}\" has no site for region \"{}\"", cx.region))
            .with_hint(format!("Connect to a router in one of these regions: {}.", regions.join(", ")))
    })?;
    cx.open(site).await
}

pub async fn show(cx: &Context, location: &str) -> SqlResult<DdlOutcome> {
    let repository = open_own_site(cx, location).await?;
    let mut outcome = DdlOutcome::default();
    for name in repository.series_names().await.map_err(for_client)? {
        let series = cx.series_in(&repository, &name)?;
        let timeline = series.timeline().await.map_err(for_client)?;
        let Some(newest) = timeline.names().last().copied() else { continue };

        let database = match series.root(newest).await {
            Ok(root) => Some(About::of(&root)?.database)
                .filter(|name| !name.is_empty())
                .map_or(Datum::Null, Datum::text),
            Err(error) if error.kind() == ErrorKind::Transient => return Err(for_client(error)),
            Err(error) => {
                outcome.notices.push(SqlError::warning(SqlState::WARNING, error.to_string()));
                Datum::text("?")
            }
        };
        if timeline.newest() != Some(newest.window.to) {
            let text =
                format!("series {name} has later backups than it can restore, because a root is missing");
            outcome.notices.push(SqlError::warning(SqlState::WARNING, text));
        }

        for (first, last, kind) in restorable(&timeline) {
            let (series, kind) = (Datum::text(&name), Datum::text(kind.as_str()));
            outcome.rows.push(vec![
                database.clone(),
                series,
                kind,
                moment::datum(first),
                moment::datum(last),
            ]);
        }
    }
    outcome.tag = format!("SHOW {}", outcome.rows.len());
    Ok(outcome)
}

/// The events that a statement asks for.
pub struct EventFilter {
    /// Empty: all databases.
    pub database: String,
    pub up_to: Timestamp,
    /// Smaller deletions are left out.
    pub rows_min: u64,
}

/// Maps each event, without its count, and its series to that count and the last restorable moment before it. Roots with overlapping
/// windows record the same event.
type Events = BTreeMap<(Event, String), (u64, Timestamp)>;

pub async fn show_events(cx: &Context, location: &str, filter: &EventFilter) -> SqlResult<DdlOutcome> {
    let repository = open_own_site(cx, location).await?;
    let (mut outcome, mut events) = (DdlOutcome::default(), Events::new());
    for name in repository.series_names().await.map_err(for_client)? {
        let unreadable = collect_events(&cx.series_in(&repository, &name)?, filter, &mut events).await?;
        let warning = |error| SqlError::warning(SqlState::WARNING, format!("events may be missing: {error}"));
        outcome.notices.extend(unreadable.map(warning));
    }
    if events.is_empty() {
        let hint = "An event appears once it is backed up, and SHOW BACKUPS says how far that is. min_rows = 1 shows small deletions.";
        outcome.notices.push(SqlError::notice("the backups contain no such event").with_hint(hint));
    }
    if events.len() > SHOWN_EVENTS_MAX {
        events.pop_first();
        let notice = SqlError::notice(format!("only the newest {SHOWN_EVENTS_MAX} events are shown"));
        outcome
            .notices
            .push(notice.with_hint("Raise min_rows, or give an earlier time with AS OF SYSTEM TIME."));
    }

    for ((event, series), (rows, restore_to)) in events {
        outcome.rows.push(vec![
            moment::datum(moment::next(event.at.prev())),
            Datum::text(&event.database),
            Datum::text(&event.kind),
            Datum::text(&event.object),
            if rows == 0 { Datum::Null } else { Datum::Int8(i64::try_from(rows).unwrap_or(i64::MAX)) },
            moment::datum(restore_to),
            Datum::text(&series),
        ]);
    }
    outcome.tag = format!("SHOW {}", outcome.rows.len());
    Ok(outcome)
}

/// Adds the events of one series, and keeps one more than can be shown. Returns the error of a root that cannot be read.
async fn collect_events(
    series: &Series,
    filter: &EventFilter,
    events: &mut Events,
) -> SqlResult<Option<layers::Error>> {
    let timeline = series.timeline().await.map_err(for_client)?;
    let mut names: Vec<RootName> = timeline.names().iter().rev().copied().collect();
    names.retain(|name| !name.window.is_copy() && name.window.from < filter.up_to);
    let (periods, mut unreadable) = (timeline.periods(), None);
    let is_wanted = |database: &str| filter.database.is_empty() || filter.database == database;

    for some in names.chunks(ROOTS_AT_ONCE) {
        let reads: Vec<_> = some.iter().map(|name| series.root(*name)).collect();
        for read in join_all(reads).await {
            let mut about = match read {
                Ok(root) => About::with_events(&root)?,
                // Retention has deleted the root since the listing.
                Err(layers::Error::Missing { .. }) => continue,
                Err(error) if error.root().is_none() => return Err(for_client(error)),
                Err(error) => {
                    unreadable = Some(error);
                    continue;
                }
            };
            if about.database_id != 0 && !is_wanted(&about.database) {
                return Ok(None);
            }

            about.events.retain(|event| {
                is_wanted(&event.database) && !event.at.is_zero() && event.at <= filter.up_to
            });
            about.events.retain(|event| event.rows == 0 || event.rows >= filter.rows_min);
            for mut event in about.events {
                let (rows, before) = (std::mem::take(&mut event.rows), moment::rounded_down(event.at.prev()));
                let period = periods.iter().rfind(|period| period.first <= before);
                let restore_to = period.map_or(Timestamp::ZERO, |period| period.last.min(before));
                let known = events.entry((event, series.name().to_owned())).or_insert((rows, restore_to));
                known.0 = known.0.max(rows);
                if events.len() > SHOWN_EVENTS_MAX + 1 {
                    events.pop_first();
                }
            }
        }
    }
    Ok(unreadable)
}

/// A driver would take an error of class 08 for the end of its own connection.
fn for_client(error: layers::Error) -> SqlError {
    match error.kind() {
        ErrorKind::Transient => SqlError::new(SqlState::IO_ERROR, error.to_string()),
        _ => of_bucket(error),
    }
}

/// Each backup that can be restored, and each unbroken stretch of the log, the oldest first.
fn restorable(timeline: &Timeline) -> Vec<(Timestamp, Timestamp, Kind)> {
    // After a change of sites, the log continues from a full backup of the next microsecond.
    let mut periods = timeline.periods();
    periods.dedup_by(|next, kept| {
        let is_adjacent = next.first == moment::next(kept.last);
        if is_adjacent {
            kept.last = next.last;
        }
        is_adjacent
    });
    let is_whole = |at: Timestamp| {
        periods
            .get(periods.partition_point(|period| period.last < at))
            .is_some_and(|period| period.first <= at)
    };

    let backups = timeline.names().iter().filter(|name| name.kind != Kind::Log && is_whole(name.window.to));
    let logs = periods
        .iter()
        .filter(|period| period.first < period.last)
        .map(|period| (period.first, period.last, Kind::Log));
    let mut all: Vec<_> =
        backups.map(|name| (name.window.to, name.window.to, name.kind)).chain(logs).collect();
    all.sort();
    all
}
