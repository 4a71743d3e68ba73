//! What an index may have beyond columns: expressions, a predicate, an access method, and a check that may be deferred.

use crate::descriptor::{IndexColumn, IndexDescriptor, TableDescriptor};
use crate::foreign_key::Timing;
use datum::operator_class::{OperatorClass, gist};
use datum::{SqlType, TypeId, inverted};

/// The access method that CREATE INDEX named. All are stored and read as btrees, but GIN, GiST with an inverting class, and the
/// two methods of a vector index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Method {
    Btree = 0,
    Hash = 1,
    Brin = 2,
    Gin = 3,
    Gist = 410,
    SpGist = 411,
    Hnsw = 412,
    Ivfflat = 413,
}

impl Method {
    pub const ALL: [Method; 8] = [
        Method::Btree,
        Method::Hash,
        Method::Gin,
        Method::Brin,
        Method::Gist,
        Method::SpGist,
        Method::Hnsw,
        Method::Ivfflat,
    ];

    /// Whether it builds a vector index. The extension `vector` has these methods.
    pub fn is_vector(self) -> bool {
        matches!(self, Method::Hnsw | Method::Ivfflat)
    }

    /// The method whose classes apply to the key at a position, of so many. A vector index orders its leading keys as a btree does.
    pub fn of_key(self, position: usize, keys: usize) -> Method {
        if self.is_vector() && position + 1 < keys { Method::Btree } else { self }
    }

    pub fn name(self) -> &'static str {
        match self {
            Method::Btree => "btree",
            Method::Hash => "hash",
            Method::Brin => "brin",
            Method::Gin => "gin",
            Method::Gist => "gist",
            Method::SpGist => "spgist",
            Method::Hnsw => "hnsw",
            Method::Ivfflat => "ivfflat",
        }
    }

    /// The operator classes of GiST, SP-GiST or a vector index; none of another method.
    pub fn tree_classes(self) -> &'static [OperatorClass] {
        match self {
            Method::Gist | Method::SpGist | Method::Hnsw | Method::Ivfflat => {
                OperatorClass::of_method(self.name())
            }
            Method::Btree | Method::Hash | Method::Brin | Method::Gin => &[],
        }
    }

    /// In `pg_am`.
    pub fn oid(self) -> u32 {
        match self {
            Method::Btree => 403,
            Method::Hash => 405,
            Method::Brin => 3580,
            Method::Gin => 2742,
            Method::Gist => 783,
            Method::SpGist => 4000,
            Method::Hnsw => 15_848,
            Method::Ivfflat => 15_849,
        }
    }
}

/// What follows the columns in the keys of a unique index (`row`). It never changes under one index id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum KeyForm {
    /// Nothing. In a deferrable index, as releases 0.6 to 0.8 made it, the key is then a prefix of those that wait for their check.
    Plain = 0,
    /// A mark that says whether the row's primary key follows. It is the form of deferrable indexes.
    Marked = 1,
    /// Always the row's primary key, so the index can hold the duplicates that a plain deferrable one has let in. Writers search it
    /// as they search that of an exclusion constraint.
    Searched = 2,
}

/// An immutable expression over a row: a key of an index, or its predicate.
#[derive(Clone, PartialEq, prost::Message)]
pub struct IndexExpression {
    /// It names columns by their ids (`IndexExpression::alias`), so that it means the same whatever they are called.
    #[prost(string, tag = "1")]
    pub sql: String,
    #[prost(uint32, repeated, tag = "2")]
    pub column_ids: Vec<u32>,
    #[prost(uint32, tag = "3")]
    pub type_oid: u32,
    /// Of a key: its name in `pg_attribute`.
    #[prost(string, tag = "4")]
    pub name: String,
    /// Set in a key of which the index holds sort keys. `type_oid` is then theirs.
    #[prost(message, optional, boxed, tag = "430")]
    pub sort_keys: Option<Box<crate::collation::SortKeys>>,
    /// The routines that it calls, as they were when its entries were made.
    #[prost(message, optional, boxed, tag = "545")]
    pub routines: Option<Box<crate::routine_copies::RoutineCopies>>,
    /// Its functions are declared IMMUTABLE, but their bodies may give other results later. Nothing evaluates it.
    #[prost(bool, tag = "790")]
    pub is_mutable: bool,
}

impl IndexExpression {
    /// What `sql` calls a column.
    pub fn alias(column_id: u32) -> String {
        format!("c{column_id}")
    }
}

impl IndexColumn {
    pub fn sql_type(&self, table: &TableDescriptor) -> SqlType {
        match &self.expression {
            Some(expression) => TypeId(expression.type_oid).plain(),
            None => table.column(self.column_id).map_or(TypeId::UNKNOWN.plain(), |column| column.sql_type()),
        }
    }

    /// Its class as a key of a GiST, SP-GiST or vector index.
    pub fn tree_class(&self, table: &TableDescriptor, method: Method) -> Option<&'static OperatorClass> {
        let ty = self.declared().sql_type(table).id;
        method.tree_classes().iter().find(|class| match self.operator_class {
            0 => class.is_default && class.is_native_to(ty),
            named => class.oid == named,
        })
    }

    /// Its class as a key of a GIN, GiST or SP-GiST index.
    pub fn listed_class(&self, table: &TableDescriptor, method: Method) -> Option<&'static OperatorClass> {
        match method {
            Method::Gin => inverted::Class::listed(self.sql_type(table).id, self.operator_class),
            _ => self.tree_class(table, method),
        }
    }

    /// Its class as a key of an inverted index.
    pub fn inverted_class(&self, table: &TableDescriptor) -> inverted::Class {
        let knows_only_ascii = || table.collation(datum::collation::DEFAULT).is_some_and(|own| own.is_ascii);
        match inverted::Class::of(self.sql_type(table).id, self.operator_class) {
            inverted::Class::Trigrams if knows_only_ascii() => inverted::Class::AsciiTrigrams,
            class => class,
        }
    }
}

impl IndexDescriptor {
    /// Whether a row has an entry for each term of its keys.
    pub fn is_inverted(&self) -> bool {
        match self.method() {
            Method::Gist => {
                !self.is_exclusion && self.columns.iter().any(|key| gist::is_inverting(key.operator_class))
            }
            method => method == Method::Gin,
        }
    }

    pub fn is_vector(&self) -> bool {
        self.method().is_vector()
    }

    /// Whether it takes more than a row's columns to tell its entries.
    pub fn is_computed(&self) -> bool {
        self.is_inverted() || self.is_vector() || self.expressions().next().is_some()
    }

    /// Whether each row has exactly one entry.
    pub fn is_total(&self) -> bool {
        self.predicate.is_none() && !self.is_inverted() && !self.is_invalid()
    }

    /// Whether it exists only as a definition, because its entries could come to disagree with the rows. It has none.
    pub fn is_invalid(&self) -> bool {
        self.expressions().any(|expression| expression.is_mutable)
    }

    pub fn is_deferrable(&self) -> bool {
        self.timing() != Timing::NotDeferrable
    }

    /// Whether it is a deferrable index in the form of releases 0.6 to 0.8, which the store may misread.
    pub fn has_prefix_keys(&self) -> bool {
        self.unique && self.is_deferrable() && self.key_form() == KeyForm::Plain
    }

    /// Whether no two rows have the same key even within a transaction.
    pub fn is_always_unique(&self) -> bool {
        self.unique && !self.is_deferrable()
    }

    /// Whether it stands behind `Feature::ComputedIndexes`.
    pub fn is_gated(&self) -> bool {
        self.is_computed()
            || self.nulls_not_distinct
            || self.is_exclusion
            || self.is_deferrable()
            || self.method() != Method::Btree
    }

    /// Those of its keys, then its predicate.
    pub fn expressions(&self) -> impl Iterator<Item = &IndexExpression> {
        self.columns.iter().filter_map(|key| key.expression.as_ref()).chain(self.predicate.as_deref())
    }

    pub fn expressions_mut(&mut self) -> impl Iterator<Item = &mut IndexExpression> {
        self.columns.iter_mut().filter_map(|key| key.expression.as_mut()).chain(self.predicate.as_deref_mut())
    }

    /// The columns that entries are computed from and need not hold. One may come twice.
    pub fn input_column_ids(&self) -> impl Iterator<Item = u32> {
        let split = self
            .columns
            .iter()
            .filter(|key| (self.is_inverted() || self.is_vector()) && key.expression.is_none());
        split.map(|key| key.column_id).chain(self.expressions().flat_map(|e| e.column_ids.iter().copied()))
    }
}

impl TableDescriptor {
    /// The index of the PRIMARY KEY constraint.
    pub fn primary_key(&self) -> Option<&IndexDescriptor> {
        let deferrable = self.indexes.iter().find(|index| index.stands_for_primary && index.constraint);
        deferrable.or_else(|| (!self.has_hidden_primary()).then_some(&self.primary))
    }

    /// The names of its constraints that have WITHOUT OVERLAPS or PERIOD.
    pub fn temporal_keys(&self) -> impl Iterator<Item = &String> {
        let unique = self.indexes.iter().filter(|index| index.without_overlaps).map(|index| &index.name);
        unique.chain(self.foreign_keys.iter().filter(|key| key.has_period).map(|key| &key.name))
    }

    pub fn is_primary_key(&self, index: &IndexDescriptor) -> bool {
        self.primary_key().is_some_and(|key| key.id == index.id)
    }
}

/// Whether a table has an index that stands behind `Feature::ComputedIndexes`.
pub(crate) fn has_gated_index(table: &TableDescriptor) -> bool {
    let includes = |key: &IndexDescriptor| key.constraint && !key.stored_column_ids.is_empty();
    let is_primary = |index: &&IndexDescriptor| table.indexes.iter().all(|other| other.id != index.id);
    table.occupied_indexes().any(IndexDescriptor::is_gated)
        || table.all_indexes().filter(is_primary).any(includes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClusterVersion, DescriptorKind};

    #[test]
    fn the_previous_release_gets_no_index_that_it_would_misread() {
        let admits = |version: ClusterVersion, index: &IndexDescriptor| {
            let table = TableDescriptor { indexes: vec![index.clone()], ..Default::default() };
            version.admit(100, DescriptorKind::Table(table)).is_ok()
        };
        let plain = IndexDescriptor { stored_column_ids: vec![1], ..Default::default() };
        assert!(admits(ClusterVersion::V0_5, &plain));

        let computed = IndexColumn { expression: Some(IndexExpression::default()), ..Default::default() };
        for index in [
            IndexDescriptor { columns: vec![computed], ..plain.clone() },
            IndexDescriptor { predicate: Some(Box::default()), ..plain.clone() },
            IndexDescriptor { nulls_not_distinct: true, ..plain.clone() },
            IndexDescriptor { is_exclusion: true, ..plain.clone() },
            IndexDescriptor { method: Method::Hash as i32, ..plain.clone() },
            IndexDescriptor { timing: Timing::InitiallyImmediate as i32, ..plain.clone() },
        ] {
            assert!(
                !admits(ClusterVersion::V0_5, &index) && admits(ClusterVersion::V0_6, &index),
                "{index:?}"
            );
        }

        for form in [KeyForm::Marked, KeyForm::Searched] {
            let index = IndexDescriptor { key_form: form as i32, ..plain.clone() };
            assert!(!admits(ClusterVersion::V0_8, &index) && admits(ClusterVersion::V0_9, &index));
        }
    }
}
