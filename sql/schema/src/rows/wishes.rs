//! Writes the rows from which the placement driver learns what tables wish for.

use crate::change::DescriptorChange;
use catalog::wishes::WishRow;
use catalog::{Descriptor, reserved};
use prost::Message;
use tables::error::SqlResult;
use txn::Transaction;

pub(super) async fn write(txn: &Transaction, change: &DescriptorChange) -> SqlResult<()> {
    let row_of = |side: &Option<Descriptor>| WishRow::of(change.id, side.as_ref()?.table()?);
    let (old, new) = (row_of(&change.before), row_of(&change.after));
    match new {
        _ if old == new => {}
        Some(row) => txn.put(reserved::wish_key(change.id), row.encode_to_vec()).await?,
        None => txn.delete(reserved::wish_key(change.id)).await?,
    }
    Ok(())
}
