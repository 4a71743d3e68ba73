//! Merges buffered writes into scans, so that a transaction that reads its own rows can still commit in one phase.
//!
//! ```text
//! stored        a  b     d  e
//! buffered         -  C  D       deletes b, inserts c, updates d
//! result        a     C  D  e
//! ```
//! - A plain scan reads its whole span, and asks for one more row for each buffered deletion.
//! - A locking scan must lock no row beyond its limit. It reads around the buffered keys, which their writer has locked already, and
//!   leaves room for their rows. Its page may therefore be shorter than its limit.
//! - A program runs in the cells up to the next buffered key. One page of rows follows, and then the program continues.
//!
//! The writes are copied before the request leaves, so the result is the same if a concurrent flush stores them.
//! [`State::writes_to_merge`] lists the scans that flush instead.

use crate::{
    Isolation, ScanOptions, ScanPage, TxnError, Values, buffer::OwnWrite, coordinator::Coordinator,
    counts::FlushCause, read::with_references, state::State, view::View,
};
use kv::{Bytes, Key, Span, key, large::RowView, mvcc::LockStrength, reply::Row, request::WaitPolicy};
use std::sync::Arc;

/// Buffered keys that a scan with a program merges. Each may cost two round trips.
const PROGRAM_WRITES_MAX: usize = 16;
/// Rows of a page that interrupts a program.
const PROGRAM_PAGE_ROWS_MAX: u64 = 256;
/// Buffered keys that a locking scan reads around. Each adds a request to the batch, and a span to the transaction's locks.
const LOCKING_WRITES_MAX: usize = 256;
/// The same for a reverse scan, whose requests are sent one by one if they address several ranges.
const REVERSE_LOCKING_WRITES_MAX: usize = 8;

impl State {
    /// The buffered writes that a scan sees in each of its spans, or `None` if it must flush.
    ///
    /// Invariant: if a scan without locks need not flush, no later scan of a part of its spans at that sequence number does. Scans
    /// that read ahead rely on this, because they may be dropped at any time and a flush may not.
    fn writes_to_merge(
        &self,
        spans: &[Span],
        options: &ScanOptions,
        sequence: u32,
    ) -> Option<Vec<Vec<OwnWrite>>> {
        let mut writes: Vec<_> =
            spans.iter().map(|span| self.buffer.writes_in(span, sequence)).collect::<Option<_>>()?;
        // A duplicate key must be reported, and not hide the stored row.
        if writes.iter().flatten().any(|write| write.is_unchecked) {
            return None;
        }

        let count: usize = writes.iter().map(Vec::len).sum();
        if options.lock == LockStrength::None {
            let has_program = matches!(options.values, Values::Program(..));
            return (!has_program || count <= PROGRAM_WRITES_MAX).then_some(writes);
        }

        // A scan upgrades the lock of an updated row by reading its stored version. Under SKIP LOCKED a missing row would be ambiguous,
        // and REPEATABLE READ would fail if that version is newer than the snapshot. An intent settles both.
        let can_upgrade = options.wait != WaitPolicy::Skip && self.isolation() != Isolation::RepeatableRead;
        for write in writes.iter_mut().flatten() {
            write.is_bypassed = !(write.is_update && self.needs_upgrade(&write.key, options.lock));
            if !write.is_bypassed && !can_upgrade {
                return None;
            }
        }
        let count_max = if options.reverse { REVERSE_LOCKING_WRITES_MAX } else { LOCKING_WRITES_MAX };
        (count <= count_max).then_some(writes)
    }
}

impl Coordinator {
    /// Reads one page of each span, including the transaction's own writes.
    pub async fn scan_with_buffer(
        self: &Arc<Self>,
        spans: Vec<Span>,
        options: ScanOptions,
        mut view: View,
    ) -> Result<Vec<ScanPage>, TxnError> {
        self.refuse_reinserted(spans.iter().map(|span| &span.start), view)?;
        let (values, watched) =
            (options.values.clone(), self.returned().map(|returned| (returned, spans.clone())));
        let scanned = match self.copy_writes_or_flush(&spans, &options, &mut view).await? {
            None => self.scan_at_ranges(spans, options, view).await,
            Some(writes) => Box::pin(MergedScan::new(spans, writes, options).run(self, view)).await,
        };
        if let Some((returned, spans)) = watched {
            // Only its sender can tell whether the output of a program has rows. A program's error may quote one.
            let has_rows = |at: usize| match &scanned {
                Ok(pages) => pages.get(at).is_some_and(|page| !page.rows.is_empty() || page.output.is_some()),
                Err(_) => true,
            };
            returned.note_keys(spans.iter().enumerate().map(|(at, span)| (&span.start, has_rows(at))));
        }

        let mut pages = scanned?;
        let rows = with_references(
            pages.iter_mut().flat_map(|page| &mut page.rows).map(|row| (&row.key, Some(&mut row.value))),
        );
        if !rows.is_empty() {
            Box::pin(self.fill_rows(rows, &values, view)).await?;
        }
        Ok(pages)
    }

    /// See `Transaction::prepare_scans`.
    pub async fn prepare_scans(self: &Arc<Self>, spans: &[Span], mut view: View) -> Result<(), TxnError> {
        // Among the scans without locks, those with a program merge the fewest writes.
        let values = Values::Program(Default::default(), Default::default());
        let options = ScanOptions { values, ..ScanOptions::default() };
        self.copy_writes_or_flush(spans, &options, &mut view).await.map(drop)
    }

    /// Returns the writes that a scan has to merge, or `None` once the ranges have all writes that it sees.
    async fn copy_writes_or_flush(
        self: &Arc<Self>,
        spans: &[Span],
        options: &ScanOptions,
        view: &mut View,
    ) -> Result<Option<Vec<Vec<OwnWrite>>>, TxnError> {
        let writes = {
            let state = self.state.lock();
            let sequence = view.fix(&state);
            if !spans.iter().any(|span| state.buffer.touches(span, sequence)) {
                return Ok(None);
            }
            state.usable()?;
            state.writes_to_merge(spans, options, sequence)
        };
        if writes.is_none() {
            self.flush(FlushCause::Scan).await?;
        }
        Ok(writes)
    }
}

/// The order of a scan. A *border* is a position between two keys, and is named by the greater one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Forward,
    Reverse,
}

impl Direction {
    fn precedes(self, a: &Key, b: &Key) -> bool {
        if self == Direction::Forward { a < b } else { a > b }
    }

    fn border_before(self, key: &Key) -> Key {
        if self == Direction::Forward { key.clone() } else { key::next(key) }
    }

    fn border_after(self, key: &Key) -> Key {
        if self == Direction::Forward { key::next(key) } else { key.clone() }
    }

    fn first_border(self, span: &Span) -> Key {
        if self == Direction::Forward { span.start.clone() } else { span.end_key() }
    }

    /// The parts of `span` that a scan reads before and after `border`, unless they are empty.
    fn split(self, span: &Span, border: Key) -> (Option<Span>, Option<Span>) {
        let part = |start: Key, end: Key| (start < end).then(|| Span::new(start, end));
        let (low, high) = (part(span.start.clone(), border.clone()), part(border, span.end_key()));
        if self == Direction::Forward { (low, high) } else { (high, low) }
    }
}

/// A scan over buffered writes.
struct MergedScan {
    options: ScanOptions,
    direction: Direction,
    /// The result for each span. Its `resume` is the part that has not been read.
    pages: Vec<ScanPage>,
    /// The buffered writes in each of these unread parts, in the scan's order.
    writes: Vec<Vec<OwnWrite>>,
    /// The scan ends after this key, whatever its limits allow.
    last_key: Option<Key>,
}

/// The part of one span that a batch reads.
struct Window {
    /// The index into `MergedScan::pages`.
    page: usize,
    /// The spans that the ranges are asked for, in the scan's order.
    requests: Vec<Span>,
    /// The border at which the window ends, if the span goes further.
    end: Option<Key>,
}

impl MergedScan {
    fn new(spans: Vec<Span>, mut writes: Vec<Vec<OwnWrite>>, options: ScanOptions) -> MergedScan {
        assert_eq!(spans.len(), writes.len(), "each span has its list of writes");
        let direction = if options.reverse { Direction::Reverse } else { Direction::Forward };
        if options.reverse {
            writes.iter_mut().for_each(|writes| writes.reverse());
        }
        let pages = spans.into_iter().map(|span| ScanPage { resume: Some(span), ..ScanPage::default() });
        // The first unfinished span ends the result, so a limit for each span would cost a batch for each.
        let options = ScanOptions { span_keys_max: 0, ..options };
        MergedScan { options, direction, pages: pages.collect(), writes, last_key: None }
    }

    async fn run(mut self, txn: &Arc<Coordinator>, view: View) -> Result<Vec<ScanPage>, TxnError> {
        // The ranges refuse a program with locks or with several spans.
        if let Values::Program(columns, _) = self.options.values.clone()
            && let [ScanPage { resume: Some(span), .. }] = &self.pages[..]
            && self.options.lock == LockStrength::None
        {
            let (unwritten, rest) = match self.writes[0].first() {
                Some(first) => self.direction.split(span, self.direction.border_before(&first.key)),
                None => (Some(span.clone()), None),
            };
            if let Some(unwritten) = unwritten {
                let mut pages = txn.scan_at_ranges(vec![unwritten], self.options, view).await?;
                for page in &mut pages {
                    let resume = page.resume.as_ref().or(rest.as_ref());
                    let border = resume.map(|resume| self.direction.first_border(resume));
                    page.resume = border.and_then(|border| self.direction.split(span, border).1);
                }
                return Ok(pages);
            }
            self.interrupt_program(Values::Columns(columns));
        }
        self.read_rows(txn, view).await
    }

    /// Turns the scan into one page of rows, from its first buffered key to its last. A single write then needs no request.
    fn interrupt_program(&mut self, values: Values) {
        self.options.values = values;
        self.options.keys_max = limit(self.options.keys_max).min(PROGRAM_PAGE_ROWS_MAX);
        self.writes[0][0].is_bypassed = true;
        self.last_key = self.writes[0].last().map(|write| write.key.clone());
    }

    /// Reads until it has a row. The writes bound the batches: one is repeated only if it has passed a buffered deletion.
    async fn read_rows(mut self, txn: &Arc<Coordinator>, view: View) -> Result<Vec<ScanPage>, TxnError> {
        loop {
            let writes_before = self.writes_left();
            let (windows, keys_max) = self.plan_batch();
            let requests: Vec<Span> = windows.iter().flat_map(|window| window.requests.clone()).collect();
            let stored = if requests.is_empty() {
                Vec::new()
            } else {
                txn.scan_at_ranges(requests, ScanOptions { keys_max, ..self.options.clone() }, view).await?
            };
            self.merge_batch(windows, stored);

            let has_rows = self.pages.iter().any(|page| !page.rows.is_empty());
            if has_rows || self.last_key.is_some() || self.writes_left() == writes_before {
                return Ok(self.pages);
            }
        }
    }

    fn writes_left(&self) -> usize {
        self.writes.iter().map(Vec::len).sum()
    }

    /// Chooses the windows of the next batch, and its `keys_max`.
    fn plan_batch(&self) -> (Vec<Window>, u64) {
        let (rows_max, is_locking) = (limit(self.options.keys_max), self.options.lock != LockStrength::None);
        // The batch ends with the buffered row after these. No stored row follows that one, so it needs no room of its own.
        let inner_rows_max = if is_locking { rows_max / 2 } else { rows_max - 1 };

        let (mut windows, mut rows, mut deletions) = (Vec::new(), 0, 0);
        for (page, writes) in self.writes.iter().enumerate() {
            let mut rest = self.pages[page].resume.clone();
            let (mut requests, mut end) = (Vec::new(), None);
            for write in writes {
                rows += u64::from(write.value.is_some());
                deletions += u64::from(write.value.is_none());
                let is_last = rows > inner_rows_max || self.last_key.as_ref() == Some(&write.key);
                if !write.is_bypassed && !is_last {
                    continue;
                }

                let span = rest.take().expect("the unread part of a span contains its remaining writes");
                let after = self.direction.border_after(&write.key);
                let border =
                    if write.is_bypassed { self.direction.border_before(&write.key) } else { after.clone() };
                requests.extend(self.direction.split(&span, border).0);
                if is_last {
                    end = Some(after);
                    break;
                }
                rest = self.direction.split(&span, after).1;
            }
            requests.extend(rest);

            let is_last = end.is_some();
            windows.push(Window { page, requests, end });
            if is_last {
                break;
            }
        }

        let keys_max = match self.options.keys_max {
            0 => 0,
            keys_max if is_locking => keys_max - rows.min(inner_rows_max),
            keys_max => keys_max.saturating_add(deletions),
        };
        (windows, keys_max)
    }

    /// Fills the pages from the replies to the windows' requests. The first span that stays unfinished ends the result.
    fn merge_batch(&mut self, windows: Vec<Window>, replies: Vec<ScanPage>) {
        let direction = self.direction;
        let (mut rows_left, mut bytes_left) = (limit(self.options.keys_max), limit(self.options.bytes_max));
        let mut replies = replies.into_iter();
        for Window { page, requests, mut end } in windows {
            let (page, writes) = (&mut self.pages[page], &mut self.writes[page]);
            let Some(span) = page.resume.take() else { continue };
            let mut stored = Vec::new();
            for reply in replies.by_ref().take(requests.len()) {
                stored.extend(reply.rows);
                if let Some(resume) = reply.resume {
                    end = Some(direction.first_border(&resume));
                    break;
                }
            }

            page.resume = end.and_then(|end| direction.split(&span, end).1);
            let reached = writes
                .partition_point(|write| !page.resume.as_ref().is_some_and(|rest| rest.contains(&write.key)));
            for mut row in merge_rows(stored, writes.drain(..reached), direction) {
                if rows_left == 0 || bytes_left == 0 {
                    page.resume = direction.split(&span, direction.border_before(&row.key)).1;
                    break;
                }
                if self.options.values == Values::None {
                    row.value = Bytes::new();
                }
                rows_left -= 1;
                let len =
                    RowView::of(&row.key, &row.value).len_with(|column| self.options.values.needs(column));
                bytes_left = bytes_left.saturating_sub((row.key.len() + len) as u64);
                page.rows.push(row);
            }
            if page.resume.is_some() {
                return;
            }
        }
    }
}

/// A limit of `ScanOptions` as a number.
fn limit(max: u64) -> u64 {
    if max == 0 { u64::MAX } else { max }
}

/// Applies writes to stored rows. Both inputs and the result are in the scan's order.
fn merge_rows(stored: Vec<Row>, writes: impl Iterator<Item = OwnWrite>, direction: Direction) -> Vec<Row> {
    let mut rows = Vec::with_capacity(stored.len());
    let mut stored = stored.into_iter().peekable();
    for OwnWrite { key, value, .. } in writes {
        rows.extend(std::iter::from_fn(|| stored.next_if(|row| direction.precedes(&row.key, &key))));
        stored.next_if(|row| row.key == key);
        rows.extend(value.map(|value| Row { key, value }));
    }
    rows.extend(stored);
    rows
}
