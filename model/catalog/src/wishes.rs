//! How the wishes of a table, for columnar copies, cells of a class and a number of voters, reach its ranges.
//!
//! ```text
//! TableDescriptor::wishes --same commit--> WishRow --placement driver--> the descriptors of ranges (kv::wishes)
//! ```
//! The rows spare the driver a pass over all descriptors. A table without a wish has none.

use crate::descriptor::{IndexDescriptor, TableDescriptor, TableWishes, VoterWish};
use kv::{DomicileId, Key, Span, key};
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

    /// For all its indexes.
    pub fn voter_wish(&self) -> VoterWish {
        let copies = self.wishes.as_ref().map_or(0, |wishes| wishes.copies);
        VoterWish { cell_class: self.cell_class().unwrap_or_default().to_owned(), copies }
    }

    /// What holds for one of its indexes.
    pub fn voter_wish_of(&self, index: &IndexDescriptor) -> VoterWish {
        let general = self.voter_wish();
        index.wish.as_ref().map(|own| own.or(&general)).unwrap_or(general)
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
    /// Those that have wishes of their own, by ascending id.
    #[prost(message, repeated, tag = "7")]
    pub indexes: Vec<IndexWishRow>,
}

#[derive(Clone, PartialEq, Message)]
pub struct IndexWishRow {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(uint32, repeated, tag = "2")]
    pub domicile_ids: Vec<u32>,
    #[prost(message, required, tag = "3")]
    pub wish: VoterWish,
}

impl WishRow {
    pub fn of(table_id: u32, table: &TableDescriptor) -> Option<WishRow> {
        let ids = |domiciles: Vec<DomicileId>| -> Vec<u32> {
            domiciles.into_iter().map(|domicile| domicile.0).collect()
        };
        let of_index = |index: &IndexDescriptor| {
            let wish = index.wish.as_deref()?.clone();
            Some(IndexWishRow { id: index.id, domicile_ids: ids(index.domiciles()), wish })
        };
        let mut indexes: Vec<IndexWishRow> =
            table.all_indexes().chain(table.other_indexes()).filter_map(of_index).collect();
        indexes.sort_by_key(|index| index.id);
        indexes.dedup_by_key(|index| index.id);
        if table.dropped || table.is_partitioned() || table.wishes.is_none() && indexes.is_empty() {
            return None;
        }

        Some(WishRow {
            table_id,
            database_id: table.database_id,
            wishes: table.wishes.as_deref().cloned().unwrap_or_default(),
            primary_id: table.primary.id,
            primary_domicile_ids: ids(table.primary.domiciles()),
            domicile_ids: ids(table.domiciles()),
            indexes,
        })
    }

    /// The keys that are to have columnar copies, by domicile.
    pub fn columnar_spans(&self) -> impl Iterator<Item = Span> + '_ {
        let domiciles = self.primary_domicile_ids.iter().filter(|_| self.wishes.columnar_replicas > 0);
        domiciles.map(|id| key::index_span(DomicileId(*id), self.table_id, self.primary_id))
    }

    /// The keys about whose voters something is wished. The spans are disjoint. Their ends are the starts of indexes, so that no empty
    /// range lies between them and a columnar span.
    pub fn voter_spans(&self) -> Vec<(Span, VoterWish)> {
        let general = VoterWish { cell_class: self.wishes.cell_class.clone(), copies: self.wishes.copies };
        let mut spans = Vec::new();
        for domicile_id in &self.domicile_ids {
            let start_of =
                |table, index| Key::from(key::index_prefix(DomicileId(*domicile_id), table, index));
            let mut rest = start_of(self.table_id, 1);
            for index in self.indexes.iter().filter(|index| index.domicile_ids.contains(domicile_id)) {
                let [start, end] =
                    [index.id, index.id.saturating_add(1)].map(|id| start_of(self.table_id, id));
                spans.push((Span::new(rest, start.clone()), general.clone()));
                spans.push((Span::new(start, end.clone()), index.wish.or(&general)));
                rest = end;
            }
            spans.push((Span::new(rest, start_of(self.table_id.saturating_add(1), 1)), general.clone()));
        }

        spans.retain(|(span, wish)| span.start < span.end && !wish.is_none());
        spans
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_keeps_of_its_table_what_it_leaves_open() {
        let wish = |class: &str, copies| VoterWish { cell_class: class.to_owned(), copies };
        let index = |id, wish| IndexDescriptor { id, domicile_id: 16, wish, ..Default::default() };
        let mut table = TableDescriptor {
            primary: index(1, None),
            indexes: vec![index(3, None), index(2, Some(Box::new(wish("gold", 0))))],
            domicile_id: 16,
            ..Default::default()
        };
        let spans = |table: &TableDescriptor| WishRow::of(100, table).unwrap().voter_spans();
        let start = |table, index| key::index_prefix(DomicileId(16), table, index);
        let second = Span::new(start(100, 2), start(100, 3));
        assert_eq!(spans(&table), [(second.clone(), wish("gold", 0))]);

        table.edit_wishes(|wishes| wishes.copies = 5);
        let (before, after) =
            (Span::new(start(100, 1), start(100, 2)), Span::new(start(100, 3), start(101, 1)));
        assert_eq!(spans(&table), [(before, wish("", 5)), (second, wish("gold", 5)), (after, wish("", 5))]);
    }
}
