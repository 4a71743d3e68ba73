//! The round trips from this router to the other regions, measured now and then.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;
use txn::Db;

const MEASURE_EVERY: Duration = Duration::from_secs(60);
/// The pause doubles from here. Right after a start not all cells are known.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
/// Regions that are nearer are only names, as on one machine. Their plans should be those of real ones.
const REAL_MS_MIN: u32 = 5;

#[derive(Clone, Copy)]
struct Trip {
    measured: Duration,
    /// Follows `measured` only when that has moved by a quarter, so that plans do not change with the network's jitter.
    settled_ms: u32,
}

/// By region. One that no longer answers keeps its last value.
#[derive(Default)]
pub struct Distances(Mutex<BTreeMap<String, Trip>>);

impl Distances {
    /// Never ends. It sends nothing in a cluster of one region.
    pub async fn keep_measuring(&self, db: &Db, own_region: &str) {
        if own_region.is_empty() {
            return std::future::pending().await;
        }

        let mut pause = FIRST_PAUSE;
        loop {
            for (region, measured) in kv_client::time::round_trips(&**db.sender(), own_region).await {
                self.note(region, measured);
            }
            runtime::beat::pause(pause).await;
            pause = MEASURE_EVERY.min(2 * pause);
        }
    }

    fn note(&self, region: String, measured: Duration) {
        let ms = u32::try_from(measured.as_millis()).unwrap_or(u32::MAX);
        let mut trips = self.0.lock();
        let settled =
            trips.get(&region).map(|trip| trip.settled_ms).filter(|old| old.abs_diff(ms) <= old / 4);
        trips.insert(region, Trip { measured, settled_ms: settled.unwrap_or(ms) });
    }

    /// The last measurements.
    pub fn measured(&self) -> BTreeMap<String, Duration> {
        self.0.lock().iter().map(|(region, trip)| (region.clone(), trip.measured)).collect()
    }

    /// What the planner counts. `None`: it must assume something.
    pub fn settled_ms(&self, region: &str) -> Option<u32> {
        self.0.lock().get(region).map(|trip| trip.settled_ms).filter(|ms| *ms >= REAL_MS_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plans_follow_a_real_change_and_no_jitter() {
        let distances = Distances::default();
        let after = |ms| {
            distances.note("eu".to_owned(), Duration::from_millis(ms));
            distances.settled_ms("eu")
        };
        assert_eq!([80, 95, 62, 120, 1].map(after), [Some(80), Some(80), Some(80), Some(120), None]);
        assert_eq!(distances.measured()["eu"], Duration::from_millis(1));
    }
}
