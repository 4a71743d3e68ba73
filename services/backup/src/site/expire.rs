//! Applies retention in one site. A schedule deletes only its own backups, and none that another backup builds on.

use crate::context::Context;
use crate::failure::of_bucket;
use crate::order::{About, Answer, Expire, Order, Owner};
use futures::future::join_all;
use kv::Timestamp;
use layers::{Kind, Retention, RootName, Series, Timeline};
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult};

const ROOTS_AT_ONCE: usize = 16;

/// Deletes the roots that no kept time needs, and then the files that no root names. A site's roots name only its own files.
pub async fn expire(cx: &Context, order: &Order, asked: &Expire) -> SqlResult<Answer> {
    let series = cx.series(&order.site, &order.series).await?;
    let timeline = series.timeline().await.map_err(of_bucket)?;
    let foreign = match &asked.owner {
        Some(owner) => foreign_roots(&series, &timeline, owner).await?,
        None => backups_from(&timeline, asked.keep_from),
    };
    let oldest_unexpiring = timeline.with_bases(&foreign).iter().map(|name| name.window.to).min();

    let retention = Retention { keep_from: asked.keep_from, replace_before: asked.replace_before, foreign };
    let expired = timeline.expired(&retention);
    series.delete_roots(&expired).await.map_err(of_bucket)?;

    let mut needed = layers::needed(&series, asked.sweep_before).await.map_err(with_remedy)?;
    needed.layer_ids.extend(&asked.spared_layer_ids);
    let swept = layers::sweep(&series, &needed).await.map_err(of_bucket)?;
    Ok(Answer { files: expired.len() as u64 + swept, oldest_unexpiring, ..Default::default() })
}

/// Returns the full and incremental backups from `time` on. The log may restore their times as well, but only until it expires.
fn backups_from(timeline: &Timeline, time: Timestamp) -> BTreeSet<RootName> {
    timeline.names().iter().copied().filter(|name| name.kind != Kind::Log && name.window.to >= time).collect()
}

/// Returns the roots that are not known to be the schedule's. An unreadable one may be a manual backup whose key is missing for a while.
async fn foreign_roots(series: &Series, timeline: &Timeline, owner: &Owner) -> SqlResult<BTreeSet<RootName>> {
    let mut foreign = BTreeSet::new();
    for names in timeline.names().chunks(ROOTS_AT_ONCE) {
        let reads: Vec<_> = names.iter().map(|name| series.root(*name)).collect();
        for (name, read) in names.iter().zip(join_all(reads).await) {
            let is_own = match read {
                Ok(root) => owner.owns(&About::of(&root)?, name.window.to),
                Err(error) if error.root().is_some() => false,
                Err(error) => return Err(of_bucket(error)),
            };
            foreign.extend((!is_own).then_some(*name));
        }
    }
    Ok(foreign)
}

fn with_remedy(error: layers::Error) -> SqlError {
    if error.root().is_none() {
        return of_bucket(error);
    }
    let text = format!(
        "{error}; no files are deleted until it can be read, or DROP BACKUP SERIES ... BEFORE a later full backup removes it"
    );
    SqlError::new(of_bucket(error).code(), text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use layers::Window;

    #[test]
    fn dropping_the_backups_before_one_keeps_that_one_although_the_log_covers_it() {
        let at = |wall_ns| Timestamp::new(wall_ns, 0);
        let timeline = Timeline::new(vec![
            RootName { window: Window::copy(at(10)), kind: Kind::Full },
            RootName { window: Window::newest(at(10), at(20)), kind: Kind::Incremental },
            RootName { window: Window::history(at(10), at(40)), kind: Kind::Log },
        ]);
        let foreign = backups_from(&timeline, at(20));
        assert_eq!(timeline.expired(&Retention { keep_from: at(20), foreign, ..Default::default() }), []);
    }

    #[test]
    fn a_schedule_owns_its_name_and_the_unnamed_backups_since_its_creation() {
        let owner = Owner { schedule: "nightly".into(), created: Timestamp::new(10, 0) };
        let owns = |schedule: Option<&str>| {
            let about = About { schedule: schedule.map(str::to_owned), ..Default::default() };
            [9, 10].map(|wall_ns| owner.owns(&about, Timestamp::new(wall_ns, 0)))
        };
        assert_eq!(owns(Some("nightly")), [true, true]);
        assert_eq!([owns(Some("weekly")), owns(Some(""))], [[false; 2]; 2]);
        assert_eq!(owns(None), [false, true]);
    }
}
