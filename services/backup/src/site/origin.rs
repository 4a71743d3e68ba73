//! Reads the rows for a new domicile, from the layers of a backup or from another database of this cluster.

use super::counters::{ALLOCATED_WITHIN_NS, Counter};
use super::stored::{Stored, is_built};
use crate::failure::of_bucket;
use crate::history::counters_span;
use crate::transplant::Transplant;
use futures::{StreamExt, TryStreamExt, stream};
use kv::changes::Version;
use kv::{Bytes, DomicileId, Key, Span, Timestamp, key};
use layers::{Rows, Stack};
use std::collections::BTreeMap;
use tables::error::SqlResult;
use txn::{ChangesReader, Db, Hindered, ReaderOptions};

/// Small tables are gathered to so many bytes, since each block becomes a table of each store.
const BATCH_BYTES_MIN: usize = 2 << 20;
const COUNTER_READS_MAX: usize = 16;

pub type Row = (Key, Bytes);

/// The rows of one domicile at one timestamp.
pub struct Origin {
    pub domicile: DomicileId,
    pub moment: Timestamp,
    pub medium: Medium,
}

pub enum Medium {
    Backup { stored: Box<Stored>, stack: Box<Stack> },
    Database(Db),
}

/// Yields rows in the order of their keys.
pub enum Reader<'a> {
    Backup(&'a Stored, Box<Rows>),
    Database(Box<ChangesReader>),
}

impl Origin {
    /// Whether `span` is that of a secondary index which must be built from the rows.
    pub fn lacks_index(&self, transplant: &Transplant, span: &Span) -> bool {
        match &self.medium {
            Medium::Backup { stack, .. } => is_built(transplant, stack, span, self.moment),
            Medium::Database(_) => transplant.is_rebuilt(span),
        }
    }

    /// Returns keys that divide the rows into parts of about `bytes`. Only a backup knows them, so a clone's ranges split as they grow.
    pub fn split_points(&self, spans: &[Span], bytes: u64) -> SqlResult<Vec<Key>> {
        match &self.medium {
            Medium::Backup { stack, .. } => stack.cuts(spans, self.moment, bytes).map_err(of_bucket),
            Medium::Database(_) => Ok(Vec::new()),
        }
    }

    pub fn read(&self, spans: Vec<Span>) -> Reader<'_> {
        self.read_watched(spans, Hindered::default())
    }

    /// As `read`. A clone's reader shows in `hindered` which range or transaction of the source it waits for.
    pub fn read_watched(&self, spans: Vec<Span>, hindered: Hindered) -> Reader<'_> {
        match &self.medium {
            Medium::Backup { stored, stack } => {
                Reader::Backup(stored, Box::new(stack.rows(spans, self.moment)))
            }
            Medium::Database(db) => {
                let options =
                    ReaderOptions { newest_only: true, joins_spans: true, hindered, ..Default::default() };
                let reader = ChangesReader::new(db.clone(), spans, Timestamp::ZERO, self.moment, options);
                Reader::Database(Box::new(reader))
            }
        }
    }

    /// Gives the counters of sequences their values, which cover every value in the rows.
    pub async fn read_counters(&self, counters: &mut BTreeMap<Key, &mut Counter>) -> SqlResult<()> {
        let span = counters_span(self.domicile);
        let mut reader = self.read(vec![span.clone()]);
        while let Some((rows, _)) = reader.next_batch().await? {
            for (key, value) in rows {
                counters.entry(key).and_modify(|counter| counter.value = Some(value));
            }
        }

        let until = self.moment.add_ns(ALLOCATED_WITHIN_NS);
        let (mut exact, later) = match &self.medium {
            Medium::Backup { stored, stack } => {
                let ends = stored.layers_of(self.domicile).into_iter().map(|layer| layer.window.to);
                let later =
                    stack.versions(span, self.moment, until.min(ends.fold(self.moment, Ord::max))).await;
                (BTreeMap::new(), stored.explained(later).await?)
            }
            Medium::Database(db) => {
                let mut exact = present_counters(db, counters.keys().cloned().collect()).await?;
                let now = db.clock().now().to_timestamp();
                if now > until {
                    exact.clear();
                }
                (exact, versions(db, span, self.moment, until.min(now)).await?)
            }
        };

        for version in later {
            exact.remove(&version.key);
            if let Some((counter, value)) = counters.get_mut(&version.key).zip(version.value) {
                counter.follow(value);
            }
        }
        // A stored value lies ahead of the last allocated one. If nothing was stored since, the clone continues without that gap.
        for (key, value) in exact {
            counters.entry(key).and_modify(|counter| counter.value = value);
        }
        Ok(())
    }
}

/// Asks the leaseholders for the last values that they have allocated.
async fn present_counters(db: &Db, keys: Vec<Key>) -> SqlResult<BTreeMap<Key, Option<Bytes>>> {
    let read = |key: Key| async move { db.counter(key.clone()).await.map(|value| (key, value)) };
    let reads: Vec<_> = keys.into_iter().map(read).collect();
    Ok(stream::iter(reads).buffer_unordered(COUNTER_READS_MAX).try_collect().await?)
}

async fn versions(db: &Db, span: Span, from: Timestamp, to: Timestamp) -> SqlResult<Vec<Version>> {
    let mut reader = ChangesReader::new(db.clone(), vec![span], from, to, ReaderOptions::default());
    let mut all = Vec::new();
    while let Some(page) = reader.next_page().await? {
        all.extend(page);
    }
    Ok(all)
}

impl Reader<'_> {
    /// Returns the next rows, at least one, and the key at which to continue after them.
    pub async fn next_batch(&mut self) -> SqlResult<Option<(Vec<Row>, Key)>> {
        let (mut batch, mut bytes, mut end) = (Vec::new(), 0, Key::new());
        while bytes < BATCH_BYTES_MIN {
            let Some((rows, page_end)) = self.next_page().await? else { break };
            bytes += rows.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>();
            batch.extend(rows);
            end = page_end;
        }
        Ok((!batch.is_empty()).then_some((batch, end)))
    }

    async fn next_page(&mut self) -> SqlResult<Option<(Vec<Row>, Key)>> {
        match self {
            Reader::Backup(stored, rows) => {
                let page = rows.next().await;
                Ok(stored.explained(page).await?.map(|page| (page.rows, page.end)))
            }
            Reader::Database(reader) => {
                let Some(page) = reader.next_page().await? else { return Ok(None) };
                let end = key::next(&page.last().expect("a page has a version").key);
                Ok(Some((page.into_iter().filter_map(|own| Some((own.key, own.value?))).collect(), end)))
            }
        }
    }
}
