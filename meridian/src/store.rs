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
use std::sync::Arc;

/// Environment variable with which a test shows that without syncs rows are lost. No help text names it.
const SKIP_SYNC: &str = "MERIDIAN_UNSAFE_SKIP_SYNC";

/// Opens (or makes) the directory.
///
/// # Errors
/// It is in use, corrupt, or of a newer version; the text says which.
pub fn open(dir: &Path, state: &StoreOptions, log: LogOptions) -> anyhow::Result<Stores> {
    Ok(open_resizable(dir, state, log)?.0)
}

/// As `open`, with a way to change `row_cache_bytes` that does not keep the store open.
pub fn open_resizable(
    dir: &Path,
    state: &StoreOptions,
    log: LogOptions,
) -> anyhow::Result<(Stores, Box<dyn Fn(u64) + Send>)> {
    let place = || dir.display().to_string();
    let log = may_skip_sync(log)?;
    let store = FjallStore::open(&dir.join("state"), state).with_context(place)?;
    let store = BufferedStore::new(store, state.buffer_bytes()).with_flusher().with_context(place)?;
    let state = Arc::new(CachedStore::new(store, state.row_cache_bytes));
    let log = RaftEngineLog::open(&dir.join("log"), log).with_context(place)?;
    log.complete_on_runtime().with_context(place)?;

    let cached = Arc::downgrade(&state);
    let resize = move |bytes: u64| {
        if let Some(cached) = cached.upgrade() {
            cached.resize(bytes);
        }
    };
    let stores = Stores::load(state, Arc::new(log), SystemClock.wall_ns() / 1_000_000).with_context(place)?;
    Ok((stores, Box::new(resize)))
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
