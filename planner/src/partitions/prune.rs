//! Leaves out the partitions whose bounds contradict a scan's filter: by its constants when the statement is planned, and by its
//! parameters, subqueries and outer rows whenever it runs. The filter stays, so admitting too many is never wrong.

use super::bounds::{Bounds, Interval, Side};
use super::exclusion::Exclusion;
use super::tree::{Child, Tree};
use crate::plan::{Rel, SortKey};
use crate::scalar::Scalar;
use datum::{Datum, compare::compare};
use std::sync::Arc;

/// The rows of several inputs, which are partitions as a rule. All inputs have the same columns, with the same identities.
#[derive(Clone)]
pub struct Append {
    /// One for each leaf of `pruning`.
    pub inputs: Vec<Rel>,
    /// `None`: all inputs are read, as the branches of a UNION ALL are.
    pub pruning: Option<Arc<Pruning>>,
    /// What the keys are compared with, as far as it is not constant. They name no column of the inputs.
    pub operands: Vec<Scalar>,
    pub order: AppendOrder,
}

#[derive(Clone)]
pub enum AppendOrder {
    /// One input after the other.
    Forward,
    Backward,
    /// Each input is sorted by these keys, and so is the output.
    Merged(Vec<SortKey>),
    /// The first of two inputs if it has at least so many rows, an int8, and else the second (`rules::nearest`).
    Fallback(Scalar),
}

#[derive(Clone)]
pub(crate) enum Operand {
    Known(Datum),
    /// A position in `Append::operands`.
    Given(usize),
}

/// What a filter implies of the keys of one level, which it names by their positions.
#[derive(Clone)]
pub(crate) enum Condition {
    /// Without parts it admits everything.
    And(Vec<Condition>),
    Or(Vec<Condition>),
    IsNull {
        key: usize,
        negated: bool,
    },
    /// `=`, `<`, `<=`, `>` or `>=`.
    Compare {
        key: usize,
        operator: &'static str,
        operand: Operand,
    },
    InArray {
        key: usize,
        array: Operand,
    },
}

/// How each execution chooses among the tables that planning has left.
pub enum Pruning {
    ByBounds(BoundPruning),
    ByChecks(Exclusion),
}

impl Pruning {
    /// The leaves to read, in their order. `operands`: `None` where the value cannot be computed beforehand.
    pub fn leaves(&self, operands: &[Option<Datum>]) -> Vec<usize> {
        match self {
            Pruning::ByBounds(bounds) => bounds.leaves(operands),
            Pruning::ByChecks(exclusion) => exclusion.admitted(operands),
        }
    }

    /// The ids of the columns by which each leaf's rows sort after those of the leaves before it. `None`: there are no such columns.
    pub(crate) fn ranged_columns(&self) -> Option<Vec<u32>> {
        if let Pruning::ByBounds(bounds) = self { bounds.ranged_columns() } else { None }
    }
}

/// The partitions that planning has left, and a condition for each of their levels.
pub struct BoundPruning {
    pub(crate) tree: Tree,
    pub(crate) conditions: Vec<Condition>,
}

impl BoundPruning {
    fn leaves(&self, operands: &[Option<Datum>]) -> Vec<usize> {
        let (mut leaves, mut pending) = (Vec::new(), vec![Child::Level(0)]);
        while let Some(child) = pending.pop() {
            match child {
                Child::Leaf(at) => leaves.push(at),
                Child::Level(at) => {
                    let level = &self.tree.levels[at];
                    let members = self.conditions[at].members(&level.bounds, operands);
                    pending.extend(members.into_iter().rev().filter_map(|member| level.children[member]));
                }
            }
        }
        leaves
    }

    fn ranged_columns(&self) -> Option<Vec<u32>> {
        let [level] = &self.tree.levels[..] else { return None };
        if !level.bounds.are_ranges_of_values(|member| level.children[member].is_some()) {
            return None;
        }
        let id = |key: &Scalar| {
            if let Scalar::Column { index, .. } = key { u32::try_from(*index).ok() } else { None }
        };
        level.keys.iter().map(id).collect()
    }
}

impl Operand {
    fn value<'v>(&'v self, given: &'v [Option<Datum>]) -> Option<&'v Datum> {
        match self {
            Operand::Known(value) => Some(value),
            Operand::Given(at) => given.get(*at)?.as_ref(),
        }
    }
}

impl Condition {
    /// The members of a level that may hold rows which meet it, in their order.
    pub(crate) fn members(&self, bounds: &Bounds, operands: &[Option<Datum>]) -> Vec<usize> {
        Search { bounds, operands }
            .all(std::slice::from_ref(self), vec![Interval::default(); bounds.types.len()])
    }
}

struct Search<'a> {
    bounds: &'a Bounds,
    operands: &'a [Option<Datum>],
}

impl Search<'_> {
    /// Comparisons narrow the keys first. Each choice among alternatives is then searched within what they leave.
    fn all(&self, conditions: &[Condition], mut keys: Vec<Interval>) -> Vec<usize> {
        let (mut pending, mut choices): (Vec<&Condition>, Vec<&Condition>) =
            (conditions.iter().collect(), Vec::new());
        while let Some(condition) = pending.pop() {
            match condition {
                Condition::And(parts) => pending.extend(parts),
                Condition::Or(_) | Condition::InArray { .. } => choices.push(condition),
                Condition::IsNull { key, negated } => {
                    if keys[*key].is_null.replace(!negated) == Some(*negated) {
                        return Vec::new();
                    }
                }
                Condition::Compare { key, operator, operand } => {
                    let value = operand.value(self.operands);
                    if value.is_some_and(|value| !self.narrow(&mut keys, *key, operator, value)) {
                        return Vec::new();
                    }
                }
            }
        }

        let mut of_choices = choices.into_iter().filter_map(|choice| self.any(choice, &keys));
        let Some(mut found) = of_choices.next() else { return self.bounds.admitted(&keys) };
        of_choices.for_each(|other| found.retain(|member| other.binary_search(member).is_ok()));
        found
    }

    /// `None`: the alternatives are not known.
    fn any(&self, choice: &Condition, keys: &[Interval]) -> Option<Vec<usize>> {
        let within = |condition: &Condition| self.all(std::slice::from_ref(condition), keys.to_vec());
        let mut found: Vec<usize> = match choice {
            Condition::Or(alternatives) => alternatives.iter().flat_map(within).collect(),
            Condition::InArray { key, array } => {
                let equal = |value: &Datum| Condition::Compare {
                    key: *key,
                    operator: "=",
                    operand: Operand::Known(value.clone()),
                };
                match array.value(self.operands)? {
                    Datum::Array(array) => {
                        array.values.iter().flat_map(|value| within(&equal(value))).collect()
                    }
                    _ => Vec::new(),
                }
            }
            _ => return None,
        };
        found.sort_unstable();
        found.dedup();
        Some(found)
    }

    /// Says whether any value of the key is left.
    fn narrow(&self, keys: &mut [Interval], at: usize, operator: &str, value: &Datum) -> bool {
        let key = &mut keys[at];
        if value.is_null() || key.is_null.replace(false) == Some(true) {
            return false;
        }

        let order = |a: &(Datum, Side), b: &(Datum, Side)| {
            compare(self.bounds.types[at], &a.0, &b.0).then(a.1.cmp(&b.1))
        };
        if !operator.starts_with('<') {
            let low = (value.clone(), if operator == ">" { Side::Above } else { Side::Below });
            key.low = key.low.take().into_iter().chain([low]).max_by(order);
        }
        if !operator.starts_with('>') {
            let high = (value.clone(), if operator == "<" { Side::Below } else { Side::Above });
            key.high = key.high.take().into_iter().chain([high]).min_by(order);
        }
        key.low.as_ref().zip(key.high.as_ref()).is_none_or(|(low, high)| order(low, high).is_lt())
    }
}
