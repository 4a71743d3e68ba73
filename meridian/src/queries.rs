//! Queries that are not for the compiled road: exec's engine, over scans of the compiled road and computed tables.
//!
//! They run on threads of their own: an operator may compute for long before it gives way, and everything else must go on.

use async_trait::async_trait;
use datum::{Datum, Function};
use exec::{
    BoxError, Engine, ExecContext, ExecError, FragmentSender, LookupBounds, Matches, ScanEnv, ScanSource,
    SharedMemory,
};
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use planner::distribute::{Claim, Delivery, Fragment};
use planner::explain::Profile;
use planner::plan::{Scan, VirtualScan};
use planner::program::{Order, Piece};
use planner::{Plan, Rel};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use tables::SqlError;
use tables::budget::StatementBudget;
use tables::compiled::confined::SpillGuard;
use tables::compiled::eval::Env;
use tables::compiled::pipeline::lookup::Lookup;
use tables::query::{QueryContext, QueryError, QueryRunner, RowStream};
use tokio::runtime::Runtime;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use txn::Transaction;

/// Memory of all queries of a process that has no bound of its own.
const SHARED_BYTES_DEFAULT: usize = 2 << 30;

/// There are more threads than cores, so that a few long computations do not hold up the other queries.
const THREADS_PER_CORE_MAX: usize = 8;
const SPARE_THREADS: usize = 12;
const CORES_SETTING: &str = "meridian.query_cores";
/// Batches that a query may be ahead of its client.
const BATCHES_AHEAD: usize = 2;

pub fn threads() -> Result<&'static Runtime, QueryError> {
    static THREADS_OF_QUERIES: OnceLock<std::io::Result<Runtime>> = OnceLock::new();
    let wanted = |cores: usize| (THREADS_PER_CORE_MAX * cores).min(2 * cores + SPARE_THREADS);
    let start = || crate::runtime_builder(wanted(runtime::cores::count())).thread_name("query").build();
    let threads = THREADS_OF_QUERIES.get_or_init(start).as_ref();
    threads.map_err(|e| QueryError::Internal(format!("no threads for queries: {e}")))
}

/// What a query sends to its session, in this order.
enum Sent {
    /// The engine runs it.
    Started,
    Rows(Vec<Vec<Datum>>),
    /// Said in words: a task that has died says nothing.
    End,
}

/// Runs queries in this process.
pub struct Queries {
    spill_directory: Option<PathBuf>,
    memory: Arc<SharedMemory>,
}

impl Queries {
    /// Removes the files that queries of an earlier start have left: they hold rows.
    pub fn new(spill_directory: Option<PathBuf>, memory: Arc<SharedMemory>) -> Queries {
        if let Some(directory) = &spill_directory
            && let Err(error) = exec::clear_spill_directory(directory)
        {
            tracing::warn!(directory = %directory.display(), %error, "cannot remove the files of earlier queries");
        }
        Queries { spill_directory, memory }
    }

    /// For a fragment that this process runs in a leaf of a gateway's transaction.
    pub fn context_of_fragment(&self, fragment: &Fragment, leaf: Transaction) -> ExecContext {
        let Delivery { memory_bytes, timing, received, .. } = &fragment.delivery;
        ExecContext {
            params: Arc::default(),
            eval: fragment.settings.clone(),
            source: Arc::new(Rows { txn: leaf, client: None, fragments: None, received: received.clone() }),
            memory_limit_bytes: Delivery::default().memory_bytes.min(*memory_bytes),
            shared_memory: self.memory.clone(),
            cores: 0,
            profile: timing.map(Profile::new),
            spill_directory: self.spill_directory.clone().filter(|_| fragment.may_spill),
            cancel: CancellationToken::new(),
        }
    }
}

/// The one pool of a process that can spare `bytes` for its queries and fragments; 0: it has no bound.
pub fn shared_memory(bytes: u64) -> Arc<SharedMemory> {
    static POOL: OnceLock<Arc<SharedMemory>> = OnceLock::new();
    POOL.get_or_init(|| SharedMemory::new(pool_bytes(bytes))).clone()
}

/// Gives the pool one of so many `parts` of the process's bound, which is `bound` now, whenever that changes.
pub fn follow_memory(bound: u64, parts: u64) {
    let pool = shared_memory(bound / parts);
    crate::memory::on_change(bound, move |bound| {
        let bytes = pool_bytes(bound / parts);
        pool.set_limit(bytes);
        tracing::info!(bound, bytes, "the memory of queries follows a new bound");
    });
}

fn pool_bytes(spared_bytes: u64) -> usize {
    match spared_bytes {
        0 => SHARED_BYTES_DEFAULT,
        bytes => usize::try_from(bytes).unwrap_or(usize::MAX),
    }
}

#[async_trait]
impl QueryRunner for Queries {
    async fn run(
        &self,
        plan: &Arc<Plan>,
        rel: &Rel,
        ctx: QueryContext,
        txn: &Transaction,
    ) -> Result<RowStream, QueryError> {
        let (plan, rel) = (plan.clone(), Arc::new(rel.clone()));
        let client =
            Client { query: ctx.clone(), spills: Arc::new(SpillGuard::new(plan.clone(), rel.clone())) };
        let fragments = crate::fragment_sender::Sender::of(&ctx, &client.spills, txn);
        let source =
            Arc::new(Rows { txn: txn.clone(), client: Some(client), fragments, received: Vec::new() });
        let cores =
            ctx.eval.session.as_ref().and_then(|session| session.setting(CORES_SETTING)?.parse().ok());
        let context = ExecContext {
            cores: cores.unwrap_or(0),
            params: ctx.params,
            eval: ctx.eval,
            source,
            memory_limit_bytes: ctx.memory_bytes,
            shared_memory: self.memory.clone(),
            spill_directory: self.spill_directory.clone(),
            cancel: ctx.cancel.child_token(),
            profile: ctx.profile,
        };
        let cancel = context.cancel.clone();
        let (sender, mut sent) = mpsc::channel(BATCHES_AHEAD);
        let (more_wanted, awaited) = plan.is_cursor.then(oneshot::channel).unzip();
        let budget = StatementBudget::until_cancelled(context.memory_limit_bytes, cancel.clone());
        let work = runtime::trace::carry(async move {
            match Engine::run(&plan, &rel, context).await {
                Ok(rows) => send_rows(rows, sender, awaited).await,
                Err(error) => sender.send(Err(error)).await.ok(),
            }
        });
        let work = threads()?.spawn(datum::budget::during(budget, Box::pin(work)));
        let work = (AbortOnDropHandle::new(work), cancel.clone().drop_guard());
        receive(&mut sent, &cancel).await?;
        let state = (sent, cancel, work, more_wanted, false);
        let rows =
            stream::try_unfold(state, |(mut sent, cancel, work, mut more_wanted, has_begun)| async move {
                if let Some(signal) = more_wanted.take_if(|_| has_begun) {
                    // If the task has ended, its last message says why.
                    let _ = signal.send(());
                }
                let rows = receive(&mut sent, &cancel).await?;
                Ok(rows.map(|rows| (rows, (sent, cancel, work, more_wanted, true))))
            });
        Ok(rows.boxed())
    }
}

/// Sends a query's rows until the session wants no more. With `more_wanted`, the second batch waits for that signal: pages grow
/// quickly, so reading ahead would cost a cursor thousands of rows for a FETCH of ten.
async fn send_rows(
    mut rows: BoxStream<'static, Result<Vec<Vec<Datum>>, ExecError>>,
    sender: mpsc::Sender<Result<Sent, ExecError>>,
    mut more_wanted: Option<oneshot::Receiver<()>>,
) -> Option<()> {
    sender.send(Ok(Sent::Started)).await.ok()?;
    while let Some(batch) = rows.next().await {
        sender.send(batch.map(Sent::Rows)).await.ok()?;
        if let Some(more_wanted) = more_wanted.take() {
            more_wanted.await.ok()?;
        }
    }
    sender.send(Ok(Sent::End)).await.ok()
}

/// The next rows; none at the start, `None` at the end. The session hears of a cancellation also while an operator computes.
async fn receive(
    sent: &mut mpsc::Receiver<Result<Sent, ExecError>>,
    cancel: &CancellationToken,
) -> Result<Option<Vec<Vec<Datum>>>, QueryError> {
    let next = tokio::select! {
        biased;
        () = cancel.cancelled() => return Err(QueryError::Cancelled),
        next = sent.recv() => next,
    };
    match next {
        Some(Ok(Sent::Started)) => Ok(Some(Vec::new())),
        Some(Ok(Sent::Rows(rows))) => Ok(Some(rows)),
        Some(Ok(Sent::End)) => Ok(None),
        Some(Err(error)) => Err(query_error(error)),
        None => Err(QueryError::Internal("the query's task has ended without a word".to_owned())),
    }
}

fn query_error(error: ExecError) -> QueryError {
    match error {
        ExecError::Datum(e) => QueryError::Datum(e),
        ExecError::Catalog(e) => QueryError::Catalog(e),
        ExecError::Source(e) => match e.downcast_ref::<SqlError>() {
            Some(sql) => QueryError::Sql(sql.clone()),
            None => QueryError::Internal(e.to_string()),
        },
        ExecError::MoreThanOneRow => QueryError::MoreThanOneRow,
        ExecError::NegativeLimit => QueryError::NegativeLimit,
        ExecError::NegativeOffset => QueryError::NegativeOffset,
        ExecError::MemoryExceeded { limit_bytes } => QueryError::MemoryExceeded { limit_bytes },
        ExecError::SharedMemoryExceeded { limit_bytes } => QueryError::SharedMemoryExceeded { limit_bytes },
        ExecError::Spill(text) => QueryError::Spill(text),
        ExecError::Unsupported(what) => QueryError::Unsupported(what),
        ExecError::Cancelled => QueryError::Cancelled,
        ExecError::Internal(text) => QueryError::Internal(text),
    }
}

/// Rows of tables as one transaction sees them.
struct Rows {
    txn: Transaction,
    /// A fragment has none.
    client: Option<Client>,
    fragments: Option<Arc<dyn FragmentSender>>,
    /// As in a fragment's `Delivery`.
    received: Vec<Vec<Claim>>,
}

/// The query as its session has asked for it.
struct Client {
    query: QueryContext,
    spills: Arc<SpillGuard>,
}

#[async_trait]
impl ScanSource for Rows {
    fn scan(&self, scan: Arc<Scan>, env: ScanEnv) -> BoxStream<'static, Result<Vec<Vec<Datum>>, BoxError>> {
        let cursor = tables::compiled::scan(&scan, env.params, env.slots, env.eval, self.txn.clone());
        match cursor {
            Err(error) => stream::once(async move { Err(BoxError::from(error)) }).boxed(),
            // Operators and clients stop polling at any time, and a read that is under way holds up its transaction's refresh.
            Ok(cursor) => stream::try_unfold(cursor, |mut cursor| {
                runtime::driven(Box::pin(datum::budget::carried(async move {
                    Ok(cursor.next().await.map_err(BoxError::from)?.map(|rows| (rows, cursor)))
                })))
            })
            .boxed(),
        }
    }
    fn read(&self, scan: &Scan, env: ScanEnv, order: Order) -> BoxStream<'static, Result<Piece, BoxError>> {
        let env = Env { ctx: &env.eval, params: &env.params, slots: &env.slots };
        self.txn.count_outputs_by(exec::program::Output::rows_in);
        self.txn.count_scanned_by(exec::program::Output::scanned_for);
        let pieces = tables::compiled::program::read(scan, env, order, &self.txn);
        stream::iter([pieces]).try_flatten().map_err(BoxError::from).boxed()
    }
    fn fragments(&self) -> Option<Arc<dyn FragmentSender>> {
        self.fragments.clone()
    }
    fn received(&self, cte: usize) -> Option<Vec<Claim>> {
        self.received.get(cte).cloned()
    }
    fn pages(&self, claim: Claim) -> BoxStream<'static, Result<Vec<u8>, BoxError>> {
        // A fragment that starts again would miss the same page.
        let is_gateway = self.client.is_some();
        let failure =
            move |error: SqlError| if is_gateway { BoxError::from(error) } else { "a page is lost".into() };
        crate::fragment_sender::pages(&self.txn, claim).map_err(failure).boxed()
    }
    async fn virtual_scan(&self, scan: &VirtualScan) -> Result<Vec<Vec<Datum>>, BoxError> {
        let client =
            self.client.as_ref().ok_or_else(|| SqlError::internal("a fragment reads a virtual table"))?;
        let catalog = client.query.catalog.clone();
        // Some of these tables read the cluster, and a look-up of a range that is under way holds up all others of this process.
        let (schema, name, pinned) = (scan.schema.clone(), scan.name.clone(), scan.pinned.clone());
        let rows = async move { catalog.virtuals.scan(&schema, &name, &pinned, &catalog).await };
        runtime::driven(Box::pin(rows)).await.map_err(|e| BoxError::from(SqlError::from(e)))
    }
    fn lookup(&self, scan: &Scan, env: ScanEnv) -> Result<Option<Arc<dyn exec::Lookup>>, BoxError> {
        let lookup = Lookup::new(scan, env.params, env.slots, env.eval, self.txn.clone())?;
        Ok(lookup.map(|lookup| Arc::new(TableLookup(lookup)) as _))
    }
    async fn draw(&self, calls: &[(&'static Function, u32)], rows: usize) -> Result<(), BoxError> {
        let Some(client) = &self.client else { return Ok(()) };
        Ok(tables::draws::take_for_rows(&client.query.catalog, &self.txn, calls, rows).await?)
    }
    async fn answer(&self, wanted: planner::calls::Wanted) -> Result<Datum, BoxError> {
        let no_host = || SqlError::internal("a query without a host calls a routine");
        let Client { query, spills } = self.client.as_ref().ok_or_else(no_host)?;
        let result = tables::host::Host::of(&query.eval).ok_or_else(no_host)?.answer(wanted).await?;
        spills.admit_result(query, self.txn.gateway_region())?;
        Ok(result)
    }

    fn failed_slot(&self, slot: &planner::plan::Slot, error: &ExecError) -> Option<Datum> {
        tables::query::failed_slot(slot, &query_error(error.clone()).into())
    }

    fn keeps_partial_rows(&self) -> bool {
        let host = self.client.as_ref().and_then(|client| tables::host::Host::of(&client.query.eval));
        host.is_some_and(|host| host.caller.keeps_partial_rows)
    }

    fn may_spill(&self) -> Result<(), BoxError> {
        // A fragment that may not spill has no directory.
        let Some(Client { query, spills }) = &self.client else { return Ok(()) };
        Ok(spills.admit_file(query, self.txn.gateway_region())?)
    }

    fn spill_bytes_max(&self) -> Option<u64> {
        self.client.as_ref()?.query.spill_bytes_max
    }
}

struct TableLookup(Lookup);

impl exec::Lookup for TableLookup {
    fn find(
        self: Arc<Self>,
        probes: Vec<Vec<Datum>>,
        bounds: LookupBounds,
    ) -> BoxFuture<'static, Result<Vec<Matches>, BoxError>> {
        let found: BoxFuture<'static, _> = Box::pin(datum::budget::carried(async move {
            self.0.find(probes, bounds.key_rows_max, bounds.bytes_max).await.map_err(BoxError::from)
        }));
        Box::pin(runtime::driven(found))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn a_cursor_reads_ahead_only_after_its_second_batch_is_wanted() {
        let (sender, sent) = mpsc::channel(8);
        let (more_wanted, awaited) = oneshot::channel();
        let batches = stream::iter([Vec::new(), Vec::new(), Vec::new()].map(Ok));
        let mut sending = Box::pin(send_rows(batches.boxed(), sender, Some(awaited)));

        assert!(sending.as_mut().now_or_never().is_none());
        assert_eq!(sent.len(), 2, "the start and one batch");
        more_wanted.send(()).unwrap();
        assert!(sending.now_or_never().is_some());
        assert_eq!(sent.len(), 5, "the start, all batches and the end");
    }
}
