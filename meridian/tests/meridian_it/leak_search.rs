//! Searches a cluster for random markers that were written into confined rows: its files, logs and metrics, and all messages
//! between regions, recorded before they are encrypted (`--tap-file`). Each cell is a process of its own.
//!
//! The store compresses blocks by LZ4, and leaves out what a key shares with the one before it. Neither hides a marker: random
//! text is not made shorter, and of two equal ones the first is there in full. A few characters may go, so pieces are searched for.

use super::cluster::Cluster;
use super::sql::{rows, run};
use rand::RngExt as _;
use std::collections::{BTreeMap, HashSet};
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;
use tokio_postgres::Client;

const MARKER_CHARS: usize = 16;
/// So many characters of a marker are not elsewhere by chance: there are 62^8 such pieces.
const PIECE_CHARS: usize = 8;
/// Markers of a region: half of them are keys.
pub const MARKERS: usize = 3_000;
/// Small, so that many markers become boundaries of ranges.
const SPLIT_BYTES: &str = "200000";
const LOG: &str = "info,cell=debug,control=debug,txn=debug,tables=debug,schema=debug,router=debug,meridian=debug,proto=debug";
/// Until ranges have split, a job has ended, copies have come.
pub const WAIT: Duration = Duration::from_secs(60);

/// The marker values that are written into the rows of one region.
pub struct Markers {
    pub region: &'static str,
    pub all: Vec<String>,
    pieces: HashSet<[u8; PIECE_CHARS]>,
}

impl Markers {
    pub fn new(region: &'static str) -> Markers {
        let mut random = rand::rng();
        let mut marker =
            || (0..MARKER_CHARS).map(|_| char::from(random.sample(rand::distr::Alphanumeric))).collect();
        let all: Vec<String> = (0..MARKERS).map(|_| marker()).collect();
        let pieces = all.iter().flat_map(|m| m.as_bytes().windows(PIECE_CHARS));
        let pieces = pieces.map(|p| p.try_into().expect("a window has its length")).collect();
        Markers { region, all, pieces }
    }
    /// Where the first piece of a marker begins.
    pub fn find(&self, bytes: &[u8]) -> Option<usize> {
        let mut start = 0;
        while let Some(piece) = bytes.get(start..start + PIECE_CHARS) {
            // Most bytes are not of a marker, and all pieces that hold such a one are skipped.
            match piece.iter().rposition(|b| !b.is_ascii_alphanumeric()) {
                Some(other) => start += other + 1,
                None if self.pieces.contains(piece) => return Some(start),
                None => start += 1,
            }
        }
        None
    }
}

/// A place with markers, and what stands around the first one there.
pub type Found = BTreeMap<String, String>;

fn look(markers: &Markers, place: impl FnOnce() -> String, bytes: &[u8], found: &mut Found) {
    if let Some(at) = markers.find(bytes) {
        let around = &bytes[at.saturating_sub(100)..bytes.len().min(at + 60)];
        found.entry(place()).or_insert_with(|| around.escape_ascii().to_string());
    }
}

/// Looks into all files below `dir`, except those of the regions in `but`.
fn look_into_files(markers: &Markers, dir: &Path, but: &[&str], found: &mut Found) {
    for entry in std::fs::read_dir(dir).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            if but.iter().all(|region| !path.ends_with(region)) {
                look_into_files(markers, &path, but, found);
            }
            continue;
        }
        match std::fs::read(&path) {
            Ok(bytes) => look(markers, || path.display().to_string(), &bytes, found),
            // The store has merged it into another.
            Err(e) if e.kind() == ErrorKind::NotFound => {}
            Err(e) => panic!("{}: {e}", path.display()),
        }
    }
}

/// Looks into each recorded message: `from to class bytes`, and the message. Skips those within `reach`.
fn look_into_traffic(markers: &Markers, mut records: &[u8], reach: &[&str], found: &mut Found) {
    while let Some(end) = records.iter().position(|b| *b == b'\n') {
        let header = std::str::from_utf8(&records[..end]).expect("a header is text");
        let (way, length) = header.rsplit_once(' ').expect("a length comes last");
        let message = end + 1..end + 1 + length.parse::<usize>().expect("a number");
        let Some(bytes) = records.get(message.clone()) else { return }; // it is being written
        if !way.split(' ').take(2).all(|region| reach.contains(&region)) {
            look(markers, || way.to_owned(), bytes, found);
        }
        records = records.get(message.end + 1..).unwrap_or_default();
    }
}

/// The regions of a cluster, and the borders of its database `vault`.
pub struct Layout {
    /// Each region with its number of cells. The last region may store no other region's confined rows.
    pub cells: &'static [(&'static str, usize)],
    /// The statements that create the database.
    pub definition: &'static [&'static str],
    /// The sets of regions that their rows must not leave.
    pub reaches: &'static [&'static [&'static str]],
}

impl Layout {
    pub fn regions(&self) -> Vec<&'static str> {
        self.cells.iter().map(|(region, _)| *region).collect()
    }

    pub fn cell_count(&self) -> usize {
        self.cells.iter().map(|(_, cells)| cells).sum()
    }

    pub fn outsider(&self) -> &'static str {
        self.cells.last().expect("a layout has regions").0
    }

    /// The regions that may store the markers, or `None` if they are not confined.
    pub fn reach(&self, markers: &Markers) -> Option<&'static [&'static str]> {
        self.reaches.iter().copied().find(|reach| reach.contains(&markers.region))
    }
}

/// The cells, and all that they leave behind.
pub struct Place {
    pub cluster: Cluster,
    pub dir: tempfile::TempDir,
    pub layout: Layout,
}

impl Place {
    pub async fn create(layout: Layout) -> Place {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let options = ["--split-bytes", SPLIT_BYTES, "--log", LOG, "--log-min-duration-statement", "0"];
        let cluster = Cluster::with_regions(dir.path(), layout.cells, &options).await;

        let (root, cells) = (cluster.connect("eu-west", "app").await, layout.cell_count());
        becomes_true(
            &root,
            &format!("select count(*) = {cells} from meridian_catalog.cells where state = 'live'"),
        )
        .await;
        for sql in layout.definition {
            run(&root, sql).await;
        }
        Place { cluster, dir, layout }
    }

    pub async fn connect(&self, region: &str) -> Client {
        self.cluster.connect(region, "vault").await
    }

    fn reach(&self, markers: &Markers) -> &'static [&'static str] {
        self.layout.reach(markers).expect("only confined rows can leak")
    }

    /// Searches the files outside of the markers' reach, and all logs, because logs are gathered in one place.
    pub fn stored_outside(&self, markers: &Markers) -> Found {
        let (mut found, dir) = (Found::new(), self.dir.path());
        look_into_files(markers, &dir.join("data"), self.reach(markers), &mut found);
        look_into_files(markers, &dir.join("logs"), &[], &mut found);
        found
    }

    /// As `stored_outside`, and also searches all metrics and the traffic that is not within the reach.
    pub fn outside(&self, markers: &Markers) -> Found {
        let (mut found, dir) = (self.stored_outside(markers), self.dir.path());
        for http in self.cluster.http() {
            look(markers, || format!("metrics of {http}"), &metrics(&http), &mut found);
        }
        for record in std::fs::read_dir(dir.join("taps")).expect("a directory") {
            let record = std::fs::read(record.expect("an entry").path()).expect("a record");
            look_into_traffic(markers, &record, self.reach(markers), &mut found);
        }
        found
    }

    #[track_caller]
    pub fn assert_none_outside(&self, markers: &Markers) {
        let found = self.outside(markers);
        assert!(found.is_empty(), "rows of {} are outside: {found:#?}", markers.region);
    }

    /// Shows that the rows are replicated throughout their reach, and that the search can find them.
    pub fn assert_in_every_cell_inside(&self, markers: &Markers) {
        for region in self.reach(markers) {
            for cell in std::fs::read_dir(self.dir.path().join("data").join(region)).expect("a directory") {
                let (cell, mut found) = (cell.expect("an entry").path(), Found::new());
                look_into_files(markers, &cell, &[], &mut found);
                assert!(!found.is_empty(), "no row of {} is in {}", markers.region, cell.display());
            }
        }
    }
}

fn metrics(http: &str) -> Vec<u8> {
    let mut stream = TcpStream::connect(http).expect("the metrics' port");
    let question = b"GET /metrics HTTP/1.1\r\nHost: cell\r\nConnection: close\r\n\r\n";
    stream.write_all(question).expect("a question");
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).expect("an answer");
    assert!(answer.starts_with(b"HTTP/1.1 200") && answer.len() > 1_000);
    answer
}

/// Waits until a query says `t`.
pub async fn becomes_true(client: &Client, sql: &str) {
    let asked = async {
        while rows(client, sql).await != "t" {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::time::timeout(WAIT, asked).await.unwrap_or_else(|_| panic!("never true: {sql}"));
}
