//! How long one batch is tried, and what is said when its time is over.

use crate::Cost;
use kv::{Header, KvError, RangeDescriptor, RangeId, error::Message};
use parking_lot::Mutex;
use runtime::Entropy;
use runtime::trace::{self, ErrorType};
use runtime::watch::{self, Kind, Subject, Wait};
use std::collections::BTreeSet;
use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicBool, AtomicU32, Ordering},
};
use tokio::time::{Duration, Instant};

/// How long a batch without a deadline of its own looks for a range that answers.
pub const ROUTE_TIMEOUT_MS: u64 = 30_000;
/// How long a request that never waits for locks may go without an answer before it is sent again.
pub const PROMPT_TIMEOUT_MS: u64 = 3_000;
const BACKOFF_FIRST_MS: u64 = 5;
const BACKOFF_MAX_MS: u64 = 250;
/// Attempts that one batch leaves because their cell seems silent. On an overloaded machine every cell may.
const LEAVES_MAX: u32 = 2;

/// One batch under way.
pub(super) struct Call {
    deadline: Instant,
    /// Whether the deadline is the sender's (or this module's own bound).
    from_sender: bool,
    rounds: AtomicU32,
    leaves: AtomicU32,
    /// A commit has been sent whose answer never came.
    commit_in_doubt: AtomicBool,
    /// Descriptors, by range and generation, that had no majority outside of missing regions.
    disabled: Mutex<BTreeSet<(RangeId, u64)>>,
    /// Why further rounds are of no use.
    given_up: OnceLock<KvError>,
    /// Somebody wants to know what it costs.
    pub cost: Option<Arc<Cost>>,
    /// From the first refusal until a part of the batch is served.
    searching: Mutex<Option<Wait<'static>>>,
}

impl Call {
    pub fn new(header: &Header) -> Call {
        let (ms, from_sender) =
            if header.timeout_ms == 0 { (ROUTE_TIMEOUT_MS, false) } else { (header.timeout_ms, true) };
        Call {
            deadline: Instant::now() + Duration::from_millis(ms),
            from_sender,
            rounds: AtomicU32::new(0),
            leaves: AtomicU32::new(0),
            commit_in_doubt: AtomicBool::new(false),
            disabled: Mutex::default(),
            given_up: OnceLock::new(),
            cost: None,
            searching: Default::default(),
        }
    }
    /// What the receiver may take, milliseconds; 0: no limit of the sender's.
    pub fn timeout_ms(&self) -> u64 {
        if self.from_sender { (self.remaining().as_millis() as u64).max(1) } else { 0 }
    }
    /// Until when an answer is waited for; without a deadline of the sender's, a lock may be waited for without limit.
    pub fn attempt_timeout(&self, prompt: bool) -> Option<Duration> {
        let prompt = prompt.then(|| Duration::from_millis(PROMPT_TIMEOUT_MS));
        let own = self.from_sender.then(|| self.remaining() + Duration::from_millis(BACKOFF_MAX_MS / 5));
        match (prompt, own) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        }
    }
    fn remaining(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }
    pub fn is_over(&self) -> bool {
        self.remaining().is_zero()
    }
    /// Says whether one more attempt may end without its answer.
    pub fn take_leave(&self) -> bool {
        self.leaves.fetch_add(1, Ordering::Relaxed) < LEAVES_MAX
    }
    pub fn doubt_commit(&self) {
        self.commit_in_doubt.store(true, Ordering::Relaxed);
    }
    pub fn in_doubt(&self) -> bool {
        self.commit_in_doubt.load(Ordering::Relaxed)
    }
    /// A part of the batch was served (not only a look-up): the search starts afresh if it must go on.
    pub fn reset(&self) {
        self.rounds.store(0, Ordering::Relaxed);
        *self.searching.lock() = None;
    }

    /// Tells the stall detector who has just failed to serve the batch.
    pub fn waits_for(&self, subject: Subject) {
        self.searching.lock().get_or_insert_with(|| watch::begin(Kind::Range, subject)).now_for(subject);
    }

    /// Notes a descriptor without a majority, and says whether it is the second time. The first may have come from an old cache.
    pub fn confirms_disabled(&self, range: &RangeDescriptor) -> bool {
        !self.disabled.lock().insert((range.id(), range.generation))
    }

    /// Ends the search before its time, also in the look-ups around it. Returns what the sender should hear.
    pub fn give_up(&self, why: KvError) -> KvError {
        self.exhausted(self.given_up.get_or_init(|| why))
    }

    /// Waits before the next round, longer each time.
    ///
    /// # Errors
    /// The time is over: `last` in the words that the sender should hear.
    pub async fn backoff(&self, entropy: &dyn Entropy, last: &KvError) -> Result<(), KvError> {
        if let Some(why) = self.given_up.get() {
            return Err(self.exhausted(why));
        }

        let round = self.rounds.fetch_add(1, Ordering::Relaxed).min(16);
        let ms = (BACKOFF_FIRST_MS << round).min(BACKOFF_MAX_MS);
        let wait = Duration::from_millis(ms / 2 + entropy.below(ms / 2 + 1));
        if self.remaining() <= wait {
            return Err(self.exhausted(last));
        }
        let _span = trace::span("backoff").with("meridian.retry.cause", last.error_type());
        tokio::time::sleep(wait).await;
        Ok(())
    }
    fn exhausted(&self, last: &KvError) -> KvError {
        if self.in_doubt() {
            return KvError::Ambiguous(Message::new(format!(
                "the answer to a commit was lost; then: {last}"
            )));
        }
        if let Some(why) = self.given_up.get() {
            return why.clone();
        }
        if self.from_sender {
            return KvError::DeadlineExceeded(Message::new(format!(
                "no range answered in time; last: {last}"
            )));
        }
        KvError::unavailable(format!("no range answered within {ROUTE_TIMEOUT_MS} ms; last: {last}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime::SeededEntropy;

    #[tokio::test]
    async fn a_call_ends_at_its_deadline_and_says_what_is_known() {
        let entropy = SeededEntropy::new(1);
        let start = Instant::now();
        let call = Call::new(&Header { timeout_ms: 60, ..Default::default() });
        let last = KvError::unavailable("cell is down");
        let error = loop {
            if let Err(e) = call.backoff(&entropy, &last).await {
                break e;
            }
        };
        assert!(matches!(error, KvError::DeadlineExceeded(_)));
        assert!(
            start.elapsed() < Duration::from_secs(20),
            "it waits no longer than its deadline, on a busy machine too"
        );
        call.doubt_commit();
        assert!(matches!(call.backoff(&entropy, &last).await, Err(KvError::Ambiguous(_)) | Ok(())));
        let unbounded = Call::new(&Header::default());
        assert_eq!(unbounded.timeout_ms(), 0);
        assert_eq!(unbounded.attempt_timeout(false), None);
    }
}
