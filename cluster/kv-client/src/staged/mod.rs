//! What follows the votes of a commit in one round; `kv::staged` has the rule that decides it.

pub mod votes;
pub mod clean;
