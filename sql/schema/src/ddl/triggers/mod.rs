//! Triggers. Each lies in the descriptor of its table, so a change waits for the table's writers, and none of them misses it.
//!
//! ```text
//! store     writes and removes triggers, and keeps the copies in partitions
//! switch    ENABLE and DISABLE
//! define    what CREATE TRIGGER means, and what it may not say
//! statement CREATE, ALTER, DROP and COMMENT
//! ```

pub mod store;
pub mod switch;
mod define;
pub mod statement;
