//! A store of `object_store` as a bucket of backups: paths, deadlines, and what its errors mean for the caller.

use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt};
use kv::Bytes;
use layers::object::OBJECT_BYTES_MAX;
use layers::{Bucket, Error, Location, Result};
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectStore, PutMode};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// For one call with its retries. A cloud's client gives up sooner; this also ends the wait for a file system that hangs.
const CALL_TIME_MAX: Duration = Duration::from_secs(15 * 60);
/// For the question whether a failed read has asked beyond the end of its object.
const SIZE_TIME_MAX: Duration = Duration::from_secs(5);
/// Of the text of a cause, which may hold a server's whole answer.
const CAUSE_CHARS_MAX: usize = 600;

type Cause = dyn std::error::Error + 'static;
/// Finds the status of an HTTP answer in one link of an error's chain.
pub(crate) type StatusOf = fn(&Cause) -> Option<u16>;

pub(crate) struct StoreBucket {
    store: Arc<dyn ObjectStore>,
    url: String,
    prefix: Path,
    status_of: StatusOf,
}

impl StoreBucket {
    pub(crate) fn new(
        store: Arc<dyn ObjectStore>,
        location: &Location,
        status_of: StatusOf,
    ) -> Result<StoreBucket> {
        let prefix = Path::parse(&location.prefix)
            .map_err(|error| Error::BadLocation { problem: error.to_string() })?;
        Ok(StoreBucket { store, url: location.url.clone(), prefix, status_of })
    }

    fn path(&self, path: &str) -> Path {
        path.split('/').fold(self.prefix.clone(), |whole, part| whole.join(part))
    }

    async fn in_time<T>(&self, path: &str, call: impl Future<Output = T>) -> Result<T> {
        tokio::time::timeout(CALL_TIME_MAX, call).await.map_err(|_| Error::Unavailable {
            url: self.url(path),
            cause: format!("there was no answer within {} s", CALL_TIME_MAX.as_secs()),
        })
    }

    fn error(&self, path: &str, error: &object_store::Error) -> Error {
        // Behind its message, S3 repeats the request with its token.
        let text = error.to_string();
        let text = text.split_inclusive("</Message>").next().unwrap_or_default();

        let (url, cause) = (self.url(path), text.chars().take(CAUSE_CHARS_MAX).collect::<String>());
        if self.is_lasting(error) { Error::Refused { url, cause } } else { Error::Unavailable { url, cause } }
    }

    /// Whether the same request will fail again until a person does something.
    fn is_lasting(&self, error: &object_store::Error) -> bool {
        use io::ErrorKind::{
            NotADirectory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull,
        };

        let mut link: Option<&Cause> = Some(error);
        while let Some(cause) = link {
            if let Some(status) = (self.status_of)(cause) {
                // 507 says that the bucket is full. A redirection says that it lies in another region.
                return matches!(status, 300..=499 | 501 | 507) && !matches!(status, 408 | 409 | 429);
            }
            if let Some(error) = cause.downcast_ref::<io::Error>() {
                let lasting =
                    [NotADirectory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull];
                return lasting.contains(&error.kind());
            }
            link = cause.source();
        }
        false
    }

    async fn write(&self, path: &str, bytes: Bytes, mode: PutMode) -> Result<object_store::Result<()>> {
        let whole = self.path(path);
        Ok(self.in_time(path, self.store.put_opts(&whole, bytes.into(), mode.into())).await?.map(drop))
    }

    async fn read(&self, path: &str, range: Option<Range<u64>>) -> Result<Bytes> {
        let (whole, start) = (self.path(path), range.as_ref().map(|range| range.start));
        let options = GetOptions { range: range.map(GetRange::Bounded), ..GetOptions::default() };
        let found = match self.store.get_opts(&whole, options).await {
            Ok(found) => found,
            Err(object_store::Error::NotFound { .. }) => return Err(Error::Missing { url: self.url(path) }),
            Err(error) => {
                // Each store fails in its own way for a range beyond the end. That is a short object, and no fault of the store.
                if let Some(start) = start
                    && self.size(&whole).await.is_some_and(|size| size <= start)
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
        let head = self.store.get_opts(whole, GetOptions { head: true, ..GetOptions::default() });
        Some(tokio::time::timeout(SIZE_TIME_MAX, head).await.ok()?.ok()?.meta.size)
    }
}

impl Bucket for StoreBucket {
    fn url(&self, path: &str) -> String {
        format!("{}/{path}", self.url)
    }

    fn put<'a>(&'a self, path: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.write(path, bytes, PutMode::Overwrite).await?.map_err(|error| self.error(path, &error))
        })
    }

    fn create<'a>(&'a self, path: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool>> {
        use object_store::Error::{AlreadyExists, Precondition};
        Box::pin(async move {
            match self.write(path, bytes, PutMode::Create).await? {
                Ok(()) => Ok(true),
                Err(AlreadyExists { .. } | Precondition { .. }) => Ok(false),
                Err(error) => Err(self.error(path, &error)),
            }
        })
    }

    fn get<'a>(&'a self, path: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes>> {
        Box::pin(async move { self.in_time(path, self.read(path, range)).await? })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxStream<'a, Result<String>> {
        let whole = self.path(folder);
        let (objects, prefix_bytes) = (self.store.list(Some(&whole)), whole.as_ref().len() + 1);

        let next = move |mut objects: BoxStream<'static, object_store::Result<object_store::ObjectMeta>>| async move {
            let file = match self.in_time(folder, objects.next()).await {
                Ok(None) => return None,
                Ok(Some(Ok(object))) => {
                    Ok(object.location.as_ref().get(prefix_bytes..).unwrap_or_default().to_string())
                }
                Ok(Some(Err(error))) => Err(self.error(folder, &error)),
                Err(error) => Err(error),
            };
            Some((file, objects))
        };
        Box::pin(stream::unfold(objects, next))
    }

    fn folders(&self) -> BoxFuture<'_, Result<Vec<String>>> {
        Box::pin(async move {
            let listed = self.in_time("", self.store.list_with_delimiter(Some(&self.prefix))).await?;
            let folders = listed.map_err(|error| self.error("", &error))?.common_prefixes;
            Ok(folders.iter().filter_map(Path::filename).map(str::to_string).collect())
        })
    }

    fn delete<'a>(&'a self, paths: &'a [String]) -> BoxFuture<'a, Result<()>> {
        let wholes: Vec<object_store::Result<Path>> = paths.iter().map(|path| Ok(self.path(path))).collect();
        let mut deletions = self.store.delete_stream(stream::iter(wholes).boxed());
        Box::pin(async move {
            while let Some(deleted) = self.in_time("", deletions.next()).await? {
                match deleted {
                    Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
                    Err(error) => return Err(self.error("", &error)),
                }
            }
            Ok(())
        })
    }
}
