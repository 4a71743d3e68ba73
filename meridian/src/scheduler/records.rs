//! Reads and writes the scheduler's rows (`catalog::scheduler`).

use catalog::scheduler::SchedulerIndex;
use kv::{Bytes, Key};
use prost::Message;
use tables::error::{SqlError, SqlResult};
use txn::{Db, ScanOptions};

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

pub async fn delete(db: &Db, key: &Key) -> SqlResult<()> {
    Ok(db.run(Default::default(), |txn| async move { txn.delete(key.clone()).await }).await?)
}
