//! The notifications that wait for one session, until it is outside of a transaction and its client reads.
//!
//! A session that falls too far behind is ended and told why. So it never misses a notification unawares, and holds up nobody.

use super::lane::Notification;
use super::pending::TRANSACTION_BYTES_MAX;
use crate::signals::{Demand, Signals};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use tables::error::{SqlError, SqlState};
use tokio::time::{Duration, Instant};

/// So much may wait for as long as the session likes.
const BYTES_MAX: usize = 8 << 20;
/// One large commit brings more than that at once, so more may wait for a short time.
const BURST_BYTES_MAX: usize = 2 * TRANSACTION_BYTES_MAX;
const BURST_TIME_MAX: Duration = Duration::from_secs(5);

/// A committed notification with the process id of its sender. All of its listeners share it.
pub type Delivery = Arc<(i32, Notification)>;

#[derive(Default)]
struct Queue {
    waiting: VecDeque<Delivery>,
    bytes: usize,
    /// Since when `bytes` exceeds `BYTES_MAX`.
    full_since: Option<Instant>,
    loss: Option<SqlError>,
}

/// See the module.
pub struct Inbox {
    signals: Arc<Signals>,
    queue: Mutex<Queue>,
}

impl Inbox {
    pub fn new(signals: Arc<Signals>) -> Inbox {
        Inbox { signals, queue: Mutex::default() }
    }

    pub fn push(&self, delivery: Delivery) {
        let mut queue = self.queue.lock();
        if queue.loss.is_some() {
            return;
        }

        queue.bytes += delivery.1.bytes();
        queue.waiting.push_back(delivery);
        if queue.waiting.len() == 1 {
            self.signals.raise(Demand::Deliver);
        }
        if queue.bytes > BYTES_MAX {
            queue.full_since.get_or_insert_with(Instant::now);
            drop(queue);
            self.check();
        }
    }

    /// The oldest notification. `Demand::Deliver` stands until none is left.
    pub fn pop(&self) -> Option<Delivery> {
        let mut queue = self.queue.lock();
        let Some(delivery) = queue.waiting.pop_front() else {
            self.signals.lower(Demand::Deliver);
            return None;
        };

        queue.bytes -= delivery.1.bytes();
        if queue.bytes <= BYTES_MAX {
            queue.full_since = None;
        }
        Some(delivery)
    }

    /// Ends the session if it is too far behind.
    pub fn check(&self) {
        let (bytes, full_since) = {
            let queue = self.queue.lock();
            (queue.bytes, queue.full_since)
        };
        if bytes > BURST_BYTES_MAX || full_since.is_some_and(|since| since.elapsed() > BURST_TIME_MAX) {
            self.lose(format!(
                "{} MiB of notifications were waiting for this session, and the limit is {} MiB. \
                 A session gets them while it has no transaction and its client reads.",
                bytes >> 20,
                BYTES_MAX >> 20
            ));
        }
    }

    /// Ends the session, because it will not get all of its notifications.
    pub fn lose(&self, detail: String) {
        let error = SqlError::fatal(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            "terminating connection because it has fallen too far behind its notifications",
        );
        let error = error
            .with_detail(detail)
            .with_hint("Connect again, LISTEN, and then read the present state from the tables.");

        let mut queue = self.queue.lock();
        if queue.loss.is_none() {
            *queue = Queue { loss: Some(error), ..Queue::default() };
            self.signals.raise(Demand::Terminate);
        }
    }

    /// Why the session is ended, if it is for its notifications.
    pub fn loss(&self) -> Option<SqlError> {
        self.queue.lock().loss.clone()
    }

    /// How full it is, from 0 to 1.
    pub fn usage(&self) -> f64 {
        (self.queue.lock().bytes as f64 / BYTES_MAX as f64).min(1.0)
    }
}
