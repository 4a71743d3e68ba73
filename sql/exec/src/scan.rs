//! The gateway's half of a chain (`planner::program::Chain`): it makes the program, sends it, and completes the answers.

use crate::batches::{BatchExec, at_most};
use crate::meter::Meter;
use crate::order::{row_count, sorted};
use crate::program::{Body, Output, Prepared, Run};
use crate::rows::{Node, RowStream, types};
use crate::scope::Scope;
use crate::{ExecError, ScanEnv, aggregate, column, key_filters};
use datafusion_common::DataFusionError;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use planner::plan::{Rel, RelKind, Scan};
use planner::program::{Chain, Demand, Entry, Order, Piece, Program, Top, with_values};
use planner::rules::node_scalars_mut;
use planner::{Scalar, wire};
use std::sync::Arc;

/// Lowers `rel`, in which the chain ends.
pub(crate) fn lower(rel: &Rel, chain: &Chain<'_>, scope: &Scope) -> Result<Node, ExecError> {
    let count = match chain.top {
        Top::First { count, .. } => Some(count),
        Top::Scan | Top::Aggregate(_) => chain.scan.limit.as_ref(),
    };
    let count = row_count(scope, count, ExecError::NegativeLimit)?;
    let reader = Arc::new(Reader::new(chain, count.map(|count| count as u64), scope)?);

    match chain.top {
        Top::Scan => Ok(batches(reader, rel)),
        Top::First { keys, .. } => sorted(batches(reader, rel), &types(rel), keys, count, scope),
        Top::Aggregate(a) => aggregate::lower_final_of_encoded(rel, a, scope, move || reader.states()),
    }
}

/// Rows of `Groups::into_states` for a chain that ends in an aggregate, any number for each group.
pub(crate) fn states(chain: &Chain<'_>, scope: &Scope) -> Result<RowStream, ExecError> {
    let states = Arc::new(Reader::new(chain, None, scope)?).states();
    Ok(states.map(|states| aggregate::decode_states(&states?)).boxed())
}

fn other_kind() -> ExecError {
    ExecError::Internal("a cell has answered with the output of another program".into())
}

struct Reader {
    scope: Scope,
    scan: Scan,
    /// Without key filters, whose joins have not run yet.
    program: Program,
    awaited: Vec<key_filters::Awaited>,
    demand: Demand,
    /// It holds values of rows that a residency policy may forbid the cells to see.
    stays_here: bool,
    /// Of a scan below the top of the chain, whose rows no stream carries.
    meter: Option<Meter>,
}

impl Reader {
    fn new(chain: &Chain<'_>, count: Option<u64>, scope: &Scope) -> Result<Reader, ExecError> {
        let program = chain.program(count.unwrap_or(u64::MAX), scope.run.ctx.eval.clone());
        let mut program = program.ok_or_else(|| ExecError::Internal("a scan's index is not there".into()))?;

        let mut holds_rows = false;
        for scalar in program.scalars_mut() {
            holds_rows |= scalar.any(&mut |part| matches!(part, Scalar::Slot { .. } | Scalar::Outer { .. }));
            scope.with_env(|env| with_values(scalar, env));
        }

        let demand = match (chain.top, count) {
            (Top::Scan, Some(rows)) => Demand::AtMost(rows),
            (Top::Scan, None) => Demand::Unknown,
            (Top::First { .. } | Top::Aggregate(_), _) => Demand::All,
        };
        let profile = scope.run.ctx.profile.as_ref().filter(|_| !matches!(chain.top, Top::Scan));
        Ok(Reader {
            meter: profile.map(|profile| Meter::new(profile, chain.bottom)),
            scope: scope.clone(),
            scan: without_outer(chain.bottom, chain.scan, scope)?,
            program,
            awaited: key_filters::awaited_by(chain.bottom, chain.scan, scope),
            demand,
            stays_here: holds_rows && scope.run.plan.reads_by_residency_policy(),
        })
    }

    /// Nothing happens before the first poll, by which time the joins above have read their build sides.
    fn outputs(self: &Arc<Self>) -> BoxStream<'static, Result<Output, ExecError>> {
        stream::iter([self.clone()]).map(|reader| reader.start()).try_flatten().boxed()
    }

    fn states(self: &Arc<Self>) -> BoxStream<'static, Result<Vec<u8>, ExecError>> {
        let states = self.outputs().try_filter_map(|output| {
            std::future::ready(match output.body {
                Body::States(states) => Ok(Some(states).filter(|states| !states.is_empty())),
                Body::Batches(_) => Err(other_kind()),
            })
        });
        states.boxed()
    }

    fn start(&self) -> Result<BoxStream<'static, Result<Output, ExecError>>, ExecError> {
        let key_filters = self.awaited.iter().filter_map(key_filters::Awaited::get).collect();
        let program = Program { key_filters, ..self.program.clone() };
        let code = if self.stays_here { None } else { wire::encode(&program).map(Into::into) };

        let ctx = &self.scope.run.ctx;
        let env = ScanEnv {
            params: ctx.params.clone(),
            slots: self.scope.run.slots.clone(),
            eval: ctx.eval.clone(),
        };
        let pieces = ctx.source.read(&self.scan, env, Order { code, demand: self.demand });

        let prepared = Arc::new(Prepared::new(program)?);
        let outputs = pieces.flat_map(move |piece| match piece {
            Ok(Piece::Output(bytes)) => stream::iter([Output::decode(&bytes)]).boxed(),
            Ok(Piece::Entries(entries)) => run_here(prepared.clone(), entries),
            Err(error) => stream::iter([Err(ExecError::Source(error.into()))]).boxed(),
        });
        Ok(match &self.meter {
            Some(meter) => meter.count(outputs.boxed(), |output| output.passed as usize),
            None => outputs.boxed(),
        })
    }
}

/// The outputs for entries that no cell has taken through the program: several, if they are large.
fn run_here(prepared: Arc<Prepared>, entries: Vec<Entry>) -> BoxStream<'static, Result<Output, ExecError>> {
    let mut done = 0;
    let runs = std::iter::from_fn(move || {
        let rest = entries.get(done..).filter(|rest| !rest.is_empty())?;
        let mut run = Run::new(prepared.clone());
        let fed = run.feed_until_full(rest);
        done += *fed.as_ref().unwrap_or(&rest.len());

        let is_of_use = fed.is_ok() || prepared.yields_rows();
        Some(is_of_use.then(|| run.finish()).into_iter().chain(fed.err().map(Err)))
    });
    stream::iter(runs.flatten()).boxed()
}

fn batches(reader: Arc<Reader>, rel: &Rel) -> Node {
    let schema = column::schema(&types(rel));
    let limit = if let Demand::AtMost(rows) = reader.demand { rows } else { u64::MAX };
    BatchExec::plan("Scan", schema.clone(), [], move |[], _| {
        let schema = schema.clone();
        let of_output = reader.outputs().map(move |output| match output?.body {
            Body::Batches(batches) if batches.iter().all(|batch| *batch.schema_ref() == schema) => {
                Ok(stream::iter(batches).map(Ok::<_, ExecError>))
            }
            _ => Err(other_kind()),
        });
        Ok(at_most(of_output.try_flatten().map_err(DataFusionError::from).boxed(), limit))
    })
}

/// The scan with values in place of outer rows.
pub(crate) fn without_outer(rel: &Rel, scan: &Scan, scope: &Scope) -> Result<Scan, ExecError> {
    if scope.outer.is_empty() {
        return Ok(scan.clone());
    }
    let mut copy = Rel::new(RelKind::Scan(Box::new(scan.clone())), rel.columns.clone());
    let mut failed = None;
    for scalar in node_scalars_mut(&mut copy) {
        scalar.transform(&mut |s| {
            if let Scalar::Outer { ty, .. } = s {
                let ty = *ty;
                match scope.eval(s, &[]) {
                    Ok(value) => *s = Scalar::Const { value, ty },
                    Err(e) => failed = Some(e),
                }
            }
        });
    }
    match (failed, copy.kind) {
        (Some(e), _) => Err(e),
        (None, RelKind::Scan(scan)) => Ok(*scan),
        _ => Err(ExecError::Internal("a scan became something else".into())),
    }
}
