//! Estimates what a table has in one domicile, and says from a sample of its rows in which regions they would live.

use super::subject::descriptors;
use crate::estimate::{rows_in, sample_of};
use catalog::row::IndexCodec;
use catalog::{DatabaseDescriptor, DescriptorKind};
use datum::Datum;
use kv::reply::Row;
use kv::{DomicileId, key};
use prost::Message;
use std::collections::BTreeMap;
use tables::policy::{self, PolicyModules, Reader};
use tables::snapshot::CatalogSnapshot;
use tables::{SqlError, SqlResult};
use txn::Db;

#[derive(Clone, PartialEq, Message)]
pub struct Measure {
    /// The primary one comes first.
    #[prost(uint32, repeated, tag = "1")]
    pub index_ids: Vec<u32>,
    /// Those that the policy is asked about, or the one that names a region. Without any, no row is looked at.
    #[prost(uint32, repeated, tag = "2")]
    pub column_ids: Vec<u32>,
    /// Of the policy; 0: there is none.
    #[prost(uint32, tag = "3")]
    pub module_id: u32,
    /// As it would be.
    #[prost(message, optional, boxed, tag = "4")]
    pub database: Option<Box<DatabaseDescriptor>>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Measures {
    /// For each index.
    #[prost(uint64, repeated, tag = "1")]
    pub entries: Vec<u64>,
    /// Of their keys and values.
    #[prost(uint64, repeated, tag = "2")]
    pub bytes: Vec<u64>,
    /// How many rows of the sample would live in each region of the database.
    #[prost(btree_map = "string, uint64", tag = "3")]
    pub placed: BTreeMap<String, u64>,
    /// The others. Why they have no place could show a value.
    #[prost(uint64, tag = "4")]
    pub refused: u64,
}

pub async fn measure(db: &Db, table_id: u32, domicile: DomicileId, order: &Measure) -> SqlResult<Measures> {
    let mut measures = Measures::default();
    for (position, index_id) in order.index_ids.iter().enumerate() {
        let span = key::index_span(domicile, table_id, *index_id);
        let (entries, sample) = (rows_in(db, span.clone()).await?, sample_of(db, span).await?);
        let sampled_bytes: usize = sample.iter().map(|row| row.key.len() + row.value.len()).sum();
        measures.entries.push(entries);
        measures.bytes.push((entries as f64 * sampled_bytes as f64 / sample.len().max(1) as f64) as u64);

        let Some(database) =
            order.database.as_deref().filter(|_| position == 0 && !order.column_ids.is_empty())
        else {
            continue;
        };
        for region in regions_of(db, table_id, (order, database), &sample).await? {
            match region.filter(|name| database.region(name).is_some()) {
                Some(name) => *measures.placed.entry(name).or_default() += 1,
                None => measures.refused += 1,
            }
        }
    }
    Ok(measures)
}

async fn regions_of(
    db: &Db,
    table_id: u32,
    (order, database): (&Measure, &DatabaseDescriptor),
    sample: &[Row],
) -> SqlResult<Vec<Option<String>>> {
    let reader = db.begin(Default::default());
    let modules: Vec<u32> = (order.module_id != 0).then_some(order.module_id).into_iter().collect();
    let mut stored = descriptors(&reader, table_id, &modules).await?;
    for descriptor in &mut stored {
        if let Some(DescriptorKind::Database(own)) = &mut descriptor.kind {
            own.clone_from(database);
        }
    }
    let catalog = CatalogSnapshot::new(0, stored);
    let table = catalog
        .table(table_id)
        .ok_or_else(|| SqlError::internal(format!("table {table_id} is gone")))?
        .descriptor;

    let codec = IndexCodec::new(table_id, &table, &table.primary)?;
    let wanted: Vec<bool> =
        table.columns.iter().map(|column| order.column_ids.contains(&column.id)).collect();
    let mut rows: Vec<Vec<Datum>> = Vec::with_capacity(sample.len());
    for stored in sample {
        let mut row = vec![Datum::Null; wanted.len()];
        codec.decode(&stored.key, &stored.value, &wanted, &mut row)?;
        let value_of = |id: &u32| match table.columns.iter().position(|column| column.id == *id) {
            Some(at) if planner::policy::is_padded(&table.columns[at]) => {
                row[at].as_str().map_or(Datum::Null, |text| Datum::text(text.trim_end_matches(' ')))
            }
            Some(at) => row[at].clone(),
            None => Datum::Null,
        };
        // A policy is asked about the values behind its module's id.
        let module_id = Datum::Int8(order.module_id.into());
        rows.push(std::iter::once(module_id).chain(order.column_ids.iter().map(value_of)).collect());
    }

    let label = |region: &Datum| region.label().map(str::to_owned);
    let Some(module) = catalog.policy_module(order.module_id).cloned() else {
        return Ok(rows.iter().map(|row| row.get(1).and_then(label)).collect());
    };
    PolicyModules::default().provide(&catalog, Reader::Transaction(&reader)).await?;
    let rows: Vec<&[Datum]> = rows.iter().map(Vec::as_slice).collect();
    Ok(policy::place(&catalog, &module, &rows)?
        .iter()
        .map(|region| region.as_ref().ok().and_then(label))
        .collect())
}
