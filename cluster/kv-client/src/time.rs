//! The batch that asks a cell for its wall clock, by which a [`Clock`] is compared with those of the cluster.
//!
//! It touches no range and wakes none, so it also serves to survey the cells and to time the way to them.

use crate::{CellTransport, Sender};
use futures::future::{BoxFuture, join_all};
use kv::{
    BatchReply, BatchRequest, CellDescriptor, DomicileId, Header, Reply, Request, StoreId, Timestamp,
    WIRE_VERSION, figures::Topics, key, report::CellReport, request::RangeInfo,
};
use runtime::{
    Clock,
    clock::{Reading, Witnesses},
};
use std::{collections::BTreeMap, sync::Arc};
use tokio::time::{Duration, Instant, timeout};

/// How long a survey or a measurement waits for one cell.
const ANSWER_WAIT: Duration = Duration::from_secs(2);
/// A cell whose heartbeat lies this far behind the newest one is taken for dead.
const DEAD_AFTER_NS: u64 = 30_000_000_000;
/// Cells of a region whose answers are timed, and how often each is asked. The first answer may have waited for a connection.
const TIMED_CELLS: usize = 3;
const TIMED_TRIPS: usize = 3;

/// A batch to this range asks for the time. Cells before 0.3 answer that they lack the range, with their clock as in any error.
const NO_RANGE: u64 = u64::MAX;

/// A batch that a cell answers at once, with its wall clock and without a look at its replicas.
pub(crate) fn time_request() -> BatchRequest {
    let header = Header { version: WIRE_VERSION, range_id: NO_RANGE, ..Default::default() };
    let request = Request::RangeInfo(RangeInfo { key: key::domicile_span(DomicileId::SYSTEM).start });
    BatchRequest::new(header, [request])
}

/// Whether a batch asks for nothing but the cell's wall clock.
pub fn asks_for_time(batch: &BatchRequest) -> bool {
    batch.header.range_id == NO_RANGE
}

/// Compares a guarded clock with those of the cells for as long as others hold `transport`.
pub(crate) fn start_comparing(clock: &Arc<Clock>, transport: &Arc<dyn CellTransport>) {
    let transport = Arc::downgrade(transport);
    clock.start_comparing(Box::new(move || Some(Box::new(Cells(transport.upgrade()?)))));
}

struct Cells(Arc<dyn CellTransport>);

impl Witnesses for Cells {
    fn stores(&self) -> Vec<StoreId> {
        self.0.cells().into_iter().map(|cell| StoreId(cell.store_id)).collect()
    }

    fn read(&self, store: StoreId) -> BoxFuture<'_, Option<Reading>> {
        Box::pin(async move {
            let reply = self.0.send(store, time_request()).await.ok()?;
            let wall_ns = reply.now.wall_ns;
            Some(Reading { wall_ns, claimed_ns: report_in(reply).and_then(|report| report.clock.claimed_ns) })
        })
    }
}

fn report_in(mut reply: BatchReply) -> Option<CellReport> {
    if let Reply::Report(report) = reply.replies.pop()?.reply? { Some(report) } else { None }
}

/// What a survey asks of the cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted {
    Clock,
    ClockAndPositions,
    Figures(Topics),
}

/// All known cells with their reports. `None`: the cell did not answer, or is of a release before 0.9.
pub async fn survey(sender: &dyn Sender, wanted: Wanted) -> Vec<(CellDescriptor, Option<CellReport>)> {
    survey_since(sender, wanted, Timestamp::ZERO).await
}

/// As `survey`, but it does not wait for cells that have been silent for long. These have no report.
pub async fn survey_living(sender: &dyn Sender, wanted: Wanted) -> Vec<(CellDescriptor, Option<CellReport>)> {
    let cells = sender.transport().map(|transport| transport.cells()).unwrap_or_default();
    let newest = cells.iter().map(|cell| cell.heartbeat).max().unwrap_or_default();
    survey_since(sender, wanted, newest.saturating_sub_ns(DEAD_AFTER_NS)).await
}

async fn survey_since(
    sender: &dyn Sender,
    wanted: Wanted,
    heard_since: Timestamp,
) -> Vec<(CellDescriptor, Option<CellReport>)> {
    let Some(transport) = sender.transport() else { return Vec::new() };
    let ask = |cell: CellDescriptor| async move {
        if !cell.heartbeat.is_zero() && cell.heartbeat < heard_since {
            return (cell, None);
        }

        let mut batch = time_request();
        batch.header.wants_positions = wanted == Wanted::ClockAndPositions;
        if let Wanted::Figures(topics) = wanted {
            batch.header.wants_figures = Some(topics);
        }
        let answer = timeout(ANSWER_WAIT, transport.send(StoreId(cell.store_id), batch)).await;
        (cell, answer.ok().and_then(Result::ok).and_then(report_in))
    };
    join_all(transport.cells().into_iter().filter(|cell| cell.store_id != 0).map(ask)).await
}

/// Measures the shortest round trip from here to each region but `own`. A region of which no cell answers is left out.
pub async fn round_trips(sender: &dyn Sender, own: &str) -> BTreeMap<String, Duration> {
    let Some(transport) = sender.transport() else { return BTreeMap::new() };
    let mut by_region: BTreeMap<String, Vec<CellDescriptor>> = BTreeMap::new();
    for cell in transport.cells().into_iter().filter(|cell| cell.region != own) {
        by_region.entry(cell.region.clone()).or_default().push(cell);
    }

    let mut timed = Vec::new();
    for mut cells in by_region.into_values() {
        // Those that were heard of last are the likeliest to be up.
        cells.sort_by_key(|cell| std::cmp::Reverse(cell.heartbeat));
        timed.extend(cells.into_iter().take(TIMED_CELLS).map(|cell| shortest_trip(transport, cell)));
    }

    let mut shortest: BTreeMap<String, Duration> = BTreeMap::new();
    for (region, took) in join_all(timed).await.into_iter().flatten() {
        shortest.entry(region).and_modify(|known| *known = took.min(*known)).or_insert(took);
    }
    shortest
}

async fn shortest_trip(transport: &dyn CellTransport, cell: CellDescriptor) -> Option<(String, Duration)> {
    let mut shortest = Duration::MAX;
    for _ in 0..TIMED_TRIPS {
        let asked = Instant::now();
        timeout(ANSWER_WAIT, transport.send(StoreId(cell.store_id), time_request())).await.ok()?.ok()?;
        shortest = shortest.min(asked.elapsed());
    }
    Some((cell.region, shortest))
}
