//! The placement driver moves replicas and leases of real stores.

use crate::local::{LocalCluster, Place};
use control::{driver::run_here, registry};
use kv::{DomicileDescriptor, StoreId, SurvivalGoal, key};
use kv_client::CellTransport;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a change of a domicile may take to come true: three looks, copies, and a lease that must be steady.
const FOLLOWS: Duration = Duration::from_secs(120);

struct Watched {
    cluster: Arc<LocalCluster>,
    wanted: DomicileDescriptor,
}
impl Watched {
    /// Voters in each region, and the region of the leaseholder.
    async fn lies(&self) -> anyhow::Result<(BTreeMap<String, usize>, String)> {
        let key = self.wanted.span().start;
        let info = registry::range_info(&self.cluster.home(), key, 5_000).await?;
        let cells = self.cluster.peers.cells();
        let region = |s: StoreId| {
            cells.iter().find(|c| c.store_id == s.0).map(|c| c.region.clone()).unwrap_or_default()
        };
        let mut regions = BTreeMap::new();
        anyhow::ensure!(!info.range.is_changing(), "it is changing");
        for replica in info.range.replicas.iter().filter(|r| r.votes()) {
            *regions.entry(region(replica.store())).or_default() += 1;
        }
        Ok((regions, info.lease.map(|l| region(l.store())).unwrap_or_default()))
    }
    /// Writes the row as SQL does, and waits until the first range lies so.
    async fn follows(&mut self, change: impl FnOnce(&mut DomicileDescriptor), voters: &[(&str, usize)]) {
        change(&mut self.wanted);
        self.wanted.version += 1;
        let row = self.wanted.encode_to_vec();
        self.cluster.home().put(key::domicile_row(self.wanted.id()), row).await.unwrap();
        let voters: BTreeMap<String, usize> = voters.iter().map(|(r, n)| ((*r).to_owned(), *n)).collect();
        let (wanted, began) = ((voters, self.wanted.home_region.clone()), Instant::now());
        loop {
            let lies = self.lies().await;
            if lies.as_ref().is_ok_and(|l| *l == wanted) {
                println!("{wanted:?} after {:?}", began.elapsed());
                return;
            }
            assert!(began.elapsed() < FOLLOWS, "wanted {wanted:?}, and it is {lies:?}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_and_lease_follow_the_row_of_a_domicile() {
    let regions = ["eu-west", "us-east", "ap-south"].map(str::to_owned);
    let place =
        |region: &String, zone: &str| Place { region: region.clone(), zone: format!("{region}-{zone}") };
    let places: Vec<Place> = regions.iter().flat_map(|r| ["a", "b", "c"].map(|z| place(r, z))).collect();
    let dir = tempfile::tempdir().unwrap();
    let cluster = Arc::new(LocalCluster::start(dir.path(), &places, None).await.unwrap());
    let wanted = DomicileDescriptor {
        name: "d/eu-west".to_owned(),
        regions: regions.to_vec(),
        home_region: "eu-west".to_owned(),
        voters: 3,
        non_voters: true,
        ..Default::default()
    };
    let id = cluster.domiciles().make_domicile(wanted.clone()).await.unwrap();
    let wanted = DomicileDescriptor { domicile_id: id.0, ..wanted };
    let mut watched = Watched { cluster: cluster.clone(), wanted };
    let (voters, _) = watched.lies().await.unwrap();
    assert_eq!(voters, BTreeMap::from([("eu-west".to_owned(), 3)]), "from the first moment");

    let cells = cluster.cells.values().cloned().collect();
    let driver = tokio::spawn(run_here(cells, cluster.home(), cluster.local_cells()));
    let survive_region = |d: &mut DomicileDescriptor| {
        (d.voters, d.survival) = (5, SurvivalGoal::Region as i32);
    };
    watched.follows(survive_region, &[("eu-west", 2), ("us-east", 2), ("ap-south", 1)]).await;
    let restricted = |d: &mut DomicileDescriptor| {
        (d.voters, d.survival, d.non_voters) = (3, SurvivalGoal::Zone as i32, false);
        d.home_region = "us-east".to_owned();
        d.regions = vec!["us-east".to_owned()];
    };
    watched.follows(restricted, &[("us-east", 3)]).await;
    driver.abort();
    cluster.shutdown().await;
}
