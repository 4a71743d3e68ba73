//! Table inheritance as descriptors store it (docs/adr/2027-01-03-a-parent-is-read-as-a-partitioned-table.md).
//!
//! A child is an ordinary table. It has a copy of each column, check and NOT NULL constraint that its parents pass on, and these
//! *parts* correspond by name. A part is *local* if the child has also declared it, and then stays when the parents drop it.

use crate::descriptor::TableDescriptor;
use std::sync::Arc;

/// Something that a table can inherit, by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part<'a> {
    Column(&'a str),
    Check(&'a str),
    /// The NOT NULL constraint of this column.
    NotNull(&'a str),
}

impl TableDescriptor {
    /// Whether other tables inherit from it. Partitions do not count.
    pub fn has_children(&self) -> bool {
        !self.inherited_by.is_empty()
    }

    pub fn is_in_inheritance_tree(&self) -> bool {
        self.has_children() || !self.inherits_from.is_empty()
    }

    /// The table of which it is a partition, or those from which it inherits.
    pub fn all_parent_ids(&self) -> impl Iterator<Item = u32> {
        self.parent_id().into_iter().chain(self.inherits_from.iter().copied())
    }

    /// Its partitions, or the tables that inherit from it directly.
    pub fn all_child_ids(&self) -> impl Iterator<Item = u32> {
        self.members().iter().map(|member| member.table_id).chain(self.inherited_by.iter().copied())
    }

    /// Whether it has a part that its children inherit.
    pub fn passes_on(&self, part: Part<'_>) -> bool {
        let column = |name| self.column_by_name(name).filter(|column| !column.hidden);
        match part {
            Part::Column(name) => column(name).is_some(),
            Part::Check(name) => {
                self.declared_checks().any(|check| check.name == name && !check.not_inherited)
            }
            Part::NotNull(name) => column(name).is_some_and(|column| {
                self.refuses_null(column)
                    && !self.not_null_options.get(&column.id).is_some_and(|own| own.not_inherited)
            }),
        }
    }

    /// Whether the table has declared a part itself. A partition declares nothing that its parent passes on.
    pub fn is_local(&self, part: Part<'_>, parents: &[Arc<TableDescriptor>]) -> bool {
        let listed = match part {
            Part::Column(_) => &self.inherited_column_ids,
            Part::Check(_) => &self.inherited_check_oids,
            Part::NotNull(_) => &self.inherited_not_null_ids,
        };
        let is_listed =
            self.partition_of.is_some() || self.part_id(part).is_some_and(|id| listed.contains(&id));
        !is_listed || inheritance_count(part, parents) == 0
    }

    /// Records that the table has a part only because its parents do.
    pub fn mark_inherited(&mut self, part: Part<'_>) {
        self.mark_local(part);
        let id = self.part_id(part);
        self.inherited_ids_mut(part).extend(id);
    }

    pub fn mark_local(&mut self, part: Part<'_>) {
        let id = self.part_id(part);
        self.inherited_ids_mut(part).retain(|listed| Some(*listed) != id);
    }

    /// Makes the parts local that none of its parents passes on any more.
    pub fn adopt_orphaned_parts(&mut self, parents: &[Arc<TableDescriptor>]) {
        let is_passed = |part: Part<'_>| inheritance_count(part, parents) > 0;
        let (columns, checks) = (&self.columns, &self.checks);
        let name_of =
            |id: &u32| columns.iter().find(|column| column.id == *id).map(|column| column.name.as_str());

        self.inherited_column_ids.retain(|id| name_of(id).is_some_and(|name| is_passed(Part::Column(name))));
        self.inherited_not_null_ids
            .retain(|id| name_of(id).is_some_and(|name| is_passed(Part::NotNull(name))));
        self.inherited_check_oids.retain(|oid| {
            checks.iter().any(|check| check.oid == *oid && is_passed(Part::Check(&check.name)))
        });
    }

    /// Whether two versions differ at most in their children.
    pub fn is_same_apart_from_children(&self, other: &TableDescriptor) -> bool {
        self == other || *self == TableDescriptor { inherited_by: self.inherited_by.clone(), ..other.clone() }
    }

    fn part_id(&self, part: Part<'_>) -> Option<u32> {
        match part {
            Part::Column(name) | Part::NotNull(name) => self.column_by_name(name).map(|column| column.id),
            Part::Check(name) => self.checks.iter().find(|check| check.name == name).map(|check| check.oid),
        }
    }

    fn inherited_ids_mut(&mut self, part: Part<'_>) -> &mut Vec<u32> {
        match part {
            Part::Column(_) => &mut self.inherited_column_ids,
            Part::Check(_) => &mut self.inherited_check_oids,
            Part::NotNull(_) => &mut self.inherited_not_null_ids,
        }
    }
}

/// The number of parents that pass a part on, as `attinhcount` and `coninhcount` show it.
pub fn inheritance_count(part: Part<'_>, parents: &[Arc<TableDescriptor>]) -> usize {
    parents.iter().filter(|parent| parent.passes_on(part)).count()
}
