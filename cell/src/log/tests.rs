//! The raft-engine log: its contract, one sync for many groups, its bounded memory, and a torn tail.

use super::*;
use crate::{
    conformance::{self, Reopen, entries, submit},
    store::tests::copy_as_on_disk,
};
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use std::{
    fs,
    io::{Read, Seek, SeekFrom, Write},
    path::PathBuf,
    time::Duration,
};

fn open(dir: &Path) -> RaftEngineLog {
    RaftEngineLog::open(dir, LogOptions::small()).unwrap()
}

#[tokio::test]
async fn keeps_the_contract_of_a_log_store() {
    for cache_bytes in [0, 4 << 20] {
        let dir = tempfile::tempdir().unwrap();
        let mut current: PathBuf = dir.path().join("0");
        let mut lives = 0;
        conformance::log_store(&mut |reopen| {
            if reopen == Reopen::PowerLoss {
                lives += 1;
                let next = dir.path().join(lives.to_string());
                copy_as_on_disk(&current, &next);
                fs::remove_dir_all(&current).unwrap();
                current = next;
            }
            let options = LogOptions { cache_bytes, ..LogOptions::small() };
            Box::new(RaftEngineLog::open(&current, options).unwrap())
        })
        .await;
    }
}

#[tokio::test]
async fn synced_entries_leave_memory_when_there_are_too_many() {
    let dir = tempfile::tempdir().unwrap();
    let options = LogOptions { cache_bytes: 64 << 10, ..LogOptions::small() };
    let log = RaftEngineLog::open(dir.path(), options).unwrap();
    let data = Bytes::from(vec![7u8; 1000]);
    for index in 1..=500u64 {
        let entry = LogEntry { index, data: data.clone() };
        let waiter = submit(&log, RangeId(index % 5 + 1), vec![]);
        drop(waiter);
        submit(&log, RangeId(9), vec![LogChange::Append(vec![entry])]).await.unwrap().unwrap();
    }
    submit(&log, RangeId(9), vec![]).await.unwrap().unwrap(); // the writer has tidied up after the last append
    assert!(log.cached_bytes() <= 66 << 10, "{}", log.cached_bytes());
    let all = log.read(RangeId(9), 1, 501, usize::MAX).unwrap();
    assert!(all.iter().map(|e| e.index).eq(1..=500));
    assert!(all.iter().all(|e| e.data == data));
    // A read stops at its bound on either side of memory's edge.
    assert!((9..=10).contains(&log.read(RangeId(9), 1, 501, 10_000).unwrap().len())); // raft-engine counts its framing
    assert_eq!(log.read(RangeId(9), 495, 501, 3_000).unwrap().len(), 3);
}

#[tokio::test]
async fn a_refused_open_names_the_holder() {
    let dir = tempfile::tempdir().unwrap();
    let _held = open(dir.path());
    let refused = RaftEngineLog::open(dir.path(), LogOptions::small()).err().unwrap();
    assert!(refused.to_string().contains("is in use by process"), "{refused}");
}

#[tokio::test]
async fn a_write_error_poisons_and_reaches_every_waiter() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path());
    submit(&log, RangeId(1), vec![LogChange::Append(entries(1..3, 1))]).await.unwrap().unwrap();
    *log.inner.poisoned.lock() = Some("fsync failed".into());
    for _ in 0..2 {
        let waiter = submit(&log, RangeId(1), vec![LogChange::Append(vec![])]);
        assert!(matches!(waiter.await.unwrap(), Err(StoreError::Poisoned(_))));
    }
}

#[tokio::test]
async fn many_groups_are_written_by_few_syncs() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path());
    let start = std::time::Instant::now();
    let waiters: Vec<_> = (1..=500u64)
        .map(|group| submit(&log, RangeId(group), vec![LogChange::Append(entries(1..3, 1))]))
        .collect();
    for waiter in waiters {
        waiter.await.unwrap().unwrap();
    }
    // 500 syncs one by one take many times as long on any disk; this only keeps the shape.
    assert!(start.elapsed() < Duration::from_secs(5), "{:?}", start.elapsed());
    assert_eq!(log.groups().len(), 500);
    drop(log);
    let log = open(dir.path());
    assert!((1..=500).all(|group| log.last_index(RangeId(group)) == Some(2)));
}

/// Bytes of the newest file that holds anything but zeros.
fn newest_file(dir: &Path) -> (PathBuf, u64) {
    let mut files: Vec<_> = fs::read_dir(dir).unwrap().map(|e| e.unwrap().path()).collect();
    files.retain(|p| p.extension().is_some_and(|e| e == "raftlog"));
    files.sort();
    let path = files.pop().unwrap();
    let mut bytes = Vec::new();
    fs::File::open(&path).unwrap().read_to_end(&mut bytes).unwrap();
    let used = bytes.iter().rposition(|b| *b != 0).unwrap() + 1;
    (path, used as u64)
}

/// The last round was written and never synced, as when power fails in between: it is cut where pages are missing, and
/// nothing before it is lost.
#[tokio::test]
async fn pages_lost_in_the_last_round_lose_nothing_that_was_synced() {
    let dir = tempfile::tempdir().unwrap();
    let origin = dir.path().join("origin");
    let data = |i: u64| Bytes::from(vec![i as u8 | 1; 700]);
    let append = |log: &RaftEngineLog, range: std::ops::Range<u64>| {
        let entries = range.map(|index| LogEntry { index, data: data(index) }).collect();
        submit(log, RangeId(1), vec![LogChange::Append(entries)])
    };
    let log = open(&origin);
    append(&log, 1..21).await.unwrap().unwrap();
    append(&log, 21..41).await.unwrap().unwrap();
    let (_, synced) = newest_file(&origin.join("data"));
    append(&log, 41..101).await.unwrap().unwrap();
    let (newest, end) = newest_file(&origin.join("data"));
    assert!(end > synced + 40_000);
    let mut lost = 0;
    for seed in 0..25 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let torn = dir.path().join(seed.to_string());
        copy_as_on_disk(&origin, &torn);
        let path = torn.join("data").join(newest.file_name().unwrap());
        let mut file = fs::OpenOptions::new().write(true).open(path).unwrap();
        let page = (rng.random_range(synced..end) / 4096 * 4096).max(synced);
        file.seek(SeekFrom::Start(page)).unwrap();
        file.write_all(&[0; 4096]).unwrap();
        drop(file);
        let log = open(&torn);
        let last = log.last_index(RangeId(1)).unwrap();
        assert!(last >= 40, "seed {seed}: {last}");
        lost += u32::from(last < 100);
        let all = log.read(RangeId(1), 1, 101, usize::MAX).unwrap();
        assert!(all.iter().all(|e| e.data == data(e.index)) && all.len() as u64 == last, "seed {seed}");
        append(&log, last + 1..last + 2).await.unwrap().unwrap();
        drop(log);
        let log = open(&torn);
        assert_eq!(log.last_index(RangeId(1)), Some(last + 1));
        assert_eq!(log.read(RangeId(1), 1, 200, usize::MAX).unwrap().len() as u64, last + 1);
    }
    assert!(lost > 20, "most tries lose something: {lost}");
}

/// A page that was synced and does not read back is corruption, never a shorter log.
#[tokio::test]
async fn a_page_lost_below_the_last_round_is_corruption() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path());
    let data = Bytes::from(vec![5u8; 700]);
    for from in [1u64, 41] {
        let entries = (from..from + 40).map(|index| LogEntry { index, data: data.clone() }).collect();
        submit(&log, RangeId(1), vec![LogChange::Append(entries)]).await.unwrap().unwrap();
    }
    let torn = dir.path().join("torn");
    copy_as_on_disk(&dir.path().join("data"), &torn.join("data"));
    fs::copy(dir.path().join("FORMAT"), torn.join("FORMAT")).unwrap();
    let (path, _) = newest_file(&torn.join("data"));
    let mut file = fs::OpenOptions::new().write(true).open(path).unwrap();
    file.seek(SeekFrom::Start(8192)).unwrap();
    file.write_all(&[0; 4096]).unwrap();
    drop(file);
    match RaftEngineLog::open(&torn, LogOptions::small()) {
        Err(e) => assert!(matches!(e, StoreError::Corrupt(_)), "{e}"),
        Ok(log) => {
            assert_eq!(log.last_index(RangeId(1)), Some(80));
            let e = log.read(RangeId(1), 1, 81, usize::MAX).unwrap_err();
            assert!(matches!(&e, StoreError::Corrupt(text) if text.contains("r1, entries 1 to")), "{e}");
        }
    }
}

async fn append(log: &RaftEngineLog, group: u64, index: u64, data: Vec<u8>) {
    let entry = LogEntry { index, data: data.into() };
    submit(log, RangeId(group), vec![LogChange::Append(vec![entry])]).await.unwrap().unwrap();
}

#[tokio::test]
async fn a_read_finds_entries_that_a_purge_moves_meanwhile() {
    static TO_PURGE: Mutex<Option<Arc<Inner>>> = Mutex::new(None);

    /// raft-engine asks for the index of each entry as it reads it: the purge runs after the first.
    struct Racing;
    impl MessageExt for Racing {
        type Entry = Entry;
        fn index(entry: &Entry) -> u64 {
            if let Some(log) = TO_PURGE.lock().take() {
                std::thread::spawn(move || log.engine.purge_expired_files().unwrap()).join().unwrap();
            }
            entry.index
        }
    }

    let dir = tempfile::tempdir().unwrap();
    let options = LogOptions { file_bytes: 1_000, purge_bytes: 1_000, ..LogOptions::small() };
    let log = RaftEngineLog::open(dir.path(), options).unwrap();
    for index in 1..=10 {
        append(&log, 1, index, vec![7; 2_000]).await;
    }

    *TO_PURGE.lock() = Some(log.inner.clone());
    let found = fetch::entries::<Racing>(&log.inner, RangeId(1), 1..11, usize::MAX).unwrap();
    assert!(found.iter().map(|entry| entry.index).eq(1..=10));
    assert!(!dir.path().join("data/0000000000000003.raftlog").exists(), "the purge removed files");
}

#[tokio::test]
async fn two_logs_of_one_process_never_read_each_others_entries() {
    for byte in [1, 2] {
        let dir = tempfile::tempdir().unwrap();
        append(&open(dir.path()), 1, 1, vec![byte; 100]).await;
        assert_eq!(open(dir.path()).read(RangeId(1), 1, 2, usize::MAX).unwrap()[0].data, vec![byte; 100]);
    }
}

#[tokio::test]
async fn a_purge_that_panics_ends_the_log_by_name() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path());
    log.inner.purge_by(|_| panic!("the sync failed"));

    let error = submit(&log, RangeId(1), vec![]).await.unwrap().unwrap_err();
    assert!(error.to_string().contains("purge of the log: the sync failed"), "{error}");
    assert!(watch::deaths().iter().any(|death| death.task == "log-purge"));
}

#[tokio::test]
async fn a_submission_does_not_wait_for_a_writer_that_hangs() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path());
    let (release, released) = std::sync::mpsc::channel::<()>();
    log.submit(RangeId(1), vec![], Box::new(move |_| released.recv().unwrap_or_default()));

    let data = Bytes::from(vec![0; 8 << 20]);
    for index in 1..=12 {
        drop(submit(&log, RangeId(1), vec![LogChange::Append(vec![LogEntry { index, data: data.clone() }])]));
    }
    assert!(log.queued_bytes() > 80 << 20);

    // The disk is spared the rest.
    *log.inner.poisoned.lock() = Some("the test is over".into());
    drop(release);
}

#[test]
fn log_journals_and_reserve_leave_half_of_any_disk_for_rows() {
    for disk in [1u64 << 30, 3 << 29, 2 << 30, 3 << 30, 4 << 30, 10 << 30, 1 << 40] {
        // A load overshoots the limit between two purges.
        let log = LogOptions::on_disk_of(disk).purge_bytes * 3 / 2;
        let state = crate::store::StoreOptions::default().on_disk_of(disk);
        let reserve = crate::node::reserve::on_disk_of(disk);
        assert!(log + 2 * state.journal_bytes_max + reserve <= disk / 2, "{disk}");
    }
}

#[tokio::test]
async fn the_runtime_gets_every_completion_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path());
    log.complete_on_runtime().unwrap();

    let (sender, mut completed) = tokio::sync::mpsc::unbounded_channel();
    for n in 0..2_000 {
        let sender = sender.clone();
        let done = move |_| sender.send((n, std::thread::current().id())).unwrap();
        log.submit(RangeId(1), vec![], Box::new(done));
        tokio::task::yield_now().await;
    }
    drop((log, sender));

    for n in 0..2_000 {
        assert_eq!(completed.recv().await, Some((n, std::thread::current().id())));
    }
}

#[tokio::test]
async fn files_that_are_used_again_hold_what_was_synced_after_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let origin = dir.path().join("origin");
    let options = LogOptions { file_bytes: 30_000, purge_bytes: 90_000, ..LogOptions::default() };
    let log = RaftEngineLog::open(&origin, LogOptions { recycle_files: true, ..options }).unwrap();
    let data = |index: u64| vec![index as u8; 1_000 + (index as usize * 977) % 5_000];

    for index in 1..=130 {
        append(&log, 1, index, data(index)).await;
        if index % 13 != 0 {
            continue;
        }
        submit(&log, RangeId(1), vec![LogChange::PurgeThrough { through: index - 12 }])
            .await
            .unwrap()
            .unwrap();
        log.inner.purge_by(Engine::purge_expired_files);

        let crashed = dir.path().join(index.to_string());
        copy_as_on_disk(&origin, &crashed);
        let found =
            RaftEngineLog::open(&crashed, options.clone()).unwrap().read(RangeId(1), 1, 200, usize::MAX);
        assert!(
            found.unwrap().into_iter().map(|entry| entry.data).eq((index - 11..=index).map(data)),
            "{index}"
        );
    }
    assert!(!origin.join("data/0000000000000001.raftlog").exists(), "the first file has a new name");
}
