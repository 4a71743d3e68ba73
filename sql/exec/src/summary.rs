//! Aggregates over rows that a residency policy keeps in their regions (`planner::distribute::Summary`): both halves.
//!
//! The gateway cannot take over from a cell that fails, as it does for other fragments. So it asks again.

use crate::aggregate::{self, Merged};
use crate::gather::rows_of;
use crate::rows::{Node, Row, RowStream, chunks, later};
use crate::scope::Scope;
use crate::sender::FragmentSender;
use crate::{BoxError, ExecError};
use datum::{Datum, DatumError, TypeId};
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::distribute::{Cut, Portion, Slice, Terms};
use planner::plan::{AggregateCall, AggregateFunction, AggregateRel, Rel, RelKind};
use planner::wire::fragment as wire;
use std::sync::Arc;

/// Portions that run at once. A partitioned table has one for each partition and region.
const PORTIONS_AT_ONCE: usize = 4;
/// Of one portion.
const ATTEMPTS_MAX: usize = 3;

/// Lowers `rel` at the gateway if it is a summary.
pub(crate) fn try_lower(rel: &Rel, scope: &Scope) -> Option<Result<Node, ExecError>> {
    let RelKind::Aggregate(aggregate) = &rel.kind else { return None };
    let sender = scope.run.ctx.source.fragments()?;
    let mut portions = scope.with_env(|env| sender.portions(&scope.run.plan, rel, env))?;

    let timing = scope.run.ctx.profile.as_ref().map(|profile| profile.timing);
    portions.iter_mut().for_each(|portion| portion.fragment.delivery.timing = timing);

    let width = aggregate::states_width(aggregate);
    let asking = Arc::new(Asking { portions, sender, scope: scope.clone(), width });
    Some(aggregate::lower_final(rel, aggregate, scope, move || {
        let asking = asking.clone();
        let each = stream::iter(0..asking.portions.len()).map(move |at| asking.clone().states(at));
        each.buffered(PORTIONS_AT_ONCE).try_flatten().boxed()
    }))
}

struct Asking {
    portions: Vec<Portion>,
    sender: Arc<dyn FragmentSender>,
    scope: Scope,
    /// Of a row of states.
    width: usize,
}

impl Asking {
    async fn states(self: Arc<Self>, at: usize) -> Result<RowStream, ExecError> {
        let Portion { home, part, fragment, summary } = &self.portions[at];
        let (table, region) = (&summary.table.descriptor.name, &home.region);
        let of_source = |error: BoxError| ExecError::Source(error.into());
        let code = wire::encode(fragment).ok_or_else(|| {
            ExecError::Unsupported(format!(
                "this aggregate over rows of table \"{table}\" that stay in {region}"
            ))
        })?;

        // This sends the transaction's own writes to their ranges.
        self.sender.slices(part, &Cut::Whole(home.clone())).await.map_err(of_source)?;

        let slice = Slice::whole(home.clone());
        for _ in 0..ATTEMPTS_MAX {
            let Some(sent) = self.sender.send(part, &slice, code.clone()).await.map_err(of_source)? else {
                continue;
            };
            if let Some(reason) = &sent.answer.refusal {
                let message = format!("an aggregate of table \"{table}\" does not leave {region}: {reason}");
                return Err(DatumError::InsufficientPrivilege(message).into());
            }

            let ctx = &self.scope.run.ctx;
            if let Some(profile) = &ctx.profile {
                profile.add_fragment(
                    &sent.cell,
                    &sent.answer.figures,
                    fragment.rel.number,
                    sent.answer.bytes,
                );
            }
            return Ok(rows_of(sent, &ctx.source, self.width));
        }
        Err(ExecError::Datum(DatumError::ObjectNotInPrerequisiteState(format!(
            "no cell in {region} has computed the aggregate of table \"{table}\", whose rows stay there; try again"
        ))))
    }
}

/// A cell's half: a row of states for each group of `rel`, if all groups meet the terms. `partial` yields any number of such rows
/// for each group of an aggregate.
///
/// # Errors
/// `InsufficientPrivilege` in the stream, before any row: a group is too small.
pub(crate) fn states(
    rel: &Rel,
    terms: &Terms,
    scope: &Scope,
    partial: fn(&Rel, &Scope) -> Result<RowStream, ExecError>,
) -> Result<RowStream, ExecError> {
    let RelKind::Aggregate(own) = &rel.kind else {
        return Err(ExecError::Internal("this fragment has no states of groups".into()));
    };
    let (width, rows_min) = (aggregate::states_width(own), i64::from(terms.rows_min));

    let counted = with_counts(own, terms)?;
    let mut merged = Merged::new(&counted);
    let mut input = partial(&Rel { kind: RelKind::Aggregate(Box::new(counted)), ..rel.clone() }, scope)?;

    let scope = scope.clone();
    Ok(later(async move {
        let (mut charge, mut charged_bytes) = (scope.charge("summary"), 0);
        while let Some(states) = input.try_next().await? {
            merged.add(states, &scope.run.ctx.eval)?;
            let size_bytes = merged.size_bytes().max(charged_bytes);
            charge.grow(size_bytes - std::mem::replace(&mut charged_bytes, size_bytes))?;
        }

        let mut groups: Vec<Row> = merged.into_states()?;
        let is_enough = |count: &Datum| count.as_i64().is_some_and(|count| count == 0 || count >= rows_min);
        if !groups.iter().all(|group| group[width..].iter().all(is_enough)) {
            return Err(ExecError::Datum(DatumError::InsufficientPrivilege(
                "a group is too small".to_owned(),
            )));
        }
        groups.iter_mut().for_each(|group| group.truncate(width));
        Ok(chunks(groups))
    }))
}

/// The aggregate with further calls, which count the rows of each group and the values of each guarded call.
fn with_counts(aggregate: &AggregateRel, terms: &Terms) -> Result<AggregateRel, ExecError> {
    let count = |args: Vec<Scalar>, filter: Option<Scalar>| {
        let function = datum::aggregates::by_name("count")
            .iter()
            .copied()
            .find(|count| count.args.len() == args.len())?;
        let (function, ty) = (AggregateFunction::Registered(function), TypeId::INT8.plain());
        Some(AggregateCall { function, args, distinct: false, filter, order_by: Vec::new(), ty })
    };
    // A call takes the rows in which none of its arguments is NULL.
    let values_of = |at: &usize| {
        let (first, others) = aggregate.calls.get(*at)?.args.split_first()?;
        let others = others.iter().map(|arg| Scalar::is_absent(arg.clone(), true)).collect();
        count(vec![first.clone()], Scalar::conjunction(others))
    };

    let counts = std::iter::once(count(Vec::new(), None)).chain(terms.guarded_calls.iter().map(values_of));
    let counts: Option<Vec<AggregateCall>> = counts.collect();
    let mut counted = aggregate.clone();
    counted.calls.extend(
        counts.ok_or_else(|| ExecError::Internal("the groups of a summary cannot be counted".into()))?,
    );
    Ok(counted)
}
