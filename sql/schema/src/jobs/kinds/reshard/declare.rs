//! What a statement and a job both need to begin a reshard.

use crate::jobs::headroom;
use catalog::reshard::ShardKey;
use catalog::{IndexDescriptor, TableDescriptor};
use datum::functions::string_any::quote_ident;
use kv::{Span, key};
use tables::error::SqlResult;
use tables::policy;
use tables::snapshot::CatalogSnapshot;
use txn::Db;

/// The key of a shape, with the version of its module that is in force.
pub fn shard_key_of(catalog: &CatalogSnapshot, shape: &TableDescriptor) -> ShardKey {
    let listed = |names: Vec<&String>| Vec::from_iter(names.iter().map(|name| quote_ident(name))).join(", ");
    if let Some(used) = policy::shard_key(shape)
        && let Some(module) = catalog.policy_module(used.module)
    {
        let module = &module.descriptor;
        let text = format!("{}({})", quote_ident(&module.name), listed(used.columns.iter().collect()));
        return ShardKey { text, module_name: module.name.clone(), version: Some(module.version()) };
    }

    let Some(buckets) = shape.primary.buckets else { return ShardKey::default() };
    let hashed = shape.primary.key_columns().take(buckets.columns as usize);
    let names = hashed.filter_map(|key| Some(&shape.column(key.column_id)?.name)).collect();
    ShardKey { text: format!("{} shards by {}", buckets.count, listed(names)), ..Default::default() }
}

/// `tables` have their second shapes declared.
///
/// # Errors
/// 53100: a disk has no room for those.
pub async fn check_room(db: &Db, tables: &[(u32, TableDescriptor)]) -> SqlResult<()> {
    let spans: Vec<Span> = tables.iter().flat_map(|(id, table)| copied_spans(*id, table)).collect();
    headroom::check_room(db, &spans).await
}

/// The spans of the indexes in force that the other shape does not share.
fn copied_spans(id: u32, table: &TableDescriptor) -> Vec<Span> {
    let is_copied = |own: &&IndexDescriptor| table.other_indexes().all(|other| other.id != own.id);
    let mut spans = Vec::new();
    for index in table.all_indexes().filter(is_copied) {
        spans.extend(index.domiciles().into_iter().map(|domicile| key::index_span(domicile, id, index.id)));
    }
    spans
}
