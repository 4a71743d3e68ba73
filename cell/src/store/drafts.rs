//! Files of tables that were written before their blocks were committed.
//!
//! A draft is found by the whole content of its block, so it can never stand in for another. Its file belongs to no tree: it goes with
//! the draft, or after a crash at the next start.

use kv::block::Block;
use lsm_tree::Checksum;
use parking_lot::Mutex;
use std::{
    path::{Path, PathBuf},
    sync::{Arc, Weak},
};

/// A table that is written and synced.
pub(super) struct TableFile {
    pub path: PathBuf,
    pub checksum: Checksum,
}

pub(super) struct DraftedTable {
    block: Block,
    /// Locked while the file is being written. `None`: that has failed, or the file was taken.
    file: Mutex<Option<TableFile>>,
}

impl Drop for DraftedTable {
    fn drop(&mut self) {
        if let Some(file) = self.file.get_mut().take() {
            discard(&file.path);
        }
    }
}

/// Removes a file that belongs to no tree.
pub(super) fn discard(path: &Path) {
    if let Err(error) = std::fs::remove_file(path) {
        tracing::warn!(path = %path.display(), %error, "an unused table may stay until the next start");
    }
}

/// The drafts of one store.
#[derive(Default)]
pub(super) struct Drafts(Mutex<Vec<Weak<DraftedTable>>>);

impl Drafts {
    pub fn add(&self, block: &Block, write: impl FnOnce() -> Option<TableFile>) -> Arc<DraftedTable> {
        let draft = Arc::new(DraftedTable { block: block.clone(), file: Mutex::default() });
        let mut file = draft.file.lock();
        {
            let mut drafts = self.0.lock();
            drafts.retain(|other| other.strong_count() > 0);
            drafts.push(Arc::downgrade(&draft));
        }

        *file = write();
        drop(file);
        draft
    }

    /// Takes the file of a block. If that is still being written, it waits.
    pub fn take(&self, block: &Block) -> Option<TableFile> {
        let drafts: Vec<_> = self.0.lock().iter().filter_map(Weak::upgrade).collect();
        drafts.iter().filter(|draft| draft.block == *block).find_map(|draft| draft.file.lock().take())
    }
}
