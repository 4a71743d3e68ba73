//! Judges the keys of sampled batches: where a cut divides them best, or why none does.
//!
//! A cut must divide both the earlier and the later half of the samples. Keys that only grow have a middle too, but all later batches
//! lie beyond it.

use kv::{
    Key,
    key::{self, IndexId, TableId},
    load::Pattern,
};
use std::collections::BTreeMap;

/// Fewer samples say nothing.
const SAMPLES_MIN: usize = 32;
/// Fewer samples of clients name no gateway. The clean-up after commits can make up most of a range's batches.
const CLIENT_SAMPLES_MIN: u32 = 12;
/// Each side of a cut must have this part of the weight for itself.
const SIDE_DIVISOR: u64 = 8;

/// The least and the greatest key of a batch.
#[derive(Clone, Debug)]
pub(super) struct Sample {
    pub first: Key,
    pub last: Key,
    /// Its estimated cost.
    pub weight: u64,
    /// The batch's `Header::gateway_store`, or `None` if no client has sent it.
    pub gateway_store: Option<u64>,
}

/// The weights that a cut would leave.
#[derive(Clone, Copy, Default)]
struct Sides {
    left: u64,
    right: u64,
    straddling: u64,
}

impl Sides {
    fn of(samples: &[Sample], last_of_left: &Key) -> Sides {
        let mut sides = Sides::default();
        for sample in samples {
            match () {
                () if sample.last <= *last_of_left => sides.left += sample.weight,
                () if sample.first > *last_of_left => sides.right += sample.weight,
                () => sides.straddling += sample.weight,
            }
        }
        sides
    }

    fn divides(self) -> bool {
        self.left.min(self.right) * SIDE_DIVISOR >= (self.left + self.right + self.straddling).max(1)
    }

    /// A batch that straddles the cut becomes a commit over two ranges, which costs about twice as much.
    fn drawback(self) -> u64 {
        self.left.abs_diff(self.right) + 2 * self.straddling
    }
}

/// The last key that the best cut leaves on its left. `samples` are in the order of their arrival.
pub(super) fn last_of_left(samples: &[Sample]) -> Option<Key> {
    if samples.len() < SAMPLES_MIN || has_one_key(samples) {
        return None;
    }

    let (earlier, later) = samples.split_at(samples.len() / 2);
    let keys = samples.iter().map(|sample| &sample.last);
    let lasting = keys.filter(|key| Sides::of(earlier, key).divides() && Sides::of(later, key).divides());
    lasting.min_by_key(|key| Sides::of(samples, key).drawback()).cloned()
}

pub(super) fn pattern(samples: &[Sample]) -> Pattern {
    match () {
        () if samples.len() < SAMPLES_MIN => Pattern::Unknown,
        () if has_one_key(samples) => Pattern::OneKey,
        () if last_of_left(samples).is_some() => Pattern::Spread,
        () if moves_one_way(samples) => Pattern::OneEnd,
        () => Pattern::Straddling,
    }
}

/// Where most of the weight begins.
pub(super) fn main_index(samples: &[Sample]) -> Option<(TableId, IndexId)> {
    let mut weights: BTreeMap<(TableId, IndexId), u64> = BTreeMap::new();
    for sample in samples {
        if let Some(index) = index_of(sample) {
            *weights.entry(index).or_default() += sample.weight;
        }
    }
    weights.into_iter().max_by_key(|(_, weight)| *weight).map(|(index, _)| index)
}

/// The gateway that has sent most of the clients' batches, and its share of them in percent.
pub(super) fn main_gateway(samples: &[Sample]) -> Option<(u64, u32)> {
    let mut counts: BTreeMap<u64, u32> = BTreeMap::new();
    for store in samples.iter().filter_map(|sample| sample.gateway_store) {
        *counts.entry(store).or_default() += 1;
    }

    let total: u32 = counts.values().sum();
    let (store, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
    (total >= CLIENT_SAMPLES_MIN).then_some((store, count * 100 / total))
}

fn index_of(sample: &Sample) -> Option<(TableId, IndexId)> {
    key::split_prefix(&sample.first).ok().map(|(_, table, index, _)| (table, index))
}

/// Whether three quarters of the weight begin or end at the same key.
fn has_one_key(samples: &[Sample]) -> bool {
    let mut weights: BTreeMap<&Key, u64> = BTreeMap::new();
    for sample in samples {
        *weights.entry(&sample.first).or_default() += sample.weight;
        if sample.last != sample.first {
            *weights.entry(&sample.last).or_default() += sample.weight;
        }
    }

    let total: u64 = samples.iter().map(|sample| sample.weight).sum();
    weights.values().any(|weight| weight * 4 >= total * 3)
}

/// Whether the keys of the main index rise, or fall, from nearly each sample to the next.
fn moves_one_way(samples: &[Sample]) -> bool {
    let main = main_index(samples);
    let keys: Vec<&Key> = samples.iter().filter(|s| index_of(s) == main).map(|s| &s.first).collect();
    let rising = keys.windows(2).filter(|pair| pair[0] < pair[1]).count();
    let falling = keys.windows(2).filter(|pair| pair[0] > pair[1]).count();
    rising.max(falling) * 5 >= keys.len() * 4
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::DomicileId;

    fn row(table: TableId, n: u64) -> Key {
        [&key::index_prefix(DomicileId(16), table, 1)[..], &n.to_be_bytes()].concat().into()
    }

    /// Takes the first and the last key of each of 64 batches.
    fn sampled(keys: impl Fn(u64) -> (Key, Key)) -> Vec<Sample> {
        (0..64)
            .map(keys)
            .map(|(first, last)| Sample { first, last, weight: 1, gateway_store: None })
            .collect()
    }

    /// Each number below 64 once, out of order.
    fn scattered(n: u64) -> u64 {
        n * 27 % 64
    }

    fn point(key: Key) -> (Key, Key) {
        (key.clone(), key)
    }

    #[test]
    fn even_load_is_cut_in_its_middle() {
        let samples = sampled(|n| point(row(100, scattered(n))));
        assert_eq!((pattern(&samples), last_of_left(&samples)), (Pattern::Spread, Some(row(100, 31))));
        assert_eq!(main_index(&samples), Some((100, 1)));
        assert_eq!(pattern(&samples[..SAMPLES_MIN - 1]), Pattern::Unknown);
    }

    #[test]
    fn a_cut_avoids_what_is_written_together_even_if_the_halves_differ() {
        // Three in eight batches write the rows 0 to 9, and the others a stretch that holds row 50.
        let samples = sampled(|n| match n % 8 {
            0..3 => (row(100, 0), row(100, 9)),
            _ => (row(100, 50 - n % 5), row(100, 51 + n)),
        });
        assert_eq!(last_of_left(&samples), Some(row(100, 9)));
    }

    #[test]
    fn load_that_no_cut_divides_is_named() {
        let of = |samples: Vec<Sample>| (pattern(&samples), last_of_left(&samples));
        let mostly_one = |n: u64| if n.is_multiple_of(5) { scattered(n) } else { 7 };
        assert_eq!(of(sampled(|n| point(row(100, mostly_one(n))))), (Pattern::OneKey, None));
        assert_eq!(of(sampled(|n| point(row(100, n)))), (Pattern::OneEnd, None));
        assert_eq!(of(sampled(|n| (row(100, 64 - n), row(101, scattered(n))))), (Pattern::OneEnd, None));

        let two_tables = sampled(|n| (row(100, scattered(n)), row(101, scattered(n))));
        assert_eq!(of(two_tables), (Pattern::Straddling, None));
    }
}
