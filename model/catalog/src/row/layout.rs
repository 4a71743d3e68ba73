//! What a cell must know to read some columns of an index: a table's descriptor without names, rights and constraints.

use super::IndexCodec;
use crate::vector_index::CODE_COLUMN;
use crate::{CatalogError, ColumnDescriptor, IndexDescriptor, TableDescriptor};
use prost::Message;

/// How the entries of one index are laid out.
#[derive(Clone, PartialEq, Message)]
pub struct Layout {
    #[prost(uint32, tag = "1")]
    table_id: u32,
    /// The index is its only secondary one, or else its primary one.
    #[prost(message, required, tag = "2")]
    table: TableDescriptor,
}

impl Layout {
    /// Keeps the columns of `column_ids`, and those of the keys.
    pub fn new(
        table_id: u32,
        table: &TableDescriptor,
        index: &IndexDescriptor,
        column_ids: &[u32],
    ) -> Layout {
        let holds_rows =
            index.id == table.primary.id || table.new_primary.as_ref().is_some_and(|new| new.id == index.id);
        let bare = |index: &IndexDescriptor| IndexDescriptor {
            id: index.id,
            unique: index.unique,
            key_form: index.key_form,
            method: index.method,
            columns: index.columns.clone(),
            shard_column_id: index.shard_column_id,
            buckets: index.buckets,
            ..Default::default()
        };
        let read = IndexDescriptor {
            domicile_id: index.domicile_id,
            partitions: index.partitions.clone(),
            region_column_id: index.region_column_id,
            stored_column_ids: column_ids
                .iter()
                .copied()
                .filter(|id| index.stored_column_ids.contains(id))
                .collect(),
            ..bare(index)
        };
        let (primary, indexes) =
            if holds_rows { (read, vec![]) } else { (bare(table.primary_of(index)), vec![read]) };

        let is_key = |id| primary.key_columns().chain(index.key_columns()).any(|key| key.column_id == id);
        let is_kept = |id| column_ids.contains(&id) || id == index.region_column_id || is_key(id);
        let columns =
            table.columns.iter().filter(|column| is_kept(column.id)).map(|column| ColumnDescriptor {
                id: column.id,
                type_oid: column.type_oid,
                typmod: column.typmod,
                missing_value: column.missing_value.clone(),
                ..Default::default()
            });
        let columns: Vec<_> = columns.collect();
        // A composite type may need any other type but a domain.
        let has_rows = columns.iter().filter_map(ColumnDescriptor::declared_type).any(|ty| !ty.is_enum());
        let is_needed = |id: u32| {
            has_rows && !datum::TypeId(id).is_domain() || columns.iter().any(|c| c.enum_id() == Some(id))
        };
        let enums = table.enums.iter().filter(|used| is_needed(used.type_id)).cloned().collect();
        Layout { table_id, table: TableDescriptor { columns, primary, indexes, enums, ..Default::default() } }
    }

    /// # Errors
    /// `MalformedDescriptor`.
    pub fn codec(&self) -> Result<IndexCodec, CatalogError> {
        IndexCodec::new(self.table_id, &self.table, self.table.indexes.first().unwrap_or(&self.table.primary))
    }

    /// A column, and its position for the codec.
    pub fn column(&self, id: u32) -> Option<(usize, &ColumnDescriptor)> {
        if id == CODE_COLUMN.id {
            return Some((self.table.indexes.first()?.code_position(&self.table)?, &*CODE_COLUMN));
        }
        self.table.columns.iter().enumerate().find(|(_, column)| column.id == id)
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Layout> {
        Layout::decode(bytes).ok()
    }
}
