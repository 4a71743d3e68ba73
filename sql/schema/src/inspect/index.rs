//! Compares a secondary index with the rows of one domicile.
//!
//! The entries that the rows call for and those that are stored are each summed up by a hash, which takes one scan and no memory. Only
//! if the sums differ is every entry looked up, to tell what is wrong.

use super::finding::Finding;
use super::subject::Subject;
use catalog::IndexDescriptor;
use datum::Datum;
use kv::{Bytes, DomicileId, Key};
use std::hash::{DefaultHasher, Hash, Hasher};
use tables::SqlResult;
use tables::compiled::exclusion::count_conflicts;
use tables::compiled::row_entries::{Parts, RowEntries};
use tables::compiled::table::IndexEntry;

/// Stands for a set of entries, whatever their order.
#[derive(Default, PartialEq)]
struct Digest {
    entries: u64,
    sum: u64,
}

impl Digest {
    fn add(&mut self, key: &[u8], value: &[u8]) {
        let mut hasher = DefaultHasher::new();
        (key, value).hash(&mut hasher);
        self.sum = self.sum.wrapping_add(hasher.finish());
        self.entries += 1;
    }
}

pub struct IndexCheck<'s> {
    subject: &'s Subject,
    descriptor: &'s IndexDescriptor,
    index: IndexEntry,
    expected: Digest,
    finding: Finding,
}

impl<'s> IndexCheck<'s> {
    pub fn new(subject: &'s Subject, index: &'s IndexDescriptor) -> SqlResult<IndexCheck<'s>> {
        let kind = match index.unique {
            true => "unique index",
            false if index.is_searched() => "exclusion",
            false => "index",
        };
        let finding = Finding::new(&index.name, kind);
        Ok(IndexCheck {
            subject,
            descriptor: index,
            index: IndexEntry::new(&subject.table, index)?,
            expected: Digest::default(),
            finding,
        })
    }

    pub fn note_rows(&mut self, rows: &[Vec<Datum>]) {
        let mut entries = RowEntries::default();
        for row in rows {
            if self.index.encode(row, Parts::Whole, &mut entries).is_err() {
                self.finding.checked += 1;
                self.finding.missing += 1;
                continue;
            }
            for (key, value) in entries.iter() {
                self.expected.add(key, value);
                self.finding.checked += 1;
            }
        }
    }

    /// Call it when all rows are noted.
    pub async fn finish(mut self, domicile: DomicileId) -> SqlResult<Finding> {
        let subject = self.subject;
        let stored = self.scan(domicile).await?;
        if stored != self.expected {
            let mut pages = subject.pages(&subject.primary, domicile);
            while let Some(page) = pages.read().await? {
                self.look_up(&subject.rows(&page)).await?;
            }

            let claimed = self.finding.checked - self.finding.missing - self.finding.duplicate;
            self.finding.dangling += stored.entries.saturating_sub(claimed);
            // A look-up has found them, but a query that scans the index does not.
            self.finding.missing += claimed.saturating_sub(stored.entries);
        }

        if self.index.is_searched {
            let conflicts = count_conflicts(&subject.reader, &subject.table, &self.index, Some(domicile));
            self.finding.set_conflicts(self.descriptor, Box::pin(conflicts).await?);
        }
        Ok(self.finding)
    }

    /// Sums up the stored entries. One that comes again or out of order is dangling.
    async fn scan(&mut self, domicile: DomicileId) -> SqlResult<Digest> {
        let (mut stored, mut last) = (Digest::default(), Key::new());
        let mut pages = self.subject.pages(&self.index.codec, domicile);
        while let Some(page) = pages.read().await? {
            for entry in page {
                if entry.key <= last {
                    self.finding.dangling += 1;
                    continue;
                }
                stored.add(&entry.key, &entry.value);
                last = entry.key;
            }
        }
        Ok(stored)
    }

    /// A row whose key fails, or is too long for the index, has no entry.
    fn entries(&self, rows: &[Vec<Datum>]) -> Vec<(Key, Bytes)> {
        rows.iter().flat_map(|row| self.index.entries(row).unwrap_or_default()).collect()
    }

    async fn look_up(&mut self, rows: &[Vec<Datum>]) -> SqlResult<()> {
        let (keys, values): (Vec<Key>, Vec<Bytes>) = self.entries(rows).into_iter().unzip();
        let stored = self.subject.reader.get_many(&keys).await?;

        for ((key, expected), stored) in keys.iter().zip(values).zip(stored) {
            let Some(stored) = stored else {
                self.finding.missing += 1;
                continue;
            };
            // An earlier version of the table may have encoded the same values differently.
            match self.subject.decode(&self.index.codec, key, &stored) {
                Some(held) if self.index.codec.encode_value(&held) == expected => {}
                Some(held) if self.fits_its_row(key, &held).await? => self.finding.duplicate += 1,
                _ => self.finding.wrong += 1,
            }
        }
        Ok(())
    }

    /// Whether the row that an entry points to calls for just this entry.
    async fn fits_its_row(&self, key: &Key, held: &[Datum]) -> SqlResult<bool> {
        let Subject { reader, primary, .. } = self.subject;
        let Ok(row_key) = primary.encode_key(held) else { return Ok(false) };
        let row = reader
            .get(row_key.clone())
            .await?
            .and_then(|value| self.subject.decode(primary, &row_key, &value));
        Ok(self.entries(row.as_slice()).contains(&(key.clone(), self.index.codec.encode_value(held))))
    }
}
