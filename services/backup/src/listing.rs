//! SHOW BACKUPS. Every site has the roots of all backups, so the gateway asks only its own.

use crate::context::Context;
use crate::failure::{not_now, of_bucket};
use crate::moment;
use crate::order::About;
use crate::placement::site_near;
use crate::records;
use datum::Datum;
use kv::Timestamp;
use layers::{ErrorKind, Kind, Timeline};
use schema::DdlOutcome;
use tables::error::{SqlError, SqlResult, SqlState};

pub async fn show(cx: &Context, location: &str) -> SqlResult<DdlOutcome> {
    let sites = records::sites(&cx.db, location).await?;
    let site = site_near(&sites, &cx.region).ok_or_else(|| {
        let regions: Vec<&str> = sites.iter().map(|site| site.region.as_str()).collect();
        not_now(format!("backup location \"{location}\" has no site for region \"{}\"", cx.region))
            .with_hint(format!("Connect to a router in one of these regions: {}.", regions.join(", ")))
    })?;

    let repository = cx.open(site).await?;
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

/// A driver would take an error of class 08 for the end of its own connection.
fn for_client(error: layers::Error) -> SqlError {
    match error.kind() {
        ErrorKind::Transient => SqlError::new(SqlState::IO_ERROR, error.to_string()),
        _ => of_bucket(error),
    }
}

/// Each backup that can be restored, and each unbroken stretch of the log, the oldest first.
fn restorable(timeline: &Timeline) -> Vec<(Timestamp, Timestamp, Kind)> {
    let periods = timeline.periods();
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
