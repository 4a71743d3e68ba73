//! The compiled road: plans whose reads are of one table by one index, and all writes, run as key-value requests straight
//! on the transaction, without DataFusion. So do sorts, aggregates and joins of few rows (`operators`).
//!
//! `Compiled` is made once for each plan (codecs, positions, pipelines) and run many times with other parameters.

mod buckets;
pub mod change_log;
pub mod changed_rows;
mod collisions;
pub mod confined;
pub mod entries;
pub mod erasure;
pub mod eval;
pub mod exclusion;
mod levels;
pub mod foreign_key;
pub mod generate;
pub mod row_checks;
pub mod row_entries;
pub mod row_ids;
pub mod modify;
mod moved_rows;
pub mod pipeline;
pub mod operators;
mod postings;
mod protected_keys;
pub mod program;
pub mod rewrite;
mod skip_locked;
pub mod span;
pub mod stored;
pub mod table;
pub mod row_locks;
pub mod row_versions;
mod travel;
pub mod triggers;
pub mod unsettled;
pub mod write;
pub mod write_guard;
mod write_resharded;
pub mod fitting;
mod field;

pub use field::Field;

use crate::error::{SqlError, SqlResult};
use datum::{Datum, EvalContext};
use modify::Write;
use operators::SmallQuery;
use pipeline::{Cursor, Pipeline};
use planner::plan::{CopyFrom, Plan, PlanKind, Rel, RelKind, Road, Scan};
use planner::rules::for_each_scalar_mut;
use planner::{CatalogView, Scalar};
use std::sync::Arc;
use table::{TableCodec, Tables};
use txn::Transaction;

/// Who yields the rows of a query or of a write's source.
#[derive(Clone)]
pub enum Reader {
    Pipeline(Arc<Pipeline>),
    /// The query runner.
    Runner,
}

pub struct SlotReader {
    pub reader: Reader,
    /// It needs the values of slots before it.
    pub uses_slots: bool,
}

/// A plan with what this road needs to run it.
pub struct Compiled {
    pub plan: Arc<Plan>,
    pub kind: CompiledKind,
    /// The row operators that may run a query instead of its `Reader::Runner`.
    pub small: Option<Box<SmallQuery>>,
    /// Of each step of the plan.
    pub steps: Vec<CompiledKind>,
    /// Of each slot of the plan.
    pub slots: Vec<SlotReader>,
    /// Result columns, as RowDescription shows them; empty: no rows.
    pub fields: Vec<Field>,
}

pub enum CompiledKind {
    Query(Reader),
    Write {
        write: Write,
        source: Reader,
    },
    CopyFrom {
        codec: Arc<TableCodec>,
        positions: Vec<usize>,
        /// It takes the rows if the table is partitioned, or routines run.
        routed: Option<Box<Write>>,
    },
    CopyTo(Reader),
    /// Run by the session itself.
    Other,
}

impl Compiled {
    /// The result is valid only while `catalog` gives the same answers. Without a catalog, row triggers get all large values.
    ///
    /// # Errors
    /// A descriptor is malformed.
    pub fn new(
        mut plan: Arc<Plan>,
        fields: Vec<Field>,
        catalog: Option<&dyn CatalogView>,
    ) -> SqlResult<Compiled> {
        let mut tables = Tables::default();
        let mut slots = Vec::with_capacity(plan.slots.len());
        for slot in &plan.slots {
            let mut uses_slots = false;
            for_each_scalar_mut(&mut slot.rel.clone(), &mut |s| {
                uses_slots |= s.any(&mut |s| matches!(s, Scalar::Slot { .. }));
            });
            slots.push(SlotReader { reader: reader(&plan, &slot.rel, &mut tables)?, uses_slots });
        }

        let writes = compile_writes(&mut plan, &mut tables, catalog)?;
        let mut steps = plan
            .parts()
            .zip(writes)
            .map(|(kind, write)| CompiledKind::new(&plan, kind, write, &mut tables))
            .collect::<SqlResult<Vec<_>>>()?;
        let kind = steps.pop().expect("the statement's own part comes last");
        steps.shrink_to_fit();
        let small = SmallQuery::compile(&plan, &mut tables).map(Box::new);
        Ok(Compiled { plan, kind, small, steps, slots, fields })
    }
}

/// Compiles the write of each of `Plan::parts`, and notes in its source which large values it does not need.
fn compile_writes(
    plan: &mut Arc<Plan>,
    tables: &mut Tables,
    catalog: Option<&dyn CatalogView>,
) -> SqlResult<Vec<Option<Write>>> {
    let mut writes = Vec::with_capacity(1);
    for kind in plan.parts() {
        writes.push(match kind {
            PlanKind::Insert(p) => Some(Write::insert(p, tables)?.routed(plan, kind)?),
            PlanKind::Update(p) => Some(Write::update(p, tables)?.routed(plan, kind)?),
            PlanKind::Delete(p) => Some(Write::delete(p, tables)?.routed(plan, kind)?),
            _ => None,
        });
    }

    if writes.iter().any(Option::is_some) {
        modify::skip_large_values(Arc::make_mut(plan), &mut writes, catalog);
    }
    Ok(writes)
}

impl CompiledKind {
    pub fn write(&self) -> Option<&Write> {
        if let CompiledKind::Write { write, .. } = self { Some(write) } else { None }
    }

    fn new(
        plan: &Plan,
        kind: &PlanKind,
        write: Option<Write>,
        tables: &mut Tables,
    ) -> SqlResult<CompiledKind> {
        if let (Some(write), Some(source)) = (write, kind.source()) {
            return Ok(CompiledKind::Write { write, source: reader(plan, source, tables)? });
        }
        Ok(match kind {
            PlanKind::Query(rel) => CompiledKind::Query(reader(plan, rel, tables)?),
            PlanKind::CopyFrom(p) => {
                let CopyFrom { table, columns, .. } = p.as_ref();
                let codec = tables.codec(table)?;
                CompiledKind::CopyFrom {
                    positions: codec.positions(columns)?,
                    routed: Write::of_copy(plan, p, tables)?,
                    codec,
                }
            }
            PlanKind::CopyTo(p) => CompiledKind::CopyTo(reader(plan, &p.source, tables)?),
            _ => CompiledKind::Other,
        })
    }
}

/// Rows of one scan, for a query that runs elsewhere; no scalar in it names an outer row.
///
/// # Errors
/// A descriptor is malformed; the scan has an expression that this road does not run.
pub fn scan(
    scan: &Scan,
    params: Arc<[Datum]>,
    slots: Arc<[Datum]>,
    ctx: EvalContext,
    txn: Transaction,
) -> SqlResult<Cursor> {
    let rel = Rel::new(RelKind::Scan(Box::new(scan.clone())), Vec::new());
    let pipeline = Pipeline::compile(&rel, &mut Tables::default())?
        .ok_or_else(|| SqlError::internal("a scan that the compiled road does not run"))?;
    Ok(Cursor::new(Arc::new(pipeline), params, slots, ctx, txn))
}

/// Chooses the road of one read: this one if its shape allows and the planner did not choose otherwise.
fn reader(plan: &Plan, rel: &Rel, tables: &mut Tables) -> SqlResult<Reader> {
    let is_query = matches!(plan.kind, PlanKind::Query(_));
    if plan.road == Road::DataFusion && is_query {
        return Ok(Reader::Runner);
    }
    Ok(Pipeline::compile(rel, tables)?.map_or(Reader::Runner, |p| Reader::Pipeline(Arc::new(p))))
}
