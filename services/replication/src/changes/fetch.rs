//! Reads the descriptors, change logs and rows of a window from their leaseholders.
//!
//! A follower would do without waking the range, but it knows a time to be final only up to 11 s later.

use super::framing::Batch;
use super::plan::{Plan, Read, ReadKind};
use super::published::CatalogCommit;
use super::residency::Borders;
use super::tick::Tick;
use catalog::{Descriptor, reserved};
use futures::FutureExt;
use futures::stream::{self, BoxStream, StreamExt};
use kv::changes::Version;
use kv::{DomicileId, Timestamp, key, large};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tables::snapshot::CatalogSnapshot;
use tables::{SqlError, SqlResult, SqlState};
use txn::{ChangesOptions, ChangesReader, Db, ReaderOptions, StreamOptions, TxnError};

const READERS_MAX: usize = 16;
const PAGE_BYTES: u64 = 256 << 10;
/// The age from which an open transaction's intents no longer hold the stream back.
const PUSH_AFTER: Duration = Duration::from_secs(1);
/// More tables of a domicile share their requests, which also return the changes of the indexes and tables between them.
const SEPARATE_TABLES_MAX: usize = 16;
/// A window with more schema changes ends early.
const CATALOG_COMMITS_MAX: usize = 256;

/// Versions, each with the index of its read in the plan.
pub type Page = Vec<(usize, Version)>;

/// Whether a stream has failed because garbage collection has removed versions that it needs.
pub fn is_history_lost(error: &SqlError) -> bool {
    error.code() == SqlState::SNAPSHOT_TOO_OLD
}

pub struct Fetcher {
    pub db: Db,
    pub database_id: u32,
    /// The greatest `ChangesReply::writer_age_ns` of the tables that were read.
    pub writer_age_ns: Arc<AtomicU64>,
}

impl Fetcher {
    /// Returns the descriptors of the database as of a time.
    pub async fn catalog(&self, at: Timestamp) -> SqlResult<CatalogCommit> {
        let mut reader = self.catalog_reader(Timestamp::ZERO, at);
        let mut descriptors = Vec::new();
        while let Some(page) = next_page(&mut reader).await? {
            for version in page {
                descriptors.extend(self.own_descriptor(&version)?);
            }
        }
        Ok(descriptors)
    }

    /// Returns the schema changes of the database in a window, and the end of the window, which may be earlier than `last`.
    pub async fn catalog_commits(
        &self,
        after: Tick,
        mut last: Tick,
    ) -> SqlResult<(BTreeMap<Timestamp, CatalogCommit>, Tick)> {
        let mut reader = self.catalog_reader(after.end(), last.end());
        let mut commits = BTreeMap::<Timestamp, CatalogCommit>::new();
        while let Some(page) = next_page(&mut reader).await? {
            for version in page {
                if let Some(descriptor) = self.own_descriptor(&version)? {
                    commits.entry(version.at).or_default().push(descriptor);
                }
            }
            if let Some(at) = commits.keys().nth(CATALOG_COMMITS_MAX) {
                last = last.min(Tick::of(*at));
            }
            commits.retain(|at, _| *at <= last.end());
        }
        Ok((commits, last))
    }

    fn own_descriptor(&self, version: &Version) -> SqlResult<Option<(u32, Option<Descriptor>)>> {
        let Some(bytes) = version.value.as_ref().or(version.previous.as_ref()) else { return Ok(None) };
        let id = reserved::descriptor_id(&version.key);
        let descriptor = Descriptor::decode_checked(id, bytes)?;
        let is_own = CatalogSnapshot::database_of(&descriptor).unwrap_or(id) == self.database_id;
        Ok(is_own.then_some((id, version.value.is_some().then_some(descriptor))))
    }

    fn catalog_reader(&self, from: Timestamp, to: Timestamp) -> ChangesReader {
        let options = reader_options(from, StreamOptions::default());
        ChangesReader::new(self.db.clone(), vec![reserved::descriptor_span()], from, to, options)
    }

    /// Runs the reads with these indexes, which `borders` has allowed. The pages come in no particular order.
    pub fn rows(
        &self,
        plan: &Plan,
        indexes: &[usize],
        borders: &Borders,
    ) -> BoxStream<'static, SqlResult<Page>> {
        let mut groups = BTreeMap::<_, Vec<usize>>::new();
        for index in indexes {
            let read = &plan.reads[*index];
            for domicile in &read.domiciles {
                groups.entry((*domicile, read.kind, read.from, read.to)).or_default().push(*index);
            }
        }

        let mut readers = Vec::new();
        for ((domicile, ..), indexes) in groups {
            let whole = |read: &Read| match read.kind {
                ReadKind::Logs => key::table_span(domicile, read.shape.table_id()),
                _ => read.shape.span(domicile),
            };
            if borders.is_open(domicile) && indexes.len() > SEPARATE_TABLES_MAX {
                readers.push(self.row_reader(plan, &indexes, StreamOptions::default(), whole));
                continue;
            }
            for index in indexes {
                let options = stream_options(&plan.reads[index], domicile, borders);
                if borders.is_open(domicile) || plan.reads[index].kind != ReadKind::Logs {
                    readers.push(self.row_reader(plan, &[index], options, whole));
                    continue;
                }

                // A reply names keys of the span that it covers, and those of a secondary index may hold protected values.
                let carriers = |read: &Read| read.shape.span(domicile);
                let parts =
                    |read: &Read| key::index_span(domicile, read.shape.table_id(), kv::change_log::INDEX);
                readers.push(self.row_reader(plan, &[index], options.clone(), carriers));
                readers.push(self.row_reader(plan, &[index], options, parts));
            }
        }
        stream::iter(readers).map(RowReader::into_pages).flatten_unordered(READERS_MAX).boxed()
    }

    /// The reads differ only in their tables.
    fn row_reader(
        &self,
        plan: &Plan,
        indexes: &[usize],
        options: StreamOptions,
        span: impl Fn(&Read) -> kv::Span,
    ) -> RowReader {
        let Read { kind, from, to, .. } = plan.reads[indexes[0]];
        let (from, to, copied_for) = match kind {
            ReadKind::Logs | ReadKind::Versions { .. } => (from, to, None),
            ReadKind::RowsBefore | ReadKind::RestoredRows => (Timestamp::ZERO, from, Some(to)),
            ReadKind::NewRows | ReadKind::RowsAfter => (Timestamp::ZERO, to, Some(to)),
        };
        let spans = indexes.iter().map(|index| span(&plan.reads[*index])).collect();
        let by_table = indexes.iter().map(|index| (plan.reads[*index].shape.table_id(), *index)).collect();

        let options = ReaderOptions { logs_only: kind == ReadKind::Logs, ..reader_options(from, options) };
        let reader = ChangesReader::new(self.db.clone(), spans, from, to, options);
        RowReader { reader, by_table, copied_for, writer_age_ns: self.writer_age_ns.clone() }
    }

    /// Fetches the large values to which logged rows refer. A reference stays if its value was never committed.
    pub async fn fill(&self, plan: &Plan, borders: &Borders, batch: &mut Batch) -> SqlResult<()> {
        let mut requests = Vec::new();
        for (index, (_, record)) in batch.iter().enumerate() {
            let Some(row) = &record.new else { continue };
            if large::has_references(&row.key, &row.value) {
                let domicile = key::domicile_of(&row.key).map_err(SqlError::internal)?;
                let options = stream_options(&plan.reads[record.read as usize], domicile, borders);
                let (db, row) = (self.db.clone(), row.clone());
                requests.push(
                    async move { (index, db.fill_logged_row(&row.key, &row.value, &options).await) }.boxed(),
                );
            }
        }

        let mut replies = stream::iter(requests).buffer_unordered(READERS_MAX).boxed();
        while let Some((index, filled)) = replies.next().await {
            if let Some((row, value)) = batch[index].1.new.as_mut().zip(filled.map_err(read_error)?) {
                row.value = value;
            }
        }
        Ok(())
    }
}

fn stream_options(read: &Read, domicile: DomicileId, borders: &Borders) -> StreamOptions {
    StreamOptions { columns: (!borders.is_open(domicile)).then(|| read.value_columns(domicile)) }
}

/// From timestamp zero, a reader returns the rows as they are.
fn reader_options(from: Timestamp, stream: StreamOptions) -> ReaderOptions {
    ReaderOptions {
        newest_only: from.is_zero(),
        pages: ChangesOptions {
            bytes_max: PAGE_BYTES,
            ask_after: PUSH_AFTER,
            push_after: PUSH_AFTER,
            ..Default::default()
        },
        stream: Some(stream),
        ..Default::default()
    }
}

struct RowReader {
    reader: ChangesReader,
    /// The index of each table's read.
    by_table: BTreeMap<u32, usize>,
    /// The commit to which the rows of a copy are attributed.
    copied_for: Option<Timestamp>,
    writer_age_ns: Arc<AtomicU64>,
}

impl RowReader {
    fn into_pages(self) -> BoxStream<'static, SqlResult<Page>> {
        // The caller does not poll while it sorts, and a request may hold locks.
        stream::try_unfold(self, |reader| runtime::driven(reader.advance().boxed())).boxed()
    }

    async fn advance(mut self) -> SqlResult<Option<(Page, RowReader)>> {
        let versions = next_page(&mut self.reader).await?;
        self.writer_age_ns.fetch_max(self.reader.writer_age_ns(), Ordering::Relaxed);
        let Some(versions) = versions else { return Ok(None) };
        let mut page = Page::with_capacity(versions.len());
        for version in versions {
            let (_, table_id, _, _) = key::split_prefix(&version.key).map_err(SqlError::internal)?;
            page.push((
                self.by_table[&table_id],
                Version { at: self.copied_for.unwrap_or(version.at), ..version },
            ));
        }
        Ok(Some((page, self)))
    }
}

async fn next_page(reader: &mut ChangesReader) -> SqlResult<Option<Vec<Version>>> {
    reader.next_page().await.map_err(read_error)
}

fn read_error(error: TxnError) -> SqlError {
    match error {
        TxnError::BelowCollection { .. } => SqlError::new(
            SqlState::SNAPSHOT_TOO_OLD,
            "garbage collection has removed changes that the slot needs",
        )
        .with_hint("Create a new slot, and copy the tables again."),
        other => other.into(),
    }
}
