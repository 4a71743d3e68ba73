//! The catalog of a time in the past, for AS OF SYSTEM TIME: what tables looked like then, with the privileges of now.

use super::demand::covers_all;
use super::load;
use super::newest::CatalogCache;
use crate::rows;
use catalog::reserved;
use kv::Timestamp;
use std::sync::Arc;
use tables::error::SqlResult;
use tables::policy::Reader;
use tables::snapshot::{CatalogSnapshot, Lack};

/// Catalogs of the past that are kept; the oldest is dropped first.
const KEPT_MAX: usize = 8;

impl CatalogCache {
    /// The catalog that was in force at `time`, with these parts.
    ///
    /// # Errors
    /// The system domicile cannot be read, or its versions of that time are gone.
    pub async fn at(&self, time: Timestamp, parts: &[Lack]) -> SqlResult<Arc<CatalogSnapshot>> {
        let present = self.provide(parts).await?;
        if time >= present.loaded_at {
            return Ok(present);
        }
        let txn = self.near_reader(time);
        let version = rows::counter_value(txn.get(reserved::catalog_version_key()).await?.as_deref())?;
        if version == present.version {
            return Ok(present);
        }

        let known = self.past.lock().iter().find(|(stored, _)| stored.version == version).cloned();
        let mut stored = match known {
            Some((_, shown))
                if shown.privileges_version == Some(present.version) && covers_all(&shown, parts) =>
            {
                return Ok(shown);
            }
            Some((stored, _)) => (*stored).clone(),
            None => Box::pin(load::root(&txn)).await?,
        };
        Box::pin(load::parts(&txn, &stored, parts)).await?.add_to(&mut stored);
        // Their code is that of the time too.
        self.policies().provide(&stored, Reader::Transaction(&txn)).await?;

        let shown = Arc::new(self.with_present_privileges(&stored).await?);
        let mut past = self.past.lock();
        past.retain(|(other, _)| other.version != version);
        past.truncate(KEPT_MAX - 1);
        past.push_front((Arc::new(stored), shown.clone()));
        Ok(shown)
    }

    async fn with_present_privileges(&self, stored: &CatalogSnapshot) -> SqlResult<CatalogSnapshot> {
        let objects: Vec<Lack> = stored.all_loaded().map(|entry| Lack::Object(entry.id)).collect();
        let present = self.provide(&objects).await?;
        Ok(stored.seen_from(&present))
    }
}
