//! The permits of operators, on real stores.

use crate::local::{self, LocalCluster};
use proto::wire::{DisruptionClaim, PermitsRequest, permits_request::Claim};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_operators_that_claim_at_once_one_gets_the_permit_and_the_others_queue() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = LocalCluster::start(dir.path(), &local::tests::places(), None).await.unwrap();
    let claim = async |region: &str| {
        let wanted = Claim::Disruption(DisruptionClaim { is_wanted: true, seen_until_ms: 0 });
        let request = PermitsRequest { holder: region.to_owned(), claim: Some(wanted) };
        let row = control::permits::claim(&cluster.db(region), &request).await.unwrap().row.unwrap();
        (row.disruption.unwrap().holder, row.queue.len())
    };

    let (eu, us) = tokio::join!(claim("eu-west"), claim("us-east"));

    assert_eq!(eu.0, us.0);
    assert_eq!(eu.1 + us.1, 1);
    cluster.shutdown().await;
}
