//! Reads parts of the catalog through the rows of names. Every function takes a transaction that reads at a fixed time.

use crate::rows;
use catalog::names::{self, Name};
use catalog::{ClusterVersion, Descriptor, DescriptorKind, Feature, reserved};
use futures::{StreamExt, TryStreamExt, stream};
use kv::Span;
use std::collections::{BTreeMap, BTreeSet};
use tables::error::{SqlError, SqlResult};
use tables::snapshot::{CatalogSnapshot, Lack, Mention};
use txn::{ScanOptions, Transaction};

/// A database with at most so many relations and indexes is loaded whole at its first use.
pub(super) const SMALL_NAMES_MAX: usize = 200;
/// Rows that one read brings.
const PAGE_ROWS: usize = 2_000;
/// Databases that are read side by side.
const DATABASES_AT_ONCE: usize = 32;

/// What was read for some lacks.
#[derive(Default)]
pub(super) struct Loaded {
    /// The databases whose outline it holds.
    outlines: Vec<u32>,
    descriptors: BTreeMap<u32, Descriptor>,
    /// It holds all that there is of these.
    parts: Vec<Lack>,
}

impl Loaded {
    pub fn add_to(&self, snapshot: &mut CatalogSnapshot) {
        let mut schemas: BTreeMap<u32, Vec<u32>> = self.outlines.iter().map(|id| (*id, Vec::new())).collect();
        for (id, descriptor) in &self.descriptors {
            if let Some(DescriptorKind::Schema(schema)) = &descriptor.kind {
                schemas.entry(schema.database_id).and_modify(|ids| ids.push(*id));
            }
        }

        schemas.iter().for_each(|(database, ids)| snapshot.open(*database, ids));
        snapshot.add_loaded(self.descriptors.values().cloned());
        self.parts.iter().for_each(|part| snapshot.mark_loaded(part.clone()));
    }

    async fn read(&mut self, txn: &Transaction, ids: BTreeSet<u32>) -> SqlResult<()> {
        let found = by_ids(txn, ids).await?;
        self.descriptors.extend(found.into_iter().filter_map(|(id, descriptor)| Some((id, descriptor?))));
        Ok(())
    }
}

/// The roles and databases. Before names have rows, it is the whole catalog.
pub(super) async fn root(txn: &Transaction) -> SqlResult<CatalogSnapshot> {
    let counter = async { Ok(txn.get(reserved::catalog_version_key()).await?) };
    let (counter, ids) =
        tokio::try_join!(biased; counter, named_in(txn, names::database_span(0), usize::MAX))?;
    let version = rows::counter_value(counter.as_deref())?;

    let mut loaded = Loaded::default();
    loaded.read(txn, ids.into_iter().chain([reserved::CLUSTER_ID]).collect()).await?;
    let mut snapshot = CatalogSnapshot::new(version, []);
    snapshot.loaded_at = txn.read_ts();
    loaded.add_to(&mut snapshot);

    if has_names(snapshot.cluster_version) {
        snapshot.clone().databases().for_each(|(id, _)| snapshot.close(id));
    } else {
        snapshot.add_loaded(rows::read_all(txn).await?);
    }
    Ok(snapshot)
}

/// Whether names have rows, so that a part of the catalog can be read.
pub(super) fn has_names(cluster: ClusterVersion) -> bool {
    cluster.allows(Feature::IndependentChanges)
}

/// Reads what `base` lacks. `txn` reads at its version.
pub(super) async fn parts(txn: &Transaction, base: &CatalogSnapshot, lacks: &[Lack]) -> SqlResult<Loaded> {
    let mut loaded = Loaded::default();
    let (mut ids, mut keys, mut databases) = (BTreeSet::new(), Vec::new(), BTreeSet::new());
    let mut mentions = BTreeSet::new();
    for lack in lacks.iter().filter(|lack| !base.covers(lack)) {
        match lack {
            Lack::Outline(database) | Lack::Database(database) => databases.extend([*database]),
            Lack::Object(id) => ids.extend([*id]),
            Lack::Mention(mention) => {
                mentions.insert(mention);
                databases.extend(Some(mention.database).filter(|id| !base.covers(&Lack::Outline(*id))));
            }
            Lack::Relation { database, schema, name } => {
                keys.push(Name::relation(*database, *schema, name).key());
                databases.extend(Some(*database).filter(|id| !base.covers(&Lack::Outline(*id))));
            }
        }
        loaded.parts.push(lack.clone());
    }

    for value in txn.get_many(&keys).await?.into_iter().flatten() {
        ids.insert(id_in(&value)?);
    }
    let spans: Vec<Span> = mentions.into_iter().map(Mention::span).collect();
    ids.extend(rows::ids_in(txn, &spans).await?.into_iter().filter(|id| base.loaded(*id).is_none()));
    loaded.read(txn, ids).await?;

    // An object comes with the outline of its database, and a sequence with the table whose owner it has.
    let homes = loaded.descriptors.values().filter_map(CatalogSnapshot::database_of);
    databases.extend(homes.filter(|id| !base.covers(&Lack::Outline(*id))));
    let mut ids: BTreeSet<u32> = loaded.descriptors.values().filter_map(owning_table).collect();

    let limit = |id| if lacks.contains(&Lack::Database(id)) { usize::MAX } else { SMALL_NAMES_MAX };
    let listings: Vec<_> = databases.iter().map(|id| list_database(txn, *id, limit(*id))).collect();
    let listings: Vec<Listing> = stream::iter(listings).buffered(DATABASES_AT_ONCE).try_collect().await?;
    for (database, listing) in databases.into_iter().zip(listings) {
        loaded.parts.extend(listing.relations.as_ref().map(|_| Lack::Database(database)));
        ids.extend(listing.outline.iter().chain(listing.relations.iter().flatten()));
        loaded.outlines.push(database);
    }

    ids.retain(|id| base.loaded(*id).is_none() && !loaded.descriptors.contains_key(id));
    loaded.read(txn, ids).await?;
    Ok(loaded)
}

fn owning_table(descriptor: &Descriptor) -> Option<u32> {
    match &descriptor.kind {
        Some(DescriptorKind::Sequence(sequence)) => Some(sequence.owned_by_table).filter(|id| *id != 0),
        _ => None,
    }
}

/// The ids of a database's objects.
struct Listing {
    outline: Vec<u32>,
    /// `None`: there are more names than were asked for.
    relations: Option<Vec<u32>>,
}

async fn list_database(txn: &Transaction, database: u32, names_max: usize) -> SqlResult<Listing> {
    let outline = names::span_without_relations(database);
    let relations = Span::new(outline.end_key(), names::database_span(database).end_key());
    let (outline, relations) = tokio::try_join!(
        biased;
        named_in(txn, outline, usize::MAX),
        named_in(txn, relations, names_max.saturating_add(1))
    )?;
    Ok(Listing { outline, relations: Some(relations).filter(|ids| ids.len() <= names_max) })
}

/// The id of each name in a span. It stops when it has `enough`.
async fn named_in(txn: &Transaction, span: Span, enough: usize) -> SqlResult<Vec<u32>> {
    let (mut ids, mut rest) = (Vec::new(), Some(span));
    while let Some(span) = rest.filter(|_| ids.len() < enough) {
        let options = ScanOptions { keys_max: PAGE_ROWS.min(enough) as u64, ..Default::default() };
        let page = txn.scan(span, options).await?;
        for row in &page.rows {
            ids.push(id_in(&row.value)?);
        }
        rest = page.resume;
    }
    Ok(ids)
}

fn id_in(value: &[u8]) -> SqlResult<u32> {
    names::decode_id(value).ok_or_else(|| SqlError::internal("the row of a name is malformed"))
}

pub(super) async fn by_ids(
    txn: &Transaction,
    ids: BTreeSet<u32>,
) -> SqlResult<Vec<(u32, Option<Descriptor>)>> {
    let ids: Vec<u32> = ids.into_iter().collect();
    let mut found = Vec::with_capacity(ids.len());
    for page in ids.chunks(PAGE_ROWS) {
        found.extend(page.iter().copied().zip(rows::read(txn, page).await?));
    }
    Ok(found)
}
