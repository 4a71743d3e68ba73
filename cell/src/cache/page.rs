//! The newest versions of up to 64 keys that differ only in their last six bits, packed into one buffer.
//!
//! Keys that end in a serial number fill their pages, so one miss loads its neighbours and learns which of them are absent. Any
//! other key has a page of its own.

use crate::seam::{Pair, StateReader, StoreError, StoredVersion};
use bytes::Bytes;
use kv::{Span, Timestamp, mvcc};
use smallvec::SmallVec;

const SLOT_MASK: u8 = 63;
/// A larger version is left to the store.
const VERSION_BYTES_MAX: usize = 2 << 10;
/// A page has this fraction of its bytes to spare, so that an update seldom moves it.
const SPARE_DIVISOR: usize = 8;
/// A load gives up after so many rows, so many bytes, or so many rows in a row that it does not keep.
const LOAD_ROWS_MAX: usize = 256;
const LOAD_BYTES_MAX: usize = 32 << 10;
const LOAD_UNUSED_MAX: usize = 8;
/// Replaced versions of a key that a load steps over before it seeks to the next key.
const LOAD_STEPS_BEFORE_SEEK: usize = 2;

/// The lowest key of a page.
pub(super) type PageKey = SmallVec<[u8; 32]>;

/// The page of `key`, and the key's slot in it; `None` for the empty key.
pub(super) fn locate(key: &[u8]) -> Option<(PageKey, u8)> {
    let mut page = PageKey::from_slice(key);
    let last = page.last_mut()?;
    let slot = *last & SLOT_MASK;
    *last -= slot;
    Some((page, slot))
}

/// The page of keys with `key_len` bytes in which a scan of the stored keys in `within` begins.
pub(super) fn first_of_scan(within: &Span, reverse: bool, key_len: usize) -> Option<PageKey> {
    let bound = if reverse { &within.end } else { &within.start };
    let mut key = PageKey::from_slice(&bound[..bound.len().min(key_len)]);
    key.resize(key_len, 0);

    // The end is exclusive, so the scan begins at the preceding key.
    if reverse && bound.len() <= key_len {
        let at = key.iter().rposition(|byte| *byte > 0)?;
        key[at] -= 1;
        key[at + 1..].fill(u8::MAX);
    }
    locate(&key).map(|(page, _)| page)
}

/// The page that follows `page`, unless that is the last.
pub(super) fn following(page: &PageKey) -> Option<PageKey> {
    let mut key = PageKey::from_slice(page);
    *key.last_mut()? |= SLOT_MASK;
    let at = key.iter().rposition(|byte| *byte < u8::MAX)?;
    key[at] += 1;
    key[at + 1..].fill(0);
    Some(key)
}

/// Whether two keys lie in one page.
pub(super) fn is_shared(a: &[u8], b: &[u8]) -> bool {
    a.split_last().zip(b.split_last()).is_some_and(|(a, b)| a.0 ^ b.0 <= SLOT_MASK && a.1 == b.1)
}

#[derive(Default)]
pub(super) struct Page {
    /// A bit for each slot that the page can answer for.
    known: u64,
    /// A bit for each known slot whose key has a version.
    present: u64,
    /// For each present slot, where its row ends in `rows`.
    ends: SmallVec<[u32; 4]>,
    /// Timestamp and stored version of each present slot.
    rows: Vec<u8>,
    /// The load has read up to the following page, and met no key of another length.
    is_scannable: bool,
}

impl Page {
    /// Reads the page's keys from the store, as far as that is cheap.
    pub fn load(store: &dyn StateReader, first: &PageKey) -> Result<Page, StoreError> {
        let mut stored = store.cursor(first, &following(first).unwrap_or_default(), false);
        let mut page =
            Page { rows: Vec::with_capacity(LOAD_BYTES_MAX), is_scannable: true, ..Page::default() };
        let (mut passed, mut rows_read, mut bytes, mut unused) = (0u64, 0, 0, 0);
        while let Some((stored_key, version)) = stored.next().transpose()? {
            let (key, at) = mvcc::split_version_key(&stored_key)?;
            let slot = key.last().map_or(0, |byte| byte & SLOT_MASK);
            (rows_read, unused) = (rows_read + 1, unused + 1);
            if key.len() != first.len() {
                page.is_scannable = false;
                bytes += version.len();
            } else if passed & (1 << slot) == 0 {
                let through = u64::MAX >> (SLOT_MASK - slot);
                page.known |= through & !passed;
                page.set(slot, Some((at, &version)));
                (passed, unused, bytes) = (through, 0, bytes + version.len());
            } else if unused >= LOAD_STEPS_BEFORE_SEEK {
                stored.seek(&mvcc::after_versions(key))?;
            }

            if rows_read > LOAD_ROWS_MAX || bytes > LOAD_BYTES_MAX || unused == LOAD_UNUSED_MAX {
                (passed, page.is_scannable) = (u64::MAX, false);
                break;
            }
        }

        page.known |= !passed;
        let mut rows = Vec::with_capacity(page.rows.len() + page.rows.len() / SPARE_DIVISOR);
        rows.extend_from_slice(&page.rows);
        Ok(Page { rows, ..page })
    }

    /// The newest version of the slot's key, or that it has none; `None`: the page does not know.
    pub fn get(&self, slot: u8) -> Option<Option<StoredVersion>> {
        self.knows(slot).then(|| self.row(slot).map(|(at, version)| (at, Bytes::copy_from_slice(version))))
    }

    /// The newest versions whose stored keys are in `within`, ascending. `first` is the page's key.
    /// `None`: the page does not know all of them, or one is above `limit`.
    pub fn scan(&self, first: &PageKey, within: &Span, limit: Timestamp) -> Option<Vec<Pair>> {
        // No key is a prefix of another, so one present key proves that the bare prefix of the index is not a key.
        if !self.is_scannable || self.present == 0 {
            return None;
        }

        let (last, stored_len) = (first.len() - 1, first.len() + Timestamp::ENCODED_LEN);
        let slot_of = |bound: &[u8]| {
            bound.get(..=last).filter(|key| is_shared(key, first)).map(|key| key[last] & SLOT_MASK)
        };
        let slots = slot_of(&within.start).unwrap_or(0)..=slot_of(&within.end).unwrap_or(SLOT_MASK);

        // All keys share one allocation, and all versions another.
        let mut keys = Vec::with_capacity(slots.len() * stored_len);
        let mut versions: SmallVec<[&[u8]; 64]> = SmallVec::new();
        for slot in slots {
            if !self.knows(slot) {
                return None;
            }
            let Some((at, version)) = self.row(slot) else { continue };

            let start = keys.len();
            keys.extend_from_slice(first);
            keys[start + last] |= slot;
            keys.extend(at.encode().map(|byte| !byte));
            if !within.contains(&keys[start..]) {
                keys.truncate(start);
            } else if at > limit {
                return None;
            } else {
                versions.push(version);
            }
        }

        let (mut keys, mut copied) = (Bytes::from(keys), Bytes::from(versions.concat()));
        Some(
            versions
                .iter()
                .map(|version| (keys.split_to(stored_len), copied.split_to(version.len())))
                .collect(),
        )
    }

    /// Follows a write of the store; `None` removes the version `at`.
    pub fn note(&mut self, slot: u8, at: Timestamp, version: Option<&[u8]>) {
        let newest = self.row(slot).map(|(newest, _)| newest);
        match version {
            Some(version) if self.knows(slot) && newest <= Some(at) => self.set(slot, Some((at, version))),
            None if newest == Some(at) => self.forget(slot),
            _ => {}
        }
    }

    /// Records the newest version of the slot's key, or that it has none.
    pub fn set(&mut self, slot: u8, newest: Option<(Timestamp, &[u8])>) {
        self.known |= 1 << slot;
        match newest {
            None => self.remove(slot),
            Some((_, version)) if version.len() > VERSION_BYTES_MAX => self.forget(slot),
            Some((at, version)) => {
                let index = self.index(slot);
                if self.present & (1 << slot) == 0 {
                    self.present |= 1 << slot;
                    self.ends.insert(index, self.start(index) as u32);
                }
                let row = self.resize(index, Timestamp::ENCODED_LEN + version.len());
                row[..Timestamp::ENCODED_LEN].copy_from_slice(&at.encode());
                row[Timestamp::ENCODED_LEN..].copy_from_slice(version);
            }
        }
    }

    pub fn known_slots(&self) -> u32 {
        self.known.count_ones()
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        self.rows.capacity() + size_of::<u32>() * self.ends.capacity()
    }

    fn knows(&self, slot: u8) -> bool {
        self.known & (1 << slot) != 0
    }

    fn index(&self, slot: u8) -> usize {
        (self.present & ((1 << slot) - 1)).count_ones() as usize
    }

    fn start(&self, index: usize) -> usize {
        index.checked_sub(1).map_or(0, |before| self.ends[before] as usize)
    }

    fn row(&self, slot: u8) -> Option<(Timestamp, &[u8])> {
        (self.present & (1 << slot) != 0).then(|| {
            let index = self.index(slot);
            let (at, version) =
                self.rows[self.start(index)..self.start(index + 1)].split_at(Timestamp::ENCODED_LEN);
            (Timestamp::decode(at).expect("it has the length of a timestamp"), version)
        })
    }

    fn forget(&mut self, slot: u8) {
        self.remove(slot);
        self.known &= !(1 << slot);
    }

    fn remove(&mut self, slot: u8) {
        if self.present & (1 << slot) != 0 {
            let index = self.index(slot);
            self.resize(index, 0);
            self.ends.remove(index);
            self.present &= !(1 << slot);
        }
    }

    /// Gives a row a new length by moving the later ones, and returns its bytes.
    fn resize(&mut self, index: usize, len: usize) -> &mut [u8] {
        let (start, end, total) = (self.start(index), self.start(index + 1), self.rows.len());
        if start + len != end {
            let new_total = total + start + len - end;
            if new_total > self.rows.capacity() {
                // A page that fills doubles. A row that grows takes only a little spare room.
                let spare = if start == end { total } else { total / SPARE_DIVISOR };
                self.rows.reserve_exact(new_total - total + spare);
            }

            self.rows.resize(total.max(new_total), 0);
            self.rows.copy_within(end..total, start + len);
            self.rows.truncate(new_total);
            for later in &mut self.ends[index..] {
                *later = *later + (start + len) as u32 - end as u32;
            }
        }
        &mut self.rows[start..start + len]
    }
}
