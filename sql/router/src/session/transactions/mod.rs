//! A session's transaction: its block, isolation level, snapshot and commit.

pub(super) mod past_rows;
pub(super) mod transaction;
pub(super) mod isolation;
pub(super) mod read_only;
pub(super) mod as_of;
pub(super) mod long_read;
pub(super) mod exported_snapshot;
pub(super) mod consistency;
pub(super) mod two_phase;
pub(super) mod timeout;
