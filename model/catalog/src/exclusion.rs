//! Exclusion constraints as descriptors hold them.
//!
//! One whose operators are all `=` is a unique index. Any other is *searched*: its index is not unique, and writers look in it for
//! rows that conflict with theirs. Its keys begin with the columns that `=` compares, so that such rows lie together.
//!
//! A *temporal key*, `UNIQUE (a, b WITHOUT OVERLAPS)`, is the searched constraint `EXCLUDE (a WITH =, b WITH &&)` under another name.

use crate::descriptor::{IndexColumn, IndexDescriptor};
use crate::index::KeyForm;

/// The operator of one key of an exclusion constraint. The order is that of the columns in the stored key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Comparison {
    /// Also that of every key of any other index.
    Equal = 0,
    Overlaps = 1,
    Adjacent = 2,
    Unequal = 3,
}

impl Comparison {
    pub const ALL: [Comparison; 4] =
        [Comparison::Equal, Comparison::Overlaps, Comparison::Adjacent, Comparison::Unequal];

    pub fn operator(self) -> &'static str {
        match self {
            Comparison::Equal => "=",
            Comparison::Overlaps => "&&",
            Comparison::Adjacent => "-|-",
            Comparison::Unequal => "<>",
        }
    }
}

impl IndexDescriptor {
    /// Whether it is the index of an exclusion constraint with another operator than `=`, or a unique one that holds duplicates.
    pub fn is_searched(&self) -> bool {
        self.key_form() == KeyForm::Searched
            || self.columns.iter().any(|key| key.comparison() != Comparison::Equal)
    }

    /// Whether it forbids two rows for what their keys are.
    pub fn keeps_rows_apart(&self) -> bool {
        self.unique || self.is_searched()
    }

    /// Whether its constraint was declared with EXCLUDE.
    pub fn is_declared_exclusion(&self) -> bool {
        self.is_exclusion && !self.without_overlaps
    }

    /// Whether it was declared with UNIQUE or PRIMARY KEY.
    pub fn is_declared_unique(&self) -> bool {
        self.unique && !self.is_exclusion || self.without_overlaps
    }

    /// The id of the column that a temporal key declares WITHOUT OVERLAPS.
    pub fn period_column_id(&self) -> Option<u32> {
        self.columns.last().filter(|_| self.without_overlaps).map(IndexColumn::declared_column_id)
    }

    /// `columns` in the order of the stored key.
    pub(crate) fn columns_by_comparison(&self) -> impl Iterator<Item = &IndexColumn> {
        let compared_by =
            move |by: Comparison| self.columns.iter().filter(move |key| key.comparison == by as i32);
        Comparison::ALL.into_iter().flat_map(compared_by)
    }
}
