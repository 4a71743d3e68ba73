//! Writes the audit lines of this process to standard error.
//!
//! The lines bypass `tracing`, so that no log level can drop them. A system call for each line would cost a point read a tenth of its
//! time, so sessions queue their lines, and a thread hashes and writes them in batches. A process that is killed loses the lines of its
//! last `BATCH_DELAY`. No other line is ever dropped: a session that finds the queue full writes the batch itself, and waits for the reader.

use super::format::{CLOSED, Chain, Fields, Format};
use parking_lot::{Condvar, Mutex};
use std::hash::{BuildHasher, RandomState};
use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, OnceLock};
use std::time::{Duration, SystemTime};

const BATCH_DELAY: Duration = Duration::from_millis(5);
const QUEUE_BYTES_MAX: usize = 1 << 20;

static FORMAT: OnceLock<Format> = OnceLock::new();
/// The first line starts the thread.
static HAS_THREAD: OnceLock<bool> = OnceLock::new();
/// The process is stopping. Sessions that are dropped now write their lines themselves, each with another closing line.
static IS_CLOSED: AtomicBool = AtomicBool::new(false);
static LOG: LazyLock<Log> = LazyLock::new(|| {
    let chain = Chain::new(RandomState::new().hash_one((std::process::id(), SystemTime::now())));
    let writer = Writer { chain, batch: Queue::default(), output: String::new(), has_closing_line: false };
    Log { queue: Mutex::default(), has_lines: Condvar::new(), writer: Mutex::new(writer) }
});

struct Log {
    queue: Mutex<Queue>,
    has_lines: Condvar,
    /// It is locked before `queue`, which keeps the batches in order.
    writer: Mutex<Writer>,
}

#[derive(Default)]
struct Queue {
    fields: String,
    /// For each line, its time in microseconds since 1970 and the end of its fields.
    lines: Vec<(u64, usize)>,
}

struct Writer {
    chain: Chain,
    batch: Queue,
    output: String,
    has_closing_line: bool,
}

/// Chooses the format. Call it before the first line.
pub fn set_format(format: Format) {
    FORMAT.get_or_init(|| format);
}

fn format() -> Format {
    *FORMAT.get_or_init(Format::default)
}

pub(crate) fn new_line() -> Fields {
    Fields::new(format())
}

pub(crate) fn write(line: &Fields) {
    let start_thread =
        || std::thread::Builder::new().name("audit-log".to_owned()).spawn(write_batches).is_ok();
    let has_thread = *HAS_THREAD.get_or_init(start_thread);
    let micros = now_micros();

    let mut queue = LOG.queue.lock();
    queue.fields.push_str(line.as_str());
    let (end, is_first) = (queue.fields.len(), queue.lines.is_empty());
    queue.lines.push((micros, end));
    drop(queue);

    if end >= QUEUE_BYTES_MAX || !has_thread || IS_CLOSED.load(Ordering::SeqCst) {
        flush();
    } else if is_first {
        LOG.has_lines.notify_one();
    }
}

/// Writes the queued lines, and a last one that proves that none is missing at the end. Call it when the process stops.
pub fn close() {
    IS_CLOSED.store(true, Ordering::SeqCst);
    flush();
}

fn now_micros() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_micros() as u64)
}

fn write_batches() {
    loop {
        let mut queue = LOG.queue.lock();
        while queue.lines.is_empty() {
            LOG.has_lines.wait(&mut queue);
        }
        drop(queue);

        std::thread::sleep(BATCH_DELAY);
        flush();
    }
}

fn flush() {
    let mut writer = LOG.writer.lock();
    let Writer { chain, batch, output, has_closing_line } = &mut *writer;
    std::mem::swap(batch, &mut *LOG.queue.lock());

    let mut start = 0;
    for (micros, end) in batch.lines.drain(..) {
        chain.append(output, format(), micros, &batch.fields[start..end]);
        start = end;
    }
    if IS_CLOSED.load(Ordering::SeqCst) && !chain.is_empty() && (start > 0 || !*has_closing_line) {
        let mut line = new_line();
        line.text(CLOSED.0, CLOSED.1);
        chain.append(output, format(), now_micros(), line.as_str());
        *has_closing_line = true;
    }

    // There is no other place to report a failure. It shows as a gap in the chain.
    let _ = std::io::stderr().write_all(output.as_bytes());
    batch.fields.clear();
    output.clear();
}
