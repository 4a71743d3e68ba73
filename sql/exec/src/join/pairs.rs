//! From candidate pairs of rows to the rows of a join: what the merge join and the interval join share.

use super::condition::Condition;
use crate::batches::batch_of;
use crate::widths::{reserve, widest};
use arrow::array::{Array, UInt32Array, new_null_array};
use arrow::compute::take;
use arrow::datatypes::SchemaRef;
use arrow::record_batch::RecordBatch;
use datafusion_common::cast::as_boolean_array;
use datafusion_common::{JoinSide, Result as DfResult};
use datafusion_physical_plan::joins::utils::JoinFilter;
use planner::plan::{Join, JoinKind};
use std::ops::Range;

/// Pairs that are tested together, and their bytes if all are of the widest rows.
const PAIRS_MAX: usize = 4_096;
const PAIRS_BYTES_MAX: usize = 16 << 20;
/// Where one match decides, a row's first test is of so many pairs, and each later one of as many as all before.
const DECIDING_PAIRS_FIRST: usize = 32;

/// What a join makes of pairs.
#[derive(Clone)]
pub(super) struct Pairs {
    pub kind: JoinKind,
    filter: Option<JoinFilter>,
    output: Vec<usize>,
    left_len: usize,
    schema: SchemaRef,
}

/// Right rows in memory, and which of them have had a match.
pub(super) struct Right {
    pub batch: RecordBatch,
    is_matched: Vec<bool>,
    widest: usize,
}

impl Right {
    pub fn new(batch: RecordBatch) -> Right {
        Right { is_matched: vec![false; batch.num_rows()], widest: widest(&batch), batch }
    }
}

/// Names the right rows that may match a left row.
pub(super) trait Candidates {
    /// Appends at most `count` of them to `out`, and says where to go on if there may be more. `from` is such a place, or
    /// `None` at a row's first call. Rows are asked for in ascending order.
    fn fill(&mut self, row: usize, from: Option<usize>, count: usize, out: &mut Vec<u32>) -> Option<usize>;
}

/// How far the rows of a left batch have come.
pub(super) struct Progress {
    /// The rows that are not finished.
    pub rows: Range<usize>,
    /// Of the first of them: where its candidates go on, how many it has had, and whether one has matched.
    from: Option<usize>,
    tested: usize,
    is_matched: bool,
}

impl Progress {
    pub fn new(rows: Range<usize>) -> Progress {
        Progress { rows, from: None, tested: 0, is_matched: false }
    }
}

impl Pairs {
    pub fn new(join: &Join, condition: &Condition, schema: SchemaRef) -> Pairs {
        let (filter, output) = (condition.filter.clone(), join.output.clone());
        Pairs { kind: join.kind, filter, output, left_len: join.left.columns.len(), schema }
    }

    fn is_decided_by_one(&self) -> bool {
        matches!(self.kind, JoinKind::Semi | JoinKind::Anti)
    }

    /// The next rows of the join, perhaps none, in the order of the left rows.
    pub fn step(
        &self,
        left: &RecordBatch,
        right: &mut Right,
        progress: &mut Progress,
        candidates: &mut dyn Candidates,
    ) -> DfResult<RecordBatch> {
        let first = progress.rows.start;
        let pair_bytes = (widest(left) + right.widest).max(1);
        let (lefts, rights) =
            self.gather(progress, candidates, (PAIRS_BYTES_MAX / pair_bytes).clamp(1, PAIRS_MAX));
        reserve(rights.len() * pair_bytes)?;
        let mut matches = self.passing(left, &right.batch, lefts, rights)?.into_iter().peekable();

        let (mut lefts, mut rights) = (Vec::new(), Vec::new());
        for row in first..progress.rows.start + usize::from(progress.from.is_some()) {
            while let Some((_, other)) = matches.next_if(|pair| pair.0 as usize == row) {
                progress.is_matched = true;
                right.is_matched[other as usize] = true;
                if !self.is_decided_by_one() {
                    lefts.push(row as u32);
                    rights.push(Some(other));
                }
            }

            if row == progress.rows.start {
                if !(progress.is_matched && self.is_decided_by_one()) {
                    break;
                }
                (progress.rows.start, progress.from, progress.tested) = (row + 1, None, 0);
            }
            let is_matched = std::mem::take(&mut progress.is_matched);
            if self.kind != JoinKind::Inner && is_matched == (self.kind == JoinKind::Semi) {
                lefts.push(row as u32);
                rights.push(None);
            }
        }
        self.rows(Some((left, &lefts.into())), &right.batch, &rights.into())
    }

    /// The next pairs to test. Afterwards `progress` begins at the row that has further candidates, or at the next one.
    fn gather(
        &self,
        progress: &mut Progress,
        candidates: &mut dyn Candidates,
        pairs_max: usize,
    ) -> (Vec<u32>, Vec<u32>) {
        let (mut lefts, mut rights) = (Vec::new(), Vec::new());
        while !progress.rows.is_empty() && rights.len() < pairs_max {
            let (row, room) = (progress.rows.start, pairs_max - rights.len());
            progress.from = match (self.is_decided_by_one(), &self.filter) {
                (false, _) => candidates.fill(row, progress.from, room, &mut rights),
                (true, Some(_)) => {
                    let count = progress.tested.max(DECIDING_PAIRS_FIRST).min(room);
                    candidates.fill(row, progress.from, count, &mut rights)
                }
                (true, None) => {
                    candidates.fill(row, None, 1, &mut rights);
                    None
                }
            };
            progress.tested += rights.len() - lefts.len();
            lefts.resize(rights.len(), row as u32);
            if progress.from.is_some() {
                break;
            }
            (progress.rows.start, progress.tested) = (row + 1, 0);
        }
        (lefts, rights)
    }

    fn passing(
        &self,
        left: &RecordBatch,
        right: &RecordBatch,
        lefts: Vec<u32>,
        rights: Vec<u32>,
    ) -> DfResult<Vec<(u32, u32)>> {
        let Some(filter) = self.filter.as_ref().filter(|_| !lefts.is_empty()) else {
            return Ok(lefts.into_iter().zip(rights).collect());
        };

        let (lefts, rights) = (UInt32Array::from(lefts), UInt32Array::from(rights));
        let columns = filter.column_indices().iter().map(|column| match column.side {
            JoinSide::Left => take(left.column(column.index), &lefts, None),
            _ => take(right.column(column.index), &rights, None),
        });
        let both = batch_of(filter.schema(), columns.collect::<Result<_, _>>()?, lefts.len())?;
        let verdicts = filter.expression().evaluate(&both)?.into_array(lefts.len())?;
        let passed =
            as_boolean_array(&verdicts)?.iter().enumerate().filter(|(_, passes)| *passes == Some(true));
        Ok(passed.map(|(at, _)| (lefts.value(at), rights.value(at))).collect())
    }

    /// What a full join yields for those of `rows` that had no match; of other joins nothing.
    pub fn unmatched(&self, right: &Right, rows: Range<usize>) -> DfResult<RecordBatch> {
        let rows = if self.kind == JoinKind::Full { rows } else { 0..0 };
        let alone = rows.filter(|row| !right.is_matched[*row]).map(|row| row as u32);
        self.rows(None, &right.batch, &UInt32Array::from_iter_values(alone))
    }

    fn rows(
        &self,
        left: Option<(&RecordBatch, &UInt32Array)>,
        right: &RecordBatch,
        rights: &UInt32Array,
    ) -> DfResult<RecordBatch> {
        let columns = self.output.iter().zip(self.schema.fields()).map(|(at, field)| {
            match (at.checked_sub(self.left_len), left) {
                (Some(at), _) if rights.null_count() < rights.len() => take(right.column(at), rights, None),
                (None, Some((left, lefts))) => take(left.column(*at), lefts, None),
                _ => Ok(new_null_array(field.data_type(), rights.len())),
            }
        });
        batch_of(&self.schema, columns.collect::<Result<_, _>>()?, rights.len())
    }
}
