//! Parameters of sessions, as roles, databases and routines store them.

use prost::Message;

/// A parameter with which new sessions begin, or with which a routine runs.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct StoredSetting {
    /// Of a role's setting: the database in which it holds. 0: in all.
    #[prost(uint32, tag = "1")]
    pub database_id: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    /// As SHOW prints it.
    #[prost(string, tag = "3")]
    pub value: String,
}

impl StoredSetting {
    /// The `database_id` of a setting of ALTER SYSTEM, which holds for every role in every database. The root role stores those.
    pub const WHOLE_CLUSTER: u32 = u32::MAX;
}
