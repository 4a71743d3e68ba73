//! Orders that change where ranges begin and end, besides the plain cut by hand, or that empty them. Since release 0.9.
//!
//! No order needs a border of its range but as `Reshape::key`, for which the name in an outline may stand.

use crate::{Key, Span, Timestamp, clear::Clear, descriptor::Frozen};

/// An order that a range does not follow is answered with `InvalidRequest`, which says why.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Reshape {
    /// A key of the range: routes the request.
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Key,
    #[prost(oneof = "Order", tags = "2,3,4,5,6,7,1150,1880")]
    pub order: Option<Order>,
}

#[derive(Clone, PartialEq, Eq, Hash, prost::Oneof)]
pub enum Order {
    /// Makes a range begin at the key, and keeps that cut until this time. Zero is for cuts that nobody has asked for by hand: it leaves
    /// a cut that exists as it is.
    #[prost(message, tag = "2")]
    Cut(Timestamp),
    #[prost(message, tag = "3")]
    Release(Release),
    /// Cuts the range of this generation where its load falls into halves.
    #[prost(uint64, tag = "4")]
    CutByLoad(u64),
    #[prost(message, tag = "5")]
    Absorb(Absorb),
    /// From the leaseholder of the left neighbour.
    #[prost(message, tag = "6")]
    Freeze(Freeze),
    /// From a frozen range to its left neighbour, which then leaves the generation that the merge needs.
    #[prost(message, tag = "7")]
    GiveUp(Frozen),
    /// Since release 0.10.
    #[prost(message, tag = "1150")]
    Clear(Box<Clear>),
    /// Sets `Wishes::is_retired` in the range of this generation. Since release 0.10.
    #[prost(uint64, tag = "1880")]
    Retire(u64),
}

/// Ends the keeping of the cut at the key, if a range begins there.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Release {
    /// A cut outside of it stays.
    #[prost(message, required, tag = "1")]
    pub within: Span,
    /// A shorter one stays too.
    #[prost(uint32, tag = "2")]
    pub bytes_min: u32,
}

impl Release {
    pub fn covers(&self, cut: &[u8]) -> bool {
        self.within.contains(cut) && cut.len() >= self.bytes_min as usize
    }
}

/// Merges the right neighbour into the range, if both are small and cold.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct Absorb {
    #[prost(uint64, tag = "1")]
    pub generation: u64,
    #[prost(uint64, tag = "2")]
    pub right_id: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct Freeze {
    /// Of the range that is to freeze.
    #[prost(uint64, tag = "1")]
    pub generation: u64,
    #[prost(message, required, tag = "2")]
    pub frozen: Frozen,
}

impl Reshape {
    pub fn new(key: Key, order: Order) -> Reshape {
        Reshape { key, order: Some(order) }
    }
}
