//! Lists the clean-ups that are queued or under way, so that a request can wait for those that concern it.

use parking_lot::Mutex;
use std::{collections::BTreeMap, ops::Deref, sync::Arc};
use tokio::{
    sync::Notify,
    time::{Duration, Instant, timeout_at},
};

pub(super) struct Backlog<T> {
    state: Mutex<State<T>>,
    shrunk: Notify,
}

struct State<T> {
    added: u64,
    /// The items by their number, each with the time at which it was added.
    items: BTreeMap<u64, (Arc<T>, Instant)>,
}

/// An item that stays in its backlog until this handle is dropped.
pub(super) struct Listed<T> {
    item: Arc<T>,
    place: Option<(Arc<Backlog<T>>, u64)>,
}

impl<T> Backlog<T> {
    pub fn new() -> Arc<Self> {
        Arc::new(Backlog {
            state: Mutex::new(State { added: 0, items: BTreeMap::new() }),
            shrunk: Notify::new(),
        })
    }

    pub fn add(self: &Arc<Self>, item: T) -> Listed<T> {
        let (item, now) = (Arc::new(item), Instant::now());
        let state = &mut *self.state.lock();
        state.added += 1;
        state.items.insert(state.added, (item.clone(), now));
        Listed { item, place: Some((self.clone(), state.added)) }
    }

    /// Waits until each chosen item that is listed now has left, or has been listed for `age_max`.
    pub async fn wait_for(&self, is_chosen: impl Fn(&T) -> bool, age_max: Duration) {
        let awaited: Vec<(u64, Instant)> = {
            let state = self.state.lock();
            let chosen = state.items.iter().filter(|(_, (item, _))| is_chosen(item));
            chosen.map(|(number, (_, since))| (*number, *since + age_max)).collect()
        };

        for (number, deadline) in awaited {
            while Instant::now() < deadline {
                let shrunk = self.shrunk.notified();
                if !self.state.lock().items.contains_key(&number) {
                    break;
                }
                let _ = timeout_at(deadline, shrunk).await;
            }
        }
    }
}

impl<T> Listed<T> {
    /// Wraps an item for which nobody else needs to wait.
    pub fn nowhere(item: T) -> Self {
        Listed { item: Arc::new(item), place: None }
    }
}

impl<T> Deref for Listed<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.item
    }
}

impl<T> Drop for Listed<T> {
    fn drop(&mut self) {
        if let Some((backlog, number)) = &self.place {
            backlog.state.lock().items.remove(number);
            backlog.shrunk.notify_waiters();
        }
    }
}
