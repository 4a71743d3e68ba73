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

/// With these options, every purge removes some files.
fn files_of(bytes: u64) -> LogOptions {
    LogOptions { file_bytes: bytes, purge_bytes: bytes, ..LogOptions::small() }
}

fn purge_files(log: &RaftEngineLog) {
    log.inner.purge_by(Engine::purge_expired_files);
}

#[tokio::test]
async fn keeps_the_contract_of_a_log_store() {
    for cache_bytes in [0, 4 << 20] {
        let dir = tempfile::tempdir().unwrap();
        let mut current: PathBuf = dir.path().join("0");
        let mut lives = 0;
        let mut open = |reopen: Reopen| {
            if reopen == Reopen::PowerLoss {
                lives += 1;
                let next = dir.path().join(lives.to_string());
                copy_as_on_disk(&current, &next);
                fs::remove_dir_all(&current).unwrap();
                current = next;
            }
            Box::new(RaftEngineLog::open(&current, LogOptions { cache_bytes, ..files_of(600) }).unwrap())
        };
        conformance::log_store(&mut open, purge_files).await;
    }
}

/// Writes to another group, and purges, until the files with all earlier batches are gone.
async fn outlive_appended_files(log: &RaftEngineLog) {
    let files = || log.inner.engine.file_span(raft_engine::internals::LogQueue::Append);
    let (_, last) = files();
    for _ in 0..100 {
        let filler = LogChange::Put { name: "filler", value: vec![1; 20_000].into() };
        submit(log, RangeId(99), vec![filler]).await.unwrap().unwrap();
        purge_files(log);
        if files().0 > last {
            return;
        }
    }
    panic!("file {last} stays");
}

#[tokio::test]
async fn what_follows_a_rewrite_outlives_the_file_that_recorded_it() {
    use LogChange::{Append, PurgeThrough, Remove, TruncateAfter};
    let cases = [
        (vec![TruncateAfter { last: 3 }], vec![Append(entries(4..9, 2))], Some(8)),
        (vec![], vec![TruncateAfter { last: 3 }], Some(3)),
        (vec![], vec![TruncateAfter { last: 3 }, PurgeThrough { through: 3 }], None),
        (vec![], vec![Append(entries(3..4, 2)), PurgeThrough { through: 3 }], None),
        (vec![], vec![Remove], None),
        (vec![PurgeThrough { through: 4 }], vec![Remove, Append(entries(1..3, 2))], Some(2)),
    ];
    let groups = || (1..).map(RangeId).zip(&cases);

    let dir = tempfile::tempdir().unwrap();
    let log = RaftEngineLog::open(dir.path(), LogOptions { cache_bytes: 0, ..files_of(20_000) }).unwrap();
    for (group, (before, ..)) in groups() {
        submit(&log, group, vec![Append(entries(1..7, 1))]).await.unwrap().unwrap();
        submit(&log, group, before.clone()).await.unwrap().unwrap();
    }
    log.rewrite_files().unwrap();
    for (group, (_, after, _)) in groups() {
        submit(&log, group, after.clone()).await.unwrap().unwrap();
    }
    outlive_appended_files(&log).await;
    drop(log);

    let log = open(dir.path());
    for (group, (.., last)) in groups() {
        assert_eq!(log.last_index(group), *last, "{group}");
    }
}

#[tokio::test]
async fn a_stale_truncation_marker_of_an_earlier_release_hides_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftEngineLog::open(dir.path(), files_of(20_000)).unwrap();
    submit(&log, RangeId(1), vec![LogChange::Append(entries(1..7, 1))]).await.unwrap().unwrap();

    // Release 0.10 truncates after entry 3, rewrites its files, and appends.
    let mut batch = raft_engine::LogBatch::default();
    batch.put(1, group::LAST_KEY.to_vec(), 3u64.to_le_bytes().to_vec()).unwrap();
    log.inner.engine.write(&mut batch, true).unwrap();
    log.rewrite_files().unwrap();
    let mut batch = raft_engine::LogBatch::default();
    batch.delete(1, group::LAST_KEY.to_vec());
    log.inner.engine.write(&mut batch, true).unwrap();
    submit(&log, RangeId(1), vec![LogChange::Append(entries(4..9, 2))]).await.unwrap().unwrap();
    outlive_appended_files(&log).await;
    drop(log);

    let log = open(dir.path());
    assert_eq!(
        log.read(RangeId(1), 1, 99, usize::MAX).unwrap(),
        [entries(1..4, 1), entries(4..9, 2)].concat()
    );
    let marker = log.inner.engine.get(1, group::LAST_KEY);
    assert_eq!(marker, Some(u64::MAX.to_le_bytes().to_vec()), "0.10 reads the whole log too");
}

#[tokio::test]
async fn a_purge_that_cannot_write_ends_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(dir.path());
    log.inner.purge_by(|_| Err(raft_engine::Error::Corruption("an entry".into())));
    submit(&log, RangeId(1), vec![]).await.unwrap().unwrap();

    log.inner.purge_by(|_| Err(std::io::Error::from(std::io::ErrorKind::StorageFull).into()));
    assert!(matches!(submit(&log, RangeId(1), vec![]).await.unwrap(), Err(StoreError::Poisoned(_))));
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
