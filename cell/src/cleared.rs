//! The spans whose versions a command has cleared, but which still take space in this store.
//!
//! The LSM has no range deletion, and dropping its files waits for compactions. Apply therefore only records the span, in the batch
//! that holds its applied index. `node::reclaim` later removes the versions, and last the record.
//!
//! Replicas do that at different times, so Raft snapshots and the comparison of replicas read only what [`remaining`] returns.
//! The records belong to the store and not to a range, so splits, merges and the removal of replicas need not know them.

use crate::seam::{StateReader, StoreError};
use kv::{
    Key, Span,
    command::{Keyspace, WriteBatch},
    key,
};
use prost::Message;

/// The keyspaces that are cleared. A cleared span has no intents, and garbage collection removes its markers.
pub(crate) const KEYSPACES: [Keyspace; 2] = [Keyspace::Versions, Keyspace::Values];
const PREFIX: &[u8] = b"cleared/";

fn record_key(span: &Span) -> Vec<u8> {
    [PREFIX, &span.encode_to_vec()].concat()
}

/// The write that records a span.
pub(crate) fn record(span: &Span) -> WriteBatch {
    let mut batch = WriteBatch::default();
    batch.put(Keyspace::Store, &record_key(span), &[]);
    batch
}

/// Removes the record of a span whose versions are gone.
pub(crate) fn forget(batch: &mut WriteBatch, span: &Span) {
    batch.delete(Keyspace::Store, &record_key(span));
}

/// All recorded spans, in no particular order. They may overlap.
pub(crate) fn list(reader: &dyn StateReader) -> Result<Vec<Span>, StoreError> {
    let mut spans = Vec::new();
    for row in reader.range(Keyspace::Store, PREFIX, &key::prefix_end(PREFIX), false) {
        let span = Span::decode(row?.0.slice(PREFIX.len()..));
        spans.push(span.map_err(|error| StoreError::Corrupt(format!("cleared span: {error}")))?);
    }
    Ok(spans)
}

/// The parts of `span` whose versions are not cleared, in ascending order.
pub(crate) fn remaining(reader: &dyn StateReader, span: &Span) -> Result<Vec<Span>, StoreError> {
    let within = list(reader)?.iter().filter_map(|cleared| cleared.intersect(span)).collect();
    Ok(gaps(span.clone(), within))
}

/// As `remaining`, for each of `KEYSPACES`.
pub(crate) fn rows_of(reader: &dyn StateReader, span: &Span) -> Result<Vec<(Keyspace, Span)>, StoreError> {
    let parts = remaining(reader, span)?;
    Ok(parts.into_iter().flat_map(|part| KEYSPACES.map(|keyspace| (keyspace, part.clone()))).collect())
}

/// The parts of all keyspaces that hold the replicated data of a range with this span.
pub(crate) fn data_of(reader: &dyn StateReader, span: &Span) -> Result<Vec<(Keyspace, Span)>, StoreError> {
    let mut data = rows_of(reader, span)?;
    data.extend([(Keyspace::Locks, span.clone()), (Keyspace::Markers, span.clone())]);
    Ok(data)
}

/// The parts of `whole` outside `spans`, which are within it and may overlap.
pub(crate) fn gaps(whole: Span, mut spans: Vec<Span>) -> Vec<Span> {
    spans.sort();
    let (mut gaps, mut from): (Vec<Span>, Key) = (Vec::new(), whole.start);
    for span in spans {
        if from < span.start {
            gaps.push(Span::new(from.clone(), span.start));
        }
        from = from.max(span.end);
    }
    gaps.extend((from < whole.end).then(|| Span::new(from, whole.end)));
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_lie_before_between_and_behind_spans_that_may_overlap() {
        let spans = vec![Span::new("m", "p"), Span::new("c", "k"), Span::new("d", "e"), Span::new("p", "q")];
        let wanted = [Span::new("a", "c"), Span::new("k", "m"), Span::new("q", "z")];
        assert_eq!(gaps(Span::new("a", "z"), spans), wanted);
        assert!(gaps(Span::new("a", "z"), vec![Span::new("a", "z")]).is_empty());
    }
}
