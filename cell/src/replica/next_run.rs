//! Reads the next run of committed entries, within the cell's budget for apply (`raft::memory`).

use super::apply::Decoded;
use crate::{
    compress,
    raft::{
        Entry,
        log::{GroupLog, READ_BYTES_MAX},
        memory::Reservation,
    },
};
use kv::command::Change;
use std::io;

const RUN_ENTRIES_MAX: u64 = 256;
/// The size after decompression at which a run takes no further entry.
const RUN_BYTES_MAX: usize = 1 << 20;
/// A smaller run needs no reservation.
const RESERVED_BYTES_MIN: usize = 64 << 10;

/// Returns at least the entry `first`, and none after `through`. `blank` replaces the commands that are to be skipped.
///
/// The caller must drop the reservation before it waits for another range, whose apply may need the memory.
pub(super) async fn read(
    log: &GroupLog,
    first: u64,
    through: u64,
    blank: impl Fn(&mut [Entry]),
) -> io::Result<(Vec<Decoded>, Option<Reservation>)> {
    assert!(first <= through, "a run is not empty");
    let end = (through + 1).min(first + RUN_ENTRIES_MAX);
    if let Some(mut entries) = log.recent(first, end, READ_BYTES_MAX).filter(|entries| !entries.is_empty()) {
        blank(&mut entries);
        let (run, bytes) = decode_run(entries);
        if bytes < RESERVED_BYTES_MIN {
            return Ok((run, None));
        }
        // Only the range whose turn it is may hold a large run without a reservation.
        if let Ok(_turn) = log.memory.reading.try_lock() {
            return Ok((run, Some(log.memory.applying.reserve(bytes).await)));
        }
    }

    let _turn = log.memory.reading.lock().await;
    let mut entries = log.read_from(first, end, READ_BYTES_MAX).await?;
    if entries.is_empty() {
        return Err(io::Error::other(format!("committed entry {first} is missing from the log")));
    }
    blank(&mut entries);
    match decode_run(entries) {
        (run, ..RESERVED_BYTES_MIN) => Ok((run, None)),
        (run, bytes) => Ok((run, Some(log.memory.applying.reserve(bytes).await))),
    }
}

/// Decodes the entries of one run, and returns them with their size. A comparison ends a run, because it needs the state at its own index.
fn decode_run(entries: Vec<Entry>) -> (Vec<Decoded>, usize) {
    let (mut run, mut bytes) = (Vec::with_capacity(entries.len()), 0);
    for entry in entries {
        run.push(Decoded::new(entry));
        let Some((command, encoded_bytes)) = run.last().and_then(Decoded::command) else { continue };
        bytes += compress::expanded_bytes(command).max(encoded_bytes);
        if bytes >= RUN_BYTES_MAX || matches!(command.change, Some(Change::Compare(_))) {
            break;
        }
    }
    (run, bytes)
}
