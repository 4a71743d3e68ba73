//! Notifications, and a queue that is built on them, while cells and routers suffer. Clocks are skewed except in seed 1.

use crate::client::Client;
use crate::world::{ONE_REGION, ROUTERS, THREE_REGIONS, World, simulate, think};
use futures::future::{LocalBoxFuture, join_all};
use futures::{FutureExt, join};
use kv::request::AdminSplit;
use kv::{Request, key};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use sim::cluster::OPEN;
use sim::conductor::Phase;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const USUAL_SEEDS: u64 = 4;
const FAULTS_FOR: Duration = Duration::from_secs(25);
/// A seed proves little unless more transactions than this commit under faults.
const FEW_COMMITS: usize = 10;
/// Faults can leave the cluster without a majority for a whole round, so a seed may take several.
const FAULT_ROUNDS_MAX: usize = 4;
/// For the cluster to heal, and for all that has committed to arrive.
const CALM_FOR: Duration = Duration::from_secs(40);
/// Its router is never harmed, so its listener must hear everything.
const SPARED: u64 = 2;
const IDS_PER_SENDER: u64 = 1_000_000;

fn run_seeds(story: for<'w> fn(&'w World, u64) -> LocalBoxFuture<'w, ()>) {
    for seed in sim::seeds::asked(USUAL_SEEDS) {
        println!("seed {seed}");
        let regions = if has_regions(seed) { THREE_REGIONS } else { ONE_REGION };
        simulate(seed, regions, move |world| story(world, seed).map(Ok).boxed_local()).unwrap();
    }
}

fn has_regions(seed: u64) -> bool {
    seed.is_multiple_of(4)
}

fn rng_of(seed: u64, actor: u64) -> StdRng {
    StdRng::seed_from_u64(seed * 100 + actor)
}

async fn set_up(world: &World, seed: u64, tables: &[&str]) -> Client {
    world.start_routers();
    let client = world.connect(SPARED, "judge").await;
    if has_regions(seed) {
        for change in ["SET PRIMARY REGION eu", "ADD REGION us", "ADD REGION ap"] {
            client.lines(&format!("ALTER DATABASE app {change}")).await;
        }
    }
    for table in tables {
        client.lines(&format!("CREATE TABLE {table}")).await;
    }
    client
}

/// Sends transactions through every router, and causes faults until enough of them have committed.
async fn send_under_faults(world: &World, seed: u64, transaction: fn(u64, &mut StdRng) -> String) {
    let commits = Cell::new(0);
    let senders = (0..ROUTERS).map(|router| send(world, router, rng_of(seed, router), transaction, &commits));
    let faults = async {
        let mut rng = rng_of(seed, ROUTERS);
        world.act.set(Phase::Faults);
        for _ in 0..FAULT_ROUNDS_MAX {
            do_harm(world, &mut rng).await;
            if commits.get() > FEW_COMMITS {
                break;
            }
        }
        world.act.set(Phase::Peace);
    };
    join!(join_all(senders), faults);
}

/// Harms routers for one round, and cuts the range of the notifications where they are being written.
async fn do_harm(world: &World, rng: &mut StdRng) {
    let until = Instant::now() + FAULTS_FOR;
    let routers = async {
        while Instant::now() < until {
            think(rng, 3_000).await;
            world.harm_router(rng.random_range(0..SPARED), rng).await;
        }
    };
    let splits = async {
        let lane = key::table_span(OPEN, key::TABLE_NOTIFICATION);
        while Instant::now() < until {
            sleep(FAULTS_FOR / 4).await;
            let options = txn::ScanOptions { reverse: true, keys_max: 1, ..Default::default() };
            for row in world.db.scan(lane.clone(), options).await.map(|page| page.rows).unwrap_or_default() {
                drop(world.db.send(vec![Request::AdminSplit(AdminSplit { key: row.key })], 5_000).await);
            }
        }
    };
    join!(routers, splits);
}

/// Runs `transaction` for one id after the other, and never again for the same. Counts the acknowledged commits.
async fn send(
    world: &World,
    router: u64,
    mut rng: StdRng,
    transaction: fn(u64, &mut StdRng) -> String,
    commits: &Cell<usize>,
) {
    let mut client = world.connect(router, "sender").await;
    for id in router * IDS_PER_SENDER.. {
        if world.act.phase() == Phase::Peace {
            return;
        }
        think(&mut rng, 300).await;
        if client.is_closed() {
            client = world.connect(router, "sender").await;
        }
        let sql = transaction(id, &mut rng);
        if client.run(&sql).await.is_err() {
            drop(client.run("ROLLBACK").await);
        } else if !sql.ends_with("ROLLBACK") {
            commits.set(commits.get() + 1);
        }
    }
}

async fn listening(world: &World, router: u64, channel: &str) -> Client {
    loop {
        let client = world.connect(router, "listener").await;
        if client.run(&format!("LISTEN {channel}")).await.is_ok() {
            return client;
        }
        sleep(Duration::from_millis(200)).await;
    }
}

async fn calm(world: &World) {
    while world.act.phase() != Phase::Peace {
        sleep(Duration::from_secs(1)).await;
    }
    sleep(CALM_FOR).await;
}

/// The ids that each connection of a listener has heard. It looks for each announced row at once.
async fn hear(world: &World, router: u64, mut client: Client) -> Vec<Vec<u64>> {
    let mut connections = vec![Vec::new()];
    let hearing = async {
        loop {
            while let Some(id) = client.next_heard().await {
                connections.last_mut().unwrap().push(id.parse().unwrap());
                if let Ok(rows) = client.run(&format!("SELECT id FROM events WHERE id = {id}")).await {
                    assert_eq!(rows.len(), 1, "row {id} is announced and not there");
                }
            }
            connections.push(Vec::new());
            client = listening(world, router, "events").await;
        }
    };
    tokio::select! {
        biased;
        () = calm(world) => {}
        () = hearing => {}
    }
    connections
}

fn announce_event(id: u64, rng: &mut StdRng) -> String {
    let (insert, notify) =
        (format!("INSERT INTO events (id) VALUES ({id})"), format!("NOTIFY events, '{id}'"));
    match rng.random_range(0..5) {
        0 => format!("BEGIN; {insert}; {notify}; ROLLBACK"),
        1 => format!(
            "BEGIN; SAVEPOINT p; NOTIFY events, '{}'; ROLLBACK TO p; {notify}; {insert}; COMMIT",
            u64::MAX
        ),
        2 => format!("BEGIN ISOLATION LEVEL READ COMMITTED; {insert}; {notify}; COMMIT"),
        _ => format!("{insert}; {notify}"),
    }
}

async fn events_story(world: &World, seed: u64) {
    let locality = if has_regions(seed) { "LOCALITY REGIONAL BY ROW" } else { "" };
    let judge = set_up(world, seed, &[&format!("events (id bigint PRIMARY KEY) {locality}")]).await;
    let clients = join_all((0..ROUTERS).map(|router| listening(world, router, "events"))).await;

    let listeners =
        join_all(clients.into_iter().zip(0..).map(|(client, router)| hear(world, router, client)));
    let (heard, ()) = join!(listeners, send_under_faults(world, seed, announce_event));

    let [all] = &heard[SPARED as usize][..] else { panic!("the spared listener has lost its connection") };
    let mut stored = Vec::new();
    for id in all {
        stored.extend(judge.lines(&format!("SELECT id FROM events WHERE id = {id}")).await);
    }
    let (id, table) = world.tables().await.pop().unwrap();
    let mut count = 0;
    for domicile in table.primary.domiciles() {
        count += world.scan(key::index_span(domicile, id, table.primary.id)).await.len();
    }
    assert!(count > FEW_COMMITS, "only {count} transactions have committed");
    assert_eq!(
        [all.len(), BTreeSet::from_iter(all).len(), stored.len()],
        [count; 3],
        "each commit is heard once"
    );

    // A silent region comes late, so only the order of each sender is the same everywhere.
    let groups = if has_regions(seed) { ROUTERS } else { 1 };
    for (part, group) in heard.iter().flatten().flat_map(|part| (0..groups).map(move |group| (part, group))) {
        let of_group = |ids: &[u64]| -> Vec<u64> {
            ids.iter().copied().filter(|id| id / IDS_PER_SENDER % groups == group).collect()
        };
        let (part, all) = (of_group(part), of_group(all));
        assert!(
            part.is_empty() || all.windows(part.len()).any(|run| run == part),
            "{part:?} is no run of {all:?}"
        );
    }
}

#[test]
fn all_listeners_hear_each_commit_once_and_in_one_order() {
    run_seeds(|world, seed| events_story(world, seed).boxed_local());
}

/// Takes one job. `false`: there is none that is free.
async fn take_job(client: &Client, worker: u64, turn: u64) -> Result<bool, crate::client::Error> {
    let rows = client.run("BEGIN; SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED").await?;
    let Some(id) = rows.first().and_then(|row| row.get(0)) else {
        return client.run("COMMIT").await.map(|_| false);
    };
    let work =
        format!("DELETE FROM jobs WHERE id = {id}; INSERT INTO done VALUES ({id}, {worker}, {turn}); COMMIT");
    client.run(&work).await.map(|_| true)
}

/// Works until the queue is empty, and then only when it is notified.
async fn work(world: &World, router: u64) {
    let mut client = listening(world, router, "jobs").await;
    for turn in 0.. {
        if client.is_closed() {
            client = listening(world, router, "jobs").await;
        }

        client.heard();
        match take_job(&client, router, turn).await {
            Ok(true) => {}
            Ok(false)
                if client.run("SELECT id FROM jobs LIMIT 1").await.is_ok_and(|rows| rows.is_empty()) =>
            {
                client.next_heard().await;
            }
            // The holder of a job may have died.
            Ok(false) | Err(_) => {
                drop(client.run("ROLLBACK").await);
                sleep(Duration::from_millis(300)).await;
            }
        }
    }
}

fn add_job(id: u64, _: &mut StdRng) -> String {
    format!("INSERT INTO jobs VALUES ({id}); INSERT INTO added VALUES ({id}); NOTIFY jobs")
}

async fn queue_story(world: &World, seed: u64) {
    let tables = [
        "jobs (id bigint PRIMARY KEY)",
        "added (id bigint PRIMARY KEY)",
        "done (id bigint, worker int, turn int, PRIMARY KEY (id, worker, turn))",
    ];
    let judge = set_up(world, seed, &tables).await;

    let producing = async {
        send_under_faults(world, seed, add_job).await;
        sleep(CALM_FOR).await;

        // By now all workers wait for a notification.
        judge.lines(&add_job(ROUTERS * IDS_PER_SENDER, &mut rng_of(seed, 0))).await;
        sleep(Duration::from_secs(10)).await;
    };
    let working = timeout(Duration::from_secs(600), join_all((0..ROUTERS).map(|router| work(world, router))));
    tokio::select! {
        biased;
        () = producing => {}
        _ = working => panic!("the producers do not end"),
    }

    let mut added = judge.lines("SELECT id FROM added LIMIT 1000").await;
    let mut done = judge.lines("SELECT id FROM done LIMIT 1000").await;
    assert!((10..1_000).contains(&added.len()), "{} jobs were added", added.len());

    added.sort();
    done.sort();
    assert_eq!(done, added);
}

#[test]
fn a_queue_on_skip_locked_and_listen_loses_and_doubles_no_job() {
    run_seeds(|world, seed| queue_story(world, seed).boxed_local());
}
