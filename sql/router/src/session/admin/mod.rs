//! Administrative commands, which act beside the session's transaction.

pub(super) mod context;
pub(super) mod backup;
pub(super) mod purge;
pub(super) mod check;
pub(super) mod vacuum;
pub(super) mod layouts;
pub(super) mod sequence_data;
pub(super) mod forecast;
pub(super) mod distribute;
mod split_targets;
pub(super) mod split;
pub(super) mod tenants;
pub(super) mod rebalance;
pub(super) mod residency;
pub(super) mod slots;
