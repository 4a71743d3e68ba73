//! Who listens at this router, and what its sessions have committed. Sessions and the upkeep meet here, under one short lock.

use super::inbox::Inbox;
use super::lane::{Lane, Stored};
use kv::Timestamp;
use parking_lot::Mutex;
use runtime::Clock;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use tokio::sync::{Notify, watch};

/// How far the lanes of a database have been read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// No further notification commits at or below it, in any lane.
    pub read: Timestamp,
    /// The inboxes have all notifications up to it, except those of silent lanes.
    pub delivered: Timestamp,
}

/// The listeners of one database. A task follows its lanes for as long as it is there.
struct Feed {
    /// For each channel its listeners by process id, each with the time after which it wants the commits.
    channels: HashMap<String, BTreeMap<i32, (Timestamp, Arc<Inbox>)>>,
    inboxes: BTreeMap<i32, Arc<Inbox>>,
    /// The lanes must be read up to it.
    wanted: Timestamp,
    woken: Arc<Notify>,
    progress: watch::Sender<Progress>,
}

/// What the task of a feed begins with.
pub struct NewFeed {
    pub database_id: u32,
    pub lanes: Vec<Lane>,
    pub since: Timestamp,
    /// Says that more is wanted.
    pub woken: Arc<Notify>,
}

#[derive(Default)]
struct State {
    feeds: BTreeMap<u32, Feed>,
    new_feeds: Vec<NewFeed>,
    /// By database, the newest commit of which other routers have not been told.
    untold: BTreeMap<u32, Timestamp>,
    /// The newest commit in each lane whose rows this router has yet to erase.
    written: BTreeMap<Lane, Timestamp>,
}

/// See the module.
#[derive(Default)]
pub struct Hub {
    state: Mutex<State>,
    pub(crate) has_new_feeds: Notify,
    pub(crate) has_untold: Notify,
}

impl Hub {
    /// Makes a session a listener of further channels, and returns the time after which it gets their commits. `lanes` are those
    /// of its database.
    pub fn listen(
        &self,
        (database_id, pid): (u32, i32),
        inbox: &Arc<Inbox>,
        channels: &[String],
        lanes: Vec<Lane>,
        clock: &Clock,
    ) -> Timestamp {
        // The clock is read under the lock, so nothing above this time has been delivered.
        let State { feeds, new_feeds, .. } = &mut *self.state.lock();
        let since = clock.now().to_timestamp();

        let feed = feeds.entry(database_id).or_insert_with(|| {
            let woken = Arc::new(Notify::new());
            new_feeds.push(NewFeed { database_id, lanes, since, woken: woken.clone() });
            self.has_new_feeds.notify_one();
            let progress = watch::Sender::default();
            Feed { channels: HashMap::new(), inboxes: BTreeMap::new(), wanted: since, woken, progress }
        });
        feed.inboxes.insert(pid, inbox.clone());
        for channel in channels {
            feed.channels.entry(channel.clone()).or_default().insert(pid, (since, inbox.clone()));
        }
        since
    }

    pub fn unlisten<'c>(&self, (database_id, pid): (u32, i32), channels: impl Iterator<Item = &'c String>) {
        let mut state = self.state.lock();
        let Some(feed) = state.feeds.get_mut(&database_id) else { return };
        for channel in channels {
            let is_unheard = feed.channels.get_mut(channel).is_some_and(|listeners| {
                listeners.remove(&pid);
                listeners.is_empty()
            });
            if is_unheard {
                feed.channels.remove(channel);
            }
        }
    }

    /// A session listens on no channel any more.
    pub fn leave(&self, (database_id, pid): (u32, i32)) {
        if let Some(feed) = self.state.lock().feeds.get_mut(&database_id) {
            feed.inboxes.remove(&pid);
        }
    }

    /// Has the lanes of a database read up to `at`, if anybody here listens.
    pub fn want(&self, database_id: u32, at: Timestamp) {
        if let Some(feed) = self.state.lock().feeds.get_mut(&database_id)
            && feed.wanted.forward(at)
        {
            feed.woken.notify_one();
        }
    }

    /// Waits until the feed of a database has come so far, or has ended.
    pub async fn reach(&self, database_id: u32, is_reached: impl Fn(&Progress) -> bool) {
        let progress = self.state.lock().feeds.get(&database_id).map(|feed| feed.progress.subscribe());
        if let Some(mut progress) = progress {
            drop(progress.wait_for(is_reached).await);
        }
    }

    /// A session of this router has committed notifications.
    pub fn committed(&self, database_id: u32, lanes: impl IntoIterator<Item = Lane>, at: Timestamp) {
        self.want(database_id, at);

        let mut state = self.state.lock();
        state.untold.entry(database_id).or_default().forward(at);
        for lane in lanes {
            state.written.entry(lane).or_default().forward(at);
        }
        self.has_untold.notify_one();
    }

    /// How full the fullest inbox is, from 0 to 1.
    pub fn usage(&self) -> f64 {
        let state = self.state.lock();
        state
            .feeds
            .values()
            .flat_map(|feed| feed.inboxes.values())
            .map(|inbox| inbox.usage())
            .fold(0.0, f64::max)
    }

    pub(crate) fn take_new_feeds(&self) -> Vec<NewFeed> {
        std::mem::take(&mut self.state.lock().new_feeds)
    }

    pub(crate) fn take_untold(&self) -> BTreeMap<u32, Timestamp> {
        std::mem::take(&mut self.state.lock().untold)
    }

    pub(crate) fn written_lanes(&self) -> Vec<Lane> {
        self.state.lock().written.keys().copied().collect()
    }

    /// Forgets a lane, unless this router has committed in it since `below`.
    pub(crate) fn erased(&self, lane: Lane, below: Timestamp) {
        self.state.lock().written.retain(|other, at| *other != lane || *at >= below);
    }

    /// Up to when a feed's task must read. `None`: nobody listens, and the feed has ended with this call.
    pub(crate) fn wanted(&self, database_id: u32) -> Option<Timestamp> {
        let feeds = &mut self.state.lock().feeds;
        let wanted = feeds.get(&database_id).filter(|feed| !feed.inboxes.is_empty()).map(|feed| feed.wanted);
        if wanted.is_none() {
            feeds.remove(&database_id);
        }
        wanted
    }

    /// Gives rows to their listeners, each with its commit's timestamp.
    pub(crate) fn deliver(&self, database_id: u32, rows: Vec<(Timestamp, Stored)>, progress: Progress) {
        for (at, Stored { pid, notifications }) in rows {
            // Committers get the lock between two rows.
            let state = self.state.lock();
            let Some(feed) = state.feeds.get(&database_id) else { return };
            for notification in notifications {
                let Some(listeners) = feed.channels.get(&notification.channel) else { continue };
                let delivery = Arc::new((pid, notification));
                for (_, inbox) in listeners.values().filter(|(since, _)| *since < at) {
                    inbox.push(delivery.clone());
                }
            }
        }

        if let Some(feed) = self.state.lock().feeds.get(&database_id) {
            feed.progress.send_if_modified(|known| std::mem::replace(known, progress) != progress);
        }
    }

    pub(crate) fn inboxes(&self, database_id: u32) -> Vec<Arc<Inbox>> {
        let state = self.state.lock();
        state.feeds.get(&database_id).map(|feed| feed.inboxes.values().cloned().collect()).unwrap_or_default()
    }
}
