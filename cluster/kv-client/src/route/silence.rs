//! Finds out which single cells do not answer this process.
//!
//! A cell is watched from the moment that a request has reason to doubt it, until it answers a probe. A probe touches no range, so
//! elections, locks and slow disks play no part. The verdict only chooses ways and words errors: nothing is unsafe if it is wrong.

use super::outage::is_silence;
use crate::CellTransport;
use crate::time::time_request;
use kv::StoreId;
use parking_lot::Mutex;
use std::collections::{BTreeMap, btree_map::Entry};
use std::sync::{Arc, Weak};
use tokio::runtime::Handle;
use tokio::time::{Duration, Instant, sleep, timeout};

/// A cell that lets a probe wait for longer is silent until it answers. One that has been slow before gets more time.
const PATIENCE_MIN: Duration = Duration::from_millis(500);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Between two probes of a silent cell.
const PROBE_EVERY: Duration = Duration::from_millis(200);
/// A cell that has answered is not probed again for so long, however many requests wait there.
const TRUSTED_FOR: Duration = Duration::from_millis(400);
/// Probing ends when nobody has asked about the cell for so long: it may be gone for good.
const FORGET_AFTER: Duration = Duration::from_secs(60);

pub(super) struct Silences {
    transport: Arc<dyn CellTransport>,
    /// Each has one task that probes it.
    watched: Mutex<BTreeMap<StoreId, Watched>>,
    /// How long each cell took for its last answer to a probe.
    answer_times: Mutex<BTreeMap<StoreId, Duration>>,
    /// Where probes run. On the threads for queries they could wait for long behind a computation.
    runtime: Option<Handle>,
}

struct Watched {
    silent_since: Option<Instant>,
    needed_at: Instant,
    /// The cell that has last forwarded a batch to it.
    way: Option<StoreId>,
}

impl Silences {
    pub fn new(transport: Arc<dyn CellTransport>) -> Arc<Silences> {
        let runtime = Handle::try_current().ok();
        Arc::new(Silences { transport, watched: Mutex::default(), answer_times: Mutex::default(), runtime })
    }

    /// Probes a cell until it answers.
    pub fn watch(self: &Arc<Self>, store: StoreId) {
        if let Entry::Vacant(entry) = self.watched.lock().entry(store) {
            entry.insert(Watched { silent_since: None, needed_at: Instant::now(), way: None });
            let _entered = self.runtime.as_ref().map(Handle::enter);
            runtime::watch::spawn("cell probe", keep_probing(Arc::downgrade(self), store));
        }
    }

    /// `None`: the cell answers, as far as is known.
    pub fn silent_for(&self, store: StoreId) -> Option<Duration> {
        let mut watched = self.watched.lock();
        let cell = watched.get_mut(&store)?;
        cell.needed_at = Instant::now();
        cell.silent_since.map(|since| since.elapsed())
    }

    pub fn way_to(&self, store: StoreId) -> Option<StoreId> {
        self.watched.lock().get(&store)?.way
    }

    pub fn note_way(&self, store: StoreId, way: StoreId) {
        self.watched.lock().entry(store).and_modify(|cell| cell.way = Some(way));
    }

    /// Says whether the cell has answered.
    async fn probe(&self, store: StoreId) -> bool {
        let patience =
            self.answer_times.lock().get(&store).map_or(PATIENCE_MIN, |took| PATIENCE_MIN.max(*took * 3));
        let (asked, mut answer) = (Instant::now(), self.transport.send(store, time_request()));
        let mut outcome = timeout(patience, &mut answer).await;
        if outcome.is_err() {
            self.note_silent(store);
            outcome = timeout(PROBE_TIMEOUT, answer).await;
        }

        let has_answered = outcome.is_ok_and(|answer| !answer.is_err_and(|error| is_silence(&error)));
        if has_answered {
            self.answer_times.lock().insert(store, asked.elapsed());
            self.watched.lock().entry(store).and_modify(|cell| cell.silent_since = None);
        } else {
            self.note_silent(store);
        }
        has_answered
    }

    fn note_silent(&self, store: StoreId) {
        if let Some(cell) = self.watched.lock().get_mut(&store) {
            cell.silent_since.get_or_insert_with(Instant::now);
        }
    }

    fn is_needed(&self, store: StoreId) -> bool {
        self.watched.lock().get(&store).is_some_and(|cell| cell.needed_at.elapsed() < FORGET_AFTER)
    }
}

async fn keep_probing(silences: Weak<Silences>, store: StoreId) {
    while let Some(alive) = silences.upgrade() {
        let has_answered = alive.probe(store).await;
        sleep(if has_answered { TRUSTED_FOR } else { PROBE_EVERY }).await;
        if has_answered || !alive.is_needed(store) {
            alive.watched.lock().remove(&store);
            return;
        }
    }
}
