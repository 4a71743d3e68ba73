//! Stages that wait for the session: for routines, sequences, locks and sleeps.
//!
//! Nobody must notice a call for a row that was not fetched. So volatile routines make batches of one row, and others begin so.

use super::{BATCH_BYTES, Cursor, Entry, Env, Flow, Pipeline, ScanOp, Source, Stage, State};
use crate::compiled::eval::{eval_all_hosted, passes_hosted};
use crate::{error::SqlResult, host::Host, query::RowBatch};
use datum::Datum;
use planner::calls::Calls;
use planner::rules::effects::observes_each_row;

#[derive(Default)]
pub(super) struct Progress {
    /// Rows of VALUES that have been computed.
    values: usize,
    given_rows: usize,
    /// Caches `observes_each_row`.
    is_observed: Option<bool>,
}

pub(super) fn calls_of(source: &Source, stages: &[Stage]) -> Calls {
    let of_stage = |stage: &Stage| match stage {
        Stage::Filter(condition) => Calls::of(condition),
        Stage::Project(exprs) => Calls::of_all(exprs),
        Stage::Limit { .. } => Calls::None,
    };
    let own =
        if let Source::Values(rows) = source { Calls::of_all(rows.iter().flatten()) } else { Calls::None };
    stages.iter().map(of_stage).fold(own, Calls::max)
}

impl Pipeline {
    /// Whether its stages or values may wait for the session.
    pub fn suspends(&self) -> bool {
        self.calls != Calls::None
    }
}

impl Cursor {
    /// Makes a batch of the waiting rows, or of VALUES.
    pub(super) async fn hosted_rows(&mut self, pipeline: &Pipeline, out: &mut RowBatch) -> SqlResult<()> {
        let (params, slots, ctx) = (self.params.clone(), self.slots.clone(), self.ctx.clone());
        let env = Env { ctx: &ctx, params: &params, slots: &slots };
        let mut progress = self.hosted.take().unwrap_or_default();
        let is_observed = *progress
            .is_observed
            .get_or_insert_with(|| Host::of(&ctx).is_some_and(|host| observes_each_row(&host.caller.plan)));
        let rows_max = match pipeline.calls {
            _ if is_observed => 1,
            Calls::Waiting if !self.is_exhaustive => 1,
            Calls::Volatile => 1,
            Calls::Stable => progress.given_rows.max(1),
            Calls::Waiting | Calls::Sequence | Calls::None => usize::MAX,
        };

        // After an error or a limit none is left.
        let mut waiting = std::mem::take(&mut self.waiting);
        while out.len() < rows_max && self.batch_bytes < BATCH_BYTES {
            datum::budget::poll()?;
            let row = match (waiting.pop_front(), &pipeline.source) {
                (Some(row), _) => row,
                (None, Source::Values(rows)) if progress.values < rows.len() => {
                    progress.values += 1;
                    eval_all_hosted(&rows[progress.values - 1], &[], env).await?
                }
                (None, _) => break,
            };
            if let Flow::Stop = self.apply_hosted(pipeline, row, env, out).await? {
                (self.state, self.failure) = (State::Done, None);
                return Ok(());
            }
        }

        if matches!(&pipeline.source, Source::Values(rows) if progress.values == rows.len()) {
            self.state = State::Done;
        }
        progress.given_rows += out.len();
        (self.waiting, self.hosted) = (waiting, Some(progress));
        Ok(())
    }

    async fn apply_hosted(
        &mut self,
        pipeline: &Pipeline,
        mut row: Vec<Datum>,
        env: Env<'_>,
        out: &mut RowBatch,
    ) -> SqlResult<Flow> {
        let mut flow = Flow::Go;
        for (stage, (skip, left)) in pipeline.stages.iter().zip(&mut self.limits) {
            match stage {
                Stage::Filter(condition) => {
                    if !passes_hosted(Some(condition), &row, env).await? {
                        return Ok(flow);
                    }
                }
                Stage::Project(exprs) => row = eval_all_hosted(exprs, &row, env).await?,
                Stage::Limit { .. } if *skip > 0 => {
                    *skip -= 1;
                    return Ok(flow);
                }
                Stage::Limit { .. } => {
                    *left -= 1;
                    if *left == 0 {
                        flow = Flow::Stop;
                    }
                }
            }
        }
        self.batch_bytes += datum::value::row_bytes(&row);
        out.push(row);
        Ok(flow)
    }

    /// The entries of a page that pass a filter with calls, as far as the scan's limit reaches.
    pub(super) async fn passing(&self, op: &ScanOp, page: Vec<Entry>, env: Env<'_>) -> SqlResult<Vec<Entry>> {
        let codec = if op.index_join { op.codec.primary() } else { &op.codec.indexes[op.index].codec };
        let (mut full, mut passed) = (vec![Datum::Null; op.codec.columns_len()], Vec::new());
        for entry in page {
            if passed.len() as u64 == self.scan_left {
                break;
            }
            codec.decode(&entry.0, &entry.1, &op.wanted, &mut full)?;
            let fetched: Vec<Datum> = op.fetch.iter().map(|at| full[*at].clone()).collect();
            if passes_hosted(op.filter.as_ref(), &fetched, env).await? {
                passed.push(entry);
            }
        }
        Ok(passed)
    }
}
