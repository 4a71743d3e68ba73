//! Reads the rows that a table has in one domicile, at one timestamp and without locks.

use catalog::statistics::{Gatherer, PartValues, TableCounts};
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

/// Bounds the passes that go beyond their first page at one time, and so the memory of their samples.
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
        let (domicile, at) = (DomicileId(self.domicile_id), self.at);
        let mut pages = Pages { reader: self.reader(db), wait: WaitPolicy::Block, trigger: self.trigger() };
        let mut page =
            pages.read(Some(key::index_span(domicile, self.table_id, self.table.primary.id))).await?;
        let _turn = if page.resume.is_some() { long_passes.0.acquire().await.ok() } else { None };

        let mut gatherer = Gatherer::new(self.table_id, &self.table, domicile, &self.column_ids)?;
        while !page.rows.is_empty() || page.resume.is_some() {
            // A cell of this process may answer without a wait, and a cancellation needs one.
            tokio::task::yield_now().await;

            let ScanPage { rows, resume, .. } = page;
            let adding = Class::Background.run(move || add(gatherer, rows));
            let (gathered, next) = tokio::join!(adding, pages.read(resume));
            (gatherer, page) = (gathered?, next?);
        }
        let (counts, values) = Class::Background.run(move || gatherer.finish(at, background::step)).await;

        // Rows that a job is moving must leave no value behind.
        Ok((counts, if self.table.residency_change.is_none() { values } else { PartValues::default() }))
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

struct Pages {
    reader: Transaction,
    wait: WaitPolicy,
    trigger: Trigger,
}

impl Pages {
    async fn read(&mut self, unread: Option<Span>) -> SqlResult<ScanPage> {
        let Some(span) = unread else { return Ok(ScanPage::default()) };
        let options = |wait| ScanOptions {
            keys_max: PAGE_ROWS_MAX,
            bytes_max: PAGE_BYTES_MAX,
            wait,
            ..Default::default()
        };

        match self.reader.scan(span.clone(), options(self.wait)).await {
            Err(TxnError::LockTimeout { .. }) if self.trigger == Trigger::Manual => {
                self.wait = WaitPolicy::Skip;
                Ok(self.reader.scan(span, options(self.wait)).await?)
            }
            read => Ok(read?),
        }
    }
}
