//! Brings leases home: each cell gives those that it holds for another region to a voter there, when one is ready.
//!
//! After a failure whoever has the newest log leads, wherever it is (`cell::replica::lease`): that knows no catalog and waits
//! for nobody. Here is what makes it right again, without haste: a cell that is stopping has just given its leases away, and
//! one that has just started may fail again.

use crate::view::{STEADY, View};
use cell::node::{Cell, RangeStatus};
use kv::{DomicileId, RangeDescriptor, RangeId, Request, StoreId, request::AdminTransferLease};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;
use txn::Db;

/// Leases that one cell sends home in one look.
const SENT_MAX: usize = 32;
/// How long one may take.
const SEND_MS: u64 = 5_000;

/// The leases that a cell holds, and since when.
#[derive(Default)]
pub struct Held(BTreeMap<RangeId, Instant>);

impl Held {
    /// Whether it holds any but of the system's ranges, which have no home.
    pub fn look(&mut self, cell: &Cell) -> bool {
        let holds = |r: &RangeStatus| r.leaseholder && r.descriptor.domicile() != DomicileId::SYSTEM;
        let now: Vec<RangeId> =
            cell.ranges().iter().filter(|r| holds(r)).map(|r| r.descriptor.id()).collect();
        self.0.retain(|range, _| now.contains(range));
        for range in now {
            self.0.entry(range).or_insert_with(Instant::now);
        }
        !self.0.is_empty()
    }

    /// Gives away what belongs elsewhere.
    pub async fn send_home(&self, cell: &Cell, db: &Db, view: &View) {
        let steady = self.0.iter().filter(|(_, since)| since.elapsed() >= STEADY);
        let replicas = steady.filter_map(|(range, _)| cell.replica(*range));
        let astray = replicas.filter_map(|replica| {
            let range = replica.descriptor();
            let heir = replica.heir(&view.homeward(&range, cell.store_id()))?;
            Some((range, heir))
        });
        let astray: Vec<(Arc<RangeDescriptor>, StoreId)> = astray.take(SENT_MAX).collect();
        for (range, heir) in astray {
            let give = AdminTransferLease { key: range.span.start.clone(), target_store: heir.0 };
            match db.send(vec![Request::AdminTransferLease(give)], SEND_MS).await {
                Ok(_) => tracing::info!(range = %range.id(), to = %heir, "a lease goes home"),
                Err(error) => tracing::info!(range = %range.id(), %error, "a lease does not go home yet"),
            }
        }
    }
}
