//! Chooses several fragments: those with the most hits in the fewest words, each with some words on either side.

use super::page::Page;
use crate::error::Result;
use std::cmp::Reverse;

/// From `first` to `last`, inclusive.
#[derive(Clone, Copy)]
struct Fragment {
    first: usize,
    last: usize,
    words: usize,
    hits: usize,
}

pub(super) fn choose(page: &mut Page<'_>) -> Result<()> {
    let mut candidates = Vec::new();
    for (mut from, last) in page.covers()? {
        page.host.spend(8 * (last - from + 1))?;
        while from <= last {
            let fragment = Fragment::within(page, from, last);
            from = fragment.last + 1;
            candidates.push(fragment);
        }
    }
    candidates.sort_by_key(|fragment| (Reverse(fragment.hits), fragment.words));

    let mut chosen: Vec<Fragment> = Vec::new();
    for candidate in candidates {
        page.host.spend(chosen.len())?;
        let overlaps = |other: &Fragment| candidate.first <= other.last && other.first <= candidate.last;
        if chosen.len() < page.options.fragments_max && !chosen.iter().any(overlaps) {
            let fragment = candidate.widened(page);
            page.show(fragment.first..fragment.last + 1);
            chosen.push(fragment);
        }
    }

    if chosen.is_empty() {
        page.show(page.beginning());
    }
    Ok(())
}

impl Fragment {
    /// The first piece of a cover that has not too many words. It begins and ends with a hit.
    fn within(page: &Page<'_>, from: usize, last: usize) -> Fragment {
        let first = (from..last).find(|at| page.is_hit(*at)).unwrap_or(last);
        let (mut fragment, mut next) = (Fragment { first, last, words: 0, hits: 0 }, first);
        while next <= last && fragment.words < page.options.words_max {
            fragment.words += page.words_at(next);
            fragment.hits += usize::from(page.is_hit(next));
            next += 1;
        }

        if next < last {
            fragment.last = next;
            while fragment.last > first && !page.is_hit(fragment.last) {
                fragment.words = fragment.words.saturating_sub(page.words_at(fragment.last));
                fragment.last -= 1;
            }
        }
        fragment
    }

    /// Half of the words that it may still have go before it, as far as they are not shown yet.
    fn widened(self, page: &Page<'_>) -> Fragment {
        let Fragment { mut first, mut last, mut words, hits } = self;
        let words_max = page.options.words_max;

        let with_front_max = words + words_max.saturating_sub(words) / 2;
        while first > 0 && words < with_front_max && !page.is_shown(first - 1) {
            first -= 1;
            words += page.words_at(first);
        }
        while first < self.first && page.is_bad_end(first) {
            words -= page.words_at(first);
            first += 1;
        }

        while last + 1 < page.len() && words < words_max && !page.is_shown(last + 1) {
            last += 1;
            words += page.words_at(last);
        }
        while last > self.last && page.is_bad_end(last) {
            words -= page.words_at(last);
            last -= 1;
        }
        Fragment { first, last, words, hits }
    }
}
