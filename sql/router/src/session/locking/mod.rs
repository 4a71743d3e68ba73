//! Advisory locks and table locks. Row locks are in `txn`.

pub(super) mod lock_counts;
pub(super) mod advisory;
pub(super) mod lock_table;
