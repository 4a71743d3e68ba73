//! The door: runs a part of a plan, slots first.

use crate::lower::lower;
use crate::output::lower_output;
use crate::resources::task;
use crate::rows::{self, RowStream};
use crate::scope::{Run, Scope};
use crate::{ExecContext, ExecError};
use datafusion_execution::TaskContext;
use datum::Datum;
use futures::future::BoxFuture;
use futures::stream;
use futures::{StreamExt, TryStreamExt};
use planner::plan::{Plan, Rel, RelKind, SlotKind};
use planner::rules::for_each_scalar_mut;
use planner::{Scalar, rules};
use std::collections::HashSet;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// Runs plans. It has no state: all of it is in the context.
pub struct Engine;

impl Engine {
    /// Runs `rel`, a part of `plan`, whose slots and common table expressions it may use. Dropping the stream ends it all.
    ///
    /// # Errors
    /// As `ExecError` says; also later, in the stream.
    pub fn run<'a>(
        plan: &'a Arc<Plan>,
        rel: &'a Rel,
        ctx: ExecContext,
    ) -> BoxFuture<'a, Result<RowStream, ExecError>> {
        Box::pin(async move {
            let cancel = ctx.cancel.clone();
            let start = async {
                let task = task(&ctx)?;
                let ctes: Arc<[OnceCell<_>]> = plan.ctes.iter().map(|_| OnceCell::new()).collect();
                let mut values = vec![Datum::Null; plan.slots.len()];
                for index in needed_slots(plan, rel) {
                    let scope = scope(plan, &ctx, values.clone().into(), &ctes, &task);
                    let slot = &plan.slots[index];
                    let result = slot_value(&scope, slot.kind, &slot.rel, slot.ty).await;
                    values[index] =
                        result.or_else(|error| ctx.source.failed_slot(slot, &error).ok_or(error))?;
                }
                let top = lower_output(rel, &scope(plan, &ctx, values.into(), &ctes, &task))?;
                rows::execute(&top, &rows::types(rel), &task, ctx.memory_limit_bytes)
            };
            let rows = tokio::select! {
                biased;
                () = cancel.cancelled() => return Err(ExecError::Cancelled),
                rows = start => rows?,
            };
            let until = stream::unfold(Some((rows, cancel)), |state| async move {
                let (mut rows, cancel) = state?;
                tokio::select! {
                    biased;
                    () = cancel.cancelled() => Some((Err(ExecError::Cancelled), None)),
                    next = rows.next() => match next? {
                        Ok(batch) => Some((Ok(batch), Some((rows, cancel)))),
                        Err(e) => Some((Err(e), None)),
                    },
                }
            });
            Ok(until.boxed())
        })
    }
}

pub(crate) fn scope(
    plan: &Arc<Plan>,
    ctx: &ExecContext,
    slots: Arc<[Datum]>,
    ctes: &Arc<[OnceCell<crate::scope::Materialised>]>,
    task: &Arc<TaskContext>,
) -> Scope {
    let run = Run {
        plan: plan.clone(),
        ctx: ctx.clone(),
        slots,
        ctes: ctes.clone(),
        task: task.clone(),
        lower,
        searches: Arc::default(),
    };
    Scope {
        run: Arc::new(run),
        outer: Vec::new(),
        working: Vec::new(),
        key_filters: Vec::new(),
        is_watched: false,
        rows_wanted: None,
    }
}

/// Slots that `rel` reads, by way of common table expressions too; each after those that it reads itself.
fn needed_slots(plan: &Plan, rel: &Rel) -> Vec<usize> {
    #[derive(Default)]
    struct Walk {
        slots: HashSet<usize>,
        ctes: HashSet<usize>,
        order: Vec<usize>,
    }

    fn visit(plan: &Plan, rel: &Rel, walk: &mut Walk) {
        let mut rel = rel.clone();
        let (mut slots, mut ctes) = (Vec::new(), Vec::new());
        for_each_scalar_mut(&mut rel, &mut |s| {
            s.any(&mut |s| {
                if let Scalar::Slot { index, .. } = s {
                    slots.push(*index);
                }
                false
            });
        });
        rules::for_each_rel_mut(&mut rel, &mut |r| {
            if let RelKind::CteScan { cte, .. } = &r.kind {
                ctes.push(*cte);
            }
        });

        for cte in ctes {
            if let Some(c) = plan.ctes.get(cte)
                && walk.ctes.insert(cte)
            {
                visit(plan, &c.rel, walk);
            }
        }
        for slot in slots {
            if let Some(s) = plan.slots.get(slot)
                && walk.slots.insert(slot)
            {
                visit(plan, &s.rel, walk);
                walk.order.push(slot);
            }
        }
    }

    let mut walk = Walk::default();
    if !plan.slots.is_empty() {
        visit(plan, rel, &mut walk);
    }
    walk.order
}

async fn slot_value(
    scope: &Scope,
    kind: SlotKind,
    rel: &Rel,
    ty: datum::SqlType,
) -> Result<Datum, ExecError> {
    let mut rows = scope.stream(rel)?;
    if kind == SlotKind::Array {
        let all = scope.gather(rows, "array").await?;
        return crate::apply::array_of(&all.rows, ty);
    }
    let mut first = None;
    while let Some(batch) = rows.try_next().await? {
        for row in batch {
            if kind == SlotKind::Exists {
                return Ok(Datum::Bool(true));
            }
            if first.is_some() {
                return Err(ExecError::MoreThanOneRow);
            }
            first = Some(row.into_iter().next().unwrap_or(Datum::Null));
        }
    }
    Ok(match kind {
        SlotKind::Exists => Datum::Bool(false),
        _ => first.unwrap_or(Datum::Null),
    })
}
