//! The fjall store: its contract, and power loss inside the unsynced tail of the journal.

use super::*;
use crate::conformance::{self, Reopen};
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use std::{
    fs,
    io::{Seek, SeekFrom, Write},
    path::PathBuf,
};

/// What a disk holds at a moment: a copy of the directory without lock and marker.
pub(crate) fn copy_as_on_disk(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_as_on_disk(&entry.path(), &target);
        } else if entry.file_name() != "CLEAN"
            && let Err(error) = fs::copy(entry.path(), target)
        {
            assert_eq!(error.kind(), std::io::ErrorKind::NotFound, "only a replaced file may be missing");
        }
    }
}

fn open(dir: &Path) -> FjallStore {
    FjallStore::open(dir, &StoreOptions::small()).unwrap()
}

#[test]
fn keeps_the_contract_of_a_state_store() {
    let dir = tempfile::tempdir().unwrap();
    let mut current: PathBuf = dir.path().join("0");
    let mut lives = 0;
    conformance::state_store(&mut |reopen| {
        if reopen == Reopen::PowerLoss {
            lives += 1;
            let next = dir.path().join(lives.to_string());
            copy_as_on_disk(&current, &next);
            current = next;
        }
        Box::new(open(&current))
    });
}

#[test]
fn a_clean_stop_persists_everything() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let mut batch = WriteBatch::default();
    batch.put(Keyspace::Versions, b"a", b"1");
    store.write(&[&batch]).unwrap();
    drop(store);
    assert!(dir.path().join("CLEAN").exists());
    let store = open(dir.path());
    assert_eq!(store.get(Keyspace::Versions, b"a").unwrap().unwrap(), "1");
    assert!(!dir.path().join("CLEAN").exists());
    assert!(store.used_bytes() > 0);
}

#[test]
fn a_second_process_is_refused_by_name() {
    let dir = tempfile::tempdir().unwrap();
    let _held = open(dir.path());
    let refused = FjallStore::open(dir.path(), &StoreOptions::small()).err().unwrap();
    assert!(refused.to_string().contains("is in use by process"), "{refused}");
}

/// Every second value is just below the size that fjall compresses, so that a lost sector can lie within it and leave a
/// batch that decodes.
fn value(i: u64) -> Vec<u8> {
    (0..if i.is_multiple_of(2) { 3900 } else { 1500u64 })
        .map(|k| ((k * i).wrapping_mul(2_654_435_761) >> 7) as u8)
        .collect()
}

fn write(store: &FjallStore, i: u64) {
    let mut batch = WriteBatch::default();
    batch.put(Keyspace::Versions, &i.to_be_bytes(), &value(i));
    batch.put(Keyspace::Local, b"applied", &i.to_be_bytes());
    store.write(&[&batch]).unwrap();
}

/// After pages or sectors of the unsynced tail were lost: everything persisted is there, and the rest is a prefix of what was
/// written, whole batches only.
#[test]
fn pages_and_sectors_lost_in_the_unsynced_tail_lose_no_persisted_row() {
    const PERSISTED: u64 = 20;
    const WRITTEN: u64 = 60;
    let dir = tempfile::tempdir().unwrap();
    let origin = dir.path().join("origin");
    let store = open(&origin);
    (1..=PERSISTED).for_each(|i| write(&store, i));
    store.persist().unwrap();
    let path = journal::newest(&origin.join("data")).unwrap().unwrap();
    let synced = journal::last_whole_batch(&path).unwrap();
    (PERSISTED + 1..=WRITTEN).for_each(|i| write(&store, i));
    let (mut refused_without_cut, mut cut) = (0, 0);
    for seed in 0..25 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let torn = dir.path().join(seed.to_string());
        copy_as_on_disk(&origin, &torn);
        let path = journal::newest(&torn.join("data")).unwrap().unwrap();
        let end = journal::last_whole_batch(&path).unwrap();
        assert!(end > synced + 50_000);
        let mut file = fs::OpenOptions::new().write(true).open(&path).unwrap();
        for _ in 0..rng.random_range(1..4) {
            let unit = if rng.random_bool(0.5) { 4096 } else { 512 };
            let page = rng.random_range(synced..end) / unit * unit;
            let from = page.max(synced);
            file.seek(SeekFrom::Start(from)).unwrap();
            file.write_all(&vec![0; usize::try_from(page + unit - from).unwrap()]).unwrap();
        }
        drop(file);
        let as_it_is = dir.path().join(format!("{seed}-uncut"));
        copy_as_on_disk(&torn, &as_it_is);
        refused_without_cut += u32::from(
            FjallStore::open_database(&as_it_is.join("data"), &StoreOptions::small(), &[]).is_err(),
        );
        let store = open(&torn);
        cut += u32::from(store.torn_bytes() > 0);
        let applied = store.get(Keyspace::Local, b"applied").unwrap().unwrap();
        let applied = u64::from_be_bytes(applied[..].try_into().unwrap());
        assert!((PERSISTED..=WRITTEN).contains(&applied), "seed {seed}: applied {applied}");
        for i in 1..=WRITTEN {
            let got = store.get(Keyspace::Versions, &i.to_be_bytes()).unwrap();
            assert_eq!(got.is_some(), i <= applied, "seed {seed}: row {i}, applied {applied}");
            assert!(got.is_none_or(|v| v == value(i)), "seed {seed}: row {i}");
        }
        // And it goes on from there.
        write(&store, applied + 1);
        drop(store);
        let store = open(&torn);
        assert!(store.get(Keyspace::Versions, &(applied + 1).to_be_bytes()).unwrap().is_some());
    }
    assert!(cut > 20, "most tries tear something: {cut}");
    assert!(refused_without_cut > 0, "without the cut some are refused, or this test shows nothing");
}

#[test]
fn a_journal_of_garbage_is_cut_to_nothing_and_not_read_past_its_end() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("1.jnl");
    for seed in 0..50 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let mut bytes: Vec<u8> = (0..rng.random_range(1..200)).map(|_| rng.random_range(0..6)).collect();
        bytes.push(1);
        fs::write(&path, &bytes).unwrap();
        assert!(journal::cut_torn_tail(dir.path()).unwrap() > 0);
        assert_eq!(fs::metadata(&path).unwrap().len(), 0);
    }
}

/// Prints what nine small cells take: `cargo test -p cell --lib -- --ignored --nocapture nine_small`.
#[test]
#[ignore = "a measurement"]
fn nine_small_cells_together_take_little_memory() {
    let resident = || {
        let status = fs::read_to_string("/proc/self/status").unwrap();
        status.lines().find(|l| l.starts_with("VmRSS")).unwrap().to_owned()
    };
    let dir = tempfile::tempdir().unwrap();
    println!("before {}", resident());
    let cells: Vec<_> = (0..9)
        .map(|i| {
            let path = dir.path().join(i.to_string());
            let log = crate::log::RaftEngineLog::open(&path.join("log"), crate::log::LogOptions::small());
            (open(&path.join("state")), log.unwrap())
        })
        .collect();
    println!("nine empty {}", resident());
    let started = std::time::Instant::now();
    for (store, _) in &cells {
        for i in 0..20_000u64 {
            let mut batch = WriteBatch::default();
            batch.put(Keyspace::Versions, &i.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes(), &[7; 300]);
            batch.put(Keyspace::Local, b"applied", &i.to_be_bytes());
            store.write(&[&batch]).unwrap();
        }
    }
    println!("nine with 20,000 rows of 300 bytes each {} after {:?}", resident(), started.elapsed());
    let started = std::time::Instant::now();
    cells.iter().for_each(|(store, _)| store.persist().unwrap());
    println!("nine persisted in {:?}", started.elapsed());
    let started = std::time::Instant::now();
    drop(cells);
    println!("closed in {:?}", started.elapsed());
}

fn put(store: &FjallStore, keyspace: Keyspace, key: &[u8], value: &[u8]) {
    let mut batch = WriteBatch::default();
    batch.put(keyspace, key, value);
    store.write(&[&batch]).unwrap();
}

#[test]
fn an_emptied_keyspace_does_not_keep_journals_for_ever() {
    let dir = tempfile::tempdir().unwrap();
    let options = StoreOptions { journal_bytes_max: 512 << 20, ..StoreOptions::small() };
    let store = FjallStore::open(dir.path(), &options).unwrap();
    let flush = |keyspace| store.keyspace(keyspace).rotate_memtable_and_wait().unwrap();
    put(&store, Keyspace::Locks, b"lock", b"intent");
    store.keyspace(Keyspace::Locks).remove(b"lock").unwrap();
    put(&store, Keyspace::Local, b"row", b"kept");

    // fjall begins a second journal after 64 MB.
    let mut noise = vec![0u8; 1 << 20];
    SmallRng::seed_from_u64(1).fill(&mut noise[..]);
    (0..64).for_each(|_| put(&store, Keyspace::Versions, b"load", &noise));
    flush(Keyspace::Versions);
    flush(Keyspace::Locks);
    put(&store, Keyspace::Versions, b"load", b"last");
    flush(Keyspace::Versions);
    store.keyspace(Keyspace::Locks).major_compact().unwrap();
    flush(Keyspace::Local);
    assert_eq!(store.keyspace(Keyspace::Locks).table_count(), 0);
    assert_eq!(store.database().journal_count(), 2, "everything is flushed, and the first journal stays");

    store.flush_all().unwrap();
    let start = std::time::Instant::now();
    while store.database().journal_count() > 1 {
        assert!(start.elapsed() < Duration::from_secs(120), "the first journal never goes");
        std::thread::sleep(Duration::from_millis(10));
    }
    assert_eq!(store.range(Keyspace::Locks, &[], &[], false).count(), 0);
    assert_eq!(store.get(Keyspace::Local, b"row").unwrap().unwrap(), "kept");
}

#[test]
fn a_compacted_file_is_deleted_without_another_flush_once_no_snapshot_reads_it() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let versions = store.keyspace(Keyspace::Versions);
    put(&store, Keyspace::Versions, b"row", b"old");
    versions.rotate_memtable_and_wait().unwrap();
    let file = versions.tree.current_version().iter_tables().next().unwrap().path.clone();

    let snapshot = store.snapshot();
    versions.major_compact().unwrap();
    put(&store, Keyspace::Versions, b"row", b"new");
    sweeper::sweep(store.database(), &store.keyspaces);
    assert!(file.exists());
    assert_eq!(snapshot.get(Keyspace::Versions, b"row").unwrap().unwrap(), "old");
    drop(snapshot);

    let start = std::time::Instant::now();
    while file.exists() {
        assert!(start.elapsed() < Duration::from_secs(120), "the file stays");
        put(&store, Keyspace::Local, b"row", b"later");
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn a_writer_that_level_0_has_halted_gets_its_compaction() {
    let dir = tempfile::tempdir().unwrap();
    let store = Arc::new(open(dir.path()));
    for _ in 0..30 {
        put(&store, Keyspace::Versions, b"key", b"value");
        // fjall does not know of this flush, so it starts no compaction.
        store.keyspace(Keyspace::Versions).tree.flush_active_memtable(0).unwrap();
    }

    let (halted, start) = (store.clone(), std::time::Instant::now());
    let writer = std::thread::spawn(move || put(&halted, Keyspace::Versions, b"key", b"last"));
    while !writer.is_finished() {
        assert!(start.elapsed() < Duration::from_secs(120), "the writer stays halted");
        store.backlog();
        std::thread::sleep(Duration::from_millis(10));
    }
    writer.join().unwrap();
}

#[test]
fn the_store_tells_its_backlog_before_it_halts_writers() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());

    for _ in 0..3 {
        assert_eq!(store.backlog(), None);
        put(&store, Keyspace::Versions, b"key", b"value");
        // Sealed behind fjall's back, so no flush comes.
        store.keyspace(Keyspace::Versions).tree.rotate_memtable().unwrap();
    }
    assert!(store.backlog().unwrap().starts_with("3 memtables of versions"));
    put(&store, Keyspace::Versions, b"key", b"is still taken");
}

#[test]
fn a_snapshot_shows_no_half_of_a_batch_when_a_compaction_ends() {
    const ROWS: u32 = 50_000;
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let mut batch = WriteBatch::default();
    (0..=ROWS).for_each(|n| batch.put(Keyspace::Versions, &n.to_be_bytes(), b"row"));
    let has = |reader: &dyn StateReader, n: u32| {
        reader.get(Keyspace::Versions, &n.to_be_bytes()).unwrap().is_some()
    };

    std::thread::scope(|scope| {
        let writer = scope.spawn(|| store.write(&[&batch]).unwrap());
        while !has(&store, 0) && !writer.is_finished() {
            std::thread::yield_now();
        }

        // What lsm-tree does when it installs a new version of a tree.
        let supervisor = &store.database().supervisor;
        supervisor.snapshot_tracker.publish(supervisor.seqno.next());
        let snapshot = store.snapshot();
        assert!(has(&*snapshot, 0) && has(&*snapshot, ROWS));
    });
}
