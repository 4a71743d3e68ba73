//! Copies the live entries of the log into new files and removes all older files, so that no file holds a purged entry.
//!
//! raft-engine's forced rewrite does not look for a batch that is in a file but not yet in its index. It would copy the values that
//! this batch replaces, and remove its file. The steps that close the last file and that remove files therefore run between two batches.
//! The long copy runs beside the writer, and reads only closed files.

use super::Inner;
use crate::{seam::StoreError, store::directory::sync_directory};
use raft_engine::internals::LogQueue;
use std::{fs, io, path::Path};

/// `must_rewrite_append_queue` can return after these steps. Source: raft-engine 0.4.2, purge.rs.
const STEP_BEFORE_COPY: u64 = 1;
const STEP_BEFORE_REMOVAL: u64 = 2;

/// See `LogStore::rewrite_files`. `data` is the engine's folder.
pub(super) fn run(log: &Inner, data: &Path) -> Result<(), StoreError> {
    let queues = [LogQueue::Append, LogQueue::Rewrite];
    let [last_appended, last_rewritten] = queues.map(|queue| log.engine.file_span(queue).1);

    log.purge_by(|engine| {
        let manager = engine.purge_manager();
        manager.must_rewrite_rewrite_queue();
        let last_closed = {
            let _between_batches = log.writing.lock();
            manager.must_rewrite_append_queue(None, Some(STEP_BEFORE_COPY));
            engine.file_span(LogQueue::Append).1 - 1
        };
        manager.must_rewrite_append_queue(Some(last_closed), Some(STEP_BEFORE_REMOVAL));

        // The ordinary purge removes the files of a large log without stopping the writer.
        engine.purge_expired_files()?;
        let _between_batches = log.writing.lock();
        manager.must_rewrite_append_queue(Some(last_closed), None);
        Ok(Vec::new())
    });

    let [first_appended, first_rewritten] = queues.map(|queue| log.engine.file_span(queue).0);
    if first_appended <= last_appended || first_rewritten <= last_rewritten {
        return Err(StoreError::Refused("the Raft log has not removed its old files".to_owned()));
    }

    let removed = remove_forgotten(data, first_appended, first_rewritten);
    removed.map_err(|error| StoreError::Io(format!("cannot remove old files of the log: {error}")))?;
    sync_directory(data)
}

/// Removes the files before the first of each queue, and the spare ones. A crash of a release that reused files may have left them.
fn remove_forgotten(data: &Path, first_appended: u64, first_rewritten: u64) -> io::Result<()> {
    for entry in fs::read_dir(data)? {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str()).and_then(|name| name.split_once('.'));
        let (number, first) = match name {
            Some((number, "raftlog")) => (number, first_appended),
            Some((number, "rewrite")) => (number, first_rewritten),
            Some((number, "raftlog.reserved")) => (number, u64::MAX),
            _ => continue,
        };

        if number.parse::<u64>().is_ok_and(|number| number < first)
            && let Err(error) = fs::remove_file(&path)
            && error.kind() != io::ErrorKind::NotFound
        {
            return Err(error);
        }
    }
    Ok(())
}
