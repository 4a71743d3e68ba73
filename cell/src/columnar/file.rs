//! The file of one segment, and the cache of its columns.
//!
//! ```text
//! magic | length of the head u32 | its checksum u32 | head | keys | column | column ...        little-endian
//! ```
//! Keys and columns are compressed and checked one by one, so a scan reads only those that it names. The head stays in memory.

use super::files::SegmentFiles;
use crate::compress;
use kv::{
    Bytes, Span, Timestamp,
    program::columnar::{EncodedColumn, Keys, SegmentColumns, Unreadable},
    reply::Row,
};
use prost::Message;
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

const MAGIC: [u8; 8] = *b"MRDNSEG1";
const PRELUDE_BYTES: usize = 16;
/// A head with the most columns and the longest keys is far smaller.
const HEAD_BYTES_MAX: usize = 16 << 20;
/// What the cache expects of a column, and what it counts for one besides its bytes.
const COLUMN_BYTES_USUAL: u64 = 64 << 10;
const CACHED_OVERHEAD_BYTES: u64 = 128;

/// What a file says of its rows.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Origin {
    /// It has all rows of this span, as they are at `at`.
    #[prost(message, required, tag = "1")]
    pub span: Span,
    #[prost(message, required, tag = "2")]
    pub at: Timestamp,
    /// See `Kept::repairs`.
    #[prost(uint64, tag = "3")]
    pub repairs: u64,
    /// See `SegmentEncoder::version`.
    #[prost(uint32, tag = "4")]
    pub version: u32,
    /// A wider span was wanted, and did not fit.
    #[prost(bool, tag = "5")]
    pub is_cut_short: bool,
}

#[derive(Clone, PartialEq, Message)]
struct Head {
    #[prost(message, required, tag = "1")]
    origin: Origin,
    #[prost(uint32, tag = "2")]
    rows: u32,
    #[prost(uint64, tag = "3")]
    row_bytes: u64,
    #[prost(message, required, tag = "4")]
    keys: Extent,
    /// By id.
    #[prost(message, repeated, tag = "5")]
    columns: Vec<Extent>,
}

/// Where the keys or a column lie, counted from the end of the head.
#[derive(Clone, PartialEq, Message)]
struct Extent {
    #[prost(uint32, tag = "1")]
    column_id: u32,
    #[prost(uint64, tag = "2")]
    offset: u64,
    #[prost(uint32, tag = "3")]
    len: u32,
    #[prost(fixed32, tag = "4")]
    checksum: u32,
    #[prost(bytes = "vec", tag = "5")]
    summary: Vec<u8>,
}

/// The number of a file, and the offset of an extent.
type Place = (u64, u64);

#[derive(Clone)]
struct ByBytes;

impl quick_cache::Weighter<Place, Bytes> for ByBytes {
    fn weight(&self, _: &Place, bytes: &Bytes) -> u64 {
        bytes.len() as u64 + CACHED_OVERHEAD_BYTES
    }
}

/// The files of a cell, with the columns that were read lately.
pub(crate) struct CachedFiles {
    pub files: Arc<dyn SegmentFiles>,
    cache: quick_cache::sync::Cache<Place, Bytes, ByBytes>,
}

impl CachedFiles {
    pub fn new(files: Arc<dyn SegmentFiles>, cache_bytes: u64) -> CachedFiles {
        let columns = (cache_bytes / COLUMN_BYTES_USUAL).max(1) as usize;
        CachedFiles { files, cache: quick_cache::sync::Cache::with_weighter(columns, cache_bytes, ByBytes) }
    }

    pub fn resize(&self, cache_bytes: u64) {
        self.cache.set_capacity(cache_bytes);
    }
}

pub(crate) struct SegmentFile {
    /// No two files of one process have the same.
    pub number: u64,
    head: Head,
    /// Where the head ends.
    body_at: u64,
    home: Arc<CachedFiles>,
    is_damaged: AtomicBool,
}

fn damage(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

impl SegmentFile {
    /// # Errors
    /// The disk's. A part of the file may have been written.
    pub fn write(
        home: &Arc<CachedFiles>,
        number: u64,
        origin: Origin,
        rows: &[Row],
        mut columns: Vec<EncodedColumn>,
    ) -> io::Result<SegmentFile> {
        let mut body = Vec::new();
        let mut add = |EncodedColumn { id, bytes, summary }: EncodedColumn| {
            let (offset, packed) = (body.len() as u64, compress::compress(&bytes));
            body.extend_from_slice(&packed);
            Extent {
                column_id: id,
                offset,
                len: packed.len() as u32,
                checksum: crc32fast::hash(&packed),
                summary,
            }
        };
        let keys = add(EncodedColumn { id: 0, bytes: Keys::encode(rows), summary: Vec::new() });
        columns.sort_by_key(|column| column.id);
        let columns = columns.into_iter().map(add).collect();

        let row_bytes = rows.iter().map(|row| (row.key.len() + row.value.len()) as u64).sum();
        let head = Head { origin, rows: rows.len() as u32, row_bytes, keys, columns };
        let encoded = head.encode_to_vec();
        let (len, checksum) = ((encoded.len() as u32).to_le_bytes(), crc32fast::hash(&encoded).to_le_bytes());
        home.files.write(number, &[&MAGIC[..], &len[..], &checksum[..], &encoded[..], &body[..]].concat())?;
        Ok(SegmentFile::new(home, number, head, encoded.len()))
    }

    /// Reads the head, and sees that the file is long enough.
    ///
    /// # Errors
    /// It cannot be read, or is damaged.
    pub fn open(home: &Arc<CachedFiles>, number: u64) -> io::Result<SegmentFile> {
        let mut prelude = [0; PRELUDE_BYTES];
        home.files.read(number, 0, &mut prelude)?;
        let [magic @ .., l0, l1, l2, l3, c0, c1, c2, c3] = prelude;
        let len = u32::from_le_bytes([l0, l1, l2, l3]) as usize;
        if magic != MAGIC || len > HEAD_BYTES_MAX {
            return Err(damage("it is no segment"));
        }

        let mut encoded = vec![0; len];
        home.files.read(number, PRELUDE_BYTES as u64, &mut encoded)?;
        if crc32fast::hash(&encoded) != u32::from_le_bytes([c0, c1, c2, c3]) {
            return Err(damage("its head does not match its checksum"));
        }
        let head = Head::decode(&encoded[..]).map_err(|_| damage("its head does not decode"))?;

        let file = SegmentFile::new(home, number, head, len);
        home.files.read(number, file.bytes() - 1, &mut [0])?;
        Ok(file)
    }

    fn new(home: &Arc<CachedFiles>, number: u64, head: Head, head_len: usize) -> SegmentFile {
        let body_at = (PRELUDE_BYTES + head_len) as u64;
        SegmentFile { number, head, body_at, home: home.clone(), is_damaged: AtomicBool::new(false) }
    }

    pub fn origin(&self) -> &Origin {
        &self.head.origin
    }

    /// What its keys and values take as rows.
    pub fn row_bytes(&self) -> u64 {
        self.head.row_bytes
    }

    /// What it takes on the disk.
    pub fn bytes(&self) -> u64 {
        let last = self.head.columns.last().unwrap_or(&self.head.keys);
        self.body_at + last.offset + u64::from(last.len)
    }

    /// Whether a read has failed.
    pub fn is_damaged(&self) -> bool {
        self.is_damaged.load(Ordering::Relaxed)
    }

    /// Removes the file and what is cached of it. Reads that are under way fail.
    ///
    /// # Errors
    /// The disk's.
    pub fn remove(&self) -> io::Result<()> {
        self.is_damaged.store(true, Ordering::Relaxed);
        for extent in self.head.columns.iter().chain([&self.head.keys]) {
            self.home.cache.remove(&(self.number, extent.offset));
        }
        self.home.files.remove(self.number)
    }

    /// The keys and all columns, past the cache.
    pub(super) fn read_all(&self) -> io::Result<Vec<Bytes>> {
        self.head.columns.iter().chain([&self.head.keys]).map(|extent| self.read(extent)).collect()
    }

    fn extent_of(&self, id: u32) -> Option<&Extent> {
        let found = self.head.columns.binary_search_by_key(&id, |extent| extent.column_id);
        found.ok().map(|at| &self.head.columns[at])
    }

    fn cached(&self, extent: &Extent) -> Result<Bytes, Unreadable> {
        let place = (self.number, extent.offset);
        if let Some(bytes) = self.home.cache.get(&place) {
            return Ok(bytes);
        }
        let bytes = self.read(extent).map_err(|error| self.note_damage(&error))?;
        self.home.cache.insert(place, bytes.clone());
        Ok(bytes)
    }

    fn read(&self, extent: &Extent) -> io::Result<Bytes> {
        let mut packed = vec![0; extent.len as usize];
        self.home.files.read(self.number, self.body_at + extent.offset, &mut packed)?;
        if crc32fast::hash(&packed) != extent.checksum {
            return Err(damage("a column does not match its checksum"));
        }
        compress::expand(&packed).map_err(io::Error::other)
    }

    fn note_damage(&self, error: &io::Error) -> Unreadable {
        if !self.is_damaged.swap(true, Ordering::Relaxed) {
            tracing::warn!(file = self.number, %error, "a file of a columnar copy is built anew");
        }
        Unreadable
    }
}

impl SegmentColumns for SegmentFile {
    fn rows(&self) -> usize {
        self.head.rows as usize
    }

    fn keys(&self) -> Result<Keys, Unreadable> {
        let keys = Keys::decode(self.cached(&self.head.keys)?).filter(|keys| keys.count() == self.rows());
        keys.ok_or_else(|| self.note_damage(&damage("its keys do not decode")))
    }

    fn column(&self, id: u32) -> Result<Option<Bytes>, Unreadable> {
        self.extent_of(id).map(|extent| self.cached(extent)).transpose()
    }

    fn summary(&self, id: u32) -> Option<&[u8]> {
        self.extent_of(id).map(|extent| &extent.summary[..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::columnar::files::MemoryFiles;

    type Content = (Origin, Vec<Bytes>, Option<Bytes>, Option<Bytes>, Option<Vec<u8>>);

    fn content(files: &MemoryFiles) -> Option<Content> {
        let file =
            SegmentFile::open(&Arc::new(CachedFiles::new(Arc::new(files.clone()), 1 << 20)), 1).ok()?;
        let keys = file.keys().ok()?;
        let keys = (0..file.rows()).map(|row| keys.key(row)).collect();
        let (second, fifth) = (file.column(2).ok()?, file.column(5).ok()?);
        assert_eq!(file.column(3), Ok(None));
        Some((file.origin().clone(), keys, second, fifth, file.summary(5).map(<[u8]>::to_vec)))
    }

    #[test]
    fn a_file_reads_back_and_every_flipped_or_missing_byte_is_found() {
        let files = MemoryFiles::default();
        let home = Arc::new(CachedFiles::new(Arc::new(files.clone()), 1 << 20));
        let origin = Origin { span: Span::new("a", "z"), at: Timestamp::new(9, 1), ..Default::default() };
        let rows = ["b", "cd"].map(|key| Row { key: key.into(), value: "row".into() });
        let column = |id, text: &str| EncodedColumn { id, bytes: text.into(), summary: vec![id as u8] };
        let columns = vec![column(5, "fifth"), column(2, "second")];
        let written = SegmentFile::write(&home, 1, origin.clone(), &rows, columns).unwrap();

        let whole = files.0.lock()[&1].clone();
        assert_eq!(written.bytes(), whole.len() as u64);
        let wanted: Content = (
            origin,
            vec!["b".into(), "cd".into()],
            Some("second".into()),
            Some("fifth".into()),
            Some(vec![5]),
        );
        assert_eq!(content(&files), Some(wanted));

        for at in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[at] ^= 0x10;
            for damaged in [flipped, whole[..at].to_vec()] {
                files.0.lock().insert(1, damaged);
                assert_eq!(content(&files), None, "byte {at}");
            }
        }
    }
}
