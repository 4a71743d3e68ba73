//! Syncs the tables of a compaction in small parts while it writes them.
//!
//! lsm-tree syncs a table once, when it is complete. The disk then writes up to 64 MB at a stretch, and each sync of the Raft log waits
//! behind them. lsm-tree does not say which file a compaction is writing, so this module looks for new files that have grown.

use lsm_tree::{SequenceNumberCounter, TableId, file::TABLES_FOLDER};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    ops::Range,
    path::PathBuf,
};

/// The files are examined whenever the compaction has read this much.
const CHECK_EVERY_BYTES: usize = 128 << 10;
/// Flushes and other compactions create tables too, so the current table may not be the newest.
const NEWEST_TABLES: u64 = 8;

/// The place where one tree creates its tables.
#[derive(Clone)]
pub(super) struct TableFolder {
    path: PathBuf,
    next_id: SequenceNumberCounter,
}

impl TableFolder {
    pub fn of(tree: &lsm_tree::Tree) -> TableFolder {
        TableFolder { path: tree.config.path.join(TABLES_FOLDER), next_id: tree.table_id_counter.clone() }
    }
}

/// The state of one compaction.
pub(super) struct WriteBack {
    folder: TableFolder,
    /// The compaction writes no table with a lower id.
    first_id: TableId,
    unchecked_bytes: usize,
    synced_bytes: BTreeMap<TableId, u64>,
}

impl WriteBack {
    pub fn begin(folder: TableFolder) -> WriteBack {
        WriteBack {
            first_id: folder.next_id.get(),
            folder,
            unchecked_bytes: 0,
            synced_bytes: BTreeMap::new(),
        }
    }

    /// Counts a row, and from time to time syncs the newest tables that have grown by `part_bytes`.
    pub fn count_row(&mut self, row_bytes: usize, part_bytes: u64) {
        self.unchecked_bytes += row_bytes;
        if self.unchecked_bytes >= CHECK_EVERY_BYTES {
            self.unchecked_bytes = 0;
            let end = self.folder.next_id.get();
            self.sync(self.first_id.max(end.saturating_sub(NEWEST_TABLES))..end, part_bytes);
        }
    }

    /// Syncs every table since the compaction's start that has grown by `part_bytes`.
    pub fn finish(mut self, part_bytes: u64) {
        self.sync(self.first_id..self.folder.next_id.get(), part_bytes);
    }

    fn sync(&mut self, ids: Range<TableId>, part_bytes: u64) {
        for id in ids {
            let path = self.folder.path.join(id.to_string());
            let Ok(bytes) = fs::metadata(&path).map(|file| file.len()) else { continue };
            let synced_bytes = self.synced_bytes.entry(id).or_default();
            if bytes >= *synced_bytes + part_bytes {
                *synced_bytes = bytes;
                // Linux reports a failed write to each open descriptor, so the writer's own sync fails too.
                drop(File::open(path).and_then(|file| file.sync_data()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_table_is_synced_each_time_it_has_grown_by_a_part() {
        let dir = tempfile::tempdir().unwrap();
        let folder = TableFolder { path: dir.path().to_owned(), next_id: SequenceNumberCounter::default() };
        let write =
            |id: TableId, bytes: usize| fs::write(dir.path().join(id.to_string()), vec![0; bytes]).unwrap();
        write(folder.next_id.next(), 500);

        let mut write_back = WriteBack::begin(folder.clone());
        let (own, _removed) = (folder.next_id.next(), folder.next_id.next());
        for (bytes, synced) in [(99, 0), (120, 120), (219, 120), (220, 220)] {
            write(own, bytes);
            write_back.count_row(CHECK_EVERY_BYTES, 100);
            assert_eq!(write_back.synced_bytes, BTreeMap::from([(own, synced)]));
        }
    }
}
