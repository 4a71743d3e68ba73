//! What a caller gives to an execution: parameters, session, where rows come from, and bounds.

use crate::error::BoxError;
use crate::memory::SharedMemory;
use crate::sender::FragmentSender;
use async_trait::async_trait;
use datum::{Datum, EvalContext, Function};
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use planner::distribute::Claim;
use planner::explain::Profile;
use planner::plan::{Scan, VirtualScan};
use planner::program::{Order, Piece};
use std::path::PathBuf;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// What the expressions of a scan see. References to outer rows are replaced by their values before a scan is handed out.
#[derive(Clone)]
pub struct ScanEnv {
    pub params: Arc<[Datum]>,
    pub slots: Arc<[Datum]>,
    pub eval: EvalContext,
}

/// Where rows of tables come from.
#[async_trait]
pub trait ScanSource: Send + Sync {
    /// Rows of `Scan::output`, after spans, filter, lock and limit. Dropping the stream ends the scan.
    fn scan(&self, scan: Arc<Scan>, env: ScanEnv) -> BoxStream<'static, Result<Vec<Vec<Datum>>, BoxError>>;
    /// The same spans, for a scan that a program reads (`planner::program::Chain`).
    fn read(&self, scan: &Scan, env: ScanEnv, order: Order) -> BoxStream<'static, Result<Piece, BoxError>>;
    /// `None`: the whole query runs here.
    fn fragments(&self) -> Option<Arc<dyn FragmentSender>> {
        None
    }
    /// Where the rows of a common table expression wait, if a shuffle has made them.
    fn received(&self, _cte: usize) -> Option<Vec<Claim>> {
        None
    }
    /// The pages that a fragment has left in its cell. Only a source with fragments or shuffles is asked.
    fn pages(&self, _claim: Claim) -> BoxStream<'static, Result<Vec<u8>, BoxError>> {
        Box::pin(futures::stream::iter([Err("this source reaches no cells".into())]))
    }
    /// The rows of a virtual table with all its columns, at least those that `scan.pinned` asks for. Filter and projection are done here.
    ///
    /// # Errors
    /// As the source says.
    async fn virtual_scan(&self, scan: &VirtualScan) -> Result<Vec<Vec<Datum>>, BoxError>;
    /// Prepares a scan whose spans name parameters beyond those of `env`. `None`: each look-up needs a scan of its own.
    ///
    /// # Errors
    /// As the source says.
    fn lookup(&self, _scan: &Scan, _env: ScanEnv) -> Result<Option<Arc<dyn Lookup>>, BoxError> {
        Ok(None)
    }
    /// Says that each of `calls`, a `nextval` and its sequence, is about to be made for so many rows.
    ///
    /// # Errors
    /// As the source says.
    async fn draw(&self, _calls: &[(&'static Function, u32)], _rows: usize) -> Result<(), BoxError> {
        Ok(())
    }
    /// Gets from the session what an expression waits for. Only a source whose context has a host is asked.
    ///
    /// # Errors
    /// As the source says.
    async fn answer(&self, _wanted: planner::calls::Wanted) -> Result<Datum, BoxError> {
        Err("this source has no session".into())
    }

    /// The value that stands for a slot's error until an expression reads it. `None`: the query fails now.
    fn failed_slot(&self, _slot: &planner::plan::Slot, _error: &crate::ExecError) -> Option<Datum> {
        None
    }

    /// Whether the rows of this query may be written to the local disk.
    ///
    /// # Errors
    /// Why not, as the error of a query that needs the disk.
    fn may_spill(&self) -> Result<(), BoxError> {
        Ok(())
    }

    /// A bound on the query's temporary files. It counts only below the fixed one.
    fn spill_bytes_max(&self) -> Option<u64> {
        None
    }

    /// Whether the reader keeps the rows before a failing routine. The session drops the query at that failure, with its current batch.
    fn keeps_partial_rows(&self) -> bool {
        false
    }
}

/// The rows of one probe. `None`: they are too many to hold, and need a scan.
pub type Matches = Option<Arc<[Vec<Datum>]>>;

#[derive(Clone, Copy)]
pub struct LookupBounds {
    /// A probe with so many rows need not be answered.
    pub key_rows_max: usize,
    /// About what the rows of all probes may take.
    pub bytes_max: usize,
}

/// A scan that runs for many values of its further parameters at once.
pub trait Lookup: Send + Sync {
    /// Each probe has the values of those parameters. Answers the first probes, in their order: one at least, and as many as fit.
    fn find(
        self: Arc<Self>,
        probes: Vec<Vec<Datum>>,
        bounds: LookupBounds,
    ) -> BoxFuture<'static, Result<Vec<Matches>, BoxError>>;
}

/// One execution.
#[derive(Clone)]
pub struct ExecContext {
    pub params: Arc<[Datum]>,
    pub eval: EvalContext,
    pub source: Arc<dyn ScanSource>,
    /// Bytes that sorts, joins, groups and materialised rows may hold together.
    pub memory_limit_bytes: usize,
    /// What they hold counts here too.
    pub shared_memory: Arc<SharedMemory>,
    /// On how many cores a join or an aggregate runs, whatever its size. 0: a large one runs on all, and any other on one.
    pub cores: usize,
    /// Where operators spill to; `None`: they do not.
    pub spill_directory: Option<PathBuf>,
    /// Cancelled: the stream ends with `Cancelled`.
    pub cancel: CancellationToken,
    /// Where operators are counted; `None`: they are not.
    pub profile: Option<Arc<Profile>>,
}
