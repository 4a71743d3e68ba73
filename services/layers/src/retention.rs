//! What may be deleted: first the roots that no kept moment needs, then the layers that no root names.
//!
//! In this order, a crash between any two deletions leaves garbage, and never a backup that lacks a file.

use crate::error::Result;
use crate::names::{self, Kind, LAYERS, RootName};
use crate::repository::{REQUESTS_MAX, Series};
use crate::timeline::Timeline;
use futures::StreamExt;
use futures::future::BoxFuture;
use kv::Timestamp;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Objects of one request to delete.
pub(crate) const DELETIONS_MAX: usize = 250;

#[derive(Clone, Debug, Default)]
pub struct Retention {
    /// Every moment from this one on stays restorable if it is now, and the newest always does.
    pub keep_from: Timestamp,
    /// A wide piece of the log replaces the pieces within it once it ends before this. The delay is for restores of other clusters,
    /// which may be reading the small pieces.
    pub replace_before: Timestamp,
    /// The roots that others have written. They stay restorable, and replace nothing, since their owners may delete them at any time.
    pub foreign: BTreeSet<RootName>,
}

impl Timeline {
    /// The roots that may be deleted, the newest first.
    pub fn expired(&self, retention: &Retention) -> Vec<RootName> {
        let replaced =
            self.without(|name| retention.foreign.contains(name)).replaced(retention.replace_before);
        let left = self.without(|name| replaced.contains(name));
        let periods = left.periods();
        let Some(newest) = periods.last() else { return Vec::new() };

        // A later moment can always be reached through the first one that is kept, or from a later copy.
        let kept = periods.iter().find(|period| period.last >= retention.keep_from);
        let first = kept.map_or(newest.last, |period| period.first.max(retention.keep_from));
        let Some(chain) = left.chain(first) else { return Vec::new() };

        let mut needed = left.with_bases(&retention.foreign);
        needed.extend(chain);
        let is_spare = |name: &RootName| name.window.to <= first || replaced.contains(name);
        self.names().iter().rev().copied().filter(|name| is_spare(name) && !needed.contains(name)).collect()
    }

    /// Returns `roots` together with the roots that they build on.
    pub fn with_bases(&self, roots: &BTreeSet<RootName>) -> BTreeSet<RootName> {
        let (periods, mut needed, mut reached) = (self.periods(), roots.clone(), BTreeSet::new());
        for window in self.names().iter().filter(|name| roots.contains(name)).map(|name| name.window) {
            // Most roots continue one of the others, and need no search.
            if !window.is_copy() && !reached.contains(&window.from) {
                let period = periods.iter().find(|period| period.last >= window.from);
                let start = period.map(|period| period.first.max(window.from)).filter(|at| *at <= window.to);
                let Some(chain) = start.and_then(|at| self.chain(at)) else { continue };
                needed.extend(chain);
            }
            reached.insert(window.to);
        }
        needed
    }

    /// The pieces of the log that lie within another.
    fn replaced(&self, before: Timestamp) -> BTreeSet<RootName> {
        let mut pieces = self.names().to_vec();
        pieces.retain(|name| name.kind == Kind::Log && name.window.has_history && !name.window.is_copy());
        pieces.sort_by_key(|name| (name.window.from, Reverse(name.window.to)));

        let (mut replaced, mut reached) = (BTreeSet::new(), Timestamp::ZERO);
        for piece in pieces {
            if piece.window.to <= reached {
                replaced.insert(piece);
            } else if piece.window.to < before {
                reached = piece.window.to;
            }
        }
        replaced
    }
}

impl Series {
    /// Whether the bucket has any layer of this series. An interrupted backup or deletion can leave layers without a root.
    pub fn has_layers(&self) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async move {
            let folder = self.folder(LAYERS);
            let mut files = self.bucket.list(&folder);
            while let Some(file) = files.next().await {
                if names::layer_of(&file?).is_some() {
                    return Ok(true);
                }
            }
            Ok(false)
        })
    }

    /// Deletes all roots, the newest first, and then all layers. It needs no key, and returns the number of files.
    pub fn delete_all(&self) -> BoxFuture<'_, Result<u64>> {
        Box::pin(async move {
            let mut roots = self.timeline().await?.names().to_vec();
            roots.reverse();
            self.delete_roots(&roots).await?;

            let nothing = Needed { before: Timestamp::MAX, layer_ids: Vec::new() };
            Ok(roots.len() as u64 + sweep(self, &nothing).await?)
        })
    }

    pub fn delete_roots<'a>(&'a self, names: &'a [RootName]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            for some in names.chunks(DELETIONS_MAX) {
                let paths: Vec<String> = some.iter().map(|name| self.root_path(*name)).collect();
                self.bucket.delete(&paths).await?;
            }
            Ok(())
        })
    }
}

/// The layers of a series that must stay. It holds no key, so it may travel to any region.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Needed {
    /// A layer whose window does not end before this stays, because a root may yet name it.
    #[prost(message, required, tag = "1")]
    pub before: Timestamp,
    #[prost(fixed64, repeated, tag = "2")]
    pub layer_ids: Vec<u64>,
}

/// Reads all roots of `series`.
///
/// No running backup may have a layer that ends before `before`. So it is at most the moment of each running full backup, and the
/// start of the window of each other one and of the log. The caller determines it *before* this call, so that a backup that commits
/// meanwhile is either listed or spared.
///
/// # Errors
/// A root cannot be read, so nothing is known to be garbage.
pub fn needed(series: &Series, before: Timestamp) -> BoxFuture<'_, Result<Needed>> {
    Box::pin(async move {
        let timeline = series.timeline().await?;
        let mut ids = BTreeSet::new();
        for some in timeline.names().chunks(REQUESTS_MAX) {
            for root in series.roots(some).await? {
                ids.extend(root.layers.iter().map(|layer| layer.id));
            }
        }

        // A bucket without any root may be the wrong one, or a volume that is not mounted. It must not empty the others.
        let newest = timeline.names().last().map_or(Timestamp::ZERO, |name| name.window.to);
        Ok(Needed { before: before.min(newest), layer_ids: ids.into_iter().collect() })
    })
}

/// Deletes the files of all other layers in the bucket of `series`, and returns their number. Files that are not ours stay.
pub fn sweep<'a>(series: &'a Series, needed: &'a Needed) -> BoxFuture<'a, Result<u64>> {
    let ids: BTreeSet<u64> = needed.layer_ids.iter().copied().collect();
    Box::pin(async move {
        let folder = series.folder(LAYERS);
        let (mut files, mut garbage, mut deleted) = (series.bucket.list(&folder), Vec::new(), 0);
        while let Some(file) = files.next().await {
            let file = file?;
            if names::layer_of(&file).is_some_and(|(to, id)| to < needed.before && !ids.contains(&id)) {
                garbage.push(series.path(LAYERS, &file));
                deleted += 1;
            }
            if garbage.len() == DELETIONS_MAX {
                series.bucket.delete(&garbage).await?;
                garbage.clear();
            }
        }

        if !garbage.is_empty() {
            series.bucket.delete(&garbage).await?;
        }
        Ok(deleted)
    })
}
