//! What backups need of a store of objects.

use crate::error::Result;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use kv::Bytes;
use std::ops::Range;

/// The objects below one URL. Paths are relative to it, with `/` between their parts.
///
/// An object appears whole or not at all, and is durable when its write returns. A write that fails may have happened. Every call
/// ends in bounded time, after the implementation's own retries: with `Unavailable` if a later one may succeed, else with `Refused`.
pub trait Bucket: Send + Sync {
    /// For messages.
    fn url(&self, path: &str) -> String;

    fn put<'a>(&'a self, path: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<()>>;

    /// Like `put`, but leaves an object that exists as it is. `false` says that there was one, perhaps from a retry of this call.
    fn create<'a>(&'a self, path: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<bool>>;

    /// The whole object, or as much as it has of a range that is not empty.
    ///
    /// # Errors
    /// `Missing` if there is no such object.
    fn get<'a>(&'a self, path: &'a str, range: Option<Range<u64>>) -> BoxFuture<'a, Result<Bytes>>;

    /// The paths of the objects below `folder`, relative to it, in any order.
    fn list<'a>(&'a self, folder: &'a str) -> BoxStream<'a, Result<String>>;

    /// The names of the folders at the top.
    fn folders(&self) -> BoxFuture<'_, Result<Vec<String>>>;

    /// An object that is gone already is no error.
    fn delete<'a>(&'a self, paths: &'a [String]) -> BoxFuture<'a, Result<()>>;
}
