//! Repeats every write of a table that is being rewritten in its other shape.
//!
//! A transaction may rewrite a table several times, and return to a savepoint between them. So mirrors form a chain, in which each
//! converts the rows that the one before has made.
//!
//! Two rows may convert to the same unique key before the job has filled the new shape, and one of them may then overwrite or delete
//! the other's entry. Writers do not look for that: the job finds fewer entries than rows, and fails.

use super::conversion::Conversion;
use super::draft::Reversal;
use crate::compiled::entries::Entry;
use crate::compiled::table::TableCodec;
use crate::error::SqlResult;
use catalog::TableDescriptor;
use catalog::descriptor::ElementState;
use catalog::rewrite::RewriteStage;
use datum::Datum;
use kv::Key;
use planner::TableRef;
use std::borrow::Cow;
use std::sync::Arc;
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
    /// Its conditional writes are numbered after the table's own indexes and those of earlier mirrors.
    first_tag: u64,
}

/// A write to a table. An insert has no row `before`, a delete none `after`.
pub struct RowChange<'a> {
    pub before: Option<Cow<'a, [Datum]>>,
    pub after: Option<Cow<'a, [Datum]>>,
}

impl Mirror {
    /// The mirrors that the writers of a table go through, in order. A reshard has its own (`resharding`).
    pub fn chain(table: &TableRef) -> SqlResult<Vec<Mirror>> {
        let mut chain = Vec::new();
        let mut primary_id = table.descriptor.primary.id;
        let mut first_tag = table.descriptor.written_indexes().count() as u64;

        for version in table.descriptor.rewritten_versions().filter(|version| version.reshard().is_none()) {
            // The rewrite that made its rows is being taken back, or its transaction has converted them itself.
            if version.primary.id != primary_id || version.rewrite_stage() == Some(RewriteStage::Declared) {
                continue;
            }
            let mirror = Mirror::new(table, version, first_tag)?;
            primary_id = mirror.codec().descriptor().primary.id;
            first_tag += mirror.codec().indexes.len() as u64;
            chain.push(mirror);
        }
        Ok(chain)
    }

    fn new(table: &TableRef, version: &TableDescriptor, first_tag: u64) -> SqlResult<Mirror> {
        let conversion = Conversion::new(&TableRef { descriptor: Arc::new(version.clone()), ..*table })?;
        let direction = match version.rewrite_stage() {
            Some(RewriteStage::Draft) => Direction::Back(Reversal::new(&conversion)),
            Some(RewriteStage::DeleteOnly) => Direction::Delete,
            _ => Direction::Forward,
        };
        Ok(Mirror { conversion, direction, first_tag })
    }

    pub fn conversion(&self) -> &Conversion {
        &self.conversion
    }

    /// The number within `codec` of the index whose conditional writes have this tag.
    pub fn index_of(&self, tag: u64) -> Option<u64> {
        tag.checked_sub(self.first_tag).filter(|number| *number < self.codec().indexes.len() as u64)
    }

    /// The shape that it writes.
    pub fn codec(&self) -> &TableCodec {
        match self.direction {
            Direction::Delete | Direction::Forward => &self.conversion.new.codec,
            Direction::Back(_) => &self.conversion.old.codec,
        }
    }

    /// Repeats a write to `source`, and returns it as the other shape has it.
    ///
    /// # Errors
    /// The written row does not fit the other shape; others as the transaction's writes.
    pub async fn write(
        &self,
        txn: &Transaction,
        source: &TableCodec,
        change: &RowChange<'_>,
    ) -> SqlResult<RowChange<'static>> {
        let (before, after) = (change.before.as_deref(), change.after.as_deref());
        let conversion = &self.conversion;
        let before = match (before, &self.direction) {
            (None, _) => None,
            (Some(row), Direction::Back(reversal)) => Some(reversal.stored(txn, conversion, row).await?),
            // A row that does not convert has no entries, and its owner must be able to mend or delete it.
            (Some(row), _) => self.read_back(source, row).and_then(|row| conversion.convert(&row)).ok(),
        };
        let after = match (after, &self.direction) {
            (None, _) | (_, Direction::Delete) => None,
            (Some(row), Direction::Back(reversal)) => {
                Some(reversal.written(txn, conversion, row, before.as_deref())?)
            }
            (Some(row), Direction::Forward) => {
                Some(conversion.convert_checked(&self.read_back(source, row)?, txn.read_ts()).map_err(
                    |error| {
                        let table = &self.codec().descriptor().name;
                        error.with_context(format!(
                            "converting the row for the running ALTER TABLE of \"{table}\""
                        ))
                    },
                )?)
            }
        };

        self.replace_entries(txn, source, before.as_deref(), after.as_deref()).await?;
        Ok(RowChange { before: before.map(Cow::Owned), after: after.map(Cow::Owned) })
    }

    /// A row as the job would read it: the transaction may have added or dropped columns before the rewrite.
    fn read_back(&self, source: &TableCodec, row: &[Datum]) -> SqlResult<Vec<Datum>> {
        self.conversion.old.decode(&source.primary().encode_key(row)?, &source.primary().encode_value(row))
    }

    async fn replace_entries(
        &self,
        txn: &Transaction,
        source: &TableCodec,
        before: Option<&[Datum]>,
        after: Option<&[Datum]>,
    ) -> SqlResult<()> {
        for (index, tag) in self.codec().indexes.iter().zip(self.first_tag..) {
            if source.index(index.id).is_some() {
                continue;
            }

            let after = after.filter(|_| index.state != ElementState::DeleteOnly);
            // A row whose key fails or is too long has got no entries.
            let old = before.and_then(|row| index.entries(row).ok()).unwrap_or_default();
            let new = after.map(|row| index.entries(row)).transpose()?.unwrap_or_default();
            for (key, _) in old.iter().filter(|(key, _)| !has_key(&new, key)) {
                txn.delete(key.clone()).await?;
            }

            for (key, value) in new {
                if has_key(&old, &key) || !index.unique {
                    txn.put(key.clone(), value).await?;
                    if index.is_searched && !has_key(&old, &key) {
                        Box::pin(self.codec().search_now(txn, index, key)).await?;
                    }
                    continue;
                }
                if index.over_regions {
                    // A row that moves to another region has just deleted its own entry there.
                    let others: Vec<_> = index.codec.elsewhere(&key).filter(|k| !has_key(&old, k)).collect();
                    for other in others {
                        txn.require_absent(other, tag).await?;
                    }
                }
                txn.insert(key, value, tag).await?;
            }
        }
        Ok(())
    }
}

fn has_key(sorted: &[Entry], key: &Key) -> bool {
    sorted.binary_search_by(|entry| entry.0.cmp(key)).is_ok()
}
