//! Bounds on clients: how many may be logging in, and how many sessions a router, a role and a database may have.
//!
//! A session takes its slot in the same step that checks the limits, so they also hold when all clients arrive at once.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};

/// The last slots, which only superusers get.
pub const RESERVED_SLOTS: usize = 3;
/// Connections that have not logged in yet. Further ones wait in the kernel's queue.
const LOG_INS_MAX: usize = 1_000;
/// The time that a log-in may take while other connections wait for its place.
const CROWDED_LOG_IN_TIMEOUT: Duration = Duration::from_secs(3);

/// The connections of one router.
pub struct Admission {
    sessions_max: usize,
    log_ins: Arc<Semaphore>,
    is_crowded: watch::Sender<bool>,
    taken: Arc<Mutex<Taken>>,
}

#[derive(Default)]
struct Taken {
    total: usize,
    /// By the id of a role or a database; descriptors of all kinds share one range of ids.
    by_descriptor: HashMap<u32, usize>,
}

/// The CONNECTION LIMIT of a role or a database.
pub struct Limit<'a> {
    pub id: u32,
    pub name: &'a str,
    /// Negative: no limit.
    pub sessions_max: i32,
}

/// The limits that apply to a client that has proved who it is.
pub struct Limits<'a> {
    pub role: Limit<'a>,
    pub database: Limit<'a>,
    /// A superuser is counted, but only the router's limit holds it back.
    pub is_superuser: bool,
}

/// Counts a session until it is dropped.
pub struct Slot {
    taken: Arc<Mutex<Taken>>,
    ids: [u32; 2],
}

impl Admission {
    pub fn new(sessions_max: usize) -> Admission {
        Admission {
            sessions_max,
            log_ins: Arc::new(Semaphore::new(LOG_INS_MAX)),
            is_crowded: watch::channel(false).0,
            taken: Arc::default(),
        }
    }

    /// Waits until one more connection may log in.
    pub async fn begin_log_in(&self) -> OwnedSemaphorePermit {
        let now = self.log_ins.available_permits() == 0;
        self.is_crowded.send_if_modified(|is_crowded| std::mem::replace(is_crowded, now) != now);
        self.log_ins.clone().acquire_owned().await.expect("it is never closed")
    }

    /// Whether a connection is logging in.
    pub(crate) fn has_log_ins(&self) -> bool {
        self.log_ins.available_permits() < LOG_INS_MAX
    }

    /// Ends when a log-in that begins now has to give its place up, so that silent sockets keep nobody out.
    pub async fn crowded_out(&self) {
        tokio::time::sleep(CROWDED_LOG_IN_TIMEOUT).await;
        // The sender lives as long as `self`.
        let _ = self.is_crowded.subscribe().wait_for(|is_crowded| *is_crowded).await;
    }

    /// Takes a slot.
    ///
    /// # Errors
    /// 53300, with the limit that is reached.
    pub fn admit(&self, limits: &Limits<'_>) -> SqlResult<Slot> {
        let mut taken = self.taken.lock();
        self.check(&taken, limits)?;

        let ids = [limits.role.id, limits.database.id];
        taken.total += 1;
        for id in ids {
            *taken.by_descriptor.entry(id).or_default() += 1;
        }
        Ok(Slot { taken: self.taken.clone(), ids })
    }

    fn check(&self, taken: &Taken, limits: &Limits<'_>) -> SqlResult<()> {
        let is_full = |message: &str| {
            let hint = format!(
                "This router serves {} sessions. Use a pool, add routers, or raise --max-connections.",
                self.sessions_max
            );
            Err(SqlError::fatal(SqlState::TOO_MANY_CONNECTIONS, message).with_hint(hint))
        };
        if taken.total >= self.sessions_max {
            return is_full("sorry, too many clients already");
        }
        if limits.is_superuser {
            return Ok(());
        }
        if taken.total + RESERVED_SLOTS >= self.sessions_max {
            return is_full(
                "remaining connection slots are reserved for non-replication superuser connections",
            );
        }

        for (kind, limit) in [("role", &limits.role), ("database", &limits.database)] {
            let sessions = taken.by_descriptor.get(&limit.id).copied().unwrap_or(0);
            if usize::try_from(limit.sessions_max).is_ok_and(|max| sessions >= max) {
                let message = format!("too many connections for {kind} \"{}\"", limit.name);
                return Err(SqlError::fatal(SqlState::TOO_MANY_CONNECTIONS, message));
            }
        }
        Ok(())
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut taken = self.taken.lock();
        taken.total -= 1;
        for id in self.ids {
            if let Some(sessions @ 2..) = taken.by_descriptor.remove(&id) {
                taken.by_descriptor.insert(id, sessions - 1);
            }
        }
    }
}
