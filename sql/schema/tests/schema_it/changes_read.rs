//! The request `Changes`: its pages, replayed into a map, equal a scan at each time up to which they were final. The same
//! for `ChangesReader`.

use crate::world::{ONE_REGION, World, in_peace, simulate, think};
use futures::{future::join_all, join};
use kv::changes::Changes;
use kv::request::{AdminSplit, Ingest};
use kv::{Bytes, Key, Request, Span, Timestamp, key};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use sim::{cluster::OPEN, conductor::Phase, merges::Merger, story::Failure};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use txn::{Awaited, ChangesAt, ChangesOptions, ChangesReader, ChangesSource, ReaderOptions};
use txn::{Db, ScanOptions, TxnError, TxnOptions};

const USUAL_SEEDS: u64 = 4;
const FAULTS_FOR: Duration = Duration::from_secs(30);
/// A new range takes its newest version to lie half a minute ahead, and so long its trail is of no use.
pub const TRAIL_AFTER: Duration = Duration::from_secs(40);
pub const TABLE: u32 = 900;
const HOT_KEYS: u32 = 40;
/// More than a transaction buffers, so they lie as pages of intents.
const LARGE_KEYS: u32 = 5_000;

pub type Rows = BTreeMap<Key, Bytes>;

pub fn row(n: u32) -> Key {
    [&key::index_prefix(OPEN, TABLE, 1)[..], &n.to_be_bytes()].concat().into()
}

pub fn table() -> Span {
    key::index_span(OPEN, TABLE, 1)
}

pub fn now(db: &Db) -> Timestamp {
    db.clock().now().to_timestamp()
}

/// Some transactions keep their intents for seconds, and some of these roll back.
pub async fn write(db: &Db, rng: &mut StdRng) -> Result<(), TxnError> {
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
        keeps_references: false,
        logs_only: false,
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

/// As `replay`, by a reader that gets the table as two spans.
pub async fn replay_in_order(
    db: &Db,
    rows: &mut Rows,
    (from, to): (Timestamp, Timestamp),
    options: ReaderOptions,
) -> Result<(), String> {
    let spans = vec![Span::new(row(HOT_KEYS / 3), table().end), Span::new(table().start, row(HOT_KEYS / 3))];
    let (mut reader, mut last) = (ChangesReader::new(db.clone(), spans, from, to, options), None);
    loop {
        let page = match reader.next_page().await {
            Ok(Some(page)) => page,
            Ok(None) => return Ok(()),
            Err(_) => {
                sleep(Duration::from_millis(200)).await;
                continue;
            }
        };

        for version in page {
            let place = Some((version.key.clone(), version.at));
            if place <= last || version.at <= from || version.at > to {
                return Err(format!("{version:?} follows {last:?} in ({from}, {to}]"));
            }
            last = place;
            match version.value {
                Some(value) => rows.insert(version.key, value),
                None => rows.remove(&version.key),
            };
        }
    }
}

pub fn any_options(rng: &mut StdRng) -> ReaderOptions {
    ReaderOptions {
        source: if rng.random() { ChangesSource::NearReplicas } else { ChangesSource::Leaseholders },
        newest_only: rng.random_range(0..3) == 0,
        joins_spans: rng.random(),
        pages: ChangesOptions {
            versions_max: [100, 2_000, 0][rng.random_range(0..3)],
            timeout_ms: 3_000,
            ask_after: Duration::from_secs(2),
            push_after: Duration::from_secs(4),
            ..Default::default()
        },
        ..Default::default()
    }
}

fn from_near_replicas() -> ReaderOptions {
    ReaderOptions { source: ChangesSource::NearReplicas, ..Default::default() }
}

pub async fn scan_at(db: &Db, at: Timestamp) -> Rows {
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
    world.db.put(row(0), "first").await.map_err(|error| error.to_string())?;
    sleep(TRAIL_AFTER).await;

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
    let merges = async {
        if seed.is_multiple_of(2) {
            let merger = Merger { cluster: &world.cluster, db };
            drop(timeout(FAULTS_FOR, merger.work(|rng| row(rng.random_range(1..2 * HOT_KEYS)))).await);
        }
    };
    let reader = async {
        // A scan would push the writers, so the comparisons wait until the end.
        let (mut rng, mut states, mut rows, mut from) = (rng_of(9), Vec::new(), Rows::new(), Timestamp::ZERO);
        while Instant::now() < until + FAULTS_FOR / 2 {
            think(&mut rng, 1_500).await;
            let to = now(db);
            match rng.random_range(0..3) {
                0 => replay_in_order(db, &mut rows, (from, to), any_options(&mut rng)).await?,
                _ => replay(db, &mut rows, (from, to), &mut rng).await?,
            }
            states.push((to, rows.clone()));
            from = to;
        }
        Ok::<_, String>(states)
    };

    let states = join!(writers, splits, merges, reader).3?;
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
fn changes_add_up_to_the_rows_under_crashes_splits_merges_and_large_transactions() {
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

/// Follows a range that gets its rows as blocks, and says whether the changes have added up to them.
async fn follows_blocks(world: &World) -> bool {
    let (db, mut rows, mut from) = (&world.db, Rows::new(), Timestamp::ZERO);
    db.allow_fast_writes();
    db.put(row(0), "first").await.unwrap();
    sleep(TRAIL_AFTER).await;

    for round in 1..8u32 {
        // Of the larger ones the trail notes only the span.
        let value = Bytes::from(vec![round as u8; if round % 2 == 1 { 2_000 } else { 10 }]);
        let (keys, at): (Vec<Key>, _) = ((round * 30..round * 30 + 50).map(row).collect(), now(db));
        db.ingest(Ingest::new(keys.iter().map(|key| (key, &value)), at).unwrap(), at).await.unwrap();

        let to = now(db);
        replay_in_order(db, &mut rows, (from, to), from_near_replicas()).await.unwrap();
        from = to;
    }
    assert!(world.cluster.changes_from_trails() > 0);
    rows == scan_at(db, from).await
}

#[test]
fn the_trail_knows_of_blocks() {
    in_peace(ONE_REGION, async |world| assert!(follows_blocks(world).await));
}

#[test]
fn finds_a_trail_that_misses_blocks() {
    in_peace(ONE_REGION, async |world| {
        world.cluster.faults.set_trail_misses_blocks(true);
        assert!(!follows_blocks(world).await);
    });
}

#[test]
fn a_reader_keeps_the_order_of_keys_that_have_more_versions_than_a_page() {
    in_peace(ONE_REGION, async |world| {
        let (db, from) = (&world.db, now(&world.db));
        let mut written = Vec::new();
        for n in [5, 1, 5, 9, 5, 5, 9, 9, 5, 2] {
            db.put(row(n), "value").await.unwrap();
            written.push(row(n));
        }

        // Row 2 lies between the spans.
        written.retain(|key| *key != row(2));
        written.sort();

        let spans = vec![Span::new(row(0), row(2)), Span::new(row(3), row(20))];
        let pages = ChangesOptions { versions_max: 2, ..Default::default() };
        let mut reader = ChangesReader::new(
            db.clone(),
            spans,
            from,
            now(db),
            ReaderOptions { pages, ..Default::default() },
        );
        let mut read = Vec::new();
        while let Some(page) = reader.next_page().await.unwrap() {
            read.extend(page.into_iter().map(|version| (version.key, version.at)));
        }
        assert!(read.is_sorted_by(|a, b| a < b));
        assert_eq!(Vec::from_iter(read.into_iter().map(|(key, _)| key)), written);
    });
}

#[test]
fn a_reader_names_the_oldest_transaction_in_its_way_and_gets_past_any_number() {
    in_peace(ONE_REGION, async |world| {
        let (db, from, mut open) = (&world.db, now(&world.db), Vec::new());
        for n in 0..40 {
            let txn = db.begin(TxnOptions::default());
            txn.put(row(n), "open").await.unwrap();
            txn.flush().await.unwrap();
            open.push(txn);
        }
        db.put(row(99), "committed").await.unwrap();

        let options = from_near_replicas();
        let mut reader = ChangesReader::new(db.clone(), vec![table()], from, now(db), options.clone());
        let names_oldest = async {
            loop {
                let awaited = options.hindered.get().map(|hindrance| (hindrance.table_id, hindrance.awaited));
                if matches!(awaited, Some((TABLE, Awaited::Transaction { id, .. })) if id == open[0].id()) {
                    break;
                }
                sleep(Duration::from_millis(100)).await;
            }
        };
        let (page, ()) = join!(reader.next_page(), names_oldest);

        assert_eq!(Vec::from_iter(page.unwrap().unwrap().into_iter().map(|version| version.key)), [row(99)]);
        assert_eq!(options.hindered.get(), None);
        for txn in open {
            txn.commit().await.unwrap();
        }
    });
}

#[test]
fn a_range_that_falls_idle_within_a_window_closes_it_for_a_reader() {
    in_peace(ONE_REGION, async |world| {
        let (db, mut rows) = (&world.db, Rows::new());
        let from = now(db);
        sleep(Duration::from_secs(5)).await;
        db.put(row(0), "value").await.unwrap();
        sleep(Duration::from_secs(1)).await;

        // After 15 s the reader would ask the leaseholder.
        let read = replay_in_order(db, &mut rows, (from, now(db)), from_near_replicas());
        timeout(Duration::from_secs(14), read).await.expect("the leader hears of the reader").unwrap();
        assert!(rows.contains_key(&row(0)));
    });
}

#[test]
fn a_reader_waits_for_all_sleeping_ranges_at_once_and_wakes_none() {
    const RANGES: u32 = 16;
    in_peace(ONE_REGION, async |world| {
        let db = &world.db;
        for n in 0..RANGES {
            while db.send(vec![Request::AdminSplit(AdminSplit { key: row(n) })], 5_000).await.is_err() {
                sleep(Duration::from_millis(200)).await;
            }
            db.put(row(n), "value").await.unwrap();
        }
        let all_sleep = || (0..RANGES).all(|n| world.cluster.is_asleep(&row(n)));
        sleep(2 * TRAIL_AFTER).await;
        while !all_sleep() {
            sleep(TRAIL_AFTER).await;
        }

        // One after the other they would take a roll call each.
        let (mut rows, mut from) = (Rows::new(), now(db));
        for _ in 0..3 {
            sleep(Duration::from_secs(5)).await;
            let to = now(db);
            let read = replay_in_order(db, &mut rows, (from, to), from_near_replicas());
            timeout(Duration::from_secs(20), read).await.expect("the ranges close together").unwrap();
            assert!(all_sleep());
            from = to;
        }
    });
}
