//! An opened location, and the folder of one database in it.

use crate::bucket::Bucket;
use crate::error::{Error, Result};
use crate::keys::Keys;
use crate::location::Location;
use crate::object::{self, Builder, Content, Format, MESSAGE_BYTES_MAX};
use futures::future::BoxFuture;
use kv::Bytes;
use runtime::Entropy;
use runtime::background::Class;
use std::sync::Arc;

const SERIES_NAME_BYTES_MAX: usize = 200;
/// How many small objects are asked for at once.
pub(crate) const REQUESTS_MAX: usize = 16;

/// Reaches buckets. The binary wires it.
pub trait Connector: Send + Sync {
    /// Reads the location's files of secrets anew, and sends nothing.
    fn open<'a>(&'a self, location: &'a Location) -> BoxFuture<'a, Result<Repository>>;

    /// Whether the location is a folder that does not exist. A probe would create it, even if its volume is merely not mounted.
    fn is_missing<'a>(&'a self, _location: &'a Location) -> BoxFuture<'a, bool> {
        Box::pin(async { false })
    }
}

/// A bucket with its keys.
#[derive(Clone)]
pub struct Repository {
    pub bucket: Arc<dyn Bucket>,
    pub keys: Keys,
}

impl Repository {
    /// Finds out whether this process may write roots, read and list. It leaves a small file behind only if it may not delete.
    pub fn probe<'a>(&'a self, entropy: &dyn Entropy) -> BoxFuture<'a, Result<()>> {
        let paths = [format!("probe-{:016x}", entropy.below(u64::MAX))];
        Box::pin(async move {
            let content =
                Bytes::from_static(b"Meridian checks its rights with this file. It may be deleted.\n");
            self.bucket.create(&paths[0], content.clone()).await?;
            let read = self.bucket.get(&paths[0], None).await;
            match self.bucket.delete(&paths).await {
                // Only retention needs to delete, and some administrators forbid it on purpose.
                Ok(()) | Err(Error::Refused { .. }) => {}
                Err(error) => return Err(error),
            }

            if read? != content {
                let cause = "it does not return what was written".to_string();
                return Err(Error::Refused { url: self.bucket.url(&paths[0]), cause });
            }
            self.bucket.folders().await.map(drop)
        })
    }

    /// The folders that may be series, in order. One without a root has no backup.
    pub fn series_names(&self) -> BoxFuture<'_, Result<Vec<String>>> {
        Box::pin(async move {
            let mut names = self.bucket.folders().await?;
            names.retain(|name| is_series_name(name));
            names.sort();
            Ok(names)
        })
    }

    /// `entropy` makes names and salts. Two writers must never draw the same bytes from it.
    ///
    /// # Errors
    /// `BadLocation` unless `name` consists of letters, digits, dashes and underscores.
    pub fn series(&self, name: &str, entropy: Arc<dyn Entropy>) -> Result<Series> {
        if !is_series_name(name) {
            let problem = format!("{name:?} is not the name of a series of backups");
            return Err(Error::BadLocation { problem });
        }
        let Repository { bucket, keys } = self.clone();
        Ok(Series {
            bucket,
            keys,
            name: name.into(),
            entropy,
            sizes: Sizes::default(),
            format: Format::Original,
        })
    }
}

fn is_series_name(name: &str) -> bool {
    (1..=SERIES_NAME_BYTES_MAX).contains(&name.len())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_')
}

/// The bounds on memory, in plain bytes. They are no part of the format: tests make them small to meet every border with few rows.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// A reader fetches and opens whole blocks.
    pub block_bytes: usize,
    /// What a writer buffers.
    pub file_bytes: usize,
    /// When a layer counts as full.
    pub layer_bytes: usize,
    /// What a merge reads for one page. The page itself has at most half as much again.
    pub page_bytes: usize,
    /// Of the blocks that a merge has begun and keeps. It fetches others again.
    pub cache_bytes: usize,
}

impl Default for Sizes {
    fn default() -> Sizes {
        Sizes {
            block_bytes: 64 << 10,
            file_bytes: 8 << 20,
            layer_bytes: 256 << 20,
            page_bytes: 4 << 20,
            cache_bytes: 32 << 20,
        }
    }
}

/// All backups of one database of one cluster, as far as they lie in one bucket.
#[derive(Clone)]
pub struct Series {
    pub(crate) bucket: Arc<dyn Bucket>,
    pub(crate) keys: Keys,
    name: Arc<str>,
    pub(crate) entropy: Arc<dyn Entropy>,
    pub(crate) sizes: Sizes,
    pub(crate) format: Format,
}

impl Series {
    pub fn name(&self) -> &str {
        &self.name
    }

    /// # Panics
    /// Files would be larger than by default, which a reader need not accept.
    pub fn with_sizes(self, sizes: Sizes) -> Series {
        assert!(sizes.file_bytes <= Sizes::default().file_bytes);
        Series { sizes, ..self }
    }

    /// Sets the format of the objects that are written. Every format is read.
    pub fn with_format(self, format: Format) -> Series {
        Series { format, ..self }
    }

    pub(crate) fn folder(&self, folder: &str) -> String {
        format!("{}/{folder}", self.name)
    }

    pub(crate) fn path(&self, folder: &str, file: &str) -> String {
        format!("{}/{folder}/{file}", self.name)
    }

    /// Makes an object of one frame.
    pub(crate) async fn pack(&self, content: Content, domicile_id: u32, plain: Vec<u8>) -> Result<Bytes> {
        if plain.len() > MESSAGE_BYTES_MAX {
            let what = "bytes of a manifest of the backup";
            return Err(Error::TooLarge { what, size: plain.len(), size_max: MESSAGE_BYTES_MAX });
        }

        let (format, keys, entropy) = (self.format, self.keys.clone(), self.entropy.clone());
        let pack = move || {
            let mut builder = Builder::new(format, content, domicile_id, &keys, &*entropy);
            builder.frame(&plain);
            builder.finish()
        };
        Ok(Class::Background.run(pack).await)
    }

    /// Reads an object of one frame.
    pub(crate) async fn read<M>(&self, path: &str, content: Content) -> Result<M>
    where
        M: prost::Message + Default + Send + 'static,
    {
        let (stored, keys) = (self.bucket.get(path, None).await?, self.keys.clone());
        let decoded = Class::Background.run(move || object::message::<M>(&stored, content, &keys)).await;
        decoded.map_err(|flaw| flaw.at(self.bucket.url(path)))
    }
}
