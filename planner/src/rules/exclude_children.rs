//! Constraint exclusion: a scan of a parent skips each table whose checks contradict its filter.
//!
//! Constants decide when the statement is planned. Parameters, stable functions and outer rows decide whenever it runs
//! (`partitions::Exclusion`). A check passes if it is NULL, so a table is skipped only if the filter proves a check false.

use super::implication::implies;
use super::spans::independent;
use super::{Rules, used_by};
use crate::bind::partitions::proven_checks;
use crate::error::Result;
use crate::partitions::{Exclusion, Pruning, TABLEOID_ID, below, holders};
use crate::plan::Scan;
use crate::scalar::Scalar;
use crate::view::TableRef;
use datum::{Datum, TypeId};
use std::collections::HashSet;

/// The tables that a scan of their parent may have to read, and how each execution chooses among them.
pub(super) struct Admitted {
    pub tables: Vec<TableRef>,
    pub operands: Vec<Scalar>,
    pub pruning: Option<Pruning>,
}

impl Rules<'_, '_> {
    pub(super) fn admitted_children(&mut self, scan: &Scan) -> Result<Admitted> {
        let all = if scan.table.descriptor.is_partitioned() {
            below(&scan.table, self.binder.view)
                .into_iter()
                .filter(|own| !own.descriptor.is_partitioned())
                .collect()
        } else {
            holders(&scan.table, self.binder.view)
        };
        let Some(filter) = &scan.filter else {
            return Ok(Admitted { tables: all, operands: Vec::new(), pruning: None });
        };

        let mut conditions = filter.clone().conjuncts();
        let (mut tables, mut violations) = (Vec::new(), Vec::new());
        for table in all {
            let violation = self.violation(scan, &table)?;
            if !implies(&conditions, &violation) {
                tables.push(table);
                violations.push(violation);
            }
        }

        let checked: HashSet<usize> = violations.iter().flat_map(used_by).collect();
        conditions.retain(|condition| !used_by(condition).is_disjoint(&checked));
        let mut named = Vec::new();
        for condition in &mut conditions {
            self.take_operands(condition, &scan.fetch_ids, &mut named);
        }

        let (operand_ids, operands): (Vec<usize>, Vec<Scalar>) = named.into_iter().unzip();
        let exclusion = Exclusion { conditions, operand_ids, violations };
        let pruning = (!operands.is_empty()).then_some(Pruning::ByChecks(exclusion));
        Ok(Admitted { tables, operands, pruning })
    }

    /// A condition over the columns of the parent's scan that no row of `table` meets.
    fn violation(&mut self, scan: &Scan, table: &TableRef) -> Result<Scalar> {
        let (parent, own) = (&*scan.table.descriptor, &*table.descriptor);
        let identity =
            |id: u32| scan.fetch.iter().position(|fetched| *fetched == id).map(|at| scan.fetch_ids[at]);

        let mut checks = proven_checks(self.binder.view, own);
        for check in &mut checks {
            check.transform(&mut |part| {
                if let Scalar::Column { index, .. } = part {
                    let shared =
                        parent.shared_column(&own.columns[*index]).and_then(|column| identity(column.id));
                    *index = shared.unwrap_or_else(|| self.binder.fresh());
                }
            });
        }

        if let Some(id) = identity(TABLEOID_ID) {
            let (operator, _) = self.binder.self_operator("=", TypeId::OID, 0)?;
            let args =
                vec![Scalar::column(id, TypeId::OID), Scalar::constant(Datum::Oid(table.id), TypeId::OID)];
            checks.push(Scalar::Operator { operator, args, ty: TypeId::BOOL.plain() });
        }
        Ok(Scalar::Not(Box::new(Scalar::And(checks))))
    }

    /// Replaces the compared values that are known before the first row by new identities, which ascend.
    fn take_operands(&mut self, condition: &mut Scalar, own: &[usize], named: &mut Vec<(usize, Scalar)>) {
        let values: &mut [Scalar] = match condition {
            Scalar::And(parts) | Scalar::Or(parts) => {
                return parts.iter_mut().for_each(|part| self.take_operands(part, own, named));
            }
            Scalar::Not(part) => return self.take_operands(part, own, named),
            Scalar::Operator { args: values, .. } | Scalar::InList { list: values, .. } => values,
            Scalar::Quantified { array, .. } => std::slice::from_mut(&mut **array),
            _ => return,
        };

        for value in values.iter_mut().filter(|value| value.as_const().is_none() && independent(value, own)) {
            let id = self.binder.fresh();
            let stand_in = Scalar::column(id, value.ty());
            named.push((id, std::mem::replace(value, stand_in)));
        }
    }
}
