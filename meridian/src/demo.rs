//! `meridian demo`: a whole database in one process. Three or four regions, each with three cells and a router. The data
//! is stored in a directory and survives a restart.

use crate::consoles::ConsolePort;
use crate::domiciles::CatalogDomiciles;
use crate::faults::LocalFaults;
use crate::health::{self, Readiness};
use crate::local::{LocalCluster, Place};
use crate::local_relays::LocalRelays;
use crate::residency::DemoReports;
use crate::sample::Layout;
use crate::traffic::Counted;
use crate::{load_history, sample, sql, wan};
use anstream::println;
use anyhow::Context;
use clap::Args;
use control::driver;
use kv::{DomicileDescriptor, DomicileId};
use router::{Router, RouterOptions};
use schema::{SeedOptions, seed};
use serde::{Deserialize, Serialize};
use std::fs::{File, TryLockError};
use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio_util::sync::{CancellationToken, DropGuard};

const ZONES: [&str; 3] = ["a", "b", "c"];
const DATABASE: &str = "app";
const USER: &str = "root";
/// Length of the generated password: 24 letters and digits, 142 bits.
const PASSWORD_CHARS: usize = 24;
/// A slower upgrade continues while the routers serve.
const UPGRADE_WAIT_MAX: Duration = Duration::from_secs(30);

#[derive(Args)]
pub struct Options {
    /// Where the data is stored: one folder for each region and cell
    #[arg(long, default_value = "meridian-data")]
    data_dir: PathBuf,
    /// SQL address of the first region's router; the others follow on the next ports
    #[arg(long, default_value = "127.0.0.1:26257")]
    listen_sql: SocketAddr,
    /// Address for /metrics, /healthz and /readyz; port 0 picks a free one
    #[arg(long, default_value = "127.0.0.1:26280")]
    listen_http: SocketAddr,
    /// Address of the first region's console; the others follow on the next ports. Beyond loopback it speaks TLS
    /// [default: 127.0.0.1:26281, or free ports if those are taken or --listen-http has another port]
    #[arg(long)]
    listen_console: Option<SocketAddr>,
    /// Run frankfurt, paris, dublin and virginia. The sample's European rows stay in the first three, and survive the loss of one
    #[arg(long)]
    super_region: bool,
    /// Do not load the sample tables into a new database
    #[arg(long)]
    no_sample: bool,
    /// The version of PostgreSQL that a new demo presents; later databases inherit it
    #[arg(long, value_name = "15|18", default_value = "15")]
    postgres_version: datum::PostgresVersion,
    /// Do not let a new demo back itself up; one without the sample never does
    #[arg(long)]
    no_backup: bool,
    /// Keep the sample shop busy in all regions, so that there is something to see
    #[arg(long, conflicts_with = "no_sample")]
    load: bool,
    /// Whether the routers analyse tables in the background
    #[arg(long, value_name = "on|off", env = "MERIDIAN_AUTO_ANALYZE", default_value = "on", hide_possible_values = true,
        action = clap::ArgAction::Set, value_parser = clap::builder::BoolishValueParser::new())]
    auto_analyze: bool,
    /// Memory that the process may take, in bytes, a quarter of it for queries; 0: the limit of its container, if it has one
    #[arg(long, value_name = "BYTES", default_value_t = 0)]
    memory: u64,
    /// Round trip between regions, in milliseconds: as if they lay that far apart
    #[arg(long, value_name = "MS", default_value_t = 0,
        value_parser = clap::value_parser!(u64).range(..=wan::ROUND_TRIP_MS_MAX))]
    wan_ms: u64,
    /// For tests only: appends every message to another region to this file, WITH THE ROWS IN IT, before it is encrypted
    #[arg(long, value_name = "FILE", hide = true)]
    tap_file: Option<PathBuf>,
    /// For tests only: ranges of more bytes are cut in two
    #[arg(long, value_name = "BYTES", hide = true)]
    split_bytes: Option<u64>,
    /// For tests only: allows for clocks that differ by so many milliseconds, as a cluster of several machines does
    #[arg(long, value_name = "MS", hide = true, value_parser = clap::value_parser!(u64).range(..=500))]
    max_offset_ms: Option<u64>,
}

/// What the demo remembers beside the stores.
#[derive(Serialize, Deserialize)]
struct Remembered {
    password: String,
    /// The sample was loaded, or not wanted.
    sampled: bool,
    /// It has what `Layout::to_try` asks for.
    #[serde(default)]
    to_try: bool,
    /// The directory that the location of its backups names. That follows when the directory is moved.
    #[serde(default)]
    backups_in: Option<PathBuf>,
}

/// Runs until `stop`.
///
/// # Errors
/// The directory is in use or damaged, an address is taken, the cluster does not start.
pub async fn run(options: Options, stop: CancellationToken) -> anyhow::Result<()> {
    cell::store::make_private_directory(&options.data_dir)
        .with_context(|| format!("cannot make the data directory {}", options.data_dir.display()))?;
    let _lock = lock(&options.data_dir)?;
    let layout = choose_layout(&options)?;

    // Addresses first: a taken port is found before anything is made.
    let (mut listeners, mut consoles) = (Vec::new(), Vec::new());
    for (i, region) in (0u16..).zip(layout.regions.iter().copied()) {
        let port = match options.listen_sql.port() {
            0 => 0,
            first => first.checked_add(i).context("--listen-sql: the ports that follow exceed 65535")?,
        };
        let address = SocketAddr::new(options.listen_sql.ip(), port);
        let listener = TcpListener::bind(address).await.with_context(|| {
            format!("cannot listen on {address} for region {region}; choose another --listen-sql")
        })?;
        listeners.push((region, listener));
        consoles.push(ConsolePort::of_demo(options.listen_console, options.listen_http, i).await?);
    }
    tokio::select! {
        biased;
        () = stop.cancelled() => Ok(()),
        started = start(&options, layout, listeners, stop.clone()) => started?.serve(consoles, stop).await,
    }
}

/// A directory keeps the regions that it was created with.
fn choose_layout(options: &Options) -> anyhow::Result<&'static Layout> {
    let is_stored =
        |layout: &Layout| layout.regions.iter().any(|region| options.data_dir.join(region).exists());
    if is_stored(&sample::CONTINENTS) {
        anyhow::ensure!(
            !options.super_region,
            "{} holds a demo with other regions; choose a new --data-dir for --super-region",
            options.data_dir.display()
        );
    } else if options.super_region || is_stored(&sample::SUPER_REGION) {
        return Ok(&sample::SUPER_REGION);
    }
    Ok(&sample::CONTINENTS)
}

/// Holds the directory for this process.
fn lock(dir: &Path) -> anyhow::Result<File> {
    let path = dir.join("DEMO_LOCK");
    let mut file = File::options()
        .create(true)
        .read(true)
        .write(true)
        .truncate(false)
        .open(&path)
        .with_context(|| format!("cannot open {}", path.display()))?;
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            let holder = std::fs::read_to_string(&path).unwrap_or_default();
            anyhow::bail!(
                "{} is in use by another demo (process {}); stop it, or choose another --data-dir",
                dir.display(),
                holder.trim()
            );
        }
        Err(TryLockError::Error(e)) => {
            return Err(e).with_context(|| format!("cannot lock {}", path.display()));
        }
    }
    file.set_len(0)?;
    writeln!(file, "{}", std::process::id())?;
    Ok(file)
}

struct Running {
    layout: &'static Layout,
    cluster: Arc<LocalCluster>,
    routers: Vec<(&'static str, Router, TcpListener)>,
    background: Vec<tokio::task::JoinHandle<()>>,
    password: String,
    /// Whether it shows what to try.
    to_try: bool,
    http: SocketAddr,
    readiness: Arc<Readiness>,
    /// Probes are answered until the end.
    _closing: DropGuard,
}

/// All cells and routers are in this process, so none of an older release is left. The upgrade may wait for a prepared transaction,
/// which only a client can end.
async fn finish_upgrade(cluster: &LocalCluster) -> anyhow::Result<()> {
    let db = cluster.home();
    let upgrade = tokio::spawn(async move { crate::upgrade::open_catalog(&db).await });
    let Ok(joined) = tokio::time::timeout(UPGRADE_WAIT_MAX, upgrade).await else {
        println!("the upgrade continues in the background; end any transactions in pg_prepared_xacts");
        return Ok(());
    };
    joined?.context("the upgrade was not finished")
}

async fn start(
    options: &Options,
    layout: &'static Layout,
    listeners: Vec<(&'static str, TcpListener)>,
    stop: CancellationToken,
) -> anyhow::Result<Running> {
    let places: Vec<Place> = layout
        .regions
        .iter()
        .flat_map(|region| {
            ZONES.map(|z| Place { region: (*region).to_owned(), zone: format!("{region}-{z}") })
        })
        .collect();
    println!("starting {} cells in {}", places.len(), options.data_dir.display());
    tables::policy::keep_compiled_in(options.data_dir.join(sql::POLICY_CACHE));
    let cluster = Arc::new(match options.max_offset_ms {
        Some(ms) => {
            LocalCluster::start_with_offset(&options.data_dir, &places, options.split_bytes, ms).await?
        }
        None => LocalCluster::start(&options.data_dir, &places, options.split_bytes).await?,
    });
    let path = options.data_dir.join("demo.json");
    let mut remembered = match std::fs::read(&path) {
        Ok(bytes) => {
            serde_json::from_slice(&bytes).with_context(|| format!("{} is damaged", path.display()))?
        }
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Remembered {
            password: generate_password(),
            sampled: options.no_sample,
            to_try: false,
            backups_in: None,
        },
        Err(e) => return Err(e).with_context(|| format!("cannot read {}", path.display())),
    };
    remember(&path, &remembered)?;
    make_database(&cluster, &remembered.password, options.postgres_version).await?;
    finish_upgrade(&cluster).await?;

    let tls = sql::self_signed_tls()?;
    let reports = DemoReports::open(&cluster, &options.data_dir)?;
    let relays = LocalRelays::new(cluster.local_cells()(), cluster.peers.traffic().clone());
    let memory_bytes = crate::memory::settle(options.memory, crate::memory::CELL_BYTES_MIN);
    let query_memory = crate::queries::shared_memory(memory_bytes / 4);
    crate::queries::follow_memory(memory_bytes, 4);
    let mut routers = Vec::new();
    let mut background = Vec::new();
    for ((region, listener), id) in listeners.into_iter().zip(1u64..) {
        let parts = sql::Parts {
            db: cluster.db(region),
            domiciles: Arc::new(CatalogDomiciles {
                domiciles: cluster.domiciles(),
                driven_cells: Some(cluster.local_cells()),
            }),
            local_cells: Some(cluster.local_cells()),
            traffic: Counted::Here(cluster.peers.traffic().clone()),
            relays: relays.seen_from(region),
            backup_sites: backup::SiteAccess::Available,
            spill_directory: Some(options.data_dir.join(region).join("spill")),
            query_memory: query_memory.clone(),
            cell_purges: reports.purger(&cluster, region)?,
        };
        let router_options = RouterOptions {
            router_id: id,
            region: region.to_owned(),
            tls: Some(tls.clone()),
            auto_analyze: options.auto_analyze,
            residency: Some(reports.reporter(&cluster, region)?),
            faults: Some(Arc::new(LocalFaults {
                peers: cluster.peers.clone(),
                cells: cluster.cells.clone(),
                runtime: tokio::runtime::Handle::current(),
            })),
            ..Default::default()
        };
        let (router, upkeep) = sql::router(parts, router_options);
        background.push(tokio::spawn(upkeep));
        routers.push((region, router, listener));
    }
    let cells = cluster.cells.values().cloned().collect();
    background.push(runtime::watch::spawn(
        "placement",
        driver::run_here(cells, cluster.home(), cluster.local_cells()),
    ));
    background.push(runtime::watch::spawn("idle ranges", cluster.tend_idle_ranges()));
    for cell in cluster.cells.values() {
        background.push(runtime::watch::spawn("load history", load_history::record_cell(cell.clone(), None)));
    }
    let registries =
        crate::metrics::of_demo(&cluster, routers.iter().map(|(name, router, _)| (*name, router)))?;
    let readiness = Readiness::new("starting", stop.clone());
    let (shown, closing) = (readiness.clone(), CancellationToken::new());
    let ready = Arc::new(move || shown.check());
    let http = health::serve(options.listen_http, registries, ready, closing.clone()).await?;
    let wants_backups = !remembered.sampled && !options.no_backup;
    if !remembered.sampled {
        // Over its own protocol, as any client would.
        let (_, router, listener) = &routers[0];
        sample::load(router, listener.local_addr()?, &remembered.password, layout)
            .await
            .context("the sample was not loaded")?;
        (remembered.sampled, remembered.to_try) = (true, true);
        remember(&path, &remembered)?;
    }
    let data_dir = std::fs::canonicalize(&options.data_dir)?;
    if wants_backups || remembered.backups_in.as_ref().is_some_and(|earlier| *earlier != data_dir) {
        let (_, router, listener) = &routers[0];
        match sample::back_up(router, listener.local_addr()?, &remembered.password, &data_dir, layout).await {
            Ok(()) => {
                let sites: Vec<&str> = layout.backup_sites.iter().map(|(_, name)| *name).collect();
                println!("backups are written to {}/{{{}}}/backup", data_dir.display(), sites.join(","));
                remembered.backups_in = Some(data_dir);
                remember(&path, &remembered)?;
            }
            Err(error) => println!("the demo makes no backups: {error:#}"),
        }
    }
    wan::apply(cluster.peers.traffic(), options.wan_ms, options.tap_file.as_deref())?;
    let Remembered { password, to_try, .. } = remembered;
    if options.load {
        anyhow::ensure!(to_try, "--load needs the sample, which this demo lacks; choose a new --data-dir");
        let gateways =
            routers.iter().map(|(region, _, listener)| listener.local_addr().map(|at| (*region, at)));
        let load = crate::demo_load::run(gateways.collect::<Result<_, _>>()?, password.clone());
        background.push(tokio::spawn(async move { stop.run_until_cancelled(load).await.unwrap_or(()) }));
    }
    let _closing = closing.drop_guard();
    Ok(Running { layout, cluster, routers, background, password, to_try, http, readiness, _closing })
}

/// Writes what must survive; readable by its owner only, since it holds a password.
fn remember(path: &Path, remembered: &Remembered) -> anyhow::Result<()> {
    use std::os::unix::fs::OpenOptionsExt;
    let scratch = path.with_extension("json.new");
    let place = || format!("cannot write {}", scratch.display());
    let mut file = File::options()
        .create(true)
        .write(true)
        .truncate(true)
        .mode(0o600)
        .open(&scratch)
        .with_context(place)?;
    file.write_all(&serde_json::to_vec_pretty(remembered)?).with_context(place)?;
    file.sync_all().with_context(place)?;
    std::fs::rename(&scratch, path).with_context(|| format!("cannot replace {}", path.display()))
}

fn generate_password() -> String {
    use rand::RngExt;
    const ALPHABET: &[u8] = b"ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz23456789";
    let mut rng = rand::rng();
    (0..PASSWORD_CHARS).map(|_| char::from(ALPHABET[rng.random_range(0..ALPHABET.len())])).collect()
}

/// Makes the first database unless it is there: a start that was stopped half way is taken up again.
pub async fn make_database(
    cluster: &Arc<LocalCluster>,
    password: &str,
    postgres_version: datum::PostgresVersion,
) -> anyhow::Result<()> {
    let db = cluster.home();
    if db.get(catalog::reserved::catalog_version_key()).await?.is_some() {
        return Ok(());
    }
    let domicile: DomicileId = cluster
        .domiciles()
        .make_domicile(DomicileDescriptor::anywhere(format!("{DATABASE}/primary")))
        .await?;
    let options = SeedOptions {
        database: DATABASE.to_owned(),
        user: USER.to_owned(),
        verifier: router::make_verifier(password),
        domicile,
        postgres_version,
    };
    seed(&db, &options).await.map_err(|e| anyhow::anyhow!("the catalog was not made: {}", e.0.message))?;
    Ok(())
}

impl Running {
    async fn serve(self, consoles: Vec<ConsolePort>, stop: CancellationToken) -> anyhow::Result<()> {
        println!("\nMeridian is ready. Paste one of these:\n");
        for (region, _, listener) in &self.routers {
            let address = listener.local_addr()?;
            println!(
                "  {region:<9} psql 'postgresql://{USER}:{}@{address}/{DATABASE}?sslmode=require'",
                self.password
            );
        }
        println!("\nOr open the console of a region. Each link logs in once:\n");
        let tls = sql::self_signed_tls()?;
        for ((region, router, _), port) in self.routers.iter().zip(consoles) {
            let (user, database) = (USER.to_owned(), DATABASE.to_owned());
            let credentials = console::Credentials { user, database, password: self.password.clone() };
            println!("  {region:<9} {}", port.serve_demo(router, tls.clone(), credentials, stop.clone()));
        }
        if self.to_try {
            println!("\nTry, in {}:\n", self.layout.try_in);
            for (sql, shows) in self.layout.to_try {
                println!("  -- {shows}\n  {sql}");
            }
        }
        println!("\nmetrics on http://{}/metrics; Ctrl-C stops\n", self.http);
        let mut serving = Vec::new();
        let mut handles = Vec::new();
        for (region, router, listener) in self.routers {
            handles.push(router.clone());
            serving.push(runtime::watch::spawn("sql listener", async move {
                if let Err(error) = router.serve(listener).await {
                    runtime::watch::died("sql listener", format_args!("in {region}: {error}"));
                }
            }));
        }
        self.readiness.lasts();
        stop.cancelled().await;
        println!("stopping: transactions may finish");
        handles.iter().for_each(Router::shutdown);
        for task in serving {
            // A panic in a listener was logged when it happened.
            drop(tokio::time::timeout(Duration::from_secs(15), task).await);
        }
        for task in self.background {
            task.abort();
        }
        self.cluster.shutdown().await;
        println!("stopped");
        Ok(())
    }
}
