//! A store of `object_store` as a bucket of backups: paths, deadlines and upload checksums.

use crate::client::{Client, Connection, RENEWALS_MAX};
use crate::cloud::Stores;
use crate::failure;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt};
use kv::Bytes;
use layers::object::OBJECT_BYTES_MAX;
use layers::{Bucket, Error, Location, Result, Service};
use object_store::Error::{AlreadyExists, NotFound, Precondition};
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectMeta, ObjectStore, PutMode};
use runtime::background::run_blocking;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// For one call with its retries. A cloud's client gives up sooner; this also ends the wait for a file system that hangs.
const CALL_TIME_MAX: Duration = Duration::from_secs(15 * 60);
/// For the question whether a failed read has asked beyond the end of its object.
const SIZE_TIME_MAX: Duration = Duration::from_secs(5);

pub(crate) struct StoreBucket {
    pub client: Arc<Client>,
    url: String,
    prefix: Path,
    /// `None` for a cloud's bucket.
    folder: Option<PathBuf>,
    /// Whether an upload to S3 is first tried with a checksum header.
    sends_checksums: AtomicBool,
}

/// A listing in progress, which may outlast its token.
struct Listing {
    folder: Path,
    connection: Arc<Connection>,
    objects: BoxStream<'static, object_store::Result<ObjectMeta>>,
    last: Option<Path>,
}

impl Listing {
    async fn next(&mut self, client: &Arc<Client>) -> Option<object_store::Result<Path>> {
        let mut next = self.objects.next().await?;
        for _ in 0..RENEWALS_MAX {
            let Err(error) = &next else { break };
            let Some(renewed) = client.renew(&self.connection, error).await else { break };

            // Only cloud stores have secrets, and they list in the order of paths.
            self.objects = match &self.last {
                Some(last) => renewed.stores.plain.list_with_offset(Some(&self.folder), last),
                None => renewed.stores.plain.list(Some(&self.folder)),
            };
            self.connection = renewed;
            next = self.objects.next().await?;
        }
        Some(next.map(|object| self.last.insert(object.location).clone()))
    }
}

impl StoreBucket {
    /// Blocks, and sends nothing.
    pub(crate) fn new(location: &Location) -> Result<StoreBucket> {
        let prefix = Path::parse(&location.prefix)
            .map_err(|error| Error::BadLocation { problem: error.to_string() })?;
        // Only Amazon's own service is known to accept the header.
        let sends_checksums = AtomicBool::new(location.endpoint.is_none());
        Ok(StoreBucket {
            client: Client::new(location)?,
            url: location.url.clone(),
            prefix,
            folder: folder_of(location),
            sends_checksums,
        })
    }

    fn path(&self, path: &str) -> Path {
        path.split('/').fold(self.prefix.clone(), |whole, part| whole.join(part))
    }

    /// Only a file at the top, such as a probe, may create the folder. A backup whose volume is unmounted must not fill the local disk.
    async fn require_folder(&self, path: &str) -> Result<()> {
        if path.contains('/') && self.in_time(path, is_missing(self.folder.clone())).await? {
            let cause = "the backup folder has vanished; mount its volume".to_owned();
            return Err(Error::Refused { url: self.url(path), cause });
        }
        Ok(())
    }

    async fn in_time<T>(&self, path: &str, call: impl Future<Output = T>) -> Result<T> {
        tokio::time::timeout(CALL_TIME_MAX, call).await.map_err(|_| Error::Unavailable {
            url: self.url(path),
            cause: format!("there was no answer within {} s", CALL_TIME_MAX.as_secs()),
        })
    }

    fn error(&self, path: &str, error: &object_store::Error) -> Error {
        failure::convert(self.url(path), error)
    }

    /// A bucket with Object Lock requires a checksum header, and some S3 servers reject it. A rejected upload is therefore tried in
    /// the other form, and the form that works is remembered. The request's signature covers the content in both.
    async fn write(&self, path: &str, bytes: Bytes, mode: PutMode) -> object_store::Result<()> {
        let (whole, bytes, mode) = (&self.path(path), &bytes, &mode);
        let upload = |has_checksum: bool| {
            self.client.call(move |stores: Stores| async move {
                let store = stores.with_checksums.filter(|_| has_checksum).unwrap_or(stores.plain);
                store.put_opts(whole, bytes.clone().into(), mode.clone().into()).await.map(drop)
            })
        };

        let has_checksum = self.sends_checksums.load(Ordering::Relaxed);
        let first = upload(has_checksum).await;
        if !is_rejected(&first) || self.client.current().stores.with_checksums.is_none() {
            return first;
        }

        let second = upload(!has_checksum).await;
        if second.is_ok() {
            self.sends_checksums.store(!has_checksum, Ordering::Relaxed);
        }
        if is_rejected(&second) { first } else { second }
    }

    async fn read(&self, path: &str, range: Option<Range<u64>>) -> Result<Bytes> {
        let (whole, start) = (&self.path(path), range.as_ref().map(|range| range.start));
        let options = &GetOptions { range: range.map(GetRange::Bounded), ..GetOptions::default() };
        let get = |stores: Stores| async move { stores.plain.get_opts(whole, options.clone()).await };
        let found = match self.client.call(get).await {
            Ok(found) => found,
            Err(NotFound { .. }) => return Err(Error::Missing { url: self.url(path) }),
            Err(error) => {
                // Each store fails in its own way for a range beyond the end. That is a short object, and no fault of the store.
                if let Some(start) = start
                    && self.size(whole).await.is_some_and(|size| size <= start)
                {
                    return Ok(Bytes::new());
                }
                return Err(self.error(path, &error));
            }
        };

        if found.range.end - found.range.start > OBJECT_BYTES_MAX as u64 {
            return Err(Error::Damaged { url: self.url(path), problem: "it is longer than any backup file" });
        }
        found.bytes().await.map_err(|error| self.error(path, &error))
    }

    async fn size(&self, whole: &Path) -> Option<u64> {
        let store = self.client.current().stores.plain.clone();
        let head = store.get_opts(whole, GetOptions { head: true, ..GetOptions::default() });
        Some(tokio::time::timeout(SIZE_TIME_MAX, head).await.ok()?.ok()?.meta.size)
    }
}

pub(crate) fn folder_of(location: &Location) -> Option<PathBuf> {
    (location.service == Service::Folder).then(|| PathBuf::from("/").join(&location.prefix))
}

pub(crate) async fn is_missing(folder: Option<PathBuf>) -> bool {
    let Some(folder) = folder else { return false };
    run_blocking(move || folder.try_exists().is_ok_and(|exists| !exists)).await
}

fn is_rejected(upload: &object_store::Result<()>) -> bool {
    upload.as_ref().is_err_and(|error| matches!(failure::status(error), Some(400 | 501)))
}

impl Bucket for StoreBucket {
    fn url(&self, path: &str) -> String {
        format!("{}/{path}", self.url)
    }

    fn put<'a>(&'a self, path: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.require_folder(path).await?;
            let written = self.in_time(path, self.write(path, bytes, PutMode::Overwrite)).await?;
            written.map_err(|error| self.error(path, &error))
        })
    }

    fn create<'a>(&'a self, path: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool>> {
        Box::pin(async move {
            self.require_folder(path).await?;
            match self.in_time(path, self.write(path, bytes, PutMode::Create)).await? {
                Ok(()) => Ok(true),
                Err(AlreadyExists { .. } | Precondition { .. }) => Ok(false),
                Err(error) => Err(failure::convert_for_create(self.url(path), &error)),
            }
        })
    }

    fn get<'a>(&'a self, path: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes>> {
        Box::pin(async move { self.in_time(path, self.read(path, range)).await? })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxStream<'a, Result<String>> {
        let (whole, connection) = (self.path(folder), self.client.current());
        let (objects, prefix_bytes) = (connection.stores.plain.list(Some(&whole)), whole.as_ref().len() + 1);

        let next = move |mut listing: Listing| async move {
            let file = match self.in_time(folder, listing.next(&self.client)).await {
                Ok(None) => return None,
                Ok(Some(Ok(path))) => Ok(path.as_ref().get(prefix_bytes..).unwrap_or_default().to_string()),
                Ok(Some(Err(error))) => Err(self.error(folder, &error)),
                Err(error) => Err(error),
            };
            Some((file, listing))
        };
        Box::pin(stream::unfold(Listing { folder: whole, connection, objects, last: None }, next))
    }

    fn folders(&self) -> BoxFuture<'_, Result<Vec<String>>> {
        Box::pin(async move {
            let list =
                |stores: Stores| async move { stores.plain.list_with_delimiter(Some(&self.prefix)).await };
            let listed = self.in_time("", self.client.call(list)).await?;
            let folders = listed.map_err(|error| self.error("", &error))?.common_prefixes;
            Ok(folders.iter().filter_map(Path::filename).map(str::to_string).collect())
        })
    }

    fn delete<'a>(&'a self, paths: &'a [String]) -> BoxFuture<'a, Result<()>> {
        let delete = move |stores: Stores| {
            let wholes: Vec<object_store::Result<Path>> =
                paths.iter().map(|path| Ok(self.path(path))).collect();
            let mut deletions = stores.plain.delete_stream(stream::iter(wholes).boxed());
            async move {
                while let Some(deleted) = deletions.next().await {
                    match deleted {
                        Ok(_) | Err(NotFound { .. }) => {}
                        Err(error) => return Err(error),
                    }
                }
                Ok(())
            }
        };
        Box::pin(async move {
            self.in_time("", self.client.call(delete)).await?.map_err(|error| self.error("", &error))
        })
    }
}
