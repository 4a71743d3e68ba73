//! The order that removes a dropped table or index from one range, without a write for each row. Since release 0.10.

use crate::{DomicileId, Key, Span, Timestamp, encoding, key};

/// Removes all versions in the range's part of `span`, once garbage collection may pass `unused_since`. The range then refuses
/// reads below that time. Repeating the order changes nothing.
///
/// The sender guarantees that nothing is ever committed in the span again, and visits its ranges in ascending order.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Clear {
    /// A whole user table or index of one domicile.
    #[prost(message, required, tag = "1")]
    pub span: Span,
    /// No reader at or above this timestamp needs the span.
    #[prost(message, required, tag = "2")]
    pub unused_since: Timestamp,
}

impl Clear {
    /// The domicile and the id of the table. `None` unless the span is exactly one user table or one of its indexes.
    pub fn table(&self) -> Option<(DomicileId, key::TableId)> {
        let mut rest = &self.span.start[..];
        let mut next_id = || encoding::take_u32(&mut rest).ok();
        let (domicile, table) = (DomicileId(next_id()?), next_id()?);
        let whole = match next_id() {
            Some(index) => key::index_span(domicile, table, index),
            None => key::table_span(domicile, table),
        };
        (table >= key::TABLE_FIRST_USER && self.span == whole).then_some((domicile, table))
    }
}

/// With neither field set, the span's last range is cleared.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct ClearReply {
    /// The range has cleared nothing, and the sender should ask again at this time.
    #[prost(message, optional, tag = "1")]
    pub retry_at: Option<Timestamp>,
    /// The first key of the span's next range.
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub resume: Option<Key>,
}
