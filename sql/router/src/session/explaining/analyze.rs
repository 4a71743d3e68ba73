//! EXPLAIN ANALYZE: runs the statement, keeps its rows to itself, and says what it read, which regions it asked, what crossed a
//! border, and how long that took.

use super::keys_read::read;
use crate::session::Session;
use crate::session::execution::run::{Bound, Mode};
use crate::wire::Wire;
use kv_client::RegionCost;
use planner::explain::{Profile, Value};
use planner::parse::ast::StatementKind;
use planner::parse::ddl::Session as Command;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use tables::error::{SqlError, SqlResult};
use tokio::time::Instant;

impl Session {
    /// Runs `inner`, and gives what comes after the plan. A statement that is a transaction by itself has committed by then, and the
    /// commit is part of what is told; in a block its writes are sent now, to the same end.
    ///
    /// # Errors
    /// As the statement.
    pub(crate) async fn analyze(
        &mut self,
        wire: &mut Wire,
        inner: &Bound,
        mode: Mode,
        profile: &Arc<Profile>,
    ) -> SqlResult<Vec<(String, Value)>> {
        if !can_be_analyzed(&inner.prepared.statement.kind) {
            let only = "EXPLAIN ANALYZE runs SELECT, INSERT, UPDATE, DELETE, MERGE and FETCH only; EXPLAIN shows other plans";
            return Err(SqlError::unsupported(only));
        }
        let txn = self.transaction();
        let (measure, reads, started) = (txn.measure(), txn.count_reads(), Instant::now());
        let mode = Mode { describe: false, discard: true, ..mode };
        self.profile = Arc::downgrade(profile);
        let tag = self.attempt_inner(wire, inner, mode).await;
        self.profile = Weak::new();
        let tag = tag?.unwrap_or_default();
        if !mode.autocommit {
            txn.flush().await.map_err(|e| self.name_conflict(e.into()))?;
        }
        let ms = started.elapsed().as_secs_f64() * 1e3;
        let rows = tag.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0.0);
        Ok(vec![
            ("rows".into(), Value::count(rows)),
            ("read".into(), read(&reads.so_far(), &self.shared.catalog())),
            ("regions".into(), regions(&measure.so_far(), txn.gateway_region()).into()),
            ("Execution Time".into(), Value::milliseconds(ms)),
        ])
    }
}

fn can_be_analyzed(kind: &StatementKind) -> bool {
    match kind {
        StatementKind::Query(_)
        | StatementKind::Insert(_)
        | StatementKind::Update(_)
        | StatementKind::Delete(_)
        | StatementKind::Merge(_) => true,
        StatementKind::Session(command) => matches!(**command, Command::Fetch { .. }),
        _ => false,
    }
}

/// Who was asked, the gateway's own region first; of the others what crossed the border.
fn regions(costs: &BTreeMap<String, RegionCost>, home: &str) -> String {
    let count = |n: u64, what: &str| format!("{n} {what}{}", if n == 1 { "" } else { "s" });
    let describe = |(region, cost): (&String, &RegionCost)| {
        let name = if region.is_empty() { "unknown" } else { region.as_str() };
        let requests = count(cost.requests, "request");
        if region == home {
            return format!("{name} ({requests}, local)");
        }
        let (sent, received) = (count(cost.sent_bytes, "byte"), count(cost.received_bytes, "byte"));
        format!("{name} ({requests}, {sent} out, {received} in, {})", count(cost.rows, "row"))
    };
    let (local, abroad): (Vec<_>, Vec<_>) = costs.iter().partition(|(region, _)| *region == home);
    let all: Vec<String> = local.into_iter().chain(abroad).map(describe).collect();
    if all.is_empty() { "none".to_owned() } else { all.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_own_region_comes_first_and_of_others_what_crossed_is_told() {
        let cost = |requests, sent_bytes, received_bytes, rows| RegionCost {
            requests,
            sent_bytes,
            received_bytes,
            rows,
        };
        let costs =
            BTreeMap::from([("ap".to_owned(), cost(1, 412, 96, 1)), ("eu".to_owned(), cost(3, 9, 9, 9))]);
        let told = "eu (3 requests, local), ap (1 request, 412 bytes out, 96 bytes in, 1 row)";
        assert_eq!(regions(&costs, "eu"), told);
        assert_eq!(regions(&BTreeMap::new(), "eu"), "none");
    }
}
