//! Declarative partitioning as descriptors hold it (docs/adr).
//!
//! A *partitioned table* has columns, indexes and constraints, but no rows. Its *partitions* are tables of their own, whose columns
//! answer to the parent's by name. The parent lists them with their bounds, so a statement loads only those that it reads.

use crate::CatalogError;
use crate::collation::SortKeys;
use crate::descriptor::{ColumnDescriptor, ConstraintDescriptor, ElementState, IndexColumn, TableDescriptor};
use datum::{Datum, TypeId, compare::compare, value_format};
use kv::Bytes;
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// Levels of partitioned tables above a partition.
pub const LEVELS_MAX: usize = 32;

/// The names of the check in which a partition repeats its own bound and those above it. They are too long for an identifier.
/// The second one says that the check has last changed because a default partition got a sibling.
pub const BOUND_CHECK: &str =
    "partition constraint, which follows from the bounds of the table and its parents";
pub const UPDATED_BOUND_CHECK: &str =
    "updated partition constraint, which keeps the rows of siblings out of a default partition";

pub fn is_bound_check(name: &str) -> bool {
    name == BOUND_CHECK || name == UPDATED_BOUND_CHECK
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Strategy {
    Range = 0,
    List = 1,
    Hash = 2,
}

impl Strategy {
    pub const ALL: [Strategy; 3] = [Strategy::Range, Strategy::List, Strategy::Hash];

    pub fn name(self) -> &'static str {
        match self {
            Strategy::Range => "range",
            Strategy::List => "list",
            Strategy::Hash => "hash",
        }
    }
}

/// PARTITION BY.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Partitioning {
    #[prost(enumeration = "Strategy", tag = "1")]
    pub strategy: i32,
    #[prost(message, repeated, tag = "2")]
    pub keys: Vec<IndexColumn>,
    /// In the order of `Bound::order`.
    #[prost(message, repeated, tag = "3")]
    pub members: Vec<Member>,
    /// By the position of each key that does not compare by its bytes. See `partition_order`.
    #[prost(btree_map = "uint32, message", tag = "105")]
    pub sort_keys: BTreeMap<u32, SortKeys>,
    /// Present if new partitions are REGIONAL BY ROW. The table itself has no region column, because it stores no rows.
    #[prost(message, optional, tag = "106")]
    pub by_row: Option<PartitionsByRow>,
}

/// How the partitions of a table choose the region of each row.
#[derive(Clone, PartialEq, prost::Message)]
pub struct PartitionsByRow {
    /// The column of REGIONAL BY ROW AS; 0: each partition's hidden one.
    #[prost(uint32, tag = "1")]
    pub column_id: u32,
    /// The call of their residency policy, written as `TableDescriptor::watched_residency`.
    #[prost(string, optional, tag = "2")]
    pub residency_sql: Option<String>,
}

/// A partition as its parent lists it.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Member {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    /// See `Bound::encode`.
    #[prost(bytes = "bytes", tag = "2")]
    pub bound: Bytes,
}

/// What a partition knows of its parent.
#[derive(Clone, PartialEq, prost::Message)]
pub struct PartitionOf {
    #[prost(uint32, tag = "1")]
    pub parent_id: u32,
    /// The OID of each index and foreign key that stands for one of the parent's, with the OID of that. Either may have gone.
    #[prost(btree_map = "uint32, uint32", tag = "2")]
    pub inherited: BTreeMap<u32, u32>,
    /// The tables above it whose `referenced_by` lists a table, the topmost first.
    #[prost(uint32, repeated, tag = "120")]
    pub referenced_above: Vec<u32>,
    /// The indexes in `inherited` that it had before they came to stand for the parent's. Only `connoinherit` depends on that.
    #[prost(uint32, repeated, tag = "121")]
    pub adopted: Vec<u32>,
}

/// One column of an end of a range.
#[derive(Clone, Debug)]
pub enum Edge {
    Min,
    Value(Datum),
    Max,
}

/// Which rows a partition takes.
#[derive(Clone, Debug)]
pub enum Bound {
    Default,
    List(Vec<Datum>),
    /// From the first key on, up to the second one.
    Range(Vec<Edge>, Vec<Edge>),
    Hash {
        modulus: u32,
        remainder: u32,
    },
}

impl Edge {
    pub fn value(&self) -> Option<&Datum> {
        if let Edge::Value(value) = self { Some(value) } else { None }
    }

    fn rank(&self) -> u8 {
        match self {
            Edge::Min => 0,
            Edge::Value(_) => 1,
            Edge::Max => 2,
        }
    }
}

/// Orders ends of ranges over keys of these types.
pub fn compare_edges(types: &[TypeId], a: &[Edge], b: &[Edge]) -> Ordering {
    let mut columns = types.iter().zip(a.iter().zip(b)).map(|(ty, pair)| match pair {
        (Edge::Value(a), Edge::Value(b)) => compare(*ty, a, b),
        (a, b) => a.rank().cmp(&b.rank()),
    });
    columns.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
}

impl Bound {
    /// A letter for the kind, then the values in `datum::value_format`. Each edge has its rank in front.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        match self {
            Bound::Default => out.push(b'd'),
            Bound::List(values) => {
                out.push(b'l');
                values.iter().for_each(|value| value_format::encode(&mut out, value));
            }
            Bound::Range(from, to) => {
                out.push(b'r');
                for edge in from.iter().chain(to) {
                    out.push(edge.rank());
                    edge.value().into_iter().for_each(|value| value_format::encode(&mut out, value));
                }
            }
            Bound::Hash { modulus, remainder } => {
                out.push(b'h');
                [modulus, remainder]
                    .into_iter()
                    .for_each(|n| value_format::put_varint(&mut out, u64::from(*n)));
            }
        }
        out.into()
    }

    /// The order of a table's partitions: by their least values, and the default one last.
    pub fn order(&self, other: &Bound, types: &[TypeId]) -> Ordering {
        let least = |values: &[Datum]| {
            values.iter().min_by(|a, b| compare(types[0], a, b)).cloned().unwrap_or(Datum::Null)
        };
        match (self, other) {
            (Bound::List(a), Bound::List(b)) => compare(types[0], &least(a), &least(b)),
            (Bound::Range(a, _), Bound::Range(b, _)) => compare_edges(types, a, b),
            (Bound::Hash { modulus: a, remainder: x }, Bound::Hash { modulus: b, remainder: y }) => {
                (a, x).cmp(&(b, y))
            }
            (a, b) => matches!(a, Bound::Default).cmp(&matches!(b, Bound::Default)),
        }
    }

    /// Whether a row could meet both.
    pub fn overlaps(&self, other: &Bound, types: &[TypeId]) -> bool {
        match (self, other) {
            (Bound::List(a), Bound::List(b)) => {
                a.iter().any(|a| b.iter().any(|b| compare(types[0], a, b).is_eq()))
            }
            (Bound::Range(a, x), Bound::Range(b, y)) => {
                compare_edges(types, a, y).is_lt() && compare_edges(types, b, x).is_lt()
            }
            (Bound::Hash { modulus: a, remainder: x }, Bound::Hash { modulus: b, remainder: y }) => {
                x % a.min(b) == y % a.min(b)
            }
            (a, b) => matches!((a, b), (Bound::Default, Bound::Default)),
        }
    }
}

impl Member {
    pub fn is_default(&self) -> bool {
        self.bound[..] == *b"d"
    }

    /// Values of enum types come without their labels.
    ///
    /// # Errors
    /// The descriptor is malformed.
    pub fn bound(&self) -> Result<Bound, CatalogError> {
        let malformed =
            || datum::DatumError::Internal(format!("the bound of partition {} is malformed", self.table_id));
        let (kind, mut rest) = self.bound.split_first().ok_or_else(malformed)?;
        Ok(match kind {
            b'd' => Bound::Default,
            b'l' => {
                let values =
                    std::iter::from_fn(|| (!rest.is_empty()).then(|| value_format::decode(&mut rest)));
                Bound::List(values.collect::<Result<_, _>>()?)
            }
            b'r' => {
                let mut from = Vec::new();
                while let Some(rank) = rest.split_off_first() {
                    from.push(match rank {
                        0 => Edge::Min,
                        1 => Edge::Value(value_format::decode(&mut rest)?),
                        _ => Edge::Max,
                    });
                }
                let to = from.split_off(from.len() / 2);
                Bound::Range(from, to)
            }
            b'h' => {
                let (modulus, remainder) =
                    (value_format::take_varint(&mut rest)?, value_format::take_varint(&mut rest)?);
                let modulus =
                    u32::try_from(modulus).ok().filter(|_| remainder < modulus).ok_or_else(malformed)?;
                Bound::Hash { modulus, remainder: remainder as u32 }
            }
            _ => return Err(malformed().into()),
        })
    }
}

impl TableDescriptor {
    pub fn partitions_by_row(&self) -> Option<&PartitionsByRow> {
        self.partitioning.as_ref()?.by_row.as_ref()
    }

    /// The calls of residency policies that fill no column of its own: the watched one, and that of its partitions.
    pub fn residency_calls_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let of_partitions =
            self.partitioning.iter_mut().flat_map(|by| &mut by.by_row).flat_map(|it| &mut it.residency_sql);
        self.watched_residency.iter_mut().chain(of_partitions)
    }

    pub fn is_partitioned(&self) -> bool {
        self.partitioning.is_some()
    }

    /// Whether it is a partitioned table or a partition.
    pub fn is_in_partition_tree(&self) -> bool {
        self.partitioning.is_some() || self.partition_of.is_some()
    }

    pub fn parent_id(&self) -> Option<u32> {
        self.partition_of.as_ref().map(|of| of.parent_id)
    }

    /// The tables above a partition to which foreign keys refer.
    pub fn referenced_above(&self) -> &[u32] {
        self.partition_of.as_ref().map_or(&[], |of| &of.referenced_above)
    }

    /// Its own partitions, without theirs.
    pub fn members(&self) -> &[Member] {
        self.partitioning.as_ref().map_or(&[], |by| &by.members)
    }

    pub fn partition_keys(&self) -> &[IndexColumn] {
        self.partitioning.as_ref().map_or(&[], |by| &by.keys)
    }

    pub fn partition_key_types(&self) -> Vec<TypeId> {
        self.partition_keys().iter().map(|key| key.sql_type(self).id).collect()
    }

    /// Whether a key is the column, or is computed from it.
    pub fn is_partitioned_by(&self, column_id: u32) -> bool {
        let reads = |key: &IndexColumn| key.expression.iter().any(|e| e.column_ids.contains(&column_id));
        self.partition_keys().iter().any(|key| key.column_id == column_id || reads(key))
    }

    /// The OID of the parent's index or foreign key for which one of its own stands.
    pub fn inherited_from(&self, oid: u32) -> Option<u32> {
        self.partition_of.as_ref()?.inherited.get(&oid).copied()
    }

    /// Its index that stands for one of its parent's.
    pub fn index_for(&self, parent_oid: u32) -> Option<&crate::IndexDescriptor> {
        self.all_indexes()
            .find(|index| index.is_named() && self.inherited_from(index.oid) == Some(parent_oid))
    }

    /// The checks that somebody has declared.
    pub fn declared_checks(&self) -> impl Iterator<Item = &ConstraintDescriptor> {
        self.checks.iter().filter(|check| !is_bound_check(&check.name))
    }

    /// Its written column that answers to one of a table above or below it. A row id and the key of SHARD BY are each table's own.
    pub fn shared_column(&self, other: &ColumnDescriptor) -> Option<&ColumnDescriptor> {
        let is_written = |column: &ColumnDescriptor| column.element_state() != ElementState::DeleteOnly;
        let is_alike = |own: &ColumnDescriptor| match (own.hidden, other.hidden) {
            (true, true) => {
                let is_internal = Some(own.id) == self.row_id() || own.id == self.primary.policy_column_id();
                !is_internal && !own.name.is_empty() && own.sql_type() == other.sql_type()
            }
            (a, b) => a == b,
        };
        self.columns
            .iter()
            .find(|own| own.name == other.name && is_written(own) && is_written(other) && is_alike(own))
    }

    /// The position of `shared_column`.
    pub fn shared_position(&self, other: &ColumnDescriptor) -> Option<usize> {
        let id = self.shared_column(other)?.id;
        self.columns.iter().position(|column| column.id == id)
    }

    /// The written columns of a partition that a table above it lacks, such as its row id and its region.
    pub fn columns_beyond<'t>(
        &'t self,
        above: &'t TableDescriptor,
    ) -> impl Iterator<Item = &'t ColumnDescriptor> {
        let written = self.columns.iter().filter(|column| column.element_state() != ElementState::DeleteOnly);
        written.filter(move |column| {
            above.shared_column(column).and_then(|other| self.shared_column(other)).is_none()
        })
    }
}
