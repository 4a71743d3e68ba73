//! Brings the results of one sync to the runtime with one wake-up.
//!
//! A task that another thread wakes costs two workers their sleep: tokio wakes one for the task, and that one wakes the next to
//! look for more. A byte in a pipe wakes only the worker that waits for the sockets, which then sends the answers too.

use crate::seam::{LogDone, StoreError};
use parking_lot::Mutex;
use std::{
    io::{self, PipeWriter, Write},
    sync::{Arc, Weak},
};
use tokio::{io::AsyncReadExt, net::unix::pipe};

pub(super) type Completion = (LogDone, Result<(), StoreError>);

pub(super) fn run(completions: impl IntoIterator<Item = Completion>) {
    completions.into_iter().for_each(|(done, result)| done(result));
}

/// The writer's end. The task at the other end stops when it is dropped.
pub(super) struct Completions {
    /// No more than was submitted. The pipe gets a byte when the first one enters.
    ready: Weak<Mutex<Vec<Completion>>>,
    pipe: PipeWriter,
}

impl Completions {
    pub(super) fn start() -> io::Result<Completions> {
        let (reader, pipe) = io::pipe()?;
        let mut reader = pipe::Receiver::from_owned_fd(reader.into())?;
        let ready = Arc::default();
        let completions = Completions { ready: Arc::downgrade(&ready), pipe };

        runtime::watch::spawn("log completions", async move {
            while reader.read(&mut [0; 8]).await.is_ok_and(|bytes| bytes > 0) {
                let taken = std::mem::take(&mut *ready.lock());
                run(taken);
            }
        });
        Ok(completions)
    }

    /// Runs the completions in order: on the runtime, or in place if that has stopped.
    pub(super) fn send(&self, completions: impl Iterator<Item = Completion>) {
        let Some(ready) = self.ready.upgrade() else { return run(completions) };
        let mut queued = ready.lock();
        let is_first = queued.is_empty();
        queued.extend(completions);
        drop(queued);

        if is_first && (&self.pipe).write_all(&[0]).is_err() {
            run(std::mem::take(&mut *ready.lock()));
        }
    }
}
