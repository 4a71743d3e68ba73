//! Versions that nobody can read any more, once reads below a timestamp are refused.
//!
//! ```text
//! versions of a key, newest first     v5  v4 | v3  v2  v1         | the threshold
//! read at or above it                 v5  v4   v3                 v3 stays, v2 and v1 go
//! v3 is a deletion                    v5  v4                      it goes too: without it the key is as absent
//! ```
//! Change logs (`kv::change_log`) go at the threshold too, because they hold overwritten rows. A carrier that stays is written again.
//! Pure over a reader; intents are not looked at: they lie elsewhere, and resolve to versions above what is collected.

use super::{MvccError, read};
use crate::{cleared, seam::StateReader};
use kv::{
    Bytes, Key, Span, Timestamp, change_log,
    command::{Keyspace, WriteBatch},
    mvcc,
};

/// A search ends when the carriers that it writes again have so many bytes.
const REWRITTEN_BYTES_MAX: usize = 2 << 20;

/// What was found in a span.
#[derive(Debug, Default)]
pub struct Garbage {
    /// Also the carriers that lose their logs.
    pub deletes: WriteBatch,
    rewritten_bytes: usize,
    /// Of the keys and values that go.
    pub bytes: u64,
    /// From the first key with something to delete to behind the last.
    pub span: Option<Span>,
    /// Where to go on; `None`: the span was seen to its end.
    pub resume: Option<Key>,
    /// Something will have to go when the threshold has moved on.
    pub has_more_later: bool,
}

/// The key that is looked at.
#[derive(Default)]
struct Current {
    key: Bytes,
    /// Its newest version at or below the threshold has been met.
    is_covered: bool,
    has_newer: bool,
    /// That newest version, if it is a deletion: it goes when nothing is left that it covers.
    deletion: Option<(Bytes, u64)>,
}

impl Garbage {
    fn remove(&mut self, version: &Bytes, bytes: u64) -> Result<(), MvccError> {
        self.deletes.delete(Keyspace::Versions, version);
        self.count(version, bytes)
    }
    fn remove_log(&mut self, version: &Bytes, value: &[u8]) -> Result<(), MvccError> {
        let Some(bare) = mvcc::without_log(value) else { return Ok(()) };
        self.deletes.put(Keyspace::Versions, version, &bare);
        self.rewritten_bytes += bare.len();
        self.count(version, (value.len() - bare.len()) as u64)
    }
    fn count(&mut self, version: &Bytes, bytes: u64) -> Result<(), MvccError> {
        self.bytes += bytes;
        let key = version.slice(..mvcc::split_version_key(version)?.0.len());
        let start = self.span.take().map_or_else(|| key.clone(), |s| s.start);
        self.span = Some(Span::new(start, Span::point(key).end_key()));
        Ok(())
    }
    fn leave(&mut self, key: Current) -> Result<(), MvccError> {
        key.deletion.map_or(Ok(()), |(version, bytes)| self.remove(&version, bytes))
    }
}

/// Looks through `span`, until `deletes_max` versions are found or, at the end of a key, `rows_max` were looked at.
///
/// # Errors
/// The store's.
pub fn garbage(
    reader: &dyn StateReader,
    span: &Span,
    below: Timestamp,
    deletes_max: usize,
    rows_max: usize,
) -> Result<Garbage, MvccError> {
    let mut out = Garbage::default();
    let mut current = Current::default();
    let cleared = cleared::list(reader)?;
    let end = read::versions_end(&span.end_key());
    for (rows, row) in reader.range(Keyspace::Versions, &span.start, &end, false).enumerate() {
        let (version, value) = row?;
        let (key, at) = mvcc::split_version_key(&version)?;
        if !span.contains(key) {
            continue;
        }
        if current.key != key {
            let key = version.slice(..key.len());
            out.leave(std::mem::replace(&mut current, Current { key, ..Default::default() }))?;
            if out.deletes.len() >= deletes_max
                || rows >= rows_max
                || out.rewritten_bytes >= REWRITTEN_BYTES_MAX
            {
                out.resume = Some(current.key);
                return Ok(out);
            }
        } else if out.deletes.len() >= deletes_max {
            // Half way through a key: what covers the rest stays until the rest is gone.
            out.resume = Some(current.key);
            return Ok(out);
        }
        let bytes = (version.len() + value.len()) as u64;
        let is_deletion = mvcc::is_tombstone(&value)? || change_log::is_log_key(&current.key);
        match (at <= below, current.is_covered) {
            (true, true) => out.remove(&version, bytes)?,
            (true, false) => {
                current.is_covered = true;
                if !is_deletion && !cleared.iter().any(|span| span.contains(&current.key)) {
                    out.remove_log(&version, &value)?;
                }
                current.deletion = is_deletion.then_some((version, bytes));
                // Something newer will cover it one day.
                out.has_more_later |= current.has_newer;
            }
            (false, _) => {
                out.has_more_later |=
                    current.has_newer || is_deletion || mvcc::log_position(&value).is_some();
                current.has_newer = true;
            }
        }
    }
    out.leave(current)?;
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{memory::MemoryStore, seam::StateStore};
    use kv::mvcc::{encode_version, version_key};

    fn t(n: u64) -> Timestamp {
        Timestamp::new(n, 0)
    }
    fn all() -> Span {
        Span::new(&b"a"[..], &b"z"[..])
    }

    #[test]
    fn change_logs_go_at_the_threshold_and_their_carriers_stay() {
        let (store, mut rows) = (MemoryStore::default(), WriteBatch::default());
        let (domicile, row) = (kv::DomicileId(16), Some(&b"row"[..]));
        let carrier = kv::key::index_prefix(domicile, 100, 1);
        let part = change_log::log_key(domicile, 100, kv::TxnId([1; 16]), 1);
        let carried = mvcc::with_log(encode_version(row), b"overwritten");
        rows.put(Keyspace::Versions, &version_key(&carrier, t(20)), &carried);
        rows.put(Keyspace::Versions, &version_key(&part, t(20)), &encode_version(Some(b"overwritten")));
        store.write(&[&rows]).unwrap();

        let table = kv::key::table_span(domicile, 100);
        let early = garbage(&store, &table, t(19), 100, 100).unwrap();
        assert!(early.deletes.is_empty() && early.has_more_later);

        store.write(&[&garbage(&store, &table, t(20), 100, 100).unwrap().deletes]).unwrap();
        let left = store.range(Keyspace::Versions, &table.start, &table.end, false);
        assert_eq!(left.map(|pair| pair.unwrap().1.to_vec()).collect::<Vec<_>>(), [encode_version(row)]);
    }

    /// Reads at or above the threshold see what they saw before, whatever the versions are.
    #[test]
    fn no_read_above_the_threshold_sees_a_difference() {
        let keys = ["a1", "a2", "b1", "b2"];
        let mut state = 1u64;
        let mut random = |n: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % n
        };
        let mut removed = 0;
        for _ in 0..300 {
            let store = MemoryStore::default();
            let mut rows = WriteBatch::default();
            for key in keys {
                for at in 1..=random(8) {
                    let value = (random(3) > 0).then(|| at.to_be_bytes());
                    let value = encode_version(value.as_ref().map(|v| &v[..]));
                    rows.put(Keyspace::Versions, &version_key(key.as_bytes(), t(at * 10)), &value);
                }
            }
            store.write(&[&rows]).unwrap();
            let below = t(random(90));
            let see = |at: u64| {
                let value = |key: &&str| {
                    read::version_at(&store, key.as_bytes(), t(at)).unwrap().and_then(|(_, value)| value)
                };
                keys.iter().map(value).collect::<Vec<_>>()
            };
            let times: Vec<u64> = (below.wall_ns..100).collect();
            let before: Vec<_> = times.iter().map(|at| see(*at)).collect();
            let mut from = Some(all().start);
            while let Some(start) = from {
                let found = garbage(&store, &Span::new(start, all().end), below, 2, 100).unwrap();
                removed += found.deletes.len();
                store.write(&[&found.deletes]).unwrap();
                from = found.resume;
            }
            assert_eq!(times.iter().map(|at| see(*at)).collect::<Vec<_>>(), before, "below {below}");
            let again = garbage(&store, &all(), below, 100, 100).unwrap();
            assert!(again.deletes.is_empty(), "one pass finds everything");
        }
        assert!(removed > 500, "only {removed} versions were removed");
    }
}
