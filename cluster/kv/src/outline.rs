//! Ranges as those know them who may not learn a domicile's keys: a boundary is a row's value.
//!
//! ```text
//! inside    [ /d/100/1/"ann"      , /d/100/1/"bob" )
//! outside   [ /d/1/2/ number, ... , the next key )       a name, in the place of keys
//! ```
//! The name is a key of the domicile, under which nothing lies: a request for it reaches a cell there, which puts the range's
//! first key in its place. Behind the number stand table and index of both ends, for people.

use crate::{
    DomicileId, Key, RangeDescriptor, RangeId, Span, encoding,
    key::{INDEX_PREFIX_LEN, IndexId, TABLE_META, index_prefix, next, split_prefix},
};

/// The index of the meta table whose keys are names.
const NAMES: IndexId = 2;

/// A boundary without columns. As an end it still lies behind the head of its index if there were some.
fn cut(key: &Key, is_end: bool) -> Vec<u8> {
    let mut out = key[..key.len().min(INDEX_PREFIX_LEN)].to_vec();
    if is_end && key.len() > INDEX_PREFIX_LEN {
        out.push(0);
    }
    out
}

impl RangeDescriptor {
    /// The same range without boundaries that are values of rows.
    #[must_use]
    pub fn outline(mut self) -> RangeDescriptor {
        let Span { start, end } = &self.span;
        if start.len().max(end.len()) > INDEX_PREFIX_LEN {
            let mut name = index_prefix(self.domicile(), TABLE_META, NAMES);
            encoding::put_u64(&mut name, self.range_id);
            encoding::put_bytes(&mut name, &cut(start, false));
            encoding::put_bytes(&mut name, &cut(end, true));
            let end = next(&name);
            self.span = Span::new(name, end);
        }
        self
    }

    /// Its keys, or in an outline the indexes that it touches.
    pub fn known_span(&self) -> Span {
        named(&self.span.start).map_or_else(|| self.span.clone(), |(_, _, span)| span)
    }
}

/// Which range a name stands for, and from which index to which it goes. `None`: the key is no name.
pub fn named(key: &[u8]) -> Option<(DomicileId, RangeId, Span)> {
    let (domicile, TABLE_META, NAMES, mut rest) = split_prefix(key).ok()? else { return None };
    let range = RangeId(encoding::take_u64(&mut rest).ok()?);
    let start = encoding::take_bytes(&mut rest).ok()?;
    Some((domicile, range, Span::new(start, encoding::take_bytes(&mut rest).ok()?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::{domicile_of, domicile_span, index_span};

    const HOME: DomicileId = DomicileId(16);

    fn row(index: IndexId, value: &[u8]) -> Key {
        [&index_prefix(HOME, 100, index)[..], value].concat().into()
    }
    fn range(span: Span) -> RangeDescriptor {
        RangeDescriptor { range_id: 7, domicile_id: HOME.0, span, ..Default::default() }
    }

    #[test]
    fn an_outline_names_the_range_and_no_value() {
        let known = range(Span::new(row(1, b"secret"), row(3, b"other"))).outline();
        let bytes = prost::Message::encode_to_vec(&known);
        assert!(!bytes.windows(3).any(|w| w == b"sec" || w == b"oth"));
        assert_eq!(domicile_of(&known.span.start), Ok(HOME), "requests for it go to the domicile");
        let (domicile, id, span) = named(&known.span.start).unwrap();
        assert_eq!((domicile, id), (HOME, RangeId(7)));
        let touched = [1, 2, 3, 4].map(|i| span.overlaps(&index_span(HOME, 100, i)));
        assert_eq!(touched, [true, true, true, false]);
        assert_eq!(named(&row(1, b"secret")), None);
    }

    #[test]
    fn a_range_of_whole_indexes_is_known_as_it_is() {
        for span in [domicile_span(HOME), index_span(HOME, 100, 1)] {
            assert_eq!(range(span.clone()).outline().span, span);
        }
    }
}
