//! Reads entries from raft-engine's files, around two faults of its version 0.4.2.
//!
//! - A read looks up where entries lie and then reads the files without a lock. If a purge moves the entries in between, the
//!   read reports corruption. Source: tikv/tikv issue 17383.
//! - Each thread caches the last block that it read, by file number and offset but not by engine. With several cells in one
//!   process, a thread could get the entries of another cell.

use super::{Inner, log_error};
use crate::{panics, seam::StoreError};
use kv::RangeId;
use raft_engine::MessageExt;
use raft_proto::eraftpb::Entry;
use std::{
    cell::OnceCell,
    ops::Range,
    sync::atomic::{AtomicU64, Ordering},
};

/// Reads of the same entries before they count as damaged. One purge moves an entry at most twice.
const TRIES_MAX: usize = 4;

/// Tells the engines of one process apart.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct EngineId(u64);

impl EngineId {
    pub(super) fn unused() -> EngineId {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        EngineId(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}

thread_local! {
    /// The one engine whose blocks this thread caches.
    static READS_FOR: OnceCell<EngineId> = const { OnceCell::new() };
}

/// The entries at `indexes`, up to about `bytes_max`.
pub(super) fn entries<M: MessageExt<Entry = Entry>>(
    log: &Inner,
    group: RangeId,
    indexes: Range<u64>,
    bytes_max: usize,
) -> Result<Vec<Entry>, StoreError> {
    let Range { start, end } = indexes;
    let once = || {
        let mut found = Vec::new();
        let fetch = || log.engine.fetch_entries_to::<M>(group.0, start, end, Some(bytes_max), &mut found);
        panics::catch(fetch).map_err(StoreError::Corrupt)?.map_err(log_error)?;
        Ok(found)
    };

    let mut damage = String::new();
    for _ in 0..TRIES_MAX {
        match with_own_cache(log.id, once) {
            Err(StoreError::Corrupt(text)) => damage = text,
            other => return other,
        }
    }
    Err(StoreError::Corrupt(format!("{group}, entries {start} to {end}: {damage}")))
}

/// Runs `read` on a thread that has read for no other engine. In a process with one cell that is always the calling thread.
fn with_own_cache(
    engine: EngineId,
    read: impl FnOnce() -> Result<Vec<Entry>, StoreError> + Send,
) -> Result<Vec<Entry>, StoreError> {
    if READS_FOR.with(|owner| *owner.get_or_init(|| engine) == engine) {
        return read();
    }

    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("log-read".to_owned()).spawn_scoped(scope, read);
        let thread = thread.map_err(|e| StoreError::Io(format!("cannot start thread log-read: {e}")))?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
