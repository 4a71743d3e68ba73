//! A super region loses its home while a member and an outsider run the bank workload.
//!
//! ```text
//! before    the catalog gets five voters, and what-if says that everything survives the home
//! loss      both clients write again within `GAP_MAX`
//! later     the home's cells count as lost, and only the outsider has room: the ranges stay short of replicas
//! ```

use super::{PATIENCE, REQUEST_MS, Report, Story, domicile, text};
use crate::{
    client::{SimClient, cell_key},
    cluster::{HIDDEN, Layout as Cells, OPEN, WITNESS_REGION},
    conductor::{Act, Phase},
    story::Failure,
};
use control::layout::{Layout, Service};
use kv::{DomicileDescriptor, DomicileId, Request, SurvivalGoal, request::AdminSplit};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{sync::atomic::Ordering::Relaxed, time::Duration};
use tokio::time::{Instant, sleep, timeout};
use workload::bank::{Bank, Counts};

const HOME: &str = "frankfurt";
const MEMBER: &str = "paris";
const OUTSIDER: &str = "ohio";
pub const THREE_MEMBERS: &[&str] = &[HOME, MEMBER, "dublin", HOME, MEMBER, "dublin", OUTSIDER];
pub const TWO_MEMBERS_AND_WITNESS: &[&str] = &[HOME, MEMBER, WITNESS_REGION, HOME, MEMBER, OUTSIDER];

/// Both are confined to the members, and have one table of the bank.
const DOMICILES: [DomicileId; 2] = [OPEN, HIDDEN];
const LOST_AFTER: Duration = Duration::from_secs(15);
const GAP_MAX: Duration = Duration::from_secs(5);
/// An answer that was on its way at the loss has arrived after this time.
const LATE_ANSWERS: Duration = Duration::from_millis(200);
const PAUSE: Duration = Duration::from_millis(250);
const AUDIT_EVERY: u32 = 4;

/// Runs one seed on cells in these regions.
///
/// # Errors
/// Returns the first check of the simulation that failed.
pub fn run(seed: u64, regions: &'static [&'static str]) -> Result<Report, Failure> {
    let cells = Cells { regions, lost_after: LOST_AFTER, collect_after: Duration::from_secs(3_600) };
    Story::play(seed, cells, OUTSIDER, async |story, act, rng| story.tell_of_super_region(act, rng).await)
}

impl Story {
    async fn tell_of_super_region(&self, act: &Act, rng: &mut StdRng) -> Result<(), Failure> {
        act.set(Phase::Peace);
        self.boot_super_region().await?;

        let bank =
            Bank { tables: vec!["bank".to_owned(), "bank_hidden".to_owned()], accounts: 6, initial: 50 };
        let load = async || bank.load(&mut self.bank_client(0, MEMBER)).await.map_err(text);
        self.eventually("the bank is not loaded", load).await?;
        for (number, region, id) in [(2, OUTSIDER, OPEN), (3, MEMBER, HIDDEN)] {
            let writer = self.cluster.process(&self.network, number, region);
            tokio::spawn(self.rows.clone().keep_writing(writer.db, id));
        }

        let counts = [Counts::default(), Counts::default()];
        tokio::select! {
            biased;
            outcome = self.lose_home(&counts, rng) => outcome?,
            failure = self.keep_banking(&bank, self.bank_client(0, MEMBER), &counts[0]) => return Err(failure),
            failure = self.keep_banking(&bank, self.bank_client(1, OUTSIDER), &counts[1]) => return Err(failure),
            failure = self.watch_border() => return Err(failure),
        }

        let audit = async || bank.audit(&mut self.bank_client(1, OUTSIDER)).await.map_err(text);
        let total = self.eventually("the bank is not audited", audit).await?;
        total.map_err(|wrong| Failure::Wrong(format!("{wrong:?}")))?;
        for id in DOMICILES {
            self.eventually("rows are lost", async || self.rows.check_present(&self.admin.db, id).await)
                .await?;
        }
        self.cluster.failure().map_or(Ok(()), |failure| Err(Failure::Wrong(failure)))
    }

    async fn boot_super_region(&self) -> Result<(), Failure> {
        let wanted = DOMICILES.map(|id| DomicileDescriptor {
            regions: self.cluster.layout.regions[..3].iter().map(text).collect(),
            hides_keys: true,
            ..domicile(id, HOME, SurvivalGoal::Region)
        });
        let booted = timeout(PATIENCE, self.cluster.boot(&self.network, &self.admin, wanted.to_vec())).await;
        booted.map_err(|_| self.stuck("the cluster does not come up"))?.map_err(Failure::Wrong)?;

        let request = Request::AdminSplit(AdminSplit { key: cell_key("bank", 3) });
        let split = async || self.admin.db.send(vec![request.clone()], REQUEST_MS).await.map_err(text);
        self.eventually("a range is not split", split).await?;
        self.await_five_catalog_voters().await?;
        self.come_to_rest().await
    }

    async fn lose_home(&self, counts: &[Counts], rng: &mut StdRng) -> Result<(), Failure> {
        let lost = self.hosts_in(HOME).into_iter().filter_map(|host| self.cluster.store(host)).collect();
        let said = self.layout().await?.outlook(&lost);
        if said.iter().any(|outlook| outlook.service != Service::GoesOn || outlook.loses_commits) {
            return Err(Failure::Wrong(format!("without {HOME}, what-if says {said:?}")));
        }
        self.await_transfers(counts).await?;
        sleep(Duration::from_millis(rng.random_range(0..3_000))).await;

        self.lose_region(HOME);
        let died = Instant::now();
        sleep(LATE_ANSWERS).await;
        let before = DOMICILES.map(|id| (id, self.rows.acknowledged(id)));
        while let Some((id, _)) = before.iter().find(|(id, count)| self.rows.acknowledged(*id) == *count) {
            if died.elapsed() > GAP_MAX {
                return Err(self.stuck(&format!("{id} takes no writes without its home")));
            }
            sleep(PAUSE).await;
        }
        self.cluster.trace.event(format_args!("writes resume after {:?}", died.elapsed()));
        self.await_transfers(counts).await?;

        // A new driver first watches the cells for that time itself.
        sleep(2 * LOST_AFTER).await;
        self.await_transfers(counts).await
    }

    fn bank_client(&self, number: u64, region: &'static str) -> SimClient {
        let (cluster, network) = (self.cluster.clone(), self.network.clone());
        let seed = self.cluster.draw(|rng| rng.random());
        SimClient::new(Box::new(move || cluster.process(&network, number, region)), seed, false)
    }

    async fn keep_banking(&self, bank: &Bank, mut client: SimClient, counts: &Counts) -> Failure {
        let mut rng = StdRng::seed_from_u64(self.cluster.draw(|rng| rng.random()));
        loop {
            let mut has_run = false;
            let after_one = move || std::mem::replace(&mut has_run, true);
            if let Err(why) = bank.run(&mut client, &mut rng, counts, AUDIT_EVERY, after_one).await {
                return Failure::Wrong(why);
            }
            sleep(PAUSE).await;
        }
    }

    async fn await_transfers(&self, counts: &[Counts]) -> Result<(), Failure> {
        for own in counts {
            // A transfer within one account also counts, and writes nothing.
            let enough = own.transfers.load(Relaxed) + 4;
            let go_on =
                async || if own.transfers.load(Relaxed) >= enough { Ok(()) } else { Err(format!("{own:?}")) };
            self.eventually("a client makes no transfers", go_on).await?;
        }
        Ok(())
    }

    /// Returns when the outsider has been given a replica of confined rows.
    async fn watch_border(&self) -> Failure {
        let outsider = self.cluster.store(self.hosts_in(OUTSIDER)[0]).expect("every cell has joined");
        loop {
            for range in self.cluster.newest_ranges().values() {
                if DOMICILES.contains(&range.domicile()) && range.replica_on(outsider).is_some() {
                    return Failure::Wrong(format!("{} has a replica in {OUTSIDER}", range.id()));
                }
            }
            sleep(PAUSE).await;
        }
    }
}
