//! Writes the rows from which the scheduler learns which tables have rows that expire.

use crate::change::DescriptorChange;
use catalog::Descriptor;
use catalog::scheduler::ExpiringTable;
use prost::Message;
use tables::error::SqlResult;
use txn::Transaction;

pub(super) async fn write(txn: &Transaction, change: &DescriptorChange) -> SqlResult<()> {
    let row_of = |side: &Option<Descriptor>| ExpiringTable::of(change.id, side.as_ref()?.table()?);
    match (row_of(&change.before), row_of(&change.after)) {
        (old, Some(new)) if old.as_ref() != Some(&new) => txn.put(new.key(), new.encode_to_vec()).await?,
        (Some(old), None) => txn.delete(old.key()).await?,
        _ => {}
    }
    Ok(())
}
