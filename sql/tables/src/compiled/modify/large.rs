//! Decides which large values an UPDATE, DELETE or upsert need not read (`kv::large`).
//!
//! Such a column arrives as an opaque reference, which an UPDATE writes back unchanged. No expression, trigger or index may see a
//! reference, and it is valid only under its row's key. A statement that cannot guarantee this reads whole rows.

use super::leaf::reads_any;
use super::{Kind, Write, WriteContext};
use crate::compiled::pipeline::carry_column;
use crate::compiled::table::{IndexEntry, unused_columns};
use crate::error::SqlResult;
use catalog::descriptor::ElementState;
use datum::Datum;
use planner::Scalar;
use planner::plan::{Check, ConflictAction, Rel};
use std::sync::Arc;
use txn::Values;

impl Write {
    /// Lets the read of the old rows skip the large values that neither the source nor this write uses.
    pub(crate) fn skip_large_values(&mut self, source: &mut Rel) {
        let Some(used) = self.used_positions() else { return };
        if let Kind::Insert { conflict: Some(conflict), .. } = &mut self.kind {
            // A column that is being dropped is not among the plan's, but an index may still have it.
            let is_used = |position| used.contains(&position) || !self.positions.contains(&position);
            conflict.values = Values::Carrying {
                columns: Arc::new(self.codec.column_ids()),
                unused: unused_columns(&self.codec, is_used),
                is_trimmed: false,
            };
            return;
        }

        for (at, position) in
            self.positions.iter().enumerate().filter(|(_, position)| !used.contains(position))
        {
            carry_column(source, at, self.codec.table.id, self.codec.descriptor().columns[*position].id);
        }
    }

    /// The positions in the descriptor of the columns whose values the write uses. `None`: it needs whole rows.
    fn used_positions(&self) -> Option<Vec<usize>> {
        let (codec, table) = (&self.codec, self.codec.descriptor());
        let mut conflict_filter = None;
        let (assignments, checks, returning): (&[(usize, Scalar)], &[Check], _) = match &self.kind {
            Kind::Update { assignments, checks, returning } => {
                (assignments.as_slice(), checks.as_slice(), returning)
            }
            Kind::Delete { returning } => (Default::default(), Default::default(), returning),
            Kind::Insert { conflict, checks, returning, .. } => {
                let ConflictAction::Update { assignments, filter } = &conflict.as_ref()?.action else {
                    return None;
                };
                conflict_filter = filter.as_ref();
                (assignments.as_slice(), checks.as_slice(), returning)
            }
        };
        let passes_rows_on = !table.triggers.is_empty()
            || table.watched_residency.is_some()
            || !codec.mirrors.is_empty()
            || codec.resharded.is_some()
            || self.routes.is_some()
            || !self.row_checks.is_empty()
            || self.is_through_view()
            || self.asks_queries();
        if passes_rows_on {
            return None;
        }

        let assigned =
            assignments.iter().map(|(at, _)| *at).chain(self.generated.iter().map(|own| own.column));
        let assigned: Vec<usize> =
            assigned.map(|at| self.positions.get(at).copied()).collect::<Option<_>>()?;
        if assigned.iter().any(|position| codec.primary().carries(*position, Some(&[]))) {
            return None;
        }

        let exprs: Vec<&Scalar> = (assignments.iter().map(|(_, value)| value))
            .chain(self.generated.iter().map(|own| &own.value))
            .chain(conflict_filter)
            .chain(checks.iter().map(|check| &check.condition))
            .chain(returning.iter().flat_map(|returning| &returning.exprs))
            .collect();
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
        let is_used = |&(at, position): &(usize, usize)| {
            exprs.iter().any(|expr| reads_any(expr, &[at]))
                || table.foreign_keys.iter().any(|key| key.column_ids.contains(&table.columns[position].id))
                || codec.indexes[1..].iter().any(|index| {
                    index.codec.covers(position) || (index.codec.depends_on(position) && !is_skipped(index))
                })
        };
        Some(
            self.positions
                .iter()
                .copied()
                .enumerate()
                .filter(is_used)
                .map(|(_, position)| position)
                .collect(),
        )
    }

    /// As `check`, for a row with references. The check of its origin and the detail of an error need the values.
    pub(super) async fn check_with_references(
        &self,
        cx: &WriteContext,
        checks: &[Check],
        row: &[Datum],
        full: &[Datum],
    ) -> SqlResult<()> {
        if cx.confined.is_some() {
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

    async fn whole_row(&self, cx: &WriteContext, full: &[Datum]) -> SqlResult<Vec<Datum>> {
        let primary = self.codec.primary();
        let key = primary.encode_key(full)?;
        let value = cx.txn.fill_large_values(&key, primary.encode_value(full)).await?;

        let wanted: Vec<bool> = full.iter().map(datum::value_format::is_reference).collect();
        let mut whole = full.to_vec();
        primary.decode(&key, &value, &wanted, &mut whole)?;
        Ok(whole)
    }
}
