//! The domiciles that a plan reads, and whether a query may put its rows on the disks of a region.
//!
//! A client's statement may take confined rows out of their region or super region, but no disk elsewhere may hold them. A spilled
//! value may come from any scan, parameter or function of the query, so one of these that can reach such rows decides.

use super::eval::Env;
use super::span;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::host::Host;
use crate::query::{MEMORY_SETTING, QueryContext};
use crate::reads::Reads;
use crate::residency::{self, Leak, Rule};
use crate::session_catalog::SessionCatalog;
use catalog::row::IndexCodec;
use kv::DomicileId;
use planner::Scalar;
use planner::plan::{ColumnConstraint, IndexSpan, Plan, PlanKind, Rel, RelKind, Scan};
use std::sync::{Arc, OnceLock};

/// Decides whether one query may spill, at its gateway and in the cells that run its fragments.
pub struct SpillGuard {
    plan: Arc<Plan>,
    /// The part of the plan that runs.
    rel: Arc<Rel>,
    /// The verdict on scans and inherited reads, from the first time that the query wants the disk.
    verdict: OnceLock<SqlResult<()>>,
    inherited: OnceLock<Reads>,
}

impl SpillGuard {
    pub fn new(plan: Arc<Plan>, rel: Arc<Rel>) -> SpillGuard {
        SpillGuard { plan, rel, verdict: OnceLock::new(), inherited: OnceLock::new() }
    }

    /// Checks the values that the query has got from its routine. A fragment that spills in `region` needs only this check, because
    /// the planner has judged its scans.
    ///
    /// # Errors
    /// As `admit_file`.
    pub fn admit_inherited(&self, query: &QueryContext, region: &str) -> SqlResult<()> {
        let reads = self.inherited.get_or_init(|| query.inherited_reads.in_rows_of(&self.plan));
        check_spill(reads, query, region).map_err(|error| {
            let detail = "The client's statement has read that table, and this query computes rows from variables, settings or \
                EXECUTE text that may hold its values.";
            error.with_detail(detail).with_hint(format!(
                "Raise {MEMORY_SETTING}, run the statement in the region of those rows, or read them in a separate statement."
            ))
        })
    }

    /// Call it before the query creates a file in `region`.
    ///
    /// # Errors
    /// 53200, which is how the query ends if it needs the disk.
    pub fn admit_file(&self, query: &QueryContext, region: &str) -> SqlResult<()> {
        // The lock keeps a function from reading between the check and the verdict.
        let of_routines = Host::of(&query.eval).map(|host| host.caller.reads.lock());
        of_routines.iter().try_for_each(|reads| check_spill(reads, query, region))?;

        let decide = || {
            let env = Env { ctx: &query.eval, params: &query.params, slots: &[] };
            check_spill(&reads_of(&self.plan, Some(&self.rel), &query.catalog, env), query, region)?;
            self.admit_inherited(query, region)
        };
        self.verdict.get_or_init(decide).clone()
    }

    /// Call it before the query gets the result of a routine, since it may have open files already.
    ///
    /// # Errors
    /// As `admit_file`.
    pub fn admit_result(&self, query: &QueryContext, region: &str) -> SqlResult<()> {
        if matches!(self.verdict.get(), Some(Ok(()))) { self.admit_file(query, region) } else { Ok(()) }
    }
}

fn check_spill(reads: &Reads, query: &QueryContext, region: &str) -> SqlResult<()> {
    // Rows under a policy have come here only if it let them.
    let Some(Leak { table: Some(table), .. }) =
        reads.leak_of_rows(&query.catalog, region, &Rule::OF_DATABASE)
    else {
        return Ok(());
    };

    let message = format!(
        "query needs more than its {} bytes of memory, and rows of table \"{table}\" must not be written to a disk in region \"{region}\"",
        query.memory_bytes
    );
    let hint = format!("Raise {MEMORY_SETTING}, or run the query in the region of its rows.");
    Err(SqlError::new(SqlState::OUT_OF_MEMORY, message).with_hint(hint))
}

/// The reads of `rel` and of the slots and common table expressions of its plan, without those of routines.
pub fn reads_of(plan: &Plan, rel: Option<&Rel>, catalog: &SessionCatalog, env: Env<'_>) -> Reads {
    let mut reads = Reads::default();
    reads
        .system_views
        .extend(plan.lookups.views.iter().filter_map(|(_, name)| residency::view_of_values(name)));

    // The rows that steps leave to one another, and those that ON CONFLICT finds, may come from any part of a table.
    let is_upsert = matches!(&plan.kind, PlanKind::Insert(insert) if insert.on_conflict.is_some());
    if !plan.steps.is_empty() || is_upsert {
        let used = plan.versions.iter().filter_map(|(id, _)| catalog.snapshot.table(*id));
        for table in used.filter(|table| !table.descriptor.is_plain_view()) {
            reads.add(&table, table.descriptor.domiciles());
        }
    }

    let mut rels = Vec::from_iter(rel);
    rels.extend(plan.slots.iter().map(|slot| &slot.rel).chain(plan.ctes.iter().map(|cte| &cte.rel)));
    while let Some(rel) = rels.pop() {
        rels.extend(rel.inputs());
        let RelKind::Scan(scan) = &rel.kind else { continue };
        // The scan itself reports a bound that cannot be computed.
        let all = scan.table.descriptor.domiciles();
        reads.add(&scan.table, if all.len() > 1 { reached_domiciles(scan, env).unwrap_or(all) } else { all });
    }
    reads
}

fn reached_domiciles(scan: &Scan, env: Env<'_>) -> SqlResult<Vec<DomicileId>> {
    let table = &scan.table.descriptor;
    let mut reached = Vec::new();
    for (index_id, spans) in scan.reads() {
        let Some(index) = table.index(index_id) else { return Ok(table.domiciles().into_iter().collect()) };
        reached.extend(domiciles_of_spans(&IndexCodec::new(scan.table.id, table, index)?, spans, env)?);
    }
    Ok(reached)
}

fn domiciles_of_spans(codec: &IndexCodec, spans: &[IndexSpan], env: Env<'_>) -> SqlResult<Vec<DomicileId>> {
    // Constraints by other rows, subqueries and routines may have any value.
    let is_known = |constraint: &&ColumnConstraint| {
        let varies = |s: &Scalar| {
            s.any(&mut |s| matches!(s, Scalar::Outer { .. } | Scalar::Slot { .. } | Scalar::Routine { .. }))
        };
        !constraint.scalars().into_iter().any(varies)
    };
    let widened = spans.iter().map(|span| IndexSpan {
        columns: span.columns.iter().take_while(is_known).cloned().collect(),
        region: span.region.as_ref().filter(is_known).cloned(),
        ..span.clone()
    });

    let targets = span::targets(codec, false, &widened.collect::<Vec<_>>(), env)?;
    let reached = codec.parts().iter().zip(targets).filter(|(_, target)| !target.spans.is_empty());
    let domicile =
        |prefix: &[u8]| kv::key::domicile_of(prefix).map_err(|error| SqlError::internal(error.to_string()));
    reached.map(|(part, _)| domicile(&part.prefix)).collect()
}
