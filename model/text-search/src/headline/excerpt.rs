//! Chooses one excerpt: around the cover that it holds whole, with the most hits, and with a good last word.

use super::page::Page;
use crate::error::Result;

/// From `first` to `last`, inclusive.
struct Excerpt {
    first: usize,
    last: usize,
    words: usize,
    hits: usize,
}

pub(super) fn choose(page: &mut Page<'_>) -> Result<()> {
    let mut best = None;
    for (first, last) in page.covers()? {
        let excerpt = Excerpt::around(page, first, last);
        page.host.spend(8 * (excerpt.last - excerpt.first + 1))?;
        let merit = (excerpt.last >= last, excerpt.hits, !page.is_bad_end(excerpt.last));
        if best.as_ref().is_none_or(|(best, _)| merit > *best) {
            best = Some((merit, excerpt.first..excerpt.last + 1));
        }
    }

    page.show(best.map_or_else(|| page.beginning(), |(_, range)| range));
    Ok(())
}

impl Excerpt {
    fn around(page: &Page<'_>, first: usize, last: usize) -> Excerpt {
        let mut excerpt = Excerpt { first, last: first, words: 0, hits: 0 };
        excerpt.count(page, first);
        while excerpt.last < last && !excerpt.is_full(page) {
            excerpt.last += 1;
            excerpt.count(page, excerpt.last);
        }

        if excerpt.is_full(page) {
            excerpt.shorten(page, last.min(excerpt.last + 1));
        } else {
            excerpt.lengthen(page);
        }
        excerpt
    }

    fn count(&mut self, page: &Page<'_>, at: usize) {
        self.words += page.words_at(at);
        self.hits += usize::from(page.is_hit(at));
    }

    fn is_full(&self, page: &Page<'_>) -> bool {
        self.words >= page.options.words_max
    }

    /// Goes on to a good end, and then backwards if the document ends too early.
    fn lengthen(&mut self, page: &Page<'_>) {
        let may_end = |excerpt: &Excerpt, at| {
            excerpt.is_full(page) || excerpt.words >= page.options.words_min && !page.is_bad_end(at)
        };
        while self.last + 1 < page.len() && !may_end(self, self.last) {
            self.last += 1;
            self.count(page, self.last);
        }
        if self.words >= page.options.words_min {
            return;
        }

        while self.first > 0 {
            self.first -= 1;
            self.count(page, self.first);
            if may_end(self, self.first) {
                break;
            }
        }
    }

    /// Goes back from this item to a good end.
    fn shorten(&mut self, page: &Page<'_>, mut at: usize) {
        while at > self.first && self.words > page.options.words_min && page.is_bad_end(at) {
            self.words -= page.words_at(at);
            at -= 1;
            self.last = at;
        }
    }
}
