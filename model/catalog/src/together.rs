//! Indexes with buckets, and tables that belong together.
//!
//! ```text
//! key = / domicile / table / index / [bucket] / key columns
//!                                    `- shared prefix -'
//! ```
//! The tables of a *group* begin the keys of their primary indexes with a *shared prefix*: the bucket, if they have buckets, and
//! their first key columns. Their ranges are cut at the same prefixes, and matching ranges have their leases in one cell. Both
//! only save time. No result may depend on where a range begins.

use prost::Message;

/// Buckets of one index at most.
pub const BUCKETS_MAX: u32 = 2_048;
/// A new index begins with so many ranges at most.
pub const FIRST_RANGES_MAX: u32 = 256;
/// The buckets of a distributed table that does not say how many it has, as in Citus.
pub const SHARDS_DEFAULT: u32 = 32;

/// A hash of the first key columns stands in front of each key. The row codec computes it, and no column holds it.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Buckets {
    #[prost(uint32, tag = "1")]
    pub count: u32,
    /// How many of `IndexDescriptor::key_columns` are hashed.
    #[prost(uint32, tag = "2")]
    pub columns: u32,
    /// A new index is cut into so many ranges of whole buckets.
    #[prost(uint32, tag = "3")]
    pub ranges: u32,
}

impl Buckets {
    /// With a range for each bucket, as far as that is allowed.
    pub fn cut(count: u32, columns: u32) -> Buckets {
        Buckets { count, columns, ranges: count.min(FIRST_RANGES_MAX) }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Role {
    /// It is interleaved in another table, or is the root of such tables.
    Interleaved = 0,
    /// `create_distributed_table`: the first key column is the distribution column.
    Distributed = 1,
    /// `create_reference_table`: it is in no group.
    Reference = 2,
}

/// What a primary index says of the group of its table.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Together {
    #[prost(enumeration = "Role", tag = "1")]
    pub role: i32,
    /// A number from the counter of descriptor ids. A distributed table that names no group has the id of its owner at that time,
    /// since whoever is in a group can cut all its tables.
    #[prost(uint32, tag = "2")]
    pub group: u32,
    /// How many of `IndexDescriptor::key_columns` are in the shared prefix.
    #[prost(uint32, tag = "3")]
    pub columns: u32,
    /// The table that it is interleaved in, which may be gone; 0: none.
    #[prost(uint32, tag = "4")]
    pub parent_id: u32,
    /// The foreign key that INTERLEAVE IN PARENT has made, which may be gone; 0: none.
    #[prost(uint32, tag = "5")]
    pub foreign_key_oid: u32,
}
