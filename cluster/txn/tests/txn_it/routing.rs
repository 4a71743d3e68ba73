//! Look-ups, stale caches, scans over several ranges, domiciles that hide their keys.

use crate::{Cluster, bytes, row};
use async_trait::async_trait;
use kv::{
    BatchReply, BatchRequest, CellDescriptor, DomicileDescriptor, DomicileId, Header, KvError,
    RangeDescriptor, ReplicaKind, Request, Span, StoreId, key, request::Get,
};
use kv_client::{CellTransport, Distributor, RouteOptions, Sender};
use parking_lot::Mutex;
use prost::Message;
use runtime::{Clock, SeededEntropy, SystemClock};
use std::sync::Arc;
use txn::{ScanOptions, TxnOptions};

async fn filled(cluster: &Cluster) -> txn::Db {
    let db = cluster.db();
    for n in 0..40 {
        db.put(row(16, n), bytes(n as i64)).await.unwrap();
    }
    for at in [10, 20, 30] {
        cluster.server.split(row(16, at));
    }
    db
}

#[tokio::test]
async fn scans_over_ranges_keep_order_and_limits() {
    let cluster = Cluster::new(&[16]);
    let db = filled(&cluster).await;
    let fresh = cluster.db();
    for db in [&db, &fresh] {
        for reverse in [false, true] {
            for keys_max in [0, 1, 7, 10, 25, 100] {
                let options = ScanOptions { reverse, keys_max, ..Default::default() };
                let txn = db.begin(TxnOptions::default());
                let (mut rest, mut got) = (Some(Span::new(row(16, 3), row(16, 38))), Vec::new());
                while let Some(span) = rest {
                    let page = txn.scan(span, options.clone()).await.unwrap();
                    assert!(keys_max == 0 || page.rows.len() as u64 <= keys_max);
                    got.extend(page.rows.into_iter().map(|r| r.key));
                    rest = page.resume;
                }
                let mut want: Vec<_> = (3..38).map(|n| row(16, n)).collect();
                if reverse {
                    want.reverse();
                }
                assert_eq!(got, want, "reverse {reverse}, {keys_max} at once");
            }
        }
    }
}

#[tokio::test]
async fn a_range_that_moved_is_found_again() {
    let cluster = Cluster::new(&[16]);
    let db = filled(&cluster).await;
    for round in 0..6 {
        for at in [5, 15, 25, 35] {
            cluster.server.move_lease(&row(16, at), 1 + round % 3);
            assert_eq!(db.get(row(16, at)).await.unwrap(), Some(bytes(at as i64)));
        }
    }
    let keys: Vec<_> = (0..40).rev().map(|n| row(16, n)).collect();
    let got = db.begin(TxnOptions::default()).get_many(&keys).await.unwrap();
    assert_eq!(got, (0..40).rev().map(|n| Some(bytes(n))).collect::<Vec<_>>());
}

#[tokio::test]
async fn an_unknown_domicile_is_refused_at_once() {
    let cluster = Cluster::new(&[16]);
    let error = cluster.db().get(row(99, 1)).await.unwrap_err();
    assert!(error.to_string().contains("no domicile d99"), "{error}");
    let error = cluster.db().get("abc").await.unwrap_err();
    assert!(matches!(error, txn::TxnError::InvalidRequest { .. }), "{error}");
}

/// Notes what an outsider gets to see.
struct Witness {
    inner: Arc<dyn CellTransport>,
    seen: Mutex<Vec<(StoreId, u64)>>,
}
#[async_trait]
impl CellTransport for Witness {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if batch.iter().any(|r| key::domicile_of(&r.span().start) == Ok(DomicileId(17))) {
            self.seen.lock().push((store, batch.header.range_id));
        }
        self.inner.send(store, batch).await
    }
    fn cells(&self) -> Vec<CellDescriptor> {
        self.inner.cells()
    }
    fn root_range(&self) -> Option<RangeDescriptor> {
        self.inner.root_range()
    }
}

#[tokio::test]
async fn of_a_domicile_that_hides_its_keys_only_gateways_are_known_outside() {
    let cluster = Cluster::new(&[16, 17]);
    let inside = cluster.db();
    let hidden = DomicileDescriptor {
        domicile_id: 17,
        hides_keys: true,
        regions: vec!["r1".into()],
        ..Default::default()
    };
    inside.put(key::domicile_row(DomicileId(17)), hidden.encode_to_vec()).await.unwrap();
    cluster.server.split(row(17, 5));
    let witness = Arc::new(Witness { inner: cluster.server.clone(), seen: Mutex::default() });
    let clock = Clock::new(Arc::new(SystemClock), u64::MAX / 2);
    let entropy = Arc::new(SeededEntropy::new(5));
    let options = RouteOptions { region: "r2".into(), ..Default::default() };
    let outside = Distributor::new(witness.clone(), clock.clone(), entropy.clone(), options);
    let db = txn::Db::new(outside.clone(), clock, entropy, Default::default());
    let txn = db.begin(TxnOptions { start: Some(kv::Timestamp::MAX), ..Default::default() });
    assert_eq!(txn.get_many(&[row(17, 1), row(17, 9)]).await.unwrap(), [None, None]);
    let seen = witness.seen.lock().clone();
    assert!(!seen.is_empty());
    assert!(seen.iter().all(|(store, range)| *store == StoreId(1) && *range == 0), "{seen:?}");
    assert!(outside.cache().find(&row(17, 1)).is_none());
    assert!(outside.cache().find(&row(17, 9)).is_none());
    let _: &dyn Sender = &*outside;
}

#[tokio::test]
async fn a_replica_near_by_is_not_asked_before_it_has_its_rows() {
    let cluster = Cluster::new(&[17]);
    let mut range = cluster.server.range_of(&row(17, 1));
    for (kind, near_is_asked) in [(ReplicaKind::NonVoter, true), (ReplicaKind::Filling, false)] {
        range.replicas[1].kind = kind as i32;
        let witness = Arc::new(Witness { inner: cluster.server.clone(), seen: Mutex::default() });
        let clock = Clock::new(Arc::new(SystemClock), u64::MAX / 2);
        let options = RouteOptions { region: "r2".into(), ..Default::default() };
        let near = Distributor::new(witness.clone(), clock, Arc::new(SeededEntropy::new(5)), options);
        near.cache().learn(range.clone());
        let holder = kv::Lease { store_id: 3, ..Default::default() };
        near.cache().learn_lease(range.id(), &holder);
        let header =
            Header { timestamp: kv::Timestamp::new(1, 0), follower_read: true, ..Default::default() };
        let get = Request::Get(Get { key: row(17, 1), lock: 0 });
        near.send(BatchRequest::new(header, [get])).await.unwrap();
        assert_eq!(witness.seen.lock()[0].0 == StoreId(2), near_is_asked, "{kind:?}");
    }
}

/// Adds the gateways of a super region to a cluster. Those of its home never answer, and the others reject every batch.
struct SilentHome(Arc<dyn CellTransport>);

const WITNESS_STORE: u64 = 10;
const HOME_STORES: [u64; 4] = [11, 12, 13, 14];
const MEMBER_STORE: u64 = 20;

#[async_trait]
impl CellTransport for SilentHome {
    async fn send(&self, store: StoreId, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if HOME_STORES.contains(&store.0) {
            return std::future::pending().await;
        }
        if store.0 >= WITNESS_STORE {
            return Err(KvError::invalid("it has arrived"));
        }
        self.0.send(store, batch).await
    }

    fn cells(&self) -> Vec<CellDescriptor> {
        let cell = |store_id: u64, region: &str| CellDescriptor {
            store_id,
            region: region.to_owned(),
            is_witness: store_id == WITNESS_STORE,
            ..Default::default()
        };
        let mut cells = self.0.cells();
        cells.extend([cell(WITNESS_STORE, "ch"), cell(MEMBER_STORE, "fr")]);
        cells.extend(HOME_STORES.map(|store| cell(store, "de")));
        cells
    }

    fn root_range(&self) -> Option<RangeDescriptor> {
        self.0.root_range()
    }
}

fn super_region() -> DomicileDescriptor {
    DomicileDescriptor {
        domicile_id: 17,
        hides_keys: true,
        regions: ["ch", "de", "fr"].map(str::to_owned).to_vec(),
        home_region: "de".to_owned(),
        survival: kv::SurvivalGoal::Region as i32,
        ..Default::default()
    }
}

fn distributor_in(region: &str, transport: Arc<dyn CellTransport>) -> Arc<Distributor> {
    let clock = Clock::new(Arc::new(SystemClock), u64::MAX / 2);
    let options = RouteOptions { region: region.to_owned(), ..Default::default() };
    Distributor::new(transport, clock, Arc::new(SeededEntropy::new(5)), options)
}

#[tokio::test(start_paused = true)]
async fn batches_and_tasks_get_past_a_silent_home_to_a_member_that_is_no_witness() {
    let cluster = Cluster::new(&[17]);
    cluster.db().put(key::domicile_row(DomicileId(17)), super_region().encode_to_vec()).await.unwrap();
    let observer =
        Arc::new(Witness { inner: Arc::new(SilentHome(cluster.server.clone())), seen: Mutex::default() });
    let outside = distributor_in("r2", observer.clone());
    assert_eq!(outside.task_cells(DomicileId(17)).await, HOME_STORES.map(StoreId));

    let header = Header { timestamp: kv::Timestamp::new(1, 0), timeout_ms: 20_000, ..Default::default() };
    let sent =
        outside.send(BatchRequest::new(header, [Request::Get(Get { key: row(17, 1), lock: 0 })])).await;
    assert!(matches!(sent, Err(KvError::InvalidRequest(_))), "{sent:?}");

    let mut asked: Vec<u64> = observer.seen.lock().iter().map(|(store, _)| store.0).collect();
    assert_eq!(asked.pop(), Some(MEMBER_STORE));
    assert!(asked == HOME_STORES[..1] || asked == HOME_STORES[..2], "{asked:?}");
    assert_eq!(outside.task_cells(DomicileId(17)).await, [StoreId(MEMBER_STORE)]);
}

#[tokio::test]
async fn only_a_region_that_has_left_forgets_the_boundaries_of_ranges() {
    let cluster = Cluster::new(&[16, 17]);
    cluster.db().put(key::domicile_row(DomicileId(17)), super_region().encode_to_vec()).await.unwrap();
    for (region, is_told) in [("fr", true), ("uk", true), ("uk", false)] {
        let process = distributor_in(region, cluster.server.clone());
        for domicile in [16, 17] {
            assert!(process.cache().learn(cluster.server.range_of(&row(domicile, 1))));
        }

        if is_told {
            process.follow_restriction(&super_region());
        } else {
            assert!(process.hides(DomicileId(17), region).await);
        }
        assert_eq!(process.cache().find(&row(17, 1)).is_some(), region == "fr");
        assert!(process.cache().find(&row(16, 1)).is_some());
    }
}
