//! Decides what a window reads, and by which descriptors.
//!
//! A table's changes are the steps of its change logs. Two kinds of commit change published rows without a log: a restore, whose rows
//! count as insertions, and a commit that moves rows relative to a published region, for which the rows before and after are compared.
//!
//! Before release 0.11 tables had no logs, and their changes are the versions of the primary index. That is not enough for a commit that
//! gives the table another primary index, because jobs ingest rows below their commit, and a converted row is not a changed one.
//!
//! | the commit                              | its changes                                                               |
//! |-----------------------------------------|---------------------------------------------------------------------------|
//! | creates the table                       | all rows, as insertions                                                   |
//! | truncates it                            | a truncation, and then all rows                                           |
//! | is the switch of a job                  | the versions in the new index, since writers have maintained both         |
//! | has rewritten it by attached jobs       | the versions in each index that the transaction has used, in order        |
//! | has converted the rows itself           | the difference between the rows before and after                          |
//! | attaches it to a published root         | its versions, without the old rows that are outside its bound             |

use super::published::{CatalogCommit, Published};
use super::shape::Shape;
use catalog::{Descriptor, DescriptorKind, TableDescriptor};
use kv::request::ColumnIds;
use kv::{DomicileId, Timestamp};
use planner::Scalar;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::SqlResult;

/// The step of the shape that a table has after a commit. Shapes that the transaction has passed through count from 1.
pub const LAST_STEP: u16 = u16::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReadKind {
    /// The change logs in `(from, to]`.
    Logs,
    /// The versions in `(from, to]`.
    Versions {
        step: u16,
    },
    /// The rows as of `to`, which count as inserted then, unless that commit has a log of the table.
    NewRows,
    /// As `NewRows`, but as of `from`. A restore ingests its rows before the commit that creates the table, and statements do not.
    RestoredRows,
    /// The rows as of `from` and of `to`, whose difference counts as written at `to`.
    RowsBefore,
    RowsAfter,
}

pub struct Read {
    pub shape: Arc<Shape>,
    pub kind: ReadKind,
    pub domiciles: Vec<DomicileId>,
    pub from: Timestamp,
    pub to: Timestamp,
    /// The bound of a partition that the commit at `to` has attached. An old row outside it was never a row of the root, and consumers
    /// would take it for the row of another partition that has the same key.
    pub bound: Option<Scalar>,
    /// It reads the logs of a commit that changes the table's shape, so each step may have another.
    pub is_schema_change: bool,
    /// The other shapes in which the table is published before or within that commit.
    earlier: Vec<Arc<Shape>>,
}

impl Read {
    fn new(shape: &Arc<Shape>, kind: ReadKind, from: Timestamp, to: Timestamp) -> Read {
        let (shape, domiciles) = (shape.clone(), shape.domiciles.clone());
        Read { shape, kind, domiciles, from, to, bound: None, is_schema_change: false, earlier: Vec::new() }
    }

    /// The shapes on whose behalf it reads a domicile.
    pub fn shapes_in(&self, domicile: DomicileId) -> impl Iterator<Item = &Arc<Shape>> {
        self.earlier.iter().chain([&self.shape]).filter(move |shape| shape.domiciles.contains(&domicile))
    }

    /// Returns the columns that it needs of the stored values of a domicile.
    pub fn value_columns(&self, domicile: DomicileId) -> ColumnIds {
        let ids: BTreeSet<u32> =
            self.shapes_in(domicile).flat_map(|shape| shape.value_column_ids()).collect();
        ColumnIds { ids: ids.into_iter().collect() }
    }
}

pub struct Plan {
    pub reads: Vec<Read>,
    /// The truncations of tables without logs. A subscriber must truncate those of one commit together, because of their foreign keys.
    pub truncations: BTreeMap<Timestamp, Vec<Arc<Shape>>>,
    /// The catalog before each of its changes in the window.
    replaced: BTreeMap<Timestamp, Arc<Published>>,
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
        let mut plan =
            Plan { reads: Vec::new(), truncations: BTreeMap::new(), replaced: BTreeMap::new(), last: first };
        let mut planned_up_to = BTreeMap::<u32, Timestamp>::new();
        for (at, commit) in commits {
            let (before, mut after) = (plan.last.clone(), plan.last.after(commit)?);
            if !before.earlier_publications(&after)?.is_empty() {
                after = after.with_new_shapes()?;
            }

            let (after, first_read) = (Arc::new(after), plan.reads.len());
            for shape in shapes_not_in(&before, &after) {
                plan.follow(shape, planned_up_to.remove(&shape.table_id()).unwrap_or(from), at.prev());
                if shape.descriptor().logs_changes && !after.shapes.contains_key(&shape.table_id()) {
                    let read = Read::new(shape, ReadKind::Logs, at.prev(), at);
                    plan.reads.push(Read { is_schema_change: true, ..read });
                }
            }
            for shape in shapes_not_in(&after, &before) {
                let mut begun = at;
                if has_logs(&before, shape) {
                    plan.begin_logged_shape(&before, shape, at);
                } else {
                    begun = plan.begin_shape(&before, shape, at)?;
                    // The versions of this commit are its changes, even if the table has logs from now on.
                    let is_attached = is_newly_attached(&before, shape);
                    if begun < at && (is_attached || shape.descriptor().logs_changes) {
                        let read = Read::new(shape, ReadKind::Versions { step: LAST_STEP }, begun, at);
                        let bound = if is_attached { shape.partition_bound()? } else { None };
                        plan.reads.push(Read { bound, ..read });
                        begun = at;
                    }
                }
                planned_up_to.insert(shape.table_id(), begun);
            }

            for shape in before.passed_shapes(&after)? {
                plan.add_passed_shape(first_read, shape, at);
            }

            let truncated = truncated_without_logs(&before, &after);
            if !truncated.is_empty() {
                plan.truncations.insert(at, truncated);
            }
            plan.replaced.insert(at, before);
            plan.last = after;
        }

        let last = plan.last.clone();
        for (id, shape) in &last.shapes {
            plan.follow(shape, planned_up_to.remove(id).unwrap_or(from), to);
        }
        Ok(plan)
    }

    /// Returns the catalog just before a timestamp of the window, and as of it.
    pub fn around(&self, at: Timestamp) -> (&Published, &Published) {
        let before =
            |at: Timestamp| &**self.replaced.range(at..).next().map_or(&self.last, |(_, version)| version);
        (before(at), before(at.next()))
    }

    fn follow(&mut self, shape: &Arc<Shape>, from: Timestamp, to: Timestamp) {
        let kind = if shape.descriptor().logs_changes {
            ReadKind::Logs
        } else {
            ReadKind::Versions { step: LAST_STEP }
        };
        if from < to {
            self.reads.push(Read::new(shape, kind, from, to));
        }
    }

    /// Plans the commit that gives a table with logs the shape `new`.
    fn begin_logged_shape(&mut self, before: &Published, new: &Arc<Shape>, at: Timestamp) {
        let read = |shape: &Arc<Shape>, kind| Read::new(shape, kind, at.prev(), at);
        let old = before.shapes.get(&new.table_id());
        let mut logs = Read {
            is_schema_change: true,
            earlier: Vec::from_iter(old.cloned()),
            ..read(new, ReadKind::Logs)
        };
        logs.domiciles
            .extend(old.iter().flat_map(|old| &old.domiciles).filter(|id| !new.domiciles.contains(id)));

        if before.catalog.table(new.table_id()).is_none() {
            self.reads.push(read(new, ReadKind::RestoredRows));
        }
        if let Some(old) = old.filter(|old| changes_published_region(old, new)) {
            // If the rows stay in their index, only whole domiciles enter or leave. One that the table gains or loses has no rows.
            let layout =
                |shape: &Shape| (shape.descriptor().primary.id, shape.descriptor().primary.region_column_id);
            for (own, other, kind) in [(old, new, ReadKind::RowsBefore), (new, old, ReadKind::RowsAfter)] {
                let (mut rows, stored) = (read(own, kind), other.descriptor().primary.domiciles());
                if layout(own) == layout(other) {
                    rows.domiciles.retain(|id| stored.contains(id) && !other.domiciles.contains(id));
                }
                logs.domiciles.retain(|id| !rows.domiciles.contains(id));
                self.reads.push(rows);
            }
        }
        self.reads.push(logs);
    }

    /// Extends the reads of the commit at `at`, which begin at the index `first_read`, to one of `Published::passed_shapes`.
    fn add_passed_shape(&mut self, first_read: usize, shape: Arc<Shape>, at: Timestamp) {
        let is_own = |read: &&mut Read| read.is_schema_change && read.shape.table_id() == shape.table_id();
        let Some(read) = self.reads[first_read..].iter_mut().find(is_own) else {
            let read = Read::new(&shape, ReadKind::Logs, at.prev(), at);
            self.reads.push(Read { is_schema_change: true, ..read });
            return;
        };

        let published = &shape.definition.published;
        if read.earlier.iter().chain([&read.shape]).all(|known| known.definition.published != *published) {
            let mut domiciles = shape.domiciles.clone();
            domiciles.retain(|id| read.shapes_in(*id).next().is_none());
            read.domiciles.extend(domiciles);
            read.earlier.push(shape);
        }
    }

    /// Plans the commit that gives a table without logs the shape `new`. Returns the time above which its versions are its changes.
    fn begin_shape(&mut self, before: &Published, new: &Arc<Shape>, at: Timestamp) -> SqlResult<Timestamp> {
        let mut read = |shape: &Arc<Shape>, kind| self.reads.push(Read::new(shape, kind, at.prev(), at));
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

/// Whether the commit that gives a table the shape `new` has logged its published changes.
fn has_logs(before: &Published, new: &Shape) -> bool {
    before.shapes.get(&new.table_id()).map_or(new, |old| &**old).descriptor().logs_changes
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
fn truncated_without_logs(before: &Published, after: &Published) -> Vec<Arc<Shape>> {
    let (mut truncated, mut kept_ids) = (BTreeMap::new(), BTreeSet::new());
    for (id, shape) in &after.shapes {
        let Some(old) = before.catalog.table(*id).filter(|_| !is_newly_attached(before, shape)) else {
            continue;
        };
        let has_rows_here =
            before.shapes.get(id).into_iter().chain([shape]).any(|own| !own.domiciles.is_empty());
        if old.descriptor.truncations == shape.descriptor().truncations {
            kept_ids.insert(shape.relation.id);
        } else if has_rows_here && !has_logs(before, shape) {
            truncated.insert(shape.relation.id, shape.clone());
        }
    }
    truncated.into_values().filter(|shape| !kept_ids.contains(&shape.relation.id)).collect()
}
