//! Spans as they may leave a region: without the keys of its rows.

use crate::state::READ_SPANS_BYTES_MAX;
use kv::{Span, key::INDEX_PREFIX_LEN};
use kv_client::spans::SpanSet;

/// Widens spans until their ends hold no values of rows.
pub(crate) fn whole_indexes(spans: impl Iterator<Item = Span>) -> Vec<Span> {
    let mut indexes = SpanSet::new(READ_SPANS_BYTES_MAX);
    for span in spans {
        let start = span.start.slice(..span.start.len().min(INDEX_PREFIX_LEN));
        let end = match span.end_key() {
            end if end.len() > INDEX_PREFIX_LEN => Span::prefix(&end[..INDEX_PREFIX_LEN]).end,
            end => end,
        };
        indexes.insert(Span::new(start, end));
    }
    indexes.to_vec()
}
