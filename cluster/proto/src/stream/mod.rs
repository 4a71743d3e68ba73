//! One connection to a peer for one class of traffic: many calls at a time, gathered into few writes.
//!
//! ```text
//! call -> queue (bounded) -> task: one write of whatever is queued -> peer
//! waiter <- pending, by sequence number <- the same task <------------/
//! ```
//! Calls keep their order. When the connection breaks, pending calls fail as `Lost` and queued ones go to the next
//! connection, or fail as `NotSent` if there is none.
//!
//! The peer hears when the caller of a batch stops waiting, so that the batch leaves the queue of its lock. That only saves
//! work: the batch may have been carried out already.

mod open;
mod queue;
mod task;

pub use open::{Class, MakeHello};
pub use queue::{QUEUE_CALLS_MAX, Reply};

use crate::{
    dial::Dialer,
    traffic::{CallError, Link, TrafficClass},
};
use bytes::Bytes;
use futures::future::BoxFuture;
use queue::Queue;
use std::sync::Arc;
use tokio::{runtime::Handle, task::JoinHandle};

/// A connection that comes and goes. Its task ends when this is dropped and nobody waits for an answer.
pub struct StreamClient {
    queue: Arc<Queue>,
    address: String,
    link: Arc<Link>,
    task: JoinHandle<()>,
}

impl StreamClient {
    /// Connects at the first call, in a task of `runtime`.
    pub fn new(
        dialer: Dialer,
        address: &str,
        class: Class,
        hello: MakeHello,
        runtime: &Handle,
    ) -> Arc<StreamClient> {
        let (queue, link) = (Arc::new(Queue::new(address, runtime.id())), dialer.link(address));
        let target = open::Target { dialer, address: address.to_owned(), class, hello };
        let task = runtime.spawn(task::Task::new(target, queue.clone(), link.clone()).run());
        Arc::new(StreamClient { queue, address: address.to_owned(), link, task })
    }

    /// Its task has panicked, and it takes no more calls.
    pub fn is_dead(&self) -> bool {
        self.task.is_finished()
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    /// Queues the call at once; dropping the future abandons it. No time-out of its own.
    pub fn call(
        self: Arc<Self>,
        traffic: TrafficClass,
        payload: Bytes,
    ) -> BoxFuture<'static, Result<Reply, CallError>> {
        if !self.link.takes_time() {
            return self.queue.call(traffic, payload);
        }
        self.link.clone().carry(move || self.queue.call(traffic, payload), Err)
    }
}

impl Drop for StreamClient {
    fn drop(&mut self) {
        self.queue.close();
    }
}
