//! Finds out that a whole region is missing, so that requests which need it fail at once and by its name.
//!
//! ```text
//! a request to a cell fails -> its region is probed, round after round
//!     one of its cells answers                                  the region is there, and probing ends
//!     none does, nor a cell of any other region                 this process may be starved or cut off: counting begins anew
//!     none does while another region answers, several times     the region is missing until one of its cells answers
//! ```
//! The verdict counts rounds, not seconds. Refused connections reach it in three seconds, time-outs in fifteen, and a pause of this
//! process spoils one round at most. A probe touches no range, so elections and slow disks play no part.

use crate::CellTransport;
use crate::time::time_request;
use futures::{StreamExt, future::join_all, stream::FuturesUnordered};
use kv::{CellDescriptor, KvError, RangeDescriptor, StoreId};
use parking_lot::RwLock;
use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};
use std::sync::{Arc, Weak};
use tokio::runtime::Handle;
use tokio::time::{Duration, Instant, sleep, timeout};

const PROBE_EVERY: Duration = Duration::from_millis(500);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Rounds in a row after which a silent region is missing.
const SILENT_ROUNDS: u32 = 6;
/// Probing ends when no request has needed the region for so long: it may be gone for good.
const FORGET_AFTER: Duration = Duration::from_secs(600);

/// The regions that one process suspects or misses.
pub(super) struct Outages {
    transport: Arc<dyn CellTransport>,
    /// Each has one task that probes it.
    suspects: RwLock<BTreeMap<String, Suspect>>,
    /// Where probes run. On the threads for queries they could wait for long behind a computation.
    runtime: Option<Handle>,
}

struct Suspect {
    stores: BTreeSet<StoreId>,
    silent_rounds: u32,
    needed_at: Instant,
}

impl Suspect {
    fn is_missing(&self) -> bool {
        self.silent_rounds >= SILENT_ROUNDS
    }
}

/// Who answered in one round of probes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Heard {
    Region,
    OnlyOthers,
    Nobody,
}

impl Outages {
    pub fn new(transport: Arc<dyn CellTransport>) -> Arc<Outages> {
        Arc::new(Outages { transport, suspects: RwLock::default(), runtime: Handle::try_current().ok() })
    }

    /// Begins to probe the region of a store, if the error may mean that the store is down.
    pub fn note_failure(self: &Arc<Self>, store: StoreId, error: &KvError) {
        if !is_silence(error) {
            return;
        }
        let cells = self.transport.cells();
        let Some(region) = cells.iter().find(|cell| cell.store_id == store.0).map(|cell| &cell.region) else {
            return;
        };
        if cells.iter().all(|cell| cell.region == *region) {
            return;
        }

        let stores = cells.iter().filter(|cell| cell.region == *region).map(|cell| StoreId(cell.store_id));
        if let Entry::Vacant(entry) = self.suspects.write().entry(region.clone()) {
            entry.insert(Suspect { stores: stores.collect(), silent_rounds: 0, needed_at: Instant::now() });
            let _entered = self.runtime.as_ref().map(Handle::enter);
            runtime::watch::spawn("region probe", watch_region(Arc::downgrade(self), region.clone()));
        }
    }

    /// The region of a store, if that region is missing.
    pub fn missing_region(&self, store: StoreId) -> Option<String> {
        if self.suspects.read().is_empty() {
            return None;
        }
        let mut suspects = self.suspects.write();
        let (region, suspect) =
            suspects.iter_mut().find(|(_, s)| s.is_missing() && s.stores.contains(&store))?;
        suspect.needed_at = Instant::now();
        Some(region.clone())
    }

    /// The missing regions, if a range has no majority without them.
    pub fn disabling(&self, range: &RangeDescriptor) -> Option<BTreeSet<String>> {
        let voters = || range.replicas.iter().filter(|replica| replica.votes());
        let missing: Vec<String> = voters().filter_map(|voter| self.missing_region(voter.store())).collect();
        (!missing.is_empty() && missing.len() * 2 >= voters().count()).then(|| missing.into_iter().collect())
    }

    /// Probes regions now, until each has answered or is missing. Returns the missing ones.
    pub async fn missing_among(&self, regions: &[String]) -> Vec<String> {
        let verdicts = regions.iter().map(|region| async move {
            for _ in 0..SILENT_ROUNDS {
                if self.suspects.read().get(region).is_some_and(Suspect::is_missing) {
                    break;
                }
                if self.probe(region).await != Heard::OnlyOthers {
                    return None;
                }
                sleep(PROBE_EVERY).await;
            }
            Some(region.clone())
        });
        join_all(verdicts).await.into_iter().flatten().collect()
    }

    async fn probe(&self, region: &str) -> Heard {
        let (inside, outside) = self.transport.cells().into_iter().partition(|cell| cell.region == region);
        if self.any_answers(inside).await {
            return Heard::Region;
        }

        let is_known = self.suspects.read().get(region).is_some_and(Suspect::is_missing);
        if is_known || self.any_answers(outside).await { Heard::OnlyOthers } else { Heard::Nobody }
    }

    async fn any_answers(&self, cells: Vec<CellDescriptor>) -> bool {
        let mut probes: FuturesUnordered<_> =
            cells.iter().map(|cell| self.transport.send(StoreId(cell.store_id), time_request())).collect();
        let answered = async {
            while let Some(answer) = probes.next().await {
                if !answer.is_err_and(|error| is_silence(&error)) {
                    return true;
                }
            }
            false
        };
        timeout(PROBE_TIMEOUT, answered).await.unwrap_or(false)
    }

    /// Counts a round, and says whether the region is still a suspect.
    fn count(&self, region: &str, heard: Heard) -> bool {
        let mut suspects = self.suspects.write();
        let Some(suspect) = suspects.get_mut(region) else { return false };
        if heard == Heard::Region && suspect.is_missing() {
            tracing::info!(region, "the region answers again");
        }
        if heard == Heard::Region || suspect.needed_at.elapsed() > FORGET_AFTER {
            suspects.remove(region);
            return false;
        }

        suspect.silent_rounds =
            if heard == Heard::Nobody { 0 } else { suspect.silent_rounds.saturating_add(1) };
        if suspect.silent_rounds == SILENT_ROUNDS {
            tracing::warn!(region, "no cell of the region answers; requests that need it fail at once");
        }
        true
    }
}

async fn watch_region(outages: Weak<Outages>, region: String) {
    loop {
        sleep(PROBE_EVERY).await;
        let Some(outages) = outages.upgrade() else { return };
        let heard = outages.probe(&region).await;
        if !outages.count(&region, heard) {
            return;
        }
    }
}

/// Whether a transport gives this error for a cell that does not answer.
pub(super) fn is_silence(error: &KvError) -> bool {
    matches!(error, KvError::Unavailable(_) | KvError::Ambiguous(_))
}

/// The error of a request that needs missing regions.
pub(super) fn missing(regions: &BTreeSet<String>, consequence: &str) -> KvError {
    let names: Vec<String> = regions.iter().map(|region| format!("region \"{region}\"")).collect();
    KvError::unavailable(format!("no cell of {} answers, and {consequence}", names.join(" or ")))
}

/// Whether the text of an error tells of a missing region. Errors pass through cells and rows of older releases, which keep only
/// their text.
pub fn names_missing_region(text: &str) -> bool {
    text.contains("no cell of region \"")
}
