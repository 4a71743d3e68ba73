//! What a transaction has asked for by LISTEN, UNLISTEN and NOTIFY. Nothing of it happens before the commit.

use super::lane::Notification;
use datum::DatumError;
use kv::DomicileId;
use std::collections::HashSet;
use std::sync::Arc;

/// As in PostgreSQL.
const CHANNEL_BYTES_MAX: usize = 63;
const PAYLOAD_BYTES_MAX: usize = 7_999;
/// Of all that one transaction asks for.
pub const TRANSACTION_BYTES_MAX: usize = 32 << 20;
/// What a change of channels counts for.
const CHANGE_BYTES: usize = 128;

/// A notification, and the domicile to whose regions it is confined.
pub type Sent = (Notification, Option<DomicileId>);

/// A change of the channels on which a session listens.
pub enum Change {
    Listen(String),
    Unlisten(String),
    UnlistenAll,
}

/// A point to which a savepoint, an exception handler or another attempt returns.
#[derive(Clone, Copy, Debug, Default)]
pub struct Mark {
    sent: usize,
    changes: usize,
}

/// See the module.
#[derive(Default)]
pub struct Pending {
    sent: Vec<Arc<Sent>>,
    distinct: HashSet<Arc<Sent>>,
    changes: Vec<Change>,
    bytes: usize,
}

impl Pending {
    pub fn is_empty(&self) -> bool {
        self.sent.is_empty() && self.changes.is_empty()
    }

    /// Drops a notification that the transaction has sent before.
    ///
    /// # Errors
    /// 22023 for the channel or the payload; 54000.
    pub fn notify(
        &mut self,
        notification: Notification,
        confined_to: Option<DomicileId>,
    ) -> Result<(), DatumError> {
        let refuse = |text: &str| Err(DatumError::InvalidParameterValue(text.to_owned()));
        match (notification.channel.len(), notification.payload.len()) {
            (0, _) => return refuse("channel name cannot be empty"),
            (channel, _) if channel > CHANNEL_BYTES_MAX => return refuse("channel name too long"),
            (_, payload) if payload > PAYLOAD_BYTES_MAX => return refuse("payload string too long"),
            _ => {}
        }

        let sent = Arc::new((notification, confined_to));
        if !self.distinct.contains(&sent) {
            self.grow(sent.0.bytes())?;
            self.distinct.insert(sent.clone());
            self.sent.push(sent);
        }
        Ok(())
    }

    /// # Errors
    /// 54000.
    pub fn change(&mut self, change: Change) -> Result<(), DatumError> {
        self.grow(CHANGE_BYTES)?;
        self.changes.push(change);
        Ok(())
    }

    pub fn changes_len(&self) -> usize {
        self.changes.len()
    }

    fn grow(&mut self, bytes: usize) -> Result<(), DatumError> {
        if self.bytes + bytes > TRANSACTION_BYTES_MAX {
            let text =
                format!("the notifications of one transaction exceed {} MiB", TRANSACTION_BYTES_MAX >> 20);
            return Err(DatumError::ProgramLimitExceeded(text));
        }
        self.bytes += bytes;
        Ok(())
    }

    pub fn mark(&self) -> Mark {
        Mark { sent: self.sent.len(), changes: self.changes.len() }
    }

    /// Forgets what came after `mark`.
    pub fn return_to(&mut self, mark: Mark) {
        for sent in self.sent.drain(mark.sent.min(self.sent.len())..) {
            self.bytes -= sent.0.bytes();
            self.distinct.remove(&sent);
        }
        self.bytes -= self.changes.len().saturating_sub(mark.changes) * CHANGE_BYTES;
        self.changes.truncate(mark.changes);
    }

    /// Ends the transaction; `None`: it has asked for nothing.
    pub fn take(&mut self) -> Option<(Vec<Sent>, Vec<Change>)> {
        if self.is_empty() {
            return None;
        }

        let Pending { sent, distinct, changes, .. } = std::mem::take(self);
        drop(distinct);
        Some((sent.into_iter().map(Arc::unwrap_or_clone).collect(), changes))
    }
}
