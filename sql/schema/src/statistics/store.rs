//! Statistics in the store. Only the system reads and writes them, outside the transactions of clients.

use catalog::statistics::{PartValues, TableCounts};
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, TableDescriptor, reserved};
use futures::future::BoxFuture;
use futures::future::{join_all, try_join_all};
use kv::{Bytes, DomicileId, Key, Timestamp};
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::statistics::{Analyses, Analysis, ValuesByPart, may_travel};
use tables::{SqlResult, residency};
use txn::{Db, Transaction, TxnOptions};

/// How long one read may take.
const READ_TIMEOUT_MS: u64 = 5_000;
/// Tables whose statistics one request reads or one transaction writes.
pub const BATCH_TABLES_MAX: usize = 256;

/// Puts and deletions.
type Writes = Vec<(Key, Option<Bytes>)>;

fn begin_reading(db: &Db) -> Transaction {
    let name = "statistics".to_owned();
    let reader = db.begin(TxnOptions { name, statement_timeout_ms: READ_TIMEOUT_MS, ..Default::default() });
    reader.begin_statement();
    reader
}

async fn write_all(db: &Db, writes: Writes) -> SqlResult<()> {
    let writes = &writes;
    let work = |txn: Transaction| async move {
        for (key, value) in writes {
            match value {
                Some(value) => txn.put(key.clone(), value.clone()).await?,
                None => txn.delete(key.clone()).await?,
            }
        }
        Ok(())
    };
    Ok(db.run(TxnOptions { name: "statistics".to_owned(), ..Default::default() }, work).await?)
}

pub(super) fn kind_of(id: u32, stored: Option<Bytes>) -> Option<DescriptorKind> {
    Descriptor::decode_checked(id, &stored?).ok()?.kind
}

/// A table and the version of its descriptor.
pub(super) fn table_of(id: u32, stored: Option<Bytes>) -> Option<(TableDescriptor, u64)> {
    let descriptor = Descriptor::decode_checked(id, &stored?).ok()?;
    let Some(DescriptorKind::Table(table)) = descriptor.kind else { return None };
    Some((table, descriptor.version))
}

/// The counts of those tables that have some.
pub async fn read_counts(db: &Db, ids: &[u32]) -> SqlResult<BTreeMap<u32, TableCounts>> {
    let keys: Vec<Key> = ids.iter().map(|id| reserved::counts_key(*id)).collect();
    let stored = ids.iter().zip(begin_reading(db).get_many(&keys).await?);
    Ok(stored.filter_map(|(id, bytes)| Some((*id, TableCounts::from_stored(bytes?)?))).collect())
}

/// A table as it is stored now.
pub struct Stored {
    pub table: TableDescriptor,
    /// Of its descriptor.
    pub version: u64,
    /// They may be those of an earlier shape.
    pub counts: Option<TableCounts>,
}

/// Tables of one database. Their descriptors decide what may travel, since a session's own may be those of the past.
pub struct Present {
    pub database: DatabaseDescriptor,
    pub tables: BTreeMap<u32, Stored>,
}

impl Present {
    /// Takes one round trip. Dropped tables are left out.
    pub async fn read(db: &Db, database_id: u32, ids: &[u32]) -> SqlResult<Present> {
        let of_tables = ids.iter().flat_map(|id| [reserved::descriptor_key(*id), reserved::counts_key(*id)]);
        let keys: Vec<Key> = of_tables.chain([reserved::descriptor_key(database_id)]).collect();
        let mut rows = begin_reading(db).get_many(&keys).await?;
        let Some(DescriptorKind::Database(database)) = kind_of(database_id, rows.pop().flatten()) else {
            return Ok(Present { database: Default::default(), tables: BTreeMap::new() });
        };

        let mut tables = BTreeMap::new();
        for (id, [descriptor, counts]) in ids.iter().zip(rows.as_chunks::<2>().0) {
            if let Some((table, version)) = table_of(*id, descriptor.clone())
                && !table.dropped
            {
                let counts = counts.clone().and_then(TableCounts::from_stored);
                tables.insert(*id, Stored { table, version, counts });
            }
        }
        Ok(Present { database, tables })
    }

    /// The counts that describe their tables.
    fn counted(&self) -> impl Iterator<Item = (u32, &TableDescriptor, &TableCounts)> {
        self.tables.iter().filter_map(|(id, Stored { table, counts, .. })| {
            Some((*id, table, counts.as_ref().filter(|counts| counts.describe(table))?))
        })
    }

    pub fn without_values(&self, region: &str) -> Analyses {
        self.with(BTreeMap::new(), region)
    }

    /// Reads the values that may come to `region`, and says whether all their domiciles have answered.
    pub fn with_values<'a>(&'a self, db: &'a Db, region: &'a str) -> BoxFuture<'a, (Analyses, bool)> {
        Box::pin(async move {
            let mut wanted: BTreeMap<DomicileId, Vec<(u32, Key)>> = BTreeMap::new();
            for (id, table, counts) in self.counted() {
                let filled = counts.parts.iter().filter(|part| part.rows > 0);
                let domiciles: Vec<_> = filled.map(|part| DomicileId(part.domicile_id)).collect();
                let may_come = |d: &DomicileId| {
                    table.primary.domiciles().contains(d) && may_travel(&self.database, table, *d, region)
                };
                if domiciles.iter().all(may_come) {
                    for domicile in domiciles {
                        let key = reserved::values_key(domicile, id, counts.primary_id);
                        wanted.entry(domicile).or_default().push((id, key));
                    }
                }
            }

            let reads = wanted.values().map(|tables| {
                let keys: Vec<Key> = tables.iter().map(|(_, key)| key.clone()).collect();
                async move { begin_reading(db).get_many(&keys).await }
            });
            let answers = join_all(reads.collect::<Vec<_>>()).await;
            let is_complete = answers.iter().all(Result::is_ok);

            let mut values: BTreeMap<u32, ValuesByPart> = BTreeMap::new();
            for ((domicile, tables), answer) in wanted.iter().zip(answers) {
                for ((id, _), stored) in tables.iter().zip(answer.unwrap_or_default()) {
                    let found = stored.and_then(PartValues::from_stored);
                    values.entry(*id).or_default().extend(found.map(|found| (*domicile, found)));
                }
            }
            (self.with(values, region), is_complete)
        })
    }

    fn with(&self, mut values: BTreeMap<u32, ValuesByPart>, region: &str) -> Analyses {
        let analyses = self.counted().map(|(id, _, counts)| {
            (id, Arc::new(Analysis::new(counts.clone(), values.remove(&id).unwrap_or_default(), region)))
        });
        analyses.collect()
    }
}

/// Whether a job may have moved rows of the table since they were read `at`, and erased the values of the regions that they have left.
async fn may_have_moved(db: &Db, id: u32, stored: &Stored, at: Timestamp) -> SqlResult<bool> {
    if !residency::has_policy(&stored.table) || stored.table.residency_change.is_some() {
        return Ok(stored.table.residency_change.is_some());
    }

    // Such a job begins and ends with a change of the descriptor.
    let reader =
        db.begin(TxnOptions { name: "statistics".to_owned(), start: Some(at), ..Default::default() });
    let then = table_of(id, reader.get(reserved::descriptor_key(id)).await?);
    Ok(then.is_some_and(|(_, version)| version != stored.version))
}

/// Deletes the stored values if there are no new ones.
fn values_write(
    id: u32,
    table: &TableDescriptor,
    domicile: DomicileId,
    values: Option<&PartValues>,
) -> (Key, Option<Bytes>) {
    let kept = values.filter(|values| values.sampled_rows > 0);
    (reserved::values_key(domicile, id, table.primary.id), kept.map(|values| values.encode_to_vec().into()))
}

/// New statistics by table id; `None` deletes those that the table has.
pub type Updates = BTreeMap<u32, Option<Arc<Analysis>>>;

/// Stores at most [`BATCH_TABLES_MAX`] updates, and returns those that have changed something, as they are stored.
/// It leaves out tables that were dropped, rewritten or analysed again meanwhile.
pub async fn write(db: &Db, database_id: u32, region: &str, updates: Updates) -> SqlResult<Updates> {
    let ids: Vec<u32> = updates.keys().copied().collect();
    let mut present = Present::read(db, database_id, &ids).await?;

    let (mut done, mut counts, mut values) = (Updates::new(), Writes::new(), BTreeMap::<_, Writes>::new());
    for (id, update) in updates {
        let Some(stored) = present.tables.remove(&id) else { continue };
        let table = &stored.table;
        match (update, stored.counts.clone()) {
            // Another region stores its values before the counts exist, and these may never come.
            (None, None) if present.database.confines_any() || residency::has_policy(table) => {
                for domicile in table.primary.domiciles() {
                    values.entry(domicile).or_default().push(values_write(id, table, domicile, None));
                }
            }
            (None, None) => {}
            (None, Some(old)) => {
                for domicile in table.primary.domiciles() {
                    let key = reserved::values_key(domicile, id, old.primary_id);
                    values.entry(domicile).or_default().push((key, None));
                }
                counts.push((reserved::counts_key(id), None));
                done.insert(id, None);
            }
            (Some(new), old) => {
                let old = old.unwrap_or_default();
                if !new.counts.describe(table) || new.counts.at < old.at {
                    continue;
                }
                let are_outdated = may_have_moved(db, id, &stored, new.counts.at).await?;
                for (domicile, part) in &new.values {
                    let part = (!are_outdated).then_some(part);
                    values.entry(*domicile).or_default().push(values_write(id, table, *domicile, part));
                }
                let stored = with_earlier_runs(new.counts.clone(), &old);
                counts.push((reserved::counts_key(id), Some(stored.encode_to_vec().into())));
                done.insert(id, Some(Arc::new(Analysis::new(stored, new.values.clone(), region))));
            }
        }
    }

    // Each domicile commits by itself. The counts come last, so whoever sees them finds their values.
    try_join_all(values.into_values().map(|writes| write_all(db, writes)).collect::<Vec<_>>()).await?;
    if !counts.is_empty() {
        write_all(db, counts).await?;
    }
    Ok(done)
}

fn with_earlier_runs(mut new: TableCounts, old: &TableCounts) -> TableCounts {
    for (new, old) in [(&mut new.manual, old.manual), (&mut new.automatic, old.automatic)] {
        new.count += old.count;
        new.last_ns = new.last_ns.max(old.last_ns);
    }
    new
}

/// Stores the values of a part that cannot go to the router which has asked for them.
pub(super) async fn write_values(
    db: &Db,
    (id, table): (u32, &TableDescriptor),
    domicile: DomicileId,
    (values, read_at): (&PartValues, Timestamp),
) -> SqlResult<()> {
    let present = Present::read(db, table.database_id, &[id]).await?;
    let stored = present.tables.get(&id).filter(|stored| stored.table.primary.id == table.primary.id);
    let Some(stored) = stored else { return Ok(()) };
    let values = (!may_have_moved(db, id, stored, read_at).await?).then_some(values);
    write_all(db, vec![values_write(id, &stored.table, domicile, values)]).await
}
