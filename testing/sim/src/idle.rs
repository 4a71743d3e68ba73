//! Ranges that are used so seldom that they sleep in between, and domiciles that nobody claims. Both suffer the faults of a seed.

use crate::cluster::{Cluster, FIRST_UNCLAIMED, Process, SELDOM};
use cell::seam::{LogStore, StateReader};
use control::{
    domiciles::{Domiciles, RemoteSeeder},
    registry,
};
use futures::future::join_all;
use kv::{DomicileDescriptor, DomicileId, Key, Request, command::Keyspace, key, request::AdminSplit};
use rand::RngExt;
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};
use tokio::time::sleep;
use txn::TxnError;

const TABLE: key::TableId = 203;
/// Each has a range of its own.
const COUNTERS: usize = 2;
/// Before each visit of a counter. A range falls asleep after about five seconds, so visits meet it before, during and after that.
const PAUSE_MS: std::ops::Range<u64> = 4_000..9_000;

pub struct Idle {
    cluster: Arc<Cluster>,
    process: Process,
    /// The highest acknowledged value of each counter.
    counted: [AtomicI64; COUNTERS],
}

fn counter_key(domicile: DomicileId, number: usize) -> Key {
    let mut key = key::index_prefix(domicile, TABLE, 1);
    key.extend((number as u64).to_be_bytes());
    key.into()
}

impl Idle {
    /// # Errors
    /// The healthy cluster does not answer.
    pub async fn prepare(cluster: Arc<Cluster>, process: Process) -> Result<Idle, TxnError> {
        let idle = Idle { cluster, process, counted: Default::default() };
        for number in 1..COUNTERS {
            idle.split(counter_key(SELDOM, number)).await?;
        }
        idle.process
            .db
            .increment(key::domicile_id_counter(), i64::from(FIRST_UNCLAIMED.0 - SELDOM.0 - 1))
            .await?;
        Ok(idle)
    }

    async fn split(&self, key: Key) -> Result<(), TxnError> {
        self.process.db.send(vec![Request::AdminSplit(AdminSplit { key })], 0).await?;
        Ok(())
    }

    /// Never ends.
    pub async fn work(&self) {
        let visits = (0..COUNTERS).map(|number| async move {
            loop {
                sleep(Duration::from_millis(self.cluster.draw(|r| r.random_range(PAUSE_MS)))).await;
                let was_asleep = self.cluster.is_asleep(&counter_key(SELDOM, number));
                let is_cell_down = !self.cluster.all_serve();
                if self.count(number).await.is_ok() && was_asleep {
                    self.cluster.tally.count(if is_cell_down {
                        "wakes while a cell is down"
                    } else {
                        "wakes"
                    });
                }
            }
        });
        futures::join!(join_all(visits), self.leave_a_domicile());
    }

    async fn count(&self, number: usize) -> Result<(), TxnError> {
        let value = self.process.db.increment(counter_key(SELDOM, number), 1).await?;
        let before = self.counted[number].swap(value, Ordering::Relaxed);
        if value <= before {
            self.cluster.fail(format!("a counter in a sleeping range went from {before} to {value}"));
        }
        Ok(())
    }

    /// Makes a domicile with two ranges and a row, as far as the faults allow.
    async fn leave_a_domicile(&self) {
        sleep(Duration::from_millis(self.cluster.draw(|r| r.random_range(0..PAUSE_MS.start)))).await;
        let Process { db, network, .. } = self.process.clone();
        let domiciles = Domiciles {
            db,
            transport: network.clone().kv_transport(),
            seeder: Arc::new(RemoteSeeder(network)),
        };

        let Ok(id) = domiciles.make_domicile(DomicileDescriptor::anywhere("unclaimed".to_owned())).await
        else {
            return self.cluster.tally.count("half-made domiciles");
        };
        self.cluster.tally.count("unclaimed domiciles");
        drop(domiciles.db.increment(counter_key(id, 0), 1).await);
        drop(self.split(key::index_span(id, key::TABLE_META, 1).end).await);
    }

    /// Checks that all replicas sleep at the same entry, that nothing unclaimed is left, and that the counters go on.
    ///
    /// # Errors
    /// What does not hold yet.
    pub async fn check(&self) -> Result<(), String> {
        self.check_asleep()?;
        self.check_disks()?;

        let db = &self.process.db;
        let rows = futures::try_join!(
            registry::domicile(db, FIRST_UNCLAIMED),
            registry::first_range(db, FIRST_UNCLAIMED)
        );
        if !matches!(rows, Ok((None, None))) {
            return Err(format!("the rows of an unclaimed domicile are left: {rows:?}"));
        }

        for number in 0..COUNTERS {
            self.count(number).await.map_err(|error| format!("a range does not wake: {error}"))?;
        }
        Ok(())
    }

    fn check_asleep(&self) -> Result<(), String> {
        let cells = self.cluster.serving();
        for range in self.cluster.newest_ranges().values().filter(|range| range.domicile() == SELDOM) {
            let members = cells.iter().filter(|(store, _)| range.replica_on(*store).is_some());
            let asleep =
                members.map(|(_, cell)| cell.replica(range.id()).filter(|replica| replica.is_asleep()));
            let ends: BTreeSet<_> = asleep.map(|replica| Some(replica?.applied().log_id().index)).collect();
            if ends.len() != 1 || ends.contains(&None) {
                return Err(format!("the replicas of the idle range {} sleep at {ends:?}", range.id()));
            }
        }
        Ok(())
    }

    fn check_disks(&self) -> Result<(), String> {
        let span = key::domicile_span(FIRST_UNCLAIMED);
        for (store, cell) in self.cluster.serving() {
            let host = self.cluster.hosts().into_iter().find(|host| self.cluster.store(*host) == Some(store));
            let disk = self.cluster.disk(host.expect("a cell that serves has a host"));

            if cell.replicas().iter().any(|replica| replica.descriptor().domicile() == FIRST_UNCLAIMED)
                || disk.state.range(Keyspace::Versions, &span.start, &span.end, false).next().is_some()
            {
                return Err(format!("{store} keeps an unclaimed domicile"));
            }
            if let Some(range) = disk.log.groups().into_iter().find(|range| cell.replica(*range).is_none()) {
                return Err(format!("{store} keeps the log of {range} without a replica"));
            }
        }
        Ok(())
    }
}
