//! A block of writes against the same writes one by one, and the packed locks of long scans and of many Gets.

use crate::harness::*;
use kv::{
    BatchReply, Header, KvError, Reply, Request, Span, Txn, TxnStatus,
    command::Keyspace,
    mvcc::{LockRecord, LockStrength},
    request::{EndTxn, Get, Presence, Put, ResolveIntent, Scan, WaitPolicy, WriteBlock},
    transaction::SequenceRange,
    write_block::{Action, BlockWrite},
};
use proptest::{collection::vec, prelude::*};

const ACTIONS: [Action<'static>; 5] = [
    Action::Delete,
    Action::Put(b"a"),
    Action::Put(b""),
    Action::Conditional { value: b"a", expected: None },
    Action::Conditional { value: b"b", expected: Some(b"a") },
];

fn key(n: usize) -> kv::Key {
    row(&format!("{n:04}"))
}

fn without_waiting(txn: &Txn) -> Header {
    Header { wait_policy: WaitPolicy::Error as i32, ..with_txn(txn) }
}

fn resolve(txn: &Txn, span: Span, status: TxnStatus) -> ResolveIntent {
    let (txn_id, ignored) = (txn.id.clone(), txn.ignored.clone());
    ResolveIntent {
        span,
        txn_id,
        status: status as i32,
        commit_ts: txn.write_ts,
        ignored,
        ..Default::default()
    }
}

fn begin(n: u8) -> Txn {
    let at = seconds(2).add_ns(u64::from(n));
    Txn { read_ts: at, write_ts: at, sequence: 0, ..txn(n, 2) }
}

/// The transaction after a batch that was carried out. Of several obstacles, the two ways may name different ones.
fn carried_out(answer: &Result<BatchReply, KvError>) -> Option<Txn> {
    assert!(!matches!(answer, Err(KvError::Bug(_) | KvError::InvalidRequest(_))), "{answer:?}");
    answer.as_ref().ok().filter(|reply| reply.replies[0].reply.is_some())?.txn.clone()
}

/// Without their timestamps, which a page shares.
fn intents(range: &Range) -> Vec<(kv::Key, LockRecord)> {
    let record =
        |bytes| LockRecord { timestamp: Default::default(), ..LockRecord::decode_shared(bytes).unwrap() };
    range.replica.store.rows(Keyspace::Locks).into_iter().map(|(key, bytes)| (key, record(bytes))).collect()
}

async fn compare(steps: Vec<(usize, u8, Vec<(usize, usize)>)>) {
    let (singly, packed) = (Range::new(), Range::new());
    let mut txns = [1, 2, 3].map(begin);
    for (step, (who, what, picks)) in (4u8..).zip(steps) {
        let txn = &mut txns[who];
        let (first, keys) = (txn.sequence + 1, picks.iter().map(|pick| key(pick.0)).collect::<Vec<_>>());
        let write = |at: usize| BlockWrite {
            key: &keys[at],
            sequence: first + at as u32,
            action: ACTIONS[picks[at].1],
        };
        let mut writes: Vec<_> = (0..picks.len()).map(write).collect();
        txn.sequence += picks.len() as u32;

        let singles: Vec<_> = writes.iter().map(BlockWrite::request).collect();
        writes.sort_by_key(|write| write.key);
        let mut ways = [singles, vec![Request::WriteBlock(WriteBlock::new(writes, 0).unwrap())]];
        let (all, both) =
            (Span::new(key(0), key(99)), |request: Request| [vec![request.clone()], vec![request]]);
        let (record_key, status) = (keys[0].clone(), TxnStatus::Committed as i32);
        let commit = Request::EndTxn(EndTxn { record_key, status, one_phase: true, ..Default::default() });
        match what {
            0 | 1 => ways = both(Request::ResolveIntent(resolve(txn, all, TxnStatus::Committed))),
            2 => ways = both(Request::ResolveIntent(resolve(txn, all, TxnStatus::Aborted))),
            3 | 4 => {
                ways.iter_mut().for_each(|requests| requests.push(commit.clone()));
            }
            5 => ways = both(Request::Get(Get { key: keys[0].clone(), lock: LockStrength::Share as i32 })),
            _ => {}
        }
        // A commit in one phase is a transaction of its own.
        let sender =
            if matches!(what, 3 | 4) { Txn { id: begin(step).id, ..txn.clone() } } else { txn.clone() };

        // Some batches come twice.
        let mut after = None;
        for _ in 0..=step % 2 {
            let expected = singly.send(without_waiting(&sender), ways[0].clone()).await;
            let got = packed.send(without_waiting(&sender), ways[1].clone()).await;
            if let (Err(KvError::ConditionFailed(a)), Err(KvError::ConditionFailed(b))) = (&expected, &got) {
                assert_eq!(a.key, b.key);
            }
            after = carried_out(&got);
            assert_eq!(after, carried_out(&expected), "{got:?} {expected:?}");

            // A failed condition is a read, which the other way may not have come to.
            if matches!(expected, Err(KvError::ConditionFailed(_)))
                != matches!(got, Err(KvError::ConditionFailed(_)))
            {
                return;
            }
        }
        assert_eq!(intents(&packed), intents(&singly));
        assert_eq!(
            packed.replica.store.rows(Keyspace::Versions),
            singly.replica.store.rows(Keyspace::Versions)
        );

        txn.write_ts.forward(after.unwrap_or_default().write_ts);
        match what {
            0..=2 => *txn = begin(step),
            6 => txn.ignored.push(SequenceRange { first: txn.sequence, last: txn.sequence }),
            _ => {}
        }
    }
}

proptest! {
    #[test]
    fn a_block_does_what_its_writes_do_one_by_one(
        steps in vec((0usize..3, 0u8..11, vec((0usize..14, 0..ACTIONS.len()), 1..4)), 1..50),
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.unwrap().block_on(compare(steps));
    }
}

fn block(n: usize, action: Action<'_>) -> Request {
    Request::WriteBlock(WriteBlock::new([BlockWrite { key: &key(n), sequence: 1, action }], 0).unwrap())
}

async fn range_with_rows(count: usize) -> Range {
    let range = Range::new();
    let puts = (0..count).map(|n| Request::Put(Put { key: key(2 * n), ..Default::default() }));
    range.send(header(), puts.collect()).await.unwrap();
    range.set_clock(4);
    range
}

#[tokio::test(start_paused = true)]
async fn a_block_goes_above_reads_and_its_deletions_above_presence_reads() {
    let range = range_with_rows(3).await;
    let present = |n| Request::Presence(Presence { key: key(n), kind: 0 });
    let reads = vec![Request::Get(Get { key: key(0), lock: 0 }), present(2), present(4)];
    range.send(with_txn(&txn(1, 4)), reads).await.unwrap();

    for (n, action, at) in [
        (0, ACTIONS[1], seconds(4).next()),
        (2, ACTIONS[1], seconds(3)),
        (4, Action::Delete, seconds(4).next()),
    ] {
        let reply = range.send(with_txn(&txn(2, 3)), vec![block(n, action)]).await.unwrap();
        assert_eq!(reply.txn.unwrap().write_ts, at, "key {n}");
    }
}

#[tokio::test(start_paused = true)]
async fn requests_that_would_have_to_see_a_block_are_refused() {
    let range = Range::new();
    for other in [block(1, Action::Delete), Request::Get(Get { key: key(1), lock: 0 })] {
        let refused = range.send(with_txn(&txn(1, 2)), vec![block(1, Action::Delete), other]).await;
        assert!(matches!(refused, Err(KvError::InvalidRequest(_))), "{refused:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_scan_locks_exactly_its_rows_until_they_are_freed() {
    let (range, holder, all) = (range_with_rows(500).await, txn(1, 3), Span::new(key(0), key(2_000)));
    let scan = Scan { span: all.clone(), reverse: true, lock: LockStrength::NoKeyUpdate as i32 };
    let Ok(Reply::Scan(_)) = range.one(with_txn(&holder), Request::Scan(scan.clone())).await else {
        panic!()
    };

    let is_locked = async |request| match range.one(without_waiting(&txn(2, 3)), request).await {
        Err(KvError::LockConflict(_)) => true,
        other => other.map(|_| false).unwrap(),
    };
    assert!(is_locked(Request::Scan(scan)).await && is_locked(block(10, Action::Delete)).await);
    assert!(!is_locked(block(11, Action::Delete)).await, "no row was there");
    assert!(!is_locked(Request::Get(Get { key: key(12), lock: LockStrength::KeyShare as i32 })).await);

    let rollback = resolve(&holder, Span::new(key(0), key(100)), TxnStatus::Pending);
    range
        .one(header(), Request::ResolveIntent(ResolveIntent { commit_ts: Default::default(), ..rollback }))
        .await
        .unwrap();
    assert!(!is_locked(block(10, Action::Delete)).await && !is_locked(block(98, Action::Delete)).await);
    assert!(is_locked(block(100, Action::Delete)).await);

    range.one(header(), Request::ResolveIntent(resolve(&holder, all, TxnStatus::Aborted))).await.unwrap();
    assert!(!is_locked(block(100, Action::Delete)).await && !is_locked(block(500, Action::Delete)).await);
}

/// Locks the first 600 keys of a range with 300 rows, and returns their values.
async fn lock_many(range: &Range, txn: &Txn) -> Result<Vec<Option<kv::Bytes>>, KvError> {
    let gets = (0..600).map(|n| Request::Get(Get { key: key(n), lock: LockStrength::Exclusive as i32 }));
    let replies = range.send(without_waiting(txn), gets.collect()).await?.replies;
    let values = replies.into_iter().map(|union| match union.reply {
        Some(Reply::Get(got)) => got.value,
        other => panic!("{other:?}"),
    });
    Ok(values.collect())
}

#[tokio::test(start_paused = true)]
async fn many_locking_gets_see_own_intents_and_take_one_run_of_locks() {
    let (range, holder) = (range_with_rows(300).await, txn(1, 3));
    range.send(with_txn(&holder), vec![block(4, Action::Delete), block(7, ACTIONS[1])]).await.unwrap();

    let mut expected: Vec<_> = (0..600).map(|n| (n % 2 == 0).then(kv::Bytes::new)).collect();
    (expected[4], expected[7]) = (None, Some("a".into()));
    assert_eq!(lock_many(&range, &holder).await.unwrap(), expected);
    let held = range.concurrency.hand_over_locks(&Default::default()).unwrap().locks;
    assert!(matches!(&held[..], [run] if run.is_run && run.keys.len() == 600));

    for (n, is_locked) in [(0, true), (301, true), (599, true), (600, false)] {
        let written = range.one(without_waiting(&txn(2, 3)), block(n, Action::Delete)).await;
        assert_eq!(matches!(written, Err(KvError::LockConflict(_))), is_locked, "key {n}: {written:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn many_locking_gets_pass_no_intent_lock_or_newer_version() {
    let lock = Request::Get(Get { key: key(400), lock: LockStrength::KeyShare as i32 });
    for rival in [block(400, Action::Delete), lock] {
        let range = range_with_rows(300).await;
        range.one(with_txn(&txn(2, 4)), rival).await.unwrap();
        assert!(matches!(lock_many(&range, &txn(1, 3)).await, Err(KvError::LockConflict(_))));
    }

    let range = range_with_rows(300).await;
    range.one(header(), Request::Put(Put { key: key(599), ..Default::default() })).await.unwrap();
    assert!(matches!(lock_many(&range, &txn(1, 3)).await, Err(KvError::WriteTooOld(_))));
}
