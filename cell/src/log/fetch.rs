//! Reads entries from raft-engine's files, around two faults of its version 0.4.2.
//!
//! - A read looks up where entries lie and then reads the files without a lock. If a purge moves the entries in between, the
//!   read reports corruption. Source: tikv/tikv issue 17383.
//! - Each thread caches the last block that it read, which is a whole write batch, by file number and offset but not by engine. A
//!   pool of threads would keep megabytes in each, and with several cells in one process could return the entries of another cell.
//!   So one thread does all reads of an engine.

use super::{Inner, log_error};
use crate::{panics, seam::StoreError};
use kv::RangeId;
use raft_engine::MessageExt;
use raft_proto::eraftpb::Entry;
use std::{ops::Range, sync::mpsc};

/// Reads of the same entries before they count as damaged. One purge moves an entry at most twice.
const TRIES_MAX: usize = 4;

pub(super) enum Job {
    Read(Box<dyn FnOnce(&Inner) + Send>),
    Close,
}

/// The reader's thread.
pub(super) fn run(log: &Inner, jobs: &mpsc::Receiver<Job>) {
    while let Ok(Job::Read(read)) = jobs.recv() {
        read(log);
    }
}

/// The entries at `indexes`, up to about `bytes_max`.
pub(super) fn entries<M: MessageExt<Entry = Entry>>(
    log: &Inner,
    group: RangeId,
    indexes: Range<u64>,
    bytes_max: usize,
) -> Result<Vec<Entry>, StoreError> {
    let (done, found) = mpsc::sync_channel(1);
    let job = move |log: &Inner| drop(done.send(read::<M>(log, group, indexes, bytes_max)));
    let stopped = || StoreError::Io("the log reader has stopped".to_owned());
    log.reads.send(Job::Read(Box::new(job))).map_err(|_| stopped())?;
    found.recv().map_err(|_| stopped())?
}

fn read<M: MessageExt<Entry = Entry>>(
    log: &Inner,
    group: RangeId,
    indexes: Range<u64>,
    bytes_max: usize,
) -> Result<Vec<Entry>, StoreError> {
    let Range { start, end } = indexes;
    let once = || {
        let mut found = Vec::new();
        let fetch = || log.engine.fetch_entries_to::<M>(group.0, start, end, Some(bytes_max), &mut found);
        panics::catch(fetch).map_err(StoreError::Corrupt)?.map_err(log_error)?;
        Ok(found)
    };

    let mut damage = String::new();
    for _ in 0..TRIES_MAX {
        match once() {
            Err(StoreError::Corrupt(text)) => damage = text,
            other => return other,
        }
    }
    Err(StoreError::Corrupt(format!("{group}, entries {start} to {end}: {damage}")))
}
