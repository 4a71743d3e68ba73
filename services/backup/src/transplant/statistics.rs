//! Translates the statistics of a table for its clone, so that both get the same plans.

use super::target::Transplant;
use super::values::has_ids;
use catalog::statistics::{PartValues, TableCounts};
use catalog::{Descriptor, TableDescriptor, reserved};
use datum::TypeId;
use kv::{Bytes, DomicileId, Key};
use prost::Message;
use std::collections::BTreeMap;

/// A table of the source, and its clone.
pub struct TablePair<'t> {
    old_id: u32,
    old: &'t TableDescriptor,
    new_id: u32,
    new: &'t TableDescriptor,
}

impl Transplant {
    /// Pairs the tables among the source's descriptors with their clones.
    pub fn table_pairs<'t>(&'t self, source: &'t [Descriptor]) -> Vec<TablePair<'t>> {
        let clones: BTreeMap<u32, &TableDescriptor> =
            self.descriptors.iter().filter_map(|own| Some((own.id, own.table()?))).collect();
        let pair = |descriptor: &'t Descriptor| {
            let new_id = self.new_id(descriptor.id)?;
            Some(TablePair {
                old_id: descriptor.id,
                old: descriptor.table()?,
                new_id,
                new: clones.get(&new_id)?,
            })
        };
        source.iter().filter_map(pair).collect()
    }
}

impl TablePair<'_> {
    pub fn old_counts_key(&self) -> Key {
        reserved::counts_key(self.old_id)
    }

    pub fn old_values_key(&self, domicile: DomicileId) -> Key {
        reserved::values_key(domicile, self.old_id, self.old.primary.id)
    }

    /// Whether the values in an old domicile describe rows that are stored there. A job that moves rows erases them only at its end.
    pub fn keeps_values_in(&self, domicile: DomicileId) -> bool {
        self.old.residency_change.is_none() && self.old.primary.domiciles().contains(&domicile)
    }

    /// Returns the clone's row for the source's stored counts. `domiciles` leads from the old to the new.
    pub fn counts_row(&self, stored: Bytes, domiciles: &BTreeMap<u32, u32>) -> Option<(Key, Bytes)> {
        let mut counts = TableCounts::from_stored(stored).filter(|counts| counts.describe(self.new))?;
        for part in &mut counts.parts {
            part.domicile_id = *domiciles.get(&part.domicile_id)?;
        }
        counts.columns.retain_mut(|column| self.retype(column.id, &mut column.type_oid));
        Some((reserved::counts_key(self.new_id), counts.encode_to_vec().into()))
    }

    /// Returns the clone's row for the source's stored values, without the columns whose values hold OIDs.
    pub fn values_row(&self, stored: Bytes, new_domicile: DomicileId) -> Option<(Key, Bytes)> {
        let mut values = PartValues::from_stored(stored)?;
        values.columns.retain_mut(|column| {
            !has_ids(TypeId(column.type_oid)) && self.retype(column.id, &mut column.type_oid)
        });
        Some((
            reserved::values_key(new_domicile, self.new_id, self.new.primary.id),
            values.encode_to_vec().into(),
        ))
    }

    /// Replaces a column's old type by its new one. Returns false if the column was dropped or retyped since it was analysed.
    fn retype(&self, column_id: u32, type_oid: &mut u32) -> bool {
        let type_in = |table: &TableDescriptor| {
            table.columns.iter().find(|column| column.id == column_id).map(|column| column.type_oid)
        };
        let Some(new) = type_in(self.new).filter(|_| type_in(self.old) == Some(*type_oid)) else {
            return false;
        };
        *type_oid = new;
        true
    }
}
