//! What a transaction does to one descriptor.

use catalog::Descriptor;

/// One descriptor before and after a transaction, as it is stored.
#[derive(Clone, Debug)]
pub struct DescriptorChange {
    pub id: u32,
    /// `None`: the transaction makes the object.
    pub before: Option<Descriptor>,
    /// `None`: the transaction removes the row.
    pub after: Option<Descriptor>,
}
