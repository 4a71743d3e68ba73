//! The eraser's queue. The commit that drops an object, or takes an index out of a descriptor, notes here what is to be deleted.

use crate::change::DescriptorChange;
use catalog::{Descriptor, DescriptorKind, TableDescriptor, reserved};
use kv::{DomicileId, Key, Span, Timestamp, encoding, key};
use prost::Message;
use std::collections::BTreeSet;
use tables::error::SqlResult;
use txn::Transaction;

/// What one change of an object has left behind.
#[derive(Clone, PartialEq, Message)]
pub struct Garbage {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    /// That of the descriptor after the change.
    #[prost(uint64, tag = "2")]
    pub version: u64,
    /// Empty: the whole object, and last its descriptor.
    #[prost(uint32, repeated, tag = "3")]
    pub index_ids: Vec<u32>,
    /// Those in which it is not erased yet.
    #[prost(uint32, repeated, tag = "4")]
    pub domicile_ids: Vec<u32>,
    /// Some of the indexes are in no descriptor, so all domiciles of this database are still to be added; 0: none.
    #[prost(uint32, tag = "5")]
    pub anywhere_in_database: u32,
    #[prost(bool, tag = "6")]
    pub is_sequence: bool,
    #[prost(message, required, tag = "7")]
    pub since: Timestamp,
}

impl Garbage {
    pub fn key(&self) -> Key {
        let mut out = key::system_row(reserved::TABLE_GARBAGE, u64::from(self.id)).to_vec();
        encoding::put_u64(&mut out, self.version);
        out.into()
    }

    /// What a change leaves behind. Without `before`, that is all that the object ever had and has no more.
    pub fn of(before: Option<&Descriptor>, after: Option<&Descriptor>, since: Timestamp) -> Option<Garbage> {
        let newest = after.or(before)?;
        let version = newest.version + u64::from(after.is_none());
        let mut garbage = Garbage { id: newest.id, version, since, ..Default::default() };

        match newest.kind.as_ref()? {
            DescriptorKind::Sequence(sequence) if sequence.dropped || after.is_none() => {
                Some(Garbage { is_sequence: true, domicile_ids: vec![sequence.domicile_id], ..garbage })
            }
            DescriptorKind::Table(new) => {
                let old = match before.and_then(|before| before.kind.as_ref()) {
                    Some(DescriptorKind::Table(old)) => Some(old),
                    _ => None,
                };
                let is_dropped = new.dropped || after.is_none();
                let is_gone = |id: u32| !new.occupied_indexes().any(|index| index.id == id);

                let known = old.into_iter().chain([new]).flat_map(TableDescriptor::occupied_indexes);
                let gone: Vec<_> = known.filter(|index| is_dropped || is_gone(index.id)).collect();
                let domiciles: BTreeSet<_> = gone.iter().flat_map(|index| index.domiciles()).collect();
                garbage.domicile_ids = domiciles.into_iter().map(|domicile| domicile.0).collect();

                let made = old.map_or(new.index_id_min.max(1), |old| old.next_index_id)..new.next_index_id;
                let mut ids: BTreeSet<u32> = made.filter(|id| is_gone(*id)).collect();
                if !ids.is_empty() {
                    garbage.anywhere_in_database = new.database_id;
                }
                if is_dropped {
                    return Some(garbage);
                }
                ids.extend(gone.iter().map(|index| index.id));
                (!ids.is_empty()).then(|| Garbage { index_ids: ids.into_iter().collect(), ..garbage })
            }
            _ => None,
        }
    }

    /// The keys to delete in one domicile, as far as the `stored` object has no use for them.
    pub fn spans(&self, domicile: DomicileId, stored: Option<&DescriptorKind>) -> Vec<Span> {
        let mut ids = self.index_ids.clone();
        match stored {
            Some(DescriptorKind::Table(table)) if !table.dropped => {
                ids.retain(|id| !table.occupied_indexes().any(|index| index.id == *id));
            }
            _ if self.is_sequence => return vec![Span::point(reserved::sequence_key(domicile, self.id))],
            _ if ids.is_empty() => return vec![key::table_span(domicile, self.id)],
            _ => {}
        }
        ids.into_iter().map(|id| key::index_span(domicile, self.id, id)).collect()
    }
}

pub fn span() -> Span {
    key::index_span(DomicileId::SYSTEM, reserved::TABLE_GARBAGE, 1)
}

/// Buffers the queue's rows for the changes that `txn` is about to commit.
pub async fn note(txn: &Transaction, changes: &[DescriptorChange]) -> SqlResult<()> {
    for change in changes {
        if let Some(garbage) = Garbage::of(change.before.as_ref(), change.after.as_ref(), txn.write_ts()) {
            txn.put(garbage.key(), garbage.encode_to_vec()).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::IndexDescriptor;

    /// Index n lies in domicile 10 + n.
    fn table(index_ids: &[u32], next_index_id: u32) -> Descriptor {
        let index = |id: &u32| IndexDescriptor { id: *id, domicile_id: 10 + id, ..Default::default() };
        let (primary, indexes) = (index(&index_ids[0]), index_ids[1..].iter().map(index).collect());
        let table = TableDescriptor { database_id: 7, primary, indexes, next_index_id, ..Default::default() };
        Descriptor::new(20_000, DescriptorKind::Table(table))
    }

    fn left_by(before: &Descriptor, after: &Descriptor) -> Option<Garbage> {
        Garbage::of(Some(before), Some(after), Timestamp::ZERO)
    }

    #[test]
    fn an_index_is_queued_once_by_the_change_that_removes_it() {
        let garbage = left_by(&table(&[1, 2], 3), &table(&[1], 3)).unwrap();
        assert_eq!(
            (garbage.index_ids, garbage.domicile_ids, garbage.anywhere_in_database),
            (vec![2], vec![12], 0)
        );
        assert_eq!(left_by(&table(&[1], 3), &table(&[1, 3], 4)), None);
    }

    #[test]
    fn an_index_that_was_never_stored_is_erased_everywhere_unless_it_appears() {
        let garbage = left_by(&table(&[1], 2), &table(&[1], 4)).unwrap();
        assert_eq!((&garbage.index_ids[..], garbage.anywhere_in_database), (&[2, 3][..], 7));

        let spans = garbage.spans(DomicileId(11), table(&[1, 3], 4).kind.as_ref());
        assert_eq!(spans, [key::index_span(DomicileId(11), 20_000, 2)]);
    }
}
