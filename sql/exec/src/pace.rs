//! Decides how far an operator that calls `nextval` may run ahead of its reader.
//!
//! A query runs on its own thread, and `nextval` asks the session only when its block is used up. Left alone, a cursor would change
//! `currval` while the session runs other statements, and the source of an INSERT would change it under the trigger of an earlier
//! row. Such operators wait for the session's demand before each batch. A plain bulk insert has no observer, and runs ahead.

use crate::ExecError;
use crate::rows::{Filling, Row, RowStream};
use crate::scope::Scope;
use crate::singly::yields_singly;
use crate::widths::ROWS_MAX;
use futures::{StreamExt, TryStreamExt, stream};
use planner::calls::{Calls, Wait, Wanted};
use planner::rules::effects::{acts, calls_nextval, observes_each_row};
use planner::{Rel, Scalar};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Batching {
    /// Each row is computed when it is asked for.
    Single,
    /// A few rows are computed together.
    Small,
    /// The operator waits only for sequences, and fills whole batches.
    Bulk,
}

#[derive(Clone, Copy)]
pub(crate) struct Pace {
    pub batching: Batching,
    awaits_demand: bool,
}

impl Pace {
    /// The pace of the operator `rel`, which computes `scalars`. `above` is the scope of its reader.
    pub fn of<'s>(rel: &Rel, scalars: impl IntoIterator<Item = &'s Scalar>, above: &Scope) -> Pace {
        let (plan, scalars) = (&above.run.plan, Vec::from_iter(scalars));
        let allocates = scalars.iter().copied().any(calls_nextval);
        let is_observed = allocates && observes_each_row(plan);

        let is_single = is_observed
            || above.run.ctx.source.keeps_partial_rows()
            || above.is_watched
            || above.is_repeated()
            || scalars.into_iter().any(acts);
        let batching = if is_single {
            Batching::Single
        } else if plan.calls == Calls::Volatile || !allocates || yields_singly(rel, above) {
            Batching::Small
        } else {
            Batching::Bulk
        };
        Pace { batching, awaits_demand: is_observed || allocates && plan.kind.written_table().is_none() }
    }

    /// Reads an operator's lazy output at this pace. Rows that precede an error are passed on before it.
    pub fn apply(self, rows: RowStream, scope: &Scope) -> RowStream {
        if self.batching != Batching::Bulk && !self.awaits_demand {
            return rows;
        }

        let batches = stream::unfold(Some((rows, scope.clone())), move |state| async move {
            let (mut rows, scope) = state?;
            let mut batch = Filling::of_bytes(scope.batch_bytes());
            let has_more = self.fill(&mut batch, &mut rows, &scope).await;

            let next = matches!(has_more, Ok(true)).then_some((rows, scope));
            let items: Vec<Result<Vec<Row>, ExecError>> =
                batch.finish().map(Ok).into_iter().chain(has_more.err().map(Err)).collect();
            Some((stream::iter(items), next))
        });
        batches.flatten().boxed()
    }

    /// Says whether more rows may follow.
    async fn fill(self, batch: &mut Filling, rows: &mut RowStream, scope: &Scope) -> Result<bool, ExecError> {
        if self.awaits_demand {
            scope.ask(Wanted::Wait(Wait::Demand)).await?;
        }

        let rows_min = if self.batching == Batching::Bulk { ROWS_MAX } else { 1 };
        while batch.rows.len() < rows_min && !batch.is_full() {
            let Some(piece) = rows.try_next().await? else { return Ok(false) };
            piece.into_iter().for_each(|row| batch.push(row));
        }
        Ok(true)
    }
}
