//! The thread that writes: everything queued goes into one batch with one sync.

use super::{Inner, Message, completions, fetch, group::Operation};
use crate::{
    panics,
    seam::{LogDone, LogEntry, StoreError},
};
use kv::RangeId;
use raft_engine::LogBatch;
use runtime::watch::{self, Kind};
use std::{
    collections::VecDeque,
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

/// Most bytes of one batch (it may pass it by one submission).
const BATCH_BYTES_MAX: usize = 8 << 20;
/// Most submissions of which synced entries stay in memory.
const SYNCED_MAX: usize = 1 << 16;
/// A disk that takes this long for a write and its sync is saturated.
const SLOW_WRITE: Duration = Duration::from_millis(20);

/// One submission in the queue.
pub(super) struct Item {
    group: RangeId,
    submission: u64,
    operations: Vec<Operation>,
    result: Result<(), StoreError>,
    done: LogDone,
    pub(super) bytes: usize,
}

impl Item {
    pub(super) fn new(
        group: RangeId,
        submission: u64,
        operations: Vec<Operation>,
        result: Result<(), StoreError>,
        done: LogDone,
    ) -> Item {
        let bytes = operations.iter().map(Operation::bytes).sum();
        Item { group, submission, operations, result, done, bytes }
    }

    /// Reads the entries that are to be written again. If one is damaged, this submission fails, and other groups go on.
    fn read_repeated(&mut self, log: &Inner) {
        let group = self.group;
        let read = self.operations.iter_mut().try_for_each(|operation| {
            let Operation::Repeat(index) = *operation else { return Ok(()) };
            let found = fetch::entries::<Message>(log, group, index..index + 1, usize::MAX)?.pop();
            let missing = || StoreError::Corrupt(format!("log of {group}: entry {index} is missing"));
            *operation = Operation::Append(vec![LogEntry { index, data: found.ok_or_else(missing)?.data }]);
            Ok(())
        });

        if read.is_err() {
            self.operations.clear();
            self.result = read;
        }
    }
}

/// Runs until the log closes and the queue is empty.
pub(super) fn run(inner: &Inner) {
    // Submissions that are synced and may still be in memory, oldest first.
    let mut synced: VecDeque<(RangeId, u64)> = VecDeque::new();
    while let Some(mut items) = next(inner) {
        let began = Instant::now();
        let written = write(inner, &mut items);
        inner.was_last_write_slow.store(began.elapsed() >= SLOW_WRITE, Ordering::Relaxed);
        if let Err(e) = &written {
            inner.poison("log-writer", e.to_string());
        }

        synced.extend(items.iter().filter(|item| item.bytes > 0).map(|item| (item.group, item.submission)));
        let completed = items.into_iter().map(|item| (item.done, written.clone().and(item.result)));
        match inner.completions.get() {
            Some(runtime) => runtime.send(completed),
            None => completions::run(completed),
        }

        if written.is_ok() {
            let full = |synced: &VecDeque<_>| {
                synced.len() > SYNCED_MAX
                    || inner.cached_bytes.load(Ordering::Relaxed)
                        > inner.cached_bytes_max.load(Ordering::Relaxed)
            };
            while full(&synced) {
                let Some((group, submission)) = synced.pop_front() else { break };
                if let Some(group) = inner.group(group) {
                    group.lock().forget_synced(submission, &inner.cached_bytes);
                }
            }
        }
    }

    // The reader outlives the writer, which needs it for truncations.
    drop(inner.reads.send(fetch::Job::Close));
}

/// Waits for work. `None`: the log closes.
fn next(inner: &Inner) -> Option<Vec<Item>> {
    let mut queue = inner.queue.lock();
    while queue.items.is_empty() {
        if queue.closing {
            return None;
        }
        inner.filled.0.wait(&mut queue);
    }
    let mut items = Vec::with_capacity(queue.items.len());
    let mut bytes = 0;
    while bytes < BATCH_BYTES_MAX
        && let Some(item) = queue.items.pop_front()
    {
        bytes += item.bytes;
        items.push(item);
    }
    inner.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
    Some(items)
}

fn write(inner: &Inner, items: &mut [Item]) -> Result<(), StoreError> {
    if let Some(why) = inner.poisoned.lock().clone() {
        return Err(StoreError::Poisoned(why));
    }
    let mut batch = LogBatch::default();
    for item in items {
        item.read_repeated(inner);
        for operation in item.operations.drain(..) {
            operation.add_to(&mut batch, item.group.0)?;
        }
    }
    if batch.is_empty() {
        return Ok(());
    }

    let _wait = watch::begin(Kind::LogSync, "Raft log");
    let _writing = inner.writing.lock();
    // raft-engine panics when a sync fails: that is this log's end, and not the process's before it has said so.
    match panics::catch(|| inner.engine.write(&mut batch, inner.options.sync)) {
        Ok(written) => written.map(|_| ()).map_err(super::log_error),
        Err(why) => Err(StoreError::Io(format!("log: {why}"))),
    }
}
