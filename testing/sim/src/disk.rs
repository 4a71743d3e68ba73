//! A cell's disk, and the handles of one life of the cell: after a crash the old handles reach nothing any more, so that
//! tasks that outlive the cell cannot write to the disk of the next life.

use crate::{
    bad_files::{Damage, DamagedSnapshot},
    clock::Time,
    steps::{Crash, Moment, Point, Step, Traps},
};
use bytes::Bytes;
use cell::{
    memory::{MemoryLog, MemoryStore},
    seam::{
        CheckedFile, LogChange, LogDone, LogEntry, LogStore, Pairs, Room, StateReader, StateStore, StoreError,
    },
};
use kv::{
    RangeId, Span,
    command::{Keyspace, WriteBatch},
};
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::sync::watch;

/// Longest sync of a log on a healthy disk, microseconds.
pub const SYNC_US_MAX: u64 = 8_000;

/// Both stores of a cell.
#[derive(Clone)]
pub struct Disk {
    pub state: MemoryStore,
    pub log: MemoryLog,
    pub traps: Traps,
    pub damage: Damage,
    sync_us_max: Arc<AtomicU64>,
    /// No sync of the log ends before this time.
    hangs_until: Arc<Mutex<Option<(Time, Duration)>>>,
    entry_bytes_max: Arc<AtomicUsize>,
}

impl Disk {
    pub fn new(seed: u64) -> Disk {
        let sync_us_max = Arc::new(AtomicU64::new(SYNC_US_MAX));
        let disk = Disk {
            state: MemoryStore::default(),
            log: MemoryLog::default(),
            traps: Traps::default(),
            damage: Damage::default(),
            sync_us_max: sync_us_max.clone(),
            hangs_until: Arc::default(),
            entry_bytes_max: Arc::default(),
        };
        let syncs = Mutex::new(StdRng::seed_from_u64(seed));
        let hangs_until = disk.hangs_until.clone();
        disk.log.set_sync_delay(Some(Arc::new(move || {
            let max = sync_us_max.load(Ordering::Relaxed);
            let hang = hangs_until.lock().as_ref().map(|(time, until)| until.saturating_sub(time.elapsed()));
            hang.unwrap_or_default() + Duration::from_micros(syncs.lock().random_range(max / 80..=max))
        })));
        disk
    }
    /// How long a sync of the log may take from now on, microseconds.
    pub fn set_sync_us_max(&self, us: u64) {
        self.sync_us_max.store(us, Ordering::Relaxed);
    }

    /// Syncs of the log that begin from now on end only after `duration`.
    pub fn hang(&self, time: &Time, duration: Duration) {
        *self.hangs_until.lock() = Some((time.clone(), time.elapsed() + duration));
    }

    pub fn hangs(&self) -> bool {
        self.hangs_until.lock().as_ref().is_some_and(|(time, until)| time.elapsed() < *until)
    }

    /// The size of the largest entry that the log was given.
    pub fn entry_bytes_max(&self) -> usize {
        self.entry_bytes_max.load(Ordering::Relaxed)
    }

    fn measure(&self, change: &LogChange) {
        if let LogChange::Append(entries) = change {
            let largest = entries.iter().map(|entry| entry.data.len()).max();
            self.entry_bytes_max.fetch_max(largest.unwrap_or_default(), Ordering::Relaxed);
        }
    }

    pub fn crash(&self, how: Crash) {
        match how {
            Crash::Power { writes, submissions } => {
                self.state.crash_keeping(writes);
                self.log.crash_keeping(submissions);
            }
            Crash::Process => self.log.crash_keeping(usize::MAX),
        }
    }
    /// Planted fault: nothing more is made durable, and everything is acknowledged.
    pub fn set_skip_sync(&self, skip: bool) {
        self.state.set_skip_sync(skip);
        self.log.set_skip_sync(skip);
    }
}

/// How far a life of a process is. Clones share it.
#[derive(Clone)]
pub struct Life {
    over: watch::Sender<bool>,
    starting: Arc<AtomicBool>,
    paused_until: Arc<Mutex<Option<tokio::time::Instant>>>,
}

impl Default for Life {
    fn default() -> Self {
        Life {
            over: watch::Sender::new(false),
            starting: Arc::new(AtomicBool::new(true)),
            paused_until: Arc::default(),
        }
    }
}

impl Life {
    pub fn is_over(&self) -> bool {
        *self.over.borrow()
    }
    pub fn end(&self) {
        self.over.send_replace(true);
    }
    pub async fn over(&self) {
        let mut seen = self.over.subscribe();
        // The sender is `self`: it cannot be gone.
        drop(seen.wait_for(|over| *over).await);
    }

    /// Stops a client process for a time: it sends nothing, hears nothing, and what it has given to `run` stands still.
    pub fn pause(&self, time: Duration) {
        *self.paused_until.lock() = Some(tokio::time::Instant::now() + time);
    }

    fn pause_end(&self) -> Option<tokio::time::Instant> {
        self.paused_until.lock().filter(|end| *end > tokio::time::Instant::now())
    }

    /// Polls `work` except during pauses.
    pub async fn pausable<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = Box::pin(work);
        loop {
            let polled = std::future::poll_fn(|cx| match self.pause_end() {
                Some(end) => std::task::Poll::Ready(Err(end)),
                None => work.as_mut().poll(cx).map(Ok),
            });
            match polled.await {
                Ok(done) => return done,
                Err(end) => tokio::time::sleep_until(end).await,
            }
        }
    }

    /// Spawns a task that pauses and ends with the process.
    pub fn run(&self, work: futures::future::BoxFuture<'static, ()>) {
        let life = self.clone();
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = life.over() => {}
                () = life.pausable(work) => {}
            }
        });
    }

    /// The process serves from now on.
    pub fn started(&self) {
        self.starting.store(false, Ordering::Relaxed);
    }
    pub fn is_starting(&self) -> bool {
        self.starting.load(Ordering::Relaxed)
    }
}

/// A disk as one life of its cell reaches it.
#[derive(Clone)]
pub struct Access {
    pub disk: Disk,
    pub life: Life,
}

impl Access {
    fn check(&self) -> Result<(), StoreError> {
        match self.life.is_over() {
            true => Err(StoreError::Poisoned("the cell has crashed".to_owned())),
            false => Ok(()),
        }
    }
    /// A step has come to a moment: the cell may crash here.
    fn pass(&self, point: Point) -> Result<(), StoreError> {
        self.check()?;
        if let Some(crash) = self.disk.traps.pass(point, self.life.is_starting()) {
            self.life.end();
            self.disk.crash(crash);
        }
        self.check()
    }
}

/// The state store of one life.
pub struct StateOfLife(pub Access);

impl StateReader for StateOfLife {
    fn get(&self, keyspace: Keyspace, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.0.check()?;
        self.0.disk.damage.check_key(keyspace, key)?;
        self.0.disk.state.get(keyspace, key)
    }
    fn range<'a>(&'a self, keyspace: Keyspace, start: &[u8], end: &[u8], reverse: bool) -> Pairs<'a> {
        match self.0.check() {
            Ok(()) => self
                .0
                .disk
                .damage
                .check_rows(keyspace, self.0.disk.state.range(keyspace, start, end, reverse)),
            Err(e) => Box::new(std::iter::once(Err(e))),
        }
    }
}

impl StateStore for StateOfLife {
    fn snapshot(&self) -> Box<dyn StateReader> {
        // Of a later life, perhaps: who asks can send its answer to nobody.
        Box::new(DamagedSnapshot { rows: self.0.disk.state.snapshot(), damage: self.0.disk.damage.clone() })
    }
    fn check_file(&self, within: &Span, from: u64) -> Option<CheckedFile> {
        self.0.disk.damage.check_file(within, from)
    }
    fn drop_files(&self, within: &Span) -> Result<(), StoreError> {
        self.0.check()?;
        self.0.disk.damage.drop_file(within, &self.0.disk.state)
    }
    fn write(&self, batches: &[&WriteBatch]) -> Result<(), StoreError> {
        let step = Step::of_write(batches);
        self.0.pass((step, Moment::Before))?;
        self.0.disk.state.write(batches)?;
        self.0.pass((step, Moment::Written))
    }
    fn persist(&self) -> Result<(), StoreError> {
        self.0.pass((Step::Persist, Moment::Before))?;
        self.0.disk.state.persist()?;
        self.0.pass((Step::Persist, Moment::Synced))
    }
    fn ingest(&self, block: &kv::block::Block) -> Result<(), StoreError> {
        let step = Step::of_write(&[&block.to_batch()]);
        self.0.pass((step, Moment::Before))?;
        self.0.disk.state.ingest(block)?;
        self.0.pass((step, Moment::Written))
    }
    fn used_bytes(&self) -> u64 {
        self.0.disk.state.used_bytes()
    }
    fn room(&self) -> Result<Room, StoreError> {
        self.0.disk.state.room()
    }
}

/// The log store of one life.
pub struct LogOfLife(pub Access);

impl LogStore for LogOfLife {
    fn submit(&self, group: RangeId, changes: Vec<LogChange>, done: LogDone) {
        // After a crash `done` is not called.
        let step = Step::of_submission(&changes);
        if self.0.pass((step, Moment::Before)).is_err() {
            return;
        }
        changes.iter().for_each(|change| self.0.disk.measure(change));
        let access = self.0.clone();
        let synced: LogDone = Box::new(move |result| {
            if access.pass((step, Moment::Synced)).is_ok() {
                done(result);
            }
        });
        self.0.disk.log.submit(group, changes, synced);
        // Whoever asked learns of a crash here by its next call.
        drop(self.0.pass((step, Moment::Written)));
    }
    fn read(
        &self,
        group: RangeId,
        start: u64,
        end: u64,
        bytes_max: usize,
    ) -> Result<Vec<LogEntry>, StoreError> {
        self.0.check()?;
        self.0.disk.log.read(group, start, end, bytes_max)
    }
    fn first_index(&self, group: RangeId) -> Option<u64> {
        self.0.disk.log.first_index(group)
    }
    fn last_index(&self, group: RangeId) -> Option<u64> {
        self.0.disk.log.last_index(group)
    }
    fn get(&self, group: RangeId, name: &'static str) -> Result<Option<Bytes>, StoreError> {
        self.0.check()?;
        self.0.disk.log.get(group, name)
    }
    fn groups(&self) -> Vec<RangeId> {
        self.0.disk.log.groups()
    }
    fn used_bytes(&self) -> u64 {
        self.0.disk.log.used_bytes()
    }
}
