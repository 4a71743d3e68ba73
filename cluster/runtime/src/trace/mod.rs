//! Spans of traces: what a statement or a job did in this process, and how long it took.
//!
//! ```text
//! let _span = trace::span("lock wait");         a child of the current span, until it is dropped
//! trace::span("commit").run(work).await         the same, and it is the current span within `work`
//! tokio::spawn(trace::carry(work))              a task stays in its trace only if it is carried
//! ```
//! The binary [`install`]s an exporter, or nobody does. Then, and in a trace that is not sampled, a span is a null pointer: it
//! allocates nothing, and reads neither a clock nor randomness. So a simulation runs as if there were no spans.
//!
//! Invariant: no span holds a value of a row. Errors enter by their [type](ErrorType) and never by their text, and there are no
//! events. That is why these are not the spans of `tracing`, which take in what is logged.

mod record;
mod recorder;
mod current;
mod span;
mod batches;

pub use batches::{send, serve};
pub use current::{Carried, Parent, carry};
pub use record::{ErrorType, Kind, Record, Value};
pub use recorder::{Caller, Sampling, install, is_on};
pub use span::{Running, Span, follow, root, span, span_or_root};

#[cfg(test)]
mod tests;
