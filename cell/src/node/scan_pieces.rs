//! Divides the front of a long scan into pieces that several cores can read at once.
//!
//! A page's end is known only once it has been read, so the pages of a range would otherwise follow each other on one core. The
//! store's indexes say ahead of time where to divide. They are only hints: any split points give the same rows.

use crate::prefixes;
use crate::seam::{Division, StateStore, StoreError};
use kv::{Key, Span, mvcc};

/// Adjacent spans in the order of the scan, from its beginning. None is empty. `span` is no point.
pub(super) fn divide(
    state: &dyn StateStore,
    span: &Span,
    division: Division,
) -> Result<Vec<Span>, StoreError> {
    let points = state.split_points(span, division)?;
    let (mut pieces, mut rest) = (Vec::new(), span.clone());
    for stored_key in &points {
        let (key, _) = mvcc::split_version_key(stored_key)?;
        let point = Key::copy_from_slice(prefixes::unique_key(state, key)?);
        if rest.start < point && point < rest.end {
            let (low, high) = (Span::new(rest.start, point.clone()), Span::new(point, rest.end));
            let (piece, later) = if division.reverse { (high, low) } else { (low, high) };
            pieces.push(piece);
            rest = later;
        }
    }

    if points.len() < division.pieces {
        pieces.push(rest);
    }
    Ok(pieces)
}

/// The part of `span` that is still unread after a page of one of its pieces. `resume` is that page's resume span.
pub(super) fn rest_after(span: &Span, piece: &Span, resume: Option<&Span>, reverse: bool) -> Option<Span> {
    let rest = if reverse {
        Span::new(span.start.clone(), resume.map_or(&piece.start, |resume| &resume.end).clone())
    } else {
        Span::new(resume.map_or(&piece.end, |resume| &resume.start).clone(), span.end.clone())
    };
    (rest.start < rest.end).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::MemoryStore;
    use crate::prefixes::tests::{settled, unique};

    #[test]
    fn no_split_point_separates_a_unique_key_from_its_versions() {
        let store = MemoryStore::default();
        (1..=9).for_each(|n| store.write(&[&settled(n, b"row", 5).to_batch()]).unwrap());

        let span = Span::new(unique(1), unique(10));
        let mut expected: Vec<Span> = (1..=9).map(|n| Span::new(unique(n), unique(n + 1))).collect();
        for reverse in [false, true] {
            let at_every_version = Division { pieces: 100, piece_bytes: 1, reverse };
            assert_eq!(divide(&store, &span, at_every_version).unwrap(), expected);
            expected.reverse();
        }
    }
}
