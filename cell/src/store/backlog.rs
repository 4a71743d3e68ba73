//! What fjall has yet to do in the background: flushes, compactions, and the removal of journals.

use super::{FjallStore, name, store_error};
use crate::seam::StoreError;
use fjall::AbstractTree;
use kv::command::Keyspace;
use std::time::Duration;

/// fjall halts writers at 4 memtables that wait for their flush.
const SEALED_MEMTABLES_MAX: usize = 3;
/// Bulk writers wait earlier, so that they take little memory and cause no refusal of statements.
const BULK_SEALED_MEMTABLES_MAX: usize = 2;
const BULK_LEVEL_0_RUNS_MAX: usize = 18;
/// The pauses before one batch are bounded, so that other writers cannot starve the installation of a snapshot.
const BULK_PAUSES_MAX: usize = 20;
const BULK_PAUSE: Duration = Duration::from_millis(5);
/// fjall slows writers at 20 runs in level 0, and halts them at 30. Ingested tables may take half of this bound.
const LEVEL_0_RUNS_MAX: usize = 24;
/// Journals pass their bound in ordinary work by the open one and by one that is about to go.
const JOURNAL_SLACK_BYTES: u64 = 128 << 20;
/// No keyspace has a row with this key.
pub(super) const UNUSED_KEY: &[u8] = b"\0";

impl FjallStore {
    /// See `StateStore::backlog`.
    pub(super) fn find_backlog(&self) -> Option<String> {
        // Only a flush starts a compaction. If none runs, refusing writes would keep level 0 as it is for ever.
        let is_compacting = self.database().active_compactions() > 0;
        if !is_compacting {
            self.restart_compactions();
        }

        Keyspace::ALL.into_iter().find_map(|keyspace| {
            let (tree, name) = (&self.keyspace(keyspace).tree, name(keyspace));
            let (sealed, runs) = (tree.sealed_memtable_count(), tree.l0_run_count());
            if sealed >= SEALED_MEMTABLES_MAX {
                Some(format!("{sealed} memtables of {name} wait for the disk (limit {SEALED_MEMTABLES_MAX})"))
            } else if runs >= LEVEL_0_RUNS_MAX && is_compacting {
                Some(format!("{runs} runs of {name} wait for compaction (limit {LEVEL_0_RUNS_MAX})"))
            } else {
                None
            }
        })
    }

    /// Flushes the keyspaces whose level 0 is full. Writers that fjall has halted would never fill another memtable.
    fn restart_compactions(&self) {
        for stored in &self.keyspaces {
            if stored.tree.l0_run_count() >= LEVEL_0_RUNS_MAX
                && stored.sealed_memtable_count() == 0
                && let Err(error) = stored.rotate_memtable()
            {
                self.poison(store_error(error));
            }
        }
    }

    /// See `StateStore::wait_for_flushes`.
    pub(super) fn pace_bulk_writer(&self) {
        for _ in 0..BULK_PAUSES_MAX {
            let has_room = |stored: &fjall::Keyspace| {
                stored.sealed_memtable_count() < BULK_SEALED_MEMTABLES_MAX
                    && (stored.tree.l0_run_count() < BULK_LEVEL_0_RUNS_MAX
                        || self.database().active_compactions() == 0)
            };
            if self.keyspaces.iter().all(has_room) {
                return;
            }
            std::thread::sleep(BULK_PAUSE);
        }
    }

    /// Flushes every keyspace if the journals have outgrown their bound.
    ///
    /// fjall removes a journal when the tables of every keyspace hold a write that is as new. A keyspace whose rows were all
    /// deleted and compacted away has no such table, and gets none while it is idle. Source: fjall-rs/fjall issue 288.
    pub(super) fn bound_journals(&self) -> Result<(), StoreError> {
        let bytes = self.database().journal_disk_space().map_err(store_error)?;
        if bytes <= self.journal_bytes_max + JOURNAL_SLACK_BYTES {
            return Ok(());
        }
        self.flush_all()
    }

    pub(super) fn flush_all(&self) -> Result<(), StoreError> {
        for keyspace in self.keyspaces.iter().filter(|keyspace| keyspace.sealed_memtable_count() == 0) {
            if keyspace.tree.get_highest_memtable_seqno().is_none() {
                // A tombstone gives the flush something new to write, and no reader sees it.
                keyspace.remove(UNUSED_KEY).map_err(store_error)?;
            }
            keyspace.rotate_memtable().map_err(store_error)?;
        }
        Ok(())
    }
}
