//! Reads that wait for the disk: they are detected, and other requests go on meanwhile.

use crate::{
    hooked_store::hook_reads,
    raft_cluster::{Cluster, key, until},
    raft_executor::Client,
};
use kv::{
    Request, Span,
    request::{Get, Put, Scan},
};
use parking_lot::Mutex;
use std::{collections::BTreeSet, sync::Arc};
use tokio::sync::RwLock;

fn put(n: u64) -> Request {
    Request::Put(Put { key: key(n), value: "x".into(), sequence: 0, ..Default::default() })
}

/// By the real clock, a busy machine may lose a lease at any time.
async fn succeeds(client: Arc<Client>, request: Request) -> bool {
    for _ in 0..10 {
        if client.send(request.clone()).await.is_ok() {
            return true;
        }
    }
    false
}

/// All three cells share one worker.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_range_serves_and_replicates_while_its_reads_wait_for_the_disk() {
    let (disk, held) = (Arc::new(RwLock::new(())), Arc::new(Mutex::new(BTreeSet::new())));
    let shared = (disk.clone(), held.clone());
    let c = Cluster::with_executors(move |config| {
        let (disk, held) = shared.clone();
        hook_reads(config, move |start| {
            if let Some(cold) = [100, 200, 300, 400].into_iter().find(|n| start.starts_with(&key(*n))) {
                held.lock().insert(cold);
                runtime::disk::wait(|| drop(disk.blocking_read()));
            }
        });
    })
    .await;
    let client = Arc::new(Client(c.distributor(77)));
    assert!(succeeds(client.clone(), put(0)).await);

    let stalled = disk.write().await;
    let scan =
        |n: u64, reverse| Request::Scan(Scan { span: Span::new(key(n), key(n + 10)), reverse, lock: 0 });
    let cold = [Request::Get(Get { key: key(100), lock: 0 }), scan(200, false), scan(300, true), put(400)];
    let cold = cold.map(|request| tokio::spawn(succeeds(client.clone(), request)));
    until("all cold reads wait", 60, || held.lock().len() == cold.len()).await;

    for n in 1..=10 {
        assert!(succeeds(client.clone(), put(n)).await);
        assert_eq!(client.get(n).await.as_deref(), Some("x"));
    }
    assert!(!cold.iter().any(|request| request.is_finished()));

    drop(stalled);
    for request in cold {
        assert!(request.await.unwrap());
    }
}

/// These fail if lsm-tree or the standard library stops reading through `pread64`.
#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
mod page_cache {
    use super::key;
    use cell::{
        seam::{StateReader, StateStore},
        store::{FjallStore, StoreOptions},
    };
    use kv::{Timestamp, block::BlockBuilder, command::Keyspace::Versions};
    use runtime::disk::{SharedTask, lend};
    use rustix::{
        fs::{Advice, fadvise},
        io::{Errno, ReadWriteFlags, preadv2},
    };
    use std::{fs::File, io::IoSliceMut, os::unix::fs::FileExt, path::Path};

    const ROWS: usize = 500;
    /// An attempt to read from the page cache also starts the disk, which may be done before the attempt is.
    const EVICTIONS_MAX: usize = 200;

    struct Bystander;

    impl SharedTask for Bystander {
        fn move_to_new_task(self: Box<Self>) {}
    }

    fn waits(read: impl FnOnce()) -> bool {
        lend(Box::new(Bystander), read).0.is_none()
    }

    fn tables_in(dir: &Path) -> Vec<File> {
        let mut tables = Vec::new();
        for path in dir.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                tables.extend(tables_in(&path));
            } else if dir.ends_with("tables") {
                tables.extend(File::open(path).ok());
            }
        }
        tables
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn each_kind_of_read_hands_over_on_a_miss_and_stays_in_place_on_a_hit() {
        // The usual temporary folder may be in memory.
        let dir = tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap()).unwrap();
        let options = StoreOptions { cache_bytes: 1 << 10, ..StoreOptions::small() };
        let store = FjallStore::open(dir.path(), &options).unwrap();
        let mut block = BlockBuilder::default();
        (0..ROWS as u64).for_each(|n| block.push(&key(n), Some(b"value")));
        store.ingest(&block.finish(Timestamp::new(1, 0))).unwrap();

        let tables = tables_in(dir.path());
        let probed = preadv2(&tables[0], &mut [IoSliceMut::new(&mut [0])], 0, ReadWriteFlags::NOWAIT);
        if probed.is_err_and(|error| error != Errno::AGAIN) {
            return eprintln!("skipped: this file system lacks RWF_NOWAIT");
        }

        let (first, _) = store.first(Versions, &[], &[]).unwrap().unwrap();
        let reads: [&dyn Fn() -> bool; 5] = [
            &|| store.get(Versions, &first).unwrap().is_some(),
            &|| store.version(&key(7), Timestamp::MAX).unwrap().is_some(),
            &|| store.range(Versions, &[], &[], false).flatten().count() == ROWS,
            &|| store.range(Versions, &[], &[], true).flatten().count() == ROWS,
            &|| store.snapshot().range(Versions, &[], &[], false).flatten().count() == ROWS,
        ];
        for (kind, is_right) in reads.into_iter().enumerate() {
            let has_waited = (0..EVICTIONS_MAX).any(|_| {
                tables.iter().for_each(|table| fadvise(table, 0, None, Advice::DontNeed).unwrap());
                waits(|| assert!(is_right()))
            });
            assert!(has_waited, "cold read {kind}");
            assert!(!waits(|| assert!(is_right())), "cached read {kind}");
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn the_end_of_a_file_and_errors_are_reported_as_usual() {
        let file = File::open(std::env::current_exe().unwrap()).unwrap();
        let (len, mut buffer) = (file.metadata().unwrap().len(), [0; 8]);
        assert_eq!([len - 8, len - 3, len].map(|at| file.read_at(&mut buffer, at).unwrap()), [8, 3, 0]);

        let mut error_of =
            |file: &File, at| Errno::from_io_error(&file.read_at(&mut buffer, at).unwrap_err());
        assert_eq!(error_of(&file, u64::MAX), Some(Errno::INVAL));
        assert_eq!(error_of(&File::open(".").unwrap(), 0), Some(Errno::ISDIR));
    }
}
