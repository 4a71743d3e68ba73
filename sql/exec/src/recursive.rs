//! WITH RECURSIVE: round after round, each over the rows of the one before it, for as long as somebody reads.

use crate::ExecError;
use crate::key::row_key;
use crate::rows::{BATCH_ROWS, Row, RowStream};
use crate::scope::{Charge, Scope};
use datum::SqlType;
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::Rel;
use std::collections::HashSet;
use std::sync::Arc;

/// Bytes of a hash entry beside its key, an estimate.
const ENTRY_BYTES: usize = 48;

struct State {
    /// Rows of the next round, as it makes them.
    input: RowStream,
    /// Keys of all rows so far; absent with UNION ALL.
    seen: Option<HashSet<Vec<u8>>>,
    seen_charge: Charge,
}

pub(crate) fn rows(
    scope: Scope,
    initial: RowStream,
    (number, step, all): (usize, Arc<Rel>, bool),
    types: Arc<[SqlType]>,
) -> RowStream {
    let seen = (!all).then(HashSet::new);
    let start = State { input: initial, seen, seen_charge: scope.charge("recursion") };
    stream::try_unfold(start, move |mut state| {
        let (scope, step, types) = (scope.clone(), step.clone(), types.clone());
        async move {
            let mut charge = scope.charge("working table");
            let mut round: Vec<Row> = Vec::new();
            while let Some(mut batch) = state.input.try_next().await? {
                if let Some(seen) = &mut state.seen {
                    let mut bytes = 0;
                    batch.retain(|row| {
                        let key = row_key(row, &types);
                        let len = key.len() + ENTRY_BYTES;
                        let new = seen.insert(key);
                        bytes += if new { len } else { 0 };
                        new
                    });
                    state.seen_charge.grow(bytes)?;
                }
                charge.rows(&batch)?;
                round.extend(batch);
            }
            if round.is_empty() {
                return Ok::<_, ExecError>(None);
            }
            // Rounds of a few rows may go on for ever without waiting for anything: others have a turn, and a cancel.
            tokio::task::yield_now().await;
            let round = Arc::new(round);
            state.input = scope.with_working(number, round.clone()).stream(&step)?;
            let mut at = 0;
            let out = std::iter::from_fn(move || {
                let _held = &charge;
                let end = (at + BATCH_ROWS).min(round.len());
                let batch = round[at..end].to_vec();
                at = end;
                (!batch.is_empty()).then_some(Ok(batch))
            });
            Ok(Some((stream::iter(out), state)))
        }
    })
    .try_flatten()
    .boxed()
}
