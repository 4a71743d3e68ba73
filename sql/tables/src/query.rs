//! The seam to the executor of queries that are not for the compiled road. `meridian` wires it.

use crate::error::{SqlError, SqlState, cancelled};
use crate::inherited_reads::InheritedReads;
use crate::session_catalog::SessionCatalog;
use async_trait::async_trait;
use datum::{Datum, DatumError, EvalContext};
use futures::stream::BoxStream;
use planner::eval::failed_slot;
use planner::explain::Profile;
use planner::plan::{Plan, Rel, Slot};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;
use txn::{Transaction, TxnError};

/// Rows as they come; a batch is never empty and holds a few thousand rows at most.
pub type RowBatch = Vec<Vec<Datum>>;
/// Rows of a query. Dropping it cancels the query.
pub type RowStream = BoxStream<'static, Result<RowBatch, QueryError>>;

/// The setting that bounds the memory of one query.
pub const MEMORY_SETTING: &str = "meridian.query_memory";

/// Why a query failed.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    #[error(transparent)]
    Datum(#[from] DatumError),
    #[error(transparent)]
    Txn(#[from] TxnError),
    #[error(transparent)]
    Catalog(#[from] catalog::CatalogError),
    /// A scalar subquery yielded several rows.
    #[error("more than one row returned by a subquery used as an expression")]
    MoreThanOneRow,
    /// 2201W or 2201X.
    #[error("LIMIT must not be negative")]
    NegativeLimit,
    #[error("OFFSET must not be negative")]
    NegativeOffset,
    /// The query's share of memory is used up.
    #[error("query needs more than its {limit_bytes} bytes of memory ({MEMORY_SETTING})")]
    MemoryExceeded { limit_bytes: usize },
    #[error("the queries of this server together need more than their {limit_bytes} bytes of memory")]
    SharedMemoryExceeded { limit_bytes: usize },
    #[error("could not use a temporary file: {0}")]
    Spill(String),
    #[error("{0} is not supported")]
    Unsupported(String),
    #[error("query cancelled")]
    Cancelled,
    /// What the compiled road said of a scan.
    #[error("{}", .0.0.message)]
    Sql(SqlError),
    #[error("internal error: {0}")]
    Internal(String),
}

impl From<QueryError> for SqlError {
    fn from(e: QueryError) -> SqlError {
        match e {
            QueryError::Datum(e) => e.into(),
            QueryError::Txn(e) => e.into(),
            QueryError::Catalog(e) => e.into(),
            QueryError::MoreThanOneRow => SqlError::new(SqlState::CARDINALITY_VIOLATION, e.to_string()),
            QueryError::NegativeLimit => SqlError::new(SqlState::INVALID_ROW_COUNT_IN_LIMIT, e.to_string()),
            QueryError::NegativeOffset => SqlError::new(SqlState::INVALID_ROW_COUNT_IN_OFFSET, e.to_string()),
            QueryError::MemoryExceeded { .. } => SqlError::new(SqlState::OUT_OF_MEMORY, e.to_string())
                .with_hint(format!(
                    "Raise {MEMORY_SETTING}. A router spills to disk only with a --spill-dir."
                )),
            QueryError::SharedMemoryExceeded { .. } => SqlError::new(SqlState::OUT_OF_MEMORY, e.to_string())
                .with_hint("Run fewer large queries at once, or start the server with a larger --memory."),
            QueryError::Spill(_) => SqlError::new(SqlState::DISK_FULL, e.to_string()).with_hint(format!(
                "Make room in the server's spill directory, or raise {MEMORY_SETTING} or temp_file_limit."
            )),
            QueryError::Unsupported(_) => SqlError::unsupported(e.to_string()),
            QueryError::Cancelled => cancelled(),
            QueryError::Sql(e) => e,
            QueryError::Internal(m) => SqlError::internal(m),
        }
    }
}

/// What a query runs with.
#[derive(Clone)]
pub struct QueryContext {
    pub params: Arc<[Datum]>,
    pub inherited_reads: InheritedReads,
    pub eval: EvalContext,
    /// The session's catalog: for virtual tables.
    pub catalog: Arc<SessionCatalog>,
    /// Cancelled when the statement is: long loops look at it.
    pub cancel: CancellationToken,
    /// What its operators may hold together.
    pub memory_bytes: usize,
    /// `temp_file_limit`.
    pub spill_bytes_max: Option<u64>,
    /// Under EXPLAIN ANALYZE: where its operators are counted.
    pub profile: Option<Arc<Profile>>,
}

/// Runs queries that are not for the compiled road. `exec`, by way of `meridian`.
#[async_trait]
pub trait QueryRunner: Send + Sync {
    /// Runs `rel`, a part of `plan` (whose slots and common table expressions it may use): the whole query, or the source
    /// of a write.
    ///
    /// # Errors
    /// As `QueryError` says; also later, in the stream.
    async fn run(
        &self,
        plan: &Arc<Plan>,
        rel: &Rel,
        ctx: QueryContext,
        txn: &Transaction,
    ) -> Result<RowStream, QueryError>;
}

/// The value that stands for a slot's error until an expression reads it. `None`: the statement must fail now, because the error does not
/// follow from the slot's rows and expressions alone.
pub fn failed_slot(slot: &Slot, error: &SqlError) -> Option<Datum> {
    const CLASSES: [&str; 4] = ["21", "22", "42704", "P0"];
    let own = &error.0;
    let is_of_data = CLASSES.iter().any(|class| own.code.as_str().starts_with(class));
    (is_of_data && failed_slot::may_defer(slot))
        .then(|| failed_slot::holding(error.clone().into(), own.context.clone()))
}
