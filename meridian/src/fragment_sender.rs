//! Sends the fragments of a query to cells, as reading tasks of its transaction, and fetches the pages that they leave there.

use catalog::DatabaseDescriptor;
use exec::{BoxError, FragmentSender, Sent};
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use kv::StoreId;
use planner::distribute::{self, Claim, Cut, Exchanges, Gateway, Part, Portion, Slice};
use planner::wire::fragment::{Answer, Request};
use planner::{Env, Plan, Rel};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tables::SqlError;
use tables::compiled::confined::SpillGuard;
use tables::query::QueryContext;
use tokio_util::sync::CancellationToken;
use txn::{Findings, ReadingTask, TaskCell, Transaction, TxnError};

/// How often a cell hears that its pages are still wanted.
pub const KEEP_EVERY: Duration = Duration::from_secs(10);
/// Of one fragment.
const RUNS_MAX: usize = 3;

pub struct Sender {
    txn: Transaction,
    query: QueryContext,
    spills: Arc<SpillGuard>,
    database: Arc<DatabaseDescriptor>,
    exchanges: Exchanges,
    has_given_up: AtomicBool,
}

impl Sender {
    /// `None`: the query has no fragments.
    pub fn of(
        query: &QueryContext,
        spills: &Arc<SpillGuard>,
        txn: &Transaction,
    ) -> Option<Arc<dyn FragmentSender>> {
        let database = query.catalog.snapshot.database_by_id(query.catalog.database_id)?;
        if txn.reads_the_past() || !distribute::is_wanted(&query.eval) {
            return None;
        }
        Some(Arc::new(Sender {
            txn: txn.clone(),
            query: query.clone(),
            spills: spills.clone(),
            database: database.clone(),
            exchanges: Exchanges::of(&query.eval),
            has_given_up: false.into(),
        }))
    }

    fn here(&self) -> Gateway<'_> {
        Gateway {
            region: self.txn.gateway_region(),
            database: &self.database,
            exchanges: self.exchanges,
            memory_bytes: self.query.memory_bytes,
        }
    }
}

impl FragmentSender for Sender {
    fn gateway(&self) -> Option<Gateway<'_>> {
        (!self.has_given_up.load(Relaxed)).then(|| self.here())
    }

    fn portions(&self, plan: &Plan, rel: &Rel, env: &Env<'_>) -> Option<Vec<Portion>> {
        let all = tables::policy::summarise(&self.query.catalog.snapshot, (plan, rel), self.here(), env)?;
        let mut portions: Vec<Portion> = all.into_iter().map(|(portion, _)| portion).collect();
        for Portion { fragment, .. } in &mut portions {
            fragment.may_spill &= self.may_spill_in(&fragment.region);
        }
        Some(portions)
    }

    fn may_spill_in(&self, region: &str) -> bool {
        // Only the gateway counts files against `temp_file_limit`, so it takes over a fragment that needs some.
        self.query.spill_bytes_max.is_none() && self.spills.admit_inherited(&self.query, region).is_ok()
    }

    fn slices(&self, part: &Part, cut: &Cut) -> BoxFuture<'static, Result<Vec<Slice>, BoxError>> {
        let (txn, spans, cut) = (self.txn.clone(), part.spans().to_vec(), cut.clone());
        let found: BoxFuture<'static, Result<_, BoxError>> = Box::pin(async move {
            // A flush that is dropped with one of the fragments would leave the transaction unusable.
            txn.flush_for(&spans).await.map_err(SqlError::from)?;

            let cells = txn.task_cells();
            Ok(match &cut {
                Cut::Keys(home, keys) => {
                    // From another region the round trip would cost more than a fragment in the wrong cell.
                    if home.region.is_empty() || home.region == txn.gateway_region() {
                        cells.find_leases(keys.span.clone()).await;
                    }
                    cut.slices(&cells.leaseholders(keys.span.clone()).await, &[])
                }
                Cut::Hash(home) => cut.slices(&[], &cells.at_home(home.domicile).await),
                Cut::Whole(_) | Cut::Regions(_) => cut.slices(&[], &[]),
            })
        });
        Box::pin(runtime::driven(found))
    }

    fn send(
        &self,
        part: &Part,
        slice: &Slice,
        code: Vec<u8>,
    ) -> BoxFuture<'static, Result<Option<Sent>, BoxError>> {
        let (txn, domicile, region) = (self.txn.clone(), slice.home.domicile, slice.home.region.clone());
        let task =
            ReadingTask { domicile, store: slice.store, work: code.into(), spans: part.spans().to_vec() };
        let sent: BoxFuture<'static, Result<_, BoxError>> = Box::pin(async move {
            let Some((found, store)) = run(&txn, task).await.map_err(SqlError::from)? else {
                return Ok(None);
            };
            let Some(answer) = Answer::decode(&found.bytes) else { return Ok(None) };
            txn.add_reads(&answer.keys_read);

            let done = CancellationToken::new();
            if answer.outbox != 0 {
                tokio::spawn(keep(txn.task_cells().cell(domicile, store), answer.outbox, done.clone()));
            }
            let cell = cell_name(&txn, store, &region);
            let outbox = Claim { domicile, store, outbox: answer.outbox, partition: 0, pages: 0 };
            Ok(Some(Sent { answer, cell, outbox, kept: done.drop_guard() }))
        });
        // Operators stop polling at any time, and a read that is under way holds up its transaction's refresh.
        Box::pin(runtime::driven(sent))
    }

    fn give_up(&self) {
        self.has_given_up.store(true, Relaxed);
    }
}

/// Names the cell that has run a fragment. It is outside the fragment's `home` if it stands in for that region.
fn cell_name(txn: &Transaction, store: StoreId, home: &str) -> String {
    if home.is_empty() {
        return store.to_string();
    }
    let db = txn.db();
    let transport = db.sender().transport().filter(|transport| transport.is_outside(store, home));
    let cells = transport.map(|transport| transport.cells()).unwrap_or_default();
    let region = cells.iter().find(|cell| cell.store_id == store.0).map_or(home, |cell| cell.region.as_str());
    format!("{store} in {region}")
}

/// A fragment that has met a newer value moves the transaction on, which voids the answers of those that ran beside it.
async fn run(txn: &Transaction, task: ReadingTask) -> Result<Option<(Findings, StoreId)>, TxnError> {
    for _ in 0..RUNS_MAX {
        let read_ts = txn.read_ts();
        let found = txn.read_by_task(task.clone()).await?;
        if found.is_some() || txn.read_ts() == read_ts {
            return Ok(found);
        }
    }
    Ok(None)
}

/// Has a cell keep an outbox until `done`. Whoever fetches a page finds out if that has failed.
async fn keep(cell: TaskCell, outbox: u64, done: CancellationToken) {
    while tokio::time::timeout(KEEP_EVERY, done.cancelled()).await.is_err() {
        drop(cell.fetch(Request::Keep.encode(outbox).into()).await);
    }
    drop(cell.fetch(Request::Release.encode(outbox).into()).await);
}

/// One after the other, on demand. A page that is lost restarts the statement.
pub fn pages(txn: &Transaction, claim: Claim) -> BoxStream<'static, Result<Vec<u8>, SqlError>> {
    let cell = txn.task_cells().cell(claim.domicile, claim.store);
    let fetch = move |number| {
        let (cell, request) = (cell.clone(), Request::Page { partition: claim.partition, number });
        let page: BoxFuture<'static, _> =
            Box::pin(async move { cell.fetch(request.encode(claim.outbox).into()).await });
        runtime::driven(page)
    };
    stream::iter(0..claim.pages).then(fetch).map_ok(Vec::from).map_err(SqlError::from).boxed()
}
