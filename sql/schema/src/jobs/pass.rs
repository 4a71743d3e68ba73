//! One pass over a table's stored rows as of one timestamp, and the position that it keeps.
//!
//! The timestamp lies behind the moment from which every writer keeps right what the pass makes or checks: writers go on,
//! and the pass never looks at what they do. Another worker goes on from the position, at the same timestamp. It is the same in all
//! domiciles: where rows of two of them want one key, the range sees that there are two.

use super::context::Context;
use super::pages::{self, PageWork, Pages, Reached};
use super::progress::Meter;
use super::stride::Stride;
use super::{claim, failure, in_cell, record};
use crate::estimate;
use catalog::job::Job;
use catalog::row::IndexCodec;
use futures::{FutureExt, future::try_join};
use kv::{DomicileId, Key, Span, Timestamp, encoding, key};
use std::sync::Arc;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::{sync::watch, time::Instant};
use txn::{Db, Transaction};

/// How often the position is kept.
const KEEP_EVERY: Duration = Duration::from_secs(1);
/// A pass that takes longer estimates how many rows it has.
const ESTIMATE_AFTER: Duration = Duration::from_millis(300);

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
        pages::reader(db, self.client.as_ref(), at)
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

    let stride =
        if holds_writers(cx, part, source.table_id()).await? { Stride::Awaited } else { Stride::InRouter };

    let span = runtime::trace::span("job pass").with("meridian.table.id", u64::from(source.table_id()));
    let begun = Instant::now();
    let worked = tokio::select! {
        biased;
        never = estimate_rows(&cx.db, &part.meter, unread.clone()) => match never {},
        worked = span.run(Box::pin(run_pages(cx, stride, part, unread, work))) => worked,
    };
    if worked.as_ref().is_err_and(tables::SqlError::is_transient) {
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

/// Runs the pages at their leaseholder if it can, and here what that cell has left.
async fn run_pages(
    cx: &Context,
    stride: Stride,
    part: &Part,
    span: Span,
    work: Arc<dyn PageWork>,
) -> SqlResult<()> {
    let (reached, positions) = watch::channel(Reached { next: span.start, rows: part.meter.lock().done });
    let worked = async move {
        let pages = Pages {
            db: &cx.db,
            client: part.client.as_ref(),
            at: part.at,
            page_rows: cx.options.page_rows,
            work,
            stride,
            meter: &part.meter,
            reached: &reached,
            end: span.end,
        };
        let is_done = in_cell::try_run(&pages, part.domicile, cx.options.cell_page_rows).await?;
        if is_done { Ok(()) } else { pages.run().await }
    };

    // A failure of the pages waits for a position that is being written, which could otherwise come after its deletion.
    let (worked, ()) = try_join(worked.map(Ok), keep_positions(&cx.db, part, positions)).await?;
    match worked {
        Err(error) if error.is_collected() => {
            record::update(&cx.db, part.job, |job| record::end_pass(job, part.at)).await?;
            Err(failure::pass_begins_anew())
        }
        worked => worked,
    }
}

/// Ends when the pages have.
async fn keep_positions(db: &Db, part: &Part, mut reached: watch::Receiver<Reached>) -> SqlResult<()> {
    let mut kept = Instant::now();
    while reached.changed().await.is_ok() {
        if kept.elapsed() >= KEEP_EVERY {
            kept = Instant::now();
            let next = reached.borrow_and_update().next.clone();
            db.put(part.position_key(), Position { at: part.at, next }.encode()).await?;
        }
    }
    Ok(())
}
