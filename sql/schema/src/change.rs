//! What a transaction does to one descriptor, and to the rows of its table.

use catalog::names::{self, Name};
use catalog::{Descriptor, TableDescriptor};
use std::collections::BTreeSet;
use txn::Transaction;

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

/// Whether a transaction may have written or locked a row of the table `id`.
pub(crate) fn has_written(txn: &Transaction, id: u32, table: &TableDescriptor) -> bool {
    table.domiciles().into_iter().any(|domicile| txn.may_have_written(&kv::key::table_span(domicile, id)))
}
