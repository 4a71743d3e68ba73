//! Scaffolds: what an open transaction asks of the other writers of a table that it changes.
//!
//! A scaffold stands only in the stored descriptor. Queries, names and the system catalog know nothing of it. The transaction's commit
//! replaces it by the finished change; in any other case its job removes it.

use crate::descriptor::{ConstraintDescriptor, IndexDescriptor, TableDescriptor};
use crate::foreign_key::ForeignKey;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Scaffold {
    #[prost(uint64, tag = "1")]
    pub job_id: u64,
    /// Other writers wait until the transaction has ended.
    #[prost(bool, tag = "2")]
    pub holds_writers: bool,
    /// Writers keep them right. If writers are held, the list only says which entries to erase after a rollback.
    #[prost(message, repeated, tag = "3")]
    pub indexes: Vec<IndexDescriptor>,
    /// New columns that the indexes need. They stand among the table's columns, write-only and without a name.
    #[prost(uint32, repeated, tag = "4")]
    pub column_ids: Vec<u32>,
    #[prost(message, repeated, tag = "5")]
    pub checks: Vec<ConstraintDescriptor>,
    #[prost(uint32, repeated, tag = "6")]
    pub not_null_column_ids: Vec<u32>,
    #[prost(message, repeated, tag = "7")]
    pub foreign_keys: Vec<ForeignKey>,
    /// The transaction's table before a statement, with the `Rewrite` that leads to the table after it. Its rows are those of
    /// the stored table, or those that the rewrite of an earlier scaffold makes.
    #[prost(message, optional, boxed, tag = "150")]
    pub rewritten: Option<Box<TableDescriptor>>,
}

impl TableDescriptor {
    /// The job of the transaction for which writers of the table wait.
    pub fn holder(&self) -> Option<u64> {
        self.scaffolds.iter().find(|scaffold| scaffold.holds_writers).map(|scaffold| scaffold.job_id)
    }

    /// The indexes that writers keep right.
    pub fn written_indexes(&self) -> impl Iterator<Item = &IndexDescriptor> {
        let kept = self.scaffolds.iter().filter(|scaffold| !scaffold.holds_writers);
        self.all_indexes().chain(kept.flat_map(|scaffold| &scaffold.indexes))
    }

    /// The versions of the table that are being rewritten, in order: itself, or those of its scaffolds.
    pub fn rewritten_versions(&self) -> impl Iterator<Item = &TableDescriptor> {
        let of_scaffolds = self.scaffolds.iter().filter_map(|scaffold| scaffold.rewritten.as_deref());
        self.rewrite.as_ref().map(|_| self).into_iter().chain(of_scaffolds)
    }

    /// Every index that may have entries, with those of scaffolds and other shapes. One may come twice.
    pub fn occupied_indexes(&self) -> impl Iterator<Item = &IndexDescriptor> {
        let of_scaffolds = self.scaffolds.iter().flat_map(|scaffold| &scaffold.indexes);
        let of_rewrites = self.rewritten_versions().flat_map(TableDescriptor::other_indexes);
        self.all_indexes().chain(of_scaffolds).chain(of_rewrites)
    }

    pub fn enforced_checks(&self) -> impl Iterator<Item = &ConstraintDescriptor> {
        let own = self.checks.iter().filter(|check| !check.not_enforced);
        own.chain(self.scaffolds.iter().flat_map(|scaffold| &scaffold.checks))
    }

    pub fn enforced_foreign_keys(&self) -> impl Iterator<Item = &ForeignKey> {
        let own = self.foreign_keys.iter().filter(|key| !key.not_enforced);
        own.chain(self.scaffolds.iter().flat_map(|scaffold| &scaffold.foreign_keys))
    }

    /// Removes the chosen scaffolds, and the columns that only they need.
    pub fn remove_scaffolds(&mut self, is_chosen: impl Fn(&Scaffold) -> bool) {
        let removed: Vec<Scaffold> = self.scaffolds.extract_if(.., |scaffold| is_chosen(scaffold)).collect();
        let need = |scaffolds: &[Scaffold], id| scaffolds.iter().any(|s| s.column_ids.contains(&id));
        self.columns.retain(|column| !need(&removed, column.id) || need(&self.scaffolds, column.id));
    }
}
