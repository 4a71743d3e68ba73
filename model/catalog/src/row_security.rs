//! Row-level security as a table's descriptor stores it. `rights::rows` says whom it binds, and the binder applies it.
//!
//! An expression of a row-security policy is stored like a view, as `SELECT FROM table WHERE expression`, so its names keep their
//! meaning. The first source of that query is the policy's own table.

use crate::view::ViewDefinition;
use prost::Message;

#[derive(Clone, PartialEq, Message)]
pub struct RowSecurity {
    #[prost(bool, tag = "1")]
    pub is_enabled: bool,
    /// It binds the table's owner too.
    #[prost(bool, tag = "2")]
    pub is_forced: bool,
    /// Sorted by name.
    #[prost(message, repeated, tag = "3")]
    pub policies: Vec<RowPolicy>,
}

/// The statements to which a row-security policy applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Command {
    All = 0,
    Select = 1,
    Insert = 2,
    Update = 3,
    Delete = 4,
}

#[derive(Clone, PartialEq, Message)]
pub struct RowPolicy {
    /// OID in pg_policy.
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(enumeration = "Command", tag = "3")]
    pub command: i32,
    /// A row must meet all restrictive policies, and one of the others.
    #[prost(bool, tag = "4")]
    pub is_restrictive: bool,
    /// Never empty. PUBLIC (0) stands alone.
    #[prost(uint32, repeated, tag = "5")]
    pub roles: Vec<u32>,
    /// Which stored rows a statement finds.
    #[prost(message, optional, tag = "6")]
    pub using: Option<ViewDefinition>,
    /// Which rows it may write; absent: as `using`.
    #[prost(message, optional, tag = "7")]
    pub check: Option<ViewDefinition>,
    #[prost(string, optional, tag = "8")]
    pub comment: Option<String>,
}

impl Command {
    pub fn keyword(self) -> &'static str {
        match self {
            Command::All => "ALL",
            Command::Select => "SELECT",
            Command::Insert => "INSERT",
            Command::Update => "UPDATE",
            Command::Delete => "DELETE",
        }
    }
}

impl RowPolicy {
    pub fn expressions(&self) -> impl Iterator<Item = &ViewDefinition> {
        self.using.iter().chain(&self.check)
    }

    /// The relations that it names besides its own table. One may come several times.
    pub fn other_relation_ids(&self) -> impl Iterator<Item = u32> {
        self.expressions().flat_map(|expression| {
            let own = expression.relation_ids().next();
            expression.relation_ids().filter(move |id| Some(*id) != own)
        })
    }
}
