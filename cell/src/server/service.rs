//! The streams of a cell: who may open which, in frames or in gRPC.

use super::{
    accept::ServerSocket,
    admin::{AdminHandler, AdminService},
    callers::{Admitted, Callers},
    calls::{KvCalls, RaftCalls},
    dispatch::{self, Answer, Handle},
    peer::PeerInfo,
    relay::Relay,
};
use crate::transport::{KvHandler, RaftHandler};
use bytes::Bytes;
use futures::Stream;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use prost::Message;
use proto::{
    CONNECTION_WINDOW_BYTES, Class, FRAME_BYTES_MAX, KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT, Peers,
    STREAM_WINDOW_BYTES,
    frames::{self, Connection, GrpcConnection, Kind, SocketConnection},
    identity::Call,
    wire::{Frame, Hello, admin_server::AdminServer, cell_server},
};
use std::{io, pin::Pin, sync::Arc, time::Duration};
use tokio_stream::StreamExt;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tonic::{Request, Response, Status, Streaming, transport::Server};

/// From the opening of a stream to its first frame.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// A cell's handlers, ready to listen.
#[derive(Clone)]
pub struct CellServer {
    pub kv: Arc<dyn KvHandler>,
    pub raft: Arc<dyn RaftHandler>,
    pub admin: Arc<dyn AdminHandler>,
    /// Knows the cluster that this cell belongs to; streams are refused while it belongs to none.
    pub peers: Arc<Peers>,
    pub callers: Callers,
    /// Its reading goes with every error.
    pub clock: Arc<runtime::Clock>,
    /// A router of the same process calls it directly.
    pub relay: Relay,
}

impl CellServer {
    /// Serves until `closing` is cancelled; streams are then ended and connections closed.
    ///
    /// # Errors
    /// The server could not go on; the text says why.
    pub async fn serve(
        self,
        sockets: impl Stream<Item = io::Result<ServerSocket>> + Send + 'static,
        closing: CancellationToken,
    ) -> Result<(), String> {
        self.serve_boxed(Box::pin(sockets), closing).await
    }

    fn serve_boxed(
        self,
        sockets: BoxStream<'static, io::Result<ServerSocket>>,
        closing: CancellationToken,
    ) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async move {
            let streams = Arc::new(Streams {
                kv: self.kv,
                clock: self.clock,
                raft: Arc::new(RaftCalls(self.raft)),
                peers: self.peers.clone(),
                callers: self.callers,
                closing: closing.clone(),
                relay: Arc::new(self.relay),
            });

            let connections = TaskTracker::new();
            let (framed, tracker) = (streams.clone(), connections.clone());
            let sockets = sockets.filter_map(move |socket| match socket {
                Ok(socket) if socket.speaks_frames => {
                    tracker.spawn(framed.clone().serve_frames(socket));
                    None
                }
                for_grpc => Some(for_grpc),
            });

            let streams = cell_server::CellServer::from_arc(streams)
                .max_decoding_message_size(FRAME_BYTES_MAX)
                .max_encoding_message_size(FRAME_BYTES_MAX);
            Server::builder()
                .http2_keepalive_interval(Some(KEEP_ALIVE_INTERVAL))
                .http2_keepalive_timeout(Some(KEEP_ALIVE_TIMEOUT))
                .initial_stream_window_size(STREAM_WINDOW_BYTES)
                .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
                .add_service(streams)
                .add_service(AdminServer::new(AdminService(self.admin, self.peers)))
                .serve_with_incoming_shutdown(sockets, closing.cancelled_owned())
                .await
                .map_err(|e| e.to_string())?;

            connections.close();
            connections.wait().await;
            Ok(())
        })
    }
}

struct Streams {
    kv: Arc<dyn KvHandler>,
    clock: Arc<runtime::Clock>,
    raft: Arc<dyn Handle>,
    peers: Arc<Peers>,
    callers: Callers,
    closing: CancellationToken,
    relay: Arc<Relay>,
}

/// A stream whose hello was accepted.
struct Accepted {
    handler: Arc<dyn Handle>,
    closing: CancellationToken,
    listed: Admitted,
}

impl Accepted {
    async fn serve(self, connection: Box<dyn Connection>) {
        dispatch::run(self.handler, connection, self.closing).await;
        drop(self.listed);
    }
}

/// What a certificate must allow for a class.
fn call_of(class: Class) -> Call {
    match class {
        Class::Raft | Class::Snapshot => Call::Raft,
        Class::Kv | Class::Bulk | Class::Relay => Call::Kv,
    }
}

fn hex(id: &[u8]) -> String {
    id.iter().map(|b| format!("{b:02x}")).collect()
}

impl Streams {
    /// Refuses by name what does not belong here.
    fn check(&self, hello: &Hello) -> Result<(), Status> {
        let refuse = |text: String| Err(Status::failed_precondition(text));
        if hello.wire_version != kv::WIRE_VERSION {
            return refuse(format!(
                "wire version {}, this cell speaks {}",
                hello.wire_version,
                kv::WIRE_VERSION
            ));
        }
        let cluster = self.peers.cluster_id();
        if cluster.is_empty() {
            return refuse("this cell is not part of a cluster yet".into());
        }
        if hello.cluster_id != cluster {
            return refuse(format!(
                "cluster {}, this cell is of cluster {}",
                hex(&hello.cluster_id),
                hex(&cluster)
            ));
        }
        if let Some(store) = self.peers.find_old_copy(hello) {
            return refuse(format!(
                "{store} runs on an old copy of its store; start that cell on the newer one, or with an empty --store"
            ));
        }
        Ok(())
    }

    /// The caller has checked that the peer's certificate allows the class.
    fn accept(&self, class: Class, peer: PeerInfo, hello: Hello) -> Result<Accepted, Status> {
        self.check(&hello)?;
        let closing = self.closing.child_token();
        let listed = self.callers.admit(hello, closing.clone()).map_err(Status::failed_precondition)?;

        let handler = match class {
            Class::Raft | Class::Snapshot => self.raft.clone(),
            Class::Kv | Class::Bulk => {
                Arc::new(KvCalls { handler: self.kv.clone(), clock: self.clock.clone(), peer })
            }
            Class::Relay => self.relay.clone(),
        };
        Ok(Accepted { handler, closing, listed })
    }

    fn accept_frames(&self, peer: PeerInfo, first: frames::Frame) -> Result<Accepted, Status> {
        let no_hello = || Status::failed_precondition("no hello");
        let class =
            Class::from_number(first.sequence).filter(|_| first.kind == Kind::Hello).ok_or_else(no_hello)?;
        peer.check(|claims| claims.may_call(call_of(class)))?;

        self.accept(class, peer, Hello::decode(first.payload).map_err(|_| no_hello())?)
    }

    async fn serve_frames(self: Arc<Self>, socket: ServerSocket) {
        let mut connection = SocketConnection::new(socket.socket);
        let greeted = tokio::time::timeout(HELLO_TIMEOUT, async {
            let accepted = self.accept_frames(socket.info, connection.first_frame().await.ok()?);
            let answer = match &accepted {
                Ok(_) => Answer::ok(Bytes::new()),
                Err(refusal) => Answer::refused(refusal.message().to_owned()),
            };
            connection.send(answer.frame(0)).await.ok()?;
            accepted.ok()
        });

        let greeted = self.closing.run_until_cancelled(greeted).await;
        if let Some(Ok(Some(accepted))) = greeted {
            accepted.serve(Box::new(connection)).await;
        }
    }

    async fn open(
        &self,
        class: Class,
        request: Request<Streaming<Frame>>,
    ) -> Result<Response<Frames>, Status> {
        let peer = PeerInfo::allowed(&request, call_of(class))?;

        let mut inbound = request.into_inner();
        let first = tokio::time::timeout(HELLO_TIMEOUT, inbound.message()).await;
        let first = first.map_err(|_| Status::deadline_exceeded("no first frame"))??;
        let hello = first.and_then(|f| f.hello).ok_or_else(|| Status::failed_precondition("no hello"))?;
        let accepted = self.accept(class, peer, hello)?;

        let (outbound, messages) = GrpcConnection::outbound();
        tokio::spawn(accepted.serve(Box::new(GrpcConnection::new(inbound, outbound))));
        Ok(Response::new(Box::pin(messages.map(Ok))))
    }
}

type Frames = Pin<Box<dyn Stream<Item = Result<Frame, Status>> + Send>>;

#[tonic::async_trait]
impl cell_server::Cell for Streams {
    type RaftStream = Frames;
    type KvStream = Frames;
    type SnapshotStream = Frames;
    type RelayStream = Frames;

    async fn raft(&self, request: Request<Streaming<Frame>>) -> Result<Response<Frames>, Status> {
        self.open(Class::Raft, request).await
    }
    async fn snapshot(&self, request: Request<Streaming<Frame>>) -> Result<Response<Frames>, Status> {
        self.open(Class::Snapshot, request).await
    }
    async fn relay(&self, request: Request<Streaming<Frame>>) -> Result<Response<Frames>, Status> {
        self.open(Class::Relay, request).await
    }
    async fn kv(&self, request: Request<Streaming<Frame>>) -> Result<Response<Frames>, Status> {
        self.open(Class::Kv, request).await
    }
}
