//! Commands and intents stay within their bounds.

use crate::harness::*;
use kv::{
    Bytes, Header, KvError, Reply, Request, Span, TxnStatus,
    command::Keyspace,
    mvcc::LockRecord,
    request::{Put, ResolveIntent},
    transaction::SequenceRange,
};

fn put(name: &str, value: &Bytes, sequence: u32) -> Request {
    Request::Put(Put { key: row(name), value: value.clone(), sequence })
}

#[tokio::test(start_paused = true)]
async fn a_command_above_the_bound_is_refused_before_it_is_proposed() {
    let (range, value) = (Range::new(), Bytes::from(vec![0; 1 << 20]));
    let puts = (0..cell::evaluate::COMMAND_BYTES_MAX >> 20).map(|n| put(&n.to_string(), &value, 1));
    let refused = range.send(with_txn(&txn(1, 2)), puts.collect()).await.unwrap_err();
    assert!(matches!(&refused, KvError::InvalidRequest(why) if why.text.contains("exceeds")), "{refused}");
    assert!(range.replica.store.rows(Keyspace::Locks).is_empty());
}

#[tokio::test(start_paused = true)]
async fn large_intents_are_resolved_by_several_commands() {
    let (range, value, writer) = (Range::new(), Bytes::from(vec![0; 9 << 20]), txn(1, 2));
    let names = ["a", "b", "c"];
    range.send(with_txn(&writer), names.map(|name| put(name, &value, 1)).into()).await.unwrap();

    let resolves = names.map(|name| {
        Request::ResolveIntent(ResolveIntent {
            span: Span::point(row(name)),
            txn_id: writer.id.clone(),
            status: TxnStatus::Committed as i32,
            commit_ts: writer.write_ts,
            ..Default::default()
        })
    });
    let last = range.send(header(), resolves.into()).await.unwrap().replies.pop().unwrap().reply;
    assert!(matches!(last, Some(Reply::Done(done)) if done.resume == Some(Span::point(row("c")))));
    assert_eq!(range.replica.store.rows(Keyspace::Locks).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_intent_forgets_the_values_that_are_superseded() {
    let range = Range::new();
    for sequence in 1..=100 {
        let superseded = Some(SequenceRange { first: 2, last: sequence - 1 });
        let header = Header { superseded, ..with_txn(&txn(1, 2)) };
        range.one(header, put("k", &Bytes::new(), sequence)).await.unwrap();
    }
    let intent = range.replica.store.rows(Keyspace::Locks).into_values().next().unwrap();
    let history = LockRecord::decode_from(&intent).unwrap().history;
    assert_eq!(history.iter().map(|value| value.sequence).collect::<Vec<_>>(), [1, 99, 100]);
}
