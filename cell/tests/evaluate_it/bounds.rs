//! Commands and intents stay within their bounds.

use crate::harness::*;
use kv::{
    BatchReply, BatchRequest, Bytes, Header, KvError, Reply, Request, Span, TxnStatus,
    command::Keyspace,
    mvcc::LockRecord,
    reply::TxnReply,
    request::{Put, ResolveIntent},
    transaction::SequenceRange,
};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

fn put(name: &str, value: &Bytes, sequence: u32) -> Request {
    Request::Put(Put { key: row(name), value: value.clone(), sequence, ..Default::default() })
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
async fn large_intents_are_resolved_by_several_commands_which_are_smaller_right_after_the_commit() {
    assert_eq!([left_by_one_command(2).await, left_by_one_command(3).await], [2, 1]);
}

/// How many of three large intents that have committed at 2 s are left by a resolution at `now_s`.
async fn left_by_one_command(now_s: u64) -> usize {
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
    range.set_clock(now_s);
    let last = range.send(header(), resolves.into()).await.unwrap().replies.pop().unwrap().reply;
    assert!(matches!(last, Some(Reply::Done(done)) if done.resume == Some(Span::point(row("c")))));
    range.replica.store.rows(Keyspace::Locks).len()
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

#[tokio::test(start_paused = true)]
async fn both_halves_of_a_large_write_are_resolved_at_once() {
    const ROWS: usize = 18_000;
    let (range, writer) = (Range::new(), txn(1, 2));
    let name = |n: usize| format!("{n:05}");
    let puts = (0..ROWS).map(|n| put(&name(n), &Bytes::new(), 1));
    range.send(with_txn(&writer), puts.collect()).await.unwrap();

    // More spans than a batch takes, and more intents in a batch than a command takes.
    let spans = (0..300).map(|n| Span::new(row(&name(60 * n)), row(&name(60 * n + 60))));
    let status = TxnStatus::Committed as i32;
    let record = TxnReply { status, write_ts: writer.write_ts, ..Default::default() };
    let sender = Slow { range: &range, under_way: 0.into(), under_way_max: 0.into() };
    kv_client::recover::resolve(&sender, spans.collect(), id(1), &record).await.unwrap();

    let rows = |keyspace| range.replica.store.rows(keyspace).len();
    assert_eq!((rows(Keyspace::Locks), rows(Keyspace::Versions)), (0, ROWS));
    assert_eq!(sender.under_way_max.into_inner(), 2);
}

/// Delays each batch, and counts those that are under way together.
struct Slow<'a> {
    range: &'a Range,
    under_way: AtomicUsize,
    under_way_max: AtomicUsize,
}

#[async_trait::async_trait]
impl kv_client::Sender for Slow<'_> {
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        self.under_way_max.fetch_max(self.under_way.fetch_add(1, Relaxed) + 1, Relaxed);
        tokio::time::sleep(Duration::from_millis(1)).await;
        let header = Header { is_background: batch.header.is_background, ..header() };
        let reply = self.range.send(header, batch.iter().cloned().collect()).await;
        self.under_way.fetch_sub(1, Relaxed);
        reply
    }
}
