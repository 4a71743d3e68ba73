//! Brings leases home: each cell gives those that it holds for another region to a voter there, when one is ready.
//!
//! After a failure whoever has the newest log leads, wherever it is (`cell::replica::lease`): that knows no catalog and waits
//! for nobody. Here is what makes it right again, without haste: a cell that is stopping has just given its leases away, and
//! one that has just started may fail again.

use crate::view::{STEADY, View};
use cell::node::Cell;
use kv::{DomicileId, RangeId, Request, request::AdminTransferLease};
use std::collections::BTreeMap;
use tokio::time::Instant;
use txn::Db;

/// Leases that one cell sends home in one look.
const SENT_MAX: usize = 32;
/// How long one may take.
const SEND_MS: u64 = 5_000;

/// The ranges that a cell leads or has put to sleep, and since when. The system's ranges have no home, and are left out.
#[derive(Default)]
pub struct Held(BTreeMap<RangeId, Instant>);

impl Held {
    /// Says whether any of them is awake.
    pub fn look(&mut self, cell: &Cell) -> bool {
        let mut led = cell.replicas();
        led.retain(|replica| replica.is_in_charge() && replica.descriptor().domicile() != DomicileId::SYSTEM);

        let since = |range| (range, self.0.get(&range).copied().unwrap_or_else(Instant::now));
        self.0 = led.iter().map(|replica| since(replica.range_id())).collect();
        led.iter().any(|replica| !replica.is_asleep())
    }

    /// Gives away what belongs elsewhere.
    pub async fn send_home(&self, cell: &Cell, db: &Db, view: &View) {
        let steady = self.0.iter().filter(|(_, since)| since.elapsed() >= STEADY);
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
