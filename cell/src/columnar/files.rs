//! Where the files of segments lie. None is ever synced: checksums find what a crash has torn.

use crate::store::make_private_directory;
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::PathBuf,
    sync::Arc,
};

const EXTENSION: &str = "segment";

/// Files by number. Every call may wait for the disk.
pub trait SegmentFiles: Send + Sync {
    fn list(&self) -> io::Result<Vec<u64>>;
    fn write(&self, number: u64, bytes: &[u8]) -> io::Result<()>;
    /// Fills `into` from `offset` on.
    fn read(&self, number: u64, offset: u64, into: &mut [u8]) -> io::Result<()>;
    /// A file that is not there counts as removed.
    fn remove(&self, number: u64) -> io::Result<()>;
}

/// A directory that is made when the first file is written. It must go whenever the rows go, for the files are trusted to be of
/// their cluster.
pub struct SegmentDirectory(pub PathBuf);

impl SegmentDirectory {
    fn path(&self, number: u64) -> PathBuf {
        self.0.join(format!("{number}.{EXTENSION}"))
    }
}

impl SegmentFiles for SegmentDirectory {
    fn list(&self) -> io::Result<Vec<u64>> {
        let entries = match fs::read_dir(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };

        let mut numbers = Vec::new();
        for entry in entries {
            let name = entry?.file_name();
            let stem = name.to_str().and_then(|name| name.strip_suffix(EXTENSION)?.strip_suffix('.'));
            numbers.extend(stem.and_then(|stem| stem.parse::<u64>().ok()));
        }
        Ok(numbers)
    }

    fn write(&self, number: u64, bytes: &[u8]) -> io::Result<()> {
        make_private_directory(&self.0).map_err(io::Error::other)?;
        fs::write(self.path(number), bytes)
    }

    fn read(&self, number: u64, offset: u64, into: &mut [u8]) -> io::Result<()> {
        File::open(self.path(number))?.read_exact_at(into, offset)
    }

    fn remove(&self, number: u64) -> io::Result<()> {
        match fs::remove_file(self.path(number)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}

/// Files in memory, for tests. Clones share them, and a test may damage them at will.
#[derive(Clone, Default)]
pub struct MemoryFiles(pub Arc<Mutex<BTreeMap<u64, Vec<u8>>>>);

impl SegmentFiles for MemoryFiles {
    fn list(&self) -> io::Result<Vec<u64>> {
        Ok(self.0.lock().keys().copied().collect())
    }

    fn write(&self, number: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.lock().insert(number, bytes.to_vec());
        Ok(())
    }

    fn read(&self, number: u64, offset: u64, into: &mut [u8]) -> io::Result<()> {
        let files = self.0.lock();
        let file = files.get(&number).ok_or(io::ErrorKind::NotFound)?;
        let bytes = file.get(offset as usize..).and_then(|rest| rest.get(..into.len()));
        into.copy_from_slice(bytes.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn remove(&self, number: u64) -> io::Result<()> {
        self.0.lock().remove(&number);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_comes_with_its_first_file_and_may_vanish() {
        let store = tempfile::tempdir().unwrap();
        let files = SegmentDirectory(store.path().join("columns"));
        assert!(files.list().unwrap().is_empty() && !files.0.exists());

        files.write(7, b"abcdef").unwrap();
        fs::write(files.0.join("notes.txt"), "").unwrap();
        let mut read = [0; 3];
        files.read(7, 2, &mut read).unwrap();
        assert_eq!((files.list().unwrap(), &read), (vec![7], b"cde"));
        assert!(files.read(7, 4, &mut read).is_err());

        fs::remove_dir_all(&files.0).unwrap();
        files.remove(7).unwrap();
        files.write(8, b"").unwrap();
    }
}
