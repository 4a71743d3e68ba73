//! Spares the collector its looks at sleeping ranges in which no transaction has left a record or a marker.
//!
//! Such a range gets none before it applies another entry. An idle cell would otherwise search thousands of them every minute.

use super::Inner;
use crate::{execute::RangeReplica, raft::LogId, replica::Replica, seam::StateReader};
use kv::{RangeDescriptor, RangeId, Span, command::Keyspace, key};
use std::{collections::BTreeMap, sync::Arc};

#[derive(Default)]
pub(super) struct Remains {
    /// The entry at which a range slept when it had none.
    none_at: BTreeMap<RangeId, LogId>,
}

impl Remains {
    pub(super) async fn may_lie_in(&mut self, cell: &Inner, replica: &Arc<Replica>) -> bool {
        let Some(at) = replica.asleep_at().filter(|at| *at == replica.applied().log_id()) else {
            return true;
        };
        if self.none_at.get(&replica.range_id()) == Some(&at) {
            return false;
        }

        let (reader, range) = (replica.clone(), replica.descriptor());
        let has_some = cell.config.blocking.run(move || has_remains(reader.reader(), &range)).await;
        if !has_some {
            self.none_at.insert(replica.range_id(), at);
        }
        has_some
    }

    pub(super) fn forget_gone(&mut self, cell: &Inner) {
        let slots = cell.slots.read();
        self.none_at.retain(|range, _| slots.contains_key(range));
    }
}

/// Where a range keeps records of transactions, if it does.
pub(super) fn records_of(range: &RangeDescriptor) -> Option<Span> {
    key::index_span(range.domicile(), key::TABLE_TXN, 1).intersect(&range.span)
}

/// An error counts as a find, and the collector reports it.
fn has_remains(reader: &dyn StateReader, range: &RangeDescriptor) -> bool {
    let has_any =
        |keyspace, span: &Span| reader.range(keyspace, &span.start, &span.end_key(), false).next().is_some();
    has_any(Keyspace::Markers, &range.span)
        || records_of(range).is_some_and(|span| has_any(Keyspace::Versions, &span))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{memory::MemoryStore, seam::StateStore};
    use kv::{DomicileId, Timestamp, TxnId, command::WriteBatch, mvcc};

    #[test]
    fn only_records_and_markers_of_the_range_count() {
        let [own, other] = [16, 17].map(DomicileId);
        let range =
            RangeDescriptor { span: key::domicile_span(own), domicile_id: own.0, ..Default::default() };
        let counts = |keyspace, key: &[u8]| {
            let (store, mut batch) = (MemoryStore::default(), WriteBatch::default());
            batch.put(keyspace, &mvcc::version_key(key, Timestamp::ZERO), b"value");
            store.write(&[&batch]).unwrap();
            has_remains(&store, &range)
        };

        for domicile in [own, other] {
            let row = key::index_prefix(domicile, 100, 1);
            assert!(!counts(Keyspace::Versions, &row));
            assert_eq!(counts(Keyspace::Markers, &row), domicile == own);
            assert_eq!(
                counts(Keyspace::Versions, &key::txn_record(domicile, TxnId([7; 16]))),
                domicile == own
            );
        }
    }
}
