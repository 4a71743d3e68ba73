//! Queries that are not for the compiled road: exec's engine, over scans of the compiled road and computed tables.
//!
//! They run on threads of their own: an operator may compute for long before it gives way, and everything else must go on.

use async_trait::async_trait;
use datum::Datum;
use exec::{BoxError, Engine, ExecContext, ExecError, FragmentSender, ScanEnv, ScanSource};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use planner::distribute::Fragment;
use planner::plan::{Scan, VirtualScan};
use planner::program::{Order, Piece};
use planner::{Plan, Rel};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use tables::SessionCatalog;
use tables::SqlError;
use tables::compiled::eval::Env;
use tables::query::{QueryContext, QueryError, QueryRunner, RowStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use txn::Transaction;

/// Memory of one query.
const MEMORY_BYTES_MAX: usize = 256 << 20;

/// More than there are cores, so that a few long computations do not hold up the other queries.
const THREADS: usize = 16;
/// Batches that a query may be ahead of its client.
const BATCHES_AHEAD: usize = 2;

pub fn threads() -> Result<&'static Runtime, QueryError> {
    static THREADS_OF_QUERIES: OnceLock<std::io::Result<Runtime>> = OnceLock::new();
    let build = || {
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(THREADS).thread_name("query").thread_stack_size(crate::STACK_BYTES);
        builder.enable_all().build()
    };
    let threads = THREADS_OF_QUERIES.get_or_init(build);
    threads.as_ref().map_err(|e| QueryError::Internal(format!("no threads for queries: {e}")))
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
    pub spill_directory: Option<PathBuf>,
}

impl Queries {
    /// For a fragment that this process runs in a leaf of another region's transaction.
    pub fn context_of_fragment(&self, fragment: &Fragment, leaf: Transaction) -> ExecContext {
        ExecContext {
            params: Arc::default(),
            eval: fragment.settings.clone(),
            source: Arc::new(Rows { txn: leaf, catalog: None, fragments: None }),
            memory_limit_bytes: MEMORY_BYTES_MAX,
            spill_directory: self.spill_directory.clone().filter(|_| fragment.may_spill),
            cancel: CancellationToken::new(),
        }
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
        let fragments = crate::fragment_sender::Sender::of(&ctx, txn);
        let source = Arc::new(Rows { txn: txn.clone(), catalog: Some(ctx.catalog), fragments });
        let context = ExecContext {
            params: ctx.params,
            eval: ctx.eval,
            source,
            memory_limit_bytes: MEMORY_BYTES_MAX,
            spill_directory: self.spill_directory.clone(),
            cancel: ctx.cancel,
        };
        let (plan, rel, cancel) = (plan.clone(), rel.clone(), context.cancel.clone());
        let (sender, mut sent) = mpsc::channel(BATCHES_AHEAD);
        let work = threads()?.spawn(async move {
            // A failed send: the session wants no more.
            let mut rows = match Engine::run(&plan, &rel, context).await {
                Ok(rows) => rows,
                Err(error) => return drop(sender.send(Err(error)).await),
            };
            let mut next = Ok(Sent::Started);
            while sender.send(next).await.is_ok() {
                next = match rows.next().await {
                    Some(batch) => batch.map(Sent::Rows),
                    None => return drop(sender.send(Ok(Sent::End)).await),
                };
            }
        });
        let work = AbortOnDropHandle::new(work);
        receive(&mut sent, &cancel).await?;
        let rows = stream::try_unfold((sent, cancel, work), |(mut sent, cancel, work)| async move {
            let rows = receive(&mut sent, &cancel).await?;
            Ok(rows.map(|rows| (rows, (sent, cancel, work))))
        });
        Ok(rows.boxed())
    }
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
        ExecError::Unsupported(what) => QueryError::Unsupported(what),
        ExecError::Cancelled => QueryError::Cancelled,
        ExecError::Internal(text) => QueryError::Internal(text),
    }
}

/// Rows of tables as one transaction sees them.
struct Rows {
    txn: Transaction,
    /// A fragment has none.
    catalog: Option<Arc<SessionCatalog>>,
    fragments: Option<Arc<dyn FragmentSender>>,
}

#[async_trait]
impl ScanSource for Rows {
    fn scan(&self, scan: Arc<Scan>, env: ScanEnv) -> BoxStream<'static, Result<Vec<Vec<Datum>>, BoxError>> {
        let cursor = tables::compiled::scan(&scan, env.params, env.slots, env.eval, self.txn.clone());
        match cursor {
            Err(error) => stream::once(async move { Err(BoxError::from(error)) }).boxed(),
            // Operators and clients stop polling at any time, and a read that is under way holds up its transaction's refresh.
            Ok(cursor) => stream::try_unfold(cursor, |mut cursor| {
                txn::driven(Box::pin(async move {
                    Ok(cursor.next().await.map_err(BoxError::from)?.map(|rows| (rows, cursor)))
                }))
            })
            .boxed(),
        }
    }
    fn read(&self, scan: &Scan, env: ScanEnv, order: Order) -> BoxStream<'static, Result<Piece, BoxError>> {
        let env = Env { ctx: &env.eval, params: &env.params, slots: &env.slots };
        let pieces = tables::compiled::program::read(scan, env, order, &self.txn);
        stream::iter([pieces]).try_flatten().map_err(BoxError::from).boxed()
    }
    fn fragments(&self) -> Option<Arc<dyn FragmentSender>> {
        self.fragments.clone()
    }
    async fn virtual_scan(&self, scan: &VirtualScan) -> Result<Vec<Vec<Datum>>, BoxError> {
        let catalog =
            self.catalog.clone().ok_or_else(|| SqlError::internal("a fragment reads a virtual table"))?;
        // Some of these tables read the cluster, and a look-up of a range that is under way holds up all others of this process.
        let (schema, name) = (scan.schema.clone(), scan.name.clone());
        let rows =
            txn::driven(Box::pin(async move { catalog.virtuals.scan(&schema, &name, &catalog).await })).await;
        rows.map_err(|e| BoxError::from(SqlError::from(e)))
    }
}
