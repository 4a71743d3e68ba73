//! Walks the writes of a memtable in either direction.
//!
//! A memtable is a skip list without backward links, so each step backward is a search from its top. A long descending walk therefore
//! takes only a few such steps. From the keys that it meets it guesses a lower key, reads forward from there, and reverses that chunk.

use super::blocks::Bounds;
use lsm_tree::{InternalValue, Memtable, SeqNo, Slice, ValueType};
use std::ops::{Bound, ControlFlow};

/// Steps backward before each chunk. A short scan ends within them.
const STEPS: usize = 8;
/// A chunk covers 2^4 times the key space of these steps.
const CHUNK_BITS: usize = 4;
/// A guess that leads to so many writes is abandoned. Each such guess in a row doubles the number of guesses that are skipped.
const CHUNK_WRITES_MAX: usize = 512;

/// Visits key, sequence number and value of each write within `bounds`; a removal has no value. The newest write of a key comes
/// first, or last in reverse.
pub(super) fn walk(
    memtable: &Memtable,
    bounds: Bounds<'_>,
    mut visit: impl FnMut(&[u8], SeqNo, Option<&Slice>) -> ControlFlow<()>,
) -> ControlFlow<()> {
    // lsm-tree does not export the types of the list's entries, so this cannot be a function.
    macro_rules! visit {
        ($entry:expr) => {{
            let key = $entry.key();
            visit(&key.user_key, key.seqno, (!key.is_tombstone()).then_some($entry.value()))
        }};
    }

    let items = &memtable.items;
    if !bounds.reverse {
        let entries = items.range(before(bounds.start).key..);
        return entries
            .take_while(|entry| bounds.is_below_end(&entry.key().user_key))
            .try_for_each(|entry| visit!(entry));
    }

    let mut end =
        if bounds.end.is_empty() { Bound::Unbounded } else { Bound::Excluded(before(bounds.end).key) };
    let (mut keys, mut skips, mut skips_left) = (Vec::new(), 1usize, 0);
    while let Some(entry) =
        items.upper_bound(end.as_ref()).filter(|entry| entry.key().user_key[..] >= *bounds.start)
    {
        visit!(entry)?;
        end = Bound::Excluded(entry.key().clone());
        keys.push(entry.key().user_key.clone());
        if keys.len() < STEPS {
            continue;
        }

        let guess = guess_below(&keys[STEPS - 1], &keys[0]);
        keys.clear();
        if skips_left > 0 {
            skips_left -= 1;
            continue;
        }

        let start = before(bounds.start.max(&guess[..])).key;
        let chunk = items.range(start.clone()..).take_while(|lower| lower.key() < entry.key());
        let chunk: Vec<_> = chunk.take(CHUNK_WRITES_MAX).collect();
        if chunk.len() < CHUNK_WRITES_MAX {
            chunk.iter().rev().try_for_each(|lower| visit!(lower))?;
            (end, skips) = (Bound::Excluded(start), 1);
        } else {
            (skips_left, skips) = (skips, skips.saturating_mul(2));
        }
    }
    ControlFlow::Continue(())
}

/// An entry that sorts before all writes of `key`.
fn before(key: &[u8]) -> InternalValue {
    // No key is empty, and lsm-tree makes no bound of an empty one.
    let key = if key.is_empty() { &[0] } else { key };
    InternalValue::from_components(key, Slice::from(&[][..]), SeqNo::MAX, ValueType::Tombstone)
}

/// The leading bits that two keys share, less `CHUNK_BITS`. The result is not above `low`.
fn guess_below(low: &[u8], high: &[u8]) -> Vec<u8> {
    let bytes = low.iter().zip(high).take_while(|(a, b)| a == b).count();
    let bits = low.get(bytes).zip(high.get(bytes)).map_or(0, |(a, b)| (a ^ b).leading_zeros() as usize);
    let kept = (8 * bytes + bits).saturating_sub(CHUNK_BITS);

    let mut guess = low[..=kept / 8].to_vec();
    guess[kept / 8] &= !(u8::MAX >> (kept % 8));
    guess
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::SmallRng};

    #[test]
    fn a_descending_walk_is_an_ascending_walk_reversed() {
        let shapes: [fn(u32) -> Vec<u8>; 5] = [
            |n| n.to_be_bytes().to_vec(),
            |n| n.wrapping_mul(0x9E37_79B9).to_be_bytes().to_vec(),
            |n| n.to_string().into_bytes(),
            |n| vec![(n % 3) as u8],
            |n| vec![0; 1 + n as usize % 50],
        ];
        let mut rng = SmallRng::seed_from_u64(1);
        for shape in shapes {
            let (memtable, mut key) = (Memtable::new(0), || shape(rng.random_range(0..3_000)));
            for seqno in 0..3_000 {
                memtable.insert(InternalValue::from_components(key(), "value", seqno, ValueType::Value));
            }

            for (start, end) in (0..10).map(|_| (key(), key())).chain([(Vec::new(), Vec::new())]) {
                let [ascending, mut descending] = [false, true].map(|reverse| {
                    let mut seqnos = Vec::new();
                    let _ = walk(&memtable, Bounds { start: &start, end: &end, reverse }, |_, seqno, _| {
                        seqnos.push(seqno);
                        ControlFlow::Continue(())
                    });
                    seqnos
                });
                descending.reverse();
                assert_eq!(ascending, descending, "from {start:?} to {end:?}");
                assert!(!end.is_empty() || ascending.len() == 3_000);
            }
        }
    }
}
