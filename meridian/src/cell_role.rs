//! `meridian cell`: a storage process; with --listen-sql it carries a router too.

use crate::clients::ClientOptions;
use crate::clock::ClockOptions;
use crate::consoles::ConsolePort;
use crate::domiciles::CatalogDomiciles;
use crate::health::{self, Readiness};
use crate::load_history::{self, OwnLinks};
use crate::own_relay::OwnRelay;
use crate::proxied::ProxiedPorts;
use crate::residency::{DiskAttester, Purger, Reporter};
use crate::traffic::{Counted, Meter};
use crate::wiring::{CellSettings, SqlCatalog};
use crate::{cell_tasks, faults, metrics, remote, sql, store, wan};
use anyhow::Context;
use backup::SiteAccess;
use cell::{
    columnar::ColumnarLimits,
    injected::InjectedFaults,
    log::LogOptions,
    node::Blocking,
    node::SplitSizes,
    server::{CellServer, Relay, accept},
    store::StoreOptions,
};
use clap::Args;
use control::{Node, NodeOptions, NodeParts, driver, identity::Stores, view::View};
use kv::{Bytes, StoreId};
use prometheus::Registry;
use proto::{Dialer, Peers, TlsFiles, Traffic};
use router::{Router, RouterOptions, backends::RelayCell};
use runtime::SystemEntropy;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::{net::TcpListener, task::JoinSet};
use tokio_util::sync::CancellationToken;

/// Between two looks whether the cluster is complete.
const ASK_AGAIN: Duration = Duration::from_millis(500);
/// What a cell takes of `--memory` before any cache: threads, connections, and requests that are under way.
const FIXED_BYTES: u64 = 96 << 20;
/// What columnar copies may take of the memory of a cell that has no bound.
const COLUMNAR_BYTES_USUAL: u64 = 1 << 30;

/// `meridian cell`: runs one, unless a subcommand says otherwise.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct Command {
    #[command(subcommand)]
    task: Option<cell_tasks::Task>,
    #[command(flatten)]
    cell: Option<Options>,
}

/// Does what the command line says.
///
/// # Errors
/// By the task.
pub async fn command(command: Command, stop: CancellationToken) -> anyhow::Result<()> {
    match (command.task, command.cell) {
        (Some(task), _) => cell_tasks::run(task).await,
        (None, Some(options)) => run(options, stop).await,
        (None, None) => anyhow::bail!("nothing to do: see `meridian cell --help`"),
    }
}

// clap leaves the group of a struct with a flattened field empty, and `Command::cell` would then always be `None`.
#[derive(Args)]
#[group(args = ["store"])]
pub struct Options {
    /// Directory of the store; an empty one becomes a new store
    #[arg(long)]
    store: PathBuf,
    /// Address for other cells and routers; port 0 picks a free one
    #[arg(long, default_value = "0.0.0.0:26300")]
    listen: SocketAddr,
    /// host:port at which others reach it; without it the address that it listens on
    #[arg(long)]
    advertise: Option<String>,
    /// Where it stands, such as eu-west
    #[arg(long)]
    region: String,
    /// Failure domain within the region
    #[arg(long)]
    zone: String,
    /// The kind of the store's volume, such as a Kubernetes storage class; residency reports repeat it, unchecked
    #[arg(long, value_name = "NAME", env = "MERIDIAN_STORAGE_CLASS")]
    storage_class: Option<String>,
    /// Addresses of some cells, itself among them or not, separated by commas
    #[arg(long, value_delimiter = ',', required = true)]
    join: Vec<String>,
    /// Directory with ca.crt, node.crt and node.key of a cell
    #[arg(long)]
    certs: PathBuf,
    /// Carries a router that listens here
    #[arg(long, env = "MERIDIAN_CELL_LISTEN_SQL")]
    listen_sql: Option<SocketAddr>,
    /// That router leaves backups, restores and subscriptions to other routers, so it needs no access to backup sites
    #[arg(long, env = "MERIDIAN_NO_BACKUPS")]
    no_backups: bool,
    /// Address for browsers: that router serves the console there, over TLS with the certificate that SQL clients see
    #[arg(long, requires = "listen_sql")]
    listen_console: Option<SocketAddr>,
    /// Address for /metrics, /healthz and /readyz
    #[arg(long)]
    listen_http: Option<SocketAddr>,
    /// Bound between the clocks of any two processes; the same for all cells of a cluster, and at most 1500
    #[arg(long, default_value_t = 250, value_parser = clock_offset_ms)]
    max_offset_ms: u64,
    /// How long transactions may take after a request to stop, in seconds
    #[arg(long, default_value_t = 10)]
    drain_timeout: u64,
    #[command(flatten)]
    clients: ClientOptions,
    #[command(flatten)]
    clock: ClockOptions,
    /// Room that must be left on the disk: below it writes are refused, and an alarm comes at twice as much
    /// [default: 512, or a quarter of a disk below 2 GiB]
    #[arg(long, value_name = "MIB")]
    disk_reserve: Option<u64>,
    /// Memory that the process may take, in bytes, about half of it for caches and unsaved rows, a quarter for queries, an eighth
    /// for index builds, an eighth for columnar replicas (a third in a columnar cell); 0: the limit of its container, if it has one
    #[arg(long, value_name = "BYTES", default_value_t = 0)]
    memory: u64,
    /// CPU that is reserved for this cell on a shared machine, in thousandths of a core; its load is measured against this
    #[arg(long, value_name = "MILLICORES", env = "MERIDIAN_CPU_REQUEST", value_parser = clap::value_parser!(u32).range(1..))]
    cpu_request: Option<u32>,
    /// How long replaced rows can still be read (AS OF, long transactions) before their space is given back, in seconds; at least 600
    #[arg(long, value_name = "SECONDS", default_value_t = 14_400,
        value_parser = clap::value_parser!(u64).range(cell::node::collect::AFTER_MIN.as_secs()..))]
    collect_after: u64,
    /// Small neighbouring ranges merge when both have been nearly unused for so many seconds; the same for all cells
    #[arg(long, value_name = "SECONDS", default_value_t = cell::node::MERGE_AFTER.as_secs(),
        value_parser = clap::value_parser!(u64).range(1..))]
    merge_after: u64,
    /// After so many seconds of silence a cell's replicas are made anew on others
    #[arg(long, value_name = "SECONDS", default_value_t = 300)]
    lost_after: u64,
    /// Votes for databases that survive a region and keeps their log, but not their rows; for a small third region
    #[arg(long)]
    witness: bool,
    /// Keeps the cell for the tables that ask for this class; a cell of the class `columnar` keeps columnar replicas, and never votes
    #[arg(long, value_name = "NAME", value_parser = class_name, conflicts_with = "witness")]
    class: Option<String>,
    /// The disk space that columnar replicas may use [default: a quarter of the disk, or half in a columnar cell]
    #[arg(long, value_name = "MIB")]
    columnar_disk: Option<u64>,
    /// Replicas that may move at once in the cluster, or for each 16 cells of a large one, and eight times as many for ranges that lack a replica; the same for all cells
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=1_024))]
    changes_max: u16,
    /// The most data that the cell sends each second to create replicas on other cells
    #[arg(long, value_name = "MIB", default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..))]
    snapshot_rate: u32,
    /// Pause between two passes that check all files of rows against their checksums, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 86_400, value_parser = clap::value_parser!(u32).range(1..))]
    scrub_every: u32,
    /// Pause between two passes that compare the replicas of the ranges that the cell leads, in seconds; 0 turns them off
    #[arg(long, value_name = "SECONDS", default_value_t = 86_400)]
    compare_every: u32,
    /// Ranges with more bytes than this are cut in two; for tests
    #[arg(long, value_name = "BYTES", hide = true)]
    split_bytes: Option<u64>,
    /// Round trip between regions, in milliseconds: as if they lay that far apart
    #[arg(long, value_name = "MS", default_value_t = 0, hide = true,
        value_parser = clap::value_parser!(u64).range(..=wan::ROUND_TRIP_MS_MAX))]
    wan_ms: u64,
    /// For tests only: appends every message to another region to this file, WITH THE ROWS IN IT, before it is encrypted
    #[arg(long, value_name = "FILE", hide = true)]
    tap_file: Option<PathBuf>,
}

fn clock_offset_ms(text: &str) -> Result<u64, String> {
    use cell::replica::lease::CLOCK_OFFSET_MS_MAX;
    match text.parse::<u64>().map_err(|error| error.to_string())? {
        offset_ms @ ..=CLOCK_OFFSET_MS_MAX => Ok(offset_ms),
        _ => Err(format!(
            "a lease must outlast two offsets; synchronise the clocks and choose at most {CLOCK_OFFSET_MS_MAX}"
        )),
    }
}

fn class_name(text: &str) -> Result<String, String> {
    use kv::wishes::{CLASS_BYTES_MAX, is_class_name};
    match is_class_name(text) {
        true => Ok(text.to_owned()),
        false => {
            Err(format!("a class has 1 to {CLASS_BYTES_MAX} lower-case letters, digits and inner hyphens"))
        }
    }
}

impl Options {
    fn is_columnar(&self) -> bool {
        self.class.as_deref() == Some(kv::wishes::COLUMNAR_CLASS)
    }

    /// The sizes of the store for a bound of memory. A columnar cell seldom reads rows.
    fn store_sizes(&self) -> impl Fn(u64) -> StoreOptions + Send + use<> {
        let parts = if self.is_columnar() { 4 } else { 2 };
        move |bound: u64| StoreOptions::within(bound.saturating_sub(FIXED_BYTES) / parts)
    }

    /// The limits of columnar copies for a bound of memory.
    fn columnar_limits(&self, disk_bytes: u64) -> impl Fn(u64) -> ColumnarLimits + Send + use<> {
        let (memory_part, disk_part) = if self.is_columnar() { (3, 2) } else { (8, 4) };
        let files_bytes =
            self.columnar_disk.map_or(disk_bytes / disk_part, |mib| mib.saturating_mul(1 << 20));
        move |bound: u64| match bound {
            0 => ColumnarLimits::within(COLUMNAR_BYTES_USUAL, files_bytes),
            _ => ColumnarLimits::within(bound.saturating_sub(FIXED_BYTES) / memory_part, files_bytes),
        }
    }
}

/// Runs until `stop`.
///
/// # Errors
/// The store, an address or the certificates cannot be used, or the cell does not fit the cluster.
pub async fn run(mut options: Options, stop: CancellationToken) -> anyhow::Result<()> {
    anyhow::ensure!(
        !cfg!(target_os = "macos"),
        "a cell cannot make commits durable on macOS, whose fsync does not reach the disk: run it on Linux, or try `meridian demo`"
    );
    if options.clients.allow_faults && stop.run_until_cancelled(faults::stay_down()).await.is_none() {
        return Ok(());
    }
    options.memory = crate::memory::settle(options.memory, crate::memory::CELL_BYTES_MIN);
    let (dialer, tls) = remote::dialer(&options.certs)?;
    tls.claims().may_stand_in(&options.region).context("--region does not fit --certs")?;
    let traffic = Traffic::default();
    wan::apply(&traffic, options.wan_ms, options.tap_file.as_deref())?;
    let dialer = dialer.within(&options.region, traffic.clone());
    let bind = |address: SocketAddr, flag: &'static str| async move {
        TcpListener::bind(address)
            .await
            .with_context(|| format!("cannot listen on {address}; choose another {flag}"))
    };
    let listener = bind(options.listen, "--listen").await?;
    let address = match &options.advertise {
        Some(address) => address.clone(),
        None => listener.local_addr()?.to_string(),
    };
    let sql_listener = match options.listen_sql {
        Some(address) => Some(bind(address, "--listen-sql").await?),
        None => None,
    };
    let console = ConsolePort::bind_if_wanted(options.listen_console).await?;
    anyhow::ensure!(
        sql_listener.is_some() || !options.clients.proxied.has_ports(),
        "a cell serves load balancers only with --listen-sql"
    );
    let proxied = options.clients.proxied.bind().await?;
    let sql_address = match &sql_listener {
        Some(listener) => listener.local_addr()?.to_string(),
        None => String::new(),
    };
    cell::store::make_private_directory(&options.store)
        .with_context(|| format!("cannot make --store {}", options.store.display()))?;
    tables::policy::keep_compiled_in(options.store.join(sql::POLICY_CACHE));
    let disk_bytes = cell::store::room_at(&options.store)?.total_bytes;
    let stores = open_store(&options, disk_bytes)?;
    crate::queries::follow_memory(options.memory, 4);
    let node = Node::new(
        NodeOptions {
            address: address.clone(),
            sql_address,
            region: options.region.clone(),
            zone: options.zone.clone(),
            join: options.join.clone(),
            max_offset_ms: options.max_offset_ms,
            is_witness: options.witness,
            class: options.class.clone().unwrap_or_default(),
        },
        node_parts(&options, dialer, stores, disk_bytes, stop.clone()),
    );
    node.attest_by(DiskAttester::new(
        node.db.clone(),
        &options.region,
        options.storage_class.clone(),
        &options.store,
        tls.clone(),
        traffic.clone(),
    ));
    let (metrics, closing) = (Registry::new(), CancellationToken::new());
    metrics.register(Box::new(Meter::new(traffic)?))?;
    let readiness = Readiness::new("starting", stop.clone());
    if let Some(address) = options.listen_http {
        let ready = ready(node.clone(), readiness.clone());
        let bound = health::serve(address, vec![metrics.clone()], ready, closing.clone()).await?;
        tracing::info!(address = %bound, "serving metrics");
    }
    let place = || options.store.display().to_string();
    let resumed = node.remember().await.with_context(place)?;
    let relay = Relay::default();
    let server = CellServer {
        kv: node.clone(),
        raft: node.clone(),
        admin: node.clone(),
        peers: node.peers.clone(),
        callers: node.callers.clone(),
        clock: node.clock.clone(),
        relay: relay.clone(),
    };
    let served = server.serve(accept(listener, Some(tls.clone())), closing.clone());
    let server = runtime::watch::spawn("cell server", async {
        served.await.inspect_err(|why| runtime::watch::died("cell server", why))
    });
    tracing::info!(address, resumed, "listening");

    let outcome = async {
        if resumed {
            node.resume().await.with_context(place)?;
        }
        let sql = sql_listener.map(|listener| SqlPorts { listener, console, proxied, relay });
        live(&node, &options, sql, &tls, &metrics, &readiness, &stop).await
    };
    let outcome = node.peers.superseded().run_until_cancelled(outcome).await;
    tracing::info!("stopping");
    let stopped = node.shutdown().await;
    closing.cancel();
    match server.await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::warn!(error, "the listener did not close well"),
        Err(error) => tracing::warn!(%error, "the listener did not close well"),
    }
    if outcome.is_none() && !stop.is_cancelled() {
        return Err(crate::restart::for_new_epoch(&node.peers));
    }
    outcome.unwrap_or(Ok(())).and(stopped.map_err(Into::into))
}

/// Opens the store, whose caches then follow the bound of memory.
fn open_store(options: &Options, disk_bytes: u64) -> anyhow::Result<Stores> {
    let store_sizes = options.store_sizes();
    let sizes_for = move |bound: u64| store_sizes(bound).on_disk_of(disk_bytes);
    let log_for = move |bound: u64| LogOptions::on_disk_of(disk_bytes).within(bound / 16);

    let sizes = sizes_for(options.memory).on_cores(runtime::cores::count());
    let (stores, caches) = store::open_resizable(&options.store, &sizes, log_for(options.memory))?;
    crate::memory::on_change(options.memory, move |bound| {
        caches.resize(sizes.row_cache_bytes_for(&sizes_for(bound)), log_for(bound).cache_bytes);
    });
    Ok(stores)
}

fn follow_columnar_limits(node: &Arc<Node>, options: &Options, disk_bytes: u64) {
    let (node, limits_for) = (Arc::downgrade(node), options.columnar_limits(disk_bytes));
    crate::memory::on_change(options.memory, move |bound| {
        if let Some(cell) = node.upgrade().as_deref().and_then(Node::cell) {
            cell.set_columnar_limits(limits_for(bound));
        }
    });
}

/// Wires the machine and SQL to the seams of the control plane.
fn node_parts(
    options: &Options,
    dialer: Dialer,
    stores: Stores,
    disk_bytes: u64,
    stop: CancellationToken,
) -> NodeParts {
    let injected = options.clients.allow_faults.then(|| Arc::new(InjectedFaults::of_process(faults::crash)));
    let clock = options.clock.start(options.max_offset_ms, injected.clone());
    let peers = Peers::new(dialer.clone(), StoreId(0), Bytes::new());
    NodeParts {
        network: remote::network(peers, &options.region, clock.clone()),
        clock,
        entropy: Arc::new(SystemEntropy),
        stores,
        blocking: Blocking::Threads,
        catalog: Arc::new(SqlCatalog { dialer, databases: Default::default() }),
        policies: Arc::new(CellSettings {
            injected,
            scrub_every: Duration::from_secs(options.scrub_every.into()),
            changes_max: options.changes_max.into(),
            snapshot_bytes_per_second: u64::from(options.snapshot_rate) << 20,
            disk_reserve_bytes: options
                .disk_reserve
                .map_or(cell::node::reserve::on_disk_of(disk_bytes), |mib| mib << 20),
            collect_after: Duration::from_secs(options.collect_after),
            merge_after: Duration::from_secs(options.merge_after),
            split_sizes: options.split_bytes.map_or(SplitSizes::on_disk_of(disk_bytes), SplitSizes::all),
            columnar_limits: options.columnar_limits(disk_bytes)(options.memory),
            store: options.store.clone(),
            query_memory: crate::queries::shared_memory(options.memory / 4),
            memory_bytes: options.memory,
        }),
        stop,
    }
}

/// A cell is ready when its replicas have caught up after the start and the registry answers.
fn ready(node: Arc<Node>, readiness: Arc<Readiness>) -> health::Ready {
    Arc::new(move || {
        readiness.check()?;
        if node.has_caught_up() { Ok(()) } else { Err("replicas are catching up".to_owned()) }
    })
}

/// Everything after the start: becoming a member, heartbeats, SQL.
async fn live(
    node: &Arc<Node>,
    options: &Options,
    sql: Option<SqlPorts>,
    tls: &Arc<TlsFiles>,
    metrics: &Registry,
    readiness: &Arc<Readiness>,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    readiness.waits_for("waiting for `meridian init`");
    let cell = tokio::select! {
        biased;
        () = stop.cancelled() => return Ok(()),
        waited = node.wait_for_cluster() => waited?,
    };
    readiness.waits_for("the system domicile has not answered yet");
    follow_columnar_limits(node, options, cell::store::room_at(&options.store)?.total_bytes);
    metrics.register(Box::new(metrics::Cells::new(vec![cell.clone()])?))?;
    readiness.needs_clock(&node.clock);
    metrics::register_clock(metrics, node.clock.clone())?;
    let gauges = metrics::RangeGauges::register(metrics)?;
    let heartbeat_age = metrics::Age::of_heartbeat(metrics)?;
    if let Some(millicores) = options.cpu_request {
        crate::cpu::set_request(millicores);
    }

    // Dropping the set ends its tasks.
    let mut tasks = JoinSet::new();
    let (member, own, readiness) = (node.clone(), cell.clone(), readiness.clone());
    tasks.spawn(runtime::watch::watched("heartbeat", async move {
        let on_heartbeat = || {
            readiness.proved();
            heartbeat_age.reset();
        };
        Err(member.keep_registered(&own, &crate::cpu::percent, &on_heartbeat).await)
    }));
    let (member, own) = (node.clone(), cell.clone());
    tasks.spawn(runtime::watch::watched("idle ranges", async move {
        member.tend_idle_ranges(&own, control::removal::GRACE).await;
        Ok(())
    }));
    if options.compare_every > 0 {
        let (own, every) = (cell.clone(), Duration::from_secs(options.compare_every.into()));
        tasks.spawn(runtime::watch::watched("replica comparison", async move {
            own.compare_periodically(every).await;
            Ok(())
        }));
    }
    let links = OwnLinks { traffic: node.peers.dialer().traffic().clone(), region: options.region.clone() };
    let load = load_history::record_cell(cell.clone(), Some(links));
    tasks.spawn(runtime::watch::watched("load history", async move {
        load.await;
        Ok(())
    }));
    let (db, own, lost_after) = (node.db.clone(), cell.clone(), Duration::from_secs(options.lost_after));
    tasks.spawn(runtime::watch::watched("placement driver", async move {
        let observe = |view: Option<&View>| match view {
            Some(view) => gauges.set(view),
            None => gauges.clear(),
        };
        driver::run(&own, &db, lost_after, &observe).await;
        Ok(())
    }));

    let sql = async {
        match sql {
            Some(ports) => serve_sql(node, options, ports, tls, metrics, stop).await,
            None => {
                stop.cancelled().await;
                Ok(())
            }
        }
    };
    tokio::select! {
        Some(ended) = tasks.join_next() => Ok(ended??),
        outcome = sql => outcome,
    }
}

/// Where the router inside a cell hears from clients, and from other routers.
struct SqlPorts {
    listener: TcpListener,
    console: Option<ConsolePort>,
    proxied: ProxiedPorts,
    relay: Relay,
}

async fn serve_sql(
    node: &Arc<Node>,
    options: &Options,
    SqlPorts { listener, console, proxied, relay }: SqlPorts,
    tls: &Arc<TlsFiles>,
    metrics: &Registry,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    while node.cluster().is_none() || node.epoch().is_pending {
        tokio::select! {
            biased;
            () = stop.cancelled() => return Ok(()),
            () = tokio::time::sleep(ASK_AGAIN) => {}
        }
    }

    let store = node.cell().map_or(StoreId(0), |cell| cell.store_id());
    node.db.set_gateway_store(store);
    let cell = RelayCell { store, region: options.region.clone() };
    let parts = sql::Parts {
        db: node.db.clone(),
        domiciles: Arc::new(CatalogDomiciles { domiciles: node.domiciles(), driven_cells: None }),
        local_cells: None,
        traffic: Counted::Everywhere(node.peers.clone()),
        relays: Arc::new(OwnRelay { cell, relay, peers: node.peers.clone() }),
        backup_sites: if options.no_backups { SiteAccess::Unavailable } else { SiteAccess::Available },
        cell_purges: Purger::remote(node.db.clone(), tls.clone(), &node.peers),
        spill_directory: Some(options.store.join(sql::SPILL)),
        query_memory: crate::queries::shared_memory(options.memory / 4),
    };
    let router_options = RouterOptions {
        router_id: store.0,
        region: options.region.clone(),
        drain_timeout: Duration::from_secs(options.drain_timeout),
        residency: Some(Reporter::remote(node.db.clone(), tls.clone(), &node.peers)),
        ..options.clients.router_options(tls.clone(), &node.peers)
    };
    let (router, upkeep) = sql::router(parts, router_options);
    router.services().metrics.register(metrics)?;
    if let Some(console) = console {
        console.serve(&router, tls.clone(), stop.clone());
    }
    proxied.serve(&router, tls, stop);
    let (stopping, stop) = (router.clone(), stop.clone());
    tokio::spawn(async move {
        stop.cancelled().await;
        stopping.shutdown();
    });
    serve_router(router, upkeep, listener).await
}

/// Serves SQL until `router.shutdown()`, with its upkeep beside it.
pub async fn serve_router(
    router: Router,
    upkeep: impl Future<Output = ()> + Send + 'static,
    listener: TcpListener,
) -> anyhow::Result<()> {
    tracing::info!(address = %listener.local_addr()?, "serving SQL");
    let upkeep = tokio::spawn(upkeep);
    let served = router.serve(listener).await.context("the SQL listener stopped");
    upkeep.abort();
    served
}
