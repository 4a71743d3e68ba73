//! The interval around the wall clock in which true time lies, and the wait until a timestamp has certainly passed.
//!
//! ```text
//! earliest = wall - error                 latest = wall + error
//! error    = what a source measures, or the cluster's maximum offset if that is less or no source is believed
//! ```
//! Once `earliest` has passed a timestamp in one process, `latest` lies above it in every other. If both measure, true time lies between
//! the two. If one does not, its error covers the whole offset between the two clocks. Leases and the uncertainty of reads never use
//! the measured error, so a wrong one can break nothing but external consistency.
//!
//! Source: Corbett et al., "Spanner: Google's Globally-Distributed Database", OSDI 2012, sections 3 and 4.1.2.

use super::{Clock, FUTURE_MAX, physical::ClockError};
use kv::{Timestamp, report::ClockReport};
use std::sync::atomic::Ordering;
use tokio::time::{Duration, Instant, sleep};

/// The `ClockError::source` of a clock that goes by the cluster's maximum offset.
pub const MAX_OFFSET_SOURCE: &str = "max-offset";

const CONTRADICTED: &str = "the clocks of most cells lie outside the error that this node's source claims";

impl Clock {
    /// The error by which this process goes now.
    pub fn error(&self) -> ClockError {
        let is_believed = |claimed: &ClockError| {
            claimed.bound_ns < self.max_offset_ns
                && !self.is_contradicted.load(Ordering::Relaxed)
                && self.check().is_ok()
        };
        let assumed = ClockError { bound_ns: self.max_offset_ns, source: MAX_OFFSET_SOURCE };
        self.physical.error().filter(is_believed).unwrap_or(assumed)
    }

    /// A timestamp above all for which `outwait` has returned, in any process. It lies in the future, and moves no clock.
    pub fn latest(&self) -> Timestamp {
        let (wall_ns, error) = self.wall_and_error();
        Timestamp::new(wall_ns.saturating_add(error.bound_ns), 0)
    }

    /// Waits until `at`, which lies in the near future at most, has certainly passed. Unlike `reach` it goes by the wall clock alone,
    /// because peers push the hybrid clock ahead.
    pub async fn outwait(&self, at: Timestamp) {
        let began = Instant::now();
        // By then the time has passed, even if the wall clock was set back meanwhile.
        let longest = FUTURE_MAX + Duration::from_nanos(self.max_offset_ns) * 2;
        loop {
            let (wall_ns, error) = self.wall_and_error();
            let left_ns = at.wall_ns.saturating_add(error.bound_ns).saturating_add(1).saturating_sub(wall_ns);
            if left_ns == 0 || began.elapsed() >= longest {
                break;
            }
            sleep(Duration::from_nanos(left_ns).min(FUTURE_MAX)).await;
        }

        let waited_ns = u64::try_from(began.elapsed().as_nanos()).unwrap_or(0);
        self.outwaited_ns.fetch_add(waited_ns, Ordering::Relaxed);
    }

    /// The sum of all waits of `outwait`.
    pub fn outwaited(&self) -> Duration {
        Duration::from_nanos(self.outwaited_ns.load(Ordering::Relaxed))
    }

    pub fn report(&self) -> ClockReport {
        let (wall_ns, error) = self.wall_and_error();
        let claimed_ns = self.physical.error().map(|claimed| claimed.bound_ns);
        let trouble = match self.check() {
            Err(fault) => fault.to_string(),
            Ok(()) if claimed_ns.is_some() && self.is_contradicted.load(Ordering::Relaxed) => {
                CONTRADICTED.to_owned()
            }
            Ok(()) => String::new(),
        };
        ClockReport {
            wall_ns,
            error_ns: error.bound_ns,
            source: error.source.to_owned(),
            claimed_ns,
            trouble,
        }
    }

    /// The error is read second, so that it covers a step of the wall clock before the reading.
    fn wall_and_error(&self) -> (u64, ClockError) {
        let wall_ns = self.read_wall(|wall_ns, _| wall_ns);
        (wall_ns, self.error())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::{PhysicalClock, Reading, Witnesses};
    use futures::future::BoxFuture;
    use kv::{ClockTimestamp, StoreId};
    use std::sync::Arc;

    const MS: u64 = 1_000_000;
    const EPOCH_NS: u64 = 1_000_000 * MS;
    const MAX_OFFSET_NS: u64 = 250 * MS;

    struct Paused {
        began: Instant,
        error_ms: Option<u64>,
    }

    impl PhysicalClock for Paused {
        fn wall_ns(&self) -> u64 {
            EPOCH_NS + self.began.elapsed().as_nanos() as u64
        }

        fn error(&self) -> Option<ClockError> {
            self.error_ms.map(|ms| ClockError { bound_ns: ms * MS, source: "test" })
        }
    }

    fn paused(error_ms: Option<u64>) -> Arc<Paused> {
        Arc::new(Paused { began: Instant::now(), error_ms })
    }

    /// Cells that each claim an error of 1 ms, by how far they are ahead.
    struct Cells(Arc<Paused>, [u64; 3]);

    impl Witnesses for Cells {
        fn stores(&self) -> Vec<StoreId> {
            (0..3).map(StoreId).collect()
        }

        fn read(&self, store: StoreId) -> BoxFuture<'_, Option<Reading>> {
            let wall_ns = self.0.wall_ns() + self.1[store.0 as usize] * MS;
            Box::pin(async move { Some(Reading { wall_ns, claimed_ns: Some(MS) }) })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_error_is_the_lesser_of_the_claim_and_the_maximum_offset() {
        let error = |claimed_ms| Clock::new(paused(claimed_ms), MAX_OFFSET_NS).error();
        let assumed = ClockError { bound_ns: MAX_OFFSET_NS, source: MAX_OFFSET_SOURCE };
        assert_eq!(error(Some(7)), ClockError { bound_ns: 7 * MS, source: "test" });
        assert_eq!([error(None), error(Some(16_000))], [assumed; 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_pushes_the_hybrid_clock_does_not_shorten_the_wait() {
        let physical = paused(Some(10));
        let clock = Clock::new(physical.clone(), MAX_OFFSET_NS);
        let at = clock.latest();
        clock.update(ClockTimestamp::new(EPOCH_NS + 200 * MS, 0)).unwrap();

        clock.outwait(at).await;
        assert_eq!(at.wall_ns, EPOCH_NS + 10 * MS);
        assert!(physical.wall_ns() - 10 * MS > at.wall_ns);
    }

    #[tokio::test(start_paused = true)]
    async fn a_claim_that_most_cells_contradict_is_not_believed() {
        for (ahead_ms, source) in
            [([0, 1, 2], "test"), ([0, 0, 40], "test"), ([0, 40, 40], MAX_OFFSET_SOURCE)]
        {
            let physical = paused(Some(1));
            let clock = Clock::guarded(physical.clone(), MAX_OFFSET_NS);
            clock.start_comparing(Box::new(move || Some(Box::new(Cells(physical.clone(), ahead_ms)))));

            // The first round ends as soon as the clock may serve, and the second hears all cells.
            sleep(Duration::from_secs(5)).await;
            assert_eq!((clock.check(), clock.error().source), (Ok(()), source), "{ahead_ms:?}");
        }
    }
}
