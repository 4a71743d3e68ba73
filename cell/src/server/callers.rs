//! The versions of the processes that have a stream open to this cell, and the rule that admits them.
//!
//! Routers register nowhere, so their streams are the only sign that one of an old release still runs.

use parking_lot::Mutex;
use proto::wire::{Epoch, Hello};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Admits the version of a binary, or says why it does not.
type Rule = Box<dyn Fn(&str) -> Result<(), String> + Send>;

/// The open streams of a cell; clones share them. Every version is admitted until `restrict` is called.
#[derive(Clone, Default)]
pub struct Callers(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    rule: Option<Rule>,
    lost_stores: BTreeSet<u64>,
    epoch: Epoch,
    streams: BTreeMap<u64, (Hello, CancellationToken)>,
    last_id: u64,
}

/// Keeps a stream listed until it is dropped.
pub(super) struct Admitted {
    callers: Callers,
    id: u64,
}

impl Callers {
    /// The version of each connected router that is a process of its own.
    pub fn router_versions(&self) -> Vec<String> {
        let state = self.0.lock();
        let routers = state.streams.values().filter(|(hello, _)| hello.store_id == 0);
        routers.map(|(hello, _)| hello.version.clone()).collect()
    }

    /// Admits only the versions that `rule` accepts from now on, and ends the streams of all others.
    pub fn restrict(&self, rule: impl Fn(&str) -> Result<(), String> + Send + 'static) {
        let mut state = self.0.lock();
        for (hello, closing) in state.streams.values() {
            if rule(&hello.version).is_err() {
                closing.cancel();
            }
        }
        state.rule = Some(Box::new(rule));
    }

    /// Ends the streams of stores that a repair has given up, and admits none of them again.
    pub fn refuse_stores(&self, stores: &[u64]) {
        let mut state = self.0.lock();
        state.lost_stores.extend(stores);
        for (_, closing) in state.streams.values().filter(|(hello, _)| stores.contains(&hello.store_id)) {
            closing.cancel();
        }
    }

    /// Ends the streams of the processes that `epoch` excludes, and admits none of them.
    pub fn follow_epoch(&self, epoch: &Epoch) {
        let mut state = self.0.lock();
        state.epoch = epoch.clone();
        for (_, closing) in state.streams.values().filter(|(hello, _)| check_epoch(epoch, hello).is_err()) {
            closing.cancel();
        }
    }

    /// Lists a new stream, which ends when `closing` is cancelled.
    pub(super) fn admit(&self, hello: Hello, closing: CancellationToken) -> Result<Admitted, String> {
        let mut state = self.0.lock();
        if state.lost_stores.contains(&hello.store_id) {
            return Err(format!("s{} was given up by `meridian cell repair`", hello.store_id));
        }
        check_epoch(&state.epoch, &hello)?;
        if let Some(rule) = &state.rule {
            rule(&hello.version)?;
        }

        state.last_id += 1;
        let id = state.last_id;
        state.streams.insert(id, (hello, closing));
        Ok(Admitted { callers: self.clone(), id })
    }
}

/// Cells enter a pending epoch one by one, and need each other meanwhile.
fn check_epoch(epoch: &Epoch, hello: &Hello) -> Result<(), &'static str> {
    let is_router = hello.store_id == 0;
    if is_router && (epoch.is_pending || hello.epoch > epoch.number) {
        return Err("the cluster is being repaired; if `meridian cell repair` was interrupted, run it again");
    }
    if !epoch.is_pending && hello.epoch < epoch.number {
        return Err(
            "this process predates a repair that may have lost commits; restart it with release 0.10 or later",
        );
    }
    Ok(())
}

impl Drop for Admitted {
    fn drop(&mut self) {
        self.callers.0.lock().streams.remove(&self.id);
    }
}
