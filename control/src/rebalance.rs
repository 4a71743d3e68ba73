//! The driver's part of `citus_rebalance_start`. It balances all the time; while a rebalance runs, it moves as many replicas at once as
//! after the loss of a cell.

use crate::error::{ControlResult, decode};
use crate::registry::DomicilesById;
use crate::view::View;
use catalog::layout::Rebalance;
use catalog::reserved::rebalance_key;
use cell::placement::Standing;
use prost::Message;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use txn::{Db, TxnError};

/// How long the row may hold up the driver.
const READ_WAIT: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Rebalancer {
    running: Option<Rebalance>,
    /// The reading of the domiciles that `running` is as new as. Their rows are read anew when this one has changed too.
    as_of: Option<DomicilesById>,
}

pub(crate) async fn read(db: &Db) -> ControlResult<Option<Rebalance>> {
    db.get(rebalance_key()).await?.map(|row| decode(&row, "the row of a rebalance")).transpose()
}

impl Rebalancer {
    /// Says whether one has begun.
    pub async fn refresh(&mut self, db: &Db, view: &View) -> bool {
        if self.as_of.as_ref().is_some_and(|known| Arc::ptr_eq(known, view.domicile_rows())) {
            return false;
        }
        let Ok(Ok(row)) = timeout(READ_WAIT, Box::pin(read(db))).await else { return false };

        self.as_of = Some(view.domicile_rows().clone());
        let before = std::mem::replace(&mut self.running, row.filter(Rebalance::is_running));
        self.running.is_some() && self.running != before
    }

    pub fn is_running(&self) -> bool {
        self.running.is_some()
    }

    pub fn hurry(&self, view: &mut View) {
        if self.is_running() {
            view.budget.changes_max = view.budget.rebuilds_max;
        }
    }

    /// Whether it was only to empty the cells that leave, and they are empty.
    pub fn has_drained(&self, view: &View) -> bool {
        let mut leaving = view.cells.iter().filter(|cell| cell.standing == Standing::Leaving);
        self.running.as_ref().is_some_and(|row| row.is_drain) && leaving.all(|cell| view.is_empty(cell.store))
    }

    /// Ends the one that runs, unless somebody has stopped it meanwhile.
    pub async fn finish(&mut self, db: &Db) -> ControlResult<()> {
        let Some(running) = &self.running else { return Ok(()) };
        let finished = Rebalance { finished: Some(db.clock().now().to_timestamp()), ..running.clone() };
        let finished = &finished;
        let write = db.run(Default::default(), |txn| async move {
            let stored = txn.get(rebalance_key()).await?.and_then(|bytes| Rebalance::decode(bytes).ok());
            if stored.as_ref() == Some(running) {
                txn.put(rebalance_key(), finished.encode_to_vec()).await?;
            }
            Ok::<_, TxnError>(())
        });
        write.await?;

        tracing::info!(id = finished.id, "a rebalance is finished");
        self.running = None;
        Ok(())
    }
}
