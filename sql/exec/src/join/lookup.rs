//! The lookup join: asks an index for the right rows of a block of left rows at once, and keeps the left order.
//!
//! Blocks begin small, for a LIMIT above, and grow. A large one is asked for in lots, each by a task, so that several cores and cells work.
//! A left row gets a scan of its own if neither `Batched` nor `ByPartition` takes the join, or if its key has too many rows to hold.

use super::batched::{Batched, LOT_ROWS_MAX, SCANS_MAX, is_decided_by_one};
use super::by_partition::ByPartition;
use crate::ExecError;
use crate::meter::Meter;
use crate::rows::{BATCH_ROWS, Node, Row, RowStream, chunks, only, rows_then};
use crate::scope::Scope;
use crate::source::{LookupBounds, Matches};
use datum::Datum;
use datum::value::row_bytes;
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::{Join, JoinKind, Rel};
use planner::{Env, Scalar, eval_in};
use std::collections::VecDeque;
use std::sync::Arc;

/// Left rows of the first block and of the largest, and the factor from one to the next.
const BLOCK_ROWS_FIRST: usize = 16;
const BLOCK_ROWS_MAX: usize = 4 * LOT_ROWS_MAX;
const BLOCK_GROWTH: usize = 4;
/// Bytes that the right rows of a block may take, and no more than this share of the query's memory.
const BLOCK_BYTES_MAX: usize = 16 << 20;
const BLOCK_SHARE: usize = 16;
/// A key with more rows is read by a scan of its own. Where one match decides, that scan can stop early.
const KEY_ROWS_MAX: usize = 4_096;
const DECIDING_KEY_ROWS_MAX: usize = 128;

pub(super) fn lower(rel: &Rel, join: &Join, scope: &Scope) -> Result<Node, ExecError> {
    if join.kind == JoinKind::Full {
        return Err(ExecError::Internal("a full join by look-ups".into()));
    }

    let batched = Batched::of(join, &join.right, join.residual.as_ref(), scope)?;
    let by_partition = ByPartition::of(join);
    let meter = scope.run.ctx.profile.as_ref().map(|profile| Meter::new(profile, &join.right));
    let joiner = Arc::new(Joiner { join: join.clone(), batched, by_partition, scope: scope.clone(), meter });
    let rows_wanted = scope.rows_wanted.filter(|_| join.looks_up_with_locks());
    scope.node("LookupJoin", rel, &[&join.left], move |inputs| {
        let blocks = Blocks {
            joiner: joiner.clone(),
            input: only(inputs).fuse(),
            waiting: VecDeque::new(),
            block_rows: BLOCK_ROWS_FIRST,
            done_rows: 0,
            has_overflowed: false,
            rows_wanted,
        };
        let blocks = stream::try_unfold(blocks, |mut blocks| async move {
            Ok::<_, ExecError>(blocks.next().await?.map(|rows| (rows, blocks)))
        });
        blocks.try_flatten().try_filter(|rows| std::future::ready(!rows.is_empty())).boxed()
    })
}

/// Cuts the left rows into blocks.
struct Blocks {
    joiner: Arc<Joiner>,
    input: stream::Fuse<RowStream>,
    waiting: VecDeque<Row>,
    block_rows: usize,
    done_rows: usize,
    /// A block has found more than fits. From then on blocks grow slowly.
    has_overflowed: bool,
    /// The rows that a limit above still needs. Present if the join locks rows, because it must lock no others.
    rows_wanted: Option<usize>,
}

impl Blocks {
    /// The join's rows for the next block; `None` at the end.
    async fn next(&mut self) -> Result<Option<RowStream>, ExecError> {
        let block_rows = self.rows_wanted.map_or(self.block_rows, |rows| rows.clamp(1, self.block_rows));
        // Waiting for no more rows than are done at most doubles the work that a LIMIT leaves unused.
        while self.waiting.len() < block_rows.min(self.done_rows.max(1))
            && let Some(rows) = self.input.try_next().await?
        {
            self.waiting.extend(rows);
        }
        let asked = self.waiting.len().min(block_rows);
        if asked == 0 {
            return Ok(None);
        }

        let found = self.joiner.find(&self.waiting.make_contiguous()[..asked]).await?;
        self.done_rows += found.len();
        self.has_overflowed |= found.len() < asked;
        let block_rows = if found.len() < asked {
            found.len().max(asked / BLOCK_GROWTH)
        } else if self.has_overflowed {
            self.block_rows + self.block_rows.div_ceil(4)
        } else {
            self.block_rows * BLOCK_GROWTH
        };

        // Complete keys are read whatever the size of their rows, so the rows of this block must predict that of the next.
        let bytes: usize =
            found.iter().flatten().flat_map(|rows| rows.iter()).map(|row| row_bytes(row)).sum();
        let fitting_rows = (BLOCK_BYTES_MAX * found.len()).checked_div(bytes).unwrap_or(usize::MAX);
        self.block_rows = block_rows.min(fitting_rows).clamp(1, BLOCK_ROWS_MAX);

        let block = self.waiting.drain(..found.len()).zip(found).collect();
        let rows = self.joiner.clone().rows_of(block);
        let Some(wanted) = &mut self.rows_wanted else { return Ok(Some(rows)) };

        let rows: Vec<Row> = rows.try_concat().await?;
        *wanted = wanted.saturating_sub(rows.len());
        Ok(Some(chunks(rows)))
    }
}

struct Joiner {
    join: Join,
    batched: Option<Batched>,
    by_partition: Option<ByPartition>,
    scope: Scope,
    /// Of the right side, for which each answered left row counts as a run.
    meter: Option<Meter>,
}

/// A left row on its way through its right rows.
struct Pending {
    left: Row,
    is_matched: bool,
}

impl Joiner {
    /// The right rows of the first left rows, of one at least.
    async fn find(&self, left: &[Row]) -> Result<Vec<Matches>, ExecError> {
        let bounds = LookupBounds {
            key_rows_max: if is_decided_by_one(self.join.kind) {
                DECIDING_KEY_ROWS_MAX
            } else {
                KEY_ROWS_MAX
            },
            bytes_max: BLOCK_BYTES_MAX.min(self.scope.run.ctx.memory_limit_bytes / BLOCK_SHARE),
        };
        let started = self.meter.as_ref().and_then(Meter::start);
        let found = match (&self.by_partition, &self.batched) {
            (Some(partitions), _) if left.len() > SCANS_MAX => {
                partitions.find(&self.join, &self.scope, left, bounds).await?
            }
            (_, Some(batched)) if left.len() >= batched.rows_min => batched.find(left, bounds).await?,
            _ => return Ok(vec![None; left.len()]),
        };

        if let Some(meter) = &self.meter {
            let answered = || found.iter().flatten();
            meter.note(started, answered().count(), answered().map(|rows| rows.len()).sum());
        }
        Ok(found)
    }

    /// Left rows with their right rows at hand, and runs of those that need a scan, in their order.
    fn rows_of(self: Arc<Self>, block: VecDeque<(Row, Matches)>) -> RowStream {
        let parts = stream::try_unfold(block, move |mut block| {
            let joiner = self.clone();
            async move {
                // Answers may come without a wait: let a cancellation through.
                tokio::task::consume_budget().await;

                let unread = block.iter().take_while(|(_, found)| found.is_none()).count();
                let rows = if unread > 0 {
                    let left: Vec<Row> = block.drain(..unread).map(|(left, _)| left).collect();
                    let scans = stream::iter(left).map(move |left| joiner.clone().scan_for(left));
                    scans.buffered(SCANS_MAX).try_flatten().boxed()
                } else if block.is_empty() {
                    return Ok::<_, ExecError>(None);
                } else {
                    joiner.join_found(&mut block)
                };
                Ok(Some((rows, block)))
            }
        });
        parts.try_flatten().boxed()
    }

    /// Joins rows from the front of `block` until a batch is full or a row needs a scan.
    fn join_found(&self, block: &mut VecDeque<(Row, Matches)>) -> RowStream {
        let residual =
            self.batched.as_ref().map_or(&self.join.residual, |batched| &batched.residual).as_ref();
        let mut out = Vec::new();
        let joined = self.scope.with_env(|env| -> Result<(), ExecError> {
            while out.len() < BATCH_ROWS
                && block.front().is_some_and(|(_, found)| found.is_some())
                && let Some((left, Some(found))) = block.pop_front()
            {
                let mut pending = Pending { left, is_matched: false };
                self.pair(&mut pending, &found, residual, env, &mut out)?;
                out.extend(self.alone(&pending));
            }
            Ok(())
        });
        rows_then(out, joined)
    }

    /// The join's rows for one left row, by a scan of its own. It is ready when the first of them are.
    async fn scan_for(self: Arc<Self>, left: Row) -> Result<RowStream, ExecError> {
        let right = self.scope.with_outer(left.as_slice().into()).stream(&self.join.right)?;
        let start = Some((Pending { left, is_matched: false }, right));
        let mut rows = stream::try_unfold(start, move |state| {
            let joiner = self.clone();
            async move {
                let Some((mut pending, mut right)) = state else { return Ok::<_, ExecError>(None) };
                let mut out = Vec::new();
                while out.is_empty() {
                    let is_decided = pending.is_matched && is_decided_by_one(joiner.join.kind);
                    let Some(found) = (if is_decided { None } else { right.try_next().await? }) else {
                        return Ok(Some((Vec::from_iter(joiner.alone(&pending)), None)));
                    };
                    let residual = joiner.join.residual.as_ref();
                    joiner
                        .scope
                        .with_env(|env| joiner.pair(&mut pending, &found, residual, env, &mut out))?;
                }
                Ok(Some((out, Some((pending, right)))))
            }
        })
        .boxed();

        let first = rows.try_next().await?;
        Ok(stream::iter(first.map(Ok)).chain(rows).boxed())
    }

    /// Appends the pairs that pass `residual`. Where one match decides, it stops there and appends nothing.
    fn pair(
        &self,
        pending: &mut Pending,
        found: &[Row],
        residual: Option<&Scalar>,
        env: &Env<'_>,
        out: &mut Vec<Row>,
    ) -> Result<(), ExecError> {
        let left_len = self.join.left.columns.len();
        datum::budget::spend(found.len() * self.join.output.len())?;
        for right in found {
            if let Some(residual) = residual {
                pending.left.extend_from_slice(right);
                let verdict = eval_in(residual, &pending.left, env);
                pending.left.truncate(left_len);
                if verdict?.as_bool() != Some(true) {
                    continue;
                }
            }

            pending.is_matched = true;
            if is_decided_by_one(self.join.kind) {
                break;
            }
            let pick = |at: &usize| pending.left.get(*at).unwrap_or_else(|| &right[*at - left_len]).clone();
            out.push(self.join.output.iter().map(pick).collect());
        }
        Ok(())
    }

    /// The row that a left row yields by itself, after all its right rows.
    fn alone(&self, pending: &Pending) -> Option<Row> {
        let kind = self.join.kind;
        let pick = |at: &usize| pending.left.get(*at).cloned().unwrap_or(Datum::Null);
        (kind != JoinKind::Inner && pending.is_matched == (kind == JoinKind::Semi))
            .then(|| self.join.output.iter().map(pick).collect())
    }
}
