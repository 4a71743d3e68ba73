//! The story of a witness, between two regions of two cells. Rows are written all along, and every acknowledged one is counted.
//!
//! ```text
//! turmoil     crashes, partitions and splits
//! one away    a large region is down, often for longer than logs are kept: the other one and the witness take the writes
//! the other   is lost as the first comes back: only the witness has the newest commits, and must hand them over
//! ```

use super::{PATIENCE, REQUEST_MS, Report, Story, TURMOIL, domicile, rows, text};
use crate::{
    cluster::{Layout, OPEN, WITNESS_REGION},
    conductor::{Act, Phase},
    story::Failure,
};
use cell::seam::StateReader;
use kv::{DomicileDescriptor, RangeDescriptor, SurvivalGoal, command::Keyspace};
use rand::{RngExt, rngs::StdRng};
use std::time::Duration;
use tokio::time::{sleep, timeout};

const LOST: &str = "eu";
const AWAY: &str = "us";
const LAYOUT: Layout = Layout {
    regions: &[LOST, AWAY, WITNESS_REGION, LOST, AWAY],
    lost_after: Duration::from_secs(3_600),
    collect_after: Duration::from_secs(3_600),
};
const AWAY_SECONDS_MAX: u64 = 120;

/// Runs one seed.
///
/// # Errors
/// What was wrong.
pub fn run(seed: u64) -> Result<Report, Failure> {
    Story::play(seed, LAYOUT, LOST, async |story, act, rng| story.tell_of_witness(act, rng).await)
}

impl Story {
    async fn tell_of_witness(&self, act: &Act, rng: &mut StdRng) -> Result<(), Failure> {
        let regions = [LOST, AWAY, WITNESS_REGION].map(str::to_owned).to_vec();
        let wanted = DomicileDescriptor { regions, ..domicile(OPEN, LOST, SurvivalGoal::Region) };
        let booted = timeout(PATIENCE, self.cluster.boot(&self.network, &self.admin, vec![wanted])).await;
        booted.map_err(|_| self.stuck("the cluster does not come up"))?.map_err(Failure::Wrong)?;
        let writer = self.cluster.process(&self.network, 0, AWAY);
        tokio::spawn(self.rows.clone().keep_writing(writer.db, OPEN));

        act.set(Phase::Faults);
        drop(timeout(TURMOIL, self.keep_splitting(rng)).await);
        act.set(Phase::Peace);
        self.await_writes("after the turmoil").await?;
        self.await_five_catalog_voters().await?;
        self.eventually("not every range has its witness", async || self.check_witnesses()).await?;

        self.lose_region(AWAY);
        self.await_writes("with one large region").await?;
        let split =
            async || self.admin.db.send(vec![self.split_at_the_end()], REQUEST_MS).await.map_err(text);
        self.eventually("a range is not split", split).await?;
        sleep(Duration::from_secs(rng.random_range(0..AWAY_SECONDS_MAX))).await;

        self.cluster.bring_back();
        self.lose_region(LOST);
        self.await_writes("from the log of the witness").await?;
        self.eventually("rows are lost", async || self.rows.check_present(&self.admin.db, OPEN).await)
            .await?;
        self.check_witness_has_no_rows()?;
        self.cluster.failure().map_or(Ok(()), |failure| Err(Failure::Wrong(failure)))
    }

    pub(super) fn lose_region(&self, region: &str) {
        self.hosts_in(region).into_iter().for_each(|host| self.cluster.lose(host));
    }

    fn check_witnesses(&self) -> Result<(), String> {
        let is_ready = |range: &RangeDescriptor| {
            let witnesses = range.replicas.iter().filter(|replica| replica.is_witness && replica.votes());
            !range.is_changing() && witnesses.count() == usize::from(range.domicile() == OPEN)
        };
        match self.cluster.newest_ranges().values().find(|range| !is_ready(range)) {
            Some(range) => Err(format!("{} has {:?}", range.id(), range.replicas)),
            None if self.cluster.all_serve() && self.cluster.is_whole() => Ok(()),
            None => Err("a replica is missing".to_owned()),
        }
    }

    fn check_witness_has_no_rows(&self) -> Result<(), Failure> {
        let (first, last) = (rows::key(OPEN, 0), rows::key(OPEN, u64::MAX));
        for host in self.hosts_in(WITNESS_REGION) {
            if self.cluster.disk(host).state.range(Keyspace::Versions, &first, &last, false).next().is_some()
            {
                return Err(Failure::Wrong(format!("the witness on {host} keeps rows")));
            }
        }
        Ok(())
    }
}
