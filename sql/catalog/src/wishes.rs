//! How the wishes of a table, for columnar copies and for cells of a class, reach its ranges.
//!
//! ```text
//! TableDescriptor::wishes --same commit--> WishRow --placement driver--> the descriptors of ranges (kv::wishes)
//! ```
//! The rows spare the driver a pass over all descriptors. A table without a wish has none.

use crate::descriptor::{TableDescriptor, TableWishes};
use kv::{DomicileId, Span, key};
use prost::Message;

impl TableDescriptor {
    pub fn columnar_replicas(&self) -> u32 {
        self.wishes.as_ref().map_or(0, |wishes| wishes.columnar_replicas)
    }

    /// Whether one is wished. A read takes the rows of each range whose copy is not there.
    pub fn has_columnar_copy(&self) -> bool {
        self.columnar_replicas() > 0
    }

    pub fn cell_class(&self) -> Option<&str> {
        self.wishes.as_ref().map(|wishes| wishes.cell_class.as_str()).filter(|class| !class.is_empty())
    }

    /// Edits `wishes`, which stays absent while it says nothing.
    pub fn edit_wishes(&mut self, edit: impl FnOnce(&mut TableWishes)) {
        let mut wishes = self.wishes.take().unwrap_or_default();
        edit(&mut wishes);
        self.wishes = (*wishes != TableWishes::default()).then_some(wishes);
    }
}

/// The wishes of a table that has rows, and where those lie.
#[derive(Clone, PartialEq, Message)]
pub struct WishRow {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(uint32, tag = "2")]
    pub database_id: u32,
    #[prost(message, required, tag = "3")]
    pub wishes: TableWishes,
    /// The index that readers use. One that is being built to replace it gets no copy, since its rows come with old timestamps.
    #[prost(uint32, tag = "4")]
    pub primary_id: u32,
    #[prost(uint32, repeated, tag = "5")]
    pub primary_domicile_ids: Vec<u32>,
    #[prost(uint32, repeated, tag = "6")]
    pub domicile_ids: Vec<u32>,
}

impl WishRow {
    pub fn of(table_id: u32, table: &TableDescriptor) -> Option<WishRow> {
        let wishes = table.wishes.as_deref().filter(|_| !table.dropped && !table.is_partitioned())?;
        let ids = |domiciles: Vec<DomicileId>| domiciles.into_iter().map(|domicile| domicile.0).collect();
        Some(WishRow {
            table_id,
            database_id: table.database_id,
            wishes: wishes.clone(),
            primary_id: table.primary.id,
            primary_domicile_ids: ids(table.primary.domiciles()),
            domicile_ids: ids(table.domiciles()),
        })
    }

    /// The keys that are to have columnar copies, by domicile.
    pub fn columnar_spans(&self) -> impl Iterator<Item = Span> + '_ {
        let domiciles = self.primary_domicile_ids.iter().filter(|_| self.wishes.columnar_replicas > 0);
        domiciles.map(|id| key::index_span(DomicileId(*id), self.table_id, self.primary_id))
    }

    /// The keys that are to lie on cells of its class, by domicile. The ends are those of first indexes, so that no empty range
    /// lies between them and a columnar span.
    pub fn class_spans(&self) -> impl Iterator<Item = Span> + '_ {
        let domiciles = self.domicile_ids.iter().filter(|_| !self.wishes.cell_class.is_empty());
        domiciles.map(|id| {
            let start_of = |table| key::index_prefix(DomicileId(*id), table, 1);
            Span::new(start_of(self.table_id), start_of(self.table_id.saturating_add(1)))
        })
    }
}
