//! Turns the trees of a plan into operators, and decides how much each scan may fetch.

use super::aggregate::Aggregation;
use super::execution::{BYTES_MAX, ROWS_MAX};
use super::join::HashJoin;
use super::lookup_join::LookupJoin;
use super::sort::Order;
use super::tree::{Operator, Presorted};
use crate::compiled::pipeline::{Allowance, Pipeline};
use crate::compiled::table::Tables;
use kv::DomicileId;
use planner::Scalar;
use planner::distribute::domiciles_of;
use planner::plan::{Join, JoinKind, JoinStrategy, Rel, RelKind, Scan, SetFunction, Store};
use planner::program::Chain;
use planner::rules::COMPILED_SCAN_NS_MAX;
use std::sync::Arc;

/// Operators of one query. They poll one another by recursion, on the session's stack.
const OPERATORS_MAX: usize = 64;

/// For a scan whose rows would all come to the router anyway. Its bytes are less than a page, since a program leaves unused columns out.
const WHOLE: Allowance = Allowance { entries: ROWS_MAX, bytes: BYTES_MAX / 2 };
/// For a scan that a program in the cells would filter, aggregate or cut off. Only a few rows are cheaper to fetch than to push down.
const REDUCIBLE: Allowance = Allowance { entries: 256, bytes: BYTES_MAX / 8 };

/// Its methods return `None` for a tree that is left to DataFusion, which also reports a malformed descriptor.
pub(super) struct Compiler<'t> {
    tables: &'t mut Tables,
    operators_left: usize,
    pub domiciles: Vec<DomicileId>,
    /// Whether a tree has had a sort, an aggregate, DISTINCT or a join.
    pub combines_rows: bool,
}

impl<'t> Compiler<'t> {
    pub fn new(tables: &'t mut Tables) -> Compiler<'t> {
        Compiler { tables, operators_left: OPERATORS_MAX, domiciles: Vec::new(), combines_rows: false }
    }

    pub fn tree(&mut self, rel: &Rel) -> Option<Operator> {
        self.operator(rel, WHOLE).map(|root| *root)
    }

    /// `allowance` is for the scan whose rows pass through `rel`.
    fn operator(&mut self, rel: &Rel, allowance: Allowance) -> Option<Box<Operator>> {
        self.operators_left = self.operators_left.checked_sub(1)?;
        Some(Box::new(match &rel.kind {
            RelKind::Scan(_) | RelKind::Append(_) | RelKind::Values(_) | RelKind::TableFunction { .. } => {
                let allowance = self.admit_source(rel, allowance)?;
                Operator::Read(Arc::new(Pipeline::compile(rel, self.tables).ok()??), allowance)
            }
            RelKind::Filter { input, predicate } => {
                Operator::Filter(self.operator(input, allowance)?, predicate.clone())
            }
            RelKind::Project { input, exprs } => {
                Operator::Project(self.operator(input, allowance)?, exprs.clone())
            }
            RelKind::Limit { input, limit, offset, ties } if ties.is_empty() => Operator::Limit {
                input: self.operator(input, allowance)?,
                limit: limit.clone(),
                offset: offset.clone(),
            },
            _ => self.combining(rel, allowance)?,
        }))
    }

    fn combining(&mut self, rel: &Rel, allowance: Allowance) -> Option<Operator> {
        self.combines_rows = true;
        let allowance = if Chain::ending_in(rel).is_some() { REDUCIBLE } else { allowance };
        Some(match &rel.kind {
            RelKind::Distinct { input } => {
                let columns =
                    input.columns.iter().enumerate().map(|(at, column)| Scalar::column(at, column.ty));
                Operator::Distinct(self.operator(input, allowance)?, columns.collect())
            }
            RelKind::DistinctOn { input, keys } => {
                Operator::Distinct(self.operator(input, allowance)?, keys.clone())
            }
            RelKind::Sort { input, keys, fetch, presorted } => {
                let sorted_by = keys[..*presorted].iter().map(|key| key.expr.clone()).collect();
                let input = Presorted { rows: self.operator(input, allowance)?, keys: sorted_by };
                Operator::Sort { input, order: Order::new(keys), fetch: fetch.clone() }
            }
            RelKind::Aggregate(aggregate) => {
                let keys = aggregate.presorted.iter().map(|at| aggregate.groups[*at].clone()).collect();
                let input = Presorted { rows: self.operator(&aggregate.input, allowance)?, keys };
                Operator::Aggregate(input, Aggregation::compile(aggregate)?)
            }
            RelKind::Join(join) if join.kind != JoinKind::Full && !join.null_aware => {
                self.join(join, allowance)?
            }
            _ => return None,
        })
    }

    fn join(&mut self, join: &Join, allowance: Allowance) -> Option<Operator> {
        // In DataFusion the cells filter the probe side of a hash join by the held keys, and the other joins stream their right side.
        let (of_left, of_right) = match (join.strategy, &join.right.kind) {
            (JoinStrategy::Lookup, RelKind::Scan(scan)) => {
                self.admit_scan(scan)?;
                let left = self.operator(&join.left, allowance)?;
                return Some(Operator::LookupJoin(left, LookupJoin::compile(join, scan, self.tables)?));
            }
            (JoinStrategy::Lookup | JoinStrategy::Interval, _) => return None,
            (JoinStrategy::Hash { build_left: false }, _) => (REDUCIBLE, allowance),
            (JoinStrategy::Hash { build_left: true } | JoinStrategy::Merge | JoinStrategy::Nested, _) => {
                (allowance, REDUCIBLE)
            }
        };
        let (left, right) = (self.operator(&join.left, of_left)?, self.operator(&join.right, of_right)?);
        Some(Operator::HashJoin { left, right, join: HashJoin::compile(join) })
    }

    /// Checks a tree that one pipeline reads, and returns its allowance.
    fn admit_source(&mut self, rel: &Rel, allowance: Allowance) -> Option<Allowance> {
        match &rel.kind {
            RelKind::Scan(scan) if !is_known_large(rel, scan) => {
                self.admit_scan(scan)?;
                Some(match Chain::ending_in(rel) {
                    None => WHOLE,
                    Some(_) if scan.filter.is_some() => REDUCIBLE,
                    Some(_) => allowance,
                })
            }
            RelKind::Values(rows) => (rows.len() <= ROWS_MAX).then_some(allowance),
            // Other functions may have effects, or make many rows from small arguments.
            RelKind::TableFunction { calls, .. } => {
                matches!(calls.first()?.function, SetFunction::Table(function) if function.name == "unnest")
                    .then_some(allowance)
            }
            RelKind::Append(_) | RelKind::Filter { .. } | RelKind::Project { .. } => {
                self.operators_left = self.operators_left.checked_sub(rel.inputs().len())?;
                rel.inputs()
                    .into_iter()
                    .try_fold(allowance, |allowance, input| self.admit_source(input, allowance))
            }
            _ => None,
        }
    }

    fn admit_scan(&mut self, scan: &Scan) -> Option<()> {
        assert!(scan.lock.is_none(), "a read-only plan locks no rows");
        self.domiciles.extend(domiciles_of(scan));
        (scan.store == Store::Rows).then_some(())
    }
}

/// An estimate counts only if no parameter bounds the scan, and its reader takes all rows.
fn is_known_large(rel: &Rel, scan: &Scan) -> bool {
    let is_certain = scan.limit.is_none()
        && scan.first_rows.is_none()
        && scan.bounds().all(|bound| bound.as_const().is_some());
    is_certain
        && (rel.rows > ROWS_MAX as f64 || rel.cost.total_ns - rel.cost.startup_ns > COMPILED_SCAN_NS_MAX)
}
