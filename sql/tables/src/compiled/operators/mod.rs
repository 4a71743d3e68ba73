//! Sorts, aggregates and joins of few rows, which run in the session's task.
//!
//! Lowering a plan to DataFusion and passing it to other threads costs far more than joining two rows. So a query without effects is
//! also compiled into these operators, once for its plan, and begins here unless it is known to be large.
//!
//! The whole result is computed before any row is returned. The operators can therefore give up at any point, and the caller then
//! runs the query in DataFusion with the same snapshot. They give up in two cases:
//!
//! - The rows exceed a bound of `execution`. The plan remembers that, and does not begin here again.
//! - An expression fails. The operators work on whole batches, so the failing row may be one that a LIMIT would have left out.
//!   DataFusion decides whether the client gets the error, and after which rows.

mod execution;
mod sort;
mod aggregate;
mod join;
mod lookup_join;
mod tree;
mod compile;

pub use execution::ROWS_MAX;

use super::table::Tables;
use crate::error::SqlResult;
use crate::query::{QueryContext, RowBatch};
use catalog::DatabaseDescriptor;
use compile::Compiler;
use datum::Datum;
use execution::{ALL_ROWS, Execution, Outcome, Stop};
use futures::TryStreamExt;
use futures::future::BoxFuture;
use kv::DomicileId;
use planner::Scalar;
use planner::plan::{Plan, PlanKind, Rel, Road, SlotKind};
use planner::rules::for_each_scalar_mut;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use tree::Operator;
use txn::Transaction;

/// A query that is ready to run with any parameters.
pub struct SmallQuery {
    root: Operator,
    /// One for each slot of the plan; `None` if nothing reads the slot.
    slots: Vec<Option<Subquery>>,
    /// The domiciles that its scans may read.
    domiciles: Vec<DomicileId>,
    /// The greatest bound on rows under which an execution has turned out too large.
    exceeded_rows: AtomicUsize,
}

struct Subquery {
    root: Operator,
    kind: SlotKind,
    ty: datum::TypeId,
}

impl SmallQuery {
    /// Returns `None` if the plan is known to be large, must not run twice, or needs an operator that only DataFusion has.
    pub(super) fn compile(plan: &Plan, tables: &mut Tables) -> Option<SmallQuery> {
        let (PlanKind::Query(rel), Road::DataFusion) = (&plan.kind, plan.road) else { return None };
        let has_effects = !plan.read_only || plan.calls != planner::calls::Calls::None;
        if has_effects || plan.needs_backends || plan.lookups.sizes || plan.reads_by_residency_policy() {
            return None;
        }

        let mut compiler = Compiler::new(tables);
        let root = compiler.tree(rel)?;

        let mut is_read = vec![false; plan.slots.len()];
        mark_slots(rel, &mut is_read)?;
        let mut slots: Vec<_> = plan.slots.iter().map(|_| None).collect();
        for (at, slot) in plan.slots.iter().enumerate().rev() {
            if is_read[at] {
                slots[at] =
                    Some(Subquery { root: compiler.tree(&slot.rel)?, kind: slot.kind, ty: slot.ty.id });
                mark_slots(&slot.rel, &mut is_read[..at])?;
            }
        }

        // The planner has given a bare scan to DataFusion because it may be long.
        let Compiler { domiciles, combines_rows, .. } = compiler;
        combines_rows.then(|| SmallQuery { root, slots, domiciles, exceeded_rows: AtomicUsize::new(0) })
    }

    /// Whether no execution has been too large for this bound. No query fits a bound of 0.
    pub fn may_fit(&self, rows_max: usize) -> bool {
        self.exceeded_rows.load(Relaxed) < rows_max
    }

    /// Whether all its rows are stored in `region`. Elsewhere, programs and fragments reduce the rows before they cross the border.
    pub fn is_local(&self, database: &DatabaseDescriptor, region: &str) -> bool {
        let is_local = |domicile: &DomicileId| {
            domicile.0 == database.global_domicile_id || database.region_of(*domicile) == Some(region)
        };
        database.regions.is_empty() || self.domiciles.iter().all(is_local)
    }

    /// Returns all rows, or `None` if the caller must run the query in DataFusion.
    ///
    /// # Errors
    /// A read has failed, or the statement was interrupted.
    pub fn run<'a>(
        &'a self,
        query: &'a QueryContext,
        txn: &'a Transaction,
        rows_max: usize,
    ) -> BoxFuture<'a, SqlResult<Option<RowBatch>>> {
        runtime::boxed(move || async move {
            match self.rows(Execution::new(query, txn, rows_max)).await {
                Ok(rows) => Ok(Some(rows)),
                Err(Stop::Failed(error)) => Err(error),
                Err(Stop::BadValue) => Ok(None),
                Err(Stop::TooLarge) => {
                    self.exceeded_rows.fetch_max(rows_max, Relaxed);
                    Ok(None)
                }
            }
        })
    }

    async fn rows(&self, mut execution: Execution<'_>) -> Outcome<RowBatch> {
        for slot in &self.slots {
            let value = match slot {
                Some(subquery) => subquery.value(&execution).await?,
                None => Datum::Null,
            };
            execution.slots = execution.slots.iter().cloned().chain([value]).collect::<Arc<[Datum]>>();
        }
        self.root.open(&execution, ALL_ROWS)?.try_concat().await
    }
}

impl Subquery {
    async fn value(&self, execution: &Execution<'_>) -> Outcome<Datum> {
        if self.kind == SlotKind::Exists {
            let has_row = self.root.open(execution, 1)?.try_any(|rows| std::future::ready(!rows.is_empty()));
            return Ok(Datum::Bool(has_row.await?));
        }

        let rows = self.root.open(execution, ALL_ROWS)?.try_concat().await?;
        let mut values = rows.into_iter().map(|row| row.into_iter().next().unwrap_or(Datum::Null));
        match (self.kind, self.ty.element()) {
            (SlotKind::Array, Some(element)) => Ok(Datum::array(element, values.collect()).bounded()?),
            (SlotKind::Scalar, _) if values.len() <= 1 => Ok(values.next().unwrap_or(Datum::Null)),
            _ => Err(Stop::BadValue),
        }
    }
}

/// Marks the slots that a tree reads. Returns `None` if it reads one beyond `is_read`, which would not be computed yet.
fn mark_slots(rel: &Rel, is_read: &mut [bool]) -> Option<()> {
    let mut reads_later_slot = false;
    for_each_scalar_mut(&mut rel.clone(), &mut |scalar| {
        scalar.transform(&mut |part| {
            if let Scalar::Slot { index, .. } = part {
                match is_read.get_mut(*index) {
                    Some(is_read) => *is_read = true,
                    None => reads_later_slot = true,
                }
            }
        });
    });
    (!reads_later_slot).then_some(())
}
