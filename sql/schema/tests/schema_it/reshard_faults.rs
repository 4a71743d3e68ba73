//! Two interleaved tables are resharded again and again while they are written, and while routers and cells fail.
//!
//! A comparison that finds a difference fails the run, as every internal error does. `SEEDS=N`, `FIRST=N` and `SEED=N` choose seeds.

use crate::client::Client;
use crate::script::TABLES;
use crate::story::{scale_down, steer_jobs};
use crate::verdict;
use crate::world::{ONE_REGION, ROUTERS, THREE_REGIONS, World, simulate, think};
use crate::writer::Writer;
use futures::future::join_all;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use sim::conductor::Phase;
use std::cell::Cell;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const USUAL_SEEDS: u64 = 2;
const FAULTS_FOR: Duration = Duration::from_secs(40);
const ATTEMPTS_MAX: usize = 3;

const SETUP: [&str; 5] = [
    "CREATE POLICY MODULE spread FROM BUILTIN 'hash-buckets' WITH (buckets = 4)",
    "CREATE TABLE t0 (id int PRIMARY KEY, n int NOT NULL, u int, p int, land text NOT NULL)",
    "CREATE TABLE t1 (id int PRIMARY KEY, n int NOT NULL, u int, p int, land text NOT NULL) INTERLEAVE IN t0",
    "CREATE INDEX ON t0 (n)",
    "ALTER TABLE t1 ADD UNIQUE (n) DEFERRABLE INITIALLY DEFERRED",
];

/// The rows then lie where only one of the three routers may read them.
const RESTRICTED: [&str; 3] = [
    "ALTER DATABASE app SET PRIMARY REGION \"us\"",
    "ALTER DATABASE app ADD REGION \"eu\"",
    "ALTER DATABASE app PLACEMENT RESTRICTED",
];

/// It leaves the tables as it has found them.
const ROUND: [&str; 10] = [
    "ALTER TABLE t0 SET SHARD BY spread(id) REST BEFORE SWITCH",
    "ALTER TABLE t1 RESHARD SWITCH",
    "ALTER TABLE t0 RESHARD VERIFY",
    "ALTER TABLE t0 RESHARD REVERSE",
    "ALTER TABLE t0 SET SHARD BY spread(id)",
    "ALTER POLICY MODULE spread REPLACE FROM BUILTIN 'hash-buckets' WITH (buckets = 7) REST BEFORE COMPLETE",
    "ALTER POLICY MODULE spread RESHARD VERIFY",
    "ALTER POLICY MODULE spread RESHARD CANCEL",
    "ALTER TABLE t1 DROP SHARD BY REST BEFORE COMPLETE",
    "ALTER TABLE t0 DROP SHARD BY",
];

#[test]
fn reshards_lose_no_write_under_faults() {
    for seed in sim::seeds::asked(USUAL_SEEDS) {
        let regions = if seed.is_multiple_of(2) { THREE_REGIONS } else { ONE_REGION };
        let told = simulate(seed, regions, move |world| {
            Box::pin(async move {
                tell(world, seed).await;
                Ok(())
            })
        });
        told.unwrap_or_else(|failure| panic!("seed {seed}: {failure}"));
    }
}

async fn tell(world: &World, seed: u64) {
    world.tuning.lock().options = Some(scale_down);
    world.start_routers();
    let client = world.connect(0, "setup").await;
    for sql in RESTRICTED.iter().filter(|_| seed.is_multiple_of(2)).chain(&SETUP) {
        client.lines(sql).await;
    }

    let mut rng = StdRng::seed_from_u64(!seed);
    let mut fork = || StdRng::seed_from_u64(rng.random());
    let mut writers: Vec<Writer> = (1..=ROUTERS as u32).map(Writer::new).collect();
    let is_over = Cell::new(false);
    let writing = (0..).zip(&mut writers).map(|(router, own)| write(world, router, own, fork(), &is_over));
    let writing = join_all(writing.collect::<Vec<_>>());

    let rngs = [fork(), fork(), fork()];
    let changing = async {
        let [first, second, third] = rngs;
        tokio::join!(reshard(world, seed % ROUTERS, first), harm(world, seed, second), steer(world, third));
        finish(world).await;
        is_over.set(true);
    };
    tokio::join!(writing, changing);

    for (router, writer) in (0..).zip(&writers) {
        writer.verify_all(world, &world.connect(router, "judge").await).await.unwrap();
    }
    let judge = world.connect(0, "judge").await;
    assert_eq!(judge.problems(&TABLES.join(", ")).await.unwrap(), [""; 0]);
    assert_eq!(schema::check_catalog(&world.db).await.unwrap(), [""; 0]);
}

async fn reconnected(world: &World, client: Client, router: u64, name: &str) -> Client {
    if client.is_closed() { world.connect(router, name).await } else { client }
}

async fn write(world: &World, router: u64, writer: &mut Writer, mut rng: StdRng, is_over: &Cell<bool>) {
    let mut client = world.connect(router, "writer").await;
    while !is_over.get() {
        think(&mut rng, 300).await;
        client = reconnected(world, client, router, "writer").await;
        writer.step(world, &client, &mut rng).await;
    }
}

/// A statement may fail, and the next ones then meet another stage than they were meant for.
async fn reshard(world: &World, router: u64, mut rng: StdRng) {
    let mut client = world.connect(router, "changer").await;
    for sql in ROUND.into_iter().cycle().take_while(|_| world.act.phase() != Phase::Peace) {
        for _ in 0..ATTEMPTS_MAX {
            think(&mut rng, 600).await;
            client = reconnected(world, client, router, "changer").await;
            if client.run(sql).await.is_ok() {
                break;
            }
        }
    }
}

async fn harm(world: &World, seed: u64, mut rng: StdRng) {
    let until = Instant::now() + FAULTS_FOR;
    while Instant::now() < until && world.cluster.failure().is_none() {
        think(&mut rng, 4_000).await;
        world.act.set(Phase::Faults);
        let victim = if rng.random() { seed % ROUTERS } else { rng.random_range(0..ROUTERS) };
        world.harm_router(victim, &mut rng).await;
    }
    world.act.set(Phase::Peace);
}

/// Pauses, resumes and cancels jobs.
async fn steer(world: &World, mut rng: StdRng) {
    while world.act.phase() != Phase::Peace {
        think(&mut rng, 6_000).await;
        steer_jobs(world, &world.connect(0, "operator").await, &mut rng).await;
    }
}

/// Brings to its end what the faults have left. A whole round must then succeed, beside the writers.
async fn finish(world: &World) {
    let (mut client, mut rng) = (world.connect(0, "finisher").await, StdRng::seed_from_u64(0));
    while !(world.cluster.all_serve() && verdict::unfinished(world).await.is_empty()) {
        client = reconnected(world, client, 0, "finisher").await;
        steer_jobs(world, &client, &mut rng).await;
        drop(client.run("ALTER TABLE t0 RESHARD COMPLETE").await);
        sleep(Duration::from_secs(1)).await;
    }

    let reset = "ALTER POLICY MODULE spread REPLACE FROM BUILTIN 'hash-buckets' WITH (buckets = 4)";
    for sql in ["ALTER TABLE t0 DROP SHARD BY", reset].into_iter().chain(ROUND) {
        client.lines(sql).await;
    }
    assert_eq!(verdict::unfinished(world).await, [""; 0]);
}
