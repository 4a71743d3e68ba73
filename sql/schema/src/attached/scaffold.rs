//! Decides what other writers must do so that a statement's needs still hold at the commit.
//!
//! They know only the stored descriptor. A need that cannot be said in its terms makes them wait.

use catalog::descriptor::ElementState;
use catalog::foreign_key::Action;
use catalog::job::FitRows;
use catalog::scaffold::Scaffold;
use catalog::{ColumnDescriptor, ConstraintDescriptor, ForeignKey, IndexDescriptor, TableDescriptor};
use planner::parse::stored::{column_names, rename_columns};

/// A table as others know it, and as the transaction does.
#[derive(Clone, Copy)]
pub struct Versions<'a> {
    pub stored: &'a TableDescriptor,
    pub own: &'a TableDescriptor,
}

impl Versions<'_> {
    /// Whether both read the same entries as the same rows.
    pub fn share_rows(&self) -> bool {
        let (stored, own) = (&self.stored.primary, &self.own.primary);
        let has_same_copies =
            self.stored.enums == self.own.enums && self.stored.routines == self.own.routines;
        stored.id == own.id && stored.partitions == own.partitions && has_same_copies
    }

    /// The stored form of a column that has the same values in both.
    fn shared_column(&self, id: u32) -> Option<&ColumnDescriptor> {
        let own = self.own.column(id)?;
        self.stored.column(id).filter(|stored| {
            stored.is_public() && stored.type_oid == own.type_oid && stored.virtual_sql() == own.virtual_sql()
        })
    }

    /// A column that the transaction has added, and in which all rows of other writers have its missing value.
    pub fn added_column(&self, id: u32) -> Option<&ColumnDescriptor> {
        let is_known = self.stored.column(id).is_some_and(ColumnDescriptor::is_public);
        self.own.column(id).filter(|own| !is_known && own.generated_sql.is_none())
    }

    /// Whether the writers of this parent can enforce a foreign key. They must not cascade for a change that may be rolled back.
    pub fn can_guard(&self, key: &ForeignKey) -> bool {
        let only_checks = |action| matches!(action, Action::NoAction | Action::Restrict);
        self.share_rows()
            && !self.own.is_partitioned()
            && only_checks(key.on_delete())
            && only_checks(key.on_update())
            && key.parent_column_ids.iter().all(|id| self.shared_column(*id).is_some())
            && self.stored.indexes_serving(key).any(IndexDescriptor::is_public)
    }

    /// The scaffold that lets other writers go on, if there is one.
    pub fn scaffold(&self, fit: &FitRows) -> Option<Scaffold> {
        let mut scaffold = self.share_rows().then(Scaffold::default)?;

        for id in &fit.index_ids {
            let index = self.own.index(*id)?;
            let columns = self.own.columns.iter().map(|column| column.id);
            for id in columns.filter(|id| index.holds_column(*id) && self.shared_column(*id).is_none()) {
                scaffold.column_ids.push(self.added_column(id).filter(|c| c.enum_id().is_none())?.id);
            }
            scaffold
                .indexes
                .push(IndexDescriptor { state: ElementState::DeleteOnly as i32, ..index.clone() });
        }

        for id in &fit.not_null_column_ids {
            if self.added_column(*id).is_none_or(|column| column.missing_value.is_none()) {
                scaffold.not_null_column_ids.push(self.shared_column(*id)?.id);
            }
        }
        for check in self.own.checks.iter().filter(|check| fit.check_oids.contains(&check.oid)) {
            scaffold.checks.push(self.stored_check(check)?);
        }

        for oid in fit.foreign_key_oids.iter().filter(|oid| self.stored.foreign_key(**oid).is_none()) {
            let is_shared =
                |key: &&ForeignKey| key.column_ids.iter().all(|id| self.shared_column(*id).is_some());
            scaffold.foreign_keys.push(self.own.foreign_key(*oid).filter(is_shared)?.clone());
        }
        Some(scaffold)
    }

    /// A check with the names that its columns have for others.
    fn stored_check(&self, check: &ConstraintDescriptor) -> Option<ConstraintDescriptor> {
        // A row that the old bounds send here is not wrong: its writer waits, and routes it by the new ones.
        if catalog::partitioning::is_bound_check(&check.name) {
            return None;
        }
        let stored_name =
            |name: &str| Some(self.shared_column(self.own.column_by_name(name)?.id)?.name.clone());
        let named = column_names(&planner::parse::parse_expr(&check.check_sql).ok()?);
        if named.iter().any(|name| stored_name(name).is_none()) {
            return None;
        }
        Some(ConstraintDescriptor {
            check_sql: rename_columns(&check.check_sql, stored_name).ok()?,
            ..check.clone()
        })
    }
}

/// Puts a scaffold into a stored descriptor. The ids that stored rows and entries may get are never given out again.
pub fn erect(stored: &mut TableDescriptor, own: &TableDescriptor, scaffold: Scaffold) {
    for column in scaffold.column_ids.iter().filter_map(|id| own.column(*id)) {
        stored.next_column_id = stored.next_column_id.max(column.id + 1);
        if stored.column(column.id).is_none() {
            stored.columns.push(ColumnDescriptor {
                id: column.id,
                type_oid: column.type_oid,
                typmod: column.typmod,
                missing_value: column.missing_value.clone(),
                state: ElementState::WriteOnly as i32,
                ..Default::default()
            });
        }
    }

    stored.next_index_id = stored.next_index_id.max(own.next_index_id);
    stored.scaffolds.push(scaffold);
}
