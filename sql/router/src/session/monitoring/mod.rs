//! Shows a session's work in system views, logs and traces.

pub mod activity;
pub(super) mod backends;
pub(super) mod state;
pub(super) mod tracking;
pub(super) mod audit;
pub(super) mod statement_log;
pub(super) mod traceparent;
pub(super) mod statement_span;
pub(super) mod traces;
