//! The session's part in schema changes. `schema` edits the descriptors and runs the jobs.

mod access;
pub(super) mod copies;
mod database_sessions;
mod detach;
mod editing;
mod reindex;
mod truncate;
mod pg_cron;
pub(super) mod change;
pub(super) mod deferred_locks;
pub(super) mod waits;
pub(super) mod held_tables;
pub(super) mod alter_rows;
pub(super) mod rewrite;
pub(super) mod create_as;
pub(super) mod create_schema;
pub(super) mod materialize;
pub(super) mod temporary;
pub(super) mod absent;
mod subscription;
