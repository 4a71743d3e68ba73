//! One pass over a table's stored rows as of one timestamp, page by page, with several pages in work at once.
//!
//! ```text
//! scan at T --page--> work (a task each) --in order--> position: T and the key to go on from
//! ```
//! The timestamp lies behind the moment from which every writer keeps right what the pass makes or checks: writers go on,
//! and the pass never looks at what they do. Another worker goes on from the position, at the same timestamp. It is the same in all
//! domiciles: where rows of two of them want one key, the range sees that there are two.

use super::jobs;
use catalog::row::IndexCodec;
use futures::future::BoxFuture;
use kv::{DomicileId, Key, Span, Timestamp, encoding, key, reply::Row};
use std::{collections::VecDeque, sync::Arc};
use tables::error::{SqlError, SqlResult};
use tokio_util::task::AbortOnDropHandle;
use txn::{Db, ScanOptions, TxnError, TxnOptions};

/// Rows and bytes of one page: one command of the log for each index that is filled.
const PAGE_ROWS: u64 = 5_000;
const PAGE_BYTES: u64 = 1 << 20;
/// Pages in memory at most, beside the one that is read.
const PAGES_IN_WORK: usize = 4;
/// Pages between two reports of progress; the position is kept with the report.
const REPORT_EVERY: u32 = 20;

/// What is done with each page.
pub trait PageWork: Send + Sync + 'static {
    /// `rows` as they were at `at`. May be called again for the same page.
    fn page(self: Arc<Self>, db: Db, at: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>>;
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
#[derive(Clone, Copy)]
pub struct Part {
    pub job: u64,
    pub domicile: DomicileId,
    pub at: Timestamp,
}

/// Does `work` over all rows of an index that lie in one domicile. The position is kept there, since it is a key.
///
/// # Errors
/// The first error of a page, what all of them came to, or the store's.
pub async fn run_in(db: &Db, part: Part, source: &IndexCodec, work: Arc<dyn PageWork>) -> SqlResult<()> {
    let lies_there = |span: &Span| key::domicile_of(&span.start).is_ok_and(|d| d == part.domicile);
    let Some(whole) = source.spans().find(lies_there) else { return Ok(()) };
    run(db, part, position_key(part), whole, work).await
}

fn position_key(part: Part) -> Key {
    let mut position = key::index_prefix(part.domicile, key::TABLE_JOB, 1);
    encoding::put_u64(&mut position, part.job);
    position.into()
}

/// Lets the next `run_in` begin with the first row.
///
/// # Errors
/// The store's.
pub async fn forget_position(db: &Db, part: Part) -> SqlResult<()> {
    Ok(db.run(Default::default(), move |txn| async move { txn.delete(position_key(part)).await }).await?)
}

/// Does `work` over all rows of `whole`. The position is kept now and then under `position`.
async fn run(db: &Db, part: Part, position: Key, whole: Span, work: Arc<dyn PageWork>) -> SqlResult<()> {
    let stored = db.get(position.clone()).await?;
    let mut is_kept = stored.is_some();
    let stored = stored.and_then(|b| Position::decode(&b, &whole));
    let (job, at) = (part.job, part.at);
    let next = stored.filter(|p| p.at == at).map_or_else(|| whole.start.clone(), |p| p.next);
    let reader =
        db.begin(TxnOptions { name: "pass over a table".to_owned(), start: Some(at), ..Default::default() });
    let limits = ScanOptions { keys_max: PAGE_ROWS, bytes_max: PAGE_BYTES, ..Default::default() };
    let mut unread = Some(Span::new(next, whole.end.clone()));
    let mut in_work: VecDeque<(AbortOnDropHandle<SqlResult<()>>, Option<Span>)> = VecDeque::new();
    let mut count = 0u32;
    loop {
        if in_work.len() < PAGES_IN_WORK
            && let Some(span) = unread.take()
        {
            let page = match reader.scan(span, limits.clone()).await {
                Err(TxnError::BelowCollection { .. }) => {
                    jobs::end_pass(db, job, at, None).await?;
                    return Err(jobs::begins_anew());
                }
                page => page?,
            };
            let task = tokio::spawn(work.clone().page(db.clone(), at, page.rows));
            unread.clone_from(&page.resume);
            in_work.push_back((AbortOnDropHandle::new(task), page.resume));
            continue;
        }
        let Some((task, rest)) = in_work.pop_front() else { break };
        task.await.map_err(|e| SqlError::internal(format!("the work on a page ended: {e}")))??;
        count += 1;
        if let Some(rest) = rest.filter(|_| count.is_multiple_of(REPORT_EVERY)) {
            // Who goes on from a position knows nothing of the pages before it.
            if work.outcome().is_ok() {
                db.put(position.clone(), Position { at, next: rest.start }.encode()).await?;
                is_kept = true;
            }
            // How many rows are left is not known without counting them: what is shown grows and never reaches the end.
            let share = 1_000_000 - 1_000_000 / (1 + count / REPORT_EVERY);
            jobs::report(db, job, share.min(990_000)).await?;
        }
    }
    work.outcome()?;
    if !is_kept {
        return Ok(());
    }
    forget_position(db, part).await
}
