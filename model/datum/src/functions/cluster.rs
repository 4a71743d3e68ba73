//! What defaults and generated columns ask of the cluster. PostgreSQL has none of these; the first names are CockroachDB's.

use super::args::{eval, session};
use super::{fs, fv, ns, optional, variadic};
use crate::function::Function;
use crate::{Datum, DatumError, EvalContext, Release, TypeId as T};

/// Their OIDs are of those that PostgreSQL keeps free for work in progress.
pub static FUNCTIONS: &[Function] = &[
    fs(9900, "gateway_region", &[], T::TEXT, eval!(ctx, || session(ctx).map(|s| s.gateway_region()))),
    fv(9901, "unique_rowid", &[], T::INT8, eval!(ctx, || session(ctx).map(|s| s.unique_row_id()))),
    fv(9906, "meridian_commit_timestamp", &[], T::NUMERIC, |ctx, args| {
        session(ctx)?.catalog_function("meridian_commit_timestamp", args)
    })
    .since(crate::Release::V0_9),
    // Of a policy module's id and a row's values. Stable, for a module can be replaced.
    variadic(ns(9902, "policy_region", &[T::OID, T::ANY], T::TEXT, |ctx, args| {
        session(ctx)?.catalog_function("policy_region", args)
    })),
    // As `policy_region`, but where that refuses the row, `!` and the reason.
    variadic(ns(9905, "policy_verdict", &[T::OID, T::ANY], T::TEXT, |ctx, args| {
        session(ctx)?.catalog_function("policy_verdict", args)
    })),
    variadic(ns(9903, "policy_shard_key", &[T::OID, T::ANY], T::BYTEA, |ctx, args| {
        session(ctx)?.catalog_function("policy_shard_key", args)
    })),
    // NULL where the module refuses the row: nobody finds what cannot be there.
    variadic(ns(9904, "policy_shard_lookup", &[T::OID, T::ANY], T::BYTEA, |ctx, args| {
        match session(ctx)?.catalog_function("policy_shard_key", args) {
            Err(DatumError::CheckViolation(_)) => Ok(Datum::Null),
            answer => answer,
        }
    })),
    // Of the kind, a cell by its number or the cells of a zone or region, the duration, and an amount.
    optional(1, fv(9970, INJECT_FAULT, &[T::TEXT, T::INT8, T::INTERVAL, T::INTERVAL], T::INT4, inject_fault))
        .since(Release::V0_9),
    optional(1, fv(9971, INJECT_FAULT, &[T::TEXT, T::TEXT, T::INTERVAL, T::INTERVAL], T::INT4, inject_fault))
        .since(Release::V0_9),
    // Of the database with this name, or else of the session's.
    optional(1, fv(9961, RESIDENCY_REPORT, &[T::TEXT], T::JSON, residency_report)).since(Release::V0_9),
];

const INJECT_FAULT: &str = "meridian_inject_fault";

fn inject_fault(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    session(ctx)?.catalog_function(INJECT_FAULT, args)
}

const RESIDENCY_REPORT: &str = "meridian_residency_report";

fn residency_report(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    session(ctx)?.catalog_function(RESIDENCY_REPORT, args)
}
