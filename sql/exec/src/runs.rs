//! Lets an operator that reads all of its input work on sorted input stretch by stretch.
//!
//! A *run* is the rows that are equal in the keys by which the input is sorted. A *stretch* is one run that may go on over many
//! batches, or the runs that lie wholly within one. Each stretch is the input of an operator of its own, which may spill as it does
//! otherwise. Nothing is read beyond the batch in which a stretch ends.
//!
//! ```text
//! batches     [ a a b c ] [ c c c c ] [ c d e f ]
//! stretches     a a b|c     c c c c     c|d e|f
//! ```

use crate::batches::{BatchExec, Batches, renamed};
use crate::rows::{Node, Row};
use crate::scope::Scope;
use crate::{ExecError, column, key};
use arrow::datatypes::SchemaRef;
use arrow::record_batch::RecordBatch;
use datafusion_common::{DataFusionError, Result as DfResult, internal_datafusion_err};
use datum::{Datum, SqlType};
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

/// The values of some keys for a row, as bytes that are equal if the values are.
pub(crate) fn key_of(keys: &[Scalar], row: &[Datum], scope: &Scope) -> Result<Vec<u8>, ExecError> {
    let values = keys.iter().map(|key| scope.eval(key, row)).collect::<Result<Row, _>>()?;
    Ok(key::row_key(&values, &keys.iter().map(Scalar::ty).collect::<Vec<_>>()))
}

/// The first position below `len` that passes a test, or `len`. All later ones pass it, too.
pub(crate) fn first_where(
    len: usize,
    test: impl Fn(usize) -> Result<bool, ExecError>,
) -> Result<usize, ExecError> {
    let (mut low, mut high) = (0, len);
    while low < high {
        let middle = low + (high - low) / 2;
        if test(middle)? { high = middle } else { low = middle + 1 }
    }
    Ok(low)
}

/// How the rows of an input fall into runs.
#[derive(Clone)]
pub(crate) struct Runs {
    types: Vec<SqlType>,
    keys: Vec<Scalar>,
    scope: Scope,
}

impl Runs {
    pub fn new(types: Vec<SqlType>, keys: Vec<Scalar>, scope: &Scope) -> Runs {
        Runs { types, keys, scope: scope.clone() }
    }

    /// The rows, of `schema`, that `operator` makes of each stretch of the input.
    pub fn lower(
        self,
        name: &'static str,
        input: Node,
        schema: SchemaRef,
        operator: impl Fn(Node) -> Result<Node, ExecError> + Send + Sync + 'static,
    ) -> Node {
        let (operator, of_input) = (Arc::new(operator), input.schema());
        BatchExec::plan(name, schema.clone(), [input], move |[input], task| {
            let cutter =
                Cutter { runs: self.clone(), input: Some(input), pieces: VecDeque::new(), last_key: None };
            let (operator, of_input) = (operator.clone(), of_input.clone());
            let outputs = stretches(cutter).map(move |stretch| -> DfResult<Batches> {
                Ok(operator(BatchExec::once(of_input.clone(), stretch?))?.execute(0, task.clone())?.boxed())
            });
            Ok(renamed(outputs.try_flatten().boxed(), schema.clone()))
        })
    }

    fn key_at(&self, batch: &RecordBatch, row: usize) -> Result<Vec<u8>, ExecError> {
        key_of(&self.keys, &column::to_rows(&batch.slice(row, 1), &self.types)?[0], &self.scope)
    }
}

struct Piece {
    batch: RecordBatch,
    begins_stretch: bool,
}

/// Cuts batches where stretches begin.
struct Cutter {
    runs: Runs,
    /// `None` once it has ended.
    input: Option<Batches>,
    pieces: VecDeque<Piece>,
    /// Of the last row that has been read.
    last_key: Option<Vec<u8>>,
}

impl Cutter {
    /// Reads until there is a piece, or the input has ended.
    async fn fill(&mut self) -> DfResult<()> {
        while self.pieces.is_empty()
            && let Some(input) = &mut self.input
        {
            match input.try_next().await? {
                Some(batch) if batch.num_rows() > 0 => self.cut(&batch)?,
                Some(_) => {}
                None => self.input = None,
            }
        }
        Ok(())
    }

    fn cut(&mut self, batch: &RecordBatch) -> Result<(), ExecError> {
        let (rows, key_at) = (batch.num_rows(), |row| self.runs.key_at(batch, row));
        let last_key = key_at(rows - 1)?;
        let continued = first_where(rows, |row| Ok(Some(key_at(row)?) != self.last_key))?;
        let last_run = first_where(rows, |row| Ok(key_at(row)? == last_key))?.max(continued);

        for (start, end, begins_stretch) in
            [(0, continued, false), (continued, last_run, true), (last_run, rows, true)]
        {
            self.pieces.extend(
                (start < end).then(|| Piece { batch: batch.slice(start, end - start), begins_stretch }),
            );
        }
        self.last_key = Some(last_key);
        Ok(())
    }
}

/// A stretch has the cutter while it is read, and gives it back at its end.
fn stretches(cutter: Cutter) -> impl futures::Stream<Item = DfResult<Batches>> + Send {
    stream::try_unfold(Arc::new(Mutex::new(Some(cutter))), |home| async move {
        let cutter = home.lock().ok().and_then(|mut cutter| cutter.take());
        let mut cutter =
            cutter.ok_or_else(|| internal_datafusion_err!("a stretch was not read to its end"))?;
        cutter.fill().await?;
        let Some(first) = cutter.pieces.pop_front() else { return Ok::<_, DataFusionError>(None) };

        let rest = stream::try_unfold((cutter, home.clone()), |(mut cutter, home)| async move {
            cutter.fill().await?;
            if cutter.pieces.front().is_some_and(|piece| !piece.begins_stretch) {
                return Ok(cutter.pieces.pop_front().map(|piece| (piece.batch, (cutter, home))));
            }
            if let Ok(mut place) = home.lock() {
                *place = Some(cutter);
            }
            Ok::<_, DataFusionError>(None)
        });
        Ok(Some((stream::iter([Ok(first.batch)]).chain(rest).boxed(), home)))
    })
}
