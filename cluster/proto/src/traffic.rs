//! What goes from region to region: counted, delayed and recorded at one place, for streams and for function calls.
//!
//! ```text
//! caller --count, tap--> [half a round trip] --> stream or function call --> peer
//! caller <--count, tap-- [half a round trip] <-- its answer <----------------/
//! ```
//! The caller's process sees to both directions: over all processes each message is counted once, and whoever is asked
//! need not know from where.

use crate::borders::Border;
use futures::future::BoxFuture;
use kv::{BatchRequest, DomicileId, Request, figures::BorderBytes, key};
use parking_lot::RwLock;
use prost::Message;
use std::{
    collections::BTreeMap,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, sleep, sleep_until},
};

/// Calls that are on their way over one link. Only with a delay.
const UNDER_WAY_MAX: usize = 16 << 10;

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The request was certainly not sent.
    #[error("not sent: {0}")]
    NotSent(String),
    /// It was sent, or may have been, and no answer came.
    #[error("connection lost before the answer: {0}")]
    Lost(String),
    /// The peer refused it, or the whole stream; nothing was done.
    #[error("refused: {0}")]
    Refused(String),
}

/// What a message is for. [`TrafficClass::of_batch`] says it of batches, `cell::raft::codec` of the messages of Raft groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum TrafficClass {
    /// Reads and writes of rows, and what their transactions need.
    Statements,
    /// Commands of ranges, on their way to the other replicas.
    Replication,
    /// Whole ranges, for new replicas and for those that lag behind.
    Snapshots,
    /// What only keeps leaders, leases and closed timestamps: heartbeats, votes, extensions.
    Leases,
    /// The catalog, the cells, where ranges are, and admin calls.
    Registry,
}

const CLASSES: usize = 5;

impl TrafficClass {
    pub const ALL: [TrafficClass; CLASSES] = [
        TrafficClass::Statements,
        TrafficClass::Replication,
        TrafficClass::Snapshots,
        TrafficClass::Leases,
        TrafficClass::Registry,
    ];

    pub fn name(self) -> &'static str {
        match self {
            TrafficClass::Statements => "statements",
            TrafficClass::Replication => "replication",
            TrafficClass::Snapshots => "snapshots",
            TrafficClass::Leases => "leases",
            TrafficClass::Registry => "registry",
        }
    }
    /// Whether a message of a Raft group carries the data of its range.
    pub fn is_replicated_data(self) -> bool {
        matches!(self, TrafficClass::Replication | TrafficClass::Snapshots)
    }
    /// By the first request: a batch is of one kind.
    pub fn of_batch(batch: &BatchRequest) -> TrafficClass {
        match batch.iter().next() {
            Some(Request::AdminTransferLease(_)) => TrafficClass::Leases,
            Some(
                Request::LookupRange(_)
                | Request::RangeInfo(_)
                | Request::AdminWish(_)
                | Request::AdminSplit(_)
                | Request::Reshape(_)
                | Request::AdminChangeReplicas(_),
            ) => TrafficClass::Registry,
            Some(request) => match key::split_prefix(&request.span().start) {
                // Records of transactions over several domiciles are the statements' own.
                Ok((DomicileId::SYSTEM, table, ..)) if table != key::TABLE_TXN => TrafficClass::Registry,
                _ => TrafficClass::Statements,
            },
            None => TrafficClass::Statements,
        }
    }
}

/// A message as a tap sees it: before TLS.
#[derive(Clone, Copy, Debug)]
pub struct Crossing<'a> {
    pub from: &'a str,
    pub to: &'a str,
    pub class: TrafficClass,
    pub bytes: &'a [u8],
}

/// Sees each message that goes to another region, with the rows in it. For tests only.
pub type Tap = Arc<dyn Fn(&Crossing<'_>) + Send + Sync>;

/// What went from one region to another since the process began.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrafficCount {
    pub from: Arc<str>,
    pub to: Arc<str>,
    pub class: TrafficClass,
    /// Requests and answers.
    pub messages: u64,
    /// Without the frames and TLS around them; 0 for function calls within a region, which move none.
    pub bytes: u64,
}

/// The links of a process; clones are the same.
#[derive(Clone, Default)]
pub struct Traffic {
    settings: Arc<Settings>,
    links: Arc<RwLock<BTreeMap<Arc<str>, BTreeMap<Arc<str>, Arc<Link>>>>>,
}

#[derive(Default)]
struct Settings {
    one_way_ns: AtomicU64,
    tapped: AtomicBool,
    tap: RwLock<Option<Tap>>,
}

impl Traffic {
    /// From now on each message to another region takes half of `time`. For tests, and for people who want to feel it.
    pub fn set_round_trip(&self, time: Duration) {
        let one_way = u64::try_from((time / 2).as_nanos()).unwrap_or(u64::MAX);
        self.settings.one_way_ns.store(one_way, Relaxed);
    }
    /// Records what goes to other regions, or ends that.
    pub fn set_tap(&self, tap: Option<Tap>) {
        let mut place = self.settings.tap.write();
        self.settings.tapped.store(tap.is_some(), Relaxed);
        *place = tap;
    }
    /// The way from callers in one region to a peer in another, or the same. An empty name is a region like any other.
    pub fn link(&self, from: &str, to: &str) -> Arc<Link> {
        if let Some(link) = self.links.read().get(from).and_then(|links| links.get(to)) {
            return link.clone();
        }
        let mut links = self.links.write();
        let new = || Arc::new(Link::new(from, to, self.settings.clone()));
        links.entry(from.into()).or_default().entry(to.into()).or_insert_with(new).clone()
    }
    /// What the calls from a region have taken over borders, both ways.
    pub fn borders_from(&self, region: &str) -> Vec<BorderBytes> {
        let links = self.links.read();
        let from_there = links.get(region).into_iter().flat_map(BTreeMap::values);
        from_there.filter_map(|link| link.border()).flat_map(|border| border.counts()).collect()
    }
    /// In the order of regions and classes, without those that nothing went by.
    pub fn counts(&self) -> Vec<TrafficCount> {
        let mut sums: BTreeMap<(Arc<str>, Arc<str>, TrafficClass), (u64, u64)> = BTreeMap::new();
        for link in self.links.read().values().flat_map(BTreeMap::values) {
            let ways = [(&link.from, &link.to, &link.requests), (&link.to, &link.from, &link.answers)];
            for (from, to, counters) in ways {
                for (class, counter) in TrafficClass::ALL.into_iter().zip(counters) {
                    let sum = sums.entry((from.clone(), to.clone(), class)).or_default();
                    sum.0 += counter.messages.load(Relaxed);
                    sum.1 += counter.bytes.load(Relaxed);
                }
            }
        }
        let some = sums.into_iter().filter(|(_, (messages, _))| *messages > 0);
        some.map(|((from, to, class), (messages, bytes))| TrafficCount { from, to, class, messages, bytes })
            .collect()
    }
}

#[derive(Default)]
struct Counter {
    messages: AtomicU64,
    bytes: AtomicU64,
}

type Departure = (Instant, Box<dyn FnOnce() + Send>);

/// The way from callers in one region to peers in another, or in the same.
pub struct Link {
    from: Arc<str>,
    to: Arc<str>,
    requests: [Counter; CLASSES],
    answers: [Counter; CLASSES],
    border: Option<Arc<Border>>,
    settings: Arc<Settings>,
    /// Calls that are on their way, in order; made by the first that takes time.
    line: OnceLock<mpsc::Sender<Departure>>,
}

impl Link {
    fn new(from: &str, to: &str, settings: Arc<Settings>) -> Link {
        Link {
            from: from.into(),
            to: to.into(),
            requests: Default::default(),
            answers: Default::default(),
            border: (from != to && !from.is_empty() && !to.is_empty())
                .then(|| Arc::new(Border::new(from, to))),
            settings,
            line: OnceLock::new(),
        }
    }
    /// Whether it leads to another region.
    pub fn crosses(&self) -> bool {
        self.from != self.to
    }
    /// `None`: it stays within a region, or an end has none.
    pub fn border(&self) -> Option<Arc<Border>> {
        self.border.clone()
    }
    /// Counts a function call within a region, and its answer.
    pub fn note_local_call(&self, class: TrafficClass) {
        self.requests[class as usize].messages.fetch_add(2, Relaxed);
    }
    /// Notes a request that leaves.
    pub fn note_request(&self, class: TrafficClass, message: &impl Message) {
        self.note(&self.requests, class, message, [&self.from, &self.to]);
    }
    /// Notes an answer that has come.
    pub fn note_answer(&self, class: TrafficClass, message: &impl Message) {
        self.note(&self.answers, class, message, [&self.to, &self.from]);
    }
    fn note(
        &self,
        counters: &[Counter; CLASSES],
        class: TrafficClass,
        message: &impl Message,
        [from, to]: [&str; 2],
    ) {
        let counter = &counters[class as usize];
        counter.messages.fetch_add(1, Relaxed);
        counter.bytes.fetch_add(message.encoded_len() as u64, Relaxed);
        if self.settings.tapped.load(Relaxed)
            && self.crosses()
            && let Some(tap) = self.settings.tap.read().clone()
        {
            tap(&Crossing { from, to, class, bytes: &message.encode_to_vec() });
        }
    }
    fn one_way(&self) -> Duration {
        match self.crosses() {
            true => Duration::from_nanos(self.settings.one_way_ns.load(Relaxed)),
            false => Duration::ZERO,
        }
    }
    /// Whether calls must go by `carry`.
    pub fn takes_time(&self) -> bool {
        // Once there is a line, all go by it: none may overtake those that are on their way.
        self.line.get().is_some() || !self.one_way().is_zero()
    }
    /// Waits as long as a message is on its way: for calls whose order does not matter.
    pub async fn half_way(&self) {
        let time = self.one_way();
        if !time.is_zero() {
            sleep(time).await;
        }
    }
    /// Makes a call when it has come to the other end, after those before it, and brings its answer back. `lost` says what the
    /// caller hears if the call was not made. Needs a tokio runtime. `call` must not block.
    pub fn carry<T: Send + 'static>(
        self: &Arc<Self>,
        call: impl FnOnce() -> BoxFuture<'static, T> + Send + 'static,
        lost: impl FnOnce(CallError) -> T + Send + 'static,
    ) -> BoxFuture<'static, T> {
        let (made, answer) = oneshot::channel();
        // Made also if the caller waits no more: what becomes of that is the receiver's affair, as without a delay.
        let arrive: Box<dyn FnOnce() + Send> = Box::new(move || drop(made.send(call())));
        let departed = self.line().try_send((Instant::now() + self.one_way(), arrive)).is_ok();
        let me = self.clone();
        Box::pin(async move {
            if !departed {
                let why = format!("{UNDER_WAY_MAX} calls are on their way from {} to {}", me.from, me.to);
                return lost(CallError::NotSent(why));
            }
            let Ok(answer) = answer.await else {
                return lost(CallError::Lost("the call was dropped on its way".to_owned()));
            };
            let answer = answer.await;
            me.half_way().await;
            answer
        })
    }
    fn line(&self) -> &mpsc::Sender<Departure> {
        self.line.get_or_init(|| {
            let (line, calls) = mpsc::channel(UNDER_WAY_MAX);
            tokio::spawn(deliver(calls));
            line
        })
    }
}

/// All take the same time, so whoever departed first arrives first.
async fn deliver(mut calls: mpsc::Receiver<Departure>) {
    while let Some((at, arrive)) = calls.recv().await {
        sleep_until(at).await;
        // A handler that panics loses its own call only.
        drop(catch_unwind(AssertUnwindSafe(arrive)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;
    use kv::request::{EndTxn, Get, LookupRange, Put};
    use parking_lot::Mutex;

    const TRIP: Duration = Duration::from_millis(80);

    #[tokio::test(start_paused = true)]
    async fn messages_to_another_region_take_half_the_round_trip_in_order_and_hold_up_no_others() {
        let traffic = Traffic::default();
        traffic.set_round_trip(TRIP);
        let (abroad, other, home) =
            (traffic.link("eu", "us"), traffic.link("eu", "ap"), traffic.link("eu", "eu"));
        assert!(abroad.takes_time() && !home.takes_time());
        let start = Instant::now();
        let arrived = Arc::new(Mutex::new(Vec::new()));
        let call = |link: &Arc<Link>, n: usize, work: Duration| {
            let arrived = arrived.clone();
            let call = move || -> BoxFuture<'static, Result<usize, CallError>> {
                arrived.lock().push((n, start.elapsed()));
                Box::pin(async move {
                    sleep(work).await;
                    Ok(n)
                })
            };
            link.carry(call, Err)
        };
        let mut calls: Vec<_> = (0..100).map(|n| call(&abroad, n, Duration::ZERO)).collect();
        // One that takes long there, and one that goes elsewhere.
        calls.push(call(&abroad, 100, TRIP * 9));
        calls.push(call(&other, 101, Duration::ZERO));
        let slow = calls.remove(100);
        let quick = async { (join_all(calls).await, start.elapsed()) };
        let ((answers, took), slow) = tokio::join!(quick, slow);
        assert_eq!(took, TRIP);
        assert_eq!(answers.into_iter().map(Result::unwrap).sum::<usize>(), (0..100).sum::<usize>() + 101);
        assert_eq!((slow, start.elapsed()), (Ok(100), TRIP * 10));
        let arrived = arrived.lock();
        assert!(arrived.iter().all(|(_, at)| *at == TRIP / 2), "{arrived:?}");
        let in_order = arrived.iter().map(|(n, _)| *n).filter(|n| *n <= 100);
        assert!(in_order.eq(0..=100), "{arrived:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_overtakes_what_is_on_its_way_when_the_delay_ends() {
        let traffic = Traffic::default();
        traffic.set_round_trip(TRIP);
        let link = traffic.link("eu", "us");
        let arrived = Arc::new(Mutex::new(Vec::new()));
        let call = |n: u8| {
            let arrived = arrived.clone();
            let call = move || -> BoxFuture<'static, Result<(), CallError>> {
                arrived.lock().push(n);
                Box::pin(std::future::ready(Ok(())))
            };
            link.carry(call, Err)
        };
        let first = call(1);
        traffic.set_round_trip(Duration::ZERO);
        assert!(link.takes_time());
        call(2).await.unwrap();
        first.await.unwrap();
        assert_eq!(*arrived.lock(), [1, 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_handler_that_panics_loses_its_own_call_only() {
        let traffic = Traffic::default();
        traffic.set_round_trip(TRIP);
        let link = traffic.link("eu", "us");
        type Answer = BoxFuture<'static, Result<(), CallError>>;
        let panics = link.carry(|| -> Answer { panic!("planted") }, Err);
        let works = link.carry(|| -> Answer { Box::pin(std::future::ready(Ok(()))) }, Err);
        assert!(matches!(panics.await, Err(CallError::Lost(_))));
        assert_eq!(works.await, Ok(()));
    }

    #[test]
    fn both_ways_are_counted_and_only_what_crosses_is_recorded() {
        let traffic = Traffic::default();
        let seen = Arc::new(Mutex::new(Vec::new()));
        let tap = seen.clone();
        traffic.set_tap(Some(Arc::new(move |c: &Crossing<'_>| {
            tap.lock().push(format!("{} {} {}: {}", c.from, c.to, c.class.name(), c.bytes.len()));
        })));
        let question = Get { key: "1234".into(), lock: 0 }; // a tag, a length, four bytes
        let class = TrafficClass::Statements;
        let (there, back, home) =
            (traffic.link("eu", "us"), traffic.link("us", "eu"), traffic.link("eu", "eu"));
        there.note_request(class, &question);
        there.note_answer(class, &question);
        back.note_request(class, &question);
        home.note_request(class, &question);
        home.note_local_call(TrafficClass::Leases);
        let count = |from: &str, to: &str, class, messages, bytes| TrafficCount {
            from: from.into(),
            to: to.into(),
            class,
            messages,
            bytes,
        };
        let expected = [
            count("eu", "eu", class, 1, 6),
            count("eu", "eu", TrafficClass::Leases, 2, 0),
            count("eu", "us", class, 1, 6),
            count("us", "eu", class, 2, 12),
        ];
        assert_eq!(traffic.counts(), expected);
        assert_eq!(*seen.lock(), ["eu us statements: 6", "us eu statements: 6", "us eu statements: 6"]);
        traffic.set_tap(None);
        there.note_request(class, &question);
        assert_eq!(seen.lock().len(), 3);
    }

    #[test]
    fn rows_are_statements_and_the_system_domicile_is_registry() {
        let row = |domicile| {
            let mut out = key::index_prefix(DomicileId(domicile), 100, 1);
            out.push(1);
            kv::Key::from(out)
        };
        let class = |request| TrafficClass::of_batch(&BatchRequest::new(Default::default(), [request]));
        assert_eq!(class(Request::Get(Get { key: row(16), lock: 0 })), TrafficClass::Statements);
        let cell = Put { key: key::cell_row(kv::StoreId(1)), ..Default::default() };
        assert_eq!(class(Request::Put(cell)), TrafficClass::Registry);
        let look_up = LookupRange { key: row(16), ranges_max: 1 };
        assert_eq!(class(Request::LookupRange(look_up)), TrafficClass::Registry);
        let record_key = key::txn_record(DomicileId::SYSTEM, kv::TxnId([7; 16]));
        let end = EndTxn { record_key, ..Default::default() };
        assert_eq!(class(Request::EndTxn(end)), TrafficClass::Statements);
    }
}
