//! Processes that stand still for longer than anything about a transaction is kept, and then go on where they were.
//!
//! A client's process is really stopped. A cell's tasks cannot be told apart from the others, so it is cut off, and what was on its way
//! to or from it when the pause began arrives at the end.

use crate::{disk::Life, wires::Node};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// A sender goes on writing to a paused process until its keep-alive is missed.
const UNNOTICED_FOR: Duration = Duration::from_secs(3);

#[derive(Default)]
pub struct Pauses {
    clients: Mutex<BTreeMap<u64, Arc<ClientPause>>>,
    /// From when until when.
    cells: Mutex<BTreeMap<Node, (Instant, Instant)>>,
}

/// What becomes of a message on a link with a paused end.
pub enum Held {
    Until(Instant),
    Refused,
}

impl Pauses {
    pub fn of_client(&self, client: u64) -> Arc<ClientPause> {
        self.clients.lock().entry(client).or_default().clone()
    }

    pub fn pause_cell(&self, cell: Node, time: Duration) {
        let now = Instant::now();
        self.cells.lock().insert(cell, (now, now + time));
    }

    /// `None`: both ends run.
    pub fn hold(&self, link: [Node; 2]) -> Option<Held> {
        let (cells, now) = (self.cells.lock(), Instant::now());
        let (from, until) = link.iter().filter_map(|node| cells.get(node)).find(|(_, until)| now < *until)?;
        Some(if now < *from + UNNOTICED_FOR { Held::Until(*until) } else { Held::Refused })
    }
}

/// Stops one client.
#[derive(Default)]
pub struct ClientPause {
    /// What the client's work must run under.
    pub work: Life,
    process: Mutex<Life>,
    due: Mutex<Option<Duration>>,
}

impl ClientPause {
    pub fn note_process(&self, life: &Life) {
        *self.process.lock() = life.clone();
    }

    /// Makes a pause due. The client begins it between its last intent and its commit, unless another has begun it sooner.
    pub fn make_due(&self, time: Duration) {
        *self.due.lock() = Some(time);
    }

    /// Says whether a pause was due.
    pub fn begin_if_due(&self) -> bool {
        let Some(time) = self.due.lock().take() else { return false };
        self.work.pause(time);
        self.process.lock().pause(time);
        true
    }
}
