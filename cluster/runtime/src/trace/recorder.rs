//! Whether this process records traces, which ones, and who gets their spans.

use super::record::Record;
use kv::TraceParent;
use std::sync::OnceLock;

static RECORDER: OnceLock<Recorder> = OnceLock::new();

pub(super) struct Recorder {
    pub sampling: Sampling,
    pub export: Box<dyn Fn(Record) + Send + Sync>,
}

/// Which of the traces that begin in this process are recorded. Other processes follow its choice.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Sampling {
    /// From 0 to 1.
    pub share: f64,
    /// A [`Caller`] decides for its own trace.
    pub follows_caller: bool,
}

/// The span of an application on whose behalf a statement runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Caller {
    pub parent: TraceParent,
    pub is_sampled: bool,
}

impl Sampling {
    /// Goes by the low half of the id as OpenTelemetry's SDKs do, so that equal shares choose the same traces.
    pub(super) fn takes(&self, id: TraceParent, caller: Option<Caller>) -> bool {
        match caller {
            Some(caller) if self.follows_caller => caller.is_sampled,
            _ => id.trace_low >> 1 < (self.share * (1u64 << 63) as f64) as u64,
        }
    }
}

/// Turns tracing on for the rest of the process. `export` runs wherever a span ends, so it must not wait. Only the first call counts.
pub fn install(sampling: Sampling, export: impl Fn(Record) + Send + Sync + 'static) {
    RECORDER.get_or_init(|| Recorder { sampling, export: Box::new(export) });
}

#[inline]
pub fn is_on() -> bool {
    recorder().is_some()
}

#[inline]
pub(super) fn recorder() -> Option<&'static Recorder> {
    RECORDER.get()
}
