//! What others ask of a session. Only the session's task listens, so one word and one waker serve every statement and every wait.

use futures::task::AtomicWaker;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll};

/// A request to a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// Cancel the statement that runs.
    Cancel = 1,
    /// That statement is the victim of a deadlock with a schema change.
    Abort = 2,
    Terminate = 4,
    /// The router stops: end when no transaction is open.
    Drain = 8,
    /// The router stops: end before the next message.
    Stop = 16,
    /// Notifications wait for the client.
    Deliver = 32,
}

#[derive(Default)]
pub struct Signals {
    raised: AtomicU8,
    session: AtomicWaker,
}

impl Signals {
    pub fn raise(&self, demand: Demand) {
        self.raised.fetch_or(demand as u8, Ordering::SeqCst);
        self.session.wake();
    }

    pub fn lower(&self, demand: Demand) {
        self.raised.fetch_and(!(demand as u8), Ordering::SeqCst);
    }

    pub fn has(&self, demand: Demand) -> bool {
        self.raised.load(Ordering::SeqCst) & demand as u8 != 0
    }

    /// Forgets what was meant for earlier statements, as PostgreSQL does. The other demands stand.
    pub fn begin_statement(&self) {
        self.raised.fetch_and(!(Demand::Cancel as u8 | Demand::Abort as u8), Ordering::SeqCst);
    }

    /// Waits for one of these demands.
    pub fn any(&self, among: &[Demand]) -> impl Future<Output = Demand> {
        std::future::poll_fn(move |cx: &mut Context<'_>| {
            self.session.register(cx.waker());
            among.iter().copied().find(|demand| self.has(*demand)).map_or(Poll::Pending, Poll::Ready)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn a_statement_forgets_an_earlier_cancel_but_not_a_termination() {
        let signals = Signals::default();
        [Demand::Cancel, Demand::Abort, Demand::Terminate]
            .into_iter()
            .for_each(|demand| signals.raise(demand));
        signals.begin_statement();

        assert_eq!(signals.any(&[Demand::Cancel, Demand::Abort]).now_or_never(), None);
        assert_eq!(signals.any(&[Demand::Cancel, Demand::Terminate]).now_or_never(), Some(Demand::Terminate));
    }
}
