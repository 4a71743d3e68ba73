//! Accepts browsers: HTTP/1.1, over TLS unless they are on the same machine.

use crate::api::{Console, Response};
use crate::guard::Scheme;
use futures::future::BoxFuture;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::Service;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// Further ones wait in the kernel's queue, so browsers cannot take the descriptors that SQL clients need.
const CONNECTIONS_MAX: usize = 512;
/// For the handshake of TLS, for the head of a request, and for the pause before the next one.
const SILENCE_MAX: Duration = Duration::from_secs(20);
/// A browser that takes no byte of an answer for so long loses its connection.
#[cfg(target_os = "linux")]
const STALL_MAX: Duration = Duration::from_secs(90);
/// What one connection buffers, and so the longest head of a request.
const BUFFER_BYTES_MAX: usize = 64 << 10;
const ACCEPT_AGAIN: Duration = Duration::from_millis(50);
const SWEEP_EVERY: Duration = Duration::from_secs(30);

/// Gives the certificate for each new connection, so that a renewed one needs no restart.
pub type TlsSource = Arc<dyn Fn() -> Arc<rustls::ServerConfig> + Send + Sync>;

/// Takes a load balancer's header from a new connection, and gives the browser's address. `None` closes the connection.
pub type ProxyHeader =
    Arc<dyn for<'a> Fn(&'a mut TcpStream) -> BoxFuture<'a, Option<SocketAddr>> + Send + Sync>;

/// Serves until `stop`. Without `tls` it speaks only with clients on loopback.
pub fn serve(
    console: Arc<Console>,
    listener: TcpListener,
    tls: Option<TlsSource>,
    proxy: Option<ProxyHeader>,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (mut connections, mut sweeps) = (JoinSet::new(), tokio::time::interval(SWEEP_EVERY));
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                _ = sweeps.tick() => console.log_ins.end_those_that_are_over(),
                Some(_) = connections.join_next() => {}
                accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                    Ok((stream, client)) => {
                        connections.spawn(connection(console.clone(), stream, client, tls.clone(), proxy.clone()));
                    }
                    Err(error) => {
                        tracing::warn!(%error, "the console could not accept a connection");
                        sleep(ACCEPT_AGAIN).await;
                    }
                },
            }
        }
    })
}

async fn connection(
    console: Arc<Console>,
    mut stream: TcpStream,
    mut client: SocketAddr,
    tls: Option<TlsSource>,
    proxy: Option<ProxyHeader>,
) {
    if let Err(error) = set_options(&stream) {
        tracing::debug!(%client, %error, "a connection to the console has ended at once");
        return;
    }

    if let Some(read_header) = proxy {
        let Ok(Some(browser)) = timeout(SILENCE_MAX, read_header(&mut stream)).await else { return };
        client = browser;
    }

    let served = match tls {
        Some(source) => match handshake(stream, &source).await {
            Ok(stream) => speak(stream, Browser { console, client, scheme: Scheme::Https }).await,
            Err(error) => Err(error),
        },
        None if client.ip().to_canonical().is_loopback() => {
            speak(stream, Browser { console, client, scheme: Scheme::Http }).await
        }
        None => Err(io::Error::other("without TLS only clients on loopback are served")),
    };
    if let Err(error) = served {
        tracing::debug!(%client, %error, "a connection to the console has ended");
    }
}

fn set_options(stream: &TcpStream) -> io::Result<()> {
    let socket = socket2::SockRef::from(stream);
    // Other systems lack this option.
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(STALL_MAX))?;
    socket.set_tcp_nodelay(true)
}

async fn handshake(
    stream: TcpStream,
    source: &TlsSource,
) -> io::Result<tokio_rustls::server::TlsStream<TcpStream>> {
    let mut config = Arc::unwrap_or_clone(source());
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    timeout(SILENCE_MAX, tokio_rustls::TlsAcceptor::from(Arc::new(config)).accept(stream)).await?
}

async fn speak<S>(stream: S, browser: Browser) -> io::Result<()>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(SILENCE_MAX).max_buf_size(BUFFER_BYTES_MAX);
    builder.serve_connection(TokioIo::new(stream), browser).await.map_err(io::Error::other)
}

/// The other end of one connection.
struct Browser {
    console: Arc<Console>,
    client: SocketAddr,
    scheme: Scheme,
}

impl Service<hyper::Request<Incoming>> for Browser {
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn call(&self, request: hyper::Request<Incoming>) -> Self::Future {
        let (console, client, scheme) = (self.console.clone(), self.client, self.scheme);
        Box::pin(async move { Ok(console.answer(scheme, client, request).await) })
    }
}
