//! Where rows of a running statement come from.

use futures::StreamExt;
use parking_lot::Mutex;
use tables::compiled::pipeline::Cursor;
use tables::error::{SqlError, SqlResult};
use tables::query::{RowBatch, RowStream};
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
}

impl Source {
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
            Source::Held(rows) => Ok(Some(std::mem::take(rows)).filter(|r| !r.is_empty())),
            Source::Rows(rows) => Ok(rows.take().filter(|r| !r.is_empty())),
        }
    }
}
