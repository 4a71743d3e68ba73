//! What happened in a run, in order: two runs of one seed must agree in every event.

use crate::clock::Time;
use parking_lot::Mutex;
use std::{fmt, sync::Arc};

/// Events that a failure shows before the first difference.
const EVENTS_BEFORE: usize = 20;

/// Clones share the trace.
#[derive(Clone)]
pub struct Trace {
    lines: Arc<Mutex<Vec<String>>>,
    time: Time,
    /// Events are printed (`SIM_TRACE=1`).
    print: bool,
}

impl Trace {
    pub fn new(time: Time) -> Trace {
        Trace { lines: Arc::default(), time, print: std::env::var_os("SIM_TRACE").is_some() }
    }

    /// Adds an event at the present virtual time.
    pub fn event(&self, what: fmt::Arguments<'_>) {
        let line = format!("{:>7} {what}", self.time.elapsed().as_millis());
        if self.print {
            println!("{line}");
        }
        self.lines.lock().push(line);
    }

    pub fn take(&self) -> Events {
        Events(std::mem::take(&mut *self.lines.lock()))
    }
}

/// The events of one run. `Debug` shows only their number.
#[derive(Clone, PartialEq, Eq)]
pub struct Events(Vec<String>);

impl Events {
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// # Panics
    /// Another run of the seed has other events. The message shows where the two part.
    pub fn assert_repeated_by(&self, second: &Events, seed: u64) {
        let alike = self.0.iter().zip(&second.0).take_while(|(a, b)| a == b).count();
        let [a, b] = [self, second].map(|run| run.0.get(alike).map_or("(the end)", String::as_str));
        let before = self.0[alike.saturating_sub(EVENTS_BEFORE)..alike].join("\n");
        assert!(
            self == second,
            "two runs of seed {seed} part at event {alike}, after\n{before}\nfirst:\n{a}\nsecond:\n{b}"
        );
    }
}

impl fmt::Debug for Events {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} events", self.count())
    }
}
