//! EXPLAIN, EXPLAIN ANALYZE and `auto_explain`.

pub(super) mod explain;
pub(super) mod analyze;
pub(super) mod keys_read;
pub(super) mod auto_explain;
