//! Finds the operators of a plan that a program can take over.

use super::portable::is_portable;
use super::{End, Program};
use crate::plan::{AggregateRel, Rel, RelKind, Scan, SortKey};
use crate::rules::stopping_at_null;
use crate::scalar::Scalar;
use catalog::row::Layout;
use datum::EvalContext;

/// A partial aggregate that is expected to leave more groups than this must also halve the rows.
const GROUPS_FEW_MAX: f64 = 10_000.0;

/// A scan, and the operators above it that run with it.
pub struct Chain<'p> {
    /// The scan's operator.
    pub bottom: &'p Rel,
    pub scan: &'p Scan,
    /// From the scan upwards.
    pub projections: Vec<&'p [Scalar]>,
    pub top: Top<'p>,
}

/// The operator in which a chain ends. The cells do a part of it, and the gateway completes it.
#[derive(Clone, Copy)]
pub enum Top<'p> {
    Scan,
    /// A sort of which only the first rows are wanted.
    First {
        keys: &'p [SortKey],
        count: &'p Scalar,
    },
    Aggregate(&'p AggregateRel),
}

impl<'p> Chain<'p> {
    /// The chain that ends in `rel`, if there is one.
    pub fn ending_in(rel: &'p Rel) -> Option<Chain<'p>> {
        let (top, mut at) = match &rel.kind {
            RelKind::Scan(_) => (Top::Scan, rel),
            // A program would run over all rows.
            _ if rel.works_on_sorted_input() => return None,
            RelKind::Sort { input, keys, fetch: Some(count), .. }
                if keys.iter().all(|k| is_portable(&k.expr)) =>
            {
                (Top::First { keys, count }, &**input)
            }
            RelKind::Aggregate(aggregate) if is_worth_parts(aggregate, rel.rows) => {
                (Top::Aggregate(aggregate), &aggregate.input)
            }
            _ => return None,
        };

        let mut projections = Vec::new();
        while let RelKind::Project { input, exprs } = &at.kind
            && exprs.iter().all(is_portable)
        {
            projections.insert(0, &exprs[..]);
            at = input;
        }

        let RelKind::Scan(scan) = &at.kind else { return None };
        let is_plain = scan.lock.is_none() && !scan.index_join && scan.filter.iter().all(is_portable);
        // Each answer applies a limit by itself, and only the gateway knows which of their rows count.
        let has_room = scan.limit.is_none() || matches!(top, Top::Scan);
        (is_plain && has_room).then_some(Chain { bottom: at, scan, projections, top })
    }

    /// Its program, still with the plan's expressions. `count`: the value of the scan's limit, or of the sort's.
    /// `None`: the table lacks the index.
    pub fn program(&self, count: u64, settings: EvalContext) -> Option<Program> {
        let scan = self.scan;
        let end = match self.top {
            Top::Scan => End::Rows { limit: count },
            Top::First { keys, .. } => End::First { keys: keys.to_vec(), count },
            Top::Aggregate(a) => End::Groups { groups: a.groups.clone(), calls: a.calls.clone() },
        };
        Some(Program {
            layout: Layout::new(scan.table.id, &scan.table.descriptor, scan.index()?, &scan.fetch),
            fetch: scan.fetch.clone(),
            key_filters: Vec::new(),
            filter: scan.filter.as_ref().map(|filter| {
                Some(stopping_at_null(filter)).filter(is_portable).unwrap_or_else(|| filter.clone())
            }),
            output: scan.output.clone(),
            projections: self.projections.iter().map(|exprs| exprs.to_vec()).collect(),
            end,
            settings,
        })
    }
}

fn is_worth_parts(aggregate: &AggregateRel, groups: f64) -> bool {
    let can_merge = aggregate.sets.is_none() && aggregate.calls.iter().all(|call| call.can_be_partial());
    let scalars = aggregate.groups.iter().chain(aggregate.calls.iter().flat_map(|call| call.scalars()));
    let reduces = groups <= GROUPS_FEW_MAX || groups <= aggregate.input.rows / 2.0;
    can_merge && reduces && scalars.into_iter().all(is_portable)
}
