//! Where rows of a running statement come from.

use datum::Datum;
use futures::StreamExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::sync::Arc;
use tables::compiled::pipeline::Cursor;
use tables::error::{SqlError, SqlResult};
use tables::host::Host;
use tables::query::{RowBatch, RowStream};
use tables::snapshot::Lacks;
use tokio::task::JoinSet;

/// Pulled batch by batch.
pub enum Source {
    Cursor(Box<Cursor>),
    /// Behind a lock that is never contended, so that a session can be shared.
    Stream(Mutex<RowStream>),
    /// Rows at hand (RETURNING, SHOW).
    Rows(Option<RowBatch>),
    /// All that was left of a cursor when its transaction ended.
    Held(RowBatch),
    Apart(Box<Apart>),
}

/// A source that may compute while routines run. Read it by `Session::next_rows`, or else under `Session::serving`.
pub struct Apart {
    pub source: Source,
    pub host: Option<Arc<Host>>,
    /// What it has lacked of the catalog. That counts for the session's `lacks` only when its rows are taken.
    pub own_lacks: Lacks,
    pub lacks: Lacks,
}

impl Apart {
    fn next(&mut self) -> BoxFuture<'_, SqlResult<Option<RowBatch>>> {
        runtime::boxed(move || async move {
            self.host.iter().for_each(|host| host.set_paused(false));
            let rows = self.source.next().await;
            self.host.iter().for_each(|host| host.set_paused(true));
            self.own_lacks.pass_to(&self.lacks);
            rows
        })
    }
}

impl Source {
    pub fn host(&self) -> Option<Arc<Host>> {
        if let Source::Apart(apart) = self { apart.host.clone() } else { None }
    }

    /// The values of all slots of its plan, if it knows them.
    pub fn slots(&self) -> Option<Arc<[Datum]>> {
        match self {
            Source::Cursor(cursor) => Some(cursor.slots().clone()),
            Source::Apart(apart) => apart.source.slots(),
            _ => None,
        }
    }

    /// See `Cursor::expect_all_rows`.
    pub fn expect_all_rows(&mut self) {
        match self {
            Source::Cursor(cursor) => cursor.expect_all_rows(),
            Source::Apart(apart) => apart.source.expect_all_rows(),
            _ => {}
        }
    }

    /// As `next`, in a task that runs beside `work`. The error of `work` comes first, and ends the source.
    pub async fn next_beside(
        &mut self,
        work: impl Future<Output = SqlResult<()>>,
    ) -> SqlResult<Option<RowBatch>> {
        let (mut source, mut reading) = (std::mem::replace(self, Source::Rows(None)), JoinSet::new());
        reading.spawn(runtime::trace::carry(datum::budget::carried(
            async move { (source.next().await, source) },
        )));
        // A thread keeps the task that it has spawned last to itself. This one frees the reader for another thread.
        tokio::spawn(async {});

        if let Err(error) = work.await {
            // The statement may begin again, and nothing of this attempt must run then.
            reading.shutdown().await;
            return Err(error);
        }

        let read = reading.join_next().await.expect("the task was spawned");
        let (rows, source) = read.map_err(|e| SqlError::internal(format!("reading ahead: {e}")))?;
        *self = source;
        rows
    }

    /// The next rows; `None` at the end.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub async fn next(&mut self) -> SqlResult<Option<RowBatch>> {
        match self {
            Source::Cursor(c) => c.next().await,
            Source::Stream(s) => Ok(s.get_mut().next().await.transpose()?),
            Source::Apart(apart) => apart.next().await,
            Source::Held(rows) => Ok(Some(std::mem::take(rows)).filter(|r| !r.is_empty())),
            Source::Rows(rows) => Ok(rows.take().filter(|r| !r.is_empty())),
        }
    }
}
