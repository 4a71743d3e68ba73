//! A whole cluster of cells in this process: nine stores in a directory, calls between them are function calls.

use crate::store;
use anyhow::Context;
use async_trait::async_trait;
use cell::{
    columnar::ColumnarLimits,
    log::LogOptions,
    node::{Cell, CellConfig},
    store::StoreOptions,
    transport::{LocalPeers, PeerTransport},
};
use control::domiciles::{self, Domiciles, RangeSeeder};
use control::identity::{Identity, STORE_VERSION, Stores};
use control::removal::{GRACE, Remover};
use control::{ControlError, ControlResult};
use kv::{CellDescriptor, DomicileId, RangeDescriptor, StoreId, key};
use kv_client::{CellTransport, Distributor, RouteOptions, Sender};
use prost::Message;
use runtime::{Clock, SystemClock, SystemEntropy};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tables::policy::TravelPolicies;
use txn::{Db, DbOptions};

/// How long the first lease and leader may take.
const FIRST_ANSWER: Duration = Duration::from_secs(20);

/// Room that must be left on the disk that all cells share.
const DISK_RESERVE_BYTES: u64 = 256 << 20;
/// What the columnar copies of each cell may take.
const COLUMNAR_MEMORY_BYTES: u64 = 192 << 20;
const COLUMNAR_DISK_BYTES: u64 = 4 << 30;

/// Where one cell stands.
#[derive(Clone, Debug)]
pub struct Place {
    pub region: String,
    pub zone: String,
}

/// Running cells, and how to reach them.
pub struct LocalCluster {
    pub clock: Arc<Clock>,
    pub peers: LocalPeers,
    pub cells: BTreeMap<StoreId, Cell>,
    /// By region: its routers and cells share what they know of ranges.
    senders: BTreeMap<String, Arc<dyn Sender>>,
}

/// The way to all cells from a region.
fn sender(peers: &LocalPeers, clock: &Arc<Clock>, region: &str) -> Arc<dyn Sender> {
    let transport: Arc<dyn CellTransport> = Arc::new(peers.within(region));
    let options = RouteOptions { region: region.to_owned(), ..Default::default() };
    Distributor::new(transport, clock.clone(), Arc::new(SystemEntropy), options)
}

/// The client half over a way to the cells.
fn client(sender: Arc<dyn Sender>, clock: &Arc<Clock>, region: &str) -> Db {
    let options = DbOptions { gateway_region: region.to_owned() };
    Db::new(sender, clock.clone(), Arc::new(SystemEntropy), options)
}

impl LocalCluster {
    /// Opens the stores below `dir` (one folder `region/zone` for each place) and starts their cells; makes them first if
    /// there are none. Ranges of more than `split_bytes` are cut in two; `None`: as in the product.
    ///
    /// # Errors
    /// A directory is in use, corrupt, or of another cluster or version.
    pub async fn start(
        dir: &Path,
        places: &[Place],
        split_bytes: Option<u64>,
    ) -> anyhow::Result<LocalCluster> {
        // One kernel clock serves all cells: there is no offset between them.
        LocalCluster::start_with_offset(dir, places, split_bytes, 0).await
    }

    /// As `start`, but the cluster allows for clocks that differ by `max_offset_ms`.
    ///
    /// # Errors
    /// As `start`.
    pub async fn start_with_offset(
        dir: &Path,
        places: &[Place],
        split_bytes: Option<u64>,
        max_offset_ms: u64,
    ) -> anyhow::Result<LocalCluster> {
        let clock = Clock::new(Arc::new(SystemClock), max_offset_ms * 1_000_000);
        let peers = LocalPeers::default();
        let senders: BTreeMap<String, Arc<dyn Sender>> =
            places.iter().map(|p| (p.region.clone(), sender(&peers, &clock, &p.region))).collect();
        let policies = |(region, sender): (&String, &Arc<dyn Sender>)| {
            (region.clone(), TravelPolicies::new(client(sender.clone(), &clock, region)))
        };
        let policies: BTreeMap<String, Arc<TravelPolicies>> = senders.iter().map(policies).collect();
        // At once: each waits for several syncs of its own.
        let opened = std::thread::scope(|scope| {
            let open = |place: &Place| {
                let path = dir.join(&place.region).join(&place.zone);
                scope.spawn(move || store::open(&path, &StoreOptions::small(), LogOptions::small()))
            };
            let threads: Vec<_> = places.iter().map(|place| (place.clone(), open(place))).collect();
            let join =
                |(place, thread): (Place, std::thread::ScopedJoinHandle<'_, anyhow::Result<Stores>>)| {
                    let stores = thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
                    Ok((place, stores?))
                };
            threads.into_iter().map(join).collect::<anyhow::Result<Vec<(Place, Stores)>>>()
        })?;
        let known: Vec<String> =
            opened.iter().filter_map(|(_, s)| s.identity.as_ref().map(|i| i.cluster_id.clone())).collect();
        let is_new = known.is_empty();
        anyhow::ensure!(
            known.len() == opened.len() || is_new,
            "{} holds {} of {} stores; put the missing ones back, or choose an empty directory",
            dir.display(),
            known.len(),
            opened.len()
        );
        anyhow::ensure!(
            known.windows(2).all(|w| w[0] == w[1]),
            "{} holds stores of several clusters ({})",
            dir.display(),
            known.join(", ")
        );
        let cluster_id = known.first().cloned().unwrap_or_else(new_cluster_id);
        let mut cells = BTreeMap::new();
        for (number, (place, mut stores)) in (1u64..).zip(opened) {
            if is_new {
                let identity = Identity {
                    store_version: STORE_VERSION,
                    cluster_id: cluster_id.clone(),
                    store_id: number,
                    region: place.region.clone(),
                    zone: place.zone.clone(),
                };
                stores.set_identity(identity, &Default::default())?;
            }
            stores.raise_version()?;
            let identity = stores.identity.clone().expect("just written, or read before");
            let store_id = StoreId(identity.store_id);
            let db = client(senders[&place.region].clone(), &clock, &place.region);
            let mut config = CellConfig {
                disk_reserve_bytes: DISK_RESERVE_BYTES,
                injected: Some(Arc::default()),
                travel: Some(policies[&place.region].clone()),
                splits: Some(schema::cuts::GroupSplits::new(db.clone())),
                programs: Some(Arc::new(crate::programs::Programs)),
                row_keys: Some(catalog::row::key_mapping::row_keys),
                columnar: Some(crate::programs::columnar_config(
                    &dir.join(&place.region).join(&place.zone),
                    ColumnarLimits::within(COLUMNAR_MEMORY_BYTES, COLUMNAR_DISK_BYTES),
                )),
                task_host: Some(crate::sql::task_host(
                    db.clone(),
                    &dir.join(&place.region).join(&place.zone),
                    crate::queries::shared_memory(0),
                    Arc::new(schema::CellTasks::new(db, usize::MAX)),
                )),
                ..CellConfig::with_executors(
                    store_id,
                    stores.state.clone(),
                    stores.log.clone(),
                    clock.clone(),
                    Arc::new(peers.within(&place.region)) as Arc<dyn PeerTransport>,
                )
            };
            config.split_sizes = split_bytes.map_or(config.split_sizes, cell::node::SplitSizes::all);
            let cell = Cell::start(config).await.with_context(|| format!("cell {}", place.zone))?;
            cell.set_sender(senders[&place.region].clone());
            let descriptor = CellDescriptor {
                store_id: store_id.0,
                address: format!("in-process:{}", store_id.0),
                region: place.region,
                zone: place.zone,
                version: env!("CARGO_PKG_VERSION").to_owned(),
                ..Default::default()
            };
            peers.register(descriptor, Arc::new(cell.clone()), Arc::new(cell.clone()));
            cells.insert(store_id, cell);
        }
        let cluster = LocalCluster { clock, peers, cells, senders };
        if is_new {
            cluster.make_system_range().await?;
        } else {
            cluster.find_system_range()?;
        }
        cluster.wait_until_it_answers().await?;
        Ok(cluster)
    }

    async fn make_system_range(&self) -> anyhow::Result<()> {
        let range = domiciles::root_range(&self.peers.cells())?;
        domiciles::seed_everywhere(self, &range).await?;
        self.peers.set_root_range(range);
        Ok(())
    }

    fn find_system_range(&self) -> anyhow::Result<()> {
        let ranges = self.cells.values().flat_map(Cell::ranges);
        let first = key::domicile_span(DomicileId::SYSTEM).start;
        let newest = ranges
            .filter(|r| r.descriptor.span.start == first)
            .max_by_key(|r| r.descriptor.generation)
            .context("no store holds the system domicile's first range")?;
        self.peers.set_root_range((*newest.descriptor).clone());
        Ok(())
    }

    async fn wait_until_it_answers(&self) -> anyhow::Result<()> {
        let db = self.home();
        let ask = db.get(key::domicile_row(DomicileId::SYSTEM));
        let found = tokio::time::timeout(FIRST_ANSWER, ask).await.with_context(|| {
            format!("the system domicile did not answer within {} s", FIRST_ANSWER.as_secs())
        })??;
        if found.is_none() {
            let domicile = domiciles::system_domicile();
            db.put(key::domicile_row(DomicileId::SYSTEM), domicile.encode_to_vec()).await?;
        }
        Ok(())
    }

    /// The client half, as used in a region.
    pub fn db(&self, region: &str) -> Db {
        let sender =
            self.senders.get(region).cloned().unwrap_or_else(|| sender(&self.peers, &self.clock, region));
        client(sender, &self.clock, region)
    }
    /// The same for what concerns the whole cluster: from where the first store is.
    pub fn home(&self) -> Db {
        let cells = self.peers.cells();
        self.db(cells.first().map_or("", |c| c.region.as_str()))
    }

    /// Descriptors of the cells with their counts now.
    pub fn local_cells(&self) -> control::view::LocalCells {
        let (peers, cells, clock) = (self.peers.clone(), self.cells.clone(), self.clock.clone());
        Arc::new(move || {
            let last_heard =
                |ago: Duration| clock.now().to_timestamp().saturating_sub_ns(ago.as_nanos() as u64);
            let counted = |row: CellDescriptor| match cells.get(&StoreId(row.store_id)) {
                Some(cell) => CellDescriptor {
                    heartbeat: cell.unreachable_for().map_or(row.heartbeat, last_heard),
                    ..control::registry::with_counts(row, cell)
                },
                None => row,
            };
            peers.cells().into_iter().map(counted).collect()
        })
    }

    /// Makes domiciles over these cells.
    pub fn domiciles(self: &Arc<Self>) -> Arc<Domiciles> {
        Arc::new(Domiciles { db: self.home(), transport: Arc::new(self.peers.clone()), seeder: self.clone() })
    }

    /// Lets idle ranges sleep and merge, and removes those that no database uses. Never ends.
    pub fn tend_idle_ranges(&self) -> impl Future<Output = ()> + use<> {
        let (cells, db) = (self.cells.values().cloned().collect::<Vec<_>>(), self.home());
        async move {
            cells.iter().for_each(Cell::allow_sleep);
            cells.iter().for_each(Cell::allow_reshaping);
            cells.iter().for_each(Cell::allow_lock_handover);
            cells.iter().for_each(Cell::allow_large_values);
            cells.iter().for_each(Cell::allow_largest_rows);
            cells.iter().for_each(Cell::allow_shared_heartbeats);
            let users = crate::wiring::Databases::default();
            Remover { cells: &cells, db: &db, users: &users, grace: GRACE }.run().await;
        }
    }

    /// Stops the cells and makes their state durable.
    pub async fn shutdown(&self) {
        futures::future::join_all(self.cells.values().map(Cell::end_leases)).await;
        let all = self.cells.values().map(|cell| async move {
            if let Err(error) = cell.shutdown().await {
                tracing::error!(store = %cell.store_id(), %error, "the cell did not stop cleanly");
            }
            // Nothing calls it any more: its stores close when the last handle goes.
            self.peers.remove(cell.store_id());
        });
        futures::future::join_all(all).await;
    }
}

#[async_trait]
impl RangeSeeder for LocalCluster {
    async fn seed(&self, store: StoreId, range: RangeDescriptor) -> ControlResult<()> {
        let cell = self.cells.get(&store).ok_or(ControlError::UnknownAddress(store))?;
        Ok(cell.create_range(range).await?)
    }
}

fn new_cluster_id() -> String {
    use runtime::Entropy;
    let id = SystemEntropy.txn_id();
    id.0.iter().map(|b| format!("{b:02x}")).collect()
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use kv::DomicileDescriptor;
    use txn::TxnOptions;

    pub fn places() -> Vec<Place> {
        ["eu-west", "us-east", "ap-south"]
            .iter()
            .flat_map(|r| {
                ["a", "b", "c"].map(|z| Place { region: (*r).to_owned(), zone: format!("{r}-{z}") })
            })
            .collect()
    }

    /// A store closes with its last handle, which a task of the stopped cluster may hold a little longer.
    async fn start_again(dir: &std::path::Path) -> LocalCluster {
        let until = tokio::time::Instant::now() + std::time::Duration::from_secs(60);
        loop {
            match LocalCluster::start(dir, &places(), None).await {
                Ok(cluster) => return cluster,
                Err(error) => {
                    let is_held = format!("{error:#}").contains("is in use by process");
                    assert!(is_held && tokio::time::Instant::now() < until, "{error:#}");
                    tokio::time::sleep(std::time::Duration::from_millis(50)).await;
                }
            }
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn what_was_committed_is_there_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let cluster = Arc::new(LocalCluster::start(dir.path(), &places(), None).await.unwrap());
        let domicile = cluster
            .domiciles()
            .make_domicile(DomicileDescriptor::anywhere("app/primary".into()))
            .await
            .unwrap();
        let db = cluster.db("eu-west");
        let row = |i: u32| {
            let mut key = key::index_prefix(domicile, 100, 1);
            key.extend(i.to_be_bytes());
            kv::Key::from(key)
        };
        for i in 0..20u32 {
            let key = row(i);
            db.run(TxnOptions::default(), move |txn| {
                let key = key.clone();
                async move { txn.put(key, vec![i as u8]).await }
            })
            .await
            .unwrap();
        }
        // Both domiciles in one transaction.
        let (a, b) = (row(100), key::system_row(99, 1));
        let keys = (a.clone(), b.clone());
        db.run(TxnOptions::default(), move |txn| {
            let (a, b) = keys.clone();
            async move {
                txn.put(a, vec![1]).await?;
                txn.put(b, vec![2]).await
            }
        })
        .await
        .unwrap();
        assert_eq!(db.get(b.clone()).await.unwrap().unwrap()[0], 2);
        cluster.shutdown().await;
        drop(db);
        drop(cluster);

        let cluster = start_again(dir.path()).await;
        let db = cluster.db("us-east");
        for i in 0..20u32 {
            assert_eq!(db.get(row(i)).await.unwrap().unwrap()[0], i as u8);
        }
        assert_eq!(db.get(a).await.unwrap().unwrap()[0], 1);
        cluster.shutdown().await;
    }
}
