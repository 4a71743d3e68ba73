//! One connection: calls are made in the order of their arrival, and answered in any order.
//!
//! The connection's task handles all frames that have arrived and then writes their answers together. It polls the calls itself, also
//! those that wait and also while the peer does not read, because a call may hold a latch. Long work goes to a task by `in_task`.

use super::running::Running;
use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use proto::{
    KEEP_ALIVE_TIMEOUT,
    frames::{Connection, Frame, Interest, Kind, wake_last},
};
use std::{
    future::{pending, poll_fn, ready},
    io,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, ready},
};
use tokio::task::unconstrained;
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

/// Calls of one connection that are being carried out. One more is refused, not held: it may be the one that lets the others
/// go on.
pub(super) const CALLS_MAX: usize = 16 << 10;
/// Frames that the task handles before it writes and lets other tasks run.
const TURN_FRAMES_MAX: usize = 256;
/// Calls of one turn that run in place. A longer backlog shows that one core does not keep up.
const IN_PLACE_MAX: usize = 32;
/// The same from `MANY_WORKERS` on, where other cores are likely to be free. A few dozen sessions of one router would otherwise share one core.
const IN_PLACE_AMONG_MANY_MAX: usize = 4;
const MANY_WORKERS: usize = 4;
/// Turns in a row that may put off a write for the answers of other calls.
const HELD_TURNS_MAX: usize = 8;

/// An answer to be put into a frame.
pub(super) struct Answer {
    kind: Kind,
    payload: Bytes,
}

impl Answer {
    pub(super) fn ok(payload: Bytes) -> Answer {
        Answer { kind: Kind::Data, payload }
    }

    pub(super) fn error(payload: Bytes) -> Answer {
        Answer { kind: Kind::Error, payload }
    }

    pub(super) fn refused(text: String) -> Answer {
        Answer { kind: Kind::Refused, payload: text.into() }
    }

    pub(super) fn frame(self, sequence: u64) -> Frame {
        Frame { kind: self.kind, sequence, payload: self.payload }
    }
}

/// Why a call has no answer of its handler.
#[derive(Clone, Copy)]
pub(super) enum Failure {
    /// The call was not started.
    Overloaded,
    Panicked,
}

/// Carries out the calls of a class.
pub(super) trait Handle: Send + Sync + 'static {
    /// Called in order; the future is dropped if the caller abandons the call or the connection ends. Neither may compute for long.
    fn handle(self: Arc<Self>, payload: Bytes) -> BoxFuture<'static, Answer>;

    /// Whether the futures must also get their first poll in order.
    fn needs_order(&self) -> bool {
        true
    }

    fn not_handled(&self, failure: Failure) -> Answer {
        Answer::refused(match failure {
            Failure::Overloaded => "overloaded".into(),
            Failure::Panicked => "the handler panicked".into(),
        })
    }
}

/// Runs `work` in a task of its own, which ends when the returned future is dropped.
pub(super) fn in_task(work: impl Future<Output = Answer> + Send + 'static) -> BoxFuture<'static, Answer> {
    let task = AbortOnDropHandle::new(tokio::spawn(work));
    Box::pin(async {
        match task.await {
            Ok(answer) => answer,
            Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
            // The runtime shuts down, and drops the connection next.
            Err(_) => pending().await,
        }
    })
}

/// Serves a connection until it ends or the server closes.
pub(super) async fn run(
    handler: Arc<dyn Handle>,
    connection: Box<dyn Connection>,
    closing: CancellationToken,
) {
    let workers = tokio::runtime::Handle::current().metrics().num_workers();
    let in_place_max = if workers < MANY_WORKERS { IN_PLACE_MAX } else { IN_PLACE_AMONG_MANY_MAX };
    let mut dispatcher =
        Dispatcher { handler: &handler, connection, calls: Running::new(), held_turns: 0, in_place_max };
    let broken = poll_fn(|cx| match dispatcher.turn(cx) {
        Ok(()) => Poll::Pending,
        Err(error) => Poll::Ready(error),
    });
    tokio::select! {
        biased;
        () = closing.cancelled() => {}
        error = broken => return tracing::debug!(%error, "a connection has ended"),
    }

    // An answer that still arrives spares its caller an ambiguous result.
    let Dispatcher { mut connection, calls, .. } = dispatcher;
    drop(calls);
    drop(tokio::time::timeout(KEEP_ALIVE_TIMEOUT, poll_fn(|cx| connection.poll_flush(cx))).await);
}

/// A call that is being carried out.
struct Call<'a> {
    handler: &'a Arc<dyn Handle>,
    sequence: u64,
    work: BoxFuture<'static, Answer>,
}

impl Future for Call<'_> {
    type Output = Frame;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Frame> {
        let answer = match catch_unwind(AssertUnwindSafe(|| self.work.poll_unpin(cx))) {
            Ok(polled) => ready!(polled),
            Err(_) => self.handler.not_handled(Failure::Panicked),
        };
        Poll::Ready(answer.frame(self.sequence))
    }
}

struct Dispatcher<'a> {
    handler: &'a Arc<dyn Handle>,
    connection: Box<dyn Connection>,
    calls: Running<Call<'a>>,
    held_turns: usize,
    in_place_max: usize,
}

impl Dispatcher<'_> {
    fn turn(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        let has_answered = self.resume_calls();
        let frames = self.read(cx)?;
        self.calls.park(cx.waker());

        let interest = if self.calls.count() == 0 { Interest::Idle } else { Interest::Waiting };
        self.connection.check_peer(cx, interest)?;

        // Calls that wait often end together, after one sync. Their answers can share this write.
        if has_answered && interest == Interest::Waiting && self.held_turns < HELD_TURNS_MAX {
            self.held_turns += 1;
            wake_last(cx.waker());
            return Ok(());
        }
        self.held_turns = 0;

        let has_stopped_reading = frames == TURN_FRAMES_MAX || !self.connection.has_room();
        let _ = without_budget(cx, |cx| self.connection.poll_flush(cx))?;
        if has_stopped_reading && self.connection.has_room() {
            wake_last(cx.waker());
        }
        Ok(())
    }

    /// Says whether a call has ended with an answer.
    fn resume_calls(&mut self) -> bool {
        let mut has_answered = false;
        self.calls.poll_woken(|answer| {
            self.connection.push(answer);
            has_answered = true;
        });
        has_answered
    }

    /// Handles the frames that have arrived, and counts them. A peer that does not read its answers gets no new calls in.
    fn read(&mut self, cx: &mut Context<'_>) -> io::Result<usize> {
        let mut frames = 0;
        while frames < TURN_FRAMES_MAX
            && self.connection.has_room()
            && let Poll::Ready(frame) = without_budget(cx, |cx| self.connection.poll_frame(cx))?
        {
            match frame.kind {
                Kind::Data => self.start(frame, frames),
                Kind::Abandon => self.calls.cancel(frame.sequence),
                other => return Err(io::Error::other(format!("a client sent a frame of kind {other:?}"))),
            }
            frames += 1;
        }
        Ok(frames)
    }

    fn start(&mut self, Frame { sequence, payload, .. }: Frame, place_in_turn: usize) {
        let handler = self.handler;
        let made = if self.calls.count() < CALLS_MAX {
            catch_unwind(AssertUnwindSafe(|| handler.clone().handle(payload))).map_err(|_| Failure::Panicked)
        } else {
            Err(Failure::Overloaded)
        };
        let work = match made {
            Ok(work) if place_in_turn < self.in_place_max || handler.needs_order() => work,
            Ok(work) => in_task(work),
            Err(failure) => Box::pin(ready(handler.not_handled(failure))),
        };

        let call = Call { handler, sequence, work };
        if let Poll::Ready(answer) = self.calls.start(sequence, call) {
            self.connection.push(answer);
        }
    }
}

/// Polls the socket even if the calls have used up the budget that tokio gives the task. Busy calls would starve it otherwise.
fn without_budget<T>(cx: &mut Context<'_>, poll: impl FnMut(&mut Context<'_>) -> Poll<T>) -> Poll<T> {
    pin!(unconstrained(poll_fn(poll))).poll(cx)
}
