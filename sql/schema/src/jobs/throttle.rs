//! Slows a job's bulk writes to the pace of the replicas that receive them.
//!
//! A write returns once a quorum has it, so a job can leave the other replicas ever further behind. They then serve no follower
//! reads, delay a failover, and finally need snapshots. A job therefore calls `Throttle::admit` before each block or page. A task
//! polls the cells meanwhile (`headroom`), so a cell that does not answer delays no write.

use super::headroom::{LAG_MAX, Monitor, Obstacle, Watched};
use super::progress::Meter;
use kv::{DomicileId, Span, key};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tokio::time::{Duration, Instant, sleep, timeout_at};
use tokio_util::task::AbortOnDropHandle;
use txn::Db;

/// A job that begins all its writes within this time never polls the cells.
const POLL_AFTER: Duration = Duration::from_millis(500);
/// How often the cells are polled while there is an obstacle.
const POLL_AGAIN: Duration = Duration::from_millis(250);
/// How long one write waits for replicas or compactions. The wait for room has no limit: a full disk would refuse the writes of clients.
const LAG_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Copy)]
enum Verdict {
    /// The cells have not answered yet.
    Unknown,
    Free,
    Blocked(Obstacle),
}

/// For each domicile, a span that covers the tables written so far.
type Written = Arc<Mutex<BTreeMap<DomicileId, Span>>>;

/// Paces one sequence of bulk writes. Dropping it ends the polling.
pub struct Throttle {
    db: Db,
    meter: Meter,
    written: Written,
    first_write: OnceLock<Instant>,
    poller: OnceLock<Poller>,
}

struct Poller {
    verdicts: watch::Receiver<Verdict>,
    _task: AbortOnDropHandle<()>,
}

impl Throttle {
    /// Waits show in `meter`.
    pub(super) fn new(db: &Db, meter: Meter) -> Throttle {
        let (written, first_write, poller) = Default::default();
        Throttle { db: db.clone(), meter, written, first_write, poller }
    }

    /// As `new`, but writes to the table of `span` also wait for room on the disks, from the first one on.
    pub(super) fn with_room_check(db: &Db, meter: Meter, span: &Span) -> Throttle {
        let throttle = Throttle::new(db, meter);
        throttle.cover(span);
        throttle.poller.get_or_init(|| throttle.start_polling(Watched::LagAndRoom));
        throttle
    }

    /// Returns when the next write to `spans` may begin. The future may be dropped at any time.
    pub async fn admit(&self, spans: &[Span]) {
        if spans.is_empty() {
            return;
        }
        spans.iter().for_each(|span| self.cover(span));
        if self.poller.get().is_none() && self.first_write.get_or_init(Instant::now).elapsed() < POLL_AFTER {
            return;
        }

        let mut verdicts = self.poller.get_or_init(|| self.start_polling(Watched::Lag)).verdicts.clone();
        let (deadline, shown) = (Instant::now() + LAG_WAIT_MAX, ShownWait(&self.meter));
        loop {
            let verdict = *verdicts.borrow_and_update();
            if let Verdict::Blocked(obstacle) = verdict {
                shown.set(obstacle);
            }

            let has_changed = match verdict {
                Verdict::Free => return,
                Verdict::Blocked(Obstacle::Room { .. }) => verdicts.changed().await.is_ok(),
                Verdict::Unknown | Verdict::Blocked(Obstacle::Lag { .. } | Obstacle::Compaction { .. }) => {
                    matches!(timeout_at(deadline, verdicts.changed()).await, Ok(Ok(())))
                }
            };
            if !has_changed {
                return;
            }
        }
    }

    /// Adds the table in which `span` begins to those whose replicas are watched.
    fn cover(&self, span: &Span) {
        let Ok((domicile, table_id, ..)) = key::split_prefix(&span.start) else { return };
        let table = key::table_span(domicile, table_id);

        let mut written = self.written.lock();
        let covered = written.entry(domicile).or_insert_with(|| table.clone());
        *covered = Span::new(table.start.min(covered.start.clone()), table.end.max(covered.end.clone()));
    }

    fn start_polling(&self, watched: Watched) -> Poller {
        let (sender, verdicts) = watch::channel(match watched {
            Watched::Lag => Verdict::Free,
            Watched::LagAndRoom => Verdict::Unknown,
        });
        let task = tokio::spawn(poll(self.db.clone(), self.written.clone(), watched, sender));
        Poller { verdicts, _task: AbortOnDropHandle::new(task) }
    }
}

async fn poll(db: Db, written: Written, watched: Watched, verdicts: watch::Sender<Verdict>) {
    let spans = || -> Vec<Span> { written.lock().values().cloned().collect() };
    let mut monitor = Monitor::new(watched);
    if watched == Watched::LagAndRoom {
        // The first write waits for a verdict, and lag shows only in a second survey.
        monitor.survey(&db, &spans()).await;
    }

    loop {
        let obstacle = monitor.survey(&db, &spans()).await;
        verdicts.send_replace(obstacle.map_or(Verdict::Free, Verdict::Blocked));
        sleep(if obstacle.is_none() { LAG_MAX } else { POLL_AGAIN }).await;
    }
}

/// Names a wait in SHOW JOBS until it is dropped.
struct ShownWait<'a>(&'a Meter);

impl ShownWait<'_> {
    fn set(&self, obstacle: Obstacle) {
        self.0.lock().waiting_for = obstacle.to_string();
    }
}

impl Drop for ShownWait<'_> {
    fn drop(&mut self) {
        self.0.lock().waiting_for.clear();
    }
}
