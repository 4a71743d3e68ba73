//! Evaluates the subqueries of a plan that name no outer row: once, before the rows that use their values.

use super::source::Source;
use crate::server::Services;
use datum::{Datum, TypeId};
use futures::future::try_join_all;
use planner::plan::SlotKind;
use std::sync::Arc;
use tables::compiled::pipeline::Cursor;
use tables::compiled::{Compiled, Reader};
use tables::error::SqlResult;
use tables::query::{QueryContext, QueryError};
use txn::Transaction;

/// The values of all slots, by position. Those that wait for none before them are read at once: each may ask another region.
///
/// # Errors
/// 21000: one has several rows; others of queries.
pub async fn evaluate(
    services: &Services,
    compiled: &Compiled,
    query: &QueryContext,
    txn: &Transaction,
) -> SqlResult<Arc<[Datum]>> {
    let mut known: Arc<[Datum]> = Arc::default();
    while known.len() < compiled.slots.len() {
        let others = &compiled.slots[known.len() + 1..];
        let end = known.len() + 1 + others.iter().take_while(|slot| !slot.uses_slots).count();
        let values = (known.len()..end).map(|at| value(services, compiled, at, query, &known, txn));
        let values = try_join_all(values).await?;
        known = known.iter().cloned().chain(values).collect();
    }
    Ok(known)
}

async fn value(
    services: &Services,
    compiled: &Compiled,
    at: usize,
    query: &QueryContext,
    known: &Arc<[Datum]>,
    txn: &Transaction,
) -> SqlResult<Datum> {
    let slot = &compiled.plan.slots[at];
    let mut source = match &compiled.slots[at].reader {
        Reader::Pipeline(p) => Source::Cursor(Box::new(Cursor::new(
            p.clone(),
            query.params.clone(),
            known.clone(),
            query.eval.clone(),
            txn.clone(),
        ))),
        Reader::Runner => {
            let rows = services.runner.run(&compiled.plan, &slot.rel, query.clone(), txn).await?;
            Source::Stream(parking_lot::Mutex::new(rows))
        }
    };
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
