//! Whether a query may put its rows on the disk of the region that runs it.
//!
//! Under PLACEMENT RESTRICTED a client's statement may take rows out of their region, but no disk elsewhere may hold them. What
//! an operator spills may come from any scan of the plan, so one scan that can reach such rows forbids it for the whole query.

use super::eval::Env;
use super::span;
use crate::error::{SqlError, SqlResult, SqlState};
use crate::query::{MEMORY_SETTING, QueryContext};
use catalog::row::IndexCodec;
use planner::Scalar;
use planner::plan::{ColumnConstraint, IndexSpan, Plan, Rel, RelKind, Scan};

/// Looks at `rel`, which is run in `region`, and at the slots and common table expressions of its plan.
///
/// # Errors
/// 53200, which is how the query ends if it needs the disk.
pub fn check_spill(plan: &Plan, rel: &Rel, query: &QueryContext, region: &str) -> SqlResult<()> {
    let refusal = |table: &str| {
        let message = format!(
            "query needs more than its {} bytes of memory, and rows of table \"{table}\" must not be written to a disk in region \"{region}\"",
            query.memory_bytes
        );
        let hint = format!("Raise {MEMORY_SETTING}, or run the query in the region of its rows.");
        Err(SqlError::new(SqlState::OUT_OF_MEMORY, message).with_hint(hint))
    };
    // The rows that steps leave to one another may come from any part of any table of the statement.
    let used = plan.versions.iter().filter(|_| !plan.steps.is_empty());
    for table in used
        .filter_map(|(id, _)| query.catalog.snapshot.table(*id))
        .filter(|table| !table.descriptor.is_plain_view())
    {
        if table.descriptor.domiciles().into_iter().any(|domicile| query.catalog.hides(domicile, region)) {
            return refusal(&table.descriptor.name);
        }
    }

    let mut rels = vec![rel];
    rels.extend(plan.slots.iter().map(|slot| &slot.rel).chain(plan.ctes.iter().map(|cte| &cte.rel)));
    while let Some(rel) = rels.pop() {
        rels.extend(rel.inputs());
        if let RelKind::Scan(scan) = &rel.kind
            && reaches_hidden_rows(scan, query, region)?
        {
            return refusal(&scan.table.descriptor.name);
        }
    }
    Ok(())
}

fn reaches_hidden_rows(scan: &Scan, query: &QueryContext, region: &str) -> SqlResult<bool> {
    let table = &scan.table.descriptor;
    let (Some(database), Some(index)) =
        (query.catalog.snapshot.database_by_id(table.database_id), scan.index())
    else {
        return Ok(true);
    };
    if !database.restricted {
        return Ok(false);
    }

    // Constraints by other rows and by subqueries may have any value.
    let is_known = |constraint: &&ColumnConstraint| {
        let varies = |s: &Scalar| s.any(&mut |s| matches!(s, Scalar::Outer { .. } | Scalar::Slot { .. }));
        !constraint.scalars().into_iter().any(varies)
    };
    let widened = scan.spans.iter().map(|span| IndexSpan {
        columns: span.columns.iter().take_while(is_known).cloned().collect(),
        region: span.region.as_ref().filter(is_known).cloned(),
        ..span.clone()
    });

    let codec = IndexCodec::new(scan.table.id, table, index)?;
    let env = Env { ctx: &query.eval, params: &query.params, slots: &[] };
    let targets = span::targets(&codec, false, &widened.collect::<Vec<_>>(), env)?;
    let is_hidden =
        |key: &[u8]| kv::key::domicile_of(key).map_or(true, |domicile| database.hides(domicile, region));
    Ok(codec
        .parts()
        .iter()
        .zip(targets)
        .any(|(part, target)| !target.spans.is_empty() && is_hidden(&part.prefix)))
}
