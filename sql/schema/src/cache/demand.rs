//! Loads what a snapshot lacks, and evicts what nobody uses.
//!
//! A part is read at a time when the snapshot's version was in force, so it belongs to that version, and the nearest replica can
//! usually serve it. Changes that arrive during the read are put on top.

use super::load::{self, Loaded};
use super::log::{self, Changed};
use super::newest::{CatalogCache, Meanwhile, ROUNDS_MAX, apply_all};
use crate::rows;
use catalog::reserved;
use futures::future::BoxFuture;
use kv::{Span, Timestamp};
use runtime::watch::{self, Kind};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use tables::policy::Reader;
use tables::snapshot::{CatalogSnapshot, Entry, Lack, Lacks};
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::Instant;
use txn::{Transaction, TxnOptions};

/// What nobody has used for a whole period is evicted.
const EVICTION_PERIOD: Duration = Duration::from_secs(300);

impl CatalogCache {
    /// The current snapshot with these parts.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn provide(&self, parts: &[Lack]) -> SqlResult<Arc<CatalogSnapshot>> {
        for _ in 0..ROUNDS_MAX {
            let current = self.reach(0).await?;
            let Some(first) = parts.iter().find(|part| !current.covers(part)) else { return Ok(current) };

            let _wait = watch::begin(Kind::Catalog, "descriptors that are not loaded");
            let turn = self.turn_of(first);
            let _one_at_a_time = turn.lock().await;
            Box::pin(self.load_into_current(parts)).await?;
        }
        Err(SqlError::internal(format!(
            "the catalog was replaced {ROUNDS_MAX} times while a part of it was loaded"
        )))
    }

    fn turn_of(&self, part: &Lack) -> Arc<AsyncMutex<()>> {
        let mut turns = self.turns.lock();
        turns.retain(|_, turn| turn.strong_count() > 0);
        let turn = turns.get(part).and_then(Weak::upgrade).unwrap_or_default();
        turns.insert(part.clone(), Arc::downgrade(&turn));
        turn
    }

    async fn load_into_current(&self, parts: &[Lack]) -> SqlResult<()> {
        let meanwhile = Arc::new(Meanwhile::new(Some(Changed::new())));
        let base = {
            let mut loads = self.loads.lock().await;
            loads.retain(|load| load.strong_count() > 0);
            loads.push(Arc::downgrade(&meanwhile));
            self.current()
        };
        let Some(base) = base.filter(|base| !covers_all(base, parts)) else { return Ok(()) };

        let loaded = match self.read_parts(&base, parts).await {
            Ok((loaded, _)) => loaded,
            Err(error) if error.is_collected() => return self.refresh().await.map(drop),
            Err(error) => return Err(error),
        };
        let merged = |current: Option<&CatalogSnapshot>| {
            let mut next = current?.clone();
            let mut missed = meanwhile.lock().clone()?;
            missed.retain(|id, _| next.loaded(*id).is_none());
            loaded.add_to(&mut next);
            apply_all(&mut next, &missed);
            Some(next)
        };
        self.install(merged, |_| {}).await
    }

    /// Reads parts as of the version of `base`, and gives the reader too.
    async fn read_parts(&self, base: &CatalogSnapshot, parts: &[Lack]) -> SqlResult<(Loaded, Transaction)> {
        let error = match self.read_parts_then_or_now(base, parts).await {
            Err(error) => error,
            loaded => return loaded,
        };

        // While the system domicile stands still, the time of `base` may be too new to be closed, or too old to be kept.
        let spans = [reserved::descriptor_span(), Span::point(reserved::catalog_version_key())];
        let Some(last) = self.db.reader_of_standstill(&error.0.message, &spans).await else {
            return Err(error);
        };
        if rows::counter_value(last.get(reserved::catalog_version_key()).await?.as_deref())? != base.version {
            return Err(error);
        }
        Ok((Box::pin(load::parts(&last, base, parts)).await?, last))
    }

    async fn read_parts_then_or_now(
        &self,
        base: &CatalogSnapshot,
        parts: &[Lack],
    ) -> SqlResult<(Loaded, Transaction)> {
        let then = self.near_reader(base.loaded_at);
        let error = match load::parts(&then, base, parts).await {
            Err(error) if error.is_collected() => error,
            loaded => return Ok((loaded?, then)),
        };

        // A catalog may stay unchanged for longer than cells keep the past.
        let now = log::reader(&self.db, self.db.clock().now().to_timestamp());
        if rows::counter_value(now.get(reserved::catalog_version_key()).await?.as_deref())? != base.version {
            return Err(error);
        }
        Ok((load::parts(&now, base, parts).await?, now))
    }

    pub(super) fn near_reader(&self, at: Timestamp) -> Transaction {
        let name = "catalog".to_owned();
        self.db.begin(TxnOptions { name, start: Some(at), follower_read: true, ..Default::default() })
    }

    /// A committed snapshot with these parts, at the same version.
    ///
    /// # Errors
    /// The system domicile cannot be read, or its rows of that time are gone.
    pub fn complete<'a>(
        &'a self,
        snapshot: &'a Arc<CatalogSnapshot>,
        parts: &'a [Lack],
    ) -> BoxFuture<'a, SqlResult<Arc<CatalogSnapshot>>> {
        Box::pin(async move {
            if covers_all(snapshot, parts) {
                return Ok(snapshot.clone());
            }

            let (loaded, reader) = Box::pin(self.read_parts(snapshot, parts)).await?;
            let mut completed = (**snapshot).clone();
            loaded.add_to(&mut completed);
            self.policies().provide(&completed, Reader::Transaction(&reader)).await?;
            Ok(Arc::new(completed))
        })
    }

    /// The newest snapshot, with everything in a database.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn with_database(&self, database: u32) -> SqlResult<Arc<CatalogSnapshot>> {
        self.refresh().await?;
        Ok(Arc::new(self.provide(&[Lack::Database(database)]).await?.within(database)))
    }

    /// The newest snapshot, with some objects of one database and all that writes to them need.
    ///
    /// # Errors
    /// The system domicile cannot be read.
    pub async fn with_objects(&self, ids: &[u32]) -> SqlResult<Arc<CatalogSnapshot>> {
        self.refresh().await?;
        let mut parts: Vec<Lack> = ids.iter().copied().map(Lack::Object).collect();
        let snapshot = self.provide(&parts).await?;
        let Some(database) = ids.iter().filter_map(|id| snapshot.loaded(*id)).find_map(Entry::database_id)
        else {
            return Ok(snapshot);
        };

        let lacks = Lacks::default();
        for _ in 0..ROUNDS_MAX {
            let snapshot = self.provide(&parts).await?.within(database);
            snapshot.noting(&lacks).need_neighbours(ids.iter().copied());
            if lacks.is_empty() {
                return Ok(Arc::new(snapshot));
            }
            parts.extend(lacks.take());
        }
        self.with_database(database).await
    }

    /// Once in each period it evicts what is unused, and trims the change log. Other calls cost nothing.
    pub fn evict(&self) {
        let mut evicted = self.evicted.lock();
        if evicted.elapsed() < EVICTION_PERIOD {
            return;
        }
        let Ok(mut loads) = self.loads.try_lock() else { return };
        let Some(current) = self.current().filter(|current| load::has_names(current.cluster_version)) else {
            return;
        };
        *evicted = Instant::now();

        // Sessions check their plans against each new snapshot, which marks their tables as used again.
        let mut next = (*current).clone();
        next.evict(load::SMALL_NAMES_MAX);
        loads.drain(..).filter_map(|load| load.upgrade()).for_each(|meanwhile| *meanwhile.lock() = None);
        self.set_current(next);
        self.past.lock().clear();

        let db = self.db.clone();
        tokio::spawn(async move {
            if let Err(error) = log::trim(&db).await {
                tracing::warn!(%error, "the change log of the catalog could not be trimmed");
            }
        });
    }
}

pub(super) fn covers_all(snapshot: &CatalogSnapshot, parts: &[Lack]) -> bool {
    parts.iter().all(|part| snapshot.covers(part))
}
