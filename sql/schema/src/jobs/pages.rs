//! The pages of a pass: read at one timestamp, with several in work at once. This runs in a router or in a cell.
//!
//! ```text
//! scan at T --page--> work (a task each) --in order--> gathered --> flushed --> the key to go on from
//! ```

use super::failure;
use super::progress::Meter;
use super::stride::Stride;
use super::throttle::Throttle;
use futures::future::BoxFuture;
use kv::{Bytes, Key, Span, Timestamp, reply::Row};
use std::time::Duration;
use std::{collections::VecDeque, sync::Arc};
use tables::error::{SqlError, SqlResult};
use tokio::{sync::watch, time::Instant};
use tokio_util::task::AbortOnDropHandle;
use txn::{Db, ScanOptions, Transaction, TxnOptions, Values};

pub const PAGE_BYTES: u64 = 1 << 20;
/// Pages in memory at most, beside the one that is read.
const PAGES_IN_WORK: usize = 4;
/// No further page is read while those in work have so many bytes. A page has at least one row, however large that is.
const IN_WORK_BYTES_MAX: usize = 8 << 20;
/// What pages have gathered is written when it is this old: a successor has to read those pages again.
const GATHERED_AGE_MAX: Duration = Duration::from_secs(20);

/// What pages have left for `PageWork::flush`.
pub enum Gathered {
    Nothing,
    Little,
    Enough,
}

/// How large the writes of a pass are, and when each may begin.
pub struct Pace {
    pub stride: Stride,
    /// `None`: writers wait for the pass, so it runs at full speed.
    throttle: Option<Throttle>,
}

impl Pace {
    /// See `Throttle::admit`.
    pub async fn admit(&self, spans: &[Span]) {
        if let Some(throttle) = &self.throttle {
            throttle.admit(spans).await;
        }
    }
}

/// What is done with each page.
pub trait PageWork: Send + Sync + 'static {
    /// `rows` as they were at `at`. May be called again for the same page.
    fn page(self: Arc<Self>, db: Db, at: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>>;

    /// The columns that `page` uses. Large values of other columns are not read.
    fn values(&self) -> Values {
        Values::All
    }

    /// The bytes from which a cell makes the same work. `None`: only a router can do it.
    fn for_cell(&self) -> Option<Bytes> {
        None
    }

    /// The spans that `page` itself writes to. Each page waits while their replicas lag.
    fn written_spans(&self) -> &[Span] {
        &[]
    }

    /// Whether writes also wait while a disk is nearly full.
    fn waits_for_room(&self) -> bool {
        false
    }

    /// An earlier pass has done the first pages.
    fn note_resumed(&self) {}

    /// The pages of all rows `before` a key are done; `None`: all pages.
    fn gather(&self, _before: Option<&Key>) -> Gathered {
        Gathered::Nothing
    }

    /// Takes what is gathered at once. The future writes it, while further pages are worked on.
    fn flush<'a>(self: Arc<Self>, _: &'a Db, _: &'a Pace, _: Timestamp) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async { Ok(()) })
    }

    /// What the pages so far have found that is to be told at the end, because the others are worked on all the same.
    ///
    /// # Errors
    /// That, for the client.
    fn outcome(&self) -> SqlResult<()> {
        Ok(())
    }
}

/// Reads as of `at`, with what the client of an attached job has written.
pub fn reader(db: &Db, client: Option<&kv::Txn>, at: Timestamp) -> Transaction {
    match client {
        Some(client) => db.begin_as(client, at),
        None => db.begin(TxnOptions {
            name: "pass over a table".to_owned(),
            start: Some(at),
            is_background: true,
            ..Default::default()
        }),
    }
}

/// Waits for a task of a pass.
pub async fn join(task: AbortOnDropHandle<SqlResult<()>>) -> SqlResult<()> {
    task.await.map_err(|e| SqlError::internal(format!("the work on a page ended: {e}")))?
}

/// How far the work is done and written, so that another worker could go on from there.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Reached {
    #[prost(bytes = "bytes", tag = "1")]
    pub next: Key,
    /// The meter's count at that key.
    #[prost(uint64, tag = "2")]
    pub rows: u64,
}

pub struct Pages<'a> {
    pub db: &'a Db,
    /// The transaction of an attached job.
    pub client: Option<&'a kv::Txn>,
    pub at: Timestamp,
    pub page_rows: u64,
    pub work: Arc<dyn PageWork>,
    pub stride: Stride,
    pub meter: &'a Meter,
    /// The pass begins at its key, and moves it on.
    pub reached: &'a watch::Sender<Reached>,
    pub end: Key,
}

struct Reading {
    reader: Transaction,
    unread: Option<Span>,
    in_work: VecDeque<InWork>,
}

/// A page that a task works on.
struct InWork {
    task: AbortOnDropHandle<SqlResult<()>>,
    rows: u64,
    bytes: usize,
    /// What comes after it.
    rest: Option<Span>,
}

impl Pages<'_> {
    /// The rows whose work is not written yet.
    pub fn left(&self) -> Span {
        Span::new(self.reached.borrow().next.clone(), self.end.clone())
    }

    /// # Errors
    /// The first error of a page, what all of them came to, or the store's.
    pub async fn run(&self) -> SqlResult<()> {
        let reader = reader(self.db, self.client, self.at);
        if self.stride == Stride::Awaited {
            reader.set_awaited();
        }

        let mut reading = Reading { reader, unread: Some(self.left()), in_work: VecDeque::new() };
        let pace = self.pace();
        let begin_flush = || self.work.clone().flush(self.db, &pace, self.at);

        let mut gathered = self.work_until_flush(&mut reading, &pace).await?;
        while let Some(reached) = gathered {
            let flush = begin_flush();
            let flush = async {
                flush.await?;

                // A worker that goes on from there knows nothing of what the pages before have found.
                if self.work.outcome().is_ok() {
                    self.reached.send_replace(reached);
                }
                Ok(())
            };
            ((), gathered) =
                futures::future::try_join(flush, self.work_until_flush(&mut reading, &pace)).await?;
        }

        begin_flush().await?;
        self.work.outcome()
    }

    fn pace(&self) -> Pace {
        let meter = self.meter.clone();
        let throttle = if self.work.waits_for_room() {
            Some(Throttle::with_room_check(self.db, meter, &self.left()))
        } else {
            (self.stride != Stride::Awaited).then(|| Throttle::new(self.db, meter))
        };
        Pace { stride: self.stride, throttle }
    }

    /// Says up to where all pages are done; `None`: there are no more.
    async fn work_until_flush(&self, reading: &mut Reading, pace: &Pace) -> SqlResult<Option<Reached>> {
        let begun = Instant::now();
        loop {
            let pages_max = if self.stride.is_short() { 1 } else { PAGES_IN_WORK };
            while reading.in_work.len() < pages_max
                && reading.in_work.iter().map(|page| page.bytes).sum::<usize>() < IN_WORK_BYTES_MAX
                && let Some(span) = reading.unread.take()
            {
                pace.admit(self.work.written_spans()).await;
                let page = self.begin_page(&reading.reader, span).await?;
                reading.unread.clone_from(&page.rest);
                reading.in_work.push_back(page);
            }

            let Some(InWork { task, rows, rest, .. }) = reading.in_work.pop_front() else { return Ok(None) };
            join(task).await?;
            self.meter.lock().advance(rows);
            let gathered = self.work.gather(rest.as_ref().map(|rest| &rest.start));
            let Some(rest) = rest else { return Ok(None) };

            if !matches!(gathered, Gathered::Little) || begun.elapsed() >= GATHERED_AGE_MAX {
                return Ok(Some(Reached { next: rest.start, rows: self.meter.lock().done }));
            }
        }
    }

    async fn begin_page(&self, reader: &Transaction, span: Span) -> SqlResult<InWork> {
        let [keys_max, bytes_max] = [self.page_rows, PAGE_BYTES].map(|full| self.stride.page_size(full));
        let options = ScanOptions { keys_max, bytes_max, values: self.work.values(), ..Default::default() };
        let page = reader.scan(span, options).await.map_err(failure::of_page)?;

        let rows = page.rows.len() as u64;
        let bytes = page.rows.iter().map(|row| row.value.len()).sum();
        let task =
            tokio::spawn(runtime::trace::carry(self.work.clone().page(self.db.clone(), self.at, page.rows)));
        Ok(InWork { task: AbortOnDropHandle::new(task), rows, bytes, rest: page.resume })
    }
}
