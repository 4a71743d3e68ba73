//! The last catalog of a system domicile that stands still (`kv_client::route`), as the surviving replicas have closed it.

use super::load;
use super::newest::CatalogCache;
use crate::rows;
use catalog::reserved;
use kv::{Span, Timestamp};
use std::sync::Arc;
use tables::error::SqlResult;
use tables::snapshot::CatalogSnapshot;

impl CatalogCache {
    /// Catches up without a leaseholder. The catalog has every change up to the time that comes with it.
    ///
    /// # Errors
    /// No replica answers, or none has closed anything.
    pub async fn last_closed(&self) -> SqlResult<(Arc<CatalogSnapshot>, Timestamp)> {
        let spans = [reserved::descriptor_span(), Span::point(reserved::catalog_version_key())];
        let closed = self.db.closed_near(&spans).await?;
        let then = self.near_reader(closed);
        let version = rows::counter_value(then.get(reserved::catalog_version_key()).await?.as_deref())?;

        if self.current().is_none_or(|current| current.version < version) {
            let root = load::root(&then).await?;
            let newer = |current: Option<&CatalogSnapshot>| {
                current.is_none_or(|current| current.version < root.version).then(|| root.clone())
            };
            self.install(newer, |meanwhile| *meanwhile = None).await?;
        }
        Ok((self.reach(version).await?, closed))
    }
}
