//! The locks of rows that are updated.
//!
//! An update reads its rows FOR NO KEY UPDATE, which lets others insert children meanwhile. As in PostgreSQL, the values decide
//! whether it needs FOR UPDATE: `SET id = id` does not.

use super::table::TableCodec;
use crate::error::SqlResult;
use catalog::descriptor::ElementState;
use datum::Datum;
use kv::{Key, mvcc::LockStrength, request::WaitPolicy};
use txn::{Transaction, Values};

/// The rows of one batch in which a column of a unique key changes.
#[derive(Default)]
pub struct Rekeyed(Vec<Key>);

impl Rekeyed {
    /// Notes that `old` becomes `new`.
    ///
    /// # Errors
    /// The row's key cannot be encoded.
    pub fn note(&mut self, codec: &TableCodec, old: &[Datum], new: &[Datum]) -> SqlResult<()> {
        // No foreign key refers to a computed index.
        let keys = codec.indexes.iter().filter(|index| index.unique && !index.is_computed());
        for index in keys.filter(|index| index.state == ElementState::Public) {
            if index.codec.encode_key(old)? != index.codec.encode_key(new)? {
                self.0.push(codec.primary().encode_key(old)?);
                break;
            }
        }
        Ok(())
    }

    /// Notes that the row with this primary key moves to another partition.
    pub fn note_gone(&mut self, row: Key) {
        self.0.push(row);
    }

    /// Locks the rows FOR UPDATE, in one round trip.
    ///
    /// # Errors
    /// As reads of the transaction.
    pub async fn lock(self, txn: &Transaction) -> SqlResult<()> {
        txn.lock_many(&self.0, Values::None, LockStrength::Exclusive, WaitPolicy::Block).await?;
        Ok(())
    }
}
