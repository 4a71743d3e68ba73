//! The entries of the next data file, while a writer collects them.
//!
//! A large value becomes a patch if the buffer's last whole value belongs to the same key. Patches have their own budget, so a row that
//! is larger than a file still shares that file with its later versions. Entries are copied, because a slice would keep a whole reply in
//! memory, with the values that the patches have replaced.

use crate::entries::Entry;
use crate::patch;
use crate::repository::Series;
use kv::Timestamp;
use kv::changes::Version;
use std::collections::VecDeque;
use std::ops::Range;

/// Each entry counts for this much more than its key and value, since sorting needs memory for it.
const ENTRY_OVERHEAD_BYTES: usize = size_of::<Version>();

#[derive(Default)]
pub(crate) struct Buffer {
    packed: Vec<u8>,
    whole_bytes: usize,
    patch_bytes: usize,
    last_key: Vec<u8>,
    last_at: Timestamp,
    /// The position in `packed` of the last whole value.
    base: Range<usize>,
    /// Once the patches of a base would outweigh it, the next value is stored whole. A lasting change is then no longer repeated.
    base_patch_bytes: usize,
    /// Sorting could separate a patch from its base, so a buffer never has both patches and unordered entries.
    is_unordered: bool,
}

impl Buffer {
    pub(crate) fn bytes(&self) -> usize {
        self.whole_bytes + self.patch_bytes
    }

    pub(crate) fn into_packed(self) -> Vec<u8> {
        self.packed
    }

    /// Takes versions from the front, until one belongs into the next file. An empty buffer takes at least one.
    pub(crate) fn fill(&mut self, series: &Series, versions: &mut VecDeque<Version>) {
        while versions.front().is_some_and(|version| self.add(series, version)) {
            versions.pop_front();
        }
    }

    fn add(&mut self, series: &Series, version: &Version) -> bool {
        let file_bytes = series.sizes.file_bytes;
        let is_in_order = (&version.key[..], version.at) > (&self.last_key[..], self.last_at);
        if self.patch_bytes > file_bytes / 2 || (self.patch_bytes > 0 && !is_in_order) {
            return false;
        }
        self.is_unordered |= !is_in_order;

        let entry = Entry { key: &version.key, at: version.at, value: version.value.as_deref(), base: None };
        let value_bytes = entry.value.map_or(0, <[u8]>::len);
        match self.patch_for(series, &entry) {
            Some(patch) => {
                Entry { key: &[], value: Some(&patch), ..entry }.append_to(&mut self.packed);
                self.base_patch_bytes += patch.len();
                self.patch_bytes += ENTRY_OVERHEAD_BYTES + patch.len();
                runtime::background::offer_core();
            }
            None if self.whole_bytes >= file_bytes => return false,
            None => {
                entry.append_to(&mut self.packed);
                (self.base, self.base_patch_bytes) = (self.packed.len() - value_bytes..self.packed.len(), 0);
                self.whole_bytes += ENTRY_OVERHEAD_BYTES + entry.key.len() + value_bytes;
                self.last_key.clear();
                self.last_key.extend_from_slice(entry.key);
            }
        }
        self.last_at = version.at;
        true
    }

    fn patch_for(&self, series: &Series, entry: &Entry<'_>) -> Option<Vec<u8>> {
        if !series.writes_patches || self.is_unordered || entry.key != self.last_key {
            return None;
        }
        let bytes_max = (self.base.len() - self.base_patch_bytes).min(series.sizes.file_bytes / 4);
        patch::make(&self.packed[self.base.clone()], entry.value?, bytes_max)
    }
}
