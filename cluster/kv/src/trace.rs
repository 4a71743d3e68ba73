//! What one process tells another about the trace that its work belongs to.

/// A span of a trace that is being recorded. The absence of one means that nothing is recorded.
///
/// Source: W3C Trace Context, section 3.2, with the trace's id in two halves.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct TraceParent {
    #[prost(fixed64, tag = "1")]
    pub trace_high: u64,
    #[prost(fixed64, tag = "2")]
    pub trace_low: u64,
    #[prost(fixed64, tag = "3")]
    pub span_id: u64,
}

impl TraceParent {
    pub fn new(trace_id: u128, span_id: u64) -> TraceParent {
        TraceParent { trace_high: (trace_id >> 64) as u64, trace_low: trace_id as u64, span_id }
    }

    pub fn trace_id(&self) -> u128 {
        u128::from(self.trace_high) << 64 | u128::from(self.trace_low)
    }
}
