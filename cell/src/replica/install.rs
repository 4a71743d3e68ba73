//! How a snapshot takes the place of a range's rows, and how the rows of a removed replica go: steps that a crash may cut
//! off anywhere, and that the next start takes up.
//!
//! ```text
//! snapshot   parts -> staged rows -> marker -> clear the span -> rows of each part -> local rows; marker, staged rows gone
//! removal    tombstone, clearing row; local rows gone -> log gone -> clear the span -> clearing row gone
//! ```
//! The state's journal loses its end or nothing, so the order of the writes is enough until others are told. Everything here
//! blocks: it is for threads that may.

use super::state::{self, LocalState, TAG_CLEARING, TAG_INSTALL, row};
use crate::seam::{StateReader, StateStore, StoreError};
use bytes::Bytes;
use kv::{
    RangeId, Span,
    command::{Keyspace, WriteBatch, WriteIter},
    key,
};
use prost::Message;

/// Parts that have come lie here, by range and number.
pub(crate) const STAGED: &[u8] = b"staged/";
/// Rows that are deleted in one write.
const CLEAR_ROWS: usize = 1_000;
/// What a range's data lies in.
pub(crate) const DATA: [Keyspace; 4] =
    [Keyspace::Versions, Keyspace::Locks, Keyspace::Markers, Keyspace::Values];

/// From here on the staged parts are the truth.
#[derive(Clone, PartialEq, Message)]
struct Install {
    /// The head among them.
    #[prost(uint32, tag = "1")]
    parts: u32,
    /// What the replica held before.
    #[prost(message, optional, tag = "2")]
    before: Option<Span>,
}

fn staged(range: RangeId, part: u32) -> Vec<u8> {
    [STAGED, &range.0.to_be_bytes(), &part.to_be_bytes()].concat()
}
/// The range and the number of the part that lies at a key.
pub(crate) fn staged_part(key: &[u8]) -> Option<(RangeId, u32)> {
    let (range, part) = key.strip_prefix(STAGED)?.split_first_chunk()?;
    Some((RangeId(u64::from_be_bytes(*range)), u32::from_be_bytes(part.try_into().ok()?)))
}
pub(crate) fn staged_span(range: RangeId) -> (Vec<u8>, Vec<u8>) {
    (staged(range, 0), [STAGED, &(range.0 + 1).to_be_bytes()].concat())
}
fn corrupt(what: &str, e: impl std::fmt::Display) -> StoreError {
    StoreError::Corrupt(format!("{what}: {e}"))
}

/// Keeps a part of a snapshot until all have come.
///
/// # Errors
/// The store failed.
pub fn stage(store: &dyn StateStore, range: RangeId, part: u32, body: &[u8]) -> Result<(), StoreError> {
    let mut batch = WriteBatch::default();
    batch.put(Keyspace::Store, &staged(range, part), body);
    store.wait_for_flushes();
    store.write(&[&batch])
}
/// Throws away what came of a snapshot that was not finished.
///
/// # Errors
/// The store failed.
pub fn discard(store: &dyn StateStore, range: RangeId) -> Result<(), StoreError> {
    let (start, end) = staged_span(range);
    delete(store, Keyspace::Store, start.into(), &end)
}

/// The ranges that have staged parts, and whose installation has not begun.
pub(crate) fn staged_ranges(store: &dyn StateReader) -> Result<Vec<RangeId>, StoreError> {
    let (mut ranges, mut rest) = (Vec::new(), Span::prefix(STAGED));
    while let Some((stored_key, _)) = store.first(Keyspace::Store, &rest.start, &rest.end)? {
        let (range, _) =
            staged_part(&stored_key).ok_or_else(|| corrupt("staged snapshot", "it has no range"))?;
        if store.get(Keyspace::Local, &row(range, TAG_INSTALL))?.is_none() {
            ranges.push(range);
        }
        rest.start = staged_span(range).1.into();
    }
    Ok(ranges)
}

/// The head of a snapshot that has come whole.
///
/// # Errors
/// The store failed, or there is none.
pub fn staged_head(store: &dyn StateStore, range: RangeId) -> Result<LocalState, StoreError> {
    let head = store.get(Keyspace::Store, &staged(range, 0))?;
    LocalState::decode_head(head.ok_or_else(|| corrupt("staged snapshot", "it has no head"))?)
}

/// Puts a staged snapshot of `parts` parts in the place of what the range held `before`, and makes it durable. If the snapshot has
/// `absorbed` a neighbour, `before` includes that one's span, and its replica ends by the write that begins the installation.
///
/// # Errors
/// The store failed.
pub fn install(
    store: &dyn StateStore,
    range: RangeId,
    parts: u32,
    before: Option<Span>,
    absorbed: Option<RangeId>,
) -> Result<LocalState, StoreError> {
    // A marker without its parts would fail every later start.
    staged_head(store, range)?;

    let install = Install { parts, before };
    let mut batch = WriteBatch::default();
    batch.put(Keyspace::Local, &row(range, TAG_INSTALL), &install.encode_to_vec());
    if let Some(before) = &install.before {
        super::blocks::note_replaced(store, range, before, &mut batch)?;
    }
    if let Some(right) = absorbed {
        state::remove_rows(&mut batch, right, state::NEVER_AGAIN);
        batch.delete(Keyspace::Local, &row(right, TAG_INSTALL));
    }
    store.write(&[&batch])?;
    finish_install(store, range, &install)
}
fn finish_install(
    store: &dyn StateStore,
    range: RangeId,
    install: &Install,
) -> Result<LocalState, StoreError> {
    let local = staged_head(store, range)?;
    if let Some(before) = &install.before {
        clear(store, before)?;
    }
    clear(store, &local.descriptor.span)?;
    for part in 1..install.parts {
        let body = store.get(Keyspace::Store, &staged(range, part))?;
        let body = body.ok_or_else(|| corrupt("staged snapshot", format!("part {part} is missing")))?;
        let batch = WriteBatch::decode(&body).map_err(|e| corrupt("staged snapshot", e))?;
        store.wait_for_flushes();
        store.write(&[&batch])?;
    }
    let mut last = WriteBatch::default();
    local.put(&mut last);
    last.delete(Keyspace::Local, &row(range, TAG_INSTALL));
    store.write(&[&last])?;
    discard(store, range)?;
    store.persist()?;
    Ok(local)
}
/// Whether a part holds nothing but rows of `span`, as its sender promised.
///
/// # Errors
/// What it holds instead.
pub fn check_part(body: &[u8], span: &Span) -> Result<(), String> {
    for write in WriteIter::new(body) {
        let write = write.map_err(|e| e.to_string())?;
        if !DATA.contains(&write.keyspace) || write.value.is_none() || !span.contains(write.key) {
            return Err(format!("a row in {:?} that is not of the range", write.keyspace));
        }
    }
    Ok(())
}

/// Writes that the replica is gone, durably: its range may come back only with a higher replica id.
///
/// # Errors
/// The store failed.
pub fn bury(
    store: &dyn StateStore,
    range: RangeId,
    span: &Span,
    next_replica_id: u64,
) -> Result<(), StoreError> {
    let mut batch = WriteBatch::default();
    state::remove_rows(&mut batch, range, next_replica_id);
    batch.put(Keyspace::Local, &row(range, TAG_CLEARING), &span.encode_to_vec());
    store.write(&[&batch])?;
    store.persist()
}
/// Deletes the data of a buried replica. No other replica may get any of its span before.
///
/// # Errors
/// The store failed.
pub fn clear_buried(store: &dyn StateStore, range: RangeId) -> Result<(), StoreError> {
    let marker = row(range, TAG_CLEARING);
    let Some(span) = uncleared(store, range)? else { return Ok(()) };
    clear(store, &span)?;
    let mut batch = WriteBatch::default();
    batch.delete(Keyspace::Local, &marker);
    store.write(&[&batch])?;

    // A cell whose other ranges sleep would keep the deletions in memory for ever.
    store.persist()
}

/// The span of a buried replica, as long as not all of its rows are deleted.
///
/// # Errors
/// The store failed.
pub fn uncleared(store: &dyn StateReader, range: RangeId) -> Result<Option<Span>, StoreError> {
    let span = store.get(Keyspace::Local, &row(range, TAG_CLEARING))?;
    span.map(Span::decode).transpose().map_err(|e| corrupt("span of a removed replica", e))
}

/// Takes up what a crash cut off: before any replica starts. Returns the ranges whose replicas were removed; their logs
/// may still be there.
///
/// # Errors
/// The store failed.
pub fn recover(store: &dyn StateStore) -> Result<Vec<RangeId>, StoreError> {
    let rows: Result<Vec<_>, _> = store.range(Keyspace::Local, &[], &[], false).collect();
    let mut removed = Vec::new();
    for (key, value) in rows?.into_iter().filter(|(key, _)| key.len() == 9) {
        let range = RangeId(u64::from_be_bytes(key[..8].try_into().expect("8 of 9 bytes")));
        match key[8] {
            TAG_INSTALL => {
                let install = Install::decode(value).map_err(|e| corrupt("install marker", e))?;
                finish_install(store, range, &install)?;
            }
            TAG_CLEARING => {
                // `uncleared` still lists rows that do not read back.
                match clear_buried(store, range) {
                    Ok(()) | Err(StoreError::Corrupt(_)) => removed.push(range),
                    Err(error) => return Err(error),
                }
            }
            _ => {}
        }
    }
    let end = key::prefix_end(STAGED);
    delete(store, Keyspace::Store, STAGED.into(), &end)?;
    Ok(removed)
}

/// Deletes the versions and large values of a span that no replica holds.
///
/// # Errors
/// The store failed.
pub fn clear_versions(store: &dyn StateStore, span: &Span) -> Result<(), StoreError> {
    delete(store, Keyspace::Versions, span.start.clone(), &span.end)?;
    delete(store, Keyspace::Values, span.start.clone(), &span.end)?;
    store.persist()
}

fn clear(store: &dyn StateStore, span: &Span) -> Result<(), StoreError> {
    DATA.iter().try_for_each(|keyspace| delete(store, *keyspace, span.start.clone(), &span.end))
}
fn delete(store: &dyn StateStore, keyspace: Keyspace, start: Bytes, end: &[u8]) -> Result<(), StoreError> {
    let mut from = start;
    while let Some((next, _)) = delete_page(store, keyspace, &from, end)? {
        from = next;
    }
    Ok(())
}

/// Deletes the first rows of `[start, end)`. Returns the key at which to continue and their size, or `None` if there were none.
pub(crate) fn delete_page(
    store: &dyn StateStore,
    keyspace: Keyspace,
    start: &[u8],
    end: &[u8],
) -> Result<Option<(Bytes, u64)>, StoreError> {
    let (mut batch, mut last, mut bytes) = (WriteBatch::default(), None, 0);
    for pair in store.range(keyspace, start, end, false).take(CLEAR_ROWS) {
        let (found, value) = pair?;
        batch.delete(keyspace, &found);
        bytes += (found.len() + value.len()) as u64;
        last = Some(found);
    }
    let Some(last) = last else { return Ok(None) };

    store.wait_for_flushes();
    store.write(&[&batch])?;
    Ok(Some((key::next(&last), bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{memory::MemoryStore, replica::state::LeaseState};
    use kv::{RangeDescriptor, ReplicaDescriptor, ReplicaId, Timestamp};

    fn range(end: &'static str) -> LocalState {
        let descriptor = RangeDescriptor {
            range_id: 7,
            generation: 3,
            span: Span::new(&b"b"[..], end.as_bytes()),
            replicas: vec![ReplicaDescriptor { replica_id: 4, store_id: 1, kind: 0, is_witness: false }],
            next_replica_id: 5,
            domicile_id: 1,
            wishes: None,
            end_made_at: 0,
            frozen: None,
        };
        LocalState::new(descriptor, ReplicaId(4), LeaseState::default(), Timestamp::ZERO, 9)
    }
    fn put(store: &MemoryStore, keys: &[&str], value: &str) {
        let mut batch = WriteBatch::default();
        keys.iter().for_each(|k| batch.put(Keyspace::Versions, k.as_bytes(), value.as_bytes()));
        store.write(&[&batch]).unwrap();
    }
    fn keys(store: &MemoryStore) -> Vec<String> {
        let text = |pair: Result<(Bytes, Bytes), StoreError>| {
            let (key, value) = pair.unwrap();
            format!("{}={}", String::from_utf8_lossy(&key), String::from_utf8_lossy(&value))
        };
        store.range(Keyspace::Versions, &[], &[], false).map(text).collect()
    }
    /// A store with an old replica of `[b, x)` beside foreign rows, and a staged snapshot of `[b, m)`.
    fn staged_store() -> MemoryStore {
        let store = MemoryStore::default();
        put(&store, &["a", "b", "c", "n", "y"], "old");
        let new = range("m");
        stage(&store, RangeId(7), 0, &new.encode_head()).unwrap();
        let mut body = WriteBatch::default();
        body.put(Keyspace::Versions, b"d", b"new");
        check_part(body.as_bytes(), &new.descriptor.span).unwrap();
        stage(&store, RangeId(7), 1, body.as_bytes()).unwrap();
        store.persist().unwrap();
        store
    }

    #[test]
    fn a_snapshot_replaces_the_range_whatever_a_crash_leaves() {
        let before = range("x").descriptor.span;
        let (whole, mut survived) = (staged_store(), 0);
        install(&whole, RangeId(7), 2, Some(before.clone()), None).unwrap();
        assert_eq!(keys(&whole), ["a=old", "d=new", "y=old"]);
        for kept in 0.. {
            // Everything was written, nothing synced: the first `kept` writes are there by luck.
            let store = staged_store();
            store.set_skip_sync(true);
            install(&store, RangeId(7), 2, Some(before.clone()), None).unwrap();
            let all = store.unpersisted();
            store.crash_keeping(kept);
            store.set_skip_sync(false);
            recover(&store).unwrap();
            if kept == 0 {
                assert_eq!(keys(&store).len(), 5, "the marker was lost: nothing has happened");
            } else {
                survived += 1;
                assert_eq!(keys(&store), ["a=old", "d=new", "y=old"], "after {kept} writes");
                assert_eq!(
                    LocalState::load(&store, RangeId(7)).unwrap().unwrap().descriptor,
                    range("m").descriptor
                );
            }
            assert!(store.range(Keyspace::Store, &[], &[], false).next().is_none(), "nothing stays staged");
            if kept > all {
                break;
            }
        }
        assert!(survived > 3);
    }

    #[test]
    fn an_absorbed_neighbour_goes_with_the_installation_or_stays_whole() {
        for kept in 0..8 {
            let (store, mut rows, mut right) = (staged_store(), WriteBatch::default(), range("x"));
            (right.descriptor.range_id, right.descriptor.span.start) = (8, "d".into());
            right.put(&mut rows);
            store.write(&[&rows]).unwrap();
            store.persist().unwrap();

            store.set_skip_sync(true);
            install(&store, RangeId(7), 2, Some(Span::new("b", "x")), Some(RangeId(8))).unwrap();
            store.crash_keeping(kept);
            store.set_skip_sync(false);
            recover(&store).unwrap();

            let stays = LocalState::exists(&store, RangeId(8)).unwrap();
            assert_eq!((stays, state::is_gone(&store, RangeId(8)).unwrap()), (kept == 0, kept > 0));
            assert_eq!(keys(&store).contains(&"n=old".to_owned()), stays);
        }
    }

    #[test]
    fn a_discarded_snapshot_is_not_begun() {
        let store = staged_store();
        discard(&store, RangeId(7)).unwrap();
        assert!(install(&store, RangeId(7), 2, Some(range("x").descriptor.span), None).is_err());

        recover(&store).unwrap();
        assert_eq!(keys(&store).len(), 5);
    }

    #[test]
    fn a_buried_replica_leaves_its_tombstone_only() {
        let store = MemoryStore::default();
        put(&store, &["a", "b", "c", "y"], "old");
        let mut rows = WriteBatch::default();
        let old = range("x");
        old.put(&mut rows);
        store.write(&[&rows]).unwrap();
        bury(&store, RangeId(7), &old.descriptor.span, 5).unwrap();
        store.crash();
        assert_eq!(recover(&store).unwrap(), [RangeId(7)]);
        assert_eq!(keys(&store), ["a=old", "y=old"]);
        assert!(LocalState::list(&store).unwrap().is_empty());
        assert_eq!(state::tombstone(&store, RangeId(7)).unwrap().unwrap().next_replica_id, 5);
    }

    #[test]
    fn a_part_may_not_write_elsewhere() {
        let span = range("m").descriptor.span;
        let mut foreign = WriteBatch::default();
        foreign.put(Keyspace::Versions, b"z", b"");
        assert!(check_part(foreign.as_bytes(), &span).is_err());
        let mut local = WriteBatch::default();
        local.put(Keyspace::Local, b"c", b"");
        assert!(check_part(local.as_bytes(), &span).is_err());
        assert!(check_part(b"\x00\x01", &span).is_err());
    }
}
