//! For tests and demonstrations: regions that lie far apart, and a record of what goes between them.

use anyhow::Context;
use parking_lot::Mutex;
use proto::traffic::{Crossing, Tap, Traffic};
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Largest `--wan-ms`: a leader gives its heartbeat up after half a second.
pub const ROUND_TRIP_MS_MAX: u64 = 400;

/// Does what `--wan-ms` and `--tap-file` say, from now on.
///
/// # Errors
/// The file cannot be written.
pub fn apply(traffic: &Traffic, round_trip_ms: u64, tap_file: Option<&Path>) -> anyhow::Result<()> {
    traffic.set_round_trip(Duration::from_millis(round_trip_ms));
    if let Some(path) = tap_file {
        let file = path.display();
        tracing::warn!(%file, "messages to other regions are recorded, with the rows in them");
        traffic.set_tap(Some(tap(path)?));
    }
    Ok(())
}

/// Appends each message behind a line `from to class bytes`.
fn tap(path: &Path) -> anyhow::Result<Tap> {
    let open = File::options().create(true).append(true).mode(0o600).open(path);
    let file = Mutex::new(open.with_context(|| format!("cannot write --tap-file {}", path.display()))?);
    Ok(Arc::new(move |c: &Crossing<'_>| {
        let mut record = format!("{} {} {} {}\n", c.from, c.to, c.class.name(), c.bytes.len()).into_bytes();
        record.extend_from_slice(c.bytes);
        record.push(b'\n');
        if let Err(error) = file.lock().write_all(&record) {
            // A record with a gap proves nothing.
            tracing::error!(%error, "--tap-file cannot be written: the process ends");
            std::process::exit(1);
        }
    }))
}
