//! Cells ask whether rows may leave their region before they answer a client elsewhere.

use crate::{bytes, cells::Cells, row};
use kv::{
    Bytes, DomicileDescriptor, DomicileId, KvError,
    error::TravelRefused,
    key,
    request::ColumnIds,
    travel::{Answer, Journey, TravelPolicy},
};
use parking_lot::Mutex;
use prost::Message;
use std::sync::Arc;
use txn::{Db, ScanOptions, Transaction, TxnError, TxnOptions, Values};

/// Lets nothing go but keys and the last column, and remembers what it was asked.
#[derive(Default)]
pub struct Guard(Mutex<Vec<Journey>>);

impl TravelPolicy for Guard {
    fn check(&self, journey: Journey) -> Answer<'_> {
        let answer = match &journey.columns {
            Some(columns) if columns.iter().all(|column| *column == LAST) => Ok(()),
            _ => Err(KvError::TravelRefused(TravelRefused { text: "no".into(), ..Default::default() })),
        };
        self.0.lock().push(journey);
        Box::pin(std::future::ready(answer))
    }
    fn keep_columns(&self, value: &[u8], columns: &[u32]) -> Option<Bytes> {
        columns.iter().map(|at| value.get(*at as usize).copied()).collect()
    }
}

const CATALOG: u64 = 7;
/// Of eight, if each byte of a value is a column.
const LAST: u32 = 7;

/// Cells with a row in domicile 16, which is at home in r1, and one in 17, of which nobody has said where that is.
async fn guarded() -> (Cells, Arc<Guard>) {
    let guard = Arc::new(Guard::default());
    let cells = Cells::start_with(&[16, 17], 0, Some(guard.clone())).await;
    let db = cells.db();
    let at_home = DomicileDescriptor { domicile_id: 16, home_region: "r1".into(), ..Default::default() };
    db.put(key::domicile_row(DomicileId(16)), at_home.encode_to_vec()).await.unwrap();
    for domicile in [16, 17] {
        db.put(row(domicile, 1), bytes(1)).await.unwrap();
    }
    (cells, guard)
}
fn client(db: &Db) -> Transaction {
    db.begin(TxnOptions { principal: "ann".into(), catalog_version: CATALOG, ..Default::default() })
}
fn is_refused<T>(answer: &Result<T, TxnError>) -> bool {
    matches!(answer, Err(TxnError::TravelRefused(_)))
}

#[tokio::test]
async fn a_client_elsewhere_gets_rows_only_if_the_policy_lets_them_go() {
    let (cells, guard) = guarded().await;
    let (here, there) = (cells.db_in("r1", cells.transport()), cells.db_in("r2", cells.transport()));
    let asked = || std::mem::take(&mut *guard.0.lock());

    assert_eq!(client(&here).get(row(16, 1)).await.unwrap(), Some(bytes(1)));
    assert_eq!(there.begin(TxnOptions::default()).get(row(16, 1)).await.unwrap(), Some(bytes(1)));
    assert!(asked().is_empty(), "nobody is asked at home, nor about the system's own work");

    let txn = client(&there);
    assert!(is_refused(&txn.get(row(16, 1)).await));
    let expected = Journey {
        domicile: DomicileId(16),
        home: "r1".into(),
        table: 100,
        index: 1,
        columns: None,
        destination: "r2".into(),
        catalog_version: CATALOG,
        read_ts: txn.read_ts(),
    };
    assert_eq!(asked(), [expected]);
    let index = key::index_span(DomicileId(16), 100, 1);
    assert!(is_refused(&txn.scan(index.clone(), ScanOptions::default()).await));
    txn.set_catalog_version(CATALOG + 1);
    assert!(is_refused(&txn.get_for_update(row(16, 1), Default::default()).await));
    assert_eq!(asked().last().map(|j| j.catalog_version), Some(CATALOG + 1));

    let keys_only = ScanOptions { values: Values::None, ..Default::default() };
    let page = txn.scan(index, keys_only.clone()).await.unwrap();
    assert!(page.rows.len() == 1 && page.rows[0].value.is_empty());
    assert!(asked().iter().all(|j| j.columns.as_ref().is_some_and(Vec::is_empty)));
    let only = |ids: &[u32]| Values::Columns(ColumnIds { ids: ids.to_vec() });
    let read = async |ids| txn.read_many(&[row(16, 1)], only(ids), None).await;
    assert_eq!(read(&[LAST]).await.unwrap()[0].value.as_deref(), Some(&[1][..]));
    assert!(is_refused(&read(&[0, LAST]).await));
    let table = key::table_span(DomicileId(16), 100);
    assert!(matches!(txn.scan(table, keys_only).await, Err(TxnError::InvalidRequest { .. })));

    asked();
    assert!(is_refused(&client(&there).get(row(17, 1)).await));
    assert_eq!(asked().iter().map(|j| &*j.home).collect::<Vec<_>>(), [""], "who does not know says so");
}

#[tokio::test]
async fn who_writes_elsewhere_hears_of_a_conflict_and_not_of_the_row() {
    let (cells, guard) = guarded().await;
    let there = cells.db_in("r2", cells.transport());
    assert_eq!(client(&there).are_there(&[row(16, 1), row(16, 2)], true).await.unwrap(), [true, false]);
    let is_conflict =
        |answer: Result<(), TxnError>| matches!(answer, Err(TxnError::ConditionFailed { tag: 5, .. }));

    let txn = client(&there);
    txn.insert(row(16, 1), bytes(2), 5).await.unwrap();
    assert!(is_conflict(txn.end_statement().await));
    txn.rollback().await;
    let txn = client(&there);
    txn.require_absent(row(16, 1), 5).await.unwrap();
    assert!(is_conflict(txn.end_statement().await));
    txn.rollback().await;
    // A write of the same statement that goes by what is there, in its own region, changes nothing about that.
    there.put(key::system_row(20, 1), bytes(1)).await.unwrap();
    let txn = client(&there);
    txn.cput(key::system_row(20, 1), bytes(2), Some(bytes(1)), 6).await.unwrap();
    txn.insert(row(16, 1), bytes(2), 5).await.unwrap();
    assert!(is_conflict(txn.end_statement().await));
    txn.rollback().await;
    let txn = client(&there);
    txn.insert(row(16, 1), bytes(2), 5).await.unwrap();
    assert!(is_conflict(txn.commit().await.map(drop)));
    assert!(guard.0.lock().is_empty());
}
