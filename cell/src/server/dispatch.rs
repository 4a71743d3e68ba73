//! One connection: calls are made in the order of their arrival, and answered in any order.
//!
//! The connection's task handles all frames that have arrived and then writes their answers together. It polls the calls itself, also
//! those that wait and also while the peer does not read, because a call may hold a latch. Long work goes to a task by `in_task`.
//!
//! A call that waits for the disk keeps the task, and the connection moves to a new one (`runtime::disk`). The old task then sends
//! the rest of the call after it.

use super::running::Running;
use bytes::Bytes;
use futures::{
    FutureExt,
    future::{BoxFuture, lazy},
};
use proto::{
    KEEP_ALIVE_TIMEOUT,
    frames::{Connection, Frame, Interest, Kind, wake_last},
};
use runtime::disk::{self, SharedTask};
use std::{
    future::{pending, poll_fn, ready},
    io,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    pin::pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};
use tokio::{sync::oneshot, task::unconstrained};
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

    /// Whether the futures must also get their first poll in order. Later calls still overtake one that waits for the disk.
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
    let (alive, ended) = oneshot::channel();
    let dispatcher = Dispatcher {
        handler,
        connection,
        closing,
        calls: Running::new(),
        has_answered: false,
        held_turns: 0,
        in_place_max,
        polled_sequence: 0,
        stalled_call: None,
        alive,
    };
    Box::new(dispatcher).serve().await;
    let _ = ended.await;
}

/// A call that is being carried out.
type Call = BoxFuture<'static, Answer>;

/// Why a task stops serving its connection.
enum Stop {
    Broken(io::Error),
    /// Another task has taken over while this call waited for the disk.
    Moved(Call),
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Stop {
        Stop::Broken(error)
    }
}

struct Dispatcher {
    handler: Arc<dyn Handle>,
    connection: Box<dyn Connection>,
    closing: CancellationToken,
    calls: Running<Call>,
    /// Whether a call has ended with an answer in this turn.
    has_answered: bool,
    held_turns: usize,
    in_place_max: usize,
    /// The number of the call that is being polled.
    polled_sequence: u64,
    /// Receives that call from the present task, after a move to another.
    stalled_call: Option<oneshot::Receiver<Call>>,
    /// `run` returns when this is dropped, in whichever task.
    alive: oneshot::Sender<()>,
}

impl SharedTask for Dispatcher {
    /// Leaves a placeholder for the stalled call, which therefore still counts and can be abandoned.
    fn move_to_new_task(mut self: Box<Self>) {
        let (stalled, handler) =
            (self.stalled_call.take().expect("`serve` has set it"), self.handler.clone());
        let placeholder = async move {
            match stalled.await {
                Ok(call) => call.await,
                Err(_) => handler.not_handled(Failure::Panicked),
            }
        };

        let waker = self.calls.new_waker(self.polled_sequence);
        waker.wake_by_ref();
        self.calls.keep(self.polled_sequence, Box::pin(placeholder), waker);
        tokio::spawn(self.serve());
    }
}

impl Dispatcher {
    /// Serves the connection until it ends or moves to another task.
    async fn serve(mut self: Box<Self>) {
        let (to_next_task, stalled_call) = oneshot::channel();
        self.stalled_call = Some(stalled_call);
        let closing = self.closing.clone();

        let mut between_turns = Some(self);
        let stopped = poll_fn(|cx| match between_turns.take().expect("it has not stopped").turn(cx) {
            Ok(dispatcher) => {
                between_turns = Some(dispatcher);
                Poll::Pending
            }
            Err(stop) => Poll::Ready(stop),
        });
        tokio::select! {
            biased;
            () = closing.cancelled() => {}
            stop = stopped => match stop {
                Stop::Broken(error) => tracing::debug!(%error, "a connection has ended"),
                Stop::Moved(call) => drop(to_next_task.send(call)),
            },
        }
        let Some(dispatcher) = between_turns else { return };

        // An answer that still arrives spares its caller an ambiguous result.
        let Dispatcher { mut connection, calls, alive: _alive, .. } = *dispatcher;
        drop(calls);
        drop(tokio::time::timeout(KEEP_ALIVE_TIMEOUT, poll_fn(|cx| connection.poll_flush(cx))).await);
    }

    /// Polls the calls that were woken, starts those that have arrived, and writes the answers.
    fn turn(mut self: Box<Self>, cx: &mut Context<'_>) -> Result<Box<Self>, Stop> {
        self.has_answered = false;
        self.calls.collect_woken();
        while let Some((sequence, (call, waker))) = self.calls.take_woken() {
            self = self.poll_call(sequence, waker, || call)?;
        }
        let has_answered = self.has_answered;

        // A peer that does not read its answers gets no new calls in.
        let mut frames = 0;
        while frames < TURN_FRAMES_MAX
            && self.connection.has_room()
            && let Poll::Ready(frame) = without_budget(cx, |cx| self.connection.poll_frame(cx))?
        {
            match frame.kind {
                Kind::Data => self = self.start(frame, frames)?,
                Kind::Abandon => self.calls.cancel(frame.sequence),
                other => {
                    return Err(io::Error::other(format!("a client sent a frame of kind {other:?}")).into());
                }
            }
            frames += 1;
        }
        self.calls.park(cx.waker());

        let interest = if self.calls.count() == 0 { Interest::Idle } else { Interest::Waiting };
        self.connection.check_peer(cx, interest)?;

        // Calls that wait often end together, after one sync. Their answers can share this write.
        if has_answered && interest == Interest::Waiting && self.held_turns < HELD_TURNS_MAX {
            self.held_turns += 1;
            wake_last(cx.waker());
            return Ok(self);
        }
        self.held_turns = 0;

        let has_stopped_reading = frames == TURN_FRAMES_MAX || !self.connection.has_room();
        let _ = without_budget(cx, |cx| self.connection.poll_flush(cx))?;
        if has_stopped_reading && self.connection.has_room() {
            wake_last(cx.waker());
        }
        Ok(self)
    }

    fn start(mut self: Box<Self>, frame: Frame, place_in_turn: usize) -> Result<Box<Self>, Stop> {
        let Frame { sequence, payload, .. } = frame;
        if self.calls.count() >= CALLS_MAX {
            self.connection.push(self.handler.not_handled(Failure::Overloaded).frame(sequence));
            return Ok(self);
        }

        let (handler, waker) = (self.handler.clone(), self.calls.new_waker(sequence));
        let is_in_place = place_in_turn < self.in_place_max || handler.needs_order();
        self.poll_call(sequence, waker, move || {
            let call = handler.handle(payload);
            if is_in_place { call } else { in_task(call) }
        })
    }

    /// Polls the call that `make` returns once, and answers or keeps it. `make` may wait for the disk too.
    fn poll_call(
        mut self: Box<Self>,
        sequence: u64,
        waker: Waker,
        make: impl FnOnce() -> Call,
    ) -> Result<Box<Self>, Stop> {
        self.polled_sequence = sequence;
        let poll = AssertUnwindSafe(|| {
            let mut call = make();
            (call.poll_unpin(&mut Context::from_waker(&waker)), call)
        });
        let (dispatcher, polled) = disk::lend(self, || catch_unwind(poll));

        let Some(mut dispatcher) = dispatcher else {
            return Err(Stop::Moved(match polled {
                Ok((Poll::Pending, call)) => call,
                Ok((Poll::Ready(answer), _)) => ready(answer).boxed(),
                Err(panic) => lazy(move |_| -> Answer { resume_unwind(panic) }).boxed(),
            }));
        };
        let answer = match polled {
            Ok((Poll::Pending, call)) => {
                dispatcher.calls.keep(sequence, call, waker);
                return Ok(dispatcher);
            }
            Ok((Poll::Ready(answer), _)) => answer,
            Err(_) => dispatcher.handler.not_handled(Failure::Panicked),
        };
        dispatcher.connection.push(answer.frame(sequence));
        dispatcher.has_answered = true;
        Ok(dispatcher)
    }
}

/// Polls the socket even if the calls have used up the budget that tokio gives the task. Busy calls would starve it otherwise.
fn without_budget<T>(cx: &mut Context<'_>, poll: impl FnMut(&mut Context<'_>) -> Poll<T>) -> Poll<T> {
    pin!(unconstrained(poll_fn(poll))).poll(cx)
}
