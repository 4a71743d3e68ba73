//! One pass over a table's stored rows as of one timestamp, page by page, with several pages in work at once.
//!
//! ```text
//! scan at T --page--> work (a task each) --in order--> position: T and the key to go on from
//! ```
//! The timestamp lies behind the moment from which every writer keeps right what the pass makes or checks: writers go on,
//! and the pass never looks at what they do. Another worker goes on from the position, at the same timestamp. It is the same in all
//! domiciles: where rows of two of them want one key, the range sees that there are two.

use super::brake::Brake;
use super::context::Context;
use super::progress::Meter;
use super::{claim, failure, record};
use crate::estimate;
use catalog::job::Job;
use catalog::row::IndexCodec;
use futures::future::BoxFuture;
use kv::{DomicileId, Key, Span, Timestamp, encoding, key, reply::Row};
use std::time::Duration;
use std::{collections::VecDeque, sync::Arc};
use tables::error::{SqlError, SqlResult};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use txn::{Db, ScanOptions, Transaction, TxnError, TxnOptions};

const PAGE_BYTES: u64 = 1 << 20;
/// Pages in memory at most, beside the one that is read.
const PAGES_IN_WORK: usize = 4;
/// How often the position is kept.
const KEEP_EVERY: Duration = Duration::from_secs(1);
/// What pages have gathered is written when it is this old: a successor has to read those pages again.
const GATHERED_AGE_MAX: Duration = Duration::from_secs(20);
/// A pass that takes longer estimates how many rows it has.
const ESTIMATE_AFTER: Duration = Duration::from_millis(300);

/// What pages have left for `PageWork::flush`.
pub enum Gathered {
    Nothing,
    Little,
    Enough,
}

/// What is done with each page.
pub trait PageWork: Send + Sync + 'static {
    /// `rows` as they were at `at`. May be called again for the same page.
    fn page(self: Arc<Self>, db: Db, at: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>>;

    /// An earlier pass has done the first pages.
    fn note_resumed(&self) {}

    /// The pages of all rows `before` a key are done; `None`: all pages.
    fn gather(&self, _before: Option<&Key>) -> Gathered {
        Gathered::Nothing
    }

    /// Takes what is gathered at once. The future writes it, while further pages are worked on.
    fn flush<'a>(self: Arc<Self>, _: &'a Db, _: &'a Brake, _: Timestamp) -> BoxFuture<'a, SqlResult<()>> {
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

/// Where a pass stands.
struct Position {
    at: Timestamp,
    next: Key,
}

impl Position {
    fn encode(&self) -> Vec<u8> {
        [&self.at.encode()[..], &self.next].concat()
    }
    /// `None`: of another table's shape or an older build; the pass begins anew.
    fn decode(bytes: &kv::Bytes, whole: &Span) -> Option<Position> {
        let at = Timestamp::decode(bytes.get(..Timestamp::ENCODED_LEN)?).ok()?;
        let next = bytes.slice(Timestamp::ENCODED_LEN..);
        whole.contains(&next).then_some(Position { at, next })
    }
}

/// The rows of one domicile in a job's pass.
#[derive(Clone)]
pub struct Part {
    pub job: u64,
    pub owner_role: u32,
    /// The transaction of an attached job.
    pub client: Option<kv::Txn>,
    pub domicile: DomicileId,
    pub at: Timestamp,
    pub meter: Meter,
}

impl Part {
    pub fn new(job: &Job, domicile: DomicileId, at: Timestamp, meter: Meter) -> Part {
        Part { job: job.id, owner_role: job.owner_role, client: job.client.clone(), domicile, at, meter }
    }

    /// Reads as of `at`, with what the client of an attached job has written.
    pub fn reader(&self, db: &Db, at: Timestamp) -> Transaction {
        match &self.client {
            Some(client) => db.begin_as(client, at),
            None => db.begin(TxnOptions {
                name: "pass over a table".to_owned(),
                start: Some(at),
                is_background: true,
                ..Default::default()
            }),
        }
    }

    /// The position lies in the rows' domicile, since it holds a key.
    fn position_key(&self) -> Key {
        let mut position = key::index_prefix(self.domicile, key::TABLE_JOB, 1);
        encoding::put_u64(&mut position, self.job);
        position.into()
    }
}

/// Does `work` over all rows of an index that lie in one domicile.
///
/// # Errors
/// The first error of a page, what all of them came to, or the store's.
pub async fn run_in(
    cx: &Context,
    part: &Part,
    source: &IndexCodec,
    work: Arc<dyn PageWork>,
) -> SqlResult<()> {
    let lies_there = |span: &Span| key::domicile_of(&span.start).is_ok_and(|d| d == part.domicile);
    let Some(mut unread) = source.spans().find(lies_there) else { return Ok(()) };
    let stored = cx.db.get(part.position_key()).await?;
    if let Some(position) =
        stored.as_ref().and_then(|b| Position::decode(b, &unread)).filter(|p| p.at == part.at)
    {
        unread.start = position.next;
        work.note_resumed();
    }

    // Writers that wait for the job would pay for every rest.
    let released = Brake::default();
    let brake = if holds_writers(cx, part, source.table_id()).await? { &released } else { &cx.brake };

    let begun = Instant::now();
    let worked = tokio::select! {
        biased;
        never = estimate_rows(&cx.db, &part.meter, unread.clone()) => match never {},
        worked = Box::pin(run_pages(cx, brake, part, unread, work)) => worked,
    };
    if worked.as_ref().is_err_and(failure::is_transient) {
        return worked;
    }

    part.meter.lock().left = Some(0);
    if stored.is_some() || begun.elapsed() >= KEEP_EVERY {
        forget_position(&cx.db, part).await?;
    }
    worked
}

/// Whether the transaction of an attached job keeps the other writers of a table waiting.
async fn holds_writers(cx: &Context, part: &Part, table_id: u32) -> SqlResult<bool> {
    Ok(part.client.is_some() && cx.table(table_id).await?.is_some_and(|table| table.holder().is_some()))
}

/// Lets the next `run_in` begin with the first row.
pub async fn forget_position(db: &Db, part: &Part) -> SqlResult<()> {
    claim::delete_rows(db, &[part.position_key()]).await
}

/// Tells the meter how many rows are left. The pass does not depend on it, so an error only leaves the number open.
async fn estimate_rows(db: &Db, meter: &Meter, span: Span) -> std::convert::Infallible {
    let done_before = meter.lock().done;
    meter.lock().left = None;
    tokio::time::sleep(ESTIMATE_AFTER).await;

    if let Ok(rows) = Box::pin(estimate::rows_in(db, span)).await {
        let mut count = meter.lock();
        count.left = Some(rows.saturating_sub(count.done - done_before));
    }
    std::future::pending().await
}

/// A page that a task works on.
struct InWork {
    task: AbortOnDropHandle<SqlResult<()>>,
    rows: u64,
    /// What comes after it.
    rest: Option<Span>,
}

/// Waits for a task of a pass.
pub async fn join(task: AbortOnDropHandle<SqlResult<()>>) -> SqlResult<()> {
    task.await.map_err(|e| SqlError::internal(format!("the work on a page ended: {e}")))?
}

async fn run_pages(
    cx: &Context,
    brake: &Brake,
    part: &Part,
    span: Span,
    work: Arc<dyn PageWork>,
) -> SqlResult<()> {
    let reader = part.reader(&cx.db, part.at);
    let mut pages =
        Pages { cx, brake, part, work: &work, reader, unread: Some(span), in_work: VecDeque::new() };
    let (mut kept, mut reached) = (Instant::now(), pages.work_until_flush().await?);
    while let Some(next) = reached {
        let flush = work.clone().flush(&cx.db, brake, part.at);
        let flush = async {
            flush.await?;

            // A worker that goes on from a position knows nothing of what the pages before it have found.
            if kept.elapsed() >= KEEP_EVERY && work.outcome().is_ok() {
                kept = Instant::now();
                cx.db.put(part.position_key(), Position { at: part.at, next }.encode()).await?;
            }
            Ok(())
        };
        ((), reached) = futures::future::try_join(flush, pages.work_until_flush()).await?;
    }

    work.clone().flush(&cx.db, brake, part.at).await?;
    work.outcome()
}

struct Pages<'a> {
    cx: &'a Context,
    brake: &'a Brake,
    part: &'a Part,
    work: &'a Arc<dyn PageWork>,
    reader: Transaction,
    unread: Option<Span>,
    in_work: VecDeque<InWork>,
}

impl Pages<'_> {
    /// Returns the key before which all pages are done; `None`: there are no more.
    async fn work_until_flush(&mut self) -> SqlResult<Option<Key>> {
        let (brake, begun) = (self.brake, Instant::now());
        loop {
            let (pages_max, rested) = (if brake.is_on() { 1 } else { PAGES_IN_WORK }, Instant::now());
            while let Some(span) = self.unread.take_if(|_| self.in_work.len() < pages_max) {
                self.begin_page(span).await?;
            }

            let Some(InWork { task, rows, rest }) = self.in_work.pop_front() else { return Ok(None) };
            join(task).await?;
            self.part.meter.lock().advance(rows);
            let gathered = self.work.gather(rest.as_ref().map(|rest| &rest.start));
            let Some(rest) = rest else { return Ok(None) };

            brake.rest(rested.elapsed()).await;
            if !matches!(gathered, Gathered::Little) || begun.elapsed() >= GATHERED_AGE_MAX {
                return Ok(Some(rest.start));
            }
        }
    }

    async fn begin_page(&mut self, span: Span) -> SqlResult<()> {
        let (cx, part) = (self.cx, self.part);
        let [keys_max, bytes_max] = [cx.options.page_rows, PAGE_BYTES].map(|full| self.brake.page_size(full));
        let page =
            match self.reader.scan(span, ScanOptions { keys_max, bytes_max, ..Default::default() }).await {
                Err(TxnError::BelowCollection { .. }) => {
                    record::update(&cx.db, part.job, |job| record::end_pass(job, part.at)).await?;
                    return Err(failure::pass_begins_anew());
                }
                page => page?,
            };

        let rows = page.rows.len() as u64;
        let task =
            AbortOnDropHandle::new(tokio::spawn(self.work.clone().page(cx.db.clone(), part.at, page.rows)));
        self.unread.clone_from(&page.resume);
        self.in_work.push_back(InWork { task, rows, rest: page.resume });
        Ok(())
    }
}
