//! Rows of a table whose region column is computed, by a residency policy or by an expression of the table's own, lie where the columns
//! that it is computed from say. Conditions that fix all of these tell where to look.

use super::Rules;
use crate::plan::{ColumnConstraint, Scan};
use crate::policy;
use crate::scalar::Scalar;
use datum::{Datum, TypeId};
use std::collections::BTreeSet;

/// Rows whose regions are computed for one scan at most: for more it looks everywhere.
const COMPUTED_MAX: usize = 100;

impl Rules<'_, '_> {
    /// The regions of rows that meet the conditions. `None`: they may lie anywhere.
    pub(super) fn computed_region(&mut self, s: &Scan, conditions: &[Scalar]) -> Option<ColumnConstraint> {
        let table = s.table.descriptor.clone();
        let region = table.columns.iter().position(|c| c.id == table.primary.region_column_id)?;
        policy::settled_region_sql(&table)?;
        let by_policy = policy::used_by(&table.columns[region]).is_some();
        let generated = self.binder.generated(&s.table, &table.columns).ok()?;
        let expression = generated.into_iter().find(|g| g.column == region)?.value;
        let mut sources = BTreeSet::new();
        expression.any(&mut |part| {
            if let Scalar::Column { index, .. } = part {
                sources.insert(*index);
            }
            false
        });
        // One value for each source, in every combination.
        let mut rows: Vec<Vec<Scalar>> = vec![Vec::new()];
        for column in sources.iter().map(|at| &table.columns[*at]) {
            let values = match self.listed(s, column, conditions)?.0 {
                // What a policy is asked about has one spelling there.
                _ if !by_policy && !policy::has_one_spelling(column) => return None,
                ColumnConstraint::Equal(value) => vec![value],
                ColumnConstraint::In(values) => values,
                ColumnConstraint::IsNull => vec![Scalar::constant(Datum::Null, TypeId(column.type_oid))],
                _ => return None,
            };
            if rows.len() * values.len() > COMPUTED_MAX {
                return None;
            }
            let with = |row: &Vec<Scalar>, value: &Scalar| [&row[..], std::slice::from_ref(value)].concat();
            rows = rows.iter().flat_map(|row| values.iter().map(move |value| with(row, value))).collect();
        }
        let of_row = |row: Vec<Scalar>| {
            let mut region = expression.clone();
            region.transform(&mut |part| {
                if let Scalar::Column { index, .. } = part
                    && let Some(at) = sources.iter().position(|source| source == index)
                {
                    *part = row[at].clone();
                }
            });
            region
        };
        Some(ColumnConstraint::In(rows.into_iter().map(of_row).collect()))
    }
}
