//! Lists the keys of another transaction's intents in bulk. A lock conflict names only one key for each round trip.

use crate::{Transaction, TxnError};
use futures::future::BoxFuture;
use kv::{
    BatchRequest, Bytes, Key, Reply, Request, Span, Txn, TxnId,
    request::{Scan, WaitPolicy},
};

impl Transaction {
    /// Returns up to `keys_max` keys of `spans` as the transaction `holder` sees them, which includes its intents.
    ///
    /// The result is only a hint: it does not count as a read, and it is empty if the scan fails or would have to wait.
    ///
    /// # Errors
    /// The statement has timed out.
    pub fn keys_seen_by<'a>(
        &'a self,
        holder: TxnId,
        spans: &'a [Span],
        keys_max: u64,
    ) -> BoxFuture<'a, Result<Vec<Key>, TxnError>> {
        Box::pin(async move {
            let mut header = self.inner.header(&self.inner.state.lock(), 0, WaitPolicy::Error)?;
            // A read just below this transaction's own reads pushes no further writer.
            let at = self.read_ts().saturating_sub_ns(1);
            header.txn = Some(Txn {
                id: Bytes::copy_from_slice(&holder.0),
                sequence: u32::MAX,
                start_ts: at,
                read_ts: at,
                write_ts: at,
                uncertainty_limit: at,
                ..Default::default()
            });
            header.keys_max = keys_max;
            header.without_values = true;

            let scans =
                spans.iter().map(|span| Request::Scan(Scan { span: span.clone(), ..Default::default() }));
            let batch = BatchRequest::new(header, scans);
            let replies = self.inner.services.sender.send(batch).await.unwrap_or_default().replies;
            let rows = replies.into_iter().flat_map(|union| match union.reply {
                Some(Reply::Scan(scan)) => scan.rows,
                _ => Vec::new(),
            });
            Ok(rows.map(|row| row.key).collect())
        })
    }
}
