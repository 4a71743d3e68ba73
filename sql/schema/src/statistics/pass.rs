//! Reads the rows that a table has in one domicile, at one timestamp and without locks: all of a small table, and a sample of a large one.

use super::blocks::{self, Block};
use catalog::statistics::{Gatherer, PartValues, SAMPLE_BYTES_MAX, SAMPLE_ROWS_MAX, TableCounts};
use catalog::{CatalogError, TableDescriptor};
use kv::request::WaitPolicy;
use kv::{DomicileId, Span, Timestamp, key, reply::Row};
use prost::{Enumeration, Message};
use runtime::background::{self, Class};
use tables::SqlResult;
use tokio::sync::Semaphore;
use txn::{Db, ScanOptions, ScanPage, Transaction, TxnError};

const PAGE_ROWS_MAX: u64 = 10_000;
const PAGE_BYTES_MAX: u64 = 1 << 20;
/// How long a pass waits for a transaction whose intents it meets. A commit that is under way ends sooner.
const WRITER_WAIT_MS: u64 = 500;
const LONG_PASSES_MAX: usize = 2;

/// Bounds the passes that choose blocks or go beyond their first page at one time, and so the memory of their samples.
pub struct LongPasses(Semaphore);

impl Default for LongPasses {
    fn default() -> LongPasses {
        LongPasses(Semaphore::new(LONG_PASSES_MAX))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
pub enum Trigger {
    /// It leaves out the rows that an open transaction has written.
    Manual = 0,
    /// It gives up at such rows.
    Automatic = 1,
}

/// It brings its descriptor along, because the table may not have been committed.
#[derive(Clone, PartialEq, Message)]
pub struct Pass {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(message, required, tag = "2")]
    pub table: TableDescriptor,
    #[prost(uint32, tag = "3")]
    pub domicile_id: u32,
    #[prost(uint32, repeated, tag = "4")]
    pub column_ids: Vec<u32>,
    #[prost(message, required, tag = "5")]
    pub at: Timestamp,
    /// The open transaction whose writes count.
    #[prost(message, optional, tag = "6")]
    pub writer: Option<kv::Txn>,
    #[prost(enumeration = "Trigger", tag = "7")]
    pub trigger: i32,
}

impl Pass {
    /// # Errors
    /// The rows cannot be read.
    pub async fn run(&self, db: &Db, long_passes: &LongPasses) -> SqlResult<(TableCounts, PartValues)> {
        let mut pages = Pages { reader: self.reader(db), wait: WaitPolicy::Block, trigger: self.trigger() };
        let (counts, values) = match Box::pin(self.read_sample(db, &mut pages, long_passes)).await? {
            Some(found) => found,
            None => self.read_all(&mut pages, long_passes).await?,
        };

        // Rows that a job is moving must leave no value behind.
        Ok((counts, if self.table.residency_change.is_none() { values } else { PartValues::default() }))
    }

    /// `None`: the part is small, or cannot be sampled.
    async fn read_sample(
        &self,
        db: &Db,
        pages: &mut Pages,
        long_passes: &LongPasses,
    ) -> SqlResult<Option<(TableCounts, PartValues)>> {
        let Some(groups) = blocks::groups_of(db, self.span()).await? else { return Ok(None) };
        let _turn = long_passes.0.acquire().await.ok();
        let Some(sample) = blocks::choose(db, &groups).await? else { return Ok(None) };

        let (mut gatherer, mut blocks_read) = (self.gatherer()?, 0);
        for batch in sample.batches {
            blocks_read += batch.len();
            gatherer = add_blocks(gatherer, batch, pages).await?;
            let (rows, bytes) = gatherer.added();
            let has_enough = blocks_read >= blocks::STRATA && rows >= SAMPLE_ROWS_MAX as u64;
            if has_enough || bytes >= SAMPLE_BYTES_MAX as u64 {
                break;
            }
        }

        // A sample may miss a few rows among many deleted ones altogether, as in a queue.
        let ((rows, bytes), scale) = (gatherer.added(), sample.all_blocks / blocks_read as f64);
        if rows as f64 * scale <= SAMPLE_ROWS_MAX as f64 && bytes as f64 * scale <= SAMPLE_BYTES_MAX as f64 {
            return Ok(None);
        }
        Ok(Some(self.finish(gatherer, scale).await))
    }

    async fn read_all(
        &self,
        pages: &mut Pages,
        long_passes: &LongPasses,
    ) -> SqlResult<(TableCounts, PartValues)> {
        let mut page = pages.read(Some(self.span())).await?;
        let _turn = if page.resume.is_some() { long_passes.0.acquire().await.ok() } else { None };

        let mut gatherer = self.gatherer()?;
        while !page.rows.is_empty() || page.resume.is_some() {
            // A cell of this process may answer without a wait, and a cancellation needs one.
            tokio::task::yield_now().await;

            let ScanPage { rows, resume, .. } = page;
            let adding = Class::Background.run(move || add(gatherer, rows));
            let (gathered, next) = tokio::join!(adding, pages.read(resume));
            (gatherer, page) = (gathered?, next?);
        }
        Ok(self.finish(gatherer, 1.0).await)
    }

    fn span(&self) -> Span {
        key::index_span(DomicileId(self.domicile_id), self.table_id, self.table.primary.id)
    }

    fn gatherer(&self) -> Result<Gatherer, CatalogError> {
        Gatherer::new(self.table_id, &self.table, DomicileId(self.domicile_id), &self.column_ids)
    }

    async fn finish(&self, gatherer: Gatherer, scale: f64) -> (TableCounts, PartValues) {
        let at = self.at;
        Class::Background.run(move || gatherer.finish(at, scale, background::step)).await
    }

    fn reader(&self, db: &Db) -> Transaction {
        let reader = crate::jobs::pages::reader(db, self.writer.as_ref(), self.at);
        reader.set_lock_timeout_ms(WRITER_WAIT_MS);
        reader
    }
}

fn add(mut gatherer: Gatherer, rows: Vec<Row>) -> Result<Gatherer, CatalogError> {
    for row in &rows {
        background::step();
        gatherer.add(&row.key, &row.value)?;
    }
    Ok(gatherer)
}

async fn add_blocks(
    mut gatherer: Gatherer,
    mut unread: Vec<Block>,
    pages: &mut Pages,
) -> SqlResult<Gatherer> {
    while !unread.is_empty() {
        tokio::task::yield_now().await;
        let spans: Vec<Span> = unread.iter().map(|block| block.span.clone()).collect();
        let read = pages.read_many(&spans).await?;

        let mut found = Vec::new();
        for (Block { cluster, .. }, page) in std::mem::take(&mut unread).into_iter().zip(read) {
            unread.extend(page.resume.map(|span| Block { span, cluster }));
            found.push((cluster, page.rows));
        }
        let adding = move || {
            found.into_iter().try_fold(gatherer, |mut gatherer, (cluster, rows)| {
                gatherer.begin_block(cluster);
                add(gatherer, rows)
            })
        };
        gatherer = Class::Background.run(adding).await?;
    }
    Ok(gatherer)
}

struct Pages {
    reader: Transaction,
    wait: WaitPolicy,
    trigger: Trigger,
}

impl Pages {
    async fn read(&mut self, unread: Option<Span>) -> SqlResult<ScanPage> {
        Ok(self.read_many(unread.as_slice()).await?.pop().unwrap_or_default())
    }

    /// Returns a page for each span. They share the limits of one page.
    async fn read_many(&mut self, spans: &[Span]) -> SqlResult<Vec<ScanPage>> {
        let options = |wait| ScanOptions {
            keys_max: PAGE_ROWS_MAX,
            bytes_max: PAGE_BYTES_MAX,
            wait,
            ..Default::default()
        };

        match self.reader.scan_many(spans, options(self.wait)).await {
            Err(TxnError::LockTimeout { .. }) if self.trigger == Trigger::Manual => {
                self.wait = WaitPolicy::Skip;
                Ok(self.reader.scan_many(spans, options(self.wait)).await?)
            }
            read => Ok(read?),
        }
    }
}
