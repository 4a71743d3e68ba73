//! Which domiciles hide their keys from this process.

use kv::{DomicileDescriptor, DomicileId};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::{collections::BTreeMap, sync::Arc};
use tokio::time::{Duration, Instant};

/// How long a domicile's row is believed.
pub const DOMICILE_TTL_MS: u64 = 30_000;
/// How long it is believed that there is no row (a domicile is made together with its row).
const ABSENT_TTL_MS: u64 = 1_000;
/// Entries kept; all are dropped when there are more.
const DOMICILES_MAX: usize = 10_000;

/// `None`: there is no row.
type Row = Option<Arc<DomicileDescriptor>>;

#[derive(Default)]
pub(super) struct DomicileCache {
    known: Mutex<BTreeMap<DomicileId, (Row, Instant)>>,
    /// Counts invalidations. It changes only under the lock of `known`.
    epoch: AtomicU64,
}

impl DomicileCache {
    /// `None`: not known, or known for too long.
    pub fn get(&self, id: DomicileId) -> Option<Row> {
        let known = self.known.lock();
        known.get(&id).filter(|(_, until)| *until > Instant::now()).map(|(d, _)| d.clone())
    }

    /// Whether the domicile is known to show its ranges to `region`.
    pub fn is_open_to(&self, id: DomicileId, region: &str) -> bool {
        id == DomicileId::SYSTEM
            || self.get(id).is_some_and(|row| row.is_none_or(|d| !d.is_hidden_from(region)))
    }

    /// Whether every replica can serve reads of the present, as far as is known.
    pub fn is_global(&self, id: DomicileId) -> bool {
        self.known.lock().get(&id).is_some_and(|(d, _)| d.as_ref().is_some_and(|d| d.global))
    }

    /// What people call a domicile.
    pub fn name(&self, id: DomicileId) -> String {
        match self.known.lock().get(&id) {
            Some((Some(row), _)) => row.name.clone(),
            _ if id == DomicileId::SYSTEM => "system".to_owned(),
            _ => id.to_string(),
        }
    }

    /// See `Sender::follow_restriction`.
    pub fn follow_restriction(&self, current: &DomicileDescriptor) {
        let mut known = self.known.lock();
        let Some((Some(cached), until)) = known.get_mut(&current.id()) else {
            self.epoch.fetch_add(u64::from(current.hides_keys), Relaxed);
            return;
        };
        if cached.hides_keys != current.hides_keys || current.hides_keys && cached.regions != current.regions
        {
            *until = Instant::now();
            self.epoch.fetch_add(1, Relaxed);
        }
    }

    pub fn epoch(&self) -> u64 {
        self.epoch.load(Relaxed)
    }

    /// Caches a row whose read began at `epoch`, unless an invalidation has overtaken that read.
    pub fn learn(&self, id: DomicileId, row: Row, epoch: u64) {
        let ttl = if row.is_some() { DOMICILE_TTL_MS } else { ABSENT_TTL_MS };
        let mut known = self.known.lock();
        if epoch != self.epoch() {
            return;
        }
        if known.len() >= DOMICILES_MAX {
            known.clear();
        }
        known.insert(id, (row, Instant::now() + Duration::from_millis(ttl)));
    }
}
