//! The catalog of a time in the past, for AS OF SYSTEM TIME: what tables looked like then, with the privileges of now.

use super::editor;
use super::store::KvCatalogStore;
use catalog::reserved;
use kv::Timestamp;
use std::sync::Arc;
use tables::error::SqlResult;
use tables::policy::Reader;
use tables::snapshot::CatalogSnapshot;
use txn::TxnOptions;

/// Catalogs of the past that are kept; the oldest is dropped first.
const KEPT_MAX: usize = 8;

/// Catalogs of the past, by their version and that of the catalog whose privileges they have.
#[derive(Default)]
pub(super) struct Past(Vec<((u64, u64), Arc<CatalogSnapshot>)>);

impl Past {
    fn get(&self, versions: (u64, u64)) -> Option<Arc<CatalogSnapshot>> {
        self.0.iter().find(|(v, _)| *v == versions).map(|(_, s)| s.clone())
    }
    fn keep(&mut self, versions: (u64, u64), snapshot: Arc<CatalogSnapshot>) {
        if self.0.len() >= KEPT_MAX {
            self.0.remove(0);
        }
        self.0.push((versions, snapshot));
    }
}

impl KvCatalogStore {
    /// The catalog that was in force at `at`; `present` if it was that one already.
    ///
    /// # Errors
    /// The system domicile cannot be read, or its versions of that time are gone.
    pub(super) async fn load_past(
        &self,
        present: Arc<CatalogSnapshot>,
        at: Timestamp,
    ) -> SqlResult<Arc<CatalogSnapshot>> {
        if at >= present.loaded_at {
            return Ok(present);
        }
        let txn = self.db.begin(TxnOptions {
            name: "catalog of the past".to_owned(),
            start: Some(at),
            follower_read: true,
            ..Default::default()
        });
        let counter = txn.get(reserved::catalog_version_key()).await?;
        let version = counter.map_or(Ok(0), |b| editor::counter_value(&b))?;
        if version == present.version {
            return Ok(present);
        }
        let versions = (version, present.version);
        if let Some(known) = self.past.lock().get(versions) {
            return Ok(known);
        }
        let (version, descriptors) = editor::load(&txn, false).await?;
        let mut snapshot = CatalogSnapshot::new(version, Timestamp::ZERO, descriptors);
        snapshot.take_privileges(&present);
        snapshot.close_dropped(&present);
        // Their code is that of the time too.
        self.policies.provide(&snapshot, Reader::Transaction(&txn)).await?;
        let snapshot = Arc::new(snapshot);
        self.past.lock().keep(versions, snapshot.clone());
        Ok(snapshot)
    }
}
