//! The compiled road: plans whose reads are of one table by one index, and all writes, run as key-value requests straight
//! on the transaction, without DataFusion. So do sorts, aggregates and joins of few rows (`operators`).
//!
//! `Compiled` is made once for each plan (codecs, positions, pipelines) and run many times with other parameters.

mod buckets;
pub mod changed_rows;
pub mod confined;
pub mod entries;
pub mod eval;
pub mod exclusion;
mod levels;
pub mod foreign_key;
pub mod generate;
pub mod row_checks;
pub mod row_entries;
pub mod row_ids;
pub mod modify;
pub mod pipeline;
pub mod operators;
mod postings;
pub mod program;
pub mod rewrite;
mod skip_locked;
pub mod span;
pub mod stored;
pub mod table;
pub mod row_locks;
mod travel;
pub mod triggers;
pub mod unsettled;
pub mod write;
mod write_resharded;
pub mod fitting;
mod field;

pub use field::Field;

use crate::error::{SqlError, SqlResult};
use datum::{Datum, EvalContext};
use modify::Write;
use operators::SmallQuery;
use pipeline::{Cursor, Pipeline};
use planner::Scalar;
use planner::plan::{CopyFrom, Plan, PlanKind, Rel, RelKind, Road, Scan};
use planner::rules::for_each_scalar_mut;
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
    /// # Errors
    /// A descriptor is malformed.
    pub fn new(plan: Arc<Plan>, fields: Vec<Field>) -> SqlResult<Compiled> {
        let mut tables = Tables::default();
        let mut slots = Vec::with_capacity(plan.slots.len());
        for slot in &plan.slots {
            let mut uses_slots = false;
            for_each_scalar_mut(&mut slot.rel.clone(), &mut |s| {
                uses_slots |= s.any(&mut |s| matches!(s, Scalar::Slot { .. }));
            });
            slots.push(SlotReader { reader: reader(&plan, &slot.rel, &mut tables)?, uses_slots });
        }
        let kind = CompiledKind::new(&plan, &plan.kind, &mut tables)?;
        let steps = plan
            .steps
            .kinds()
            .map(|kind| CompiledKind::new(&plan, kind, &mut tables))
            .collect::<SqlResult<_>>()?;
        let small = SmallQuery::compile(&plan, &mut tables).map(Box::new);
        Ok(Compiled { plan, kind, small, steps, slots, fields })
    }
}

impl CompiledKind {
    pub fn write(&self) -> Option<&Write> {
        if let CompiledKind::Write { write, .. } = self { Some(write) } else { None }
    }

    fn new(plan: &Plan, kind: &PlanKind, tables: &mut Tables) -> SqlResult<CompiledKind> {
        let mut compiled = match kind {
            PlanKind::Query(rel) => CompiledKind::Query(reader(plan, rel, tables)?),
            PlanKind::Insert(p) => CompiledKind::Write {
                write: Write::insert(p, tables)?.routed(plan, kind)?,
                source: reader(plan, &p.source, tables)?,
            },
            PlanKind::Update(p) => CompiledKind::Write {
                write: Write::update(p, tables)?.routed(plan, kind)?,
                source: reader(plan, &p.source, tables)?,
            },
            PlanKind::Delete(p) => CompiledKind::Write {
                write: Write::delete(p, tables)?.routed(plan, kind)?,
                source: reader(plan, &p.source, tables)?,
            },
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
        };

        if let CompiledKind::Write { write, source: Reader::Pipeline(source) } = &mut compiled
            && let Some(source) = Arc::get_mut(source)
        {
            write.skip_large_values(source);
        }
        Ok(compiled)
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
