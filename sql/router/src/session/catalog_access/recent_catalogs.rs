//! The catalogs that a session has made lately.
//!
//! A routine with its own identity or settings needs another one than its caller. Making that for each call would make each call
//! check all its plans again.

use crate::session::{CatalogKey, Session};
use std::sync::Arc;
use tables::SessionCatalog;

const RECENT_MAX: usize = 8;

impl CatalogKey {
    fn serves(&self, wanted: &CatalogKey) -> bool {
        Arc::ptr_eq(&self.snapshot, &wanted.snapshot)
            && self.settings_version == wanted.settings_version
            && self.statistics_version == wanted.statistics_version
    }
}

impl Session {
    /// Goes by a catalog that was made from the same, if there is one.
    pub(crate) fn reuse_catalog(&mut self, wanted: &CatalogKey) -> Option<Arc<SessionCatalog>> {
        match &self.catalog {
            Some((key, catalog)) if key.serves(wanted) => return Some(catalog.clone()),
            Some(_) => {}
            // Whatever has voided it has voided the others too.
            None => self.recent_catalogs.clear(),
        }
        let at = self.recent_catalogs.iter().position(|(key, _)| key.serves(wanted))?;
        let (key, catalog) = self.recent_catalogs.remove(at);
        self.go_by(key, catalog.clone());
        Some(catalog)
    }

    pub(crate) fn keep_new_catalog(&mut self, key: CatalogKey, catalog: Arc<SessionCatalog>) {
        self.catalogs_made += 1;
        self.go_by(CatalogKey { number: self.catalogs_made, ..key }, catalog);
        if !self.frames.is_nested() {
            self.recent_catalogs.clear();
        }
    }

    fn go_by(&mut self, key: CatalogKey, catalog: Arc<SessionCatalog>) {
        self.act_by(catalog.clone());
        self.recent_catalogs.extend(self.catalog.replace((key, catalog)));
        if self.recent_catalogs.len() > RECENT_MAX {
            self.recent_catalogs.remove(0);
        }
    }

    fn act_by(&mut self, catalog: Arc<SessionCatalog>) {
        (self.user_id, self.user) = (catalog.user_id, catalog.user.clone());
        *self.shared.catalog.lock() = catalog;
    }

    /// Gives a statement that has called a routine its catalog and its identity back.
    pub(crate) fn return_to_catalog(&mut self, catalog: Arc<SessionCatalog>) {
        self.loading.is_confirmed = false;
        if Arc::ptr_eq(&catalog, &self.shared.catalog()) {
            return;
        }

        let at = self.recent_catalogs.iter().position(|(_, recent)| Arc::ptr_eq(recent, &catalog));
        if let Some(at) = at.filter(|_| self.catalog.is_some()) {
            let (key, catalog) = self.recent_catalogs.remove(at);
            self.go_by(key, catalog);
        } else {
            self.catalog = None;
            self.act_by(catalog);
        }
    }

    /// The catalog at hand, if `load_catalog` would give the same. This asks less.
    pub(crate) fn current_catalog(&self) -> Option<Arc<SessionCatalog>> {
        let (key, catalog) = self.catalog.as_ref().filter(|_| self.goes_by_newest_catalog())?;
        let is_current = Arc::ptr_eq(&key.snapshot, &self.services.catalog.current()?)
            && key.settings_version == self.shared.settings.lock().version();
        is_current.then(|| catalog.clone())
    }

    /// Differs between any two catalogs of the session.
    pub(crate) fn catalog_epoch(&self) -> u64 {
        self.catalog.as_ref().map_or(0, |(key, _)| key.number)
    }
}
