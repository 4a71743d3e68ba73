//! The story of what-if, on three regions of three cells, each of which is a zone. What it says of a loss is what then happens.
//!
//! ```text
//! goes on        writes are acknowledged again
//! read only      none is, and a new process reads the past
//! stops          none is
//! loses commits  the plan of a repair says the same
//! ```
//! Each seed plays three losses. Sixteen in a row play every region, every zone and every pair of cells.

use super::{LAYOUT as NINE, PATIENCE, REGIONS, Report, Story, domicile, text};
use crate::{
    cluster::{Layout as Cells, OPEN},
    conductor::{Act, Phase},
    story::{CLIENTS, Failure},
    wires::Host,
};
use control::layout::{ClusterLayout, Detail, Layout, Outlook, Service, single_losses};
use control::view::{NEVER, View};
use kv::{DomicileDescriptor, DomicileId, StoreId, SurvivalGoal};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{sleep, timeout};

/// No lost cell is replaced, as none would be within the first minutes.
const LAYOUT: Cells = Cells { lost_after: Duration::from_secs(3_600), ..NINE };
const SEEDS_FOR_ALL: u64 = 16;

const SPREAD: DomicileId = OPEN;
const READ_ABROAD: DomicileId = DomicileId(OPEN.0 + 1);
const RESTRICTED: DomicileId = DomicileId(OPEN.0 + 2);
const ANYWHERE: DomicileId = DomicileId(OPEN.0 + 3);
const WRITTEN: [DomicileId; 5] = [DomicileId::SYSTEM, SPREAD, READ_ABROAD, RESTRICTED, ANYWHERE];

/// Non-voters serve what is so much older than the loss of their voters.
const READABLE_BEFORE: Duration = Duration::from_secs(20);
/// For an answer that was on its way at the loss.
const LATE_ANSWERS: Duration = Duration::from_secs(3);
/// Longer than an election, and than the time after which the registry shows a cell as silent.
const STANDSTILL: Duration = Duration::from_secs(15);

/// Runs one seed.
///
/// # Errors
/// What was wrong.
pub fn run(seed: u64) -> Result<Report, Failure> {
    Story::play(seed, LAYOUT, "ap", async |story, act, _| story.tell_of_losses(seed, act).await)
}

fn domiciles() -> Vec<DomicileDescriptor> {
    let at_home = domicile(RESTRICTED, "eu", SurvivalGoal::Zone);
    vec![
        domicile(SPREAD, "eu", SurvivalGoal::Region),
        domicile(READ_ABROAD, "us", SurvivalGoal::Zone),
        DomicileDescriptor { regions: vec!["eu".to_owned()], hides_keys: true, non_voters: false, ..at_home },
        DomicileDescriptor {
            domicile_id: ANYWHERE.0,
            voters: 3,
            ..DomicileDescriptor::anywhere("plain/primary".to_owned())
        },
    ]
}

/// Every region, every zone, and every pair of cells.
fn losses(layout: &ClusterLayout) -> Vec<BTreeSet<StoreId>> {
    let singles = single_losses(layout.cells()).into_iter().filter(|loss| loss.kind != "cell");
    let mut all: Vec<BTreeSet<StoreId>> = singles.map(|loss| loss.stores).collect();
    for (at, first) in layout.cells().iter().enumerate() {
        all.extend(
            layout.cells()[at + 1..]
                .iter()
                .map(|second| BTreeSet::from([first.store_id, second.store_id].map(StoreId))),
        );
    }
    all
}

impl Story {
    async fn tell_of_losses(&self, seed: u64, act: &Act) -> Result<(), Failure> {
        let booted = timeout(PATIENCE, self.cluster.boot(&self.network, &self.admin, domiciles())).await;
        booted.map_err(|_| self.stuck("the cluster does not come up"))?.map_err(Failure::Wrong)?;
        act.set(Phase::Peace);
        for (number, id) in (0..).zip(WRITTEN) {
            let writer = self.cluster.process(&self.network, number, self.admin.region);
            tokio::spawn(self.rows.clone().keep_writing(writer.db, id));
        }

        self.await_five_catalog_voters().await?;
        self.come_to_rest().await?;
        let all = losses(&self.layout().await?);
        assert_eq!(all.len() as u64, 3 * SEEDS_FOR_ALL);
        for lost in all.iter().skip((seed % SEEDS_FOR_ALL) as usize).step_by(SEEDS_FOR_ALL as usize) {
            self.suffer(lost).await?;
            self.cluster.bring_back();
            self.come_to_rest().await?;
        }

        for id in WRITTEN {
            self.eventually("rows are lost", async || self.rows.check_present(&self.admin.db, id).await)
                .await?;
        }
        self.cluster.failure().map_or(Ok(()), |failure| Err(Failure::Wrong(failure)))
    }

    /// The driver adds them because a domicile must survive a region.
    pub(super) async fn await_five_catalog_voters(&self) -> Result<(), Failure> {
        let check = async || {
            let ranges = self.cluster.newest_ranges();
            for range in ranges.values().filter(|range| range.domicile() == DomicileId::SYSTEM) {
                if range.replicas.iter().filter(|replica| replica.votes()).count() != 5 {
                    return Err(format!("{} has {:?}", range.id(), range.replicas));
                }
            }
            Ok(())
        };
        self.eventually("the catalog does not get five voters", check).await
    }

    pub(super) async fn layout(&self) -> Result<ClusterLayout, Failure> {
        let read = async || {
            let view = View::read(&self.admin.db, None, NEVER).await.map_err(text)?;
            ClusterLayout::read(&self.admin.db, view, Detail::Replicas).await.map_err(text)
        };
        self.eventually("what-if has no answer", read).await
    }

    /// Of the domiciles that are written, the system's first.
    async fn outlooks(&self, lost: &BTreeSet<StoreId>) -> Result<Vec<Outlook>, Failure> {
        let mut all = self.layout().await?.outlook(lost);
        all.retain(|outlook| WRITTEN.contains(&outlook.domicile));
        assert_eq!(all.len(), WRITTEN.len());
        Ok(all)
    }

    async fn await_writes_to(&self, id: DomicileId, what: &str) -> Result<(), Failure> {
        // One may have been on its way.
        let enough = self.rows.acknowledged(id) + 2;
        let go_on = async || {
            if self.rows.acknowledged(id) >= enough { Ok(()) } else { Err(format!("{id} takes no writes")) }
        };
        self.eventually(what, go_on).await
    }

    /// Asks, loses the stores, and compares.
    async fn suffer(&self, lost: &BTreeSet<StoreId>) -> Result<(), Failure> {
        for id in WRITTEN {
            self.await_writes_to(id, "before a loss").await?;
        }
        let past = self.admin.db.clock().now().to_timestamp();
        sleep(READABLE_BEFORE).await;

        let said = self.outlooks(lost).await?;
        let is_lost = |host: &Host| self.cluster.store(*host).is_some_and(|store| lost.contains(&store));
        let hosts: Vec<Host> = self.cluster.hosts().into_iter().filter(is_lost).collect();
        hosts.iter().for_each(|host| self.cluster.lose(*host));
        let wrong = |outlook: &Outlook, what: &str| {
            format!("without {lost:?}, what-if has said {outlook:?}, but {what}")
        };

        sleep(LATE_ANSWERS).await;
        let before: Vec<usize> =
            said.iter().map(|outlook| self.rows.acknowledged(outlook.domicile)).collect();
        sleep(STANDSTILL).await;
        let repair = self.plan_repair(lost).await?;
        for (outlook, before) in said.iter().zip(before) {
            let id = outlook.domicile;
            if outlook.service != Service::GoesOn && self.rows.acknowledged(id) > before {
                return Err(Failure::Wrong(wrong(outlook, "it takes writes")));
            }
            let mut own = repair.ranges.iter().filter(|range| range.domicile == id);
            if outlook.loses_commits
                != (repair.uncovered.contains(&id) || own.any(|range| range.may_lose_commits()))
            {
                return Err(Failure::Wrong(wrong(outlook, &format!("the plan of a repair is {repair:?}"))));
            }
            self.cluster.tally.count(outlook.service.name());
        }

        // Every database stops with the catalog, so it must survive all that `SPREAD` is promised to survive.
        if said[0].service != Service::GoesOn {
            return Err(Failure::Wrong(wrong(&said[0], "the catalog must go on")));
        }
        let is_whole = |region: &&str| hosts.iter().all(|host| self.cluster.region(*host) != *region);
        let reader = self
            .cluster
            .process(&self.network, CLIENTS, REGIONS.into_iter().find(is_whole).unwrap_or(REGIONS[0]))
            .db;
        for (outlook, now) in said.iter().zip(self.outlooks(&BTreeSet::new()).await?) {
            let id = outlook.domicile;
            match outlook.service {
                service if service != now.service => {
                    return Err(Failure::Wrong(wrong(outlook, &format!("now it says {now:?}"))));
                }
                Service::GoesOn => self.await_writes_to(id, &wrong(outlook, "it does not")).await?,
                Service::ReadOnly => {
                    let read = async || self.rows.check_past(&reader, id, past).await;
                    self.eventually(&wrong(outlook, "its past is not served"), read).await?;
                }
                Service::Stops => {}
            }
        }
        Ok(())
    }
}
