//! Answers a scan that has a program from a columnar copy.
//!
//! ```text
//! a round:   the next segments  ->  what has changed in their span since  ->  each segment on a core of its own
//! ```
//! The changes are asked of the leaseholder as a scan of the reader's transaction (`Header::changed_since`). So that is where locks are
//! waited for, uncertainty is met, own writes are seen and the read is noted, exactly as for rows. This replica may be far behind.
//!
//! Only the first request may wait, fail or move the read timestamp. Whatever is in the way later only ends the answer. If nothing can
//! be answered from columns, the scan is served like any other.

use super::{Inner, Slot, admit::txn_of};
use crate::{
    columnar::{Copies, Kept, Segment},
    panics,
};
use futures::future::join_all;
use kv::{
    BatchReply, BatchRequest, Header, Key, KvError, RangeId, Reply, Request, Span, Timestamp,
    error::ErrorKind,
    program::{self, columnar::ColumnarRun},
    reply::{Row, ScanReply},
    request::{SYSTEM_PRINCIPAL, Scan, WaitPolicy},
};
use kv_client::Sender;
use runtime::background::Class;
use std::sync::{Arc, atomic::Ordering};
use tokio::time::Instant;

/// Segments of one answer that run at once.
const WIDTH_MAX: usize = 8;
/// A round has segments for so many turns of all cores.
const ROUND_TURNS: usize = 4;
/// Of one page of changes. Writers of its span wait while it is read.
const PAGE_ROWS_MAX: u64 = 2_048;
const PAGE_BYTES_MAX: u64 = 1 << 20;
/// A round ends where its changes have so many bytes.
const CHANGED_BYTES_MAX: usize = 4 << 20;
/// How long a later page may take.
const LATER_PAGE_MS: u64 = 50;
/// No further segment is begun when the output has the first size, and none is taken when it has the second.
const OUTPUT_BYTES_ENOUGH: usize = 4 << 20;
const OUTPUT_BYTES_MAX: usize = 32 << 20;

/// One answer in the making.
struct Answer<'a> {
    cell: &'a Inner,
    slot: &'a Slot,
    copies: &'a Copies,
    run: Arc<dyn ColumnarRun>,
    repairs: u64,
    /// Of the next page of changes.
    header: Header,
    /// That of the first page, without its rows.
    reply: Option<BatchReply>,
    /// What has not been read, up to the end of the copy.
    rest: Span,
    /// Stretches in the output.
    places: usize,
    output_bytes: usize,
    rows: usize,
    rows_max: usize,
    ends_at: Instant,
    is_cut_short: bool,
}

/// The share of one core.
struct Share {
    segment: Arc<Segment>,
    span: Span,
    /// The time at which the segment is read.
    at: Timestamp,
    /// What has changed in `span` since then, or since an earlier time.
    newer: Vec<Row>,
}

/// What has come of a [`Share`].
struct Done {
    rows: usize,
    output_bytes: usize,
    /// The first key that was left out.
    stopped_at: Option<Key>,
}

/// Why nothing has come of a [`Share`]. Neither the error of a program nor the message of a panic is kept, for they may show a row.
enum Failure {
    /// The segment's file is damaged, or has just been replaced.
    Unreadable,
    Program,
    Panic,
}

impl Inner {
    /// `None`: nothing was done, and rows must be read.
    ///
    /// # Errors
    /// As a scan of the rows.
    pub(super) async fn read_columns(
        &self,
        slot: &Slot,
        batch: &BatchRequest,
        run: Arc<dyn ColumnarRun>,
    ) -> Result<Option<BatchReply>, KvError> {
        let (scan, range) = (program::scan_of(batch)?, slot.replica.descriptor());
        if !range.keeps_columns_on(self.config.store_id) {
            return Ok(None);
        }

        let counters = &self.shared.counters;
        let answer = match Answer::new(self, slot, &batch.header, scan, run) {
            Some(answer) => answer.read().await?,
            None => None,
        };
        let Some(Answer { run, reply: Some(reply), rest, places, rows, .. }) = answer else {
            counters.columnar_reads_declined.fetch_add(1, Ordering::Relaxed);
            return Ok(None);
        };
        counters.columnar_rows_read.fetch_add(rows as u64, Ordering::Relaxed);

        let output = Class::Long.run(move || panics::catch(|| run.finish(places))).await;
        let output = output
            .map_err(|_| KvError::bug("the program of a scan has panicked; the cell's log says where"))?;
        let resume = (rest.start < scan.span.end).then(|| Span::new(rest.start, scan.span.end.clone()));
        Ok(Some(BatchReply {
            replies: vec![
                Reply::Scan(ScanReply { resume, output: Some(output), ..Default::default() }).into(),
            ],
            now: self.config.clock.now(),
            range: (batch.header.range_generation < range.generation).then(|| (*range).clone()),
            lease: None,
            ..reply
        }))
    }
}

impl<'a> Answer<'a> {
    /// `None`: columns do not serve such a scan.
    fn new(
        cell: &'a Inner,
        slot: &'a Slot,
        asked: &Header,
        scan: &Scan,
        run: Arc<dyn ColumnarRun>,
    ) -> Option<Answer<'a>> {
        let is_plain = !scan.reverse
            && !scan.span.is_point()
            && asked.wait_policy != WaitPolicy::Skip as i32
            && asked.lock_generation == 0
            && (asked.txn.is_some() || !asked.timestamp.is_zero());
        let range = slot.replica.descriptor();
        let copied = range.columnar_span().filter(|copied| is_plain && copied.contains(&scan.span.start))?;
        cell.config.clock.update(asked.now).ok()?;

        // The changes go to a replica of their range, and the gateway's right to the output has been checked.
        let header = Header {
            principal: SYSTEM_PRINCIPAL.to_owned(),
            descriptor_version: 0,
            columns: None,
            without_values: false,
            is_background: false,
            keys_max: PAGE_ROWS_MAX,
            bytes_max: PAGE_BYTES_MAX,
            ..asked.clone()
        };
        Some(Answer {
            cell,
            slot,
            copies: &cell.columnar.as_ref()?.copies,
            run,
            repairs: Kept::repairs_of(&range),
            header,
            reply: None,
            rest: scan.span.intersect(&copied)?,
            places: 0,
            output_bytes: 0,
            rows: 0,
            rows_max: usize::try_from(asked.keys_max).ok().filter(|rows| *rows > 0).unwrap_or(usize::MAX),
            ends_at: Instant::now() + cell.config.program_limits.answer_time,
            is_cut_short: false,
        })
    }

    /// `None`: it has got nowhere.
    async fn read(mut self) -> Result<Option<Answer<'a>>, KvError> {
        let start = self.rest.start.clone();
        while !self.is_complete() {
            match self.read_round().await {
                Ok(()) => {}
                Err(error) if self.reply.is_none() && concerns_rows_too(&error) => return Err(error),
                Err(error) => {
                    tracing::debug!(%error, rows = self.rows, "a columnar read answers early");
                    break;
                }
            }
        }
        Ok((self.rest.start > start).then_some(self))
    }

    fn is_complete(&self) -> bool {
        self.rest.start >= self.rest.end
            || self.is_cut_short
            || self.rows >= self.rows_max
            || self.output_bytes >= OUTPUT_BYTES_ENOUGH
            || self.places > 0 && Instant::now() >= self.ends_at
    }

    fn read_ts(&self) -> Timestamp {
        self.header.txn.as_ref().map_or(self.header.timestamp, |txn| txn.read_ts)
    }

    /// How many segments may run at once. The first runs alone, for it shows whether one is all that an answer can hold.
    fn width(&self) -> usize {
        match self.places == 0 || self.rows_max != usize::MAX {
            true => 1,
            false => self.cell.config.program_limits.turns().min(WIDTH_MAX),
        }
    }

    async fn read_round(&mut self) -> Result<(), KvError> {
        let count = if self.places == 0 { 1 } else { self.width() * ROUND_TURNS };
        let read_ts = self.read_ts();
        let segments = self.copies.readable(&self.rest, self.repairs, read_ts, count);
        let Some(end) = segments.last().map(|last| last.span.end.clone().min(self.rest.end.clone())) else {
            self.is_cut_short = true;
            return Ok(());
        };

        let since = segments.iter().map(|segment| segment.through).fold(read_ts, Timestamp::min);
        let (mut newer, known) = self.read_changes(Span::new(self.rest.start.clone(), end), since).await?;
        let mut shares = Vec::new();
        for segment in segments {
            let Some(span) = segment.span.intersect(&known) else { break };
            let later = newer.split_off(newer.partition_point(|row| row.key < span.end));
            let at = segment.through.min(read_ts);
            shares.push(Share { segment, span, at, newer: std::mem::replace(&mut newer, later) });
        }

        let mut shares = shares.into_iter().peekable();
        while shares.peek().is_some() && !self.is_complete() {
            let together: Vec<Share> = shares.by_ref().take(self.width()).collect();
            self.run_together(together).await;
        }
        Ok(())
    }

    /// The changed rows of the first part of a span, and that part.
    async fn read_changes(&mut self, span: Span, since: Timestamp) -> Result<(Vec<Row>, Span), KvError> {
        let mut page = self.read_page(span.clone(), since).await?;
        let (mut rows, mut bytes) = (Vec::new(), 0);
        loop {
            bytes += page.rows.iter().map(|row| row.key.len() + row.value.len()).sum::<usize>();
            rows.append(&mut page.rows);
            let Some(rest) = page.resume else { return Ok((rows, span)) };

            let next = match bytes < CHANGED_BYTES_MAX && Instant::now() < self.ends_at {
                true => {
                    let read = self.read_page(rest.clone(), since).await;
                    read.inspect_err(|error| tracing::debug!(%error, "a columnar read lacks later changes, and answers early"))
                        .ok()
                }
                false => None,
            };
            let Some(next) = next else {
                self.ends_at = self.ends_at.min(Instant::now());
                return Ok((rows, Span::new(span.start, rest.start)));
            };
            page = next;
        }
    }

    async fn read_page(&mut self, span: Span, since: Timestamp) -> Result<ScanReply, KvError> {
        let header = Header { changed_since: Some(since), ..self.header.clone() };
        let mut reply = self
            .send(BatchRequest::new(header, [Request::Scan(Scan { span, reverse: false, lock: 0 })]))
            .await?;
        let Some(Reply::Scan(page)) = reply.replies.pop().and_then(|union| union.reply) else {
            return Err(KvError::bug("a scan was not answered by rows"));
        };

        if self.reply.is_none() {
            // Rows have been seen now, so the timestamp stays where this page has left it.
            if reply.txn.is_some() {
                self.header.txn.clone_from(&reply.txn);
            }
            (self.header.can_forward_read_ts, self.header.timeout_ms) = (false, LATER_PAGE_MS);
            self.reply = Some(reply);
        }
        Ok(page)
    }

    /// What is closed here needs no leaseholder.
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        let limit =
            self.header.txn.as_ref().map_or(self.header.uncertainty_limit, |txn| txn.uncertainty_limit);
        if self.read_ts().max(limit) <= self.slot.replica.closed_up_to() {
            let mut here = batch.clone();
            here.header.follower_read = true;
            match self.slot.evaluate(here).await {
                Err(error) if matches!(error.kind(), ErrorKind::Reroute | ErrorKind::Retry) => {}
                answer => return answer,
            }
        }
        self.cell.sender.send(batch).await
    }

    /// Runs consecutive shares side by side, and takes their outputs as far as they leave no gap.
    async fn run_together(&mut self, shares: Vec<Share>) {
        let (rows_max, cell, txn) = (self.rows_max - self.rows, self.cell, txn_of(&self.header));
        let (range, mut running) = (self.slot.replica.range_id(), Vec::new());
        for (place, share) in (self.places..).zip(shares) {
            let (run, end, file) = (self.run.clone(), share.span.end.clone(), share.segment.file.number);
            running.push(async move {
                let permit = cell.program_turn(txn).await;
                let work = move || {
                    let _permit = permit;
                    panics::catch(|| share.run(&*run, place, rows_max)).unwrap_or(Err(Failure::Panic))
                };
                let done = Class::Long.run(work).await;
                (done.inspect_err(|failure| failure.log(range, file)).ok(), end)
            });
        }

        for (done, end) in join_all(running).await {
            let Some(done) = done.filter(|_| !self.is_cut_short && self.output_bytes < OUTPUT_BYTES_MAX)
            else {
                self.is_cut_short = true;
                break;
            };
            self.places += 1;
            self.rows += done.rows;
            self.output_bytes += done.output_bytes;
            self.is_cut_short = done.stopped_at.is_some();
            self.rest.start = done.stopped_at.unwrap_or(end);
        }
        // Where background work runs in place, nothing else lets other tasks run.
        tokio::task::yield_now().await;
    }
}

impl Share {
    fn run(&self, run: &dyn ColumnarRun, place: usize, rows_max: usize) -> Result<Done, Failure> {
        let picked = self.segment.pick(&self.span, self.at, &self.newer).map_err(|_| Failure::Unreadable)?;
        let Some(taken) = run.run(place, picked.stretch(rows_max)) else {
            return Err(if self.segment.file.is_damaged() { Failure::Unreadable } else { Failure::Program });
        };
        let stopped_at = picked.key_after(taken.picks).map_err(|_| Failure::Unreadable)?;
        Ok(Done { rows: taken.picks, output_bytes: taken.output_bytes, stopped_at })
    }
}

impl Failure {
    fn log(&self, range: RangeId, file: u64) {
        match self {
            Failure::Unreadable => {
                tracing::info!(%range, file, "a read ends before a segment that is damaged or replaced");
            }
            // Any client can cause it, and gets the error from the rows.
            Failure::Program => tracing::debug!(%range, file, "a program has failed over a segment"),
            Failure::Panic => {
                tracing::error!(%range, file, "the read of a segment has panicked, and is left to the rows");
            }
        }
    }
}

/// Whether a scan of the rows would fail too, so that it need not wait a second time to find out.
fn concerns_rows_too(error: &KvError) -> bool {
    matches!(error.kind(), ErrorKind::RestartTxn | ErrorKind::AbortTxn)
        || matches!(error, KvError::LockConflict(_) | KvError::DeadlineExceeded(_))
}
