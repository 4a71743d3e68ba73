//! PLACEMENT RESTRICTED reaches the caches of cells, which do not follow the catalog.

use crate::world::{THREE_REGIONS, in_peace};
use kv::DomicileId;

/// The number of a client process that no router uses.
const OBSERVER: u64 = 9;

#[test]
fn a_cell_abroad_knows_of_a_restriction_when_the_statement_returns() {
    in_peace(THREE_REGIONS, async |world| {
        let client = world.connect(0, "admin").await;
        client.lines("ALTER DATABASE app SET PRIMARY REGION eu").await;
        client.lines("CREATE TABLE t (id int PRIMARY KEY)").await;
        // The replicas come home now, so that the second restriction ends long before a cached row expires.
        client.lines("ALTER DATABASE app PLACEMENT RESTRICTED").await;
        client.lines("ALTER DATABASE app PLACEMENT DEFAULT").await;
        let domicile = DomicileId(world.tables().await[0].1.domicile_id);

        // The cell gets a sender whose cache the test can ask.
        let cluster = &world.cluster;
        let host = cluster.hosts().into_iter().find(|host| cluster.region(*host) == "us").unwrap();
        let (_, cell) =
            cluster.serving().into_iter().find(|(store, _)| Some(*store) == cluster.store(host)).unwrap();
        let observer = cluster.process(&world.network, OBSERVER, "us");
        cell.set_sender(observer.db.sender().clone());
        assert!(!observer.db.sender().hides(domicile, "us").await);

        client.lines("ALTER DATABASE app PLACEMENT RESTRICTED").await;
        assert!(observer.db.sender().hides(domicile, "us").await);
    });
}
