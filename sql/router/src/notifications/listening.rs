//! The channels of one session.

use super::hub::Hub;
use super::inbox::Inbox;
use super::pending::Change;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The channels on which a session listens. They end when it is dropped.
pub struct Listening {
    pub hub: Arc<Hub>,
    /// The ids of its database and of its process.
    pub session: (u32, i32),
    pub inbox: Arc<Inbox>,
    /// Each with its place in the order in which they began.
    pub channels: BTreeMap<String, u64>,
    pub begun: u64,
}

impl Listening {
    /// Applies the changes of a transaction that has committed, and ends those of its `new` channels that it has not kept.
    pub fn settle(&mut self, changes: Vec<Change>, mut new: Vec<String>) {
        for change in changes {
            match change {
                Change::Listen(channel) => {
                    self.begun += 1;
                    self.channels.entry(channel).or_insert(self.begun);
                }
                Change::Unlisten(channel) => {
                    new.extend(self.channels.remove_entry(&channel).map(|(name, _)| name))
                }
                Change::UnlistenAll => new.extend(std::mem::take(&mut self.channels).into_keys()),
            }
        }
        self.hub.unlisten(self.session, new.iter().filter(|channel| !self.channels.contains_key(*channel)));
    }
}

impl Drop for Listening {
    fn drop(&mut self) {
        self.hub.unlisten(self.session, self.channels.keys());
        self.hub.leave(self.session);
        while self.inbox.pop().is_some() {}
    }
}
