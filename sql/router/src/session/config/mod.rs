//! Run-time parameters, and the role that a session acts as.

pub mod parameter;
pub(crate) mod ineffective;
pub mod settings;
pub(super) mod setting_row;
pub mod stored_settings;
pub mod identity;
