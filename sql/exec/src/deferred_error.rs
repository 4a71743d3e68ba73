//! Lets a filter or a join pass on the rows before an error, as PostgreSQL's row-at-a-time executor does.
//!
//! A client sees these rows, and a handler of RETURN QUERY keeps them. An operator that fails loses its current batch, so its condition
//! stores the error here, and is false from then on. The inputs end early, the operator flushes its output, and the error follows.
//! This suits only operators that yield nothing for a rejected row: an outer join or an anti join would invent rows.

use crate::ExecError;
use crate::widths::Batches;
use datafusion_common::DataFusionError;
use futures::{StreamExt, stream};
use std::sync::{Arc, OnceLock};
use std::task::Poll;

/// The first error of one operator's condition.
#[derive(Clone, Default)]
pub(crate) struct DeferredError(Arc<OnceLock<ExecError>>);

impl DeferredError {
    pub fn is_set(&self) -> bool {
        self.0.get().is_some()
    }

    pub fn set(&self, error: ExecError) {
        self.0.get_or_init(|| error);
    }

    /// Ends an input of the operator once there is an error.
    pub fn stop(&self, mut input: Batches) -> Batches {
        let failure = self.clone();
        stream::poll_fn(
            move |cx| if failure.is_set() { Poll::Ready(None) } else { input.poll_next_unpin(cx) },
        )
        .boxed()
    }

    /// Appends the error, if there is one by then, to the output of the operator.
    pub fn raise_after(&self, output: Batches) -> Batches {
        let raise =
            |failure: DeferredError| failure.0.get().cloned().map(|error| Err(DataFusionError::from(error)));
        output.chain(stream::iter(std::iter::once(self.clone()).filter_map(raise))).boxed()
    }
}
