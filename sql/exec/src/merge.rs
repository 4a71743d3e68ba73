//! Merges sorted streams of rows. It holds one batch of each, and asks a stream for more only when its next row may be due.

use crate::rows::{BATCH_ROWS, Row, RowStream};
use crate::scope::Scope;
use crate::{ExecError, key};
use datum::TypeId;
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::SortKey;
use std::collections::VecDeque;

/// Streams whose first batches are awaited together.
const STARTED_MAX: usize = 8;

pub(crate) fn merged(inputs: Vec<RowStream>, keys: &[SortKey], scope: &Scope) -> RowStream {
    let merge = Merge {
        drained: inputs,
        ready: VecDeque::new(),
        keys: keys.to_vec(),
        order: keys.iter().map(|key| (key.expr.ty().id, key.descending, key.nulls_first)).collect(),
        scope: scope.clone(),
    };
    let merged = stream::try_unfold(merge, |mut merge| async move {
        merge.refill().await?;
        Ok(Some(merge.take()).filter(|rows| !rows.is_empty()).map(|rows| (rows, merge)))
    });
    merged.boxed()
}

struct Merge {
    /// The streams that have no row at hand.
    drained: Vec<RowStream>,
    /// The others, in the order of their next rows.
    ready: VecDeque<Ready>,
    keys: Vec<SortKey>,
    order: Vec<(TypeId, bool, bool)>,
    scope: Scope,
}

struct Ready {
    input: RowStream,
    /// Each row behind its sort keys. Never empty.
    rows: VecDeque<(Row, Row)>,
}

/// The next batch that has rows, with its stream.
async fn next_batch(mut input: RowStream) -> Result<Option<(RowStream, Vec<Row>)>, ExecError> {
    while let Some(batch) = input.try_next().await? {
        if !batch.is_empty() {
            return Ok(Some((input, batch)));
        }
    }
    Ok(None)
}

impl Merge {
    /// Gives every stream rows, and drops those that have ended.
    async fn refill(&mut self) -> Result<(), ExecError> {
        let reads: Vec<_> = std::mem::take(&mut self.drained).into_iter().map(next_batch).collect();
        let read: Vec<_> = stream::iter(reads).buffered(STARTED_MAX).try_collect().await?;
        for (input, batch) in read.into_iter().flatten() {
            let with_keys = |row: Row| -> Result<(Row, Row), ExecError> {
                let keys = self.keys.iter().map(|key| self.scope.eval(&key.expr, &row));
                Ok((keys.collect::<Result<_, _>>()?, row))
            };
            let rows = batch.into_iter().map(with_keys).collect::<Result<_, ExecError>>()?;
            self.queue(Ready { input, rows });
        }
        Ok(())
    }

    fn queue(&mut self, ready: Ready) {
        let is_before = |other: &Ready| key::compare(&self.order, &other.rows[0].0, &ready.rows[0].0).is_lt();
        self.ready.insert(self.ready.partition_point(is_before), ready);
    }

    /// Rows in order, until a stream has none at hand.
    fn take(&mut self) -> Vec<Row> {
        let mut merged = Vec::new();
        while merged.len() < BATCH_ROWS
            && let Some(mut first) = self.ready.pop_front()
        {
            merged.extend(first.rows.pop_front().map(|(_, row)| row));
            if first.rows.is_empty() {
                self.drained.push(first.input);
                break;
            }
            self.queue(first);
        }
        merged
    }
}
