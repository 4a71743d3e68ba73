//! Finds out that a range of six voters has lost its majority, so that requests fail at once and by name, and its past stays readable.
//!
//! ```text
//! no replica serves a request, and three or more voters have been silent for seconds    the range has no majority
//!     exactly three are silent                                                          it stands still
//! ```
//! Every majority includes one of the three that answer, and none of these knows of one. So while a range stands still nobody
//! changes it, not even beyond a partition, and what was last read of it stays true.

use super::{cache::CachedRange, distributor::Distributor, retry::Call};
use kv::{
    Bytes, Header, Key, KvError, RangeDescriptor, Reply, Request, StoreId,
    request::{Get, RangeInfo},
};
use tokio::time::{Duration, Instant};

/// Longer than a failover, and than most restarts of a process.
const SILENT_MIN: Duration = Duration::from_secs(8);
/// After so long the replicas that answer are asked again, which takes seconds. A silent one that answers ends the belief at once.
const BELIEVED_FOR: Duration = Duration::from_secs(20);

const STANDS_STILL: &str = "stands still";

/// Whether the text of an error says that a range of the system domicile stands still. Errors pass through layers that keep only their text.
pub fn names_system_standstill(text: &str) -> bool {
    text.contains(&format!(" of system {STANDS_STILL}: "))
}

impl Distributor {
    /// Every replica of a range has been asked in vain.
    pub(super) fn note_unserved(&self, range: &RangeDescriptor) {
        if !range.outlasts_its_majority() {
            return;
        }
        range.replicas.iter().filter(|r| r.votes()).for_each(|voter| self.silences.watch(voter.store()));
        let mut unserved = self.unserved.lock();
        unserved.retain(|_, at| at.elapsed() < BELIEVED_FOR);
        unserved.insert((range.id(), range.generation), Instant::now());
    }

    /// The silent voters of a range that has no majority without them.
    pub(super) fn lost_majority(&self, range: &RangeDescriptor) -> Option<Vec<StoreId>> {
        if !range.outlasts_its_majority() {
            return None;
        }
        self.unserved.lock().get(&(range.id(), range.generation)).filter(|at| at.elapsed() < BELIEVED_FOR)?;
        let voters = || range.replicas.iter().filter(|r| r.votes()).map(|r| r.store());
        let is_silent =
            |store: &StoreId| self.silences.silent_for(*store).is_some_and(|time| time >= SILENT_MIN);
        let silent: Vec<StoreId> = voters().filter(is_silent).collect();
        (silent.len() * 2 >= voters().count()).then_some(silent)
    }

    /// What a request is told that needs such a range.
    pub(super) fn without_majority(&self, range: &RangeDescriptor, silent: &[StoreId]) -> KvError {
        let voters = range.replicas.iter().filter(|r| r.votes()).count();
        let state = if silent.len() * 2 == voters { STANDS_STILL } else { "cannot be reached" };
        let silent: Vec<String> = silent.iter().map(StoreId::to_string).collect();
        KvError::unavailable(format!(
            "range {} of {} {state}: of its {voters} voters, {} do not answer; start these cells again, read AS OF SYSTEM TIME before they failed, or see `meridian cell repair`",
            range.id(),
            self.domiciles.name(range.domicile()),
            silent.join(", ")
        ))
    }

    /// Reads a row as of what a surviving replica has closed; the outer `None`: ask again.
    pub(super) async fn last_known_row(
        &self,
        call: &Call,
        range: &CachedRange,
        key: Key,
    ) -> Result<Option<Option<Bytes>>, KvError> {
        let header = Header { follower_read: true, ..Default::default() };
        let info = Request::RangeInfo(RangeInfo { key: key.clone() });
        let Some(Reply::RangeInfo(info)) = self.ask_with(call, range, header.clone(), info).await? else {
            return Ok(None);
        };
        let get = Request::Get(Get { key, lock: 0 });
        Ok(match self.ask_with(call, range, Header { timestamp: info.closed, ..header }, get).await? {
            Some(Reply::Get(found)) => Some(found.value),
            _ => None,
        })
    }
}
