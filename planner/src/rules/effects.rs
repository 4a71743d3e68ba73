//! Calls that change something: a lock, a sequence, a setting. They are made for the rows that are fetched, and for no others.
//!
//! The executors work in batches, which a LIMIT or an EXISTS cuts short. So a scan under one either knows the limit, or leaves
//! such calls to a filter above it, which takes one row at a time.

use super::{for_each_rel_mut, node_scalars_mut, wrap};
use crate::calls::Calls;
use crate::plan::{JoinStrategy, Plan, PlanKind, Rel, RelKind};
use crate::scalar::{Scalar, SubqueryKind};
use datum::functions::advisory::scope_of;
use datum::{Datum, Function};

/// Beside the advisory locks and `nextval`.
const ACTIONS: [&str; 16] = [
    "bt_index_check",
    "bt_index_parent_check",
    "set_config",
    "setval",
    "setseed",
    "pg_notify",
    "pg_sleep",
    "pg_sleep_for",
    "pg_sleep_until",
    "pg_cancel_backend",
    "pg_terminate_backend",
    "pg_advisory_unlock_all",
    "meridian_inject_fault",
    "meridian_residency_report",
    "pg_drop_replication_slot",
    datum::table_functions::slots::CALL_NAME,
];

fn calls(scalar: &Scalar, test: impl Fn(&'static Function) -> bool) -> bool {
    scalar.any(&mut |part| matches!(part, Scalar::Call { function, .. } if test(function)))
}

/// Whether an expression has an effect other than that of `nextval`. Any other part of its statement may notice that.
pub fn acts(scalar: &Scalar) -> bool {
    calls(scalar, |function| scope_of(function).is_some() || ACTIONS.contains(&function.name))
        || Calls::of(scalar) == Calls::Volatile
}

/// Whether the value of an expression depends on how many values were drawn before.
pub fn reads_sequence(scalar: &Scalar) -> bool {
    calls(scalar, |function| {
        matches!(function.name, "nextval" | "currval" | "lastval" | "pg_sequence_last_value")
    })
}

pub fn calls_nextval(scalar: &Scalar) -> bool {
    calls(scalar, |function| function.name == "nextval")
}

/// Whether an INSERT runs code for each row that would notice if its source had already called `nextval` for later rows.
pub fn observes_each_row(plan: &Plan) -> bool {
    plan.parts().any(|part| {
        let PlanKind::Insert(insert) = part else { return false };
        let observes = |scalar: &Scalar| {
            calls(scalar, |function| matches!(function.name, "currval" | "lastval" | "pg_sequence_last_value"))
                // An upsert looks up the keys of a whole batch in one round trip.
                || insert.on_conflict.is_none() && calls_nextval(scalar)
                || Calls::of(scalar) == Calls::Volatile
        };
        let has_row_triggers = || {
            insert.table.descriptor.is_plain_view() || crate::triggers::precede_rows(part, &plan.partitions)
        };
        plan.fires_triggers && has_row_triggers() || part.own_scalars().into_iter().any(observes)
    })
}

pub fn has_effect(scalar: &Scalar) -> bool {
    acts(scalar) || calls_nextval(scalar)
}

fn tree_has_effect(rel: &mut Rel) -> bool {
    any_scalar(rel, has_effect)
}

pub(super) fn calls_set_config(scalar: &Scalar) -> bool {
    calls(scalar, |function| function.name == "set_config")
}

pub(super) fn changes_settings(rel: &mut Rel) -> bool {
    any_scalar(rel, calls_set_config)
}

/// Whether an expression of a tree passes the test, inside subqueries too.
pub(super) fn any_scalar(rel: &mut Rel, test: impl Fn(&Scalar) -> bool) -> bool {
    let mut found = false;
    for_each_rel_mut(rel, &mut |rel| found |= node_scalars_mut(rel).into_iter().any(|scalar| test(scalar)));
    found
}

/// Whether a tree has an effect or locks rows.
pub(crate) fn tree_acts(rel: &mut Rel) -> bool {
    let mut locks = false;
    for_each_rel_mut(rel, &mut |rel| {
        locks |= matches!(&rel.kind, RelKind::Scan(scan) if scan.lock.is_some())
    });
    locks || tree_has_effect(rel)
}

/// Gives each EXISTS with effects or locks a LIMIT 1. As in PostgreSQL, its select list is not computed.
pub(super) fn limit_exists(scalar: &mut Scalar) {
    scalar.transform(&mut |part| {
        let Scalar::Subquery(sub) = part else { return };
        super::for_each_scalar_mut(&mut sub.rel, &mut limit_exists);
        if !matches!(sub.kind, SubqueryKind::Exists) || is_first_row(&sub.rel) || !tree_acts(&mut sub.rel) {
            return;
        }

        sub.rel = match std::mem::replace(&mut sub.rel, Rel::one_row()) {
            // The projection above a lock step hides the result of its recheck.
            Rel { kind: RelKind::Project { input, .. }, .. } if !matches!(input.kind, RelKind::Apply(_)) => {
                input.first_row()
            }
            other => other.first_row(),
        };
    });
}

fn is_first_row(rel: &Rel) -> bool {
    matches!(&rel.kind, RelKind::Limit { limit: Some(Scalar::Const { value: Datum::Int8(1), .. }), .. })
}

/// Moves conditions with effects out of the scans that a limit cuts short without their knowledge. Call it once indexes are chosen.
pub(super) fn lift_from_scans(rel: &mut Rel) {
    if let RelKind::Limit { input, limit: Some(_), .. } = &mut rel.kind {
        lift(input);
    }
    rel.inputs_mut().into_iter().for_each(lift_from_scans);
}

fn lift(rel: &mut Rel) {
    match &mut rel.kind {
        RelKind::Scan(scan)
            if scan.limit.is_none() && scan.lock.is_none() && scan.filter.iter().any(has_effect) =>
        {
            let conditions = scan.filter.take().map_or(Vec::new(), Scalar::conjuncts);
            let (lifted, own): (Vec<_>, Vec<_>) = conditions.into_iter().partition(has_effect);
            scan.filter = Scalar::conjunction(own);
            *rel = Rel { rows: rel.rows, ..wrap(std::mem::replace(rel, Rel::one_row()), lifted) };
        }
        // These read all of their input, or decide anew.
        RelKind::Sort { .. } | RelKind::Aggregate(_) | RelKind::Limit { limit: Some(_), .. } => {}
        RelKind::Join(join) if join.strategy == JoinStrategy::Lookup => lift(&mut join.left),
        _ => rel.inputs_mut().into_iter().for_each(lift),
    }
}
