//! Measures how soon the cluster answers after the faults have ended, while the load goes on: every client process must commit
//! in every domicile, and every range must answer under a lease.

use crate::cluster::{Cluster, GLOBAL, HIDDEN, OPEN, Process};
use futures::future::{join_all, try_join_all};
use kv::{DomicileId, Request, key, request::RangeInfo};
use parking_lot::Mutex;
use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};
use txn::{Db, TxnError, TxnOptions};

/// What the product promises.
const RECOVERY_MAX: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_millis(20);
/// A table that no workload has.
const TABLE: key::TableId = 201;

#[derive(Default)]
pub struct Recovery {
    rows: AtomicU64,
    served_clients: AtomicU64,
    took_ms: AtomicU64,
}

impl Recovery {
    /// Returns when the present process of a client has committed in every domicile.
    pub async fn serve_client(&self, process: &Mutex<Option<Process>>) {
        loop {
            let Some(Process { db, life, .. }) = process.lock().clone() else { return };
            let writes = [DomicileId::SYSTEM, OPEN, HIDDEN, GLOBAL].map(|domicile| self.write(&db, domicile));
            tokio::select! {
                biased;
                () = life.over() => {}
                written = try_join_all(writes) => if written.is_ok() { break },
            }
            sleep(RETRY).await;
        }
        self.served_clients.fetch_add(1, Ordering::Relaxed);
    }

    async fn write(&self, db: &Db, domicile: DomicileId) -> Result<(), TxnError> {
        let mut row = key::index_prefix(domicile, TABLE, 1);
        row.extend(self.rows.fetch_add(1, Ordering::Relaxed).to_be_bytes());

        let txn = db.begin(TxnOptions::default());
        txn.put(row, Vec::new()).await?;
        txn.commit().await.map(drop)
    }

    /// Waits until all ranges and `clients` clients are served. Call it when the faults end.
    ///
    /// # Errors
    /// It takes too long.
    pub async fn measure(&self, cluster: &Cluster, db: &Db, clients: u64) -> Result<(), String> {
        let began = Instant::now();
        let served = || self.served_clients.load(Ordering::Relaxed);
        let recovered = async {
            while !cluster.all_serve() {
                sleep(RETRY).await;
            }
            join_all(cluster.newest_ranges().values().map(|range| ask_range(db, &range.span.start))).await;
            while served() < clients {
                sleep(RETRY).await;
            }
        };

        timeout(RECOVERY_MAX, recovered).await.map_err(|_| {
            format!("no recovery within {RECOVERY_MAX:?}; {} of {clients} clients were served", served())
        })?;
        self.took_ms.store(began.elapsed().as_millis() as u64, Ordering::Relaxed);
        Ok(())
    }

    pub fn took_ms(&self) -> u64 {
        self.took_ms.load(Ordering::Relaxed)
    }
}

async fn ask_range(db: &Db, key: &kv::Key) {
    while db.send(vec![Request::RangeInfo(RangeInfo { key: key.clone() })], 0).await.is_err() {
        sleep(RETRY).await;
    }
}
