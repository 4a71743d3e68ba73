//! Opens an authenticated socket to one host: tries its addresses, and negotiates TLS as `sslmode` says.

use crate::config::{Config, Host, SslMode};
use crate::error::{Error, Result, malformed};
use crate::log_in::{Channel, log_in};
use crate::socket::{Socket, Transport};
use crate::tls;
use bytes::BytesMut;
use postgres_protocol::message::frontend;
use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream, lookup_host};

// Unlike libpq's defaults, these end a wait for a vanished server after a minute, unless sent data is unacknowledged.
const CONNECT_TIMEOUT_S: u32 = 30;
const KEEPALIVE_IDLE_S: u32 = 30;
const KEEPALIVE_INTERVAL_S: u32 = 10;
const KEEPALIVE_COUNT: u32 = 3;

pub(crate) struct Dialer<'a> {
    pub config: &'a Config,
    pub host: &'a Host<'a>,
}

impl Dialer<'_> {
    pub async fn open(&self) -> Result<Socket> {
        let (address, port) = (self.host.address, self.host.port);
        if address.starts_with('/') {
            let stream = UnixStream::connect(format!("{address}/.s.PGSQL.{port}")).await;
            let stream = stream.map_err(|cause| self.unreachable(cause))?;
            return self.in_time(self.authenticate(stream, Channel::default())).await;
        }

        let found = lookup_host((address.to_owned(), port)).await;
        let addresses: Vec<SocketAddr> = found.map_err(|cause| self.unreachable(cause))?.collect();
        let mut failure = self.unreachable(io::Error::other("the name has no address"));
        for address in addresses {
            match self.in_time(self.open_at(address)).await {
                Err(error @ Error::Unreachable { .. }) => failure = error,
                other => return other,
            }
        }
        Err(failure)
    }

    pub async fn authenticate(&self, stream: impl Transport, channel: Channel) -> Result<Socket> {
        let mut socket = Socket::new(stream);
        log_in(&mut socket, self.config, self.host, channel).await?;
        socket.allow_long_messages();
        Ok(socket)
    }

    /// Limits a step to `connect_timeout`.
    pub async fn in_time<T>(&self, step: impl Future<Output = Result<T>>) -> Result<T> {
        let limit = self.seconds("connect_timeout", CONNECT_TIMEOUT_S);
        let late = |_| {
            self.unreachable(io::Error::other(format!("no answer within the connect_timeout of {limit:?}")))
        };
        tokio::time::timeout(limit, step).await.map_err(late)?
    }

    pub fn unreachable(&self, cause: io::Error) -> Error {
        Error::Unreachable { address: self.host.to_string(), cause }
    }

    /// `allow` and `prefer` try the other kind of connection if `pg_hba.conf` has no line for the first.
    async fn open_at(&self, address: SocketAddr) -> Result<Socket> {
        let mode = self.config.ssl_mode();
        let first = match self.attempt(address, mode).await {
            Ok(socket) => return Ok(socket),
            Err(error) => error,
        };

        let is_rejected = first.server().is_some_and(|error| error.code == "28000");
        // A certificate that fails a requested check is no reason to go on without any.
        let lacks_tls = matches!(first, Error::Tls(_)) && self.config.get("sslrootcert").is_none();
        let other = match mode {
            SslMode::Allow if is_rejected => SslMode::Require,
            SslMode::Prefer if is_rejected || lacks_tls => SslMode::Disable,
            _ => return Err(first),
        };
        let second = self.attempt(address, other).await;
        second.map_err(|second| if second.code() == "28P01" { second } else { first })
    }

    async fn attempt(&self, address: SocketAddr, mode: SslMode) -> Result<Socket> {
        let mut stream = self.connect(address).await.map_err(|cause| self.unreachable(cause))?;
        if mode >= SslMode::Prefer && self.request_tls(&mut stream).await? {
            let stream = tls::handshake(stream, self.config, self.host.name).await?;
            let channel = Channel {
                end_point_hash: tls::end_point_hash(&stream),
                is_verified: self.config.verifies_server(),
            };
            return self.authenticate(stream, channel).await;
        }

        if mode >= SslMode::Require {
            return Err(Error::Tls(
                "the server does not offer it; turn ssl on there, or lower sslmode".to_owned(),
            ));
        }
        self.authenticate(stream, Channel::default()).await
    }

    /// Reads exactly one byte, so that nothing sent in clear text can pass for encrypted.
    async fn request_tls(&self, stream: &mut TcpStream) -> Result<bool> {
        if self.config.get("sslnegotiation") == Some("direct") {
            return Ok(true);
        }
        let mut request = BytesMut::new();
        frontend::ssl_request(&mut request);
        stream.write_all(&request).await.map_err(|cause| self.unreachable(cause))?;

        match stream.read_u8().await.map_err(|cause| self.unreachable(cause))? {
            b'S' => Ok(true),
            b'N' => Ok(false),
            b'E' => {
                Err(self.unreachable(io::Error::other("the server takes no connection now; see its log")))
            }
            _ => Err(malformed(format!("{} is not a PostgreSQL port", self.host))),
        }
    }

    async fn connect(&self, address: SocketAddr) -> io::Result<TcpStream> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        if self.config.number("keepalives") != Some(0) {
            let keepalive = TcpKeepalive::new()
                .with_time(self.seconds("keepalives_idle", KEEPALIVE_IDLE_S))
                .with_interval(self.seconds("keepalives_interval", KEEPALIVE_INTERVAL_S))
                .with_retries(self.positive("keepalives_count").unwrap_or(KEEPALIVE_COUNT));
            SockRef::from(&stream).set_tcp_keepalive(&keepalive)?;
        }
        #[cfg(target_os = "linux")]
        if let Some(timeout_ms) = self.positive("tcp_user_timeout") {
            SockRef::from(&stream).set_tcp_user_timeout(Some(Duration::from_millis(timeout_ms.into())))?;
        }
        Ok(stream)
    }

    fn positive(&self, keyword: &str) -> Option<u32> {
        self.config.number(keyword).filter(|number| *number > 0)
    }

    fn seconds(&self, keyword: &str, default: u32) -> Duration {
        Duration::from_secs(self.positive(keyword).unwrap_or(default).into())
    }
}
