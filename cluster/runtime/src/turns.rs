//! A semaphore whose size may change, for work that is bounded by the share of the processors.

use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Each caller says how many may work at a time, and the newest word counts. Work that has begun ends in peace.
pub struct Turns {
    free: Arc<Semaphore>,
    sizes: Mutex<Sizes>,
}

#[derive(Default)]
struct Sizes {
    /// The permits that exist. Those above `wanted` go when they are next acquired.
    present: usize,
    wanted: usize,
}

impl Default for Turns {
    fn default() -> Turns {
        Turns { free: Arc::new(Semaphore::new(0)), sizes: Mutex::default() }
    }
}

impl Turns {
    /// Waits until fewer than `at_once` work, which is above zero. The turn ends when the result is dropped.
    pub async fn take(&self, at_once: usize) -> OwnedSemaphorePermit {
        self.resize(at_once);
        loop {
            let permit = self.free.clone().acquire_owned().await.expect("nobody closes the semaphore");
            if let Some(permit) = self.unless_surplus(permit) {
                return permit;
            }
        }
    }

    /// As `take`, but it does not wait.
    pub fn try_take(&self, at_once: usize) -> Option<OwnedSemaphorePermit> {
        self.resize(at_once);
        loop {
            if let Some(permit) = self.unless_surplus(self.free.clone().try_acquire_owned().ok()?) {
                return Some(permit);
            }
        }
    }

    fn resize(&self, wanted: usize) {
        let mut sizes = self.sizes.lock();
        let lacking = wanted.saturating_sub(sizes.present);
        *sizes = Sizes { present: sizes.present + lacking, wanted };

        drop(sizes);
        self.free.add_permits(lacking);
    }

    fn unless_surplus(&self, permit: OwnedSemaphorePermit) -> Option<OwnedSemaphorePermit> {
        let mut sizes = self.sizes.lock();
        if sizes.present <= sizes.wanted {
            return Some(permit);
        }

        sizes.present -= 1;
        permit.forget();
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn turns_grow_at_once_and_shrink_as_work_ends() {
        let turns = Turns::default();
        let take_all = |at_once| std::iter::from_fn(|| turns.try_take(at_once)).collect::<Vec<_>>();
        let (first, second) = (take_all(1), take_all(4));
        assert_eq!((first.len(), second.len()), (1, 3));

        let mut waiter = Box::pin(turns.take(1));
        assert!(waiter.as_mut().now_or_never().is_none());
        drop(second);
        assert!(waiter.as_mut().now_or_never().is_none());
        drop(first);
        assert!(waiter.as_mut().now_or_never().is_some());
        assert_eq!(take_all(1).len(), 1);
    }
}
