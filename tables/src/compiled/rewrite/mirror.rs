//! Repeats every write of a table that is being rewritten in its other shape.
//!
//! Two rows may convert to the same unique key before the job has filled the new shape, and one of them may then overwrite or delete
//! the other's entry. Writers do not look for that: the job finds fewer entries than rows, and fails.

use super::conversion::Conversion;
use super::draft::Reversal;
use crate::compiled::table::TableCodec;
use crate::error::SqlResult;
use catalog::descriptor::ElementState;
use catalog::rewrite::RewriteStage;
use datum::Datum;
use planner::TableRef;
use txn::Transaction;

enum Direction {
    /// From the old shape to the new one, deletions only.
    Delete,
    /// From the old shape to the new one.
    Forward,
    /// From a draft to the old shape.
    Back(Reversal),
}

/// What a writer needs to keep the other shape right.
pub struct Mirror {
    conversion: Conversion,
    direction: Direction,
    /// Its conditional writes are numbered after the table's own indexes.
    first_tag: u64,
}

impl Mirror {
    /// `None`: writers of the table have no other shape to keep right.
    pub fn of(table: &TableRef) -> SqlResult<Option<Box<Mirror>>> {
        let Some(stage) = table.descriptor.rewrite_stage().filter(|s| *s != RewriteStage::Declared) else {
            return Ok(None);
        };
        let conversion = Conversion::new(table)?;
        let direction = match stage {
            RewriteStage::Draft => Direction::Back(Reversal::new(&conversion)),
            RewriteStage::DeleteOnly => Direction::Delete,
            _ => Direction::Forward,
        };
        let first_tag = table.descriptor.written_indexes().count() as u64;
        Ok(Some(Box::new(Mirror { conversion, direction, first_tag })))
    }

    /// The shape that it writes.
    pub fn codec(&self) -> &TableCodec {
        match self.direction {
            Direction::Delete | Direction::Forward => &self.conversion.new.codec,
            Direction::Back(_) => &self.conversion.old.codec,
        }
    }

    /// Repeats a write. An insert has no row `before`, a delete none `after`.
    ///
    /// # Errors
    /// The written row does not fit the other shape; others as the transaction's writes.
    pub async fn write(
        &self,
        txn: &Transaction,
        before: Option<&[Datum]>,
        after: Option<&[Datum]>,
    ) -> SqlResult<()> {
        let conversion = &self.conversion;
        let before = match (before, &self.direction) {
            (None, _) => None,
            (Some(row), Direction::Back(reversal)) => Some(reversal.stored(txn, conversion, row).await?),
            // A row that does not convert has no entries, and its owner must be able to mend or delete it.
            (Some(row), _) => conversion.convert(row).ok(),
        };
        let after = match (after, &self.direction) {
            (None, _) | (_, Direction::Delete) => None,
            (Some(row), Direction::Back(reversal)) => {
                Some(reversal.written(txn, conversion, row, before.as_deref())?)
            }
            (Some(row), Direction::Forward) => {
                Some(conversion.convert_checked(row, txn.read_ts()).map_err(|error| {
                    let table = &self.codec().descriptor().name;
                    error.with_context(format!(
                        "converting the row for the running ALTER TABLE of \"{table}\""
                    ))
                })?)
            }
        };
        self.replace_entries(txn, before.as_deref(), after.as_deref()).await
    }

    async fn replace_entries(
        &self,
        txn: &Transaction,
        before: Option<&[Datum]>,
        after: Option<&[Datum]>,
    ) -> SqlResult<()> {
        for (index, tag) in self.codec().indexes.iter().zip(self.first_tag..) {
            let after = after.filter(|_| index.state != ElementState::DeleteOnly);
            // A key that is too long was never written.
            let old_key = before.and_then(|row| index.codec.encode_key(row).ok());
            let new_key = after.map(|row| index.codec.encode_key(row)).transpose()?;
            let keeps_key = old_key == new_key;
            if let Some(key) = old_key.clone().filter(|_| !keeps_key) {
                txn.delete(key).await?;
            }

            let Some((row, key)) = after.zip(new_key) else { continue };
            let value = index.codec.encode_value(row);
            if keeps_key || !index.unique {
                txn.put(key, value).await?;
                continue;
            }
            if index.over_regions {
                // A row that moves to another region has just deleted its own entry there.
                let others: Vec<_> =
                    index.codec.elsewhere(&key).filter(|k| Some(k) != old_key.as_ref()).collect();
                for other in others {
                    txn.require_absent(other, tag).await?;
                }
            }
            txn.insert(key, value, tag).await?;
        }
        Ok(())
    }
}
