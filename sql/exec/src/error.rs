//! Why a query failed, and how that comes back through DataFusion unharmed.

use datafusion_common::DataFusionError;
use datum::DatumError;
use std::error::Error;
use std::sync::Arc;

/// Bytes that one query may spill.
pub(crate) const SPILL_BYTES_MAX: u64 = 10 << 30;
/// Begins the text of a refusal by the shared pool, and is followed by its size. Operators spill only for
/// `ResourcesExhausted`, which carries nothing but a text.
pub(crate) const SHARED_EXHAUSTED: &str = "shared memory exhausted: ";

pub type BoxError = Box<dyn Error + Send + Sync>;

/// Cheap to clone: DataFusion shares the error of a join's build side.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ExecError {
    /// The client's to mend.
    #[error(transparent)]
    Datum(#[from] DatumError),
    /// A stored row does not read back, or is newer than the statement's catalog.
    #[error(transparent)]
    Catalog(#[from] catalog::CatalogError),
    /// Of the `ScanSource`, as it was given: downcast it.
    #[error("{0}")]
    Source(Arc<dyn Error + Send + Sync>),
    /// A scalar subquery yielded several rows.
    #[error("more than one row returned by a subquery used as an expression")]
    MoreThanOneRow,
    #[error("LIMIT must not be negative")]
    NegativeLimit,
    #[error("OFFSET must not be negative")]
    NegativeOffset,
    #[error("query needs more than its {limit_bytes} bytes of memory")]
    MemoryExceeded { limit_bytes: usize },
    #[error("the queries of this process together need more than their {limit_bytes} bytes of memory")]
    SharedMemoryExceeded { limit_bytes: usize },
    /// The disk has refused a temporary file, or the query has too many bytes in them.
    #[error("could not use a temporary file: {0}")]
    Spill(String),
    #[error("{0} is not supported")]
    Unsupported(String),
    #[error("query cancelled")]
    Cancelled,
    #[error("internal error: {0}")]
    Internal(String),
}

impl ExecError {
    /// Finds our own error under DataFusion's wrappers.
    pub(crate) fn from_datafusion(e: &DataFusionError, limit_bytes: usize) -> ExecError {
        let mut at: Option<&(dyn Error + 'static)> = Some(e);
        while let Some(error) = at {
            if let Some(own) = error.downcast_ref::<ExecError>() {
                return own.clone();
            }
            if let Some(DataFusionError::External(inner)) = error.downcast_ref::<DataFusionError>()
                && let Some(own) = inner.downcast_ref::<ExecError>()
            {
                return own.clone();
            }
            if let Some(io) = error.downcast_ref::<std::io::Error>() {
                return ExecError::Spill(match io.to_string() {
                    text if text.contains("max_temp_directory_size") => {
                        format!("the files of the query exceed temp_file_limit or {SPILL_BYTES_MAX} bytes")
                    }
                    text => text,
                });
            }
            at = error.source();
        }
        match e.find_root() {
            DataFusionError::ResourcesExhausted(text) => {
                match text.strip_prefix(SHARED_EXHAUSTED).and_then(|limit| limit.parse().ok()) {
                    Some(limit_bytes) => ExecError::SharedMemoryExceeded { limit_bytes },
                    None => ExecError::MemoryExceeded { limit_bytes },
                }
            }
            other => ExecError::Internal(other.to_string()),
        }
    }
}

impl From<arrow::error::ArrowError> for ExecError {
    fn from(e: arrow::error::ArrowError) -> ExecError {
        ExecError::Internal(e.to_string())
    }
}

impl From<ExecError> for DataFusionError {
    fn from(e: ExecError) -> DataFusionError {
        DataFusionError::External(Box::new(e))
    }
}
