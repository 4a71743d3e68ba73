//! Moves the entries of the erasure ledger between their domicile and a bucket, and deletes those that no backup needs.
//!
//! Entries hold the new values of updates, so only their hashes are put into an answer.

use crate::context::Context;
use crate::failure::of_bucket;
use crate::order::{Answer, Erased, Erasures, LedgerScope, Order, Step};
use crate::records;
use catalog::backup::Site;
use catalog::erasure::{Entry, entries_span};
use kv::changes::Version;
use kv::{DomicileId, Key, Timestamp, key};
use layers::{Kind, Ledger};
use prost::Message;
use std::collections::BTreeMap;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{ChangesReader, ChangesSource, ReaderOptions};

/// The hashes of a restore travel in one order, and its entries are held in memory.
pub const ENTRIES_MAX: usize = 250_000;
pub const REFERENCES_MAX: usize = 4 * ENTRIES_MAX;
const ENTRIES_BYTES_MAX: usize = 256 << 20;
/// A file ends with the entry that passes this size.
const FILE_BYTES: usize = 4 << 20;
const DELETIONS_PER_COMMIT: usize = 500;

/// The entries that one restore needs, by their keys. Several backups may have copied the same entry.
#[derive(Default)]
pub struct Entries {
    by_key: BTreeMap<Key, (Timestamp, Entry)>,
    bytes: usize,
}

impl Entries {
    fn add(&mut self, versions: Vec<Version>, after: Timestamp) -> SqlResult<()> {
        for version in versions {
            let Some((at, entry)) = entry_of(&version)?.filter(|(at, _)| *at > after) else { continue };

            // A bucket or an old version may still have the values that a purge has removed.
            let known = self.by_key.get(&version.key);
            if known.is_none_or(|(_, known)| known.erased_at.is_some() && entry.erased_at.is_none()) {
                self.bytes += entry.encoded_len();
                self.by_key.insert(version.key, (at, entry));
            }
            if self.by_key.len() > ENTRIES_MAX || self.bytes > ENTRIES_BYTES_MAX {
                return Err(too_many());
            }
        }
        Ok(())
    }

    /// Adds the entries of a database that a bucket has.
    pub async fn read_bucket(&mut self, cx: &Context, site: &Site, scope: LedgerScope) -> SqlResult<()> {
        let ledger = open(cx, site, scope.origin).await?;
        for file in ledger.files().await.map_err(of_bucket)? {
            if file.database_id == scope.database_id && file.newest > scope.at {
                let versions = ledger.read(&file).await.map_err(of_bucket)?;
                self.add(versions, scope.at)?;
            }
        }
        Ok(())
    }

    /// Adds the entries that a domicile of this cluster has got since `after`, up to the last acknowledged commit.
    pub async fn read_domicile(
        &mut self,
        cx: &Context,
        domicile: DomicileId,
        after: Timestamp,
    ) -> SqlResult<()> {
        let until = cx.now().add_ns(cx.db.clock().max_offset_ns());
        cx.db.clock().reach(until).await;

        // Old versions also show the entries that retention has deleted lately. Without them, the present entries remain.
        match self.read_changes(reader(cx, domicile, after, until), after).await {
            Err(error) if error.is_collected() => {
                self.read_changes(reader(cx, domicile, Timestamp::ZERO, until), after).await
            }
            read => read,
        }
    }

    async fn read_changes(&mut self, mut reader: ChangesReader, after: Timestamp) -> SqlResult<()> {
        while let Some(page) = reader.next_page().await? {
            self.add(page, after)?;
        }
        Ok(())
    }

    /// Yields each entry with its domicile and its time.
    pub fn into_entries(self) -> impl Iterator<Item = (DomicileId, Timestamp, Entry)> {
        self.by_key
            .into_iter()
            .filter_map(|(key, (at, entry))| Some((key::domicile_of(&key).ok()?, at, entry)))
    }
}

/// Returns an entry with the time of its erasure. `None`: the version is a deletion.
fn entry_of(version: &Version) -> SqlResult<Option<(Timestamp, Entry)>> {
    let Some(value) = &version.value else { return Ok(None) };
    let entry: Entry = records::decode(value)?;
    Ok(Some((entry.erased_at.unwrap_or(version.at), entry)))
}

pub fn too_many() -> SqlError {
    let text = format!(
        "the erasures since that time exceed {ENTRIES_MAX} rows, {} MiB or {REFERENCES_MAX} referenced keys; choose a later time",
        ENTRIES_BYTES_MAX >> 20
    );
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
}

async fn open(cx: &Context, site: &Site, origin: u64) -> SqlResult<Ledger> {
    cx.open(site).await?.ledger(origin, cx.db.entropy().clone()).map_err(of_bucket)
}

/// From zero it reads the entries that exist at `to`.
fn reader(cx: &Context, domicile: DomicileId, from: Timestamp, to: Timestamp) -> ChangesReader {
    let options = ReaderOptions { newest_only: from.is_zero(), ..Default::default() };
    ChangesReader::new(cx.db.clone(), vec![entries_span(domicile)], from, to, options)
}

/// Copies the entries of a step into the bucket. The caller writes the root afterwards, so a root vouches for all entries up to its end.
///
/// A full backup copies every entry, since it may follow a gap or lie in the past. A consolidated segment repeats the small ones.
pub async fn copy(cx: &Context, site: &Site, step: &Step, domiciles: Vec<DomicileId>) -> SqlResult<()> {
    if !step.about.has_erasures || (step.kind() == Kind::Log && !step.is_current) {
        return Ok(());
    }

    let ledger = open(cx, site, step.about.origin).await?;
    for domicile in domiciles {
        let (from, to) = (step.window.from, step.window.to);
        let changes = match step.kind() {
            Kind::Full => {
                // Retention may have deleted entries that are younger than a backup of the past. Their old versions remain.
                let now = cx.now();
                if to < now {
                    append(&ledger, domicile, reader(cx, domicile, to, now)).await?;
                }
                reader(cx, domicile, Timestamp::ZERO, to)
            }
            Kind::Incremental => reader(cx, domicile, from, to),
            Kind::Log => {
                let options = ReaderOptions { source: ChangesSource::NearReplicas, ..Default::default() };
                ChangesReader::new(cx.db.clone(), vec![entries_span(domicile)], from, to, options)
            }
        };
        append(&ledger, domicile, changes).await?;
    }
    Ok(())
}

/// Writes the entries that `changes` yields into new files, each under the time of its erasure.
async fn append(ledger: &Ledger, domicile: DomicileId, mut changes: ChangesReader) -> SqlResult<()> {
    let (mut file, mut bytes, mut database_id) = (Vec::new(), 0, 0);
    while let Some(page) = changes.next_page().await? {
        for version in page {
            let Some((at, entry)) = entry_of(&version)? else { continue };
            database_id = entry.database_id;
            bytes += version.key.len() + entry.encoded_len();
            file.push(Version { at, ..version });
            if bytes >= FILE_BYTES {
                ledger.append(database_id, domicile, std::mem::take(&mut file)).await.map_err(of_bucket)?;
                bytes = 0;
            }
        }
    }
    ledger.append(database_id, domicile, file).await.map_err(of_bucket)
}

/// Answers with the hashes of the entries after `scope.at`.
pub async fn read_hashes(cx: &Context, order: &Order, scope: LedgerScope) -> SqlResult<Answer> {
    let mut entries = Entries::default();
    match scope.domicile_id {
        Some(id) => entries.read_domicile(cx, DomicileId(id), scope.at).await?,
        None => entries.read_bucket(cx, &order.site, scope).await?,
    }

    let mut erasures = Erasures::default();
    for (domicile, at, Entry { table_id, secret, hash, sequence, values, .. }) in entries.into_entries() {
        if !erasures.secrets.contains(&secret) {
            erasures.secrets.push(secret);
        }
        let column_ids = values.iter().map(|value| value.column_id).collect();
        let domicile_id = domicile.0;
        erasures.rows.push(Erased { at, sequence, table_id, hash, domicile_id, column_ids, found_in: None });
    }
    Ok(Answer { erasures: Some(Box::new(erasures)), ..Default::default() })
}

/// Deletes the entries up to `scope.at`.
pub async fn expire(cx: &Context, order: &Order, scope: LedgerScope) -> SqlResult<Answer> {
    let Some(id) = scope.domicile_id else {
        let ledger = open(cx, &order.site, scope.origin).await?;
        let files = ledger.expire(scope.at).await.map_err(of_bucket)?;
        return Ok(Answer { files, ..Default::default() });
    };

    let mut present = reader(cx, DomicileId(id), Timestamp::ZERO, cx.now());
    while let Some(page) = present.next_page().await? {
        let mut expired = Vec::new();
        for version in page {
            if entry_of(&version)?.is_some_and(|(at, _)| at <= scope.at) {
                expired.push(version);
            }
        }
        for versions in expired.chunks(DELETIONS_PER_COMMIT) {
            records::transact(&cx.db, |txn| {
                Box::pin(async move {
                    for version in versions {
                        txn.delete(version.key.clone()).await?;
                    }
                    Ok(())
                })
            })
            .await?;
        }
    }
    Ok(Answer::default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::erasure::NewValue;

    #[test]
    fn a_purged_entry_keeps_its_time_and_yields_to_a_copy_with_values() {
        let t = |wall_ns: u64| Timestamp::new(wall_ns, 0);
        let value = NewValue { column_id: 2, type_oid: 25, stored: "name".into() };
        let whole = Entry { values: vec![value], ..Default::default() };
        let purged = whole.clone().without_values(t(10)).unwrap();
        assert!(purged.values[0].stored.is_empty() && purged.clone().without_values(t(20)).is_none());

        let read = |stored: &[(u64, &Entry)], after: u64| {
            let version = |(at, entry): &(u64, &Entry)| Version {
                key: Key::from_static(b"k"),
                at: t(*at),
                value: Some(entry.encode_to_vec().into()),
                previous: None,
            };
            let mut entries = Entries::default();
            entries.add(stored.iter().map(version).collect(), t(after)).unwrap();
            entries.by_key.into_values().next()
        };
        assert_eq!(read(&[(20, &purged)], 5), Some((t(10), purged.clone())));
        assert_eq!(read(&[(20, &purged)], 15), None);
        assert_eq!(read(&[(20, &purged), (10, &whole), (20, &purged)], 5), Some((t(10), whole.clone())));
    }
}
