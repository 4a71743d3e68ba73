//! From a statement's text to its plan: prepared statements, the plan cache, and its invalidation.

pub(super) mod planning;
pub(super) mod dependencies;
pub(super) mod prepared;
pub(super) mod choice;
pub(super) mod statistics;
pub(super) mod shortcut;
