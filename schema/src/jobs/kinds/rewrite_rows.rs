//! The passes of a rewrite over the stored rows: fill the new shape, then prove that its unique keys are unique.
//!
//! Every entry of the new shape belongs to a row that exists, because writers delete a row's entries with the row. So an index is
//! complete, and no two rows share a key, exactly if it has as many entries as the table has rows.

use crate::jobs::context::Context;
use crate::jobs::pass::{self, PageWork, Part};
use catalog::LocalityKind;
use catalog::row::IndexCodec;
use datum::Datum;
use futures::future::BoxFuture;
use kv::{Bytes, DomicileId, Key, Span, Timestamp, reply::Row, request::Ingest};
use std::sync::Arc;
use tables::compiled::entries::{Entries, PageOptions};
use tables::compiled::rewrite::conversion::Conversion;
use tables::compiled::rewrite::draft::Pages;
use tables::compiled::span::Target;
use tables::error::SqlResult;
use txn::{Db, Transaction, TxnOptions};

/// Converts the rows of one domicile, and ingests their entries below whatever writers have written since.
///
/// # Errors
/// A row does not convert, or violates a constraint of the new shape.
pub async fn fill(cx: &Context, part: &Part, conversion: Conversion) -> SqlResult<()> {
    let source = conversion.old.codec.primary().clone();
    let new = conversion.new.codec.descriptor();
    let global = (new.locality.kind() == LocalityKind::Global).then_some(DomicileId(new.domicile_id));
    pass::run_in(cx, part, &source, Arc::new(Fill(conversion))).await?;

    // Replicas that lack the entries may still serve the present. A write there returns when that time has passed.
    if let Some(domicile) = global {
        pass::forget_position(&cx.db, &Part { domicile, ..part.clone() }).await?;
    }
    Ok(())
}

struct Fill(Conversion);

impl PageWork for Fill {
    fn page(self: Arc<Self>, db: Db, at: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move {
            let (new, rows) = (&self.0.new, converted(&self.0, &rows)?);
            rows.iter().try_for_each(|row| new.check(row, at))?;

            for index in self.0.new_indexes() {
                let entries = sorted_entries(&index.codec, &rows)?;
                if let Some(pair) = entries.windows(2).find(|pair| pair[0].0 == pair[1].0) {
                    return Err(new.duplicate(index, Some(&pair[0].0)));
                }

                // A new locality may spread the rows of a page over several regions.
                for part in entries.chunk_by(|a, b| kv::key::domicile_of(&a.0) == kv::key::domicile_of(&b.0))
                {
                    if let Some(block) = Ingest::new(part.iter().map(|(key, value)| (key, value)), at) {
                        db.ingest(block, at).await?;
                    }
                }
            }
            Ok(())
        })
    }
}

fn converted(conversion: &Conversion, rows: &[Row]) -> SqlResult<Vec<Vec<Datum>>> {
    rows.iter().map(|row| conversion.convert(&conversion.old.decode(&row.key, &row.value)?)).collect()
}

fn sorted_entries(index: &IndexCodec, rows: &[Vec<Datum>]) -> SqlResult<Vec<(Key, Bytes)>> {
    let entries = rows.iter().map(|row| Ok((index.encode_key(row)?, index.encode_value(row))));
    let mut entries = entries.collect::<SqlResult<Vec<_>>>()?;
    entries.sort_unstable();
    Ok(entries)
}

/// Checks that each unique index of the new shape has an entry for every row of one domicile.
///
/// # Errors
/// 23505.
pub async fn check_unique(db: &Db, part: &Part, conversion: &Conversion) -> SqlResult<()> {
    let reader = part.reader(db, part.at);
    let source = span_in(conversion.old.codec.primary(), part);
    let (old, new) = (&conversion.old.codec.descriptor().primary, &conversion.new.codec.descriptor().primary);
    if old.domiciles() != new.domiciles() || old.region_column_id != new.region_column_id {
        return check_moved(&reader, source, conversion).await;
    }

    let rows = count(&reader, source.clone()).await?;
    for index in conversion.new_indexes() {
        if index.unique && count(&reader, span_in(&index.codec, part)).await? != rows {
            let key = contested_key(&reader, source, conversion, &index.codec).await?;
            return Err(conversion.new.duplicate(index, key.as_ref()));
        }
    }
    Ok(())
}

/// A new locality changes no value, so only keys that were unique within each region can meet.
async fn check_moved(reader: &Transaction, source: Option<Span>, conversion: &Conversion) -> SqlResult<()> {
    for (old, index) in conversion.old.codec.descriptor().all_indexes().zip(&conversion.new.codec.indexes) {
        if old.unique_by_region
            && let Some(key) = contested_key(reader, source.clone(), conversion, &index.codec).await?
        {
            return Err(conversion.new.duplicate(index, Some(&key)));
        }
    }
    Ok(())
}

fn reader_at(db: &Db, at: Timestamp) -> Transaction {
    db.begin(TxnOptions { name: "check of a rewrite".to_owned(), start: Some(at), ..Default::default() })
}

fn span_in(index: &IndexCodec, part: &Part) -> Option<Span> {
    index.spans().find(|span| kv::key::domicile_of(&span.start).is_ok_and(|d| d == part.domicile))
}

async fn count(reader: &Transaction, span: Option<Span>) -> SqlResult<usize> {
    let (mut pages, mut count) = (Pages::of_keys(span), 0);
    while let Some(page) = pages.next(reader).await? {
        count += page.len();
    }
    Ok(count)
}

/// A key at which a row does not find its own entry. Rows that have become equal in every column show none.
async fn contested_key(
    reader: &Transaction,
    source: Option<Span>,
    conversion: &Conversion,
    index: &IndexCodec,
) -> SqlResult<Option<Key>> {
    // With a volatile column, no row finds its own entry.
    let mut pages = Pages::of_rows(source.filter(|_| conversion.volatile_columns().is_empty()));
    while let Some(page) = pages.next(reader).await? {
        let (keys, values): (Vec<_>, Vec<_>) =
            sorted_entries(index, &converted(conversion, &page)?)?.into_iter().unzip();
        let found = reader.get_many(&keys).await?;
        if let Some(at) = found.iter().zip(&values).position(|(found, own)| found.as_ref() != Some(own)) {
            return Ok(Some(keys[at].clone()));
        }
    }
    Ok(None)
}

/// Checks that no two regions hold the same key of an index that is unique over all of them.
///
/// # Errors
/// 23505.
pub async fn check_over_regions(db: &Db, conversion: &Conversion) -> SqlResult<()> {
    let reader = reader_at(db, db.clock().now().to_timestamp());
    for index in conversion.new_indexes() {
        if !index.over_regions {
            continue;
        }
        let codec = &index.codec;
        let parts = codec.spans().map(|span| Target { keys: Vec::new(), spans: vec![span] }).collect();
        let (mut merged, mut last) = (Entries::new(codec, parts, "", false, true), Key::new());
        while let Some(page) = merged.next(&reader, PageOptions::all()).await? {
            for (key, _) in page.entries {
                if codec.split(&key).map(|(_, columns)| columns)
                    == codec.split(&last).map(|(_, columns)| columns)
                {
                    return Err(conversion.new.duplicate(index, Some(&key)));
                }
                last = key;
            }
        }
    }
    Ok(())
}
