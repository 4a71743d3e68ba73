//! What a transaction does to one descriptor.

use catalog::Descriptor;
use catalog::names::{self, Name};
use std::collections::BTreeSet;

/// One descriptor before and after a transaction, as it is stored.
#[derive(Clone, Debug)]
pub struct DescriptorChange {
    pub id: u32,
    /// `None`: the transaction makes the object.
    pub before: Option<Descriptor>,
    /// `None`: the transaction removes the row.
    pub after: Option<Descriptor>,
}

impl DescriptorChange {
    /// The names that the object has only afterwards.
    pub fn new_names(&self) -> BTreeSet<Name> {
        let [before, after] =
            [&self.before, &self.after].map(|side| side.as_ref()?.kind.as_ref().map(names::of));
        &after.unwrap_or_default() - &before.unwrap_or_default()
    }
}
