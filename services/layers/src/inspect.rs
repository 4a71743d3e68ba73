//! Finds out whether the files that a moment needs are present and can be decrypted, without reading any rows.
//!
//! A `Timeline` judges by the names of roots alone, so it knows nothing of a lost key or a deleted layer. Reading every file would
//! find both, but takes as long as a restore. An inspection reads the roots of one chain and lists the layers.

use crate::error::{Error, Result};
use crate::manifest::Manifest;
use crate::names::{Kind, LAYERS, LayerRef, RootName};
use crate::repository::{REQUESTS_MAX, Series};
use crate::root::Root;
use crate::timeline::Timeline;
use futures::StreamExt;
use futures::future::{BoxFuture, join_all, try_join_all};
use kv::Timestamp;
use std::collections::BTreeSet;

impl Series {
    /// Reads the roots of a chain, and checks that the files of their layers exist.
    ///
    /// # Errors
    /// The error names a file that is missing or cannot be read.
    pub fn inspect<'a>(&'a self, chain: &'a [RootName]) -> BoxFuture<'a, Result<Vec<Root>>> {
        Box::pin(async move {
            let (roots, mut unseen) = (self.roots(chain).await?, BTreeSet::new());
            for root in &roots {
                for some in root.layers.chunks(REQUESTS_MAX) {
                    let reads: Vec<_> = some.iter().map(|layer| self.files_of(root.kind(), *layer)).collect();
                    unseen.extend(try_join_all(reads).await?.concat());
                }
            }

            let folder = self.folder(LAYERS);
            let mut files = self.bucket.list(&folder);
            while let Some(file) = files.next().await {
                unseen.remove(&file?);
            }
            match unseen.first() {
                Some(file) => Err(Error::Missing { url: self.bucket.url(&self.path(LAYERS, file)) }),
                None => Ok(roots),
            }
        })
    }

    /// Lists a layer's files. The log has too many layers to read their manifests, so only their first data files are listed.
    async fn files_of(&self, kind: Kind, layer: LayerRef) -> Result<Vec<String>> {
        let data_files = match kind {
            _ if layer.versions == 0 => 0,
            Kind::Log => 1,
            Kind::Full | Kind::Incremental => Manifest::read(self, layer).await?.files.len(),
        };
        Ok((0..data_files).map(|number| layer.data_file(number)).chain([layer.manifest_file()]).collect())
    }

    /// Returns the newest moment up to `up_to` for which every root of the chain can be read with the present keys.
    pub fn newest_readable<'a>(
        &'a self,
        timeline: &'a Timeline,
        mut up_to: Timestamp,
    ) -> BoxFuture<'a, Result<Option<Timestamp>>> {
        Box::pin(async move {
            while let Some(moment) = timeline.newest_up_to(up_to).filter(|moment| !moment.is_zero()) {
                let Some(chain) = timeline.chain(moment) else { break };
                up_to = match self.first_unreadable(&chain).await? {
                    None => return Ok(Some(moment)),
                    Some(0) => chain[0].window.to.saturating_sub_ns(1),
                    Some(position) => chain[position - 1].window.to,
                };
                if up_to >= moment {
                    break;
                }
            }
            Ok(None)
        })
    }

    async fn first_unreadable(&self, chain: &[RootName]) -> Result<Option<usize>> {
        let mut position = 0;
        for some in chain.chunks(REQUESTS_MAX) {
            let reads: Vec<_> = some.iter().map(|name| self.root(*name)).collect();
            for read in join_all(reads).await {
                match read {
                    Ok(_) => position += 1,
                    Err(error) if error.root().is_some() => return Ok(Some(position)),
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(None)
    }
}
