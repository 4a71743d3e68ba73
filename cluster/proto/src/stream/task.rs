//! The task of a client's connection: it connects, writes what is queued, and hands out the answers.

use super::{
    open::{Class, Target},
    queue::{Call, Queue, Reply, Waiter},
};
use crate::{
    dial::chain,
    frames::{Connection, Frame, Interest, Kind, wake_last},
    traffic::{CallError, Link, TrafficClass},
};
use std::{
    collections::BTreeMap,
    future::poll_fn,
    io,
    pin::pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// So many batches are worth a write, even if more are coming.
const GATHER_CALLS_MAX: usize = 16;

pub(super) struct Task {
    target: Target,
    queue: Arc<Queue>,
    link: Arc<Link>,
    /// The calls that may have been sent, by sequence number. An answer counts in the class of its call.
    pending: BTreeMap<u64, (TrafficClass, Waiter)>,
    /// Calls that were queued when the task last put off a write.
    gathered: usize,
}

impl Task {
    pub(super) fn new(target: Target, queue: Arc<Queue>, link: Arc<Link>) -> Task {
        Task { target, queue, link, pending: BTreeMap::new(), gathered: 0 }
    }

    /// Must be a task of its own, because the queue keeps its first waker.
    pub(super) async fn run(mut self) {
        let waker = poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
        self.queue.attach(waker);

        let mut backoff = BACKOFF_MIN;
        while poll_fn(|_| self.queue.has_more()).await {
            match self.target.open().await {
                Ok(connection) => {
                    backoff = BACKOFF_MIN;
                    self.serve(connection).await;
                }
                Err(error) => {
                    self.fail_calls_for(backoff, &error).await;
                    backoff = (backoff * 2).min(BACKOFF_MAX);
                }
            }
        }
    }

    async fn fail_calls_for(&self, time: Duration, error: &CallError) {
        let mut pause = pin!(tokio::time::sleep(time));
        poll_fn(|cx| {
            self.queue.fail_all(error);
            pause.as_mut().poll(cx)
        })
        .await;
    }

    /// Runs until the connection breaks or nobody needs it any more.
    async fn serve(&mut self, mut connection: Box<dyn Connection>) {
        // A peer that closes each connection at once must fail the calls, or they would reconnect for ever.
        self.push_calls(&mut *connection);
        let Err(error) = poll_fn(|cx| self.poll_serve(cx, &mut *connection)).await else { return };

        let (address, why) = (&self.target.address, chain(&error));
        if !self.pending.is_empty() {
            tracing::debug!(%address, calls = self.pending.len(), why, "connection lost");
        }
        for (_, waiter) in std::mem::take(&mut self.pending).into_values() {
            drop(waiter.send(Err(CallError::Lost(format!("{address}: {why}")))));
        }
    }

    fn poll_serve(&mut self, cx: &mut Context<'_>, connection: &mut dyn Connection) -> Poll<io::Result<()>> {
        // Reading comes first: if the peer has closed, the queued calls stay certainly unsent.
        while let Poll::Ready(frame) = connection.poll_frame(cx)? {
            self.hand_out(frame);
        }

        if connection.has_room() && self.gathers_on() {
            wake_last(cx.waker());
            return Poll::Pending;
        }

        self.push_abandoned(connection);
        self.push_calls(connection);
        connection
            .check_peer(cx, if self.pending.is_empty() { Interest::Idle } else { Interest::Waiting })?;
        ready!(connection.poll_flush(cx))?;

        if ready!(self.queue.has_more()) {
            wake_last(cx.waker());
        } else if self.pending.is_empty() {
            return Poll::Ready(Ok(()));
        }
        Poll::Pending
    }

    /// Whether the write waits for another pass of the runtime. The runtime looks at its sockets just before it wakes this task, and
    /// the sessions that it has found there have not run yet. A pass that brings no call ends the wait, and a lone call never waits.
    fn gathers_on(&mut self) -> bool {
        let queued = self.queue.count();
        let gathers_on = self.target.class == Class::Kv
            && (self.gathered + 1..GATHER_CALLS_MAX).contains(&queued)
            && queued + self.pending.len() > 1;

        self.gathered = if gathers_on { queued } else { 0 };
        gathers_on
    }

    fn hand_out(&mut self, frame: Frame) {
        let Some((traffic, waiter)) = self.pending.remove(&frame.sequence) else { return };
        self.link.note_answer(traffic, &frame.payload);

        let answer = match frame.kind {
            Kind::Data => Ok(Reply::Ok(frame.payload)),
            Kind::Error => Ok(Reply::Error(frame.payload)),
            Kind::Refused => Err(CallError::Refused(frame.text())),
            other => Err(CallError::Lost(format!("an answer of kind {other:?}"))),
        };
        drop(waiter.send(answer));
    }

    /// Only batches are stopped at the peer. Other calls run to their end, and their answers are still counted.
    fn push_abandoned(&mut self, connection: &mut dyn Connection) {
        for sequence in self.queue.take_abandoned() {
            if matches!(self.target.class, Class::Kv | Class::Bulk)
                && self.pending.remove(&sequence).is_some()
            {
                connection.push(Frame::empty(Kind::Abandon, sequence));
            }
        }
    }

    fn push_calls(&mut self, connection: &mut dyn Connection) {
        while connection.has_room()
            && let Some(Call { sequence, traffic, payload, waiter }) = self.queue.pop()
        {
            if !waiter.is_closed() {
                self.pending.insert(sequence, (traffic, waiter));
                self.link.note_request(traffic, &payload);
                connection.push(Frame { kind: Kind::Data, sequence, payload });
            }
        }
    }
}

/// Nobody may wait for a task that has panicked, or whose runtime has stopped.
impl Drop for Task {
    fn drop(&mut self) {
        self.queue.close();
        self.queue
            .fail_all(&CallError::NotSent(format!("{}: the connection was closed", self.target.address)));
    }
}
