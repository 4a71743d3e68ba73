//! A simulated cluster with three routers, and the faults that hit routers.

use crate::client::Client;
use crate::seams::{Absent, Places, SimRelays, SqlInCells, Tamper};
use catalog::{Descriptor, DescriptorKind, TableDescriptor, reserved};
use control::domiciles::{Domiciles, RemoteSeeder};
use control::seam::CellPolicies;
use futures::future::LocalBoxFuture;
use kv::{DomicileDescriptor, Span, reply::Row};
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use router::{Metrics, Router, RouterOptions, backends};
use schema::{CatalogOptions, KvCatalogStore, SeedOptions};
use sim::cluster::{Cluster, Layout, OPEN};
use sim::conductor::{Act, Phase};
use sim::story::{CLIENTS, Failure};
use sim::{calls, clock::Time, disk::Life, network::Network, trace::Trace, wires::FIRST_CLIENT};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tables::query::QueryRunner;
use tokio::time::{Instant, sleep, timeout};
use txn::{Db, ScanOptions};

pub const ROUTERS: u64 = 3;
pub const ONE_REGION: &[&str] = &["eu"; 4];
/// Router `n` stands in the region of cell `n`.
pub const THREE_REGIONS: &[&str] = &["eu", "us", "ap", "eu", "us", "ap", "eu", "us", "ap"];

const RUN_MAX: Duration = Duration::from_secs(900);
/// The least time for which the product keeps old versions.
const COLLECT_AFTER: Duration = Duration::from_secs(600);
const RECONNECT_AFTER: Duration = Duration::from_millis(200);
const STACK_BYTES: usize = 64 << 20;
/// Of the clients' password, with a fixed salt: two runs of a seed must send the same bytes.
const VERIFIER: &str = "SCRAM-SHA-256$1:c2FsdA==$wN56iZgRmJc8bLR+mwOwuVJuCvu3CIrVguKdgdp7J6s=:ywJYVz0nm/y3tcyI3qXB89hBjaX1PJEJLUzrN3+/5aM=";

#[derive(Clone, Copy, Default)]
pub struct Tuning {
    /// Changes the product's options, given the router's number.
    pub options: Option<fn(u64, &mut CatalogOptions)>,
    pub tamper: Option<Tamper>,
    /// Each request for a span of rows takes so long, as if the table were large.
    pub span_delay: Option<Duration>,
    /// Each request that frees locks sets out so late.
    pub release_delay: Option<Duration>,
    /// Each question to another router sets out so late.
    pub question_delay: Option<Duration>,
    /// Stands between a router and the cells.
    pub wrap_sender: Option<crate::seams::WrapSender>,
    /// Runs the plans that are not compiled. Without it they fail.
    pub query_runner: Option<fn() -> Arc<dyn QueryRunner>>,
}

pub struct World {
    pub cluster: Arc<Cluster>,
    pub act: Act,
    /// A client of the cells that no fault hits.
    pub db: Db,
    /// Holds for the routers that start from now on.
    pub tuning: Mutex<Tuning>,
    pub network: Network,
    routers: Mutex<BTreeMap<u64, (Router, Life)>>,
    stores: Mutex<BTreeMap<u64, (Arc<KvCatalogStore>, Db)>>,
}

/// Tells a story on a new cluster, in which no router runs yet.
pub fn simulate<T: Send>(
    seed: u64,
    regions: &'static [&'static str],
    story: impl for<'w> FnOnce(&'w World) -> LocalBoxFuture<'w, Result<T, Failure>> + Send,
) -> Result<T, Failure> {
    simulate_with(seed, regions, Arc::new(SqlInCells), story)
}

/// Like [`simulate`], with cells that `policies` complete.
pub fn simulate_with<T: Send>(
    seed: u64,
    regions: &'static [&'static str],
    policies: Arc<dyn CellPolicies>,
    story: impl for<'w> FnOnce(&'w World) -> LocalBoxFuture<'w, Result<T, Failure>> + Send,
) -> Result<T, Failure> {
    tables::policy::keep_compiled_in(concat!(env!("CARGO_TARGET_TMPDIR"), "/policies").into());
    let filter = tracing_subscriber::EnvFilter::new(std::env::var("SIM_LOG").unwrap_or("off".to_owned()));
    drop(tracing_subscriber::fmt().with_env_filter(filter).without_time().with_ansi(false).try_init());

    let run = move || {
        calls::in_virtual_time(seed, async move {
            let told = timeout(RUN_MAX, async {
                let world = World::boot(seed, regions, policies).await?;
                let told = story(&world).await;
                world.cluster.failure().map_or(told, |failure| Err(Failure::Wrong(failure)))
            });
            told.await.unwrap_or_else(|_| Err(Failure::Stuck("the story does not end".to_owned())))
        })
    };
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    std::thread::scope(|scope| thread.spawn_scoped(scope, run).unwrap().join())
        .unwrap_or_else(|_| Err(Failure::Wrong("the story has panicked".to_owned())))
}

/// Runs a test on a cluster without faults.
pub fn in_peace(regions: &'static [&'static str], test: impl AsyncFnOnce(&World) + Send + 'static) {
    in_peace_with(regions, |_, _| (), test);
}

/// Like [`in_peace`], with other options than the product's.
pub fn in_peace_with(
    regions: &'static [&'static str],
    options: fn(u64, &mut CatalogOptions),
    test: impl AsyncFnOnce(&World) + Send + 'static,
) {
    let ran = simulate(1, regions, move |world| {
        Box::pin(async move {
            world.tuning.lock().options = Some(options);
            world.start_routers();
            test(world).await;
            Ok(())
        })
    });
    ran.unwrap();
}

impl World {
    async fn boot(
        seed: u64,
        regions: &'static [&'static str],
        policies: Arc<dyn CellPolicies>,
    ) -> Result<World, Failure> {
        let mut rng = StdRng::seed_from_u64(seed);
        let time = Time::OneRuntime(Instant::now());
        let trace = Trace::new(time.clone());
        let layout = Layout { regions, lost_after: RUN_MAX, collect_after: COLLECT_AFTER };
        // Seed 1 serves the tests without faults.
        let cluster = Cluster::new(rng.random(), layout, seed != 1, time, trace.clone());
        cluster.cell_policies.get_or_init(|| policies);

        let (network, act) = (Network::new(rng.random(), trace), Act::default());
        act.set(Phase::Calm);
        calls::conduct(cluster.clone(), network.clone(), act.clone(), rng.random());
        let admin = cluster.process(&network, CLIENTS, regions[0]);
        let home = DomicileDescriptor {
            domicile_id: OPEN.0,
            name: "home".to_owned(),
            voters: 3,
            ..Default::default()
        };
        cluster.boot(&network, &admin, vec![home]).await.map_err(Failure::Wrong)?;

        let first = SeedOptions {
            database: "app".to_owned(),
            user: "root".to_owned(),
            verifier: VERIFIER.to_owned(),
            domicile: OPEN,
            postgres_version: Default::default(),
        };
        assert!(schema::seed(&admin.db, &first).await.unwrap());
        let (tuning, routers, stores) = Default::default();
        Ok(World { cluster, act, db: admin.db, tuning, network, routers, stores })
    }

    pub fn start_routers(&self) {
        (0..ROUTERS).for_each(|number| self.start_router(number, number + 1));
    }

    pub fn start_router(&self, number: u64, router_id: u64) {
        self.cluster.trace.event(format_args!("router {number} starts with id {router_id}"));
        let region = self.cluster.layout.regions[number as usize];
        let process = self.cluster.process(&self.network, number, region);
        let (mut db, life) = (process.db, process.life);
        if let Some(delay) = self.tuning.lock().span_delay {
            db = crate::seams::with_slow_requests(&db, region, crate::seams::reads_many_rows, delay);
        }
        if let Some(delay) = self.tuning.lock().release_delay {
            db = crate::seams::with_slow_requests(&db, region, crate::seams::frees_locks, delay);
        }
        if let Some(wrap) = self.tuning.lock().wrap_sender {
            db = crate::seams::with_sender(&db, region, wrap(db.sender().clone()));
        }
        let port = self.network.seen_from(FIRST_CLIENT + number, life.clone(), self.cluster.book.clone());
        let places = Places(Domiciles {
            db: db.clone(),
            transport: port.clone(),
            seeder: Arc::new(RemoteSeeder(port.clone())),
        });

        let Tuning { options: tune, tamper, question_delay, query_runner, .. } = *self.tuning.lock();
        let mut options = CatalogOptions::new(router_id, region.to_owned());
        if let Some(tune) = tune {
            tune(number, &mut options);
        }
        let store = KvCatalogStore::new(db.clone(), Arc::new(places), options);
        let options =
            RouterOptions { router_id, region: region.to_owned(), auto_analyze: true, ..Default::default() };
        let router = Router::new(
            db.clone(),
            store.clone(),
            query_runner.unwrap_or(|| Arc::new(Absent))(),
            Arc::new(virtual_catalog::Virtuals::new(Arc::new(Absent))),
            Arc::new(Metrics::new()),
            options,
        );

        let relays = Arc::new(SimRelays { port, tamper, question_delay });
        life.run(Box::pin(backends::listen(router.services().clone(), relays)));
        life.run(router::delivery::upkeep(router.services().clone()));
        life.run(Box::pin(schema::sweep_temporary(store.publisher(), router.services().clone())));
        self.stores.lock().insert(number, (store.clone(), db));
        life.run(Box::pin(async move { store.run().await }));
        self.routers.lock().insert(number, (router, life));
    }

    /// From now on a round trip between two regions takes so much longer.
    pub fn set_round_trip(&self, round_trip: Duration) {
        let regions = self.cluster.layout.regions.iter().copied();
        let nodes = (1..).zip(regions.clone()).chain((FIRST_CLIENT..FIRST_CLIENT + ROUTERS).zip(regions));
        self.network.set_ocean(round_trip / 2, nodes.collect());
    }

    /// Cuts a cell off from the other cells, for good. Routers still reach it.
    pub fn isolate_cell(&self, host: sim::wires::Host) {
        for other in self.cluster.hosts().into_iter().filter(|other| *other != host) {
            self.network.part(host.0, other.0);
            self.network.part(other.0, host.0);
        }
    }

    pub fn router(&self, number: u64) -> (Router, Life) {
        self.routers.lock()[&number].clone()
    }

    /// The catalog of a router, and its client of the cells.
    pub fn store(&self, number: u64) -> (Arc<KvCatalogStore>, Db) {
        self.stores.lock()[&number].clone()
    }

    /// Tries until the router lets the client in.
    pub async fn connect(&self, router: u64, name: &str) -> Client {
        loop {
            let (found, life) = self.routers.lock()[&router].clone();
            match Client::connect(self.cluster.clone(), &found, &life, format!("{name}@{router}")).await {
                Ok(client) => return client,
                Err(error) => self.cluster.trace.event(format_args!("{name} cannot log in: {error:?}")),
            }
            sleep(RECONNECT_AFTER).await;
        }
    }

    /// Does one harm, and returns when it is over. Some last longer than a lease or the claim of a job.
    pub async fn harm_router(&self, number: u64, rng: &mut StdRng) {
        let Cluster { trace, tally, clocks, losses, .. } = &*self.cluster;
        let (node, life) = (FIRST_CLIENT + number, self.routers.lock()[&number].1.clone());
        let ms_max = [500, 4_000, 20_000][rng.random_range(0..3)];
        let time = Duration::from_millis(rng.random_range(ms_max / 4..ms_max));
        let suffer = |harm| {
            trace.event(format_args!("router {number} for {time:?}: {harm}"));
            tally.count(harm);
            sleep(time)
        };

        match rng.random_range(0..8) {
            0..3 => {
                life.end();
                suffer("killed routers").await;
                // The router of a cell comes back with its id, any other with a new one.
                self.start_router(
                    number,
                    if rng.random() { number + 1 } else { rng.random_range(1 << 32..1 << 62) },
                );
            }
            3..5 => {
                life.pause(time);
                suffer("paused routers").await;
            }
            5 => {
                self.cluster.hosts().into_iter().for_each(|host| self.network.part(host.0, node));
                suffer("routers without answers").await;
                self.network.heal();
            }
            6 => {
                clocks.set_error_ms(node, [-60_000, -3_000, 3_000, 60_000][rng.random_range(0..4)]);
                suffer("wrong clocks").await;
                clocks.set_error_ms(node, 0);
            }
            _ => {
                losses.set_percent(10);
                suffer("spells of lost answers").await;
                losses.set_percent(0);
            }
        }
    }

    pub async fn scan(&self, span: Span) -> Vec<Row> {
        let (mut rows, mut unread) = (Vec::new(), Some(span));
        while let Some(span) = unread {
            let page = self.db.scan(span, ScanOptions::default()).await.unwrap();
            rows.extend(page.rows);
            unread = page.resume;
        }
        rows
    }

    pub async fn descriptors(&self) -> Vec<Descriptor> {
        let rows = self.scan(reserved::descriptor_span()).await;
        rows.iter().map(|row| Descriptor::decode_checked(0, &row.value).unwrap()).collect()
    }

    /// The tables that are not dropped, with their ids.
    pub async fn tables(&self) -> Vec<(u32, TableDescriptor)> {
        let table = |descriptor: Descriptor| match descriptor.kind {
            Some(DescriptorKind::Table(table)) if !table.dropped => Some((descriptor.id, table)),
            _ => None,
        };
        self.descriptors().await.into_iter().filter_map(table).collect()
    }
}

/// Waits for a random time.
pub async fn think(rng: &mut StdRng, ms_max: u64) {
    sleep(Duration::from_millis(rng.random_range(0..=ms_max))).await;
}
