//! Reads a segment from wherever its file lies, for `audit`.

use super::file::{CachedFiles, SegmentFile};
use super::files::SegmentFiles;
use kv::Span;
use std::{fs::File, io, os::unix::fs::FileExt, sync::Arc};

/// No column is cached.
const CACHE_BYTES: u64 = 1 << 20;

/// Stands for every number.
struct OneFile(File);

impl SegmentFiles for OneFile {
    fn list(&self) -> io::Result<Vec<u64>> {
        Ok(vec![0])
    }

    fn write(&self, _: u64, _: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn read(&self, _: u64, offset: u64, into: &mut [u8]) -> io::Result<()> {
        self.0.read_exact_at(into, offset)
    }

    fn remove(&self, _: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// The keys of which a file has the rows. `None`: it is no whole segment.
pub(crate) fn span_of_segment(file: File) -> Option<Span> {
    let home = Arc::new(CachedFiles::new(Arc::new(OneFile(file)), CACHE_BYTES));
    SegmentFile::open(&home, 0).ok().map(|segment| segment.origin().span.clone())
}

/// The keys and all columns of a file, decompressed. `None`: it is no whole segment.
pub(crate) fn columns_of_segment(file: File) -> Option<Vec<kv::Bytes>> {
    let home = Arc::new(CachedFiles::new(Arc::new(OneFile(file)), CACHE_BYTES));
    SegmentFile::open(&home, 0).and_then(|segment| segment.read_all()).ok()
}

/// The bytes of a segment with one row.
#[cfg(test)]
pub(crate) fn segment_with(key: kv::Key) -> Vec<u8> {
    let files = super::files::MemoryFiles::default();
    let home = Arc::new(CachedFiles::new(Arc::new(files.clone()), CACHE_BYTES));
    let origin = super::file::Origin { span: Span::prefix(&key), ..Default::default() };
    let rows = [kv::reply::Row { key, value: "row".into() }];
    SegmentFile::write(&home, 0, origin, &rows, Vec::new()).unwrap();
    files.0.lock().remove(&0).unwrap()
}
