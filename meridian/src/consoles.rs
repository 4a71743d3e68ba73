//! Puts a console in front of a router: over TLS in a cluster, and one for each region in the demo.

use anyhow::Context;
use console::{Console, Credentials, ProxyHeader, SqlPort, TlsSource};
use proto::TlsFiles;
use router::Router;
use router::access::proxy::Proxies;
use router::server::{Endpoints, Proxied};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use tokio::io::DuplexStream;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// Where the demo's first console listens by default: just after the default of its `--listen-http`.
const DEMO_PORT: u16 = 26281;

/// A console's socket, bound before its router exists so that a taken port is found early.
pub struct ConsolePort {
    listener: TcpListener,
    address: SocketAddr,
    /// If present, each connection must come from one of them, and begin with a PROXY header.
    proxies: Option<Arc<Proxies>>,
}

impl ConsolePort {
    /// # Errors
    /// The address is taken.
    pub async fn bind(address: SocketAddr) -> anyhow::Result<ConsolePort> {
        let taken = || format!("cannot listen on {address}; choose another --listen-console");
        let listener = TcpListener::bind(address).await.with_context(taken)?;
        Ok(ConsolePort { address: listener.local_addr()?, listener, proxies: None })
    }

    pub fn behind(self, proxies: Arc<Proxies>) -> ConsolePort {
        ConsolePort { proxies: Some(proxies), ..self }
    }

    /// # Errors
    /// The address is taken.
    pub async fn bind_if_wanted(address: Option<SocketAddr>) -> anyhow::Result<Option<ConsolePort>> {
        match address {
            Some(address) => ConsolePort::bind(address).await.map(Some),
            None => Ok(None),
        }
    }

    /// For the demo's region of this number, from 0. A demo whose `http` has been moved leaves the usual ports to others.
    ///
    /// # Errors
    /// An address that was asked for is taken.
    pub async fn of_demo(
        first: Option<SocketAddr>,
        http: SocketAddr,
        number: u16,
    ) -> anyhow::Result<ConsolePort> {
        let Some(first) = first else {
            if http.port() == DEMO_PORT - 1
                && let Ok(usual) = ConsolePort::bind((Ipv4Addr::LOCALHOST, DEMO_PORT + number).into()).await
            {
                return Ok(usual);
            }
            return ConsolePort::bind((Ipv4Addr::LOCALHOST, 0).into()).await;
        };
        let port = match first.port() {
            0 => 0,
            port => {
                port.checked_add(number).context("--listen-console: the ports that follow exceed 65535")?
            }
        };
        ConsolePort::bind(SocketAddr::new(first.ip(), port)).await
    }

    /// Serves with the router's certificate until `stop`.
    pub fn serve(self, router: &Router, tls: Arc<TlsFiles>, stop: CancellationToken) {
        tracing::info!(address = %self.address, "serving the console");
        self.start(router, Some(tls), stop);
    }

    /// As `serve`, but without TLS on loopback, which spares the browser's warning. Gives a link that logs in once.
    pub fn serve_demo(
        self,
        router: &Router,
        tls: Arc<TlsFiles>,
        credentials: Credentials,
        stop: CancellationToken,
    ) -> String {
        let address = self.address;
        let (scheme, tls) = if address.ip().is_loopback() { ("http", None) } else { ("https", Some(tls)) };
        let path = self.start(router, tls, stop).one_time_link(credentials);
        if address.ip().is_unspecified() {
            return format!("{scheme}://localhost:{}{path}", address.port());
        }
        format!("{scheme}://{address}{path}")
    }

    fn start(self, router: &Router, tls: Option<Arc<TlsFiles>>, stop: CancellationToken) -> Arc<Console> {
        let (own, server, is_encrypted) = (router.clone(), self.address, tls.is_some());
        let port: SqlPort = Arc::new(move |stream: DuplexStream, client: SocketAddr| {
            own.serve_proxied(stream, Proxied { endpoints: Endpoints { client, server }, is_encrypted })
        });
        let tls = tls.map(|files| -> TlsSource { Arc::new(move || files.sql_server().anonymous) });
        let proxy = self.proxies.map(|proxies| -> ProxyHeader {
            Arc::new(move |stream| {
                let proxies = proxies.clone();
                Box::pin(async move { Some(proxies.accept(stream).await?.client) })
            })
        });

        let served = Console::new(&router.services().options.region, port);
        runtime::watch::spawn("console", console::serve(served.clone(), self.listener, tls, proxy, stop));
        served
    }
}
