//! Which versions of the catalog this router's transactions go by, and which it has promised to others (`lease`): no I/O.

use super::lease::{self, Due};
use crate::seam::CatalogPin;
use kv::Timestamp;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Versions that are used, or promised.
#[derive(Default)]
pub struct Promises(BTreeMap<u64, Version>);

struct Version {
    /// One for each transaction that goes by it.
    pins: Arc<()>,
    /// Of the promise by which it is used: its own, or else the newest on an older version.
    expiration: Timestamp,
    is_promised: bool,
}

impl Promises {
    /// Keeps the promise by which a version is used. `None`: it was taken back.
    pub fn pin(&self, version: u64) -> Option<CatalogPin> {
        self.0.get(&version).map(|v| CatalogPin::new(v.pins.clone()))
    }
    /// Where transactions must commit below that go by a version.
    pub fn expiration(&self, version: u64) -> Timestamp {
        self.0.get(&version).map_or(Timestamp::ZERO, |v| v.expiration)
    }
    /// The newest promise, if it is good for a while: it holds for whatever is read while it is pinned.
    pub fn newest(&self, now: Timestamp) -> Option<(CatalogPin, Timestamp)> {
        let newest = self.0.values().rev().find(|v| v.is_promised);
        let good = newest.filter(|v| lease::is_good(v.expiration, now));
        good.map(|v| (CatalogPin::new(v.pins.clone()), v.expiration))
    }
    /// Whether a version before the newest is kept: others may wait for its end, of which nobody tells.
    pub fn has_older(&self) -> bool {
        self.0.len() > 1
    }
    fn entry(&mut self, version: u64, expiration: Timestamp) -> &mut Version {
        let new = || Version { pins: Arc::default(), expiration, is_promised: false };
        self.0.entry(version).or_insert_with(new)
    }
    /// A promise was published. Who has used the version by one before it goes on with that.
    pub fn published(&mut self, version: u64, expiration: Timestamp) {
        self.entry(version, expiration).is_promised = true;
    }
    /// A version was found to be the newest after a promise that ends at `expiration` was there: from now on it is used by that, or
    /// by a later one.
    pub fn take_up(&mut self, version: u64, expiration: Timestamp) -> Timestamp {
        let used = self.entry(version, expiration);
        used.expiration = used.expiration.max(expiration);
        used.expiration
    }

    /// What is to be published so that `current` stays usable and others wait for nothing: it takes the place of older promises once
    /// nothing needs these. They are forgotten here at once, so that nobody pins them any more. `may_withdraw`: no session is
    /// about to pin a version before `current`.
    pub fn due(&mut self, current: Option<u64>, ends_soon: bool, may_withdraw: bool) -> Due {
        let is_needed =
            |(version, v): &(&u64, &Version)| Some(**version) == current || Arc::strong_count(&v.pins) > 1;
        let oldest = self.0.iter().find(|v| !may_withdraw || is_needed(v)).map(|(version, _)| *version);
        let is_promised = |version: u64| self.0.get(&version).is_some_and(|v| v.is_promised);
        let promise = current.filter(|v| ends_soon || Some(*v) == oldest && !is_promised(*v));
        // The oldest one that is needed may be used by the promise on one before it.
        let mut below = self.0.range(..=oldest.unwrap_or(u64::MAX)).rev().map(|(version, _)| *version);
        let kept = match oldest {
            Some(_) => below.find(|v| is_promised(*v) || promise == Some(*v)).unwrap_or(0),
            None => u64::MAX,
        };
        let kept = self.0.split_off(&kept);
        let gone = std::mem::replace(&mut self.0, kept);
        let withdraw = gone.into_iter().filter(|(_, v)| v.is_promised).map(|(version, _)| version).collect();
        Due { promise, withdraw }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::new(seconds * 1_000_000_000, 0)
    }
    fn due(promise: Option<u64>, withdraw: &[u64]) -> Due {
        Due { promise, withdraw: withdraw.to_vec() }
    }

    #[test]
    fn a_new_version_takes_the_place_of_the_old_one_in_one_step() {
        let mut promises = Promises::default();
        promises.published(7, at(10));
        assert_eq!(promises.due(Some(7), false, true), Due::default());
        assert!(!promises.has_older());
        let (_, expiration) = promises.newest(at(1)).unwrap();
        assert_eq!(promises.take_up(8, expiration), at(10), "it is used by the promise on the old one");
        assert_eq!(
            promises.due(Some(8), false, false),
            Due::default(),
            "a session may be about to pin the old one"
        );
        assert!(promises.has_older());
        assert_eq!(promises.due(Some(8), false, true), due(Some(8), &[7]));
        assert!(!promises.has_older());
        assert!(promises.pin(7).is_none());
        assert_eq!(promises.expiration(8), at(10), "until the new promise is there");
        promises.published(8, at(12));
        assert_eq!(promises.take_up(8, at(12)), at(12));
        assert_eq!(promises.due(None, false, true), due(None, &[8]), "nobody uses the router any more");
    }
    #[test]
    fn the_promise_by_which_a_transaction_goes_stays_until_its_end() {
        let mut promises = Promises::default();
        promises.published(7, at(10));
        promises.take_up(8, at(10));
        let transaction = promises.pin(8);
        promises.take_up(9, at(10));
        assert_eq!(promises.due(Some(9), false, true), Due::default(), "that on 7 covers 8");
        assert_eq!(promises.due(Some(9), true, true), due(Some(9), &[]));
        promises.published(9, at(15));
        promises.take_up(9, at(15));
        assert_eq!(promises.expiration(8), at(10), "a new promise does not prolong the old one");
        drop(transaction);
        assert_eq!(promises.due(Some(9), false, true), due(None, &[7]));
    }
    #[test]
    fn a_promise_that_could_not_be_published_covers_nobody() {
        let mut promises = Promises::default();
        promises.published(7, at(10));
        let by_the_promise = promises.pin(7);
        promises.take_up(8, at(10));
        let transaction = promises.pin(8);
        assert_eq!(promises.due(Some(8), true, true), due(Some(8), &[]), "and then publishing fails");
        promises.take_up(9, at(10));
        drop(by_the_promise);
        assert_eq!(promises.due(Some(9), true, true), due(Some(9), &[]), "8 is used by the promise on 7");
        drop(transaction);
    }
    #[test]
    fn a_promise_that_ends_is_not_relied_on() {
        let mut promises = Promises::default();
        promises.published(7, at(10));
        assert!(promises.newest(at(10)).is_none());
    }
}
