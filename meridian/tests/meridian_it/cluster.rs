//! Up to nine cells as processes of their own, by default three in each of three regions. Each process has its own files.

use std::fs::File;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tokio_postgres::Client;

pub const REGIONS: [&str; 3] = ["eu-west", "us-east", "ap-south"];
const ZONES: [&str; 3] = ["a", "b", "c"];
const PASSWORD: &str = "only-for-tests";
/// Until cells that were started answer.
const START: Duration = Duration::from_secs(120);
const ASK_AGAIN: Duration = Duration::from_millis(200);
/// Below those that systems give to whoever does not choose, so that they are still free after a restart.
const PORTS: std::ops::Range<u16> = 10_000..30_000;

struct Cell {
    region: &'static str,
    name: String,
    /// For cells, for SQL, for metrics.
    ports: [u16; 3],
    /// Besides those of the cluster.
    options: Vec<String>,
    child: Option<Child>,
}

/// The cells. Dropping them compares their replicas and kills them, so it must come before their directory is removed.
pub struct Cluster {
    dir: PathBuf,
    cells: Vec<Cell>,
    options: Vec<String>,
}

impl Cluster {
    /// Makes a cluster with a database `app` below `dir`: `data/REGION/CELL`, and `logs` and `taps` with a file for each cell.
    pub async fn create(dir: &Path, options: &[&str]) -> Cluster {
        Cluster::with_regions(dir, &REGIONS.map(|region| (region, ZONES.len())), options).await
    }

    /// As `create`, with the given number of cells in each region, which is at most three.
    pub async fn with_regions(dir: &Path, regions: &[(&'static str, usize)], options: &[&str]) -> Cluster {
        let mut ports = free_ports().into_iter();
        let places = regions
            .iter()
            .flat_map(|&(region, cells)| ZONES.map(|zone| (region, zone)).into_iter().take(cells));
        let cell = |(region, zone)| Cell {
            region,
            name: format!("{region}-{zone}"),
            ports: std::array::from_fn(|_| ports.next().expect("three for each cell")),
            options: Vec::new(),
            child: None,
        };
        let cells = places.map(cell).collect();
        let options = options.iter().map(|o| (*o).to_owned()).collect();
        let mut cluster = Cluster { dir: dir.to_owned(), cells, options };
        for folder in ["certs", "logs", "taps"] {
            std::fs::create_dir_all(dir.join(folder)).expect("a directory");
        }
        let certs = dir.join("certs");
        let text = |path: PathBuf| path.to_str().expect("a path in UTF-8").to_owned();
        let (ca, password) = (text(certs.join("ca")), text(certs.join("password")));
        run(&["certs", "ca", "--dir", &ca]);
        for role in ["cell", "admin"] {
            run(&["certs", "node", "--ca", &ca, "--role", role, "--dir", &text(certs.join(role))]);
        }
        std::fs::write(&password, PASSWORD).expect("a file");
        cluster.start();
        let init = ["init", "--join", &cluster.join(), "--certs", &text(certs.join("admin"))];
        let init = [&init[..], &["--password-file", &password]].concat();
        // It waits for cells that are still starting.
        run(&init);
        cluster
    }

    /// Starts a further cell, in a zone that has its name.
    pub fn add_cell(&mut self, region: &'static str, name: &str, options: &[&str]) {
        let (free, options) = (free_ports(), options.iter().map(|o| (*o).to_owned()).collect());
        let ports = std::array::from_fn(|at| free[at]);
        self.cells.push(Cell { region, name: name.to_owned(), ports, options, child: None });
        self.start_cell(name);
    }

    /// Kills all cells, and starts them again over what they have left.
    pub fn restart(&mut self) {
        self.kill();
        self.start();
    }

    /// Sends a signal, as `kill` names it, to the cell of a zone such as `eu-west-a`.
    pub fn signal(&self, zone: &str, signal: &str) {
        let cell = self.cells.iter().find(|cell| cell.name == zone).and_then(|cell| cell.child.as_ref());
        let pid = cell.expect("a cell that runs").id();
        let kill = format!("kill -{signal} {pid}");
        assert!(Command::new("sh").args(["-c", &kill]).status().expect("a shell").success());

        // The other threads of a process go on until one of them has had its turn and taken the signal.
        let sent = Instant::now();
        while signal == "STOP" && !is_stopped(pid) {
            assert!(sent.elapsed() < START, "{zone} does not stop");
            std::thread::yield_now();
        }
    }

    /// Kills the cell of a zone, such as `us-east-b`.
    pub fn kill_cell(&mut self, name: &str) {
        let cell = self.cells.iter_mut().find(|cell| cell.name == name);
        let mut child = cell.and_then(|cell| cell.child.take()).expect("a cell that runs");
        drop(child.kill());
        drop(child.wait());
    }

    /// Starts a cell again that `kill_cell` has killed.
    pub fn start_cell(&mut self, name: &str) {
        let at = self.cells.iter().position(|cell| cell.name == name && cell.child.is_none());
        let at = at.expect("a cell that does not run");
        self.cells[at].child = Some(self.launch(&self.cells[at], &self.join()));
    }

    pub fn kill(&mut self) {
        for child in self.cells.iter_mut().filter_map(|cell| cell.child.as_mut()) {
            drop(child.kill());
        }
        for mut child in self.cells.iter_mut().filter_map(|cell| cell.child.take()) {
            drop(child.wait());
        }
    }
    fn start(&mut self) {
        let join = self.join();
        for at in 0..self.cells.len() {
            let child = self.launch(&self.cells[at], &join);
            self.cells[at].child = Some(child);
        }
    }
    fn launch(&self, cell: &Cell, join: &str) -> Child {
        let log = File::options().create(true).append(true).open(self.dir.join("logs").join(&cell.name));
        let [listen, sql, http] = cell.ports.map(address);
        let mut command = crate::binary::command();
        command.args(["cell", "--region", cell.region, "--zone", &cell.name, "--join", join]);
        command.args(["--listen", &listen, "--listen-http", &http, "--memory", "268435456"]);
        command.arg("--certs").arg(self.dir.join("certs/cell"));
        command.arg("--store").arg(self.dir.join("data").join(cell.region).join(&cell.name));
        command.arg("--tap-file").arg(self.dir.join("taps").join(&cell.name));
        if cell.name.ends_with(ZONES[0]) {
            command.args(["--listen-sql", &sql]);
        }
        command.env("MERIDIAN_AUTO_ANALYZE", "off");
        command.args(&self.options).args(&cell.options).stdout(Stdio::null()).stderr(log.expect("a log"));
        command.spawn().expect("the program starts")
    }
    fn join(&self) -> String {
        self.cells.iter().map(|cell| address(cell.ports[0])).collect::<Vec<_>>().join(",")
    }
    /// Of the router of a region.
    pub fn url(&self, region: &str, database: &str) -> String {
        let cell = self.cells.iter().find(|cell| cell.region == region).expect("a region");
        format!("postgresql://root:{PASSWORD}@{}/{database}?sslmode=require", address(cell.ports[1]))
    }
    /// To the router of a region, as soon as it serves the database.
    pub async fn connect(&self, region: &str, database: &str) -> Client {
        let cell = self.cells.iter().find(|cell| cell.region == region).expect("a region");
        let url = self.url(region, database);
        let mut last_error = None;
        let connected = async {
            loop {
                match workload::postgres::connect(&url).await {
                    Ok(client) => return client,
                    Err(error) => last_error = Some(error),
                }
                tokio::time::sleep(ASK_AGAIN).await;
            }
        };
        let connected = tokio::time::timeout(START, connected).await;
        connected.unwrap_or_else(|_| {
            let log = std::fs::read_to_string(self.dir.join("logs").join(&cell.name)).unwrap_or_default();
            panic!("{region} does not serve {database} ({last_error:?}); the log of {}:\n{log}", cell.name)
        })
    }

    /// Runs `meridian cell compare`, and returns its output unless the replicas agree. Some may be missing only if a cell is down.
    pub fn compare_replicas(&mut self) -> Result<(), String> {
        let runs =
            |cell: &mut Cell| cell.child.as_mut().is_some_and(|child| matches!(child.try_wait(), Ok(None)));
        let mut command = crate::binary::command();
        command
            .args(["cell", "compare", "--join", &self.join(), "--certs"])
            .arg(self.dir.join("certs/admin"));

        let began = Instant::now();
        loop {
            let output = command.output().expect("the program starts");
            match output.status.code() {
                Some(0) => return Ok(()),
                Some(4) if !self.cells.iter_mut().all(runs) => return Ok(()),
                Some(1 | 4) if began.elapsed() < START => std::thread::sleep(ASK_AGAIN),
                _ => {
                    return Err(
                        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
                    );
                }
            }
        }
    }

    /// Where each cell shows its metrics.
    pub fn http(&self) -> impl Iterator<Item = String> {
        self.cells.iter().map(|cell| address(cell.ports[2]))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let has_cells = self.cells.iter().any(|cell| cell.child.is_some());
        let compared = if has_cells && !std::thread::panicking() { self.compare_replicas() } else { Ok(()) };
        self.kill();
        compared.expect("the replicas agree");
    }
}

fn is_stopped(pid: u32) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).expect("the threads of a process");
    let states = threads.flatten().map(|thread| std::fs::read_to_string(thread.path().join("stat")));
    states.flatten().all(|state| state.contains(") T "))
}

pub fn address(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

pub fn free_ports() -> Vec<u16> {
    let first = rand::RngExt::random_range(&mut rand::rng(), PORTS);
    let free = (first..).filter(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
    free.take(3 * REGIONS.len() * ZONES.len()).collect()
}

pub fn succeeds(args: &[&str]) -> bool {
    let mut command = crate::binary::command();
    let status = command.args(args).stdout(Stdio::null()).stderr(Stdio::null()).status();
    status.expect("the program starts").success()
}
fn run(args: &[&str]) {
    assert!(succeeds(args), "meridian {}", args.join(" "));
}
