//! Which keys of a database a reader of its changes follows, and from when to when.
//!
//! ```text
//! an index    being built         public                          dropped
//!             ---- ingested ----|==============================|---- erased ---->
//!             not read          a copy, then each change         not read
//! ```
//! `Ingest` writes below what a reader has taken as final, but only into indexes that are not public. So an index is taken whole at the
//! moment that it becomes public, which it does only once. A database that is being restored must not be followed: there public
//! indexes are ingested too.

use catalog::{Descriptor, DescriptorKind, IndexDescriptor, TableDescriptor, reserved};
use kv::changes::Version;
use kv::{DomicileId, Span, Timestamp, key};
use std::collections::{BTreeMap, BTreeSet};
use tables::error::SqlResult;
use txn::{ChangesReader, Db, ReaderOptions};

/// Spans whose changes in `(from, to]` are to be read. That may be no time at all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stretch {
    /// In order.
    pub spans: Vec<Span>,
    pub from: Timestamp,
    pub to: Timestamp,
    /// They have become public at `from`, so a copy of that time is to be read too.
    pub is_new: bool,
}

/// The public indexes that a database has in one domicile at one time, and its sequences. Temporary tables are left out.
#[derive(Clone)]
pub struct Followed {
    database_id: u32,
    domicile: DomicileId,
    at: Timestamp,
    /// By the id of the table, temporary ones too.
    tables: BTreeMap<u32, Indexes>,
    temporary_schemas: BTreeSet<u32>,
}

#[derive(Clone, Default)]
struct Indexes {
    schema_id: u32,
    ids: Vec<u32>,
}

/// The `from`, `to` and `is_new` of a stretch.
type Life = (Timestamp, Timestamp, bool);

impl Followed {
    /// Reads all descriptors of the time `at`.
    ///
    /// # Errors
    /// The system domicile cannot be read, or its versions of that time are gone.
    pub async fn at(db: &Db, database_id: u32, domicile: DomicileId, at: Timestamp) -> SqlResult<Followed> {
        let (tables, temporary_schemas) = Default::default();
        let mut followed = Followed { database_id, domicile, at, tables, temporary_schemas };

        let mut reader = copy_of(db, reserved::descriptor_span(), at);
        while let Some(page) = reader.next_page().await? {
            for version in &page {
                followed.apply(version)?;
            }
        }
        Ok(followed)
    }

    pub fn time(&self) -> Timestamp {
        self.at
    }

    /// What a copy of its time has to read, in order.
    pub fn spans(&self) -> Vec<Span> {
        self.indexes()
            .into_iter()
            .map(|(table, index)| key::index_span(self.domicile, table, index))
            .collect()
    }

    /// What is to be read for all changes from its time up to `to`, and what is followed then. Each span lies in one stretch. It reads
    /// only the descriptors that have changed, by these `options`.
    ///
    /// # Errors
    /// As `at`.
    pub async fn until(
        &self,
        db: &Db,
        to: Timestamp,
        options: &ReaderOptions,
    ) -> SqlResult<(Vec<Stretch>, Followed)> {
        assert!(to >= self.at, "changes from {} up to {to}", self.at);
        let mut lives: BTreeMap<(u32, u32), Life> =
            self.indexes().into_iter().map(|index| (index, (self.at, to, false))).collect();
        let mut later = Followed { at: to, ..self.clone() };
        let (mut schema_ids, mut deleted) = (BTreeMap::new(), BTreeSet::new());

        let options = ReaderOptions { newest_only: false, ..options.clone() };
        let mut reader =
            ChangesReader::new(db.clone(), vec![reserved::descriptor_span()], self.at, to, options);
        while let Some(page) = reader.next_page().await? {
            for version in &page {
                let (id, before) = later.apply(version)?;
                deleted.extend(version.value.is_none().then_some(id));
                for index in before.ids {
                    lives.entry((id, index)).and_modify(|life| life.1 = version.at);
                }

                let Some(after) = later.tables.get(&id) else { continue };
                schema_ids.insert(id, after.schema_id);
                for index in &after.ids {
                    lives.entry((id, *index)).or_insert((version.at, to, true)).1 = to;
                }
            }
        }

        // A schema may have a greater id than its tables, so only now is it known which are temporary.
        lives.retain(|(table, _), _| {
            schema_ids.get(table).is_none_or(|id| !later.temporary_schemas.contains(id))
        });
        later.temporary_schemas.retain(|id| !deleted.contains(id));
        Ok((self.stretches(lives), later))
    }

    fn stretches(&self, lives: BTreeMap<(u32, u32), Life>) -> Vec<Stretch> {
        let mut by_life = BTreeMap::<Life, Vec<Span>>::new();
        for ((table, index), life) in lives {
            by_life.entry(life).or_default().push(key::index_span(self.domicile, table, index));
        }
        by_life.into_iter().map(|((from, to, is_new), spans)| Stretch { spans, from, to, is_new }).collect()
    }

    /// Each as the ids of its table and itself, in order. The counters of sequences are one of them.
    fn indexes(&self) -> BTreeSet<(u32, u32)> {
        let lasting =
            self.tables.iter().filter(|(_, indexes)| !self.temporary_schemas.contains(&indexes.schema_id));
        let indexes =
            lasting.flat_map(|(table, indexes)| indexes.ids.iter().map(move |index| (*table, *index)));
        indexes.chain([(key::TABLE_SEQUENCE, 1)]).collect()
    }

    /// Takes in one version of a descriptor. Returns its id, and the indexes that it had before.
    fn apply(&mut self, version: &Version) -> SqlResult<(u32, Indexes)> {
        let (id, kind) = decode(version)?;
        let before = self.tables.remove(&id).unwrap_or_default();
        match kind {
            Some(DescriptorKind::Table(table)) if table.database_id == self.database_id => {
                let indexes =
                    Indexes { schema_id: table.schema_id, ids: public_indexes(&table, self.domicile) };
                self.tables.extend((!indexes.ids.is_empty()).then_some((id, indexes)));
            }
            Some(DescriptorKind::Schema(schema)) if schema.temporary.is_some() => {
                self.temporary_schemas.insert(id);
            }
            _ => {}
        }
        Ok((id, before))
    }
}

fn public_indexes(table: &TableDescriptor, domicile: DomicileId) -> Vec<u32> {
    if table.dropped || table.is_plain_view() {
        return Vec::new();
    }
    let is_followed = |index: &&IndexDescriptor| index.is_public() && index.domiciles().contains(&domicile);
    table.all_indexes().filter(is_followed).map(|index| index.id).collect()
}

/// The id of a descriptor, and what it is; `None`: it was deleted.
fn decode(version: &Version) -> SqlResult<(u32, Option<DescriptorKind>)> {
    let id = version.key.last_chunk::<4>().map_or(0, |bytes| u32::from_be_bytes(*bytes));
    let Some(bytes) = &version.value else { return Ok((id, None)) };
    Ok((id, Descriptor::decode_checked(id, bytes)?.kind))
}

fn copy_of(db: &Db, span: Span, at: Timestamp) -> ChangesReader {
    let options = ReaderOptions { newest_only: true, ..Default::default() };
    ChangesReader::new(db.clone(), vec![span], Timestamp::ZERO, at, options)
}

/// The domiciles that a database has at any time from `from` to `to`, in ascending order. None: it was dropped before.
///
/// # Errors
/// As `Followed::at`.
pub async fn domiciles_of(
    db: &Db,
    database_id: u32,
    from: Timestamp,
    to: Timestamp,
) -> SqlResult<Vec<DomicileId>> {
    let key = reserved::descriptor_key(database_id);
    let span = Span::new(key.clone(), key::next(&key));
    let changes = ChangesReader::new(db.clone(), vec![span.clone()], from, to, ReaderOptions::default());

    let mut domiciles = BTreeSet::new();
    for mut reader in [copy_of(db, span, from), changes] {
        while let Some(page) = reader.next_page().await? {
            for version in &page {
                if let (_, Some(DescriptorKind::Database(database))) = decode(version)?
                    && !database.dropped
                {
                    domiciles
                        .extend(database.homes().into_iter().map(|home| database.domicile(home, 0).id()));
                }
            }
        }
    }
    Ok(domiciles.into_iter().collect())
}
