//! Ensures that a read gets the large values that it needs (`kv::large`).
//!
//! A range fills them into its replies. But a row from the write buffer, a locked row or a prefetched row was read for another purpose,
//! and may have references in their place. The row's range then supplies the values. That needs no flush, because values never change.

use crate::{
    TxnError,
    coordinator::Coordinator,
    read::{Values, get_parts_bytes_max},
    view::View,
};
use futures::future::try_join_all;
use kv::{
    Bytes, Key, KvError, Reply, Request,
    large::{self, RowView},
    reply::{GetReply, Row},
    request::{Get, WaitPolicy},
};

/// Rows that are filled concurrently, each by one call.
const CONCURRENT_FILLS_MAX: usize = 256;
const CONCURRENT_BYTES_MAX: usize = 8 << 20;

impl Coordinator {
    /// Fills in the values that `values` needs, and leaves the rows as the row codec reads them.
    pub async fn fill_rows(
        &self,
        rows: Vec<(&Key, &mut Bytes)>,
        values: &Values,
        view: View,
    ) -> Result<(), TxnError> {
        let (mut lacking, mut bytes) = (Vec::new(), 0);
        for (key, row) in rows {
            let parsed = RowView::of(key, row);
            if parsed.references.iter().any(|(_, reference)| values.needs(reference.column)) {
                let len = parsed.len_with(|column| values.needs(column));
                bytes += len;
                lacking.push((key, row, len));
            } else {
                *row = large::without_prefix(key, row.clone());
            }
        }
        if bytes > get_parts_bytes_max() {
            let text =
                format!("large values exceed {} bytes: read fewer rows at once", get_parts_bytes_max());
            return Err(KvError::invalid(text).into());
        }

        while !lacking.is_empty() {
            let (mut calls, mut bytes) = (Vec::new(), 0);
            while calls.len() < CONCURRENT_FILLS_MAX
                && bytes < CONCURRENT_BYTES_MAX
                && let Some((key, row, len)) = lacking.pop()
            {
                bytes += len;
                calls.push(self.fill_at_range(key, row, values, view));
            }
            try_join_all(calls).await?;
        }
        Ok(())
    }

    async fn fill_at_range(
        &self,
        key: &Key,
        row: &mut Bytes,
        values: &Values,
        view: View,
    ) -> Result<(), TxnError> {
        let mut header = {
            let state = self.state.lock();
            let mut header = self.header_without_deadline(&state, 0, WaitPolicy::Block);
            if view.is_of_current_statement(&state) {
                header.timeout_ms = state.timeout_ms()?;
            }
            header
        };
        values.ask(&mut header);
        (header.program, header.prefetch) = (None, None);
        header.row_to_fill = Some(Box::new(Row { key: key.clone(), value: row.clone() }));

        let get = Request::Get(Get { key: key.clone(), ..Get::default() });
        let reply = self.send_beside(header, vec![get]).await?.replies.pop().and_then(|union| union.reply);
        let Some(Reply::Get(GetReply { value: Some(filled), .. })) = reply else {
            return Err(KvError::bug("a row to fill was not returned").into());
        };
        *row = large::without_prefix(key, filled);
        Ok(())
    }
}
