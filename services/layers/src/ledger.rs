//! The files of a cluster's erasure ledger. Their folder is beside its series, because an erasure concerns the backups of them all.
//!
//! ```text
//! erasures-ORIGIN/DATABASE/NEWEST-ID.ledger
//! ```
//! NEWEST is the time of the file's newest entry, so a listing tells which files a restore needs and which may be deleted.

use crate::error::Result;
use crate::names::{parse_time, time};
use crate::object::Content;
use crate::repository::{Repository, Series};
use futures::StreamExt;
use futures::future::BoxFuture;
use kv::changes::Version;
use kv::{DomicileId, Timestamp};
use prost::Message;
use runtime::Entropy;
use std::sync::Arc;

/// The ledger of one cluster, as far as it is stored in one bucket.
pub struct Ledger(Series);

/// A file that a listing has found.
pub struct LedgerFile {
    pub database_id: u32,
    pub newest: Timestamp,
    path: String,
}

#[derive(Clone, PartialEq, Message)]
struct Entries {
    #[prost(message, repeated, tag = "1")]
    versions: Vec<Version>,
}

impl Repository {
    /// Opens the ledger of the cluster whose series are named after `origin`.
    pub fn ledger(&self, origin: u64, entropy: Arc<dyn Entropy>) -> Result<Ledger> {
        self.series(&format!("erasures-{origin:016x}"), entropy).map(Ledger)
    }
}

impl Ledger {
    /// Writes one file, unless there are no versions. They may have 16 MiB together.
    pub fn append(
        &self,
        database_id: u32,
        domicile: DomicileId,
        versions: Vec<Version>,
    ) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let Some(newest) = versions.iter().map(|version| version.at).max() else { return Ok(()) };
            let file = format!("{}-{:016x}.ledger", time(newest), self.0.entropy.below(u64::MAX));
            let path = self.0.path(&database_id.to_string(), &file);
            let stored =
                self.0.pack(Content::Ledger, domicile.0, Entries { versions }.encode_to_vec()).await?;
            self.0.bucket.put(&path, stored).await
        })
    }

    /// Lists the files of all databases. It needs no key.
    pub fn files(&self) -> BoxFuture<'_, Result<Vec<LedgerFile>>> {
        Box::pin(async move {
            let (mut names, mut files) = (self.0.bucket.list(self.0.name()), Vec::new());
            while let Some(name) = names.next().await {
                files.extend(self.parse(&name?));
            }
            Ok(files)
        })
    }

    fn parse(&self, name: &str) -> Option<LedgerFile> {
        let (database, file) = name.split_once('/')?;
        let (newest, _) = file.strip_suffix(".ledger")?.split_once('-')?;
        let path = self.0.path(database, file);
        Some(LedgerFile { database_id: database.parse().ok()?, newest: parse_time(newest)?, path })
    }

    pub fn read<'a>(&'a self, file: &'a LedgerFile) -> BoxFuture<'a, Result<Vec<Version>>> {
        Box::pin(async move { Ok(self.0.read::<Entries>(&file.path, Content::Ledger).await?.versions) })
    }

    /// Deletes the files that have no entry after `up_to`, and returns their number.
    pub fn expire(&self, up_to: Timestamp) -> BoxFuture<'_, Result<u64>> {
        Box::pin(async move {
            let expired = self.files().await?.into_iter().filter(|file| file.newest <= up_to);
            let paths: Vec<String> = expired.map(|file| file.path).collect();
            for some in paths.chunks(crate::retention::DELETIONS_MAX) {
                self.0.bucket.delete(some).await?;
            }
            Ok(paths.len() as u64)
        })
    }
}
