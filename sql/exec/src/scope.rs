//! What every operator of one execution shares, and the outer rows that a subplan sees.

use crate::rows::{Node, Op, Row, RowExec, RowStream, row_size, types};
use crate::{ExecContext, ExecError};
use datafusion_execution::TaskContext;
use datafusion_execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datum::Datum;
use futures::TryStreamExt;
use planner::calls::{Answers, Calls, Evaluated, Wanted};
use planner::plan::{Pin, Plan, Rel};
use planner::program::KeyFilter;
use planner::{Env, Scalar, eval_in};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use tokio::sync::OnceCell;

/// Makes the operators of a plan.
pub(crate) type Lower = fn(&Rel, &Scope) -> Result<Node, ExecError>;

#[derive(Clone)]
pub(crate) struct Run {
    pub plan: Arc<Plan>,
    pub ctx: ExecContext,
    pub slots: Arc<[Datum]>,
    /// Rows of `Plan::ctes`, made when first read.
    pub ctes: Arc<[OnceCell<Materialised>]>,
    pub task: Arc<TaskContext>,
    /// Knows all operators, which reach their inputs and subplans through it.
    pub lower: Lower,
    pub searches: Arc<Mutex<BTreeMap<Searched, Searches>>>,
}

/// The schema and the name of a computed table, the fetched columns, and the pins that stay the same for all outer rows.
pub(crate) type Searched = (Arc<str>, Arc<str>, Vec<usize>, Vec<Pin>);

/// What the scans of subplans have got of one computed table.
#[derive(Default)]
pub(crate) struct Searches {
    pub answers: BTreeMap<Vec<Pin>, Arc<Vec<Row>>>,
    /// The rows and values in `answers`.
    pub size: usize,
    pub large_answers: usize,
    pub whole: Option<Materialised>,
}

/// Rows that are held, with the memory that they are charged for.
#[derive(Clone)]
pub(crate) struct Materialised {
    pub rows: Arc<Vec<Row>>,
    _charge: Arc<Charge>,
}

#[derive(Clone)]
pub(crate) struct Scope {
    pub run: Arc<Run>,
    /// The nearest first.
    pub outer: Vec<Arc<[Datum]>>,
    /// Rows of the last round of the recursions that this is in, by their numbers.
    pub working: Vec<(usize, Arc<Vec<Row>>)>,
    /// Of the hash joins on whose probe sides this lies.
    pub key_filters: Vec<Promise>,
    /// An operator above may stop early or ask a sequence, and so would notice values that are drawn ahead.
    pub is_watched: bool,
    /// A limit above takes so many rows, unless a filter between them discards some.
    pub rows_wanted: Option<usize>,
}

/// A filter that is there once its join has read the build side.
#[derive(Clone)]
pub(crate) struct Promise {
    /// `Column::id` of the scan's column.
    pub column_id: usize,
    pub filter: Arc<OnceLock<Arc<KeyFilter>>>,
}

/// Memory that one operator is charged for; given back when it is dropped.
pub(crate) struct Charge {
    reservation: MemoryReservation,
    limit_bytes: usize,
}

impl Charge {
    pub fn grow(&mut self, bytes: usize) -> Result<(), ExecError> {
        self.reservation.try_grow(bytes).map_err(|e| ExecError::from_datafusion(&e, self.limit_bytes))
    }
    pub fn rows(&mut self, rows: &[Row]) -> Result<(), ExecError> {
        self.grow(rows.iter().map(|r| row_size(r)).sum())
    }
}

impl Scope {
    /// The scope of a subplan that runs for `row`.
    pub fn with_outer(&self, row: Arc<[Datum]>) -> Scope {
        let mut outer = Vec::with_capacity(self.outer.len() + 1);
        outer.push(row);
        outer.extend(self.outer.iter().cloned());
        Scope {
            run: self.run.clone(),
            outer,
            working: self.working.clone(),
            key_filters: Vec::new(),
            is_watched: false,
            rows_wanted: None,
        }
    }
    /// The scope of a recursion's next round.
    pub fn with_working(&self, number: usize, rows: Arc<Vec<Row>>) -> Scope {
        let mut working = self.working.clone();
        working.retain(|w| w.0 != number);
        working.push((number, rows));
        Scope {
            run: self.run.clone(),
            outer: self.outer.clone(),
            working,
            key_filters: Vec::new(),
            is_watched: false,
            rows_wanted: None,
        }
    }
    /// Whether its operators run again for each outer row, or in each round of a recursion.
    pub fn is_repeated(&self) -> bool {
        !self.outer.is_empty() || !self.working.is_empty()
    }
    pub fn with_env<R>(&self, f: impl FnOnce(&Env<'_>) -> R) -> R {
        let outer: Vec<&[Datum]> = self.outer.iter().map(|r| r.as_ref()).collect();
        f(&Env {
            params: &self.run.ctx.params,
            slots: &self.run.slots,
            outer: &outer,
            answers: None,
            ctx: &self.run.ctx.eval,
        })
    }
    pub fn eval(&self, scalar: &Scalar, row: &[Datum]) -> Result<Datum, ExecError> {
        Ok(self.with_env(|env| eval_in(scalar, row, env))?)
    }
    /// Whether one of these expressions may wait for the session.
    pub fn waits_for<'s>(&self, scalars: impl IntoIterator<Item = &'s Scalar>) -> bool {
        self.run.ctx.eval.host.is_some() && Calls::of_all(scalars) != Calls::None
    }

    /// As `eval`, but waits for routines, sequences and locks if the statement has a host.
    pub async fn eval_hosted(&self, scalar: &Scalar, row: &[Datum]) -> Result<Datum, ExecError> {
        if self.run.ctx.eval.host.is_none() || matches!(scalar, Scalar::Column { .. } | Scalar::Const { .. })
        {
            return self.eval(scalar, row);
        }
        let answers = Answers::default();
        loop {
            match self.with_env(|env| answers.evaluate(scalar, row, env))? {
                Evaluated::Value(value) => return Ok(value),
                Evaluated::Wants(wanted) => answers.give(self.ask(wanted).await?),
            }
        }
    }

    /// Sends a request to the session, and waits for its answer.
    pub async fn ask(&self, wanted: Wanted) -> Result<Datum, ExecError> {
        self.run.ctx.source.answer(wanted).await.map_err(|error| ExecError::Source(error.into()))
    }

    /// A batch ends with the row that brings it to so many bytes.
    pub fn batch_bytes(&self) -> usize {
        crate::widths::batch_bytes(self.run.ctx.memory_limit_bytes)
    }
    pub fn charge(&self, name: &str) -> Charge {
        Charge {
            reservation: MemoryConsumer::new(name).register(&self.run.task.runtime_env().memory_pool),
            limit_bytes: self.run.ctx.memory_limit_bytes,
        }
    }
    pub fn lower(&self, rel: &Rel) -> Result<Node, ExecError> {
        (self.run.lower)(rel, self)
    }
    pub fn fail(&self) -> impl Fn(datafusion_common::DataFusionError) -> ExecError + use<> {
        let limit = self.run.ctx.memory_limit_bytes;
        move |e| ExecError::from_datafusion(&e, limit)
    }
    /// A row operator over lowered inputs.
    pub fn node(
        &self,
        name: impl Into<String>,
        rel: &Rel,
        inputs: &[&Rel],
        op: impl Fn(Vec<RowStream>) -> RowStream + Send + Sync + 'static,
    ) -> Result<Node, ExecError> {
        let inputs = inputs.iter().map(|r| Ok((self.lower(r)?, types(r))));
        let inputs = inputs.collect::<Result<Vec<_>, ExecError>>()?;
        let op: Op = Arc::new(op);
        Ok(RowExec::plan(name, types(rel), inputs, self.run.ctx.memory_limit_bytes, op))
    }
    pub fn stream(&self, rel: &Rel) -> Result<RowStream, ExecError> {
        crate::rows::execute(&self.lower(rel)?, &types(rel), &self.run.task, self.run.ctx.memory_limit_bytes)
    }
    pub async fn collect(&self, rel: &Rel) -> Result<Materialised, ExecError> {
        self.gather(self.stream(rel)?, "materialise").await
    }
    /// All rows of a stream, charged.
    pub async fn gather(&self, mut stream: RowStream, name: &str) -> Result<Materialised, ExecError> {
        let mut charge = self.charge(name);
        let mut rows = Vec::new();
        while let Some(batch) = stream.try_next().await? {
            charge.rows(&batch)?;
            rows.extend(batch);
        }
        Ok(Materialised { rows: Arc::new(rows), _charge: Arc::new(charge) })
    }
}
