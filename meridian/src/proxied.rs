//! The ports for load balancers, on which each connection begins with a PROXY header.

use crate::consoles::ConsolePort;
use anyhow::Context;
use catalog::access::hba::Network;
use clap::Args;
use proto::TlsFiles;
use router::Router;
use router::access::proxy::Proxies;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

#[derive(Args)]
pub struct ProxyOptions {
    /// Further address for SQL clients behind a load balancer; each connection must begin with a PROXY header of version 1 or 2
    #[arg(long, value_name = "ADDRESS", env = "MERIDIAN_LISTEN_SQL_PROXIED", requires = "proxies")]
    listen_sql_proxied: Option<SocketAddr>,
    /// The same for the console
    #[arg(long, value_name = "ADDRESS", env = "MERIDIAN_LISTEN_CONSOLE_PROXIED", requires = "proxies")]
    listen_console_proxied: Option<SocketAddr>,
    /// Networks of the load balancers that may connect to these two addresses, separated by commas
    #[arg(long, value_name = "CIDR", env = "MERIDIAN_PROXIES", value_delimiter = ',', value_parser = network)]
    proxies: Vec<Network>,
}

fn network(text: &str) -> Result<Network, &'static str> {
    let text = text.trim();
    let host =
        text.parse().ok().map(|host: IpAddr| format!("{host}/{}", if host.is_ipv4() { 32 } else { 128 }));
    Network::from_cidr(host.as_deref().unwrap_or(text))
        .ok_or("give an address, or a network such as 10.1.0.0/16")
}

/// The sockets, bound before their router exists so that a taken port is found early.
pub struct ProxiedPorts {
    sql: Option<TcpListener>,
    console: Option<ConsolePort>,
    proxies: Arc<Proxies>,
}

impl ProxyOptions {
    pub fn has_ports(&self) -> bool {
        self.listen_sql_proxied.is_some() || self.listen_console_proxied.is_some()
    }

    /// # Errors
    /// An address is taken, or `--proxies` would have no effect.
    pub async fn bind(&self) -> anyhow::Result<ProxiedPorts> {
        anyhow::ensure!(
            self.has_ports() || self.proxies.is_empty(),
            "--proxies needs --listen-sql-proxied or --listen-console-proxied"
        );
        let mut sql = None;
        if let Some(address) = self.listen_sql_proxied {
            let taken = || format!("cannot listen on {address}; choose another --listen-sql-proxied");
            sql = Some(TcpListener::bind(address).await.with_context(taken)?);
        }
        let console = ConsolePort::bind_if_wanted(self.listen_console_proxied)
            .await
            .context("--listen-console-proxied")?;
        Ok(ProxiedPorts { sql, console, proxies: Arc::new(Proxies(self.proxies.clone())) })
    }
}

impl ProxiedPorts {
    /// Serves SQL until the router shuts down, and the console until `stop`.
    pub fn serve(self, router: &Router, tls: &Arc<TlsFiles>, stop: &CancellationToken) {
        if let Some(console) = self.console {
            console.behind(self.proxies.clone()).serve(router, tls.clone(), stop.clone());
        }

        let Some(listener) = self.sql else { return };
        if let Ok(address) = listener.local_addr() {
            tracing::info!(%address, "serving load balancers");
        }
        let (router, proxies) = (router.clone(), self.proxies);
        runtime::watch::spawn("proxied SQL port", async move {
            if let Err(error) = router.serve_behind(listener, proxies).await {
                tracing::error!(%error, "the proxied SQL listener stopped");
            }
        });
    }
}
