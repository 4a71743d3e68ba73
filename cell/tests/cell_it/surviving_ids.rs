//! A repair learns the highest ids that any survivor stores, however far they are ahead of their counters.

use crate::raft_cluster::{Cluster, first_range};
use cell::{node::SurvivingIds, seam::StateStore};
use kv::{
    DomicileId, RangeDescriptor, Timestamp,
    command::{Keyspace, WriteBatch},
    key, mvcc,
};

#[tokio::test(start_paused = true)]
async fn ids_in_rows_intents_sequences_and_jobs_of_another_store_are_found() {
    let (c, domicile) = (Cluster::started().await, DomicileId(70_000));
    let span = key::domicile_span(domicile);
    let range = RangeDescriptor { range_id: 9_000_000, domicile_id: domicile.0, span, ..first_range() };
    c.cell(3).create_range(range).await.unwrap();

    for (keyspace, table, index, columns, highest) in [
        (Keyspace::Versions, 500_000, 1, &b"row"[..], 500_000),
        (Keyspace::Versions, 100, 800_000, b"row", 500_000),
        (Keyspace::Versions, 100, 2, b"row", 500_000),
        (Keyspace::Locks, 600_000, 3, b"row", 600_000),
        (Keyspace::Versions, key::TABLE_SEQUENCE, 1, &700_000u32.to_be_bytes(), 700_000),
        (Keyspace::Versions, key::TABLE_JOB, 1, &800_000u64.to_be_bytes(), 800_000),
        (Keyspace::Versions, key::TABLE_JOB, 2, &1u64.to_be_bytes(), 800_000),
    ] {
        let key = [&key::index_prefix(domicile, table, index)[..], columns].concat();
        let mut batch = WriteBatch::default();
        batch.put(keyspace, &mvcc::version_key(&key, Timestamp::ZERO), b"value");
        c.disks[&3].state.write(&[&batch]).unwrap();
        assert_eq!(c.cell(1).surviving_ids(&[1, 3]).await.unwrap().object, highest);
    }

    let index_by_table = [(100, 800_000), (500_000, 1), (600_000, 3)].into();
    let all =
        SurvivingIds { range: 9_000_000, domicile: domicile.0, store: 3, object: 800_000, index_by_table };
    assert_eq!(c.cell(3).surviving_ids(&[1, 3]).await.unwrap(), all);

    c.crash(3).await;
    assert!(c.cell(1).surviving_ids(&[1, 3]).await.is_err(), "a silent survivor may store any id");
}
