//! A sequence that is rarely used costs one command for 33 values, and planned events leave no gap in it.

use super::meter::Work;
use crate::client::Client;
use crate::world::{World, in_peace};
use catalog::{DescriptorKind, reserved};
use kv::{Key, Request, StoreId, request::AdminTransferLease};
use sim::cluster::OPEN;
use sim::merges::{Crashes, Merger};
use std::time::Duration;
use tokio::time::sleep;

/// In virtual time. It is too long for the sequence to count as busy, and too short for its range to sleep.
const PAUSE: Duration = Duration::from_millis(1_100);
const TRANSFER_TIMEOUT_MS: u64 = 5_000;

struct Sequence<'a> {
    world: &'a World,
    client: Client,
    key: Key,
    last: i64,
}

impl<'a> Sequence<'a> {
    async fn create(world: &'a World) -> Sequence<'a> {
        let client = world.connect(0, "client").await;
        client.lines("CREATE SEQUENCE s").await;
        let descriptors = world.descriptors().await;
        let found = descriptors.iter().find(|found| matches!(found.kind, Some(DescriptorKind::Sequence(_))));
        Sequence { world, client, key: reserved::sequence_key(OPEN, found.unwrap().id), last: 0 }
    }

    /// Checks that the values continue without a gap.
    async fn allocate(&mut self, count: usize, when: &str) {
        for _ in 0..count {
            self.last += 1;
            assert_eq!(self.client.lines("SELECT nextval('s')").await, [self.last.to_string()], "{when}");
        }
    }

    async fn commands_for_slow_values(&mut self, count: usize) -> u64 {
        let before = Work::so_far(self.world);
        for _ in 0..count {
            sleep(PAUSE).await;
            self.allocate(1, "in slow use").await;
        }
        Work::so_far(self.world).since(before).commands
    }

    async fn await_sleep(&self) {
        while !self.world.cluster.is_asleep(&self.key) {
            sleep(PAUSE).await;
        }
    }
}

async fn transfer_lease(world: &World, key: Key, target: StoreId) {
    let transfer = Request::AdminTransferLease(AdminTransferLease { key, target_store: target.0 });
    while world.db.send(vec![transfer.clone()], TRANSFER_TIMEOUT_MS).await.is_err() {
        sleep(PAUSE).await;
    }
}

#[test]
fn a_rarely_used_sequence_costs_few_commands_and_has_no_gaps() {
    in_peace(&["eu"; 3], async |world| {
        let mut sequence = Sequence::create(world).await;
        let key = sequence.key.clone();

        // During the first round, the placement driver spreads the leases of the new cluster.
        sequence.commands_for_slow_values(33).await;
        assert_eq!(sequence.commands_for_slow_values(33).await, 1);

        // `last_value` and dumps ask the leaseholder, whereas a backup reads the stored value.
        world.db.allow_draws();
        let number = |value: Option<kv::Bytes>| i64::from_be_bytes(value.unwrap()[..].try_into().unwrap());
        assert_eq!(number(world.db.counter(key.clone()).await.unwrap()), sequence.last);
        let stored = number(world.db.get(key.clone()).await.unwrap());
        assert!((sequence.last..=sequence.last + 32).contains(&stored), "{stored}");

        sequence.await_sleep().await;
        let before = Work::so_far(world);
        sequence.allocate(1, "after sleep").await;
        sequence.await_sleep().await;
        assert_eq!(Work::so_far(world).since(before).commands, 1, "a single value needs no settling");

        for target in world.cluster.stores() {
            sequence.allocate(2, "after a transfer").await;
            tokio::join!(
                transfer_lease(world, key.clone(), target),
                sequence.allocate(10, "during a transfer")
            );
        }

        let merger = Merger { cluster: &world.cluster, db: &world.db };
        assert!(merger.split_at(key.clone()).await);
        sequence.allocate(2, "after a split").await;
        while world.cluster.newest_ranges().values().any(|range| range.span.start == key) {
            merger.merge_at(&key, Crashes::Never).await;
            sleep(PAUSE).await;
        }
        sequence.allocate(2, "after a merge").await;

        let (store, cell) = world.cluster.serving().remove(0);
        transfer_lease(world, key.clone(), store).await;
        sequence.allocate(2, "before a shutdown").await;
        cell.leave().await;
        sequence.allocate(1, "after a shutdown").await;
    });
}
