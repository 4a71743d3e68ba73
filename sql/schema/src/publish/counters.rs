//! Moves the counters of sequences whose domicile changes, in the transaction that publishes the change.

use crate::change::DescriptorChange;
use catalog::{Descriptor, DescriptorKind, SequenceDescriptor};
use futures::future::BoxFuture;
use tables::error::SqlResult;
use tables::sequence::{alter::move_counter, key};
use txn::Transaction;

/// Call it once the users of the sequences are gone. Otherwise they would wait for a counter's lock, and its holder for them.
pub fn follow<'a>(txn: &'a Transaction, changes: &'a [DescriptorChange]) -> BoxFuture<'a, SqlResult<()>> {
    Box::pin(async move {
        for change in changes {
            if let Some((old, new)) = sequence(change.before.as_ref()).zip(sequence(change.after.as_ref()))
                && old.domicile_id != new.domicile_id
            {
                move_counter(txn, change.id, old, key(change.id, new)).await?;
            }
        }
        Ok(())
    })
}

fn sequence(descriptor: Option<&Descriptor>) -> Option<&SequenceDescriptor> {
    match descriptor?.kind.as_ref()? {
        DescriptorKind::Sequence(sequence) => Some(sequence),
        _ => None,
    }
}
