//! Runs the program that rides in a scan, over pages that the range's executor reads at one timestamp.
//!
//! ```text
//! first page: in place, as any scan. It may wait, fail, and move the read timestamp.
//!     |
//! turns, on background threads: page -> feed -> page -> feed ...  until the run, the span or a budget ends
//!     |
//! the output, and the span of the rows that were not fed
//! ```
//! Each page is a batch of its own, so locks, uncertainty, lease and timestamp cache are the executor's business, and the program
//! runs without a latch. A later page that cannot be read soon only ends the answer. The sender asks again from there, and then
//! meets the obstacle on a first page.

use super::{Inner, Slot, admit::txn_of};
use crate::{mvcc::packed, panics};
use kv::{
    BatchReply, BatchRequest, Header, KvError, Reply, Request, Span, key,
    program::{self, Appetite, AsRow, Program, ProgramRun, RowRef},
    reply::ScanReply,
    request::Scan,
};
use runtime::background;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// Bytes of the first page, which is read on a thread that serves statements.
const FIRST_PAGE_BYTES_MAX: u64 = 128 << 10;
const PAGE_BYTES_MAX: u64 = 1 << 20;
/// A page has so many times the rows of all pages before it.
const PAGE_GROWTH: u64 = 3;
/// Rows of one `feed`. Between two the thread offers its core, and the run may say that it has enough.
const FEED_ROWS_MAX: usize = 1_024;
/// The same on a thread that serves statements, which a costly program may keep only for a moment.
const FIRST_FEED_ROWS_MAX: usize = 32;
const FIRST_FEED_TIME: Duration = Duration::from_millis(2);
/// How long a later page waits for a latch, a lock or the lease. Most writers are done by then, and none has been pushed.
const LATER_PAGE_WAIT_MS: u64 = 20;
/// After so long, or so many pages, an answer lets others have a turn and notices if its request was dropped.
const TURN_TIME: Duration = Duration::from_millis(10);
const TURN_PAGES_MAX: usize = 16;

/// What the programs of a cell may take. No limit but the first may be zero.
#[derive(Clone, Copy, Debug)]
pub struct ProgramLimits {
    /// Answers that read beyond their first page at the same time. The others take turns with them. 0: one for each core that
    /// the process has at the moment.
    pub turns_max: usize,
    pub first_page_rows: u64,
    pub page_rows_max: u64,
    /// An answer reads no further page after so long.
    pub answer_time: Duration,
    /// Nor after so many bytes of keys and values.
    pub answer_scanned_bytes: u64,
}

impl Default for ProgramLimits {
    fn default() -> Self {
        ProgramLimits {
            turns_max: 0,
            first_page_rows: 512,
            page_rows_max: 4_096,
            answer_time: Duration::from_secs(1),
            answer_scanned_bytes: 256 << 20,
        }
    }
}

impl ProgramLimits {
    pub(super) fn turns(&self) -> usize {
        if self.turns_max == 0 { runtime::cores::count() } else { self.turns_max }
    }
}

/// One answer in the making.
struct Answer {
    cell: Arc<Inner>,
    slot: Slot,
    run: Box<dyn ProgramRun>,
    /// Of the next page, but for its limits.
    header: Header,
    reverse: bool,
    /// What has not been fed.
    rest: Option<Span>,
    /// That of the newest page, without its rows.
    reply: BatchReply,
    rows: u64,
    bytes: u64,
    rows_max: u64,
    /// A large page up to this row has failed. Small ones come close enough to the obstacle for the next first page to reach it.
    small_pages_until: u64,
    ends_at: Instant,
    is_cut_short: bool,
}

impl Inner {
    /// Takes the program out of a batch and starts it. `None`: the batch is answered with rows.
    ///
    /// # Errors
    /// `InvalidRequest`: the batch is not one scan without a lock. `Bug`: the runner has panicked.
    pub(super) fn start_program(
        &self,
        batch: &mut BatchRequest,
    ) -> Result<Option<Box<dyn ProgramRun>>, KvError> {
        let Some(program) = batch.header.program.take() else { return Ok(None) };
        program::scan_of(batch)?;
        let Some(runner) = &self.config.programs else { return Ok(None) };
        let columns = batch.header.columns.as_ref().map_or(&[][..], |columns| &columns.ids);
        contained(|| runner.start(&program, columns))
    }

    /// Answers a scan with the output of `run`.
    ///
    /// # Errors
    /// Those of the first page. `Bug`: the run has panicked.
    pub(super) async fn run_program(
        self: Arc<Self>,
        slot: Slot,
        batch: BatchRequest,
        run: Box<dyn ProgramRun>,
    ) -> Result<BatchReply, KvError> {
        let over_columns = run.over_columns();
        if let Some(over_columns) = over_columns
            && let Some(reply) = Box::pin(self.read_columns(&slot, &batch, over_columns)).await?
        {
            return Ok(reply);
        }

        let (cell, txn) = (self.clone(), txn_of(&batch.header));
        let mut answer = Box::new(Answer::new(self, slot, batch, run)?);
        answer.read_first_page().await?;
        if answer.is_complete() {
            return answer.finish();
        }

        loop {
            let permit = cell.program_turn(txn).await;
            let turn = async move {
                let _permit = permit;
                answer.take_turn().await
            };
            answer = match background::Class::Long.drive(turn).await? {
                Turn::Finished(reply) => return Ok(*reply),
                Turn::Unfinished(answer) => answer,
            };
            // Where background work runs in place, nothing else lets other tasks run.
            tokio::task::yield_now().await;
        }
    }
}

enum Turn {
    Finished(Box<BatchReply>),
    Unfinished(Box<Answer>),
}

impl Answer {
    fn new(
        cell: Arc<Inner>,
        slot: Slot,
        batch: BatchRequest,
        run: Box<dyn ProgramRun>,
    ) -> Result<Answer, KvError> {
        let Scan { span, reverse, .. } = program::scan_of(&batch)?.clone();
        let mut header = batch.header;
        if header.txn.is_none() && header.timestamp.is_zero() {
            // The first page chooses the timestamp. Later ones name it, and must be as uncertain.
            header.uncertainty_limit = cell.config.clock.uncertainty_limit(cell.config.clock.now());
        }

        Ok(Answer {
            rows_max: if header.keys_max == 0 { u64::MAX } else { header.keys_max },
            ends_at: Instant::now() + cell.config.program_limits.answer_time,
            cell,
            slot,
            run,
            header,
            reverse,
            rest: Some(span),
            reply: BatchReply::default(),
            rows: 0,
            bytes: 0,
            small_pages_until: 0,
            is_cut_short: false,
        })
    }

    fn limits(&self) -> &ProgramLimits {
        &self.cell.config.program_limits
    }

    fn is_complete(&self) -> bool {
        self.rest.is_none()
            || self.is_cut_short
            || self.rows >= self.rows_max
            || self.bytes >= self.limits().answer_scanned_bytes
            || Instant::now() >= self.ends_at
    }

    async fn read_first_page(&mut self) -> Result<(), KvError> {
        let page = self.read_page(self.limits().first_page_rows, FIRST_PAGE_BYTES_MAX).await?;

        // Rows have been seen now, so the timestamp stays where this page has left it.
        match &self.reply.txn {
            Some(txn) => self.header.txn = Some(txn.clone()),
            None => self.header.timestamp = self.reply.timestamp,
        }
        self.header.can_forward_read_ts = false;
        self.header.timeout_ms = LATER_PAGE_WAIT_MS;
        // A turn is background work already.
        self.header.is_background = false;

        self.feed(page, FIRST_FEED_ROWS_MAX, Instant::now() + FIRST_FEED_TIME)
    }

    async fn take_turn(mut self: Box<Self>) -> Result<Turn, KvError> {
        let ends_at = Instant::now() + TURN_TIME;
        for _ in 0..TURN_PAGES_MAX {
            self.read_later_page().await?;
            if self.is_complete() {
                return self.finish().map(|reply| Turn::Finished(Box::new(reply)));
            }
            if Instant::now() >= ends_at {
                break;
            }
        }
        Ok(Turn::Unfinished(self))
    }

    async fn read_later_page(&mut self) -> Result<(), KvError> {
        let is_serving = !self.cell.is_stopping()
            && self.slot.replica.fault().is_none()
            && self.cell.config.clock.check_for(&self.header).is_ok();
        if !is_serving {
            self.is_cut_short = true;
            return Ok(());
        }

        let ProgramLimits { first_page_rows, page_rows_max, .. } = *self.limits();
        let grown = if self.rows < self.small_pages_until { 0 } else { PAGE_GROWTH * self.rows };
        let rows = grown.min(page_rows_max).max(first_page_rows);
        match self.read_page(rows, PAGE_BYTES_MAX).await {
            Ok(page) => return self.feed(page, FEED_ROWS_MAX, self.ends_at),
            Err(_) if rows > first_page_rows => self.small_pages_until = self.rows + rows,
            Err(error) => {
                tracing::debug!(%error, rows = self.rows, "a program answers early");
                self.is_cut_short = true;
            }
        }
        Ok(())
    }

    async fn read_page(&mut self, rows_max: u64, bytes_max: u64) -> Result<ScanReply, KvError> {
        let span = self.rest.clone().expect("a complete answer reads no page");
        let keys_max = rows_max.min(self.rows_max - self.rows);
        // The empty program asks the evaluator for a packed page. No sender can do so, because `start_program` takes its program.
        let program = Some(Program::default());
        let header = Header { keys_max, bytes_max, program, ..self.header.clone() };
        let scan = Request::Scan(Scan { span, reverse: self.reverse, lock: 0 });

        let mut reply = self.slot.evaluate(BatchRequest::new(header, [scan])).await?;
        let Some(Reply::Scan(page)) = reply.replies.pop().and_then(|union| union.reply) else {
            return Err(KvError::bug("a scan was not answered by rows"));
        };
        assert!(
            self.reply.timestamp.is_zero() || self.reply.timestamp == reply.timestamp,
            "the pages of one answer are read at one timestamp"
        );
        self.reply = reply;
        Ok(page)
    }

    /// Feeds `rows_max` rows at a time. What is left when `ends_at` has come is read again by the next page.
    fn feed(&mut self, page: ScanReply, rows_max: usize, ends_at: Instant) -> Result<(), KvError> {
        let all: Vec<RowRef<'_>> = match &page.output {
            Some(output) => packed::rows(output).collect(),
            None => page.rows.iter().map(AsRow::as_row).collect(),
        };

        let mut unfed = &all[..];
        while !unfed.is_empty() && !self.is_cut_short {
            let rows;
            (rows, unfed) = unfed.split_at(unfed.len().min(rows_max));
            self.is_cut_short = contained(|| self.run.feed(rows))? == Appetite::Enough;
            self.rows += rows.len() as u64;
            self.bytes += rows.iter().map(|row| row.size_bytes() as u64).sum::<u64>();

            background::offer_core();
            if Instant::now() >= ends_at {
                break;
            }
        }

        self.rest = match unfed.first() {
            None => page.resume,
            Some(next) => self.rest.take().map(|span| from_row(span, next, self.reverse)),
        };
        Ok(())
    }

    fn finish(self) -> Result<BatchReply, KvError> {
        let output = Some(contained(|| self.run.finish())?);
        let scan = Reply::Scan(ScanReply { resume: self.rest, output, ..Default::default() });
        Ok(BatchReply { replies: vec![scan.into()], ..self.reply })
    }
}

/// What a scan of `span` has left when `row` is its next one.
fn from_row(span: Span, row: &RowRef<'_>, reverse: bool) -> Span {
    if reverse { Span::new(span.start, key::next(row.key)) } else { Span::new(row.key.to_vec(), span.end) }
}

/// Lets a panic fail only the request: a run shares no state with the replica. Its message may show a row, so it does not travel.
fn contained<T>(work: impl FnOnce() -> T) -> Result<T, KvError> {
    panics::catch(work)
        .map_err(|_| KvError::bug("the program of a scan has panicked; the cell's log says where"))
}
