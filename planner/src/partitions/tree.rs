//! The partitions below a table: *levels* are partitioned tables, the named one first, and *leaves* hold the rows.
//!
//! The tree of a parent by INHERITS has no levels. Its leaves are the parent itself and all its descendants.

use super::bounds::Bounds;
use crate::bind::collate::index::with_sort_keys;
use crate::bind::index::BoundIndex;
use crate::error::{PlanError, Result};
use crate::parse::ddl::TEMPORARY_SCHEMA;
use crate::scalar::Scalar;
use crate::view::{CatalogView, Relation, TableRef};
use catalog::descriptor::{ElementState, TemporarySession};
use catalog::partitioning::LEVELS_MAX;
use catalog::{ColumnDescriptor, IndexDescriptor, TableDescriptor};
use datum::TypeId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The ids of the columns that `widened` adds.
pub const CTID_ID: u32 = 32_764;
pub const REGION_TAG_ID: u32 = 32_765;
pub const TABLEOID_ID: u32 = 32_766;
pub const OWN_COLUMNS_ID: u32 = 32_767;

/// A partitioned table as statements see it. Each row says in `tableoid` which leaf holds it. A row that is written also carries
/// a record of the columns that only its leaf has (`TableDescriptor::columns_beyond`), which no statement can name.
/// Without a primary key, the `ctid` of a row also needs the tag of its region (`bind::ctid::region_tag`).
///
/// A parent by INHERITS is widened too. Its children have keys of their own, so its rows carry their `ctid`. They may also lack
/// its NOT NULL constraints.
pub fn widened(table: &TableRef) -> TableRef {
    let mut descriptor = (*table.descriptor).clone();
    if descriptor.has_children() {
        descriptor.columns.iter_mut().for_each(|column| column.not_null = false);
        descriptor.columns.push(ctid_column());
    } else if descriptor.has_hidden_primary() {
        descriptor.columns.push(added_column(
            REGION_TAG_ID,
            "ctid region tag",
            TypeId::TID,
            ElementState::Public,
        ));
    }
    descriptor.columns.push(added_column(TABLEOID_ID, "tableoid", TypeId::OID, ElementState::Public));
    descriptor.columns.push(added_column(
        OWN_COLUMNS_ID,
        "own columns",
        TypeId::RECORD,
        ElementState::WriteOnly,
    ));
    TableRef { descriptor: Arc::new(descriptor), ..*table }
}

/// A widened partitioned table whose rows also carry the `ctid` that they have in their partition.
pub fn with_carried_ctid(table: &TableRef) -> TableRef {
    let mut descriptor = (*table.descriptor).clone();
    let at = descriptor.columns.iter().take_while(|column| column.id < CTID_ID).count();
    descriptor.columns.insert(at, ctid_column());
    TableRef { descriptor: Arc::new(descriptor), ..*table }
}

fn ctid_column() -> ColumnDescriptor {
    added_column(CTID_ID, "carried ctid", TypeId::TID, ElementState::Public)
}

fn added_column(id: u32, name: &str, ty: TypeId, state: ElementState) -> ColumnDescriptor {
    ColumnDescriptor {
        id,
        name: name.to_owned(),
        type_oid: ty.0,
        typmod: -1,
        hidden: true,
        state: state as i32,
        ..Default::default()
    }
}

/// Whether a table of a statement stands for the rows of its partitions or children too.
pub fn is_widened(table: &TableDescriptor) -> bool {
    table.is_partitioned() || spans_children(table)
}

/// Whether it is a parent by INHERITS that the statement names without ONLY.
pub fn spans_children(table: &TableDescriptor) -> bool {
    table.has_children() && table.columns.last().is_some_and(|column| column.id == OWN_COLUMNS_ID)
}

/// Whether it is a temporary table that this session cannot read.
pub fn is_of_other_session(table: &TableDescriptor, id: u32, view: &dyn CatalogView) -> bool {
    let is_temporary =
        view.schema_name(table.schema_id).is_some_and(|name| TemporarySession::named(&name).is_some());
    is_temporary
        && !matches!(view.relation(Some(TEMPORARY_SCHEMA), &table.name), Some(Relation::Table(own)) if own.id == id)
}

/// The partitions or children of a table at all levels, breadth first, without the temporary children of other sessions.
pub fn descendants(table: &TableRef, view: &dyn CatalogView) -> Vec<TableRef> {
    let mut seen = BTreeSet::new();
    let mut children = |table: &TableRef| -> Vec<TableRef> {
        let found = table
            .descriptor
            .all_child_ids()
            .filter(|id| seen.insert(*id))
            .filter_map(|id| view.table_by_id(id));
        found.filter(|child| !is_of_other_session(&child.descriptor, child.id, view)).collect()
    };
    let (mut found, mut next) = (children(table), 0);
    while let Some(more) = found.get(next).map(&mut children) {
        found.extend(more);
        next += 1;
    }
    found
}

/// A table as it is stored, and its descendants. For a parent by INHERITS, these hold its rows.
pub fn holders(parent: &TableRef, view: &dyn CatalogView) -> Vec<TableRef> {
    view.table_by_id(parent.id).into_iter().chain(descendants(parent, view)).collect()
}

/// The partitions of a table at all levels, each after its parent.
pub fn below(table: &TableRef, view: &dyn CatalogView) -> Vec<TableRef> {
    let members = |table: &TableRef| -> Vec<TableRef> {
        table.descriptor.members().iter().filter_map(|member| view.table_by_id(member.table_id)).collect()
    };
    let (mut found, mut next) = (members(table), 0);
    while let Some(more) = found.get(next).map(members) {
        found.extend(more);
        next += 1;
    }
    found
}

/// See the module.
#[derive(Default)]
pub struct Tree {
    pub levels: Vec<Level>,
    /// In the order of their bounds.
    pub leaves: Vec<Leaf>,
}

pub struct Level {
    pub table: TableRef,
    pub bounds: Bounds,
    /// What `bounds` compares. They name columns by their ids in the first level.
    pub keys: Vec<Scalar>,
    /// One for each member; `None`: it was left out.
    pub children: Vec<Option<Child>>,
    /// The level of its parent.
    pub above: Option<usize>,
}

pub struct Leaf {
    pub table: TableRef,
    /// The level of its parent.
    pub above: usize,
}

#[derive(Clone, Copy)]
pub enum Child {
    Level(usize),
    Leaf(usize),
}

/// Is shown each level in turn, and says which of its members are wanted.
type Choice<'a> = &'a mut dyn FnMut(&Level) -> Vec<usize>;

impl Tree {
    /// # Errors
    /// A partition is not loaded, or a descriptor is malformed.
    pub fn whole(root: &TableRef, view: &dyn CatalogView) -> Result<Tree> {
        if root.descriptor.has_children() {
            let leaves = holders(root, view).into_iter().map(|table| Leaf { table, above: 0 }).collect();
            return Ok(Tree { levels: Vec::new(), leaves });
        }
        Tree::chosen(root, view, &mut |level| (0..level.children.len()).collect())
    }

    /// # Errors
    /// As `whole`.
    pub fn chosen(root: &TableRef, view: &dyn CatalogView, choose: Choice<'_>) -> Result<Tree> {
        let mut tree = Tree::default();
        tree.add(root.clone(), None, view, choose)?;
        Ok(tree)
    }

    fn add(
        &mut self,
        table: TableRef,
        above: Option<usize>,
        view: &dyn CatalogView,
        choose: Choice<'_>,
    ) -> Result<Child> {
        if let Some(above) = above.filter(|_| !table.descriptor.is_partitioned()) {
            self.leaves.push(Leaf { table, above });
            return Ok(Child::Leaf(self.leaves.len() - 1));
        }
        if self.path(above).count() >= LEVELS_MAX {
            return Err(PlanError::internal(format!(
                "table {} lies below more than {LEVELS_MAX} others",
                table.id
            )));
        }

        let (at, members) = (self.levels.len(), table.descriptor.members());
        let keys = keys(&table, self.levels.first().map_or(&table, |root| &root.table), view)?;
        let (bounds, children) = (Bounds::of(&table.descriptor)?, vec![None; members.len()]);
        self.levels.push(Level { table: table.clone(), bounds, keys, children, above });

        // All are asked for before one is missed, so that they are loaded together.
        let wanted: Vec<_> = choose(&self.levels[at])
            .into_iter()
            .map(|n| (n, view.table_by_id(members[n].table_id)))
            .collect();
        let mut outcome = Ok(Child::Level(at));
        for (number, child) in wanted {
            let lost = || PlanError::internal(format!("partition {} is gone", members[number].table_id));
            match child.ok_or_else(lost).and_then(|child| self.add(child, Some(at), view, choose)) {
                Ok(child) => self.levels[at].children[number] = Some(child),
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    /// Whether it is the tree that a statement writes by naming this table.
    pub fn is_of(&self, named: &TableRef) -> bool {
        is_widened(&named.descriptor) && self.tables().next().is_some_and(|root| root.id == named.id)
    }

    /// A level and those above it.
    pub fn path(&self, level: Option<usize>) -> impl Iterator<Item = &Level> {
        let level_at = |at: Option<usize>| self.levels.get(at?);
        std::iter::successors(level_at(level), move |level| level_at(level.above))
    }

    pub fn tables(&self) -> impl Iterator<Item = &TableRef> {
        self.levels.iter().map(|level| &level.table).chain(self.leaves.iter().map(|leaf| &leaf.table))
    }
}

/// What the bounds of a partitioned table compare, over a row that is laid out as its descriptor.
///
/// # Errors
/// A key does not bind.
pub fn compared_keys(own: &TableDescriptor, view: &dyn CatalogView) -> Result<Vec<Scalar>> {
    let as_index = IndexDescriptor { columns: own.partition_keys().to_vec(), ..Default::default() };
    let mut keys = BoundIndex::new(view, own, &as_index)?.keys;
    for (at, key) in keys.iter_mut().enumerate() {
        if let Some(sort_keys) = own.partition_sort_keys(at) {
            *key = with_sort_keys(key.clone(), sort_keys)?;
        }
    }
    Ok(keys)
}

fn keys(table: &TableRef, root: &TableRef, view: &dyn CatalogView) -> Result<Vec<Scalar>> {
    let own = &*table.descriptor;
    let mut keys = compared_keys(own, view)?;

    let mut are_shared = true;
    for key in &mut keys {
        key.transform(&mut |part| {
            if let Scalar::Column { index, .. } = part {
                let shared = root.descriptor.shared_column(&own.columns[*index]);
                are_shared &= shared.is_some();
                *index = shared.map_or(0, |column| column.id as usize);
            }
        });
    }
    let lacking =
        || PlanError::internal(format!("table {} lacks a key of its partition {}", root.id, table.id));
    are_shared.then_some(keys).ok_or_else(lacking)
}
