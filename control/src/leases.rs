//! Brings leases home: each cell gives those that it holds for another region to a voter there, when one is ready.
//!
//! After a failure whoever has the newest log leads, wherever it is (`cell::replica::lease`): that knows no catalog and waits
//! for nobody. Here is what makes it right again, without haste: a cell that is stopping has just given its leases away, and
//! one that has just started may fail again.

use crate::view::{STEADY, View};
use cell::{node::Cell, replica::Replica};
use kv::{DomicileId, RangeId, Request, request::AdminTransferLease};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;
use txn::Db;

/// Between two looks of a cell whose ranges all sleep.
const ASLEEP_EVERY: Duration = Duration::from_secs(15);
/// Leases that one cell sends home in one look.
const SENT_MAX: usize = 32;
/// How long one may take.
const SEND_MS: u64 = 5_000;

/// The ranges that a cell leads or has put to sleep, and since when. The system's ranges have no home, and are left out.
#[derive(Default)]
pub struct Held {
    since: BTreeMap<RangeId, Instant>,
    /// When they were last listed, if all of them slept and none was too new to be sent home.
    slept_at: Option<Instant>,
}

impl Held {
    /// Lists them, and says that it is time to `send_home`. While all of them sleep, most looks do neither.
    pub fn look(&mut self, cell: &Cell) -> bool {
        let is_held = |replica: &Arc<Replica>| {
            replica.is_in_charge() && replica.descriptor().domicile() != DomicileId::SYSTEM
        };
        let all_sleep = !cell.awake_replicas().iter().any(is_held);
        if all_sleep && self.slept_at.is_some_and(|at| at.elapsed() < ASLEEP_EVERY) {
            return false;
        }

        let since = |range| (range, self.since.get(&range).copied().unwrap_or_else(Instant::now));
        self.since =
            cell.replicas().into_iter().filter(is_held).map(|replica| since(replica.range_id())).collect();
        self.slept_at =
            (all_sleep && self.since.values().all(|since| since.elapsed() >= STEADY)).then(Instant::now);
        true
    }

    /// Gives away what belongs elsewhere.
    pub async fn send_home(&self, cell: &Cell, db: &Db, view: &View) {
        let steady = self.since.iter().filter(|(_, since)| since.elapsed() >= STEADY);
        let replicas = steady.filter_map(|(range, _)| cell.replica(*range));
        let astray = replicas.filter_map(|replica| {
            let home = view.homeward(&replica.descriptor(), cell.store_id());
            let heir = replica.heir(&home);
            (heir.is_some() || replica.is_asleep() && !home.is_empty()).then_some((replica, heir))
        });
        let astray: Vec<_> = astray.take(SENT_MAX).collect();

        for (replica, heir) in astray {
            // A sleeping range would wake abroad. It has an heir at the next look.
            replica.rouse();
            let (range, Some(heir)) = (replica.descriptor(), heir) else { continue };
            let give = AdminTransferLease { key: range.span.start.clone(), target_store: heir.0 };
            match db.send(vec![Request::AdminTransferLease(give)], SEND_MS).await {
                Ok(_) => tracing::info!(range = %range.id(), to = %heir, "a lease goes home"),
                Err(error) => tracing::info!(range = %range.id(), %error, "a lease does not go home yet"),
            }
        }
    }
}
