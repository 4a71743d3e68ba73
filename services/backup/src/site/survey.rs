//! Finds out from a bucket's listing which moments it can restore. No row of the system domicile is believed in its place.

use crate::context::Context;
use crate::failure::{of_bucket, with_last_whole};
use crate::order::{About, Answer, Expected, Found, Order, Survey, Wanted};
use kv::{DomicileId, Timestamp};
use layers::{ErrorKind, Kind, Series, Timeline};
use tables::error::{SqlError, SqlResult, SqlState};

/// Answers for each series that has a root.
pub async fn survey(cx: &Context, order: &Order, asked: Survey) -> SqlResult<Answer> {
    let repository = cx.open(&order.site).await?;
    let names = match order.series.as_str() {
        "" => repository.series_names().await.map_err(of_bucket)?,
        name => vec![name.to_owned()],
    };

    let mut found = Vec::new();
    for name in names {
        found.extend(find(&cx.series_in(&repository, &name)?, asked).await?);
    }
    Ok(Answer { found, ..Default::default() })
}

/// Finds a series that has any file in this site, for its deletion.
pub async fn find_series(cx: &Context, order: &Order, expected: &Expected) -> SqlResult<Answer> {
    cx.require_folder(&order.site, expected).await?;
    let series = cx.series(&order.site, &order.series).await?;
    let found = match find(&series, Survey { wanted: Wanted::Any as i32, up_to: Timestamp::MAX }).await? {
        None => series.has_layers().await.map_err(of_bucket)?.then(Found::default),
        found => found,
    };
    Ok(Answer { found: Vec::from_iter(found), ..Default::default() })
}

/// Inspects the chain that leads to `moment`. The answer is empty if there is none, and has a `problem` if it cannot be restored.
pub async fn inspect(cx: &Context, order: &Order, moment: Timestamp) -> SqlResult<Answer> {
    let series = cx.series(&order.site, &order.series).await?;
    let timeline = series.timeline().await.map_err(of_bucket)?;
    let Some(chain) = timeline.chain(moment) else { return Ok(Answer::default()) };

    let mut found = Found { moment, full: chain[0].window.to, ..Default::default() };
    match series.inspect(&chain).await {
        Ok(roots) => {
            let mut abouts = roots.iter().map(About::of).collect::<SqlResult<Vec<About>>>()?;
            if abouts.windows(2).all(|pair| pair[1].continues(&pair[0])) {
                found.about = abouts.pop();
            } else {
                found.problem = "rows have moved to another site since the last full backup".to_owned();
            }
        }
        Err(error) if error.root().is_some() || error.layer().is_some() => {
            if series.timeline().await.map_err(of_bucket)?.chain(moment) != Some(chain) {
                let text = "a piece of the log was replaced while it was read";
                return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text));
            }
            found.problem = error.to_string();
        }
        Err(error) => return Err(of_bucket(error)),
    }

    (found.first, found.first_about) = oldest_readable(&series, &timeline).await?;
    Ok(Answer { found: vec![found], ..Default::default() })
}

/// Finds the oldest full backup whose root can be read.
async fn oldest_readable(series: &Series, timeline: &Timeline) -> SqlResult<(Timestamp, Option<About>)> {
    let full_backups = timeline.without(|name| !name.window.is_copy());
    for name in full_backups.names() {
        match series.root(*name).await {
            Ok(root) => return Ok((name.window.to, Some(About::of(&root)?))),
            Err(error) if error.root().is_some() => {}
            Err(error) => return Err(of_bucket(error)),
        }
    }
    Ok((Timestamp::ZERO, None))
}

async fn find(series: &Series, asked: Survey) -> SqlResult<Option<Found>> {
    let timeline = series.timeline().await.map_err(of_bucket)?;
    let Some(newest) = timeline.names().last().copied() else { return Ok(None) };
    let (periods, moment) = (timeline.periods(), wanted_moment(&timeline, asked));
    let mut found = Found {
        series: series.name().to_owned(),
        first: periods.first().map(|period| period.first).unwrap_or_default(),
        last: periods.last().map(|period| period.last).unwrap_or_default(),
        moment: moment.unwrap_or_default(),
        reached: newest.window.to,
        ..Default::default()
    };

    let leading =
        timeline.chain(moment.unwrap_or(found.last)).and_then(|mut chain| chain.pop()).unwrap_or(newest);
    match series.root(leading).await {
        Ok(root) => {
            let about = About::of(&root)?;
            let mut homes = about.homes.iter().filter(|(id, _)| **id != DomicileId::SYSTEM.0);
            let own = homes.find(|(id, _)| !root.layers_of(DomicileId(**id)).is_empty());
            found.home = own.map(|(_, home)| home.clone());
            found.about = Some(about);
        }
        Err(error) if error.root().is_some() && error.kind() != ErrorKind::Transient => {
            found.problem = with_last_whole(&error, series, &timeline, moment.or(Some(found.last))).await;
        }
        Err(error) => return Err(of_bucket(error)),
    }
    Ok(Some(found))
}

fn wanted_moment(timeline: &Timeline, asked: Survey) -> Option<Timestamp> {
    let (newest_first, up_to) = (timeline.names().iter().rev(), asked.up_to);
    match asked.wanted() {
        Wanted::Any => timeline.newest_up_to(up_to),
        Wanted::OfFull => newest_first
            .filter(|name| name.kind == Kind::Full)
            .map(|name| name.window.to)
            .find(|to| *to <= up_to),
        Wanted::InLog => {
            let periods = timeline.periods();
            let pieces = newest_first.filter(|name| name.kind == Kind::Log && name.window.from < up_to);
            let mut ends = pieces.map(|name| name.window.to.min(up_to));
            ends.find(|at| periods.iter().any(|period| (period.first..=period.last).contains(at)))
        }
    }
}
