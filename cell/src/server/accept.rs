//! Accepts sockets and speaks TLS on them, many at a time, so that a slow handshake holds up nobody else.

use super::peer::PeerInfo;
use futures::future::BoxFuture;
use proto::{
    Socket, TlsFiles,
    frames::{BufferedSocket, Kind, buffered},
    tls::FRAMES_PROTOCOL,
};
use std::{
    collections::VecDeque,
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, AsyncWrite, ReadBuf},
    sync::mpsc,
    task::JoinHandle,
};
use tokio_rustls::TlsAcceptor;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::server::Connected;

/// Handshakes at a time; one more ends the oldest, so that silent sockets keep nobody out.
pub(super) const HANDSHAKES_MAX: usize = 256;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// After a failed accept (no file descriptors left), before the next.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// An accepted connection.
pub struct ServerSocket {
    pub(super) socket: BufferedSocket,
    pub(super) info: PeerInfo,
    /// The peer speaks gRPC otherwise.
    pub(super) speaks_frames: bool,
}

impl Connected for ServerSocket {
    type ConnectInfo = PeerInfo;
    fn connect_info(&self) -> PeerInfo {
        self.info.clone()
    }
}
impl AsyncRead for ServerSocket {
    fn poll_read(mut self: Pin<&mut Self>, c: &mut Context<'_>, b: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(c, b)
    }
}
impl AsyncWrite for ServerSocket {
    fn poll_write(mut self: Pin<&mut Self>, c: &mut Context<'_>, b: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(c, b)
    }
    fn poll_flush(mut self: Pin<&mut Self>, c: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(c)
    }
    fn poll_shutdown(mut self: Pin<&mut Self>, c: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(c)
    }
}

/// Where sockets come from: the kernel's TCP, or the simulator's.
pub trait Accept: Send + 'static {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Socket>>;
}

impl Accept for tokio::net::TcpListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Socket>> {
        Box::pin(async move {
            let (socket, _) = tokio::net::TcpListener::accept(self).await?;
            socket.set_nodelay(true)?;
            Ok(Box::new(socket) as Socket)
        })
    }
}

/// Accepts until the stream is dropped. With `tls`, only peers with a certificate of our CA come through.
pub fn accept(listener: impl Accept, tls: Option<Arc<TlsFiles>>) -> ReceiverStream<io::Result<ServerSocket>> {
    accept_from(Box::new(listener), tls)
}

/// This function is not generic, so the TLS stream is compiled and optimised in this crate.
fn accept_from(
    mut listener: Box<dyn Accept>,
    tls: Option<Arc<TlsFiles>>,
) -> ReceiverStream<io::Result<ServerSocket>> {
    let (ready, sockets) = mpsc::channel(HANDSHAKES_MAX);
    let mut handshakes: VecDeque<JoinHandle<()>> = VecDeque::new();
    runtime::watch::spawn("accept", async move {
        loop {
            let accepted = tokio::select! {
                biased;
                () = ready.closed() => return,
                accepted = listener.accept() => accepted,
            };
            let socket = match accepted {
                Ok(socket) => socket,
                Err(e) => {
                    tracing::warn!(error = %e, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };

            handshakes.retain(|handshake| !handshake.is_finished());
            if handshakes.len() >= HANDSHAKES_MAX
                && let Some(oldest) = handshakes.pop_front()
            {
                oldest.abort();
            }

            let (tls, ready) = (tls.clone(), ready.clone());
            handshakes.push_back(tokio::spawn(async move {
                match tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake(socket, tls)).await {
                    // The receiver is gone only when the server stops.
                    Ok(Ok(socket)) => drop(ready.send(Ok(socket)).await),
                    Ok(Err(e)) => tracing::info!(error = %e, "refused a connection"),
                    Err(_) => tracing::info!("refused a connection: handshake took too long"),
                }
            }));
        }
    });
    ReceiverStream::new(sockets)
}

async fn handshake(socket: Socket, tls: Option<Arc<TlsFiles>>) -> io::Result<ServerSocket> {
    let mut socket = buffered(socket);
    let Some(tls) = tls else {
        let speaks_frames = socket.fill_buf().await?.starts_with(&[Kind::Hello as u8]);
        return Ok(ServerSocket { socket: Box::new(socket), info: PeerInfo::Plain, speaks_frames });
    };

    let stream = TlsAcceptor::from(tls.server()).accept(socket).await?;
    let info =
        tls.admit(stream.get_ref().1.peer_certificates()).map_or_else(PeerInfo::Stranger, PeerInfo::Member);
    let speaks_frames = stream.get_ref().1.alpn_protocol() == Some(FRAMES_PROTOCOL);
    Ok(ServerSocket { socket: Box::new(stream), info, speaks_frames })
}
