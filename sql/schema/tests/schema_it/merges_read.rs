//! Merges beside all that reads a range without its lease: followers, the reads of a backup, and columnar copies. Each must give the rows.

use crate::changes_read::{Rows, TABLE, TRAIL_AFTER, any_options, now, replay_in_order, row, scan_at, table};
use crate::world::{ONE_REGION, World, simulate, simulate_with, think};
use catalog::{reserved, wishes::WishRow};
use futures::{future::join_all, join};
use kv::{Request, Span, Timestamp, changes::Changes};
use prost::Message;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use sim::{
    cluster::OPEN,
    columns::{KeepingCopies, STRETCHES},
    conductor::Phase,
    merges::{MERGES, Merger},
    programs,
    story::Failure,
    tally::Counts,
};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};
use txn::{ChangesAt, ChangesOptions, Db, TxnError, TxnOptions};

const USUAL_SEEDS: u64 = 3;
const ROWS: u32 = 40;
const FAULTS_FOR: Duration = Duration::from_secs(15);
/// Merges and readers go on for so long without faults.
const PEACE_FOR: Duration = Duration::from_secs(10);
const READ_MS: u64 = 1_000;

/// Some transactions keep their intents over a merge.
async fn write(db: &Db, rng: &mut StdRng) -> Result<(), TxnError> {
    let txn = db.begin(TxnOptions { lock_timeout_ms: 500, ..Default::default() });
    txn.delete(row(rng.random_range(0..ROWS))).await?;
    for _ in 0..2 {
        txn.put(row(rng.random_range(0..ROWS)), rng.random::<u64>().to_be_bytes().to_vec()).await?;
    }

    if rng.random_range(0..8) == 0 {
        txn.flush().await?;
        think(rng, 2_000).await;
    }
    txn.commit().await.map(drop)
}

/// Fills the table, and has the placement driver give each of its replicas a copy.
async fn prepare(db: &Db) -> Result<(), TxnError> {
    for n in 0..ROWS {
        db.put(row(n), "first").await?;
    }

    let mut wish =
        WishRow { table_id: TABLE, primary_id: 1, primary_domicile_ids: vec![OPEN.0], ..Default::default() };
    wish.wishes.columnar_replicas = 3;
    db.put(reserved::wish_key(TABLE), wish.encode_to_vec()).await
}

/// Reads the table from a follower's rows or from its copies, at a time of the last seconds. `None`: somebody did not answer.
async fn read_without_lease(db: &Db, rng: &mut StdRng) -> Option<(&'static str, Timestamp, Rows)> {
    let at = now(db).saturating_sub_ns(rng.random_range(0..6_000_000_000));
    let follower_read = rng.random_range(0..3) == 0;
    let txn = db.begin(TxnOptions {
        start: Some(at),
        follower_read,
        lock_timeout_ms: READ_MS,
        statement_timeout_ms: READ_MS,
        ..Default::default()
    });

    let (who, rows) = match follower_read {
        true => ("a follower", programs::scan(&txn, table()).await),
        false => ("a columnar copy", programs::scan_columns(&txn, table()).await),
    };
    Some((who, at, rows.ok()?.into_iter().collect()))
}

async fn story(world: &World, seed: u64) -> Result<Counts, String> {
    let db = &world.db;
    prepare(db).await.map_err(|error| error.to_string())?;
    sleep(TRAIL_AFTER).await;

    let until = Instant::now() + FAULTS_FOR + PEACE_FOR;
    let rng_of = |actor: u64| StdRng::seed_from_u64(seed * 100 + actor);
    let faults = async {
        world.act.set(Phase::Faults);
        sleep(FAULTS_FOR).await;
        world.act.set(Phase::Peace);
    };
    let merges = async {
        let merger = Merger { cluster: &world.cluster, db };
        drop(timeout(FAULTS_FOR + PEACE_FOR, merger.work(|rng| row(rng.random_range(1..ROWS)))).await);
    };
    let writers = join_all((0..2).map(|writer| async move {
        let mut rng = rng_of(writer);
        while Instant::now() < until {
            think(&mut rng, 200).await;
            drop(write(db, &mut rng).await);
        }
    }));
    let scans = async {
        let (mut rng, mut seen) = (rng_of(8), Vec::new());
        while Instant::now() < until {
            think(&mut rng, 600).await;
            seen.extend(read_without_lease(db, &mut rng).await);
        }
        seen
    };
    // The first layer is a full backup, and the others are incremental.
    let backup = async {
        let (mut rng, mut seen, mut rows, mut from) = (rng_of(9), Vec::new(), Rows::new(), Timestamp::ZERO);
        while Instant::now() < until {
            think(&mut rng, 1_500).await;
            let to = now(db);
            replay_in_order(db, &mut rows, (from, to), any_options(&mut rng)).await?;
            seen.push(("a backup", to, rows.clone()));
            from = to;
        }
        Ok::<_, String>(seen)
    };

    let ((), (), _, scanned, backed_up) = join!(faults, merges, writers, scans, backup);
    for (who, at, rows) in scanned.into_iter().chain(backed_up?) {
        if scan_at(db, at).await != rows {
            return Err(format!("{who} has other rows at {at} than the leaseholders"));
        }
    }
    Ok(world.cluster.tally.counts())
}

#[test]
fn followers_backups_and_copies_have_the_rows_while_ranges_merge_and_cells_crash() {
    let (seeds, mut counts) = (sim::seeds::asked(USUAL_SEEDS), Counts::new());
    let is_whole = seeds.end - seeds.start >= USUAL_SEEDS;
    for seed in seeds {
        let ran = simulate_with(seed, ONE_REGION, Arc::new(KeepingCopies::default()), move |world| {
            Box::pin(async move { story(world, seed).await.map_err(Failure::Wrong) })
        });
        counts.extend(ran.unwrap_or_else(|failure| panic!("seed {seed}: {failure}")));
    }

    for kind in [MERGES, STRETCHES] {
        assert!(!is_whole || counts.contains_key(kind), "there were no {kind}");
    }
}

/// Writes a row on the right while the left range keeps a trail. Says whether the merged range names it among its changes.
async fn tells_of_absorbed_write(world: &World) -> bool {
    let (db, border) = (&world.db, row(ROWS / 2));
    db.put(row(0), "first").await.unwrap();
    sleep(TRAIL_AFTER).await;

    let from = now(db);
    db.send(vec![Request::cut(border.clone(), Some(from.add_ns(5_000_000_000)))], 5_000).await.unwrap();
    db.put(row(ROWS), "right").await.unwrap();
    let changes_of = async |n: u32| {
        let ask =
            Changes { span: Span::new(row(n), row(n + 1)), from, is_followed: true, ..Default::default() };
        db.changes(&ask, ChangesAt::Exactly(now(db)), ChangesOptions::default()).await.unwrap().versions.len()
    };

    while world.cluster.newest_ranges().values().any(|range| range.span.start == border) {
        changes_of(0).await;
        sleep(Duration::from_millis(200)).await;
    }
    changes_of(ROWS).await == 1
}

#[test]
fn finds_a_merge_that_keeps_the_trail_of_the_left_range() {
    let tells = |seed: u64, is_planted: bool| {
        let ran = simulate(seed, ONE_REGION, move |world| {
            world.cluster.faults.set_merge_keeps_trail(is_planted);
            Box::pin(async move { Ok(tells_of_absorbed_write(world).await) })
        });
        ran.unwrap()
    };
    let seed = (1..5).find(|seed| !tells(*seed, true)).expect("no seed has found the fault");
    assert!(tells(seed, false), "seed {seed} is wrong without the fault too");
}
