//! Deletes the common values and histograms of rows that are gone from a domicile.

use catalog::reserved;
use kv::{DomicileId, Key, Span, key};
use tables::SqlResult;
use txn::{Db, ScanOptions, Values};

/// Deletes those that were taken from the indexes of a table within `spans`.
pub async fn erase_values(db: &Db, id: u32, domicile: DomicileId, spans: &[Span]) -> SqlResult<()> {
    let keys_only = ScanOptions { values: Values::None, ..Default::default() };
    let page = db.scan(reserved::values_span(domicile, id), keys_only).await?;

    let is_gone = |key: &&Key| {
        let index = key.last_chunk().map_or(0, |bytes| u32::from_be_bytes(*bytes));
        spans.iter().any(|span| span.contains_span(&key::index_span(domicile, id, index)))
    };
    let gone: Vec<&Key> = page.rows.iter().map(|row| &row.key).filter(is_gone).collect();
    for key in gone {
        db.run(Default::default(), |txn| async move { txn.delete(key.clone()).await }).await?;
    }
    Ok(())
}
