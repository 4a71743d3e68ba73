//! The entries of access lists, as descriptors store them.

use prost::Message;

/// One grant: what `grantee` may do with the object. Bits as in PostgreSQL's `acl.h`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Grant {
    /// Role id; 0: PUBLIC.
    #[prost(uint32, tag = "1")]
    pub grantee: u32,
    #[prost(uint32, tag = "2")]
    pub grantor: u32,
    /// See `descriptor::privilege`.
    #[prost(uint32, tag = "3")]
    pub privileges: u32,
    /// Those that the grantee may pass on.
    #[prost(uint32, tag = "4")]
    pub grant_options: u32,
    /// In the owner's own entry: the privileges that it has revoked from itself.
    #[prost(uint32, tag = "90")]
    pub withheld: u32,
    /// The column of a table that it is about; 0: the whole object.
    #[prost(uint32, tag = "440")]
    pub column_id: u32,
}

/// The grants on a type, a language or a function of an extension. Without such a list, PUBLIC has its only privilege.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct UsageGrants {
    #[prost(message, repeated, tag = "1")]
    pub grants: Vec<Grant>,
}
