//! Notes on which columns a statement needs its privileges.
//!
//! A write needs SELECT on its table exactly if the statement's own text reads one of the table's columns. Columns are listed
//! only for a relation on whose columns something was granted, for a view, whose writes pass them on, and in the past.

use super::Binder;
use super::scope::ScopeColumn;
use crate::plan::AccessObject;
use crate::view::TableRef;
use catalog::descriptor::privilege;
use catalog::rights::{ANY_COLUMN, Object};
use std::collections::HashMap;

#[derive(Default)]
pub(super) struct Reads {
    /// By the identity of a column.
    origins: HashMap<usize, Origin>,
    /// The write at hand has read a column of its table, or of its view.
    pub has_read_target: bool,
}

#[derive(Clone, Copy)]
struct Origin {
    relation: u32,
    /// `None` if the relation's columns are not listed.
    column: Option<u32>,
    /// How many views lie around the query that names the relation. Other queries may see the same identity, under other rights.
    depth: usize,
    is_target: bool,
}

impl Reads {
    pub fn forget(&mut self, columns: &[ScopeColumn]) {
        for column in columns {
            self.origins.remove(&column.column.id);
        }
    }
}

impl Binder<'_> {
    fn lists_columns(&self, relation: &TableRef) -> bool {
        relation.descriptor.is_plain_view()
            || Object::table(&relation.descriptor).has_column_grants()
            || self.view.is_of_past()
    }

    /// Needs one privilege on the relation, or else on each of these columns and on one at least.
    pub(super) fn need_columns(
        &mut self,
        role: Option<u32>,
        relation: &TableRef,
        privilege: u32,
        columns: impl IntoIterator<Item = u32>,
    ) {
        let is_listed = self.lists_columns(relation);
        let access = self.need_as(role, AccessObject::Table(relation.id), privilege);
        if is_listed {
            access.columns.extend(columns.into_iter().chain([ANY_COLUMN]).map(|id| (privilege, id)));
        }
    }

    /// Marks the columns as those of a relation in FROM.
    pub(super) fn mark_source(&mut self, relation: &TableRef, columns: &[ScopeColumn]) {
        if self.lists_columns(relation) {
            self.mark(
                relation,
                columns,
                Origin { relation: relation.id, column: None, depth: self.views.depth(), is_target: false },
            );
        }
    }

    /// Marks the columns as those of the relation that the statement writes.
    pub(super) fn mark_target(&mut self, relation: &TableRef, columns: &[ScopeColumn]) {
        self.views.note_target(relation.id, columns);
        self.mark(
            relation,
            columns,
            Origin { relation: relation.id, column: None, depth: self.views.depth(), is_target: true },
        );
    }

    fn mark(&mut self, relation: &TableRef, columns: &[ScopeColumn], origin: Origin) {
        let is_listed = self.lists_columns(relation);
        for ScopeColumn { column, .. } in columns {
            let own = column.source.map(|(_, id)| id).filter(|_| is_listed);
            self.reads.origins.insert(column.id, Origin { column: own, ..origin });
        }
    }

    /// Notes that the statement reads a column, by its name, by `*` or as part of a whole row.
    pub(super) fn note_named(&mut self, column: &ScopeColumn) {
        self.views.note_read(&column.scalar());
        self.need_to_read(column);
    }

    /// As `note_named`, but a new view does not come to depend on the column.
    pub(super) fn need_to_read(&mut self, column: &ScopeColumn) {
        let depth = self.views.depth();
        let Some(origin) = self.reads.origins.get(&column.column.id).copied().filter(|o| o.depth == depth)
        else {
            return;
        };
        self.reads.has_read_target |= origin.is_target;
        let access = self.need_as(self.views.role(), AccessObject::Table(origin.relation), privilege::SELECT);
        access.columns.extend(origin.column.map(|id| (privilege::SELECT, id)));
    }

    /// As `note_named`, for the columns of `*`.
    pub(super) fn note_star(&mut self, columns: &[ScopeColumn]) {
        columns.iter().filter(|column| !column.hidden).for_each(|column| self.note_named(column));
    }
}
