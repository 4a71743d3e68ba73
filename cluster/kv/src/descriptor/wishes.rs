//! What is wanted of one range beyond what its domicile says.
//!
//! Wishes lie in the range's descriptor. They hold no key, so the outline of a range carries them. Release 0.8 drops them, so none is
//! made before an upgrade is finished.

use crate::{StoreId, Timestamp};

/// The class of the cells that keep columnar copies. They never vote.
pub const COLUMNAR_CLASS: &str = "columnar";
/// Bytes of the name of a class.
pub const CLASS_BYTES_MAX: usize = 63;
/// Columnar copies of one range.
pub const COLUMNAR_COPIES_MAX: u32 = 8;
/// The numbers of voters that a range may wish for, ascending.
pub const VOTER_COUNTS: [u32; 4] = [3, 5, 6, 7];

/// Whether cells may have this class. The rule is that of a DNS label, so that Kubernetes can name things after it.
pub fn is_class_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    (1..=CLASS_BYTES_MAX).contains(&name.len())
        && name.bytes().all(is_allowed)
        && !name.starts_with('-')
        && !name.ends_with('-')
}

#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Wishes {
    /// The voters lie on cells of this class, as far as the domicile allows. Empty: on cells without a class.
    #[prost(string, tag = "1")]
    pub class: String,
    #[prost(message, optional, tag = "2")]
    pub columnar: Option<ColumnarWish>,
    /// The cut at the start of the range is kept until then. Absent: for ever, like every cut of an earlier release.
    #[prost(message, optional, tag = "3")]
    pub kept_until: Option<Timestamp>,
    /// As far as the domicile and the cells allow. 0: as many as the domicile says.
    #[prost(uint32, tag = "4")]
    pub voters: u32,
    /// It holds only the rows of one tenant. The placement driver leaves this as it is.
    #[prost(message, optional, tag = "5")]
    pub tenant: Option<TenantWish>,
    /// The range begins at the key of a deleted row, which a purge must remove. It merges into its left neighbour however large or
    /// busy they are.
    #[prost(bool, tag = "1880")]
    pub is_retired: bool,
}

/// What an isolated tenant wishes for. It comes before the wishes of the range's table.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct TenantWish {
    /// It stands for the tenant's key, and is unique within the domicile.
    #[prost(uint64, tag = "1")]
    pub number: u64,
    /// Empty: as the table wishes.
    #[prost(string, tag = "2")]
    pub class: String,
    /// 0: as the table wishes.
    #[prost(uint32, tag = "3")]
    pub voters: u32,
}

/// Columnar copies of the rows that a range has of one index.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct ColumnarWish {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(uint32, tag = "2")]
    pub index_id: u32,
    #[prost(uint32, tag = "3")]
    pub copies: u32,
    /// The stores that keep one each, once they have a replica. There are fewer than `copies` if cells are lacking.
    #[prost(uint64, repeated, tag = "4")]
    pub keeper_ids: Vec<u64>,
}

impl ColumnarWish {
    pub fn keepers(&self) -> impl Iterator<Item = StoreId> + '_ {
        self.keeper_ids.iter().copied().map(StoreId)
    }

    pub fn is_kept_by(&self, store: StoreId) -> bool {
        self.keeper_ids.contains(&store.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_class_is_named_like_a_dns_label() {
        assert!(["gold", "tenant-7", COLUMNAR_CLASS].into_iter().all(is_class_name));
        assert!(
            !["", "Gold", "-a", "a-", "a b", "é", "a".repeat(64).as_str()].into_iter().any(is_class_name)
        );
    }
}
