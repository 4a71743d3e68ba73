//! The story of six voters, on three zones of two cells. Rows are written all along, and every acknowledged one is counted.
//!
//! ```text
//! turmoil    crashes, partitions and splits
//! a zone     is lost: writes go on
//! one more   is lost: writes are refused by name, and the past is read
//! repair     while a survivor crashes before, within or after each of its steps; then writes go on, and no row is missing
//! return     the lost cells start again, and are refused
//! ```
//! Twelve seeds in a row lose each zone with each further cell. The thirteenth loses four cells, and needs `--accept-loss`.

use super::{
    PATIENCE, REQUEST_MS, Report, Story, TURMOIL,
    repair_tool::{Cut, Tool, cuts},
    rows, text,
};
use crate::{
    cluster::{HOME, Layout, OPEN},
    conductor::{Act, Phase},
    story::{CLIENTS, Failure},
    wires::Host,
};
use control::repair::{Choice, Loss, Plan, RangeRepair};
use kv::{
    DomicileDescriptor, DomicileId, RangeDescriptor, Request, StoreId, SurvivalGoal, Timestamp, key,
    request::AdminSplit,
};
use rand::{RngExt, rngs::StdRng};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

const LAYOUT: Layout = Layout {
    regions: &[HOME; 6],
    lost_after: Duration::from_secs(3_600),
    collect_after: Duration::from_secs(3_600),
};
const ZONES: [[u64; 2]; 3] = [[1, 4], [2, 5], [3, 6]];
/// The survivors serve what is so much older than the loss of the majority.
const READABLE_BEFORE: Duration = Duration::from_secs(20);

/// Runs one seed.
///
/// # Errors
/// What was wrong.
pub fn run(seed: u64) -> Result<Report, Failure> {
    Story::play(seed, LAYOUT, HOME, async |story, act, rng| story.tell_of_six(seed, act, rng).await)
}

impl Story {
    async fn tell_of_six(&self, seed: u64, act: &Act, rng: &mut StdRng) -> Result<(), Failure> {
        self.found_six().await?;
        let writer = self.cluster.process(&self.network, 0, HOME);
        tokio::spawn(self.rows.clone().keep_writing(writer.db, OPEN));
        act.set(Phase::Faults);
        drop(timeout(TURMOIL, self.keep_splitting(rng)).await);
        act.set(Phase::Peace);
        self.eventually("not every range has its six voters", async || self.check_six()).await?;

        let turn = (seed % 13) as usize;
        let zone = ZONES[turn / 4 % 3].map(Host);
        let rest: Vec<Host> = self.cluster.hosts().into_iter().filter(|host| !zone.contains(host)).collect();
        let further = if turn == 12 { &rest[..2] } else { std::slice::from_ref(&rest[turn % 4]) };
        zone.into_iter().for_each(|host| self.cluster.lose(host));
        self.await_writes("without a zone").await?;
        sleep(READABLE_BEFORE).await;

        // A split may be on its way when the majority goes.
        let (db, split) = (self.admin.db.clone(), self.split_at_the_end());
        tokio::spawn(async move { drop(db.send(vec![split], REQUEST_MS).await) });
        sleep(Duration::from_micros(rng.random_range(0..20_000))).await;
        let past =
            self.admin.db.clock().now().to_timestamp().saturating_sub_ns(READABLE_BEFORE.as_nanos() as u64);
        further.iter().for_each(|host| self.cluster.lose(*host));

        let loss = if further.len() > 1 { Loss::Accepted } else { Loss::Refused };
        if loss == Loss::Refused {
            self.check_standstill(past).await?;
        }
        let lost: Vec<Host> = zone.iter().chain(further).copied().collect();
        self.repair(&lost, loss, cuts(seed, rng)).await?;
        self.await_writes("after the repair").await?;
        let kept = async || match loss {
            Loss::Refused => self.rows.check_present(&self.admin.db, OPEN).await,
            Loss::Accepted => self.rows.check_past(&self.admin.db, OPEN, past).await,
        };
        self.eventually("rows are lost", kept).await?;
        self.eventually("the ranges do not hold each key once", async || self.check_cover()).await?;
        if let Some(failure) = self.cluster.failure() {
            return Err(Failure::Wrong(failure));
        }

        self.cluster.bring_back();
        let refused = async || self.cluster.take_failure().ok_or_else(|| "it runs".to_owned());
        let refusal = self.eventually("a lost cell is not refused", refused).await?;
        if refusal.contains("was given up") { Ok(()) } else { Err(Failure::Wrong(refusal)) }
    }

    async fn found_six(&self) -> Result<(), Failure> {
        let six = DomicileDescriptor {
            domicile_id: OPEN.0,
            name: "ledger/primary".to_owned(),
            voters: 6,
            survival: SurvivalGoal::ZoneAndNode as i32,
            ..Default::default()
        };
        let booted = timeout(PATIENCE, self.cluster.boot(&self.network, &self.admin, vec![six])).await;
        booted.map_err(|_| self.stuck("the cluster does not come up"))?.map_err(Failure::Wrong)
    }

    pub(super) fn split_at_the_end(&self) -> Request {
        Request::AdminSplit(AdminSplit { key: rows::key(OPEN, self.rows.acknowledged(OPEN) as u64) })
    }

    pub(super) async fn keep_splitting(&self, rng: &mut StdRng) {
        loop {
            sleep(Duration::from_millis(rng.random_range(1_000..6_000))).await;
            drop(self.admin.db.send(vec![self.split_at_the_end()], REQUEST_MS).await);
        }
    }

    /// The system domicile is among them.
    fn check_six(&self) -> Result<(), String> {
        let ranges = self.cluster.newest_ranges();
        match ranges.values().find(|range| range.is_changing() || !range.outlasts_its_majority()) {
            Some(range) => Err(format!("{} has {:?}", range.id(), range.replicas)),
            None if self.cluster.all_serve() && self.cluster.is_whole() => Ok(()),
            None => Err("a replica is missing".to_owned()),
        }
    }

    pub(super) async fn await_writes(&self, when: &str) -> Result<(), Failure> {
        // One may have been on its way.
        let enough = self.rows.acknowledged(OPEN) + 2;
        let go_on =
            async || if self.rows.acknowledged(OPEN) >= enough { Ok(()) } else { Err("none".to_owned()) };
        self.eventually(&format!("no writes {when}"), go_on).await
    }

    async fn check_standstill(&self, past: Timestamp) -> Result<(), Failure> {
        let refused = async || match self.admin.db.put(rows::key(OPEN, u64::MAX), vec![1]).await.map_err(text)
        {
            Err(why) if why.contains("stands still") => Ok(()),
            other => Err(format!("{other:?}")),
        };
        self.eventually("a write is not refused by name", refused).await?;

        // A new process knows no range and no domicile.
        let db = self.cluster.process(&self.network, CLIENTS, HOME).db;
        self.eventually("the past is not served", async || self.rows.check_past(&db, OPEN, past).await).await
    }

    /// What a repair would do without these stores.
    pub(super) async fn plan_repair(&self, lost: &BTreeSet<StoreId>) -> Result<Plan, Failure> {
        let tool = Tool::new(&self.cluster, &self.network, Vec::new());
        self.eventually("there is no plan", async || tool.plan(lost).await).await
    }

    /// Runs the tool until it succeeds, as an administrator would.
    async fn repair(&self, lost: &[Host], loss: Loss, cuts: Vec<Cut>) -> Result<(), Failure> {
        let tool = Tool::new(&self.cluster, &self.network, cuts);
        let stores: BTreeSet<StoreId> = lost.iter().filter_map(|host| self.cluster.store(*host)).collect();

        let plan = self.plan_repair(&stores).await?;
        let mut of_six =
            plan.ranges.iter().filter(|range| [DomicileId::SYSTEM, OPEN].contains(&range.domicile));
        if plan.ranges.is_empty() || of_six.any(RangeRepair::may_lose_commits) != (loss == Loss::Accepted) {
            return Err(Failure::Wrong(format!("{} cells are lost, and the plan is {plan:?}", lost.len())));
        }

        // What `init` has made beside them has three voters, of which two may be lost.
        let loss = if plan.may_lose_commits() { Loss::Accepted } else { loss };

        let attempt = async || tool.repair(&stores, loss, Choice::LongestLog).await;
        self.eventually("the repair does not end", attempt).await?;
        if let Some(cut) = tool.cuts.lock().pop() {
            return Err(Failure::Wrong(format!("the repair has ended without {cut:?}")));
        }
        self.cluster.tally.count("repairs");
        Ok(())
    }

    fn check_cover(&self) -> Result<(), String> {
        let ranges = self.cluster.newest_ranges();
        let mut ranges: Vec<&Arc<RangeDescriptor>> =
            ranges.values().filter(|range| range.domicile() == OPEN).collect();
        ranges.sort_by(|a, b| a.span.start.cmp(&b.span.start));

        let whole = key::domicile_span(OPEN);
        let mut end = &whole.start;
        for range in ranges {
            if range.span.start != *end {
                return Err(format!("{} does not begin where the range before it ends", range.id()));
            }
            end = &range.span.end;
        }
        if *end == whole.end { Ok(()) } else { Err("the last keys have no range".to_owned()) }
    }
}
