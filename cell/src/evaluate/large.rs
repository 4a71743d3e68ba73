//! The steps by which requests read, write, compare and collect large values (`crate::large`).

use super::{Evaluator, Stop};
use crate::{
    large::{read::ValueReader, sweep::LiveReferences, write::has_all_values},
    mvcc::scan::{Limits, Scanned},
    seam::StateReader,
};
use kv::{
    Bytes, KvError, Reply, Span, VALUE_BYTES_MAX,
    command::Keyspace,
    error::TxnRetry,
    key,
    large::{self, RowView, TOTAL_BYTES_MAX, UnusedColumns},
    reply::{DoneReply, GetReply, Row},
    request::{Collect, Scan},
};
use std::sync::atomic::Ordering;

impl Evaluator<'_> {
    fn is_wanted(&self, column: u32) -> bool {
        let header = self.input.header;
        header.shows_values()
            && !self.unused_columns.contains(column)
            && header.columns.as_ref().is_none_or(|columns| columns.ids.contains(&column))
    }

    /// See `Limits::unfilled`.
    pub(super) fn unfilled_columns(&self) -> Option<UnusedColumns> {
        let header = self.input.header;
        let trimmed = header.columns.as_ref().map_or(0, |columns| UnusedColumns::all_except(&columns.ids).0);
        header.shows_values().then_some(UnusedColumns(self.unused_columns.0 | trimmed))
    }

    /// Fills in the values that the sender wants.
    #[inline]
    pub(super) fn fill_row(&self, key: &[u8], row: &mut Bytes) -> Result<(), Stop> {
        if large::has_references(key, row) {
            let filled = self.value_reader().fill(key, row.clone(), |column| self.is_wanted(column));
            *row = self.for_reply(key, filled.map_err(Self::bad_row)?);
        }
        Ok(())
    }

    pub(super) fn value_reader(&self) -> ValueReader<'_> {
        let read_count = self.input.large_values.map(|shared| &shared.counters.large_values_read);
        ValueReader { state: &self.workspace, read_count }
    }

    /// With `Header::columns`, the row codec reads the row within this cell.
    fn for_reply(&self, key: &[u8], row: Bytes) -> Bytes {
        if self.input.header.columns.is_some() { large::without_prefix(key, row) } else { row }
    }

    /// Fills the rows of a page, and cuts it where their new size exceeds the batch's limits. Returns the rest of these limits, or
    /// `None` if no row has references.
    pub(super) fn fill_page(&self, scan: &Scan, page: &mut Scanned) -> Result<Option<Limits>, Stop> {
        if !page.rows.iter().any(|row| large::has_references(&row.key, &row.value)) {
            return Ok(None);
        }

        let mut limits = self.limits;
        for mut row in std::mem::take(&mut page.rows) {
            let len = RowView::of(&row.key, &row.value).len_with(|column| self.is_wanted(column));
            if !limits.admit(row.key.len() + len) {
                page.resume = Some(match scan.reverse {
                    true => Span::new(scan.span.start.clone(), key::next(&row.key)),
                    false => Span::new(row.key, scan.span.end_key()),
                });
                break;
            }
            self.fill_row(&row.key, &mut row.value)?;
            page.rows.push(row);
        }
        Ok(Some(limits))
    }

    /// See `Header::row_to_fill`. Values never change, so this is no read for the timestamp cache.
    pub(super) fn fill_given_row(&self, key: &[u8], given: &Row) -> Result<Reply, Stop> {
        if given.key != key {
            return Err(KvError::invalid("the row to fill has another key than its request").into());
        }
        let filled = self.value_reader().try_fill(key, given.value.clone(), |column| self.is_wanted(column));
        let row = filled.map_err(Self::bad_row)?.ok_or_else(|| self.stale_reference())?;
        Ok(Reply::Get(GetReply { value: Some(self.for_reply(key, row)), ..GetReply::default() }))
    }

    /// The sender has read the reference from a version or an intent that is gone.
    fn stale_reference(&self) -> Stop {
        let reason = "a large value that it refers to no longer exists".to_owned();
        KvError::TxnRetry(TxnRetry::new(self.write_ts, reason)).into()
    }

    /// Writes the large values of a row, and returns the row to store in its place. `None`: the row is stored as it is.
    #[inline]
    pub(super) fn separate(&mut self, key: &[u8], row: Option<&[u8]>) -> Result<Option<Bytes>, Stop> {
        match row.filter(|row| large::may_have_large_values(key, row)) {
            Some(row) => self.separate_values(key, &RowView::of(key, row)),
            None => Ok(None),
        }
    }

    fn separate_values(&mut self, key: &[u8], row: &RowView<'_>) -> Result<Option<Bytes>, Stop> {
        // Backups and other readers of whole rows rely on the limit.
        let len = row.whole_len();
        if len > VALUE_BYTES_MAX {
            return Err(KvError::invalid(format!("value of {len} bytes exceeds {VALUE_BYTES_MAX}")).into());
        }
        if len > TOTAL_BYTES_MAX
            && !self
                .input
                .large_values
                .is_some_and(|shared| shared.allows_largest_rows.load(Ordering::Relaxed))
        {
            let text =
                format!("row of {len} bytes exceeds {TOTAL_BYTES_MAX} until the upgrade to 0.11 is finished");
            return Err(KvError::invalid(text).into());
        }
        if !has_all_values(self.value_reader(), key, row).map_err(Self::bad_row)? {
            return Err(self.stale_reference());
        }

        let enabled = self.input.large_values.filter(|shared| shared.is_enabled.load(Ordering::Relaxed));
        let Some((shared, format)) = enabled.zip(self.input.row_format) else { return Ok(None) };
        let large_columns = format.large_columns(row.columns);
        if large_columns.is_empty() {
            return Ok(None);
        }

        let counters = &shared.counters;
        let reader = ValueReader { state: &self.workspace, read_count: Some(&counters.large_values_read) };
        let separated = self.added_values.separate(reader, key, row, large_columns).map_err(Self::bad_row)?;
        for (stored_key, value) in &separated.values {
            self.workspace.put(Keyspace::Values, stored_key, value);
        }
        counters.large_values_written.fetch_add(separated.values.len() as u64, Ordering::Relaxed);
        Ok(Some(separated.row))
    }

    /// Compares two rows or deletions by their content, wherever their large values are stored.
    #[inline]
    pub(super) fn are_equal(&self, key: &[u8], a: Option<&[u8]>, b: Option<&[u8]>) -> Result<bool, Stop> {
        match a.zip(b) {
            Some((a, b)) if a != b && (large::has_references(key, a) || large::has_references(key, b)) => {
                let whole = |row: &[u8]| -> Result<Bytes, Stop> {
                    let filled = self.value_reader().try_fill(key, Bytes::copy_from_slice(row), |_| true);
                    filled.map_err(Self::bad_row)?.ok_or_else(|| self.stale_reference())
                };
                Ok(whole(a)? == whole(b)?)
            }
            _ => Ok(a == b),
        }
    }

    /// Deletes those of the named values to which nothing refers.
    pub(super) fn collect_large_values(&mut self, r: &Collect) -> Result<Reply, Stop> {
        let (mut live, mut count) = (LiveReferences::default(), 0);
        for stored_key in &r.large_values {
            if !r.span.contains(large::row_key(stored_key)) {
                return Err(KvError::invalid("a large value to collect is outside its span").into());
            }
            if !live.contains(&self.workspace, stored_key).map_err(Self::bad_row)?
                && let Some(value) =
                    self.workspace.get(Keyspace::Values, stored_key).map_err(Self::bad_row)?
            {
                self.workspace.delete(Keyspace::Values, stored_key, value.len());
                count += 1;
            }
        }

        if let Some(shared) = self.input.large_values {
            shared.counters.large_values_collected.fetch_add(count, Ordering::Relaxed);
        }
        Ok(Reply::Done(DoneReply::default()))
    }
}
