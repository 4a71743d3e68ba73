//! A write needs SELECT on its table exactly if the statement's own text reads one of the table's columns.

use super::Binder;
use crate::plan::AccessObject;
use crate::scalar::Scalar;
use crate::view::TableRef;
use catalog::descriptor::privilege;

impl Binder<'_> {
    /// Marks the columns with these identities as those of the table that the statement writes.
    pub(super) fn mark_target(&mut self, table: &TableRef, ids: &[usize]) {
        self.target_columns.extend(ids.iter().map(|id| (*id, table.id)));
    }

    /// Notes that the statement reads `value`, which a name or a `*` stands for.
    pub(super) fn note_read(&mut self, value: &Scalar) {
        self.views.note_read(value);
        if self.target_columns.is_empty() || self.views.is_inside() {
            return;
        }
        for id in crate::rules::used_by(value) {
            if let Some(&table) = self.target_columns.get(&id) {
                self.need(AccessObject::Table(table), privilege::SELECT);
            }
        }
    }
}
