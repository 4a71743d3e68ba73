//! When to ping a peer, and when to give it up.
//!
//! Any byte from the peer proves that it lives, so a busy connection needs no pings. Its one timer is set about once a second, and never
//! for a call.

use crate::{KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT};
use runtime::beat;
use std::{io, pin::Pin, task::Context, time::Duration};
use tokio::time::{Instant, Sleep, sleep};

/// The longest silence before a ping while nothing depends on the peer.
pub(super) const IDLE_INTERVAL: Duration = Duration::from_secs(5);

/// Whether anything depends on the peer at the moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interest {
    Idle,
    /// Calls are open.
    Waiting,
}

pub(super) struct Liveness {
    /// Fires when the next step is due, or earlier.
    timer: Pin<Box<Sleep>>,
    interest: Interest,
    /// When the peer was last heard, or the wait for it began.
    silent_since: Instant,
    /// When the ping left that is still unanswered.
    pinged: Option<Instant>,
    is_heard: bool,
}

impl Liveness {
    pub(super) fn new() -> Liveness {
        Liveness {
            timer: Box::pin(sleep(IDLE_INTERVAL)),
            interest: Interest::Idle,
            silent_since: Instant::now(),
            pinged: None,
            is_heard: false,
        }
    }

    pub(super) fn note_heard(&mut self) {
        self.is_heard = true;
    }

    /// Says whether a ping must leave now.
    ///
    /// # Errors
    /// The last ping has found no answer.
    pub(super) fn needs_ping(&mut self, cx: &mut Context<'_>, interest: Interest) -> io::Result<bool> {
        if std::mem::take(&mut self.is_heard) {
            (self.silent_since, self.pinged) = (Instant::now(), None);
        } else if (self.interest, interest) == (Interest::Idle, Interest::Waiting) {
            self.silent_since = Instant::now();
        }
        self.interest = interest;

        if self.due() < self.timer.deadline() {
            self.set_timer();
        }

        let mut needs_ping = false;
        while self.timer.as_mut().poll(cx).is_ready() {
            let now = Instant::now();
            if self.due() <= now {
                if self.pinged.is_some() {
                    let why = format!("no answer to a ping within {KEEP_ALIVE_TIMEOUT:?}");
                    return Err(io::Error::new(io::ErrorKind::TimedOut, why));
                }
                (self.pinged, needs_ping) = (Some(now), true);
            }
            self.set_timer();
        }
        Ok(needs_ping)
    }

    fn due(&self) -> Instant {
        match (self.pinged, self.interest) {
            (Some(pinged), _) => pinged + KEEP_ALIVE_TIMEOUT,
            (None, Interest::Waiting) => self.silent_since + KEEP_ALIVE_INTERVAL,
            (None, Interest::Idle) => beat::second_of(self.silent_since + IDLE_INTERVAL),
        }
    }

    fn set_timer(&mut self) {
        let due = self.due();
        self.timer.as_mut().reset(due);
    }
}
