//! Whether a query may put its rows on the disks of a region.
//!
//! Under PLACEMENT RESTRICTED a client's statement may take rows out of their region, but no disk elsewhere may hold them. What
//! an operator spills, or a new table gets, may come from any scan of the plan, so one scan that can reach such rows decides.

use super::eval::Env;
use super::span;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::query::{MEMORY_SETTING, QueryContext};
use crate::residency::{self, Leak, Rule};
use crate::session_catalog::SessionCatalog;
use catalog::TableDescriptor;
use catalog::row::IndexCodec;
use datum::{Datum, EvalContext};
use kv::DomicileId;
use planner::Scalar;
use planner::plan::{ColumnConstraint, IndexSpan, Plan, PlanKind, Rel, RelKind, Scan};

/// Looks at `rel`, which is run in `region`, and at the slots and common table expressions of its plan.
///
/// # Errors
/// 53200, which is how the query ends if it needs the disk.
pub fn check_spill(plan: &Plan, rel: &Rel, query: &QueryContext, region: &str) -> SqlResult<()> {
    // Rows under a policy have come here only if it let them.
    let target = Target { catalog: &query.catalog, region, rules: &[Rule::Placement] };
    let env = Env { ctx: &query.eval, params: &query.params, slots: &[] };
    let Some(Leak { table: Some(table), .. }) = target.leak_of_plan(plan, rel, env)? else { return Ok(()) };

    let message = format!(
        "query needs more than its {} bytes of memory, and rows of table \"{table}\" must not be written to a disk in region \"{region}\"",
        query.memory_bytes
    );
    let hint = format!("Raise {MEMORY_SETTING}, or run the query in the region of its rows.");
    Err(SqlError::new(SqlState::OUT_OF_MEMORY, message).with_hint(hint))
}

/// What a table in `region` would hold against the rules, if it were filled with the rows of a query.
///
/// # Errors
/// A bound of a scan cannot be computed.
pub fn leak_of_copy(
    plan: &Plan,
    catalog: &SessionCatalog,
    (eval, params): (&EvalContext, &[Datum]),
    region: &str,
) -> SqlResult<Option<Leak>> {
    let has_regions =
        catalog.snapshot.database_by_id(catalog.database_id).is_some_and(|d| d.regions.len() > 1);
    let (PlanKind::Query(rel), true) = (&plan.kind, has_regions) else { return Ok(None) };

    let view = plan.lookups.views.iter().find_map(|(_, name)| residency::view_of_values(name));
    let of_view = view
        .filter(|_| region != &*catalog.gateway_region)
        .and_then(|view| Leak::of_view(&catalog.snapshot, view, catalog.database_id, region));

    let target = Target { catalog, region, rules: &[Rule::Placement, Rule::Policy] };
    Ok(target.leak_of_plan(plan, rel, Env { ctx: eval, params, slots: &[] })?.or(of_view))
}

/// Where rows are to be stored.
struct Target<'a> {
    catalog: &'a SessionCatalog,
    region: &'a str,
    /// Those that count.
    rules: &'a [Rule],
}

impl Target<'_> {
    fn leak_of_plan(&self, plan: &Plan, rel: &Rel, env: Env<'_>) -> SqlResult<Option<Leak>> {
        // The rows that steps leave to one another may come from any part of any table of the statement.
        let used = plan.versions.iter().filter(|_| !plan.steps.is_empty());
        let mut tables = used.filter_map(|(id, _)| Some(self.catalog.snapshot.table(*id)?.descriptor));
        if let Some(leak) = tables.find_map(|table| self.leak(&table, table.domiciles())) {
            return Ok(Some(leak));
        }

        let mut rels = vec![rel];
        rels.extend(plan.slots.iter().map(|slot| &slot.rel).chain(plan.ctes.iter().map(|cte| &cte.rel)));
        while let Some(rel) = rels.pop() {
            rels.extend(rel.inputs());
            let RelKind::Scan(scan) = &rel.kind else { continue };
            let table = &scan.table.descriptor;
            if self.leak(table, table.domiciles()).is_some()
                && let Some(leak) = self.leak(table, reached_domiciles(scan, env)?)
            {
                return Ok(Some(leak));
            }
        }
        Ok(None)
    }

    fn leak(&self, table: &TableDescriptor, domiciles: impl IntoIterator<Item = DomicileId>) -> Option<Leak> {
        if table.is_plain_view() {
            return None;
        }
        let Some(database) = self.catalog.snapshot.database_by_id(table.database_id) else {
            return Some(Leak::of_table(table, self.region, Rule::Placement));
        };

        let against = |domicile| residency::rule_against(database, table, domicile, self.region);
        let rule = domiciles.into_iter().filter_map(against).find(|rule| self.rules.contains(rule))?;
        Some(Leak::of_table(table, self.region, rule))
    }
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
    // Constraints by other rows and by subqueries may have any value.
    let is_known = |constraint: &&ColumnConstraint| {
        let varies = |s: &Scalar| s.any(&mut |s| matches!(s, Scalar::Outer { .. } | Scalar::Slot { .. }));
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
