//! `meridian router`: SQL without state of its own.

use crate::cell_role::serve_router;
use crate::clients::ClientOptions;
use crate::clock::ClockOptions;
use crate::consoles::ConsolePort;
use crate::domiciles::CatalogDomiciles;
use crate::health::{self, Readiness};
use crate::residency::{Purger, Reporter};
use crate::traffic::{Counted, Meter};
use crate::{remote, sql, wan};
use anyhow::Context;
use clap::Args;
use control::domiciles::{Domiciles, RemoteSeeder};
use control::registry;
use kv::StoreId;
use kv_client::{CellTransport, Distributor, RemoteCells, RouteOptions, Sender};
use prometheus::Registry;
use proto::{AdminClient, Dialer, Peers, Traffic, wire};
use router::RouterOptions;
use runtime::SystemEntropy;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use txn::{Db, DbOptions};

const ASK_AGAIN: Duration = Duration::from_millis(500);
/// How often the address book is read again.
const FRESHEN_EVERY: Duration = Duration::from_secs(3);

#[derive(Args)]
pub struct Options {
    /// Addresses of some cells, separated by commas
    #[arg(long, value_delimiter = ',', required = true)]
    join: Vec<String>,
    /// Directory with ca.crt, node.crt and node.key of a router; SQL clients see the same certificate
    #[arg(long)]
    certs: PathBuf,
    /// Address for SQL clients; port 0 picks a free one
    #[arg(long, default_value = "0.0.0.0:26257")]
    listen_sql: SocketAddr,
    /// Address for /metrics, /healthz and /readyz
    #[arg(long)]
    listen_http: Option<SocketAddr>,
    /// Address for browsers: serves the console there, over TLS with the certificate that SQL clients see
    #[arg(long, env = "MERIDIAN_LISTEN_CONSOLE")]
    listen_console: Option<SocketAddr>,
    /// Where it stands, such as eu-west
    #[arg(long, default_value = "")]
    region: String,
    /// Where large queries spill to, for this router alone; without it they are refused instead
    #[arg(long)]
    spill_dir: Option<PathBuf>,
    /// Memory that the process may take, in bytes, half of it for queries; 0: the limit of its container, if it has one
    #[arg(long, value_name = "BYTES", default_value_t = 0, env = "MERIDIAN_ROUTER_MEMORY")]
    memory: u64,
    /// Keeps compiled policy modules from one start to the next; nobody else may write there. Without it each start compiles them
    #[arg(long, value_name = "DIR", env = "MERIDIAN_POLICY_CACHE")]
    policy_cache: Option<PathBuf>,
    /// After a request to stop, how long it waits for its clients to disconnect before it ends any session, in seconds. It serves as
    /// always meanwhile, but /readyz fails
    #[arg(long, value_name = "SECONDS", default_value_t = 0, env = "MERIDIAN_LINGER")]
    linger: u64,
    /// How long transactions may take after a request to stop, in seconds
    #[arg(long, default_value_t = 10)]
    drain_timeout: u64,
    #[command(flatten)]
    clients: ClientOptions,
    #[command(flatten)]
    clock: ClockOptions,
    /// Round trip between regions, in milliseconds: as if they lay that far apart
    #[arg(long, value_name = "MS", default_value_t = 0, hide = true,
        value_parser = clap::value_parser!(u64).range(..=wan::ROUND_TRIP_MS_MAX))]
    wan_ms: u64,
    /// For tests only: appends every message to another region to this file, WITH THE ROWS IN IT, before it is encrypted
    #[arg(long, value_name = "FILE", hide = true)]
    tap_file: Option<PathBuf>,
}

/// Runs until `stop`, and then until the clients have gone, or until `--linger` and the drain timeout have passed.
///
/// # Errors
/// An address or the certificates cannot be used, or this binary does not fit the cluster.
pub async fn run(options: Options, stop: CancellationToken) -> anyhow::Result<()> {
    let memory_bytes = crate::memory::settle(options.memory, crate::memory::ROUTER_BYTES_MIN);
    crate::queries::follow_memory(memory_bytes, 2);
    let (dialer, tls) = remote::dialer(&options.certs)?;
    tls.claims().may_stand_in(&options.region).context("--region does not fit --certs")?;
    let traffic = Traffic::default();
    wan::apply(&traffic, options.wan_ms, options.tap_file.as_deref())?;
    let dialer = dialer.within(&options.region, traffic.clone());
    let listener = TcpListener::bind(options.listen_sql)
        .await
        .with_context(|| format!("cannot listen on {}; choose another --listen-sql", options.listen_sql))?;
    let console = ConsolePort::bind_if_wanted(options.listen_console).await?;
    let proxied = options.clients.proxied.bind().await?;
    let metrics = Registry::new();
    metrics.register(Box::new(Meter::new(traffic)?))?;
    // Ends with this function, so that probes are answered while transactions finish.
    let closing = CancellationToken::new();
    let _close = closing.clone().drop_guard();
    let readiness = Readiness::new("waiting for the cells", stop.clone());
    if let Some(address) = options.listen_http {
        let shown = readiness.clone();
        let ready = Arc::new(move || shown.check());
        let bound = health::serve(address, vec![metrics.clone()], ready, closing).await?;
        tracing::info!(address = %bound, "serving metrics");
    }
    let join = [crate::restart::survivors(), options.join.clone()].concat();
    let Some(status) = wait_for_cells(&dialer, &join, &stop).await? else { return Ok(()) };

    let clock = options.clock.start(status.max_offset_ms, None);
    readiness.needs_clock(&clock);
    crate::metrics::register_clock(&metrics, clock.clone())?;
    let peers = Peers::new(dialer, StoreId(0), status.cluster_id);
    let freshen = runtime::watch::spawn("address book", peers.clone().keep_fresh(join, FRESHEN_EVERY));
    let transport: Arc<dyn CellTransport> = Arc::new(RemoteCells::new(peers.clone(), None, clock.clone()));
    let route_options = RouteOptions { region: options.region.clone(), ..Default::default() };
    let sender: Arc<dyn Sender> =
        Distributor::new(transport.clone(), clock.clone(), Arc::new(SystemEntropy), route_options);
    let db_options = DbOptions { gateway_region: options.region.clone() };
    let seeder = Arc::new(RemoteSeeder(remote::network(peers.clone(), &options.region, clock.clone())));
    let db = Db::new(sender, clock, Arc::new(SystemEntropy), db_options);
    let domiciles = Domiciles { db: db.clone(), transport, seeder };
    let proving = runtime::watch::spawn("readiness", prove(db.clone(), readiness));
    let parts = sql::Parts {
        cell_purges: Purger::remote(db.clone(), tls.clone(), &peers),
        db,
        domiciles: Arc::new(CatalogDomiciles { domiciles: Arc::new(domiciles), driven_cells: None }),
        local_cells: None,
        traffic: Counted::Everywhere(peers.clone()),
        relays: peers.clone(),
        backup_sites: backup::SiteAccess::Available,
        spill_directory: options.spill_dir.clone(),
        query_memory: crate::queries::shared_memory(memory_bytes / 2),
    };
    let router_options = RouterOptions {
        // Unlike any other's, also of an earlier start: the leases of that one end by themselves.
        router_id: rand::random::<u64>() >> 1,
        region: options.region.clone(),
        drain_timeout: Duration::from_secs(options.drain_timeout),
        residency: Some(Reporter::remote(parts.db.clone(), tls.clone(), &peers)),
        ..options.clients.router_options(tls.clone(), &peers)
    };
    if let Some(directory) = options.policy_cache {
        tables::policy::keep_compiled_in(directory);
    }
    let (router, upkeep) = sql::router(parts, router_options);
    router.services().metrics.register(&metrics)?;
    if let Some(console) = console {
        console.serve(&router, tls.clone(), stop.clone());
    }
    proxied.serve(&router, &tls, &stop);
    let (stopping, asked, linger_seconds) = (router.clone(), stop.clone(), options.linger);
    tokio::spawn(async move {
        asked.cancelled().await;
        if linger_seconds > 0 {
            tracing::info!(linger_seconds, "stopping: waiting for the clients to disconnect");
            stopping.linger(Duration::from_secs(linger_seconds)).await;
        }
        tracing::info!("stopping: transactions may finish");
        stopping.shutdown();
    });
    let served = peers.superseded().run_until_cancelled(serve_router(router, upkeep, listener)).await;
    freshen.abort();
    proving.abort();
    served.unwrap_or_else(|| {
        if stop.is_cancelled() { Ok(()) } else { Err(crate::restart::for_new_epoch(&peers)) }
    })
}

/// Shows again and again that the cells answer.
async fn prove(db: Db, readiness: Arc<Readiness>) {
    loop {
        match tokio::time::timeout(FRESHEN_EVERY, registry::cluster(&db)).await {
            Ok(Ok(_)) => readiness.proved(),
            Ok(Err(error)) => tracing::warn!(%error, "the system domicile does not answer"),
            Err(_) => tracing::warn!("the system domicile does not answer in time"),
        }
        runtime::beat::tick(FRESHEN_EVERY).await;
    }
}

/// Waits until a cell of a complete cluster answers; `None`: asked to stop before.
async fn wait_for_cells(
    dialer: &Dialer,
    join: &[String],
    stop: &CancellationToken,
) -> anyhow::Result<Option<wire::StatusReply>> {
    let mut said = false;
    loop {
        for address in &remote::resolve(join).await {
            let asked = async { AdminClient::connect(dialer, address, remote::ASK).await?.status().await };
            match asked.await {
                Ok(status) if !status.cluster_version.is_empty() => {
                    registry::compatible(registry::binary_version(), &status.cluster_version)
                        .map_err(anyhow::Error::msg)?;
                    return Ok(Some(status));
                }
                Ok(_) => tracing::debug!(address, "the cell is not part of a complete cluster yet"),
                Err(error) => tracing::debug!(address, %error, "the cell does not answer"),
            }
        }
        if !said {
            tracing::info!("waiting for a cell of an initialised cluster");
            said = true;
        }
        tokio::select! {
            biased;
            () = stop.cancelled() => return Ok(None),
            () = tokio::time::sleep(ASK_AGAIN) => {}
        }
    }
}
