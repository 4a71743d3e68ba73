//! Carries estimates through the operators that read no table and join nothing.

use super::profile::{ColumnProfile, Key, Origin, Profile, bounded};
use super::selectivity::elements;
use crate::plan::*;
use crate::scalar::Scalar;
use datum::TypeId;

/// Rows of a computed table, of a function or of a recursion.
const COMPUTED_ROWS: f64 = 100.0;
/// Rows that a function in a select list makes of one.
const SET_ROWS: f64 = 10.0;
/// The share of the rows that a limit of unknown size keeps.
const LIMIT_SHARE: f64 = 0.1;

impl Profile {
    /// The rows of an operator, from those of its inputs.
    pub fn of_operator(rel: &Rel, inputs: Vec<Profile>) -> Profile {
        let unknown = |rows| Profile::unknown(rows, rel.columns.iter().map(|c| (c.id, c.ty.id)));
        let mut inputs = inputs.into_iter();
        let mut rows = inputs.next().unwrap_or_default();
        let second = inputs.next().unwrap_or_default();
        match &rel.kind {
            RelKind::Values(values) => {
                Profile { is_single: values.len() <= 1, ..all_distinct(unknown(values.len() as f64)) }
            }
            RelKind::TableFunction { calls, .. } => {
                all_distinct(unknown(calls.iter().map(call_rows).fold(1.0, f64::max)))
            }
            RelKind::VirtualScan(scan) => {
                let columns = scan.fetch_ids.iter().map(|id| (*id, TypeId::UNKNOWN));
                let mut rows = Profile::unknown(COMPUTED_ROWS, columns);
                scan.filter.iter().for_each(|filter| rows.filter(filter));
                rows
            }
            RelKind::Filter { predicate, .. } => {
                rows.filter(predicate);
                rows
            }
            RelKind::Project { exprs, .. } => rows.project(exprs, &rel.columns),
            RelKind::ProjectSet { .. } => {
                let all = Profile {
                    rows: bounded(rows.rows * SET_ROWS),
                    columns: rows.columns,
                    ..Profile::default()
                };
                all.with_columns(&rel.columns)
            }
            RelKind::Apply(apply) if matches!(apply.kind, ApplyKind::Lateral { .. }) => {
                rows.columns.extend(second.columns);
                let is_single = rows.is_single && second.is_single;
                Profile {
                    rows: bounded(rows.rows * second.rows),
                    columns: rows.columns,
                    keys: vec![],
                    is_single,
                }
            }
            RelKind::Apply(_) | RelKind::Window(_) | RelKind::Sort { .. } => rows.with_columns(&rel.columns),
            RelKind::Aggregate(aggregate) => rows.aggregate(aggregate, &rel.columns),
            RelKind::Limit { limit, .. } => {
                let known = limit.as_ref().and_then(|limit| limit.as_const()?.as_i64());
                let guess = if limit.is_some() { rows.rows * LIMIT_SHARE } else { rows.rows };
                rows.is_single |= known.is_some_and(|limit| limit <= 1);
                rows.resize(known.map_or(guess, |limit| rows.rows.min(limit as f64)));
                rows
            }
            RelKind::Distinct { .. } => {
                let all: Vec<Scalar> = rel.columns.iter().map(|c| Scalar::column(c.id, c.ty)).collect();
                rows.rows = rows.groups(&all.iter().collect::<Vec<_>>());
                rows.keys
                    .push(Key { columns: rel.columns.iter().map(|c| c.id).collect(), domain: rows.rows });
                rows
            }
            RelKind::DistinctOn { keys, .. } => {
                rows.resize(rows.groups(&keys.iter().collect::<Vec<_>>()));
                rows
            }
            RelKind::SetOp { op, .. } => all_distinct(unknown(match op {
                SetOpKind::Union => rows.rows + second.rows,
                SetOpKind::Intersect => rows.rows.min(second.rows),
                SetOpKind::Except => rows.rows,
            })),
            RelKind::Append(append) => unknown(append.inputs.iter().map(|input| input.rows).sum()),
            RelKind::Recursive { .. } => unknown(rows.rows.max(COMPUTED_ROWS)),
            RelKind::WorkingTable { .. } => unknown(SET_ROWS),
            RelKind::CteScan { .. } | RelKind::Scan(_) | RelKind::Join(_) => unknown(COMPUTED_ROWS),
        }
    }

    /// The rows of a projection.
    pub fn project(self, exprs: &[Scalar], columns: &[Column]) -> Profile {
        let pairs = || exprs.iter().zip(columns);
        let renamed = |id: &usize| {
            pairs()
                .find(|(expr, _)| matches!(expr, Scalar::Column { index, .. } if index == id))
                .map(|(_, c)| c.id)
        };
        let key = |key: &Key| {
            Some(Key { columns: key.columns.iter().map(renamed).collect::<Option<_>>()?, ..*key })
        };
        let keys = self.keys.iter().filter_map(key).collect();
        let columns = pairs().map(|(expr, column)| (column.id, self.of_expression(expr))).collect();
        Profile { columns, keys, ..self }
    }

    fn with_columns(mut self, columns: &[Column]) -> Profile {
        for column in columns {
            self.columns.entry(column.id).or_insert_with(|| ColumnProfile::unknown(column.ty.id, self.rows));
        }
        self
    }

    fn aggregate(self, aggregate: &AggregateRel, columns: &[Column]) -> Profile {
        let groups = &aggregate.groups;
        let rows = match &aggregate.sets {
            None if groups.is_empty() => 1.0,
            None => self.groups(&groups.iter().collect::<Vec<_>>()),
            Some(sets) => sets
                .iter()
                .map(|set| self.groups(&set.iter().map(|at| &groups[*at]).collect::<Vec<_>>()))
                .sum(),
        };
        let is_single = aggregate.sets.is_none() && (groups.is_empty() || self.is_single);
        let mut out = Profile { rows: bounded(rows), is_single, ..Profile::default() };

        // A common value makes one group like any other.
        for (expr, column) in groups.iter().zip(columns) {
            out.columns
                .insert(column.id, ColumnProfile { origin: Origin::Other, ..self.of_expression(expr) });
        }
        for column in &columns[groups.len()..] {
            let unknown = ColumnProfile::unknown(column.ty.id, out.rows);
            out.columns.insert(column.id, ColumnProfile { origin: Origin::Aggregate, ..unknown });
        }
        if aggregate.sets.is_none() && !groups.is_empty() {
            let key: Vec<usize> = columns[..groups.len()].iter().map(|c| c.id).collect();
            let domain = key.iter().map(|id| out.columns[id].domain).fold(out.rows, f64::max);
            out.keys.push(Key { columns: key, domain });
        }
        out
    }
}

fn all_distinct(mut rows: Profile) -> Profile {
    for column in rows.columns.values_mut() {
        (column.domain, column.distinct) = (rows.rows, rows.rows);
    }
    rows
}

fn call_rows(call: &SetCall) -> f64 {
    if let (SetFunction::Routine, [Scalar::Routine { callee, .. }]) = (call.function, &call.args[..]) {
        return f64::from(callee.descriptor().rows).max(1.0);
    }
    let SetFunction::Table(function) = call.function else { return 1.0 };
    let numbers: Option<Vec<f64>> =
        call.args.iter().map(|arg| Some(arg.as_const()?.as_i64()? as f64)).collect();
    match (function.name, numbers.as_deref(), &call.args[..]) {
        ("generate_series", Some([from, to]), _) => to - from + 1.0,
        ("generate_series", Some([from, to, step]), _) if *step != 0.0 => (to - from) / step + 1.0,
        ("unnest", _, [array]) => elements(array),
        _ => COMPUTED_ROWS,
    }
}
