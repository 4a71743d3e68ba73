//! The queue of clean-up requests that wait for a later command of their range (`piggyback`).

use kv::Request;
use parking_lot::Mutex;
use std::{collections::VecDeque, convert::Infallible};
use tokio::{
    sync::mpsc,
    time::{Duration, Instant, timeout_at},
};

/// A range is busy after so many commands without a pause of `PAUSE_MAX`.
const BUSY_COMMANDS_MIN: u32 = 8;
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// A request stays in the queue for at most this long. Readers would resolve much older intents with commands of their own.
pub(super) const PARKED_TIME_MAX: Duration = Duration::from_millis(500);
/// A batch that would make the queue longer is not parked.
const PARKED_MAX: usize = 4_096;
/// The number of requests that one command examines, which bounds the delay to its own client.
const TAKEN_MAX: usize = 32;

/// A parked request. Its batch goes on once all its requests have been dropped.
pub(super) struct ParkedRequest {
    pub request: Request,
    until: Instant,
    batch: mpsc::Sender<Infallible>,
}

/// The parked requests of one range.
#[derive(Default)]
pub(super) struct Parked(Mutex<State>);

#[derive(Default)]
struct State {
    requests: VecDeque<ParkedRequest>,
    /// The number of commands since the last pause, and the time from which the range pauses again.
    streak: Option<(u32, Instant)>,
}

impl Parked {
    /// Returns when the range stops being busy unless another command comes, or `None` if it is not busy now.
    pub fn busy_until(&self) -> Option<Instant> {
        let (commands, until) = self.0.lock().streak?;
        (commands >= BUSY_COMMANDS_MIN && Instant::now() < until).then_some(until)
    }

    /// Waits until commands have carried `requests` or let them expire, or until the range is no longer busy.
    pub async fn park(&self, requests: Vec<Request>) {
        let (batch, mut dropped) = mpsc::channel(1);
        let until = Instant::now() + PARKED_TIME_MAX;
        {
            let queue = &mut self.0.lock().requests;
            if queue.len() + requests.len() > PARKED_MAX {
                return;
            }
            let park = move |request| ParkedRequest { request, until, batch: batch.clone() };
            queue.extend(requests.into_iter().map(park));
        }

        // The extra time lets the last command that has taken a request be applied.
        let end = until + PAUSE_MAX;
        while let Some(idle_at) = self.busy_until().filter(|_| Instant::now() < end) {
            if timeout_at(idle_at.min(end), dropped.recv()).await.is_ok() {
                break;
            }
        }

        drop(dropped);
        let queue = &mut self.0.lock().requests;
        queue.retain(|parked| !parked.batch.is_closed());
        if queue.is_empty() {
            queue.shrink_to_fit();
        }
    }

    /// Counts a command, and returns the requests that it may carry.
    pub fn take(&self) -> Vec<ParkedRequest> {
        let (now, mut state) = (Instant::now(), self.0.lock());
        let commands = state.streak.filter(|(_, until)| now < *until).map_or(0, |(commands, _)| commands);
        state.streak = Some((commands.saturating_add(1), now + PAUSE_MAX));

        let is_awaited = |parked: &ParkedRequest| now < parked.until && !parked.batch.is_closed();
        std::iter::from_fn(|| state.requests.pop_front()).filter(is_awaited).take(TAKEN_MAX).collect()
    }

    /// Leaves a taken request to a later command.
    pub fn put_back(&self, parked: ParkedRequest) {
        self.0.lock().requests.push_back(parked);
    }
}
