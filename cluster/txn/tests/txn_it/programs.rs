//! Programs that ride in scans, on real cells: every row counts once, whatever ends an answer.

use crate::{
    bytes,
    cells::{split, widen_uncertainty},
    near::until,
    number, row,
    summing::{D, FIRST_PAGE_ROWS, Fixture, POISON, ROWS, Total, program, sum, summing, table, with},
    travel::Guard,
};
use futures::future::try_join_all;
use kv::{
    BatchRequest, DomicileDescriptor, DomicileId, Header, KvError, Reply, Request, Span, key,
    mvcc::LockStrength,
    program::Program,
    request::{AdminTransferLease, ColumnIds, Scan},
    timestamp::FOLLOWER_READ_LAG_NS,
};
use prost::Message;
use std::{sync::Arc, time::Duration};
use tokio::sync::oneshot;
use txn::{Db, ScanOptions, TxnError, TxnErrorKind, TxnOptions, Values};

/// Wide enough that what a test writes after a reader has begun is uncertain for it.
const OFFSET_NS: u64 = 200_000_000;

fn all() -> Total {
    Total::of(0..ROWS)
}

fn all_but(dropped: &[u64]) -> Total {
    Total::of((0..ROWS).filter(|n| !dropped.contains(n)))
}

fn both_ways() -> [ScanOptions; 2] {
    [false, true].map(|reverse| ScanOptions { reverse, ..summing() })
}

async fn describe(db: &Db, domicile: DomicileDescriptor) {
    let domicile = DomicileDescriptor { domicile_id: D, ..domicile };
    db.put(key::domicile_row(DomicileId(D)), domicile.encode_to_vec()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn each_range_answers_once_and_in_few_bytes() {
    let f = Fixture::start().await;
    split(&f.db, row(D, 50)).await;
    split(&f.db, row(D, 120)).await;
    for options in both_ways() {
        assert_eq!(sum(&f.begin(), table(), options).await.unwrap(), (all(), 3));
    }

    let txn = f.begin();
    let measure = txn.measure();
    txn.count_outputs_by(|_| 1);
    assert_eq!(sum(&txn, table(), summing()).await.unwrap(), (all(), 3));
    let costs = measure.so_far();
    assert_eq!(costs.values().map(|cost| cost.requests).sum::<u64>(), 3);
    assert!(costs.values().all(|cost| cost.rows == cost.requests && cost.received_bytes > 16));
    assert!(costs.values().map(|cost| cost.sent_bytes + cost.received_bytes).sum::<u64>() < 3 * 1_024);

    assert_eq!(sum(&txn, Span::point(row(D, 60)), summing()).await.unwrap(), (Total::of([60]), 1));
    assert_eq!(sum(&txn, Span::new(row(D, 500), row(D, 600)), summing()).await.unwrap(), (Total::of([]), 1));
}

#[tokio::test(start_paused = true)]
async fn keys_max_bounds_the_scanned_rows_and_bytes_max_does_not() {
    let f = Fixture::start().await;
    let txn = f.begin();
    let page = txn.scan(table(), ScanOptions { keys_max: 70, bytes_max: 1, ..summing() }).await.unwrap();
    assert_eq!(Total::of_page(&page), Total::of(0..70));
    assert_eq!(sum(&txn, page.resume.unwrap(), summing()).await.unwrap(), (Total::of(70..ROWS), 1));

    let page = txn.scan(table(), ScanOptions { keys_max: 3, reverse: true, ..summing() }).await.unwrap();
    assert_eq!(Total::of_page(&page), Total::of(ROWS - 3..ROWS));
}

#[tokio::test(start_paused = true)]
async fn a_run_that_has_enough_in_the_middle_of_a_page_leaves_the_rest() {
    let f = Fixture::start_with(0, |config| config.program_limits.first_page_rows = 1_500).await;
    f.fill(3_100).await;

    // The first page is fed 32 rows at a time, and later ones 1,024.
    for (enough, fed, answers) in [(1, 32, 97), (1_501, 1_500 + 1_024, 2)] {
        for reverse in [false, true] {
            let txn = f.begin();
            let options = ScanOptions { reverse, ..with(program(enough)) };
            assert_eq!(Total::of_page(&txn.scan(table(), options.clone()).await.unwrap()).count, fed);
            assert_eq!(sum(&txn, table(), options).await.unwrap(), (Total::of(0..3_100), answers));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_answer_ends_when_its_time_or_its_bytes_are_spent() {
    let f = Fixture::start_with(0, |config| config.program_limits.answer_time = Duration::from_secs(1)).await;
    f.before_page(2, async { tokio::time::advance(Duration::from_secs(1)).await });
    assert_eq!(sum(&f.begin(), table(), summing()).await.unwrap(), (all(), 2));

    // Pages of 4, 12 and 32 rows pass 40 rows.
    let budget = 40 * (row(D, 0).len() as u64 + 8);
    let f = Fixture::start_with(0, |config| config.program_limits.answer_scanned_bytes = budget).await;
    assert_eq!(sum(&f.begin(), table(), summing()).await.unwrap(), (all(), ROWS.div_ceil(48) as usize));
}

#[tokio::test(start_paused = true)]
async fn a_split_between_two_pages_ends_the_answer() {
    for options in both_ways() {
        let f = Fixture::start().await;
        let db = f.cells.db();
        f.before_page(3, async move { split(&db, row(D, 100)).await });
        assert_eq!(sum(&f.begin(), table(), options).await.unwrap(), (all(), 3));
    }
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_moves_between_two_pages_ends_the_answer() {
    let f = Fixture::start().await;
    let transfer = |target_store| {
        let db = f.cells.db();
        let transfer = Request::AdminTransferLease(AdminTransferLease { key: row(D, 0), target_store });
        async move { drop(db.send(vec![transfer], 5_000).await.unwrap()) }
    };
    transfer(1).await;
    assert_eq!(sum(&f.begin(), table(), summing()).await.unwrap(), (all(), 1));

    f.before_page(3, transfer(2));
    assert_eq!(sum(&f.begin(), table(), summing()).await.unwrap(), (all(), 2));
}

#[tokio::test(start_paused = true)]
async fn what_is_written_between_two_pages_is_not_seen() {
    let f = Fixture::start().await;
    let overwrite = |n| {
        let db = f.cells.db();
        async move { db.put(row(D, n), bytes(-1)).await.unwrap() }
    };
    f.before_page(2, overwrite(150));
    assert_eq!(sum(&f.begin(), table(), summing()).await.unwrap(), (all(), 1));

    // Without a transaction, the first page chooses the timestamp.
    f.before_page(2, overwrite(160));
    let header = Header { program: Some(program(i64::MAX)), ..Default::default() };
    let scan = Request::Scan(Scan { span: table(), ..Default::default() });
    let reply = f.db.sender().send(BatchRequest::new(header, [scan])).await.unwrap();
    let Some(Reply::Scan(page)) = &reply.replies[0].reply else { panic!("{reply:?}") };
    let Total { count, sum } = all_but(&[150]);
    assert_eq!(page.output, Some([bytes(count), bytes(sum)].concat().into()));
}

#[tokio::test(start_paused = true)]
async fn an_intent_ends_the_answer_just_before_it_although_the_filter_would_drop_its_row() {
    let f = Fixture::start().await;
    f.db.put(row(D, 150), bytes(-1)).await.unwrap();
    let writer = f.begin();
    writer.put(row(D, 150), bytes(1_000)).await.unwrap();
    writer.flush().await.unwrap();

    let reader = f.begin();
    let page = reader.scan(table(), summing()).await.unwrap();
    let read = Total::of_page(&page).count as u64;
    assert!((150 - FIRST_PAGE_ROWS..=150).contains(&read), "{read}");

    writer.commit().await.unwrap();
    let (rest, _) = sum(&reader, page.resume.unwrap(), summing()).await.unwrap();
    assert_eq!(rest, Total::of(read..ROWS).plus(0, 1_000 - 150));
}

#[tokio::test(start_paused = true)]
async fn only_the_first_page_moves_the_read_timestamp() {
    let f = Fixture::start_with(OFFSET_NS, |_| {}).await;
    let reader = f.begin();
    f.db.put(row(D, 150), bytes(-1)).await.unwrap();
    f.db.put(row(D, 1), bytes(-1)).await.unwrap();
    let (began_at, measure) = (reader.read_ts(), reader.measure());
    assert_eq!(sum(&reader, table(), summing()).await.unwrap(), (all_but(&[1, 150]), 1));
    assert_eq!(measure.so_far().values().map(|cost| cost.requests).sum::<u64>(), 1);
    assert!(reader.read_ts() > began_at);

    // This reader gets its clock reading with a write, so only an uncertain row can move it.
    let reader = f.begin();
    reader.delete(table().end).await.unwrap();
    reader.flush().await.unwrap();
    widen_uncertainty(&f.db, row(D, 161)).await;
    let began_at = reader.read_ts();
    f.db.put(row(D, 160), bytes(-1)).await.unwrap();
    let page = reader.scan(table(), summing()).await.unwrap();
    assert_eq!(reader.read_ts(), began_at);

    let (Total { count, sum: rest }, _) =
        sum(&reader, page.resume.clone().unwrap(), summing()).await.unwrap();
    assert_eq!(Total::of_page(&page).plus(count, rest), all_but(&[1, 150, 160]));
    assert!(reader.read_ts() > began_at);
}

#[tokio::test(start_paused = true)]
async fn a_refresh_covers_what_was_scanned_and_no_more() {
    let f = Fixture::start().await;
    f.db.put(row(D, 30), bytes(-1)).await.unwrap();
    let reader = f.begin();
    reader.scan(table(), ScanOptions { keys_max: 70, ..summing() }).await.unwrap();

    f.db.put(row(D, 70), bytes(-1)).await.unwrap();
    reader.refresh("a test").await.unwrap();
    f.db.put(row(D, 30), bytes(-2)).await.unwrap();
    assert_eq!(reader.refresh("a test").await.unwrap_err().kind(), TxnErrorKind::Restart);
}

#[tokio::test(start_paused = true)]
async fn a_program_sees_own_writes_as_its_view_does() {
    let f = Fixture::start().await;
    let txn = f.begin();
    txn.delete(row(D, 100)).await.unwrap();
    let cursor = txn.cursor();
    txn.put(row(D, 500), bytes(500)).await.unwrap();
    txn.flush().await.unwrap();

    assert_eq!(sum(&txn, table(), summing()).await.unwrap(), (all_but(&[100]).plus(1, 500), 1));
    assert_eq!(sum(&cursor, table(), summing()).await.unwrap(), (all_but(&[100]), 1));
}

#[tokio::test(start_paused = true)]
async fn followers_run_programs_on_the_past_and_on_a_global_domicile() {
    for global in [false, true] {
        let f = Fixture::start_with(10_000_000, |_| {}).await;
        describe(&f.db, DomicileDescriptor { global, ..Default::default() }).await;
        let filled_at = f.db.clock().now().to_timestamp();
        let past = || f.db.clock().now().to_timestamp().saturating_sub_ns(FOLLOWER_READ_LAG_NS);
        until("the rows are old", async || past() > filled_at).await;

        for region in ["r1", "r2", "r3"] {
            let db = f.cells.db_in(region, f.cells.transport());
            let stays_at_home = async || {
                let start = (!global).then(past);
                let txn = db.begin(TxnOptions { start, follower_read: true, ..Default::default() });
                let measure = txn.measure();
                let (total, answers) = sum(&txn, table(), summing()).await.unwrap();
                assert_eq!(total, all());
                answers == 1 && measure.so_far().keys().eq([region])
            };
            until("the nearest replica answers alone", stays_at_home).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_cell_that_cannot_run_a_program_answers_with_the_rows_of_one_range() {
    let unknown = Program { version: 99, ..program(1) };
    for (has_runner, program) in [(true, unknown), (false, program(1))] {
        let f =
            Fixture::start_with(0, |config| config.programs = config.programs.take().filter(|_| has_runner));
        let f = f.await;
        split(&f.db, row(D, 50)).await;

        let page = f.begin().scan(table(), with(program.clone())).await.unwrap();
        assert!(page.rows.iter().map(|row| number(Some(row.value.clone()))).eq(0..50));
        assert_eq!((page.output, page.resume), (None, Some(Span::new(row(D, 50), table().end))));
        let page = f.begin().scan(table(), ScanOptions { bytes_max: 1, ..with(program) }).await.unwrap();
        assert_eq!(page.rows.len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_program_goes_with_one_plain_scan_only() {
    let f = Fixture::start().await;
    let is_refused = |error: TxnError| matches!(error, TxnError::InvalidRequest { .. });
    let halves = [Span::new(row(D, 0), row(D, 10)), Span::new(row(D, 20), row(D, 30))];

    // The cell refuses what goes to one range, and the distributor the rest.
    for _ in 0..2 {
        let locking = ScanOptions { lock: LockStrength::Exclusive, ..summing() };
        assert!(is_refused(f.begin().scan(table(), locking).await.unwrap_err()));
        assert!(is_refused(f.begin().scan_many(&halves, summing()).await.unwrap_err()));
        assert!(is_refused(f.begin().read_many(&[row(D, 1)], summing().values, None).await.unwrap_err()));
        split(&f.db, row(D, 15)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_of_a_run_fails_only_its_request() {
    let f = Fixture::start().await;
    for n in [1, 150] {
        f.db.put(row(D, n), bytes(POISON)).await.unwrap();
        let error = f.begin().scan(table(), summing()).await.unwrap_err();
        assert!(matches!(error, TxnError::Bug { source: KvError::Bug(_) }), "{error}");
        assert!(!error.to_string().contains("secret"));

        f.db.put(row(D, n), bytes(n as i64)).await.unwrap();
        assert_eq!(sum(&f.begin(), table(), summing()).await.unwrap(), (all(), 1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_dropped_request_ends_its_work_and_gives_up_its_turn() {
    let f = Fixture::start().await;
    let ((has_begun, begun), (is_alive, ended)) = (oneshot::channel(), oneshot::channel::<()>());
    f.before_page(3, async move {
        let _is_alive = is_alive;
        has_begun.send(()).unwrap();
        std::future::pending().await
    });
    let txn = f.begin();
    let long = tokio::spawn(async move { txn.scan(table(), summing()).await });
    begun.await.unwrap();

    let small = sum(&f.begin(), Span::new(row(D, 0), row(D, 3)), summing()).await.unwrap();
    assert_eq!(small, (Total::of(0..3), 1), "a small scan needs no turn");
    long.abort();
    ended.await.unwrap_err();
    assert_eq!(sum(&f.begin(), table(), summing()).await.unwrap(), (all(), 1));
}

#[tokio::test(start_paused = true)]
async fn an_outsider_gets_one_part_and_the_output_if_its_columns_may_travel() {
    let f = Fixture::start_with(0, |config| config.travel = Some(Arc::new(Guard::default()))).await;
    split(&f.db, row(D, 50)).await;
    let (regions, home_region) = (vec!["r1".to_owned()], "r1".to_owned());
    describe(&f.db, DomicileDescriptor { hides_keys: true, regions, home_region, ..Default::default() })
        .await;
    let outside = f.cells.db_in("r2", f.cells.transport());
    let txn = outside.begin(TxnOptions { principal: "ann".into(), catalog_version: 1, ..Default::default() });

    assert_eq!(txn.parts(table()).await.unwrap(), [table()]);
    for options in both_ways() {
        assert_eq!(sum(&txn, table(), options).await.unwrap(), (all(), 2));
    }

    let values = Values::Program(ColumnIds { ids: vec![0, 7] }, program(i64::MAX));
    let refused = txn.scan(table(), ScanOptions { values, ..Default::default() }).await;
    assert!(matches!(refused, Err(TxnError::TravelRefused(_))), "{refused:?}");
    let trimmed = txn.scan(table(), with(Program { version: 99, ..program(1) })).await.unwrap();
    assert_eq!(trimmed.rows[3].value[..], [3]);

    let addressing = key::index_span(DomicileId(D), key::TABLE_META, 1);
    let page = outside.begin(TxnOptions::default()).scan(addressing, summing()).await.unwrap();
    assert_eq!(page.output, None, "no program sees the borders of ranges");
}

#[tokio::test(start_paused = true)]
async fn a_limited_scan_of_addressing_rows_does_not_tell_an_outsider_where_it_stopped() {
    let f = Fixture::start_with(0, |_| {}).await;
    split(&f.db, row(D, 50)).await;
    split(&f.db, row(D, 120)).await;
    let addressing = key::index_span(DomicileId(D), key::TABLE_META, 1);
    let are_published =
        async || f.db.scan(addressing.clone(), ScanOptions::default()).await.unwrap().rows.len() >= 3;
    until("the ranges are published", are_published).await;
    let (regions, home_region) = (vec!["r1".to_owned()], "r1".to_owned());
    describe(&f.db, DomicileDescriptor { hides_keys: true, regions, home_region, ..Default::default() })
        .await;
    let [inside, outside] = ["r1", "r2"].map(|region| f.cells.db_in(region, f.cells.transport()));

    for reverse in [false, true] {
        let options = ScanOptions { keys_max: 2, reverse, ..Default::default() };
        assert!(inside.scan(addressing.clone(), options.clone()).await.unwrap().resume.is_some());
        let page = outside.scan(addressing.clone(), options).await.unwrap();
        assert_eq!((page.rows.len(), page.resume), (2, None));
    }
}

#[tokio::test(start_paused = true)]
async fn parts_cover_the_span_and_are_scanned_together_at_one_timestamp() {
    let f = Fixture::start_with(OFFSET_NS, |_| {}).await;
    split(&f.db, row(D, 50)).await;
    split(&f.db, row(D, 120)).await;
    // The cache learns the borders.
    sum(&f.begin(), table(), summing()).await.unwrap();

    let reader = f.begin();
    reader.delete(row(D, 7)).await.unwrap();
    reader.flush().await.unwrap();
    let parts = reader.parts(table()).await.unwrap();
    let between = |start, end| Span::new(row(D, start), row(D, end));
    assert_eq!(parts, [between(0, 50), between(50, 120), between(120, 1 << 20)]);
    assert_eq!(reader.parts(between(60, 120)).await.unwrap(), [between(60, 120)]);
    assert_eq!(reader.parts(Span::point(row(D, 1))).await.unwrap(), [Span::point(row(D, 1))]);

    // One transaction empties a row of each part, within the uncertainty of the reader.
    for n in [41, 52, 191] {
        widen_uncertainty(&f.db, row(D, n)).await;
    }
    let writer = f.begin();
    for n in [40, 51, 190] {
        writer.put(row(D, n), bytes(-1)).await.unwrap();
    }
    writer.commit().await.unwrap();
    let sums = try_join_all(parts.into_iter().map(|part| sum(&reader, part, summing()))).await.unwrap();
    let total = sums.iter().fold(Total::default(), |total, (part, _)| total.plus(part.count, part.sum));
    assert_eq!(total, all_but(&[7, 40, 51, 190]));
}

#[tokio::test(start_paused = true)]
async fn a_part_does_not_wait_for_another_and_a_refresh_waits_for_all() {
    let f = Fixture::start_with(OFFSET_NS, |_| {}).await;
    split(&f.db, row(D, 100)).await;
    sum(&f.begin(), table(), summing()).await.unwrap();
    widen_uncertainty(&f.db, row(D, 150)).await;
    let reader = f.begin();
    let [left, right] = reader.parts(table()).await.unwrap().try_into().unwrap();

    let ((has_begun, begun), (go_on, may_go_on)) = (oneshot::channel(), oneshot::channel());
    f.before_page(2, async move {
        has_begun.send(()).unwrap();
        may_go_on.await.unwrap()
    });
    let held = tokio::spawn({
        let reader = reader.clone();
        async move { reader.scan(left, summing()).await }
    });
    begun.await.unwrap();
    let few = Span::new(right.start.clone(), row(D, 102));
    assert_eq!(sum(&reader, few, summing()).await.unwrap(), (Total::of(100..102), 1));

    // The held answer has counted row 1, so the uncertain row 103 must not move the reader.
    f.db.put(row(D, 1), bytes(-1)).await.unwrap();
    f.db.put(row(D, 103), bytes(-1)).await.unwrap();
    let (moved, ()) = tokio::join!(biased; reader.scan(right, summing()), async { go_on.send(()).unwrap() });
    assert_eq!(moved.unwrap_err().kind(), TxnErrorKind::Restart);
    assert_eq!(Total::of_page(&held.await.unwrap().unwrap()), Total::of(0..100));
}
