//! Reads the intents of pages as lock records.

use super::{
    directory::{Directory, Layer},
    page::Content,
};
use crate::seam::{Pair, Pairs, StateReader, StoreError, TakeIntent};
use kv::{Bytes, Key, Span, command::Keyspace, key};
use std::{cmp::Ordering, sync::Arc};

pub(super) fn get(
    reader: &(impl StateReader + ?Sized),
    directory: &Directory,
    key: &[u8],
) -> Result<Option<Bytes>, StoreError> {
    for page in directory.candidates(key) {
        let Some(content) = page.load(reader)? else { continue };
        page.make_filter(&content);

        if let Some((_, intent)) = content.live().find(|(_, intent)| intent.key == key) {
            let mut record = Vec::new();
            intent.encode_record(&mut record);
            return Ok(Some(record.into()));
        }
    }
    Ok(None)
}

/// See `StateReader::take_paged`. It ends before the first single lock, and leaves pages that may overlap to `merge`.
pub(super) fn take_paged(
    reader: &(impl StateReader + ?Sized),
    directory: &Directory,
    span: &Span,
    take: TakeIntent<'_>,
) -> Result<Key, StoreError> {
    let mut met = directory.layers.iter().filter(|layer| layer.meeting(span).next().is_some());
    let (Some(layer), None) = (met.next(), met.next()) else { return Ok(span.start.clone()) };
    let single = reader.first(Keyspace::Locks, &span.start, &span.end)?;
    let paged = Span::new(span.start.clone(), single.map_or_else(|| span.end.clone(), |(key, _)| key));

    for page in layer.meeting(&paged) {
        let Some(content) = page.load(reader)? else { continue };
        let intents =
            content.live().map(|(_, intent)| intent).skip_while(|intent| intent.key < &paged.start[..]);
        if let Some(refused) =
            intents.take_while(|intent| intent.key < &paged.end[..]).find(|intent| !take(*intent))
        {
            return Ok(Key::copy_from_slice(refused.key));
        }
    }
    Ok(paged.end)
}

/// What is left of a range read.
#[derive(Clone)]
pub(super) struct Bounds {
    pub start: Vec<u8>,
    pub end: Vec<u8>,
    pub reverse: bool,
}

/// The single locks together with those of all layers.
pub(super) fn merge<'a>(
    reader: &'a (impl StateReader + ?Sized),
    directory: &Directory,
    singles: Pairs<'a>,
    bounds: &Bounds,
) -> Pairs<'a> {
    let is_met =
        |layer: &&Arc<Layer>| layer.reaching(&bounds.start).is_some_and(|page| page.first < bounds.end);
    let layers =
        directory.layers.iter().filter(is_met).map(|layer| of_layer(reader, layer.clone(), bounds.clone()));

    // Pairwise, so that a row passes a logarithm of the layers.
    let mut sources: Vec<Pairs<'a>> = layers.chain([singles]).collect();
    while sources.len() > 1 {
        let both = merge_two(sources.remove(0), sources.remove(0), bounds);
        sources.push(both);
    }
    sources.remove(0)
}

fn merge_two<'a>(a: Pairs<'a>, b: Pairs<'a>, bounds: &Bounds) -> Pairs<'a> {
    let (mut a, mut b, reverse) = (a.peekable(), b.peekable(), bounds.reverse);
    Box::new(std::iter::from_fn(move || {
        let order = match (a.peek(), b.peek()) {
            (Some(Ok(a)), Some(Ok(b))) if reverse => b.0.cmp(&a.0),
            (Some(Ok(a)), Some(Ok(b))) => a.0.cmp(&b.0),
            (Some(Err(_)), _) | (_, None) => Ordering::Less,
            _ => Ordering::Greater,
        };
        match order {
            Ordering::Less => a.next(),
            Ordering::Greater => b.next(),
            // A page is there twice if the log was applied again after a crash.
            Ordering::Equal => a.next().and(b.next()),
        }
    }))
}

fn of_layer<'a>(reader: &'a (impl StateReader + ?Sized), layer: Arc<Layer>, mut left: Bounds) -> Pairs<'a> {
    let mut rows = Vec::new().into_iter();
    Box::new(std::iter::from_fn(move || {
        loop {
            if let Some(row) = if left.reverse { rows.next_back() } else { rows.next() } {
                return Some(Ok(row));
            }

            let page = if left.reverse { layer.before(&left.end) } else { layer.reaching(&left.start) };
            let page = page.filter(|page| page.first < left.end && page.last >= left.start)?;
            runtime::background::offer_core();
            let read = page.load(reader).map(|content| content.map(|content| rows_of(&content, &left)));
            if left.reverse {
                left.end = page.first.to_vec();
            } else {
                left.start = key::next(&page.last).to_vec();
            }

            match read {
                Ok(read) => rows = read.unwrap_or_default().into_iter(),
                Err(error) => return Some(Err(error)),
            }
        }
    }))
}

/// The rows share one allocation.
fn rows_of(content: &Content, bounds: &Bounds) -> Vec<Pair> {
    let (mut bytes, mut lengths) = (Vec::with_capacity(3 * content.bytes() / 2), Vec::new());
    let intents =
        content.live().map(|(_, intent)| intent).skip_while(|intent| intent.key < &bounds.start[..]);
    for intent in intents.take_while(|intent| intent.key < &bounds.end[..]) {
        bytes.extend_from_slice(intent.key);
        let start = bytes.len();
        intent.encode_record(&mut bytes);
        lengths.push((intent.key.len(), bytes.len() - start));
    }

    let mut bytes = Bytes::from(bytes);
    lengths.into_iter().map(|(key, record)| (bytes.split_to(key), bytes.split_to(record))).collect()
}
