//! Frees flushed memtables and deletes compacted files as soon as no snapshot needs them.
//!
//! fjall does that only when it seals the next memtable. Until then a store keeps a memtable too many, and after a load it may keep its
//! data twice. fjall also does it under the lock that every read and write of the tree takes.

use crate::seam::StoreError;
use fjall::{AbstractTree, Database, Keyspace};
use runtime::watch;
use std::{sync::mpsc, thread::JoinHandle, time::Duration};

/// fjall looks for the oldest open snapshot whenever so many have been closed, and has no call for it.
/// Source: fjall 3.1.13, snapshot_tracker.rs.
const SNAPSHOTS_PER_LOOK: usize = 10_000;
/// The least time between two sweeps.
const PAUSE: Duration = Duration::from_millis(200);

/// A thread that keeps the database open until it is stopped.
pub(super) struct Sweeper {
    wake: mpsc::SyncSender<()>,
    thread: JoinHandle<()>,
}

impl Sweeper {
    pub fn start(database: Database, keyspaces: Vec<Keyspace>) -> Result<Sweeper, StoreError> {
        let (wake, woken) = mpsc::sync_channel(1);
        let thread = watch::thread("state-sweeper", move || {
            for () in woken {
                if keyspaces.iter().any(|keyspace| keyspace.tree.version_free_list_len() > 0) {
                    sweep(&database, &keyspaces);
                    std::thread::sleep(PAUSE);
                }
            }
        });
        let thread = thread.map_err(|e| StoreError::Io(format!("cannot start thread state-sweeper: {e}")))?;
        Ok(Sweeper { wake, thread })
    }

    /// fjall regards the state before a flush or compaction as needed until a write has followed.
    pub fn note_write(&self) {
        let _ = self.wake.try_send(());
    }

    pub fn stop(self) {
        drop(self.wake);
        drop(self.thread.join());
    }
}

pub(super) fn sweep(database: &Database, keyspaces: &[Keyspace]) {
    (0..SNAPSHOTS_PER_LOOK).for_each(|_| drop(database.snapshot()));
    let unseen = database.supervisor.snapshot_tracker.get_seqno_safe_to_gc();

    for keyspace in keyspaces {
        let mut history = keyspace.tree.get_version_history_lock();
        // This reference postpones the slow part until the lock is free.
        let oldest = history.get_version_for_snapshot(0);
        let swept = history.maintenance(keyspace.path(), unseen);
        drop(history);
        drop(oldest);

        if let Err(error) = swept {
            tracing::warn!(%error, "replaced files of the store are deleted later");
        }
    }
}
