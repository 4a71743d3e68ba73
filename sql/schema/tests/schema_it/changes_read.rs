//! The request `Changes`: its pages, replayed into a map, equal a scan at each time up to which they were final.

use crate::world::{ONE_REGION, World, in_peace, simulate, think};
use futures::{future::join_all, join};
use kv::changes::Changes;
use kv::request::AdminSplit;
use kv::{Bytes, Key, Request, Span, Timestamp, key};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use sim::{cluster::OPEN, conductor::Phase, story::Failure};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use txn::{ChangesAt, ChangesOptions, Db, ScanOptions, TxnError, TxnOptions};

const USUAL_SEEDS: u64 = 4;
const FAULTS_FOR: Duration = Duration::from_secs(30);
const TABLE: u32 = 900;
const HOT_KEYS: u32 = 40;
/// More than a transaction buffers, so they lie as pages of intents.
const LARGE_KEYS: u32 = 5_000;

type Rows = BTreeMap<Key, Bytes>;

fn row(n: u32) -> Key {
    [&key::index_prefix(OPEN, TABLE, 1)[..], &n.to_be_bytes()].concat().into()
}

fn table() -> Span {
    key::index_span(OPEN, TABLE, 1)
}

fn now(db: &Db) -> Timestamp {
    db.clock().now().to_timestamp()
}

/// Some transactions keep their intents for seconds, and some of these roll back.
async fn write(db: &Db, rng: &mut StdRng) -> Result<(), TxnError> {
    let txn = db.begin(TxnOptions { lock_timeout_ms: 500, ..Default::default() });
    let keys: Vec<u32> = match rng.random_range(0..40) {
        0 => (HOT_KEYS..LARGE_KEYS).collect(),
        _ => (0..rng.random_range(1..4)).map(|_| rng.random_range(0..HOT_KEYS)).collect(),
    };
    for n in keys {
        match rng.random_range(0..4) {
            0 => txn.delete(row(n)).await?,
            _ => txn.put(row(n), rng.random::<u64>().to_be_bytes().to_vec()).await?,
        }
    }

    if rng.random_range(0..8) == 0 {
        txn.flush().await?;
        think(rng, 7_000).await;
        if rng.random_range(0..3) == 0 {
            txn.rollback().await;
            return Ok(());
        }
    }
    txn.commit().await.map(drop)
}

/// Applies all changes of the table in `(from, to]`, by pages of random sizes from any replica or from the leaseholder.
async fn replay(
    db: &Db,
    rows: &mut Rows,
    (from, to): (Timestamp, Timestamp),
    rng: &mut StdRng,
) -> Result<(), String> {
    let (newest_only, is_closed) = (rng.random_range(0..3) == 0, rng.random());
    let mut unread = vec![Changes {
        span: table(),
        from,
        newest_only,
        with_previous: true,
        is_followed: true,
        passed: Vec::new(),
    }];
    while let Some(ask) = unread.pop() {
        let options = ChangesOptions {
            versions_max: [1, 3, 2_000, 0][rng.random_range(0..4)],
            timeout_ms: 3_000,
            ask_after: Duration::from_secs(2),
            push_after: Duration::from_secs(4),
            ..Default::default()
        };
        let at = if is_closed { ChangesAt::Closed(to) } else { ChangesAt::Exactly(to) };
        let Ok(page) = db.changes(&ask, at, options).await else {
            unread.push(ask);
            sleep(Duration::from_millis(200)).await;
            continue;
        };

        if page.resolved == ask.from {
            sleep(Duration::from_millis(200)).await;
        }
        unread.extend(page.rest(&ask, to));
        for version in page.versions {
            let before = match &version.value {
                Some(value) => rows.insert(version.key.clone(), value.clone()),
                None => rows.remove(&version.key),
            };
            if before != version.previous || version.at <= ask.from || version.at > page.resolved {
                return Err(format!("{version:?} follows {before:?} in ({}, {}]", ask.from, page.resolved));
            }
        }
    }
    Ok(())
}

async fn scan_at(db: &Db, at: Timestamp) -> Rows {
    loop {
        let txn = db.begin(TxnOptions { start: Some(at), ..Default::default() });
        match txn.scan(table(), ScanOptions::default()).await {
            Ok(page) if page.resume.is_none() => {
                return page.rows.into_iter().map(|r| (r.key, r.value)).collect();
            }
            _ => sleep(Duration::from_millis(200)).await,
        }
    }
}

async fn story(world: &World, seed: u64) -> Result<(), String> {
    let (db, until) = (&world.db, Instant::now() + FAULTS_FOR);
    let rng_of = |actor: u64| StdRng::seed_from_u64(seed * 100 + actor);
    world.act.set(Phase::Faults);

    let writers = join_all((0..3).map(|writer| async move {
        let mut rng = rng_of(writer);
        while Instant::now() < until {
            think(&mut rng, 100).await;
            drop(write(db, &mut rng).await);
        }
    }));
    let splits = async {
        for n in [HOT_KEYS / 2, LARGE_KEYS / 2, HOT_KEYS / 4] {
            sleep(FAULTS_FOR / 3).await;
            drop(db.send(vec![Request::AdminSplit(AdminSplit { key: row(n) })], 5_000).await);
        }
        world.act.set(Phase::Peace);
    };
    let reader = async {
        // A scan would push the writers, so the comparisons wait until the end.
        let (mut rng, mut states, mut rows, mut from) = (rng_of(9), Vec::new(), Rows::new(), Timestamp::ZERO);
        while Instant::now() < until + FAULTS_FOR / 2 {
            think(&mut rng, 1_500).await;
            let to = now(db);
            replay(db, &mut rows, (from, to), &mut rng).await?;
            states.push((to, rows.clone()));
            from = to;
        }
        Ok::<_, String>(states)
    };

    let states = join!(writers, splits, reader).2?;
    assert!(states.last().is_some_and(|(_, rows)| !rows.is_empty()), "nothing was written");
    for (at, rows) in states {
        if scan_at(db, at).await != rows {
            return Err(format!("the changes up to {at} do not add up to the rows"));
        }
    }
    Ok(())
}

fn run(seed: u64, plant: fn(&World)) -> Result<(), Failure> {
    simulate(seed, ONE_REGION, move |world| {
        plant(world);
        Box::pin(async move { story(world, seed).await.map_err(Failure::Wrong) })
    })
}

#[test]
fn changes_add_up_to_the_rows_under_crashes_splits_and_large_transactions() {
    for seed in sim::seeds::asked(USUAL_SEEDS) {
        run(seed, |_| ()).unwrap_or_else(|failure| panic!("seed {seed}: {failure}"));
    }
}

#[test]
fn finds_changes_that_ignore_an_intent() {
    assert!((1..20).any(|seed| {
        let ran = run(seed, |world| world.cluster.faults.set_changes_past_intents(true));
        matches!(ran, Err(Failure::Wrong(what)) if what.contains("follows") || what.contains("do not add up"))
    }));
}

#[test]
fn a_range_sleeps_while_its_changes_are_followed() {
    in_peace(ONE_REGION, async |world| {
        let (db, mut from) = (&world.db, Timestamp::ZERO);
        db.put(row(1), "value").await.unwrap();

        let mut versions = 0;
        for second in 0..120 {
            let ask = Changes { span: table(), from, ..Default::default() };
            let page = db.changes(&ask, ChangesAt::Closed(now(db)), ChangesOptions::default()).await.unwrap();
            (from, versions) = (page.resolved, versions + page.versions.len());

            if second >= 30 {
                assert!(world.cluster.is_asleep(&row(1)), "second {second}");
                assert!(from.add_ns(12_000_000_000) > now(db), "second {second}: final only up to {from}");
            }
            sleep(Duration::from_secs(1)).await;
        }
        assert_eq!(versions, 1);
    });
}
