//! Decides which large values an UPDATE, DELETE, MERGE or upsert need not read (`kv::large`).
//!
//! Such a column arrives as an opaque reference, which an UPDATE writes back unchanged. No expression or index may read a reference,
//! and it is valid only under its row's key. A statement that cannot guarantee this reads whole rows.

use super::leaf::ABSENT;
use super::{Kind, Write, WriteContext};
use crate::compiled::pipeline::{ColumnSource, carry_column, column_sources};
use crate::compiled::table::{IndexEntry, unused_columns};
use crate::compiled::triggers::{ColumnUses, Target};
use crate::error::SqlResult;
use catalog::descriptor::ElementState;
use catalog::trigger::Operation;
use datum::Datum;
use planner::plan::{Check, ConflictAction, Plan, Rel, RelKind};
use planner::rules::for_each_rel_mut;
use planner::{CatalogView, Scalar};
use std::collections::BTreeSet;
use std::sync::Arc;
use txn::Values;

/// The stored columns that a write does not use, each with its position in the plan's row.
#[derive(Default)]
struct Unused(BTreeSet<(usize, ColumnSource)>);

impl Unused {
    fn add_all_except(&mut self, write: &Write, read: &[usize]) {
        let (table_id, columns) = (write.codec.table.id, &write.codec.descriptor().columns);
        for (at, position) in write.positions.iter().enumerate().filter(|(at, _)| !read.contains(at)) {
            self.0.insert((at, ColumnSource::LockingScan { table_id, column_id: columns[*position].id }));
        }
    }

    fn covers(&self, at: usize, sources: &[ColumnSource]) -> bool {
        sources.iter().all(|source| self.0.contains(&(at, *source)))
    }
}

/// Lets the reads of old rows skip the large values that nothing uses. `writes` has an entry for each of `Plan::parts`.
pub(crate) fn skip_large_values(
    plan: &mut Plan,
    writes: &mut [Option<Write>],
    catalog: Option<&dyn CatalogView>,
) {
    let Plan { steps, kind, .. } = &mut *plan;
    for (kind, write) in steps.iter_mut().map(|step| &mut step.kind).chain([kind]).zip(writes.iter_mut()) {
        let (Some(write), Some(source)) = (write, kind.source_mut()) else { continue };
        if matches!(write.kind, Kind::Insert { .. }) {
            write.skip_in_conflicts(catalog);
        } else if let Some(unused) = write.unused(source, catalog) {
            for at in 0..write.positions.len() {
                if column_sources(source, at).is_some_and(|sources| unused.covers(at, &sources)) {
                    carry_column(source, at);
                }
            }
        }
    }
    skip_in_merge(plan, writes, catalog);
}

/// The actions of MERGE share the rows of one join, so a column holds references only if none of its readers uses it.
/// `None`: the plan is no MERGE, or an action needs whole rows.
fn skip_in_merge(plan: &mut Plan, writes: &[Option<Write>], catalog: Option<&dyn CatalogView>) -> Option<()> {
    let Plan { steps, kind, ctes, slots, .. } = plan;
    let first_action = steps.first_action?;
    let writes = writes[first_action..steps.before.len()].iter().chain(writes.last());
    let (earlier, later) = steps.before.split_at_mut(first_action);
    let join_step = earlier.last_mut()?;
    let (cte, join) = (join_step.cte?, join_step.kind.source_mut()?);

    let mut readers = vec![0; join.columns.len()];
    for rel in ctes.iter_mut().map(|own| &mut own.rel).chain(slots.iter_mut().map(|slot| &mut slot.rel)) {
        count_readers(rel, cte, &mut readers);
    }
    let mut actions = Vec::new();
    for (kind, write) in later.iter_mut().map(|step| &mut step.kind).chain([kind]).zip(writes) {
        let (source, write) = (kind.source_mut()?, write.as_ref()?);
        count_readers(source, cte, &mut readers);
        if !matches!(write.kind, Kind::Insert { .. }) {
            actions.push((source, write.unused(join, catalog)?));
        }
    }

    for (joined, count) in readers.into_iter().enumerate() {
        let Some(stored) = column_sources(join, joined) else { continue };
        if stored.iter().any(|source| matches!(source, ColumnSource::Cte { .. })) {
            continue;
        }

        let (expected, mut passing) = (Some(vec![ColumnSource::Cte { cte, at: joined }]), Vec::new());
        for (source, unused) in &mut actions {
            if let Some(at) = (0..source.columns.len()).find(|at| unused.covers(*at, &stored))
                && column_sources(source, at) == expected
            {
                passing.push((&mut **source, at));
            }
        }
        if passing.len() == count {
            carry_column(join, joined);
            carry_column(&mut ctes[cte].rel, joined);
            passing.into_iter().for_each(|(source, at)| carry_column(source, at));
        }
    }
    Some(())
}

/// Counts the scans in a tree that fetch each column of a common table expression.
fn count_readers(rel: &mut Rel, cte: usize, readers: &mut [usize]) {
    for_each_rel_mut(rel, &mut |rel| {
        if let RelKind::CteScan { cte: read, fetch } = &rel.kind
            && *read == cte
        {
            fetch.iter().for_each(|at| readers[*at] += 1);
        }
    });
}

impl Write {
    /// Lets an upsert skip the unused large values of the rows that it conflicts with.
    pub(super) fn skip_in_conflicts(&mut self, catalog: Option<&dyn CatalogView>) {
        let Some(uses) = self.column_uses(catalog) else { return };
        // A column that is being dropped is not among the plan's, but an index may still have it.
        let is_used = |position: usize| {
            self.positions.iter().position(|own| *own == position).is_none_or(|at| uses.read.contains(&at))
        };
        let (columns, unused) = (Arc::new(self.codec.column_ids()), unused_columns(&self.codec, is_used));
        if let Kind::Insert { conflict: Some(conflict), .. } = &mut self.kind {
            conflict.values = Values::Carrying { columns, unused, is_trimmed: false };
        }
    }

    pub(super) fn skips_in_conflicts(&self) -> bool {
        matches!(&self.kind, Kind::Insert { conflict: Some(conflict), .. } if matches!(conflict.values, Values::Carrying { .. }))
    }

    /// The unused columns of the table, or of its partitions that `reader` scans. `None`: the write needs whole rows.
    fn unused(&self, reader: &mut Rel, catalog: Option<&dyn CatalogView>) -> Option<Unused> {
        let (mut named, mut unused) = (self.column_uses(catalog)?, Unused::default());
        let Some(routes) = &self.routes else {
            unused.add_all_except(self, &named.read);
            return Some(unused);
        };

        // Partitions are otherwise prepared only for their first row, which is cheaper if no value can be large.
        if self.codec.descriptor().columns.iter().all(|own| own.hidden || own.sql_type().id.width() >= 0) {
            return None;
        }
        let mut scanned = Vec::new();
        for_each_rel_mut(reader, &mut |rel| {
            if let RelKind::Scan(scan) = &rel.kind
                && scan.lock.is_some()
            {
                scanned.extend(routes.leaf_position(scan.table.id));
            }
        });

        named.read.extend((0..self.positions.len()).filter(|at| routes.depend_on(&[*at])));
        for at in scanned {
            let leaf = &routes.leaf(self, at).ok()?.write;
            let mut own = leaf.column_uses(catalog).filter(|own| !routes.depend_on(&own.assigned))?;
            own.read.extend(&named.read);
            unused.add_all_except(leaf, &own.read);
        }
        Some(unused)
    }

    /// The uses of the write and its triggers, as positions in the plan's row. `None`: it needs whole rows.
    fn column_uses(&self, catalog: Option<&dyn CatalogView>) -> Option<ColumnUses> {
        let (codec, table) = (&self.codec, self.codec.descriptor());
        let mut exprs: Vec<&Scalar> = Vec::new();
        let (assignments, checks, returning): (&[(usize, Scalar)], &[Check], _) = match &self.kind {
            Kind::Update { assignments, checks, returning } => {
                (assignments.as_slice(), checks.as_slice(), returning)
            }
            Kind::Delete { returning } => (Default::default(), Default::default(), returning),
            Kind::Insert { conflict, checks, returning, .. } => {
                let conflict = conflict.as_ref()?;
                let ConflictAction::Update { assignments, filter } = &conflict.action else {
                    return None;
                };
                exprs.extend(filter.iter().chain(conflict.visible.iter().map(|check| &check.condition)));
                (assignments.as_slice(), checks.as_slice(), returning)
            }
        };
        let passes_rows_on = table.is_plain_view()
            || table.watched_residency.is_some()
            || !codec.mirrors.is_empty()
            || codec.resharded.is_some()
            || codec.logs_whole_old_rows()
            || self.asks_queries()
            || returning.as_ref().is_some_and(|returning| returning.reads_conflicting_row);
        if passes_rows_on {
            return None;
        }

        let operation =
            if matches!(self.kind, Kind::Delete { .. }) { Operation::Delete } else { Operation::Update };
        let ColumnUses { read, mut assigned } = ColumnUses::of_triggers(
            Target { table: &codec.table, operation, assigned: &self.assigned() },
            catalog,
        )?;
        for at in assignments.iter().map(|(at, _)| *at).chain(self.generated.iter().map(|own| own.column)) {
            assigned.push(*self.positions.get(at)?);
        }
        // The columns that only a partition has may be part of its key.
        if assigned
            .iter()
            .any(|position| *position == ABSENT || codec.primary().carries(*position, Some(&[])))
        {
            return None;
        }

        exprs.extend(assignments.iter().map(|(_, value)| value));
        exprs.extend(self.generated.iter().map(|own| &own.value));
        exprs.extend(checks.iter().map(|check| &check.condition));
        exprs.extend(self.view_checks.iter().flatten().map(|check| &check.condition));
        exprs.extend(self.row_checks.conditions());
        exprs.extend(returning.iter().flat_map(|returning| &returning.exprs));
        let is_read = |at: &usize| {
            let position = self.positions[*at];
            position == ABSENT
                || read.contains(&position)
                || exprs.iter().any(|expr| expr.reads_any(&[*at]))
                || self.is_read_for_keys(position, &assigned)
        };
        let width = self.positions.len();
        Some(ColumnUses {
            read: (0..width).filter(is_read).collect(),
            assigned: (0..width).filter(|at| assigned.contains(&self.positions[*at])).collect(),
        })
    }

    /// Whether a foreign key or a secondary index needs a column's value. Positions are those in the descriptor.
    fn is_read_for_keys(&self, position: usize, assigned: &[usize]) -> bool {
        // An update does not compute the entries of an index whose inputs stay the same, but an upsert computes those of its arbiters.
        let is_skipped = |index: &IndexEntry| {
            let may_skip = match self.kind {
                Kind::Update { .. } => true,
                Kind::Insert { .. } => !index.unique,
                Kind::Delete { .. } => false,
            };
            may_skip
                && index.is_computed()
                && index.state == ElementState::Public
                && !assigned.iter().any(|position| index.codec.depends_on(*position))
        };

        let table = self.codec.descriptor();
        table.foreign_keys.iter().any(|key| key.column_ids.contains(&table.columns[position].id))
            || self.codec.indexes[1..].iter().any(|index| {
                index.codec.covers(position) || (index.codec.depends_on(position) && !is_skipped(index))
            })
    }

    /// As `check`, for a row with references. The guard and the detail of an error need the values.
    pub(super) async fn check_with_references(
        &self,
        cx: &WriteContext,
        checks: &[Check],
        row: &[Datum],
        full: &[Datum],
    ) -> SqlResult<()> {
        if cx.active_guard().is_some() {
            return self.check(cx, checks, row, &self.whole_row(cx, full).await?).await;
        }
        match self.check(cx, checks, row, full).await {
            Err(error)
                if !error.0.failing_row.is_empty()
                    && error.0.table.as_ref() == Some(&self.codec.descriptor().name) =>
            {
                let whole = self.whole_row(cx, full).await?;
                Err(self.codec.show_row(error, &whole, &cx.eval))
            }
            checked => checked,
        }
    }

    /// A copy of a row with values in place of its references.
    pub(super) async fn whole_row(&self, cx: &WriteContext, full: &[Datum]) -> SqlResult<Vec<Datum>> {
        let wanted: Vec<bool> = full.iter().map(datum::value_format::is_reference).collect();
        let mut whole = full.to_vec();
        if !wanted.contains(&true) {
            return Ok(whole);
        }

        let primary = self.codec.primary();
        let key = primary.encode_key(full)?;
        let value = cx.txn.fill_large_values(&key, primary.encode_value(full)).await?;
        primary.decode(&key, &value, &wanted, &mut whole)?;
        Ok(whole)
    }
}
