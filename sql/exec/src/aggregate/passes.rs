//! Runs an aggregate within the query's memory, in as many passes as that takes.
//!
//! When memory is short, a pass opens no more groups. It finishes those that it has, and writes the rows of all others to
//! files, each of which gets a pass of its own. A group thus sees all its rows in their order, spilled or not. Every pass
//! finishes at least the groups of its first batch. Groups whose own states outgrow memory, as those of `array_agg` can,
//! still fail.

use super::encoded::take_inputs;
use super::groups::{Feed, GroupTable};
use super::inputs::{Evaluator, Inputs};
use super::overflow::{self, Overflow};
use super::table::Admission;
use crate::ExecError;
use crate::lanes::Flow;
use crate::rows::{BATCH_ROWS, Row, RowStream};
use crate::scope::Scope;
use crate::spill::Spilled;
use crate::vector::Vector;
use arrow::record_batch::RecordBatch;
use datafusion_execution::memory_pool::{MemoryConsumer, MemoryReservation};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use planner::Scalar;
use planner::plan::AggregateCall;
use std::sync::Arc;

/// A pass opens groups until they take one of so many parts of the query's memory. The rest is for states that grow and
/// for other operators.
const MEMORY_PARTS: usize = 2;

/// What an aggregate computes; the first three fields are as in `AggregateRel`.
pub(super) struct Definition {
    pub groups: Vec<Scalar>,
    pub sets: Option<Vec<Vec<usize>>>,
    pub calls: Vec<AggregateCall>,
    pub feed: Feed,
    pub emission: Emission,
    /// So many run side by side, each over the groups of some keys, and share the memory.
    pub lanes: usize,
}

impl Definition {
    /// One without keys has a single group, and so stays in one lane.
    pub fn in_lanes(self, lanes: usize) -> Definition {
        Definition { lanes: if self.groups.is_empty() { 1 } else { lanes }, ..self }
    }
}

/// When a group is put out.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Emission {
    AtEnd,
    /// With its first row, as DISTINCT does.
    AtOnce,
}

pub(super) enum Block {
    Columns(RecordBatch, Arc<Evaluator>),
    /// Of `Inputs::of_states`.
    States(Inputs<'static>),
    Spilled(RecordBatch),
}

pub(super) type Blocks = BoxStream<'static, Result<Block, ExecError>>;

/// Each row has the values of a group, then the partial states of the calls.
pub(super) fn of_rows(rows: RowStream, definition: &Definition) -> Blocks {
    let (key_count, widths) = (definition.groups.len(), state_widths(&definition.calls));
    let block = move |rows: Vec<Row>| Inputs::from_rows(rows, key_count, &widths).map(Block::States);
    rows.map(move |rows| rows.and_then(&block)).boxed()
}

/// The same for states of `Groups::into_encoded`.
pub(super) fn of_encoded(states: Flow<Vec<u8>>, definition: &Definition) -> Blocks {
    let (key_count, widths) = (definition.groups.len(), state_widths(&definition.calls));
    let blocks = states.map_ok(move |states| {
        let (widths, mut done) = (widths.clone(), 0usize);
        stream::iter(std::iter::from_fn(move || {
            let mut rest: &[u8] = states.get(done..).filter(|rest| !rest.is_empty())?;
            let inputs = take_inputs(&mut rest, key_count, &widths);
            done = if inputs.is_ok() { states.len() - rest.len() } else { states.len() };
            Some(inputs.map(Block::States))
        }))
    });
    blocks.try_flatten().boxed()
}

/// Some groups, at least one.
pub(super) struct Output {
    pub len: usize,
    pub columns: Vec<Vector<'static>>,
}

pub(super) fn run(
    definition: Arc<Definition>,
    scope: Scope,
    input: Blocks,
) -> BoxStream<'static, Result<Output, ExecError>> {
    let pass = Pass::new(definition, scope, input, 0);
    stream::try_unfold((pass, Vec::new()), |(mut pass, mut files)| async move {
        loop {
            if let Some(output) = pass.next().await? {
                return Ok(Some((output, (pass, files))));
            }

            let depth = pass.depth + 1;
            files.extend(pass.files()?.into_iter().filter(|file| file.rows > 0).map(|file| (file, depth)));
            let Some((file, depth)) = files.pop() else { return Ok(None) };

            let fail = pass.scope.fail();
            let input = file.read().map_err(&fail)?.map_ok(Block::Spilled).map_err(fail).boxed();
            pass = Pass::new(pass.definition.clone(), pass.scope.clone(), input, depth);
        }
    })
    .boxed()
}

struct Pass {
    definition: Arc<Definition>,
    scope: Scope,
    /// How often its rows have been spilled.
    depth: u32,
    /// Absent once it has ended.
    input: Option<Blocks>,
    table: GroupTable,
    /// Present once the table is closed.
    overflow: Option<Overflow>,
    emitted: usize,
    reservation: MemoryReservation,
    /// What the last batch before the table closed has taken beyond the reservation.
    excess_bytes: usize,
}

impl Pass {
    fn new(definition: Arc<Definition>, scope: Scope, input: Blocks, depth: u32) -> Pass {
        let Definition { groups, sets, calls, feed, .. } = definition.as_ref();
        Pass {
            table: GroupTable::new(groups, sets.as_deref(), calls, *feed),
            reservation: MemoryConsumer::new("aggregate").register(&scope.run.task.runtime_env().memory_pool),
            definition,
            scope,
            depth,
            input: Some(input),
            overflow: None,
            emitted: 0,
            excess_bytes: 0,
        }
    }

    async fn next(&mut self) -> Result<Option<Output>, ExecError> {
        loop {
            // The operators below may never wait: let a cancellation through.
            tokio::task::consume_budget().await;
            datum::budget::poll()?;

            let may_emit = self.input.is_none() || self.definition.emission == Emission::AtOnce;
            if may_emit && self.emitted < self.table.keys.len() {
                let group_bytes = self.table.size_bytes().div_ceil(self.table.keys.len()).max(1);
                let count =
                    (self.scope.batch_bytes() / self.definition.lanes / group_bytes).clamp(1, BATCH_ROWS);
                let groups = self.emitted..self.table.keys.len().min(self.emitted + count);
                self.emitted = groups.end;
                let columns = self.table.output(groups.clone(), &self.scope.run.ctx.eval)?;
                return Ok(Some(Output { len: groups.len(), columns }));
            }

            let Some(input) = &mut self.input else { return Ok(None) };
            match input.try_next().await? {
                Some(block) => {
                    self.take_block(block)?;
                    self.account()?;
                }
                None => {
                    self.input = None;
                    if self.table.keys.len() == 0 && self.definition.emission == Emission::AtEnd {
                        self.table.open_totals()?;
                    }
                }
            }
        }
    }

    fn take_block(&mut self, block: Block) -> Result<(), ExecError> {
        let Pass { definition, scope, table, overflow: files, .. } = self;
        let mut take = |inputs: &Inputs<'_>| {
            let admission = if files.is_some() { Admission::Closed } else { Admission::Open };
            let leftovers = table.take(inputs, admission, &scope.run.ctx.eval)?;
            match files {
                Some(files) if !leftovers.is_empty() => {
                    files.push(inputs, &leftovers, &table.keys).map_err(scope.fail())
                }
                _ => Ok(()),
            }
        };

        match block {
            Block::Columns(batch, evaluator) => scope.with_env(|env| evaluator.feed(&batch, env, take)),
            Block::States(inputs) => take(&inputs),
            Block::Spilled(batch) => take(&overflow::read(&batch, definition.calls.len())?),
        }
    }

    /// Charges the query for the table, and closes the table if memory is short.
    fn account(&mut self) -> Result<(), ExecError> {
        if self.table.keys.len() == 0 {
            return Ok(());
        }
        let (task, limit_bytes) = (&self.scope.run.task, self.scope.run.ctx.memory_limit_bytes);
        let size_bytes = self.table.size_bytes();
        let charged = self.reservation.try_resize(size_bytes.saturating_sub(self.excess_bytes));

        let is_short = charged.is_err() || size_bytes > limit_bytes / MEMORY_PARTS / self.definition.lanes;
        // A query that is barred from the disk goes on for as long as it fits, and then hears why it cannot spill.
        let has_disk = || {
            task.runtime_env().disk_manager.tmp_files_enabled()
                && (charged.is_err() || self.scope.run.ctx.source.may_spill().is_ok())
        };
        if is_short && self.overflow.is_none() && has_disk() {
            self.overflow = Some(Overflow::new(task, self.depth));
            self.excess_bytes = size_bytes - self.reservation.size();
            return Ok(());
        }
        charged.map_err(self.scope.fail())
    }

    /// What it has spilled.
    fn files(&mut self) -> Result<Vec<Spilled>, ExecError> {
        self.overflow.take().map_or(Ok(Vec::new()), Overflow::finish).map_err(self.scope.fail())
    }
}

fn state_widths(calls: &[AggregateCall]) -> Vec<usize> {
    calls.iter().map(state_width).collect()
}

pub(super) fn state_width(call: &AggregateCall) -> usize {
    call.function.registered().map_or(0, |function| function.state.len())
}
