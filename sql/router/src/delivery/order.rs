//! Puts the lanes of a database into the order of their commits, and decides when each is read. It does no I/O.
//!
//! A row is delivered when all lanes have been read up to its commit. A lane that does not answer for two seconds is *silent*: the
//! others go on without it, and its rows come late, in their own order.

use super::read::{Place, Read};
use crate::notifications::hub::Progress;
use crate::notifications::lane::{Lane, Stored};
use kv::Timestamp;
use std::collections::BTreeMap;
use tokio::time::{Duration, Instant};

const SILENT_AFTER: Duration = Duration::from_secs(2);
/// The pause after a read lets one read serve many commits. It doubles while reads fail, or an intent holds them back.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const HELD_BACK_PAUSE_MAX: Duration = Duration::from_millis(32);
const FAILED_PAUSE_MAX: Duration = Duration::from_millis(500);
/// From so many bytes of held rows on, only the slowest lane is read.
const HELD_BYTES_MAX: usize = 16 << 20;

struct Reader {
    /// All its commits up to here have been read.
    position: Timestamp,
    /// How far this lane must be read, whatever the others need.
    wanted: Timestamp,
    is_reading: bool,
    /// Since when it is behind without an answer.
    waits_since: Option<Instant>,
    pause: Duration,
    not_before: Instant,
}

impl Reader {
    fn rest(&mut self, pause: Duration, now: Instant) {
        (self.is_reading, self.pause, self.not_before) = (false, pause, now + pause);
    }

    fn silent_from(&self) -> Option<Instant> {
        self.waits_since.map(|since| since + SILENT_AFTER)
    }
}

/// See the module.
#[derive(Default)]
pub struct Order {
    lanes: BTreeMap<Lane, Reader>,
    /// Rows that wait for other lanes.
    held: BTreeMap<Place, Stored>,
    held_bytes: usize,
}

impl Order {
    /// Follows a lane from `position` on, unless it is followed already.
    pub fn add(&mut self, lane: Lane, position: Timestamp, now: Instant) {
        self.lanes.entry(lane).or_insert(Reader {
            position,
            wanted: position,
            is_reading: false,
            waits_since: None,
            pause: PAUSE_MIN,
            not_before: now,
        });
    }

    pub fn retain(&mut self, stays: impl Fn(&Lane) -> bool) {
        self.lanes.retain(|lane, _| stays(lane));
    }

    /// The lanes that need no read, with their positions.
    pub fn idle_lanes(&self) -> impl Iterator<Item = (Lane, Timestamp)> {
        let idle = self.lanes.iter().filter(|(_, reader)| !reader.is_reading && reader.waits_since.is_none());
        idle.map(|(lane, reader)| (*lane, reader.position))
    }

    /// Has one lane read up to `at`. The others follow only if it has rows.
    pub fn want(&mut self, lane: Lane, at: Timestamp) {
        if let Some(reader) = self.lanes.get_mut(&lane) {
            reader.wanted.forward(at);
        }
    }

    /// Moves a lane up to `at` without a read.
    pub fn skip(&mut self, lane: Lane, at: Timestamp) {
        if let Some(reader) = self.lanes.get_mut(&lane) {
            reader.position.forward(at);
        }
    }

    /// The reads that begin now, each from its position up to a time. Each must be followed by `answered` or `failed`.
    pub fn begin_reads(&mut self, wanted: Timestamp, now: Instant) -> Vec<(Lane, Timestamp, Timestamp)> {
        let wanted = self.held.last_key_value().map_or(wanted, |((at, _), _)| wanted.max(*at));
        let slowest = self.progress(now).delivered;

        let mut reads = Vec::new();
        for (lane, reader) in &mut self.lanes {
            let to = wanted.max(reader.wanted);
            if reader.position >= to || reader.position > slowest && self.held_bytes >= HELD_BYTES_MAX {
                reader.waits_since = reader.waits_since.filter(|_| reader.is_reading);
                continue;
            }

            reader.waits_since.get_or_insert(now);
            if !reader.is_reading && reader.not_before <= now {
                reader.is_reading = true;
                reads.push((*lane, reader.position, to));
            }
        }
        reads
    }

    pub fn answered(&mut self, lane: Lane, read: Read, now: Instant) {
        let Some(reader) = self.lanes.get_mut(&lane) else { return };
        self.held_bytes += read.rows.iter().map(|(_, row)| row.bytes()).sum::<usize>();
        self.held.extend(read.rows);

        let has_moved = reader.position.forward(read.resolved);
        reader.waits_since = None;
        reader.rest(if has_moved { PAUSE_MIN } else { (2 * reader.pause).min(HELD_BACK_PAUSE_MAX) }, now);
    }

    pub fn failed(&mut self, lane: Lane, now: Instant) {
        if let Some(reader) = self.lanes.get_mut(&lane) {
            reader.rest((4 * reader.pause).min(FAILED_PAUSE_MAX), now);
        }
    }

    fn progress(&self, now: Instant) -> Progress {
        let heard = self.lanes.values().filter(|reader| reader.silent_from().is_none_or(|from| now < from));
        Progress {
            read: self.lanes.values().map(|reader| reader.position).min().unwrap_or_default(),
            delivered: heard.map(|reader| reader.position).min().unwrap_or(Timestamp::MAX),
        }
    }

    /// Takes the rows that may be delivered now, each with its commit's timestamp.
    pub fn release(&mut self, now: Instant) -> (Vec<(Timestamp, Stored)>, Progress) {
        let (mut rows, progress) = (Vec::new(), self.progress(now));
        while let Some(first) = self.held.first_entry().filter(|first| first.key().0 <= progress.delivered) {
            let ((at, _), row) = first.remove_entry();
            self.held_bytes -= row.bytes();
            rows.push((at, row));
        }
        (rows, progress)
    }

    /// When a pause ends or a lane falls silent.
    pub fn next_event(&self, now: Instant) -> Option<Instant> {
        let behind = self.lanes.values().filter(|reader| reader.waits_since.is_some());
        let events = behind.flat_map(|reader| reader.silent_from().into_iter().chain([reader.not_before]));
        events.filter(|at| *at > now).min()
    }
}
