//! Verifies the tables of versions and large values against the checksums in the tree's manifest, and drops damaged ones.
//!
//! It reads the files themselves, so the cache of blocks neither hides damage nor is emptied by the scrub.

use super::{FjallStore, store_error};
use crate::seam::{CheckedFile, StoreError};
use fjall::AbstractTree;
use kv::{Bytes, Span, command::Keyspace, key};
use lsm_tree::Table;
use std::{fs::File, io, io::Read, path::Path};
use xxhash_rust::xxh3::Xxh3;

const READ_BYTES: usize = 256 << 10;
/// What Linux answers for a sector that cannot be read.
const EIO: i32 = 5;
/// Each keyspace numbers its tables from zero, so an offset makes the numbers of their files distinct.
const SCRUBBED: [(Keyspace, u64); 2] = [(Keyspace::Versions, 0), (Keyspace::Values, 1 << 62)];

impl FjallStore {
    /// See `StateStore::check_file`.
    pub(super) fn check_table(&self, within: &Span, from: u64) -> Option<CheckedFile> {
        // The clone keeps the file, also if a compaction replaces it meanwhile.
        let (number, table) = SCRUBBED.into_iter().find_map(|(keyspace, offset)| {
            let version = self.keyspace(keyspace).tree.current_version();
            let due = version
                .iter_tables()
                .filter(|table| offset + table.id() >= from && span_of(table).overlaps(within));
            due.min_by_key(|table| table.id()).map(|table| (offset + table.id(), table.clone()))
        })?;

        let name = table.path.display();
        let (bytes, damage) = match checksum(&table.path) {
            Ok((bytes, sum)) if sum == table.checksum().into_u128() => (bytes, None),
            Ok((bytes, _)) => (bytes, Some(format!("{name} does not match its checksum"))),
            Err(error) if error.raw_os_error() == Some(EIO) || error.kind() == io::ErrorKind::NotFound => {
                (0, Some(format!("{name}: {error}")))
            }
            Err(error) => {
                // Such as too many open files: it says nothing about this one.
                tracing::warn!(%error, "{name} was not checked");
                (0, None)
            }
        };
        Some(CheckedFile { number, bytes, span: span_of(&table), damage })
    }

    /// See `StateStore::drop_files`. It waits for the compactions that run.
    pub(super) fn drop_tables(&self, within: &Span) -> Result<(), StoreError> {
        self.check()?;
        SCRUBBED.into_iter().try_for_each(|(keyspace, _)| {
            let tree = &self.keyspace(keyspace).tree;
            tree.drop_range::<&[u8], _>(&within.start[..]..&within.end[..])
                .map_err(|error| store_error(error.into()))
        })
    }
}

fn span_of(table: &Table) -> Span {
    let keys = &table.metadata.key_range;
    Span::new(Bytes::copy_from_slice(keys.min()), key::next(keys.max()))
}

/// The length of a file, and its hash as lsm-tree computes it.
fn checksum(path: &Path) -> io::Result<(u64, u128)> {
    let (mut file, mut buffer) = (File::open(path)?, vec![0; READ_BYTES]);
    let (mut bytes, mut hash) = (0, Xxh3::new());
    loop {
        let read = file.read(&mut buffer)?;
        if read == 0 {
            return Ok((bytes, hash.digest128()));
        }
        hash.update(&buffer[..read]);
        bytes += read as u64;
        runtime::background::offer_core();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        seam::{StateReader, StateStore},
        store::{StoreOptions, standard},
    };
    use kv::{Timestamp, block::BlockBuilder};
    use std::os::unix::fs::FileExt;

    #[test]
    fn any_flipped_byte_is_found_and_only_its_table_is_dropped() {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(dir.path(), &StoreOptions::small()).unwrap();
        for keys in ["abc", "xyz"] {
            let mut block = BlockBuilder::default();
            keys.bytes().for_each(|key| block.push(&[key], Some(b"value")));
            store.ingest(&block.finish(Timestamp::new(1, 0))).unwrap();
        }
        let all = Span::new("a", "zz");
        let first = store.check_file(&all, 0).unwrap();
        let second = store.check_file(&all, first.number + 1).unwrap();
        assert_eq!((&first.damage, &second.damage), (&None, &None));
        assert!(store.check_file(&all, second.number + 1).is_none());

        let folder =
            standard(store.keyspace(Keyspace::Versions)).config.path.join(lsm_tree::file::TABLES_FOLDER);
        let file =
            File::options().read(true).write(true).open(folder.join(first.number.to_string())).unwrap();
        let flip = |at: u64| {
            let mut byte = [0];
            file.read_exact_at(&mut byte, at).unwrap();
            file.write_all_at(&[!byte[0]], at).unwrap();
        };
        for at in (0..first.bytes).step_by(37) {
            flip(at);
            assert!(store.check_file(&all, 0).unwrap().damage.is_some(), "byte {at}");
            flip(at);
        }

        flip(40);
        store.drop_files(&first.span).unwrap();
        let left: Vec<u8> =
            store.range(Keyspace::Versions, &[], &[], false).map(|row| row.unwrap().0[0]).collect();
        assert_eq!(left, b"xyz");
    }
}
