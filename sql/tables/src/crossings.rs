//! Marks that tell residency reports of rows that have crossed a border. Cells search for keys, and would not recognize them.
//!
//! The transaction that takes a row across writes the mark, under a key of its own, so that such transactions do not conflict. A mark
//! holds no value of a row. A purge first notes which marks are committed, and removes just those when it is complete.

use crate::error::{SqlError, SqlResult};
use catalog::{TableDescriptor, reserved};
use datum::text_format::parse_bool;
use kv::{DomicileId, Span, Timestamp, encoding, key};
use prost::Message;
use txn::{Db, ScanOptions, Transaction, TxnError};

/// The storage parameter by which the owner of a table accepts that it holds exported values.
pub const ACKNOWLEDGED: &str = "exports_acknowledged";
/// A purge changes this many marks in one transaction.
const BATCH_MARKS_MAX: u64 = 1_000;

/// The indexes of `reserved::TABLE_CROSSINGS`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Crossing {
    /// A row has left the domicile, which keeps its old versions.
    Move = 1,
    /// The domicile has got values that it may store only because an export was declared.
    Export = 2,
}

#[derive(Clone, PartialEq, Message)]
struct Mark {
    #[prost(message, required, tag = "1")]
    at: Timestamp,
    /// The job of the last purge that began after the commit.
    #[prost(uint64, tag = "2")]
    purge_id: u64,
}

/// The marks of one kind and one database in one domicile.
#[derive(Clone, Copy)]
pub struct Marks {
    pub kind: Crossing,
    pub database_id: u32,
    pub domicile: DomicileId,
}

pub fn are_exports_acknowledged(table: &TableDescriptor) -> bool {
    let mut parameters =
        table.storage.iter().flat_map(|storage| &storage.parameters).filter_map(|own| own.split_once('='));
    parameters.any(|(name, value)| name == ACKNOWLEDGED && parse_bool(value).is_ok_and(|is_on| is_on))
}

async fn put_mark(txn: &Transaction, key: Vec<u8>) -> Result<(), TxnError> {
    txn.put(key, Mark { at: txn.read_ts(), purge_id: 0 }.encode_to_vec()).await
}

impl Marks {
    fn prefix(self) -> Vec<u8> {
        let mut prefix = key::index_prefix(self.domicile, reserved::TABLE_CROSSINGS, self.kind as u32);
        encoding::put_u32(&mut prefix, self.database_id);
        prefix
    }

    fn prefix_of(self, table_id: u32) -> Vec<u8> {
        let mut prefix = self.prefix();
        encoding::put_u32(&mut prefix, table_id);
        prefix
    }

    /// # Errors
    /// As `Transaction::put`.
    pub async fn add(self, txn: &Transaction, table_id: u32) -> Result<(), TxnError> {
        put_mark(txn, [&self.prefix_of(table_id)[..], &txn.id().0].concat()).await
    }

    /// Commits a mark at once. Call it before values are sent abroad, because they stay in the files there after a rollback.
    ///
    /// # Errors
    /// The domicile does not answer.
    pub async fn commit(self, db: &Db, table_id: u32) -> SqlResult<()> {
        Ok(db.run(Default::default(), |txn| async move { self.add(&txn, table_id).await }).await?)
    }

    /// Commits a mark that `withdraw` can remove, for a job whose rows are misplaced only if it fails.
    ///
    /// # Errors
    /// The domicile does not answer.
    pub async fn commit_for_job(self, db: &Db, table_id: u32, job_id: u64) -> SqlResult<()> {
        let put = |txn: Transaction| async move { put_mark(&txn, self.job_key(table_id, job_id)).await };
        Ok(db.run(Default::default(), put).await?)
    }

    /// # Errors
    /// The domicile does not answer.
    pub async fn withdraw(self, db: &Db, table_id: u32, job_id: u64) -> SqlResult<()> {
        let delete = |txn: Transaction| async move { txn.delete(self.job_key(table_id, job_id)).await };
        Ok(db.run(Default::default(), delete).await?)
    }

    fn job_key(self, table_id: u32, job_id: u64) -> Vec<u8> {
        [&self.prefix_of(table_id)[..], &job_id.to_be_bytes()].concat()
    }

    /// The ids of the tables that have marks. It reads one mark of each.
    ///
    /// # Errors
    /// The domicile does not answer.
    pub async fn table_ids(self, reader: &Transaction) -> SqlResult<Vec<u32>> {
        let (prefix, mut ids) = (self.prefix(), Vec::new());
        let mut unread = Some(Span::prefix(&prefix));
        while let Some(span) = unread {
            let page = reader.scan(span.clone(), ScanOptions { keys_max: 1, ..Default::default() }).await?;
            unread = page.resume;
            if let Some(row) = page.rows.first() {
                let id = encoding::take_u32(&mut &row.key[prefix.len()..]).map_err(SqlError::internal)?;
                ids.push(id);
                unread = Some(Span::new(Span::prefix(&self.prefix_of(id)).end, span.end));
            }
        }
        Ok(ids)
    }

    /// Notes that a purge covers a table's marks from before its start. Call it before the purge chooses its horizon.
    ///
    /// # Errors
    /// The domicile does not answer.
    pub async fn assign(self, db: &Db, table_id: u32, purge_id: u64, started: Timestamp) -> SqlResult<()> {
        self.edit(db, table_id, |mark| {
            Some(if mark.at <= started { Mark { purge_id, ..mark } } else { mark })
        })
        .await
    }

    /// Removes the marks that were assigned to a purge.
    ///
    /// # Errors
    /// The domicile does not answer.
    pub async fn remove(self, db: &Db, table_id: u32, purge_id: u64) -> SqlResult<()> {
        self.edit(db, table_id, |mark| Some(mark).filter(|mark| mark.purge_id != purge_id)).await
    }

    /// Replaces each mark of a table by the result of `change`.
    async fn edit(self, db: &Db, table_id: u32, change: impl Fn(Mark) -> Option<Mark>) -> SqlResult<()> {
        let mut unread = Some(Span::prefix(&self.prefix_of(table_id)));
        while let Some(span) = unread {
            let options = ScanOptions { keys_max: BATCH_MARKS_MAX, ..Default::default() };
            let page = db.begin(Default::default()).scan(span, options).await?;
            unread = page.resume;

            let mut changed = Vec::new();
            for row in page.rows {
                let old = Mark::decode(row.value).map_err(SqlError::internal)?;
                let new = change(old.clone());
                changed.extend((new != Some(old)).then_some((row.key, new)));
            }
            let changed = &changed;
            db.run(Default::default(), |txn| async move {
                for (key, mark) in changed {
                    match mark {
                        Some(mark) => txn.put(key.clone(), mark.encode_to_vec()).await?,
                        None => txn.delete(key.clone()).await?,
                    }
                }
                Ok(())
            })
            .await?;
        }
        Ok(())
    }
}
