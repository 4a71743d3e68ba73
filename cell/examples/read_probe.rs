//! Compares the ways to read the newest version of a row, on a million rows like those of pgbench.
//!
//! `cargo run --release -p cell --example read_probe`. Each way starts with empty caches, while the files stay in the system's.

use cell::{
    cache::CachedStore,
    mvcc::{
        ReadAt,
        scan::{Limits, ScanLocks, scan},
    },
    seam::{StateReader, StateStore, StoreError},
    store::{FjallStore, StoreOptions},
};
use kv::{
    DomicileId, Span, Timestamp,
    block::BlockBuilder,
    command::{Keyspace, WriteBatch},
    mvcc,
};
use std::{error::Error, time::Instant};

const ROWS: u32 = 1_000_000;
const BLOCK_ROWS: u32 = 50_000;
/// Operations in one measurement.
const ROUND: u32 = 50_000;
const LOADED: Timestamp = Timestamp::new(1, 0);
const UPDATED: Timestamp = Timestamp::new(2, 0);

fn key(n: u32) -> Vec<u8> {
    let mut key = kv::key::index_prefix(DomicileId(16), 100, 1);
    key.push(1);
    key.extend(n.to_be_bytes());
    key
}

fn random_key(draw: u32) -> Vec<u8> {
    key((xxhash_rust::xxh3::xxh3_64(&draw.to_le_bytes()) % u64::from(ROWS)) as u32)
}

/// Prints the time of one operation in each round, in microseconds.
fn measure<T>(
    name: &str,
    rounds: u32,
    operation: impl Fn(&[u8]) -> Result<T, StoreError>,
) -> Result<(), StoreError> {
    print!("{name:32}");
    for round in (0..rounds).rev() {
        let began = Instant::now();
        for draw in round * ROUND..(round + 1) * ROUND {
            std::hint::black_box(operation(&random_key(draw))?);
        }
        print!("{:6.2}", began.elapsed().as_secs_f64() * 1e6 / f64::from(ROUND));
    }
    println!();
    Ok(())
}

/// Loads the rows as tables. One in twenty is then updated through an intent, and stays in the memtable.
fn fill(store: &FjallStore) -> Result<(), StoreError> {
    for first in (0..ROWS).step_by(BLOCK_ROWS as usize) {
        let mut block = BlockBuilder::default();
        (first..first + BLOCK_ROWS).for_each(|n| block.push(&key(n), Some(format!("{n:<100}").as_bytes())));
        store.ingest(&block.finish(LOADED))?;
    }

    let version = mvcc::encode_version(Some(&[b' '; 100]));
    measure("write intent, then resolve it", 1, |key| {
        let (mut lay, mut resolve) = (WriteBatch::default(), WriteBatch::default());
        lay.put(Keyspace::Locks, key, &version);
        resolve.delete(Keyspace::Locks, key);
        resolve.put(Keyspace::Versions, &mvcc::version_key(key, UPDATED), &version);
        store.write(&[&lay])?;
        store.write(&[&resolve])
    })
}

fn measure_scans(store: &dyn StateReader) -> Result<(), Box<dyn Error>> {
    let began = Instant::now();
    let rows = store.range(Keyspace::Versions, &[], &[], false).count();
    println!("iterator over {rows} versions: {:?}", began.elapsed());

    let at = ReadAt {
        read_ts: UPDATED,
        uncertainty_limit: UPDATED,
        commit_limit: UPDATED,
        txn: None,
        newest: false,
    };
    let locks = ScanLocks { skip: &|_| false, skips_newer: false, held: None, ended: &|_| None };
    let (began, mut rest) = (Instant::now(), Some(Span::new(key(0), key(ROWS))));
    while let Some(span) = rest {
        rest = scan(store, &span, false, &at, &mut Limits::new(4_096, 0), &locks)?.resume;
    }
    println!("scan of {ROWS} rows: {:?}", began.elapsed());
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let (dir, options) = (tempfile::tempdir()?, StoreOptions::default());
    let open = || FjallStore::open(dir.path(), &options);
    fill(&open()?)?;

    let store = open()?;
    measure("seek", 4, |key| store.version(key, Timestamp::MAX))?;
    measure("absent lock, from the store", 2, |key| store.get(Keyspace::Locks, key))?;
    drop(store);

    let store = open()?;
    measure("get by a known key", 4, |key| store.get(Keyspace::Versions, &mvcc::version_key(key, LOADED)))?;
    drop(store);

    let store = CachedStore::new(open()?, options.row_cache_bytes / 16);
    measure("cache for a tenth of the rows", 4, |key| store.version(key, Timestamp::MAX))?;
    drop(store);

    let store = CachedStore::new(open()?, options.row_cache_bytes);
    measure("cache", 4, |key| store.version(key, Timestamp::MAX))?;
    measure("absent lock, from memory", 2, |key| store.get(Keyspace::Locks, key))?;
    measure_scans(&store)
}
