//! Decides which indexes a window reads, and by which descriptors.
//!
//! A table's changes are the versions of its primary index. That is not enough for a commit that gives the table another primary index,
//! because jobs ingest rows below their commit, and a converted row is not a changed one.
//!
//! | the commit                              | its changes                                                               |
//! |-----------------------------------------|---------------------------------------------------------------------------|
//! | creates the table                       | all rows, as insertions                                                   |
//! | truncates it                            | a truncation, and then all rows                                           |
//! | is the switch of a job                  | the versions in the new index, since writers have maintained both         |
//! | has rewritten it by attached jobs       | the versions in each index that the transaction has used, in order        |
//! | has converted the rows itself           | the difference between the rows before and after                          |
//! | moves it relative to a published region | the same                                                                  |
//! | attaches it to a published root         | its versions, without the old rows that are outside its bound             |

use super::event::Relation;
use super::published::{CatalogCommit, Published};
use super::shape::Shape;
use catalog::trigger::Operation;
use catalog::{Descriptor, DescriptorKind, TableDescriptor};
use kv::Timestamp;
use planner::Scalar;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::SqlResult;

/// The step of the shape that a table has after a commit. Shapes that the transaction has passed through count from 1.
pub const LAST_STEP: u16 = u16::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReadKind {
    /// The versions in `(from, to]`.
    Versions {
        step: u16,
    },
    /// The rows as of `to`, which count as inserted then.
    NewRows,
    /// The rows as of `from` and of `to`, whose difference counts as written at `to`.
    RowsBefore,
    RowsAfter,
}

pub struct Read {
    pub shape: Arc<Shape>,
    pub kind: ReadKind,
    pub from: Timestamp,
    pub to: Timestamp,
    /// The bound of a partition that the commit at `to` has attached. An old row outside it was never a row of the root, and consumers
    /// would take it for the row of another partition that has the same key.
    pub bound: Option<Scalar>,
}

pub struct Plan {
    pub reads: Vec<Read>,
    /// A subscriber must truncate the tables of one commit together, because of their foreign keys.
    pub truncations: BTreeMap<Timestamp, Vec<Arc<Relation>>>,
    /// The catalog at the end of the window.
    pub last: Arc<Published>,
}

impl Plan {
    /// Plans the window `(from, to]`. `first` is the catalog as of `from`.
    pub fn new(
        first: Arc<Published>,
        commits: BTreeMap<Timestamp, CatalogCommit>,
        from: Timestamp,
        to: Timestamp,
    ) -> SqlResult<Plan> {
        let mut plan = Plan { reads: Vec::new(), truncations: BTreeMap::new(), last: first };
        let mut planned_up_to = BTreeMap::<u32, Timestamp>::new();
        for (at, commit) in commits {
            let (before, after) = (plan.last.clone(), Arc::new(plan.last.after(commit)?));
            for shape in shapes_not_in(&before, &after) {
                plan.follow(shape, planned_up_to.remove(&shape.table_id()).unwrap_or(from), at.prev());
            }
            for shape in shapes_not_in(&after, &before) {
                let mut begun = plan.begin_shape(&before, shape, at)?;
                if begun < at && is_newly_attached(&before, shape) {
                    let (kind, bound) = (ReadKind::Versions { step: LAST_STEP }, shape.partition_bound()?);
                    plan.reads.push(Read { shape: shape.clone(), kind, from: begun, to: at, bound });
                    begun = at;
                }
                planned_up_to.insert(shape.table_id(), begun);
            }

            let truncated = truncated_relations(&before, &after);
            if !truncated.is_empty() {
                plan.truncations.insert(at, truncated);
            }
            plan.last = after;
        }

        let last = plan.last.clone();
        for (id, shape) in &last.shapes {
            plan.follow(shape, planned_up_to.remove(id).unwrap_or(from), to);
        }
        Ok(plan)
    }

    fn follow(&mut self, shape: &Arc<Shape>, from: Timestamp, to: Timestamp) {
        if from < to {
            self.reads.push(Read {
                shape: shape.clone(),
                kind: ReadKind::Versions { step: LAST_STEP },
                from,
                to,
                bound: None,
            });
        }
    }

    /// Plans the commit that gives a table the shape `new`. Returns the time above which the versions of that shape are its changes.
    fn begin_shape(&mut self, before: &Published, new: &Arc<Shape>, at: Timestamp) -> SqlResult<Timestamp> {
        let mut read = |shape: &Arc<Shape>, kind| {
            self.reads.push(Read { shape: shape.clone(), kind, from: at.prev(), to: at, bound: None })
        };
        let (id, table) = (new.table_id(), new.descriptor());
        let Some(stored) =
            before.catalog.table(id).filter(|old| old.descriptor.truncations == table.truncations)
        else {
            read(new, ReadKind::NewRows);
            return Ok(at);
        };

        let passed = passed_versions(&stored.descriptor, table.primary.id);
        let Some(old) = before.shapes.get(&id) else {
            // The table joins the publication. Consumers have to copy its rows, so they must not get the converted ones.
            return Ok(if passed.is_some() { at.prev() } else { at });
        };
        let Some(passed) = passed.filter(|_| !changes_published_region(old, new)) else {
            read(old, ReadKind::RowsBefore);
            read(new, ReadKind::RowsAfter);
            return Ok(at);
        };

        for (version, step) in passed.into_iter().zip(1..) {
            let descriptor = Descriptor::new(
                id,
                DescriptorKind::Table(TableDescriptor {
                    schema_id: stored.descriptor.schema_id,
                    ..version.clone()
                }),
            );
            if let Some(shape) = before.after(vec![(id, Some(descriptor))])?.shapes.get(&id) {
                read(shape, ReadKind::Versions { step });
            }
        }
        Ok(at.prev())
    }
}

fn shapes_not_in<'p>(own: &'p Published, other: &'p Published) -> impl Iterator<Item = &'p Arc<Shape>> {
    own.shapes
        .values()
        .filter(|shape| other.shapes.get(&shape.table_id()).is_none_or(|other| !Arc::ptr_eq(shape, other)))
}

/// Returns the versions of a table that a transaction may have written before it reached the primary index `last_id`, oldest first.
/// `None`: no chain of jobs leads from the stored rows to that index.
fn passed_versions(stored: &TableDescriptor, last_id: u32) -> Option<Vec<&TableDescriptor>> {
    if stored.all_indexes().chain(stored.other_indexes()).any(|index| index.id == last_id) {
        return Some(Vec::new());
    }

    let (mut passed, mut id) = (Vec::new(), last_id);
    for version in stored.scaffolds.iter().rev().filter_map(|scaffold| scaffold.rewritten.as_deref()) {
        if version.primary.id != id
            && version.rewrite.as_ref().is_some_and(|rewrite| rewrite.other.primary.id == id)
        {
            passed.insert(0, version);
            id = version.primary.id;
        }
    }
    (id == stored.primary.id).then_some(passed)
}

/// Whether rows may enter or leave a regional publication without being written.
fn changes_published_region(old: &Shape, new: &Shape) -> bool {
    let region_column = |shape: &Shape| shape.descriptor().primary.region_column_id;
    old.rules() == new.rules()
        && new.rules().iter().all(|rule| !rule.region.is_empty())
        && (old.domiciles != new.domiciles || region_column(old) != region_column(new))
}

/// Whether the table was no part of the relation under whose name it is published now.
fn is_newly_attached(before: &Published, shape: &Shape) -> bool {
    before.catalog.lineage(shape.table_id()).iter().all(|(id, _)| *id != shape.relation.id)
}

/// As in PostgreSQL, a truncation of only some partitions is not published under the name of their root. A partition that the same
/// commit attaches does not count, since consumers have none of its rows.
fn truncated_relations(before: &Published, after: &Published) -> Vec<Arc<Relation>> {
    let (mut truncated, mut kept_ids) = (BTreeMap::new(), BTreeSet::new());
    for (id, shape) in &after.shapes {
        let Some(old) = before.catalog.table(*id).filter(|_| !is_newly_attached(before, shape)) else {
            continue;
        };
        let has_rows_here =
            before.shapes.get(id).into_iter().chain([shape]).any(|own| !own.domiciles.is_empty());
        if old.descriptor.truncations == shape.descriptor().truncations {
            kept_ids.insert(shape.relation.id);
        } else if has_rows_here && shape.rules().iter().any(|rule| rule.takes(Operation::Truncate)) {
            truncated.insert(shape.relation.id, shape.relation.clone());
        }
    }
    truncated.into_values().filter(|relation| !kept_ids.contains(&relation.id)).collect()
}
