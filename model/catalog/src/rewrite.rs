//! A rewrite: a table gets a new *shape* (columns, indexes and constraints), and every row is converted into it.
//!
//! The new shape has indexes of its own, so the old one stays whole until one edit of the descriptor switches to the new one.
//! Columns keep their ids, and with them their positions, comments and sequences.

use crate::descriptor::{
    ColumnDescriptor, Descriptor, DescriptorKind, IndexDescriptor, SequenceDescriptor, TableDescriptor,
};
use datum::TypeId;
use prost::Message;
use std::mem::swap;

/// How far a rewrite has come, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum RewriteStage {
    /// The view of the statement that declares the rewrite: the table has its new shape. This stage is never stored.
    Draft = 0,
    /// Writers ignore the new shape.
    Declared = 1,
    /// Writers delete from the new shape.
    DeleteOnly = 2,
    /// Writers keep both shapes right, and the job converts the stored rows.
    WriteOnly = 3,
    /// The job checks that no two rows have got the same unique key.
    Filled = 4,
    /// Only until an upgrade to 0.4 is finished: the next version may have the new shape, so every statement reads the descriptor
    /// in its transaction.
    Switching = 5,
}

/// The part of a table's descriptor that exists while the table is rewritten.
#[derive(Clone, PartialEq, Message)]
pub struct Rewrite {
    /// 0: the statement converts the rows itself, or has not decided yet.
    #[prost(uint64, tag = "1")]
    pub job_id: u64,
    // Tag 2 named the declaring transaction until release 0.4.
    #[prost(enumeration = "RewriteStage", tag = "3")]
    pub stage: i32,
    /// The new shape, or the old one in a draft and after the switch of a reshard. Only the fields of a shape are set.
    #[prost(message, required, tag = "4")]
    pub other: TableDescriptor,
    /// Set if only the shard key changes. There are no `steps` then.
    #[prost(message, optional, boxed, tag = "560")]
    pub reshard: Option<Box<crate::reshard::Reshard>>,
    /// What turns an old row into a new one, in order. A column that no step assigns keeps its value.
    #[prost(message, repeated, tag = "5")]
    pub steps: Vec<ConversionStep>,
    /// Earlier jobs of the table. The new shape assumes that they succeed.
    #[prost(uint64, repeated, tag = "6")]
    pub after_jobs: Vec<u64>,
    /// The settings under which checks are evaluated.
    #[prost(message, required, tag = "7")]
    pub settings: StepSettings,
    /// Columns whose values may compare differently afterwards: foreign keys over them must be checked again.
    #[prost(uint32, repeated, tag = "8")]
    pub changed_column_ids: Vec<u32>,
    /// The old key may come once in each region, so it cannot serve as the id of a row that loses it. Release 0.8 takes it anyway.
    #[prost(bool, tag = "9")]
    pub hashes_row_ids: bool,
    /// The job that has put the filled new shape on standby; 0: none. It stays the same if later jobs go on with the rewrite.
    #[prost(uint64, tag = "550")]
    pub standby_job_id: u64,
}

/// Assignments that all read the row as it was before the first of them.
#[derive(Clone, PartialEq, Message)]
pub struct ConversionStep {
    /// The columns that the expressions name, with the names and types of that moment.
    #[prost(message, repeated, tag = "1")]
    pub inputs: Vec<ColumnDescriptor>,
    #[prost(message, repeated, tag = "2")]
    pub assignments: Vec<Assignment>,
    #[prost(message, required, tag = "3")]
    pub settings: StepSettings,
}

#[derive(Clone, PartialEq, Message)]
pub struct Assignment {
    /// The column with its new type.
    #[prost(message, required, tag = "1")]
    pub column: ColumnDescriptor,
    /// SQL text of its value.
    #[prost(string, tag = "2")]
    pub sql: String,
}

/// The settings of the session that declared a step: every router must get the same value for a row.
#[derive(Clone, PartialEq, Message)]
pub struct StepSettings {
    #[prost(string, tag = "1")]
    pub time_zone: String,
    #[prost(uint32, tag = "2")]
    pub date_style: u32,
    #[prost(uint32, tag = "3")]
    pub date_order: u32,
    #[prost(uint32, tag = "4")]
    pub interval_style: u32,
    #[prost(bool, tag = "5")]
    pub bytea_escape: bool,
    /// The OID of `default_text_search_config`.
    #[prost(uint32, optional, tag = "640")]
    pub search_configuration: Option<u32>,
    #[prost(sint32, tag = "6")]
    pub extra_float_digits: i32,
    /// `now()`, in microseconds since 2000-01-01 UTC.
    #[prost(sint64, tag = "7")]
    pub transaction_micros: i64,
    #[prost(sint64, tag = "8")]
    pub statement_micros: i64,
    /// Whether the step may make arrays of several dimensions: release 0.5 had left the cluster when it was declared.
    #[prost(bool, tag = "420")]
    pub allows_dimensions: bool,
}

impl Rewrite {
    pub fn assignments(&self) -> impl Iterator<Item = &Assignment> {
        self.steps.iter().flat_map(|step| &step.assignments)
    }
}

impl TableDescriptor {
    /// The table itself, and its other shape while it is rewritten.
    pub fn shapes(&self) -> impl Iterator<Item = &TableDescriptor> {
        std::iter::once(self).chain(self.rewrite.iter().map(|rewrite| &rewrite.other))
    }

    /// The assignments of all steps of its rewrite.
    pub fn conversions(&self) -> impl Iterator<Item = &Assignment> {
        self.rewrite.iter().flat_map(|rewrite| &rewrite.steps).flat_map(|step| &step.assignments)
    }

    pub fn rewrite_stage(&self) -> Option<RewriteStage> {
        self.rewrite.as_ref().map(|rewrite| rewrite.stage())
    }

    /// Whether this is a new shape that the transaction at hand still edits.
    pub fn is_draft(&self) -> bool {
        self.rewrite_stage() == Some(RewriteStage::Draft)
    }

    /// A descriptor that has only the fields of the table's shape.
    pub fn shape(&self) -> TableDescriptor {
        let mut shape = TableDescriptor::default();
        shape.swap_shape(&mut self.clone());
        shape
    }

    fn swap_shape(&mut self, other: &mut TableDescriptor) {
        swap(&mut self.columns, &mut other.columns);
        swap(&mut self.primary, &mut other.primary);
        swap(&mut self.new_primary, &mut other.new_primary);
        swap(&mut self.indexes, &mut other.indexes);
        swap(&mut self.checks, &mut other.checks);
        swap(&mut self.domicile_id, &mut other.domicile_id);
        swap(&mut self.watched_residency, &mut other.watched_residency);
    }

    /// The table in the other shape of its rewrite, and without the rewrite.
    pub fn in_other_shape(&self) -> Option<TableDescriptor> {
        let mut other = self.rewrite.as_ref()?.other.clone();
        let mut table = TableDescriptor { rewrite: None, ..self.clone() };
        table.swap_shape(&mut other);
        Some(table)
    }

    /// The indexes of the other shape.
    pub fn other_indexes(&self) -> impl Iterator<Item = &IndexDescriptor> {
        self.rewrite.iter().flat_map(|rewrite| rewrite.other.all_indexes())
    }

    /// The sequences that were made for columns or identities which only the other shape has.
    pub fn sequences_of_other_shape(&self) -> Vec<u32> {
        let is_only_there = |other: &&ColumnDescriptor| {
            self.column(other.id)
                .is_none_or(|own| other.identity != 0 && own.owned_sequence != other.owned_sequence)
        };
        let columns = self.rewrite.iter().flat_map(|rewrite| &rewrite.other.columns);
        columns.filter(is_only_there).map(|column| column.owned_sequence).filter(|id| *id != 0).collect()
    }

    /// Gives the indexes ids from `next_id` on, so that they begin empty. Returns the next free id.
    pub fn renumber_indexes(&mut self, mut next_id: u32) -> u32 {
        for index in std::iter::once(&mut self.primary).chain(&mut self.indexes) {
            index.id = next_id;
            next_id += 1;
        }
        next_id
    }

    /// Exchanges the two shapes, to turn a draft into what others see or the reverse.
    pub fn flip(&mut self, stage: RewriteStage) {
        let Some(mut rewrite) = self.rewrite.take() else { return };
        self.swap_shape(&mut rewrite.other);
        rewrite.set_stage(stage);
        self.rewrite = Some(rewrite);
    }
}

impl SequenceDescriptor {
    /// Follows its column from the `old` shape into the `new` one: it goes with the column, and that of an identity takes the
    /// column's type. Returns whether it has changed.
    pub fn follow_column(&mut self, old: &TableDescriptor, new: &TableDescriptor) -> bool {
        let Some(old) = old.column(self.owned_by_column).filter(|old| old.owned_sequence != 0) else {
            return false;
        };
        match new.column(old.id).filter(|new| new.owned_sequence == old.owned_sequence) {
            None => self.dropped = true,
            Some(new) if new.identity != 0 && new.type_oid != old.type_oid => {
                self.set_type(TypeId(new.type_oid))
            }
            Some(_) => return false,
        }
        true
    }

    /// Changes its type. A limit that was the old type's becomes the new type's.
    pub fn set_type(&mut self, ty: TypeId) {
        let limits = |ty| match ty {
            TypeId::INT2 => (i64::from(i16::MIN), i64::from(i16::MAX)),
            TypeId::INT4 => (i64::from(i32::MIN), i64::from(i32::MAX)),
            _ => (i64::MIN, i64::MAX),
        };
        let ((old_min, old_max), (min, max)) = (limits(TypeId(self.type_oid)), limits(ty));
        if self.min == old_min {
            self.min = min;
        }
        if self.max == old_max {
            self.max = max;
        }
        self.type_oid = ty.0;
    }
}

impl Descriptor {
    /// A draft is stored in its old shape, with the rewrite declared.
    pub fn into_stored(mut self) -> Descriptor {
        if let Some(DescriptorKind::Table(table)) = &mut self.kind
            && table.is_draft()
        {
            table.flip(RewriteStage::Declared);
        }
        self
    }
}
