//! The cache of newest versions: pages in shards, evicted by the clock algorithm.
//!
//! Only point reads add pages, so a cell that serves no reads of a range keeps nothing of it. A miss reads the store without a lock, and
//! keeps what it found only if no write has reached its shard meanwhile. A write that comes later corrects the page.

use super::page::{self, Page, PageKey};
use super::read_indexes::ReadIndexes;
use crate::seam::{CachedRows, StateReader, StoreError, StoredVersion};
use foldhash::{fast::RandomState, quality::FixedState};
use kv::{Key, Span, Timestamp, key::INDEX_PREFIX_LEN};
use parking_lot::Mutex;
use std::{
    collections::{HashMap, VecDeque},
    hash::BuildHasher,
};

const SHARDS_MAX: usize = 256;
const SHARD_BYTES_MIN: usize = 512 << 10;
/// What a page takes in the map and the clock, with their spare room.
const ENTRY_BYTES: usize = 3 * (size_of::<Entry>() + 2 * size_of::<PageKey>()) / 2;
/// A full cache loads a whole page only after so many of its keys were read: most pages would go before their next read.
const READS_BEFORE_LOAD: u32 = 4;

#[derive(Default)]
struct Entry {
    page: Page,
    /// `Page::load` has run; what it left unknown is read key by key.
    was_loaded: bool,
    /// It had a hit since the clock last passed it.
    was_hit: bool,
}

fn weight(key: &PageKey, entry: &Entry) -> usize {
    ENTRY_BYTES + 2 * key.len() + entry.page.bytes()
}

#[derive(Default)]
struct Shard {
    entries: HashMap<PageKey, Entry, RandomState>,
    clock: VecDeque<PageKey>,
    bytes: usize,
    bytes_max: usize,
    writes: u64,
}

impl Shard {
    /// Asks a page, and counts an answer as a hit.
    fn ask<T>(&mut self, key: &PageKey, question: impl FnOnce(&Page) -> Option<T>) -> Option<T> {
        let entry = self.entries.get_mut(key)?;
        let answer = question(&entry.page)?;
        entry.was_hit = true;
        Some(answer)
    }

    /// Changes an entry, which it adds if need be, and evicts what no longer fits.
    fn change(&mut self, key: &PageKey, change: impl FnOnce(&mut Entry)) {
        let entry = self.entries.entry(key.clone()).and_modify(|entry| self.bytes -= weight(key, entry));
        let entry = entry.or_insert_with(|| {
            self.clock.push_back(key.clone());
            Entry::default()
        });
        change(entry);
        self.bytes += weight(key, entry);
        self.evict();
    }

    fn evict(&mut self) {
        while self.bytes > self.bytes_max
            && let Some(oldest) = self.clock.pop_front()
        {
            let entry = self.entries.get_mut(&oldest).expect("the clock holds the keys of the entries");
            if std::mem::take(&mut entry.was_hit) {
                self.clock.push_back(oldest);
            } else {
                self.bytes -= weight(&oldest, entry);
                self.entries.remove(&oldest);
            }
        }
    }

    fn wants_whole(&self, key: &PageKey) -> bool {
        let has_room = self.bytes < self.bytes_max - self.bytes_max / 16;
        self.entries.get(key).map_or(has_room, |entry| {
            !entry.was_loaded && (has_room || entry.page.known_slots() >= READS_BEFORE_LOAD)
        })
    }
}

pub(super) struct NewestVersions {
    shards: Box<[Mutex<Shard>]>,
    read_indexes: ReadIndexes,
}

impl NewestVersions {
    pub fn new(bytes_max: usize) -> NewestVersions {
        let count = (bytes_max / SHARD_BYTES_MIN).clamp(1, SHARDS_MAX);
        let shard = |_| Mutex::new(Shard { bytes_max: bytes_max / count, ..Shard::default() });
        NewestVersions { shards: (0..count).map(shard).collect(), read_indexes: ReadIndexes::new() }
    }

    /// Evicts what no longer fits. The number of shards stays.
    pub fn resize(&self, bytes_max: usize) {
        for shard in &self.shards {
            let mut shard = shard.lock();
            shard.bytes_max = bytes_max / self.shards.len();
            shard.evict();
            shard.entries.shrink_to_fit();
            shard.clock.shrink_to_fit();
        }
    }

    fn shard(&self, key: &PageKey) -> &Mutex<Shard> {
        &self.shards[FixedState::default().hash_one(key) as usize % self.shards.len()]
    }

    /// See `StateReader::cached_version`.
    pub fn get(&self, key: &[u8]) -> Option<Option<StoredVersion>> {
        let (page_key, slot) = page::locate(key)?;
        self.shard(&page_key).lock().ask(&page_key, |page| page.get(slot))
    }

    /// See `StateReader::cached_rows`. It answers with one page.
    pub fn scan(&self, within: &Span, reverse: bool, limit: Timestamp) -> Option<CachedRows> {
        let index = within.start.get(..INDEX_PREFIX_LEN)?;
        let key_len = self.read_indexes.key_len(index).filter(|len| *len > INDEX_PREFIX_LEN)?;
        let page_key = page::first_of_scan(within, reverse, key_len).filter(|key| key.starts_with(index))?;

        let mut rows =
            self.shard(&page_key).lock().ask(&page_key, |page| page.scan(&page_key, within, limit))?;
        if reverse {
            rows.reverse();
        }
        let border = if reverse { page_key } else { page::following(&page_key)? };
        Some(CachedRows { rows, border: Key::copy_from_slice(&border) })
    }

    /// The newest version of `key`, from memory or from `store`.
    pub fn read(&self, store: &dyn StateReader, key: &[u8]) -> Result<Option<StoredVersion>, StoreError> {
        let Some((page_key, slot)) = page::locate(key) else { return store.version(key, Timestamp::MAX) };
        let mut shard = self.shard(&page_key).lock();
        if let Some(newest) = shard.ask(&page_key, |page| page.get(slot)) {
            return Ok(newest);
        }
        let (writes, wants_whole) = (shard.writes, shard.wants_whole(&page_key));
        drop(shard);

        self.read_indexes.note_read(key);
        let loaded = wants_whole.then(|| Page::load(store, &page_key)).transpose()?;
        let newest = match loaded.as_ref().and_then(|page| page.get(slot)) {
            Some(newest) => newest,
            None => store.version(key, Timestamp::MAX)?,
        };

        let mut shard = self.shard(&page_key).lock();
        if shard.writes == writes {
            shard.change(&page_key, |entry| {
                if let Some(page) = loaded {
                    (entry.page, entry.was_loaded) = (page, true);
                }
                entry.page.set(slot, newest.as_ref().map(|(at, version)| (*at, &version[..])));
            });
        }
        Ok(newest)
    }

    /// For a store that has lost versions without a write.
    pub fn forget_all(&self) {
        for shard in &self.shards {
            let mut shard = shard.lock();
            *shard = Shard { bytes_max: shard.bytes_max, writes: shard.writes + 1, ..Shard::default() };
        }
    }

    /// Follows a write that the store has done; `None` removes the version `at`.
    pub fn note(&self, key: &[u8], at: Timestamp, version: Option<&[u8]>) {
        if self.read_indexes.note_write(key) {
            self.note_in_page(key, at, version);
        }
    }

    /// Says whether the key's page is here.
    fn note_in_page(&self, key: &[u8], at: Timestamp, version: Option<&[u8]>) -> bool {
        let Some((page_key, slot)) = page::locate(key) else { return false };
        let mut shard = self.shard(&page_key).lock();
        shard.writes += 1;
        let is_here = shard.entries.contains_key(&page_key);
        if is_here {
            shard.change(&page_key, |entry| entry.page.note(slot, at, version));
        }
        is_here
    }

    /// As `note` for each version of a block, with one look for the keys of an index or a page that is not here.
    pub fn note_block(&self, block: &kv::block::Block) {
        let (mut index, mut may_hold, mut absent): (_, _, &[u8]) = (None, false, &[]);
        for (key, version) in block.iter() {
            runtime::background::step();
            let of_key = Some((ReadIndexes::index_of(key), key.len()));
            if index != of_key {
                (index, may_hold) = (of_key, self.read_indexes.note_write(key));
            }
            if may_hold && !page::is_shared(key, absent) && !self.note_in_page(key, block.at, Some(version)) {
                absent = key;
            }
        }
    }

    /// Bytes of all pages, counted anew.
    #[cfg(test)]
    pub fn bytes(&self) -> usize {
        let of = |shard: &Shard| {
            shard.entries.values().map(|entry| ENTRY_BYTES + entry.page.bytes()).sum::<usize>()
        };
        self.shards.iter().map(|shard| of(&shard.lock())).sum()
    }
}
