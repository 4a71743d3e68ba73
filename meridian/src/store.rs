//! Opens a cell's directory.

use anyhow::Context;
use cell::{
    buffer::BufferedStore,
    cache::CachedStore,
    log::{LogOptions, RaftEngineLog},
    store::{FjallStore, StoreOptions},
};
use control::identity::Stores;
use runtime::{PhysicalClock, SystemClock};
use std::path::Path;
use std::sync::{Arc, Weak};

/// Environment variable with which a test shows that without syncs rows are lost. No help text names it.
const SKIP_SYNC: &str = "MERIDIAN_UNSAFE_SKIP_SYNC";

/// Opens (or makes) the directory.
///
/// # Errors
/// It is in use, corrupt, or of a newer version; the text says which.
pub fn open(dir: &Path, state: &StoreOptions, log: LogOptions) -> anyhow::Result<Stores> {
    Ok(open_resizable(dir, state, log)?.0)
}

/// Resizes the caches of a store, and does not keep it open.
pub struct Caches {
    rows: Weak<CachedStore<BufferedStore<FjallStore>>>,
    log: Weak<RaftEngineLog>,
}

impl Caches {
    pub fn resize(&self, row_cache_bytes: u64, log_cache_bytes: usize) {
        if let (Some(rows), Some(log)) = (self.rows.upgrade(), self.log.upgrade()) {
            rows.resize(row_cache_bytes);
            log.resize_cache(log_cache_bytes);
        }
    }
}

/// As `open`, with its caches.
pub fn open_resizable(dir: &Path, state: &StoreOptions, log: LogOptions) -> anyhow::Result<(Stores, Caches)> {
    let place = || dir.display().to_string();
    let log = may_skip_sync(log)?;
    let store = FjallStore::open(&dir.join("state"), state).with_context(place)?;
    let store = BufferedStore::new(store, state.buffer_bytes()).with_flusher().with_context(place)?;
    let state = Arc::new(CachedStore::new(store, state.row_cache_bytes));
    let log = Arc::new(RaftEngineLog::open(&dir.join("log"), log).with_context(place)?);
    log.complete_on_runtime().with_context(place)?;

    let caches = Caches { rows: Arc::downgrade(&state), log: Arc::downgrade(&log) };
    let stores = Stores::load(state, log, SystemClock.wall_ns() / 1_000_000).with_context(place)?;
    Ok((stores, caches))
}

/// Turns syncs of the log off if the test's variable is set: loudly, and only in builds with debug assertions.
fn may_skip_sync(log: LogOptions) -> anyhow::Result<LogOptions> {
    if std::env::var_os(SKIP_SYNC).is_none() {
        return Ok(log);
    }
    anyhow::ensure!(
        cfg!(debug_assertions),
        "{SKIP_SYNC} is set, and this build does not run without syncs; unset it"
    );
    tracing::error!("{SKIP_SYNC} is set: NOTHING IS SYNCED, and a loss of power loses acknowledged rows");
    Ok(LogOptions { sync: false, ..log })
}
