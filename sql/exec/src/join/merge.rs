//! The merge join of two inputs that are sorted ascending by their keys. Rows with a NULL in the key may stand anywhere.
//!
//! It holds a *window* of right rows. All keys in it but the last are complete, so the left rows below that last key can be
//! joined. Then the window moves on, and keeps the rows of its last key if the next left row has that key.

use super::condition::{Condition, Keys};
use super::pairs::{Candidates, Pairs, Progress, Right};
use crate::batches::{BatchExec, Batches};
use crate::rows::Node;
use arrow::compute::concat_batches;
use arrow::datatypes::SchemaRef;
use arrow::record_batch::RecordBatch;
use datafusion_common::utils::memory::RecordBatchMemoryCounter;
use datafusion_common::{DataFusionError, Result as DfResult, internal_err};
use datafusion_execution::memory_pool::{MemoryConsumer, MemoryReservation};
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::{Join, JoinKind};

pub(super) fn lower(join: &Join, inputs: [Node; 2], condition: Condition, schema: SchemaRef) -> Node {
    let pairs = Pairs::new(join, &condition, schema.clone());
    let right_schema = inputs[1].schema();
    BatchExec::plan("MergeJoin", schema, inputs, move |[left, right], task| {
        let merge = Merge {
            window: Window::new(RecordBatch::new_empty(right_schema.clone()), &condition)?,
            pairs: pairs.clone(),
            condition: condition.clone(),
            left_input: Some(left),
            right_input: Some(right),
            left: None,
            last_left_key: Vec::new(),
            memory: MemoryConsumer::new("merge join").register(task.memory_pool()),
        };
        let batches = stream::try_unfold(merge, |mut merge| async move {
            Ok::<_, DataFusionError>(merge.next().await?.map(|batch| (batch, merge)))
        });
        Ok(batches.try_filter(|batch| std::future::ready(batch.num_rows() > 0)).boxed())
    })
}

struct Merge {
    pairs: Pairs,
    condition: Condition,
    /// `None` once they have ended.
    left_input: Option<Batches>,
    right_input: Option<Batches>,
    left: Option<Left>,
    last_left_key: Vec<u8>,
    window: Window,
    memory: MemoryReservation,
}

/// The left batch at hand. `progress` covers the rows that the window can answer.
struct Left {
    batch: RecordBatch,
    keys: Keys,
    progress: Progress,
}

struct Window {
    right: Right,
    keys: Keys,
    /// The rows that have a key.
    keyed: Vec<u32>,
    /// The first of `keyed` that no left row has passed.
    at: usize,
}

impl Window {
    fn new(batch: RecordBatch, condition: &Condition) -> DfResult<Window> {
        let keys = Keys::of(&condition.right_keys, &batch)?;
        let keyed = (0..batch.num_rows() as u32).filter(|row| keys.get(*row as usize).is_some()).collect();
        Ok(Window { right: Right::new(batch), keys, keyed, at: 0 })
    }

    fn last_key(&self) -> Option<&[u8]> {
        self.keys.get(*self.keyed.last()? as usize)
    }
}

/// Finds equal keys by walking both sides forward.
struct Walk<'a> {
    left: &'a Keys,
    right: &'a Keys,
    keyed: &'a [u32],
    at: &'a mut usize,
}

impl Candidates for Walk<'_> {
    fn fill(&mut self, row: usize, from: Option<usize>, count: usize, out: &mut Vec<u32>) -> Option<usize> {
        let key = self.left.get(row)?;
        let (keyed, right) = (self.keyed, self.right);
        let key_at = |at: usize| keyed.get(at).and_then(|row| right.get(*row as usize));
        while key_at(*self.at).is_some_and(|other| other < key) {
            *self.at += 1;
        }

        let start = from.unwrap_or(*self.at);
        let end = start + (start..start + count).take_while(|at| key_at(*at) == Some(key)).count();
        out.extend(&keyed[start..end]);
        (key_at(end) == Some(key)).then_some(end)
    }
}

impl Merge {
    /// The next rows, perhaps none; `None` at the end.
    async fn next(&mut self) -> DfResult<Option<RecordBatch>> {
        loop {
            // The inputs may never wait: let a cancellation through.
            tokio::task::consume_budget().await;

            let Some(left) = &mut self.left else {
                if self.read_left().await? {
                    continue;
                }
                let has_rows = self.right_input.is_some() || self.window.right.batch.num_rows() > 0;
                return match self.pairs.kind == JoinKind::Full && has_rows {
                    true => self.move_window(None).await.map(Some),
                    false => Ok(None),
                };
            };

            if !left.progress.rows.is_empty() {
                let Window { right, keys, keyed, at } = &mut self.window;
                let mut walk = Walk { left: &left.keys, right: keys, keyed, at };
                return self.pairs.step(&left.batch, right, &mut left.progress, &mut walk).map(Some);
            }

            let rest = left.progress.rows.end..left.batch.num_rows();
            let (is_last_window, last_key) = (self.right_input.is_none(), self.window.last_key());
            let waits =
                |row: &usize| !is_last_window && left.keys.get(*row).is_some_and(|key| Some(key) >= last_key);
            match rest.clone().find(waits) {
                None if rest.is_empty() => self.left = None,
                Some(row) if row == rest.start => {
                    let key = left.keys.get(row).map(<[u8]>::to_vec);
                    return self.move_window(key.as_deref()).await.map(Some);
                }
                end => left.progress = Progress::new(rest.start..end.unwrap_or(rest.end)),
            }
        }
    }

    /// Whether there is another left batch that can yield a row.
    async fn read_left(&mut self) -> DfResult<bool> {
        let needs_match = matches!(self.pairs.kind, JoinKind::Inner | JoinKind::Semi);
        if needs_match && self.right_input.is_none() && self.window.at == self.window.keyed.len() {
            self.left_input = None;
        }
        let Some(batch) = read(&mut self.left_input).await? else { return Ok(false) };

        let keys = Keys::of(&self.condition.left_keys, &batch)?;
        self.last_left_key = check_order(&self.last_left_key, &keys, batch.num_rows())?.to_vec();
        self.left = Some(Left { batch, keys, progress: Progress::new(0..0) });
        Ok(true)
    }

    /// Reads on in the right input, for the left row with `key`. Returns what the join yields for the rows that are given up.
    async fn move_window(&mut self, key: Option<&[u8]>) -> DfResult<RecordBatch> {
        let old = &self.window;
        let (rows, last_key) = (old.right.batch.num_rows(), old.last_key().unwrap_or_default().to_vec());
        let kept_from =
            key.and_then(|key| (0..rows).find(|row| old.keys.get(*row) == Some(key))).unwrap_or(rows);
        let given_up = self.pairs.unmatched(&old.right, 0..kept_from)?;
        let (schema, mut batches) =
            (old.right.batch.schema(), vec![old.right.batch.slice(kept_from, rows - kept_from)]);

        // Only the rows of one key can be many, and they are charged from their second batch on.
        let mut counter = RecordBatchMemoryCounter::new();
        self.memory.free();
        while let Some(batch) = read(&mut self.right_input).await? {
            let keys = Keys::of(&self.condition.right_keys, &batch)?;
            let goes_on = key.is_some() && keys.get(batch.num_rows() - 1) == key;
            if batches.len() > 1 {
                self.memory.try_grow(counter.count_batch(&batch) + keys.bytes())?;
            }
            batches.push(batch);
            if !goes_on {
                break;
            }
        }

        self.window = Window::new(concat_batches(&schema, &batches)?, &self.condition)?;
        check_order(&last_key, &self.window.keys, self.window.right.batch.num_rows())?;
        Ok(given_up)
    }
}

/// The next batch that has rows.
async fn read(input: &mut Option<Batches>) -> DfResult<Option<RecordBatch>> {
    while let Some(batches) = input {
        match batches.try_next().await? {
            Some(batch) if batch.num_rows() > 0 => return Ok(Some(batch)),
            Some(_) => {}
            None => *input = None,
        }
    }
    Ok(None)
}

/// Returns the last key. An input out of order would lose rows silently.
fn check_order<'a>(mut last: &'a [u8], keys: &'a Keys, rows: usize) -> DfResult<&'a [u8]> {
    for key in (0..rows).filter_map(|row| keys.get(row)) {
        if key < last {
            return internal_err!("an input of a merge join is not sorted");
        }
        last = key;
    }
    Ok(last)
}
