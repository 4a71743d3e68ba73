//! Constraint exclusion when a statement runs: leaves out the children whose checks contradict the values of this execution.

use crate::rules::implies;
use crate::scalar::Scalar;
use datum::Datum;

/// The filter of a parent's scan, and what would exclude each table that planning has left.
pub struct Exclusion {
    /// Conjuncts of the filter. A column identity stands in for each operand.
    pub(crate) conditions: Vec<Scalar>,
    /// These identities, in the order of `Append::operands`.
    pub(crate) operand_ids: Vec<usize>,
    /// For each table, a condition that none of its rows meets.
    pub(crate) violations: Vec<Scalar>,
}

impl Exclusion {
    /// The positions of the tables to read. An operand without a value excludes nothing.
    pub(super) fn admitted(&self, operands: &[Option<Datum>]) -> Vec<usize> {
        let value_of = |id: usize| operands.get(self.operand_ids.binary_search(&id).ok()?)?.clone();
        let mut conditions = self.conditions.clone();
        for condition in &mut conditions {
            condition.transform(&mut |part| {
                if let Scalar::Column { index, ty } = *part
                    && let Some(value) = value_of(index)
                {
                    *part = Scalar::constant(value, ty);
                }
            });
        }
        (0..self.violations.len()).filter(|at| !implies(&conditions, &self.violations[*at])).collect()
    }
}
