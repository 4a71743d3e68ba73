//! Sends a scan's program to the cells that have the rows, and gives out their answers in the scan's order.
//!
//! ```text
//! regions     all at once; the nearest alone first if a few rows will do
//! a region    small answers on demand while the reader may stop, then several ranges at once
//! a range     one answer after the other
//! ```
//! Complete keys, spans with a sieve, and regions that must be merged by key, are read as entries. Every column that a program reads counts as travelled.
//!
//! Answers that are read ahead are bounded in number and in bytes. They count for the process's memory, and not for the query's.

use super::entries::{Entries, Guard, PageOptions};
use super::eval::Env;
use super::span::{self, Target};
use super::table::TableCodec;
use super::travel::Travel;
use crate::error::{SqlError, SqlResult};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt, future};
use kv::Span;
use kv::program::Program;
use kv::request::ColumnIds;
use planner::plan::{Scan, Store};
use planner::program::{Demand, Entry, Order, Piece};
use planner::wire;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;
use txn::{ScanOptions, Transaction, Values};

/// Rows that the first answer scans if the reader may stop, and the factor by which later ones grow.
const ROWS_FIRST: u64 = 128;
const GROWTH: u64 = 8;
/// The growth after a smaller first page, which may only have met the end of its range.
const SMALL_GROWTH: u64 = 4;
/// Once an answer may scan more rows than this, the reader is taken to want many.
const ROWS_ON_DEMAND_MAX: u64 = 8_192;
/// Ranges of one region that are scanned at once. Each holds two answers at most.
const RANGES_AT_ONCE: usize = 4;
/// Each span has requests of its own, which carry the program. Beyond so many bytes for all, entries are cheaper.
const CODE_OF_SPANS_BYTES_MAX: usize = 16 << 20;
/// Bytes of one page from a cell that answers with entries.
const PAGE_BYTES_MAX: u64 = 1 << 20;

pub type Pieces = BoxStream<'static, SqlResult<Piece>>;

/// Reads a scan without a lock whose index has all of its columns. Dropping the stream ends all reads.
///
/// # Errors
/// For the client, or for a retry; also later, in the stream.
pub fn read(scan: &Scan, env: Env<'_>, order: Order, txn: &Transaction) -> SqlResult<Pieces> {
    let table = TableCodec::new(&scan.table)?;
    let number = table.indexes.iter().position(|index| index.id == scan.index_id);
    let number = number.ok_or_else(|| SqlError::internal("a scan names an index that its table lacks"))?;
    let index = &table.indexes[number];

    // The code of a vector index comes last, both among the fetched columns and for the codec.
    let mut wanted = vec![false; index.codec.width()];
    let stored = table.positions(&scan.fetch[..scan.fetch.len() - usize::from(scan.reads_codes())])?;
    let code = scan.reads_codes().then(|| index.codec.width() - 1);
    stored.into_iter().chain(code).for_each(|position| wanted[position] = true);
    let columns = ColumnIds { ids: index.codec.value_ids(&wanted) };
    let home = txn.gateway_region();
    let guard = Travel::of(&table, &[(number, &columns)]).map(|travel| travel.guard(txn, env.ctx));

    let targets = span::targets(&index.codec, index.has_point_keys(), &scan.spans, env)?;
    let needs_entries = targets.iter().any(|target| !target.keys.is_empty() || target.sieve.is_some());
    let read = || targets.iter().filter(|target| !target.spans.is_empty());
    let has_buckets =
        index.codec.bucketing().is_some() && read().any(|target| super::buckets::are_several(&target.spans));
    let needs_merge = scan.ordered && (read().count() > 1 || has_buckets);
    let spans: usize = targets.iter().map(|target| target.spans.len()).sum();
    let is_light = |code: &kv::Bytes| spans == 1 || spans * code.len() <= CODE_OF_SPANS_BYTES_MAX;
    let Some(code) = order.code.filter(|code| !needs_entries && !needs_merge && is_light(code)) else {
        let entries = Entries::new(&index.codec, targets, home, scan.reverse, scan.ordered).read_by(txn);
        return Ok(as_entries(
            entries.across_buckets(&index.codec).with_columns(&columns.into()).guarded(guard),
            scan,
            order.demand,
            txn.clone(),
        ));
    };

    let prefers_columns = scan.store == Store::Columns;
    let rows_max = match order.demand {
        Demand::All => u64::MAX,
        // Each small answer would decode the columns of a whole segment.
        Demand::Unknown if prefers_columns && scan.first_rows.is_none() => u64::MAX,
        Demand::AtMost(rows) if scan.filter.is_none() => rows.max(1),
        Demand::AtMost(_) | Demand::Unknown => scan.first_rows.unwrap_or(ROWS_FIRST),
    };
    let values = Values::Program(columns, Program { version: wire::VERSION, code, prefers_columns });
    let reader = Reader { txn: txn.clone(), values, reverse: scan.reverse, rows_max, spans: VecDeque::new() };

    let labels = index.codec.parts().iter().map(|part| part.region.label().map(str::to_owned));
    let regions = labels.zip(targets).filter(|(_, target)| !target.spans.is_empty()).collect();
    Ok(of_regions(regions, reader, order.demand, guard.map(Arc::new)))
}

fn as_entries(entries: Entries, scan: &Scan, demand: Demand, txn: Transaction) -> Pieces {
    let limit = if let Demand::AtMost(rows) = demand { rows } else { u64::MAX };
    let entries = entries.beginning_with(scan.first_rows).limited(limit, txn.gateway_region());
    let options =
        PageOptions { wanted: if scan.filter.is_some() { u64::MAX } else { limit }, ..PageOptions::all() };

    // Operators and clients stop polling at any time, and a read that is under way holds up its transaction's refresh.
    let pages = stream::try_unfold((entries, txn), move |(mut entries, txn)| {
        runtime::driven(Box::pin(async move {
            let Some(page) = entries.next(&txn, options).await? else { return Ok(None) };
            let page = page.entries.into_iter().map(|(key, value)| Entry { key, value }).collect();
            Ok(Some((Piece::Entries(page), (entries, txn))))
        }))
    });
    pages.boxed()
}

/// `regions`: the parts of the index that are read, each with its region if the index has several.
fn of_regions(
    mut regions: Vec<(Option<String>, Target)>,
    reader: Reader,
    demand: Demand,
    guard: Option<Arc<Guard>>,
) -> Pieces {
    let near = regions.iter().position(|(region, _)| region.as_deref() == Some(reader.txn.gateway_region()));
    if let Some(near) = near {
        regions[..=near].rotate_right(1);
    }
    let are_few = matches!(demand, Demand::AtMost(rows) if rows <= ROWS_FIRST);
    let alone = usize::from(regions.len() == 1 || are_few && near.is_some());
    let later = regions.split_off(alone);

    let open = move |regions: Vec<(Option<String>, Target)>| {
        if let Some(guard) = &guard {
            regions
                .iter()
                .filter_map(|(region, _)| region.as_deref())
                .try_for_each(|region| guard(region))?;
        }
        let spans: Vec<Span> = regions.iter().flat_map(|(_, target)| target.spans.clone()).collect();
        let streams: Vec<Pieces> =
            regions.into_iter().map(|(_, target)| reader.over(target.spans).of_region(demand)).collect();
        if streams.len() <= 1 {
            return SqlResult::Ok(stream::iter(streams).flatten().boxed());
        }

        reader.txn.expect_concurrent_scans(streams.len());
        Ok(once_prepared(reader.txn.clone(), spans, move || {
            let started: Vec<Pieces> = streams.into_iter().map(ahead).collect();
            stream::iter(started).flatten().boxed()
        }))
    };
    stream::iter([regions, later]).map(open).try_flatten().boxed()
}

/// Reads spans of one region, one answer after the other.
#[derive(Clone)]
struct Reader {
    txn: Transaction,
    values: Values,
    reverse: bool,
    /// Rows that the next answer may scan.
    rows_max: u64,
    /// In the scan's order.
    spans: VecDeque<Span>,
}

impl Reader {
    /// `spans` ascend.
    fn over(&self, mut spans: Vec<Span>) -> Reader {
        if self.reverse {
            spans.reverse();
        }
        Reader { spans: spans.into(), ..self.clone() }
    }

    fn of_region(self, demand: Demand) -> Pieces {
        let steps = stream::try_unfold(Some(self), move |reader| async move {
            let Some(reader) = reader else { return SqlResult::Ok(None) };
            if reader.rows_max > ROWS_ON_DEMAND_MAX && !matches!(demand, Demand::AtMost(_)) {
                let (txn, spans) = (reader.txn.clone(), Vec::from(reader.spans.clone()));
                return Ok(Some((once_prepared(txn, spans, move || reader.of_ranges()), None)));
            }
            let answer = runtime::driven(Box::pin(reader.next())).await?;
            Ok(answer.map(|(piece, reader)| (stream::iter([Ok(piece)]).boxed(), Some(reader))))
        });
        steps.try_flatten().boxed()
    }

    /// Reads what is left from several ranges at once.
    fn of_ranges(mut self) -> Pieces {
        let (txn, spans) = (self.txn.clone(), std::mem::take(&mut self.spans));
        let cut = move |span| {
            let txn = txn.clone();
            runtime::driven(Box::pin(async move { txn.parts(span).await }))
        };
        let readers = stream::iter(spans).then(cut).map_err(SqlError::from).map_ok(move |parts| {
            let each = self.over(parts).spans.into_iter().map(|part| Ok(self.over(vec![part])));
            stream::iter(each.collect::<Vec<SqlResult<Reader>>>())
        });

        let start = |reader: Reader| future::ok(ahead(stream::try_unfold(reader, Reader::next).boxed()));
        readers.try_flatten().map_ok(start).try_buffered(RANGES_AT_ONCE).try_flatten().boxed()
    }

    async fn next(mut self) -> SqlResult<Option<(Piece, Reader)>> {
        while let Some(span) = self.spans.pop_front() {
            let options = ScanOptions {
                reverse: self.reverse,
                keys_max: if self.rows_max == u64::MAX { 0 } else { self.rows_max },
                bytes_max: PAGE_BYTES_MAX,
                values: self.values.clone(),
                ..ScanOptions::default()
            };
            let page = self.txn.scan(span.clone(), options).await?;

            if let Values::Program(columns, _) = &self.values
                && page.output.as_deref() == Some(wire::FAILED)
            {
                self.values = Values::Columns(columns.clone());
                self.spans.push_front(span);
                continue;
            }

            let growth = if self.rows_max < ROWS_FIRST { SMALL_GROWTH } else { GROWTH };
            self.rows_max = self.rows_max.saturating_mul(growth);
            page.resume.into_iter().for_each(|rest| self.spans.push_front(rest));
            return Ok(Some((page.output.map_or(Piece::Entries(page.rows), Piece::Output), self)));
        }
        Ok(None)
    }
}

/// Begins reads that run ahead of their reader, once no scan of `spans` can flush any more. A limit drops such reads at any time,
/// and a flush that is dropped with one of them would leave the transaction unusable.
fn once_prepared(
    txn: Transaction,
    spans: Vec<Span>,
    open: impl FnOnce() -> Pieces + Send + 'static,
) -> Pieces {
    let opened = async move {
        runtime::driven(Box::pin(async move { txn.prepare_scans(&spans).await })).await?;
        SqlResult::Ok(open())
    };
    stream::once(opened).try_flatten().boxed()
}

/// Gives a stream a task, which stays up to two pieces ahead of the reader.
fn ahead(mut pieces: Pieces) -> Pieces {
    let (sender, receiver) = mpsc::channel(1);
    let read = runtime::trace::carry(async move {
        while let Some(piece) = pieces.next().await {
            let has_failed = piece.is_err();
            if sender.send(piece).await.is_err() || has_failed {
                break;
            }
        }
    });
    let task = AbortOnDropHandle::new(tokio::spawn(read));

    let received = stream::try_unfold((receiver, task), |(mut receiver, task)| async move {
        match receiver.recv().await {
            Some(piece) => Ok(Some((piece?, (receiver, task)))),
            // A task that has panicked must not look like the end of the rows.
            None => {
                task.await.map(|()| None).map_err(|e| SqlError::internal(format!("a scan has failed: {e}")))
            }
        }
    });
    received.boxed()
}
