//! Columnar copies without SQL: a segment has one column, which holds its rows whole. The program of `programs` lists them.

use crate::tally::Tally;
use cell::{
    columnar::{ColumnarConfig, ColumnarLimits, MemoryFiles},
    node::CellConfig,
};
use control::seam::CellPolicies;
use kv::{
    Bytes, StoreId,
    program::columnar::{ColumnarRun, EncodedColumn, SegmentEncoder, Stretch, Taken},
    reply::{Row, ScanReply},
};
use parking_lot::Mutex;
use prost::Message;
use std::{collections::BTreeMap, sync::Arc};
use txn::Db;

/// What the tally counts.
pub const STRETCHES: &str = "stretches that were read from columns";

const COLUMN: u32 = 1;
/// Tables have few rows here, so segments have fewer.
const SEGMENT_ROWS: usize = 8;

/// Lets cells keep copies. Their files outlast crashes.
#[derive(Default)]
pub struct KeepingCopies(Mutex<BTreeMap<StoreId, MemoryFiles>>);

impl CellPolicies for KeepingCopies {
    fn apply(&self, config: CellConfig, _: &Db) -> CellConfig {
        let files = self.0.lock().entry(config.store_id).or_default().clone();
        let limits =
            ColumnarLimits { segment_rows: SEGMENT_ROWS, ..ColumnarLimits::within(16 << 20, 1 << 30) };
        let columnar = ColumnarConfig { files: Arc::new(files), encoder: Arc::new(WholeRows), limits };
        CellConfig { columnar: Some(columnar), ..config }
    }
}

fn listed(rows: Vec<Row>) -> Vec<u8> {
    ScanReply { rows, ..Default::default() }.encode_to_vec()
}

struct WholeRows;

impl SegmentEncoder for WholeRows {
    fn version(&self) -> u32 {
        1
    }

    fn encode(&self, rows: &[Row]) -> Option<Vec<EncodedColumn>> {
        Some(vec![EncodedColumn { id: COLUMN, bytes: listed(rows.to_vec()), summary: Vec::new() }])
    }
}

/// One answer from a copy.
pub(crate) struct Stretches {
    by_place: Mutex<BTreeMap<usize, Vec<Row>>>,
    tally: Tally,
}

impl Stretches {
    pub(crate) fn new(tally: Tally) -> Stretches {
        Stretches { by_place: Mutex::default(), tally }
    }
}

impl ColumnarRun for Stretches {
    fn run(&self, place: usize, stretch: Stretch<'_>) -> Option<Taken> {
        let column = stretch.segment.column(COLUMN).ok()?.unwrap_or_default();
        let mut all = ScanReply::decode(column).ok()?.rows;
        all.extend_from_slice(stretch.changed);

        let rows: Vec<Row> = stretch.picks.iter().map(|pick| all[*pick as usize].clone()).collect();
        let taken = Taken { picks: rows.len(), output_bytes: rows.len() };
        self.by_place.lock().insert(place, rows);
        self.tally.count(STRETCHES);
        Some(taken)
    }

    fn finish(&self, places: usize) -> Bytes {
        let by_place = std::mem::take(&mut *self.by_place.lock());
        listed(by_place.into_values().take(places).flatten().collect()).into()
    }
}
