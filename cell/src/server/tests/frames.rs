//! Frames beside gRPC, shared writes, and what a connection does under load.

use super::*;
use crate::server::{
    calls::{KvCalls, RaftCalls},
    dispatch,
};
use futures::FutureExt;
use kv::{
    Request, Span,
    request::{Get, Scan},
};
use proto::frames::{Connection, Frame, Interest, Kind, SocketConnection, buffered};
use std::pin::Pin;
use std::{
    collections::BTreeSet,
    future::poll_fn,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    task::{Context, Poll},
};
use tokio::io::AsyncWrite;

fn batch(principal: &str, requests: impl IntoIterator<Item = Request>) -> BatchRequest {
    BatchRequest::new(Header { principal: principal.into(), ..Default::default() }, requests)
}

fn scan() -> Request {
    Request::Scan(Scan { span: Span::new("a", "z"), ..Default::default() })
}

#[tokio::test]
async fn either_end_may_speak_only_grpc() {
    let dir = tempfile::tempdir().unwrap();
    certificates(dir.path());
    let new = tls(dir.path(), Identity::Cell);
    let old = new.without_frames();

    for (of_client, of_server) in [(&new, &old), (&old, &new), (&new, &new)] {
        let server = listen_at("127.0.0.1:0", Some(of_server.clone()), CLUSTER).await;
        let peers = peers(Arc::new(TcpDial), Some(of_client.clone()), CLUSTER, &server.address);

        let (transport, big) = (raft(&peers), Bytes::from(vec![9; 3 << 20]));
        let echoed = transport.call(StoreId(2), message(100, big.clone()));
        let refused = soon("a refusal", transport.call(StoreId(2), message(201, ""))).await;
        assert_eq!(refused, Err(TransportError::Refused("no such replica".into())));
        assert!(soon("the echo", echoed).await.unwrap() == big);
        assert_eq!(*server.handler.kinds.lock(), [100, 201]);

        let (cells, gate) = (kv_client::RemoteCells::new(peers, None, clock()), &server.handler.gate);
        gate.add_permits(1);
        let mut stuck = cells.send(StoreId(2), batch("stuck", [scan()]));
        assert!((&mut stuck).now_or_never().is_none());
        let full = soon("an error", cells.send(StoreId(2), batch("full", [scan()]))).await;
        assert_eq!((full, gate.available_permits()), (Err(KvError::StoreFull(Text::new("full"))), 0));
        drop(stuck);
        drop(soon("the end of the abandoned scan", gate.acquire()).await);
    }
}

/// Counts the writes to a socket.
struct Counted<W>(W, Arc<AtomicUsize>);

impl<W: AsyncWrite + Unpin> AsyncWrite for Counted<W> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.1.fetch_add(1, Relaxed);
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

/// Leads through a pipe to a dispatcher, and counts the writes of both ends.
struct Piped {
    handler: Arc<dyn dispatch::Handle>,
    writes: Arc<AtomicUsize>,
}

impl Piped {
    fn to(handler: impl dispatch::Handle) -> Arc<Piped> {
        Arc::new(Piped { handler: Arc::new(handler), writes: Arc::default() })
    }
}

impl Dial for Piped {
    fn dial(&self, _: &str) -> BoxFuture<'static, io::Result<Socket>> {
        let [near, far] = <[_; 2]>::from(tokio::io::duplex(64 << 10)).map(|end| {
            let (reader, writer) = tokio::io::split(end);
            Box::new(tokio::io::join(reader, Counted(writer, self.writes.clone()))) as Socket
        });

        let (handler, mut connection) =
            (self.handler.clone(), SocketConnection::new(Box::new(buffered(far))));
        tokio::spawn(async move {
            connection.first_frame().await.unwrap();
            connection.send(Frame::empty(Kind::Data, 0)).await.unwrap();
            dispatch::run(handler, Box::new(connection), CancellationToken::new()).await;
        });
        Box::pin(async { Ok(near) })
    }
}

#[tokio::test(start_paused = true)]
async fn the_calls_of_tasks_that_are_ready_share_one_write_and_so_do_their_answers() {
    let pipe = Piped::to(RaftCalls(Arc::new(Handler::default())));
    let transport = raft(&peers(pipe.clone(), None, CLUSTER, "pipe"));
    until_answered(&transport).await;
    pipe.writes.store(0, Relaxed);

    let callers = vec![transport; 20].into_iter();
    let calls = callers.map(|transport| tokio::spawn(async move { until_answered(&transport).await }));
    assert!(join_all(calls).await.into_iter().all(|answer| answer.unwrap() == "again"));
    assert_eq!(pipe.writes.load(Relaxed), 2);
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_does_not_read_gets_no_more_calls_in_until_it_does() {
    let handler = Arc::new(Handler::default());
    let socket = Piped::to(RaftCalls(handler.clone())).dial("pipe").await.unwrap();
    let mut client = SocketConnection::new(Box::new(buffered(socket)));
    client.send(Frame::empty(Kind::Hello, 0)).await.unwrap();
    client.first_frame().await.unwrap();

    let payload = Bytes::from(message(100, vec![7; 100_000]).into_message().encode_to_vec());
    (0..100).for_each(|sequence| client.push(Frame { kind: Kind::Data, sequence, payload: payload.clone() }));
    assert!(
        tokio::time::timeout(Duration::from_millis(100), poll_fn(|cx| client.poll_flush(cx))).await.is_err()
    );
    assert!(handler.kinds.lock().len() < 15);

    for sequence in 0..100 {
        let answer = poll_fn(|cx| {
            client.check_peer(cx, Interest::Waiting)?;
            let _ = client.poll_flush(cx)?;
            client.poll_frame(cx)
        });
        assert_eq!(answer.await.unwrap().sequence, sequence);
    }
}

/// Notes the tasks that carry out batches, and makes each batch wait once.
#[derive(Default)]
struct Tasks(Arc<Mutex<BTreeSet<String>>>);

impl KvHandler for Tasks {
    fn handle(&self, batch: BatchRequest) -> BoxFuture<'static, Result<BatchReply, KvError>> {
        let seen = self.0.clone();
        Box::pin(async move {
            tokio::task::yield_now().await;
            seen.lock().insert(tokio::task::id().to_string());
            Ok(BatchReply { timestamp: batch.header.timestamp, ..Default::default() })
        })
    }
}

fn cells_of(tasks: Arc<Tasks>) -> kv_client::RemoteCells {
    let pipe = Piped::to(KvCalls { handler: tasks, peer: PeerInfo::Plain, clock: clock() });
    kv_client::RemoteCells::new(peers(pipe, None, CLUSTER, "pipe"), None, clock())
}

#[tokio::test(start_paused = true)]
async fn only_scans_large_batches_and_a_backlog_get_tasks() {
    let get = |bytes| Request::Get(Get { key: vec![1; bytes].into(), ..Default::default() });
    for (request, calls, expected) in [(get(8), 20, 1), (scan(), 5, 5), (get(20_000), 5, 5), (get(8), 40, 9)]
    {
        let tasks = Arc::new(Tasks::default());
        let cells = cells_of(tasks.clone());

        let answers = join_all((0..calls).map(|_| cells.send(StoreId(2), batch("root", [request.clone()]))));
        assert!(soon("the answers", answers).await.iter().all(Result::is_ok));
        assert_eq!(tasks.0.lock().len(), expected, "{calls} calls");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn callers_on_many_threads_get_their_own_answers_while_others_abandon_theirs() {
    let cells = Arc::new(cells_of(Arc::default()));
    let callers = (0..300).map(|caller| {
        let cells = cells.clone();
        tokio::spawn(async move {
            for round in 0..50 {
                let (mut batch, mark) =
                    (batch("root", (round % 7 == 0).then(scan)), kv::Timestamp::new(caller, round));
                drop(cells.send(StoreId(2), batch.clone()).now_or_never());
                batch.header.timestamp = mark;
                assert_eq!(cells.send(StoreId(2), batch).await.unwrap().timestamp, mark);
            }
        })
    });
    soon("all answers", join_all(callers)).await.into_iter().for_each(Result::unwrap);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_cell_with_many_workers_spreads_even_a_short_backlog_over_tasks() {
    let tasks = Arc::new(Tasks::default());
    let pipe = Piped::to(KvCalls { handler: tasks.clone(), peer: PeerInfo::Plain, clock: clock() });
    let mut client = SocketConnection::new(Box::new(buffered(pipe.dial("pipe").await.unwrap())));
    client.send(Frame::empty(Kind::Hello, 0)).await.unwrap();
    client.first_frame().await.unwrap();

    let payload = Bytes::from(batch("root", []).encode_to_vec());
    (0..20).for_each(|sequence| client.push(Frame { kind: Kind::Data, sequence, payload: payload.clone() }));
    poll_fn(|cx| client.poll_flush(cx)).await.unwrap();
    for _ in 0..20 {
        poll_fn(|cx| client.poll_frame(cx)).await.unwrap();
    }
    assert_eq!(tasks.0.lock().len(), 17);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 16)]
async fn a_process_with_many_workers_spreads_its_batches_over_connections() {
    let tasks = Arc::new(Tasks::default());
    let (cells, runtime) = (cells_of(tasks.clone()), tokio::runtime::Handle::current());
    for _ in 0..32 {
        let call = || runtime.block_on(async { cells.send(StoreId(2), batch("root", [])).await.is_ok() });
        assert!(std::thread::scope(|scope| scope.spawn(call).join().unwrap()));
    }
    assert_eq!(tasks.0.lock().len(), 2);
}

/// Echoes calls after one step for each of their bytes: `d` waits for the disk, `y` yields, `p` panics and `n` never ends.
struct Scripted {
    disk: tokio::sync::RwLock<()>,
    /// Gets a permit for each wait for the disk.
    waits: Semaphore,
    /// Each call holds it shared.
    calls: tokio::sync::RwLock<()>,
}

impl dispatch::Handle for Scripted {
    fn handle(self: Arc<Self>, steps: Bytes) -> BoxFuture<'static, dispatch::Answer> {
        Box::pin(async move {
            let _running = self.calls.read().await;
            for step in steps.clone() {
                match step {
                    b'd' => {
                        self.waits.add_permits(1);
                        runtime::disk::wait(|| drop(self.disk.blocking_read()));
                    }
                    b'y' => tokio::task::yield_now().await,
                    b'p' => panic!("planted"),
                    _ => std::future::pending().await,
                }
            }
            dispatch::Answer::ok(steps)
        })
    }
}

async fn next_answers(client: &mut dyn Connection, count: usize) -> Vec<(u64, Kind)> {
    let mut answers = Vec::new();
    while answers.len() < count {
        let answer = poll_fn(|cx| {
            client.check_peer(cx, Interest::Waiting)?;
            let _ = client.poll_flush(cx)?;
            client.poll_frame(cx)
        });
        let answer = soon("an answer", answer).await.unwrap();
        answers.push((answer.sequence, answer.kind));
    }
    answers.sort_by_key(|(sequence, _)| *sequence);
    answers
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_connection_goes_on_while_its_calls_wait_for_the_disk() {
    let handler = Arc::new(Scripted { disk: ().into(), waits: Semaphore::new(0), calls: ().into() });
    let [mut client, far] = <[_; 2]>::from(tokio::io::duplex(64 << 10))
        .map(|end| SocketConnection::new(Box::new(buffered(Box::new(end) as Socket))));
    let closing = CancellationToken::new();
    let server = tokio::spawn(dispatch::run(handler.clone(), Box::new(far), closing.clone()));
    let call =
        |sequence: u64, steps: &'static str| Frame { kind: Kind::Data, sequence, payload: steps.into() };

    let stalled = handler.disk.write().await;
    for (sequence, steps) in (1..).zip(["", "d", "yd", "y", "dydy", "dp", "dn", ""]) {
        client.push(call(sequence, steps));
    }
    assert_eq!(next_answers(&mut client, 3).await, [1, 4, 8].map(|sequence| (sequence, Kind::Data)));
    soon("five waits at once", handler.waits.acquire_many(5)).await.unwrap().forget();

    client.push(Frame::empty(Kind::Abandon, 7));
    client.push(call(9, "y"));
    assert_eq!(next_answers(&mut client, 1).await, [(9, Kind::Data)]);

    drop(stalled);
    let expected = [(2, Kind::Data), (3, Kind::Data), (5, Kind::Data), (6, Kind::Refused)];
    assert_eq!(next_answers(&mut client, 4).await, expected);
    drop(soon("the end of the abandoned call", handler.calls.write()).await);

    assert!(!server.is_finished(), "the peer stays listed while its connection lives");
    closing.cancel();
    soon("the end of the connection", server).await.unwrap();
}
