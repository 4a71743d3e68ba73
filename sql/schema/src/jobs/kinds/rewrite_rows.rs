//! The passes of a rewrite over the stored rows: fill the new shape, then prove that its unique keys are unique.
//!
//! Every entry of the new shape belongs to a row that exists, because writers delete a row's entries with the row. So an index is
//! complete, and no two rows share a key, exactly if it has as many entries as there are rows that meet its predicate.
//!
//! Counting is needless if the fill has compared all keys and met no writer at any: from then on, a writer finds the entry of each
//! key that is taken.

use super::compare_regions;
use crate::jobs::context::Context;
use crate::jobs::pass::{self, Part};
use crate::jobs::runs::{Build, Encoded, Runs};
use catalog::LocalityKind;
use catalog::row::IndexCodec;
use datum::Datum;
use futures::future::BoxFuture;
use kv::{Bytes, DomicileId, Key, Span, Timestamp, reply::Row, request::Ingest};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tables::compiled::exclusion::refuse_conflicts;
use tables::compiled::rewrite::conversion::Conversion;
use tables::compiled::rewrite::draft::Pages;
use tables::compiled::table::IndexEntry;
use tables::error::SqlResult;
use txn::{Db, Transaction};

/// Indexes of which a router remembers that they need no count.
const PROVED_MAX: usize = 256;

/// Converts the rows of one domicile, and ingests their entries below whatever writers have written since.
///
/// # Errors
/// A row does not convert, or violates a constraint of the new shape.
pub async fn fill(cx: &Context, part: &Part, conversion: Conversion) -> SqlResult<()> {
    let source = conversion.old.codec.primary().clone();
    let new = conversion.new.codec.descriptor();
    let global = (new.locality.kind() == LocalityKind::Global).then_some(DomicileId(new.domicile_id));

    let is_contested = conversion.new_indexes().map(|_| AtomicBool::new(false)).collect();
    let fill = Arc::new(Fill { conversion, is_contested });
    let runs = Runs::new(fill.clone());
    pass::run_in(cx, part, &source, runs.clone()).await?;

    for (target, index) in fill.conversion.new_indexes().enumerate() {
        if index.unique && runs.has_compared_all(target) && !fill.is_contested[target].load(Relaxed) {
            let mut proved = cx.proved_unique.lock();
            proved.truncate(PROVED_MAX - 1);
            proved.push_front((part.job, span_in(&index.codec, part)));
        }
    }

    // Replicas that lack the entries may still serve the present. A write there returns when that time has passed.
    if let Some(domicile) = global {
        pass::forget_position(&cx.db, &Part { domicile, ..part.clone() }).await?;
    }
    Ok(())
}

struct Fill {
    conversion: Conversion,
    /// By target: a range has found something else at one of its keys.
    is_contested: Vec<AtomicBool>,
}

impl Build for Fill {
    fn encode(&self, rows: &[Row], at: Timestamp, out: &mut Encoded) -> SqlResult<()> {
        let indexes: Vec<_> = self.conversion.new_indexes().collect();
        self.conversion.convert_stored(rows, at, &mut |row| {
            indexes.iter().enumerate().try_for_each(|(target, index)| out.push(target, index, row))
        })
    }

    fn duplicate_key(&self, target: usize, key: &Key) -> SqlResult<()> {
        let index = self.conversion.new_indexes().nth(target).expect("the targets are the new indexes");
        Err(self.conversion.new.duplicate(index, Some(key)))
    }

    fn write(
        self: Arc<Self>,
        db: Db,
        target: usize,
        block: Ingest,
        at: Timestamp,
    ) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(async move {
            let contested = db.ingest(block, at).await?;
            self.is_contested[target].fetch_or(!contested.is_empty(), Relaxed);
            Ok(())
        })
    }
}

fn converted(conversion: &Conversion, rows: &[Row]) -> SqlResult<Vec<Vec<Datum>>> {
    rows.iter().map(|row| conversion.convert(&conversion.old.decode(&row.key, &row.value)?)).collect()
}

fn sorted_entries(index: &IndexEntry, rows: &[Vec<Datum>]) -> SqlResult<Vec<(Key, Bytes)>> {
    let mut entries = rows.iter().map(|row| index.entries(row)).collect::<SqlResult<Vec<_>>>()?.concat();
    entries.sort_unstable();
    Ok(entries)
}

/// Checks that each unique index of the new shape has an entry for every row of one domicile.
///
/// # Errors
/// 23505.
pub async fn check_unique(cx: &Context, part: &Part, conversion: &Conversion) -> SqlResult<()> {
    let reader = part.reader(&cx.db, part.at);
    let source = span_in(conversion.old.codec.primary(), part);
    let (old, new) = (&conversion.old.codec.descriptor().primary, &conversion.new.codec.descriptor().primary);
    if old.domiciles() != new.domiciles() || old.region_column_id != new.region_column_id {
        return check_moved(&reader, source, conversion).await;
    }

    for index in conversion.new_indexes() {
        if index.is_searched {
            Box::pin(refuse_conflicts(&reader, &conversion.new.codec.table, index, Some(part.domicile)))
                .await?;
        }
    }

    let is_proved =
        |index: &IndexEntry| cx.proved_unique.lock().contains(&(part.job, span_in(&index.codec, part)));
    let unproved: Vec<_> =
        conversion.new_indexes().filter(|index| index.unique && !is_proved(index)).collect();
    if unproved.is_empty() {
        return Ok(());
    }

    let rows = count(&reader, source.clone()).await?;
    for index in unproved {
        let expected = match index.is_total {
            true => rows,
            false => count_indexed(&reader, source.clone(), conversion, index).await?,
        };
        if count(&reader, span_in(&index.codec, part)).await? != expected {
            let key = contested_key(&reader, source, conversion, index).await?;
            return Err(conversion.new.duplicate(index, key.as_ref()));
        }
    }
    Ok(())
}

/// A new locality changes no value, so only keys that may repeat between regions can meet.
async fn check_moved(reader: &Transaction, source: Option<Span>, conversion: &Conversion) -> SqlResult<()> {
    for (old, index) in conversion.old.codec.descriptor().all_indexes().zip(&conversion.new.codec.indexes) {
        if old.may_repeat_keys
            && let Some(key) = contested_key(reader, source.clone(), conversion, index).await?
        {
            return Err(conversion.new.duplicate(index, Some(&key)));
        }
    }
    Ok(())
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

/// The rows that meet the predicate of an index.
async fn count_indexed(
    reader: &Transaction,
    source: Option<Span>,
    conversion: &Conversion,
    index: &IndexEntry,
) -> SqlResult<usize> {
    let (mut pages, mut count) = (Pages::of_rows(source), 0);
    while let Some(page) = pages.next(reader).await? {
        count += sorted_entries(index, &converted(conversion, &page)?)?.len();
    }
    Ok(count)
}

/// A key at which a row does not find its own entry. Rows that have become equal in every column show none.
async fn contested_key(
    reader: &Transaction,
    source: Option<Span>,
    conversion: &Conversion,
    index: &IndexEntry,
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
pub async fn check_over_regions(cx: &Context, conversion: &Conversion) -> SqlResult<()> {
    for index in conversion.new_indexes() {
        if let Some(found) = compare_regions::compare(cx, &conversion.new.codec.table, index).await? {
            return Err(conversion.new.duplicate(index, found.key.as_ref()));
        }
    }
    Ok(())
}
