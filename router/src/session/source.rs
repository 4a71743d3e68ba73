//! Where rows of a running statement come from.

use futures::StreamExt;
use parking_lot::Mutex;
use tables::compiled::pipeline::Cursor;
use tables::error::SqlResult;
use tables::query::{RowBatch, RowStream};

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
