//! Which moments the backups of a series can restore, by the names of their roots alone.

use crate::error::{Error, Result};
use crate::names::{ROOTS, RootName};
use crate::repository::Series;
use crate::root::Root;
use crate::window::{self, Window};
use futures::StreamExt;
use futures::future::BoxFuture;
use kv::Timestamp;

/// Of one series. A log that is never thinned reaches it after more than a hundred days.
const ROOTS_MAX: usize = 1 << 20;

/// Every moment from `first` to `last` can be restored, both included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    pub first: Timestamp,
    pub last: Timestamp,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timeline {
    /// By the ends of their windows.
    names: Vec<RootName>,
}

impl Series {
    /// Lists the roots. It needs no key.
    pub fn timeline(&self) -> BoxFuture<'_, Result<Timeline>> {
        Box::pin(async move {
            let folder = self.folder(ROOTS);
            let (mut files, mut names) = (self.bucket.list(&folder), Vec::new());
            while let Some(file) = files.next().await {
                names.extend(RootName::parse(&file?));
                if names.len() > ROOTS_MAX {
                    let what = "backups of one database in one location";
                    return Err(Error::TooLarge { what, size: names.len(), size_max: ROOTS_MAX });
                }
            }
            Ok(Timeline::new(names))
        })
    }
}

impl Timeline {
    pub fn new(mut names: Vec<RootName>) -> Timeline {
        names.sort_by_key(|name| (name.window.to, *name));
        names.dedup();
        Timeline { names }
    }

    /// The oldest first.
    pub fn names(&self) -> &[RootName] {
        &self.names
    }

    /// The backups that a restore of `at` reads, beginning with a full one. `None` if `at` cannot be restored.
    pub fn chain(&self, at: Timestamp) -> Option<Vec<RootName>> {
        let windows: Vec<Window> = self.names.iter().map(|name| name.window).collect();
        let links = window::chain(&windows, at).ok()?;
        Some(links.iter().map(|link| self.names[link.position]).collect())
    }

    /// All moments that have a chain, the oldest first.
    pub fn periods(&self) -> Vec<Period> {
        let mut periods: Vec<Period> = Vec::new();
        for window in self.names.iter().map(|name| name.window) {
            // A window builds on the first restorable moment within it, or at its start.
            let position = periods.partition_point(|period| period.last < window.from);
            let builds_on = periods.get(position).filter(|_| window.from < window.to).copied();
            let first = match builds_on {
                _ if window.is_copy() => window.to,
                None => continue,
                Some(period) if window.has_history => period.first,
                Some(_) => window.to,
            };

            let absorbed = periods.partition_point(|period| period.last < first);
            let first = periods.get(absorbed).map_or(first, |period| period.first.min(first));
            periods.truncate(absorbed);
            periods.push(Period { first, last: window.to });
        }
        periods
    }

    /// The newest moment that can be restored.
    pub fn newest(&self) -> Option<Timestamp> {
        self.newest_up_to(Timestamp::MAX)
    }

    pub fn newest_up_to(&self, at: Timestamp) -> Option<Timestamp> {
        self.periods().iter().rev().find(|period| period.first <= at).map(|period| period.last.min(at))
    }

    /// The timeline as it would be if some backups were gone.
    pub fn without(&self, is_gone: impl Fn(&RootName) -> bool) -> Timeline {
        Timeline { names: self.names.iter().copied().filter(|name| !is_gone(name)).collect() }
    }

    /// The newest moment up to `at` that needs none of those `roots` that name a broken layer.
    pub fn last_whole(&self, roots: &[Root], layer_id: u64, at: Timestamp) -> Option<Timestamp> {
        let broken = roots.iter().filter(|root| root.layers.iter().any(|layer| layer.id == layer_id));
        let broken: Vec<RootName> = broken.map(Root::name).collect();
        self.without(|name| broken.contains(name)).newest_up_to(at)
    }
}
