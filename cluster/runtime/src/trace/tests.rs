//! The tests share the process's one recorder, and each has a trace of its own.

use super::span::REQUESTS_MAX;
use super::*;
use kv::{BatchRequest, Header, KvError, Request, StoreId, TraceParent, request::Get};
use parking_lot::Mutex;
use prost::Message;

static RECORDS: Mutex<Vec<Record>> = Mutex::new(Vec::new());

fn caller(trace_id: u128, is_sampled: bool) -> Option<Caller> {
    install(Sampling { share: 0.0, follows_caller: true }, |record| RECORDS.lock().push(record));
    Some(Caller { parent: TraceParent::new(trace_id, 7), is_sampled })
}

fn records(trace_id: u128) -> Vec<Record> {
    RECORDS.lock().iter().filter(|record| record.id.trace_id() == trace_id).cloned().collect()
}

fn batch() -> BatchRequest {
    BatchRequest::new(Header::default(), [Request::Get(Get::default())])
}

#[tokio::test]
async fn a_task_is_in_the_trace_only_if_it_is_carried() {
    let work = async {
        tokio::spawn(async { drop(span("left")) }).await.unwrap();
        tokio::spawn(carry(async { drop(span("carried")) })).await.unwrap();
        Err::<(), _>(KvError::unavailable("a value"))
    };
    root("first", caller(1, true)).run(work).await.unwrap_err();

    let [carried, first] = &records(1)[..] else { panic!("{:?}", records(1)) };
    assert_eq!((&*carried.name, carried.parent_id), ("carried", first.id.span_id));
    assert_eq!((first.parent_id, first.error_type), (7, Some("unavailable")));
    assert!(!Parent::current().is_recorded());
}

#[tokio::test]
async fn a_batch_takes_its_span_to_the_cell() {
    let mut sent = batch();
    root("first", caller(2, true)).as_parent().around(async { drop(send(StoreId(1), &mut sent)) }).await;
    drop(serve(StoreId(1), &BatchRequest::decode(&sent.encode_to_vec()[..]).unwrap()));

    let records = records(2);
    let named = |name: &str| records.iter().find(|record| record.name == name).unwrap();
    assert_eq!(named("serve Get").parent_id, named("send Get").id.span_id);
}

#[tokio::test]
async fn requests_beyond_the_bound_are_only_counted() {
    let (first, mut last) = (root("first", caller(3, true)), batch());
    let work = async {
        (0..REQUESTS_MAX).for_each(|_| drop(send(StoreId(1), &mut batch())));
        drop(send(StoreId(1), &mut last));
    };
    first.as_parent().around(work).await;
    drop(first);

    let records = records(3);
    assert_eq!((records.len() as u64, last), (REQUESTS_MAX + 1, batch()));
    assert_eq!(records.last().unwrap().attributes, [("meridian.requests_left_out", Value::Number(1))]);
}

#[test]
fn the_caller_or_the_share_decides() {
    assert!(!root("first", caller(4, false)).is_recorded() && !root("first", None).is_recorded());

    let takes = |share, low: u64| {
        Sampling { share, follows_caller: false }.takes(TraceParent::new(low.into(), 0), caller(4, true))
    };
    assert!(takes(1.0, u64::MAX) && takes(0.5, u64::MAX / 2));
    assert!(!takes(0.0, 0) && !takes(0.5, u64::MAX / 2 + 1));
}

#[test]
fn a_span_makes_a_future_larger_by_one_pointer() {
    let work = || std::future::ready(Ok::<u64, KvError>(0));
    assert_eq!(size_of_val(&Span::default().run(work())), size_of_val(&work()) + size_of::<usize>());
    assert_eq!(size_of_val(&carry(work())), size_of_val(&work()) + size_of::<usize>());
}
