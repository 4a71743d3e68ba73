//! Evaluates the subqueries of a plan that name no outer row: once, before the rows that use their values.

use super::source::Source;
use crate::server::Services;
use datum::{Datum, TypeId};
use futures::future::try_join_all;
use planner::Scalar;
use planner::plan::{Plan, PlanKind, Rel, SlotKind};
use planner::rules::for_each_scalar_mut;
use std::ops::Range;
use std::sync::Arc;
use tables::compiled::pipeline::Cursor;
use tables::compiled::{Compiled, Reader};
use tables::error::SqlResult;
use tables::query::{QueryContext, QueryError, failed_slot};
use txn::Transaction;

/// The values of the statement's slots, by position. Those that wait for none before them are read at once: each may ask another region.
///
/// # Errors
/// 21000: one has several rows; others of queries.
pub async fn evaluate(
    services: &Services,
    compiled: &Compiled,
    query: &QueryContext,
    txn: &Transaction,
) -> SqlResult<Arc<[Datum]>> {
    let reading = Reading { services, compiled, plan: &compiled.plan, query, txn };
    let mut known: Arc<[Datum]> = Arc::default();
    // Later slots belong to common table expressions, whose reader evaluates them.
    let slots = &compiled.slots[..compiled.plan.steps.own_slots.end];
    while known.len() < slots.len() {
        // A later subquery must not overtake one that waits for a sequence or a lock.
        let waits = |reader: &Reader| matches!(reader, Reader::Pipeline(rows) if rows.suspends());
        let pairs = slots[known.len()..].windows(2);
        let end =
            known.len() + 1 + pairs.take_while(|pair| !waits(&pair[0].reader) && !pair[1].uses_slots).count();
        let values = (known.len()..end).map(|at| value(&reading, at, &known));
        let values = try_join_all(values).await?;
        known = known.iter().cloned().chain(values).collect();
    }
    Ok(known)
}

/// What the reads of one execution of a plan share.
pub struct Reading<'a> {
    pub services: &'a Services,
    pub compiled: &'a Compiled,
    /// The compiled one, or a copy with the rows of its steps.
    pub plan: &'a Arc<Plan>,
    pub query: &'a QueryContext,
    pub txn: &'a Transaction,
}

impl Reading<'_> {
    /// The values of these slots; all others are NULL.
    ///
    /// # Errors
    /// As `evaluate`.
    pub async fn evaluate_only(&self, wanted: Range<usize>) -> SqlResult<Arc<[Datum]>> {
        let mut known: Arc<[Datum]> = vec![Datum::Null; wanted.start].into();
        for at in wanted {
            let next = value(self, at, &known).await?;
            known = known.iter().cloned().chain([next]).collect();
        }
        Ok(known)
    }

    /// The values of the slots that a write reads beyond its source. Others may be NULL.
    ///
    /// # Errors
    /// As `evaluate`.
    pub async fn evaluate_for(&self, write: &PlanKind) -> SqlResult<Arc<[Datum]>> {
        if !self.plan.volatile {
            return evaluate(self.services, self.compiled, self.query, self.txn).await;
        }

        // The query runner computes what it needs by itself, and an effect must not occur twice.
        let mut needed = vec![false; self.plan.slots.len()];
        write.own_scalars().into_iter().for_each(|scalar| mark_slots(scalar, &mut needed));
        for (at, slot) in self.plan.slots.iter().enumerate().rev() {
            if needed[at] && matches!(self.compiled.slots[at].reader, Reader::Pipeline(_)) {
                for_each_scalar_mut(&mut slot.rel.clone(), &mut |scalar| mark_slots(scalar, &mut needed));
            }
        }

        let mut known: Arc<[Datum]> = Arc::default();
        for (at, is_needed) in needed.into_iter().enumerate() {
            let next = if is_needed { value(self, at, &known).await? } else { Datum::Null };
            known = known.iter().cloned().chain([next]).collect();
        }
        Ok(known)
    }

    /// The rows of a part of the plan.
    ///
    /// # Errors
    /// As queries.
    pub async fn open(&self, rel: &Rel, reader: &Reader, slots: &Arc<[Datum]>) -> SqlResult<Source> {
        let Reading { services, plan, query, txn, .. } = *self;
        Ok(match reader {
            Reader::Pipeline(p) => Source::Cursor(Box::new(Cursor::new(
                p.clone(),
                query.params.clone(),
                slots.clone(),
                query.eval.clone(),
                txn.clone(),
            ))),
            Reader::Runner => Source::Stream(parking_lot::Mutex::new(
                services.runner.run(plan, rel, query.clone(), txn).await?,
            )),
        })
    }
}

fn mark_slots(scalar: &Scalar, needed: &mut [bool]) {
    if let Scalar::Slot { index, .. } = scalar {
        needed[*index] = true;
    }
    scalar.children().into_iter().for_each(|child| mark_slots(child, needed));
}

async fn value(reading: &Reading<'_>, at: usize, known: &Arc<[Datum]>) -> SqlResult<Datum> {
    let result = run(reading, at, known).await;
    result.or_else(|error| failed_slot(&reading.plan.slots[at], &error).ok_or(error))
}

async fn run(reading: &Reading<'_>, at: usize, known: &Arc<[Datum]>) -> SqlResult<Datum> {
    let slot = &reading.plan.slots[at];
    let mut source = reading.open(&slot.rel, &reading.compiled.slots[at].reader, known).await?;
    if let (SlotKind::Exists, Source::Cursor(rows)) = (&slot.kind, &mut source) {
        rows.expect_one_row();
    }

    let mut values = Vec::new();
    while let Some(batch) = source.next().await? {
        values.extend(batch.into_iter().map(|row| row.into_iter().next().unwrap_or(Datum::Null)));
        match slot.kind {
            SlotKind::Exists => break,
            SlotKind::Scalar if values.len() > 1 => return Err(QueryError::MoreThanOneRow.into()),
            _ => {}
        }
    }
    Ok(match slot.kind {
        SlotKind::Exists => Datum::Bool(!values.is_empty()),
        SlotKind::Scalar => values.pop().unwrap_or(Datum::Null),
        SlotKind::Array => Datum::array(slot.ty.id.element().unwrap_or(TypeId::TEXT), values),
    })
}
