//! Keys of a forbidden domicile are planted in every place of real stores, and are found there.

use super::{Audit, Auditor, FileRole, Pace, Place, search_stores};
use crate::{
    columnar::segment_with,
    compress,
    conformance::submit,
    log::{LogOptions, RaftEngineLog},
    paged::PagedStore,
    raft::codec,
    replica::{
        install,
        state::{LeaseState, LocalState},
    },
    seam::{LogChange, LogEntry, LogStore, StateFiles, StateReader, StateStore},
    store::{FjallStore, StoreOptions, tests::copy_as_on_disk},
};
use kv::{
    DomicileId, Key, RangeDescriptor, RangeId, ReplicaDescriptor, ReplicaId, ReplicaKind, StoreId, Timestamp,
    block::{Block, BlockBuilder},
    command::{Command, Keyspace, WriteBatch},
    intent_page, key,
    mvcc::LockRecord,
    write_block::{Action, BlockWrite},
};
use prost::Message;
use std::{
    collections::BTreeSet,
    fs::{self, File},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio_util::sync::CancellationToken;

const STORE: StoreId = StoreId(1);
/// The forbidden domicile lies between two that are permitted.
const BEFORE: DomicileId = DomicileId(16);
const ABROAD: DomicileId = DomicileId(17);
const BEHIND: DomicileId = DomicileId(18);

fn layout(path: &[&str]) -> FileRole {
    match path {
        ["state", "columns", rest @ ..] => FileRole::in_segments(rest),
        ["state", rest @ ..] => FileRole::in_state(rest),
        ["log", rest @ ..] => FileRole::in_log(rest),
        ["spill", _] => FileRole::Spill,
        _ => FileRole::Foreign,
    }
}

fn row(domicile: DomicileId) -> Key {
    [&key::index_prefix(domicile, 100, 1)[..], b"secret"].concat().into()
}

fn block(domiciles: &[DomicileId]) -> Block {
    let mut block = BlockBuilder::default();
    domiciles.iter().for_each(|domicile| block.push(&row(*domicile), Some(b"value")));
    block.finish(Timestamp::new(1, 0))
}

fn writes(stored_key: &[u8]) -> WriteBatch {
    let mut batch = WriteBatch::default();
    batch.put(Keyspace::Versions, stored_key, &[7; 8_000]);
    batch
}

fn replica(kind: ReplicaKind) -> LocalState {
    let on = |store_id, kind| ReplicaDescriptor { replica_id: store_id, store_id, kind, is_witness: false };
    let descriptor = RangeDescriptor {
        range_id: 7,
        span: key::table_span(ABROAD, 100),
        replicas: vec![on(2, ReplicaKind::Voter as i32), on(STORE.0, kind as i32)],
        domicile_id: ABROAD.0,
        ..Default::default()
    };
    LocalState::new(descriptor, ReplicaId(2), LeaseState::default(), Timestamp::ZERO, 0)
}

struct Disk {
    state: PagedStore,
    log: RaftEngineLog,
    auditor: Auditor,
    dir: tempfile::TempDir,
}

impl Disk {
    fn new() -> Disk {
        let dir = tempfile::tempdir().unwrap();
        let store = FjallStore::open(&dir.path().join("state"), &StoreOptions::small()).unwrap();
        Disk {
            state: PagedStore::open(Arc::new(store)).unwrap(),
            log: RaftEngineLog::open(&dir.path().join("log"), LogOptions::small()).unwrap(),
            auditor: Auditor::new(dir.path().to_owned(), layout),
            dir,
        }
    }

    fn write(&self, batch: &WriteBatch) {
        self.state.write(&[batch]).unwrap();
    }

    fn change_log(&self, change: LogChange) {
        submit(&self.log, RangeId(7), vec![change]).blocking_recv().unwrap().unwrap();
    }

    fn append(&self, command: &Command) {
        let data = codec::entry_with(command.encode_to_vec().into());
        self.change_log(LogChange::Append(vec![LogEntry { index: 1, data }]));
    }

    fn put_file(&self, name: &str, bytes: &[u8]) -> PathBuf {
        let path = self.dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, bytes).unwrap();
        path
    }

    fn audit_with(&mut self, segments: &[u64]) -> Audit {
        self.state.persist().unwrap();
        let (forbidden, goes_on) = (BTreeSet::from([ABROAD]), || false);
        let mut pace = Pace::new(&goes_on);
        let mut audit =
            search_stores(STORE, &*self.state.snapshot(), &self.log, &forbidden, &mut pace).unwrap();
        self.auditor
            .search_files(&forbidden, &segments.iter().copied().collect(), &mut audit, &mut pace)
            .unwrap();
        audit
    }

    /// Of a disk without unexplained files.
    fn finds(&mut self) -> Vec<(Place, u64)> {
        let audit = self.audit_with(&[]);
        assert_eq!(audit.unexplained_files, 0, "{audit:?} in {:#?}", files_below(self.dir.path()));
        assert!(audit.finds.keys().all(|(domicile, _)| *domicile == ABROAD));
        audit.finds.into_iter().map(|((_, place), count)| (place, count)).collect()
    }
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

fn make_old(path: &Path) {
    let yesterday = SystemTime::now() - Duration::from_secs(86_400);
    File::options().write(true).open(path).unwrap().set_modified(yesterday).unwrap();
}

#[test]
fn every_file_of_the_engines_is_known_and_other_domiciles_do_not_count() {
    let mut disk = Disk::new();
    disk.state.ingest(&block(&[BEFORE, BEHIND])).unwrap();
    disk.write(&writes(&row(BEHIND)));
    disk.append(&Command { range_id: 7, writes: writes(&row(BEFORE)).into_bytes(), ..Default::default() });

    // Age takes away the excuse of being unfinished.
    disk.state.persist().unwrap();
    files_below(disk.dir.path()).iter().for_each(|path| make_old(path));
    assert!(disk.finds().is_empty());
}

#[test]
fn a_key_is_found_in_the_store_and_after_its_deletion_in_the_files() {
    for is_in_table in [false, true] {
        let (mut disk, rows) = (Disk::new(), block(&[BEFORE, ABROAD, BEHIND]));
        if is_in_table {
            disk.state.ingest(&rows).unwrap();
        } else {
            disk.write(&rows.to_batch());
        }
        assert_eq!(disk.finds(), [(Place::Store, 1), (Place::EngineFiles, 1)]);

        // The deletion puts the key into the journal.
        install::clear_versions(&disk.state, &key::domicile_span(ABROAD)).unwrap();
        assert_eq!(disk.finds(), [(Place::EngineFiles, 1 + u64::from(is_in_table))]);
    }
}

#[test]
fn a_domicile_that_never_had_a_row_here_leaves_nothing_behind() {
    let mut disk = Disk::new();
    disk.write(&writes(&key::meta(ABROAD, &key::domicile_span(ABROAD).end)));
    assert_eq!(disk.finds(), [(Place::Store, 1)]);

    install::clear_versions(&disk.state, &key::domicile_span(ABROAD)).unwrap();
    assert!(disk.finds().is_empty());
}

#[test]
fn a_replica_accounts_for_the_keys_of_its_span_until_they_are_gone() {
    let (mut disk, in_files) = (Disk::new(), (Place::EngineFiles, 1));
    let mut batch = writes(&row(ABROAD));
    replica(ReplicaKind::NonVoter).put(&mut batch);
    disk.write(&batch);
    assert_eq!(disk.finds(), [(Place::Replica, 1), in_files]);

    replica(ReplicaKind::Dropped).put(&mut batch);
    disk.write(&batch);
    assert_eq!(disk.finds(), [(Place::DepartingReplica, 1), in_files]);

    install::bury(&disk.state, RangeId(7), &key::table_span(ABROAD, 100), 3).unwrap();
    disk.write(&writes(&key::index_prefix(ABROAD, 101, 1)));
    assert_eq!(disk.finds(), [(Place::DepartingReplica, 1), (Place::Store, 1), in_files]);

    install::clear_buried(&disk.state, RangeId(7)).unwrap();
    assert_eq!(disk.finds(), [(Place::Store, 1), in_files]);
}

#[test]
fn a_snapshot_is_found_and_so_is_what_its_parts_leave() {
    let mut disk = Disk::new();
    install::stage(&disk.state, RangeId(7), 0, &replica(ReplicaKind::Filling).encode_head()).unwrap();
    install::stage(&disk.state, RangeId(7), 1, writes(&row(ABROAD)).as_bytes()).unwrap();
    assert_eq!(disk.finds(), [(Place::Snapshot, 1), (Place::EngineFiles, 1)]);

    install::discard(&disk.state, RangeId(7)).unwrap();
    assert_eq!(disk.finds(), [(Place::EngineFiles, 1)]);
}

#[test]
fn intents_are_found_inside_their_page() {
    let (mut disk, stored_key) = (Disk::new(), row(ABROAD));
    let (mut intents, mut batch) = (Vec::new(), WriteBatch::default());
    BlockWrite { key: &stored_key, sequence: 1, action: Action::Put(b"value") }.encode(&mut intents);
    batch.put(Keyspace::Locks, &stored_key, &intent_page::encode(&LockRecord::default(), &intents));
    disk.write(&batch);
    assert_eq!(disk.finds(), [(Place::Store, 1), (Place::EngineFiles, 1)]);
}

#[test]
fn a_log_is_found_and_after_its_removal_in_its_file() {
    let plain = Command { range_id: 7, writes: writes(&row(ABROAD)).into_bytes(), ..Default::default() };
    let mut compressed = Command { range_id: 7, blocks: vec![block(&[ABROAD])], ..Default::default() };
    compress::compress_command(&mut compressed);

    for command in [plain, compressed] {
        let mut disk = Disk::new();
        disk.append(&command);
        assert_eq!(disk.finds(), [(Place::Log, 1), (Place::EngineFiles, 1)]);

        disk.change_log(LogChange::Remove);
        assert_eq!(disk.finds(), [(Place::EngineFiles, 1)]);
    }
}

#[test]
fn files_of_another_cell_are_known_by_their_bytes() {
    let (home, mut disk) = (Disk::new(), Disk::new());
    home.state.ingest(&block(&[ABROAD])).unwrap();
    home.write(&writes(&row(ABROAD)));
    home.append(&Command { range_id: 7, writes: writes(&row(ABROAD)).into_bytes(), ..Default::default() });
    home.state.persist().unwrap();

    let is_of_engine = |path: &PathBuf| {
        let below = path.strip_prefix(home.dir.path()).unwrap().to_str().unwrap();
        layout(&below.split('/').collect::<Vec<_>>()) == FileRole::Engine
    };
    for (number, path) in files_below(home.dir.path()).into_iter().filter(is_of_engine).enumerate() {
        fs::hard_link(path, disk.dir.path().join(format!("old-{number}"))).unwrap();
    }
    let segment = disk.put_file("notes/holiday.jpg", &segment_with(row(ABROAD)));
    assert_eq!(disk.finds(), [(Place::LeftOverFiles, 4)], "a table, a journal, a log file and a segment");

    let inode = fs::metadata(segment).unwrap().ino();
    let odd = disk.audit_with(&[]).odd_files;
    assert!(odd.len() == 4 && odd.iter().any(|file| file.inode == inode && file.domiciles == [ABROAD]));
}

#[test]
fn a_segment_is_left_over_unless_a_copy_has_it_and_a_changed_file_is_read_again() {
    let mut disk = Disk::new();
    make_old(&disk.put_file("state/columns/3.segment", &segment_with(row(ABROAD))));
    assert_eq!(disk.finds(), [(Place::LeftOverFiles, 1)]);
    assert_eq!(Vec::from_iter(disk.audit_with(&[3]).finds), [((ABROAD, Place::Columns), 1)]);

    let longer = [&row(BEHIND)[..], b"s"].concat();
    make_old(&disk.put_file("state/columns/3.segment", &segment_with(longer.into())));
    assert!(disk.finds().is_empty());
}

#[test]
fn a_file_that_cannot_be_read_is_pointed_out_unless_the_cell_is_writing_it() {
    let mut disk = Disk::new();
    let written =
        ["spill/part", "state/data/keyspaces/1/tables/999"].map(|name| disk.put_file(name, b"rows"));
    let in_a_moment = SystemTime::now() + Duration::from_secs(1);
    File::options().write(true).open(&written[0]).unwrap().set_modified(in_a_moment).unwrap();
    disk.put_file("empty", b"");
    let audit = disk.audit_with(&[]);
    assert_eq!((audit.unexplained_files, audit.spill_files), (0, 1));

    written.iter().for_each(|path| make_old(path));
    disk.put_file("state/people.csv", b"1,Ada");
    disk.put_file("core", &[&[0; 100][..], b"Ada"].concat());
    std::os::unix::fs::symlink(disk.dir.path(), disk.dir.path().join("circle")).unwrap();
    let audit = disk.audit_with(&[]);
    assert_eq!((audit.unexplained_files, audit.odd_files.len(), audit.spill_files), (5, 5, 0));
}

#[test]
fn a_finished_table_that_does_not_decode_is_pointed_out_however_young() {
    let mut disk = Disk::new();
    let table = [&lsm_tree::file::MAGIC_BYTES[..], &[0; 100], b"SFA!", &[0; 34]].concat();
    disk.put_file("state/data/keyspaces/1/tables/999", &table);
    assert_eq!(disk.audit_with(&[]).unexplained_files, 1);
}

#[test]
fn rows_that_a_compaction_moves_during_the_search_are_found_in_their_new_file() {
    let dir = tempfile::tempdir().unwrap();
    let tables = dir.path().join("state/data/keyspaces/1/tables");
    fs::create_dir_all(&tables).unwrap();
    for name in ["1", "2"] {
        fs::write(tables.join(name), segment_with(row(BEHIND))).unwrap();
    }

    // The search asks this after each file that it has read, so one of the two goes unread.
    let compacts = || {
        if tables.join("1").exists() {
            fs::write(tables.join("3"), segment_with(row(ABROAD))).unwrap();
            for name in ["1", "2"] {
                fs::remove_file(tables.join(name)).unwrap();
            }
        }
        false
    };
    let (forbidden, mut audit) = (BTreeSet::from([ABROAD]), Audit::default());
    let mut auditor = Auditor::new(dir.path().to_owned(), layout);
    auditor.search_files(&forbidden, &BTreeSet::new(), &mut audit, &mut Pace::new(&compacts)).unwrap();

    assert_eq!((audit.files, audit.unexplained_files), (2, 0));
    assert_eq!(Vec::from_iter(audit.finds), [((ABROAD, Place::EngineFiles), 1)]);
}

#[test]
fn a_search_that_is_given_up_has_no_result() {
    let (mut disk, is_abandoned) = (Disk::new(), || true);
    let (forbidden, mut audit) = (BTreeSet::from([ABROAD]), Audit::default());
    let searched =
        disk.auditor.search_files(&forbidden, &BTreeSet::new(), &mut audit, &mut Pace::new(&is_abandoned));
    assert!(searched.is_err());
}

/// The kinds of file that hold a text.
fn holders_of(directory: &Path, text: &[u8]) -> BTreeSet<&'static str> {
    let kind = |(_, path): (usize, PathBuf)| match path.extension().and_then(|ending| ending.to_str()) {
        Some("jnl") => "journal",
        Some("raftlog" | "rewrite" | "reserved") => "log",
        Some("segment") => "segment",
        _ => "table",
    };
    super::search_bytes(directory, &[text]).unwrap().into_iter().map(kind).collect()
}

/// A text that LZ4 does not leave whole, because it repeats itself.
const ERASED: &[u8] = b"erased-erased-erased-erased-erased-erased-person";

#[test]
fn a_rewrite_of_the_store_removes_deleted_keys_and_values_and_keeps_the_rest() {
    let (disk, cancelled) = (Disk::new(), CancellationToken::new());
    let (erased_key, kept_key) = ([&row(BEFORE)[..], ERASED].concat(), row(BEHIND));
    let (mut rows, mut deletions) = (WriteBatch::default(), WriteBatch::default());
    for keyspace in install::DATA {
        rows.put(keyspace, &erased_key, b"value");
        rows.put(keyspace, &kept_key, ERASED);
        deletions.delete(keyspace, &erased_key);
        deletions.put(keyspace, &kept_key, b"corrected");
    }
    disk.write(&rows);
    disk.state.rewrite_files(StateFiles::Tables, &cancelled).unwrap();
    disk.write(&deletions);
    disk.state.persist().unwrap();
    assert_eq!(holders_of(disk.dir.path(), ERASED), BTreeSet::from(["journal", "table"]));

    disk.state.rewrite_files(StateFiles::Journals, &cancelled).unwrap();
    assert!(!holders_of(disk.dir.path(), ERASED).contains("journal"));
    disk.state.rewrite_files(StateFiles::Tables, &cancelled).unwrap();
    assert_eq!(holders_of(disk.dir.path(), ERASED), BTreeSet::new());

    let crashed = tempfile::tempdir().unwrap();
    copy_as_on_disk(&disk.dir.path().join("state"), crashed.path());
    let restarted = FjallStore::open(crashed.path(), &StoreOptions::small()).unwrap();
    for keyspace in install::DATA {
        assert_eq!(restarted.get(keyspace, &erased_key).unwrap(), None);
        assert_eq!(restarted.get(keyspace, &kept_key).unwrap().unwrap(), &b"corrected"[..]);
    }
}

#[test]
fn a_rewrite_of_the_tables_does_not_end_while_a_snapshot_reads_deleted_rows() {
    let (disk, cancelled) = (Disk::new(), CancellationToken::new());
    let (erased_key, mut deletion) = ([&row(BEFORE)[..], ERASED].concat(), WriteBatch::default());
    disk.write(&writes(&erased_key));
    let snapshot = disk.state.snapshot();
    deletion.delete(Keyspace::Versions, &erased_key);
    disk.write(&deletion);

    std::thread::scope(|scope| {
        let rewrite = scope.spawn(|| disk.state.rewrite_files(StateFiles::Tables, &cancelled));
        while !rewrite.is_finished() && !holders_of(disk.dir.path(), ERASED).contains("table") {
            std::thread::yield_now();
        }
        assert!(!rewrite.is_finished() && snapshot.get(Keyspace::Versions, &erased_key).unwrap().is_some());

        drop(snapshot);
        rewrite.join().unwrap().unwrap();
    });
    assert_eq!(holders_of(disk.dir.path(), ERASED), BTreeSet::from(["journal"]));
}

#[test]
fn a_rewrite_of_the_log_removes_purged_entries_and_loses_none_that_come_meanwhile() {
    let disk = Disk::new();
    let append = |index, data: &'static [u8]| {
        disk.change_log(LogChange::Append(vec![LogEntry { index, data: data.into() }]));
    };
    append(1, ERASED);
    append(2, b"kept");
    disk.log.rewrite_files().unwrap();
    fs::write(disk.dir.path().join("log/data/0000000000000001.raftlog.reserved"), ERASED).unwrap();
    disk.change_log(LogChange::PurgeThrough { through: 1 });
    assert_eq!(super::search_bytes(disk.dir.path(), &[ERASED]).unwrap().len(), 2);

    std::thread::scope(|scope| {
        scope.spawn(|| (0..5).for_each(|_| disk.log.rewrite_files().unwrap()));
        (3..=60).for_each(|index| append(index, b"kept"));
    });
    assert_eq!(holders_of(disk.dir.path(), ERASED), BTreeSet::new());

    let crashed = tempfile::tempdir().unwrap();
    copy_as_on_disk(&disk.dir.path().join("log"), crashed.path());
    let restarted = RaftEngineLog::open(crashed.path(), LogOptions::small()).unwrap();
    let entries = restarted.read(RangeId(7), 1, 100, usize::MAX).unwrap();
    assert!(entries.iter().map(|entry| entry.index).eq(2..=60));
}

#[test]
fn a_search_for_bytes_undoes_the_compression_of_commands_and_segments() {
    let (disk, erased_key) = (Disk::new(), [&row(BEFORE)[..], ERASED].concat());
    let mut command = Command { writes: writes(&erased_key).into_bytes(), ..Default::default() };
    compress::compress_command(&mut command);
    disk.append(&command);
    fs::write(disk.dir.path().join("1.segment"), segment_with(erased_key.into())).unwrap();

    assert_eq!(holders_of(disk.dir.path(), ERASED), BTreeSet::from(["log", "segment"]));
    assert!(super::search_bytes(disk.dir.path(), &[&[]]).is_err());
    assert!(super::search_bytes(&disk.dir.path().join("missing"), &[ERASED]).is_err());
}
