//! Set-returning functions over the replicas of the cluster: what would fail, and what would move. The session has their rows.

use super::system::ask;
use super::{OpenFn, Rows, TableFunction, t};
use crate::function::Volatility;
use crate::functions::args::session;
use crate::{Datum, DatumError, EvalContext, Release, TypeId as T};

pub const WHATIF: &str = "meridian_whatif";
pub const DECOMMISSION_PLAN: &str = "meridian_decommission_plan";
pub const REBALANCE_PLAN: &str = "get_rebalance_table_shards_plan";
pub const REBALANCE_STATUS: &str = "citus_rebalance_status";
pub const NAMES: [&str; 4] = [WHATIF, DECOMMISSION_PLAN, REBALANCE_PLAN, REBALANCE_STATUS];

const fn row(
    oid: u32,
    name: &'static str,
    args: &'static [T],
    columns: &'static [(&'static str, T)],
    open: OpenFn,
) -> TableFunction {
    TableFunction { columns, volatility: Volatility::Volatile, ..t(oid, name, args, T::RECORD, open) }
        .since(Release::V0_9)
}

fn rebalance_plan(ctx: &EvalContext, args: &[Datum]) -> Result<Box<dyn Rows>, DatumError> {
    if [1, 6].into_iter().any(|at| args.get(at).is_some_and(|threshold| !threshold.is_null())) {
        session(ctx)?.notice(
            "thresholds have no effect: this is the plan that the placement driver follows".to_owned(),
        );
    }
    ask(ctx, REBALANCE_PLAN, args)
}

pub(super) static FUNCTIONS: &[TableFunction] = &[
    row(
        9972,
        WHATIF,
        &[T::TEXT],
        &[
            ("database", T::TEXT),
            ("outcome", T::TEXT),
            ("loses_commits", T::BOOL),
            ("ranges", T::INT8),
            ("ranges_stopped", T::INT8),
            ("detail", T::TEXT),
        ],
        |ctx, args| ask(ctx, WHATIF, args),
    ),
    row(
        9973,
        DECOMMISSION_PLAN,
        &[T::INT8_ARRAY],
        &[("report", T::TEXT), ("plan", T::JSONB)],
        |ctx, args| ask(ctx, DECOMMISSION_PLAN, args),
    ),
    TableFunction {
        optional: 7,
        strict: false,
        ..row(
            9974,
            REBALANCE_PLAN,
            &[T::REGCLASS, T::FLOAT4, T::INT4, T::INT8_ARRAY, T::BOOL, T::NAME, T::FLOAT4],
            &[
                ("table_name", T::REGCLASS),
                ("shardid", T::INT8),
                ("shard_size", T::INT8),
                ("sourcename", T::TEXT),
                ("sourceport", T::INT4),
                ("targetname", T::TEXT),
                ("targetport", T::INT4),
            ],
            rebalance_plan,
        )
    },
    TableFunction {
        optional: 1,
        ..row(
            9975,
            REBALANCE_STATUS,
            &[T::BOOL],
            &[
                ("job_id", T::INT8),
                ("state", T::TEXT),
                ("job_type", T::NAME),
                ("description", T::TEXT),
                ("started_at", T::TIMESTAMPTZ),
                ("finished_at", T::TIMESTAMPTZ),
                ("details", T::JSONB),
            ],
            |ctx, args| ask(ctx, REBALANCE_STATUS, args),
        )
    },
];
