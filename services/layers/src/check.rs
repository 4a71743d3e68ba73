//! Checks a layer without restoring it, one file at a time.

use crate::data::DataFile;
use crate::entries::Entry;
use crate::error::{Flaw, Result, demand};
use crate::manifest::Manifest;
use crate::names::LayerRef;
use crate::object::HEADER_BYTES;
use crate::repository::Series;
use futures::future::BoxFuture;
use kv::Timestamp;
use runtime::background::Class;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// Every file is there, and every byte is as it was written.
    Hashes,
    /// Also decrypts and decompresses all, and checks order, window and number of the versions.
    Decode,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Checked {
    /// The manifest counts as one.
    pub files: u64,
    /// Of the data files.
    pub stored_bytes: u64,
    pub versions: u64,
}

/// # Errors
/// The error names the first file that is not whole.
pub fn check<'a>(series: &'a Series, layer: &LayerRef, depth: Depth) -> BoxFuture<'a, Result<Checked>> {
    let layer = *layer;
    Box::pin(async move {
        let files = Manifest::read(series, layer).await?.data_files(series);
        let mut checked = Checked { files: 1, ..Checked::default() };
        for file in files {
            checked.files += 1;
            checked.stored_bytes += file.meta.stored_bytes;
            checked.versions = checked.versions.saturating_add(file.meta.versions);

            let stored = series.bucket.get(&file.path, None).await?;
            let work = move || check_file(&file, &stored, &layer, depth).map_err(|flaw| file.error(flaw));
            Class::Background.run(work).await?;
        }
        Ok(checked)
    })
}

fn check_file(file: &DataFile, stored: &[u8], layer: &LayerRef, depth: Depth) -> Result<(), Flaw> {
    demand(stored.len() as u64 == file.meta.stored_bytes, "its length is not the one in its manifest")?;
    demand(stored.starts_with(&file.meta.header), "its header is not the one in its manifest")?;
    match depth {
        Depth::Hashes => file.header()?.frames(&stored[HEADER_BYTES..], HEADER_BYTES as u64).map(drop),
        Depth::Decode => decode(file, stored, layer),
    }
}

fn decode(file: &DataFile, stored: &[u8], layer: &LayerRef) -> Result<(), Flaw> {
    let (blocks, index) = stored.split_at(file.meta.index_offset as usize);
    let index = file.open_index(index)?;
    demand(index.blocks[0].offset == HEADER_BYTES as u64, "its index does not fit it")?;

    let domicile = layer.domicile_id.to_be_bytes();
    let (mut last_key, mut last_at, mut versions) = (Vec::<u8>::new(), Timestamp::ZERO, 0);
    file.open_blocks(&index.blocks, &blocks[HEADER_BYTES..], |block, entries| {
        let mut rest = &entries[..];
        let begins_rightly =
            Entry::take(&mut &entries[..])?.is_some_and(|entry| entry.key == &block.first[..]);
        demand(begins_rightly && block.first[..] > last_key[..], "its index does not fit it")?;

        while let Some(entry) = Entry::take(&mut rest)? {
            demand((entry.key, entry.at) > (&last_key[..], last_at), "its versions are out of order")?;
            let belongs = entry.key.starts_with(&domicile) && layer.window.contains(entry.at);
            demand(belongs, "a version does not belong to its layer")?;

            last_key.clear();
            last_key.extend_from_slice(entry.key);
            (last_at, versions) = (entry.at, versions + 1);
        }
        Ok(())
    })?;

    let is_complete = versions == file.meta.versions && last_key[..] == file.meta.last[..];
    demand(is_complete, "its versions are not those in its manifest")
}
