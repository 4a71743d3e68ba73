//! Entries of deferrable unique constraints that wait for their check.
//!
//! A statement puts such an entry at a *distinct key*: the unique key, followed by the row's primary key. Any number of rows can
//! share the unique key that way, and readers find them all by its span. The check *settles* the entry: it moves it to the unique
//! key, by the same conditional write as in any unique index.
//!
//! Invariant: a transaction settles all its entries before it commits. So jobs and other transactions see an ordinary unique index.

use super::table::{IndexEntry, TableCodec};
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::IndexDescriptor;
use datum::{Datum, EvalContext};
use kv::{Bytes, Key, Span};
use planner::TableRef;
use txn::{Transaction, TxnError};

/// Bytes of the keys that one statement leaves to a check.
const KEY_BYTES_MAX: usize = 256 << 20;
/// Entries that are read together.
const SETTLED_TOGETHER: usize = 512;

/// The entries of one statement, by index.
#[derive(Default)]
pub struct Unsettled {
    lists: Vec<EntryList>,
    bytes: usize,
}

pub struct EntryList {
    pub table: TableRef,
    pub index: IndexDescriptor,
    /// Distinct keys, each with the length of its unique key. The entry may have gone since.
    keys: Vec<(Key, usize)>,
}

impl Unsettled {
    pub fn take(&mut self) -> Vec<EntryList> {
        std::mem::take(self).lists
    }

    /// Writes a new entry at its distinct key, if its index defers the check; says whether it did.
    pub(super) async fn put(
        &mut self,
        txn: &Transaction,
        table: &TableRef,
        index: &IndexEntry,
        (key, value): (&[u8], &[u8]),
        row: &[Datum],
    ) -> SqlResult<bool> {
        // An index that is being built or dropped is kept right row by row.
        let descriptor = table.descriptor.index(index.id).filter(|index| index.is_public());
        let Some((descriptor, distinct)) = descriptor.zip(index.codec.distinct_key(key, row)) else {
            return Ok(false);
        };

        self.bytes += size_of::<(Key, usize)>() + distinct.len();
        if self.bytes > KEY_BYTES_MAX {
            let text = format!(
                "keys that wait for constraint \"{}\" take more than {KEY_BYTES_MAX} bytes",
                index.name
            );
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
                .with_hint("Change fewer rows in one statement."));
        }
        let noted = (distinct.clone(), key.len());
        match self.lists.iter_mut().find(|list| (list.table.id, list.index.id) == (table.id, index.id)) {
            Some(list) => list.keys.push(noted),
            None => self.lists.push(EntryList {
                table: table.clone(),
                index: descriptor.clone(),
                keys: vec![noted],
            }),
        }
        txn.put(distinct, Bytes::copy_from_slice(value)).await?;
        Ok(true)
    }
}

/// The distinct key of a row's entry, if the entry lies there.
pub(super) async fn find(
    txn: &Transaction,
    index: &IndexEntry,
    key: &[u8],
    row: &[Datum],
) -> SqlResult<Option<Key>> {
    let distinct = index.codec.distinct_key(key, row);
    let Some(distinct) = distinct.filter(|key| txn.may_have_written(&Span::point(key.clone()))) else {
        return Ok(None);
    };
    Ok(txn.get(distinct.clone()).await?.map(|_| distinct))
}

impl EntryList {
    /// # Errors
    /// 23505; as reads and writes of the transaction.
    pub async fn settle(&self, txn: &Transaction, ctx: &EvalContext) -> SqlResult<()> {
        let codec = TableCodec::new(&self.table)?;
        let tag = codec.indexes.iter().position(|index| index.id == self.index.id);
        let tag = tag.ok_or_else(|| SqlError::internal(format!("index \"{}\" is gone", self.index.name)))?;

        // Other conditions fail first, for their tags may be of other tables.
        txn.end_statement().await?;
        txn.see_own_writes();
        self.move_entries(txn, &codec, tag).await.map_err(|error| match &error {
            TxnError::ConditionFailed { tag, key } => codec.unique_violation(*tag, key, ctx),
            _ => error.into(),
        })?;
        txn.see_own_writes();
        Ok(())
    }

    async fn move_entries(&self, txn: &Transaction, codec: &TableCodec, tag: usize) -> Result<(), TxnError> {
        for lot in self.keys.chunks(SETTLED_TOGETHER) {
            let keys: Vec<Key> = lot.iter().map(|(key, _)| key.clone()).collect();
            for ((distinct, length), value) in lot.iter().zip(txn.get_many(&keys).await?) {
                let Some(value) = value else { continue };
                let key = distinct.slice(..*length);
                txn.delete(distinct.clone()).await?;
                for other in codec.elsewhere(tag, &key) {
                    txn.require_absent(other, tag as u64).await?;
                }
                txn.insert(key, value, tag as u64).await?;
            }
        }
        txn.end_statement().await
    }
}
