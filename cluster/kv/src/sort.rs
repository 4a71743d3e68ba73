//! Sorts packed entries: each page by itself, and then many pages into one ascending run of blocks.
//!
//! Both compare 16 bytes of a key as one number, and whole keys only where these are equal.

use crate::{
    Bytes, Key, Span, Timestamp,
    block::{BlockBuilder, Entries},
    key,
    request::Ingest,
};
use std::cmp::Reverse;
use std::collections::{BinaryHeap, binary_heap::PeekMut};

/// A larger entry begins a block, which thus outgrows its size only by a small entry.
const SHARED_ENTRY_BYTES_MAX: usize = 1 << 20;
/// So many comparisons take about as long as other work takes for one row.
const COMPARISONS_PER_STEP: usize = 8;

/// Entries of one domicile whose keys do not descend.
#[derive(Clone, Debug)]
pub struct Page {
    pub span: Span,
    entries: Bytes,
}

impl Page {
    pub fn bytes(&self) -> usize {
        self.entries.len()
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SortKey<'a>(u128, &'a [u8]);

impl<'a> SortKey<'a> {
    /// All keys of a sort have the first `shared` bytes in common.
    fn new(key: &'a [u8], shared: usize) -> SortKey<'a> {
        let (own, mut front) = (&key[shared..], [0; 16]);
        match own.first_chunk::<16>() {
            Some(chunk) => front = *chunk,
            None => front[..own.len()].copy_from_slice(own),
        }
        SortKey(u128::from_be_bytes(front), key)
    }
}

fn shared_len<'a>(mut keys: impl Iterator<Item = &'a [u8]>) -> usize {
    let mut shared = keys.next().unwrap_or_default();
    for key in keys {
        if !key.starts_with(shared) {
            shared = &shared[..shared.iter().zip(key).take_while(|(a, b)| a == b).count()];
        }
    }
    shared.len()
}

/// Sorts entries that were pushed in any order, into a page for each domicile. Calls `step` all the while.
pub fn pages(unsorted: &BlockBuilder, step: fn()) -> Vec<Page> {
    let read = || Entries(&unsorted.0).inspect(|_| step());
    let shared = shared_len(read().map(|(key, _)| key));
    let mut entries: Vec<_> = read().map(|(key, version)| (SortKey::new(key, shared), version)).collect();
    let mut comparisons = 0usize;
    entries.sort_unstable_by(|a, b| {
        comparisons += 1;
        if comparisons.is_multiple_of(COMPARISONS_PER_STEP) {
            step();
        }
        a.0.cmp(&b.0)
    });

    let (mut pages, mut rest) = (Vec::new(), &entries[..]);
    while let Some((SortKey(_, first), _)) = rest.first() {
        let len = rest.partition_point(|(key, _)| key::domicile_of(key.1) == key::domicile_of(first));
        let mut page = BlockBuilder::with_capacity(unsorted.bytes() * len / entries.len());
        for (key, version) in &rest[..len] {
            page.push_version(key.1, version);
            step();
        }

        let span = Span::new(Key::copy_from_slice(first), key::next(rest[len - 1].0.1));
        pages.push(Page { span, entries: page.0.into() });
        rest = &rest[len..];
    }
    pages
}

/// Takes about `bytes` of the lowest entries out of pages of one domicile, and calls `step` for each. `None`: none are left.
///
/// A key that comes again begins the next block, so its range sees both claims.
pub fn take_block(pages: &mut Vec<Page>, bytes: usize, at: Timestamp, step: fn()) -> Option<Ingest> {
    let shared = shared_len(pages.iter().flat_map(|page| [&page.span.start[..], &page.span.end[..]]));
    let mut unread: Vec<Entries<'_>> = pages.iter().map(|page| Entries(&page.entries)).collect();
    let mut heads: BinaryHeap<_> = (0..unread.len()).filter_map(|page| head(&unread, page, shared)).collect();

    let first = Key::copy_from_slice(heads.peek()?.0.0.1);
    let (mut block, mut last) = (BlockBuilder::with_capacity(bytes + bytes / 64), &[][..]);
    while block.bytes() < bytes
        && let Some(mut lowest) = heads.peek_mut()
    {
        let page = lowest.0.1;
        let mut rest = unread[page].clone();
        let (key, version) = rest.next().expect("a page with a head has an entry");
        if key == last || (version.len() > SHARED_ENTRY_BYTES_MAX && block.bytes() > 0) {
            break;
        }

        block.push_version(key, version);
        (last, unread[page]) = (key, rest);
        match head(&unread, page, shared) {
            Some(next) => *lowest = next,
            None => _ = PeekMut::pop(lowest),
        }
        step();
    }

    let span = Span::new(first, key::next(last));
    let left = pages.iter().zip(&unread).filter(|(_, rest)| !rest.0.is_empty());
    *pages = left
        .map(|(page, rest)| Page { span: page.span.clone(), entries: page.entries.slice_ref(rest.0) })
        .collect();
    Some(Ingest { span, block: Some(block.finish(at)), ..Default::default() })
}

fn head<'a>(unread: &[Entries<'a>], page: usize, shared: usize) -> Option<Reverse<(SortKey<'a>, usize)>> {
    Some(Reverse((SortKey::new(unread[page].clone().next()?.0, shared), page)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DomicileId;

    fn sorted(keys: &[Vec<u8>]) -> Vec<Page> {
        let mut unsorted = BlockBuilder::default();
        keys.iter().for_each(|key| unsorted.push(key, Some(key)));
        pages(&unsorted, || ())
    }

    #[test]
    fn blocks_hold_all_entries_in_order_and_part_equal_keys() {
        // Some keys are equal, some differ only behind 16 bytes, and some only in their length.
        let prefix = key::index_prefix(DomicileId(16), 100, 1);
        let key = |n: usize| [&prefix[..], &[(n % 5) as u8], &vec![0; n % 23], &[(n % 3) as u8]].concat();
        let keys: Vec<_> = (0..400).map(|n| key(n * 7_919)).collect();
        let mut expected = keys.clone();
        expected.sort();

        for (page_keys, bytes) in [(1, 1), (7, 300), (64, 1 << 16), (400, 300)] {
            let (mut pages, mut merged) = (keys.chunks(page_keys).flat_map(sorted).collect(), Vec::new());
            while let Some(ingest) = take_block(&mut pages, bytes, Timestamp::ZERO, || ()) {
                let block = ingest.block.unwrap();
                block.check(&ingest.span, || ()).unwrap();
                assert!(block.iter().all(|(key, version)| *key == version[1..]));
                merged.extend(block.iter().map(|(key, _)| key.to_vec()));
            }
            assert_eq!(merged, expected);
        }
    }

    #[test]
    fn each_domicile_gets_a_page() {
        let pages = sorted(&[17, 16, 17, 16].map(|id| key::index_prefix(DomicileId(id), 100, 1)));
        let domiciles: Vec<_> =
            pages.iter().map(|page| key::domicile_of(&page.span.start).unwrap().0).collect();
        assert_eq!(domiciles, [16, 17]);
    }
}
