//! Runs the search of a cell's disk (`crate::audit`) beside its replicas. It wakes none, and takes no latch.

use super::{Cell, Inner};
use crate::{
    audit::{Audit, Auditor, Pace, search_stores},
    seam::StoreError,
};
use futures::future::BoxFuture;
use kv::DomicileId;
use std::{collections::BTreeSet, sync::Arc};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

impl Cell {
    /// Searches for keys of the `forbidden` domiciles, after the searches that have begun before. Dropping the future ends it.
    ///
    /// # Errors
    /// A store failed, its directory cannot be listed, or the cell stops.
    pub fn audit(
        &self,
        auditor: Arc<Mutex<Auditor>>,
        forbidden: BTreeSet<DomicileId>,
    ) -> BoxFuture<'_, Result<Audit, StoreError>> {
        Box::pin(async move {
            if forbidden.is_empty() {
                return Ok(Audit::default());
            }

            let mut auditor = auditor.lock_owned().await;
            let (inner, dropped) = (self.inner.clone(), CancellationToken::new());
            let _on_drop = dropped.clone().drop_guard();
            let search = move || {
                let is_abandoned = || dropped.is_cancelled() || inner.is_stopping();
                inner.search(&mut auditor, &forbidden, &mut Pace::new(&is_abandoned))
            };
            self.inner.config.blocking.run(search).await
        })
    }
}

impl Inner {
    fn search(
        &self,
        auditor: &mut Auditor,
        forbidden: &BTreeSet<DomicileId>,
        pace: &mut Pace<'_>,
    ) -> Result<Audit, StoreError> {
        let config = &self.config;
        let mut audit =
            search_stores(config.store_id, &*config.state.snapshot(), &*config.log, forbidden, pace)?;

        let segments = self.columnar.as_ref().map(|columnar| columnar.copies.file_numbers());
        let searched = auditor.search_files(forbidden, &segments.unwrap_or_default(), &mut audit, pace);
        searched.map_err(|error| StoreError::Io(format!("the search of the files has ended: {error}")))?;
        Ok(audit)
    }
}
