//! Reads the next run of committed entries, within the cell's budget for apply (`raft::memory`).

use crate::{
    compress,
    raft::{
        Entry, EntryPayload,
        log::{GroupLog, READ_BYTES_MAX},
        memory::Reservation,
    },
};
use kv::command::{Change, Command};
use prost::Message;
use std::io;

const RUN_ENTRIES_MAX: u64 = 256;
/// The size after decompression at which a run takes no further entry.
const RUN_BYTES_MAX: usize = 1 << 20;
/// A smaller run needs no reservation.
const RESERVED_BYTES_MIN: usize = 64 << 10;

/// Returns at least the entry `first`, and none after `through`.
///
/// The caller must drop the reservation before it waits for another range, whose apply may need the memory.
pub(super) async fn read(
    log: &GroupLog,
    first: u64,
    through: u64,
) -> io::Result<(Vec<Entry>, Option<Reservation>)> {
    assert!(first <= through, "a run is not empty");
    let end = (through + 1).min(first + RUN_ENTRIES_MAX);
    if let Some(mut entries) = log.recent(first, end, READ_BYTES_MAX)
        && !entries.is_empty()
        && shorten(&mut entries) < RESERVED_BYTES_MIN
    {
        return Ok((entries, None));
    }

    let _turn = log.memory.reading.lock().await;
    let mut entries = log.read_from(first, end, READ_BYTES_MAX).await?;
    if entries.is_empty() {
        return Err(io::Error::other(format!("committed entry {first} is missing from the log")));
    }
    match shorten(&mut entries) {
        ..RESERVED_BYTES_MIN => Ok((entries, None)),
        bytes => Ok((entries, Some(log.memory.applying.reserve(bytes).await))),
    }
}

/// Shortens the entries to one run, and returns its size. A comparison ends a run, because it needs the state at its own index.
fn shorten(entries: &mut Vec<Entry>) -> usize {
    let mut bytes = 0;
    let last = entries.iter().position(|entry| {
        let EntryPayload::Normal(data) = &entry.payload else { return false };
        // Apply reports a command that does not decode.
        let command = Command::decode(data.0.clone()).unwrap_or_default();
        bytes += compress::expanded_bytes(&command).max(data.0.len());
        bytes >= RUN_BYTES_MAX || matches!(command.change, Some(Change::Compare(_)))
    });
    if let Some(last) = last {
        entries.truncate(last + 1);
    }
    bytes
}
