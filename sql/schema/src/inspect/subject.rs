//! A table as of one timestamp. Descriptors and rows come from the same snapshot, so a check needs no lease and holds up no change.

use catalog::row::IndexCodec;
use catalog::{Descriptor, DescriptorKind, IndexDescriptor, reserved};
use datum::Datum;
use kv::{DomicileId, Span, Timestamp, key, reply::Row};
use planner::TableRef;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::snapshot::CatalogSnapshot;
use tables::{SqlError, SqlResult, SqlState, policy};
use txn::{Db, ScanOptions, Transaction, TxnOptions};

const PAGE_ROWS_MAX: u64 = 2_000;
const PAGE_BYTES_MAX: u64 = 1 << 20;

pub struct Subject {
    pub reader: Transaction,
    /// The table and its parents, with their database, types and policy modules.
    pub catalog: Arc<CatalogSnapshot>,
    pub table: TableRef,
    pub primary: IndexCodec,
    /// The OID of the only index to check against the rows. Constraints are then left out.
    pub only_index: Option<u32>,
}

impl Subject {
    /// # Errors
    /// 42P01: the table does not exist at that time.
    pub async fn read(db: &Db, table_id: u32, at: Timestamp) -> SqlResult<Subject> {
        Subject::read_with(db, table_id, at, &[]).await
    }

    /// As `read`, with descriptors that are not stored yet.
    pub async fn read_with(
        db: &Db,
        table_id: u32,
        at: Timestamp,
        unpublished: &[Descriptor],
    ) -> SqlResult<Subject> {
        let reader = db.begin(TxnOptions { name: "check".to_owned(), start: Some(at), ..Default::default() });
        let catalog =
            Arc::new(CatalogSnapshot::new(0, descriptors_with(&reader, table_id, &[], unpublished).await?));

        let gone = || {
            SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation with OID {table_id} does not exist"))
        };
        let table = catalog.table(table_id).ok_or_else(gone)?;
        let primary = IndexCodec::new(table_id, &table.descriptor, &table.descriptor.primary)?;
        Ok(Subject { reader, catalog, table, primary, only_index: None })
    }

    /// The indexes that readers use, the primary one first.
    pub fn indexes(&self) -> impl Iterator<Item = &IndexDescriptor> {
        let table = &self.table.descriptor;
        let is_wanted = move |index: &&IndexDescriptor| {
            index.is_public() && self.only_index.is_none_or(|oid| oid == index.oid)
        };
        std::iter::once(&table.primary).chain(table.indexes.iter().filter(is_wanted))
    }

    pub fn pages(&self, index: &IndexCodec, domicile: DomicileId) -> Pages<'_> {
        Pages {
            reader: &self.reader,
            unread: Some(key::index_span(domicile, self.table.id, index.index_id())),
        }
    }

    /// The columns that an entry holds; `None`: it is damaged.
    pub fn decode(&self, index: &IndexCodec, key: &[u8], value: &[u8]) -> Option<Vec<Datum>> {
        let width = index.width();
        let mut row = vec![Datum::Null; width];
        index.decode(key, value, &vec![true; width], &mut row).ok().map(|()| row)
    }

    /// The rows of a page of the primary index, without the damaged ones.
    pub fn rows(&self, page: &[Row]) -> Vec<Vec<Datum>> {
        let sound = |stored: &Row| {
            let row = self.decode(&self.primary, &stored.key, &stored.value)?;
            (self.primary.encode_key(&row).ok()? == stored.key).then_some(row)
        };
        page.iter().filter_map(sound).collect()
    }
}

pub struct Pages<'s> {
    reader: &'s Transaction,
    unread: Option<Span>,
}

impl Pages<'_> {
    pub async fn read(&mut self) -> SqlResult<Option<Vec<Row>>> {
        let Some(span) = self.unread.take() else { return Ok(None) };
        // A cell of this process may answer without a wait, and a cancellation needs one.
        tokio::task::yield_now().await;

        let limits = ScanOptions { keys_max: PAGE_ROWS_MAX, bytes_max: PAGE_BYTES_MAX, ..Default::default() };
        let page = self.reader.scan(span, limits).await?;
        self.unread = page.resume;
        Ok(Some(page.rows))
    }
}

/// Those that a `Subject` has, and some `others`.
pub async fn descriptors(reader: &Transaction, table_id: u32, others: &[u32]) -> SqlResult<Vec<Descriptor>> {
    descriptors_with(reader, table_id, others, &[]).await
}

async fn descriptors_with(
    reader: &Transaction,
    table_id: u32,
    others: &[u32],
    unpublished: &[Descriptor],
) -> SqlResult<Vec<Descriptor>> {
    let mut wanted = [&[table_id], others].concat();
    let (mut found, mut seen) = (Vec::new(), wanted.iter().copied().collect::<BTreeSet<u32>>());
    while !wanted.is_empty() {
        let ids = std::mem::take(&mut wanted);
        let keys: Vec<_> = ids.iter().map(|id| reserved::descriptor_key(*id)).collect();

        for (id, bytes) in ids.into_iter().zip(reader.get_many(&keys).await?) {
            let stored = bytes.map(|bytes| Descriptor::decode_checked(id, &bytes)).transpose()?;
            let descriptor = stored.or_else(|| unpublished.iter().find(|own| own.id == id).cloned());
            let Some(descriptor) = descriptor else { continue };
            if let Some(DescriptorKind::Table(table)) = &descriptor.kind {
                wanted.push(table.database_id);
                wanted.extend(table.enums.iter().map(|used| datum::TypeId(used.type_id).descriptor_id()));
                wanted.extend(policy::all_uses(table).map(|used| used.module));
                wanted.extend(table.foreign_keys.iter().filter(|_| id == table_id).map(|key| key.parent_id));
                wanted.extend(table.members().iter().map(|member| member.table_id));
            }
            found.push(descriptor);
        }
        wanted.retain(|id| seen.insert(*id));
    }
    Ok(found)
}
