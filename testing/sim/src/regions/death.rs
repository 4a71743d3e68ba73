//! A region dies. What has a majority elsewhere goes on, and the rest can be read in the past and is refused by name.

use super::{CONFINED, DOMICILES, ELSEWHERE, SPREAD, Story, rows, text};
use crate::{
    member::dropped_key,
    story::{CLIENTS, Failure},
};
use kv::{DomicileId, SurvivalGoal, Timestamp};
use proto::admin::AdminError;
use rand::{RngExt, rngs::StdRng};
use std::time::Duration;
use tokio::time::{sleep, timeout};

const SURVIVORS: [DomicileId; 2] = [SPREAD, ELSEWHERE];
/// A surviving domicile acknowledges a write within each such time.
const GAP_MAX: Duration = Duration::from_secs(12);
/// The registry shows a dead cell as silent after this time.
const SILENT_WITHIN: Duration = Duration::from_secs(11);
/// A process takes up to so long to find a region missing, and then up to so long for each refusal.
const REFUSALS_WITHIN: [Duration; 2] = [Duration::from_secs(5), Duration::from_millis(500)];
/// Non-voters serve what is so much older than the death of their voters.
const READABLE_BEFORE_NS: u64 = 15_000_000_000;

impl Story {
    /// Kills the region and asks for the worst: that all voters lie there. Mostly the registry takes its cells for live still.
    pub(super) async fn kill_region(&self, rng: &mut StdRng) -> Result<(), Failure> {
        if rng.random_ratio(3, 4) {
            self.kill_spare_cell().await;
        }

        self.eventually("an idle range does not sleep", async || self.check_asleep()).await?;
        sleep(Duration::from_nanos(rng.random_range(0..READABLE_BEFORE_NS))).await;

        let died = self.admin.db.clock().now().to_timestamp();
        self.hosts_in(self.doomed).into_iter().for_each(|host| self.cluster.lose(host));
        let pause_ms_max = if rng.random_ratio(3, 4) { 2_000 } else { 15_000 };
        sleep(Duration::from_millis(rng.random_range(0..pause_ms_max))).await;
        for id in SURVIVORS {
            self.alter(id, self.doomed, SurvivalGoal::Zone).await?;
        }

        for _ in 0..2 {
            self.check_survivors().await?;
        }
        self.check_confined(died).await.map_err(Failure::Wrong)
    }

    /// The first rows of `CONFINED` lie in an idle range, whose past must be readable all the same.
    fn check_asleep(&self) -> Result<(), String> {
        let replicas = self.cluster.serving().into_iter().flat_map(|(_, cell)| cell.replicas());
        let mut idle = replicas.filter(|replica| replica.descriptor().contains(&rows::key(CONFINED, 0)));
        if idle.any(|replica| replica.is_asleep()) { Ok(()) } else { Err("all are awake".to_owned()) }
    }

    /// Kills the cell of the region that has no replica of `SPREAD`, and lets the registry notice. An order to move there then waits
    /// for no copy, and only the leader's own check stands between the range and its dead voters.
    async fn kill_spare_cell(&self) {
        let ranges = self.cluster.newest_ranges();
        for host in self.hosts_in(self.doomed) {
            let store = self.cluster.store(host).unwrap_or_default();
            if !ranges.values().any(|range| range.domicile() == SPREAD && range.replica_on(store).is_some()) {
                self.cluster.lose(host);
            }
        }
        sleep(SILENT_WITHIN).await;
    }

    async fn check_survivors(&self) -> Result<(), Failure> {
        let before = SURVIVORS.map(|id| (id, self.rows.acknowledged(id)));
        sleep(GAP_MAX).await;
        match before.into_iter().find(|(id, count)| self.rows.acknowledged(*id) == *count) {
            Some((id, _)) => Err(self.stuck(&format!("{id} had a majority and takes no writes"))),
            None => Ok(()),
        }
    }

    /// Asks as a new process, which knows no range yet.
    async fn check_confined(&self, died: Timestamp) -> Result<(), String> {
        let db = self.cluster.process(&self.network, CLIENTS, self.admin.region).db;
        for limit in REFUSALS_WITHIN {
            let read = timeout(limit, db.get(rows::key(CONFINED, 20))).await;
            let region = format!("region \"{}\"", self.doomed);
            if !matches!(&read, Ok(Err(error)) if text(error).contains(&region)) {
                return Err(format!("no refusal names {region} within {limit:?}: {read:?}"));
            }
        }

        let past = self.rows.check_past(&db, CONFINED, died.saturating_sub_ns(READABLE_BEFORE_NS)).await;
        past.map_err(|why| format!("non-voters do not serve the past: {why}"))
    }

    /// Returns the domiciles that must have all their rows.
    pub(super) async fn revive_region(&self) -> Result<&'static [DomicileId], Failure> {
        self.cluster.bring_back();
        self.come_to_rest().await?;
        self.cluster.tally.count("regions revived");
        Ok(&DOMICILES)
    }

    /// Follows the runbook. Returns the domiciles that must have all their rows.
    pub(super) async fn give_region_up(&self) -> Result<&'static [DomicileId], Failure> {
        let dead = self.hosts_in(self.doomed);
        let refused = async || match self.ask_to_decommission(dead[0]).await {
            Err(AdminError::Refused(why)) if why.contains(&format!("shop/{CONFINED}")) => Ok(()),
            other => Err(format!("{other:?}")),
        };
        self.eventually("the last voters of a domicile in use are not kept", refused).await?;

        self.put(dropped_key(CONFINED), vec![1]).await?;
        for host in dead {
            self.decommission(host).await?;
        }
        self.eventually("the dead region leaves traces", async || self.check_forgotten().await).await?;
        self.check_survivors().await?;
        self.cluster.tally.count("regions given up");
        Ok(&SURVIVORS)
    }

    async fn check_forgotten(&self) -> Result<(), String> {
        let overview = self.overview().await.map_err(text)?;
        let are_free =
            overview.cells.iter().all(|cell| cell.region != self.doomed && cell.why_not_stop.is_empty());
        if !are_free || overview.under_replicated > 0 {
            return Err(format!("{overview:?}"));
        }

        match self.cluster.newest_ranges().values().find(|range| range.domicile() == CONFINED) {
            Some(range) => Err(format!("the abandoned range {} has a replica", range.id())),
            None => Ok(()),
        }
    }
}
