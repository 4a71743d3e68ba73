//! Finds out from a bucket's listing which moments it can restore. No row of the system domicile is believed in its place.

use crate::context::Context;
use crate::failure::{of_bucket, with_last_whole};
use crate::order::{About, Answer, Found, Order, Survey, Wanted};
use kv::{DomicileId, Timestamp};
use layers::{ErrorKind, Kind, Series, Timeline};
use tables::error::SqlResult;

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
            let whole = timeline.without(|name| *name == leading).newest_up_to(moment.unwrap_or(found.last));
            found.problem = with_last_whole(&error, whole);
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
