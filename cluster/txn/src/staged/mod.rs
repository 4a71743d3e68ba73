//! The client half of commits in one round; `kv::staged` has the rule that decides them.

pub mod votes;
pub(crate) mod clean;
pub(crate) mod commit;
