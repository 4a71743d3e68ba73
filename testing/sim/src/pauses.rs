//! Processes that stand still for longer than anything about a transaction is kept, and then go on where they were.
//!
//! A client's process is really stopped. A cell's tasks cannot be told apart from the others, so it is cut off, and what was on its way
//! to or from it when the pause began arrives at the end.

use crate::{disk::Life, wires::Node};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// A sender goes on writing to a paused process until its keep-alive is missed.
const UNNOTICED_FOR: Duration = Duration::from_secs(3);

#[derive(Default)]
pub struct Pauses {
    /// Of each client: what its work runs under, and its present process.
    clients: Mutex<BTreeMap<u64, [Life; 2]>>,
    /// From when until when.
    cells: Mutex<BTreeMap<Node, (Instant, Instant)>>,
}

/// What becomes of a message on a link with a paused end.
pub enum Held {
    Until(Instant),
    Refused,
}

impl Pauses {
    /// What the work of a client must run under.
    pub fn work_of(&self, client: u64) -> Life {
        self.clients.lock().entry(client).or_default()[0].clone()
    }

    pub fn note_process(&self, client: u64, life: &Life) {
        self.clients.lock().entry(client).or_default()[1] = life.clone();
    }

    pub fn pause_client(&self, client: u64, time: Duration) {
        self.clients.lock().entry(client).or_default().iter().for_each(|life| life.pause(time));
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
