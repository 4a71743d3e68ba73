//! Data files: versions by key, and for each key the oldest first.
//!
//! ```text
//! header  block  block  ...  index          each block and the index is a frame
//! ```
//! All versions that a file has of one key lie in one block. The files of a layer may overlap.

use crate::entries::Entry;
use crate::error::{Error, Flaw, Result, demand};
use crate::keys::Keys;
use crate::object::{Builder, Content, Format, HEADER_BYTES, Header, OBJECT_BYTES_MAX, Opener};
use crate::references::has_references;
use crate::repository::Series;
use kv::changes::Version;
use kv::{Bytes, Key};
use prost::Message;
use runtime::background::Class;
use std::ops::Range;
use std::sync::Arc;

/// What a manifest says of a data file.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct FileRef {
    /// With its salt, it tells this file from any other. A reader of blocks need not fetch it.
    #[prost(bytes = "bytes", tag = "1")]
    pub header: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub first: Key,
    #[prost(bytes = "bytes", tag = "3")]
    pub last: Key,
    #[prost(uint64, tag = "4")]
    pub index_offset: u64,
    #[prost(uint64, tag = "5")]
    pub stored_bytes: u64,
    #[prost(uint32, tag = "6")]
    pub plain_bytes: u32,
    #[prost(uint64, tag = "7")]
    pub versions: u64,
}

impl FileRef {
    pub(crate) fn is_plausible(&self) -> bool {
        self.header.len() == HEADER_BYTES
            && self.first <= self.last
            && self.index_offset < self.stored_bytes
            && self.stored_bytes <= OBJECT_BYTES_MAX as u64
    }
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Index {
    #[prost(message, repeated, tag = "1")]
    pub blocks: Vec<BlockRef>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct BlockRef {
    #[prost(bytes = "bytes", tag = "1")]
    pub first: Key,
    #[prost(uint64, tag = "2")]
    pub offset: u64,
    #[prost(uint32, tag = "3")]
    pub plain_bytes: u32,
}

impl Index {
    /// The positions of the blocks that may have keys in `[start, end)`.
    pub(crate) fn blocks_between(&self, start: &Key, end: &Key) -> Range<usize> {
        let first = self.blocks.partition_point(|block| block.first <= *start).saturating_sub(1);
        first..self.blocks.partition_point(|block| block.first < *end)
    }

    fn fits(&self, file: &FileRef) -> bool {
        let ascends = |pair: &[BlockRef]| pair[0].first < pair[1].first && pair[0].offset < pair[1].offset;
        self.blocks.first().is_some_and(|block| block.first == file.first)
            && self.blocks.last().is_some_and(|block| block.offset < file.index_offset)
            && self.blocks.windows(2).all(ascends)
    }
}

/// Makes a file of `versions`, of which there is at least one.
pub(crate) fn encode(series: &Series, domicile_id: u32, mut versions: Vec<Version>) -> (Bytes, FileRef) {
    versions.sort_unstable_by(|a, b| a.key.cmp(&b.key).then(a.at.cmp(&b.at)));
    versions.dedup_by(|a, b| a.at == b.at && a.key == b.key);

    let format = if versions.iter().any(has_references) { Format::WithReferences } else { series.format };
    let mut builder = Builder::new(format, Content::Data, domicile_id, &series.keys, &*series.entropy);
    let (mut index, mut block, mut block_start) = (Index::default(), Vec::new(), 0);
    for (position, version) in versions.iter().enumerate() {
        Entry { key: &version.key, at: version.at, value: version.value.as_deref() }.append_to(&mut block);
        let is_full = block.len() >= series.sizes.block_bytes;
        if versions.get(position + 1).is_none_or(|next| is_full && next.key != version.key) {
            let (first, plain_bytes) = (versions[block_start].key.clone(), block.len() as u32);
            index.blocks.push(BlockRef { first, offset: builder.frame(&block), plain_bytes });
            block.clear();
            block_start = position + 1;
        }
    }
    let index_offset = builder.frame(&index.encode_to_vec());
    let stored = builder.finish();

    // These are copies, because a slice would keep the whole file, or the reply that brought the key, in memory.
    let file = FileRef {
        header: Bytes::copy_from_slice(&stored[..HEADER_BYTES]),
        first: Key::copy_from_slice(&versions[0].key),
        last: Key::copy_from_slice(&versions[versions.len() - 1].key),
        index_offset,
        stored_bytes: stored.len() as u64,
        plain_bytes: index.blocks.iter().map(|block| block.plain_bytes).sum(),
        versions: versions.len() as u64,
    };
    (stored, file)
}

/// A data file in its bucket.
pub(crate) struct DataFile {
    pub series: Series,
    pub path: String,
    pub meta: FileRef,
}

impl DataFile {
    pub(crate) fn error(&self, flaw: Flaw) -> Error {
        flaw.at(self.series.bucket.url(&self.path))
    }

    pub(crate) fn header(&self) -> Result<Header, Flaw> {
        Header::of(&self.meta.header)
    }

    fn keys(&self) -> &Keys {
        &self.series.keys
    }

    async fn fetch(&self, range: Range<u64>) -> Result<Bytes> {
        let wanted = range.end - range.start;
        let stored = self.series.bucket.get(&self.path, Some(range)).await?;
        demand(stored.len() as u64 == wanted, "it is cut off").map_err(|flaw| self.error(flaw))?;
        Ok(stored)
    }

    pub(crate) async fn fetch_index(self: Arc<Self>) -> Result<Index> {
        let stored = self.fetch(self.meta.index_offset..self.meta.stored_bytes).await?;
        Class::Background.run(move || self.open_index(&stored).map_err(|flaw| self.error(flaw))).await
    }

    /// `stored` is the file from its index on.
    pub(crate) fn open_index(&self, stored: &[u8]) -> Result<Index, Flaw> {
        let header = self.header()?;
        let frames = header.frames(stored, self.meta.index_offset)?;
        let index: Index = Opener::new(header, self.keys())?.message(&frames)?;
        demand(index.fits(&self.meta), "its index does not fit it")?;
        Ok(index)
    }

    /// Fetches one block or more, as they are stored.
    pub(crate) async fn fetch_blocks(&self, index: &Index, blocks: Range<usize>) -> Result<Bytes> {
        let end = index.blocks.get(blocks.end).map_or(self.meta.index_offset, |block| block.offset);
        self.fetch(index.blocks[blocks.start].offset..end).await
    }

    /// Opens one block or more, and gives each to `visit` with its entries.
    pub(crate) fn open_blocks(
        &self,
        blocks: &[BlockRef],
        stored: &[u8],
        mut visit: impl FnMut(&BlockRef, Bytes) -> Result<(), Flaw>,
    ) -> Result<(), Flaw> {
        let header = self.header()?;
        let frames = header.frames(stored, blocks[0].offset)?;
        demand(frames.len() == blocks.len(), "its index does not fit it")?;

        let mut opener = Opener::new(header, self.keys())?;
        for (frame, block) in frames.iter().zip(blocks) {
            let fits = frame.offset == block.offset && frame.plain_bytes == block.plain_bytes as usize;
            demand(fits, "its index does not fit it")?;
            visit(block, opener.open(frame)?)?;
            runtime::background::offer_core();
        }
        Ok(())
    }
}
