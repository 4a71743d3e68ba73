//! The notices of routines.
//!
//! They wait for a moment, so that an attempt which is taken back has said nothing. Then they pass the statement's output, and
//! another attempt may repeat them.

use crate::wire::notices::NoticeSender;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::task::Poll;
use tables::error::SqlError;
use tokio::time::{Duration, Instant, sleep, sleep_until};

const WAIT_MAX: Duration = Duration::from_secs(1);
/// With more bytes of notices none waits any longer, and the routine waits for the client.
const BYTES_MAX: usize = 1 << 20;
const LOOK_EVERY: Duration = Duration::from_millis(2);

#[derive(Default)]
pub struct RoutineNotices(Mutex<Queue>);

#[derive(Default)]
struct Queue {
    /// Each with the time at which it is due.
    waiting: VecDeque<(Instant, SqlError)>,
    bytes: usize,
    /// Of all that were not taken back.
    count: u64,
}

fn bytes_of(notice: &SqlError) -> usize {
    let texts = [&notice.0.detail, &notice.0.hint, &notice.0.context].into_iter().flatten();
    size_of_val(&*notice.0) + notice.0.message.len() + texts.map(String::len).sum::<usize>()
}

impl RoutineNotices {
    pub fn push(&self, notice: SqlError) {
        let mut queue = self.0.lock();
        queue.bytes += bytes_of(&notice);
        queue.count += 1;
        queue.waiting.push_back((Instant::now() + WAIT_MAX, notice));
    }

    /// A point for `take_back_to`.
    pub fn count(&self) -> u64 {
        self.0.lock().count
    }

    /// Forgets the later ones that have not left.
    pub fn take_back_to(&self, count: u64) {
        let mut queue = self.0.lock();
        while queue.count > count
            && let Some((_, notice)) = queue.waiting.pop_back()
        {
            queue.bytes -= bytes_of(&notice);
            queue.count -= 1;
        }
    }

    pub fn take_all(&self) -> impl Iterator<Item = SqlError> + use<> {
        let mut queue = self.0.lock();
        queue.bytes = 0;
        std::mem::take(&mut queue.waiting).into_iter().map(|(_, notice)| notice)
    }

    fn is_full(&self) -> bool {
        self.0.lock().bytes > BYTES_MAX
    }

    /// Needs `send_forever` beside it.
    pub async fn room(&self) {
        while self.is_full() {
            sleep(LOOK_EVERY).await;
        }
    }

    /// Poll it after each poll of the statement: a new notice wakes nobody.
    pub async fn send_forever<T>(&self, mut sender: NoticeSender) -> T {
        loop {
            let first = || self.0.lock().waiting.front().map(|(due, _)| *due);
            let due = std::future::poll_fn(|_| first().map_or(Poll::Pending, Poll::Ready)).await;
            let full = std::future::poll_fn(|_| if self.is_full() { Poll::Ready(()) } else { Poll::Pending });
            tokio::select! {
                biased;
                () = sleep_until(due) => {}
                () = full => {}
            }

            if !sender.has_room() {
                sleep(LOOK_EVERY).await;
                continue;
            }
            sender.send_all(self.take_due()).await;
        }
    }

    /// All, if the first is due.
    fn take_due(&self) -> Vec<SqlError> {
        let is_due = self.0.lock().waiting.front().is_some_and(|(due, _)| *due <= Instant::now());
        if is_due || self.is_full() { self.take_all().collect() } else { Vec::new() }
    }
}
