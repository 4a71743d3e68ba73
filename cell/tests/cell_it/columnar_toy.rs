//! Cells that keep columnar copies of rows of one number, and run a program that lists those rows.

use crate::raft_cluster::{Cluster, TABLE, key};
use crate::raft_executor::Client;
use crate::wishes::range_of;
use cell::columnar::{ColumnarConfig, ColumnarLimits, MemoryFiles};
use kv::{
    Bytes, DomicileId, Request, Span,
    program::{
        Appetite, Program, ProgramRun, ProgramRunner, RowRef,
        columnar::{ColumnarRun, EncodedColumn, SegmentEncoder, Stretch, Taken},
    },
    reply::Row,
    report::CopyReport,
    request::{AdminWish, ColumnIds},
    wishes::ColumnarWish,
};
use kv_client::time::{Wanted, survey};
use parking_lot::Mutex;
use runtime::SeededEntropy;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};
use txn::{Db, DbOptions, ScanOptions, Transaction, TxnError, Values};

/// The rows at first have the even keys below twice this.
pub const ROWS: u64 = 100;
/// For how long the cells keep old versions.
pub const HISTORY: Duration = Duration::from_secs(600);
const COLUMN: u32 = 1;
const VALUE_BYTES: usize = 8;
/// A row of this value ends its stretch, as a large output would.
const STOP: u64 = 42;

/// The number of its key, and its value.
pub type Pair = (u64, u64);

fn number(bytes: &[u8]) -> u64 {
    u64::from_be_bytes(*bytes.last_chunk().unwrap())
}

pub fn value(number: u64) -> Vec<u8> {
    number.to_be_bytes().to_vec()
}

fn pair(row: &Row) -> Pair {
    (number(&row.key), number(&row.value))
}

fn output(pairs: impl IntoIterator<Item = Pair>) -> Bytes {
    pairs.into_iter().flat_map(|(key, own)| [value(key), value(own)].concat()).collect()
}

/// Its version.
struct Encoder(Arc<AtomicU32>);

impl SegmentEncoder for Encoder {
    fn version(&self) -> u32 {
        self.0.load(Ordering::Relaxed)
    }

    fn encode(&self, rows: &[Row]) -> Option<Vec<EncodedColumn>> {
        let bytes = rows.iter().flat_map(|row| row.value.to_vec()).collect();
        Some(vec![EncodedColumn { id: COLUMN, bytes, summary: Vec::new() }])
    }
}

struct Listing(Vec<Pair>);

impl ProgramRunner for Listing {
    fn start(&self, _: &Program, _: &[u32]) -> Option<Box<dyn ProgramRun>> {
        Some(Box::new(Listing(Vec::new())))
    }
}

impl ProgramRun for Listing {
    fn feed(&mut self, rows: &[RowRef<'_>]) -> Appetite {
        self.0.extend(rows.iter().map(|row| pair(&row.to_row())));
        Appetite::More
    }

    fn finish(self: Box<Self>) -> Bytes {
        output(self.0)
    }

    fn over_columns(&self) -> Option<Arc<dyn ColumnarRun>> {
        Some(Arc::new(Stretches(Mutex::default())))
    }
}

struct Stretches(Mutex<BTreeMap<usize, Vec<Pair>>>);

impl ColumnarRun for Stretches {
    fn run(&self, place: usize, stretch: Stretch<'_>) -> Option<Taken> {
        let (keys, values) =
            (stretch.segment.keys().ok()?, stretch.segment.column(COLUMN).ok()?.unwrap_or_default());
        let mut pairs = Vec::new();
        for pick in stretch.picks.iter().map(|pick| *pick as usize) {
            pairs.push(match pick.checked_sub(stretch.segment.rows()) {
                Some(changed) => pair(&stretch.changed[changed]),
                None => (number(&keys.key(pick)), number(&values[..(pick + 1) * VALUE_BYTES])),
            });
            if pairs[pairs.len() - 1].1 == STOP {
                break;
            }
        }

        let taken = Taken { picks: pairs.len(), output_bytes: pairs.len() };
        self.0.lock().insert(place, pairs);
        Some(taken)
    }

    fn finish(&self, places: usize) -> Bytes {
        output(std::mem::take(&mut *self.0.lock()).into_values().take(places).flatten())
    }
}

pub fn table() -> Span {
    kv::key::index_span(DomicileId::SYSTEM, TABLE, 1)
}

async fn list(txn: &Transaction, span: Span, values: Values) -> Result<Vec<Pair>, TxnError> {
    let (mut pairs, mut rest) = (Vec::new(), Some(span));
    while let Some(span) = rest {
        let page = txn.scan(span, ScanOptions { values: values.clone(), ..Default::default() }).await?;
        let listed = page.output.unwrap_or_default();
        pairs.extend(listed.chunks(2 * VALUE_BYTES).map(|own| (number(&own[..VALUE_BYTES]), number(own))));
        pairs.extend(page.rows.iter().map(pair));
        rest = page.resume;
    }
    Ok(pairs)
}

/// The program prefers columns.
pub async fn by_program(txn: &Transaction, span: Span) -> Result<Vec<Pair>, TxnError> {
    let program = Program { version: 1, code: Bytes::new(), prefers_columns: true };
    list(txn, span, Values::Program(ColumnIds { ids: vec![COLUMN] }, program)).await
}

/// A span by the program, and then by a plain scan.
pub async fn both_ways(txn: &Transaction, span: Span) -> Result<[Vec<Pair>; 2], TxnError> {
    Ok([by_program(txn, span.clone()).await?, list(txn, span, Values::All).await?])
}

/// Three cells, one of which keeps a copy in segments of 16 rows.
pub struct Toy {
    pub cells: Arc<Cluster>,
    pub client: Client,
    pub db: Db,
    pub keeper: u64,
    pub files: MemoryFiles,
    /// Of the segments that are built from now on.
    pub version: Arc<AtomicU32>,
}

impl Toy {
    /// Returns once the copy is built.
    pub async fn new(keeper: u64) -> Toy {
        let (files, version) = (MemoryFiles::default(), Arc::new(AtomicU32::new(1)));
        let (own_files, encoder) = (files.clone(), Arc::new(Encoder(version.clone())));
        let cells = Cluster::with_executors(move |config| {
            let files = if config.store_id.0 == keeper { own_files.clone() } else { MemoryFiles::default() };
            // Every read goes to the files.
            let limits = ColumnarLimits {
                segment_rows: 16,
                cache_bytes: 1,
                ..ColumnarLimits::within(16 << 20, 1 << 30)
            };
            config.columnar =
                Some(ColumnarConfig { files: Arc::new(files), encoder: encoder.clone(), limits });
            config.programs = Some(Arc::new(Listing(Vec::new())));
            config.program_limits.turns_max = 3;
            config.merge_after = Duration::ZERO;
            config.collect_after = HISTORY;
        })
        .await;

        let db = Db::new(
            cells.distributor(9),
            cells.clock(),
            Arc::new(SeededEntropy::new(9)),
            DbOptions::default(),
        );
        let load = db.begin(Default::default());
        for row in 0..ROWS {
            load.put(key(row * 2), value(row)).await.unwrap();
        }
        load.commit().await.unwrap();

        let toy = Toy { client: Client(cells.distributor(77)), cells, db, keeper, files, version };
        toy.wish(Some(ColumnarWish { table_id: TABLE, index_id: 1, copies: 1, keeper_ids: vec![keeper] }))
            .await;
        toy.until_built().await;
        // The first answer tells the router of the wish.
        toy.db.get(key(0)).await.unwrap();
        toy
    }

    /// For the range of the first row.
    pub async fn wish(&self, columnar: Option<ColumnarWish>) {
        let generation = range_of(&self.client, key(0)).await.generation;
        let wish = AdminWish { key: key(0), generation, columnar, ..Default::default() };
        self.client.send(Request::AdminWish(wish)).await.unwrap();
    }

    pub async fn until_reported(&self, what: &str, holds: impl Fn(&CopyReport) -> bool) {
        let mut reports = Vec::new();
        for _ in 0..600 {
            let cells = survey(&*self.client.0, Wanted::ClockAndPositions).await;
            let positions =
                cells.into_iter().filter_map(|(_, report)| report).flat_map(|report| report.positions);
            reports = positions.filter_map(|position| position.columnar).collect();
            if !reports.is_empty() && reports.iter().all(&holds) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        panic!("never {what}: {reports:?}");
    }

    pub async fn until_built(&self) {
        self.until_reported("built", |report| report.millionths == 1_000_000).await;
    }

    /// The rows that the keeper has taken from its copy since it has started.
    pub fn rows_from_columns(&self) -> u64 {
        self.cells.cell(self.keeper).counters().columnar_rows_read.load(Ordering::Relaxed)
    }

    /// All rows, which must be the same both ways.
    pub async fn read(&self) -> Vec<Pair> {
        let txn = self.db.begin(Default::default());
        let [by_columns, by_rows] = both_ways(&txn, table()).await.unwrap();
        txn.rollback().await;
        assert_eq!(by_columns, by_rows);
        by_rows
    }

    /// Waits until all rows come from the copy. A router avoids a cell for a while after it has failed.
    pub async fn until_read_from_columns(&self) {
        for _ in 0..60 {
            let before = self.rows_from_columns();
            if self.read().await.len() as u64 == self.rows_from_columns() - before {
                return;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        panic!("the copy does not give all rows");
    }
}
