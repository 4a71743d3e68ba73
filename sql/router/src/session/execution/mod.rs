//! Runs one statement: admission, attempts, reads, writes, constraints and triggers.

pub(super) mod attempt;
pub(super) mod run;
pub(super) mod admission;
pub(super) mod interrupt;
pub(super) mod fast_path;
mod update_in_cell;
pub(super) mod control;
mod admin_commands;
pub(super) mod source;
pub(super) mod subqueries;
pub(super) mod small_query;
pub(super) mod reading;
mod guarding;
pub(super) mod write;
pub(super) mod multi_write;
pub(super) mod check_queries;
pub(super) mod constraints;
pub(super) mod triggers;
