//! Work that is too much for one step: long refreshes, many records, passes that outlast the collection of versions.

use crate::{bytes, cells::Cells, copies::records, presence::begin, row};
use cell::mvcc::refresh::REFRESHED_MAX;
use kv::{
    BatchRequest, DomicileId, Header, Request, Span, Txn, TxnId, TxnStatus, key,
    request::{EndTxn, Ingest, PushKind, PushTxn},
};
use std::time::Duration;
use txn::{Db, ScanOptions, TxnError, TxnOptions, history};

const MINUTE: Duration = Duration::from_secs(60);

#[tokio::test(start_paused = true)]
async fn a_refresh_in_several_steps_finds_a_change_in_each_of_them() {
    let cells = Cells::start(&[16], 0).await;
    let (db, step) = (cells.db(), REFRESHED_MAX as u64);
    let rows: Vec<_> = (0..2 * step + 9).map(|n| (row(16, n), bytes(0))).collect();
    let at = db.clock().now().to_timestamp();
    db.ingest(Ingest::new(rows.iter().map(|(key, value)| (key, value)), at).unwrap(), at).await.unwrap();

    for changed in [step, step - 1, 2 * step + 8, 4 * step] {
        let txn = begin(&db);
        txn.scan(Span::new(row(16, 0), row(16, 3 * step)), ScanOptions::default()).await.unwrap();
        db.put(row(16, changed), bytes(1)).await.unwrap();
        db.get(row(16, 5 * step)).await.unwrap();

        txn.put(row(16, 5 * step), bytes(1)).await.unwrap();
        match txn.commit().await {
            Ok(_) => assert_eq!(changed, 4 * step),
            Err(error) => assert!(changed < 3 * step && matches!(error, TxnError::Restart { .. }), "{error}"),
        }
    }
}

async fn leave_record(db: &Db, id: TxnId, lock_spans: Vec<Span>) {
    let now = db.clock().now().to_timestamp();
    let txn =
        Txn { id: id.0.to_vec().into(), read_ts: now, write_ts: now, start_ts: now, ..Default::default() };
    let (record_key, status) = (key::txn_record(DomicileId(16), id), TxnStatus::Aborted as i32);
    let end = Request::EndTxn(EndTxn { record_key, status, lock_spans, ..Default::default() });
    db.sender()
        .send(BatchRequest::new(Header { txn: Some(txn), ..Default::default() }, [end]))
        .await
        .unwrap();
}

/// Twelve minutes by a clock that runs ahead when nobody works.
#[tokio::test(start_paused = true)]
async fn an_old_record_is_collected_behind_many_young_ones_and_one_that_cannot_be_finished() {
    const YOUNG: usize = 10_500;
    let cells = Cells::start(&[16], 0).await;
    let db = cells.db();
    leave_record(&db, TxnId([0; 16]), vec![Span::new(row(16, 2), row(16, 1))]).await;
    leave_record(&db, TxnId([0xFE; 16]), Vec::new()).await;
    tokio::time::sleep(9 * MINUTE).await;

    let young = (1..=YOUNG as u128).map(|n| TxnId(n.to_be_bytes())).map(|id| {
        Request::PushTxn(PushTxn {
            record_key: key::txn_record(DomicileId(16), id),
            pushee_id: id.0.to_vec().into(),
            kind: PushKind::Abort as i32,
            ..Default::default()
        })
    });
    db.send(young.collect(), 0).await.unwrap();
    assert_eq!(records(&db, 16).await, YOUNG + 2);
    tokio::time::sleep(3 * MINUTE).await;
    assert_eq!(records(&db, 16).await, YOUNG + 1);
}

#[tokio::test(start_paused = true)]
async fn versions_stay_for_as_long_as_a_pass_holds_their_time() {
    let cells = Cells::start_configured(&[16], 0, |config| config.collect_after = 2 * MINUTE).await;
    let db = cells.db();
    db.put(row(16, 1), bytes(1)).await.unwrap();
    let at = db.clock().now().to_timestamp();
    db.put(row(16, 1), bytes(2)).await.unwrap();
    let reader = db.begin(TxnOptions { start: Some(at), ..Default::default() });

    history::keep(&db, at, tokio::time::sleep(4 * MINUTE)).await;
    assert_eq!(reader.get(row(16, 1)).await.unwrap(), Some(bytes(1)));
    assert!(history::is_kept(&db, at).await.unwrap());

    history::give_up(&db, at).await.unwrap();
    tokio::time::sleep(2 * MINUTE).await;
    assert!(matches!(reader.get(row(16, 1)).await, Err(TxnError::BelowCollection { .. })));
}

#[tokio::test(start_paused = true)]
async fn an_owner_holds_only_its_domiciles_and_only_up_to_the_greatest_age() {
    let cells = Cells::start_configured(&[16, 17], 0, |config| config.collect_after = 2 * MINUTE).await;
    let db = cells.db();
    let write = async |value| {
        for domicile in [16, 17] {
            db.put(row(domicile, 1), bytes(value)).await.unwrap();
        }
    };
    write(1).await;
    let at = db.clock().now().to_timestamp();
    write(2).await;

    let age_max_ns = (7 * MINUTE).as_nanos() as u64;
    let hold = history::Hold { owner: "a test".to_owned(), domicile_ids: vec![16], at, age_max_ns };
    history::place(&db, &hold).await.unwrap();
    let reader = db.begin(TxnOptions { start: Some(at), ..Default::default() });
    let is_gone =
        async |domicile| matches!(reader.get(row(domicile, 1)).await, Err(TxnError::BelowCollection { .. }));

    tokio::time::sleep(5 * MINUTE).await;
    assert_eq!(reader.get(row(16, 1)).await.unwrap(), Some(bytes(1)));
    assert!(is_gone(17).await);
    tokio::time::sleep(5 * MINUTE).await;
    assert!(is_gone(16).await);

    // It stays to be seen, and is forgotten only as it was seen.
    history::forget(&db, &history::Hold { at: at.next(), ..hold.clone() }).await.unwrap();
    assert_eq!(history::all(&db).await.unwrap(), std::slice::from_ref(&hold));
    history::forget(&db, &hold).await.unwrap();
    assert!(history::all(&db).await.unwrap().is_empty());
}
