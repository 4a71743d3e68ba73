//! Notes the domiciles from which cells have returned rows to a transaction, for the audit log.
//!
//! It sees the batches of the transaction itself, and not those of its remote tasks.

use kv::{BatchReply, BatchRequest, DomicileId, Reply};
use parking_lot::Mutex;

/// See the module. Several transactions may report to one set.
#[derive(Default)]
pub struct ServedDomiciles(Mutex<Vec<DomicileId>>);

impl ServedDomiciles {
    pub fn contains(&self, domicile: DomicileId) -> bool {
        self.0.lock().contains(&domicile)
    }

    pub fn clear(&self) {
        self.0.lock().clear();
    }

    /// The domicile of each request.
    pub(crate) fn addressed_by(batch: &BatchRequest) -> Vec<Option<DomicileId>> {
        batch.iter().map(|request| kv::key::domicile_of(&request.span().start).ok()).collect()
    }

    pub(crate) fn note(&self, addressed: Vec<Option<DomicileId>>, reply: &BatchReply) {
        let mut served = self.0.lock();
        for (domicile, union) in addressed.into_iter().zip(&reply.replies) {
            let has_rows = match &union.reply {
                Some(Reply::Get(got)) => got.value.is_some(),
                // Only its sender can read the output of a program.
                Some(Reply::Scan(page)) => !page.rows.is_empty() || page.output.is_some(),
                _ => false,
            };
            if let Some(domicile) = domicile.filter(|domicile| has_rows && !served.contains(domicile)) {
                served.push(domicile);
            }
        }
    }
}
