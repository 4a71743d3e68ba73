//! The calls that wait for the task of their connection. A call that is still here has certainly not been sent.

use crate::{
    FRAME_BYTES_MAX,
    frames::wake_last,
    traffic::{CallError, TrafficClass},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
};
use tokio::{
    runtime::{Handle, Id},
    sync::oneshot,
};

/// Calls that wait to be written.
pub const QUEUE_CALLS_MAX: usize = 8192;
/// Bytes of calls that wait to be written; one call may pass it.
const QUEUE_BYTES_MAX: usize = 128 << 20;
/// Abandoned calls of which the task has yet to hear; further ones run to their end.
const ABANDONED_MAX: usize = 16 << 10;

/// What the peer answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    Ok(Bytes),
    /// The payload of an error: `kv::error::ErrorReply`.
    Error(Bytes),
}

pub(super) type Waiter = oneshot::Sender<Result<Reply, CallError>>;

pub(super) struct Call {
    pub sequence: u64,
    pub traffic: TrafficClass,
    pub payload: Bytes,
    pub waiter: Waiter,
}

pub(super) struct Queue {
    address: String,
    /// Where the task runs.
    runtime: Id,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    calls: VecDeque<Call>,
    bytes: usize,
    last_sequence: u64,
    abandoned: Vec<u64>,
    is_closed: bool,
    task: Option<Waker>,
}

impl Queue {
    pub(super) fn new(address: &str, runtime: Id) -> Queue {
        Queue { address: address.to_owned(), runtime, state: Mutex::default() }
    }

    pub(super) fn call(
        self: &Arc<Self>,
        traffic: TrafficClass,
        payload: Bytes,
    ) -> BoxFuture<'static, Result<Reply, CallError>> {
        let (waiter, answer) = oneshot::channel();
        match self.push(traffic, payload, waiter) {
            Ok(sequence) => Box::pin(Awaited { sequence, answer, queue: Some(self.clone()) }),
            Err(error) => Box::pin(std::future::ready(Err(error))),
        }
    }

    fn push(&self, traffic: TrafficClass, payload: Bytes, waiter: Waiter) -> Result<u64, CallError> {
        let not_sent = |why: &str| Err(CallError::NotSent(format!("queue to {} {why}", self.address)));
        if payload.len() > FRAME_BYTES_MAX {
            return not_sent(&format!("takes calls of {FRAME_BYTES_MAX} bytes, not of {}", payload.len()));
        }

        let mut state = self.state.lock();
        if state.is_closed {
            return not_sent("is closed");
        } else if state.bytes > QUEUE_BYTES_MAX {
            return not_sent(&format!("holds {QUEUE_BYTES_MAX} bytes"));
        } else if state.calls.len() >= QUEUE_CALLS_MAX {
            return not_sent(&format!("holds {QUEUE_CALLS_MAX} calls"));
        }

        state.last_sequence += 1;
        state.bytes += payload.len();
        let sequence = state.last_sequence;
        state.calls.push_back(Call { sequence, traffic, payload, waiter });
        let task = state.task.clone();
        drop(state);

        // Every caller wakes the task, so that no call waits for a thread that is busy with something else.
        // The threads for queries may compute for long before they get to a deferred wake-up.
        if Handle::try_current().is_ok_and(|runtime| runtime.id() == self.runtime) {
            task.iter().for_each(wake_last);
        } else {
            task.into_iter().for_each(Waker::wake);
        }
        Ok(sequence)
    }

    fn abandon(&self, sequence: u64) {
        self.tell_task(|state| {
            if state.abandoned.len() < ABANDONED_MAX {
                state.abandoned.push(sequence);
            }
        });
    }

    /// Takes no more calls.
    pub(super) fn close(&self) {
        self.tell_task(|state| state.is_closed = true);
    }

    fn tell_task(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state.lock();
        change(&mut state);
        let task = state.task.clone();
        drop(state);

        task.into_iter().for_each(Waker::wake);
    }

    /// Every later change of the queue wakes `task`.
    pub(super) fn attach(&self, task: Waker) {
        self.state.lock().task = Some(task);
    }

    pub(super) fn count(&self) -> usize {
        self.state.lock().calls.len()
    }

    pub(super) fn pop(&self) -> Option<Call> {
        let mut state = self.state.lock();
        let call = state.calls.pop_front()?;
        state.bytes -= call.payload.len();
        Some(call)
    }

    pub(super) fn take_abandoned(&self) -> Vec<u64> {
        std::mem::take(&mut self.state.lock().abandoned)
    }

    /// Whether there is another call. It is pending while one may still come.
    pub(super) fn has_more(&self) -> Poll<bool> {
        let state = self.state.lock();
        if state.calls.is_empty() && !state.is_closed {
            Poll::Pending
        } else {
            Poll::Ready(!state.calls.is_empty())
        }
    }

    pub(super) fn fail_all(&self, error: &CallError) {
        while let Some(call) = self.pop() {
            drop(call.waiter.send(Err(error.clone())));
        }
    }
}

/// The caller's end of a call. Dropping it before the answer abandons the call.
struct Awaited {
    sequence: u64,
    answer: oneshot::Receiver<Result<Reply, CallError>>,
    /// `None` after the answer.
    queue: Option<Arc<Queue>>,
}

impl Future for Awaited {
    type Output = Result<Reply, CallError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let answer = ready!(Pin::new(&mut self.answer).poll(cx));
        self.queue = None;
        // The task drops a waiter only with the connection.
        Poll::Ready(answer.unwrap_or_else(|_| Err(CallError::Lost("the connection was closed".into()))))
    }
}

impl Drop for Awaited {
    fn drop(&mut self) {
        if let Some(queue) = &self.queue {
            // Closed first: the task either skips the call, or has it pending when it reads the number.
            self.answer.close();
            queue.abandon(self.sequence);
        }
    }
}
