//! Reads and writes the scheduler's rows (`catalog::scheduler`).

use catalog::scheduler::SchedulerIndex;
use futures::FutureExt;
use kv::{Bytes, Key};
use prost::Message;
use tables::error::{SqlError, SqlResult, came_of};
use txn::{Db, ScanOptions, Transaction, TxnOptions};

const PAGE_ROWS: u64 = 1000;

pub fn decode<M: Message + Default>(bytes: Bytes) -> SqlResult<M> {
    M::decode(bytes)
        .map_err(|error| SqlError::internal(format!("a record of the scheduler is malformed: {error}")))
}

/// All rows of an index.
///
/// # Errors
/// The system domicile cannot be read.
pub async fn all<M: Message + Default>(db: &Db, index: SchedulerIndex) -> SqlResult<Vec<M>> {
    let (mut rows, mut rest) = (Vec::new(), Some(index.span()));
    while let Some(span) = rest {
        let page = db.scan(span, ScanOptions { keys_max: PAGE_ROWS, ..Default::default() }).await?;
        for row in page.rows {
            rows.push(decode(row.value)?);
        }
        rest = page.resume;
    }
    Ok(rows)
}

/// Commits `work`, and repeats it after conflicts.
pub async fn transact<T, F>(db: &Db, work: impl Fn(Transaction) -> F) -> SqlResult<T>
where
    F: Future<Output = SqlResult<T>>,
{
    db.run(TxnOptions::default(), |txn| work(txn).map(came_of)).await?
}

pub async fn delete(db: &Db, key: &Key) -> SqlResult<()> {
    transact(db, |txn| async move { txn.delete(key.clone()).await.map_err(SqlError::from) }).await
}
