//! A transaction that reads one key keeps the promises of any other.

use crate::{Cluster, bytes, row};
use txn::TxnOptions;

const OFFSET_NS: u64 = 100_000_000;

#[tokio::test(start_paused = true)]
async fn a_sole_read_sees_what_a_faster_clock_has_committed() {
    let cluster = Cluster::with_offset(&[16], OFFSET_NS);
    let (slow, fast) =
        (cluster.db_over(cluster.server.clone(), 0), cluster.db_over(cluster.server.clone(), OFFSET_NS));
    let writer = fast.begin(TxnOptions::default());
    writer.put(row(16, 1), bytes(7)).await.unwrap();
    let written = writer.commit().await.unwrap().commit_ts;

    let (reader, late) = (slow.begin(TxnOptions::default()), slow.begin(TxnOptions::default()));
    assert!(late.read_ts() < written);
    assert_eq!(reader.get_sole(&row(16, 1), Default::default()).await.unwrap(), Some(bytes(7)));
    reader.commit_sole().await.unwrap();
    assert!(slow.clock().now().to_timestamp() >= written);

    // The value moves this read past the end of its lease on the catalog.
    late.set_read_below(written);
    assert_eq!(late.get_sole(&row(16, 1), Default::default()).await.unwrap(), Some(bytes(7)));
    assert!(late.commit_sole().await.is_err());
}
