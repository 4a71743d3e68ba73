//! What a cell asks before and after it cuts a range for its size or its load. Whoever knows the tables answers.

use crate::{Key, KvError, Timestamp};
use std::{future::Future, pin::Pin};

/// An answer on its way.
pub type Answer<'a, T> = Pin<Box<dyn Future<Output = Result<T, KvError>> + Send + 'a>>;

/// Knows which tables belong together. It may read the system domicile.
pub trait SplitPolicy: Send + Sync {
    /// The prefix that a key shares with those that should stay in its range; `None`: it has no such neighbours.
    ///
    /// # Errors
    /// `Unavailable`: the catalog could not be read.
    fn shared_prefix(&self, key: Key) -> Answer<'_, Option<Key>>;

    /// Cuts the tables that belong to the one in which a range now begins at `key`. `kept_until` is that of `Request::cut`.
    ///
    /// # Errors
    /// `Unavailable`: some were not cut. The next call makes up for it.
    fn follow(&self, key: Key, kept_until: Option<Timestamp>) -> Answer<'_, ()>;
}
