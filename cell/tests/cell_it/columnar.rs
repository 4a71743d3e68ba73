//! A columnar copy gives the answer of the rows, whatever happens to the rows, to the range and to its files.

use crate::columnar_toy::{HISTORY, ROWS, Toy, both_ways, by_program, table, value};
use crate::raft_cluster::{key, until};
use crate::wishes::range_of;
use cell::{
    faults::Faults,
    node::{Cell, DISK_RESERVE_BYTES},
};
use kv::{
    Request, Span, Timestamp,
    report::CopyObstacle,
    request::{AdminSplit, AdminTransferLease},
    reshape::{Absorb, Order, Reshape},
};
use runtime::{Entropy, SeededEntropy};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::sleep;
use txn::{Db, Transaction, TxnError, TxnOptions};

/// Inserts, changes or deletes a few rows.
async fn write_some(txn: &Transaction, random: &SeededEntropy) -> Result<(), TxnError> {
    for _ in 0..=random.below(4) {
        let row = key(random.below(ROWS * 2 + 20));
        match random.below(3) {
            0 => txn.delete(row).await?,
            _ => txn.put(row, value(random.below(ROWS))).await?,
        }
    }
    txn.flush().await
}

/// Its intents lie there for a while, and some are never committed.
async fn write_for_ever(db: Db, random: SeededEntropy) {
    loop {
        let txn = db.begin(Default::default());
        let is_written = write_some(&txn, &random).await.is_ok();
        sleep(Duration::from_millis(random.below(if random.below(10) == 0 { 5_000 } else { 300 }))).await;
        if !is_written || random.below(5) == 0 || txn.commit().await.is_err() {
            txn.rollback().await;
        }
    }
}

/// Reads a span both ways: in the past, in the present, or beside own writes of which some are taken back.
async fn compare(toy: &Toy, random: &SeededEntropy, seed: u64) -> Result<(), TxnError> {
    let kind = random.below(3);
    let past = Timestamp::new(toy.cells.now().wall_ns - random.below(4_000_000_000), 0);
    let txn = toy.db.begin(TxnOptions { start: (kind == 0).then_some(past), ..Default::default() });
    let from = random.below(ROWS * 2);
    let span =
        if random.below(2) == 0 { table() } else { Span::new(key(from), key(from + 1 + random.below(ROWS))) };

    let read = async {
        if kind == 1 {
            write_some(&txn, random).await?;
            let savepoint = txn.savepoint();
            write_some(&txn, random).await?;
            txn.rollback_to(savepoint)?;
        }
        both_ways(&txn, span).await
    };
    let read = read.await;
    txn.rollback().await;
    read.map(|[by_columns, by_rows]| assert_eq!(by_columns, by_rows, "seed {seed}, kind {kind}"))
}

#[tokio::test(start_paused = true)]
async fn columns_and_rows_agree_under_writes_splits_and_kills() {
    const ROUNDS: u64 = 40;
    const SEEDS: u64 = 3;
    for seed in 0..SEEDS {
        let (toy, random) = (Toy::new(1 + seed % 3).await, SeededEntropy::new(seed));
        let writer = tokio::spawn(write_for_ever(toy.db.clone(), SeededEntropy::new(seed + 1_000)));

        let (mut compared, mut from_columns) = (0, 0);
        for _ in 0..ROUNDS {
            let (at, store) = (key(random.below(ROWS * 2)), 1 + random.below(3));
            match random.below(12) {
                0 | 1 => drop(toy.client.send(Request::AdminSplit(AdminSplit { key: at })).await),
                2 => {
                    let transfer = AdminTransferLease { key: at, target_store: store };
                    drop(toy.client.send(Request::AdminTransferLease(transfer)).await);
                }
                3 => {
                    toy.cells.crash(store).await;
                    toy.cells.start(store).await;
                }
                _ => sleep(Duration::from_millis(random.below(1_500))).await,
            }

            let before = toy.rows_from_columns();
            compared += u64::from(compare(&toy, &random, seed).await.is_ok());
            from_columns += u64::from(toy.rows_from_columns() > before);
        }
        assert!(
            compared >= ROUNDS / 2 && from_columns >= ROUNDS / 8,
            "seed {seed}: {compared}, {from_columns}"
        );

        writer.abort();
        toy.until_read_from_columns().await;
        for store in 1..=3 {
            toy.cells.crash(store).await;
        }
    }
}

/// Merges the range that begins at this row into its left neighbour.
async fn merge_at(toy: &Toy, border: u64) {
    let mut refusal = None;
    for _ in 0..30 {
        let left = range_of(&toy.client, key(border - 1)).await;
        let right = range_of(&toy.client, key(border)).await;
        if left.id() == right.id() {
            return;
        }

        let absorb = Order::Absorb(Absorb { generation: left.generation, right_id: right.range_id });
        refusal = toy.client.send(Request::Reshape(Reshape::new(key(border - 1), absorb))).await.err();
        if refusal.is_some() {
            sleep(Duration::from_secs(1)).await;
        }
    }
    panic!("the ranges do not merge: {refusal:?}");
}

#[tokio::test(start_paused = true)]
async fn the_copy_of_a_merged_range_has_the_last_writes_to_both_parts() {
    for keeper in 1..=3 {
        let toy = Toy::new(keeper).await;
        toy.cells.cells().iter().for_each(Cell::allow_reshaping);
        toy.client.send(Request::cut(key(ROWS), Some(Timestamp::ZERO))).await.unwrap();
        sleep(Duration::from_secs(5)).await;
        toy.until_read_from_columns().await;

        // No delta has these when the ranges merge, and only the trail of the absorbed range names those on the right.
        toy.db.put(key(1), value(1)).await.unwrap();
        toy.db.put(key(ROWS + 1), value(2)).await.unwrap();
        let open = toy.db.begin(Default::default());
        open.delete(key(ROWS + 2)).await.unwrap();
        open.flush().await.unwrap();
        merge_at(&toy, ROWS).await;
        open.commit().await.unwrap();

        for _ in 0..10 {
            let rows = toy.read().await;
            assert!(rows.contains(&(1, 1)) && rows.contains(&(ROWS + 1, 2)), "keeper {keeper}");
            assert_eq!(rows.len() as u64, ROWS + 1, "keeper {keeper}");
            sleep(Duration::from_secs(1)).await;
        }
        toy.until_built().await;
        toy.until_read_from_columns().await;

        toy.wish(None).await;
        until("the files of both parts are gone", 10, || toy.files.0.lock().is_empty()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_below_the_closed_timestamp_is_missed_only_by_a_copy_that_passes_intents() {
    for passes_intents in [false, true] {
        let (toy, faults) = (Toy::new(2).await, Arc::new(Faults::default()));
        faults.set_changes_past_intents(passes_intents);
        toy.cells.cell(toy.keeper).plant(faults);

        let slow = toy.db.begin(Default::default());
        slow.put(key(1), value(7)).await.unwrap();
        slow.flush().await.unwrap();
        for _ in 0..10 {
            sleep(Duration::from_secs(1)).await;
            toy.db.put(key(ROWS), value(8)).await.unwrap();
        }
        slow.commit().await.unwrap();
        sleep(Duration::from_secs(1)).await;

        let [by_columns, by_rows] = both_ways(&toy.db.begin(Default::default()), table()).await.unwrap();
        assert!(by_rows.contains(&(1, 7)) && toy.rows_from_columns() > 0);
        assert_eq!(by_columns != by_rows, passes_intents);
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_of_columns_conflicts_with_a_later_write_as_one_of_rows_does() {
    let toy = Toy::new(3).await;
    let both = [toy.db.begin(Default::default()), toy.db.begin(Default::default())];
    for txn in &both {
        by_program(txn, table()).await.unwrap();
    }
    assert_eq!(toy.rows_from_columns(), ROWS * 2);

    let mut committed = 0;
    for (txn, row) in both.iter().zip([1, 151]) {
        committed += u32::from(txn.put(key(row), value(0)).await.is_ok() && txn.commit().await.is_ok());
    }
    assert_eq!(committed, 1, "each has missed the other's row");
}

#[tokio::test(start_paused = true)]
async fn files_that_are_missing_or_damaged_are_built_anew_while_rows_are_read() {
    let toy = Toy::new(1).await;
    let lost = || toy.cells.cell(toy.keeper).counters().columnar_segments_lost.load(Ordering::Relaxed);
    for is_missing in [true, false] {
        let before = lost();
        match is_missing {
            true => toy.files.0.lock().clear(),
            false => toy.files.0.lock().values_mut().flatten().for_each(|byte| *byte ^= 0x10),
        }

        assert_eq!(toy.read().await.len() as u64, ROWS);
        toy.until_read_from_columns().await;
        assert!(lost() > before);
    }
}

#[tokio::test(start_paused = true)]
async fn files_outlast_a_restart_unless_they_are_of_another_version() {
    let toy = Toy::new(2).await;
    let numbers = || Vec::from_iter(toy.files.0.lock().keys().copied());
    let built = numbers();
    toy.cells.cell(toy.keeper).persist().await.unwrap();

    for version in [1, 2] {
        toy.cells.crash(toy.keeper).await;
        assert_eq!(toy.read().await.len() as u64, ROWS, "no read needs the keeper");

        toy.version.store(version, Ordering::Relaxed);
        toy.cells.start(toy.keeper).await;
        toy.until_read_from_columns().await;
        assert_eq!(numbers().iter().any(|number| built.contains(number)), version == 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_disk_that_fills_up_loses_the_copy_and_no_write() {
    let toy = Toy::new(3).await;
    let disk = &toy.cells.disks[&toy.keeper].state;

    disk.set_free_bytes(DISK_RESERVE_BYTES + 1);
    toy.until_reported("short of room", |report| report.obstacle() == CopyObstacle::Room).await;
    assert!(toy.files.0.lock().is_empty());
    toy.db.put(key(1), value(1)).await.unwrap();
    assert_eq!(toy.read().await.len() as u64, ROWS + 1);

    disk.set_free_bytes(u64::MAX);
    toy.until_read_from_columns().await;
}

#[tokio::test(start_paused = true)]
async fn a_deleted_row_leaves_the_files_although_nothing_is_written_any_more() {
    let toy = Toy::new(2).await;
    let txn = toy.db.begin(Default::default());
    txn.delete(key(2)).await.unwrap();
    txn.commit().await.unwrap();

    sleep(HISTORY / 4).await;
    toy.until_reported("without the row", |report| report.rows == ROWS - 1).await;
}

#[tokio::test(start_paused = true)]
async fn the_files_go_with_the_wish() {
    let toy = Toy::new(1).await;
    assert!(!toy.files.0.lock().is_empty());

    toy.wish(None).await;
    until("the files are gone", 10, || toy.files.0.lock().is_empty()).await;
    assert_eq!((toy.read().await.len() as u64, toy.rows_from_columns()), (ROWS, 0));
}
