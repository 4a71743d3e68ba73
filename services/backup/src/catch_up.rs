//! Lets a restore right after DROP DATABASE wait for the log, which is some seconds behind the last commit.

use crate::moment::{self, MINUTE_S};
use crate::sites::Sites;
use crate::source::Source;
use crate::{records, standby};
use catalog::backup::Work;
use kv::Timestamp;
use std::time::Duration;
use tables::error::{SqlResult, SqlState};
use tokio::time::sleep;

/// The wait ends at the latest this long after the database was dropped.
const WAIT_S_MAX: u64 = 2 * MINUTE_S;
const POLL: Duration = Duration::from_secs(1);

/// `source` is the newest backup of one database of this cluster. If that has been dropped or renamed since, this returns the backup of
/// its last moment, or else adds a remark on what is missing.
pub async fn last_moment(sites: &Sites<'_>, work: &Work, mut source: Source) -> SqlResult<Source> {
    let Some(end) = end_of(sites, work, &source).await?.filter(|end| *end > source.moment) else {
        return Ok(source);
    };

    let is_logged =
        standby::logs_of(sites.cx, &work.database).await?.iter().any(|own| own.location == work.location);
    let wanted = Work { series: source.series.clone(), moment: end, ..work.clone() };
    while is_logged && moment::seconds_between(end, sites.cx.now()) < WAIT_S_MAX {
        sites.worker.waiting("the log of the dropped database", sleep(POLL)).await;
        match Box::pin(Source::choose(sites, &wanted)).await {
            Err(error) if error.code() == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE => {}
            last => return Ok(Source { remarks: source.remarks, ..last? }),
        }
    }

    let (from, to) = (moment::text(source.moment), moment::text(end));
    source.remarks.push(format!(
        "the backup lacks any commits between {from} and {to}, when the database was dropped or renamed"
    ));
    Ok(source)
}

/// The last moment at which the database had its name. `None`: it still has, or the catalog's history is gone.
async fn end_of(sites: &Sites<'_>, work: &Work, source: &Source) -> SqlResult<Option<Timestamp>> {
    let (cx, name) = (sites.cx, work.database.as_str());
    let [(id, _)] = source.databases[..] else { return Ok(None) };
    // This read moves the clock past the drop.
    records::is_taken(&cx.db, name).await?;
    let now = cx.now();
    let has_name = records::database_named(&cx.db, name, now).await?.is_some_and(|(own, _)| own == id);
    if has_name || now <= source.moment {
        return Ok(None);
    }

    match cx.histories.read(&cx.db, id, source.moment, now).await {
        Err(error) if error.is_collected() => Ok(None),
        history => Ok(Some(history?.last_moment_named(name)).filter(|end| *end < now)),
    }
}
