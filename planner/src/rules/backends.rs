//! Finds the operators that look at other sessions. Evaluation cannot wait, so the router asks the other routers before it runs them.

use super::node_scalars_mut;
use crate::plan::{Rel, RelKind};
use crate::scalar::Scalar;

const VIEWS: [&str; 11] = [
    "pg_stat_activity",
    "logins",
    "pg_locks",
    "pg_stat_replication",
    "clocks",
    "round_trips",
    "load_history",
    "load_history_day",
    "processes",
    "session_routers",
    "table_traffic",
];
/// These need the past statements of all routers too.
pub const STATEMENT_VIEWS: [&str; 5] = [
    "pg_stat_statements",
    "pg_stat_statements_info",
    "statement_plans",
    "statement_latencies",
    "index_usage",
];
/// And these need their tenants.
pub const TENANT_VIEWS: [&str; 2] = ["citus_stat_tenants", "hot_tenants"];
const FUNCTIONS: [&str; 4] =
    ["pg_blocking_pids", "pg_isolation_test_session_is_blocked", "pg_cancel_backend", "pg_terminate_backend"];

/// Looks at this operator only, not at its inputs.
pub(super) fn are_needed_by(rel: &mut Rel) -> bool {
    let mut is_call =
        |s: &Scalar| matches!(s, Scalar::Call { function, .. } if FUNCTIONS.contains(&function.name));
    matches!(&rel.kind, RelKind::VirtualScan(scan) if VIEWS.iter().chain(&STATEMENT_VIEWS).chain(&TENANT_VIEWS).any(|view| **view == *scan.name))
        || node_scalars_mut(rel).into_iter().any(|scalar| scalar.any(&mut is_call))
}
