//! The hash join: DataFusion's, over as much of the build side as fits into memory.
//!
//! ```text
//! the build side fits          one join
//! it does not                  both sides are split on disk by their keys, and each pair of files is joined in the same way
//! splitting does not help      one side is held piece by piece, and the other is read again for each piece
//! ```
//! A large probe side is dealt to several cores (`lanes`), which share one hash table. Of a large build side, each core builds and
//! probes a table of its own (`parts`).
//!
//! Memory is charged here, before DataFusion sees a row, so that its join never fails halfway.

use super::condition::{Condition, Expr, evaluate};
use super::{join_type, parts};
use crate::ExecError;
use crate::batches::{BatchExec, Batches, later, renamed};
use crate::lanes::{self, Inlet, Lane};
use crate::resources;
use crate::rows::Node;
use crate::scope::Scope;
use crate::spill::{Partitioner, Spilled};
use crate::widths::{self, Sample, Widths};
use arrow::datatypes::{DataType, SchemaRef};
use arrow::record_batch::RecordBatch;
use datafusion_common::hash_utils::{RandomState, create_hashes};
use datafusion_common::utils::memory::{RecordBatchMemoryCounter, estimate_memory_size};
use datafusion_common::{DataFusionError, JoinType, NullEquality, Result as DfResult};
use datafusion_execution::TaskContext;
use datafusion_execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion_physical_plan::ExecutionPlan;
use datafusion_physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion_physical_plan::union::UnionExec;
use futures::{StreamExt, TryStreamExt, stream};
use planner::plan::{Join, JoinStrategy};
use std::sync::Arc;

/// How often rows are split at most.
const DEPTH_MAX: u32 = 3;
/// A join that has spilled may hold this much whatever the other operators hold, so that it always gets on.
const HELD_BYTES_MIN: usize = 256 << 10;
/// Counters into which keys are hashed, to learn how many rows one key can have.
const KEY_COUNTERS_MAX: usize = 1 << 16;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Left,
    Right,
}

impl Side {
    fn other(self) -> Side {
        if self == Side::Left { Side::Right } else { Side::Left }
    }
    /// Reorders a pair of left and right so that this side comes first, or back again.
    fn first<T>(self, [a, b]: [T; 2]) -> [T; 2] {
        if self == Side::Left { [a, b] } else { [b, a] }
    }
}

/// Which rows a join yields, and which of their columns.
#[derive(Clone)]
struct Shape {
    kind: JoinType,
    output: Vec<usize>,
    schema: SchemaRef,
}

/// One execution.
struct HashJoin {
    condition: Condition,
    shape: Shape,
    /// Left and right.
    schemas: [SchemaRef; 2],
    scope: Scope,
    /// Of a shared table.
    lanes: usize,
    /// Of a build side that turns out to be large.
    parts: usize,
    task: Arc<TaskContext>,
    /// Kept from one partition to the next, or a sort above would take it.
    memory: MemoryReservation,
}

/// The beginning of a stream, in memory.
struct Held {
    batches: Vec<RecordBatch>,
    /// What follows, if memory ran out first.
    rest: Option<Batches>,
}

pub(super) fn lower(
    join: &Join,
    inputs: [Node; 2],
    condition: Condition,
    schema: SchemaRef,
    scope: &Scope,
) -> Node {
    let build =
        if join.strategy == (JoinStrategy::Hash { build_left: false }) { Side::Right } else { Side::Left };
    let shape = Shape { kind: join_type(join.kind), output: join.output.clone(), schema: schema.clone() };
    let [_, probe] = build.first([&join.left, &join.right]);
    let probe_rows = probe.rows;
    let [lanes, parts] = [probe_rows, f64::INFINITY].map(|rows| {
        let scalars = join.on.iter().flat_map(|key| [&key.left, &key.right]).chain(&join.residual);
        lanes::count(rows, scalars, scope)
    });

    let (schemas, scope) = (inputs.each_ref().map(|input| input.schema()), scope.clone());
    BatchExec::plan("HashJoin", schema, inputs, move |inputs, task| {
        let join = Arc::new(HashJoin {
            condition: condition.clone(),
            shape: shape.clone(),
            schemas: schemas.clone(),
            scope: scope.clone(),
            lanes,
            parts,
            memory: MemoryConsumer::new("hash join").register(task.memory_pool()),
            task,
        });
        Ok(later(join.of_inputs(build, inputs, probe_rows)))
    })
}

fn replay(batches: Vec<RecordBatch>) -> Batches {
    stream::iter(batches).map(Ok).boxed()
}

impl HashJoin {
    async fn of_inputs(
        self: Arc<Self>,
        build: Side,
        inputs: [Batches; 2],
        probe_rows: f64,
    ) -> DfResult<Batches> {
        let [built, probe] = build.first(inputs);
        let Held { batches, rest } = self.hold(built, |bytes| self.admits_input(bytes)).await?;
        let Some(rest) = rest else {
            return Ok(self.in_memory(&self.shape, build, batches, probe, probe_rows));
        };

        let mut partitioner = self.partitioner(build, 0);
        self.split(build, replay(batches), &mut partitioner).await?;
        self.memory.free();
        self.split(build, rest, &mut partitioner).await?;
        let built = partitioner.finish()?;

        let probe = self.partitions(build.other(), probe, 0).await?;
        Ok(self.of_partitions(build.first([built, probe]), 1))
    }

    /// Joins the left and right files that have the same number. Their rows have been split `depth` times.
    fn of_partitions(self: Arc<Self>, [left, right]: [Vec<Spilled>; 2], depth: u32) -> Batches {
        let rows = |files: &[Spilled]| files.iter().map(|file| file.rows).sum::<usize>();
        let all_rows = rows(&left) + rows(&right);
        let joined = left.into_iter().zip(right).map(move |(left, right)| {
            // Rows that mostly stayed together have one key, and no hash function parts them.
            let depth = if (left.rows + right.rows) * 10 > all_rows * 9 { DEPTH_MAX } else { depth };
            later(self.clone().of_files([left, right], depth))
        });
        stream::iter(joined).flatten().boxed()
    }

    async fn of_files(self: Arc<Self>, files: [Spilled; 2], depth: u32) -> DfResult<Batches> {
        let build = if files[0].rows <= files[1].rows { Side::Left } else { Side::Right };
        let [built, probe] = build.first(files.clone());
        let held = self.hold(built.read()?.boxed(), |bytes| Ok(self.admits_file(bytes))).await?;
        if held.rest.is_none() {
            let probe_rows = probe.rows as f64;
            return Ok(self.in_memory(&self.shape, build, held.batches, probe.read()?.boxed(), probe_rows));
        }
        drop(held);

        if depth >= DEPTH_MAX {
            return self.of_one_key(files);
        }
        let left = self.partitions(Side::Left, files[0].read()?.boxed(), depth).await?;
        let right = self.partitions(Side::Right, files[1].read()?.boxed(), depth).await?;
        Ok(self.of_partitions([left, right], depth + 1))
    }

    /// A held piece meets all rows of the other side, so the join can tell which rows of the piece have no match. For a full
    /// join, each side is held in turn.
    fn of_one_key(self: Arc<Self>, files: [Spilled; 2]) -> DfResult<Batches> {
        if self.shape.kind != JoinType::Full {
            return self.clone().by_pieces(self.shape.clone(), Side::Left, files);
        }

        let with_left = Shape { kind: JoinType::Left, ..self.shape.clone() };
        let with_left = self.clone().by_pieces(with_left, Side::Left, files.clone())?;

        let schema = self.schemas[1].clone();
        let alone = Shape { kind: JoinType::RightAnti, output: (0..schema.fields().len()).collect(), schema };
        let alone = self.clone().by_pieces(alone, Side::Right, files)?;
        let padded = self.in_memory(&self.shape, Side::Left, Vec::new(), alone, f64::INFINITY);
        Ok(with_left.chain(padded).boxed())
    }

    fn by_pieces(self: Arc<Self>, shape: Shape, build: Side, files: [Spilled; 2]) -> DfResult<Batches> {
        let [built, probe] = build.first(files);
        let pieces = stream::try_unfold(Some(built.read()?.boxed()), move |rest| {
            let (join, shape, probe) = (self.clone(), shape.clone(), probe.clone());
            async move {
                let Some(rest) = rest else { return Ok::<_, DataFusionError>(None) };
                let held = join.hold(rest, |bytes| Ok(join.admits_file(bytes))).await?;
                // Rows of one key would all have one part.
                let joined =
                    join.in_memory(&shape, build, held.batches, probe.read()?.boxed(), f64::INFINITY);
                Ok(Some((joined, held.rest)))
            }
        });
        Ok(pieces.try_flatten().boxed())
    }

    /// `probe_rows` are expected.
    fn in_memory(
        self: &Arc<Self>,
        shape: &Shape,
        build: Side,
        built: Vec<RecordBatch>,
        probe: Batches,
        probe_rows: f64,
    ) -> Batches {
        let (join, shape) = (self.clone(), shape.clone());
        later(async move {
            let held = built.iter().fold(Widths::default(), Widths::with);
            let keeps_probe = match shape.kind {
                JoinType::Left | JoinType::LeftAnti => build == Side::Right,
                kind => kind == JoinType::Full,
            };
            let needs_probe = held.rows > 0 || keeps_probe;
            let probe = Sample::read(probe, move |read| needs_probe && read.rows == 0).await?;

            let is_cut = join.admits_parts(build, &built, held, probe_rows)?;
            let lanes = if is_cut { join.parts } else { join.lanes };
            let rows = Widths::rows_within(&[held, probe.widths], join.scope.batch_bytes() / lanes);
            let partners = join.partners_max(build, &built, held.rows)?;
            let task = resources::with_batch_rows(&resources::uncharged(&join.task), rows);
            // DataFusion copies the held rows into one batch.
            widths::reserve(held.bytes)?;

            let joined = if is_cut {
                let [built_keys, probe_keys] = [join.keys(build), join.keys(build.other())];
                let built = parts::of_build(replay(built), built_keys, lanes, &join.scope).await?;
                parts::join(built, probe.batches, probe_keys, &join.scope, |built, probe| {
                    let probes = vec![widths::guarded(probe, rows, partners)];
                    Ok(join.operator(&shape, build, built, probes)?.execute(0, task.clone())?.boxed())
                })?
            } else {
                let probe = widths::guarded(probe.batches, rows, partners);
                join.with_one_table(&shape, build, built, probe, task)?
            };
            Ok(join.charged(renamed(joined, shape.schema)))
        })
    }

    /// Whether each core is to build a table of its own. If so, these tables are charged.
    fn admits_parts(
        &self,
        build: Side,
        built: &[RecordBatch],
        held: Widths,
        probe_rows: f64,
    ) -> DfResult<bool> {
        let options = &self.task.session_config().options().execution;
        if !lanes::is_enough(held.rows as f64, &self.scope)
            || !parts::saves_time(self.parts, held.rows, probe_rows)
            || parts::is_dense(self.keys(build), built, options)?
        {
            return Ok(false);
        }

        let bytes = parts::bytes(self.parts, held)?;
        Ok(bytes <= self.memory.size() || self.reserves(bytes))
    }

    /// No row of the probe side has more matches. It is 1 if those rows have no strings, whose copies need no guard.
    fn partners_max(&self, build: Side, built: &[RecordBatch], rows: usize) -> DfResult<usize> {
        let probe_schema = build.first(self.schemas.each_ref())[1];
        if !probe_schema
            .fields()
            .iter()
            .any(|field| matches!(field.data_type(), DataType::Utf8 | DataType::Binary))
        {
            return Ok(1);
        }

        let mut counters = vec![0u32; rows.next_power_of_two().min(KEY_COUNTERS_MAX)];
        let mask = counters.len() - 1;
        for batch in built {
            let mut hashes = vec![0; batch.num_rows()];
            create_hashes(&evaluate(self.keys(build), batch)?, &RandomState::with_seed(0), &mut hashes)?;
            hashes.into_iter().for_each(|hash| counters[hash as usize & mask] += 1);
        }
        Ok(counters.into_iter().max().unwrap_or(0).max(1) as usize)
    }

    fn with_one_table(
        &self,
        shape: &Shape,
        build: Side,
        built: Vec<RecordBatch>,
        probe: Batches,
        task: Arc<TaskContext>,
    ) -> DfResult<Batches> {
        if self.lanes == 1 || built.is_empty() {
            return Ok(self.operator(shape, build, built, vec![probe])?.execute(0, task)?.boxed());
        }

        let (inlets, pieces): (Vec<_>, Vec<_>) =
            (0..self.lanes).map(|_| Inlet::<RecordBatch>::open()).unzip();
        let probes = pieces.into_iter().map(|pieces| pieces.map_err(DataFusionError::from).boxed());
        let join = self.operator(shape, build, built, probes.collect())?;

        // The lane that ends last yields the held rows that have had no match.
        let lane =
            |(number, inlet): (usize, Inlet<RecordBatch>)| -> DfResult<Lane<RecordBatch, RecordBatch>> {
                Ok(Lane {
                    inlet,
                    outputs: join.execute(number, task.clone())?.map_err(self.scope.fail()).boxed(),
                })
            };
        let all = inlets.into_iter().enumerate().map(lane).collect::<DfResult<_>>()?;
        let joined = lanes::run(probe.map_err(self.scope.fail()).boxed(), lanes::in_turn(self.lanes), all);
        Ok(joined.map_err(DataFusionError::from).boxed())
    }

    /// Joins rows in memory with some streams. It has an output for each of those.
    fn operator(
        &self,
        shape: &Shape,
        build: Side,
        built: Vec<RecordBatch>,
        probes: Vec<Batches>,
    ) -> DfResult<HashJoinExec> {
        let [built_schema, probe_schema] = build.first(self.schemas.clone());
        let probes = probes.into_iter().map(|probe| BatchExec::once(probe_schema.clone(), probe));
        let (built, probe) =
            (BatchExec::once(built_schema, replay(built)), UnionExec::try_new(probes.collect())?);
        let on = self.keys(build).iter().cloned().zip(self.keys(build.other()).iter().cloned()).collect();
        let (mut kind, mut output, mut filter) =
            (shape.kind, shape.output.clone(), self.condition.filter.clone());

        // DataFusion builds its left side.
        if build == Side::Right {
            if matches!(kind, JoinType::Inner | JoinType::Left | JoinType::Full) {
                let [left_len, right_len] = self.schemas.each_ref().map(|schema| schema.fields().len());
                output.iter_mut().for_each(|at| *at = at.checked_sub(left_len).unwrap_or(*at + right_len));
            }
            (kind, filter) = (kind.swap(), filter.map(|filter| filter.swap()));
        }

        let (mode, nulls) = (PartitionMode::CollectLeft, NullEquality::NullEqualsNothing);
        HashJoinExec::try_new(built, probe, on, filter, &kind, Some(output), mode, nulls, false)
    }

    /// The charge lasts until the last row is out, and no longer than that.
    fn charged(self: &Arc<Self>, joined: Batches) -> Batches {
        let charged = stream::unfold((joined, self.clone()), |(mut joined, join)| async move {
            Some((joined.next().await?, (joined, join)))
        });
        charged.fuse().boxed()
    }

    /// Reads until `admits` refuses the bytes of the rows and their hash table. The batch that was too much is held, too.
    async fn hold(&self, mut input: Batches, admits: impl Fn(usize) -> DfResult<bool>) -> DfResult<Held> {
        let (mut batches, mut counter, mut rows, mut bytes) =
            (Vec::new(), RecordBatchMemoryCounter::new(), 0, 0);
        while let Some(batch) = input.try_next().await? {
            rows += batch.num_rows();
            bytes += counter.count_batch(&batch);
            batches.push(batch);
            if !admits(bytes + estimate_memory_size::<(u32, u64)>(rows, 0)?)? {
                return Ok(Held { batches, rest: Some(input) });
            }
        }
        Ok(Held { batches, rest: None })
    }

    /// Whether the build side may grow to `bytes`. A query that cannot spill gets all that is left, and then an error.
    fn admits_input(&self, bytes: usize) -> DfResult<bool> {
        if self.reserves(bytes) {
            return Ok(true);
        }

        let ctx = &self.scope.run.ctx;
        let refusal = match ctx.spill_directory.as_ref().map(|_| ctx.source.may_spill()) {
            Some(Ok(())) => return Ok(false),
            Some(Err(refusal)) => Some(ExecError::Source(refusal.into())),
            None => None,
        };
        self.memory.try_resize(bytes).map_err(|exhausted| refusal.map_or(exhausted, Into::into))?;
        Ok(true)
    }

    fn admits_file(&self, bytes: usize) -> bool {
        if self.memory.size() < HELD_BYTES_MIN {
            self.memory.resize(HELD_BYTES_MIN);
        }
        // Later files may be a little larger, and by then the operators above may have taken what is free now.
        bytes <= self.memory.size() || self.reserves(bytes + bytes / 2) || self.reserves(bytes)
    }

    /// Charges `bytes` in all, if that leaves a third of the query's free memory to the operators that begin later.
    fn reserves(&self, bytes: usize) -> bool {
        let of_others = self.task.memory_pool().reserved().saturating_sub(self.memory.size());
        let free = self.scope.run.ctx.memory_limit_bytes.saturating_sub(of_others);
        bytes <= free / 3 * 2 && self.memory.try_resize(bytes).is_ok()
    }

    fn keys(&self, side: Side) -> &[Expr] {
        if side == Side::Left { &self.condition.left_keys } else { &self.condition.right_keys }
    }

    fn partitioner(&self, side: Side, depth: u32) -> Partitioner {
        Partitioner::new(&self.task, side.first(self.schemas.each_ref())[0], depth)
    }

    async fn split(&self, side: Side, mut input: Batches, into: &mut Partitioner) -> DfResult<()> {
        while let Some(batch) = input.try_next().await? {
            into.push(&batch, &evaluate(self.keys(side), &batch)?)?;
        }
        Ok(())
    }

    async fn partitions(&self, side: Side, input: Batches, depth: u32) -> DfResult<Vec<Spilled>> {
        let mut partitioner = self.partitioner(side, depth);
        self.split(side, input, &mut partitioner).await?;
        partitioner.finish()
    }
}
